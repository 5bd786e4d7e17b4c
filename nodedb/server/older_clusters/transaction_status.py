"""``pg_xact_status`` under distributed coordination below cluster version 14.

A number tells which process gave it, and that process is asked for its status. A gateway also
remembers the numbers of its clients' forwarded transactions, and so can answer when their upstream
has gone. A session at an upstream therefore asks through its gateway.

Between processes an answer is one row with the status, or no row if the number is not known.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from cluster.transport.api import TransportError
from nodedb.runtime.waiter import Interrupts
from nodedb.session.peers.questions import Question
from nodedb.session.statements.admin.asking import answers, ask_gateway
from nodedb.txn.ids.numbering import ABORTED, COMMITTED, ID_STEP
from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

ASKING_SECONDS: Final = 1.0
_ANYWHERE: Final = "transaction"
_HERE: Final = "own transaction"
_SETTLED: Final = ([(COMMITTED,)], [(ABORTED,)])


async def find_status(session: SessionContext, number: int) -> str | None:
    """Return a transaction's status, or None if its outcome is unknown. Errors: 22023, 0A000."""
    node = session.node
    found: list[Row] = []
    if session.gateway is None or _may_have_given(node.node_id, number):
        found = await _search(node, number, session.interrupts)
    if not found and session.gateway is not None:
        found = await ask_gateway(session, _ANYWHERE, number)
    if not found:
        raise FeatureNotSupported(
            f"the status of transaction {number} is not known",
            detail="With several data groups, only the process that ran a transaction and the one "
            "that had its client remember it, until they stop.",
        )
    status: str | None = found[0][0]
    return status


async def _search(node: NodeContext, number: int, interrupts: Interrupts) -> list[Row]:
    """Look here, and ask the process that gave the number unless the outcome is known."""
    if node.colleagues is None or _known(node, number) in _SETTLED:
        return _known(node, number)
    question = Question(_HERE, 0, (number,))
    told: list[Row] = []
    for member in node.cluster.nodes():
        is_running = member.liveness not in ("dead", "left") and member.state != "decommissioned"
        if (
            member.node_id != node.node_id
            and is_running
            and _may_have_given(member.node_id, number)
        ):
            with contextlib.suppress(TransportError):
                told += await node.colleagues.questions.ask(
                    member.node_id, question, ASKING_SECONDS, interrupts
                )
    known = _known(node, number)  # It may have been settled meanwhile.
    return known if known in _SETTLED or not told else told


def _may_have_given(node_id: int, number: int) -> bool:
    return (number - node_id) % ID_STEP == 0


def _known(node: NodeContext, number: int) -> list[Row]:
    try:
        return [(node.transactions.status_of(number),)]
    except FeatureNotSupported:
        return []


@answers(_ANYWHERE)
async def _answer_upstream(node: NodeContext, question: Question) -> list[Row]:
    return await _search(node, int(question.arguments[0]), Interrupts())


@answers(_HERE)
async def _answer_from_memory(node: NodeContext, question: Question) -> list[Row]:
    return _known(node, int(question.arguments[0]))

"""Gathering the reports of all nodes (``nodedb.session.context.reports``).

A statement that shows the whole cluster puts together what this node knows and what the others
answer within a short deadline (``Colleagues``). A node that does not answer is left out, and a
warning names it: looking at the cluster must work best when the cluster does not.

To add a report, follow ``nodedb.session.statements.views.setting_rows``:

1. Add its subject to ``Subject`` and ``_TYPES`` in ``nodedb.session.context.reports``, and its
   warning to ``_MISSING`` here.
2. Enter the function that makes it in ``_REPORTS`` of ``nodedb.server.member.monitoring.activity``.
3. Gather it with ``quick_reports``. Describe a new view in ``tools/internal_views.toml``, and run
   ``tools/make_reference.py``.

A new subject needs no cluster version: an older node refuses it, so its report is None. Older
nodes must still be able to decode the report of a released subject.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from nodedb.runtime.scheduling.meter import SLICE_SECONDS
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.reports import PeerAnswer, Subject, type_of
from sql.functions.information.system_acl import PG_MONITOR

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.waiter import Interrupts
    from nodedb.session.context.context import NodeContext, SessionContext

Report = TypeVar("Report")
_MISSING: Final[dict[Subject, str]] = {
    "sessions": "its sessions are not shown",
    "locks": "its locks are not shown",
    "databases": "what it has counted is not included",
    "replication": "what it sends or receives is not included",
    "replication's reset": "its statistics are not reset",
    "load": "its requests are not included",
    "hot keys": "its keys are not shown",
    "tenants": "its statements are not included",
    "written": "the rows it has written are not included",
    "statements": "its statements are not included",
    "statements' history": "its statements are not included",
    "statements' reset": "its statistics are not reset",
    "objects": "what it has counted is not included",
    "log": "what it has counted is not included",
    "progress": "its sessions are not shown",
    "reset": "its statistics are not reset",
    "sizes": "the rows of groups that it leads may be missing",
    "old versions": "the groups that it leads are not measured",
    "relations' space": "its use of disk is not shown",
    "store's space": "its use of disk is not shown",
    "health": "its figures and alerts are not shown",
    "history": "its history is not shown",
    "events": "what only it has recorded is not shown",
    "usage": "what it has counted is not included",
    "waits": "waits for its locks are not shown",
    "settings": "its settings are not shown",
    "backups": "its backups and restores are not shown",
    "forms' costs": "its statements are not included",
    "forms' plans": "its statements are not included",
    "forms' advice": "its statements are not included",
    "forms' examples": "its statements are not included",
    "texts": "its statements are not included",
}


def may_monitor(session: SessionContext) -> bool:
    """Tell whether a session may look at all of the cluster; that gives no right to act."""
    catalog = session.catalog()
    return catalog.is_superuser or PG_MONITOR in catalog.roles_of(session.user_id)


async def reports(
    session: SessionContext,
    subject: Subject,
    own: Callable[[NodeContext], Awaitable[Report]],
    arguments: tuple[int, ...] = (),
) -> list[Report]:
    """Return the reports of all nodes, this one's first; warns of those that are missing."""
    node = session.node
    found = [await own(node)]
    colleagues = node.colleagues
    if colleagues is None:
        return found
    for answer in await colleagues.ask(subject, session.interrupts, arguments):
        report, read = _read(subject, answer)
        if read.payload is None:
            _warn(session, subject, read)
        else:
            found.append(report)
    return found


async def quick_reports(
    session: SessionContext,
    subject: Subject,
    own: Callable[[NodeContext], Awaitable[Report]],
    arguments: tuple[int, ...] = (),
    *,
    warns: bool = True,
) -> list[tuple[Report | None, PeerAnswer]]:
    """Return each process's report, or None, with how it came; this one's first.

    For what is asked again and again while a node is missing: that node delays only the first time.
    """
    node = session.node
    found: list[tuple[Report | None, PeerAnswer]] = [
        (await own(node), PeerAnswer(node.node_id, node.rpc_address, b""))
    ]
    if node.colleagues is not None:
        for answer in await node.colleagues.ask_quickly(subject, session.interrupts, arguments):
            found.append(_read(subject, answer))
            if warns and found[-1][0] is None:
                _warn(session, subject, found[-1][1])
    return found


async def peer_reports(
    node: NodeContext, subject: Subject, interrupts: Interrupts, arguments: tuple[int, ...]
) -> list[Any]:
    """Return the reports of the other processes that answer, where nobody is to be warned."""
    if node.colleagues is None:
        return []
    answers = await node.colleagues.ask_quickly(subject, interrupts, arguments)
    return [report for answer in answers if (report := _read(subject, answer)[0]) is not None]


def _read(subject: Subject, answer: PeerAnswer) -> tuple[Any, PeerAnswer]:
    """Return the report; one that cannot be read makes the answer none."""
    if answer.payload is None:
        return None, answer
    try:
        return msgspec.msgpack.decode(answer.payload, type=type_of(subject)), answer
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        return None, answer._replace(payload=None, reason=f"its report cannot be read: {error}")


def _warn(session: SessionContext, subject: Subject, answer: PeerAnswer) -> None:
    session.notice(
        "WARNING",
        "01000",
        f"node {answer.node_id} at {answer.address} does not answer: {_MISSING[subject]}",
        detail=f"{answer.reason}.",
    )


async def let_others_run(node: NodeContext) -> None:
    """Go on in the next event-loop iteration."""
    turn: Waiter[None] = Waiter()
    node.timers.soon(lambda: _wake(turn))
    await turn


class Pacer:
    """Lets others run now and then amid work that no session does."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._since = node.clock.monotonic()

    async def checkpoint(self) -> None:
        """Go on in the next event-loop iteration if the time slice is over."""
        if self._node.clock.monotonic() - self._since > SLICE_SECONDS:
            await let_others_run(self._node)
            self._since = self._node.clock.monotonic()


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)

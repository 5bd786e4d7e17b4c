"""Gathering the reports of all nodes (``nodedb.context.reports``).

A statement that shows the whole cluster puts together what this node knows and what the others
answer within a short deadline (``Colleagues``). Whoever does not answer is left out, and a warning
names it: looking at the cluster must work best when the cluster does not.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from nodedb.context.reports import Subject, type_of
from nodedb.context.time_slice import SLICE_SECONDS
from nodedb.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.context.context import NodeContext, SessionContext

Report = TypeVar("Report")
_MISSING: Final[dict[Subject, str]] = {
    "sessions": "its sessions are not shown",
    "locks": "its locks are not shown",
    "databases": "what it has counted is not included",
    "replication": "what it sends to subscribers is not included",
    "replication's reset": "its statistics are not reset",
    "load": "its requests are not included",
    "written": "the rows it has written are not included",
    "statements": "its statements are not included",
    "statements' history": "its statements are not included",
    "statements' reset": "its statistics are not reset",
    "objects": "what it has counted is not included",
    "log": "what it has counted is not included",
    "progress": "its sessions are not shown",
    "reset": "its statistics are not reset",
    "sizes": "the rows of groups that it leads may be missing",
}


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
        reason = answer.reason
        if answer.payload is not None:
            try:
                found.append(msgspec.msgpack.decode(answer.payload, type=type_of(subject)))
                continue
            except (msgspec.MsgspecError, UnicodeDecodeError) as error:
                reason = f"its report cannot be read: {error}"
        session.notice(
            "WARNING",
            "01000",
            f"node {answer.node_id} at {answer.address} does not answer: {_MISSING[subject]}",
            detail=f"{reason}.",
        )
    return found


async def let_others_run(node: NodeContext) -> None:
    """Go on in the next turn of the loop."""
    turn: Waiter[None] = Waiter()
    node.schedule.soon(lambda: _wake(turn))
    await turn


class Pacer:
    """Lets others run now and then amid work that no session does."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._since = node.clock.monotonic()

    async def checkpoint(self) -> None:
        """Go on in the next turn of the loop if the time slice is over."""
        if self._node.clock.monotonic() - self._since > SLICE_SECONDS:
            await let_others_run(self._node)
            self._since = self._node.clock.monotonic()


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)

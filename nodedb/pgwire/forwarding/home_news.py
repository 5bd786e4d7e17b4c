"""What an upstream tells the gateway beside its answers: events for the gateway's log."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from nodedb.pgwire.forwarding.batch import statements_in
from nodedb.session.peers import message as f
from sql.ast.utility import Begin, CloseCursor, Fetch

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.home_losses import HomeBatch
    from nodedb.session.session import Session


class UpstreamNews:
    """Takes the news about one session."""

    __slots__ = ("_front", "_parts")

    def __init__(self, front: Session) -> None:
        self._front = front
        self._parts: list[bytes] = []

    def take(self, header: f.Header | None, data: bytes) -> None:
        """Take a LOG frame."""
        if type(header) is f.LogPart:
            self._parts.append(data)
            if header.is_last:
                text = b"".join(self._parts).decode(errors="replace")
                self._parts.clear()
                extra = {"session": self._front.process_id, "upstream": True}
                logging.getLogger(header.logger).log(header.level, "%s", text, extra=extra)

    def lose_upstream(self) -> None:
        """Note that no more news come."""
        self._parts.clear()

    def may_commit(self, batch: HomeBatch) -> bool:
        """Tell whether a batch may commit its block, or a pinned session's statement."""
        if batch.statements is None:
            batch.statements = statements_in(self._front, batch)
        first = next(iter(batch.statements or ()), None)  # A CALL before a BEGIN may commit.
        is_in_block = self._front.context.block.forwarded_state != "idle" or type(first) is Begin
        if is_in_block or batch.is_first or batch.statements is None:
            return batch.may_commit
        return not all(isinstance(each, Fetch | CloseCursor) for each in batch.statements)

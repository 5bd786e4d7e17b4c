"""What an upstream tells the gateway beside its answers: log events and transaction numbers.

The gateway writes the events to its own log. It remembers the numbers for ``pg_xact_status``, and
decides the status itself if the upstream is lost before it has told the outcome. Numbers are sent
only below cluster version 14.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from nodedb.pgwire.forwarding.batch import statements_in
from nodedb.session.peers import message as f
from nodedb.txn.ids.numbering import ABORTED, COMMITTED, IN_PROGRESS
from sql.ast.utility import CloseCursor, Fetch

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from nodedb.pgwire.forwarding.home_losses import HomeBatch
    from nodedb.session.session import Session


class UpstreamNews:
    """Takes the news about one session."""

    __slots__ = ("_front", "_open_number", "_parts")

    def __init__(self, front: Session) -> None:
        self._front = front
        self._open_number = 0
        """The number of the transaction that runs at the upstream, or 0 if it has none."""
        self._parts: list[bytes] = []

    def take(self, header: f.Header | None, data: bytes) -> None:
        """Take a NUMBER or LOG frame."""
        if type(header) is f.NumberNews:
            self._open_number = header.number if header.status == IN_PROGRESS else 0
            self._note(header.number, header.status)
        elif type(header) is f.LogPart:
            self._parts.append(data)
            if header.is_last:
                text = b"".join(self._parts).decode(errors="replace")
                self._parts.clear()
                extra = {"session": self._front.process_id, "upstream": True}
                logging.getLogger(header.logger).log(header.level, "%s", text, extra=extra)

    def lose_upstream(self, *, is_amid_batch: bool) -> None:
        """Note that no more news come. Only a batch that is under way can still commit."""
        number, self._open_number = self._open_number, 0
        self._parts.clear()
        self._note(number, None if is_amid_batch else ABORTED)

    async def follow_settling(self, batch: HomeBatch, settling: Awaitable[bytes]) -> bytes:
        """Return a lost batch's recorded answer, and note what that means for its transaction."""
        number, self._open_number = self._open_number, 0
        status = None
        try:
            answer = await settling
            if answer:
                status = COMMITTED
            elif number and (batch.home_request is not None or not self.may_commit(batch)):
                status = ABORTED
            return answer
        finally:
            self._note(number, status)

    def may_commit(self, batch: HomeBatch) -> bool:
        """Tell whether a batch may commit its block, or a pinned session's statement."""
        if batch.statements is None:
            batch.statements = statements_in(self._front, batch)
        is_in_block = self._front.context.block.forwarded_state != "idle" or batch.begins_block
        if is_in_block or batch.is_first or batch.statements is None:
            return batch.may_commit
        return not all(isinstance(each, Fetch | CloseCursor) for each in batch.statements)

    def _note(self, number: int, status: str | None) -> None:
        if number:
            transactions = self._front.context.node.transactions
            transactions.follow_number(number)
            transactions.numbers.note_forwarded(number, status)

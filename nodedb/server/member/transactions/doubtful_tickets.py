"""The metadata leader settles the tickets whose senders cannot close them (PROTOCOL rule 86).

It takes a timestamp and reads the ticket's slot there. As any reader does, it waits for a commit
that may still get a lower timestamp. A higher one is refused: by rule 73 if the sender's epoch has
ended, and by rule 85 once the ticket's ``open_until`` has passed. So what it reads is final.

All later notifications wait meanwhile. After ``SETTLE_SECONDS`` the leader therefore gives up, and
closes the ticket as unknown, which disconnects its listeners.
"""

from __future__ import annotations

import contextlib
import logging
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import CloseTicket, SettleTicket
from nodedb.runtime.errors import StorageError
from nodedb.txn.home_requests import HomeRequest
from nodedb.txn.liveness.calls import LOOK_SECONDS, in_background
from nodedb.txn.ticket_slots import commit_timestamp
from sql.errors import SqlError

if TYPE_CHECKING:
    from cluster.metadata.command import OpenRowsTicket
    from nodedb.kv.metadata.notification_order import NotificationOrder
    from nodedb.txn.liveness.host import MetadataAccess
    from nodedb.txn.manager import TransactionManager

_LOGGER: Final = logging.getLogger("nodedb.lives")
SETTLE_SECONDS: Final = 10.0


class DoubtfulTickets:
    """Settles each ticket in a task of its own. A new leader begins again."""

    def __init__(
        self, order: NotificationOrder, host: MetadataAccess, transactions: TransactionManager
    ) -> None:
        self._order = order
        self._host = host
        self._transactions = transactions
        self._settling: set[tuple[int, int]] = set()

    def settle(self) -> None:
        """As the leader, begin to settle the tickets in doubt. The caller repeats this."""
        for (epoch, number), ticket in self._order.in_doubt().items():
            if (epoch, number) not in self._settling:
                self._settling.add((epoch, number))
                work = self._settle(epoch, ticket)
                in_background(self._transactions.timers, "notifications", work)

    async def _settle(self, epoch: int, ticket: OpenRowsTicket) -> None:
        term = self._host.leader_term
        try:
            closing = await self._find_outcome(epoch, ticket)
            if self._host.leader_term != term:
                return  # It may have failed only because this process was cut off.
            await self._host.propose(SettleTicket(epoch, closing))
        finally:
            self._settling.discard((epoch, ticket.ticket))
        _LOGGER.log(
            logging.WARNING if closing.outcome == "unknown" else logging.INFO,
            "settled a commit with notifications that epoch %d has left in doubt: %s",
            epoch,
            closing.outcome,
        )

    async def _find_outcome(self, epoch: int, ticket: OpenRowsTicket) -> CloseTicket:
        router, now = self._transactions.router, self._transactions.clock.monotonic
        assert router is not None
        assert ticket.open_until is not None
        record = HomeRequest(ticket.vshard, epoch, ticket.slot, ticket.ticket)
        deadline = now() + SETTLE_SECONDS
        while (seconds := deadline - now()) > 0:
            with contextlib.suppress(SqlError, StorageError):
                timestamp = await router.coordinator.timestamp(seconds)
                if committed := await commit_timestamp(router, record, timestamp, seconds):
                    return CloseTicket(ticket.ticket, "committed", committed)
                if timestamp > ticket.open_until:
                    return CloseTicket(ticket.ticket, "aborted", 0)
            await self._transactions.pause(LOOK_SECONDS)
        return CloseTicket(ticket.ticket, "unknown", 0)

"""Transaction ids below cluster version 14, where each process numbers its own transactions.

A number is ``xid epoch << 32`` plus the transaction's id, whose low 32 bits are its xid. The xid
epoch is the second in which the process first gave a number in its present epoch. So numbers grow
across restarts and changes of leader. A gateway and its upstreams keep their numbers above each
other's (``follow``), so the clients of one process see one order.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, Final

from sql.errors import FeatureNotSupported, InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.runtime.clock import Clock
    from nodedb.txn.transaction import Transaction

ENDED_MAX: Final = 100_000
ID_STEP: Final = 256
"""Processes whose node ids differ by less than this never give the same transaction id."""
IN_PROGRESS: Final = "in progress"
COMMITTED: Final = "committed"
ABORTED: Final = "aborted"
_FIRST_SECOND: Final = 1_700_000_000
FROZEN: Final = (1, 2)
"""PostgreSQL's numbers of what is committed for everybody."""


def xid_epoch_at(unix_seconds: int) -> int:
    """Return the upper half of the ids that begin at a time."""
    return max(unix_seconds - _FIRST_SECOND, 0) << 32


def in_the_future(number: int) -> InvalidParameterValue:
    """Return the error (22023) for the status of an id that was not given yet."""
    return InvalidParameterValue(f"transaction ID {number} is in the future")


class TransactionNumbers:
    """The transaction numbers of one process."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._epoch = -1
        self._base = 0
        self.highest = 0
        """The highest number that was given here, or that ``follow`` was told of."""
        self._ended: OrderedDict[int, tuple[str | None, int]] = OrderedDict()
        """By number in the order of their ends: the status, and the newest timestamp then.

        The forwarded transactions of this process's clients are here from their start.
        """

    def _base_in(self, epoch: int) -> int:
        if epoch != self._epoch:
            base = xid_epoch_at(self._clock.wall_us() // 1_000_000)
            self._epoch, self._base = epoch, max(base, self._base + (1 << 32))
        return self._base

    def number(self, transaction: Transaction) -> int:
        """Return a transaction's number. From now on its end will be remembered."""
        if not transaction.number:
            transaction.number = self._base_in(transaction.epoch) + transaction.id
            self.highest = max(self.highest, transaction.number)
        return transaction.number

    def follow(self, number: int, epoch: int, next_id: int, id_step: int) -> int:
        """Have later transactions get numbers above another process's. Returns their first id.

        The xid epoch and the xid rise to those of that number and no further, or two processes
        would drive each other's up.
        """
        self.highest = max(self.highest, number)
        if self._base_in(epoch) + next_id <= number:
            self._base = ((number >> 32) - (next_id >> 32)) << 32
            if (lag := number - self._base - next_id) >= 0:
                return next_id + (lag // id_step + 1) * id_step
        return next_id

    def note_forwarded(self, number: int, status: str | None) -> None:
        """Record the status of a client's transaction at another process."""
        self._remember(number, status, 0)

    def _remember(self, number: int, status: str | None, timestamp: int) -> None:
        self._ended[number] = status, timestamp
        if len(self._ended) > ENDED_MAX:
            self._ended.popitem(last=False)

    def note_end(self, transaction: Transaction, timestamp: int, *, is_aborted: bool) -> None:
        """Record a transaction's end. Once it is recorded as aborted, it stays so."""
        if is_aborted or transaction.number not in self._ended:
            status = ABORTED if is_aborted else COMMITTED
            self._remember(
                transaction.number, None if transaction.is_unknown else status, timestamp
            )

    def outcome(self, number: int) -> str | None:
        """Return how a transaction has ended, or None if that is unknown or forgotten."""
        return self._ended[number][0] if number in self._ended else None

    def status(
        self, number: int, epoch: int, running: Iterable[Transaction], next_id: int | None
    ) -> str | None:
        """Return what ``pg_xact_status`` says; ``next_id`` None: others give numbers too."""
        if number in self._ended:
            return self._ended[number][0]
        if number in FROZEN:
            return COMMITTED
        base = self._base_in(epoch)
        if any(number == (each.number or base + each.id) for each in running):
            return IN_PROGRESS
        if next_id is None:
            raise FeatureNotSupported(
                "the status of other processes' transactions is not supported "
                "with several data groups"
            )
        if number >= base + next_id:
            raise in_the_future(number)
        return None

    def snapshot(
        self, own: Transaction, timestamp: int, running: Iterable[Transaction], next_id: int
    ) -> tuple[int, int, list[int]]:
        """Return xmin, xmax, and the numbers between them that are invisible at a timestamp."""
        base = self._base_in(own.epoch)
        unseen = {each.number or base + each.id for each in running}
        for number, (_, ended_at) in reversed(self._ended.items()):
            if ended_at <= timestamp:
                break
            unseen.add(number)
        # As in PostgreSQL a transaction is not listed in its own snapshot, and does not see itself.
        own_number = own.number or base + own.id
        xmax = own_number if own.id + 1 == next_id else base + next_id
        return min((xmax, *unseen)), xmax, sorted(unseen - {own_number})

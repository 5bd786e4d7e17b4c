"""Keeps a database below its size ceiling, by charging each write before it can commit.

A process counts the last measured size, what it has committed since, and what its open
transactions have buffered. Only the next measurement finds what was freed, or written elsewhere.
"""

from __future__ import annotations

from array import array
from bisect import bisect_right
from math import inf
from typing import TYPE_CHECKING, Final

from nodedb.kv.changes.journal import BURIED_INDEX_ID, RECORD_KEYS
from nodedb.kv.estimates.range_size import NODE_BYTES
from nodedb.kv.keys import HEADER_BYTES, PREFIX
from nodedb.storage.spill.spilling_list import SpillingList
from nodedb.txn.buffer.large_buffer import PAYLOAD
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.errors import DiskFull

if TYPE_CHECKING:
    from nodedb.session.context.limits.ceilings import Ceiling
    from nodedb.txn.buffer.write_buffer import WriteBuffer

DELETING_FACTOR: Final = 1.1
"""A transaction that deletes rows may go so far, for its triggers and ON DELETE SET NULL."""
UNMEASURED_SHARE: Final = 8
"""A process measures again when it has committed one part in so many of the remaining room."""
SMALL_CHANGE_BYTES: Final = 256
OVERDRAFT_BYTES: Final = 256 << 10
"""A full database takes small changes of definitions, such as REVOKE, up to this sum."""
UNSPILLED_CHARGES_MAX: Final = 4096
_MIB: Final = 1 << 20


class SizeAccount:
    """What one process knows of the size of one database."""

    def __init__(self, database_id: int, ceiling: Ceiling) -> None:
        self.database_id = database_id
        self.ceiling = ceiling
        self.measured_bytes = 0
        self.measured_at = -inf
        self.committed_bytes = 0
        """All that this process has ever committed."""
        self._included_bytes = 0
        """The part of that which the measurement has seen."""
        self.buffered_bytes = 0
        self.has_refused = False
        """No write has committed since the last refusal."""
        self.definition_bytes = 0
        """The part of the size that is in the catalog."""
        self._open_definition_bytes = 0
        self._overdraft_bytes = 0

    @property
    def limit_bytes(self) -> int:
        """The ceiling."""
        return self.ceiling.value * _MIB

    @property
    def used_bytes(self) -> int:
        """The size if all open transactions commit, and none has replaced a row."""
        return self.measured_bytes + self._unmeasured_bytes + self.buffered_bytes

    @property
    def _unmeasured_bytes(self) -> int:
        return self.committed_bytes - self._included_bytes

    @property
    def is_outdated(self) -> bool:
        """Whether there is no measurement, or much was written since."""
        room = max(self.limit_bytes - self.measured_bytes, 0)
        return self.measured_at == -inf or UNMEASURED_SHARE * self._unmeasured_bytes > room

    @property
    def is_in_doubt(self) -> bool:
        """Whether a writer should measure first, because rows may have been deleted meanwhile."""
        return self.has_refused or self.is_outdated or self.used_bytes >= self.limit_bytes

    def note_size(self, byte_count: int, began_at: float, committed_before: int) -> None:
        """Take over a measurement, unless one that began later has overtaken it."""
        if began_at >= self.measured_at:
            self.measured_bytes, self.measured_at = byte_count, began_at
            self._included_bytes = committed_before

    def require(self, byte_count: int, factor: float = 1) -> None:
        """Raise DiskFull (53100) unless so many more bytes fit."""
        if self.used_bytes + byte_count > factor * self.limit_bytes:
            self.has_refused = True
            raise self._refusal()

    def reserve_definition(self, growth: int, superseded: int, memory_share: int) -> None:
        """Take room for a change of the catalog, until ``settle_definition``. Raises 53100.

        The ``superseded`` bytes only take memory, and only until their transaction ends.
        """
        held = growth + superseded
        exceeds_share = self.definition_bytes + self._open_definition_bytes + held > memory_share
        is_full = self.measured_at == -inf or self.used_bytes + growth > self.limit_bytes
        if not (exceeds_share or is_full):
            self._overdraft_bytes = 0
        elif held <= min(SMALL_CHANGE_BYTES, OVERDRAFT_BYTES - self._overdraft_bytes):
            self._overdraft_bytes += held
        elif is_full and growth:
            raise self._refusal()
        elif exceeds_share:
            assert self.ceiling.database is not None
            raise DiskFull(
                f'the definitions in database "{self.ceiling.database.name}" would exceed'
                f" their share of the node's memory ({memory_share / _MIB:.0f} MB)",
                hint="Drop objects or comments, or change fewer of them in one transaction.",
            )
        self.buffered_bytes += growth
        self._open_definition_bytes += held

    def settle_definition(self, growth: int, superseded: int, *, committed: bool) -> None:
        """Note that such a change was committed or undone."""
        self.buffered_bytes -= growth
        self._open_definition_bytes -= growth + superseded
        if committed:
            self.committed_bytes += growth
            self.definition_bytes += growth

    def _refusal(self) -> DiskFull:
        assert self.ceiling.database is not None
        return DiskFull(
            f'database "{self.ceiling.database.name}" would exceed the {self.ceiling}',
            detail=f"It has {self.measured_bytes / _MIB:.1f} MB, and recent or open transactions"
            f" have written {(self.used_bytes - self.measured_bytes) / _MIB:.1f} MB."
            f" Definitions and comments take {self.definition_bytes / _MIB:.1f} MB.",
            hint=f"DELETE, TRUNCATE and DROP make room. {self.ceiling.hint}",
        )


class SizeCharges:
    """What the open transaction of one session has added to an account."""

    def __init__(self, account: SizeAccount) -> None:
        self.account = account
        self._has_deleted = False
        # For each charge: the length of the undo log after it, and the sum of the bytes so far.
        self._positions = array("q", [0])
        self._totals = array("q", [0])
        self._earlier: SpillingList[tuple[bytes, bytes]] | None = None
        """The earlier parts of these two arrays."""

    @property
    def should_measure(self) -> bool:
        """Whether the next statement measures first. A transaction does so only until it writes."""
        return not self._positions[-1] and self.account.is_in_doubt

    def undone_to(self, position: int) -> None:
        """Refund the writes that a rollback has cut from the undo log."""
        total = self._totals[-1]
        while self._earlier and self._positions[0] > position:
            self._positions, self._totals = (array("q", each) for each in self._earlier[-1])
            self._earlier.cut(len(self._earlier) - 1)
        count = bisect_right(self._positions, position)
        del self._positions[count:], self._totals[count:]
        self.account.buffered_bytes -= total - self._totals[-1]

    def written(self, buffer: WriteBuffer) -> None:
        """Charge the new writes. Raises DiskFull (53100)."""
        position = len(buffer.undo)
        if position > self._positions[-1]:
            if added := self._new_bytes(buffer):
                self.account.require(added, DELETING_FACTOR if self._has_deleted else 1)
            self._positions.append(position)
            self._totals.append(self._totals[-1] + added)
            self.account.buffered_bytes += added
            if len(self._totals) > UNSPILLED_CHARGES_MAX:
                self._earlier = self._earlier or SpillingList(buffer.spill, 1)
                self._earlier.append((self._positions[:-1].tobytes(), self._totals[:-1].tobytes()))
                del self._positions[:-1], self._totals[:-1]

    def _new_bytes(self, buffer: WriteBuffer) -> int:
        total, writes = 0, buffer.writes
        for key in buffer.written_since(self._positions[-1]):
            storage_id, index_id = PREFIX.unpack_from(key)
            if storage_id < FIRST_USER_ID or index_id >= BURIED_INDEX_ID or key >= RECORD_KEYS:
                continue  # The system's records and the journal are no part of a database.
            if payload := writes[key][PAYLOAD]:
                total += len(key) + len(payload) + HEADER_BYTES + NODE_BYTES
            elif index_id == PRIMARY_INDEX_ID:
                self._has_deleted = True
        return total

    def settle(self, *, committed: bool) -> None:
        """Note the end of the transaction."""
        total = self._totals[-1]
        del self._positions[1:], self._totals[1:]
        if self._earlier is not None:
            self._earlier.close()
            self._earlier, self._positions[0], self._totals[0] = None, 0, 0
        self.account.buffered_bytes -= total
        if committed and total:
            self.account.committed_bytes += total
            self.account.has_refused &= self._has_deleted
        self._has_deleted = False


class BatchCharges(SizeCharges):
    """For one transaction of an online index build. Its writes count as committed at once."""

    def written(self, buffer: WriteBuffer) -> None:
        """Charge the new writes. Raises DiskFull (53100)."""
        if added := self._new_bytes(buffer):
            self.account.require(added)
            self.account.committed_bytes += added
        self._positions.append(len(buffer.undo))
        self._totals.append(0)

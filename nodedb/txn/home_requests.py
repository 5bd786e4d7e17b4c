"""The records that let a request forwarded to a home's leader take effect once (PROTOCOL rule 93).

A gateway numbers its requests, and lends each a *slot* until it knows the outcome. A slot is a key
in the vshard of the home or tenant, so it commits with the request's rows and moves with them::

    HOME_REQUEST_STORAGE_ID:4 | vshard:2 | gateway's epoch:8 | slot:4      number:8, then the answer

The upstream locks the slot just before it commits, and writes the request's number and answer. A
gateway that has lost its upstream locks the slot too. If it finds the number, the request has
committed and the answer is there. Otherwise it writes the number without an answer, which *voids*
the request: an upstream that finds its own number or a higher one does not commit.

A procedure may commit several times in one request. Each commit but the last writes a *partial*
record, which has a mark after the number. The mark lets the same request commit again, so a gateway
voids the rest of the procedure by removing it (PROTOCOL rule 164).

Each request overwrites an earlier one's record, so a gateway has as many keys in a vshard as it has
had requests there at once. ``SlotSweep`` deletes those of epochs that ended long ago.

The upper half of the slot numbers belongs to tickets (``nodedb.txn.ticket_slots``).
"""

from __future__ import annotations

import struct
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.keys import (
    HEADER,
    HEADER_BYTES,
    HOME_REQUEST_STORAGE_ID,
    prefix_range,
    storage_prefix,
)
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.errors import LeaderChanged, StorageError
from nodedb.runtime.waiter import Interrupts
from nodedb.txn.groups.coordinator import (
    PAUSE_SECONDS_MIN,
    REQUEST_SECONDS,
    next_pause,
)
from nodedb.txn.groups.refusals import outcome_unknown
from nodedb.txn.rows.cursors.routed_keys import RoutedKeys
from nodedb.txn.rows.routed_locker import RoutedLocker
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.group import DataGroup
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction

KEPT_MS: Final = 600_000
"""A fenced gateway relies on its records for this long. They are kept for twice as long."""
SWEEP_SECONDS: Final = 60.0
SWEPT_AT_ONCE: Final = 500
LOCK_WAIT_MS: Final = 2000
_KEY: Final = struct.Struct(">IHQI")
_NUMBER_BYTES: Final = 8
_PARTIAL: Final = b"\0"
"""No answer begins with this byte."""
_PURPOSE: Final = "updating"
_SLOTS: Final = prefix_range(storage_prefix(HOME_REQUEST_STORAGE_ID))


class HomeRequest(NamedTuple):
    """A request's name. ``number`` grows within the gateway's ``epoch``."""

    vshard: int
    epoch: int
    slot: int
    number: int

    @property
    def key(self) -> bytes:
        """The key of its slot."""
        return _KEY.pack(HOME_REQUEST_STORAGE_ID, self.vshard, self.epoch, self.slot)


class HomeRequests:
    """Writes and reads the records for one process, as an upstream and as a gateway."""

    def __init__(self, manager: TransactionManager, liveness: Liveness) -> None:
        self._manager = manager
        self._liveness = liveness
        self._count = 0
        self._slot_counts: Counter[int] = Counter()
        self._free_slots: defaultdict[int, list[int]] = defaultdict(list)
        """Both by vshard."""
        self.on_committed: Callable[[], Awaitable[None]] | None = None
        """Awaited when ``settle`` has found a commit. After an SqlError both are repeated."""

    # The gateway

    def begin(self, vshard: int, epoch: int) -> HomeRequest:
        """Name a new request. The caller calls ``end`` when it no longer needs the outcome."""
        self._count += 1
        free = self._free_slots[vshard]
        if not free:
            self._slot_counts[vshard] += 1
            free.append(self._slot_counts[vshard])
        return HomeRequest(vshard, epoch, free.pop(), self._count)

    def end(self, request: HomeRequest) -> None:
        """Let another request use the slot."""
        self._free_slots[request.vshard].append(request.slot)

    async def settle(self, request: HomeRequest, since: int, process_id: int) -> bytes:
        """Return a request's last record, or b"" for none, once it is sure to commit no more.

        ``since`` is a timestamp from before it was sent. Raises 40003 if no leader can tell.
        """
        manager, pause = self._manager, PAUSE_SECONDS_MIN
        deadline = manager.clock.monotonic() + REQUEST_SECONDS
        while True:
            try:
                answer = await self._read_or_void(request, since, process_id)
                if answer and self.on_committed is not None:
                    await self.on_committed()
            except (SqlError, StorageError) as error:
                if manager.clock.monotonic() > deadline:
                    raise outcome_unknown() from error
                await manager.pause(pause)
                pause = next_pause(pause)
                continue
            if answer is None:
                raise outcome_unknown()
            return answer

    async def _read_or_void(
        self, request: HomeRequest, since: int, process_id: int
    ) -> bytes | None:
        """Try once. Returns None if the record may have been swept."""
        manager = self._manager
        if not self._liveness.may_serve:
            raise LeaderChanged
        transaction = manager.begin(process_id, Interrupts())
        transaction.lock_timeout_ms = LOCK_WAIT_MS
        try:
            stored = await _lock(manager, transaction, request.key, request.vshard)
            # This process now learns of the commit's timestamp, and of any DDL that came with it.
            await manager.catch_up(transaction.interrupts)
            if stored is not None and _number_in(stored) == request.number:
                answer = stored[_NUMBER_BYTES:].removeprefix(_PARTIAL)
                if _is_partial(stored):
                    await self._void(transaction, request, answer)
                return answer
            is_old = manager.recent_timestamp() - since > pack_timestamp(KEPT_MS)
            if stored is None and is_old and self._liveness.has_ended(request.epoch):
                return None
            await self._void(transaction, request, b"")
            return b""
        finally:
            manager.rollback(transaction)

    async def _void(self, transaction: Transaction, request: HomeRequest, kept: bytes) -> None:
        self.record(transaction, request, kept)
        await self._manager.commit(transaction)

    # The upstream

    def named(self, epoch: int, vshard: int, slot: int, number: int) -> HomeRequest:
        """Return the request that a gateway has named in its epoch."""
        return HomeRequest(vshard, epoch, slot, number)

    def record(self, transaction: Transaction, request: HomeRequest, answer: bytes) -> None:
        """Record a request in a transaction that has locked its slot."""
        number = request.number.to_bytes(_NUMBER_BYTES, "big")
        transaction.buffer.put(request.key, number + answer, request.vshard)

    def record_partial(self, transaction: Transaction, request: HomeRequest, state: bytes) -> None:
        """Do the same for a commit after which the request goes on."""
        self.record(transaction, request, _PARTIAL + state)

    def try_claim(self, transaction: Transaction, request: HomeRequest) -> bool:
        """Do as ``claim`` if that takes no waiting and no error."""
        locker, key = _locker_of(self._manager, transaction), request.key
        locker.participants.vshards[key] = request.vshard
        return bool(
            locker.participants.id
            and locker.locks.try_acquire(transaction, key, ROW_UPDATE)
            and self._is_open(request, locker.latest.newest(key))
        )

    async def claim(self, transaction: Transaction, request: HomeRequest) -> None:
        """Lock a request's slot for ``record``. Raises 40001 if the request must not commit."""
        manager = self._manager
        stored = await _lock(manager, transaction, request.key, request.vshard)
        deadline = manager.clock.monotonic() + REQUEST_SECONDS
        while stored is None and not self._liveness.may_serve:
            if transaction.epoch != manager.epoch or manager.clock.monotonic() > deadline:
                break
            await manager.pause(PAUSE_SECONDS_MIN)
        if not self._is_open(request, stored):
            raise LeaderChanged

    def _is_open(self, request: HomeRequest, stored: bytes | None) -> bool:
        """Tell whether a request may commit. Under a lease, a swept epoch is known to be over."""
        if stored is not None:
            number = _number_in(stored)
            return number < request.number or (number == request.number and _is_partial(stored))
        return self._liveness.may_serve and not self._liveness.has_ended(request.epoch)


def _number_in(stored: bytes) -> int:
    return int.from_bytes(stored[:_NUMBER_BYTES], "big")


def _is_partial(stored: bytes) -> bool:
    return stored.startswith(_PARTIAL, _NUMBER_BYTES)


def _locker_of(manager: TransactionManager, transaction: Transaction) -> RoutedLocker:
    assert manager.router is not None
    return RoutedLocker(RoutedKeys(manager.router, transaction, 0, transaction.buffer.command))


async def _lock(
    manager: TransactionManager, transaction: Transaction, key: bytes, vshard: int
) -> bytes | None:
    """Lock a slot at its leader, and return what it holds."""
    assert manager.router is not None
    while not manager.router.participants_of(transaction).id:
        await manager.catch_up(transaction.interrupts)
    locker = _locker_of(manager, transaction)
    locker.participants.vshards[key] = vshard
    await locker.acquire(key, ROW_UPDATE, _PURPOSE)
    return locker.latest.newest(key)


class SlotSweep:
    """Deletes the old slots of ended epochs, in the groups that this process leads.

    An epoch must have been over in the round before too. By then every upstream that has a lease
    knows of its end, and does not take a deleted slot for an unused one (PROTOCOL rule 97).
    ``is_needed(epoch)`` tells whether an epoch has a ticket whose slot has yet to be read.
    """

    def __init__(
        self,
        manager: TransactionManager,
        liveness: Liveness,
        is_needed: Callable[[int], bool] = lambda _epoch: False,
    ) -> None:
        self._is_needed = is_needed
        self._manager = manager
        self._liveness = liveness
        self._ended: set[int] = set()

    async def run_round(self) -> None:
        """Go over all slots once. Raises what a commit raises."""
        router, ended_before, self._ended = self._manager.router, self._ended, set()
        assert router is not None
        for leader in list(router.local.leaders.values()):
            start: bytes | None = _SLOTS[0]
            while start is not None and leader.state.is_leading:
                items = leader.group.rows.scan(start, _SLOTS[1], SWEPT_AT_ONCE)
                start = items[-1][0] + b"\0" if len(items) == SWEPT_AT_ONCE else None
                await self._delete(self._due(leader.group, items, ended_before))
                await self._manager.give_way()

    def _due(
        self, group: DataGroup, items: list[tuple[bytes, bytes]], ended_before: set[int]
    ) -> list[tuple[bytes, int, bytes]]:
        """Return key, vshard and payload of the slots that may go."""
        oldest = group.last_timestamp - 2 * pack_timestamp(KEPT_MS)
        due = []
        for key, value in items:
            _, vshard, epoch, _ = _KEY.unpack(key)
            if len(value) > HEADER_BYTES and self._liveness.has_ended(epoch):
                self._ended.add(epoch)
                is_old = epoch in ended_before and HEADER.unpack_from(value)[0] < oldest
                if is_old and not self._is_needed(epoch):
                    due.append((key, vshard, value[HEADER_BYTES:]))
        return due

    async def _delete(self, due: list[tuple[bytes, int, bytes]]) -> None:
        manager = self._manager
        if not due or not self._liveness.may_serve:
            return
        transaction = manager.begin(0, Interrupts())
        transaction.lock_timeout_ms = LOCK_WAIT_MS
        try:
            for key, vshard, payload in due:
                if await _lock(manager, transaction, key, vshard) == payload:
                    transaction.buffer.put(key, b"", vshard)
            await manager.commit(transaction)
        finally:
            manager.rollback(transaction)

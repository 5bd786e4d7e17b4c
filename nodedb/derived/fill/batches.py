"""The short transactions of one fill.

Nobody else writes the storage, so a batch locks only one of its keys, its *witness*. After an
unknown outcome the fill waits for that lock, and the key's value tells whether the batch has
committed (PROTOCOL rule 109).
"""

from __future__ import annotations

from bisect import bisect_right
from contextlib import asynccontextmanager
from functools import partial
from itertools import accumulate
from operator import add
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeVar

from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.runtime.timers import pause_for
from nodedb.txn.buffer.large_buffer import PAYLOAD, VSHARD, KeyBatch
from nodedb.txn.coordination.charges import charge_of
from sql.errors import SerializationFailure, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable

    from nodedb.kv.replication.write_throttle import Charge
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

BATCH_KEYS: Final = 2048
"""Other commits of a group wait while so many keys are applied."""
BATCH_BYTES: Final = 1 << 20
AGAIN_SECONDS: Final = 0.1
_PASSING: Final = SerializationFailure, StatementCompletionUnknown
"""A group has changed its leader, or a vshard has moved."""
_Result = TypeVar("_Result")


class FillOwner(Protocol):
    """The statement or index build for which a storage is filled."""

    @property
    def interrupts(self) -> Interrupts:
        """What ends the fill's waits."""

    def check_epoch(self) -> None:
        """Raise if the table's lock was lost with the epoch that held it."""

    def begin(self) -> Transaction:
        """Start one of the fill's transactions."""

    async def checkpoint(self, byte_count: int = 0) -> None:
        """Let others run after so many bytes were committed, and raise what is to end the fill."""


class _Witness(NamedTuple):
    key: bytes
    vshard: int
    payload: bytes


class FillBatches:
    """Writes the keys of ``table``, which is the descriptor that the filled storage will have."""

    def __init__(self, manager: TransactionManager, owner: FillOwner, table: Table) -> None:
        self.manager = manager
        self.owner = owner
        self.table = table
        self._in_doubt: _Witness | None = None
        self._byte_count = 0
        self._throttle = manager.replicator.applier.throttle
        self._charge: Charge | None = None

    async def put(self, batch: KeyBatch) -> None:
        """Commit different keys that the storage lacks, in as many transactions as they need."""
        keys, payloads, vshards = batch
        sizes = list(accumulate(map(add, map(len, keys), map(len, payloads))))
        start = 0
        while start < len(keys):
            end = min(bisect_right(sizes, sizes[start] + BATCH_BYTES), start + BATCH_KEYS)
            part = KeyBatch(keys[start:end], payloads[start:end], vshards[start:end])
            await self.commit(partial(_buffer, part))
            start = end

    async def commit(self, write: Callable[[StatementStore], Awaitable[bytes]]) -> None:
        """Commit once what ``write`` buffers. It returns a key whose value it has changed.

        If a disk is overloaded, pause afterwards as any heavy writer does.
        """
        await self.follow(write)
        if (charge := self._charge) is not None:
            await self._throttle.pause(charge, self.owner.interrupts)

    async def follow(self, write: Callable[[StatementStore], Awaitable[bytes]]) -> None:
        """Do as ``commit``, without a pause, to repeat what the table's writers have done.

        They have paused for it already, and may be locked out by now (PROTOCOL rule 174).
        """
        await self.repeating(partial(self._try_commit, write))
        self._in_doubt = None
        await self.owner.checkpoint(self._byte_count)

    async def _try_commit(self, write: Callable[[StatementStore], Awaitable[bytes]]) -> None:
        if self._in_doubt is not None and await self._has_committed(self._in_doubt):
            return
        async with self._transaction() as store:
            key = await write(store)
            written = store.buffer.writes[key]
            witness = _Witness(key, written[VSHARD], written[PAYLOAD])
            await self.lock(store, [(witness.key, witness.vshard)])
            self._in_doubt, self._byte_count = witness, store.buffer.byte_count
            self._charge = None
            if self._throttle.is_on:
                self._charge = charge_of(store.transaction, self.manager.coordination)

    async def _has_committed(self, witness: _Witness) -> bool:
        async with self._transaction() as store:
            await self.lock(store, [(witness.key, witness.vshard)])
            return (store.locker.newest_payload(witness.key) or b"") == witness.payload

    async def lock(self, store: StatementStore, places: list[tuple[bytes, int]]) -> None:
        """Lock keys in their vshards. Only an earlier attempt at a batch can hold them."""
        while places := places[await store.locker.lock_free(places, ROW_UPDATE) :]:
            await self._pause()

    async def run(self, work: Callable[[StatementStore], Awaitable[_Result]]) -> _Result:
        """Do work that may be repeated, in a transaction that sees all batches so far."""

        async def attempt() -> _Result:
            async with self._transaction() as store:
                return await work(store)

        return await self.repeating(attempt)

    async def repeating(self, work: Callable[[], Awaitable[_Result]]) -> _Result:
        """Try work until no change of a leader and no move disturbs it."""
        while True:
            try:
                return await work()
            except _PASSING as error:
                if error.routine == "exec_stmt_raise":  # An index's function would raise it again.
                    raise
                await self._pause()

    async def _pause(self) -> None:
        self.owner.check_epoch()
        await pause_for(self.manager.timers, self.owner.interrupts, AGAIN_SECONDS)

    async def begin(self) -> Transaction:
        """Start a transaction whose first statement sees all that is committed by now."""
        await self.manager.catch_up(self.owner.interrupts)
        self.owner.check_epoch()
        return self.owner.begin()

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[StatementStore]:
        manager, transaction = self.manager, await self.begin()
        try:
            store = manager.statement_store(transaction)
            store.codec_of(self.table)  # It learns the storage's home by this.
            yield store
            await manager.prepare_commit(transaction)
            await manager.commit(transaction)
        except BaseException:
            manager.rollback(transaction)
            raise


async def _buffer(batch: KeyBatch, store: StatementStore) -> bytes:
    store.buffer.put_all(*batch, are_new=True)
    return batch.keys[0]

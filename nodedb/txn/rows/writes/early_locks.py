"""Early locks: the row locks of a statement's next steps, requested in one round (ADR 0110).

The logic of a write asks for one lock after the other, and each remote one would cost a round trip.
So the executor first says which rows it expects to lock. They are tried at all their groups at
once, without waiting, and those that are granted are kept aside in ``Participants.early``. The
logic then runs unchanged and finds its locks there. A wrong guess only costs time.

An early lock that no step has claimed is released before the transaction waits for any row, and
when the steps are over (PROTOCOL rule 107). A waiting transaction therefore holds exactly the locks
that it would hold without this module, and meets the same deadlocks.

For example, an INSERT asks for its key and for two parents together. If another transaction holds
the key, the INSERT releases both parents, waits for the key, and asks for them again afterwards.

ON CONFLICT has to know whether a key is in use before it can choose a lock. Its keys are inspected
together first, and these answers are kept for as long as the early locks are.
"""

from __future__ import annotations

from collections import deque
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

from nodedb.kv.locks.table import ROW_KEY_SHARE, ROW_UPDATE
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.encoding.table_codec import index_values
from nodedb.txn.rows.row_batches import NO_ROWS_FAULT
from nodedb.txn.rows.row_ids import fetch_rowids
from nodedb.txn.rows.writes.parent_locks import try_parents
from nodedb.txn.rows.writes.row_locks import STRENGTHS
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.txn.encoding.table_codec import TableCodec, Values
    from nodedb.txn.rows.cursors.routed_keys import ShardedKey
    from nodedb.txn.rows.routed_locker import RoutedLocker
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.executor.store import ConflictRule, LockStrength, TableAccess
    from sql.types.base import Row


class _Proposal(NamedTuple):
    """A row of ON CONFLICT, and the keys that its arbiters test, in their order."""

    codec: TableCodec
    makers: dict[int, Any]
    rule: ConflictRule
    row: Row
    tested: list[ShardedKey]


class EarlyRowLocks:
    """Implements ``sql.executor.store.EarlyLocks`` under distributed coordination."""

    __slots__ = ("_conflicts", "_locker", "_routed", "_store", "_wanted")

    def __init__(self, store: RowView, locker: RoutedLocker) -> None:
        self._store = store
        self._locker = locker
        self._routed = locker.routed
        self._wanted: dict[bytes, tuple[int, int]] = {}
        """The vshard and the mode of each key."""
        self._conflicts: list[tuple[TableAccess, Sequence[Row], ConflictRule]] = []

    def is_remote(self, table: Table) -> bool:
        """Tell whether locking a table's rows may take requests to other processes."""
        return not table.home or not self._routed.router.is_local(table.home)

    @property
    def are_held(self) -> bool:
        """Tell whether the last ``take`` still counts: nothing has released its locks since."""
        return self._routed.participants.early is not None

    def release(self) -> None:
        """Release the locks that no step has claimed."""
        if self.are_held:
            self._routed.participants.take_back(())

    # Wishes

    def want_rows(self, table: Table, keys: Iterable[Values], strength: LockStrength) -> None:
        """Expect the rows with these clustering keys to be locked."""
        if table.is_replicated and self._routed.router.mirrors.current(table):
            return  # Parents are locked in this process.
        codec, row_place = self._store.codec_of(table), self._routed.row_place
        with _guessing():
            self._want([row_place(codec, key) for key in keys], STRENGTHS[strength])

    def want_writes(self, access: TableAccess, gone: Sequence[Row], come: Sequence[Row]) -> None:
        """Expect the rows ``come`` to take the place of ``gone``."""
        codec = self._store.codec_of(access.table)
        if come and not gone and codec.rowid_position >= 0:
            return  # Their keys are not known yet.
        self._want_writes(codec, dict(access.makers), gone, come)

    def want_conflicts(self, access: TableAccess, rows: Sequence[Row], rule: ConflictRule) -> None:
        """Expect ``insert_or_conflict`` to be called for each of these rows, in this order."""
        self._conflicts.append((access, rows, rule))

    def _want(self, places: Iterable[ShardedKey], mode: int) -> None:
        wanted = self._wanted
        for key, vshard in places:
            if key not in wanted or wanted[key][1] < mode:
                wanted[key] = vshard, mode

    def _want_writes(
        self, codec: TableCodec, makers: dict[int, Any], gone: Sequence[Row], come: Sequence[Row]
    ) -> None:
        with _guessing():
            self._want(self._locker.places_to_write(codec, makers, gone, come), ROW_UPDATE)

    # Taking

    async def take(self) -> None:
        """Try all that was wished for. The caller has to ``release``, also after an error."""
        if self._conflicts:
            await self._take_for_conflicts()
        else:
            await self._take_wanted()

    async def _take_wanted(self) -> None:
        wanted, self._wanted = self._wanted, {}
        await self._locker.locks.take_early(wanted)

    async def lock_present(self, table: Table, keys: Sequence[Values], *, at_snapshot: bool) -> int:
        """Lock rows FOR KEY SHARE without reading them first; return how many of them.

        It stops at the first that is absent, in use, or newer than a snapshot that counts.
        """
        store, routed = self._store, self._routed
        codec, transaction = store.codec_of(table), store.transaction
        if table.is_replicated and try_parents(
            routed, table, codec.rows.keys(keys), are_read=False
        ):
            return len(keys)
        places = [routed.row_place(codec, key) for key in keys]
        self._want([each for each in places if each[0] not in store.buffer.writes], ROW_KEY_SHARE)
        await self._take_wanted()
        is_bounded = at_snapshot and transaction.is_snapshot
        for count, (key, _) in enumerate(places):
            if (write := store.buffer.writes.get(key)) is not None:
                if not write[PAYLOAD]:
                    return count
                continue
            mark = len(transaction.held)
            if not self._locker.locks.try_acquire(transaction, key, ROW_KEY_SHARE):
                return count
            timestamp, payload = routed.participants.newest_version(key)
            if payload is None or (is_bounded and timestamp > store.timestamp):
                self._locker.locks.release_since(transaction, mark)
                return count
        return len(places)

    # ON CONFLICT

    async def _take_for_conflicts(self) -> None:
        routed, (conflicts, self._conflicts) = self._routed, (self._conflicts, [])
        self.release()
        proposals: list[_Proposal] = []
        rowids: dict[int, deque[int]] = {}
        for access, rows, rule in conflicts:
            codec, makers = self._store.codec_of(access.table), dict(access.makers)
            keyed = await self._with_rowids(codec, rows, rowids)
            with _guessing():
                proposals += [
                    _Proposal(codec, makers, rule, row, self._tested(codec, makers, rule, row))
                    for row in keyed
                ]
        is_skipping = any(rule.strength is None for _, _, rule in conflicts)
        seen = [place for each in proposals for place in each.tested]
        await self._locker.look(seen, to_insert=is_skipping)
        holders = [self._holder(each) for each in proposals]
        entries = [entry for entry, row in filter(None, holders) if entry != row]
        pointed = [row for entry, row in filter(None, holders) if entry != row]
        await self._locker.look(pointed, to_insert=is_skipping)
        for proposal, holder in zip(proposals, holders, strict=True):
            if holder is None:
                self._want_writes(proposal.codec, proposal.makers, (), (proposal.row,))
            else:
                self._want_holder(proposal, holder[1])
        await self._take_wanted()
        # An entry is known to point to a row only if it does so after the row was locked.
        await self._locker.look(entries, to_insert=False)
        if (early := routed.participants.early) is not None:
            early.inspected = {key: key in self._locker.settled for key, _ in seen + pointed}
            early.knows_writers, early.rowids = is_skipping, rowids

    async def _with_rowids(
        self, codec: TableCodec, rows: Sequence[Row], rowids: dict[int, deque[int]]
    ) -> Sequence[Row]:
        """Give rows without a primary key the ids that ``insert_or_conflict`` will give them."""
        at = codec.rowid_position
        if at < 0:
            return rows
        first = await fetch_rowids(self._store, len(rows))
        rowids.setdefault(codec.table.storage_id, deque()).extend(range(first, first + len(rows)))
        return [(*row[:at], rowid, *row[at + 1 :]) for rowid, row in enumerate(rows, first)]

    def _tested(
        self, codec: TableCodec, makers: dict[int, Any], rule: ConflictRule, row: Row
    ) -> list[ShardedKey]:
        arbiters, clustering = rule.arbiters, codec.clustering_of(row)
        is_by_key = not arbiters or codec.key_index_id in arbiters
        tested = [self._routed.row_place(codec, clustering)] if is_by_key else []
        for index in codec.filled_indexes:
            is_arbiter = index.is_unique and (not arbiters or index.index_id in arbiters)
            if is_arbiter and (values := index_values(index, makers, row)) is not None:
                key, is_exclusive = index.entry_key(values, clustering)
                if is_exclusive:
                    tested.append((key, index.vshard_of(key)))
        return tested

    def _holder(self, proposal: _Proposal) -> tuple[ShardedKey, ShardedKey] | None:
        """Return the first tested key in use, and its row. Want the free ones before it."""
        codec = proposal.codec
        for place in proposal.tested:
            payload = self._locker.newest_payload(place[0])
            if payload is None:
                self._want((place,), ROW_UPDATE)
            elif place[0].startswith(codec.rows.prefix):
                return place, place
            else:
                return place, self._routed.row_place(codec, codec.decode_clustering(payload))
        return None

    def _want_holder(self, proposal: _Proposal, place: ShardedKey) -> None:
        """Expect a row to be updated, and guess that it gets the proposed values."""
        codec, makers, rule, row, _ = proposal
        if rule.strength is None:
            return
        self._want((place,), STRENGTHS[rule.strength])
        payload = self._locker.newest_payload(place[0])
        if payload is not None and any(index.is_unique for index in codec.indexes):
            try:
                old = codec.decode(payload)
            except HasLongValues:
                return
            new = tuple([row[at] if at in rule.changed else each for at, each in enumerate(old)])
            self._want_writes(codec, makers, (old,), (new,))


@contextmanager
def _guessing() -> Iterator[None]:
    """Ignore an error in computing a key: the step that needs the key raises it in its turn."""
    try:
        yield
    except SqlError as error:
        if error.sqlstate[:2] in NO_ROWS_FAULT:
            raise

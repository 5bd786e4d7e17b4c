"""The executor's view of rows: one statement of one transaction, over buffer, locks and versions.

Implements ``sql.executor.store.Store``. A read merges the transaction's earlier writes over the
groups' state at the statement's timestamp. A write locks its keys first, then checks the newest
state under those locks, then buffers.

READ COMMITTED as PostgreSQL has it: a row changed since the statement's snapshot is handed back in
its newest version for the executor to check again; unique checks always look at the newest state,
because the lock on the key (present or absent) makes that state final for us.
"""

from __future__ import annotations

from itertools import repeat
from typing import TYPE_CHECKING, Any, Final
from zlib import crc32

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import VSHARDS, vshard_of
from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.storage.long_values import NAME_BYTES
from nodedb.txn.large_buffer import COMMAND, PAYLOAD
from nodedb.txn.rows.deferred import count_holders
from nodedb.txn.rows.long_writes import ChunkWrites, has_long_values, has_references
from nodedb.txn.rows.routed_keys import RoutedKeys
from nodedb.txn.rows.row_batches import (
    BATCH_ROWS_MIN,
    TOKEN_ROWS_MAX,
    BatchWriter,
    RowChange,
    portions,
)
from nodedb.txn.rows.row_locks import STRENGTHS
from nodedb.txn.rows.row_versions import RowVersions
from nodedb.txn.table_codec import (
    IndexCodec,
    TableCodec,
    Values,
    codec_of,
    former_values,
    index_values,
    token_changes,
)
from nodedb.txn.transaction import COMMAND_MAX, COMMAND_STEP, UniqueCheck
from nodedb.txn.violations import entry_violation, primary_violation, reads_have_changed
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.errors import (
    ObjectNotInPrerequisiteState,
    SqlError,
    UniqueViolation,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.txn.preconditions import Preconditions
    from sql.executor.store import (
        LockStrength,
        Store,
        TableAccess,
    )
    from sql.types.base import Row

_NO_MAKERS: Final[dict[int, Any]] = {}


class StatementStore(RowVersions):
    """Rows as one statement sees them.

    Committed at or below ``timestamp``, or written by earlier commands.
    """

    __slots__ = ()

    def newest(self) -> StatementStore:
        """Return a view of the newest rows, whatever the transaction's snapshot; not validated.

        For schema changes, which hold the table's lock.
        """
        return self._view(self._fresh_timestamp(), self.before_command)

    def current(self) -> StatementStore:
        """Return a view of the newest state, this statement's writes included.

        What is read there is not validated: whoever looks, a foreign key's check, holds locks that
        keep the answer true until the transaction ends. Its timestamp is taken now, after they were
        granted (PROTOCOL rule 81); with lives by ``catch_up``.
        """
        if self._routed is not None and self._manager.is_distributed:
            return self._view(
                max(self.timestamp, self._routed.participants.checked_at), COMMAND_MAX
            )
        return self._view(self._fresh_timestamp(), COMMAND_MAX)

    def parents(self) -> Store:
        """Return a view for finding the parents of this statement's rows, and locking children.

        As ``current``, but no newer than a snapshot transaction's snapshot: as in PostgreSQL a row
        cannot refer to one that its transaction does not see, nor can a cascade change such a one.
        """
        if not self._transaction.is_snapshot:
            return self.current()
        return self._view(self.timestamp, COMMAND_MAX)

    def following(self) -> StatementStore:
        """End the command, and return the rows as a next one sees them."""
        transaction = self._transaction
        transaction.command += COMMAND_STEP
        timestamp = self.timestamp if transaction.is_snapshot else self._fresh_timestamp()
        routed, command = self._routed, transaction.command
        if routed is not None:
            routed = RoutedKeys(routed.router, transaction, timestamp, command)
        return StatementStore(self._manager, transaction, timestamp, command, self._reads, routed)

    def _fresh_timestamp(self) -> int:
        if self._routed is None:
            return self._group.last_timestamp
        # A gateway transaction is given no other than its own, and knows those of what it has
        # locked.
        return max(self.timestamp, self._routed.router.fresh_timestamp())

    def _view(self, timestamp: int, before_command: int) -> StatementStore:
        transaction, routed = self._transaction, self._routed
        if routed is not None:
            routed = RoutedKeys(routed.router, transaction, timestamp, before_command)
        return StatementStore(self._manager, transaction, timestamp, before_command, None, routed)

    async def fetch_newest(self, codec: TableCodec, row: Row) -> Row | None:
        """Read the locked row with the key of ``row`` as it is now, with its long values."""
        await self.catch_up()
        return await self.current().get(codec.table, codec.clustering_of(row))

    # Writing

    def _long_writes(self, codec: TableCodec) -> ChunkWrites:
        name_of = self._fresh_name if self._manager.may_write_chunks() else None
        return ChunkWrites(self, self._transaction, codec, name_of)

    async def _fresh_name(self, _key: bytes, _position: int) -> bytes:
        """Return a name for a long value. Names grow, so chunks fill the engine's pages in turn."""
        return (await self._rowids(1)).to_bytes(NAME_BYTES, "big")

    def use_preconditions(self, keys: Preconditions) -> None:
        """Write one row without locks, which keeps its key; no index is deferrable or in work."""
        self._transaction.preconditions = keys
        self._versions = self._locks = keys  # type: ignore[assignment]  # such a row takes no more

    async def insert(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Insert rows with their index entries; UniqueViolation (23505) on a key that exists.

        Waits only where a key is locked by somebody else; all rows up to there go in without a
        pause.
        """
        codec = codec_of(access.table)
        self.count_written(access.table, "insert", len(rows))
        makers = dict(access.makers) if access.makers else _NO_MAKERS
        position = codec.rowid_position
        is_fresh = False
        if rows and position >= 0:
            is_fresh = all(row[position] is None for row in rows)
            rows = await self._with_rowids(codec, rows)
        if not has_long_values(codec, rows):
            await self._insert(codec, makers, rows, is_fresh=is_fresh)
            return
        long = self._long_writes(codec)
        for row in rows:
            await long.come(row)
        await long.write(self._insert(long.codec, makers, rows, is_fresh=is_fresh))

    async def _insert(
        self, codec: TableCodec, makers: dict[int, Any], rows: Sequence[Row], *, is_fresh: bool
    ) -> None:
        if len(rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
            async for part in portions(self.let_others_run, len(rows)):
                await self._insert(codec, makers, rows[part], is_fresh=is_fresh)
            return
        if is_fresh and not codec.filled_indexes:
            # Nobody else can know fresh row ids: there is nothing to lock or to look up.
            self._put_fresh(codec, codec.keys_of(rows), rows)
            return
        if self._routed is not None:
            if await self._insert_alone(codec, rows):
                return
            await self._routed.lock_to_write(codec, makers, (), rows)
        if self._is_batch(rows) and self._batches(codec, makers).insert(rows):
            return
        at = 0
        while (at := self._insert_from(codec, makers, rows, at)) < len(rows):
            await self.acquire(*self.contended)
            if self._routed is not None and self._manager.is_distributed:
                await self._routed.lock_to_write(codec, makers, (), rows[at : at + 1])

    def _is_batch(self, rows: Sequence[Row]) -> bool:
        """Tell whether rows are worth a try of ``nodedb.txn.rows.row_batches``."""
        return len(rows) >= BATCH_ROWS_MIN and (
            self._routed is None or self._manager.is_distributed
        )

    def _batches(self, codec: TableCodec, makers: dict[int, Any]) -> BatchWriter:
        return BatchWriter(self._manager, self._transaction, codec, makers, self._routed)

    async def _insert_alone(self, codec: TableCodec, rows: Sequence[Row]) -> bool:
        """Insert rows without locks, if the table is this transaction's and has none among them."""
        is_alone = self._manager.locks.holds(self._transaction, codec.table.id, ACCESS_EXCLUSIVE)
        if not is_alone or len(rows) < BATCH_ROWS_MIN or codec.filled_indexes:
            return False
        assert self._routed is not None
        keys = codec.keys_of(rows)
        await self.catch_up()
        if await self._routed.has_rows(min(keys), max(keys) + b"\0", self._fresh_timestamp()):
            return False
        if len(set(keys)) < len(keys) or self._transaction.has_written(keys):
            return False
        self._put_fresh(codec, keys, rows)
        return True

    def insert_row(self, codec: TableCodec, makers: dict[int, Any], row: Row) -> bool:
        """Insert one row as ``insert`` does; False when a key is locked by somebody else."""
        position = codec.rowid_position
        if position >= 0 and row[position] is None:
            rowid = self._take_rowids(1) if self._routed is None else self._rowid_nearby(codec)
            row = (*row[:position], rowid, *row[position + 1 :])
            if not codec.filled_indexes:
                # Nobody else can know a fresh row id: there is nothing to lock or to look up.
                clustering = codec.clustering_of(row)
                key = codec.rows.key(clustering)
                self._transaction.put(key, codec.encode(row), codec.vshard(key, clustering))
                return True
        if codec.vshard_positions and self._routed is not None:
            self._routed.row_place(codec, codec.clustering_of(row))
        return self._insert_from(codec, makers, (row,), 0) == 1

    def _is_row_settled(self, codec: TableCodec, entry_key: bytes) -> bool:
        """Tell the same of the row that a unique entry points to; else note that it is contended.

        Somebody who changes its other columns may still go on to delete it.
        """
        if entry_key in self._transaction.writes:
            return True
        pointer = self._versions.newest(entry_key)
        assert pointer is not None
        row_key = self._row_key(codec, codec.decode_clustering(pointer))
        if row_key in self._transaction.writes or self._is_settled(row_key):
            return True
        if self._routed is not None and self._manager.is_distributed:
            self._routed.participants.give_back([entry_key])  # Who has the row may ask for it next.
        self.contended = row_key, ROW_SHARE_LOCK
        return False

    def _claim_stray(self, entry_key: bytes) -> bool:
        """Lock a unique entry if its row, which is ``contended``, is gone for good.

        After a failed build others delete rows without the index that this statement still knows.
        """
        row_key, mode = self.contended
        return (
            self.try_lock(row_key, mode)
            and self.newest_payload(row_key) is None
            and self._claim_all(entry_key)
        )

    def _insert_from(
        self, codec: TableCodec, makers: dict[int, Any], rows: Sequence[Row], at: int
    ) -> int:
        """Insert rows from ``at`` until the end, or until a locked key: returns how far it came."""
        transaction = self._transaction
        claim, writes, undo = self._locks.claim, transaction.writes, transaction.undo
        clustering_of, encode_key, encode = codec.clustering_of, codec.rows.key, codec.encode
        indexes, command = codec.filled_indexes, transaction.command
        is_plain = not codec.vshard_positions
        keys = [encode_key(clustering_of(row)) for row in (rows[at:] if at else rows)]
        get: Callable[[bytes], bytes | None] = self._versions.newest
        # With makers others may get a turn before the last row is in, and write there.
        if (
            len(keys) >= BATCH_ROWS_MIN
            and not makers
            and not codec.table.has_unordered_indexes
            and self._routed is None
            and not self._group.has_keys(min(keys), max(keys))
        ):
            get = _absent
        byte_count = 0
        try:
            for key in keys:
                row = rows[at]
                if not claim(transaction, key):
                    if self._is_settled(key):
                        raise self._taken(key, primary_violation(codec, clustering_of(row)))
                    self.contended = key, ROW_UPDATE
                    return at
                write = writes.get(key)
                if get(key) if write is None else write[PAYLOAD]:
                    raise self._taken(key, primary_violation(codec, clustering_of(row)))
                if indexes and not self._enter(codec, makers, row, key):
                    return at
                writes, undo = transaction.writes, transaction.undo  # A maker may have rolled back.
                if write is not None:
                    transaction.note_move(len(undo), key, None)
                payload = encode(row)
                vshard = (
                    VSHARDS[crc32(key[6:]) % VSHARD_COUNT]
                    if is_plain
                    else codec.vshard(key, clustering_of(row))
                )
                writes[key] = (command, payload, vshard, write)
                undo.append(key)
                byte_count += len(key) + len(payload)
                at += 1
        finally:
            transaction.byte_count += byte_count
        transaction.check_size()
        return at

    def _taken(self, key: bytes, violation: UniqueViolation) -> SqlError:
        """Return what to raise for a unique key that somebody has.

        A serializable transaction that found the key free before is refused as such (40001): it
        would not have met the row in a serial order. Otherwise it now knows that the key is taken,
        which is validated like all it knows.
        """
        reads = self._reads_beside(key)
        if reads is None:
            return violation
        if (
            key not in self._transaction.writes
            and (key in reads.keys or reads.covers(key))
            and self._versions.newest_version(key)[0] > self._transaction.snapshot
        ):
            return reads_have_changed()
        reads.add_key(key)
        return violation

    def _put_fresh(self, codec: TableCodec, keys: Sequence[bytes], rows: Sequence[Row]) -> None:
        """Buffer rows under keys that are this statement's alone."""
        payloads, vshards = list(map(codec.encode, rows)), codec.vshards_of(keys, rows)
        self._transaction.put_all(keys, payloads, vshards, are_new=True)

    def _enter(self, codec: TableCodec, makers: dict[int, Any], row: Row, key: bytes) -> bool:
        """Write a new row's index entries.

        False when one is locked by somebody else, and nothing was written.
        """
        clustering = codec.clustering_of(row)
        vshard = codec.vshard(key, clustering)
        tokens: tuple[tuple[bytes, bytes], ...] = ()
        entries: list[tuple[bytes, int]] = []
        for index in codec.filled_indexes:
            values = index_values(index, makers, row)
            if values is None:
                continue
            if index.tokens is not None:
                pointer = index.tokens.pointer(key, vshard)
                tokens += tuple(zip(index.tokens.keys(values, key), repeat(pointer)))
                continue
            entry_key, exclusive = index.entry_key(values, clustering)
            if exclusive:
                if not self._claim_all(entry_key) and not self._is_settled(entry_key):
                    return False
                if self.newest_payload(entry_key) is not None:
                    if self._is_row_settled(codec, entry_key):
                        raise self._taken(entry_key, entry_violation(codec, index, values))
                    if index.is_public or not self._claim_stray(entry_key):
                        return False
                entries.append((entry_key, vshard_of(entry_key[6:])))
            elif index.is_deferrable and (shared := index.shared_key(values)) is not None:
                if not self._claim_all(shared):
                    return False
                self._check_later(codec, index, values, shared)
                entries.append((entry_key, vshard_of(shared[6:])))
            else:
                entries.append((entry_key, vshard))
        payload = codec.encode_clustering(clustering)
        for entry_key, entry_vshard in entries:
            self._transaction.put(entry_key, payload, entry_vshard)
        for entry_key, pointer in tokens:
            self._transaction.put(entry_key, pointer, vshard)
        return True

    def _check_later(
        self, codec: TableCodec, index: IndexCodec, values: Values, shared: bytes
    ) -> None:
        """Have a locked key of a deferrable constraint checked, if it has a row already."""
        transaction = self._transaction
        if shared in transaction.unchecked or shared in transaction.deferred:
            return
        is_optimistic = self._routed is not None
        if is_optimistic or count_holders(self._group, transaction, shared, 1):
            transaction.unchecked[shared] = UniqueCheck(
                codec.table.id,
                index.index,
                lambda: entry_violation(codec, index, values),
                is_optimistic,
            )

    async def add_index_entries(
        self, access: TableAccess, index_id: int, rows: Sequence[Row]
    ) -> None:
        """Write one index's entries of existing rows.

        UniqueViolation (23505) when two have the same key.

        The caller holds a table lock that keeps all writers out, so the entries need no locks of
        their own.
        """
        codec = codec_of(access.table)
        index, makers = codec.index_by_id[index_id], dict(access.makers)
        if index.tokens is not None:
            async for part in portions(self.let_others_run, len(rows)):
                self._batches(codec, makers).put_tokens(index, rows[part])
            return
        if (
            len(rows) >= BATCH_ROWS_MIN
            and self._routed is None
            and self._batches(codec, makers).enter(index, rows, is_alone=True)
        ):
            return
        put = self._transaction.put
        for row in rows:
            values = index_values(index, makers, row)
            if values is None:
                continue
            clustering = codec.clustering_of(row)
            key, exclusive = index.entry_key(values, clustering)
            shared = index.shared_key(values) if index.is_deferrable else None
            is_taken = (
                self.newest_payload(key) is not None
                if exclusive
                else shared is not None and count_holders(self._group, self._transaction, shared, 1)
            )
            if is_taken:
                raise entry_violation(codec, index, values)
            vshard = codec.entry_vshard(key if exclusive else shared, clustering)
            put(key, codec.encode_clustering(clustering), vshard)

    async def insert_or_conflict(
        self,
        access: TableAccess,
        row: Row,
        arbiters: tuple[int, ...],
        strength: LockStrength | None = "update",
    ) -> Row | None:
        """Insert one row or return the row it conflicts with, locked.

        Without ``strength`` (DO NOTHING) it is not locked, and only waited for while somebody
        changes it.

        An arbiter never raises: its key is either ours, locked and absent, until the row is in, or
        somebody's row.
        """
        mode = None if strength is None else STRENGTHS[strength]
        codec = codec_of(access.table)
        makers = dict(access.makers)
        if codec.rowid_position >= 0:
            (row,) = await self._with_rowids(codec, (row,))
        clustering = codec.clustering_of(row)
        if not arbiters or PRIMARY_INDEX_ID in arbiters:
            found = await self._lock_present(codec, self._row_key(codec, clustering), mode)
            if found is not None:
                return found
        for index in codec.filled_indexes:
            if arbiters and index.index_id not in arbiters:
                continue
            if index.is_deferrable:
                raise ObjectNotInPrerequisiteState(
                    "ON CONFLICT does not support deferrable unique constraints/exclusion "
                    "constraints as arbiters",
                    table=codec.table.name,
                    constraint=index.index.name,
                )
            if not index.is_unique:
                continue
            values = index_values(index, makers, row)
            if values is None:
                continue
            entry_key, exclusive = index.entry_key(values, clustering)
            if exclusive:
                found = await self._lock_holder(codec, entry_key, mode)
                if found is not None:
                    return found
        await self.insert(access, (row,))
        return None

    def written_by_command(self, table: Table, row: Row) -> bool:
        """Tell whether this command has written the row with this clustering key."""
        return self._writer_depth(table, row) == 0

    def written_by_nested(self, table: Table, row: Row) -> bool:
        """Tell whether the row was last written by a program that this command has called."""
        return self._writer_depth(table, row) > 0

    def _writer_depth(self, table: Table, row: Row) -> int:
        """Return how far below this statement the row was written; -1: not since it began."""
        command = self._transaction.command
        write = self._transaction.writes.get(codec_of(table).key_of(row))
        if write is None or write[COMMAND] < min(self.before_command, command):
            return -1
        return (write[COMMAND] - command) % COMMAND_STEP

    async def update(
        self, access: TableAccess, old_rows: Sequence[Row], new_rows: Sequence[Row]
    ) -> None:
        """Replace locked rows, one after the other."""
        codec = codec_of(access.table)
        self.count_written(access.table, "update", len(old_rows))
        makers = dict(access.makers) if access.makers else _NO_MAKERS
        if not has_long_values(codec, new_rows) and not has_references(self, codec, old_rows):
            await self._update(codec, makers, old_rows, new_rows)
            return
        long = self._long_writes(codec)
        for old, new in zip(old_rows, new_rows, strict=True):
            await long.come(new, old)
        await long.write(self._update(long.codec, makers, old_rows, new_rows))

    async def _update(
        self,
        codec: TableCodec,
        makers: dict[int, Any],
        old_rows: Sequence[Row],
        new_rows: Sequence[Row],
    ) -> None:
        if len(old_rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
            async for part in portions(self.let_others_run, len(old_rows)):
                await self._update(codec, makers, old_rows[part], new_rows[part])
            return
        if self._routed is not None:
            await self._routed.lock_to_write(codec, makers, old_rows, new_rows)
        if self._is_batch(old_rows) and self._batches(codec, makers).update(old_rows, new_rows):
            return
        for old, new in zip(old_rows, new_rows, strict=True):
            while not self.update_row(codec, makers, old, new):
                await self.acquire(*self.contended)

    def update_row(
        self, codec: TableCodec, makers: dict[int, Any], old: Row, new: Row, kept_key: bytes = b""
    ) -> bool:
        """Replace a locked row, whose key may be known to stay. Every UPDATE ends here.

        False when one of its new keys is locked by somebody else, and nothing was written.
        """
        clustering = codec.clustering_of(new)
        old_clustering = clustering if kept_key else codec.clustering_of(old)
        key = old_key = kept_key or codec.rows.key(old_clustering)
        if not kept_key and clustering != old_clustering:
            key = self._row_key(codec, clustering)
        vshard = codec.vshard(key, clustering)
        if key == old_key and not codec.indexes:
            self._transaction.put(key, codec.encode(new), vshard)
            return True
        change = RowChange()
        if key != old_key:
            if not self._claim_all(key, old_key) and not (
                self.contended[0] == key and self._is_settled(key)
            ):
                return False
            if self.newest_payload(key) is not None:
                raise self._taken(key, primary_violation(codec, clustering))
            change.gone.append((old_key, codec.vshard(old_key, old_clustering)))
        change.come.append((key, codec.encode(new), vshard))
        for index in codec.indexes:
            if index.tokens is not None:
                gone, come = token_changes(index, makers, (old_key, old), (key, new))
                change.gone += zip(gone, repeat(codec.vshard(old_key, old_clustering)))
                change.come += zip(come, repeat(index.tokens.pointer(key, vshard)), repeat(vshard))
                continue
            before = former_values(index, makers, old)
            after = index_values(index, makers, new)
            is_same = before == after and key == old_key
            if is_same and (codec.has_one_form or not codec.is_respelled(old, new)):
                continue
            if not self._change_entry(codec, index, before, after, (old, new), change):
                return False
        if key != old_key:
            transaction = self._transaction
            if key in transaction.writes:
                transaction.note_move(len(transaction.undo), key, None)
            transaction.note_move(len(transaction.undo), old_key, key)
        self._carry_out(change)
        return True

    def _change_entry(
        self,
        codec: TableCodec,
        index: IndexCodec,
        before: Values | None,
        after: Values | None,
        rows: tuple[Row, Row],
        change: RowChange,
    ) -> bool:
        """Note how one index changes with a row; False when a key is locked by somebody else."""
        old_clustering, clustering = codec.clustering_of(rows[0]), codec.clustering_of(rows[1])
        old_locked: bytes | None = None
        if before is not None:
            entry, exclusive = index.entry_key(before, old_clustering)
            old_locked = _locked_key(index, before, entry, exclusive=exclusive)
            if old_locked is not None and not self._claim_all(old_locked):
                return False
            if index.is_public or not exclusive or self._may_take(codec, entry, old_clustering):
                change.gone.append((entry, codec.entry_vshard(old_locked, old_clustering)))
        if after is not None and index.is_filled:
            entry, exclusive = index.entry_key(after, clustering)
            locked = _locked_key(index, after, entry, exclusive=exclusive)
            if locked is not None and locked != old_locked:
                if not self._claim_all(locked):
                    return False
                if not exclusive:
                    self._check_later(codec, index, after, locked)
                elif self.newest_payload(entry) is not None:
                    raise self._taken(entry, entry_violation(codec, index, after))
            elif (
                exclusive
                and not index.is_public
                and not self._may_take(codec, entry, old_clustering)
            ):
                raise entry_violation(codec, index, after)
            pointer = codec.encode_clustering(clustering)
            change.come.append((entry, pointer, codec.entry_vshard(locked, clustering)))
        return True

    def _may_take(self, codec: TableCodec, entry: bytes, clustering: Values) -> bool:
        """Tell whether a unique entry is not another row's: then a row may write or remove it.

        Of a public index it cannot be. Of one that is being built it may: the row itself has none
        yet, and another one has come with the same key, which only the build will find out.
        """
        pointer = self.newest_payload(entry)
        return pointer is None or pointer == codec.encode_clustering(clustering)

    def _claim_all(self, *keys: bytes) -> bool:
        for key in keys:
            if not self._locks.claim(self._transaction, key):
                self.contended = key, ROW_UPDATE
                return False
        return True

    def _carry_out(self, change: RowChange) -> None:
        """Write what goes, then what comes."""
        put = self._transaction.put
        for key, vshard in change.gone:
            put(key, b"", vshard)
        for key, payload, vshard in change.come:
            put(key, payload, vshard)

    async def delete(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete locked rows and their index entries."""
        codec = codec_of(access.table)
        self.count_written(access.table, "delete", len(rows))
        makers = dict(access.makers) if access.makers else _NO_MAKERS
        if not has_references(self, codec, rows):
            await self._delete(codec, makers, rows)
            return
        long = self._long_writes(codec)
        for row in rows:
            long.go(row)
        await long.write(self._delete(codec, makers, rows))

    async def move_out(self, access: TableAccess, rows: Sequence[Row]) -> None:
        """Delete locked rows that go to another partition."""
        self.note_departures(access.table, rows)
        await self.delete(access, rows)

    async def _delete(self, codec: TableCodec, makers: dict[int, Any], rows: Sequence[Row]) -> None:
        if len(rows) > TOKEN_ROWS_MAX and codec.table.has_unordered_indexes:
            async for part in portions(self.let_others_run, len(rows)):
                await self._delete(codec, makers, rows[part])
            return
        if self._routed is not None:
            await self._routed.lock_to_write(codec, makers, rows, ())
        if self._is_batch(rows) and self._batches(codec, makers).delete(rows):
            return
        for row in rows:
            while not self.delete_row(codec, makers, row):
                await self.acquire(*self.contended)

    def delete_row(self, codec: TableCodec, makers: dict[int, Any], row: Row) -> bool:
        """Delete a row; False when a key is locked by somebody else, and nothing was written."""
        clustering = codec.clustering_of(row)
        key = codec.rows.key(clustering)
        if not self._claim_all(key):
            return False
        change = RowChange()
        for index in codec.indexes:
            if index.tokens is not None:
                gone, _ = token_changes(index, makers, (key, row), None)
                change.gone += zip(gone, repeat(codec.vshard(key, clustering)))
                continue
            values = former_values(index, makers, row)
            if values is not None and not self._change_entry(
                codec, index, values, None, (row, row), change
            ):
                return False
        change.gone.append((key, codec.vshard(key, clustering)))
        self._carry_out(change)
        return True


def _absent(key: bytes) -> None:
    """Stand in for a lookup that is known to find nothing."""
    del key


def _locked_key(
    index: IndexCodec, values: Values, entry_key: bytes, *, exclusive: bool
) -> bytes | None:
    """Return the key to lock for writing an index entry, None when its row's lock is enough."""
    if exclusive:
        return entry_key
    return index.shared_key(values) if index.is_deferrable else None

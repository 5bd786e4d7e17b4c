"""The MVCC state machine of one data group: its versions, and the reads on them.

The versions lie in two spaces, and only applied log entries change them. The newest version of a
key is a plain entry of ``rows``. A replaced version moves to ``history``, where the versions of a
key are sorted newest first (``nodedb.kv.keys`` has the layout). A deleted key keeps a tombstone in
``rows`` until the watermark has passed it, so a scan of ``rows`` meets every key that any readable
timestamp can see. Scans skip tombstones where they are many (``nodedb.kv.caches.sparse_ranges``).

Applying is deterministic, and never fails because of what an entry contains. A read at
``timestamp`` sees exactly the applied entries whose commit timestamp is at or below it. Commit
timestamps increase for each key, and on a standalone node they also increase along the log.
Locks, validation, routing and durability are the job of other modules.

A standalone node's group stores a long transaction's versions before its commit entry
(``nodedb.kv.transactions.staged_rows``).

The keys and bytes of each vshard's newest versions are counted as entries are applied, and the
counts are saved with each engine commit.

The entry that drops or truncates a table only records its key prefix. ``collect`` then removes the
keys in small steps, so that a large table does not block the loop. Until then they are counted and
take space, but no descriptor leads to them.
"""

import struct
from collections.abc import Iterator, Sequence
from itertools import filterfalse
from operator import itemgetter
from typing import TYPE_CHECKING, Final, cast

import msgspec

from cluster.ids import VSHARD_LIMIT
from nodedb.kv.caches.row_cache import RowCache
from nodedb.kv.caches.sparse_ranges import TOMBSTONES_MIN, SparseRanges, is_worth_a_survey
from nodedb.kv.changes.change_log import ChangeLogs
from nodedb.kv.changes.journal import RECORD_KEYS, Journal
from nodedb.kv.cold_versions import ColdVersions
from nodedb.kv.estimates.key_sampler import KeySampler
from nodedb.kv.keys import (
    FIRST_TABLE_STORAGE_ID,
    HEADER,
    HEADER_BYTES,
    PREFIX,
    TIMESTAMP_MAX,
    VSHARD_HEADERS,
    for_all_vshards,
    prefix_range,
    without_unused_homes,
)
from nodedb.kv.lock_parcels import LockParcel
from nodedb.kv.locks.handed import HandedLocks
from nodedb.kv.log_commands import (
    ApplyChunk,
    ClearStorage,
    CollectGarbage,
    CommitSteps,
    Completed,
    CopiedRows,
    CopyAdvanced,
    CopyBegun,
    CopyResumed,
    Fenced,
    FinishPrepared,
    ForgetOutcomes,
    Intent,
    KeepChanges,
    LogCommand,
    LongWrites,
    OneGroupCommit,
    Outcome,
    PreparedRows,
    RowsChunk,
    RowWrites,
    SweptRows,
    VshardFence,
    Write,
    decode_log_command,
    encode_log_command,
)
from nodedb.kv.requests.request_locks import LOST_VERSION
from nodedb.kv.saved_group import SavedGroup
from nodedb.kv.transactions.outcomes import TransactionRecords
from nodedb.kv.transactions.staged_rows import StagedRows
from nodedb.kv.transactions.transaction_chunks import FREED_SLICE_BYTES, TransactionChunks
from nodedb.kv.versions.emptied import load_emptied, note_emptied
from nodedb.kv.versions.index_ends import PERIOD_WRITES, end_leaves
from nodedb.kv.versions.new_versions import (
    RUN_ROWS_MAX,
    VersionSpaces,
    by_index,
    put_each,
    put_run,
    scattered_bytes,
)
from nodedb.kv.versions.old_versions import (
    clear_some,
    collect_replaced,
    replaced_version,
    take_back,
)
from nodedb.kv.versions.slicing import is_long, slices_of
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.storage.engine import Engine, Space
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from nodedb.kv.changes.write_tail import WriteTail
    from nodedb.kv.vshards.vshard_fences import CopyNotes

RECHECKED_KEYS_MAX: Final = 1 << 15
RECHECKED_BYTES_MAX: Final = 16 << 20
"""Looking over a longer range for new versions would keep others waiting."""
STATE_KEY: Final = b"group-state"
_PREPARED: Final = b"prepared/"
_write_key: Final = itemgetter(1)
_write_payload: Final = itemgetter(2)
TIMESTAMP_MIN: Final = 1
"""Lower than every commit timestamp. A snapshot at it sees an empty group; 0 means no snapshot."""
APPLY_SLICE_ROWS: Final = 2048
"""The writes applied in one event-loop iteration: a few milliseconds."""
APPLY_SLICE_BYTES: Final = 1 << 20
"""The approximate bytes of a slice, replaced versions included: an engine commit has to fit."""
_TIMESTAMP: Final = struct.Struct(">Q")
_VSHARD_BYTES: Final = slice(8, 10)
"""Where the vshard is in a stored value's header."""
NEWER_BATCH_ROWS: Final = 4096
NEWER_BATCH_BYTES: Final = 4 << 20
_RECHECKED_BATCHES_MAX: Final = 8
_STORAGE_BYTES: Final = 4
Item = tuple[bytes, bytes]


def _are_visible(values: list[bytes], timestamp: int) -> bool:
    """Tell whether all values are visible at ``timestamp``: none is newer or a tombstone."""
    return _is_none_newer(values, timestamp) and min(map(len, values)) > HEADER_BYTES


def _is_none_newer(values: list[bytes], timestamp: int) -> bool:
    # Versions compare as their timestamps do: the header comes first.
    return max(values)[: _TIMESTAMP.size] <= _TIMESTAMP.pack(timestamp)


def _prepared_key(transaction_id: int) -> bytes:
    return _PREPARED + transaction_id.to_bytes(8, "big")


class DataGroup:
    """The state machine of one data group, and the reads on it."""

    slice_rows = APPLY_SLICE_ROWS
    """The slice size for transactions that may span groups. Simulations use a smaller one."""

    def __init__(self, group_id: int, engine: Engine) -> None:
        self.group_id = group_id
        self.rows = engine.space(f"group{group_id}.rows")
        self.history = engine.space(f"group{group_id}.history")
        self.cold = ColdVersions(self, engine.pages)
        self._meta: Space = engine.space(f"group{group_id}.meta")
        self.last_timestamp = TIMESTAMP_MIN
        self.watermark = 0
        self.clearing: list[bytes] = []
        self.collection_round = 0
        """Counts the rounds of garbage collection; it stays 0 where rounds are not counted."""
        self._dropped_in: dict[bytes, int] = {}
        """In which round a prefix was added to ``clearing``."""
        self._emptied: dict[bytes, int] = {}
        """Prefixes whose keys are being removed or recently were. Reads there must fail."""
        self.amid_timestamp = 0
        """The commit timestamp of the entry that is being applied in slices, 0 for none."""
        self.prepared: set[int] = set()
        """Transactions whose rows wait for the decision on their catalog change."""
        self.chunks = TransactionChunks(self._meta, self.cold)
        self.staged = StagedRows(self._meta, self.chunks, self._apply_slice, self._take_back)
        self.records = TransactionRecords(
            self._meta, self._apply_timestamped, self.chunks, self._run_slices
        )
        """The intents and decisions of transactions that span groups."""
        self._hidden = self.records.vshard_fences.hidden
        self.vshard_keys = [0] * VSHARD_LIMIT
        self.vshard_bytes = [0] * VSHARD_LIMIT
        self.row_cache = RowCache()
        self.read_keys = KeySampler()
        self.written_keys = KeySampler()
        self.changes = ChangeLogs()
        self.journal = Journal(self._meta, self.rows)
        self.sparse = SparseRanges(self.rows)
        self.notes: CopyNotes | None = None
        """The keys written in vshards being copied. Only the leader that began the copy has it."""
        self.tail: WriteTail | None = None
        """What was applied lately, while other processes read the group in this one's file."""
        self.handed = HandedLocks()
        self._engine = engine
        self._writes_until_ends = PERIOD_WRITES
        self._load()

    def _load(self) -> None:
        self._load_state()
        self._emptied = load_emptied(self._meta)
        self._spaces = VersionSpaces(self.rows, self.history, self.vshard_keys, self.vshard_bytes)
        self.records.load(self.last_timestamp)
        self.journal.load()

    def _load_state(self) -> None:
        found = self._meta.scan(_PREPARED, _PREPARED + b"\xff" * 9, 1 << 20)
        self.prepared = {int.from_bytes(key[len(_PREPARED) :], "big") for key, _ in found}
        self.chunks.load()
        self.staged.load()
        saved = self._meta.get(STATE_KEY)
        if saved is None:
            return
        state = msgspec.msgpack.decode(saved, type=SavedGroup)
        self.last_timestamp = state.last_timestamp
        self.watermark = state.watermark
        self.clearing, self._dropped_in = list(state.clearing), dict.fromkeys(state.clearing, 0)
        self.vshard_keys = for_all_vshards(state.vshard_keys)
        self.vshard_bytes = for_all_vshards(state.vshard_bytes)

    @property
    def space_names(self) -> list[str]:
        """The names of its spaces in the engine."""
        return [self.rows.name, self.history.name, self._meta.name]

    def reload(self) -> None:
        """Reload all state after a Raft snapshot has replaced this group's spaces.

        An entry that was being applied in slices is either in the snapshot or applied again.
        """
        self.row_cache.clear()
        self.changes.lose_track()
        self.sparse = SparseRanges(self.rows)
        self.notes = self.tail = None
        self.handed.clear()  # The snapshot may have passed over their cancellation.
        self.last_timestamp = TIMESTAMP_MIN
        self.watermark = 0
        self.clearing, self._dropped_in = [], {}
        self.amid_timestamp = 0
        self.vshard_keys = [0] * VSHARD_LIMIT
        self.vshard_bytes = [0] * VSHARD_LIMIT
        self._load()

    def save(self) -> None:
        """Write the counters into the engine's open transaction.

        Called before each engine commit.
        """
        self.records.save()
        self.journal.save()
        state = SavedGroup(
            self.last_timestamp,
            self.watermark,
            without_unused_homes(self.vshard_keys),
            without_unused_homes(self.vshard_bytes),
            self.clearing,
        )
        self._meta.put(STATE_KEY, msgspec.msgpack.encode(state))

    # Applying

    @staticmethod
    def decode(payload: bytes) -> LogCommand:
        """Read an entry in its log encoding. Raises UnknownLogCommand."""
        return decode_log_command(payload)

    def apply_payload(self, payload: bytes, index: int) -> None:
        """Apply an entry in its log encoding (recovery, followers)."""
        slices = self.apply(decode_log_command(payload), index)
        if slices is not None:
            for _ in slices:
                pass

    def apply(self, value: LogCommand | LongWrites, index: int) -> Iterator[int] | None:
        """Apply one log command. The caller keeps track of the applied index.

        For a large write this returns an iterator, which the caller must run to apply the slices.
        Their versions stay above ``last_timestamp`` until the last slice is applied, so no reader
        sees a part of them.
        """
        del index
        match value:
            case RowWrites():
                timestamp, writes = value.commit_timestamp, value.writes
                assert timestamp > self.last_timestamp or self.records.is_used, (
                    "commit timestamps grow along the log"
                )
                if len(writes) > APPLY_SLICE_ROWS:
                    return self._apply_sliced(timestamp, iter([writes]))
                self._apply_writes(timestamp, writes)
                self.last_timestamp = max(timestamp, self.last_timestamp)
            case CommitSteps():
                return self.records.apply(value, self.last_timestamp)
            case LongWrites():
                assert value.commit_timestamp > self.last_timestamp, "as above"
                return self._apply_sliced(value.commit_timestamp, value.slices())
            case ClearStorage():
                self.clearing.extend(p for p in value.prefixes if p not in self._dropped_in)
                self._dropped_in.update(dict.fromkeys(value.prefixes, self.collection_round))
            case CollectGarbage():
                self.watermark = max(self.watermark, value.watermark)
                self._hidden.forget_below(self.watermark)
            case PreparedRows():
                self._meta.put(_prepared_key(value.transaction_id), encode_log_command(value))
                self.prepared.add(value.transaction_id)
            case FinishPrepared():
                if self.staged.timestamp and self.staged.transaction_id == value.transaction_id:
                    self.amid_timestamp = value.commit_timestamp
                    return self._finish_staged(value)
                return self._finish_prepared(value, 0)
            case RowsChunk():
                self.chunks.keep(value)
            case (
                Intent()
                | OneGroupCommit()
                | Outcome()
                | ApplyChunk()
                | ForgetOutcomes()
                | Fenced()
                | VshardFence()
            ):
                return self.records.apply(value, self.last_timestamp)
            case Completed():
                return self.apply(decode_log_command(value.wrapped), 0) if value.wrapped else None
            case CopyBegun() | CopiedRows() | SweptRows():
                self._apply_hidden(value)
            case CopyAdvanced():
                self._hidden.advance(value)
            case CopyResumed():
                if not self.records.vshard_fences.standing:  # A cutover relies on its copy.
                    self._hidden.resume(value)
                    self.last_timestamp = max(self.last_timestamp, self._hidden.copied_at)
            case KeepChanges():
                self.journal.keep(value, self.last_timestamp)
                self.staged.spoil()  # The journal lacks them.
            case LockParcel():
                self.handed.apply(value)
        return None

    def _apply_hidden(self, value: CopyBegun | CopiedRows | SweptRows) -> None:
        """Apply an entry about another group's rows (``nodedb.kv.vshards.hidden_vshards``)."""
        if isinstance(value, CopiedRows):
            # The timestamp itself is reserved for their tombstones, in case the copy is abandoned.
            self._apply_writes(value.timestamp - 1, self._hidden.take(value), is_commit=False)
            self.last_timestamp = max(self.last_timestamp, value.timestamp)
        elif isinstance(value, SweptRows):
            for timestamp, writes in self._hidden.sweep(value).items():
                self._apply_writes(timestamp, writes, is_commit=False)
        elif not self.records.vshard_fences.standing:  # A cutover relies on its copy.
            self._hidden.begin(value)

    # Rows that wait for the decision on the catalog change they belong to. They lie beside the
    # group's small state, so a snapshot carries them, and a new leader finds them.

    def _finish_staged(self, outcome: FinishPrepared) -> Iterator[int]:
        """Finish a transaction whose rows are in place, or some of them."""
        slice_count = self.staged.adopt(outcome.commit_timestamp)
        if slice_count is None:
            yield from self.staged.unstage()
        yield from self._finish_prepared(outcome, slice_count or 0) or ()

    def _finish_prepared(self, outcome: FinishPrepared, slice_count: int) -> Iterator[int] | None:
        """Apply or drop a prepared transaction; ``slice_count`` slices are already in place."""
        transaction_id, timestamp = outcome.transaction_id, outcome.commit_timestamp
        stored = self._meta.get(_prepared_key(transaction_id))
        if stored is None:
            assert not timestamp or transaction_id not in self.chunks.counts, "not prepared yet"
            if transaction_id not in self.records.intents:
                return self.chunks.drop(transaction_id)
            return None
        assert not timestamp or timestamp > self.last_timestamp, "timestamps grow along the log"
        prepared = decode_log_command(stored)
        assert isinstance(prepared, PreparedRows), transaction_id
        if timestamp and self.journal.is_on:
            self.journal.note_finished(timestamp, transaction_id)
        slices: Iterator[list[Write]] | None = None
        if timestamp and transaction_id in self.chunks.counts:
            slices = self.chunks.take(transaction_id, slice_count)
        for payload in prepared.wrapped if timestamp else ():
            command = decode_log_command(payload)
            if not isinstance(command, RowWrites):
                self.apply(command, 0)
            elif len(command.writes) > APPLY_SLICE_ROWS:
                assert slices is None, "one kind of rows for each transaction"
                slices = iter([command.writes])
            else:
                self._apply_writes(timestamp, command.writes)
        if slices is not None:
            return self._finish_long(timestamp, slices, transaction_id)
        self._forget_prepared(transaction_id)
        self.last_timestamp = max(self.last_timestamp, timestamp)
        return self.chunks.drop(transaction_id)  # Only an abort has any here.

    def _finish_long(
        self, timestamp: int, slices: Iterator[list[Write]], transaction_id: int
    ) -> Iterator[int]:
        """Apply many prepared rows in slices, and keep the record until the last is applied."""
        yield from self._apply_sliced(timestamp, slices)
        self._forget_prepared(transaction_id)
        self.chunks.forget(transaction_id)

    def _forget_prepared(self, transaction_id: int) -> None:
        self._meta.delete(_prepared_key(transaction_id))
        self.prepared.discard(transaction_id)

    def _apply_timestamped(self, timestamp: int, writes: list[Write]) -> Iterator[int] | None:
        """Apply the writes of a transaction that may concern several groups.

        Its timestamp may be below that of an earlier entry, which wrote other keys. Its slices need
        no hiding, because readers wait for its pending writes (``nodedb.kv.leader.pending``).
        """
        if len(writes) > self.slice_rows or is_long(writes):
            return self._apply_parts(timestamp, writes)
        self._apply_writes(timestamp, writes)
        self.last_timestamp = max(self.last_timestamp, timestamp)
        return None

    def _apply_parts(self, timestamp: int, writes: list[Write]) -> Iterator[int]:
        for part in slices_of(writes, self.slice_rows):
            yield from self.cold.before_slice(part)
            yield self._apply_writes(timestamp, part)
        self.last_timestamp = max(self.last_timestamp, timestamp)

    def _apply_sliced(self, timestamp: int, slices: Iterator[list[Write]]) -> Iterator[int]:
        self.amid_timestamp = timestamp
        return self._run_slices(timestamp, slices)

    def _run_slices(self, timestamp: int, slices: Iterator[list[Write]]) -> Iterator[int]:
        for writes in slices:
            for part in slices_of(writes, APPLY_SLICE_ROWS):
                yield from self._apply_slice(timestamp, part)
        self.amid_timestamp = 0
        self.last_timestamp = max(self.last_timestamp, timestamp)

    def _apply_slice(self, timestamp: int, writes: list[Write]) -> Iterator[int]:
        writes.sort(key=_write_key)
        yield from self.cold.before_slice(writes)
        byte_count = 0
        for run in by_index(writes):
            for start in range(0, len(run), RUN_ROWS_MAX):
                byte_count += self._apply_run(timestamp, run[start : start + RUN_ROWS_MAX])
                if byte_count >= APPLY_SLICE_BYTES:
                    yield byte_count
                    byte_count = 0
        yield byte_count if writes else FREED_SLICE_BYTES

    def _take_back(self, timestamp: int, writes: list[Write]) -> int:
        """Remove the versions that some keys have at a timestamp; returns bytes, 0 if none has."""
        keys, byte_count = take_back(self._spaces, timestamp, writes, self.watermark)
        if keys:
            self.tail = None  # A reader's versions cannot be taken back.
            self.row_cache.forget_written(keys)
            self.row_cache.postings.forget_written(keys)
            self.sparse.note_written(keys)
            for prefix in {key[: PREFIX.size] for key in keys}:
                self.changes.end(prefix)
        return byte_count

    def _apply_run(self, timestamp: int, writes: list[Write]) -> int:
        """Apply writes to one index in key order; returns their bytes, with what they replace."""
        if writes[0][1] >= RECORD_KEYS:
            self.journal.take_record(timestamp, writes)
            return sum(map(len, map(_write_payload, writes)))
        if self.staged.timestamp:
            self.staged.make_way(timestamp, writes)
        first, last = writes[0][1], writes[-1][1]
        self._clear_again(first)
        self.row_cache.forget_run(first[: PREFIX.size], map(_write_key, writes))
        if self.row_cache.postings.indexes:
            self.row_cache.postings.forget_written(map(_write_key, writes))
        if self.changes.is_wanted:
            self.changes.note(timestamp, writes)
        if self.notes is not None:
            self.notes.add(writes)
        if self.journal.is_on:
            self.journal.note(timestamp, writes)
        if self.tail is not None:
            self.tail.note_bulk([first[: PREFIX.size]])
        has_rows = any(map(_write_payload, writes))
        if has_rows and self.sparse.overlaps(first, last):
            self.sparse.note_written(map(_write_key, filter(_write_payload, writes)))
        byte_count = max(
            scattered_bytes(self.rows, writes), put_run(self._spaces, timestamp, writes)
        )
        if not has_rows and len(writes) >= TOMBSTONES_MIN:
            self.sparse.note_deleted(last)
        self._writes_until_ends -= len(writes)
        if self._writes_until_ends <= 0:
            self._end_leaves(writes[-1:])
        return byte_count

    def _apply_writes(self, timestamp: int, writes: list[Write], *, is_commit: bool = True) -> int:
        if self.staged.timestamp:
            self.staged.make_way(timestamp, writes)
        if self.journal.is_on and is_commit:
            writes = self.journal.take_record(timestamp, writes)
            self.journal.note(timestamp, writes)
        elif writes and writes[-1][1] >= RECORD_KEYS:  # A slot is just being made or dropped.
            writes = self.journal.take_record(timestamp, writes)
        if self.row_cache.ranges:
            self.row_cache.forget_written(map(_write_key, writes))
        if self.row_cache.postings.indexes:
            self.row_cache.postings.forget_written(map(_write_key, writes))
        if self.changes.is_wanted:
            self.changes.note(timestamp, writes)
        if self.notes is not None:
            self.notes.add(writes)
        if self._emptied:
            for _, key, _ in writes:
                self._clear_again(key)
        if self.sparse.ranges:
            self.sparse.note_written([key for _, key, payload in writes if payload])
        if is_commit:
            sampler = self.written_keys
            sampler.left -= len(writes)
            if sampler.left <= 0:
                sampler.take_among(list(map(_write_key, writes)))
        byte_count = put_each(self._spaces, timestamp, writes)
        if self.tail is not None and writes:
            self.tail.note_written(self.rows, writes, byte_count)
        self._writes_until_ends -= len(writes)
        if self._writes_until_ends <= 0:
            self._end_leaves(writes)
        return byte_count

    def _end_leaves(self, writes: list[Write]) -> None:
        self._writes_until_ends = self._writes_until_ends % PERIOD_WRITES or PERIOD_WRITES
        end_leaves(self._engine, self.rows.name, writes)

    # Garbage collection: physical removal below the watermark is local to each replica.

    def collect(self, position: bytes, limit: int) -> tuple[bytes | None, int]:
        """Collect garbage among the next ``limit`` history entries after ``position``.

        Returns where to continue (None after a full round) and how many entries were removed. A
        version is removed when its successor is at or below the watermark. A tombstone in ``rows``
        is removed when it is at or below the watermark itself and has no history left.

        Dropped storage is removed first, ``limit`` keys per call.
        """
        if removed := clear_some(self.clearable(), self._clear_some, limit):
            return position, sum(removed)
        following, count = collect_replaced(
            self.rows, self.history, self.watermark, position, limit
        )
        if following is None:
            self.sparse.forget_up_to(self.watermark)
        return following, count

    def clearable(self) -> Iterator[bytes]:
        """Return the prefixes of the dropped storage that may be removed now.

        Where rounds are counted, it is left alone for one full round, because other nodes may still
        read it. It also stays while a prepared transaction may write to it (PROTOCOL rule 119).
        """
        newest = self.collection_round - 1
        due = (p for p in self.clearing if newest < 0 or self._dropped_in.get(p, 0) < newest)
        return filterfalse(self.records.may_write_under, due)

    def _clear_again(self, key: bytes) -> None:
        """Resume the clearing of a dropped storage that gets a late write (PROTOCOL rule 119)."""
        prefix = key[:_STORAGE_BYTES]
        if prefix not in self._emptied:
            prefix = key[: PREFIX.size]
        if prefix in self._emptied and prefix not in self._dropped_in:
            self.clearing.append(prefix)
            self._dropped_in[prefix] = self.collection_round

    def past_storage(self, position: bytes) -> bytes | None:
        """Return where ``collect`` continues if it leaves out the storage that it has got to."""
        if position < FIRST_TABLE_STORAGE_ID:
            return FIRST_TABLE_STORAGE_ID
        keys = self.history.scan_keys(position, RECORD_KEYS, 1)
        return prefix_range(keys[0][:_STORAGE_BYTES])[1] if keys else None

    def _clear_some(self, prefix: bytes, limit: int) -> int:
        """Remove some keys of a prefix of ``clearing``, whose ids are never reused.

        The history goes first, so that at every engine commit each version has its successor.
        """
        note_emptied(self._meta, self._emptied, prefix)
        self.row_cache.forget_storage(prefix)
        self.changes.end(prefix)
        start, end = prefix_range(prefix)
        try:
            removed = self.history.delete_range(start, end, limit)
            return removed + (self._clear_rows(prefix, limit - removed) if removed < limit else 0)
        except Exception:
            self._dropped_in[prefix] = self.collection_round - 1  # The others go on in this round.
            raise

    def _clear_rows(self, prefix: bytes, limit: int) -> int:
        start, end = prefix_range(prefix)
        try:
            items = self.rows.scan(start, end, limit)
        except DamagedValue:
            if limit > 1:
                return self._clear_rows(prefix, limit // 2)
            if self.rows.delete_range(start, end, 1):
                return 1  # Its vshard is unknown, so it stays in the counts.
            items = []  # The damaged key lies beside the range.
        if self.journal.is_on:
            self.journal.note_cleared(self.last_timestamp, items)
        for key, value in items:
            if len(value) > HEADER_BYTES:
                vshard = HEADER.unpack_from(value)[1]
                self.vshard_keys[vshard] -= 1
                self.vshard_bytes[vshard] -= len(key) + len(value) - HEADER_BYTES
        removed = self.rows.delete_range(start, end, len(items)) if items else 0
        if len(items) < limit:
            self.clearing.remove(prefix)
            self._dropped_in.pop(prefix, None)
        return removed

    # Reading

    @property
    def unseen_timestamp(self) -> int:
        """The highest timestamp of versions that are stored but not yet visible, or 0."""
        return max(self.amid_timestamp, self.staged.timestamp)

    def newest(self, key: bytes) -> bytes | None:
        """Return the newest applied payload of a key, None when absent or deleted."""
        sampler = self.read_keys
        sampler.left -= 1
        if sampler.left <= 0:
            sampler.take(key)
        value = self.rows.get(key)
        if (self.amid_timestamp or self.staged.timestamp) and value is not None:
            value = self._in_effect(key, value)
        if value is None or len(value) == HEADER_BYTES:
            return None
        return value[HEADER_BYTES:]

    def _in_effect(self, key: bytes, value: bytes) -> bytes | None:
        """Return the newest version below what is staged, or being applied in slices."""
        if HEADER.unpack_from(value)[0] <= self.last_timestamp:
            return value
        # This version is never collected: its successor is above the watermark.
        return replaced_version(self.rows, self.history, key, self.last_timestamp)

    def has_keys(self, first: bytes, last: bytes) -> bool:
        """Tell whether any key of [first, last] is there, deleted ones included."""
        return bool(self.rows.scan_keys(first, last + b"\0", 1))

    def newest_version(self, key: bytes) -> tuple[int, bytes | None]:
        """Return (commit timestamp, payload); (0, None) for a key never written."""
        value = self.rows.get(key)
        if (self.amid_timestamp or self.staged.timestamp) and value is not None:
            value = self._in_effect(key, value)
        if value is None:
            return 0, None
        timestamp: int = HEADER.unpack_from(value)[0]
        return timestamp, value[HEADER_BYTES:] or None

    def newest_or_lost(self, key: bytes) -> tuple[int, bytes | None]:
        """Like ``newest_version``, but return ``LOST_VERSION`` if no replica can read it."""
        try:
            return self.newest_version(key)
        except DamagedValue as damage:
            if damage.key != key or isinstance(damage, ReplicaWithdrawn):
                raise
            return LOST_VERSION

    def has_newer(self, start: bytes, end: bytes, timestamp: int) -> bool:
        """Tell whether a key of [start, end) was written, or deleted, after a timestamp."""
        bound: bytes | None = start
        limit = _TIMESTAMP.pack(timestamp + 1)
        hidden = self._hidden_at(start, TIMESTAMP_MAX) if self._hidden.has_any else None
        while bound is not None:
            values, bound = self.sparse.scan_values(
                bound, end, timestamp, NEWER_BATCH_ROWS, NEWER_BATCH_BYTES
            )
            if hidden:
                values = [value for value in values if value[_VSHARD_BYTES] not in hidden]
            if values and max(values) >= limit:
                return True
        return False

    def read(self, key: bytes, timestamp: int) -> bytes | None:
        """Return the payload visible at ``timestamp``.

        Raises SnapshotTooOld (72000) below the watermark.
        """
        sampler = self.read_keys
        sampler.left -= 1
        if sampler.left <= 0:
            sampler.take(key)
        value = self.rows.get(key)
        if value is None:
            # Absent now; below the watermark it may have been there, and its tombstone be
            # collected.
            self.check_readable(timestamp)
            self._check_present(key)
            return None
        if HEADER.unpack_from(value)[0] > timestamp:
            value = self._old_version(key, timestamp)
            if value is None:
                return None
        return value[HEADER_BYTES:] or None

    def read_values(self, keys: Sequence[bytes], timestamp: int) -> list[bytes] | None:
        """Return the values of many keys, headers included.

        None unless the newest version of each is there and visible at ``timestamp``.
        """
        values = self.rows.get_many(keys)
        if None in values:
            return None
        found = cast("list[bytes]", values)
        if found and not _are_visible(found, timestamp):
            return None
        sampler = self.read_keys
        sampler.left -= len(keys)
        if sampler.left <= 0:
            sampler.take_among(keys)
        return found

    def scan(
        self,
        start: bytes,
        end: bytes,
        timestamp: int,
        limit: int,
        *,
        reverse: bool = False,
        only: bytes = b"",
    ) -> tuple[list[Item], bytes | None]:
        """Return up to ``limit`` visible (key, payload) pairs, and the bound to continue from.

        The bound is the next call's ``start`` (its ``end`` when ``reverse``); None at the end. A
        batch may be empty although the scan is not over: everything in it was invisible. It ends
        before a damaged row, so that only a caller that goes on gets DamagedValue. ``only`` is the
        one vshard to show, as headers have it.
        """
        self.check_readable(timestamp)
        self._check_present(start)
        try:
            if self.sparse.ranges:
                items, bound = self.sparse.scan(start, end, timestamp, limit, reverse=reverse)
            else:
                items, bound = self.rows.scan(start, end, limit, reverse), None
                if len(items) == limit:
                    bound = items[-1][0] if reverse else items[-1][0] + b"\0"
        except DamagedValue as damage:
            if limit == 1 or not self._is_unreadable(damage.key):
                raise
            return self.scan(start, end, timestamp, limit // 2, reverse=reverse, only=only)
        sampler = self.read_keys
        sampler.left -= 1
        if sampler.left <= 0:
            sampler.take_range(start, end)
        found, values = items, [value for _, value in items]
        if values and not _are_visible(values, timestamp):
            if _is_none_newer(values, timestamp):
                found = [item for item in items if len(item[1]) > HEADER_BYTES]
            else:
                found = list(self._visible(items, timestamp))
            if is_worth_a_survey(len(items), len(found), bound):
                bound = self.sparse.pass_over(
                    start, end, timestamp, len(items), bound, reverse=reverse
                )
        if only:
            found = [item for item in found if item[1][_VSHARD_BYTES] == only]
        elif self._hidden.has_any and (hidden := self._hidden_at(start, timestamp)):
            found = [item for item in found if item[1][_VSHARD_BYTES] not in hidden]
        return [(key, value[HEADER_BYTES:]) for key, value in found], bound

    def _is_unreadable(self, key: bytes) -> bool:
        """Tell whether a scan's damage is in that row. Shorter batches would hide a wrong order."""
        try:
            self.rows.get(key)
        except DamagedValue:
            return True
        return False

    def _hidden_at(self, start: bytes, timestamp: int) -> set[bytes]:
        """Return the vshards, as headers have them, whose rows in a range are another group's."""
        if start < FIRST_TABLE_STORAGE_ID:
            return set()
        return {VSHARD_HEADERS[vshard] for vshard in self._hidden.at(timestamp)}

    def scan_vshards(
        self,
        vshards: frozenset[bytes],
        start: bytes,
        end: bytes,
        timestamp: int,
        limit: int,
    ) -> tuple[list[Write], bytes | None]:
        """Return what ``scan`` would, of some vshards only: those of (2-byte) headers."""
        self.check_readable(timestamp)
        values, bound = self.rows.scan_values(start, end, limit, APPLY_SLICE_BYTES)
        if vshards.isdisjoint([value[_VSHARD_BYTES] for value in values]):
            return [], bound
        items = self.rows.scan(start, end, len(values))
        wanted = [item for item in items if item[1][_VSHARD_BYTES] in vshards]
        found = [
            (HEADER.unpack_from(value)[1], key, value[HEADER_BYTES:])
            for key, value in self._visible(wanted, timestamp)
        ]
        return found, bound

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return visible values with their headers, and a bound as ``scan`` does.

        Long scans use this, because it usually checks the visibility of a whole batch at once.
        """
        self.check_readable(timestamp)
        self._check_present(start)
        try:
            if self.sparse.ranges:
                values, bound = self.sparse.scan_values(start, end, timestamp, limit, bytes_max)
            else:
                values, bound = self.rows.scan_values(start, end, limit, bytes_max)
        except DamagedValue as damage:
            if limit == 1 or not self._is_unreadable(damage.key):
                raise
            return self.scan_values(start, end, timestamp, limit // 2, bytes_max)
        sampler = self.read_keys
        sampler.left -= 1
        if sampler.left <= 0:
            sampler.take_range(start, end)
        if not values or _are_visible(values, timestamp):
            return values, bound
        count = len(values)
        if _is_none_newer(values, timestamp):
            values = [value for value in values if len(value) > HEADER_BYTES]
        else:
            # Old versions are found by their keys. One key more shows that the range has ended.
            limit = count + (bound is None)
            items, bound = self.sparse.scan(start, end, timestamp, limit, reverse=False)
            values = [value for _, value in self._visible(items, timestamp)]
        if is_worth_a_survey(count, len(values), bound):
            bound = self.sparse.pass_over(start, end, timestamp, count, bound, reverse=False)
        return values, bound

    def is_unwritten(self, start: bytes, end: bytes, since: int) -> bool:
        """Tell whether no version in a range is newer than a timestamp; False for a long range.

        The answer is also False if the range is not in memory.
        """
        pages = self.rows.pages
        if pages.may_miss and pages.lacks_ranges([(start, end)], RECHECKED_KEYS_MAX):
            return False
        values, rest = self.rows.scan_values(start, end, RECHECKED_KEYS_MAX, RECHECKED_BYTES_MAX)
        return rest is None and (not values or _is_none_newer(values, since))

    def holder_of(self, start: bytes, end: bytes) -> "DataGroup":
        """Return the group whose stored rows answer for a range; a stand-in may refuse."""
        del start, end
        return self

    def check_range(self, start: bytes, timestamp: int) -> None:
        """Raise the error that a scan of a range would, for a caller that has cached its rows."""
        self.check_readable(timestamp)
        self._check_present(start)

    def newest_in(self, start: bytes, end: bytes, count: int, timestamp: int) -> int:
        """Return the latest commit timestamp in a range that is expected to have ``count`` rows.

        Returns 0 unless it has exactly that many, and a reader at ``timestamp`` sees the newest
        version of each key. Deletions count as commits, and may make the result too high.
        """
        newest, position = 0, start
        for _ in range(_RECHECKED_BATCHES_MAX):
            values, bound = self.sparse.scan_values(
                position, end, timestamp, NEWER_BATCH_ROWS, NEWER_BATCH_BYTES
            )
            if values:
                newest = max(newest, HEADER.unpack_from(max(values))[0])
                count -= len(values) - list(map(len, values)).count(HEADER_BYTES)
            if newest > timestamp:
                break
            if bound is None:
                skipped = self.sparse.newest_skipped(start, end, timestamp)
                return 0 if count else max(newest, skipped)
            position = bound
        return 0

    def _visible(self, items: list[Item], timestamp: int) -> Iterator[Item]:
        """Yield the versions at ``timestamp`` of items of ``rows``, without tombstones."""
        unpack = HEADER.unpack_from
        for key, value in items:
            if unpack(value)[0] > timestamp:
                old = self._old_version(key, timestamp)
                if old is None:
                    continue
                value = old  # noqa: PLW2901  the version to show
            if len(value) > HEADER_BYTES:
                yield key, value

    def check_readable(self, timestamp: int) -> None:
        """Refuse timestamps whose versions may have been collected."""
        if timestamp < self.watermark:
            raise SnapshotTooOld("snapshot too old")

    def _check_present(self, key: bytes) -> None:
        """Refuse (72000) to read a dropped table whose rows are being removed.

        The table lock keeps the leader's own transactions from getting here. Readers at other nodes
        and reads in the past hold no such lock.
        """
        emptied = self._emptied
        if emptied and (key[:_STORAGE_BYTES] in emptied or key[: PREFIX.size] in emptied):
            raise SnapshotTooOld("snapshot too old", detail="The table was dropped.")

    def _old_version(self, key: bytes, timestamp: int) -> bytes | None:
        """Find the version at ``timestamp`` among those that were replaced."""
        self.check_readable(timestamp)
        self._check_present(key)
        return self._replaced_version(key, timestamp)

    def _replaced_version(self, key: bytes, timestamp: int) -> bytes | None:
        return replaced_version(self.rows, self.history, key, timestamp)

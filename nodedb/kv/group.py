"""One data group's replicated state.

Multi-version rows over two spaces, changed only by applying log entries.

The newest version of a key is a plain entry of ``rows``; a version that was replaced moves to
``history``, where versions of one key stand newest first (layout in nodedb.kv.keys). A deleted key
keeps a tombstone in ``rows`` until the collection watermark has passed it, so a scan of ``rows``
meets every key that any readable timestamp can see; it passes over runs of tombstones
(``nodedb.kv.dead_ranges``).

Guarantees: applying is deterministic and never fails for a reason that lies in the entry; commit
timestamps grow from entry to entry; a read at ``timestamp`` sees exactly the entries whose commit
timestamp is at or below it. Left to others: locks, validation, routing, durability
(``nodedb.kv.replication.replicator``).

A node by itself also puts versions in place ahead of their entry (``nodedb.kv.staged_rows``).

Per vshard, keys and bytes of the newest versions are counted at apply, saved with each engine
commit.

Dropped and truncated storage is only noted by its entry and removed piece by piece by ``collect``:
a large table must not stop the loop. Until then its keys are counted and take room, but no
descriptor leads to them.
"""

from collections.abc import Iterator
from operator import itemgetter
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import VSHARD_COUNT
from nodedb.kv.change_log import ChangeLogs
from nodedb.kv.completions import CompletionRecord, CompletionTable
from nodedb.kv.dead_ranges import TOMBSTONES_MIN, DeadRanges
from nodedb.kv.group_reads import APPLY_SLICE_BYTES, GroupReads
from nodedb.kv.journal import Journal
from nodedb.kv.keys import (
    HEADER,
    HEADER_BYTES,
    PREFIX,
    prefix_range,
)
from nodedb.kv.log_commands import (
    ClearStorage,
    CollectGarbage,
    CommitSteps,
    Completed,
    Completing,
    CopiedRows,
    CopyBegun,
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
from nodedb.kv.new_versions import RUN_ROWS_MAX, VersionSpaces, by_index, put_each, put_run
from nodedb.kv.old_versions import clear_some, collect_replaced, take_back
from nodedb.kv.outcomes import TransactionRecords
from nodedb.kv.row_cache import RowCache
from nodedb.kv.saved_group import SavedGroup
from nodedb.kv.staged_rows import StagedRows
from nodedb.kv.transaction_chunks import TransactionChunks
from nodedb.storage.engine import Engine, Space

if TYPE_CHECKING:
    from nodedb.kv.vshard_fences import CopyNotes

_STATE_KEY: Final = b"group-state"
_PREPARED: Final = b"prepared/"
_write_key: Final = itemgetter(1)
_write_payload: Final = itemgetter(2)
TIMESTAMP_MIN: Final = 1
"""Below every commit timestamp; a snapshot of it is an empty group, one of 0 is none yet."""
APPLY_SLICE_ROWS: Final = 2048
"""Writes applied in one turn of the loop: a few milliseconds."""
EMPTIED_MAX: Final = 10_000
"""So many dropped storages are remembered."""


def _prepared_key(transaction_id: int) -> bytes:
    return _PREPARED + transaction_id.to_bytes(8, "big")


def _slices_of(writes: list[Write]) -> Iterator[list[Write]]:
    """Cut many writes into slices."""
    return (
        writes[start : start + APPLY_SLICE_ROWS]
        for start in range(0, len(writes), APPLY_SLICE_ROWS)
    )


class DataGroup(GroupReads):
    """The state machine of one data group, and the reads on it."""

    slice_rows = APPLY_SLICE_ROWS
    """Of transactions that may concern several groups; a simulation has smaller ones."""

    def __init__(self, group_id: int, engine: Engine) -> None:
        self.group_id = group_id
        self.rows = engine.space(f"group{group_id}.rows")
        self.history = engine.space(f"group{group_id}.history")
        self._meta: Space = engine.space(f"group{group_id}.meta")
        self.last_timestamp = TIMESTAMP_MIN
        self.watermark = 0
        self.clearing: list[bytes] = []
        self.collection_round = 0
        """Raised when versions begin to be collected anew, if anybody counts."""
        self._dropped_in: dict[bytes, int] = {}
        """In which round a prefix was added to ``clearing``."""
        self._emptied = {}
        """Prefixes whose keys are being removed, or were lately: who reads there has to know."""
        self.amid_timestamp = 0
        """The commit timestamp of the entry that is being applied in slices, 0 for none."""
        self.prepared: set[int] = set()
        """Transactions whose rows wait for the decision on their catalog change."""
        self.chunks = TransactionChunks(self._meta)
        self.staged = StagedRows(self._meta, self.chunks, self._apply_slice, self._take_back)
        self.completions = CompletionTable()
        self.records = TransactionRecords(
            self._meta, self._apply_timestamped, self.chunks, self._run_slices
        )
        """Of transactions that concern several groups."""
        self._hidden = self.records.vshard_fences.hidden
        self.vshard_keys = [0] * VSHARD_COUNT
        self.vshard_bytes = [0] * VSHARD_COUNT
        self.row_cache = RowCache()
        self.changes = ChangeLogs()
        self.journal = Journal(self._meta, self.rows)
        self.dead = DeadRanges(self.rows)
        self.notes: CopyNotes | None = None
        """Of vshards that are being copied; in the memory of who led when that began."""
        self._load()

    def _load(self) -> None:
        self._load_state()
        self._spaces = VersionSpaces(self.rows, self.history, self.vshard_keys, self.vshard_bytes)
        self.completions.reset(self.last_timestamp)
        self.records.load(self.last_timestamp)
        self.journal.load()

    def _load_state(self) -> None:
        found = self._meta.scan(_PREPARED, _PREPARED + b"\xff" * 9, 1 << 20)
        self.prepared = {int.from_bytes(key[len(_PREPARED) :], "big") for key, _ in found}
        self.chunks.load()
        self.staged.load()
        saved = self._meta.get(_STATE_KEY)
        if saved is None:
            return
        state = msgspec.msgpack.decode(saved, type=SavedGroup)
        self.last_timestamp = state.last_timestamp
        self.watermark = state.watermark
        self.clearing, self._dropped_in = list(state.clearing), dict.fromkeys(state.clearing, 0)
        self.vshard_keys = list(state.vshard_keys)
        self.vshard_bytes = list(state.vshard_bytes)

    def reload(self) -> None:
        """Read everything again: a snapshot has taken the place of this group's spaces.

        An entry that was being applied in slices is part of it, or comes again.
        """
        self.row_cache.clear()
        self.changes.end()
        self.dead = DeadRanges(self.rows)
        self.notes = None
        self.last_timestamp = TIMESTAMP_MIN
        self.watermark = 0
        self.clearing, self._dropped_in = [], {}
        self.amid_timestamp = 0
        self.vshard_keys = [0] * VSHARD_COUNT
        self.vshard_bytes = [0] * VSHARD_COUNT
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
            self.vshard_keys,
            self.vshard_bytes,
            self.clearing,
        )
        self._meta.put(_STATE_KEY, msgspec.msgpack.encode(state))

    # Applying

    @staticmethod
    def decode(payload: bytes) -> LogCommand:
        """Read an entry as it stands in the log. Raises UnknownLogCommand."""
        return decode_log_command(payload)

    def apply_payload(self, payload: bytes, index: int) -> None:
        """Apply an entry as it stands in the log (recovery, followers)."""
        slices = self.apply(decode_log_command(payload), index)
        if slices is not None:
            for _ in slices:
                pass

    def apply(
        self, value: LogCommand | LongWrites | Completing, index: int
    ) -> Iterator[int] | None:
        """Apply one entry's effects; the index is the caller's to keep.

        Many writes come back in slices that are still to be run. Their versions are above
        ``last_timestamp`` until the last slice is: no reader sees any of them before.
        """
        del index
        match value:
            case RowWrites():
                timestamp, writes = value.commit_timestamp, value.writes
                assert timestamp > self.last_timestamp or self.records.is_used, (
                    "commit timestamps grow along the log"
                )
                if len(writes) > APPLY_SLICE_ROWS:
                    return self._apply_sliced(timestamp, _slices_of(writes))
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
                | ForgetOutcomes()
                | Fenced()
                | VshardFence()
            ):
                return self.records.apply(value, self.last_timestamp)
            case Completing():
                return self._complete(value.completion, self.apply(value.wrapped, 0))
            case Completed():
                inner = decode_log_command(value.wrapped) if value.wrapped else None
                return self._complete(
                    value.completion, None if inner is None else self.apply(inner, 0)
                )
            case CopyBegun() | CopiedRows() | SweptRows():
                self._apply_hidden(value)
            case KeepChanges():
                self.journal.keep(value, self.last_timestamp)
                self.staged.spoil()  # The journal lacks them.
        return None

    def _apply_hidden(self, value: CopyBegun | CopiedRows | SweptRows) -> None:
        """Apply an entry about rows that are another group's (``nodedb.kv.hidden_vshards``)."""
        if isinstance(value, CopiedRows):
            # The timestamp itself is that of their tombstones, should the copy be given up.
            self._apply_writes(value.timestamp - 1, self._hidden.take(value), is_commit=False)
            self.last_timestamp = max(self.last_timestamp, value.timestamp)
        elif isinstance(value, SweptRows):
            for timestamp, writes in self._hidden.sweep(value).items():
                self._apply_writes(timestamp, writes, is_commit=False)
        elif not self.records.vshard_fences.standing:  # A cut relies on its copy.
            self._hidden.begin(value)

    def _complete(
        self, completion: CompletionRecord, slices: Iterator[int] | None
    ) -> Iterator[int] | None:
        """Remember a request, once all of its effects are there."""
        if slices is not None:
            return self._complete_after(completion, slices)
        self.completions.add(completion, self.last_timestamp)
        return None

    def _complete_after(self, completion: CompletionRecord, slices: Iterator[int]) -> Iterator[int]:
        yield from slices
        self.completions.add(completion, self.last_timestamp)

    # Rows that wait for the decision on the catalog change they belong to. They lie beside the
    # group's small state, so a snapshot carries them, and a new leader finds them.

    def _finish_staged(self, outcome: FinishPrepared) -> Iterator[int]:
        """Finish a transaction whose rows are in place, or some of them."""
        slice_count = self.staged.adopt(outcome.commit_timestamp)
        if slice_count is None:
            yield from self.staged.unstage()
        yield from self._finish_prepared(outcome, slice_count or 0) or ()

    def _finish_prepared(self, outcome: FinishPrepared, slice_count: int) -> Iterator[int] | None:
        """Apply or drop a prepared transaction's effects; so many slices are in place."""
        transaction_id, timestamp = outcome.transaction_id, outcome.commit_timestamp
        stored = self._meta.get(_prepared_key(transaction_id))
        if stored is None:
            assert not timestamp or transaction_id not in self.chunks.counts, "not prepared yet"
            if transaction_id not in self.records.intents:
                self.chunks.forget(transaction_id)
            return None
        assert not timestamp or timestamp > self.last_timestamp, "timestamps grow along the log"
        prepared = decode_log_command(stored)
        assert isinstance(prepared, PreparedRows), transaction_id
        if timestamp and self.journal.is_on:
            self.journal.note_finished(timestamp, transaction_id)
        slices: Iterator[list[Write]] | None = None
        if timestamp and transaction_id in self.chunks.counts:
            slices = self.chunks.take(transaction_id, slice_count)
        completion: CompletionRecord | None = None
        for payload in prepared.wrapped if timestamp else ():
            command = decode_log_command(payload)
            if isinstance(command, Completed):
                completion = command.completion
            elif not isinstance(command, RowWrites):
                self.apply(command, 0)
            elif len(command.writes) > APPLY_SLICE_ROWS:
                assert slices is None, "one kind of rows for each transaction"
                slices = _slices_of(command.writes)
            else:
                self._apply_writes(timestamp, command.writes)
        if slices is not None:
            rest = self._finish_long(timestamp, slices, transaction_id)
            return rest if completion is None else self._complete(completion, rest)
        self._forget_prepared(transaction_id)
        self.last_timestamp = max(self.last_timestamp, timestamp)
        return None if completion is None else self._complete(completion, None)

    def _finish_long(
        self, timestamp: int, slices: Iterator[list[Write]], transaction_id: int
    ) -> Iterator[int]:
        """Apply many prepared rows in slices; they are there until the last one is applied."""
        yield from self._apply_sliced(timestamp, slices)
        self._forget_prepared(transaction_id)

    def _forget_prepared(self, transaction_id: int) -> None:
        self._meta.delete(_prepared_key(transaction_id))
        self.prepared.discard(transaction_id)
        self.chunks.forget(transaction_id)

    def _apply_timestamped(self, timestamp: int, writes: list[Write]) -> Iterator[int] | None:
        """Apply the writes of a transaction that may concern several groups.

        Its timestamp may be below that of another one applied before, which has other keys; whoever
        reads waits for it (``nodedb.kv.leader.pending``), so its slices hide behind nothing.
        """
        if len(writes) > self.slice_rows:
            return self._apply_parts(timestamp, writes)
        self._apply_writes(timestamp, writes)
        self.last_timestamp = max(self.last_timestamp, timestamp)
        return None

    def _apply_parts(self, timestamp: int, writes: list[Write]) -> Iterator[int]:
        for start in range(0, len(writes), self.slice_rows):
            yield self._apply_writes(timestamp, writes[start : start + self.slice_rows])
        self.last_timestamp = max(self.last_timestamp, timestamp)

    def _apply_sliced(self, timestamp: int, slices: Iterator[list[Write]]) -> Iterator[int]:
        self.amid_timestamp = timestamp
        return self._run_slices(timestamp, slices)

    def _run_slices(self, timestamp: int, slices: Iterator[list[Write]]) -> Iterator[int]:
        for part in slices:
            yield from self._apply_slice(timestamp, part)
        self.amid_timestamp = 0
        self.last_timestamp = max(self.last_timestamp, timestamp)

    def _apply_slice(self, timestamp: int, writes: list[Write]) -> Iterator[int]:
        writes.sort(key=_write_key)
        byte_count = 0
        for run in by_index(writes):
            for start in range(0, len(run), RUN_ROWS_MAX):
                byte_count += self._apply_run(timestamp, run[start : start + RUN_ROWS_MAX])
                if byte_count >= APPLY_SLICE_BYTES:
                    yield byte_count
                    byte_count = 0
        yield byte_count

    def _take_back(self, timestamp: int, writes: list[Write]) -> int:
        """Remove the versions that some keys have at a timestamp; returns bytes, 0 if none has."""
        keys, byte_count = take_back(self._spaces, timestamp, writes, self.watermark)
        if keys:
            self.row_cache.forget_written(keys)
            self.row_cache.postings.forget_written(keys)
            self.dead.cut(min(keys), max(keys))
            for prefix in {key[: PREFIX.size] for key in keys}:
                self.changes.end(prefix)
        return byte_count

    def _apply_run(self, timestamp: int, writes: list[Write]) -> int:
        """Apply writes to one index in key order; returns their bytes, with what they replace."""
        if self.staged.timestamp:
            self.staged.make_way(timestamp, writes)
        first, last = writes[0][1], writes[-1][1]
        if self.row_cache.ranges:
            self.row_cache.forget_written(map(_write_key, writes))
        if self.row_cache.postings.indexes:
            self.row_cache.postings.forget_written(map(_write_key, writes))
        if self.changes.logs:
            self.changes.note(timestamp, writes)
        if self.notes is not None:
            self.notes.add(writes)
        if self.journal.is_on:
            self.journal.note(timestamp, writes)
        has_rows = any(map(_write_payload, writes))
        if has_rows:
            self.dead.cut(first, last)
        byte_count = put_run(self._spaces, timestamp, writes)
        if not has_rows and len(writes) >= TOMBSTONES_MIN:
            self.dead.note_deleted(first)
        return byte_count

    def _apply_writes(self, timestamp: int, writes: list[Write], *, is_commit: bool = True) -> int:
        if self.staged.timestamp:
            self.staged.make_way(timestamp, writes)
        if self.journal.is_on and is_commit:
            self.journal.note(timestamp, writes)
        if self.row_cache.ranges:
            self.row_cache.forget_written(map(_write_key, writes))
        if self.row_cache.postings.indexes:
            self.row_cache.postings.forget_written(map(_write_key, writes))
        if self.changes.logs:
            self.changes.note(timestamp, writes)
        if self.notes is not None:
            self.notes.add(writes)
        if self.dead.ranges:
            for _, key, payload in writes:
                if payload:
                    self.dead.cut(key, key)
        return put_each(self._spaces, timestamp, writes)

    # Garbage collection: physical removal below the watermark is local to each replica.

    def collect(self, position: bytes, limit: int) -> tuple[bytes | None, int]:
        """Remove what the watermark allows of ``limit`` history entries after ``position``.

        Returns where to go on (None: a full round is done) and how many entries went. An entry may
        go when the version that replaced it is at or below the watermark; a tombstone in ``rows``
        when it is and no history is left below it. Dropped storage goes first, ``limit`` keys a
        call; but where rounds are counted it is left alone for a whole one, for other nodes may
        still read there.
        """
        newest = self.collection_round - 1
        due = (p for p in self.clearing if newest < 0 or self._dropped_in.get(p, 0) < newest)
        if removed := clear_some(due, self._clear_some, limit):
            return position, sum(removed)
        following, count = collect_replaced(
            self.rows, self.history, self.watermark, position, limit
        )
        if following is None:
            self.dead.forget_up_to(self.watermark)
        return following, count

    def _clear_some(self, prefix: bytes, limit: int) -> int:
        """Remove some keys of a prefix of ``clearing``, whose ids never come again."""
        self._emptied[prefix] = None
        self.row_cache.forget_storage(prefix)
        self.changes.end(prefix)
        if len(self._emptied) > EMPTIED_MAX:
            del self._emptied[next(iter(self._emptied))]
        start, end = prefix_range(prefix)
        items = self.rows.scan(start, end, limit)
        if self.journal.is_on:
            self.journal.note_cleared(self.last_timestamp, items)
        for key, value in items:
            if len(value) > HEADER_BYTES:
                vshard = HEADER.unpack_from(value)[1]
                self.vshard_keys[vshard] -= 1
                self.vshard_bytes[vshard] -= len(key) + len(value) - HEADER_BYTES
        removed = self.rows.delete_range(start, end, len(items)) if items else 0
        if len(items) < limit:
            old = self.history.delete_range(start, end, limit - len(items))
            removed += old
            if old < limit - len(items):
                self.clearing.remove(prefix)
                self._dropped_in.pop(prefix, None)
        return removed

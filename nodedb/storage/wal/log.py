"""The write-ahead log: one per node, shared by all Raft groups.

Appends are collected in memory during an event-loop iteration; ``flush`` makes all of them durable
with one write and one fdatasync. No promise that rests on an append may leave the process before
the flush (PROTOCOL rule 62). It guarantees, after any crash or power loss: everything flushed is
there, in order, and of the last unfinished flush all or nothing.

Failure: a full disk is met when a segment is preallocated, raises StorageFull, and changes nothing;
the flush may be tried again, or what was appended since a ``mark`` taken back by ``discard``. Any
other failed operation poisons the log for ever, because after a failed fsync the kernel may have
forgotten the dirty pages.

Recycling (PROTOCOL rules 57, 58): ``compact`` forgets entries of a group, at most up to what the
engine has durably applied; ``recycle`` frees the oldest segments after whatever is still needed in
them was written again further on. ``compact_limit(group_id)`` is the engine's word for "durably
applied" (the commit before the last one).

``flush``, ``recycle`` and ``fill_spare`` may run as ``jobs``. A batch is *sealed* once it has its
place in a segment, and from then on only a crash can lose it. While it is being written the log can
be read, and entries, hard states and compactions are collected for the next batch. Any other change
waits for the job's end.

Left to others: what the payloads mean, and when to flush. Layout: ``wal_format``; files and the
scan at start: ``wal.segments``.
"""

import sys
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple, Protocol

from nodedb.runtime.errors import LogCorrupted, StorageError, StorageFull
from nodedb.storage.files.disk_jobs import DiskJobs
from nodedb.storage.files.log_file import LogDirectory, LogFile
from nodedb.storage.files.wal_format import (
    BATCH_HEADER_BYTES,
    BLOCK_BYTES,
    COPY,
    ENTRY,
    ENTRY_BYTES_MAX,
    ENTRY_HEADER_BYTES,
    BatchHeader,
    decode_batch_header,
    encode_batch,
    encode_compact,
    encode_hard_state,
    encode_remove,
    encode_segment_header,
    encode_truncate,
    is_whole,
    pack_entry_header,
    padded,
)
from nodedb.storage.wal.groups import GroupLog, GroupReplay, LogEntry, Place, replay_batch
from nodedb.storage.wal.mark import WalMark
from nodedb.storage.wal.segments import Segment, SegmentSet, WalBatch

SEGMENT_BYTES_DEFAULT: Final = 64 * 1024 * 1024
CACHE_BYTES_MAX_DEFAULT: Final = 16 * 1024 * 1024
# A segment is rewritten when at most this part of it is still needed.
_REWRITE_DIVISOR: Final = 4
# Copying an entry may take a read of the disk, however short it is.
_ENTRY_WEIGHT_BYTES: Final = 2048
# Zeros written ahead in one step, for which flushes wait.
_FILL_BYTES: Final = 1024 * 1024
# At least the bytes of a group's hard state and base, which a rewritten segment may hold.
_GROUP_RECORDS_BYTES: Final = 64


class StoredHardState(NamedTuple):
    """What Raft must never forget about a group. ``vote`` is 0 when none was given."""

    term: int
    vote: int
    commit: int


class SegmentInfo(NamedTuple):
    """One live segment file: ``tail`` is where its last batch ends."""

    name: str
    generation: int
    first_sequence: int
    size: int
    tail: int
    live_bytes: int


class Flusher(Protocol):
    """Brings bytes to the disk."""

    def write_and_sync(self, file: LogFile, data: bytes, offset: int) -> None:
        """Return when ``data`` is durable; OSError when it may not be."""


class InlineFlusher:
    """Writes and syncs, and nothing else."""

    def write_and_sync(self, file: LogFile, data: bytes, offset: int) -> None:
        """Write, then fdatasync."""
        file.write_and_sync(data, offset)


def _no_limit(group_id: int) -> int:
    del group_id
    return sys.maxsize


class Wal:
    """The log of one node. Opening it recovers what the directory holds.

    ``has_spare`` is False when the disk had no space to preallocate the next segment: time to
    refuse statements that need space, while the active segment still has some.
    """

    has_spare: bool
    flush_bytes_max: int
    """A flush of more is refused with StorageFull: what is in the log has to be applied."""
    _parts: list[bytes]
    _batch: WalBatch
    _pending_bytes: int
    _record_count: int
    _is_urgent: bool

    def __init__(
        self,
        directory: LogDirectory,
        *,
        segment_bytes: int = SEGMENT_BYTES_DEFAULT,
        cache_bytes_max: int = CACHE_BYTES_MAX_DEFAULT,
        compact_limit: Callable[[int], int] = _no_limit,
        flusher: Flusher | None = None,
        is_read_only: bool = False,
    ) -> None:
        """Open and recover. Raises LogCorrupted, StoreTooNew, StorageError.

        ``is_read_only`` is for looking at the log of a stopped node: nothing is written, not even a
        torn tail cut, and every method that would append raises StorageError.
        """
        self.jobs = DiskJobs()
        self._compact_limit = compact_limit
        self._flusher: Flusher = flusher or InlineFlusher()
        self._cache_bytes_max = cache_bytes_max
        self._cached_bytes = 0
        self._failure: StorageError | None = None
        self._groups: dict[int, GroupLog] = {}
        self._touched: set[int] = set()
        self._withheld_sequence = 0
        self._rewritten_groups: set[int] = set()
        """Those known to have no entry in the oldest segment."""
        self.flush_bytes_max = sys.maxsize
        self._read_cache: tuple[WalBatch, bytes] | None = None
        self._segments = SegmentSet(directory, segment_bytes)
        self.files = directory.path, segment_bytes
        """Its folder, and the size of a segment."""
        self.on_damage: Callable[[LogCorrupted], object] = str
        """Hears of a batch that has changed on the disk, before the reader gets the error."""
        try:
            self._recover(is_read_only=is_read_only)
        except LogCorrupted:
            self._segments.close()
            raise
        self._oldest_generation = (
            self._segments.live[0].header.generation if self._segments.live else 0
        )
        self._begin_batch()
        if is_read_only:
            self._failure = StorageError("the log is open for reading only")

    # Appending

    def append_entries(self, group_id: int, entries: Sequence[LogEntry]) -> None:
        """Add entries (index, term, payload); durable after ``flush``.

        An index at or below the last one replaces it and all above; a gap is a programmer's error.
        """
        group = self._group_for_write(group_id)
        parts = self._parts
        batch = self._batch
        start = offset = self._pending_bytes
        next_index = group.last_index + 1
        cached = 0
        for index, term, payload in entries:
            if index != next_index:
                assert group.base_index < index < next_index, (group_id, index, next_index)
                self._cached_bytes += cached
                cached = 0
                self._cached_bytes -= group.drop_suffix(index)
            length = len(payload)
            assert length <= ENTRY_BYTES_MAX, length
            parts.append(pack_entry_header(ENTRY, group_id, index, term, length))
            parts.append(payload)
            group.terms.append(term)
            group.payloads.append(payload)
            group.places.append((batch, offset, length))
            batch.live_bytes += ENTRY_HEADER_BYTES + length
            offset += ENTRY_HEADER_BYTES + length
            cached += length
            next_index = index + 1
        if offset != start:
            self._pending_bytes = offset
            self._record_count += len(entries)
            self._cached_bytes += cached
            self._touched.add(group_id)
            self._is_urgent = True

    def set_hard_state(self, group_id: int, term: int, vote: int, commit: int) -> None:
        """Record term, vote (0: none) and commit index; durable after ``flush``."""
        group = self._group_for_write(group_id)
        assert group.hard_state is None or term >= group.hard_state[0], (group_id, term)
        if group.hard_state is None or group.hard_state[:2] != (term, vote):
            group.vote_batch = self._batch
        group.hard_state = (term, vote, commit)
        group.hard_batch = self._batch
        self._add_record(encode_hard_state(group_id, term, vote, commit))

    def compact(self, group_id: int, upto_index: int) -> None:
        """Forget the entries up to an index (rule 57); rides along with the next flush.

        An index at or below the base does nothing.
        """
        group = self._group_for_write(group_id)
        if upto_index <= group.base_index:
            return
        limit = min(group.durable_index, self._compact_limit(group_id))
        assert upto_index <= limit, (group_id, upto_index, limit)
        term = group.terms[upto_index - group.base_index - 1]
        self._cached_bytes -= group.drop_prefix(upto_index, term)
        self._add_base(group_id, group, is_urgent=False)

    def reset(self, group_id: int, index: int, term: int) -> None:
        """Replace the whole log of a group by a snapshot's (index, term); durable after ``flush``.

        The snapshot itself must already be durable in the engine (rule 63).
        """
        self._prepare_change()
        group = self._group_for_write(group_id)
        assert index <= self._compact_limit(group_id), (group_id, index)
        self._cached_bytes -= group.drop_suffix(group.base_index + 1)
        self._add_record(encode_truncate(group_id, 0))
        group.base_index = group.durable_index = group.sealed_index = index
        group.base_term = term
        group.cached_from = index + 1
        self._add_base(group_id, group, is_urgent=True)

    def remove_group(self, group_id: int) -> None:
        """Forget a group whose replica has left this node; durable after ``flush``."""
        self._prepare_change()
        group = self._group_for_write(group_id)
        self._cached_bytes -= group.drop_suffix(group.base_index + 1)
        del self._groups[group_id]
        self._touched.discard(group_id)
        self._add_record(encode_remove(group_id))

    def mark(self) -> WalMark:
        """Return how far the next flush's batch is filled, for ``discard``."""
        self._prepare_change()
        return WalMark(
            self._batch,
            len(self._parts),
            self._pending_bytes,
            self._record_count,
            self._is_urgent,
        )

    def discard(self, mark: WalMark) -> None:
        """Take back the entries appended since a mark: refused, they must never be written.

        Only entries behind the last ones may have been appended since; nothing was flushed.
        """
        batch = self._batch
        assert batch is mark.batch, "flushed since the mark"
        count = 0
        for group_id in self._touched:
            group = self._groups[group_id]
            places = group.places
            first = len(places)
            while first and places[first - 1][0] is batch:
                if places[first - 1][1] < mark.byte_count:
                    break
                first -= 1
            count += len(places) - first
            self._cached_bytes -= group.drop_suffix(group.base_index + first + 1)
        assert count == self._record_count - mark.record_count, "more than entries since the mark"
        del self._parts[mark.part_count :]
        self._pending_bytes = mark.byte_count
        self._record_count = mark.record_count
        self._is_urgent = mark.is_urgent

    @property
    def needs_flush(self) -> bool:
        """True when something was appended that a caller waits for."""
        return self._is_urgent

    @property
    def pending_bytes(self) -> int:
        """Bytes collected for the next flush."""
        return self._pending_bytes

    def begin_flush(self, *, is_sendable: bool = True) -> None:
        """Do as ``flush`` in a job, which cannot meet a full disk: that is raised here.

        Without ``is_sendable``, ``sendable_index`` names the entries only once they are durable.
        """
        self._prepare_change()
        if self._is_urgent and self._pending_bytes <= self.flush_bytes_max:
            self._reserve(0)
            self._withheld_sequence = 0 if is_sendable else self._segments.next_sequence
        self.jobs.begin(self.flush)

    def flush(self) -> None:
        """Make everything appended durable, with one write and one fdatasync.

        Raises StorageFull with nothing written and everything still pending, or StorageError, after
        which the log is unusable. Does nothing when only compactions are pending.
        """
        self._prepare_change()
        if self._is_urgent:
            if self._pending_bytes > self.flush_bytes_max:
                raise StorageFull("not enough disk space to apply more log entries")
            self._write_batch(self._oldest_generation)

    # Reading

    @property
    def sequence(self) -> int:
        """The number of the last durable batch, 0 if there is none. No crash lowers it."""
        return self._segments.next_sequence - 1

    def number_from(self, sequence: int) -> None:
        """Choose the number of the first batch. A log that has had one keeps its numbers."""
        if not self._segments.live:
            self._segments.next_sequence = sequence

    def groups(self) -> list[int]:
        """Return the ids of all groups that have records, sorted."""
        return sorted(self._groups)

    def hard_state(self, group_id: int) -> StoredHardState | None:
        """Return the newest hard state, flushed or not."""
        group = self._groups.get(group_id)
        return (
            None
            if group is None or group.hard_state is None
            else StoredHardState(*group.hard_state)
        )

    def first_index(self, group_id: int) -> int:
        """Return the index of the oldest entry that is (or would be next) in the log."""
        group = self._groups.get(group_id)
        return 1 if group is None else group.base_index + 1

    def last_index(self, group_id: int) -> int:
        """Return the index of the newest entry, flushed or not; the base's when there is none."""
        group = self._groups.get(group_id)
        return 0 if group is None else group.last_index

    def durable_index(self, group_id: int) -> int:
        """Return the index up to which the group's log is fsynced."""
        group = self._groups.get(group_id)
        return 0 if group is None else group.durable_index

    def sendable_index(self, group_id: int) -> int:
        """Return the index up to which the group's log is sealed: no full disk undoes that."""
        group = self._groups.get(group_id)
        if group is None:
            return 0
        is_withheld = self._withheld_sequence == self._segments.next_sequence
        return group.durable_index if is_withheld else group.sealed_index

    def is_vote_durable(self, group_id: int) -> bool:
        """Tell whether the group's newest term and vote are fsynced."""
        group = self._groups.get(group_id)
        return group is None or group.vote_batch is None or group.vote_batch.segment is not None

    def term_at(self, group_id: int, index: int) -> int | None:
        """Return an entry's term; also of the base. None when compacted or not there yet."""
        group = self._groups.get(group_id)
        if group is None:
            return 0 if index == 0 else None
        return group.term_at(index)

    def entries(
        self, group_id: int, lo: int, hi: int, bytes_max: int = sys.maxsize
    ) -> list[LogEntry]:
        """Return the entries of [lo, hi), at least one and then up to ``bytes_max`` of payload.

        All of them must be in the log. Raises LogCorrupted when one has rotted on the disk.
        """
        if lo >= hi:
            return []
        group = self._groups[group_id]
        base = group.base_index + 1
        assert base <= lo, (group_id, lo, base)
        assert hi <= group.last_index + 1, (group_id, hi, group.last_index)
        result: list[LogEntry] = []
        total = 0
        for position in range(lo - base, hi - base):
            place = group.places[position]
            total += place[2]
            if total > bytes_max and result:
                break
            payload = group.payloads[position]
            if payload is None:
                payload = self._read_entry(place)
            result.append((base + position, group.terms[position], payload))
        if self._read_cache is not None and len(self._read_cache[1]) > self._cache_bytes_max:
            self._read_cache = None
        return result

    # Recycling

    def on_full_disk(self, make_space: Callable[[int], bool]) -> None:
        """Register a callback that frees space when a segment is needed and the disk is full."""
        self._segments.make_space = make_space

    def limit_spares(self, count: int) -> None:
        """Keep at most so many free segments from now on; the next ``recycle`` removes others."""
        self._segments.spare_max = count

    def recycle(self, step_bytes: int = sys.maxsize) -> int:
        """Free the oldest segments that are mostly dead, and keep a spare one; return the count.

        What is still needed in them is written again in the same batch that moves the log's start
        (rule 58). Raises as ``flush`` does: StorageFull before anything was collected for that
        batch, so that flushes that fit go on. Call it after each commit of the engine.

        With ``step_bytes`` a call copies so much of entries for each full segment behind theirs;
        so none while they are young, and most likely to be compacted soon.
        """
        self._prepare_change()
        freed = 0
        live = self._segments.live
        while len(live) > 1 and self._is_worth_recycling(live[0]):
            oldest = live[0]
            if oldest.live_bytes and step_bytes < sys.maxsize:
                if step_bytes and len(live) > 2:
                    self._rewrite_some(oldest, step_bytes * (len(live) - 2))
                if oldest.live_bytes:
                    break
                step_bytes = 0
            self._reserve(oldest.live_bytes + len(self._groups) * _GROUP_RECORDS_BYTES)
            try:
                self._rewrite(oldest)
                self._write_batch(oldest.header.generation + 1)
                assert oldest.live_bytes == 0, oldest.live_bytes
                self._segments.release_oldest()
            except StorageError as error:
                self._failure = error
                raise
            freed += 1
        try:
            self._segments.remove_spares()
            self.has_spare = self._segments.ensure_spare()
        except StorageError as error:
            self._failure = error
            raise
        return freed

    def fill_spare(self) -> bool:
        """Write zeros into a part of a new spare segment; False if none lacks any."""
        self._prepare_change()
        try:
            return self._segments.fill_spare(_FILL_BYTES)
        except StorageError as error:
            self._failure = error
            raise

    def segments(self) -> list[SegmentInfo]:
        """Return the segment files that hold the log, oldest first."""
        return [
            SegmentInfo(
                segment.file.name,
                segment.header.generation,
                segment.header.first_sequence,
                segment.size,
                segment.tail,
                segment.live_bytes,
            )
            for segment in self._segments.live
        ]

    def disk_bytes(self) -> int:
        """Return the disk space of all segment files."""
        return self._segments.total_bytes()

    def cached_bytes(self) -> int:
        """Return the bytes of entry payloads held in memory."""
        return self._cached_bytes

    def close(self) -> None:
        """Close the files. What was not flushed is lost."""
        self.jobs.finish()
        self._segments.close()
        self._failure = self._failure or StorageError("the log is closed")

    # Inside

    def _begin_batch(self) -> None:
        self._parts = []
        self._batch = WalBatch()
        self._pending_bytes = 0
        self._record_count = 0
        self._is_urgent = False

    def _prepare_change(self) -> None:
        if self.jobs.is_waiting:
            self.jobs.finish()
        if self._failure is not None:
            raise self._failure

    def _group_for_write(self, group_id: int) -> GroupLog:
        if self._failure is not None:
            raise self._failure
        group = self._groups.get(group_id)
        if group is None:
            group = self._groups[group_id] = GroupLog()
        return group

    def _add_record(self, record: bytes, *, is_urgent: bool = True) -> None:
        self._parts.append(record)
        self._pending_bytes += len(record)
        self._record_count += 1
        self._is_urgent = self._is_urgent or is_urgent

    def _add_base(self, group_id: int, group: GroupLog, *, is_urgent: bool) -> None:
        group.base_batch = self._batch
        record = encode_compact(group_id, group.base_index, group.base_term)
        self._add_record(record, is_urgent=is_urgent)

    def _write_batch(self, oldest_generation: int) -> None:
        """Frame and write what is pending, even when it is nothing; the log starts as told.

        The new start stands in the batch only, never in the header of a segment that this batch
        opens: the header may survive a power loss alone, and then the copies are lost.
        """
        segments = self._segments
        self._reserve(0)
        segment = segments.live[-1]
        is_new = segment.tail == 0
        oldest_generation = oldest_generation or segment.header.generation
        header = segment.header
        if header.oldest_generation != oldest_generation:
            header = header._replace(oldest_generation=oldest_generation)
        opening = encode_segment_header(segment.header) if is_new else b""
        data = encode_batch(
            header, segments.next_sequence, self._parts, self._record_count, opening
        )
        batch = self._batch
        groups = self._seal()
        try:
            self._flusher.write_and_sync(segment.file, data, segment.tail)
        except OSError as error:
            message = f'write or fsync of log file "{segment.file.name}" failed: {error}'
            self._failure = StorageError(message)
            raise self._failure from error
        batch.segment = segment
        batch.offset = segment.tail + BLOCK_BYTES if is_new else segment.tail
        segment.live_bytes += batch.live_bytes
        for group in groups:
            # Not ``last_index``: entries may have been added or replaced during the write.
            group.durable_index = group.sealed_index
        segment.tail += len(data)
        segments.next_sequence += 1
        self._oldest_generation = oldest_generation
        if self._cached_bytes > self._cache_bytes_max:
            self._shrink_cache()

    def _reserve(self, more_bytes: int) -> bool:
        """Have the newest segment take what is pending, and so much more; True if it did already.

        An opened segment stays empty until a batch is written. In a job, the groups' logs may
        change while it is being opened.
        """
        segments, had_room = self._segments, True
        while True:
            total = padded(BATCH_HEADER_BYTES + self._pending_bytes + more_bytes)
            if segments.has_room(total):
                return had_room
            had_room = False
            try:
                segments.open_for(total, self._oldest_generation)
            except StorageError as error:
                # A full disk left everything as it was; anything else did not.
                if type(error) is StorageError:
                    self._failure = error
                raise

    def _seal(self) -> list[GroupLog]:
        """End the pending batch and begin the next; return the groups that have entries in it."""
        self._batch.payload_bytes = self._pending_bytes
        groups = []
        for group_id in self._touched:
            group = self._groups[group_id]
            group.sealed_index = group.last_index
            groups.append(group)
        self._touched.clear()
        self._begin_batch()
        return groups

    def _shrink_cache(self) -> None:
        """Halve every group's cached payloads, oldest first, until three quarters fit."""
        target = self._cache_bytes_max * 3 // 4
        while self._cached_bytes > target:
            freed = 0
            for group in self._groups.values():
                middle = (group.cached_from + group.last_index) // 2
                freed += group.evict(middle)
            self._cached_bytes -= freed
            if not freed:
                break

    def _read_entry(self, place: Place) -> bytes:
        batch, offset, length = place
        if self._read_cache is None or self._read_cache[0] is not batch:
            self._read_cache = (batch, self._read_batch(batch))
        start = offset + ENTRY_HEADER_BYTES
        return self._read_cache[1][start : start + length]

    def _read_batch(self, batch: WalBatch) -> bytes:
        """Read a batch back and check its CRC: a rotten entry must not reach a follower."""
        segment = batch.segment
        assert segment is not None, "payload of an unflushed entry is in memory"
        try:
            data = segment.file.read(batch.offset, BATCH_HEADER_BYTES + batch.payload_bytes)
        except OSError as error:
            message = f'cannot read log file "{segment.file.name}": {error}'
            raise StorageError(message) from error
        header = decode_batch_header(data)
        if (
            header is None
            or header.generation != segment.header.generation
            or not is_whole(header, memoryview(data), 0)
        ):
            damage = LogCorrupted(
                segment.file.name, batch.offset, "batch changed after it was written"
            )
            self.on_damage(damage)
            raise damage
        return data[BATCH_HEADER_BYTES:]

    def _is_worth_recycling(self, oldest: Segment) -> bool:
        """Rewriting must cost little, or the log must be mostly dead, so that copying pays off."""
        if oldest.live_bytes <= self._segments.segment_bytes // _REWRITE_DIVISOR:
            return True
        live = sum(segment.live_bytes for segment in self._segments.live)
        used = sum(segment.tail for segment in self._segments.live)
        return live * 2 <= used

    def _rewrite_some(self, oldest: Segment, step_bytes: int) -> None:
        """Write some of a segment's entries again; the log's start stays where it is."""
        while True:
            entries = self._entries_in(oldest, step_bytes)
            byte_count = sum([self._groups[group_id].places[at][2] for group_id, at in entries])
            if self._reserve(byte_count + len(entries) * ENTRY_HEADER_BYTES):
                break  # Nothing has waited for the disk, so the positions still hold.
        try:
            for group_id, position in entries:
                self._copy_entry(oldest, group_id, position)
            self._write_batch(self._oldest_generation)
        except StorageError as error:
            self._failure = error
            raise

    def _rewrite(self, oldest: Segment) -> None:
        """Append again whatever is still needed in a segment."""
        for group_id, group in self._groups.items():
            hard_batch = group.hard_batch
            if hard_batch is not None and hard_batch.segment is oldest and group.hard_state:
                self._add_record(encode_hard_state(group_id, *group.hard_state))
                group.hard_batch = self._batch
            if group.base_batch is not None and group.base_batch.segment is oldest:
                self._add_base(group_id, group, is_urgent=True)
        for group_id, position in self._entries_in(oldest, sys.maxsize):
            self._copy_entry(oldest, group_id, position)
        self._rewritten_groups.clear()

    def _entries_in(self, oldest: Segment, step_bytes: int) -> list[tuple[int, int]]:
        """Return (group, position) of a segment's entries, until they weigh so much.

        Or until so much has to be read for them: a batch is checked as a whole.
        """
        found: list[tuple[int, int]] = []
        left, read_bytes = oldest.live_bytes, step_bytes
        read: WalBatch | None = None
        for group_id, group in self._groups.items():
            if not left or group_id in self._rewritten_groups:
                continue
            before = left
            for position, (batch, _, length) in enumerate(group.places):
                if batch.segment is not oldest:
                    continue
                is_unread = batch is not read and group.payloads[position] is None
                if step_bytes <= 0 or (is_unread and read_bytes <= 0):
                    return found
                if is_unread:
                    read, read_bytes = batch, read_bytes - batch.payload_bytes
                found.append((group_id, position))
                left -= ENTRY_HEADER_BYTES + length
                step_bytes -= _ENTRY_WEIGHT_BYTES + length
            if left == before:
                self._rewritten_groups.add(group_id)
        return found

    def _copy_entry(self, oldest: Segment, group_id: int, position: int) -> None:
        group = self._groups[group_id]
        index, payload = group.base_index + 1 + position, group.payloads[position]
        if payload is None:
            payload = group.payloads[position] = self._read_entry(group.places[position])
            group.cached_from = min(group.cached_from, index)
            self._cached_bytes += len(payload)
        length = len(payload)
        oldest.live_bytes -= ENTRY_HEADER_BYTES + length
        self._batch.live_bytes += ENTRY_HEADER_BYTES + length
        group.places[position] = (self._batch, self._pending_bytes, length)
        self._add_record(pack_entry_header(COPY, group_id, index, group.terms[position], length))
        self._parts.append(payload)
        self._pending_bytes += length

    def _recover(self, *, is_read_only: bool) -> None:
        replays: dict[int, GroupReplay] = {}

        def on_batch(
            segment: Segment, header: BatchHeader, offset: int, payload: memoryview
        ) -> None:
            batch = WalBatch()
            batch.segment = segment
            batch.offset = offset
            batch.payload_bytes = header.payload_bytes
            replay_batch(replays, batch, payload)

        self._segments.recover(on_batch, is_read_only=is_read_only)
        if not is_read_only and not self._segments.live and self._segments.ensure_spare():
            self._segments.fill_spare(self._segments.segment_bytes)
        self.has_spare = bool(self._segments.free)
        for group_id in sorted(replays):
            try:
                self._groups[group_id] = replays[group_id].finish()
            except ValueError as error:
                oldest = self._segments.live[0]
                reason = f"group {group_id}: {error}"
                raise LogCorrupted(oldest.file.name, 0, reason) from error

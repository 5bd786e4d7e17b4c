"""The first phase of a vshard move: copying rows between groups while clients keep writing.

From the start of the copy, the source's leader notes which keys are written. The copy therefore
needs no snapshot, however long it takes: it reads each row as it is at that moment, and again if it
changes. The notes are in memory, so a copy of hashed vshards starts over under a new leader. A copy
of homes saves its progress in the destination's log, and a new leader of the source rebuilds the
notes from the timestamps of its versions (PROTOCOL rule 114).

The destination keeps the rows hidden (``nodedb.kv.vshards.hidden_vshards``). Each leader sweeps
away, without being asked, the rows that have left its group and those of an abandoned copy.
"""

from __future__ import annotations

from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.state import (
    Handlers,
    LeaderState,
    Refusal,
)
from nodedb.kv.log_commands import (
    TOMBSTONE,
    CopiedRows,
    CopyAdvanced,
    CopyBegun,
    CopyResumed,
    SweptRows,
    Write,
)
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.kv.vshards.home_keys import skip_others, written_after
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS, CopyNotes
from nodedb.runtime.waiter import Runner
from sql.errors import (
    DiskFull,
)

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.kv.leader.reads import Reads

COPY_SECONDS: Final = 60.0
"""A copy is abandoned when its mover has been silent for this long."""
BATCH_BYTES: Final = 1 << 20
ITERATIONS_MAX: Final = 64
"""A search for rows returns what it has found after this many event-loop iterations."""


class Copies:
    """Serves one group as the source or the destination of a copy."""

    batch_rows = 1024
    """The rows examined in one event-loop iteration, and roughly those in one log entry."""

    def __init__(self, state: LeaderState, reads: Reads) -> None:
        self._state = state
        self._group = state.group
        self._fences = state.fences
        self._replicator = state.replicator
        self._now = state.now
        self._newest = state.newest
        self._reads = reads
        self._hidden = state.fences.hidden
        self._copy_id = 0
        self._copied_at = 0.0
        """When the last request of a copy arrived."""
        self._is_sweeping = False
        self.handlers: Handlers = {
            m.VshardSizes: self._sizes,
            r.NoteWrites: self._note_writes,
            m.ReadCopy: self._read_copy,
            m.ReadNotes: self._read_notes,
            m.BeginCopy: self._begin_copy,
            m.WriteCopy: self._write_copy,
            m.SettleMovedCopy: self._settle_copy,
            m.SaveProgress: self._save_progress,
            m.ResumeCopy: self._resume_copy,
            m.RecallWrites: self._recall_writes,
        }
        state.on_begin.append(self._begin_term)

    def _begin_term(self) -> None:
        self._copied_at = self._now()

    async def _sizes(self, request: m.VshardSizes) -> m.VshardBytes:
        del request
        await self._state.enter()
        return m.VshardBytes(self._group.vshard_bytes.copy())

    # The source

    async def _note_writes(self, request: r.NoteWrites) -> r.Locked:
        term = await self._state.enter()
        if not self._fences.closed.isdisjoint(request.vshards):
            raise Refusal(r.NOT_SERVED, detail="an earlier move of its vshards is not over")
        if request.copy_id >= self._copy_id and not request.vshards:
            self._group.notes = None
        elif request.copy_id > self._copy_id:
            self._group.notes = CopyNotes(request.copy_id, term, request.vshards)
        self._copy_id = max(self._copy_id, request.copy_id)
        self._copied_at = self._now()
        return r.Locked(term, [])

    def notes_of(self, copy_id: int, term: int) -> CopyNotes:
        """Return a copy's notes of written keys; refuse if they may be incomplete."""
        notes = self._group.notes
        if notes is None or (notes.copy_id, notes.term) != (copy_id, term):
            raise Refusal(r.LOCK_LEASE_OVER)
        self._copied_at = self._now()
        return notes

    async def _read_copy(self, request: m.ReadCopy) -> r.Extracted:
        await self._state.enter()
        notes = self.notes_of(request.copy_id, request.term)
        return r.Extracted(*await self._find(notes.vshards, request.start))

    async def _find(
        self, vshards: Collection[int], start: bytes
    ) -> tuple[list[Write], bytes | None]:
        """Return a batch of some vshards' newest rows, and the next key or None at the end."""
        group, term = self._group, self._state.term
        headers = frozenset(v.to_bytes(2, "big") for v in vshards if group.vshard_keys[v])
        if not headers:
            return [], None
        scan = partial(group.scan_vshards, headers)
        found: list[Write] = []
        byte_count = 0
        for _ in range(ITERATIONS_MAX):
            limit = await self._await_batch(vshards, start)
            first = skip_others(group.rows, vshards, start)
            if first is None:
                return found, None
            rows, bound = scan(first, TABLE_KEYS[1], TIMESTAMP_MAX, limit)
            dropped = tuple(group.clearing)
            for row in rows:
                if len(found) >= self.batch_rows or byte_count >= BATCH_BYTES:
                    return found, row[1]
                if not row[1].startswith(dropped):
                    found.append(row)
                    byte_count += len(row[1]) + len(row[2])
            if bound is None:
                return found, None
            start = bound
            await self._state.pause(0.0)
            if self._state.serve() != term:
                raise Refusal(r.NOT_SERVED)
        return found, start

    async def _await_batch(self, vshards: Collection[int], start: bytes) -> int:
        """Wait for the pages of the next batch, and return its size. Refuse if the term ends."""
        rows, term = self._group.rows, self._state.term
        if not rows.pages.may_miss or (first := skip_others(rows, vshards, start)) is None:
            return self.batch_rows
        limit = await rows.pages.await_rows(first, TABLE_KEYS[1], self.batch_rows)
        if self._state.serve() != term:
            raise Refusal(r.NOT_SERVED)
        return limit

    async def _read_notes(self, request: m.ReadNotes) -> m.NotedRows:
        pages = self._group.rows.pages
        if pages.may_miss and (noted := self._group.notes) is not None:
            unread = (key for key, (number, _) in noted.keys.items() if number > request.after)
            await pages.await_keys(islice(unread, self.batch_rows))
        await self._state.enter()
        notes = self.notes_of(request.copy_id, request.term)
        notes.forget(request.after)
        rows: list[Write] = []
        last, byte_count = request.after, 0
        for key, (number, vshard) in notes.keys.items():
            if len(rows) >= self.batch_rows or byte_count >= BATCH_BYTES:
                return m.NotedRows(rows, last, has_more=True)
            last = number
            if vshard not in self._fences.gone:  # There the sweep writes the tombstones.
                payload = self._group.newest(key) or TOMBSTONE
                rows.append((vshard, key, payload))
                byte_count += len(key) + len(payload)
        return m.NotedRows(rows, last, has_more=False)

    async def _settle_copy(self, request: m.SettleMovedCopy) -> r.Done:
        await self._reads.settle_tables(request.timestamp)
        self.notes_of(request.copy_id, request.term)
        return r.Done()

    async def _recall_writes(self, request: m.RecallWrites) -> r.Extracted:
        await self._state.enter()
        vshards = self.notes_of(request.copy_id, request.term).vshards
        limit = await self._await_batch(vshards, request.start)
        notes, group = self.notes_of(request.copy_id, request.term), self._group
        group.check_readable(request.since)  # Otherwise tombstones may have been collected.
        writes, bound = written_after(group.rows, vshards, request.since, request.start, limit)
        notes.add(writes)
        return r.Extracted([], bound)

    # The destination

    async def _begin_copy(self, request: m.BeginCopy) -> r.Done:
        term = await self._state.enter()
        hidden, copy_id = self._hidden, request.copy_id
        self._copied_at = self._now()

        def is_done() -> bool:
            return (hidden.copy_id == copy_id and bool(hidden.arriving)) == bool(request.vshards)

        if not is_done():
            if request.vshards and hidden.is_outdated(copy_id):
                raise Refusal(r.LOCK_LEASE_OVER)
            await self._state.propose(CopyBegun(copy_id, request.vshards), term)
        if not is_done():
            raise Refusal(r.NOT_SERVED, detail="an earlier move is being cleaned up")
        return r.Done()

    async def _write_copy(self, request: m.WriteCopy) -> r.Done:
        self._newest.observe(request.timestamp)
        term = await self._state.enter()
        self._copied_at = self._now()
        try:
            self._replicator.retention.ensure(0, self._replicator.node_id)
        except DiskFull as error:
            raise Refusal(r.DISK_FULL, detail=error.detail or "") from error
        rows = CopiedRows(request.copy_id, request.timestamp, request.writes)
        if not await self._state.propose(rows, term):
            raise Refusal(r.NOT_SERVED, detail="the leader has changed")
        if (self._hidden.copy_id, self._hidden.copied_at) != (rows.copy_id, rows.timestamp):
            raise Refusal(r.LOCK_LEASE_OVER)
        return r.Done()

    async def _save_progress(self, request: m.SaveProgress) -> r.Done:
        term = await self._state.enter()
        await self._state.propose(CopyAdvanced(request.copy_id, request.bound, request.as_of), term)
        return r.Done()  # If the entry was lost, a resumed copy only repeats more.

    async def _resume_copy(self, request: m.ResumeCopy) -> m.CopyProgress:
        term = await self._state.enter()
        hidden, copy_id = self._hidden, request.copy_id
        is_same = hidden.arriving == set(request.vshards) and hidden.copy_id > request.last_cutover
        if not is_same or not hidden.progress[1]:
            return m.CopyProgress()
        self._copied_at = self._now()
        if hidden.copy_id != copy_id:
            if hidden.is_outdated(copy_id):
                raise Refusal(r.LOCK_LEASE_OVER)
            await self._state.propose(CopyResumed(copy_id, hidden.copy_id), term)
        if hidden.copy_id != copy_id:
            raise Refusal(r.NOT_SERVED, detail="an earlier move is being cleaned up")
        return m.CopyProgress(*hidden.progress)

    # Cleaning up

    def tick(self) -> None:
        """Drop the notes of an abandoned copy, even if this replica no longer leads."""
        if self._group.notes is not None and self._now() - self._copied_at > COPY_SECONDS:
            self._group.notes = None

    @property
    def has_leftovers(self) -> bool:
        """Tell whether the group holds rows that are arriving or have to be swept."""
        return bool(self._hidden.arriving or self._hidden.stray)

    def drop_leftovers(self) -> None:
        """Start a sweep if one is needed and none is running."""
        if not self._is_sweeping and (self._hidden.arriving or self._hidden.stray):
            self._is_sweeping = True
            Runner(self._sweep(), self._end_sweep).step()

    async def _sweep(self) -> None:
        """Remove the stray rows in one pass over the group; no transaction can write them."""
        hidden, term = self._hidden, self._state.term
        if hidden.arriving and self._now() - self._copied_at > COPY_SECONDS:
            await self._state.propose(CopyBegun(hidden.copy_id), term)
        vshards = tuple(sorted(hidden.stray))
        bound: bytes | None = TABLE_KEYS[0]
        while vshards and bound is not None and await self._state.enter() == term:
            rows, bound = await self._find(vshards, bound)
            writes = [(vshard, key, TOMBSTONE) for vshard, key, _ in rows]
            if not await self._state.propose(SweptRows(writes, () if bound else vshards), term):
                return

    def _end_sweep(self, error: BaseException | None) -> None:
        self._is_sweeping = False
        self._state.timers.supervisor.note_end("sweeping moved rows", error, (Refusal,))

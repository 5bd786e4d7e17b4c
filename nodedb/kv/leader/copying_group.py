"""A data group's leader while rows of vshards are copied from it or to it, and swept afterwards.

The old group's leader notes which keys are written from the copy's beginning on. So the copy needs
no snapshot, however long it takes: a row is read as it is at that moment, and again if it changes.
Notes are in memory: with another leader the copy begins again.

The new group keeps the rows hidden (``nodedb.kv.hidden_vshards``). What has left a group, or was
copied to it in vain, its leader removes without being asked.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv import move_requests as m
from nodedb.kv import request as r
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.coordinated_group import CoordinatedGroup
from nodedb.kv.leader.served_group import Refusal
from nodedb.kv.log_commands import TOMBSTONE, CopiedRows, CopyBegun, SweptRows
from nodedb.kv.vshard_fences import TABLE_KEYS, CopyNotes
from nodedb.runtime.waiter import Runner
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.served_group import LeaderHost
    from nodedb.kv.log_commands import Write

COPY_SECONDS: Final = 60.0
"""A copy is given up when nothing was heard of it for so long."""
BATCH_BYTES: Final = 1 << 20
TURNS_MAX: Final = 64
"""For so many turns of the loop rows are looked for before what was found is returned."""


class CopyingGroup(CoordinatedGroup):
    """The part of ``nodedb.kv.leader.moving_group.MovingGroup`` that keeps nobody waiting."""

    batch_rows = 1024
    """So many are looked at in a turn, and about so many are in an entry."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._handlers |= {
            m.VshardSizes: self._sizes,
            r.NoteWrites: self._note_writes,
            m.ReadCopy: self._read_copy,
            m.ReadNotes: self._read_notes,
            m.BeginCopy: self._begin_copy,
            m.WriteCopy: self._write_copy,
        }
        self.fences = group.records.vshard_fences
        self._hidden = self.fences.hidden
        self._copy_id = 0
        self._copied_at = 0.0
        """When a copy was last heard of."""
        self._is_sweeping = False

    def _begin(self, term: int) -> None:
        self._copied_at = self._now()
        super()._begin(term)

    async def _sizes(self, request: m.VshardSizes) -> m.VshardBytes:
        del request
        await self._enter()
        return m.VshardBytes(self.group.vshard_bytes.copy())

    # The old group

    async def _note_writes(self, request: r.NoteWrites) -> r.Locked:
        term = await self._enter()
        if not self.fences.closed.isdisjoint(request.vshards):
            raise Refusal(r.NOT_SERVED, detail="an earlier move of its vshards is not over")
        if request.copy_id >= self._copy_id and not request.vshards:
            self.group.notes = None
        elif request.copy_id > self._copy_id:
            self.group.notes = CopyNotes(request.copy_id, term, request.vshards)
        self._copy_id = max(self._copy_id, request.copy_id)
        self._copied_at = self._now()
        return r.Locked(term, [])

    def _notes_of(self, copy_id: int, term: int) -> CopyNotes:
        """Return the notes of a copy; refuse if they may lack something."""
        notes = self.group.notes
        if notes is None or (notes.copy_id, notes.term) != (copy_id, term):
            raise Refusal(r.LOCK_LEASE_OVER)
        self._copied_at = self._now()
        return notes

    async def _extract(self, request: r.Extract) -> r.Extracted:
        self._copied_at = self._now()
        return await super()._extract(request)

    async def _read_copy(self, request: m.ReadCopy) -> r.Extracted:
        await self._enter()
        notes = self._notes_of(request.copy_id, request.term)
        return r.Extracted(*await self._find(notes.vshards, request.start))

    async def _find(
        self, vshards: Collection[int], start: bytes
    ) -> tuple[list[Write], bytes | None]:
        """Return a batch of the newest rows of vshards, and where to go on; None at the end."""
        group, term = self.group, self._term
        headers = frozenset(v.to_bytes(2, "big") for v in vshards if group.vshard_keys[v])
        if not headers:
            return [], None
        scan = partial(group.scan_vshards, headers)
        found: list[Write] = []
        byte_count = 0
        for _ in range(TURNS_MAX):
            rows, bound = scan(start, TABLE_KEYS[1], TIMESTAMP_MAX, self.batch_rows)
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
            await self._pause(0.0)
            if self._serve() != term:
                raise Refusal(r.NOT_SERVED)
        return found, start

    async def _read_notes(self, request: m.ReadNotes) -> m.NotedRows:
        await self._enter()
        notes = self._notes_of(request.copy_id, request.term)
        notes.forget(request.after)
        rows: list[Write] = []
        last, byte_count = request.after, 0
        for key, (number, vshard) in notes.keys.items():
            if len(rows) >= self.batch_rows or byte_count >= BATCH_BYTES:
                return m.NotedRows(rows, last, has_more=True)
            last = number
            if vshard not in self.fences.gone:  # Its tombstones are those of the sweep.
                payload = self.group.newest(key) or TOMBSTONE
                rows.append((vshard, key, payload))
                byte_count += len(key) + len(payload)
        return m.NotedRows(rows, last, has_more=False)

    # The new group

    async def _begin_copy(self, request: m.BeginCopy) -> r.Done:
        term = await self._enter()
        hidden, copy_id = self._hidden, request.copy_id
        self._copied_at = self._now()

        def is_done() -> bool:
            return (hidden.copy_id == copy_id and bool(hidden.arriving)) == bool(request.vshards)

        if not is_done():
            if request.vshards and hidden.is_outdated(copy_id):
                raise Refusal(r.LOCK_LEASE_OVER)
            await self._propose(CopyBegun(copy_id, request.vshards), term)
        if not is_done():
            raise Refusal(r.NOT_SERVED, detail="an earlier move is being cleaned up")
        return r.Done()

    async def _write_copy(self, request: m.WriteCopy) -> r.Done:
        self._newest.observe(request.timestamp)
        term = await self._enter()
        self._copied_at = self._now()
        try:
            self._replicator.retention.ensure(0, self._replicator.node_id)
        except DiskFull as error:
            raise Refusal(r.DISK_FULL, detail=error.detail or "") from error
        rows = CopiedRows(request.copy_id, request.timestamp, request.writes)
        if not await self._propose(rows, term):
            raise Refusal(r.NOT_SERVED, detail="the leader has changed")
        if (self._hidden.copy_id, self._hidden.copied_at) != (rows.copy_id, rows.timestamp):
            raise Refusal(r.LOCK_LEASE_OVER)
        return r.Done()

    # What happens when nobody asks

    def tick(self) -> None:
        """Also drop the notes of a copy that was given up, whoever leads by now."""
        if self.group.notes is not None and self._now() - self._copied_at > COPY_SECONDS:
            self.group.notes = None
        super().tick()

    def _has_leftovers(self) -> bool:
        return bool(self._hidden.arriving or self._hidden.stray) or super()._has_leftovers()

    def _drop_leftovers(self) -> None:
        super()._drop_leftovers()
        if not self._is_sweeping and (self._hidden.arriving or self._hidden.stray):
            self._is_sweeping = True
            Runner(self._sweep(), self._end_sweep).step()

    async def _sweep(self) -> None:
        """Remove the stray rows by one pass over the group; nobody writes them meanwhile."""
        hidden, term = self._hidden, self._term
        if hidden.arriving and self._now() - self._copied_at > COPY_SECONDS:
            await self._propose(CopyBegun(hidden.copy_id), term)
        vshards = tuple(sorted(hidden.stray))
        bound: bytes | None = TABLE_KEYS[0]
        while vshards and bound is not None and await self._enter() == term:
            rows, bound = await self._find(vshards, bound)
            writes = [(vshard, key, TOMBSTONE) for vshard, key, _ in rows]
            if not await self._propose(SweptRows(writes, () if bound else vshards), term):
                return

    def _end_sweep(self, error: BaseException | None) -> None:
        self._is_sweeping = False
        if error is not None and not isinstance(error, Refusal):
            raise error

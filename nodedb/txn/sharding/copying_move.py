"""One step of moving vshards under distributed coordination (PROTOCOL rule 76).

The mover does not know the writers and needs no replica. It holds one batch of rows at a time.

* *Copy*: the rows go to the new group, where they are hidden. The rows written since then follow.
* *Fence*: the old group grants no new locks in the vshards, and waits briefly for the holders. The
  vshards that are free by then get a vshard fence in both logs; the others are tried again.
* *Cutover*: the last written rows follow. A transaction without writes is prepared in both groups.
  Its decision is the entry that changes the routing table, and its outcome shows the rows in the
  new group and hides them in the old one. So clients wait no longer for a large vshard than for a
  small one.

A home may be large, so a step of homes saves its progress in the new group, and after a failure the
next step resumes from there (rule 114).

No lock is ever taken away (rule 115). A step keeps its copy current while it waits for the holders,
and gives the copy up only to let other moves have their turn.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.kv.requests.journal_requests import JournalPage, ReadJournal
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.participants import Level, Participants
from nodedb.txn.sharding.relocation import IN_USE
from sql.errors import DiskFull, SerializationFailure, SnapshotTooOld, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.log_commands import Write
    from nodedb.txn.sharding.relocation import VshardMove
    from nodedb.txn.sharding.router import Router

RETRY_SECONDS: Final = 0.5
"""The pause between two tries to fence, during which clients work undisturbed."""
PATIENCE: Final = 4
"""Other moves wait for busy vshards for this many times the duration of their copy."""
CATCH_UP_SECONDS: Final = 1.0
"""The fence is lifted if the last rows take longer."""


class CopyingMove:
    """One step, which the metadata leader runs once."""

    saved_batches = 16
    """A copy of homes saves its progress each time that it has copied this many batches."""

    def __init__(self, router: Router, step: VshardMove, is_other_due: Callable[[], bool]) -> None:
        self._router = router
        self._is_other_due = is_other_due
        self._relocation = router.relocation
        self._coordinator = router.coordinator
        self._ask = router.relocation.ask
        self._step = step
        self._copy_id = 0
        self._term = 0
        """The term in which the old group's leader began to record writes."""
        self._noted = 0
        """The number of the last recorded write that has been copied."""
        self._timestamp = 0
        self._row_count = 0
        self.batch_count = 0
        """How many batches it has read, empty ones too."""
        self._may_have_progress = step.has_homes
        """Whether the new group may have saved progress that a later step can resume from."""

    async def run(self) -> None:
        """Move the vshards, or some of them. Raises SqlError as ``Relocation.move`` does."""
        with self._relocation.taking(self._step):
            self._copy_id = await self._next_timestamp()
            try:
                await self._copy_and_cut_over()
            except SqlError as error:
                is_hopeless = isinstance(error, DiskFull | SnapshotTooOld) or not self._wanted()
                self._end(keeps_rows=self._may_have_progress and not is_hopeless)
                raise
            self._end(keeps_rows=False)

    async def _copy_and_cut_over(self) -> None:
        now = self._coordinator.now
        began = now()
        await self._copy()
        self._relocation.pass_step("relocation/copied")
        deadline = began + PATIENCE * (now() - began)
        while True:
            await self._copy_all_noted()
            await self._cut_over()
            self._relocation.refusal = IN_USE if self._wanted() else ""
            if not self._wanted() or (now() > deadline and self._is_other_due()):
                return
            await self._coordinator.pause(RETRY_SECONDS)
            # Repeating this keeps the new group from dropping a copy that gets no rows.
            await self._ask(self._step.target, m.BeginCopy(self._copy_id, self._step.vshards))

    def _wanted(self) -> tuple[int, ...]:
        """Return the step's vshards that have not moved yet and are still to be moved."""
        wanted, step = self._router.routing.wanted, self._step
        return tuple(vshard for vshard in step.vshards if wanted.get(vshard) == step.target)

    async def _next_timestamp(self) -> int:
        timestamp = await self._coordinator.timestamp(REQUEST_SECONDS)
        self._relocation.check_leader_term()
        if not self._wanted():
            raise SerializationFailure("something else is wanted by now")
        assert timestamp > self._timestamp
        self._timestamp = timestamp
        return timestamp

    async def _copy(self) -> None:
        vshards, source, _ = self._step
        # This also proves that the old group owns them, so the new one hides none of its own rows.
        noting = await self._ask(source, r.NoteWrites(self._copy_id, vshards))
        assert isinstance(noting, r.Locked)
        self._term = noting.lock_lease
        await self._await_journal()
        bound: bytes | None = await self._begin_or_resume()
        batch_count = 0
        while bound is not None:
            if self._step.has_homes and batch_count and batch_count % self.saved_batches == 0:
                await self._save_progress(bound)
            answer = await self._ask(source, m.ReadCopy(self._copy_id, self._term, bound))
            assert isinstance(answer, r.Extracted)
            await self._write(answer.rows)
            bound, batch_count = answer.bound, batch_count + 1

    async def _begin_or_resume(self) -> bytes:
        """Begin the copy at the new group, and return the key from which it lacks rows."""
        vshards, _, target = self._step
        if self._step.has_homes:
            last_cutover = self._router.routing.last_cutover_of(vshards)
            saved = await self._ask(target, m.ResumeCopy(self._copy_id, vshards, last_cutover))
            assert isinstance(saved, m.CopyProgress)
            self._may_have_progress = saved.as_of > 0
            if saved.as_of:
                await self._recall_writes(saved.as_of)
                return saved.bound
        await self._ask(target, m.BeginCopy(self._copy_id, vshards))
        return TABLE_KEYS[0]

    async def _recall_writes(self, since: int) -> None:
        """Copy what was written after a timestamp, while possibly no leader took notes."""
        start: bytes | None = TABLE_KEYS[0]
        while start is not None:
            request = m.RecallWrites(self._copy_id, self._term, start, since)
            answer = await self._ask(self._step.source, request)
            assert isinstance(answer, r.Extracted)
            await self._copy_all_noted()
            start = answer.bound

    async def _save_progress(self, bound: bytes) -> None:
        """Bring the copied keys up to a new timestamp, and have the new group log both."""
        as_of = await self._next_timestamp()
        await self._ask(self._step.source, m.SettleMovedCopy(self._copy_id, self._term, as_of))
        await self._copy_all_noted()
        self._may_have_progress = True
        await self._ask(self._step.target, m.SaveProgress(self._copy_id, bound, as_of))

    async def _await_journal(self) -> None:
        """Wait until the new group, which may be brand new, journals what slots need."""
        while version := self._router.routing.slots_version:
            page = await self._ask(self._step.target, ReadJournal())
            assert isinstance(page, JournalPage)
            if page.version >= version:
                return
            await self._coordinator.pause(RETRY_SECONDS)
            self._relocation.check_leader_term()

    async def _copy_all_noted(self) -> None:
        while await self._copy_noted():
            pass

    async def _copy_noted(self) -> bool:
        """Copy a batch of what was written meanwhile; tells whether there is more."""
        request = m.ReadNotes(self._copy_id, self._term, self._noted)
        answer = await self._ask(self._step.source, request)
        assert isinstance(answer, m.NotedRows)
        await self._write(answer.rows)
        self._noted = answer.last
        return answer.has_more

    async def _write(self, rows: list[Write]) -> None:
        self.batch_count += 1
        if rows:
            # No older than the versions they stand for: a transaction that locks a row tells by
            # the timestamp whether the row has changed since it was read.
            timestamp = await self._next_timestamp()
            await self._ask(self._step.target, m.WriteCopy(self._copy_id, timestamp, rows))
            self._row_count += len(rows)

    async def _cut_over(self) -> None:
        router, relocation = self._router, self._relocation
        name = await self._next_timestamp()
        participants = relocation.participants = Participants(
            self._coordinator, name, Level.REPEATABLE_READ, router.local
        )
        try:
            step = await self._fence(participants)
            if not step.vshards or not await self._catch_up():
                await participants.rollback()
                return
            await router.decisions.decide_with(
                participants, relocation.decision(step, participants)
            )
        except SqlError:
            await participants.rollback()  # Frees nothing that is prepared.
            raise
        finally:
            relocation.participants = None
        relocation.pass_step("relocation/decided")
        relocation.note_moved(step, self._row_count)
        self._row_count = 0

    async def _fence(self, participants: Participants) -> VshardMove:
        """Set the vshard fences in both groups, and return the vshards that they cover."""
        step, vshards = self._step, self._wanted()
        self._relocation.phase = "fence"
        for group_id, term in (step.source, self._term), (step.target, 0):
            if vshards:
                request = m.FenceCut(participants.id, vshards, self._copy_id, term)
                answer = await self._ask(group_id, request)
                assert isinstance(answer, m.CutFenced)
                participants.lock_leases[group_id], vshards = answer.lock_lease, answer.vshards
        return step._replace(vshards=vshards)

    async def _catch_up(self) -> bool:
        self._relocation.pass_step("relocation/fenced")
        self._relocation.phase = "cut"
        deadline = self._coordinator.now() + CATCH_UP_SECONDS
        while await self._copy_noted():
            if self._coordinator.now() > deadline:
                return False
        return True

    def _end(self, *, keeps_rows: bool) -> None:
        """Tell both groups; one that does not hear of it finds out by itself."""

        async def tell(group_id: int, request: r.Request) -> None:
            await self._ask(group_id, request)

        self._coordinator.later(tell(self._step.source, r.NoteWrites(self._copy_id)))
        if not keeps_rows:
            self._coordinator.later(tell(self._step.target, m.BeginCopy(self._copy_id)))

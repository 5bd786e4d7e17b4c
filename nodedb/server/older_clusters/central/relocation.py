"""Moves of vshards under central coordination, which take one transaction of two groups.

A step has these phases:

* *Copy*: the rows are read as of a timestamp, and the keys that are written meanwhile are recorded.
* *Fence*: new lock requests in the vshards wait, and the move waits for the holders. If that takes
  longer than ``FENCE_SECONDS``, the vshard fence is lifted and the step is tried again later.
* *Cutover*: the recorded keys are read again. Then one transaction deletes the rows in the old
  group and writes them to the new one. Its decision is the entry that changes the routing table
  (``cluster.metadata.command.MoveVshards``).

From cluster version 7 on, the old group's leader records the writes, and both groups log the vshard
fence before the cutover. That also stops writers that the coordinator does not know of. Below
version 7 the coordinator records what its own transactions write.

A serializable transaction also relies on the absence of keys, and the old group would not notice an
insert in the new one. So such transactions wait for the vshard fence before they commit, and those
that read before the cutover and write after it fail with 40001.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.requests import request as r
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.server.older_clusters.central.participants import CentralParticipants
from nodedb.txn.groups.concurrent import gather
from nodedb.txn.participants import Level
from nodedb.txn.sharding.relocation import IN_USE, Relocation, VshardMove
from sql.errors import SerializationFailure, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping

    from cluster.metadata.command import MoveVshards
    from nodedb.kv.log_commands import Write
    from nodedb.server.older_clusters.central.gateway_transactions import GatewayTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction

COPY_BYTES: Final = 32 << 20
"""How much is copied by one pass over a group."""
CUTOVER_BYTES: Final = 4 << 20
"""How much one cutover moves, if it is more than one vshard: writers wait for it."""
CUTOVER_VSHARDS_MAX: Final = 64
"""The vshard fence waits for every transaction that has locks in one of them."""
VSHARD_BYTES_MAX: Final = 40 << 20
"""A vshard that is larger does not fit into one transaction of two groups."""
FENCE_SECONDS: Final = 0.3
POLL_SECONDS: Final = 0.002
COMMITS_SECONDS: Final = 30.0
Rows = dict[bytes, tuple[int, bytes]]
"""(vshard, payload) by key."""


class CentralRelocation(Relocation):
    """The moves of the one coordinator, which knows the writers and fences them itself."""

    def __init__(
        self,
        router: Router,
        gateway_transactions: GatewayTransactions,
        fence_groups: Callable[[int], Awaitable[None]],
    ) -> None:
        super().__init__(router.running, router.coordinator, router.routing, router.decisions)
        self._local = router.local
        self._gateway_transactions = gateway_transactions
        self._fence_groups = fence_groups
        self._tracked: frozenset[int] = frozenset()
        """Vshards that are being copied."""
        self._changed: dict[bytes, int] = {}
        """The keys in them that were written since the copy began, with their vshards."""
        self._notes: tuple[int, int] | None = None
        """The copy's name and the term, if the old group's leader records the writes instead."""
        self._dropped: tuple[bytes, ...] = ()
        """Prefixes of keys that no definition leads to any more, since the copy began."""
        self._closed: frozenset[int] = frozenset()
        """Vshards behind the fence."""
        self._waiting: list[Waiter[None]] = []
        self._commits: set[Transaction] = set()
        """Serializable transactions that commit."""

    # What transactions ask

    async def enter(
        self, transaction: Transaction, participants: CentralParticipants, vshards: Collection[int]
    ) -> None:
        """Note where a transaction locks something, after waiting for the fence.

        A transaction that already has locks behind the fence goes on, because the move waits for
        it.
        """
        await self._wait(transaction, participants, vshards)
        participants.vshards_locked.update(vshards)

    def try_enter(self, participants: CentralParticipants, vshard: int) -> bool:
        """Do as ``enter`` if that takes no waiting."""
        if vshard in self._closed and participants.vshards_locked.isdisjoint(self._closed):
            return False
        participants.vshards_locked.add(vshard)
        return True

    async def hold_writes(
        self, transaction: Transaction, participants: CentralParticipants
    ) -> None:
        """Keep the vshards that a transaction is about to commit in where they are."""
        # Rows that no other transaction can know of were written without a lock.
        vshards = {vshard for _, _, vshard, _ in transaction.buffer.writes.values()}
        await self.enter(transaction, participants, vshards)
        if transaction.is_validated:
            await self.begin_commit(transaction, participants)
        self.note_writes(transaction)

    async def begin_commit(
        self, transaction: Transaction, participants: CentralParticipants
    ) -> None:
        """Let a serializable transaction with writes commit; 40001 when its reads have moved."""
        if participants.vshards_locked.isdisjoint(self._closed):
            await self._wait(transaction, participants, self._closed)
        if participants.is_overtaken:
            raise SerializationFailure(
                "could not serialize access due to read/write dependencies among transactions",
                detail="Rows that it may have read have moved to another data group.",
                hint="The transaction might succeed if retried.",
            )
        self._commits.add(transaction)

    def end_commit(self, transaction: Transaction) -> None:
        """Note that a transaction's commit has ended."""
        self._commits.discard(transaction)

    def note_writes(self, transaction: Transaction) -> None:
        """Note what a transaction that commits writes, if that is being copied."""
        tracked = self._tracked
        if tracked and self._notes is None:
            for key, (_, _, vshard, _) in transaction.buffer.writes.items():
                if vshard in tracked and key >= FIRST_TABLE_STORAGE_ID:
                    self._changed[key] = vshard

    def note_cleared(self, prefixes: Iterable[bytes]) -> None:
        """Note what was dropped or emptied: its rows stay behind."""
        if self._tracked:
            self._dropped += tuple(prefixes)

    def abandon(self) -> None:
        """Also lift the fence."""
        super().abandon()
        self._closed = frozenset()
        self._wake()

    async def _wait(
        self, transaction: Transaction, participants: CentralParticipants, vshards: Collection[int]
    ) -> None:
        while not self._closed.isdisjoint(vshards) and participants.vshards_locked.isdisjoint(
            self._closed
        ):
            waiter: Waiter[None] = Waiter()
            self._waiting.append(waiter)
            await transaction.interrupts.wait(waiter)

    # Moving

    async def move(self, step: VshardMove, sizes: Mapping[int, int]) -> None:
        """Move vshards of one group to one other, or some of them: ``refusal`` says why.

        ``sizes`` are their bytes. Raises SqlError when a group, or the lead, was lost on the way:
        then nothing was moved by the last cutover, or all of it.
        """
        with self.taking(step):
            await self._move(step, sizes)

    async def _move(self, step: VshardMove, sizes: Mapping[int, int]) -> None:
        try:
            # Their locks would not be seen, and they would look for rows where those were.
            await self._gateway_transactions.block(self)
            self._changed, self._dropped = {}, ()
            self._tracked = frozenset(step.vshards)
            await self._end_of_commits()
            if features.LOGGED_FENCES.is_active(self._routing.cluster_version):
                await self._begin_notes(step)
            copy = await self._copy(step)
            self.pass_step("relocation/copied")
            for vshards in _in_cutovers(step.vshards, sizes):
                rows = {key: row for key, row in copy.items() if row[0] in vshards}
                if not await self._cut_over(step._replace(vshards=tuple(sorted(vshards))), rows):
                    break
            self._coordinator.later(self._end_notes(step.source))
        finally:
            self._tracked = frozenset()
            self._changed = {}
            self._gateway_transactions.readmit(self)
            self._notes = None

    async def _begin_notes(self, step: VshardMove) -> None:
        self.check_leader_term()
        copy_id = self._decisions.fresh_timestamp()
        answer = await self.ask(step.source, r.NoteWrites(copy_id, step.vshards))
        assert isinstance(answer, r.Locked)
        self._notes = copy_id, answer.lock_lease

    async def _end_notes(self, source: int) -> None:
        if self._notes is not None:
            await self.ask(source, r.NoteWrites(self._notes[0]))

    async def _end_of_commits(self) -> None:
        """Wait for the commits that are on their way: what they write was not noted."""
        committing = {t for t in self._running.running() if not t.is_active}
        deadline = self._coordinator.now() + COMMITS_SECONDS
        while not committing.isdisjoint(self._running.running()):
            if self._coordinator.now() > deadline:
                raise SerializationFailure("a commit takes too long")
            await self._coordinator.pause(POLL_SECONDS)

    async def _copy(self, step: VshardMove) -> Rows:
        """Read all rows of some vshards as of now."""
        timestamp, (start, end) = self._decisions.fresh_timestamp(), TABLE_KEYS
        copy: Rows = {}
        bound: bytes | None = start
        while bound is not None:
            answer = await self.ask(step.source, r.Extract(step.vshards, bound, end, timestamp))
            assert isinstance(answer, r.Extracted)
            for vshard, key, payload in answer.rows:
                copy[key] = vshard, payload
            bound = answer.bound
        return copy

    async def _cut_over(self, step: VshardMove, rows: Rows) -> bool:
        self._closed = frozenset(step.vshards)
        is_moved = False
        try:
            self.phase = "fence"
            if not await self._is_quiet():
                self.refusal = IN_USE
                return False
            self.pass_step("relocation/fenced")
            self.phase = "cut"
            self.check_leader_term()  # Its name is unique only where timestamps are given.
            participants = self.participants = CentralParticipants(
                self._coordinator,
                self._decisions.fresh_timestamp(),
                Level.REPEATABLE_READ,
                self._local,
            )
            await self._catch_up(participants, step, rows)
            dropped = self._dropped
            rows = {key: row for key, row in rows.items() if not key.startswith(dropped)}
            await participants.take_writes(_both_sides(step, rows), self._routing.cluster_version)
            await self._fence_groups(self._running.leader_term)
            await self._decisions.decide_with(
                participants if rows or participants.lock_leases else None,
                self._decision(step, participants, dropped),
            )
            is_moved = True
            self.pass_step("relocation/decided")
        except SqlError:
            if self.participants is not None:
                await self.participants.rollback()  # Frees nothing that is prepared.
            raise
        finally:
            self.participants = None
            self._open(is_moved=is_moved)
        self.note_moved(step, len(rows))
        return True

    def _decision(
        self, step: VshardMove, participants: CentralParticipants, dropped: tuple[bytes, ...]
    ) -> Callable[[int], MoveVshards]:
        """Do as ``decision``. ``dropped`` has the prefixes whose rows were left out of the move."""
        decide = self.decision(step, participants)

        def make(timestamp: int) -> MoveVshards:
            command = decide(timestamp)
            if self._dropped != dropped:
                raise SerializationFailure("tables were dropped or emptied meanwhile")
            return command

        return make

    async def _is_quiet(self) -> bool:
        """Wait until no locks are held behind the fence and no serializable commit is in flight."""
        coordinator, closed = self._coordinator, self._closed
        deadline = coordinator.now() + FENCE_SECONDS
        while self._commits or any(
            not participants.vshards_locked.isdisjoint(closed) for _, participants in self._parts()
        ):
            if coordinator.now() > deadline:
                return False
            await coordinator.pause(POLL_SECONDS)
        return True

    async def _catch_up(
        self, participants: CentralParticipants, step: VshardMove, rows: Rows
    ) -> None:
        """Bring a copy up to date."""
        if self._notes is None:
            written = await self._read_changed(participants, step.source)
        else:
            leaving = r.FenceVshards(participants.id, step.vshards, *self._notes)
            arriving = r.FenceVshards(participants.id, step.vshards)
            fence = participants.fence_vshards
            written, _ = await gather([fence(step.source, leaving), fence(step.target, arriving)])
        for vshard, key, payload in written:
            if payload:
                rows[key] = vshard, payload
            else:
                rows.pop(key, None)

    async def _read_changed(self, participants: CentralParticipants, source: int) -> list[Write]:
        vshards = self._closed
        changed = {key: vshard for key, vshard in self._changed.items() if vshard in vshards}
        if not changed:
            return []
        places = [(source, key) for key in changed]
        payloads = await participants.read_at(places, participants.snapshot, Interrupts())
        return [
            (vshard, key, payload or b"")
            for (key, vshard), payload in zip(changed.items(), payloads, strict=True)
        ]

    def _open(self, *, is_moved: bool) -> None:
        self._closed = frozenset()
        if is_moved:
            for transaction, participants in self._parts():
                participants.is_overtaken = transaction.is_validated
        self._wake()

    def _parts(self) -> list[tuple[Transaction, CentralParticipants]]:
        running = ((each, each.participants) for each in self._running.running())
        return [(each, part) for each, part in running if isinstance(part, CentralParticipants)]

    def _wake(self) -> None:
        waiting, self._waiting = self._waiting, []
        for waiter in waiting:
            waiter.set_result(None)


def _both_sides(step: VshardMove, rows: Rows) -> Iterable[tuple[int, tuple[int, bytes, bytes]]]:
    """Return the writes of a move: (group, write)."""
    for key, (vshard, payload) in rows.items():
        yield step.source, (vshard, key, b"")
        yield step.target, (vshard, key, payload)


def _in_cutovers(vshards: Iterable[int], sizes: Mapping[int, int]) -> list[set[int]]:
    """Return vshards in sets that are cut over together."""
    cutovers: list[set[int]] = [set()]
    byte_count = 0
    for vshard in vshards:
        if cutovers[-1] and (
            byte_count + sizes[vshard] > CUTOVER_BYTES or len(cutovers[-1]) == CUTOVER_VSHARDS_MAX
        ):
            cutovers.append(set())
            byte_count = 0
        cutovers[-1].add(vshard)
        byte_count += sizes[vshard]
    return cutovers


def next_step(
    wanted: Mapping[int, int], group_of: Callable[[int], int], size_of: Callable[[int, int], int]
) -> tuple[VshardMove, dict[int, int]] | None:
    """Return what to move next, and the sizes: as much as one pass over a group may copy.

    ``size_of(group, vshard)`` in bytes. Vshards that are too large stay where they are.
    """
    chosen: dict[int, int] = {}
    source = target = byte_count = 0
    for vshard in range(VSHARD_COUNT):
        group_id = group_of(vshard)
        if wanted.get(vshard, group_id) == group_id:
            continue
        size = size_of(group_id, vshard)
        if size > VSHARD_BYTES_MAX or (
            chosen
            and ((group_id, wanted[vshard]) != (source, target) or byte_count + size > COPY_BYTES)
        ):
            continue
        source, target = group_id, wanted[vshard]
        chosen[vshard] = size
        byte_count += size
    return (VshardMove(tuple(chosen), source, target), chosen) if chosen else None

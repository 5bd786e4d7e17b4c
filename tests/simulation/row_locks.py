"""Three processes lock rows at each other, with savepoints and timeouts (PROTOCOL rules 75, 79).

Leaders, askers and the search for deadlocks are the product's. There is no log: each process leads
one group, in a new term after a crash, and applies its abort records after a moment. Messages are
lost, late and doubled, processes pause.

Watched: what a transaction takes for locked is so at the leader, for as long as its lock lease
lasts; a request joins a line once; where all lock in one order (even seeds) nobody gets 40P01;
everybody ends, and nothing stays locked.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import count
from random import Random
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix
from nodedb.kv.leader.group_leader import GroupLeader
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.locks.table import ROW_MODES, ROW_UPDATE, LockTable
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.groups.coordinator import Coordinator
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.liveness.calls import in_background
from nodedb.txn.locking.deadlocks import Deadlocks
from nodedb.txn.locking.waiting import LockWaits
from nodedb.txn.participants import Level, Participants
from nodedb.txn.rows.cursors.leader_locks import LeaderLocks
from nodedb.txn.transaction import Transaction
from sql.errors import LockNotAvailable, QueryCanceled, SqlError
from tests.lib.leader_hosts import bare_host
from tests.lib.memory_engine import MemoryEngine
from tests.lib.raft_checks import Violation
from tests.lib.supervision import StrictSupervisor
from tests.simulation.calls import answer_plainly
from tests.simulation.virtual_time import Call, VirtualTime

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

NODES = 1, 2, 3
KEYS = {index_prefix(100, 1) + bytes((n,)): NODES[n % 3] for n in range(5)}
"""With their vshards, which are also the numbers of their groups and leaders."""
FAULTY_SECONDS = 30.0
HEALING_SECONDS = 60.0
CALL_SECONDS = 1.5


class LockingProcess:
    """One epoch of a process; stands for its router, replicator, timers, clock and peers."""

    def __init__(self, world: LockingWorld, node_id: int) -> None:
        self.supervisor = StrictSupervisor()
        self.world, self.node_id, self.epoch = world, node_id, next(world.numbers)
        self.paused_until = 0.0
        self.transactions: list[Transaction] = []
        own: Any = self
        core = SimpleNamespace(
            term=self.epoch, previous_term=0, is_leader=True, is_quiescent=False, may_serve=bool
        )
        self.replicas = {node_id: SimpleNamespace(core=core, is_installing=False)}
        newest, group = NewestTimestamp(), DataGroup(node_id, MemoryEngine())
        self.lock_waits = LockWaits(LockTable(), own, own)
        host = bare_host(
            own, own, newest, self._allocate, self._ask, on_wait=self.lock_waits.note_wait
        )
        self.leader = GroupLeader(group, host)
        self.coordinator = Coordinator(self._ask, self._allocate, newest, own, self.now)
        self.local = LocalGroups(newest, closed=lambda _: 0)
        self.local.leaders[node_id] = own.leader
        self.routing = SimpleNamespace(group_at=int, group_of_each=lambda _keys, vshards: vshards)
        self.running = self
        self.deadlocks = Deadlocks(self.lock_waits, self.transactions.copy, self.local.leaders, own)
        self.lock_waits.join(self.deadlocks)
        self.later(0, self._tick)
        for _ in range(2):
            in_background(self, "client", self._client(next(world.numbers)))

    def now(self) -> float:
        return self.world.time.now

    monotonic = now

    def wall_us(self) -> int:
        return int(self.now() * 1e6)

    def soon(self, callback: Callable[[], Any]) -> None:
        self.later(0.0, callback)

    def later(self, seconds: float, callback: Callable[[], Any]) -> Call:
        call = Call(callback)

        def run() -> None:
            if self.now() < self.paused_until:
                self.world.time.later(self.paused_until - self.now() + 1e-6, run)
            elif call.callback is not None and self.world.nodes[self.node_id] is self:
                callback()

        self.world.time.later(seconds, run)
        return call

    def _tick(self) -> None:
        self.leader.tick()
        parts = [each.participants for each in self.transactions if each.participants]
        for group_id in NODES:
            if names := tuple(
                participants.id for participants in parts if group_id in participants.lock_leases
            ):
                self.coordinator.send(group_id, r.Touch(names), bool)
        self.later(0.5, self._tick)

    async def propose(self, _group_id: int, _payload: bytes, command: Any) -> int:
        await self.coordinator.pause(self.world.chance.choice((0.002, 0.002, 0.3)))
        assert self.leader.group.apply(command, 0) is None
        return 0

    # Messages

    async def _allocate(self) -> int:
        return next(self.world.numbers)

    def live_epochs(self) -> dict[int, int]:
        return {node_id: node.epoch for node_id, node in self.world.nodes.items()}

    def leader_id(self) -> int:
        return NODES[int(self.now() / 7) % len(NODES)]

    async def call(self, node_id: int, payload: bytes) -> bytes | None:
        other = self.world.nodes[node_id]
        await self.coordinator.pause(self.world.chance.choice((0, 0, 0.2)))
        return await self._call(other, partial(other.deadlocks.answer, payload))

    async def _ask(self, group_id: int, request: r.Request, _payer: object = None) -> r.Answer:
        other = self.world.nodes[group_id]
        if isinstance(request, r.Unlock) and self.world.chance.random() < 0.03:
            await self.coordinator.pause(1.0)
        answer = await self._call(other, partial(other.answer, r.encode(request)))
        if answer is None:
            raise r.Unanswered
        return r.decode_answer(answer)

    async def answer(self, payload: bytes) -> bytes:
        request = r.decode_request(payload)
        return r.encode(await answer_plainly(self.leader, request, 0))

    async def _call(
        self, other: LockingProcess, answer: Callable[[], Awaitable[bytes]]
    ) -> bytes | None:
        if other is self:
            return await answer()
        result: Waiter[bytes | None] = Waiter()

        async def serve() -> None:
            self.world.deliver(self, partial(result.set_result, await answer()))

        self.world.deliver(other, lambda: in_background(self, "client", serve()))
        self.later(CALL_SECONDS, partial(result.set_result, None))
        return await result

    # Clients

    async def _client(self, process_id: int) -> None:
        world = self.world
        while world.is_faulty:
            await self.coordinator.pause(world.chance.uniform(0, 0.1))
            name = next(world.numbers)
            transaction = Transaction(name, process_id, Interrupts(), 1 << 20, self.now())
            transaction.epoch = self.epoch
            transaction.participants = participants = Participants(
                self.coordinator, name, Level.READ_COMMITTED, self.local
            )
            self.transactions.append(transaction)
            try:
                for _ in range(6):
                    await self._subtransaction(transaction, participants)
                world.outcomes["ok"] += 1
            except SqlError as error:
                world.outcomes[error.sqlstate] += 1
            self.transactions.remove(transaction)
            await participants.rollback()

    async def _subtransaction(self, transaction: Transaction, participants: Participants) -> None:
        chance, mark = self.world.chance, len(transaction.held)
        above = max(participants.modes, default=b"") if self.world.is_orderly else b""
        mode = chance.choice((*ROW_MODES, ROW_UPDATE, ROW_UPDATE))
        keys = [key for key in KEYS if key > above and participants.modes.get(key, 0) < mode]
        transaction.lock_timeout_ms = chance.choice((0, 0, 0, 100))
        cancel = partial(transaction.interrupts.interrupt, QueryCanceled("canceled"))
        timer = self.later(chance.choice((0.01, 0.2, *[1e6] * 6)), cancel)
        try:
            await self._lock(
                transaction, participants, [k for k in keys if chance.random() < 0.4], mode
            )
            await self.coordinator.pause(chance.choice((*[0.01] * 30, 1.2)))
            is_undone = chance.random() < 0.6
        except (QueryCanceled, LockNotAvailable) as error:
            self.world.outcomes[error.sqlstate] += 1
            is_undone = True
        timer.cancel()
        if is_undone:
            released = transaction.held[mark:]
            del transaction.held[mark:]
            participants.give_back(released)

    async def _lock(
        self, transaction: Transaction, participants: Participants, keys: list[bytes], mode: int
    ) -> None:
        router: Any = self
        locks = LeaderLocks(router, transaction, participants)
        if len(keys) > 1:
            await locks.try_all({key: KEYS[key] for key in keys}, mode, in_order=True)
        for key in keys:
            if participants.modes.get(key, 0) < mode and (
                wait := locks.ask_for(key, KEYS[key], mode, "")
            ):
                await locks.wait_for(wait)


class LockingWorld:
    """One run."""

    def __init__(self, seed: int) -> None:
        self.seed = seed
        self.chance, self.time, self.numbers = Random(seed), VirtualTime(), count(1)
        self.is_orderly, self.is_faulty = seed % 2 == 0, True
        self.outcomes: Counter[str] = Counter()
        self.trouble = ""
        self._tickets: dict[tuple[int, int], int] = {}
        self.nodes = {node_id: LockingProcess(self, node_id) for node_id in NODES}

    def deliver(self, node: LockingProcess, callback: Callable[[], Any]) -> None:
        chance = self.chance
        for _ in range(chance.choices((0, 1, 2), (1, 94, 5))[0] if self.is_faulty else 1):
            node.later(chance.uniform(0, 0.4 if chance.random() < 0.1 else 0.005), callback)

    def run(self) -> LockingWorld:
        for _ in range(3):
            self.time.later(self.chance.uniform(0, FAULTY_SECONDS), self._strike)
        self.time.run_until(self.time.now + FAULTY_SECONDS, self._check)
        self.is_faulty = False
        deadline = self.time.now + HEALING_SECONDS
        while any(
            node.transactions or len(node.leader.state.locks) for node in self.nodes.values()
        ):
            if self.time.now > deadline:
                self.trouble = "transactions or locks are left"
            self.time.run_until(self.time.now + 1, self._check)
        return self

    def _strike(self) -> None:
        node_id = self.chance.choice(NODES)
        if self.chance.random() < 0.3:
            self.nodes[node_id] = LockingProcess(self, node_id)
        else:
            self.nodes[node_id].paused_until = self.time.now + self.chance.uniform(0, 5)

    def _check(self) -> None:
        for node in self.nodes.values():
            if self.is_orderly and node.deadlocks._victim_count:
                self.trouble = "a victim of a deadlock that never stood"
            for transaction in node.transactions:
                self._check_held(transaction.participants)
            for holder in node.leader.state.holders:
                if holder.waiting is not None:
                    ticket, request = holder.waiting.ticket, (holder.lock_lease, holder.wait_number)
                    if self._tickets.setdefault(request, ticket) != ticket:
                        self.trouble = f"{holder.started} has lost its place"
        if self.trouble:
            raise Violation(f"LockingWorld({self.seed}): {self.trouble}")

    def _check_held(self, participants: Any) -> None:
        for key, mode in participants.modes.items():
            holders: Any = self.nodes[KEYS[key]].leader.state.holders
            if holders.has_lock_lease(participants.id, participants.lock_leases[KEYS[key]]):
                holder = holders.get(participants.id)
                if (
                    min(
                        holders.locks.modes_of(holder, key),
                        holders.locks.rows_of(holder).get(key, 0),
                    )
                    < mode
                ):
                    self.trouble = f"{participants.id} relies on {key!r}, which it has not"

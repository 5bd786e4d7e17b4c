"""Sessions of several processes that lock tables and change the catalog, in virtual time.

The product's own code runs the global lock server and clients, the lock tables, catalog commits and the
metadata's state machine. The metadata log is a list that each process applies when it gets to it,
and epochs end at random. Envelopes are lost, delayed and duplicated; processes pause and crash;
deposed lock servers go on for a while.

A table's definition is a number, which DDL raises by one.
"""

from __future__ import annotations

import itertools
import random
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Any

import msgspec

from cluster.metadata.command import (
    AbortChange,
    CatalogChangeAt,
    Command,
    TimestampWindow,
    decode_command,
)
from cluster.metadata.state import ClusterState
from nodedb.kv.locks import table as modes
from nodedb.kv.locks.table import CONFLICTS, LockTable
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.commit.ordered_changes import OrderedChanges
from nodedb.txn.global_locks.client import GlobalLockClient
from nodedb.txn.global_locks.ddl_requests import questions
from nodedb.txn.global_locks.message import LockEnvelope, decode_envelope, encode_envelope
from nodedb.txn.global_locks.server import GlobalLockServer
from nodedb.txn.liveness.calls import in_background, started
from nodedb.txn.locking.table_locks import TableLocks, Taken
from nodedb.txn.locking.waiting import LockWaits
from nodedb.txn.transaction import Transaction
from sql.errors import SqlError, StatementCompletionUnknown
from tests.lib.raft_checks import Violation
from tests.lib.supervision import StrictSupervisor
from tests.simulation.virtual_time import Call, VirtualTime

if TYPE_CHECKING:
    from collections.abc import Callable

TABLES = 1, 2
TABLE_MODES = [1 << bit for bit in range(4, 12)] + [modes.ACCESS_EXCLUSIVE, modes.ROW_EXCLUSIVE]
ADVISORY = "advisory", 1, 1
STORM_SECONDS = 20.0
NOTHING = TimestampWindow(0)


def require(holds: object, what: str) -> None:
    if not holds:
        raise Violation(what)


class Replica:
    """The metadata group's state, up to some entry."""

    def __init__(self) -> None:
        self.cluster = ClusterState()
        self.definitions = dict.fromkeys(TABLES, 0)
        self.epochs: dict[int, int] = {}

    def apply(self, command: Command, epochs: dict[int, int]) -> list[tuple[int, int, int]]:
        """Apply the next entry; returns (table, definition, transaction) of what it has changed."""
        self.epochs = epochs
        outcome = self.cluster.apply(command, self.cluster.applied_index + 1)
        changes = [msgspec.msgpack.decode(each) for each in getattr(outcome, "payloads", ())]
        self.definitions.update((table, definition) for table, definition, _ in changes)
        return changes

    def catalog_index(self) -> int:
        return self.cluster.catalog_order.index


class PreparedRows:
    """Rows that come with a change. Their group may ask what has become of them at any time."""

    def __init__(self, world: GlobalLockWorld, transaction_id: int) -> None:
        self.id, self._world = transaction_id, world

    async def prepare_unnumbered(self, primary: int) -> int:
        if self._world.chance(0.3):
            self._world.time.later(self._world.delay(), self._ask)
        return self.id

    def _ask(self) -> None:
        self._world.append(AbortChange(self.id))
        if self.id not in self._world.committed:
            self._world.aborted.add(self.id)

    async def finish(self, outcome: int) -> bool:
        require(bool(outcome) == (self.id in self._world.committed), "rows without their change")
        return True

    async def conclude(self, telling: Any) -> None:
        await telling


class LockProcess:
    """A process: its own timers, clock, liveness and running transactions."""

    def __init__(self, world: GlobalLockWorld, node_id: int) -> None:
        self.supervisor = StrictSupervisor()
        self.world, self.node_id, self.timers = world, node_id, self
        self.replica = Replica()
        self.epoch = self.serving_epoch = 0
        self.last_epoch = world.truth.epochs.get(node_id, 0)
        self.paused_until = 0.0
        self.is_dead = False
        self.on_begin: list[Callable[[], None]] = []
        self.transactions: list[Transaction] = []
        self.locks = LockTable()
        self.locks.on_wait = lambda *_: None
        self.waits = LockWaits(self.locks, self, self)
        self.table_locks = TableLocks(self.locks, self.waits, self, self, lambda: True)
        background = type(
            "Background", (), {"later": staticmethod(partial(in_background, self, "change"))}
        )
        self.changes = OrderedChanges(
            self, background, self, lambda: self.replica.cluster, self._catch_up
        )

    def when_started(self, callback: Callable[[], object]) -> None:
        callback()

    async def _catch_up(self, _interrupts: object) -> int:
        await self.sleep(0.001)
        return next(self.world.numbers)

    def later(self, seconds: float, callback: Callable[[], None]) -> Call:
        call, time = Call(callback), self.world.time

        def run() -> None:
            if time.now < self.paused_until:
                time.later(self.paused_until - time.now + 1e-6, run)
            elif call.callback is not None and not self.is_dead:
                callback()

        time.later(seconds, run)
        return call

    def die(self) -> None:
        """Do nothing more, also when the collector closes its sessions' coroutines."""
        self.is_dead = True
        self.locks._grant_waiters = lambda _: None

    def soon(self, callback: Callable[[], None]) -> None:
        self.later(0.0, callback)

    def wall_us(self) -> int:
        return int(self.world.time.now * 1e6)

    def sleep(self, seconds: float) -> Waiter[None]:
        waiter: Waiter[None] = Waiter()
        self.later(seconds, partial(waiter.set_result, None))
        return waiter

    # The log, and epochs

    def apply_up_to(self, index: int) -> None:
        for entry in self.world.log[self.replica.cluster.applied_index : index]:
            self.replica.apply(*entry)
        epoch, locks = self.replica.epochs.get(self.node_id, 0), self.table_locks
        if epoch != self.epoch:
            self._end_epoch()
        if epoch > self.last_epoch:
            in_background(self, "client", self._begin_epoch(epoch))
        if locks.global_client is not None:
            locks.global_client.hear()
        applied = self.replica.cluster.applied_index
        server_term = max((each for each in self.world.server_terms if each <= applied), default=0)
        if locks.global_server is not None and locks.global_server._server_term == server_term:
            locks.global_server.follow_epochs(self.replica.epochs.values())

    async def _begin_epoch(self, epoch: int) -> None:
        self.epoch = self.last_epoch = epoch
        global_client = self.table_locks.global_client = GlobalLockClient(
            epoch, self.locks, self, self.send, self.replica.catalog_index, self.waits.releasing
        )
        await self.join_global_locks(global_client)
        self.serving_epoch = epoch
        for callback in self.on_begin:
            callback()

    async def join_global_locks(self, global_client: GlobalLockClient) -> None:
        await global_client.read

    def _end_epoch(self) -> None:
        global_client, self.table_locks.global_client = self.table_locks.global_client, None
        self.epoch = self.serving_epoch = 0
        if global_client is not None:
            global_client.close()
        for transaction in list(self.transactions):
            transaction.interrupts.interrupt(LeaderChanged())

    def give_up(self) -> None:
        self._end_epoch()
        self.later(self.world.delay(), partial(self.world.new_epoch, self.node_id))

    def has_ended(self, epoch: int) -> bool:
        return epoch not in self.replica.epochs.values()

    def check_epoch(self, transaction: Transaction) -> None:
        if transaction.epoch != self.serving_epoch:
            raise LeaderChanged

    async def applied(self, index: int) -> None:
        while self.replica.cluster.applied_index < index:
            await self.sleep(0.02)

    async def all_applied(self, index: int) -> None:
        while not self.world.have_all_applied(index):
            await self.sleep(0.02)

    async def ask_leader(self, method: int, payload: bytes, *, is_once: bool) -> bytes:
        world, command = self.world, decode_command(questions.decode(payload).command)
        if world.chance(0.2):
            world.time.later(world.random.random(), partial(world.append, command))
            raise StatementCompletionUnknown("lost") if world.chance(0.7) else LeaderChanged()
        await self.sleep(world.delay())
        return msgspec.msgpack.encode(world.append(command))

    # The global lock manager

    def lead(self) -> None:
        server_term = self.world.append(NOTHING)
        self.world.server_terms.append(server_term)
        self.apply_up_to(server_term)
        for process in self.world.processes.values():
            if (old := process.table_locks.global_server) is not None:
                process.later(self.world.random.random(), partial(process.step_down, old))
        global_server = self.table_locks.global_server = GlobalLockServer(
            server_term, self, self._send_to_epoch, self.replica.catalog_index, lambda: 1
        )
        global_server.locks.on_wait = self.locks.on_wait
        global_server.follow_epochs(self.replica.epochs.values())

    def step_down(self, global_server: GlobalLockServer) -> None:
        global_server.close()
        if self.table_locks.global_server is global_server:
            self.table_locks.global_server = None

    def _send_to_epoch(self, envelope: LockEnvelope) -> None:
        self.send(self.world.homes[envelope.epoch], envelope)

    def send(self, node_id: int, envelope: LockEnvelope) -> None:
        world, encoded = self.world, encode_envelope(envelope)
        receiver = world.processes[node_id]
        for _ in range(1 - world.chance(0.03) + world.chance(0.05)):
            receiver.later(world.delay(), partial(receiver.receive, self.node_id, encoded))

    def receive(self, node_id: int, encoded: bytes) -> None:
        envelope, locks = decode_envelope(encoded), self.table_locks
        if envelope.is_for_server and locks.global_server is not None:
            locks.global_server.on_envelope(envelope)
        elif not envelope.is_for_server and locks.global_client is not None:
            locks.global_client.on_envelope(node_id, envelope)

    # Sessions

    def begin(self, session: int) -> Transaction:
        transaction = Transaction(next(self.world.numbers), session, Interrupts(), 0)
        transaction.epoch = self.serving_epoch
        self.transactions.append(transaction)
        return transaction

    def end(self, transaction: Transaction) -> None:
        self.world.holders.pop(transaction, None)
        self.transactions.remove(transaction)
        self.table_locks.release_all(transaction)

    async def session(self, number: int) -> None:
        world = self.world
        while world.is_stormy:
            await self.sleep(world.random.random() * 0.3)
            if self.serving_epoch:
                transaction = self.begin(number)
                try:
                    await self._transact(transaction)
                except SqlError as error:
                    world.answers[error.sqlstate] += 1
                    if not isinstance(error, StatementCompletionUnknown):
                        require(transaction.id not in world.committed, "failed, and committed")
                        world.aborted.add(transaction.id)
                self.end(transaction)

    async def _transact(self, transaction: Transaction) -> None:
        """Lock one resource. One session alone strengthens its lock, so no wait is a deadlock."""
        world, choice = self.world, self.world.random.choice
        resource = choice([*TABLES, ADVISORY])
        known = (
            TABLE_MODES if resource in TABLES else [modes.ADVISORY_SHARE, modes.ADVISORY_EXCLUSIVE]
        )
        transaction.lock_timeout_ms = choice([0, 0, 0, 30])
        for _ in range(3 if transaction.process_id == 10 else 1):
            mode = choice(known)
            if not await self.lock(transaction, resource, mode, waits=not world.chance(0.2)):
                return
            await transaction.interrupts.wait(self.sleep(choice([0.001, 0.02, 0.3])))
        if mode == modes.ACCESS_EXCLUSIVE:
            await self._alter(transaction, resource)

    async def lock(
        self, transaction: Transaction, resource: Any, mode: int, *, waits: bool = True
    ) -> bool:
        world, definitions = self.world, self.replica.definitions
        seen, index = definitions.get(resource), self.replica.catalog_index()
        taken = await self.table_locks.take(
            transaction, resource, mode, waits=waits, seen_index=index
        )
        world.answers[taken.name] += 1
        self.check_epoch(transaction)
        if taken is not Taken.NOT and world.is_live(transaction):
            world.require_alone(transaction.id, resource, mode)
            world.holders.setdefault(transaction, []).append((resource, mode))
            relied_on = seen if taken is Taken.FREE else definitions.get(resource)
            require(relied_on == world.truth.definitions.get(resource), "an old definition")
        return taken is not Taken.NOT

    async def _alter(self, transaction: Transaction, table: int) -> None:
        world = self.world
        first = await self.table_locks.global_client_of(transaction).ask_ids(1)
        if world.is_live(transaction):
            require(world.ids.get(first) not in world.truth.epochs.values(), "an id given twice")
            world.ids[first] = transaction.epoch
        change = table, self.replica.definitions[table] + 1, transaction.id
        rows = PreparedRows(world, transaction.id) if world.chance(0.5) else None
        index = await self.changes.commit(transaction, rows, lambda: msgspec.msgpack.encode(change))
        require(world.committed.get(transaction.id) == index, "answered, and not committed")
        require(world.have_all_applied(index), "answered before all have applied it")
        world.answers["altered"] += 1


class GlobalLockWorld:
    """Three processes, and what is true."""

    def __init__(self, seed: int) -> None:
        self.random, self.time = random.Random(seed), VirtualTime()
        self.is_stormy = False
        self.log: list[tuple[Command, dict[int, int]]] = []
        self.truth = Replica()
        self.numbers = itertools.count(1)
        self.server_terms: list[int] = []
        self.homes: dict[int, int] = {}
        self.holders: dict[Transaction, list[tuple[Any, int]]] = {}
        self.committed: dict[int, int] = {}
        self.aborted: set[int] = set()
        self.ids: dict[int, int] = {}
        self.answers: Counter[str] = Counter()
        self.processes = {node_id: LockProcess(self, node_id) for node_id in (1, 2, 3)}
        for node_id in self.processes:
            self.new_epoch(node_id)
        self.processes[1].lead()
        self.pass_time(1.0)

    def pass_time(self, seconds: float) -> None:
        self.time.run_until(self.time.now + seconds, lambda: None)

    def chance(self, share: float) -> bool:
        return self.is_stormy and self.random.random() < share

    def delay(self) -> float:
        return self.random.random() * 0.5 if self.chance(0.03) else 0.001

    def append(self, command: Command, epochs: dict[int, int] | None = None) -> int:
        epochs = self.truth.epochs if epochs is None else epochs
        if isinstance(command, CatalogChangeAt) and command.fence not in epochs.values():
            command = NOTHING
        self.log.append((command, epochs))
        index, before = len(self.log), dict(self.truth.definitions)
        for table, definition, transaction_id in self.truth.apply(command, epochs):
            require(definition == before[table] + 1, "a change made of another catalog")
            require(transaction_id not in self.aborted, "given up, and committed")
            self.require_alone(transaction_id, table, modes.ACCESS_EXCLUSIVE)
            self.committed[transaction_id] = index
        for process in self.processes.values():
            lag = self.random.random() if self.chance(0.15) else 0.001
            process.later(lag, partial(process.apply_up_to, index))
        return index

    def new_epoch(self, node_id: int) -> None:
        epoch = len(self.log) + 1
        self.homes[epoch] = node_id
        self.append(NOTHING, self.truth.epochs | {node_id: epoch})

    def is_live(self, transaction: Transaction) -> bool:
        return transaction.epoch in self.truth.epochs.values()

    def have_all_applied(self, index: int) -> bool:
        return all(
            epoch > index or self.processes[node_id].replica.cluster.applied_index >= index
            for node_id, epoch in self.truth.epochs.items()
        )

    def require_alone(self, transaction_id: int, resource: Any, mode: int) -> None:
        for other, held in self.holders.items():
            if other.id != transaction_id and self.is_live(other):
                conflicts = any(r == resource and m & CONFLICTS[mode] for r, m in held)
                require(not conflicts, "two hold locks that conflict")

    def run(self) -> None:
        """Work under faults; then all must come to its end, and leave nothing behind."""
        try:
            self._run()
        finally:
            for process in self.processes.values():
                process.die()

    def _run(self) -> None:
        self.is_stormy = True
        for process in self.processes.values():
            self._open_sessions(process)
        end = self.time.now + STORM_SECONDS
        while self.time.now < end:
            self._strike(self.random.choice(list(self.processes.values())))
            self.pass_time(self.random.random() * 2)
        self.is_stormy = False
        self.pass_time(30.0)
        for process in self.processes.values():
            global_server = process.table_locks.global_server
            require(process.serving_epoch and not process.transactions, "somebody waits for ever")
            require(
                not len(process.locks) and not (global_server and len(global_server.locks)),
                "a lock stays",
            )
            require(not process.waits.releasing, "a release is never confirmed")
        event_count = self.time.event_count
        self.pass_time(5.0)
        require(self.time.event_count == event_count, "an idle book is not silent")

    def _open_sessions(self, process: LockProcess) -> None:
        for number in range(3):
            in_background(process, "client", process.session(10 * process.node_id + number))

    def _strike(self, process: LockProcess) -> None:
        node_id = process.node_id
        match self.random.choice(["lead", "lead", "pause", "bar", "crash"]):
            case "lead":
                process.soon(process.lead)
            case "pause":
                process.paused_until = self.time.now + self.random.random()
            case "bar":
                self.new_epoch(node_id)
            case _:
                process.die()
                again = self.processes[node_id] = LockProcess(self, node_id)
                self.new_epoch(node_id)
                self._open_sessions(again)
                if process.table_locks.global_server is not None:
                    again.soon(again.lead)


class Locker:
    """A transaction at a process of a world without faults."""

    def __init__(self, world: GlobalLockWorld, node_id: int) -> None:
        self._world, self.process = world, world.processes[node_id]
        self.transaction = self.process.begin(next(world.numbers))

    def lock(self, mode: int, resource: Any = 1, *, waits: bool = True) -> Waiter[bool]:
        locking = started(self.process.lock(self.transaction, resource, mode, waits=waits))
        self._world.pass_time(1.0)
        return locking

    def end(self, seconds: float = 1.0) -> None:
        self.process.end(self.transaction)
        self._world.pass_time(seconds)

    @property
    def holds(self) -> bool:
        return bool(self.transaction.held)

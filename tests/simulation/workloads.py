"""What the clients of a ``TransactionWorld`` do, and what must be true of it.

All of these run side by side in the same groups, from whatever node is up:

* ``Lists``: append to lists and read them, at the run's isolation level; the history goes to the
  checker of ``tests.serializability``. Beside SERIALIZABLE ones some transactions only append, at
  READ COMMITTED: they are serializable as they are, if they respect what others rely on.
* ``Numbered``: take the next number under the lock of a row that is not, or not always, written.
  Numbers come once, and none is missing: else two had the lock at a time (PROTOCOL rules 27, 28).
* ``Watcher``: reads those numbers twice under the lock, and writes nothing.
* ``Everywhere``: writes one value blindly into a row of each group.
* ``Snapshot``: reads these rows at one timestamp: they are equal, and of the newest transaction
  that has committed at or below it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from nodedb.kv.keys import index_prefix, vshard_of
from nodedb.kv.locks.table import ROW_SHARE_LOCK
from nodedb.runtime.waiter import Runner
from nodedb.txn.participants import Level
from sql.errors import (
    CannotConnectNow,
    DeadlockDetected,
    DiskFull,
    LockNotAvailable,
    SerializationFailure,
    SnapshotTooOld,
    StatementCompletionUnknown,
)
from tests.lib.raft_checks import Violation
from tests.serializability.checker import check
from tests.serializability.history import NEVER, Append, Operation, Read, Shares
from tests.serializability.list_append import KEYS, Plan

if TYPE_CHECKING:
    from collections.abc import Iterable
    from random import Random

    from tests.simulation.key_value import KeyValueTransaction
    from tests.simulation.node import SimulatedMember
    from tests.simulation.transactions import TransactionMember, TransactionWorld

CLIENTS = 6
PAUSES_PER_SECOND = 4
PATIENCE_SECONDS = 1.0, 4.0
"""After so long a client goes to another node, and closes its connection."""
TRANSACTION_SECONDS_MAX = 60.0
"""Nothing takes that long, once all is healed."""
GROUPS = (1, 2, 3)
LISTS, MUTEXES, NUMBERS, EQUALS = (index_prefix(100 + n, 1) for n in range(4))
MUTEX_COUNT = 2
ABORTED = (
    SerializationFailure,
    DeadlockDetected,
    LockNotAvailable,
    SnapshotTooOld,
    CannotConnectNow,
    DiskFull,
)


class Clients:
    """All clients of a run, and what they were told."""

    list_prefixes = (LISTS,) * len(GROUPS)

    def __init__(self, world: TransactionWorld, chance: Random) -> None:
        self.world = world
        self.chance = chance
        self.level = chance.choice((Level.SERIALIZABLE, *Level))
        is_strict = self.level is Level.SERIALIZABLE
        self.shape = "rows" if is_strict and chance.random() < 0.5 else "list"
        self.plan = Plan(self.level.value, "list", world_seed(chance))
        self.kinds = [Lists, Lists, Lists, Numbered, Watcher, Everywhere, Snapshot]
        self.count = CLIENTS
        self.pauses_per_second = PAUSES_PER_SECOND
        self.long_share = 0.0
        """So many transactions are staged, as if they were long."""
        self.is_over = False
        self.running: dict[Attempt, None] = {}
        """Those that work, with a client or without."""
        self.done: list[Attempt] = []

    def start(self) -> None:
        for client in range(self.count):
            self.world.time.later(
                self.chance.uniform(0, 1), lambda client=client: self._go_on(client)
            )

    def _go_on(self, client: int) -> None:
        """Run a client's next transaction, from a node that is up."""
        if self.is_over:
            return
        servers = self.servers()
        if not servers:
            self.world.time.later(0.5, lambda: self._go_on(client))
            return
        self._begin(self._next_kind()(self, client, self.chance.choice(servers)))

    def _next_kind(self) -> type[Attempt]:
        return self.chance.choice(self.kinds)

    def servers(self) -> list[Any]:
        """Return the nodes that a client may turn to."""
        return [node for node in self.world.nodes.values() if node.is_running]

    def _begin(self, attempt: Attempt) -> None:
        self.running[attempt] = None
        attempt.node.run(attempt.start)()
        if not self.is_over:
            self.world.time.later(self.chance.uniform(*PATIENCE_SECONDS), attempt.lose)

    def ended(self, attempt: Attempt) -> None:
        self.done.append(attempt)
        self.world.answers[attempt.outcome] += 1
        self.world.operation_count += 1
        pause = self.chance.expovariate(self.pauses_per_second)
        self.world.time.later(pause, lambda: self._go_on(attempt.client))

    def transactions_of(self, node: SimulatedMember) -> list[KeyValueTransaction]:
        """Return what a node works on."""
        return [a.transaction for a in self.running if a.node is node and a.transaction]

    def on_crash(self, node: SimulatedMember) -> None:
        """Let those know whose connection is closed."""
        if not node.is_running:
            for attempt in [a for a in self.running if a.node is node]:
                del self.running[attempt]
                attempt.lose()

    # The end

    def finish(self) -> None:
        """Wait for everybody, then read everything once more."""
        self.is_over = True
        self._wait("clients got no answer after healing")
        kinds: list[Attempt] = [Snapshot(self, CLIENTS, self._node()) for _ in range(3)]
        kinds += [Numbered(self, CLIENTS, self._node()) for _ in range(3)]
        for attempt in kinds:
            self._begin(attempt)
            self._wait("no answer after healing")
        for key in sorted(self.plan.appended):
            self._read_at_last(key)

    def _node(self) -> TransactionMember:
        time = self.world.time
        deadline = time.now + TRANSACTION_SECONDS_MAX
        while not (servers := self.servers()) and time.now < deadline:
            time.run_until(time.now + 0.05, self.world._check)
        if not servers:
            raise Violation("nobody serves after healing")
        return self.chance.choice(servers)  # type: ignore[no-any-return]

    def _wait(self, trouble: str) -> None:
        time = self.world.time
        deadline = time.now + TRANSACTION_SECONDS_MAX
        while self.running and time.now < deadline:
            time.run_until(time.now + 0.05, self.world._check)
        if self.running:
            raise Violation(f"{trouble}: {len(self.running)} {[str(a) for a in self.running]}")

    def _read_at_last(self, key: int) -> None:
        for _ in range(20):
            attempt = LastRead(self, CLIENTS, self._node(), key)
            self._begin(attempt)
            self._wait(f"list {key} cannot be read after healing")
            if attempt.outcome == "ok":
                return
        raise Violation(f"list {key} cannot be read after healing")

    def check(self) -> None:
        """Compare what clients were told with what has happened. Raises Violation."""
        self._check_reports()
        check_snapshots([a for a in self.done if isinstance(a, (Everywhere, Snapshot))])
        check_lists([a for a in self.done if isinstance(a, Lists)], self.world.outcomes)
        found = check(self.plan.history, self.level.value)
        if found:
            raise Violation("\n".join(str(anomaly) for anomaly in found[:3]))

    def _check_reports(self) -> None:
        """Invariant 13: success means everywhere, 40001 nowhere."""
        world = self.world
        for attempt in self.done:
            if attempt.transaction is None:
                continue
            transaction_id = attempt.transaction.id
            timestamp = world.outcomes.get(transaction_id, 0)
            if attempt.outcome == "aborted" and timestamp:
                raise Violation(f"{attempt} was told to be aborted, and has committed")
            if attempt.outcome == "ok":
                if timestamp != attempt.commit_timestamp:
                    raise Violation(f"{attempt} was told {attempt.commit_timestamp}: {timestamp}")
                for group_id in self.written_groups(attempt):
                    if (transaction_id, group_id) not in world.written:
                        raise Violation(f"{attempt} has committed, but not in group {group_id}")

    def written_groups(self, attempt: Attempt) -> Iterable[int]:
        """Return the groups in which something of a transaction must be."""
        return () if attempt.transaction is None else attempt.transaction._writes

    def shares(self) -> Shares:
        """Return how the run's transactions ended."""
        outcomes = [attempt.outcome for attempt in self.done]
        return Shares(*(outcomes.count(outcome) for outcome in ("ok", "aborted", "unknown")))


def world_seed(chance: Random) -> int:
    """Return a number for what wants a seed of its own."""
    return chance.randrange(1 << 30)


class Attempt:
    """One transaction of one client, at a node that may die under it."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        self.clients = clients
        self.chance = clients.chance
        self.client = client
        self.node: TransactionMember = node
        self.began = clients.world.time.now
        self.ended_at = NEVER
        self.outcome = ""
        self.transaction: KeyValueTransaction | None = None
        self.commit_timestamp = 0
        self.is_committing = False

    def __str__(self) -> str:
        transaction_id = 0 if self.transaction is None else self.transaction.id
        return f"{type(self).__name__} {transaction_id} of client {self.client}"

    @property
    def level(self) -> Level:
        return Level.READ_COMMITTED

    async def work(self, transaction: KeyValueTransaction) -> None:
        raise NotImplementedError

    async def think(self) -> None:
        """Take one's time now and then, so that others come in between."""
        if self.chance.random() < 0.3:
            await self.node.coordinator.pause(self.chance.uniform(0, 0.3))

    def start(self) -> None:
        Runner(self._run(), self._ended).step()

    async def begin(self) -> KeyValueTransaction:
        return await self.node.coordinator.begin(self.level)

    async def _run(self) -> None:
        transaction = await self.begin()
        self.transaction = transaction
        try:
            await self.work(transaction)
        except ABORTED:
            await transaction.rollback()
            raise
        if self.outcome:
            await transaction.rollback()
            return
        self.is_committing = True
        if self.clients.long_share:
            transaction.is_long = self.chance.random() < self.clients.long_share
        self.commit_timestamp = await transaction.commit()

    def lose(self) -> None:
        """Close the connection, or see it closed: it may commit yet if COMMIT was sent."""
        if not self.outcome:
            self._note("unknown" if self.is_committing else "aborted")

    def _ended(self, error: BaseException | None) -> None:
        if self not in self.clients.running:
            return  # Its node has crashed, and its coroutine is torn down at some time.
        del self.clients.running[self]
        if self.outcome:
            return
        if error is None:
            self._note("ok")
        elif isinstance(error, StatementCompletionUnknown):
            assert self.is_committing, "40003 is for COMMIT"
            self._note("unknown")
        elif isinstance(error, ABORTED):
            self._note("aborted")
        else:
            raise error

    def _note(self, outcome: str) -> None:
        self.outcome = outcome
        if outcome != "unknown":
            self.ended_at = self.clients.world.time.now
        self.over()
        self.clients.ended(self)

    def over(self) -> None:
        """Draw conclusions from the outcome."""


def own_and(
    transaction: KeyValueTransaction, group_id: int, items: list[tuple[bytes, bytes]]
) -> list[tuple[bytes, bytes]]:
    """Return scanned rows together with what the transaction has written itself."""
    prefix_writes = transaction._writes.get(group_id, {})
    return sorted({**dict(items), **{k: w[2] for k, w in prefix_writes.items()}}.items())


def put(transaction: KeyValueTransaction, place: tuple[int, bytes], payload: bytes) -> None:
    transaction.put(place, payload, vshard_of(place[1][6:]))


class Lists(Attempt):
    """Appends to lists, and reads them."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        self.done: list[Operation] = []
        self.reads: list[tuple[int, Read]] = []
        """(timestamp, what was there) of lists that it had not appended to yet."""
        self.steps = clients.plan.steps(self.chance)
        self.is_weak = (
            clients.level is Level.SERIALIZABLE
            and clients.shape == "list"
            and self.chance.random() < 0.3
        )
        if self.chance.random() < 0.3:
            # Read one list and append to the other of the same group: a commit in one step.
            slot = self.chance.randrange(KEYS)
            self.steps = [(slot, True), ((slot + len(GROUPS)) % KEYS, False)]
        if self.is_weak:
            self.steps = [(slot, False) for slot, _ in self.steps]

    @property
    def level(self) -> Level:
        return Level.READ_COMMITTED if self.is_weak else self.clients.level

    async def work(self, transaction: KeyValueTransaction) -> None:
        plan = self.clients.plan
        for slot, is_read in self.steps:
            await self.think()
            await transaction.begin_statement()
            if is_read:
                await self.read(transaction, plan.slots[slot])
            else:
                append = plan.take_value(slot)
                self.done.append(append)
                await self._append(transaction, append)

    def over(self) -> None:
        outcome: Any = self.outcome
        note = self.clients.plan.note
        note(self.client, self.began, self.ended_at, outcome, self.done)

    def _place(self, key: int) -> tuple[int, bytes]:
        at = key % KEYS % len(GROUPS)
        return GROUPS[at], self.clients.list_prefixes[at] + key.to_bytes(4, "big")

    async def read(self, transaction: KeyValueTransaction, key: int) -> None:
        place = self._place(key)
        if self.clients.shape == "rows":
            values = [value for _, value in await self._rows(transaction, key)]
        else:
            (payload,) = await transaction.read([place])
            values = msgspec.msgpack.decode(payload) if payload else []
        seen = Read(key, tuple(values))
        if not any(isinstance(step, Append) and step.key == key for step in self.done):
            self.reads.append((transaction.snapshot, seen))
        self.done.append(seen)

    async def _rows(self, transaction: KeyValueTransaction, key: int) -> list[tuple[int, int]]:
        """Read a list kept as one row for each value, the transaction's own ones included."""
        group_id, prefix = self._place(key)
        items = await transaction.scan(group_id, prefix, prefix + b"\xff" * 5, 1000)
        return [
            (int.from_bytes(k[-4:], "big"), int.from_bytes(v, "big"))
            for k, v in own_and(transaction, group_id, items)
            if k.startswith(prefix)
        ]

    async def _append(self, transaction: KeyValueTransaction, append: Append) -> None:
        group_id, encoded = self._place(append.key)
        if self.clients.shape == "rows":
            rows = await self._rows(transaction, append.key)
            sequence = rows[-1][0] + 1 if rows else 1
            place = group_id, encoded + sequence.to_bytes(4, "big")
            await transaction.lock([place])
            put(transaction, place, append.value.to_bytes(4, "big"))
            return
        place = group_id, encoded
        ((_, payload),) = await transaction.lock([place])
        own = transaction._writes.get(group_id, {}).get(encoded)
        if own is not None:
            payload = own[2]
        values = msgspec.msgpack.decode(payload) if payload else []
        put(transaction, place, msgspec.msgpack.encode([*values, append.value]))


class LastRead(Lists):
    """Reads one list when all is over."""

    def __init__(self, clients: Clients, client: int, node: Any, key: int) -> None:
        super().__init__(clients, client, node)
        self.is_weak = False
        self._key = key

    async def work(self, transaction: KeyValueTransaction) -> None:
        await self.read(transaction, self._key)


class Numbered(Attempt):
    """Takes the next number under a lock, and writes it into a row that nobody else could lock."""

    def __init__(self, clients: Clients, client: int, node: Any) -> None:
        super().__init__(clients, client, node)
        mutex = self.chance.randrange(MUTEX_COUNT).to_bytes(4, "big")
        self.mutex = GROUPS[mutex[-1]], MUTEXES + mutex
        self.numbers = GROUPS[0], NUMBERS + mutex

    async def work(self, transaction: KeyValueTransaction) -> None:
        await transaction.begin_statement()
        await transaction.lock([self.mutex])
        await self.think()
        number = len(await self.read(transaction)) + 1
        group_id, prefix = self.numbers
        own = transaction.id.to_bytes(8, "big")
        place = group_id, prefix + number.to_bytes(4, "big") + own
        await transaction.lock([place])
        put(transaction, place, own)
        if self.chance.random() < 0.3:
            put(transaction, self.mutex, own)

    async def read(self, transaction: KeyValueTransaction) -> list[int]:
        """Return the numbers there are."""
        await transaction.begin_statement()
        group_id, prefix = self.numbers
        items = await transaction.scan(group_id, prefix, prefix + b"\xff" * 13, 10_000)
        numbers = [int.from_bytes(key[len(prefix) :][:4], "big") for key, _ in items]
        if numbers != list(range(1, len(numbers) + 1)):
            raise Violation(f"{self}: two had the lock of {self.mutex} at a time: {numbers}")
        return numbers


class Watcher(Numbered):
    """Looks twice under the lock: nothing may have changed, if it is told that it held."""

    async def work(self, transaction: KeyValueTransaction) -> None:
        await transaction.begin_statement()
        await transaction.lock([self.mutex], ROW_SHARE_LOCK)
        before = await self.read(transaction)
        await self.think()
        self.seen = before, await self.read(transaction)

    def over(self) -> None:
        if self.outcome == "ok" and self.seen[0] != self.seen[1]:
            raise Violation(f"{self}: changed under its lock: {self.seen}")


class Everywhere(Attempt):
    """Writes one value into a row of every group, without looking at what was there.

    It locks all of them, or the first alone, which stands for the others as a row does for the
    entries of its indexes.
    """

    places = tuple((group_id, EQUALS + group_id.to_bytes(4, "big")) for group_id in GROUPS)
    lock_counts = 1, 3

    async def work(self, transaction: KeyValueTransaction) -> None:
        await transaction.begin_statement()
        await transaction.lock(self.places[: self.chance.choice(self.lock_counts)])
        await self.think()
        for place in self.places:
            put(transaction, place, transaction.id.to_bytes(8, "big"))


class Snapshot(Attempt):
    """Reads the rows of ``Everywhere`` at one timestamp."""

    value = 0

    @property
    def level(self) -> Level:
        return Level.REPEATABLE_READ

    async def work(self, transaction: KeyValueTransaction) -> None:
        payloads = await transaction.read(Everywhere.places)
        if len(set(payloads)) != 1:
            raise Violation(f"{self}: half a transaction: {payloads}")
        self.value = int.from_bytes(payloads[0] or b"", "big")


def check_snapshots(attempts: list[Any]) -> None:
    """Each snapshot shows the newest commit at or below its timestamp, and none that was aborted."""
    writers = {a.transaction.id: a for a in attempts if isinstance(a, Everywhere) and a.transaction}
    acknowledged = [a for a in writers.values() if a.outcome == "ok"]
    for reader in attempts:
        if not isinstance(reader, Snapshot) or reader.outcome != "ok":
            continue
        snapshot = reader.transaction.snapshot
        seen = writers.get(reader.value)
        if seen is not None and seen.outcome == "aborted":
            raise Violation(f"{reader} has seen {seen}, which was aborted")
        shown = 0 if seen is None else seen.commit_timestamp
        if shown > snapshot:
            raise Violation(f"{reader} at {snapshot} sees {seen} of {shown}")
        if seen is not None and seen.outcome == "unknown":
            continue
        for writer in acknowledged:
            if shown < writer.commit_timestamp <= snapshot:
                raise Violation(f"{reader} at {snapshot} does not see {writer}")
            if writer.ended_at < reader.began and writer.commit_timestamp > snapshot:
                raise Violation(f"{reader} at {snapshot} began after {writer} was acknowledged")


def check_lists(attempts: list[Lists], outcomes: dict[int, int]) -> None:
    """Each list read is exactly that of its timestamp; and of SERIALIZABLE commits also of theirs.

    ``outcomes`` are the commit timestamps as they are in the groups' logs, also of transactions
    whose clients were not told.
    """
    appended: dict[int, list[tuple[int, int, int]]] = {}
    for attempt in attempts:
        name = attempt.transaction.id if attempt.transaction else 0
        timestamp = outcomes.get(name, 0)
        for step in attempt.done if timestamp else ():
            if isinstance(step, Append):
                appended.setdefault(step.key, []).append((timestamp, step.value, name))
    for versions in appended.values():
        versions.sort()
    for attempt in attempts:
        name = attempt.transaction.id if attempt.transaction else 0
        committed_at = outcomes.get(name, 0)
        for snapshot, seen in attempt.reads:
            versions = appended.get(seen.key, [])
            expected = tuple(value for timestamp, value, _ in versions if timestamp <= snapshot)
            if seen.values != expected:
                raise Violation(f"{attempt} at {snapshot}: {seen} instead of {expected}")
            if committed_at and attempt.level is Level.SERIALIZABLE:
                for timestamp, value, other in versions:
                    if snapshot < timestamp < committed_at and other != name:
                        raise Violation(
                            f"{attempt} has read list {seen.key} at {snapshot} and committed at "
                            f"{committed_at}; {value} was appended at {timestamp}"
                        )

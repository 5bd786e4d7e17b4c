"""Transactions over several groups in a simulated world: the product's leaders and coordinators.

Nodes, disks, network and faults are those of ``tests.simulation.world``; the groups are the metadata
group, reduced to its timestamp window, and three data groups. What the clients do is in
``tests.simulation.workloads``. Every node coordinates, and takes its timestamps in batches. All
belong to one epoch that never ends; ``tests.simulation.distributed`` has real ones.

Watched all along: the oracle's numbers grow and lie inside the replicated window; versions of a key
grow; a transaction has one outcome and one timestamp in all groups; nobody is about to write what
another one relies on. At the end all is healed: every client gets an answer, nothing stays prepared,
the replicas are equal, what clients were told is what has happened, and no history shows an anomaly.
"""

from __future__ import annotations

import contextlib
from collections import Counter
from random import Random
from typing import TYPE_CHECKING, Any

import msgspec

from cluster.errors import ClusterError
from cluster.metadata.command import TimestampWindow, decode_command
from cluster.transport.api import TransportError
from nodedb.kv.group import DataGroup
from nodedb.kv.leader.group_leader import GroupLeader
from nodedb.kv.leader.host import NewestTimestamp
from nodedb.kv.leader.state import OVERDUE_SECONDS
from nodedb.kv.locks.table import CONFLICTS
from nodedb.kv.log_commands import (
    CollectGarbage,
    CommitSteps,
    LongIntent,
    OneGroupCommit,
    Outcome,
    RowWrites,
    encode_log_command,
)
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import Granted, TakeLocks
from nodedb.runtime.waiter import Runner
from nodedb.txn.participants import Level
from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps, TimestampBatch
from tests.lib.digests import replica_digest
from tests.lib.leader_hosts import bare_host
from tests.lib.raft_checks import Violation
from tests.simulation.calls import answer_plainly, raise_bugs
from tests.simulation.commit_kinds import MixingCoordinator
from tests.simulation.key_value import EPOCH
from tests.simulation.node import SimulatedMember
from tests.simulation.oracle_host import OracleHost
from tests.simulation.workloads import Clients
from tests.simulation.world import PROGRESS_SECONDS, World

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cluster.metadata.command import Command
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.storage.engine import Engine
    from nodedb.txn.groups.coordinator import Coordinator

DATA_GROUPS = (1, 2, 3)
TICK_SECONDS = 0.25
TURN_SECONDS = 0.01
"""Requests for timestamps are gathered for this long."""
VERSIONS_KEPT = 3000 << 18
"""Of the collection watermark: timestamps that three seconds take."""


class OracleState:
    """The metadata group's state, as far as the oracle needs it."""

    def __init__(self, engine: Engine) -> None:
        self._state = engine.space("metadata.state")
        self.reload()

    def reload(self) -> None:
        saved = self._state.get(b"window")
        self.window = 0 if saved is None else int.from_bytes(saved, "big")

    @staticmethod
    def decode(payload: bytes) -> Command:
        return decode_command(payload)

    def apply(self, value: Command, _index: int) -> None:
        if isinstance(value, TimestampWindow):
            self.window = max(self.window, value.until)

    def save(self) -> None:
        self._state.put(b"window", self.window.to_bytes(8, "big"))


class WatchedGroup(DataGroup):
    """A data group that tells its world how transactions end."""

    def __init__(self, group_id: int, engine: Engine, world: TransactionWorld) -> None:
        super().__init__(group_id, engine)
        self._world = world
        self.slice_rows = world.slice_rows

    def apply(self, value: Any, index: int) -> Iterator[int] | None:
        self._world.check_entry(value)
        if isinstance(value, CommitSteps):
            *firsts, last = value.steps
            for step in firsts:
                assert self.apply(step, index) is None
            return self.apply(last, index)
        if not isinstance(value, (RowWrites, OneGroupCommit, Outcome)) or not value.transaction_id:
            return super().apply(value, index)
        transaction_id, timestamp = value.transaction_id, value.commit_timestamp
        is_decided = (
            transaction_id in self.records.decisions or transaction_id in self.records.applying
        )
        if not isinstance(value, Outcome):
            writes = value.writes
        else:
            intent = self.records.intents.get(transaction_id)
            writes = [] if intent is None else intent.writes
            if isinstance(intent, LongIntent):
                numbers = range(self.chunks.counts[transaction_id])
                writes = [w for n in numbers for w in self.chunks.slice_at(transaction_id, n)]
        if not is_decided:
            self._world.ended.add((self.group_id, transaction_id))
            self._world.prepared_locks.pop((self.group_id, transaction_id), None)
            self._world.prepared_reads.pop((self.group_id, transaction_id), None)
        if writes and not is_decided:
            keys = [key for _, key, _ in writes]
            self._world.note_outcome(self.group_id, transaction_id, timestamp, keys)
            for _, key, _ in writes if timestamp else ():
                if self.newest_version(key)[0] > timestamp:
                    raise Violation(f"group {self.group_id}: {key!r} goes back to {timestamp}")
        return super().apply(value, index)


class SimulatedWay:
    """Implements ``nodedb.txn.snapshots.timestamp_batches.OracleWay``."""

    def __init__(self, node: TransactionMember) -> None:
        self._node = node

    def sample(self, _count: int) -> int:
        return 0

    def applied_index(self) -> int:
        return 0

    def flush_soon(self) -> None:
        self._node.later(TURN_SECONDS, self._node.batches.flush)

    def send(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        Runner(self._ask(request, on_answer), raise_bugs).step()

    async def _ask(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        node = self._node
        try:
            answer = await node.ask(0, request)
        except r.Unanswered:
            answer = None
        if node.random.random() < node.world.late_share:
            await node.coordinator.pause(node.random.uniform(0, 0.6))
        on_answer(answer)


class TransactionMember(SimulatedMember):
    """A node with the leaders' and the coordinators' side of transactions."""

    world: TransactionWorld

    def make_machine(self, group_id: int) -> Any:
        if not group_id:
            return OracleState(self.engine)
        return self.world.make_group(self, group_id)

    def start(self) -> None:
        self._leaders: dict[int, int] = {}
        """Of groups without a replica here: who was said to lead them."""
        super().start()
        self.calls.handlers["ask"] = self._on_request
        self.newest = NewestTimestamp()
        self.oracle = self.world.make_oracle(self)
        self.leaseholders = {
            group_id: self.world.make_leaseholder(self, group_id) for group_id in DATA_GROUPS
        }
        self.coordinator = self.world.make_coordinator(self)
        self.batches = BatchedTimestamps(SimulatedWay(self), self.coordinator, self)
        self._look_after(1)

    def _look_after(self, count: int) -> None:
        for group_id, leaseholder in self.leaseholders.items():
            leaseholder.tick()
            self.world.check_holds(group_id, leaseholder)
            if count % 8 == 0:
                self._collect(group_id)
        if count % 4 == 0:
            self._touch()
        self.later(TICK_SECONDS, lambda: self._look_after(count + 1))

    def _touch(self) -> None:
        """Tell the groups which transactions of this node live."""
        by_group: dict[int, list[int]] = {}
        for transaction in self.world.clients.transactions_of(self):
            for locked_id in transaction.locked_groups:
                by_group.setdefault(locked_id, []).append(transaction.id)
        for group_id, names in sorted(by_group.items()):
            self.coordinator.later(self._tell(group_id, r.Touch(tuple(names))))

    async def _tell(self, group_id: int, request: r.Request) -> None:
        await self.ask(group_id, request)

    def _collect(self, group_id: int) -> None:
        """Raise the watermark, as a leader; and remove what it allows."""
        if self.core(group_id).may_serve(self.now()):
            command = CollectGarbage(max(self.newest.value - VERSIONS_KEPT, 0))
            self.replicator.propose(group_id, encode_log_command(command), command)
        if not self.replicator.replicas[group_id].is_installing:
            _, removed = self.machines[group_id].collect(b"", 1000)
            self.replicator.note_local_change(removed)

    # Clock

    def wall_us(self) -> int:
        return int(self.now() * 1_000_000)

    def monotonic(self) -> float:
        return self.now()

    # The way to the leaders, and to the oracle

    def _target(self, group_id: int) -> int:
        leader: int = self.core(group_id).leader_id or self._leaders.pop(group_id, 0)
        return leader or self.random.choice(list(self.world.nodes))

    async def _call(self, group_id: int, payload: bytes) -> bytes:
        target = self._target(group_id)
        try:
            answer = await self.calls.call(target, "ask", payload)
        except TransportError as error:
            raise r.Unanswered(str(error)) from error
        self._leaders[group_id] = target
        return answer

    async def ask(self, group_id: int, request: r.Request, _payer: object = None) -> r.Answer:
        payload = msgspec.msgpack.encode((group_id, r.encode(request)))
        answer = r.decode_answer(await self._call(group_id, payload))
        if isinstance(answer, r.Refused) and answer.reason == r.NOT_SERVED:
            self._leaders[group_id] = answer.leader_id
        return answer

    def allocate(self) -> TimestampBatch:
        return self.batches.allocate()

    async def _on_request(self, _sender: int, payload: bytes) -> bytes:
        group_id, encoded = msgspec.msgpack.decode(payload)
        request = r.decode_request(encoded)
        if isinstance(request, r.TakeTimestamps):
            return r.encode(await self._give(request.count))
        leader = self.leaseholders[group_id]
        is_step = isinstance(request, r.Commit | r.Prepare | r.Finish | TakeLocks)
        answer = await (
            answer_plainly(leader, request, EPOCH) if is_step else leader.answer(request)
        )
        self.world.paths["renewed"] += answer == r.Refused(r.BEFORE_TERM)
        self.world.check_answer(self, group_id, request, answer)
        return r.encode(answer)

    async def _give(self, count: int) -> r.Answer:
        try:
            first = await self.oracle.take(count)
        except r.Unanswered:
            return r.Refused(r.NOT_SERVED, self.core(0).leader_id)
        self.world.check_number(self, first)
        return r.GivenTimestamps(first, 0)


class TransactionWorld(World):
    """One run."""

    member_type = TransactionMember
    group_ids = (0, *DATA_GROUPS)
    safety_seconds = 30.0
    name = " WORLD=transactions"
    coordinator_type: type[Coordinator] = MixingCoordinator
    clients_type: type[Clients] = Clients
    late_share = 0.1
    """So many answers of the oracle take their time."""

    def __init__(self, seed: int, size: int = 0) -> None:
        chance = Random(f"transactions {seed}")
        self.slice_rows = chance.choice((1, 2048))
        self.overdue_seconds = chance.choice((0.2, OVERDUE_SECONDS))
        self.clients = self.clients_type(self, chance)
        self.is_staging = seed % 4 == 0
        self.clients.long_share = 0.3 if self.is_staging else 0.0
        self.paths: Counter[str] = Counter()
        """How often entries of each kind were applied, and other ways were taken."""
        self._newest_number = 0
        self._locks: dict[tuple[int, int], dict[bytes, int]] = {}
        self.prepared_locks: dict[tuple[int, int], dict[bytes, int]] = {}
        """(group, transaction): what it has locked there, if it is prepared."""
        self.prepared_reads: dict[tuple[int, int], ReadSet] = {}
        self.ended: set[tuple[int, int]] = set()
        """(group, transaction) of outcomes that some replica has applied."""
        self.outcomes: dict[int, int] = {}
        """Of transactions that had something to write: the commit timestamp, 0 for aborted."""
        self.written: set[tuple[int, int]] = set()
        """(transaction, group) of what was committed."""
        super().__init__(seed, size)
        self.network.delay_max = chance.choice((0.002, 0.01, 0.03))

    # The parts of a node

    def make_group(self, node: TransactionMember, group_id: int) -> DataGroup:
        return WatchedGroup(group_id, node.engine, self)

    def make_oracle(self, node: TransactionMember) -> OracleHost:
        state = node.machines[0]
        return OracleHost(node.replicator, lambda: state.window, node, node)

    def make_leaseholder(self, node: TransactionMember, group_id: int) -> GroupLeader:
        host = bare_host(node.replicator, node, node.newest, node.allocate, node.ask)
        leaseholder = GroupLeader(node.machines[group_id], host)
        leaseholder.state.overdue_seconds = self.overdue_seconds
        return leaseholder

    def make_coordinator(self, node: TransactionMember) -> Coordinator:
        coordinator = self.coordinator_type(node.ask, node.allocate, node.newest, node, node.now)
        coordinator.chunk_keys_max = 1
        return coordinator

    # Run

    def write(self, group_id: int, more_bytes: int = 0) -> None:
        """Fill a full disk: there is no other use for plain entries here."""

    def _plan(self) -> None:
        self.clients.start()
        self.faults.plan(self.safety_seconds - 2)

    def crash(self, node: SimulatedMember, *, power_loss: bool, down_seconds: float = 0.0) -> None:
        down_seconds = down_seconds or self.random.choice((0.01, 0.3, 1.0, 4.0))
        super().crash(node, power_loss=power_loss, down_seconds=down_seconds)
        self.clients.on_crash(node)

    # Watching

    def check_entry(self, value: Any) -> None:
        """Look at what a replica of a data group applies."""
        self.paths[type(value).__name__] += 1

    def check_number(self, node: TransactionMember, timestamp: int) -> None:
        """Invariant 2: timestamps grow, and lie inside the window that is replicated."""
        if timestamp <= self._newest_number:
            raise Violation(f"the oracle gives {timestamp} after {self._newest_number}")
        if timestamp >= node.machines[0].window:
            raise Violation(f"the oracle gives {timestamp} from outside its window")
        self._newest_number = timestamp

    def check_answer(
        self, node: TransactionMember, group_id: int, request: r.Request, answer: r.Answer
    ) -> None:
        """Invariant 7: what is answered is applied. What is prepared keeps its locks (rule 27)."""
        records = node.machines[group_id].records
        if isinstance(request, (r.Commit, r.Decide)) and isinstance(answer, r.Ended):
            known = records.outcome(request.transaction_id)
            if answer.outcome > 0 and known != answer.outcome:
                raise Violation(f"{request.transaction_id} is said to be committed, and is {known}")
        elif isinstance(answer, r.Prepared):
            name = request.transaction_id  # type: ignore[union-attr]  # of a Prepare
            if name not in records.intents and records.outcome(name) is None:
                raise Violation(f"{name} is said to be prepared in group {group_id}, and is not")
            # A leader that was frozen, and is none any more, may not know of the end yet.
            if name in records.intents and (group_id, name) not in self.ended:
                self.prepared_locks[group_id, name] = self._locks.get((group_id, name), {})
                assert isinstance(request, r.Prepare)
                reads = ReadSet.of(request.reads, request.ranges)
                self.prepared_reads[group_id, name] = reads
        elif isinstance(request, TakeLocks) and isinstance(answer, Granted) and answer.lock_lease:
            versions = zip(request.keys, answer.versions, strict=True)
            self._check_grant(group_id, request, [key for key, version in versions if version])
        elif isinstance(request, r.Unlock):
            locks = self._locks.get((group_id, request.transaction_id), {})
            for key in (*request.keys, *dict(request.weakened)):
                locks.pop(key, None)

    def _check_grant(self, group_id: int, request: TakeLocks, keys: list[bytes]) -> None:
        name, mode = request.transaction_id, request.mode
        self._locks.setdefault((group_id, name), {}).update(dict.fromkeys(keys, mode))
        for (locked_in, other), locks in self.prepared_locks.items():
            is_rival = locked_in == group_id and other != name
            if is_rival and any(locks.get(key, 0) & CONFLICTS[mode] for key in keys):
                raise Violation(f"{name} locks what {other} has locked and prepared")

    def note_outcome(
        self, group_id: int, transaction_id: int, timestamp: int, keys: list[bytes]
    ) -> None:
        """Invariant 4: one outcome, one timestamp, in all groups and on all replicas."""
        known = self.outcomes.setdefault(transaction_id, timestamp)
        if known != timestamp:
            raise Violation(
                f"transaction {transaction_id} ends with {timestamp} in group {group_id}, "
                f"and with {known} elsewhere"
            )
        if timestamp and (transaction_id, group_id) not in self.written:
            self.written.add((transaction_id, group_id))
            for (held_in, other), reads in self.prepared_reads.items():
                if held_in == group_id and other != transaction_id and reads.find(keys):
                    raise Violation(f"{transaction_id} writes what {other} has read and prepared")

    def check_holds(self, group_id: int, leaseholder: GroupLeader) -> None:
        """Invariant 3: nobody is about to write what another transaction relies on."""
        everybody = list(leaseholder.pending)
        for holding in everybody:
            if not holding.read_locks:
                continue
            for writer in everybody:
                if writer is not holding and holding.read_locks.find(writer.keys) is not None:
                    raise Violation(
                        f"group {group_id}: {writer.transaction_id} is about to write what "
                        f"{holding.transaction_id} relies on"
                    )

    # The end

    def _make_progress(self) -> None:
        """Let the clients end; nothing may be left undecided."""
        self.clients.finish()
        deadline = self.time.now + PROGRESS_SECONDS
        while self._is_undecided() and self.time.now < deadline:
            self.time.run_until(self.time.now + 0.25, self._check)
        if undecided := self._is_undecided():
            raise Violation(f"still undecided after healing: {undecided}")
        self.clients.check()

    def _is_undecided(self) -> str:
        for group_id in DATA_GROUPS:
            for node in self._members(group_id):
                records = node.machines[group_id].records
                open_decisions = [t for t, d in records.decisions.items() if d.commit_timestamp]
                if found := list(records.intents) or open_decisions:
                    return f"group {group_id}, node {node.node_id}: {found}"
                if found := list(node.machines[group_id].chunks.counts):
                    return f"group {group_id}, node {node.node_id}: pieces of {found}"
                if found := list(records.vshard_fences.standing):
                    return f"group {group_id}, node {node.node_id}: fences of {found}"
        return ""

    def _compare(self) -> None:
        deadline = self.time.now + PROGRESS_SECONDS
        while self.time.now < deadline and not self._is_equal():
            self.time.run_until(self.time.now + 0.05, self._check)
        for group_id in DATA_GROUPS:
            digests = {}
            for node in self._members(group_id):
                node.replicator.commit()
                digests[node.node_id] = replica_digest(node.engine, group_id)
            if any(digest != first for digest in digests.values() for first in digests.values()):
                raise Violation(f"group {group_id}: replicas differ: {digests}")

    def _is_equal(self) -> bool:
        return all(
            len({n.replicator.applied_index(group_id) for n in self._members(group_id)}) == 1
            for group_id in self.groups
        )


class HastyWorld(TransactionWorld):
    """A short run of many SERIALIZABLE transactions, whose groups change leaders amid them.

    What takes a leader change at the worst moment is rare in other runs.
    """

    safety_seconds = 12.0
    name = " WORLD=hasty"
    changes_per_second = 3.0

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.clients.level = Level.SERIALIZABLE
        self.clients.shape = self.random.choice(("list", "list", "rows"))
        self.clients.count, self.clients.pauses_per_second = 10, 10
        self.overdue_seconds = 0.2
        self.network.delay_max = 0.02
        self.network.loss = 0.02

    def _plan(self) -> None:
        self.clients.start()
        moment = 0.0
        while moment < self.safety_seconds:
            moment += self.random.expovariate(self.changes_per_second)
            change = self.random.choice((*[self.change_leader] * 8, self.cut_off, self.freeze))
            self.time.later(moment, lambda change=change: change(self.random.choice(self.groups)))

    def _leader(self, group_id: int) -> SimulatedMember | None:
        return next((node for node in self.nodes.values() if node.leads(group_id)), None)

    def change_leader(self, group_id: int, successor: int = 0) -> None:
        """Have a group's leader hand over at once, and maybe take it back soon after."""
        leader = self._leader(group_id)
        if leader is None or leader.node_id == successor:
            return
        voters = leader.core(group_id).configuration.voters
        target = successor or self.random.choice([n for n in voters if n != leader.node_id])
        with contextlib.suppress(ClusterError):
            leader.replicator.transfer_leadership(group_id, target)
        if not successor and self.random.random() < 0.5:
            seconds = self.random.uniform(0.05, 0.3)
            self.time.later(seconds, lambda: self.change_leader(group_id, leader.node_id))

    def freeze(self, group_id: int) -> None:
        """Let a leader do nothing until another one is elected, and then go on."""
        leader = self._leader(group_id)
        if leader is not None:
            leader.freeze(self.random.uniform(1.0, 3.0))

    def cut_off(self, group_id: int) -> None:
        """Cut a leader off from all others; the clients that it has stay."""
        leader = self._leader(group_id)
        if leader is not None and not self.network.cut:
            here = leader.node_id
            pairs = {p for n in self.nodes if n != here for p in ((here, n), (n, here))}
            self.network.cut |= pairs
            seconds = self.random.uniform(1.0, 2.5)
            self.time.later(seconds, lambda: self.network.cut.difference_update(pairs))

    def check_answer(
        self, node: TransactionMember, group_id: int, request: r.Request, answer: r.Answer
    ) -> None:
        super().check_answer(node, group_id, request, answer)
        if isinstance(answer, r.Prepared) and self.random.random() < 0.05:
            self.change_leader(group_id)

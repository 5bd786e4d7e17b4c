"""One simulated node: the real log, replicator and cores over a simulated disk and network.

What is simulated are the two seams: the log's files (``tests.fault.simulated_disk``) and the engine
(the one in memory, which falls back to its last commit or the one before). A node's clock has an
offset and a drift of its own. It can crash, with or without power loss, be frozen as by SIGSTOP or
a slow fsync, and have a full disk or one that stays slow.
"""

from __future__ import annotations

from collections import deque
from random import Random
from typing import TYPE_CHECKING, Any
from zlib import crc32

import msgspec

from cluster.multiraft.message import decode_beat, encode_beat
from cluster.raft.message import AppendRequest, decode_messages, encode_messages
from nodedb.kv.replication.replicator import Replicator
from nodedb.storage.files.disk_jobs import DiskJobs
from nodedb.storage.wal.log import InlineFlusher, Wal
from tests.fault.simulated_disk import SimulatedDisk
from tests.lib.memory_engine import MemoryEngine
from tests.lib.supervision import StrictSupervisor
from tests.simulation.calls import Calls

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.multiraft.message import Beat
    from cluster.raft.message import Message
    from nodedb.runtime.errors import StorageError
    from nodedb.storage.engine import Engine
    from nodedb.storage.files.log_file import LogFile
    from tests.simulation.virtual_time import Call
    from tests.simulation.world import World

SEGMENT_BYTES = 1 << 16
"""Small, so that the log is recycled, and a full disk is met, many times in a run."""
KEPT_ENTRIES = 40
SLOW_DISKS_FROM = 5000
"""From this seed on, jobs wait for the disk; tests name the schedules of lower ones."""
DISK_SECONDS = 0.005
"""What the disk takes in a job, on average."""
JOB_BYTES = 300
"""Some flushes are so long."""


class Machine:
    """A register of every payload in order, as a chain of checksums: equal prefixes, equal chain."""

    def __init__(
        self, group_id: int, engine: Engine, on_apply: Callable[[int, int, bytes, int], None]
    ):
        self.group_id = group_id
        prefix = f"group{group_id}." if group_id else "metadata."
        self._rows = engine.space(prefix + "rows")
        self._meta = engine.space(f"{prefix}{'meta' if group_id else 'state'}")
        self._on_apply = on_apply
        self.reload()

    def reload(self) -> None:
        saved = self._meta.get(b"chain")
        self.chain, self.count = msgspec.msgpack.decode(saved) if saved else (0, 0)

    @staticmethod
    def decode(payload: bytes) -> bytes:
        return payload

    def apply(self, value: bytes, index: int) -> None:
        self.chain = crc32(value, self.chain)
        self.count += 1
        self._rows.put(value, index.to_bytes(8, "big"))
        self._on_apply(self.group_id, index, value, self.chain)

    def save(self) -> None:
        self._meta.put(b"chain", msgspec.msgpack.encode((self.chain, self.count)))

    def holds(self, value: bytes) -> bool:
        return self._rows.get(value) is not None


class SimulatedFlusher(InlineFlusher):
    """Stands in for ``TimedFlusher``. A slow flush that is no job freezes its node."""

    def __init__(self, node: SimulatedMember) -> None:
        self._node = node
        self._seconds = deque([0.0] * 3, maxlen=3)

    def write_and_sync(self, file: LogFile, data: bytes, offset: int) -> None:
        node = self._node
        seconds, errand_count = node.sync_seconds, node.errand_count
        super().write_and_sync(file, data, offset)
        if seconds and node.errand_count == errand_count:
            node.freeze(seconds)
        self._seconds.append(seconds)

    def last_seconds(self) -> float:
        return self._seconds[-1]

    def last_few(self, count: int) -> list[float]:
        return list(self._seconds)[-count:]


class SimulatedMember:
    """A node of the world; implements ``Outside``, ``Timers`` and ``Errands``."""

    def __init__(self, world: World, node_id: int) -> None:
        self.supervisor = StrictSupervisor()
        self.world = world
        self.node_id = node_id
        self.random = Random(world.random.random())
        self.disk = SimulatedDisk(world.random.randrange(1 << 30))
        self.engine = MemoryEngine()
        self.clock_offset = self.random.uniform(0, 1000)
        self.clock_rate = 1 + self.random.uniform(-0.03, 0.03)
        self.is_running = False
        self.incarnation = 0
        self.frozen_until = 0.0
        self.sync_seconds = 0.0
        """What a sync takes beyond its usual time."""
        self.errand_count = 0
        self.on_unflushed_send: Callable[[], None] | None = None
        """Called once, just after the node has sent an entry that its own disk lacks."""
        self.flusher = SimulatedFlusher(self)
        self._frozen: list[Callable[[], None]] = []
        self.fatal: StorageError | None = None
        world.network.receivers[node_id] = self._on_message

    # Starting and stopping

    def now(self) -> float:
        return self.clock_offset + self.world.time.now * self.clock_rate

    def start(self) -> None:
        assert not self.is_running
        self.is_running = True
        self.incarnation += 1
        self.fatal = None
        self.calls = Calls(self)
        self.wal = self.world.make_wal(self)
        self.engine.jobs = DiskJobs()
        self.engine._fsynced_index = self.wal.durable_index
        self.replicator = self.world.make_replicator(self)
        if self.world.seed >= SLOW_DISKS_FROM or self.world.has_partial_faults:
            self.replicator.flush_seconds = self.flusher.last_seconds
            self.engine.jobs.errands = self.wal.jobs.errands = self
        self.machines = {}
        for group_id in self.world.groups:
            machine = self.machines[group_id] = self.make_machine(group_id)
            self.replicator.start_group(group_id, machine, self.world.initial)
        self.cores = [(g, replica.core) for g, replica in self.replicator.replicas.items()]
        self._tick()

    def make_machine(self, group_id: int) -> Any:
        return Machine(group_id, self.engine, self._on_apply)

    def _on_apply(self, group_id: int, index: int, value: bytes, chain: int) -> None:
        self.world.on_apply(self, group_id, index, value, chain)

    def crash(self, *, power_loss: bool) -> None:
        self.is_running = False
        self.frozen_until = 0.0
        self._frozen.clear()
        if power_loss:
            self.disk.power_loss()
        else:
            self.disk.kill()
        self.engine.crash(keep_last_commit=not power_loss or self.random.random() < 0.5)

    def freeze(self, seconds: float) -> None:
        """Let nothing happen here for a while; what comes meanwhile happens afterwards."""
        self.frozen_until = max(self.frozen_until, self.world.time.now + seconds)
        self.world.time.later(seconds, self._thaw)

    def _thaw(self) -> None:
        if self.world.time.now < self.frozen_until - 1e-9:
            return
        waiting, self._frozen = self._frozen, []
        for callback in waiting:
            callback()

    def on_fatal(self, error: StorageError) -> None:
        self.fatal = error

    def run(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Return the callback for this run of the node only, and only while it is not frozen."""
        incarnation = self.incarnation

        def guarded() -> None:
            if not self.is_running or self.incarnation != incarnation:
                return
            if self.world.time.now < self.frozen_until:
                self._frozen.append(guarded)
                return
            callback()
            if self.fatal is not None:
                self.world.on_fatal(self)

        return guarded

    def _tick(self) -> None:
        self.replicator.tick()
        self.later(self.world.config.tick_ms / 1000, self._tick)

    # Schedule

    def soon(self, callback: Callable[[], None]) -> None:
        self.world.time.later(0.0, self.run(callback))

    def later(self, seconds: float, callback: Callable[[], None]) -> Call:
        return self.world.time.later(seconds, self.run(callback))

    # Errands

    def submit(self, call: Callable[[], None], on_done: Callable[[], None]) -> Callable[[], None]:
        calls = [call]

        def make() -> None:
            if calls:
                calls.pop()()

        self.errand_count += 1
        seconds = self.random.expovariate(1 / DISK_SECONDS) + self.sync_seconds
        self.later(seconds / 2, make)
        self.later(seconds, on_done)
        return make

    # Outside

    def send(self, node_id: int, messages: list[Message]) -> None:
        self.world.network.send(self.node_id, node_id, "raft", encode_messages(messages))
        if self.on_unflushed_send and any(map(self._is_unflushed, messages)):
            self.soon(self.on_unflushed_send)
            self.on_unflushed_send = None

    def _is_unflushed(self, message: Message) -> bool:
        if not isinstance(message, AppendRequest) or not message.entries:
            return False
        return message.entries[-1][0] > self.wal.durable_index(message.group_id)

    def send_beat(self, node_id: int, beat: Beat) -> None:
        self.world.network.send(self.node_id, node_id, "beat", encode_beat(beat))

    def send_snapshot(self, group_id: int, node_id: int) -> None:
        self.world.snapshots.start(self, group_id, node_id)

    def on_cycle(self) -> None:
        self.world.on_cycle(self)

    def _on_message(self, sender: int, kind: str, payload: bytes) -> None:
        if not self.is_running:
            return

        def take() -> None:
            if kind == "raft":
                self.replicator.receive(decode_messages(payload))
            elif kind == "beat":
                self.replicator.receive_beat(decode_beat(payload))
            elif self.calls.takes(kind):
                self.calls.take(sender, kind, payload)
            else:
                self.world.snapshots.receive(self, sender, kind, payload)

        self.run(take)()

    # Asking

    def core(self, group_id: int) -> Any:
        return self.replicator.replicas[group_id].core

    def leads(self, group_id: int) -> bool:
        return self.is_running and self.core(group_id).is_leader


def make_wal(node: SimulatedMember) -> Wal:
    """Open a node's log as the product does."""
    return Wal(
        node.disk,
        segment_bytes=SEGMENT_BYTES,
        compact_limit=node.engine.recyclable_applied,
        flusher=node.flusher,
    )


def make_replicator(node: SimulatedMember) -> Replicator:
    """Make a node's replicator as the product does."""
    replicator = Replicator(
        node.wal,
        node.engine,
        node,
        node.on_fatal,
        node_id=node.node_id,
        config=node.world.config,
        now=node.now,
        seed=node.random.randrange(1 << 30),
        outside=node,
    )
    replicator.flush_policy.job_bytes = JOB_BYTES
    replicator.retention.kept_entries = KEPT_ENTRIES
    replicator.retention.busy_bytes = 0  # As under load: runs are short.
    return replicator

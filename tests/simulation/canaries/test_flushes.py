"""Canaries of what may happen during a flush of the log."""

import pytest

from cluster.multiraft.core import MultiRaft
from cluster.multiraft.cycle_output import CycleOutput
from cluster.raft import amnesia
from cluster.raft.core import RaftCore
from cluster.raft.message import AppendRequest, Configuration, TimeoutNow, VoteRequest
from nodedb.kv.replication import replicator
from nodedb.kv.replication.applier import Applier
from nodedb.kv.replication.replica import ReplicaLog
from nodedb.kv.replication.replicator import Replicator
from nodedb.runtime.waiter import Waiter
from tests.fault.simulated_disk import SimulatedDisk
from tests.lib.errands import HeldErrands
from tests.lib.memory_engine import MemoryEngine
from tests.simulation.canaries.raft_scene import GROUP, RaftScene
from tests.simulation.canaries.table import Canary, each_of, nothing, require
from tests.simulation.faults import QUOTA_BYTES
from tests.simulation.node import SEGMENT_BYTES

ROUND_TRIP_SECONDS = 0.02
"""More than the network takes."""
SLOW_SECONDS = 0.9


class FlushScene(RaftScene):
    """It begins at rest: all logs are equal, and no engine is about to commit."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.commit()
        self.pass_time(2.5)

    def slow_down(self, node_id: int, errands) -> None:
        """Make all of a node's flushes jobs. It knows that its disk is slow, and is patient."""
        node = self.nodes[node_id]
        node.wal.jobs.errands = errands
        node.replicator.flush_seconds = lambda: SLOW_SECONDS

    def hold_flushes(self, node_id: int) -> HeldErrands:
        self.slow_down(node_id, errands := HeldErrands())
        return errands

    def write_to(self, follower: int) -> None:
        """Propose an entry, and give a follower the time to get it and to answer."""
        index = self.core(1).log.last_index() + 1
        self.write(GROUP)
        self.until(lambda: self.core(follower).log.last_index() >= index)
        self.pass_time(ROUND_TRIP_SECONDS)


class LoneMetadataScene(FlushScene):
    """Node 1 is the only voter of group 0."""

    def make_replicator(self, node) -> Replicator:
        made = super().make_replicator(node)
        start = made.start_group
        made.start_group = lambda group_id, machine, initial: start(
            group_id, machine, initial if group_id else Configuration((1,))
        )
        return made


def the_power_fails_amid_the_flush_of(scene, victim: int, other: int):
    """Only ``other`` has the entry afterwards, and node 3 is elected without it."""
    scene.cut([1], [3])
    scene.hold_flushes(victim)
    scene.write_to(2)
    scene.lose_power(victim)
    scene.network.cut.clear()
    scene.cut([other], [victim, 3])
    scene.elect(3)
    scene.heal_and_compare()


def the_leader_loses_power_after_sending(scene):
    the_power_fails_amid_the_flush_of(scene, 1, 2)


def a_follower_loses_power_amid_its_flush(scene):
    the_power_fails_amid_the_flush_of(scene, 2, 1)


def a_voter_loses_power_amid_its_vote(scene):
    """Nodes 2 and 3 campaign in one term, and only node 1 hears them."""
    term, late = scene.core(1).term, []

    def is_late(message):
        if message.sender == 3 and isinstance(message, VoteRequest) and message.recipient == 1:
            late.append(message)
        return message in late

    scene.drops += [is_late, lambda m: m.sender == 2 and not isinstance(m, VoteRequest)]
    scene.cut([2], [3])
    scene.hold_flushes(1)
    for candidate in (2, 3):
        scene.nodes[candidate].replicator.receive([TimeoutNow(GROUP, 1, candidate, term)])
    scene.until(lambda: scene.core(1).voted_for == 2 and late)
    scene.pass_time(ROUND_TRIP_SECONDS)
    scene.lose_power(1, 0.001)
    scene.until(lambda: scene.nodes[1].is_running)
    scene.nodes[1].replicator.receive(late)
    scene.pass_time(0.1)
    scene.heal_and_compare()


def the_leader_has_no_space_for_an_entry(scene):
    leader = scene.nodes[1]
    scene.slow_down(1, leader)
    leader.disk.quota = 0
    scene.write(GROUP, SEGMENT_BYTES)
    scene.until(lambda: scene.answers["full"])
    scene.pass_time(ROUND_TRIP_SECONDS)
    leader.disk.quota = QUOTA_BYTES
    scene.commit(2)
    scene.heal_and_compare()


def the_power_fails_amid_a_bundle(scene):
    scene.hold_flushes(1)
    values = {group_id: b"bundled %d" % group_id for group_id in scene.groups}
    scene.nodes[1].replicator.propose_together([(g, value, value) for g, value in values.items()])
    scene.pass_time(ROUND_TRIP_SECONDS)
    scene.lose_power(1)
    scene.heal_and_compare()
    held = {scene.nodes[1].machines[g].holds(value) for g, value in values.items()}
    require(len(held) == 1, "half of a bundle is applied")


def a_peer_keeps_the_mark_of_a_lost_send(scene):
    leader, marks = scene.nodes[1], []
    scene.drops.append(lambda m: m.sender == 1 and marks.append(leader.replicator.log_sequence))
    scene.hold_flushes(1)
    scene.write_to(2)
    scene.lose_power(1)
    scene.drops.clear()
    scene.until(lambda: leader.is_running)
    assert scene.core(1).log.last_index() < scene.core(2).log.last_index()
    require(leader.wal.sequence >= max(marks), "the store seems to have gone back in time")


def the_leader_falls_silent_after_its_flush(scene):
    """Only node 2 has the entry too, and no peer hears that the leader's flush is over."""
    leader, marks, is_silent = scene.nodes[1], [], True

    def is_lost(message):
        if message.sender == 1 and not is_silent:
            marks.append(leader.replicator.log_sequence)
        return message.sender == 1 and is_silent

    scene.cut([1], [3])
    errands = scene.hold_flushes(1)
    scene.write_to(2)
    scene.drops.append(is_lost)
    acknowledged_count = scene.answers["acknowledged"]
    leader.wal.jobs.errands = None
    errands.answer()
    scene.pass_time(ROUND_TRIP_SECONDS)
    require(scene.answers["acknowledged"] == acknowledged_count, "no peer would miss the flush")
    is_silent = False
    scene.until(lambda: scene.answers["acknowledged"] > acknowledged_count)
    assert max(marks) == leader.wal.sequence
    scene.heal_and_compare()


def a_voter_forgets_what_the_leader_still_flushes(scene):
    """Node 2 acknowledges an entry and loses its store. The leader's flush then commits it."""
    scene.drops.append(lambda m: isinstance(m, AppendRequest) and m.recipient == 3)
    errands = scene.hold_flushes(1)
    scene.write_to(2)
    forgetful = scene.nodes[2]
    scene.crash(forgetful, power_loss=False, down_seconds=scene.config.silence_seconds)
    forgetful.disk, forgetful.engine = SimulatedDisk(scene.seed), MemoryEngine()
    scene.cut([1], [2])
    scene.until(lambda: forgetful.is_running)
    scene.core(2).is_abstaining = True
    asked = {node_id: scene.nodes[node_id].replicator.standings() for node_id in (1, 3)}
    acknowledged_count = scene.answers["acknowledged"]
    scene.nodes[1].wal.jobs.errands = None
    errands.answer()
    scene.pass_time(ROUND_TRIP_SECONDS)
    assert scene.answers["acknowledged"] == acknowledged_count + 1
    scene.cut([1], [3])
    answers = {node_id: waiter.value[GROUP] for node_id, waiter in asked.items()}
    scene.core(2).end_abstention(amnesia.bound_from(2, answers))
    scene.candidates = {3}
    scene.pass_time(5)
    scene.heal_and_compare()


def all_disks_are_slow(scene):
    scene.candidates, term = set(scene.nodes), scene.core(1).term
    for node_id, node in scene.nodes.items():
        node.sync_seconds = SLOW_SECONDS
        scene.slow_down(node_id, node)
    for _ in range(80):
        scene.write(GROUP)
        scene.pass_time(0.1)
        is_leading = scene.core(1).may_serve(scene.nodes[1].now()) and scene.core(1).term == term
        require(is_leading, "the leader has lost its lease")
    assert scene.answers["acknowledged"] > 40


class StoppedDisk:
    """``Errands`` that never end. A node that waits for one is frozen."""

    def __init__(self, node) -> None:
        self._node = node

    def submit(self, _call, _on_done):
        def wait() -> None:
            self._node.freeze(60)
            raise _Frozen

        return wait


class _Frozen(BaseException):
    """Leaves a call that would never return."""


def the_disk_of_the_leader_stops(scene):
    scene.candidates = set(scene.nodes)
    scene.slow_down(1, StoppedDisk(scene.nodes[1]))
    scene.write(GROUP)
    try:
        scene.pass_time(10)
    except _Frozen:
        scene.pass_time(10)
    require(scene.newest_leader(GROUP).node_id != 1, "a stopped disk keeps the lead")


# Mistakes


class AcknowledgesAmidFlush(RaftCore):
    def _acknowledgeable_index(self) -> int:
        return min(self._matched_index, self.log.sendable_index())


def _append_and_send(self, proposals, append=Replicator._append):
    refused = append(self, proposals)
    self._finish_cycle()
    return refused


def _standings_at_once(self):
    waiter = Waiter()
    waiter.set_result({key: each.core.standing() for key, each in self.replicas.items()})
    return waiter


def _sequence_under_way(self) -> int:
    return self._wal.sequence + self._wal.jobs.is_waiting


LOST = "leader completeness|lacks .* acknowledged"
CANARIES = {
    "62 a leader counts the flush under way": Canary(
        the_leader_loses_power_after_sending,
        LOST,
        (ReplicaLog, "durable_index", ReplicaLog.sendable_index),
    ),
    "62 a follower acknowledges the flush under way": Canary(
        a_follower_loses_power_amid_its_flush,
        LOST,
        (Replicator, "core_type", AcknowledgesAmidFlush),
    ),
    "62 a vote leaves amid its flush": Canary(
        a_voter_loses_power_amid_its_vote,
        "election safety",
        (ReplicaLog, "is_vote_durable", lambda _: True),
    ),
    "180 a leader sends before it has the space": Canary(
        the_leader_has_no_space_for_an_entry,
        "surely not applied|another prefix",
        (ReplicaLog, "sendable_index", ReplicaLog.last_index),
        (Replicator, "_append", _append_and_send),
    ),
    "181 a bundle is sent amid its flush": Canary(
        the_power_fails_amid_a_bundle,
        "half of a bundle",
        (replicator, "_spans_groups", lambda _: False),
        scene=LoneMetadataScene,
    ),
    "182 a mark names the flush under way": Canary(
        a_peer_keeps_the_mark_of_a_lost_send,
        "gone back in time",
        (Replicator, "log_sequence", property(_sequence_under_way)),
    ),
    "182 a flush counts without witnesses": Canary(
        the_leader_falls_silent_after_its_flush,
        "no peer would miss",
        (RaftCore, "_count_witnesses", nothing),
    ),
    "182 a standing leaves out what was sent": Canary(
        a_voter_forgets_what_the_leader_still_flushes,
        LOST,
        (Replicator, "standings", _standings_at_once),
    ),
    "183 heartbeats wait for the flush": Canary(
        all_disks_are_slow,
        "lost its lease",
        (MultiRaft, "amid_flush", lambda *_: CycleOutput({}, [], [], [])),
    ),
    "183 heartbeats outlast the disk": Canary(
        the_disk_of_the_leader_stops, "keeps the lead", (Applier, "watch_jobs", nothing)
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(FlushScene)

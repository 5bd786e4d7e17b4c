"""Canaries of Raft and its log. The checks are those of ``tests.simulation.world``."""

from contextlib import suppress

import msgspec
import pytest

from cluster.errors import ConfChangeInFlight
from cluster.raft import amnesia
from cluster.raft.configuration import quorum_size
from cluster.raft.core import RaftCore
from cluster.raft.message import NO_ENTRY, ConfChange, TimeoutNow, VoteRequest
from nodedb.kv.replication.replicator import Replicator
from nodedb.kv.replication.withdrawal import Withdrawal
from nodedb.storage.wal.log import Wal
from tests.fault.simulated_disk import SimulatedDisk
from tests.lib.memory_engine import MemoryEngine
from tests.simulation import node
from tests.simulation.canaries.raft_scene import GROUP, RaftScene
from tests.simulation.canaries.table import Canary, each_of, nothing
from tests.simulation.damage import DamagedWorld
from tests.simulation.world import TIGHT


class LearnerScene(RaftScene):
    learners = (4,)


class TightScene(RaftScene):
    raft_config = TIGHT


class DamagedScene(RaftScene, DamagedWorld):
    pass


def the_power_fails_everywhere(scene):
    scene.commit(20, 500)
    for node_id in scene.nodes:
        scene.lose_power(node_id)
    scene.heal_and_compare()


def a_voter_restarts_between_two_candidates(scene):
    """Nodes 2 and 3 campaign in one term, and only node 1 hears them."""
    scene.commit()
    scene.pass_time(0.2)
    term, late = scene.core(1).term, []

    def is_late(message):
        if message.sender == 3 and isinstance(message, VoteRequest) and message.recipient == 1:
            late.append(message)
        return message in late

    scene.drops += [is_late, lambda m: m.sender == 2 and not isinstance(m, VoteRequest)]
    scene.cut([2], [3])
    for candidate in (2, 3):
        scene.nodes[candidate].replicator.receive([TimeoutNow(GROUP, 1, candidate, term)])
    scene.until(lambda: scene.core(2).is_leader and late)
    scene.restart(1)
    scene.nodes[1].replicator.receive(late)
    scene.pass_time(0.1)
    scene.heal_and_compare()


def a_voter_restarts_under_a_lease(scene):
    """The lease of node 1 rests on node 2 alone, and node 3 is campaigning."""
    scene.cut([1], [3])
    scene.pass_time(2)
    scene.cut([1], [2])
    scene.restart(2)
    scene.candidates = {3}
    scene.core(3)._election_deadline = 0.0
    scene.pass_time(0.2)
    scene.check_lease(1)
    scene.heal_and_compare()


def the_leader_is_alone_with_a_learner(scene):
    scene.commit()
    scene.cut([1, 4], [2, 3])
    scene.write(GROUP)
    scene.pass_time(0.1)
    scene.crash(scene.nodes[1], power_loss=False, down_seconds=60)
    scene.elect(2 if scene.core(2).log.last_index() >= scene.core(3).log.last_index() else 3)
    scene.heal_and_compare()


def a_follower_with_a_stale_tail_is_probed(scene):
    scene.commit(4, 500)
    scene.pass_time(0.2)
    scene.cut([1], [2, 3])
    for _ in range(5):
        scene.write(GROUP)
    scene.elect(2)
    scene.commit(6)
    scene.transfer(2, 3)
    scene.elect(3)
    scene.heal_and_compare()


def two_voters_are_removed_at_once(scene):
    """Nodes 2 and 3 get the entries, but do not hear that they are committed."""
    scene.pass_time(0.2)
    leader, before = scene.nodes[1].replicator, scene.core(1).commit_index
    scene.drops.append(lambda m: m.sender == 1 and scene.core(1).commit_index > before)
    leader.propose_conf_change(GROUP, ConfChange("remove", 2))
    with suppress(ConfChangeInFlight):
        leader.propose_conf_change(GROUP, ConfChange("remove", 3))
    scene.until(lambda: scene.core(1).commit_index > before)
    scene.cut([1], [2, 3])
    scene.write(GROUP)
    scene.candidates = {2, 3}
    scene.pass_time(4)
    scene.heal_and_compare()


def the_leader_hears_nothing_after_timeout_now(scene):
    def cut_behind(message):
        if isinstance(message, TimeoutNow):
            scene.network.cut |= {(2, 1), (3, 1)}

    scene.commit()
    scene.drops.append(cut_behind)
    scene.transfer(1, 2)
    scene.until(lambda: scene.core(2).is_leader)
    scene.check_lease(1)
    scene.heal_and_compare()


def a_proposal_is_overwritten(scene):
    scene.pass_time(0.2)
    scene.cut([1], [2, 3])
    scene.write(GROUP)
    scene.write(GROUP)
    scene.pass_time(0.1)
    scene.elect(2)
    scene.commit()
    scene.heal_and_compare()


def a_replica_finds_damage(scene):
    scene.commit(10)
    scene.pass_time(0.2)
    scene.nodes[2].machines[GROUP].lose_rows()
    scene.nodes[2].replicator.withdraw(GROUP, Withdrawal("damaged read"))
    scene.heal_and_compare()


def a_voter_loses_its_store(scene):
    """Only nodes 1 and 2 have an entry. Node 2 forgets it, and hears first from node 3."""
    scene.pass_time(0.2)
    scene.cut([1], [3])
    scene.commit()
    scene.cut([1], [2])
    forgetful = scene.nodes[2]
    forgetful.disk, forgetful.engine = SimulatedDisk(scene.seed), MemoryEngine()
    scene.restart(2)
    scene.core(2).is_abstaining = True
    scene.pass_time(scene.config.silence_seconds)
    answers = ({n: scene.core(n).standing() for n in asked} for asked in ([3], [3, 1]))
    scene.core(2).end_abstention(
        next(filter(None, (amnesia.bound_from(2, each) for each in answers)))
    )
    scene.candidates = {3}
    scene.pass_time(4)
    scene.heal_and_compare()


# Mistakes


def _nothing_forgotten(_node_id, _answers):
    return amnesia.NOTHING_FORGOTTEN


def _without_floor(node_id, answers, bound_from=amnesia.bound_from):
    bound = bound_from(node_id, answers)
    return bound and bound._replace(floor=NO_ENTRY)


def _from_one_answer(_node_id, answers):
    return next(amnesia.Bound(each.term, each.last) for each in answers.values())


def _write_without_sync(_flusher, file, data, offset):
    file.pwrite(data, offset)


class ForgetfulWal(Wal):
    """Opens with the terms it had, and no votes (mistake R1)."""

    def __init__(self, *positional, **keywords) -> None:
        super().__init__(*positional, **keywords)
        for group in self._groups.values():
            if group.hard_state is not None:
                term, _, commit = group.hard_state
                group.hard_state = (term, 0, commit)


class VotesAfterStart(RaftCore):
    """Keeps no silence after a restart."""

    def __init__(self, **keywords) -> None:
        super().__init__(**keywords)
        self._silent_until = self._now


class LearnersCount(RaftCore):
    """Counts learners' acknowledgements and votes towards the voters' majority."""

    def _quorum_members(self) -> tuple[int, ...]:
        configuration = self.configuration
        return tuple(sorted((*configuration.voters, *configuration.learners)))

    def _take_configuration(self) -> None:
        super()._take_configuration()
        self._quorum = quorum_size(len(self.configuration.voters))


class OwnLastIndex(RaftCore):
    """Acknowledges its own last index instead of what has matched (R2).

    As a leader it goes back to the start after a refusal, which is slow and safe. Ours goes to the
    very place where the logs part, so the first append that matches cuts off a stale tail, and the
    mistake would hardly ever show.
    """

    def _matched_by(self, request) -> int:
        return self.log.last_index()

    def _on_refused(self, response, progress, now) -> None:
        start = self.log.first_index() - 1
        super()._on_refused(msgspec.structs.replace(response, hint_index=start), progress, now)


class TwoChangesAtOnce(RaftCore):
    """Begins a membership change while another is in flight, in force from commit (R7)."""

    def _check_conf_change_may_start(self) -> None:
        pass

    def propose_conf_change(self, change):
        """Build on the change before, committed or not."""
        self.configuration = self._history.in_force
        try:
            return super().propose_conf_change(change)
        finally:
            self._take_configuration()

    def _configuration_in_force(self):
        history = self._history
        committed = [found for index, found in history.changes if index <= self.commit_index]
        return committed[-1] if committed else history.applied

    def on_flushed(self, now: float) -> None:
        if self._configuration_in_force() != self.configuration:
            if self.is_leader:
                self._on_configuration_changed()
            else:
                self._take_configuration()
        super().on_flushed(now)


class LeaseAfterTransfer(RaftCore):
    """Keeps its lease after it has sent TimeoutNow (PROTOCOL rule 35)."""

    def give_lease_up(self) -> None:
        pass


def _append_without_terms(replicator, proposals, append=Replicator._append):
    """Take whatever is applied at an index for what was proposed there (R9)."""
    refused = append(replicator, proposals)
    for replica in replicator.replicas.values():
        for position, entry in enumerate(replica.proposed):
            replica.proposed[position] = msgspec.structs.replace(entry, term=_AnyTerm(entry.term))
    return refused


class _AnyTerm(int):
    """Equal to every term."""

    def __eq__(self, other: object) -> bool:
        return True

    __hash__ = int.__hash__


def _core(wrong):
    return Replicator, "core_type", wrong


LACKS, TWO_SERVE = "lacks .* acknowledged", "may serve in term .* while"
CANARIES = {
    "21 skip the fsync": Canary(
        the_power_fails_everywhere,
        f"{LACKS}|leader completeness|election safety|log is corrupted",
        (node.SimulatedFlusher, "write_and_sync", _write_without_sync),
    ),
    "forget the vote": Canary(
        a_voter_restarts_between_two_candidates, "election safety", (node, "Wal", ForgetfulWal)
    ),
    "count a learner": Canary(
        the_leader_is_alone_with_a_learner,
        "leader completeness",
        _core(LearnersCount),
        scene=LearnerScene,
    ),
    "acknowledge one's own last index": Canary(
        a_follower_with_a_stale_tail_is_probed,
        "committed .* elsewhere|another prefix",
        _core(OwnLastIndex),
        scene=TightScene,
    ),
    "two membership changes at once": Canary(
        two_voters_are_removed_at_once, "leader completeness", _core(TwoChangesAtOnce)
    ),
    "23 a waiter without a term": Canary(
        a_proposal_is_overwritten,
        f"{LACKS}|another prefix",
        (Replicator, "_append", _append_without_terms),
    ),
    "35 a lease after TimeoutNow": Canary(
        the_leader_hears_nothing_after_timeout_now, TWO_SERVE, _core(LeaseAfterTransfer)
    ),
    "36 votes right after a start": Canary(
        a_voter_restarts_under_a_lease, TWO_SERVE, _core(VotesAfterStart)
    ),
    **{
        f"126 {name}": Canary(
            a_voter_loses_its_store, "leader completeness", (amnesia, "bound_from", wrong)
        )
        for name, wrong in (
            ("votes as if nothing were forgotten", _nothing_forgotten),
            ("votes for a log behind the forgotten one", _without_floor),
            ("relies on one peer's answer", _from_one_answer),
        )
    },
    "130 a damaged replica stays": Canary(
        a_replica_finds_damage, LACKS, (Replicator, "withdraw", nothing), scene=DamagedScene
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(RaftScene)

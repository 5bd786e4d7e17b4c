"""The walk of ``raft_walk``, with stores that are copied and later put back.

A replica on an old copy abstains, and asks those that it can reach for their standings. That a peer
notices the copy is taken for granted here; ``tests/unit/cluster/membership/test_marks.py`` has it.
"""

from __future__ import annotations

import contextlib
import copy
from typing import TYPE_CHECKING, Final

from raft_walk import Walk

from cluster.errors import ClusterError
from cluster.raft.amnesia import Bound, Standing, bound_from
from cluster.raft.message import NO_ENTRY

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from raft_cluster import CheckedStore

    from cluster.raft.message import Configuration, Entry

    FindBound = Callable[[int, Mapping[int, Standing]], Bound | None]


def _nothing_forgotten(node_id: int, answers: Mapping[int, Standing]) -> Bound | None:
    return Bound(0, NO_ENTRY)


def _without_floor(node_id: int, answers: Mapping[int, Standing]) -> Bound | None:
    bound = bound_from(node_id, answers)
    return bound and bound._replace(floor=NO_ENTRY)


def _one_answer(node_id: int, answers: Mapping[int, Standing]) -> Bound | None:
    return next((Bound(each.term, each.last) for each in answers.values() if each.voters), None)


BOUND_CANARIES: Final[dict[str, FindBound]] = {
    "vote as if nothing were forgotten": _nothing_forgotten,
    "vote for a log behind the forgotten one": _without_floor,
    "rely on one peer's answer": _one_answer,
}


class OldStoresWalk(Walk):
    """At most one store at a time lacks what it had, so the group never needs an operator."""

    def __init__(self, seed: int, *, voters: int = 3, find_bound: FindBound = bound_from) -> None:
        super().__init__(seed, voters=voters, learners=0)
        self.find_bound = find_bound
        self.put_back_count = 0
        self._copies: dict[int, tuple[CheckedStore, tuple[int, tuple[Entry, ...], Configuration]]]
        self._copies = {}
        self._may_ask_at: dict[int, float] = {}
        for node_id in self.cluster.nodes:
            self._copy(node_id)
        self.weights |= {self.copy_store: 1, self.put_back: 4, self.ask: 10, self.go_on: 6}

    def copy_store(self) -> None:
        self._copy(self.any_node())

    def _copy(self, node_id: int) -> None:
        node = self.cluster.nodes[node_id]
        self._copies[node_id] = self._durable_part(node.store), node.engine

    def _durable_part(self, store: CheckedStore) -> CheckedStore:
        history = self.cluster.history
        made = copy.deepcopy(store, {id(history): history})
        made.crash()
        return made

    def put_back(self) -> None:
        cluster = self.cluster
        if not all(node.core.standing().is_whole for node in cluster.nodes.values()):
            return
        node = cluster.nodes[self.any_node()]
        store, node.engine = self._copies[node.node_id]
        node.store, node.bound = self._durable_part(store), None
        # It may vote again in a term whose election has failed. Two leaders are still a violation.
        votes = cluster.history.votes
        cluster.history.votes = {key: vote for key, vote in votes.items() if key[1] != node.node_id}
        self._may_ask_at[node.node_id] = cluster.now + cluster.config.election_timeout_seconds_max
        self.put_back_count += 1
        cluster.restart(node.node_id)

    def ask(self) -> None:
        cluster = self.cluster
        for node_id, node in cluster.nodes.items():
            if node.bound is not None or cluster.now < self._may_ask_at[node_id]:
                continue
            reached = [
                peer
                for peer in cluster.nodes
                if peer != node_id and not {(peer, node_id), (node_id, peer)} & cluster.cut
            ]
            node.bound = self.find_bound(node_id, {p: cluster.core(p).standing() for p in reached})
            if node.bound is not None:
                node.core.end_abstention(node.bound)
            for peer in reached:
                cluster.core(peer).wake(cluster.now)
                cluster.turn(peer)

    def go_on(self) -> None:
        """Let the group work for a while, so that there is something to lose."""
        self.propose()
        self.cluster.run(self.random.choice((100, 700)))

    def change(self) -> None:
        """Change the members, but never to a single voter, whose store nobody could replace."""
        leader = self.cluster.leader
        if leader is not None and len(leader.configuration.voters) > 3:
            super().change()
        elif leader is not None:
            with contextlib.suppress(ClusterError):
                self.cluster.change(leader.node_id, "add_voter", self.any_node())

    def heal_and_check(self) -> None:
        cluster = self.cluster
        self.heal()
        for node in cluster.nodes.values():
            node.is_stalled = False
        cluster.run(round(1000 * cluster.config.election_timeout_seconds_max) + 100)
        self.ask()
        abstaining = [node_id for node_id, node in cluster.nodes.items() if node.bound is None]
        assert not abstaining, f"{abstaining} found no bound (seed {self.seed})"
        super().heal_and_check()

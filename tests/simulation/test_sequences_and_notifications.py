"""Every process draws from one sequence and notifies, while leaders crash, pause and are cut off.

The world stands in for the global lock: the next sender goes when the last has returned, or its
epoch has ended.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from cluster import features
from cluster.transport.config import WIRE_VERSION
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.server.member.transactions.sequence_calls import SequenceCalls
from nodedb.server.older_clusters.notify_calls import NotifyCalls
from nodedb.txn.sequences.sequences import Sequences
from sql.catalog.descriptor import Sequence
from sql.errors import SqlError
from tests.lib.raft_checks import Violation
from tests.simulation.calls import raise_bugs
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    nothing,
    require,
)
from tests.simulation.distributed import DistributedMember
from tests.simulation.scene import wait_for

SEEDS = range(1, 5)
COUNTER = Sequence(
    id=200,
    name="s",
    schema_id=2200,
    type_oid=20,
    start=1,
    increment=1,
    min_value=1,
    max_value=1 << 60,
)


class SharingMember(DistributedMember):
    """Stands for the sessions of a process, and for its hub."""

    world: SharingWorld
    backlog = (0, 0)

    def start(self) -> None:
        super().start()
        self.sequences = Sequences(self.manager)
        self.leadership.on_begin.append(self.sequences.forget_all)
        metadata = SimpleNamespace(catalog={COUNTER.id: COUNTER})
        SequenceCalls(
            self.sequences, metadata, self.leadership, self.liveness, self.groups.calls.requests
        ).attach()
        self.announcer = NotifyCalls(
            self, self.liveness, lambda: self.leadership.leader_term, self, self._lose
        )
        self.announcer.attach()
        for work in (self._draw, self._notify):
            self.repeat("client", 0.1, partial(self._begin, work))

    def _begin(self, work: Any) -> None:
        if (
            self.world.is_busy
            and self.manager.coordination.is_distributed
            and self.liveness.may_serve
        ):
            Runner(work(), raise_bugs).step()

    async def _draw(self) -> None:
        drawn = self.world.drawn
        before = max(drawn, default=0)
        with contextlib.suppress(SqlError):
            value, _ = await self.sequences.at_leader.draw(COUNTER, 1, Interrupts())
            if value <= before or value in drawn:
                self.world.wrong.append(f"{value} is drawn twice, or after {before}")
            drawn.add(value)

    async def _notify(self) -> None:
        world, epoch = self.world, self.liveness.epoch
        if world.holder and world.holder not in world.ended_at:
            self.liveness.suspect(world.holder)
            return
        world.holder, world.commit_count = epoch, world.commit_count + 1
        number = world.commit_count
        news = self.announcer.news_of(1, number, [("channel", str(n)) for n in range(150)])
        try:
            await news.foretell()
        except SqlError:
            await news.call_off(may_have_committed=False)
        else:
            await self.manager.pause(world.commit_seconds)
            await self._commit(news, epoch, number)
        if self.liveness.epoch == epoch == world.holder:
            world.holder = 0

    async def _commit(self, news: Any, epoch: int, number: int) -> None:
        world = self.world
        if epoch in world.ended_at:
            return
        listening = world.listening()
        world.owed |= {(each, number) for each in listening}
        await self.manager.pause(world.commit_seconds)
        if number % 7 == 0:
            await news.call_off(may_have_committed=True)
            return
        await news.tell()
        if epoch not in world.ended_at:
            for each in listening & world.listening():
                if number not in world.heard[each]:
                    world.wrong.append(f"{number} is not heard")

    def _lose(self, _database_id: int, _channels: object) -> None:
        self.world.owed.discard((self.liveness.epoch, self.announcer._heard_last.process_id))

    def deliver(self, _database_id: int, number: int, notifications: list[Any]) -> None:
        if ("channel", "149") not in notifications:
            return
        self.world.owed.discard((self.liveness.epoch, number))
        heard = self.world.heard[self.liveness.epoch]
        if self.liveness.epoch and heard and number <= heard[-1]:
            self.world.wrong.append(f"{number} is heard after {heard[-1]}")
        heard.append(number)


class SharingWorld(Calm):
    member_type = SharingMember
    first_version = features.DISTRIBUTED.version
    """From version 12 on, notifications go through the metadata log instead."""
    is_busy = False
    commit_seconds = 0.05

    def __init__(self, seed: int) -> None:
        print(f"seed {seed}")
        self.owed: set[tuple[int, int]] = set()
        """(epoch, commit) of listeners that have neither heard nor lost their connections."""
        super().__init__(seed)
        self.drawn: set[int] = set()
        self.heard: dict[int, list[int]] = defaultdict(list)
        self.holder = self.commit_count = 0
        self.wrong: list[str] = []

    def listening(self) -> set[int]:
        epochs = {node.manager.epoch for node in self.nodes.values() if node.is_running}
        return epochs - {0, *self.ended_at}

    def strike(self) -> None:
        self.is_busy = True
        members = [self.nodes[node_id] for node_id in self.initial_voters]
        for _ in range(6):
            self.network.loss, self.network.duplication, self.network.delay_max = 0.02, 0.05, 0.02
            self.pass_time(self.random.uniform(2, 4))
            node = self.random.choice(members + 3 * [n for n in members if n.manager.leader_term])
            seconds = self.random.uniform(1, 6)
            crash = partial(node.crash, power_loss=True)
            self.random.choice(
                (crash, partial(node.freeze, seconds), partial(self.isolate, node))
            )()
            self.pass_time(seconds)
            self.network.cut.clear()
            if not node.is_running:
                node.start()
            if self.wrong:
                raise Violation(self.wrong[0])
        self.check_owed()

    def check_owed(self) -> None:
        self.is_busy = False
        self.pass_time(12)
        if owed := [each for each in self.owed if each[0] in self.listening()]:
            raise Violation(f"lost in silence: {owed}")


class NewSharingWorld(SharingWorld):
    first_version = WIRE_VERSION


def the_metadata_leader_goes_and_returns(world: SharingWorld) -> None:
    for successor in (world.other, world.leader, None):
        before = len(world.drawn)
        world.do(world.third._draw())
        require(not world.wrong, str(world.wrong))
        assert len(world.drawn) > before
        for group_id in (0, 1) if successor else ():
            leader = world.newest_leader(group_id)
            leader.replicator.transfer_leadership(group_id, successor.node_id)
        wait_for(world, lambda node=successor: node is None or node.leadership.may_serve)
        world.pass_time(0.5)


def an_announcement_comes_again_after_the_next(world: SharingWorld) -> None:
    announcer, taken = world.third.announcer, []
    take = announcer._take
    announcer._take = lambda *numbered: (taken.append(numbered), take(*numbered))
    for _ in range(2):
        world.do(world.other._notify())
    assert world.heard[world.third.liveness.epoch] == [1, 2]
    for numbered in taken:
        take(*numbered)
    require(not world.wrong, str(world.wrong))


def an_epoch_begins_amid_a_commit_whose_sender_dies(world: SharingWorld) -> None:
    world.commit_seconds = 4
    world.third.crash(power_loss=False)
    world.do(world.leader.liveness.all_applied(0))
    Runner(world.other._notify(), raise_bugs).step()
    world.pass_time(0.5)
    world.third.start()
    world.pass_time(4)
    assert (world.third.manager.epoch, 1) in world.owed
    world.other.crash(power_loss=False)
    world.other.start()
    world.check_owed()


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", SEEDS)
def test_values_grow_and_notifications_come_once_and_in_order(seed: int) -> None:
    world = SharingWorld(seed)
    world.strike()
    assert len(world.drawn) > 100
    assert world.commit_count > 10


CANARIES = {
    "a reservation outlives the leader term": Canary(
        the_metadata_leader_goes_and_returns,
        "is drawn twice",
        (Sequences, "forget_all", nothing),
        scene=NewSharingWorld,
    ),
    "86 every announcement is new": Canary(
        an_announcement_comes_again_after_the_next,
        "is heard after",
        (NotifyCalls, "_is_new", lambda *_: True),
    ),
    "86 listeners are not told of a loss": Canary(
        an_epoch_begins_amid_a_commit_whose_sender_dies,
        "lost in silence",
        (NotifyCalls, "_lose_rest", nothing),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(SharingWorld)

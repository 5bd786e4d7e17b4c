"""Every process draws from one sequence and notifies, while leaders crash, pause and are cut off."""

from __future__ import annotations

import contextlib
from collections import defaultdict
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.kv.metadata.notification_order import NotificationOrder
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.server.member.transactions.logged_news import EARLY_BYTES_MAX
from nodedb.server.member.transactions.notify_log import TICK_SECONDS, NotifyLog
from nodedb.server.member.transactions.sequence_calls import SequenceCalls
from nodedb.txn.participants import Level
from nodedb.txn.sequences.sequences import Sequences
from sql.catalog.descriptor import Sequence
from sql.errors import SqlError, StatementCompletionUnknown
from tests.lib.raft_checks import Violation
from tests.simulation.calls import raise_bugs
from tests.simulation.calm import Calm
from tests.simulation.canaries.table import (
    Canary,
    each_of,
    nothing,
    require,
)
from tests.simulation.distributed_member import DistributedMember
from tests.simulation.scene import X, wait_for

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
        self.log = NotifyLog(
            self,
            self.metadata.notifications,
            liveness=self.liveness,
            host=self.leadership,
            transactions=self.manager,
            on_lost=self._lose,
        )
        self.log.attach()
        self.repeat("notifications", TICK_SECONDS, self.log.tick)
        for work in (self._draw, self._notify):
            self.repeat("client", 0.1, partial(self._begin, work))

    def _begin(self, work: Any) -> None:
        if self.world.is_busy and self.manager.epoch and self.liveness.may_serve:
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
        with contextlib.suppress(SqlError):
            transaction = await self.coordinator.begin(Level.READ_COMMITTED)
            try:
                await self._commit(transaction)
            except SqlError:
                await transaction.rollback()

    async def _commit(self, transaction: Any) -> None:
        """Commit a row with notifications. Some are too large to be answered early."""
        world, name = self.world, transaction.id
        padding = "x" * EARLY_BYTES_MAX * (self.random.random() < 0.02)
        news = self.log.news_of(1, name, [("channel", padding), ("channel", "last")])
        transaction.put((0, X + name.to_bytes(8, "big")), b"x", 0)
        try:
            await news.foretell(transaction._transaction)
            world.owed |= {(each, name) for each in world.listening()}
            timestamp = await transaction.commit()
        except SqlError as error:
            news.call_off(may_have_committed=isinstance(error, StatementCompletionUnknown))
            raise
        world.commit_count += 1
        is_in_doubt = world.commit_count % 7 == 0
        await self.manager.pause(self.random.uniform(0.5, 1) * world.commit_seconds)
        if is_in_doubt:
            news.call_off(may_have_committed=True)
            return
        await news.tell(timestamp)
        await self.log.catch_up()
        if self.liveness.epoch == transaction.epoch and (transaction.epoch, name) in world.owed:
            world.wrong.append(f"{name} is not heard")

    def _lose(self, _database_id: int | None, _channels: object) -> None:
        self.world.owed = {each for each in self.world.owed if each[0] != self.liveness.epoch}

    def deliver(self, _database_id: int, name: int, notifications: list[Any]) -> None:
        assert notifications[-1] == ("channel", "last")
        world, epoch = self.world, self.liveness.epoch
        world.owed.discard((epoch, name))
        heard, timestamps = world.heard[epoch], world.outcomes
        if not timestamps.get(name):
            world.wrong.append(f"{name} is heard, and has not committed")
        elif epoch and heard and (name in heard or timestamps[name] < timestamps[heard[-1]]):
            world.wrong.append(f"{name} is heard after {heard[-1]}")
        heard.append(name)


class SharingWorld(Calm):
    member_type = SharingMember
    is_busy = False
    commit_seconds = 0.05

    def __init__(self, seed: int) -> None:
        print(f"seed {seed}")
        self.owed: set[tuple[int, int]] = set()
        """(epoch, transaction) of listeners that have neither heard nor lost their connections."""
        super().__init__(seed)
        self.drawn: set[int] = set()
        self.heard: dict[int, list[int]] = defaultdict(list)
        self.commit_count = 0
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
        require(not self.wrong, str(self.wrong))
        committed = [each for each in self.owed if self.outcomes.get(each[1])]
        if owed := [each for each in committed if each[0] in self.listening()]:
            raise Violation(f"lost in silence: {owed}")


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
    order, entries = world.third.metadata.notifications, []
    apply = order.apply
    order.apply = lambda entry: (entries.append(entry), apply(entry))
    for _ in range(2):
        world.do(world.other._notify())
    world.pass_time(0.5)
    assert len(world.heard[world.third.liveness.epoch]) == 2
    for entry in entries.copy():
        assert world._order(entry)
    world.check_owed()


def a_later_commit_closes_its_ticket_first(world: SharingWorld) -> None:
    world.commit_seconds = 2
    Runner(world.other._notify(), raise_bugs).step()
    wait_for(world, lambda: world.commit_count)
    world.commit_seconds = 0
    world.do(world.third._notify())
    world.check_owed()
    assert len(world.heard[world.leader.liveness.epoch]) == 2


def a_sender_dies_after_its_commit(world: SharingWorld) -> None:
    world.commit_seconds = 4
    Runner(world.other._notify(), raise_bugs).step()
    wait_for(world, lambda: world.commit_count)
    assert world.third.manager.epoch in dict(world.owed)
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
    ),
    "86 every announcement is new": Canary(
        an_announcement_comes_again_after_the_next,
        "is heard after",
        (NotificationOrder, "_is_new", lambda *_: True),
    ),
    "86 commits are heard as their tickets close": Canary(
        a_later_commit_closes_its_ticket_first,
        "is heard after",
        (NotificationOrder, "_must_wait", lambda *_: False),
    ),
    "86 listeners are not told of a loss": Canary(
        a_sender_dies_after_its_commit,
        "lost in silence",
        (NotificationOrder, "follow_epochs", nothing),
    ),
}


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary: Canary) -> None:
    canary.check(SharingWorld)

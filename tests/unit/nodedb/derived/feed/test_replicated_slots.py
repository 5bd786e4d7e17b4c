"""Slots and feeds on three members, while leaders and consumers are lost."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import CatalogCommand, encode_command
from nodedb.derived.feed import holds
from nodedb.derived.feed.slots import Slots
from nodedb.derived.feed.source import JournalSource
from nodedb.runtime.errors import LeaderChanged
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.changes import CatalogChange
from sql.catalog.descriptor import Column, Table
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.errors import StatementCompletionUnknown
from sql.types.catalog import INT4
from tests.lib.digests import replica_digest
from tests.lib.small_cluster import Killed, SmallCluster, Task
from tests.unit.nodedb.derived.feed.followers import Follower, as_text
from tests.unit.nodedb.derived.feed.test_feed import failure

SETTINGS = {
    "max_slot_wal_keep_size": 1,
    "max_replication_slots": 10,
    "idle_replication_slot_timeout": 0,
}


class FeedCluster(SmallCluster):
    """Node 1 leads, and has made a table and the slot ``s``."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self.lost_answers = 0
        self.followers: dict[int, Follower] = {}
        leader = self.elect(1)
        self._change(bootstrap_catalog(""))
        catalog = leader.metadata.catalog
        self.database_id = catalog.database("nodedb").id
        self.table = Table(
            id=20_000,
            name="t",
            schema_id=catalog.schema(self.database_id, "public").id,
            storage_id=20_000,
            columns=(Column(name="a", type_oid=INT4.oid, position=0, number=1),),
            clustering_key=(0,),
        )
        self._change(CatalogChange(puts=(self.table,)))
        for node_id in self.nodes:
            self._give_slots(node_id)
        self.followers[2].create()

    def _change(self, change: CatalogChange) -> None:
        task = Task(self._propose(self.node(1), CatalogCommand(change.encode())))
        self.wait_for(lambda: task.outcome == "ok")

    def _give_slots(self, node_id: int) -> None:
        node = self.node(node_id)
        source = JournalSource(node.manager, node.metadata)
        slots = Slots(source, partial(self._propose, node))
        slots.setting = SETTINGS.__getitem__
        self.followers[node_id] = Follower(slots, self.pass_time, self.database_id, node_id)

    def restart(self, node_id: int) -> None:
        self.node(node_id).start()
        self._give_slots(node_id)

    async def _propose(self, node: Any, command: Any) -> int:
        """Do as a member does, without messages."""
        for _ in range(100):
            leader_id = node.core(METADATA_GROUP).leader_id
            is_reached = leader_id and (node.node_id, leader_id) not in self.network.cut
            if is_reached and self.node(leader_id).is_running:
                replicator = self.node(leader_id).replicator
                index = await replicator.propose(METADATA_GROUP, encode_command(command), command)
                while node.metadata.cluster.applied_index < index:
                    await node.manager.pause(0.01)
                if self.lost_answers and self.random.random() < 0.5:
                    self.lost_answers -= 1
                    raise StatementCompletionUnknown("no answer")
                return index
            await node.manager.pause(0.1)
        raise LeaderChanged

    def insert(self, *numbers: int) -> None:
        codec = codec_of(self.table)
        self.do(self.server().write({codec.key_of((n,)): codec.encode((n,)) for n in numbers}))


def test_a_feed_at_a_follower_goes_on_through_the_loss_of_the_leader() -> None:
    cluster = FeedCluster()
    follower = cluster.followers[3]
    feed = follower.open()
    cluster.insert(1, 2)
    assert as_text(follower.read(feed)) == ["t >1; t >2"]
    cluster.insert(3)
    cluster.stop(cluster.node(1))
    cluster.elect(2)
    cluster.insert(4)
    assert as_text(follower.read(feed)) == ["t >3", "t >4"]


def test_another_node_goes_on_where_a_lost_one_had_confirmed() -> None:
    cluster = FeedCluster()
    feed = cluster.followers[1].open()
    cluster.insert(1)
    cluster.followers[1].read(feed)
    feed.confirm(feed.position)
    cluster.insert(2)
    cluster.followers[1].read(feed)
    cluster.pass_time(3 * holds.LEASE_SECONDS)
    assert failure(cluster.followers[2].open) == '55006 replication slot "s" is active for PID 1'
    cluster.stop(cluster.node(1))
    cluster.elect(3)
    cluster.insert(3)
    cluster.wait_for(lambda: not cluster.followers[2].slots.find("s").process_id)
    assert cluster.followers[2].commits() == ["t >2", "t >3"]


def test_a_consumer_that_was_cut_off_gets_nothing_once_another_has_its_slot() -> None:
    cluster = FeedCluster()
    old, new = cluster.followers[3], cluster.followers[2]
    feed = old.open()
    cluster.isolate(3)
    cluster.insert(1)
    cluster.wait_for(lambda: not new.slots.find("s").process_id)
    taken = new.open()
    cluster.network.cut.clear()
    assert failure(lambda: old.read(feed)) == '55006 replication slot "s" is active for PID 2'
    old.finish(feed.close())
    assert as_text(new.read(taken)) == ["t >1"]


def test_a_temporary_slot_goes_with_its_node() -> None:
    cluster = FeedCluster()
    cluster.followers[3].create("brief", is_temporary=True)
    slots = cluster.node(1).metadata.cluster.slots
    cluster.pass_time(holds.ABANDONED_SECONDS + 5)
    assert sorted(slots) == ["brief", "s"]
    cluster.stop(cluster.node(3))
    cluster.wait_for(lambda: sorted(slots) == ["s"], holds.ABANDONED_SECONDS + 5)


def test_answers_that_are_lost_change_nothing() -> None:
    cluster = FeedCluster()
    follower, cluster.lost_answers = cluster.followers[2], 1000
    for number in range(5):
        follower.create("other")
        cluster.insert(number)
        assert follower.commits("other") == follower.commits("s") == [f"t >{number}"]
        follower.drop("other")
    assert cluster.lost_answers < 1000


@pytest.mark.parametrize("kept_entries", [10_000, 2])
def test_a_replica_that_was_away_gets_the_journal_by_the_log_or_a_snapshot(
    kept_entries: int,
) -> None:
    cluster = FeedCluster(kept_entries=kept_entries)
    cluster.insert(0)
    cluster.followers[1].commits()
    cluster.insert(1)
    cluster.stop(cluster.node(3))
    for number in range(2, 30):
        cluster.insert(number)
        cluster.pass_time(0.1)
    cluster.restart(3)
    cluster.elect(3)  # Feeds read the journal of the leader.
    assert cluster.followers[3].commits(confirms=False) == [f"t >{n}" for n in range(1, 30)]
    cluster.pass_time(2)
    digests = [replica_digest(node.engine, FIRST_DATA_GROUP) for node in cluster.nodes.values()]
    assert digests[0] == digests[1] == digests[2]


def test_a_long_commit_is_noted_once_by_a_replica_that_dies_amid_it() -> None:
    cluster = FeedCluster()
    node, note = cluster.node(3), []
    apply_parts = node.group._apply_parts

    def dying(*arguments: Any) -> Any:
        for byte_count in apply_parts(*arguments):
            yield byte_count
            node.replicator.commit()
            node.replicator.commit()
            note.append(node.group.journal.byte_count)
            raise Killed

    node.group._apply_parts = dying
    cluster.insert(*range(9000))
    cluster.wait_for(lambda: not node.is_running)
    cluster.restart(3)
    cluster.elect(3)  # Feeds read the journal of the leader.
    assert [e.new for e in cluster.followers[3].events(confirms=False)[1:-1]] == [
        (number,) for number in range(9000)
    ]
    assert 0 < note[0] < node.group.journal.byte_count == cluster.node(1).group.journal.byte_count


@pytest.mark.thorough
def test_a_lost_slot_frees_the_space_of_every_replica() -> None:
    cluster = FeedCluster()
    cluster.insert(*range(30_000))
    cluster.wait_for(lambda: cluster.followers[3].slots.find("s").is_lost)
    cluster.wait_for(lambda: not any(n.group.journal.byte_count for n in cluster.nodes.values()))
    assert not cluster.node(2).group.journal.is_on
    assert failure(cluster.followers[3].open).startswith("55000 cannot read from logical")

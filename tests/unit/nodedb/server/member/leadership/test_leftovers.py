"""A new leader ends what the only coordinator of an older cluster has left in the logs."""

import pytest

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP
from cluster.metadata.command import CatalogCommand, encode_command
from nodedb.kv.keys import REQUEST_STORAGE_ID, index_prefix, storage_prefix
from nodedb.kv.log_commands import Completed, PreparedRows, RowWrites, encode_log_command
from nodedb.runtime.errors import DamagedValue
from tests.lib.small_cluster import SmallCluster, Task, row_key
from tests.unit.nodedb.txn.commit.test_catalog_commit import TABLE, change_of

NAME = 7
REQUEST_KEY = index_prefix(REQUEST_STORAGE_ID, 1) + bytes(16)


def log(cluster, node, group_id, command):
    encode = encode_command if group_id == METADATA_GROUP else encode_log_command
    waiter = node.replicator.propose(group_id, encode(command), command)
    cluster.wait_for(lambda: waiter.done)
    assert waiter.error is None


def fail_over(cluster, old):
    cluster.stop(old)
    return cluster.elect_among(2, 3)


@pytest.mark.parametrize("is_decided", [False, True])
def test_prepared_rows_follow_their_catalog_change_before_anybody_is_served(is_decided):
    cluster = SmallCluster()
    old = cluster.elect(1)
    rows = RowWrites(0, NAME, [(0, row_key(1), b"row")])
    wrapped = tuple(map(encode_log_command, (rows, Completed(1, 2, b"answer", b""))))
    log(cluster, old, FIRST_DATA_GROUP, PreparedRows(NAME, wrapped))
    if is_decided:
        log(cluster, old, METADATA_GROUP, CatalogCommand(change_of(old, TABLE)(), 0, NAME))
        assert old.metadata.changed.awaiting
    seen = []
    for node in cluster.nodes.values():
        node.leadership.on_begin.append(
            lambda n=node: seen.append((n.group.newest(row_key(1)), set(n.group.prepared)))
        )

    new = fail_over(cluster, old)

    assert seen[0] == (b"row" if is_decided else None, set())
    assert (new.metadata.catalog.table(TABLE) is not None) == is_decided
    assert not new.metadata.changed.awaiting
    cluster.wait_for(lambda: not new.metadata.cluster.decisions)


def test_a_commit_with_a_completion_record_is_applied():
    cluster = SmallCluster()
    leader = cluster.elect(1)
    rows = RowWrites(leader.manager.allocate_timestamp(), NAME, [(0, row_key(1), b"row")])
    log(cluster, leader, FIRST_DATA_GROUP, Completed(1, 2, b"answer", encode_log_command(rows)))
    cluster.wait_for(lambda: all(n.group.newest(row_key(1)) for n in cluster.nodes.values()))


def with_an_answer():
    cluster = SmallCluster()
    old = cluster.elect(1)
    task = Task(old.write({REQUEST_KEY: b"answer"}))
    cluster.wait_for(lambda: task.outcome == "ok")
    return cluster, old


def test_answers_that_were_kept_for_gateways_are_cleared():
    cluster, old = with_an_answer()
    assert storage_prefix(REQUEST_STORAGE_ID) not in old.group.clearing
    new = fail_over(cluster, old)
    cluster.wait_for(lambda: storage_prefix(REQUEST_STORAGE_ID) in new.group.clearing)


def test_a_damaged_answer_keeps_no_leader_from_serving(monkeypatch):
    cluster, old = with_an_answer()
    scan, met = type(old.group.rows).scan, []

    def damaged(rows, start, *more, **options):
        if start == storage_prefix(REQUEST_STORAGE_ID):
            met.append(start)
            raise DamagedValue("rows", REQUEST_KEY)
        return scan(rows, start, *more, **options)

    monkeypatch.setattr(type(old.group.rows), "scan", damaged)
    assert fail_over(cluster, old).may_serve
    assert met

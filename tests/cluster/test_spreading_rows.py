"""A cluster makes a data group for each process, and moves vshards of any size between any two."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_relocation import SEED, Transfers, groups, make_accounts, moving
from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.unit.nodedb.txn.test_small_keys import shares

if TYPE_CHECKING:
    from collections.abc import Iterator

ROWS, ROW_BYTES = 12_000, 4000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterProcess]:
    flags = "--num-groups", "0", "--replication-factor", "1"
    cluster = ClusterProcess(tmp_path_factory.mktemp("spreading"), 3, *flags)
    try:
        yield cluster.start()
    finally:
        cluster.close()
        print(cluster.logs())


def leaders(cluster: ClusterProcess) -> dict[int, int]:
    return {row[1]: row[2] for row in query(cluster.nodes[0], "SHOW RANGES")}


@pytest.mark.timeout(180)
def test_a_node_that_joins_gets_its_share_under_load(cluster: ClusterProcess) -> None:
    assert groups(cluster) == {2: 341, 3: 341, 4: 342}, "a group for each seed"
    owners = [row[1] for row in query(cluster.nodes[0], "SHOW RANGES")]
    assert shares(owners, range(1, 13)) == [4, 4, 4]
    make_accounts(cluster.nodes[0])
    with Transfers(cluster) as transfers:
        cluster.nodes.append(cluster.make_node(3))
        cluster.start([3])
        wait_for(lambda: groups(cluster).get(5, 0) >= 256 or transfers.faults, 90, "a new group")
    assert not transfers.faults, f"seed {SEED}"
    assert query(cluster.nodes[3], "SELECT count(*) FROM moved") == [(transfers.counts["moved"],)]
    wait_for(lambda: set(leaders(cluster).values()) == set(cluster.node_ids()), 60, "leaders")


@pytest.mark.timeout(180)
def test_a_large_tenant_moves_unseen_by_its_writer(cluster: ClusterProcess) -> None:
    node = cluster.nodes[2]
    query(node, "ALTER CLUSTER SET rebalance_interval = 0")
    query(
        node,
        "CREATE TABLE document (tenant int, id int, edits int, body text, PRIMARY KEY (tenant, id))"
        " WITH (distribute_by = 'tenant'); CREATE TABLE edit (id int)",
    )
    for first in range(0, ROWS, 2000):
        query(
            node,
            f"INSERT INTO document SELECT 1, i, 0, repeat('x', {ROW_BYTES})"
            f" FROM generate_series({first}, {first + 1999}) i",
        )
    vshard, source, *_ = query(node, "SHOW ROUTING FOR TABLE document KEY (1, 1)")[0]
    assert query(node, "SHOW RANGES")[vshard][8] > 40 << 20
    target = max(groups(cluster).keys() - {source})
    query(node, f"ALTER GROUP {source} MERGE INTO {target}")
    watcher = threading.Thread(target=wait_for, args=(lambda: not moving(cluster), 120, "the move"))
    watcher.start()
    count = 0
    with psycopg.connect(node.dsn()) as writer:
        while watcher.is_alive():
            count += 1
            edit = "UPDATE document SET edits = edits + 1 WHERE tenant = 1 AND id = %s"
            assert writer.execute(edit, [count * 97 % ROWS]).rowcount == 1
            writer.execute(
                "INSERT INTO edit SELECT generate_series(1, 5)"
            )  # Written without locks.
            writer.commit()
    assert source not in groups(cluster)
    for each in cluster.nodes:
        assert query(each, "SELECT count(*), sum(edits) FROM document") == [(ROWS, count)]
        assert query(each, "SELECT count(*) FROM edit") == [(5 * count,)]

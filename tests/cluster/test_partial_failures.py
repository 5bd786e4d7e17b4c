"""Real nodes go on writing past a broken link, a slow disk and a stalled one."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from tests.lib.cluster_process import http, query, running_cluster, wait_sparingly
from tests.lib.partial_failures import cut_link, heal, leads, slow_disk, stall_disk
from tests.lib.watching import SECONDS, events, metric, shown

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

INSERT = "INSERT INTO t SELECT gen_random_uuid() FROM generate_series(1, 30)"
"""Writes to every group."""


@pytest.fixture(
    scope="module", params=["3", pytest.param("1", marks=pytest.mark.slow)], ids="{} groups".format
)
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    flags = "--fault-injection", "--num-groups", request.param
    with running_cluster(tmp_path_factory.mktemp("partial"), 3, *flags) as made:
        query(made.nodes[0], "CREATE TABLE t (id uuid PRIMARY KEY) WITH (distribution = 'hash')")
        yield made
        assert "Traceback" not in made.logs()


def summaries(node: NodeProcess, name: str) -> list[str]:
    return [row["summary"] for row in shown(node, "SHOW ALERTS") if row["name"] == name]


def all_are_ready(cluster: ClusterProcess) -> bool:
    return all(http(node, "/health/ready")[0] == 200 for node in cluster.nodes)


def write_at(*nodes: NodeProcess) -> None:
    count = "SELECT count(*) FROM t"
    ((before,),) = query(nodes[0], count)
    for node in nodes:
        query(node, INSERT)
    assert query(nodes[0], count) == [(before + 30 * len(nodes),)]


def test_all_nodes_write_while_a_link_of_the_metadata_leader_is_cut(
    cluster: ClusterProcess,
) -> None:
    leader = cluster.leader(0)
    other, third = (node for node in cluster.nodes if node is not leader)
    cut_link(cluster, leader, other, both_ways=False)
    wait_sparingly(
        lambda: len(summaries(third, "NodedbLinkBroken")) == 2, SECONDS, "alert of each end"
    )
    wait_sparingly(lambda: all_are_ready(cluster), SECONDS, "readiness")
    write_at(*cluster.nodes)
    wait_sparingly(lambda: events(other, "link broken"), SECONDS, "event")
    heal(leader)
    wait_sparingly(lambda: not summaries(third, "NodedbLinkBroken"), SECONDS, "direct link")
    write_at(*cluster.nodes)


def test_a_node_with_a_slow_disk_leads_nothing_and_serves_its_clients(
    cluster: ClusterProcess,
) -> None:
    slow = cluster.leader(0)
    slow_disk(slow, 200)
    write_at(*cluster.nodes)
    wait_sparingly(lambda: not leads(slow), SECONDS, "hand-over")
    write_at(slow, *cluster.nodes)
    (summary,) = summaries(cluster.leader(0), "NodedbDiskSlow")
    assert f"has a slow disk: {slow.store} (a flush takes" in summary
    assert (metric(slow, "nodedb_disk_is_slow"), leads(slow)) == (1, {})
    heal(slow)


def test_the_peers_of_a_node_whose_disk_stalls_name_that_disk(cluster: ClusterProcess) -> None:
    wait_sparingly(lambda: not summaries(cluster.nodes[0], "NodedbDiskSlow"), SECONDS, "recovery")
    stalled = cluster.leader(0)
    others = [node for node in cluster.nodes if node is not stalled]
    stall_disk(stalled, 12)
    query(others[0], INSERT)
    write_at(*others)
    words = f"has a stalled disk: {stalled.store}"
    wait_sparingly(lambda: words in str(events(others[0], "disk slow")), SECONDS, words)
    wait_sparingly(lambda: words in stalled.log(), SECONDS, "its own word")
    wait_sparingly(lambda: not summaries(others[0], "NodedbDiskSlow"), SECONDS, "recovery")
    write_at(*cluster.nodes)

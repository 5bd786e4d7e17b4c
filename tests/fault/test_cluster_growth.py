"""A cluster gets nodes, gives some away and replaces a lost one, while money moves on all of them.

Clients retry nothing outside of what they are told to begin anew: ``nodedb workload`` counts lost
connections, transactions that lost against others, and anything else, of which there is nothing.
"""

from __future__ import annotations

import contextlib
import json
import subprocess
import time
from collections import Counter
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from nodedb.cli.free_ports import free_ports
from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, query
from tests.lib.node_process import NODEDB, run_to_end

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(900)
NODES_MAX = 6
GROUPS = ("--num-groups", "3")
STEP_SECONDS = 60.0
"""The rows of this workload are a few hundred kilobytes: moving them takes no time of its own."""


class Growing:
    """Nodes by place; the workload knows all their addresses before they exist."""

    def __init__(self, directory: Path) -> None:
        self.ports = free_ports(NODES_MAX)
        self.cluster = ClusterProcess(directory, 3, *GROUPS)
        for node, port in zip(self.cluster.nodes, self.ports, strict=False):
            node.flags += ["--sql-addr", f"127.0.0.1:{port}"]

    @property
    def url(self) -> str:
        hosts = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        return f"postgresql://nodedb@{hosts}/nodedb?sslmode=disable"

    def add(self) -> NodeProcess:
        """Start one more node, and wait until it is a full member."""
        place = len(self.cluster.nodes)
        node = self.cluster.make_node(place, "--sql-addr", f"127.0.0.1:{self.ports[place]}")
        node.start()
        self.cluster.nodes.append(node)
        return node

    def node_of(self, node_id: int) -> NodeProcess:
        """Return the node with an id, which need not be that of its place."""
        return next(
            node
            for node in self.cluster.running()
            if dict(query(node, "SHOW CLUSTER"))["node_id"] == str(node_id)
        )

    def ask(self, text: str) -> list[tuple[Any, ...]]:
        """Ask whoever answers."""
        for node in self.cluster.running():
            with contextlib.suppress(psycopg.Error):
                return query(node, text)
        return []

    def is_settled(self, members: set[int]) -> bool:
        """Tell whether each group has three voters among the members, and leaders are even."""
        found = self.ask("SELECT DISTINCT group_id, leaseholder, replicas FROM [SHOW RANGES]")
        leaders = Counter(leader for _, leader, _ in found)
        voters = [{int(each) for each in replicas.split(", ")} for _, _, replicas in found]
        return (
            len(found) == 3
            and all(len(each) == 3 and each <= members for each in voters)
            and max(leaders.values()) <= 1
        )

    def settle(self, members: set[int], what: str, began: float) -> None:
        poll(lambda: self.is_settled(members), STEP_SECONDS, f"settled cluster: {what}")
        print(f"{what}: {time.monotonic() - began:.1f} s")


@contextlib.contextmanager
def moving_money(growing: Growing, *flags: str) -> Iterator[dict[str, Any]]:
    """Run the bank while a block lasts; its summary is in the dict afterwards."""
    made = run_to_end(["workload", "init", "bank", "--url", growing.url], 60)
    assert made.returncode == 0, made.stderr
    command = [NODEDB, "workload", "run", "bank", "--url", growing.url, "--format", "json"]
    summary: dict[str, Any] = {}
    with subprocess.Popen(
        [*command, *flags, "--duration", "800"], stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            yield summary
        finally:
            process.terminate()
            output, _ = process.communicate(timeout=120)
    summary.update(json.loads(output.splitlines()[-1]))


@pytest.mark.parametrize(
    ("flags", "transactions_min"),
    [
        pytest.param(("--rate", "10", "--concurrency", "6"), 100, id="paced"),
        pytest.param((), 1000, id="full speed", marks=pytest.mark.slow),
    ],
)
def test_three_nodes_become_five_and_three_again_and_replace_one(
    tmp_path: Path, flags: tuple[str, ...], transactions_min: int
) -> None:
    growing = Growing(tmp_path)
    cluster = growing.cluster
    try:
        cluster.start()
        poll(cluster.is_whole, 60, "voter on every node")
        with moving_money(growing, *flags) as summary:
            began = time.monotonic()
            growing.settle({1, 2, 3}, "three nodes", began)
            for count in (4, 5):
                began = time.monotonic()
                growing.add()
                growing.settle(set(range(1, count + 1)), f"node {count} joins", began)
            for gone, left in ((1, {2, 3, 4, 5}), (3, {2, 4, 5})):
                began = time.monotonic()
                node = growing.node_of(gone)
                url = f"postgresql://nodedb@127.0.0.1:{growing.ports[3]}/nodedb"
                command = ["node", "decommission", str(gone), "--wait", "--url", url]
                done = run_to_end(command, STEP_SECONDS)
                assert done.returncode == 0, done.stderr
                assert node.wait() == 0
                growing.settle(left, f"node {gone} is decommissioned", began)
            growing.ask("ALTER CLUSTER SET node_dead_after = '10s'")
            growing.node_of(2).kill()
            began = time.monotonic()
            growing.add()
            growing.settle({4, 5, 6}, "node 6 replaces node 2, lost for good", began)
        print({name: summary[name] for name in ("transactions", "tps", "errors", "reconnects")})
        assert summary["violations"] == []
        assert summary["errors"]["unexpected"] == {}, summary["unexpected"]
        assert summary["transactions"] > transactions_min
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()

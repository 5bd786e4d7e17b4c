"""A cluster is restarted node by node, and grows from one node to three, while clients work.

Clients with a multi-host DSN retry nothing. A statement may fail only because its connection's node
ended, or with 40001, 40003 or 57P01 inside of a block; both are counted, and there is nothing else.
"""

from __future__ import annotations

import itertools
import time
from typing import TYPE_CHECKING

import pytest

from tests.fault.pacing import PacedLoad, poll
from tests.fault.test_cluster_kill import check
from tests.lib.cluster_load import Load
from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(600)
STEADY_WRITES = 50
READY_SECONDS = 60
SHAPES = {"default": (), "one group": ("--num-groups", "1"), "three groups": ("--num-groups", "3")}


def begin(cluster: ClusterProcess, kind: type[Load] = Load) -> Load:
    """Start a load and wait until it runs."""
    query(cluster.nodes[0], "CREATE TABLE load (id int PRIMARY KEY, n int)")
    load = kind(cluster).start()
    go_on(load)
    return load


def go_on(load: Load) -> None:
    """Wait until clients have written for a while since. They are at full speed afterwards."""
    before = len(load.acknowledged)

    def has_written() -> bool:
        if isinstance(load, PacedLoad):
            load.pace.hurry()
        return len(load.acknowledged) > before + STEADY_WRITES

    wait_for(has_written, 60, "writes going on")


def is_ready(node: NodeProcess) -> bool:
    return http(node, "/health/ready")[0] == 200


def describe(load: Load, began: float) -> None:
    times = [at for at in load.acknowledged_at if at >= began]
    longest = max((after - before for before, after in itertools.pairwise(times)), default=0.0)
    print(
        f"{len(load.acknowledged)} writes, {load.read_count} reads, longest pause {longest:.2f} s,"
        f" errors {dict(load.errors)}"
    )


@pytest.mark.parametrize(
    ("shape", "rounds", "kind"),
    [
        ("default", 1, PacedLoad),
        *(pytest.param(shape, 3, Load, marks=pytest.mark.slow) for shape in SHAPES),
    ],
)
def test_a_rolling_restart(tmp_path: Path, shape: str, rounds: int, kind: type[Load]) -> None:
    with running_cluster(tmp_path, 3, *SHAPES[shape]) as cluster:
        load = begin(cluster, kind)
        began = time.monotonic()
        try:
            for node in cluster.nodes * rounds:
                assert node.stop() == 0
                node.start()
                wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
                go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)


@pytest.mark.parametrize(
    ("shape", "kind"),
    [
        ("default", PacedLoad),
        *(pytest.param(shape, Load, marks=pytest.mark.slow) for shape in SHAPES),
    ],
)
def test_one_node_becomes_three(tmp_path: Path, shape: str, kind: type[Load]) -> None:
    """And then the first one can be lost."""
    with running_cluster(tmp_path, 1, *SHAPES[shape]) as cluster:
        load = begin(cluster, kind)
        began = time.monotonic()
        try:
            for place in (1, 2):
                node = cluster.make_node(place)
                node.start()
                cluster.nodes.append(node)
                go_on(load)
            poll(cluster.is_whole, READY_SECONDS, "voter on every node")
            assert set(load.errors) <= {"40001"}, load.errors
            cluster.nodes[0].kill()
            go_on(load)
            cluster.nodes[0].start()
            wait_for(lambda: is_ready(cluster.nodes[0]), READY_SECONDS, "a ready node")
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)

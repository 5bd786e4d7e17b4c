"""Three nodes of an older release are replaced by this one's, one by one, while clients work."""

from __future__ import annotations

import contextlib
import time
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.fault.test_cluster_change import READY_SECONDS, begin, describe, go_on, is_ready
from tests.fault.test_cluster_kill import check
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.releases import LAST_COMMITS, RELEASES, unpack
from tests.lib.servers import has_spread
from tests.lib.transfers import check_transfers, kill_amid_transfers, open_accounts

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(600)
AT_HOME = pytest.mark.distribution("auto")
VERSION = 22
NEWER = (
    (4, "CREATE TABLE hosts (address inet)", "type inet needs"),
    (5, "ALTER CLUSTER SET election_timeout_min = '800ms'", "needs cluster version 5"),
    (6, "CREATE STATISTICS s ON a, b FROM pairs", "a statistics object needs cluster version 6"),
    (8, "CREATE FUNCTION one() RETURNS int LANGUAGE sql AS 'SELECT 1'", "needs cluster version 8"),
    (13, "CREATE TABLE loose (a int CHECK (a > 0) NOT ENFORCED)", "needs cluster version 13"),
    (14, "CREATE COLLATION c (provider = icu, locale = 'en', rules = '&a < g')", "version 14"),
    (14, "CREATE DATABASE d LOCALE_PROVIDER icu ICU_LOCALE 'en' ICU_RULES '&a < g'", "version 14"),
)
"""What a version has brought: refused before the cluster has it."""


@pytest.mark.parametrize(
    ("old_version", "group_count", "splitting_version"),
    [
        pytest.param(1, 3, 2, marks=pytest.mark.slow),
        pytest.param(2, 3, 2, marks=pytest.mark.slow),
        pytest.param(2, 1, 3, marks=pytest.mark.slow),
        pytest.param(3, 3, 2, marks=pytest.mark.slow),
        (4, 1, 3),
        (4, 3, 2),
        pytest.param(5, 1, 3, marks=pytest.mark.slow),
        pytest.param(6, 3, 2, marks=pytest.mark.slow),
        pytest.param(7, 1, 3, marks=pytest.mark.slow),
        pytest.param(8, 3, 2, marks=pytest.mark.slow),
        pytest.param(9, 1, 3, marks=[pytest.mark.slow, pytest.mark.distribution("hash")]),
        pytest.param(9, 3, 2, marks=pytest.mark.slow),
        pytest.param(12, 1, 3, marks=[pytest.mark.slow, pytest.mark.distribution("hash")]),
        pytest.param(13, 3, 2, marks=pytest.mark.slow),
        pytest.param(14, 1, 3, marks=pytest.mark.distribution("hash")),
        pytest.param(14, 3, 2, marks=pytest.mark.slow),
        pytest.param(14, 3, 2, marks=AT_HOME, id="14 with homes"),
        pytest.param(19, 1, 3, marks=[pytest.mark.slow, pytest.mark.distribution("hash")]),
        pytest.param(19, 3, 2, marks=[AT_HOME, pytest.mark.slow], id="19 with homes"),
        pytest.param(20, 1, 3, marks=[pytest.mark.slow, pytest.mark.distribution("hash")]),
        pytest.param(20, 3, 2, marks=[AT_HOME, pytest.mark.slow], id="20 with homes"),
        pytest.param(21, 1, 3, marks=[pytest.mark.slow, pytest.mark.distribution("hash")]),
        pytest.param(21, 3, 2, marks=[AT_HOME, pytest.mark.every_run], id="21 with homes"),
    ],
)
def test_a_rolling_upgrade(
    tmp_path: Path, old_version: int, group_count: int, splitting_version: int
) -> None:
    """``splitting_version`` is that which a cluster has to have to split a group."""
    old = unpack(LAST_COMMITS[old_version], tmp_path / "old")
    with running_cluster(tmp_path, 3, "--num-groups", str(group_count), environment=old) as cluster:
        load = begin(cluster)
        began = time.monotonic()
        try:
            for node in cluster.nodes:
                with pytest.raises(psycopg.Error):  # The old release does not know the version.
                    query(node, f"ALTER CLUSTER SET version = {VERSION}")
                assert node.stop() == 0
                node.environment = {}
                node.start()
                wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
                go_on(load)
            node = cluster.nodes[0]
            if splitting_version > old_version:
                needed = f"version {splitting_version}"
                with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match=needed):
                    query(node, "ALTER GROUP 1 SPLIT")
            query(node, "CREATE TABLE pairs (a int, b int)")
            for version, statement, refusal in NEWER:
                if old_version < version:
                    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match=refusal):
                        query(node, statement)
            wait_for(lambda: is_raised(node), READY_SECONDS, "the new version")
            for _, statement, _ in NEWER:
                query(node, statement)
            query(node, "ALTER GROUP 1 SPLIT")
            counted = "SELECT count(DISTINCT group_id) FROM [SHOW ROUTING]"
            wait_for(
                lambda: query(node, counted) == [(group_count + 1,)], READY_SECONDS, "another group"
            )
            go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)


def test_an_old_cluster_is_upgraded_raised_and_spreads_its_rows(tmp_path: Path) -> None:
    """Its clients see nothing of it but lost connections."""
    with running_cluster(tmp_path, environment=unpack("04c3864", tmp_path / "old")) as cluster:
        load = begin(cluster)
        began = time.monotonic()
        try:
            leader = cluster.leader()
            for node in sorted(cluster.nodes, key=lambda node: node is leader):
                assert node.stop() == 0
                node.environment = {}
                node.start()
                wait_for(lambda node=node: is_ready(node), READY_SECONDS, "a ready node")
                go_on(load)
            describe(load, began)
            assert query(leader, "SELECT group_id FROM [SHOW RAFT GROUPS]") == [(0,), (1,)]
            wait_for(lambda: is_raised(leader), READY_SECONDS, "the new version")
            wait_for(lambda: has_spread(cluster), READY_SECONDS, "rows led by every node")
            go_on(load)
        finally:
            load.stop()
        describe(load, began)
        check(cluster, load)
        assert set(load.errors) <= {"57P01", "lost"}


@pytest.mark.parametrize(
    ("groups", "release"),
    [
        *(pytest.param("", each, id=f"by itself-{each}") for each in RELEASES),
        *(pytest.param("3", each, id=f"three groups-{each}") for each in RELEASES),
        *(pytest.param("3", each, marks=AT_HOME, id=f"homes-{each}") for each in RELEASES[2:]),
    ],
)
def test_a_store_that_was_left_amid_commits_comes_over(
    tmp_path: Path, groups: str, release: str
) -> None:
    node = NodeProcess(tmp_path / "store", groups=groups)
    try:
        node.environment = unpack(release, tmp_path / "old")
        open_accounts(node.start())
        acknowledged = kill_amid_transfers(node)
        node.environment = {}
        check_transfers(node.start(), acknowledged)
        acknowledged |= kill_amid_transfers(node)
        check_transfers(node.start(), acknowledged)
    finally:
        node.kill()


def is_raised(node: NodeProcess, version: int = VERSION) -> bool:
    """Raise the cluster's version, once all nodes have said that they speak it."""
    with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState):
        query(node, f"ALTER CLUSTER SET version = {version}")
        return True
    return False

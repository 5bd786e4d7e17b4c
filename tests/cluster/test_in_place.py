"""A standalone node becomes a cluster's first member, and other nodes join it."""

from __future__ import annotations

import random
import shutil
import time
from typing import TYPE_CHECKING

import psycopg
import pytest

from cluster.membership.catalog import Identity, RoutingSnapshot, Topology
from nodedb.cli.free_ports import free_ports
from nodedb.kv.fault_points import VARIABLE
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.store import StoreDirectory
from tests.lib.cluster_process import ClusterProcess, query, wait_for
from tests.lib.node_process import NodeFailed, NodeProcess

if TYPE_CHECKING:
    from pathlib import Path

ROWS = 1000
STEP_SECONDS = 60.0


def fill(node: NodeProcess) -> None:
    """Make what a cluster must take over: rows, definitions, roles, settings."""
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        for text in (
            "CREATE TABLE t (id serial PRIMARY KEY, word text UNIQUE)",
            f"INSERT INTO t (word) SELECT 'w' || n FROM generate_series(1, {ROWS}) n",
            "CREATE VIEW few AS SELECT * FROM t WHERE id < 10",
            "CREATE ROLE reader LOGIN",
            "GRANT SELECT ON few TO reader",
            "ALTER ROLE reader SET statement_timeout = '7s'",
            "ALTER CLUSTER SET group_size_max = 512",
        ):
            connection.execute(text)


def check(node: NodeProcess) -> None:
    """Look for all of it, by way of a role's own session."""
    with psycopg.connect(node.dsn(user="reader"), autocommit=True) as connection:
        assert connection.execute("SELECT count(*) FROM few").fetchone() == (9,)
        assert connection.execute("SHOW statement_timeout").fetchone() == ("7s",)
    assert query(node, "SELECT count(*), max(id) FROM t") == [(ROWS, ROWS)]
    text = "SELECT value FROM nodedb_internal.settings WHERE name = 'group_size_max'"
    assert query(node, text) == [("512",)]


def alone(store: Path, rpc: str, *flags: str) -> NodeProcess:
    """Return the node of a store without ``--join``, whatever the suite's nodes have."""
    return NodeProcess(store, "--rpc-addr", rpc, *flags, groups="")


def test_from_one_node_to_three(tmp_path: Path) -> None:
    cluster = ClusterProcess(tmp_path)
    # Not the smallest seed, which bootstraps when all of them are empty.
    first = cluster.nodes[2]
    try:
        single = alone(first.store, cluster.rpc[2]).start()
        fill(single)
        single.stop()
        first.start()
        check(first)
        cluster.start(order=(0, 1))
        wait_for(cluster.is_whole, STEP_SECONDS, "voter on every node")
        for node in cluster.nodes:
            check(node)
            told = query(node, "SELECT node_id, state FROM [SHOW NODES]")
            assert told == [(1, "active"), (2, "active"), (3, "active")]
        assert query(cluster.nodes[0], "INSERT INTO t (word) VALUES ('new') RETURNING id") > [
            (ROWS,)
        ]
        first.kill()
        assert query(cluster.nodes[1], "DELETE FROM t WHERE word = 'new' RETURNING word")
        assert query(cluster.nodes[1], "SELECT count(*) FROM t") == [(ROWS,)]
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


def test_a_store_with_rows_joins_no_other_cluster(tmp_path: Path) -> None:
    here, there = (f"127.0.0.1:{port}" for port in free_ports(2))
    other = NodeProcess(tmp_path / "other", "--rpc-addr", there, "--join", there)
    single = alone(tmp_path / "single", here)
    try:
        single.start()
        query(single, "CREATE TABLE t (a int)")
        single.stop()
        other.start()
        joining = NodeProcess(single.store, "--rpc-addr", here, "--join", f"{here},{there}")
        with pytest.raises(NodeFailed, match="join a cluster that is there already") as failure:
            joining.start()
        assert "ended with 1" in str(failure.value)
        assert not (single.store / "membership" / "identity.json").exists()
        single.start()
        assert query(single, "SELECT count(*) FROM t") == [(0,)]
    finally:
        other.kill()
        single.kill()


@pytest.fixture(scope="module")
def used_store(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a store that a standalone node has used, to be copied."""
    store = tmp_path_factory.mktemp("used") / "store"
    node = alone(store, "127.0.0.1:0").start()
    fill(node)
    node.stop()
    return store


def grow_again(store: Path, rpc: str, *, stays_alone: bool) -> None:
    """Start a store whose growing was cut short, first as it was, or at once as a member."""
    node = alone(store, rpc) if stays_alone else member(store, rpc)
    try:
        check(node.start())
        node.stop()
        if stays_alone:
            node = member(store, rpc)
            check(node.start())
            assert query(node, "SELECT state FROM [SHOW NODES]") == [("active",)]
    finally:
        node.kill()


def member(store: Path, rpc: str, *flags: str) -> NodeProcess:
    return NodeProcess(store, "--rpc-addr", rpc, "--join", rpc, *flags)


def attempt(path: Path) -> None:
    """Leave what a release left that could not make a member of a store with rows.

    It wrote the files of a bootstrap node, without nodes, and no member into the metadata group.
    """
    store = StoreDirectory(str(path))
    file = MembershipFile(store)
    file.save_identity(Identity(store.manifest.cluster_id, 1, is_bootstrap_node=True))
    file.save_topology(Topology(0, ()))
    file.save_routing(RoutingSnapshot(0, (1,) * 1024, ()))
    store.close()


@pytest.mark.parametrize(
    ("place", "stays_alone"),
    [
        # It is in the log that this is a member, and the engine does not know it.
        ("fdatasync/after:1", True),
        # Nothing of that entry is there.
        pytest.param("log_write/half:1", True, marks=pytest.mark.slow),
        pytest.param("log_write/half:1", False, marks=pytest.mark.slow),
        pytest.param("engine_commit/end:1", False, marks=pytest.mark.slow),
    ],
)
def test_killed_while_it_becomes_a_member(
    tmp_path: Path, used_store: Path, place: str, *, stays_alone: bool
) -> None:
    store = shutil.copytree(used_store, tmp_path / "store")
    attempt(store)
    rpc = f"127.0.0.1:{free_ports(1)[0]}"
    dying = member(store, rpc, "--fault-injection")
    dying.environment = {VARIABLE: place}
    with pytest.raises(NodeFailed, match="ended with -9"):
        dying.start()
    grow_again(store, rpc, stays_alone=stays_alone)


@pytest.mark.parametrize("kill_count", [1, pytest.param(12, marks=pytest.mark.slow)])
@pytest.mark.timeout(600)
def test_killed_at_any_moment_of_its_first_start_as_a_member(
    tmp_path: Path, used_store: Path, kill_count: int
) -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance = random.Random(seed)
    rpc = f"127.0.0.1:{free_ports(1)[0]}"
    began = time.monotonic()
    whole = member(shutil.copytree(used_store, tmp_path / "whole"), rpc).start()
    length = time.monotonic() - began
    whole.kill()
    for number in range(kill_count):
        store = shutil.copytree(used_store, tmp_path / f"store{number}")
        dying = member(store, rpc)
        try:
            dying.start(timeout=chance.uniform(0, length))  # Which kills it when it is over.
            dying.kill()
        except NodeFailed:
            pass
        grow_again(store, rpc, stays_alone=chance.random() < 0.5)


def test_after_an_attempt_that_was_given_up(tmp_path: Path, used_store: Path) -> None:
    path = shutil.copytree(used_store, tmp_path / "store")
    attempt(path)
    grow_again(path, f"127.0.0.1:{free_ports(1)[0]}", stays_alone=True)

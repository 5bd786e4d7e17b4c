"""Earlier releases refuse what they would misread, and take a cluster back until it is raised."""

import functools
import os
import subprocess

import pytest

from cluster.transport.config import WIRE_VERSION
from nodedb.storage.store import STORE_FORMAT_VERSION
from tests.fault.test_cluster_change import is_ready
from tests.golden.formats.record import RELEASED, described_release, lines_of
from tests.lib.cluster_process import READY_SECONDS, query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, NodeFailed, NodeProcess, running
from tests.lib.releases import RELEASES, unpack
from tests.upgrade.test_application import url_of
from tests.upgrade.test_rolling import is_raised

pytestmark = [pytest.mark.timeout(600), pytest.mark.distribution("auto")]
TABLE = """CREATE TABLE {0} (id int PRIMARY KEY, name text); CREATE UNIQUE INDEX ON {0} (lower(name));
    INSERT INTO {0} SELECT g, 'N' || g FROM generate_series(1, 50) g"""
EARLIER_RELEASES = [pytest.param(each, marks=pytest.mark.slow) for each in RELEASES[:-1]]


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    return functools.cache(lambda release: unpack(release, tmp_path_factory.mktemp("release")))


def run(environment, node, *arguments):
    line = [NODEDB, *arguments, "--url", url_of(node)]
    return subprocess.run(
        line, env=os.environ | environment, capture_output=True, text=True, check=False
    )


def command(environment, node, *arguments, refusal=""):
    done = run(environment, node, *arguments)
    assert bool(done.returncode) == bool(refusal), done.stdout + done.stderr
    assert refusal in done.stderr


def decommission(environment, node, node_id):
    """Below cluster version 21, the cluster refuses while a replica is moving to the new node."""

    def has_left():
        done = run(environment, node, "node", "decommission", str(node_id), "--wait")
        assert not done.returncode or "with 3 of 4 replicas" in done.stderr, done.stderr
        return not done.returncode

    wait_for(has_left, READY_SECONDS, "end of the replicas' moves")


def upgrade(node):
    assert node.stop() == 0
    node.environment = {}
    node.start()
    wait_for(lambda: is_ready(node), READY_SECONDS, "a ready node")


@pytest.mark.every_run
def test_the_record_of_structures_is_that_of_the_release(unpacked):
    assert described_release(unpacked(RELEASES[-1])) == lines_of(RELEASED)


@pytest.mark.parametrize("release", [*EARLIER_RELEASES, RELEASES[-1]])
def test_a_release_refuses_a_newer_store_and_its_backup(tmp_path, unpacked, release):
    old, backup = unpacked(release), tmp_path / "backup"
    with running(tmp_path / "store") as node:
        query(node, "CREATE TABLE t (id int PRIMARY KEY) WITH (distribution = 'replicated')")
        command(old, node, "backup", backup)
        assert node.stop() == 0
        node.environment = old
        with pytest.raises(NodeFailed, match=f"has format {STORE_FORMAT_VERSION}"):
            node.start()
    target = NodeProcess(tmp_path / "target")
    try:
        target.environment = old
        command(old, target.start(), "restore", backup, refusal=f"version {WIRE_VERSION}")
        upgrade(target)
        command({}, target, "restore", backup)
        shown = "SELECT distribution FROM nodedb_internal.table_distributions"
        assert query(target, shown) == [("replicated",)]
    finally:
        target.kill()


@pytest.mark.slow
def test_a_repository_serves_the_old_release_until_the_version_is_raised(tmp_path, unpacked):
    old, repository = unpacked(RELEASES[-1]), tmp_path / "repository"
    archive = "backup", "archive", repository, "--once"
    restore = "restore", repository, "--at", "latest", "--database"
    (tmp_path / "other").mkdir()
    with (
        running_cluster(tmp_path, 1, environment=old) as source,
        running_cluster(tmp_path / "other", 1, environment=old) as other,
    ):
        (node,), (target,) = source.nodes, other.nodes
        upgrade(node)
        command({}, node, *archive)
        query(node, TABLE.format("early"))
        command({}, node, *archive)
        command(old, target, *restore, "nodedb=before")
        with target.connect(dbname="before") as db:
            assert db.execute("SELECT count(*) FROM early").fetchall() == [(50,)]

        wait_for(lambda: is_raised(node), READY_SECONDS, "the new version")
        query(node, TABLE.format("late"))
        command(old, node, *archive)
        for client in (old, {}):
            command(client, target, *restore, "nodedb=after", refusal=f"version {WIRE_VERSION}")
        upgrade(target)
        command({}, target, *restore, "nodedb=after", refusal="backup needs cluster version")
        wait_for(lambda: is_raised(target), READY_SECONDS, "the new version")
        command({}, target, *restore, "nodedb=after")
        with target.connect(dbname="after") as db:
            assert db.execute("SELECT count(*) FROM late").fetchall() == [(50,)]


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
def test_old_nodes_replace_the_upgraded_ones(tmp_path, unpacked, release):
    old = unpacked(release)
    with running_cluster(tmp_path, environment=old) as cluster:
        query(cluster.nodes[0], TABLE.format("t0"))
        for node in cluster.nodes:
            upgrade(node)
        query(node, "ALTER TABLE t0 DROP CONSTRAINT t0_pkey, ADD PRIMARY KEY (name, id)")
        for place, node_id in enumerate(cluster.node_ids()):
            leaving, added = cluster.nodes[place], cluster.make_node(3 + place)
            query(leaving, TABLE.format(f"t{place + 1}"))
            cluster.nodes.append(added)
            added.environment = old
            added.start(READY_SECONDS)
            decommission(old, added, node_id)
            leaving.kill()
        for node in cluster.running():
            for table in ("t0", "t1", "t2", "t3"):
                query(node, f"INSERT INTO {table} VALUES (0, 'n7') ON CONFLICT DO NOTHING")
                assert query(node, f"SELECT count(*) FROM {table}") == [(50,)]
                assert query(node, f"SELECT id FROM {table} WHERE lower(name) = 'n7'") == [(7,)]

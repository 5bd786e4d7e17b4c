"""Releases refuse what they would misread; the last takes a cluster back until it is raised."""

import os
import subprocess

import pytest

from cluster.transport.config import WIRE_VERSION
from nodedb.storage.store import STORE_FORMAT_VERSION
from tests.golden.formats.record import RELEASED, described_release, lines_of
from tests.lib.cluster_process import READY_SECONDS, query, running_cluster
from tests.lib.node_process import NODEDB, NodeFailed, NodeProcess, running
from tests.lib.releases import RELEASES
from tests.lib.upgrading import raise_version, upgrade
from tests.upgrade.test_application import url_of

pytestmark = [pytest.mark.timeout(600), pytest.mark.distribution("auto")]
TABLE = """CREATE TABLE {0} (id int PRIMARY KEY, name text); CREATE UNIQUE INDEX ON {0} (lower(name));
    INSERT INTO {0} SELECT g, 'N' || g FROM generate_series(1, 50) g"""
EARLIER_RELEASES = [pytest.param(each, marks=pytest.mark.slow) for each in RELEASES[:-1]]


def run(environment, node, *arguments):
    line = [NODEDB, *arguments, "--url", url_of(node)]
    return subprocess.run(
        line, env=os.environ | environment, capture_output=True, text=True, check=False
    )


def command(environment, node, *arguments, refusal=""):
    done = run(environment, node, *arguments)
    assert bool(done.returncode) == bool(refusal), done.stdout + done.stderr
    assert refusal in done.stderr


@pytest.mark.every_run
def test_the_record_of_structures_is_that_of_the_release(release):
    assert described_release(release(RELEASES[-1])) == lines_of(RELEASED)


@pytest.mark.parametrize("commit", [*EARLIER_RELEASES, RELEASES[-1]])
def test_a_release_refuses_a_newer_store_and_its_backup(tmp_path, release, commit):
    old, backup = release(commit), tmp_path / "backup"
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


def test_a_repository_serves_the_old_release_until_the_version_is_raised(tmp_path, release):
    old, repository = release(RELEASES[-1]), tmp_path / "repository"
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

        raise_version(node)
        query(node, TABLE.format("late"))
        command(old, node, *archive)
        for client in (old, {}):
            command(client, target, *restore, "nodedb=after", refusal=f"version {WIRE_VERSION}")
        upgrade(target)
        command({}, target, *restore, "nodedb=after", refusal="backup needs cluster version")
        raise_version(target)
        command({}, target, *restore, "nodedb=after")
        with target.connect(dbname="after") as db:
            assert db.execute("SELECT count(*) FROM late").fetchall() == [(50,)]


def test_old_nodes_replace_the_upgraded_ones(tmp_path, release):
    old = release(RELEASES[-1])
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
            command(old, added, "node", "decommission", str(node_id), "--wait")
            leaving.kill()
        for node in cluster.running():
            for table in ("t0", "t1", "t2", "t3"):
                query(node, f"INSERT INTO {table} VALUES (0, 'n7') ON CONFLICT DO NOTHING")
                assert query(node, f"SELECT count(*) FROM {table}") == [(50,)]
                assert query(node, f"SELECT id FROM {table} WHERE lower(name) = 'n7'") == [(7,)]

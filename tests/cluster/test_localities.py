"""Databases that are kept in a locality, and a cluster that loses the smaller of its two regions."""

from __future__ import annotations

import contextlib
import json

import psycopg
import pytest

from tests.doctor.practice import run_doctor, url
from tests.lib.cluster_process import ClusterProcess, query, wait_sparingly
from tests.lib.node_process import run_to_end, running

pytestmark = [pytest.mark.timeout(180), pytest.mark.distribution("auto")]
SECONDS = 90
REGIONS = "us", "us", "eu", "eu", "eu"
"""The bootstrap node is in the smaller region, so every majority has to move."""
PLACE = """
    SELECT leaders_in, replicas_in, is_met FROM nodedb_internal.database_localities
    WHERE database = %s"""
LOSSES = "SELECT locality, stopped_groups IS NOT NULL FROM nodedb_internal.localities"
EU, US, BOTH = "region=eu", "region=us", "region=eu; region=us"
FILLED = "CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) VALUES (0), (0)"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = ClusterProcess(tmp_path_factory.mktemp("regions"), len(REGIONS))
    for node, region in zip(cluster.nodes, REGIONS, strict=True):
        node.flags += ["--locality", f"region={region}"]
    try:
        first = cluster.start().nodes[2]
        active = "SELECT count(*) FROM [SHOW NODES] WHERE state = 'active'"
        wait_sparingly(lambda: query(first, active) == [(5,)], SECONDS, "five nodes")
        yield cluster
    finally:
        cluster.close()
        print(cluster.logs())


def run(node, database, text):
    with node.connect(dbname=database) as connection:
        cursor = connection.execute(text)
        return cursor.fetchall() if cursor.description else []


def refusal(node, database, text):
    with pytest.raises(psycopg.Error) as caught:
        run(node, database, text)
    return f"{caught.value.sqlstate} {caught.value}"


def wait_for_place(node, database, *place):
    wait_sparingly(
        lambda: query(node, PLACE, database) == [place], SECONDS, f"{database} at {place}"
    )


def findings(node):
    report = json.loads(run_doctor("--url", url(node), "--format", "json")[1])
    return "\n".join(each["summary"] for each in report["findings"])


def test_what_is_refused(cluster):
    node = cluster.nodes[2]
    query(node, "CREATE ROLE clerk LOGIN")
    query(node, "CREATE DATABASE strict OWNER clerk")
    alter = "ALTER DATABASE strict SET nodedb."
    run(node, "strict", "CREATE TABLE spread (id int PRIMARY KEY) WITH (distribution = 'hash')")
    for text, words in (
        (f"{alter}leader_locality = 'region=mars'", "Available localities: region=eu; region=us."),
        (f"{alter}replica_locality = 'eu'", "22023 invalid value"),
        (f"{alter}replica_locality = '{US}'", "has nodes for only 2 of 3 replicas"),
        (f"{alter}replica_locality = '{EU}'", "They are public.spread."),
        (f"SET ROLE clerk; {alter}leader_locality = '{EU}'", "42501"),
        (f"{alter}leader_locality = '{US}'; {alter}replica_locality = '{EU}'", "22023"),
        (f"SET nodedb.leader_locality = '{EU}'", "55P02"),
        (f"ALTER SYSTEM SET nodedb.leader_locality = '{EU}'", "55P02"),
        (f"ALTER ROLE clerk IN DATABASE strict SET nodedb.replica_locality = '{EU}'", "55P02"),
        (f"CREATE FUNCTION f() RETURNS int SET nodedb.leader_locality = '{EU}' RETURN 1", "55P02"),
    ):
        assert words in refusal(node, "strict", text), text
    query(node, "CREATE DATABASE pictures")
    run(node, "pictures", "SELECT lo_create(0)")
    confining = f"ALTER DATABASE pictures SET nodedb.replica_locality = '{EU}'"
    assert '55000 database "pictures" has had large objects' in refusal(node, "pictures", confining)
    assert run(node, "strict", "SHOW nodedb.leader_locality") == [("",)], "it was rolled back"
    run(node, "strict", f"DROP TABLE spread; {alter}replica_locality = '{EU}'")
    run(node, "strict", FILLED)
    assert query(node, PLACE, "strict") == [(EU, EU, True)], "no row was ever outside"
    run(node, "strict", "SET ROLE clerk; ALTER DATABASE strict RESET ALL")
    query(node, "ALTER CLUSTER RESET ALL")
    assert run(node, "strict", "SHOW nodedb.replica_locality") == [(EU,)]
    ((home, group_id, *_),) = query(node, "SHOW RANGES FROM DATABASE strict")
    for text, words in (
        ("CREATE TABLE h (id int PRIMARY KEY) WITH (distribute_by = 'id')", "cannot be hashed"),
        ("SET nodedb.distribution = hash; CREATE TABLE h (id int)", "cannot be hashed"),
        ("ALTER TABLE t SET (distribution = 'hash')", "cannot be hashed"),
        ("SELECT lo_create(0)", "cannot be hashed"),
        (f"ALTER CLUSTER MOVE VSHARDS {home} TO GROUP 2", "asks for replicas in region=eu"),
        (f"ALTER CLUSTER MOVE VSHARDS 7 TO GROUP {group_id}", "asks for no locality"),
        (f"ALTER GROUP {group_id} MERGE INTO 2", "asks for replicas in region=eu"),
        (f"ALTER CLUSTER DECOMMISSION NODE {cluster.node_ids()[3]}", 'of database "strict"'),
    ):
        assert words in refusal(node, "strict", text), text


def test_a_locality_follows_its_database(cluster, tmp_path):
    node = cluster.nodes[2]
    query(node, "CREATE DATABASE first")
    run(node, "first", FILLED)
    query(node, f"ALTER DATABASE first SET nodedb.replica_locality = '{EU}'")
    query(node, "ALTER DATABASE first RENAME TO second")
    wait_for_place(node, "second", EU, EU, True)
    backups = str(tmp_path / "backups")
    done = run_to_end(["backup", backups, "--url", url(node)])
    assert done.returncode == 0, done.stderr
    query(node, "ALTER DATABASE second RESET nodedb.replica_locality")
    wait_sparingly(lambda: query(node, PLACE, "second")[0][1] == BOTH, SECONDS, "an ordinary group")
    query(node, "DROP DATABASE second")
    restore = ["restore", backups, "--database", "second", "--url"]
    done = run_to_end([*restore, url(node)])
    assert done.returncode == 0, done.stdout + done.stderr
    assert query(node, PLACE, "second") == [(EU, EU, True)], "it was loaded in its locality"
    with running(tmp_path / "alone") as alone:
        done = run_to_end([*restore, url(alone)])
        assert (done.returncode, "NOT IN ITS LOCALITY" in done.stdout) == (1, True), done.stderr
        assert run(alone, "second", "SELECT count(*) FROM t") == [(2,)]
        assert "database second is not where it asks to be" in findings(alone)
        again = f"ALTER DATABASE second SET nodedb.leader_locality = '{EU}'"
        assert "No node has a locality" in refusal(alone, "second", again)
        assert "55000 no voting node allows" in refusal(alone, "second", "CREATE TABLE more ()")
        run(alone, "second", "ALTER DATABASE second RESET ALL; CREATE TABLE more ()")
        assert query(alone, PLACE, "second") == [(None, None, True)]


def test_losing_the_smaller_region_stops_nothing(cluster):
    node = cluster.nodes[2]
    query(node, "CREATE DATABASE west")
    run(node, "west", FILLED)
    query(node, f"ALTER DATABASE west SET nodedb.leader_locality = '{US}'")
    query(node, "CREATE TABLE spread (id int PRIMARY KEY, n int) WITH (distribution = 'hash')")
    query(node, "INSERT INTO spread SELECT generate_series(1, 200), 0")
    wait_for_place(node, "west", US, BOTH, True)
    settled = [(EU, True), (US, False)]
    wait_sparingly(lambda: query(node, LOSSES) == settled, SECONDS, "all majorities in one region")
    told = findings(node)
    assert "the loss of region=us would stop nothing" in told
    assert "the loss of region=eu would stop the catalog" in told
    for lost in cluster.nodes[:2]:
        lost.kill()

    def writes(database, table, count):
        with contextlib.suppress(psycopg.Error):
            return len(run(node, database, f"UPDATE {table} SET n = 1 RETURNING 1")) == count
        return False

    wait_sparingly(lambda: writes("nodedb", "spread", 200), SECONDS, "a write to all hashed rows")
    wait_sparingly(lambda: writes("west", "t", 2), SECONDS, "a write to the home")
    wait_for_place(node, "west", EU, BOTH, False)
    cluster.start([0, 1])
    wait_for_place(node, "west", US, BOTH, True)


def test_hashed_tables_do_not_depend_on_the_locality_of_another_database(tmp_path):
    cluster = ClusterProcess(tmp_path, 3, "--num-groups", "1", "--replication-factor", "1")
    for node, region in zip(cluster.nodes, (EU, EU, US), strict=True):
        node.flags += ["--locality", region]
    with contextlib.closing(cluster):
        node = cluster.start().nodes[0]
        wait_sparingly(
            lambda: query(node, LOSSES) == [(EU, True), (US, False)], SECONDS, "all nodes"
        )
        query(
            node, "CREATE TABLE h WITH (distribution = 'hash') AS SELECT generate_series(1, 50) n"
        )
        query(node, "CREATE DATABASE west")
        query(node, f"ALTER DATABASE west SET nodedb.replica_locality = '{US}'")
        run(node, "west", FILLED)
        assert "the loss of region=us would stop group 2; database west" in findings(node)
        cluster.nodes[2].kill()
        wait_for_place(node, "west", None, US, False)
        assert len(query(node, "UPDATE h SET n = 0 RETURNING n")) == 50
        assert "database west is not where it asks to be: group 2 has no leader" in findings(node)

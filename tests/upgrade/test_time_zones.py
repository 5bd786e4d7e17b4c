"""Indexes and generated columns stay right while nodes get another release of ``tzdata``.

The two releases are copies of the installed one. To try real ones instead, name the folders of one
up to 2026.1 and of one from 2026.6 on in ``TEST_TZDATA``, with a colon between them.
"""

import os
import shutil
from pathlib import Path

import psycopg
import pytest
import tzdata

from nodedb.cli.main import main
from tests.doctor.practice import url
from tests.lib.cluster_process import query, wait_for
from tests.lib.releases import RELEASES
from tests.lib.upgrading import raise_version, upgrade, upgrade_all
from tests.upgrade.test_changed_keys import ALERTS, OUTDATED, nodes_of, wait_until_clean

pytestmark = pytest.mark.timeout(600)
LOCAL = "(at AT TIME ZONE 'America/Vancouver')"
GENERATED = f"local timestamp GENERATED ALWAYS AS {LOCAL} STORED"
SCHEMA = f"""
CREATE TABLE visit (at timestamptz, {GENERATED}) WITH (distribution = 'hash');
CREATE UNIQUE INDEX by_local ON visit ({LOCAL});
CREATE TABLE booking (at timestamptz, {GENERATED}, EXCLUDE ({LOCAL} WITH =))
    WITH (distribution = 'replicated');
CREATE TABLE yearly (at timestamptz, {GENERATED}) PARTITION BY RANGE ({LOCAL});
CREATE TABLE rest PARTITION OF yearly DEFAULT;
CREATE UNIQUE INDEX ON rest ({LOCAL});
CREATE INDEX by_utc ON visit ((at AT TIME ZONE 'UTC'))
"""
TABLES = "visit", "booking", "yearly"


@pytest.fixture(scope="module")
def tzdatas(tmp_path_factory) -> list[str]:
    """Return folders with a ``tzdata`` in which Vancouver has a winter time, and has none."""
    if real := os.environ.get("TEST_TZDATA"):
        return real.split(":")
    made = []
    for number, rules in enumerate(("Los_Angeles", "Phoenix")):
        folder = tmp_path_factory.mktemp(rules)
        zones = (
            shutil.copytree(Path(tzdata.__file__).parent, folder / "tzdata") / "zoneinfo/America"
        )
        shutil.copy(zones / rules, zones / "Vancouver")
        (about := folder / f"tzdata-{number}.dist-info").mkdir()
        (about / "METADATA").write_text(f"Name: tzdata\nVersion: {number}\n")
        made.append(str(folder))
    return made


@pytest.fixture(autouse=True)
def _by_each_nodes_indexes(monkeypatch) -> None:
    monkeypatch.setenv("PGOPTIONS", "-c enable_seqscan=off -c nodedb.forwarding=off")


def installing(folder: str, environment: dict[str, str]) -> dict[str, str]:
    path = (os.environ | environment).get("PYTHONPATH")
    return environment | {"PYTHONPATH": f"{folder}:{path}" if path else folder}


def insert(table: str, day: int) -> str:
    return f"INSERT INTO {table} VALUES ('2026-12-{day} 20:00Z')"


def verify(node, day: int, hour: int) -> None:
    for table in TABLES:
        look_up = f"SELECT count(*) FROM {table} WHERE {LOCAL} = '2026-12-{day} {hour}:00'"
        assert query(node, look_up) == [(1,)], table
        with pytest.raises(psycopg.IntegrityError):
            query(node, insert(table, day))


def verify_writers_meet(first, second) -> None:
    for table in TABLES:
        with first.connect() as holder:
            holder.execute(f"BEGIN; {insert(table, 20)}")
            with pytest.raises(psycopg.errors.LockNotAvailable):
                query(second, f"SET lock_timeout = 200; {insert(table, 20)}")
            holder.execute("ROLLBACK")


def verify_renewed(nodes) -> None:
    stale = " UNION ".join(f"SELECT 1 FROM {each} WHERE local <> {LOCAL}" for each in TABLES)
    wait_for(lambda: not query(nodes[0], stale), 120, "generated columns")
    wait_until_clean(nodes)
    for node in nodes:
        verify(node, 1, 13)
        assert "by_local" in str(query(node, f"EXPLAIN SELECT FROM visit WHERE {LOCAL} = 'epoch'"))


@pytest.mark.parametrize(
    ("commit", "size"),
    [
        ("", 1),
        pytest.param("", 3, marks=pytest.mark.slow),
        pytest.param(RELEASES[-1], 3, marks=pytest.mark.slow),
    ],
)
def test_nodes_get_newer_time_zones(tmp_path, tzdatas, release, commit: str, size: int) -> None:
    earlier = installing(tzdatas[0], release(commit) if commit else {})
    with nodes_of(tmp_path, earlier, size) as nodes:
        query(nodes[0], SCHEMA)
        query(nodes[0], "; ".join(insert(each, 1) for each in TABLES))
        verify(nodes[0], 1, 12)
        for day, node in enumerate(nodes, 2):
            upgrade(node, installing(tzdatas[1], {}))
            verify(node, 1, 13)
            query(node, "; ".join(insert(each, day) for each in TABLES))
            assert ("by_utc",) not in query(node, OUTDATED)
            if node is not nodes[-1]:
                verify(nodes[-1], day, 12)
                verify_writers_meet(node, nodes[-1])
                verify_writers_meet(nodes[-1], node)
        if commit:
            raise_version(nodes[0])
        verify_renewed(nodes)


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_indexes_that_record_no_time_zones(tmp_path, tzdatas, release, size: int) -> None:
    with nodes_of(tmp_path, installing(tzdatas[0], release("820dd788")), size) as nodes:
        query(nodes[0], SCHEMA)
        query(nodes[0], "; ".join(insert(each, 1) for each in TABLES))
        verify(nodes[0], 1, 12)
        upgrade_all(nodes, installing(tzdatas[1], {}))
        for day, node in enumerate(nodes, 2):
            verify(node, 1, 13)
            query(node, "; ".join(insert(each, day) for each in TABLES))
            assert ("by_utc",) not in query(node, OUTDATED)
        verify_renewed(nodes)


def test_an_older_nodes_open_transaction_holds_no_write_up(tmp_path, tzdatas, release) -> None:
    earlier = installing(tzdatas[0], release(RELEASES[-1]))
    look_up = f"SELECT count(*) FROM t WHERE {LOCAL} = '2026-12-1 12:00'"
    with nodes_of(tmp_path, earlier, 3) as (old, _, node), old.connect() as holder:
        query(old, f"CREATE TABLE t (at timestamptz); CREATE INDEX ON t ({LOCAL})")
        holder.execute("BEGIN; LOCK t IN ROW EXCLUSIVE MODE")
        assert holder.execute(look_up).fetchall() == [(0,)]
        upgrade(node, installing(tzdatas[1], {}))
        query(node, f"SET lock_timeout = '30s'; {insert('t', 1)}")
        assert holder.execute(look_up).fetchall() == [(1,)]


def test_a_backup_is_restored_under_newer_time_zones(tmp_path, tzdatas) -> None:
    backup = str(tmp_path / "backup")
    with nodes_of(tmp_path, installing(tzdatas[0], {}), 1) as (node,):
        query(node, f"{SCHEMA}; {'; '.join(insert(each, 1) for each in TABLES)}")
        query(node, f"CREATE TABLE d (at timestamptz); CREATE UNIQUE INDEX ON d (({LOCAL}::date))")
        query(node, f"{insert('d', 1)}, ('2026-12-01 07:30Z')")
        assert main(["backup", "--url", url(node), backup]) == 0
    (second := tmp_path / "second").mkdir()
    with nodes_of(second, installing(tzdatas[1], {}), 1) as (node,):
        assert main(["restore", "--url", url(node), backup]) == 0
        wait_for(lambda: "public.d has duplicates" in str(query(node, ALERTS)), 60, "the alert")
        assert query(node, "DELETE FROM d RETURNING 1") == [(1,), (1,)]
        verify_renewed([node])

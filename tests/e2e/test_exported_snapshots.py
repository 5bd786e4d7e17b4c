"""Transactions that read at a snapshot which another has exported, at any process."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from psycopg import errors

from tests.lib.cluster_process import READY_SECONDS, running_cluster, wait_for
from tests.lib.machine_process import one_in_each
from tests.lib.node_process import running

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

Sessions = list[psycopg.Connection]
REPEATABLE = "REPEATABLE READ"


@pytest.fixture(
    scope="module",
    params=[
        "one node",
        *(
            pytest.param(layout, marks=pytest.mark.slow)
            for layout in ("three groups", "three processes", "three nodes", "spread nodes")
        ),
    ],
)
def connected(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Sessions]:
    folder, layout = tmp_path_factory.mktemp("snapshots"), request.param
    if layout.endswith("nodes"):
        flags = ("--num-groups", "3") if layout == "spread nodes" else ()
        with running_cluster(folder, 3, *flags) as cluster:
            yield [node.connect() for node in cluster.nodes]
    elif layout == "three processes":
        with running(folder / "store", "--processes", "3") as node:
            yield one_in_each(node, 3)
    else:
        with running(folder / "store", groups="3" if layout == "three groups" else "") as node:
            yield [node.connect() for _ in range(3)]


@pytest.fixture
def sessions(connected: Sessions) -> Iterator[Sessions]:
    """An exporter, an importer and a writer, and ten accounts with 100 each."""
    connected[2].execute(
        "CREATE TABLE account (id int PRIMARY KEY, amount int);"
        "INSERT INTO account SELECT generate_series(1, 10), 100"
    )
    yield connected
    for session in connected:
        session.execute("ROLLBACK")
    connected[2].execute("DROP TABLE account")


def one(session: psycopg.Connection, text: str) -> Any:
    return session.execute(text).fetchone()[0]


def total(session: psycopg.Connection) -> int:
    return one(session, "SELECT sum(amount) FROM account")


def export(session: psycopg.Connection, modes: str = REPEATABLE) -> str:
    session.execute(f"BEGIN ISOLATION LEVEL {modes}")
    return one(session, "SELECT pg_export_snapshot()")


def begin_at(session: psycopg.Connection, name: str, modes: str = REPEATABLE) -> None:
    session.execute(f"BEGIN ISOLATION LEVEL {modes}")
    session.execute(f"SET TRANSACTION SNAPSHOT '{name}'")


@pytest.mark.parametrize("level", [REPEATABLE, "READ COMMITTED"])
def test_an_importer_sees_what_was_committed_then(sessions: Sessions, level: str) -> None:
    exporter, importer, writer = sessions
    name = export(exporter, level)
    exporter.execute("INSERT INTO account VALUES (11, 5)")
    writer.execute("UPDATE account SET amount = 0")
    begin_at(importer, name)
    exporter.execute("COMMIT")
    assert total(importer) == 1000
    assert one(importer, "SELECT amount FROM account WHERE id = 3") == 100
    importer.execute("COMMIT")
    assert total(importer) == 5


@pytest.mark.parametrize("ending", ["COMMIT", "ROLLBACK"])
def test_a_snapshot_ends_with_its_transaction(sessions: Sessions, ending: str) -> None:
    exporter, importer, _ = sessions
    name = export(exporter)
    exporter.execute(ending)
    with pytest.raises(errors.InvalidParameterValue, match="invalid snapshot identifier"):
        begin_at(importer, name)


def test_an_importer_writes_only_what_nobody_has_changed_since(sessions: Sessions) -> None:
    exporter, importer, writer = sessions
    name = export(exporter)
    writer.execute("UPDATE account SET amount = 0 WHERE id = 1")
    begin_at(importer, name)
    importer.execute("UPDATE account SET amount = 0 WHERE id = 2")
    importer.execute("COMMIT")
    begin_at(importer, name)
    with pytest.raises(errors.SerializationFailure):
        importer.execute("UPDATE account SET amount = amount + 1 WHERE id = 1")
    assert total(writer) == 800


def test_a_serializable_importer_answers_for_commits_before_it_began(sessions: Sessions) -> None:
    exporter, importer, writer = sessions
    name = export(exporter, "SERIALIZABLE")
    writer.execute(
        "BEGIN ISOLATION LEVEL SERIALIZABLE;"
        "UPDATE account SET amount = (SELECT sum(amount) FROM account) WHERE id = 1; COMMIT"
    )
    begin_at(importer, name, "SERIALIZABLE")
    assert total(importer) == 1000
    with pytest.raises(errors.SerializationFailure):
        importer.execute("UPDATE account SET amount = 1000 WHERE id = 2; COMMIT")


@pytest.mark.parametrize(
    ("exported", "imported", "message"),
    [
        (REPEATABLE, "SERIALIZABLE", "from a non-serializable transaction"),
        ("SERIALIZABLE READ ONLY", "SERIALIZABLE", "from a read-only transaction"),
        ("SERIALIZABLE", "SERIALIZABLE READ ONLY DEFERRABLE", "must not be READ ONLY DEFERRABLE"),
    ],
)
def test_modes_must_fit(sessions: Sessions, exported: str, imported: str, message: str) -> None:
    with pytest.raises(errors.FeatureNotSupported, match=message):
        begin_at(sessions[1], export(sessions[0], exported), imported)


def test_a_snapshot_is_for_its_database(sessions: Sessions) -> None:
    name = export(sessions[0])
    with (
        psycopg.connect(sessions[1].info.dsn, dbname="postgres", autocommit=True) as other,
        pytest.raises(errors.FeatureNotSupported, match="from a different database"),
    ):
        begin_at(other, name)


def test_an_index_that_is_newer_than_the_snapshot_is_not_read(sessions: Sessions) -> None:
    exporter, importer, writer = sessions
    name = export(exporter)
    writer.execute("BEGIN; UPDATE account SET amount = 0; CREATE INDEX ON account (amount); COMMIT")
    begin_at(importer, name)
    importer.execute("SET LOCAL enable_seqscan = off")
    assert one(importer, "SELECT count(*) FROM account WHERE amount = 100") == 10


def test_a_dump_lists_the_definitions_of_its_snapshot(sessions: Sessions) -> None:
    dumper, _, writer = sessions
    listed = "SELECT count(*) FROM pg_rewrite r JOIN pg_class c ON c.oid = ev_class AND relname ="
    export(dumper, f"{REPEATABLE} READ ONLY")
    writer.execute("CREATE VIEW later AS SELECT 1")
    assert one(dumper, f"{listed} 'later'") == 0
    dumper.execute("COMMIT")
    assert one(dumper, f"{listed} 'later'") == 1
    writer.execute("DROP VIEW later")


def test_an_importer_lists_the_definitions_of_the_snapshot(sessions: Sessions) -> None:
    exporter, importer, writer = sessions
    listed = (
        "SELECT array_agg(relname || '.' || attname ORDER BY relname, attnum) FROM pg_attribute"
        " JOIN pg_class c ON c.oid = attrelid"
        " WHERE relnamespace = 'public'::regnamespace AND relkind = 'r' AND attnum > 0"
    )
    writer.execute("CREATE TYPE mood AS ENUM ('glad'); CREATE TABLE earlier (m mood)")
    name = export(exporter)
    for change in (
        "SELECT 1",
        "DROP TABLE earlier; DROP TYPE mood; CREATE TABLE later (n int); ALTER TABLE account ADD x int",
    ):
        writer.execute(change)
        begin_at(importer, name, f"{REPEATABLE} READ ONLY")
        assert one(importer, listed) == ["account.id", "account.amount", "earlier.m"]
        assert total(importer) == 1000
        importer.execute("COMMIT")
    assert one(importer, listed) == ["account.id", "account.amount", "account.x", "later.n"]
    writer.execute("DROP TABLE later")


def test_versions_are_kept_for_a_snapshot_that_nobody_reads_yet(tmp_path: Path) -> None:
    with running(tmp_path / "store", "--gc-ttl-seconds", "1") as node:
        exporter, importer, writer = (node.connect() for _ in range(3))
        writer.execute("CREATE TABLE account AS SELECT 100 AS amount")
        name = export(exporter, "READ COMMITTED")
        writer.execute("UPDATE account SET amount = 0")
        then = one(writer, "SELECT clock_timestamp()::text")

        def is_collected_past(age: str) -> bool:
            writer.execute("UPDATE account SET amount = 0")
            writer.execute("VACUUM")
            return one(writer, f"SELECT clock_timestamp() - '{then}'::timestamptz > '{age}'")

        wait_for(lambda: is_collected_past("3 seconds"), READY_SECONDS, "old version")
        begin_at(importer, name)
        assert total(importer) == 100

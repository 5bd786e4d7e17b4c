"""The cluster takes its backups and archives its log itself, and shows how that goes."""

from __future__ import annotations

import os
import signal
import urllib.request
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import psutil
import psycopg
import pytest
from psycopg.rows import dict_row

from nodedb.backup.keys import make_key_file
from nodedb.cli.backup.command import connect
from nodedb.cli.backup.files import BackupReader
from nodedb.cli.backup.restore_staged import Restore
from nodedb.cli.main import main
from tests.e2e.test_backup import url_of
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.machine_process import eventually, is_running
from tests.lib.node_process import NodeProcess, running
from tests.lib.object_store import ENVIRONMENT, running_s3

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

SECONDS = 90
SLOTS = "SELECT slot_name FROM pg_replication_slots"


def shown(node: NodeProcess, statement: str, **more: Any) -> list[dict[str, Any]]:
    with psycopg.connect(node.dsn(**more), autocommit=True, row_factory=dict_row) as connection:
        return connection.execute(statement).fetchall()


def job(node: NodeProcess, kind: str, **wanted: Any) -> dict[str, Any]:
    """Wait for a job whose columns are so."""

    def find() -> dict[str, Any] | None:
        jobs = shown(node, "SHOW BACKUP JOBS")
        return next((j for j in jobs if j | wanted | {"kind": kind} == j), None)

    return wait_for(find, SECONDS, f"{kind} with {wanted}")


def set_up(node: NodeProcess, **settings: object) -> None:
    for name, value in settings.items():
        query(node, f"ALTER CLUSTER SET backup_{name} = '{value}'")


def wait_until_archived(node: NodeProcess) -> None:
    [(now,)] = query(node, "SELECT clock_timestamp()")
    reach = "SELECT 1 FROM nodedb_internal.backups WHERE restorable_until > %s"
    wait_for(lambda: query(node, reach, now), SECONDS, "archived log")


def backup_alerts(node: NodeProcess) -> list[str]:
    return [each["summary"] for each in shown(node, "SHOW ALERTS") if "Backup" in each["name"]]


def metrics(node: NodeProcess) -> dict[str, float]:
    with urllib.request.urlopen(node.http_url + "/metrics", timeout=10) as answer:
        lines = answer.read().decode().splitlines()
    pairs = (line.rsplit(" ", 1) for line in lines if line.startswith("nodedb_backup_"))
    return {name.removeprefix("nodedb_backup_"): float(value) for name, value in pairs}


def workers(node: NodeProcess) -> list[int]:
    found = []
    for child in psutil.Process(node.process_id).children(recursive=True):
        try:
            found += [child.pid] if "cli.backup.worker" in " ".join(child.cmdline()) else []
        except psutil.NoSuchProcess:
            continue
    return found


@pytest.fixture(scope="module")
def keyed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    folder = tmp_path_factory.mktemp("scheduled")
    make_key_file(folder / "key")
    with running(folder / "store", "--backup-key-file", str(folder / "key")) as node:
        query(node, "CREATE TABLE t AS SELECT generate_series(1, 100) AS n")
        query(node, "CREATE ROLE watcher LOGIN IN ROLE pg_monitor; CREATE ROLE nobody LOGIN")
        yield node


@pytest.fixture
def node(keyed: NodeProcess) -> Iterator[NodeProcess]:
    set_up(keyed, archive_interval="200ms")
    yield keyed
    query(keyed, "ALTER CLUSTER RESET ALL")
    wait_for(lambda: not query(keyed, SLOTS), SECONDS, "release of the slot")
    wait_for(lambda: not workers(keyed), SECONDS, "end of the backup process")
    wait_for(lambda: not backup_alerts(keyed), SECONDS, "end of the alerts")


def test_a_location_is_all_that_it_takes(node: NodeProcess, tmp_path: Path) -> None:
    assert shown(node, "SHOW BACKUPS") == shown(node, "SHOW BACKUP JOBS") == workers(node) == []
    set_up(node, location=tmp_path)
    wait_until_archived(node)
    query(node, "INSERT INTO t VALUES (101)")
    wait_until_archived(node)
    first = shown(node, "SHOW BACKUPS", user="watcher")[0]
    assert (first["kind"], first["rows"], first["encrypted"]) == ("full", 100, True)
    backup = job(node, "backup", status="waiting", succeeded_at=first["taken_at"])
    assert backup["next_at"] > first["taken_at"]
    figures = metrics(node)
    assert figures["last_success_timestamp_seconds"] == first["taken_at"].timestamp()
    assert "archive_lag_seconds" in figures
    assert len(shown(node, "SHOW BACKUP JOBS", user="watcher")) == 3
    for statement in ("SHOW BACKUPS", "SELECT * FROM nodedb_internal.backup_jobs"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            shown(node, statement, user="nobody")
    key = ["--key-file", str(node.store.parent / "key")]
    until = first["restorable_until"].isoformat()
    restore = ["restore", "--url", url_of(node), str(tmp_path), *key]
    assert main([*restore, "--table", "t=newest", "--at", until]) == 0
    assert main([*restore, "--table", "t=oldest", "--backup", first["name"]]) == 0
    assert query(node, "SELECT (SELECT max(n) FROM oldest), max(n) FROM newest") == [(100, 101)]
    job(node, "restore", status="succeeded", progress=1.0)
    set_up(node, archive_log="off")
    wait_for(lambda: not query(node, SLOTS), SECONDS, "release of the slot")
    set_up(node, archive_log="on")
    wait_until_archived(node)
    before, after = shown(node, "SHOW BACKUPS")
    assert before["restorable_until"] < after["taken_at"]
    assert any(each["kind"] == "archive gap" for each in shown(node, "SHOW EVENTS"))


def test_the_repository_is_measured_as_it_is_stored(node: NodeProcess, tmp_path: Path) -> None:
    query(node, "CREATE TABLE dull AS SELECT repeat('x', 500) FROM generate_series(1, 2000)")
    set_up(node, archive_log="off", location=tmp_path)
    (backup,) = wait_for(lambda: shown(node, "SHOW BACKUPS"), SECONDS, "a backup")

    def size_if_shown() -> int:
        """A lease comes and goes, and the backup may be listed before it is measured."""
        (repository,) = shown(node, "TABLE nodedb_internal.backup_repository", user="watcher")
        try:
            size = sum(path.stat().st_size for path in tmp_path.rglob("*") if path.is_file())
        except FileNotFoundError:
            return 0
        return size if repository["bytes"] == pytest.approx(size, abs=1000) else 0

    stored = wait_for(size_if_shown, SECONDS, "size as it is stored")
    assert backup["bytes"] > 5 * stored
    query(node, "DROP TABLE dull")


def test_backups_follow_the_schedule_and_old_ones_go(node: NodeProcess, tmp_path: Path) -> None:
    set_up(node, schedule="1 second", archive_log="off", retention=0, location=tmp_path)
    wait_for(lambda: len(shown(node, "SHOW BACKUPS")) > 1, SECONDS, "second backup")
    first, second, *_ = shown(node, "SHOW BACKUPS")
    assert (second["kind"], second["parent"]) == ("incremental", first["name"])
    assert first["restorable_until"] == first["taken_at"]
    set_up(node, full_interval=0, retention="1ms")

    def kinds() -> set[str]:
        return {each["kind"] for each in shown(node, "SHOW BACKUPS")}

    wait_for(lambda: kinds() == {"full"}, SECONDS, "pruning of the first series")
    assert not (tmp_path / "backups" / first["name"]).exists()


def test_each_full_backup_is_followed_by_a_pruning(node: NodeProcess, tmp_path: Path) -> None:
    settings = {"archive_log": "off", "full_interval": 0, "retention": "1ms"}
    set_up(node, schedule="1 second", **settings, location=tmp_path)
    for _ in range(2):  # The second time no setting has changed that would ask for one.
        newest = wait_for(lambda: shown(node, "SHOW BACKUPS"), SECONDS, "a backup")[-1]
        assert newest["kind"] == "full"
        summary = tmp_path / "backups" / newest["name"]
        wait_for(lambda summary=summary: not summary.exists(), SECONDS, "its pruning")
    assert list((tmp_path / "backups").iterdir())


def test_a_damaged_backup_is_noted_and_followed_by_a_full_one(
    node: NodeProcess, tmp_path: Path
) -> None:
    set_up(node, schedule="0 0 29 2 *", archive_log="off", location=tmp_path)
    (first,) = wait_for(lambda: shown(node, "SHOW BACKUPS"), SECONDS, "first backup")
    (tmp_path / "manifests" / first["name"]).unlink()
    set_up(node, schedule="1 second")
    note = f"{first['name']} is missing; taking a full backup"
    wait_for(lambda: note in str(shown(node, "SHOW EVENTS")), SECONDS, "event")
    wait_for(lambda: len(shown(node, "SHOW BACKUPS")) > 1, SECONDS, "second backup")
    assert shown(node, "SHOW BACKUPS")[1]["kind"] == "full"


def test_a_failure_is_shown_until_it_is_mended(node: NodeProcess, tmp_path: Path) -> None:
    (tmp_path / "disk").write_text("no folder")
    set_up(node, location=tmp_path / "disk" / "backups")
    assert str(tmp_path) in job(node, "backup", status="failed")["error"]
    assert str(tmp_path) in wait_for(lambda: backup_alerts(node), SECONDS, "alert")[0]
    assert metrics(node)['failures_total{task="backup"}'] > 0
    assert any(each["kind"] == "backup failed" for each in shown(node, "SHOW EVENTS"))
    (tmp_path / "disk").unlink()
    (tmp_path / "disk").mkdir()
    wait_until_archived(node)
    job(node, "backup", status="waiting", failures=0, error=None)
    wait_for(lambda: not backup_alerts(node), SECONDS, "end of the alert")


def test_a_killed_process_is_replaced(node: NodeProcess, tmp_path: Path) -> None:
    set_up(node, location=tmp_path)
    wait_until_archived(node)
    [first] = workers(node)
    os.kill(first, signal.SIGKILL)
    wait_for(lambda: set(workers(node)) - {first}, SECONDS, "new process")
    query(node, "INSERT INTO t VALUES (102)")
    wait_until_archived(node)
    job(node, "backup", status="waiting", failures=0)
    assert any("process failed" in each["message"] for each in shown(node, "SHOW EVENTS"))


def test_no_backup_is_written_into_half_a_repository(node: NodeProcess, tmp_path: Path) -> None:
    set_up(node, schedule="", location=tmp_path / "a")
    wait_until_archived(node)
    [first] = shown(node, "SHOW BACKUPS")
    set_up(node, archive_interval="1h")
    (tmp_path / "a").rename(tmp_path / "gone")
    set_up(node, schedule="1 second")

    def is_new() -> bool:
        names = [each["name"] for each in shown(node, "SHOW BACKUPS")]
        is_failed = bool(job(node, "backup")["failures"])
        return is_failed or bool(names and first["name"] not in names)

    wait_for(is_new, SECONDS, "backup, or its failure")
    assert (tmp_path / "a" / "repository.json").exists() or not (
        tmp_path / "a" / "backups"
    ).exists()


def test_the_slot_goes_with_its_location(node: NodeProcess, tmp_path: Path) -> None:
    """Also if the repository is gone; a slot of somebody else stays."""
    query(node, "SELECT pg_create_logical_replication_slot('other', 'test_decoding')")
    set_up(node, location=tmp_path / "a")
    wait_until_archived(node)
    first = set(query(node, SLOTS))
    set_up(node, location=tmp_path / "b")
    wait_for(lambda: set(query(node, SLOTS)) - first, SECONDS, "new slot")
    assert set(query(node, SLOTS)) & first == {("other",)}
    wait_until_archived(node)
    (tmp_path / "b").rename(tmp_path / "gone")
    (tmp_path / "b").write_text("no folder")
    query(node, "INSERT INTO t VALUES (103)")
    job(node, "archive", status="failed")
    query(node, "ALTER CLUSTER RESET backup_location")
    wait_for(lambda: query(node, SLOTS) == [("other",)], SECONDS, "release of the slot")
    query(node, "SELECT pg_drop_replication_slot('other')")


@pytest.mark.parametrize(
    ("name", "value", "said"),
    [
        ("location", "backups", "must be an absolute path"),
        ("location", "s3://me:hush@bucket/x", "holds no credentials"),
        ("location", "s3://bucket/x?secret_key=hush", "holds no credentials"),
        ("location", "ftp://host/x", "not ftp://"),
        ("location", "/" + "x" * 900, "at most 900 characters"),
        ("schedule", "often", "invalid schedule"),
        ("archive_interval", "0", "outside the valid range"),
    ],
    ids=lambda text: text[:30],
)
def test_bad_settings(keyed: NodeProcess, name: str, value: str, said: str) -> None:
    with pytest.raises(psycopg.errors.InvalidParameterValue, match=said) as refusal:
        set_up(keyed, **{name: value})
    assert "hush" not in str(refusal.value)


def test_commands_are_jobs_too(keyed: NodeProcess, tmp_path: Path) -> None:
    query(keyed, "CREATE TABLE wide AS SELECT repeat('x', 1000) FROM generate_series(1, 20000)")
    seen: list[dict[str, Any]] = []
    client = connect(url_of(keyed))
    client.receive(
        "COPY nodedb_internal.backup TO STDOUT",
        lambda _: seen or seen.append(job(keyed, "backup", scheduled=False, status="running")),
    )
    client.close()
    assert seen[0]["progress"] < 1
    query(keyed, "DROP TABLE wide")
    assert main(["backup", "--url", url_of(keyed), str(tmp_path / "b")]) == 0
    reader = BackupReader(tmp_path / "b")
    restore = Restore(reader, {"nodedb": "copy"}, url_of(keyed))
    restore.begin()
    restore.load(reader, restore.tables)
    restore.close()
    assert "nodedb as copy" in job(keyed, "restore", status="running", progress=1.0)["description"]
    keyed.stop()
    keyed.start()
    job(keyed, "restore", status="interrupted")
    query(keyed, "DROP DATABASE nodedb_restore")
    assert shown(keyed, "SHOW BACKUP JOBS") == []


@pytest.mark.sample(1)
@pytest.mark.parametrize("flags", [(), ("--processes", "2")], ids=["one process", "two"])
def test_a_run_that_was_missed_is_made_up(tmp_path: Path, flags: tuple[str, ...]) -> None:
    with running(tmp_path / "store", *flags) as node:
        set_up(node, schedule="", archive_interval="200ms", location=tmp_path / "backups")
        wait_until_archived(node)
        [(then, cron)] = query(
            node,
            "SELECT t, to_char(t AT TIME ZONE 'UTC', 'SS MI HH24 DD MM *') "
            "FROM date_trunc('second', now() + '10 s') t",
        )
        set_up(node, schedule=cron)
        job(node, "backup", next_at=then)
        assert node.stop() == 0
        assert "Traceback" not in node.log()
        wait_for(lambda: datetime.now(UTC) > then, SECONDS, "time of the run")
        node.start()
        made_up = "SELECT 1 FROM nodedb_internal.backups WHERE taken_at > %s"
        wait_for(lambda: query(node, made_up, then), SECONDS, "backup")
        assert job(node, "backup", status="waiting")["next_at"].year > then.year


def test_another_node_takes_over(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """In an object store, with the credentials in the nodes' environment."""
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    make_key_file(tmp_path / "key")
    flags = ("--backup-key-file", str(tmp_path / "key"))
    with running_s3() as s3, running_cluster(tmp_path, 3, *flags) as cluster:
        location = f"s3://{s3.new_bucket()}/all?endpoint=http://127.0.0.1:{s3.port}"
        query(cluster.nodes[0], "CREATE TABLE t AS SELECT 1 AS n")
        set_up(cluster.nodes[0], archive_interval="500ms", location=location)
        wait_until_archived(cluster.nodes[0])
        first_id = job(cluster.nodes[0], "archive", status="running")["node_id"]
        first = cluster.nodes[cluster.node_ids().index(first_id)]
        [process] = workers(first)
        other = next(each for each in cluster.nodes if each is not first)
        first.kill()
        wait_for(lambda: not is_running(process), SECONDS, "end of the dead node's process")
        wait_for(
            lambda: job(other, "archive", status="running")["node_id"] != first_id, SECONDS, "heir"
        )
        eventually(other, "INSERT INTO t VALUES (2) RETURNING n")
        wait_until_archived(other)
        # The first backup and the log have it all: there is no gap.
        oldest = shown(other, "SHOW BACKUPS")[0]
        assert oldest["restorable_until"] >= job(other, "archive")["started_at"]
        at = ["--at", "latest", "--key-file", flags[1]]
        assert main(["restore", "--url", url_of(other), location, "--table", "t=back", *at]) == 0
        assert query(other, "SELECT DISTINCT n FROM back ORDER BY n") == [(1,), (2,)]
        set_up(other, schedule="1 second")
        wait_for(lambda: len(shown(other, "SHOW BACKUPS")) > 1, SECONDS, "backup by the heir")
        assert ENVIRONMENT["AWS_SECRET_ACCESS_KEY"] not in cluster.logs()
        query(other, "ALTER CLUSTER RESET backup_location")
        wait_for(lambda: not query(other, SLOTS), SECONDS, "release of the slot")

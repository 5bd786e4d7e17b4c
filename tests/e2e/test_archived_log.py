"""The archived log as an operator meets it: the commands, and whatever goes wrong around it."""

from __future__ import annotations

import contextlib
import json
import shutil
import signal
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg
import pytest
from msgspec.structs import replace

from nodedb.backup.catalog.saved import decode_saved
from nodedb.backup.errors import BackupFailed, StoreFailed
from nodedb.backup.log import changed_rows, writing
from nodedb.backup.log.archiver import Archiver, slot_name, stop_archiving
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.log.history import catalog_events
from nodedb.backup.log.maintenance import log_faults, needless_log
from nodedb.backup.log.moments import restorable
from nodedb.backup.log.segments import PARTS, read_segment, stored_segments
from nodedb.backup.log.starts import STARTS
from nodedb.backup.manifest import moment_of
from nodedb.backup.pruning import Retention, prune
from nodedb.cli.backup.restore_staged import Restore
from nodedb.cli.main import main
from nodedb.cli.sql_client import SqlFailed
from tests.lib.archived import Archived, url_of
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NODEDB, running
from tests.lib.small_disk import fill_to_the_last_byte, small_disk

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

MIB = 1 << 20
SLOTS = "SELECT slot_name, wal_status FROM pg_replication_slots"
MEGABYTE = "INSERT INTO t (v) SELECT repeat(md5(g::text), 320) FROM generate_series(1, 100) g"
TABLE = "CREATE TABLE t (id serial PRIMARY KEY, v text STORAGE EXTERNAL)"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with running(tmp_path_factory.mktemp("log") / "store") as node:
        yield node


@pytest.fixture
def archived(node: NodeProcess, tmp_path: Path) -> Iterator[Archived]:
    """With a backup of the table ``t``, which has one row."""
    query(node, f"DROP TABLE IF EXISTS t CASCADE; {TABLE}")
    query(node, "INSERT INTO t (v) VALUES ('first')")
    made = Archived([node], tmp_path)
    assert made.archiver.step().needs_backup
    made.back_up()
    assert not made.archiver.step().needs_backup
    yield made
    made.archiver.close()
    stop_archiving(made.repository, made.connect)


def insert(archived: Archived, value: str) -> int:
    """Add a row and archive it; returns up to where the log reaches."""
    query(archived.nodes[0], "INSERT INTO t (v) VALUES (%s)", value)
    return archived.archiver.step().until


def values(archived: Archived, when: str | int = "latest") -> list[str]:
    return [row[1] for row in archived.rows(when, "t") or ()]


def refusal(archived: Archived, when: str | int) -> str:
    with pytest.raises(BackupFailed) as raised:
        archived.rows(when, "t")
    return str(raised.value)


def is_done(node: NodeProcess, statement: str) -> bool:
    with contextlib.suppress(psycopg.errors.DiskFull):
        query(node, statement)
        return True
    return False


def command(capsys: pytest.CaptureFixture[str], *words: str, status: int = 0) -> str:
    assert main(list(words)) == status
    out, err = capsys.readouterr()
    return out + err


def test_a_dropped_table_is_found_and_comes_back_as_it_was_just_before(
    node: NodeProcess, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    place, url = ("--repository", str(tmp_path / "r")), ("--url", url_of(node))
    query(node, "CREATE TABLE orders (id serial PRIMARY KEY, v int); CREATE TABLE other (v int)")
    arguments = [NODEDB, "backup", "archive", *place, *url, "--interval", "0.05"]
    with subprocess.Popen(arguments, stdout=subprocess.PIPE, text=True) as process:
        try:
            wait_for(lambda: list((tmp_path / "r").glob("backups/*-????")), 60, "its own backup")
            query(node, "INSERT INTO orders (v) SELECT generate_series(1, 100)")
            query(node, "UPDATE orders SET v = -v WHERE id > 50")
            before = query(node, "SELECT * FROM orders ORDER BY id")
            query(node, "SELECT pg_sleep(0.002)")  # Moments are named by the millisecond.
            query(node, "DROP TABLE orders; INSERT INTO other VALUES (1)")
        finally:
            process.send_signal(signal.SIGTERM)
        assert "archived up to" in process.communicate(timeout=60)[0]
    assert process.returncode == 0
    listed = command(capsys, "backup", "changes", *place, "--name", "Orders", "--json")
    (event,) = json.loads(listed)
    assert (event["action"], event["kind"], event["user"]) == ("dropped", "table", "nodedb")
    assert event["before"] in command(capsys, "backup", "changes", *place)
    restore = "restore", *place, *url, "--table", "orders", "--at"
    assert "orders" in command(capsys, *restore, event["at"], status=1)
    assert "segments" in command(capsys, *restore, event["before"], "--dry-run")
    command(capsys, *restore, event["before"])
    assert query(node, "SELECT * FROM orders ORDER BY id") == before
    assert query(node, "INSERT INTO orders DEFAULT VALUES RETURNING id > 100") == [(True,)]
    assert query(node, "SELECT * FROM other") == [(1,)]
    assert "dropped slot" in command(capsys, "backup", "archive", *place, *url, "--stop")
    assert query(node, SLOTS) == []


def test_what_lies_outside_the_log_is_refused_with_the_range(archived: Archived) -> None:
    end = insert(archived, "second")
    (span,) = restorable(archived.repository)
    assert span.end == end
    assert values(archived, moment_of(end)) == ["first", "second"]
    assert values(archived, span.start) == ["first"]
    for when, reason in (
        ("2001-02-03 04:05:06+01", "2001-02-03T03:05:06.000Z: that is before its oldest backup"),
        ("2999-01-01 00:00 UTC", f"the log is archived up to {moment_of(end)}"),
    ):
        assert refusal(archived, when).endswith(f"{reason}. It can restore {span}")
    assert "has no time zone" in refusal(archived, "2031-02-03 04:05:06")
    assert "is no time" in refusal(archived, "yesterday")


def test_a_sequence_is_ahead_of_values_that_were_reserved_before_the_backup(
    archived: Archived,
) -> None:
    insert(archived, "second")
    with ClusterAsOf(archived.repository, "latest") as moment:
        saved = decode_saved(moment.read().catalog())
    ids = [each.id for each in saved.snapshot.everything() if each.name == "t_id_seq"]
    (value,) = (each for each in saved.sequences if each.id in ids)
    assert not any(read_segment(archived.repository, s).sequences for s in segments(archived))
    assert value.is_called
    assert value.last_value >= 2


def segments(archived: Archived) -> list[Any]:
    return stored_segments(archived.repository)


def test_an_idle_cluster_moves_the_end_on_without_segments_or_entries(archived: Archived) -> None:
    node = archived.nodes[0]
    insert(archived, "second")
    first = archived.archiver.step().until
    before = segments(archived), query(node, "SELECT confirmed_flush_lsn FROM pg_replication_slots")
    last = archived.archiver.step().until
    assert restorable(archived.repository)[0].end == last > first
    after = segments(archived), query(node, "SELECT confirmed_flush_lsn FROM pg_replication_slots")
    assert after == before
    counted = "SELECT query FROM nodedb_internal.statements WHERE query LIKE 'COPY%log TO%'"
    assert query(node, counted) == [("COPY nodedb_internal.log TO STDOUT",)]


def test_nothing_is_lost_while_the_store_fails(
    archived: Archived, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = archived.repository.store
    put = store.put

    def fail(*_: object) -> None:
        raise StoreFailed("it is away")

    def lose_the_answer(name: str, data: bytes) -> None:
        put(name, data)
        fail()

    for number, fault in enumerate((fail, lose_the_answer, fail)):
        monkeypatch.setattr(store, "put", fault)
        with pytest.raises(StoreFailed):
            insert(archived, str(number))
    monkeypatch.undo()
    insert(archived, "last")
    assert values(archived) == ["first", "0", "1", "2", "last"]
    assert log_faults(archived.repository) == []


def test_two_archivers_overlap_and_overtake_each_other(archived: Archived) -> None:
    node, expected = archived.nodes[0], ["first"]
    with contextlib.closing(Archiver(archived.repository, archived.connect)) as second:
        for number, turn in enumerate("abbbaaabab"):
            query(node, f"INSERT INTO t (v) VALUES ('{number}'); COMMENT ON TABLE t IS '{number}'")
            expected.append(str(number))
            status = (archived.archiver if turn == "a" else second).step()
            assert (status.gap, status.needs_backup) == ("", False)
    assert values(archived) == expected
    assert len(list(catalog_events(archived.repository))) == len(expected) - 1


def test_a_dropped_slot_is_a_gap_that_nothing_is_restored_over(archived: Archived) -> None:
    node, good = archived.nodes[0], insert(archived, "second")
    query(node, "SELECT pg_drop_replication_slot(%s)", slot_name(archived.repository))
    query(node, "INSERT INTO t (v) VALUES ('in the gap')")
    status = archived.archiver.step()
    assert status.needs_backup
    assert status.gap.startswith(f"the log has a gap from {moment_of(good)} to")
    behind = insert(archived, "behind it")
    assert archived.archiver.step().gap == ""
    assert "behind a gap" in refusal(archived, "latest")
    archived.back_up()
    insert(archived, "last")
    assert status.gap in refusal(archived, behind)
    assert values(archived, good) == ["first", "second"]
    assert values(archived) == ["first", "second", "in the gap", "behind it", "last"]
    assert log_faults(archived.repository) == []


def test_the_command_warns_of_a_gap_and_takes_a_backup_behind_it(
    archived: Archived, capsys: pytest.CaptureFixture[str]
) -> None:
    node = archived.nodes[0]
    insert(archived, "second")
    query(node, "SELECT pg_drop_replication_slot(%s)", slot_name(archived.repository))
    query(node, "INSERT INTO t (v) VALUES ('in the gap')")
    where = "--repository", archived.location, "--url", url_of(node)
    assert main(["backup", "archive", "--once", *where]) == 0
    warning = capsys.readouterr().err
    assert warning.startswith("nodedb: the log has a gap from")
    assert "no moment from then to the next backup can be restored" in warning
    assert values(archived) == ["first", "second", "in the gap"]


def test_a_plan_and_a_dry_run_tell_what_is_fetched(
    archived: Archived, capsys: pytest.CaptureFixture[str]
) -> None:
    node, place = archived.nodes[0], ("--repository", archived.location)
    stored = json.loads(command(capsys, "backup", "plan", *place, "--json"))
    query(node, "CREATE TABLE later AS SELECT 1 AS n")
    insert(archived, "second")
    query(node, "DROP TABLE later")
    plan = json.loads(command(capsys, "backup", "plan", *place, "--at", "latest", "--json"))
    assert plan["table_count"] == stored["table_count"] + 1
    for name in ("row_count", "object_count", "fetch_bytes"):
        assert plan[name] == stored[name], "the rows of the log come on top"
    assert plan["log_segment_count"] > stored["log_segment_count"] == 0
    restore = "restore", *place, "--url", url_of(node), "--database", "nodedb=tried", "--dry-run"
    said = command(capsys, *restore)
    assert f"would load {stored['table_count']} tables, {stored['row_count']:,} rows" in said
    assert f"would fetch {stored['object_count']} objects" in said
    assert query(node, "SELECT FROM pg_database WHERE datname = 'tried'") == []


def test_a_log_that_does_not_fit_its_backup_restores_nothing(archived: Archived) -> None:
    insert(archived, "second")
    emptied = segments(archived)[-1]
    query(archived.nodes[0], "UPDATE t SET v = 'changed' WHERE v = 'second'")
    archived.archiver.step()
    segment = read_segment(archived.repository, emptied)
    archived.repository.put_record(emptied.path, replace(segment, rows=[]))
    expected = 'the log does not go on from the backup: there table "t" lacks a row'
    assert refusal(archived, "latest") == expected


def test_missing_and_damaged_segments_are_named(archived: Archived) -> None:
    ends = [insert(archived, str(number)) for number in range(3)]
    *_, middle, last = (Path(archived.location, each.path) for each in segments(archived))
    whole = last.read_bytes()
    last.write_bytes(whole[:-1])
    assert last.name in refusal(archived, ends[2])
    assert [last.name in fault for fault in log_faults(archived.repository)] == [True]
    last.write_bytes(whole)
    middle.unlink()
    assert "segments are missing" in refusal(archived, ends[2])
    assert ["segments are missing" in fault for fault in log_faults(archived.repository)] == [True]
    assert values(archived, ends[0]) == ["first", "0"]


def test_long_segments_spill_are_read_by_table_and_are_pruned(
    archived: Archived, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writing, "PART_BYTES", 100_000)
    monkeypatch.setattr(changed_rows, "HELD_BYTES_MAX", 100_000)
    node, repository = archived.nodes[0], archived.repository
    query(node, "CREATE TABLE small AS SELECT 1 AS id, 'only' AS v")
    for statement in (MEGABYTE, "UPDATE t SET v = v || id", "DELETE FROM t WHERE id % 3 = 1"):
        query(node, statement)
    archived.mark()
    archived.archiver.step()
    assert archived.compare_all() == 1
    parts = read_segment(repository, segments(archived)[-1]).parts
    repository.delete(parts[-1].name)
    assert [row[1] for row in archived.rows("latest", "small") or ()] == ["only"]
    assert parts[-1].name in refusal(archived, "latest")
    newest = archived.back_up().timestamp
    insert(archived, "last")
    for each in needless_log(repository, newest):
        repository.delete(each.name)
    assert (len(segments(archived)), list(repository.list(PARTS))) == (1, [])
    assert values(archived) == [v for (v,) in query(node, "SELECT v FROM t ORDER BY id")]


def test_a_long_value_is_archived_once_however_often_its_row_changes(archived: Archived) -> None:
    node = archived.nodes[0]
    query(node, "ALTER TABLE t ADD n int DEFAULT 0")
    query(
        node,
        "UPDATE t SET v = (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 20000) g)",
    )
    stored = archived.archiver.step().byte_count
    archived.back_up()
    for _ in range(3):
        query(node, "UPDATE t SET n = n + 1")
    archived.mark()
    assert archived.archiver.step().byte_count - stored < stored / 20
    assert archived.compare_all() == 1


def test_a_backup_amid_a_restore_into_the_cluster_is_passed_over(archived: Archived) -> None:
    node, url = archived.nodes[0], url_of(*archived.nodes)
    insert(archived, "second")
    with ClusterAsOf(archived.repository, "latest") as moment:
        source = moment.read()
        with contextlib.closing(Restore(source, {"nodedb": "again"}, url)) as restore:
            restore.begin()
            for table in source.manifest.tables:
                for piece in source.chunks(table.id):
                    restore.send_rows(table.id, piece)
            amid = archived.back_up()
            restore.run()
    archived.mark()
    archived.archiver.step()
    query(node, "DROP DATABASE again")
    assert prune(archived.repository, Retention(keep_count=1)).removed == []
    assert archived.compare_all() == 1
    with ClusterAsOf(archived.repository, "latest") as moment:
        assert moment.base.timestamp < amid.timestamp


def test_the_log_is_for_superusers_and_checks_what_it_is_asked(archived: Archived) -> None:
    log = "COPY nodedb_internal.log TO STDOUT"
    with contextlib.closing(archived.connect()) as client:
        client.run("CREATE ROLE plain REPLICATION")
        client.run("SELECT pg_create_logical_replication_slot('taken', 'pgoutput', true)")
        for statement, sqlstate in (
            (log, "22023"),
            (f"{log} (slot 's', until '-1')", "22023"),
            (f"{log} (slot 's', format csv)", "22023"),
            (f"{log} (slot 'Bad')", "42602"),
            (f"{log} (slot 'taken')", "42710"),
            ("COPY nodedb_internal.log FROM STDIN", "42809"),
            (
                f"SELECT pg_replication_slot_advance('{slot_name(archived.repository)}', 'F/0')",
                "55000",
            ),
            (f"SET ROLE plain; {log} (slot 's')", "42501"),
        ):
            with pytest.raises(SqlFailed) as raised:
                client.run(statement)
            assert raised.value.sqlstate == sqlstate, statement
        client.run("SELECT pg_drop_replication_slot('taken')")


@pytest.mark.sample(1)
@pytest.mark.parametrize("restart_count", [1, 3])
def test_a_store_that_is_put_back_to_an_older_copy_begins_another_line(
    tmp_path: Path, restart_count: int
) -> None:
    """Each restart takes the old line's timestamps further ahead of the clock, and of the copy."""
    with running(tmp_path / "store") as node:
        query(node, TABLE)
        archived = Archived([node], tmp_path)
        archived.archiver.step()
        archived.back_up()
        node.stop()
        shutil.copytree(node.store, tmp_path / "copy")
        node.start()
        for _ in range(restart_count - 1):
            query(node, "UPDATE t SET v = v; CREATE TEMPORARY TABLE given ()")
            node.stop()
            node.start()
        archived.archiver.close()
        end = max(insert(archived, value) for value in "abc")
        node.stop()
        shutil.rmtree(node.store)
        (tmp_path / "copy").rename(node.store)
        node.start()
        archived.archiver.close()
        status = archived.archiver.step()
        assert "its slot was lost" in status.gap
        assert status.since > end
        assert "behind a gap" in refusal(archived, "latest")
        assert values(archived, end) == ["a", "b", "c"]
        archived.archiver.close()


def test_a_slot_that_keeps_too_much_is_lost_and_the_log_begins_anew(tmp_path: Path) -> None:
    with running(tmp_path / "store", "--set", "max_slot_wal_keep_size=2") as node:
        query(node, TABLE)
        archived = Archived([node], tmp_path)
        archived.archiver.step()
        archived.back_up()
        for _ in range(4):
            query(node, MEGABYTE)
        wait_for(lambda: query(node, SLOTS)[0][1] == "lost", 30, "the loss")
        status = archived.archiver.step()
        assert "its slot was lost" in status.gap
        assert status.needs_backup
        assert [state for _, state in query(node, SLOTS)] == ["reserved"]
        archived.archiver.close()


@pytest.mark.sample(1)
@pytest.mark.parametrize("is_cluster", [False, True])
def test_a_disk_that_the_slot_has_filled_is_freed_by_archiving(
    tmp_path: Path, is_cluster: bool
) -> None:
    sizes = "--wal-segment-bytes", str(2 * MIB), "--disk-reserve-bytes", str(16 * MIB)
    update = "UPDATE t SET v = reverse(v) WHERE id <= 20"

    with (
        small_disk(tmp_path / "disk", 80 * MIB) as disk,
        running(disk / "store", *sizes, groups="2" if is_cluster else "") as node,
    ):
        query(node, f"{TABLE}; {MEGABYTE}")
        archived = Archived([node], tmp_path)
        archived.archiver.step()
        archived.back_up()
        assert not all(is_done(node, update) for _ in range(1000))
        archived.mark()

        def has_room() -> bool:
            assert not archived.archiver.step().gap
            return is_done(node, update)

        wait_for(has_room, 120, "room")
        archived.mark()
        archived.archiver.step()
        archived.archiver.close()
        assert "Traceback" not in node.log()
    assert archived.compare_all() == 2


@pytest.mark.sample(1)
@pytest.mark.parametrize(("size", "groups"), [(0, 0), (3, 1), (3, 2)])
def test_no_moment_has_a_definition_without_its_rows(
    tmp_path: Path, size: int, groups: int
) -> None:
    with contextlib.ExitStack() as stack:
        if size:
            flags = "--num-groups", str(groups)
            nodes = stack.enter_context(running_cluster(tmp_path, size, *flags)).nodes
        else:
            nodes = [stack.enter_context(running(tmp_path / "store"))]
        query(nodes[0], f"{TABLE}; {MEGABYTE}")
        archived = Archived(nodes, tmp_path)
        archived.archiver.step()
        archived.back_up()
        for number in range(6):
            query(nodes[number % len(nodes)], "ALTER TABLE t ALTER v TYPE text USING left(v, 9)")
        query(
            nodes[-1], f"CREATE TABLE u (v text STORAGE EXTERNAL); {MEGABYTE.replace(' t ', ' u ')}"
        )
        archived.archiver.step()
        archived.archiver.close()
    (made,) = (each for each in catalog_events(archived.repository) if each.concerns("u"))
    assert archived.rows(made.appeared - 1, "u") is None
    assert len(archived.rows(made.appeared, "u") or ()) == 100
    events = [each for each in catalog_events(archived.repository) if each.concerns("t")]
    assert [each.changed.action for each in events] == ["rewritten"] * 6
    for event in events:
        for timestamp in range(event.timestamp - 1, event.timestamp + 3):
            assert len(values(archived, timestamp)) == 100


def test_a_long_backlog_is_cut_between_commits(archived: Archived) -> None:
    for _ in range(8):
        query(archived.nodes[0], MEGABYTE.replace("100)", "1000)"))
        query(archived.nodes[0], "ALTER TABLE t ALTER v SET DEFAULT 'x'")
    archived.mark()
    count = len(segments(archived))
    archived.archiver.step()
    assert len(segments(archived)) > count + 1
    assert archived.compare_all() == 1


@pytest.mark.sample(1)
@pytest.mark.parametrize("groups", ["", "1"])
def test_a_disk_without_a_free_byte_is_still_backed_up_and_archived(
    tmp_path: Path, groups: str
) -> None:
    sizes = "--wal-segment-bytes", str(2 * MIB), "--disk-reserve-bytes", str(4 * MIB)
    with (
        small_disk(tmp_path / "disk", 40 * MIB) as disk,
        running(disk / "store", *sizes, groups=groups) as node,
    ):
        query(node, TABLE)
        archived = Archived([node], tmp_path)
        archived.archiver.step()
        archived.back_up()
        query(node, "INSERT INTO t (v) VALUES ('kept')")
        fill_to_the_last_byte(disk / "other")
        query(node, "SELECT pg_sleep(7)")  # Longer than timestamps are reserved for.
        archived.archiver.step()
        archived.mark()
        assert values(archived) == ["kept"]
        (disk / "other").unlink()
        wait_for(lambda: is_done(node, "INSERT INTO t (v) VALUES ('later')"), 60, "room")
        archived.archiver.step()
        archived.archiver.close()
    assert values(archived) == ["kept", "later"]
    assert archived.compare_all() == 1


def test_times_just_after_a_restart_are_those_of_the_clock(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with running(tmp_path / "store") as node:
        query(node, TABLE)
        archived, times = Archived([node], tmp_path), []
        archived.archiver.step()
        archived.back_up()
        for restart_count in range(20):
            # A restart that outlasts the window of timestamps does not start ahead of the clock.
            if restart_count >= 3 and archived.archiver.step().starts.starts:
                break
            archived.archiver.close()
            node.kill()
            node.start()
            for _ in range(2):
                query(node, "INSERT INTO t (v) VALUES (%s)", str(len(times)))
                [(_, at, _)] = query(
                    node, "SELECT pg_sleep(0.003), clock_timestamp(), pg_sleep(0.003)"
                )
                times.append(at.isoformat())
        query(node, "DROP TABLE t")
        status = archived.archiver.step()
        archived.archiver.close()
    assert [len(values(archived, at)) for at in times] == list(range(1, len(times) + 1))
    place = "--repository", archived.location, "--json"
    changes = "backup", "changes", *place, "--name", "t", "--since", times[-1]
    (event,) = json.loads(command(capsys, *changes))
    assert len(values(archived, event["before"])) == len(times)
    (span,) = json.loads(command(capsys, "backup", "list", *place))["restorable"]
    assert span["to"] == moment_of(status.until_time)
    assert archived.rows(event["at"], "t") is archived.rows(span["to"], "t") is None
    assert log_faults(archived.repository) == []
    starts = list(archived.repository.list(STARTS))
    assert starts
    assert not set(starts) & set(needless_log(archived.repository, status.until))
    assert set(starts) <= set(needless_log(archived.repository, 2 * status.until))
    for each in starts:  # As an earlier release has left it.
        archived.repository.delete(each.name)
    assert archived.rows(moment_of(status.until), "t") is None


def test_a_delete_is_found_and_undone_from_a_copy(standalone, tmp_path, capsys):
    node = standalone
    place, url = ("--repository", str(tmp_path / "r")), ("--url", url_of(node))
    query(
        node,
        """CREATE TABLE shop (id int PRIMARY KEY); INSERT INTO shop VALUES (1);
        CREATE TABLE item (id int PRIMARY KEY, shop int REFERENCES shop ON DELETE CASCADE);
        CREATE INDEX ON item (shop); INSERT INTO item SELECT generate_series(1, 9), 1""",
    )
    command(capsys, "backup", "archive", *place, *url, "--once")
    for condition in ("id = 1", "id > 4", "id = 2"):
        query(node, "SELECT pg_sleep(0.002)")  # Moments are named by the millisecond.
        query(node, f"DELETE FROM item WHERE {condition}")
    command(capsys, "backup", "archive", *place, *url, "--once")
    listed = json.loads(command(capsys, "backup", "changes", *place, "--name", "item", "--json"))
    actions = [each["action"].removeprefix("deleted ") for each in listed]
    assert actions == ["1 row of", "5 rows of", "1 row of"]
    assert json.loads(command(capsys, "backup", "changes", *place, "--json")) == listed[1:2]
    restore = "restore", *place, *url, "--table", "item=item_before", "--at", listed[1]["before"]
    assert "item_shop_fkey" in command(capsys, *restore)
    query(node, "DELETE FROM shop")
    assert query(node, "SELECT count(*) FROM item_before") == [(8,)]

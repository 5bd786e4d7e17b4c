"""A cluster knows its backup repository, and begins no second one unless it is told to."""

import contextlib
import shutil
from pathlib import Path

import pytest

from tests.e2e.test_scheduled_backups import SECONDS, SLOTS, job, set_up, shown, wait_until_archived
from tests.lib.cluster_process import ClusterProcess, query, running_cluster, wait_for
from tests.lib.node_process import running


def is_alerted(node) -> bool:
    return any(
        each["name"] == "NodedbBackupRepositoryMissing" for each in shown(node, "SHOW ALERTS")
    )


def backups(node) -> list[str]:
    return [each["name"] for each in wait_for(lambda: shown(node, "SHOW BACKUPS"), SECONDS, "list")]


def test_nothing_is_archived_into_a_bare_mount_point(serve, tmp_path: Path) -> None:
    mount, bare, disk = tmp_path / "mount", tmp_path / "bare", tmp_path / "disk"

    def point_at(folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        (tmp_path / "link").symlink_to(folder)
        (tmp_path / "link").replace(mount)

    point_at(disk)
    with serve(tmp_path / "nodes") as node:
        set_up(node, schedule="", archive_interval="200ms", location=mount)
        wait_until_archived(node)
        before = backups(node), query(node, SLOTS)
        point_at(bare)
        wait_for(lambda: is_alerted(node), SECONDS, "alert")
        under_way = set(bare.rglob("*"))
        query(node, "CREATE TABLE t AS SELECT 1")
        set_up(node, location=mount)  # Tools that manage settings repeat them.
        failures = job(node, "archive")["failures"]
        wait_for(lambda: job(node, "archive")["failures"] > failures + 1, SECONDS, "more attempts")
        assert set(bare.rglob("*")) == under_way
        assert shown(node, "SHOW BACKUPS") == []
        point_at(disk)
        wait_until_archived(node)
        assert (backups(node), query(node, SLOTS)) == before, "the log has no gap"
        assert not is_alerted(node)

        point_at(bare)
        job(node, "archive", status="failed")
        point_at(tmp_path / "new")
        query(node, "ALTER CLUSTER RESET backup_location")
        set_up(node, location=mount)
        wait_for(lambda: backups(node) != before[0], SECONDS, "backup in the new repository")
        wait_until_archived(node)


@pytest.mark.sample(1)
@pytest.mark.parametrize("archive_log", ["on", "off"])
def test_the_job_moves_to_a_node_that_lacks_the_folder(tmp_path: Path, archive_log: str) -> None:
    folder = tmp_path / "backups"
    with running_cluster(tmp_path) as cluster:
        set_up(cluster.nodes[0], schedule="0 0 29 2 *", archive_log=archive_log, location=folder)
        before = backups(cluster.nodes[0])
        working_id = job(cluster.nodes[0], "backup")["node_id"]
        cluster.nodes[cluster.node_ids().index(working_id)].kill()
        folder.rename(tmp_path / "elsewhere")
        wait_for(lambda: all(map(is_alerted, cluster.running())), SECONDS, "alert")
        assert not folder.exists()
        (tmp_path / "elsewhere").rename(folder)
        assert backups(cluster.running()[0])[0] == before[0]


def test_an_older_copy_of_the_repository_is_noticed(tmp_path: Path) -> None:
    folder = tmp_path / "backups"
    with running(tmp_path / "store") as node:
        set_up(node, schedule="0 0 29 2 *", archive_log="off", location=folder)
        backups(node)
        shutil.copytree(folder, tmp_path / "copy", ignore=shutil.ignore_patterns("leases"))
        set_up(node, schedule="1 second")
        wait_for(lambda: len(backups(node)) > 3, SECONDS, "more backups")
        assert "backup gap" not in node.log()
        node.stop()
        shutil.rmtree(folder)
        (tmp_path / "copy").rename(folder)
        node.start()
        wait_for(lambda: "an older copy" in str(shown(node, "SHOW EVENTS")), SECONDS, "event")


def test_a_node_that_lacks_the_folder_says_so_before_its_turn(tmp_path: Path, monkeypatch) -> None:
    cluster = ClusterProcess(tmp_path, 2)
    first, second = cluster.nodes
    first.flags[first.flags.index("--join") + 1] = cluster.rpc[0]
    alerts = "SELECT node_id FROM [SHOW ALERTS] WHERE name = 'NodedbBackupFolderNotShared'"
    with contextlib.closing(cluster):
        for name, node in (("one", first), ("two", second)):
            (tmp_path / name).mkdir()
            monkeypatch.chdir(tmp_path / name)
            node.start()
        set_up(first, schedule="0 0 29 2 *", archive_log="off", location="/proc/self/cwd/backups")
        assert wait_for(lambda: query(first, alerts), SECONDS, "alert") == [(2,)]
        (tmp_path / "two/backups").symlink_to(tmp_path / "one/backups")
        wait_for(lambda: not query(first, alerts), SECONDS, "end of the alert")

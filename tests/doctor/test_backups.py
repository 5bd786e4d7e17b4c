"""Backups that are not taken, fail or fall behind, and a restore that was left."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from nodedb.cli.backup.files import BackupReader
from nodedb.cli.backup.restore_staged import Restore
from tests.doctor.practice import Doctor, causes, shell, url
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import running

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.timeout(400)


@causes("no-backup", "backup-fails", "backup-stale")
def test_a_repository_that_cannot_be_written(store: Path, tmp_path: Path, doctor: Doctor) -> None:
    place = tmp_path / "disk" / "backups"
    with running(store) as node:
        doctor.at("--url", url(node), "--threshold", "slot_seconds=1")
        assert doctor.checks() == {"insecure"}, "there is nothing to lose yet"
        query(node, "CREATE TABLE t AS SELECT 1 AS a")
        place.parent.write_text("no folder")
        doctor.remedies(doctor.names("no-backup"), BACKUP_LOCATION=place)
        assert "failed" in shell(doctor.names("backup-fails", "Not a directory")["command"])
        place.parent.unlink()
        doctor.misses("backup-fails")
        wait_for(lambda: query(node, "SHOW BACKUPS"), 120, "backup")
        assert doctor.checks() == {"insecure"}
        place.parent.rename(tmp_path / "unmounted")
        place.parent.write_text("no folder")
        query(node, "INSERT INTO t VALUES (2)")
        doctor.names("backup-stale", "has not been archived", seconds=180)
        assert "slot-forgotten" not in doctor.checks(), "to drop the archiver's would cut the log"


@causes("restore-interrupted")
def test_a_restore_that_was_left(store: Path, tmp_path: Path, doctor: Doctor) -> None:
    with running(store) as node:
        query(node, "CREATE TABLE t AS SELECT 1 AS a")
        shell(f"nodedb backup --url {url(node)} {tmp_path}/backup")
        restore = Restore(BackupReader(tmp_path / "backup"), {"nodedb": "copy"}, url(node))
        restore.begin()
        assert "restore-interrupted" not in doctor.at("--url", url(node)).checks()
        restore.close()
        doctor.remedies(doctor.names("restore-interrupted"))

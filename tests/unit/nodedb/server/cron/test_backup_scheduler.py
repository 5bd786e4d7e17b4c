"""The alerts of the cluster's own backups, with a made-up worker and a clock that is moved."""

from pathlib import Path

import msgspec
import pytest

from nodedb.backup.log.archiver import SLOT_PREFIX
from nodedb.backup.scheduled.message import BackupOrders, WorkerAnswer
from nodedb.backup.status import BackupJob, BackupsReport
from nodedb.runtime.config.node_config import NodeConfig
from nodedb.runtime.errors import ProcessEnded
from nodedb.server.cron import backups
from nodedb.server.cron.backups import BEHIND_SECONDS, BackupScheduler
from tests.unit.nodedb.session.session_world import Sessions


class Scene:
    """A node that leads and archives every 10 s; the scene is also its worker."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.sessions = Sessions()
        self.user = self.sessions.user()
        self.is_alive, self.is_leading, self.is_overdue = True, True, False
        self.has_ended = False
        self.wanted_slot = ""
        self.archive = BackupJob(kind="archive", started_us=self.sessions.manager.clock.wall_us())
        monkeypatch.setattr(backups, "ChildProcess", lambda *_: self)
        self.sessions.manager.config = NodeConfig(store=Path("store"))
        self.user.run("ALTER CLUSTER SET backup_location = '/backups'")
        self.user.run("ALTER CLUSTER SET backup_archive_interval = '10s'")
        BackupScheduler(self.sessions.manager, lambda: self.is_leading).run()

    def send(self, orders: bytes) -> None:
        self.orders = msgspec.msgpack.decode(orders, type=BackupOrders)

    def kill(self) -> None:
        pass

    async def receive(self, _interrupts: object) -> bytes:
        if self.has_ended:
            raise ProcessEnded
        answer = WorkerAnswer(
            report=BackupsReport(jobs=[self.archive]),
            events=[],
            wanted_slot=self.wanted_slot,
            dropped_slot="",
            is_overdue=self.is_overdue,
        )
        return msgspec.msgpack.encode(answer)

    def alerts_after(self, seconds: float) -> list[str]:
        for _ in range(int(seconds * 2)):
            self.user.pass_time(0.5)
        return sorted(name for name, _ in self.sessions.manager.health.alerts.held)


@pytest.fixture
def scene(monkeypatch: pytest.MonkeyPatch) -> Scene:
    return Scene(monkeypatch)


def test_an_archive_is_behind_until_it_gets_on(scene: Scene) -> None:
    assert scene.alerts_after(BEHIND_SECONDS + 18) == []
    assert scene.alerts_after(4) == ["NodedbArchiveBehind"]
    scene.archive.seen_us = scene.sessions.manager.clock.wall_us()
    assert scene.alerts_after(1) == []


def test_a_backup_is_overdue_while_its_worker_says_so(scene: Scene) -> None:
    scene.is_overdue = True
    assert scene.alerts_after(1) == ["NodedbBackupOverdue"]
    scene.is_overdue = False
    assert scene.alerts_after(1) == []


def test_the_alerts_end_with_the_lead(scene: Scene) -> None:
    scene.is_overdue = True
    assert scene.alerts_after(2 * BEHIND_SECONDS) == ["NodedbArchiveBehind", "NodedbBackupOverdue"]
    scene.is_leading = False
    assert scene.alerts_after(1) == []


def test_the_slot_of_an_earlier_release_names_the_repository(scene: Scene) -> None:
    scene.wanted_slot = f"{SLOT_PREFIX}0123456789abcdef"
    scene.alerts_after(2)
    assert scene.orders.known.id == "0123456789abcdef"
    scene.user.run("ALTER CLUSTER RESET ALL")
    scene.user.run("ALTER CLUSTER SET backup_location = '/backups'")
    scene.alerts_after(2)
    assert scene.orders.known.id == ""


def test_a_worker_that_keeps_dying_is_one_event_and_a_failed_job(scene: Scene) -> None:
    scene.has_ended = True
    assert scene.alerts_after(30) == ["NodedbBackupFailed"]
    error = "the backup process failed: it has ended; was it killed, or short of memory?"
    jobs = "SELECT kind, status, failures > 1, error FROM [SHOW BACKUP JOBS]"
    assert scene.user.run(jobs) == [("backup", "failed", True, error)]
    events = "SELECT message FROM [SHOW EVENTS] WHERE kind = 'backup failed'"
    assert scene.user.run(events) == [(error,)]

"""A node's processes read one data file, while they are killed and frozen and the file changes."""

import contextlib
import os
import shutil
import signal
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from prometheus_client.parser import text_string_to_metric_families

from nodedb.storage.sharing.reader_locks import reader_pids
from tests.fault.pacing import poll
from tests.lib.cluster_process import READY_SECONDS, query, wait_for
from tests.lib.machine_process import eventually, is_running, member_of, pids, stopped
from tests.lib.node_process import running
from tests.lib.small_disk import fill_to_the_last_byte, small_disk

pytestmark = [pytest.mark.timeout(600), pytest.mark.distribution("auto")]
MIB = 1 << 20
PROCESSES, ROWS = 3, 40
PAUSE_SECONDS = 0.03
FLAGS = "--processes", str(PROCESSES), "--disk-reserve-bytes", str(8 * MIB)
TABLES = f"""CREATE TABLE t (id int PRIMARY KEY, n int, pad text); CREATE INDEX ON t (n);
    INSERT INTO t SELECT g, 0, repeat('x', 200) FROM generate_series(1, {ROWS}) g"""
RAISE = "WITH up AS (UPDATE t SET n = n + 1 RETURNING n) SELECT max(n), min(n), count(*) FROM up"
READS = [
    f"SELECT max(n), min(n), count(pad) FROM t {condition}"
    for condition in ("", "WHERE n >= 0", "WHERE id > 0")
]
PASSING = psycopg.OperationalError, psycopg.errors.SerializationFailure


class Load:
    """One writer, and two readers for each process. All rows have one counter, which only grows."""

    def __init__(self, node) -> None:
        self.node, self.known, self.errors = node, 0, []
        self.is_over = threading.Event()

    def work(self, texts: list[str]) -> None:
        while not self.is_over.is_set():
            try:
                with psycopg.connect(self.node.dsn(), autocommit=True) as connection:
                    while not self.is_over.wait(PAUSE_SECONDS):
                        for text in texts:
                            self._check(connection, text)
            except PASSING as error:
                self.errors.append(error)
                self.is_over.wait(0.05)

    def _check(self, connection, text: str) -> None:
        known = self.known
        most, least, count = connection.execute(text, prepare=True).fetchone()
        assert (most, count) == (least, ROWS), f"a torn read: {text}"
        assert least >= known, f"a stale read in member {member_of(connection)}: {text}"
        self.known = max(self.known, least)

    def figures(self, name: str) -> dict[int, float]:
        """Return a metric by process."""
        with urllib.request.urlopen(self.node.http_url + "/metrics", timeout=30) as answer:
            families = text_string_to_metric_families(answer.read().decode())
        samples = [sample for each in families for sample in each.samples if sample.name == name]
        return {int(each.labels["process"]): each.value for each in samples}

    def await_readers(self) -> tuple[int, int]:
        """Wait until writes go on and a reader answers; return the pids of the owner and of it."""
        known, before = self.known, self.figures("nodedb_replica_reads_total")

        def find() -> tuple[int, int] | None:
            reads = self.figures("nodedb_replica_reads_total")
            opened = self.figures("nodedb_groups_read_in_files")
            further = [n for n in opened if n]  # Nothing goes on while the first process is frozen.
            busy = [n for n in further if opened[n] and abs(reads[n] - before.get(n, 0)) > 100]
            if not busy or self.known < known + 20 or len(opened) < PROCESSES:
                return None
            [folder] = self.node.store.glob("**/data/readers.*")
            name = folder.parent.parent.name
            processes = pids(self.node)
            return processes[int(name) if name.isdecimal() else 0], processes[busy[0]]

        return poll(find, READY_SECONDS, "reads at a reader, beside writes")


@contextlib.contextmanager
def loaded(store):
    with running(store, *FLAGS) as node, ThreadPoolExecutor(2 * PROCESSES + 1) as pool:
        query(node, TABLES)
        load = Load(node)
        works = [pool.submit(load.work, each) for each in [[RAISE], *[READS] * 2 * PROCESSES]]
        try:
            yield load
        finally:
            load.is_over.set()
            for work in works:
                work.result()
        assert eventually(node, READS[0])[0][1] >= load.known
        assert "Traceback" not in node.log()


def test_vacuum_full_fails_no_statement(store):
    with loaded(store) as load:
        load.await_readers()
        files = {path: path.stat().st_ino for path in store.glob("**/data.mdb")}
        query(load.node, "VACUUM FULL")
        load.await_readers()
        [folder] = store.glob("**/data/readers.*")
        assert (folder.parent / "data.mdb").stat().st_ino != files[folder.parent / "data.mdb"]
        assert not load.errors


def test_a_reader_and_then_the_owner_are_killed(store):
    with loaded(store) as load:
        for victim in (1, 0):
            os.kill(pid := load.await_readers()[victim], signal.SIGKILL)
            poll(lambda pid=pid: not is_running(pid), READY_SECONDS, "end of the process")
        load.await_readers()
        assert "killing process" not in load.node.log()


def test_the_owner_and_then_a_reader_are_frozen(store):
    with loaded(store) as load:
        owner, _ = load.await_readers()
        [folder] = store.glob("**/data/readers.*")
        with stopped(owner):
            poll(lambda: not reader_pids(folder), READY_SECONDS, "readers that have left")
        _, reader = load.await_readers()
        with stopped(reader):
            known = load.known
            with load.node.connect() as connection:
                wait_for(
                    lambda: connection.execute(RAISE).fetchone()[0] > known + 200, 60, "writes"
                )
        load.await_readers()


def test_an_owner_that_starts_again_kills_a_frozen_reader(store):
    with loaded(store) as load:
        owner, reader = load.await_readers()
        os.kill(reader, signal.SIGSTOP)
        os.kill(owner, signal.SIGKILL)
        poll(lambda: not is_running(reader), READY_SECONDS, "end of the frozen reader")
        load.await_readers()
        assert f"killing process {reader}" in load.node.log()


def test_readers_leave_a_full_disk_and_return(tmp_path):
    """The disk fills in two steps, because no engine has its reserve before the first."""
    with small_disk(tmp_path / "disk", 256 * MIB) as disk:
        (disk / "store.log").symlink_to(tmp_path / "log")
        with loaded(disk / "store") as load:
            load.await_readers()
            with (disk / "other").open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - 30 * MIB)
            poll(lambda: not any(disk.glob("**/readers.*")), READY_SECONDS, "readers' end")
            fill_to_the_last_byte(disk / "other")
            assert query(load.node, READS[0])[0][2] == ROWS
            (disk / "other").unlink()
            load.await_readers()

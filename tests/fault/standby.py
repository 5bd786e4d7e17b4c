"""A second cluster follows a first while nodes of both are killed or frozen, and then takes over.

    python -m tests.fault.standby --seconds 600

Each transaction moves money between two accounts, counts itself, and adds a row to a ledger without
a key. A repeat, a gap or half a transaction makes these disagree in some snapshot of the standby.
"""

import argparse
import contextlib
import random
import signal
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

from nodedb.cli.free_ports import free_ports
from nodedb.session.plans.process_ids import node_of
from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess

WAIT_SECONDS = 180
WRITERS = 3
ACCOUNTS = 200
AHEAD_MAX = 2000
"""Writers pause when the standby lacks so many transactions."""
TABLES = """
    CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL) WITH (distribution = 'hash');
    CREATE TABLE counter (writer int PRIMARY KEY, count int NOT NULL);
    CREATE TABLE ledger (id bigserial, writer int, number int);
"""
ROWS = f"""
    INSERT INTO account SELECT g, 0 FROM generate_series(0, {ACCOUNTS - 1}) g;
    INSERT INTO counter SELECT g, 0 FROM generate_series(0, {WRITERS - 1}) g;
    CREATE PUBLICATION everything FOR ALL TABLES;
"""
TOTALS = """SELECT * FROM (SELECT sum(balance) FROM account) a,
    (SELECT sum(count), sum(count::bigint * (count + 1) / 2) FROM counter) c,
    (SELECT count(*), sum(number) FROM ledger) l"""
FAULTS = (
    *(("kill", "worker"), ("kill", "sender"), ("freeze", "worker")),
    *(("kill", "primary's leader"), ("kill", "standby's leader")),
)


class Site:
    """Three nodes that keep their ports over restarts. ``down`` is the one that is not to be asked."""

    def __init__(self, directory):
        directory.mkdir()
        self.cluster = ClusterProcess(directory)
        self.down = None
        for node, port in zip(self.cluster.nodes, free_ports(3), strict=True):
            node.flags += ["--sql-addr", f"127.0.0.1:{port}"]

    def connect(self, chance):
        nodes = [node for node in chance.sample(self.cluster.nodes, 3) if node is not self.down]
        return psycopg.connect(self.cluster.dsn(nodes), autocommit=True)

    def run(self, text):
        with self.connect(random) as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description else []

    def rows(self, text):
        """Repeat a query until it returns rows."""

        def attempt():
            with contextlib.suppress(psycopg.OperationalError):
                return self.run(text)

        return poll(attempt, WAIT_SECONDS, f"rows of {text}")

    def node_of(self, process_query):
        return self.cluster.nodes[self.node_ids.index(node_of(self.rows(process_query)[0][0]))]

    @contextlib.contextmanager
    def running(self):
        try:
            self.cluster.start()
            poll(self.cluster.is_whole, WAIT_SECONDS, "voter on every node")
            self.node_ids = self.cluster.node_ids()
            self.run(TABLES)
            yield self
        except BaseException:
            print(self.cluster.logs())
            raise
        finally:
            self.cluster.close()


def transfer(connection, writer, chance):
    """Commit one transaction, and return its number among the writer's."""
    with connection.transaction():
        counting = "UPDATE counter SET count = count + 1 WHERE writer = %s RETURNING count"
        (number,) = connection.execute(counting, (writer,)).fetchone()
        amount = chance.randrange(1, 100)
        for account in sorted(chance.sample(range(ACCOUNTS), 2)):
            amount = -amount
            moving = "UPDATE account SET balance = balance + %s WHERE id = %s"
            connection.execute(moving, (amount, account))
        connection.execute("INSERT INTO ledger (writer, number) VALUES (%s, %s)", (writer, number))
    return number


class StandbyRun:
    def __init__(self, primary, standby, seed, pause_seconds):
        self.primary, self.standby, self.seed = primary, standby, seed
        self.pause_seconds = pause_seconds
        self.chance = random.Random(seed)
        self.acknowledged = [0] * WRITERS
        self.applied = 0
        self.counts = Counter()
        self._stop = threading.Event()

    def follow(self, seconds):
        """Subscribe under load, and inject each kind of fault at least once."""
        self.primary.run(ROWS)
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self._write, writer) for writer in range(WRITERS)]
            try:
                self._subscribe()
                deadline, faults = time.monotonic() + seconds, list(FAULTS)
                while faults or time.monotonic() < deadline:
                    self._inject(*(faults.pop(0) if faults else self.chance.choice(FAULTS)))
            finally:
                self._stop.set()
            for writer in writers:
                writer.result()

    def take_over(self):
        """Compare the rows, lose the first site, and write at the second."""
        ((lsn,),) = self.primary.rows("SELECT pg_current_wal_lsn()")
        self.standby.rows(
            f"SELECT 1 FROM nodedb_internal.subscriptions WHERE applied_lsn >= '{lsn}'"
        )
        for table in "account", "counter", "ledger":
            text = f"TABLE {table} ORDER BY 1"
            assert self.standby.rows(text) == self.primary.rows(text), table
        self.primary.cluster.close()
        self.standby.run("ALTER SUBSCRIPTION standby DISABLE")
        self.standby.run("ALTER SUBSCRIPTION standby SET (slot_name = NONE)")
        self.standby.run("DROP SUBSCRIPTION standby")
        self.standby.run("SELECT setval('ledger_id_seq', max(id)) FROM ledger")
        with self.standby.connect(self.chance) as connection:
            for writer in range(WRITERS):
                assert transfer(connection, writer, self.chance) > self.acknowledged[writer]
        assert self.standby.rows("SELECT count(DISTINCT id) FROM ledger") == [(self._check(),)]

    def _write(self, writer):
        chance = random.Random(self.seed + 1 + writer)
        while not self._stop.wait(0.05):
            with (
                contextlib.suppress(psycopg.OperationalError),
                self.primary.connect(chance) as connection,
            ):
                while (
                    not self._stop.wait(self.pause_seconds)
                    and sum(self.acknowledged) < self.applied + AHEAD_MAX
                ):
                    self.acknowledged[writer] = transfer(connection, writer, chance)

    def _subscribe(self):
        poll(lambda: sum(self.acknowledged) > 20, WAIT_SECONDS, "rows to copy")
        dsn = self.primary.cluster.dsn()
        self.standby.run(f"CREATE SUBSCRIPTION standby CONNECTION '{dsn}' PUBLICATION everything")
        _, copying = self._victim("worker")
        copying.kill()
        copying.start(WAIT_SECONDS)
        self.standby.rows("SELECT 1 FROM pg_subscription_rel HAVING every(srsubstate = 'r')")

    def _victim(self, role):
        site = self.standby if role in ("worker", "standby's leader") else self.primary
        if role == "worker":
            return site, site.node_of("SELECT pid FROM pg_stat_subscription WHERE pid > 0")
        if role == "sender":
            slots = "pg_replication_slots WHERE active AND NOT temporary"
            return site, site.node_of(f"SELECT active_pid FROM {slots}")
        groups = site.rows("SELECT group_id FROM nodedb_internal.raft_groups ORDER BY 1")
        return site, site.cluster.leader(self.chance.choice(groups)[0], timeout=WAIT_SECONDS)

    def _inject(self, fault, role):
        site, victim = self._victim(role)
        site.down = victim
        if fault == "kill":
            victim.kill()
            self._wait_for_progress()
            victim.start(WAIT_SECONDS)
        else:
            victim.signal(signal.SIGSTOP)
            self._wait_for_progress()
            victim.signal(signal.SIGCONT)
        site.down = None
        self._wait_for_progress()
        self.counts[f"{fault} {role}"] += 1
        print(f"{fault} {role}: {self.applied} transactions applied", flush=True)

    def _wait_for_progress(self):
        more = 5 if self.pause_seconds else self.chance.randrange(20, 100)
        wanted = sum(self.acknowledged) + more
        poll(lambda: self._check() >= wanted, WAIT_SECONDS, "progress of the standby")

    def _check(self):
        """Check one snapshot of the standby, and return how many transactions it has."""
        ((balance, count, number_sum, *ledger),) = self.standby.rows(TOTALS)
        assert (balance, ledger) == (0, [count, number_sum]), (balance, count, number_sum, ledger)
        assert count >= self.applied, "the standby has gone back"
        self.applied = count
        self.counts["snapshots checked"] += 1
        return count


def run(directory, seconds, seed, pause_seconds=0.0):
    """Return the counts of faults and checks. Each writer pauses so long between transactions."""
    print("seed", seed, flush=True)
    with (
        Site(directory / "primary").running() as primary,
        Site(directory / "standby").running() as standby,
    ):
        trial = StandbyRun(primary, standby, seed, pause_seconds)
        trial.follow(seconds)
        trial.take_over()
    print(f"{trial.applied} transactions, equal rows, taken over; {dict(trial.counts)}")
    return trial.counts


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=600)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        run(Path(directory), arguments.seconds, arguments.seed)


if __name__ == "__main__":
    main()

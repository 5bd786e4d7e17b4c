"""PostgreSQL subscribes to three nodes whose leaders are killed: equal rows, in commit order.

``NODEDB_SUBSCRIBER_SECONDS`` is for how long the slow case runs, ``NODEDB_SUBSCRIBER_GROUPS`` with how
many data groups the cluster begins. One of them is split on the way.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import random
import threading
import time
from typing import TYPE_CHECKING, Final

import psycopg
import pytest

from nodedb.session.plans.process_ids import node_of
from tests.fault.pacing import poll
from tests.lib.cluster_process import ClusterProcess, query
from tests.lib.leader_kills import cluster_on_fixed_ports
from tests.lib.subscribers import running_postgresql

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

SECONDS: Final = float(os.environ.get("NODEDB_SUBSCRIBER_SECONDS", "40"))
GROUPS: Final = int(os.environ.get("NODEDB_SUBSCRIBER_GROUPS", "3"))
SEED: Final = random.randrange(1 << 30)
WAIT_SECONDS: Final = 120
KILLS_MIN: Final = 4
"""The sender twice, the leader of the metadata, and that of the group that is split."""
WRITERS: Final = 4
ACCOUNTS: Final = 200
SEATS: Final = 40
TABLES: Final = """
    CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL);
    CREATE TABLE seat (id int PRIMARY KEY, place int NOT NULL UNIQUE);
    CREATE TABLE note (id int PRIMARY KEY, body text);
    CREATE TABLE entry (writer int, number int, PRIMARY KEY (writer, number));
"""
ROWS: Final = f"""
    INSERT INTO account SELECT g, 0 FROM generate_series(1, {ACCOUNTS}) g;
    INSERT INTO seat SELECT g, g FROM generate_series(1, {SEATS}) g;
    CREATE PUBLICATION everything FOR ALL TABLES;
"""
WATCH: Final = """
    CREATE TABLE arrival (position bigserial, writer int, number int);
    CREATE TABLE total (sum bigint, seats bigint);
    CREATE FUNCTION arrive() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO public.arrival (writer, number) VALUES (NEW.writer, NEW.number);
        RETURN NULL;
    END $$;
    CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO public.total
        SELECT * FROM (SELECT sum(balance) FROM public.account) a,
            (SELECT count(*) FROM public.seat) s;
        RETURN NULL;
    END $$;
    CREATE TRIGGER arrive AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION arrive();
    CREATE CONSTRAINT TRIGGER add_up AFTER UPDATE ON account
        DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION add_up();
    ALTER TABLE entry ENABLE ALWAYS TRIGGER arrive;
    ALTER TABLE account ENABLE ALWAYS TRIGGER add_up;
"""
Entry = tuple[int, int]


class Writers:
    """Each numbers its transactions, and tries one until it is there.

    ``spans`` has, by one count of all, when each was begun and when it was known to have committed.
    """

    def __init__(self, cluster: ClusterProcess, pause_seconds: float) -> None:
        self.spans: dict[Entry, tuple[int, int]] = {}
        self._cluster = cluster
        self._pause_seconds = pause_seconds
        self._ticks = itertools.count()
        self._stop = threading.Event()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        threads = [threading.Thread(target=self._run, args=(n,)) for n in range(WRITERS)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self._stop.set()
            for thread in threads:
                thread.join()

    def _run(self, writer: int) -> None:
        chance, number, began = random.Random(SEED + writer), 1, next(self._ticks)
        while not self._stop.is_set():
            dsn = self._cluster.dsn(chance.sample(self._cluster.nodes, 3))
            with (
                contextlib.suppress(psycopg.OperationalError, psycopg.InternalError),
                psycopg.connect(dsn, autocommit=True) as connection,
            ):
                while not self._stop.is_set():
                    # A duplicate: an earlier try has committed, whose answer was lost.
                    with contextlib.suppress(psycopg.errors.UniqueViolation):
                        _write(connection, (writer, number), chance)
                    self.spans[writer, number] = began, next(self._ticks)
                    self._stop.wait(self._pause_seconds)
                    number, began = number + 1, next(self._ticks)
            self._stop.wait(0.05)


def _write(connection: psycopg.Connection, entry: Entry, chance: random.Random) -> None:
    run, kind = connection.execute, chance.random()
    if kind < 0.2:
        run("INSERT INTO entry VALUES (%s, %s)", entry)
        return
    with connection.transaction():
        run("INSERT INTO entry VALUES (%s, %s)", entry)
        for account, change in zip(
            sorted(chance.sample(range(ACCOUNTS), 3)), (-5, 2, 3), strict=True
        ):
            run("UPDATE account SET balance = balance + %s WHERE id = %s", (change, account + 1))
        if kind < 0.4:
            one, other = chance.sample(range(entry[0] + 1, SEATS + 1, WRITERS), 2)
            places = dict(run("SELECT * FROM seat WHERE id IN (%s, %s)", (one, other)))
            for seat, place in (one, -one), (other, places[one]), (one, places[other]):
                run("UPDATE seat SET place = %s WHERE id = %s", (place, seat))
        elif kind < 0.402:
            run("TRUNCATE note")
        elif kind < 0.41:
            run("DELETE FROM note WHERE id = %s", entry[:1])
            run("INSERT INTO note VALUES (%s, repeat(md5(%s::text), 10000))", entry)


def _contents(connection: psycopg.Connection) -> list[list[tuple[object, ...]]]:
    tables = "account", "seat", "entry", "(SELECT id, md5(body) FROM note) n"
    return [sorted(connection.execute(f"SELECT * FROM {table}")) for table in tables]


def _victim(cluster: ClusterProcess, turn: int) -> NodeProcess:
    """Return the leader of each group in turn, and in between the node that is subscribed to."""
    if turn % 2:
        return cluster.leader(turn // 2 % (GROUPS + 1), timeout=WAIT_SECONDS)
    holder = "SELECT active_pid FROM pg_replication_slots WHERE slot_name = 's' AND active"
    ((process_id,),) = poll(lambda: query(cluster.nodes[0], holder), WAIT_SECONDS, "a sender")
    return cluster.nodes[cluster.node_ids().index(node_of(process_id))]


def _check_order(arrived: list[Entry], spans: dict[Entry, tuple[int, int]]) -> None:
    for writer in range(WRITERS):
        numbers = [number for each, number in arrived if each == writer]
        last = max(number for each, number in spans if each == writer)
        assert numbers == list(range(numbers[0], max(last, numbers[-1]) + 1)), "no gap, no repeat"
    latest_begin = 0
    for entry in filter(spans.__contains__, arrived):
        began, committed = spans[entry]
        assert committed > latest_begin, f"{entry} came behind one that began after its commit"
        latest_begin = max(latest_begin, began)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ClusterProcess]:
    with cluster_on_fixed_ports(tmp_path, "--num-groups", str(GROUPS)) as cluster:
        yield cluster


@pytest.mark.timeout(SECONDS + 600)
@pytest.mark.parametrize(
    ("seconds", "step", "pause_seconds"),
    [
        pytest.param(0, 15, 0.2, id="paced"),
        pytest.param(SECONDS, 100, 0, id="full speed", marks=pytest.mark.slow),
    ],
)
def test_postgresql_follows_three_nodes_while_leaders_are_killed(
    cluster: ClusterProcess, seconds: float, step: int, pause_seconds: float
) -> None:
    """``step`` transactions have to arrive before each kill, and while the node is down."""
    print("seed", SEED)
    query(cluster.nodes[0], TABLES + ROWS)
    writers = Writers(cluster, pause_seconds)
    with running_postgresql() as server, server.connect() as subscriber:

        def count(rows: str) -> int:
            return subscriber.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]

        def wait_for_more(more: int) -> None:
            wanted = len(writers.spans) + more
            poll(lambda: count("entry") >= wanted, WAIT_SECONDS, "progress of the subscriber")

        subscriber.execute(TABLES)
        with writers.running():
            poll(lambda: len(writers.spans) > step // 2, WAIT_SECONDS, "rows to copy")
            subscriber.execute(
                f"CREATE SUBSCRIPTION s CONNECTION '{cluster.dsn()}' PUBLICATION everything"
            )
            copying = "pg_subscription_rel WHERE srsubstate <> 'r'"
            poll(lambda: not count(copying), WAIT_SECONDS, "end of the copies")
            subscriber.execute(WATCH)
            deadline, kill_count = time.monotonic() + seconds, 0
            while kill_count < KILLS_MIN or time.monotonic() < deadline:
                wait_for_more(step)
                if kill_count == 1:
                    query(cluster.leader(0), "ALTER GROUP 1 SPLIT")
                victim = _victim(cluster, kill_count)
                victim.kill()
                kill_count += 1
                wait_for_more(step)
                victim.start(WAIT_SECONDS)
            wait_for_more(step)
        with cluster.nodes[0].connect() as connection:
            poll(lambda: _contents(subscriber) == _contents(connection), WAIT_SECONDS, "equal rows")
        arrived = subscriber.execute("SELECT writer, number FROM arrival ORDER BY position")
        _check_order(arrived.fetchall(), writers.spans)
        totals = subscriber.execute("SELECT DISTINCT * FROM total").fetchall()
        assert totals == [(0, SEATS)], "part of a transaction was applied by itself"
        print(f"{kill_count} kills, {count('arrival')} transactions in order, rows equal")

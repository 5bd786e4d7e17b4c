"""``nodedb distribute`` shards a Rails schema while clients work at all three nodes.

The change stream must have exactly the acknowledged writes. It then gives every state that the
tasks have had, and each dump, backup and read of the past must show one of those.
"""

import itertools
import json
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from random import Random
from typing import NamedTuple

import pytest

from bench.tpcc import rails
from bench.tpcc.client import Client
from tests.lib.cluster_process import query, running_cluster, wait_sparingly
from tests.lib.dumps import output_of
from tests.lib.node_process import run_to_end, running

pytestmark = [
    pytest.mark.distribution("auto"),
    pytest.mark.skipif(not shutil.which("pg_dump"), reason="pg_dump is not installed"),
]

SIZE = 100
"""Enough for the tasks to be copied online."""
SECONDS = 180
TASKS = "SELECT id, tenant_id, done, updated_at::text FROM tasks"
UNWRITTEN = ("countries", "tenants", "users", "projects")
SHARDED = "SELECT relname FROM pg_class WHERE reloptions::text ~ 'distribute_by'"
COPYING = "SELECT FROM pg_stat_progress_create_index WHERE relid = 'tasks'::regclass"
BACKUP = "SELECT FROM pg_stat_activity WHERE query ~ '^COPY nodedb_internal.backup'"
CHANGE = re.compile(
    r"table public.tasks: (INSERT|UPDATE): id\[bigint]:(\d+) tenant_id\[bigint]:(\d+) "
    r".* done\[boolean]:(\w+) .* updated_at\[.*]:'(.*)'"
)


class Application:
    """Has a client of each style at each node. None of them tries anything again."""

    def __init__(self, nodes, thinking_seconds: float) -> None:
        self._thinking_seconds = thinking_seconds
        self.writes: list[tuple[str, int]] = []
        """The acknowledged ones: an INSERT with its tenant, an UPDATE with its task."""
        self._places = list(itertools.product(nodes, rails.STYLES))
        self._rounds = [0] * len(self._places)
        self._stop = threading.Event()

    @contextmanager
    def working(self):
        with ThreadPoolExecutor(len(self._places)) as pool:
            self._clients = [pool.submit(self._work, n) for n in range(len(self._places))]
            try:
                yield self
            finally:
                self._stop.set()
        for client in self._clients:
            client.result()

    def _work(self, seed: int) -> None:
        (node, style), chance = self._places[seed], Random(seed)
        user = rails.ROLES.get(style, "nodedb")
        with closing(Client(node.host, node.port, "nodedb", user)) as client:
            while not self._stop.wait(self._thinking_seconds):
                tenant, number = chance.randint(1, rails.TENANTS), chance.randrange(SIZE)
                client.ask(f"SET app.tenant = {tenant}")
                client.ask_all(["BEGIN"] * (is_block := chance.random() < 0.3))
                for name in rails.STATEMENTS:
                    client.run(rails.operation(name, style, tenant, number))
                client.ask_all(["COMMIT"] * is_block)
                self.writes.extend(
                    [("INSERT", tenant), ("UPDATE", number * rails.TENANTS + tenant)]
                )
                self._rounds[seed] += 1

    def await_a_round(self) -> None:
        before = list(self._rounds)

        def have_all_worked() -> bool:
            for client in self._clients:
                if client.done():
                    client.result()
            return all(now > then + 1 for now, then in zip(self._rounds, before, strict=True))

        wait_sparingly(have_all_worked, SECONDS, "a whole round of each client")


class Copies(NamedTuple):
    """A read of the past and a dump, taken when ``write_count`` writes had been acknowledged."""

    write_count: int
    as_of: str
    past_tasks: frozenset
    dump: str


class Backup(NamedTuple):
    write_count: int
    repository: str


def url_of(node) -> str:
    return f"postgresql://nodedb@{node.host}:{node.port}/nodedb"


def succeeding(node, *words: str) -> str:
    done = run_to_end([*words, "--url", url_of(node)], SECONDS)
    assert done.returncode == 0, done.stderr
    return done.stdout


def take_backup(node, application: Application, repository) -> Backup:
    write_count = len(application.writes)
    succeeding(node, "backup", "--repository", str(repository))
    return Backup(write_count, str(repository))


def take_copies(node, application: Application) -> Copies:
    write_count = len(application.writes)
    application.await_a_round()
    ((moment,),) = query(node, "SELECT now()::text")
    as_of = f"AS OF SYSTEM TIME '{moment}'"
    dump, past = output_of("pg_dump", node.dsn()), frozenset(query(node, f"{TASKS} {as_of}"))
    return Copies(write_count, as_of, past, dump)


def contents(connection, as_of: str = "") -> tuple[frozenset, list]:
    tasks = connection.execute(f"{TASKS} {as_of}").fetchall()
    assert len({task[0] for task in tasks}) == len(tasks)
    texts = (f"SELECT * FROM {name} {as_of} ORDER BY id" for name in UNWRITTEN)
    return frozenset(tasks), [connection.execute(text).fetchall() for text in texts]


def streamed_states(node, first: frozenset, acknowledged: list) -> dict[int, int]:
    """Return the hash of each committed state of the tasks, with the number of writes in it."""
    tasks, states, writes = {task[0]: task for task in first}, {}, Counter()
    for (line,) in query(node, "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)"):
        if line.startswith("COMMIT"):
            states[hash(frozenset(tasks.values()))] = writes.total()
        elif not line.startswith("BEGIN"):
            change = CHANGE.fullmatch(line)
            assert change, line
            verb, key, tenant, done = change[1], int(change[2]), int(change[3]), change[4] == "true"
            assert key not in tasks if verb == "INSERT" else tasks[key][1:3] == (tenant, not done)
            tasks[key] = key, tenant, done, change[5]
            writes[verb, tenant if verb == "INSERT" else key] += 1
    assert writes == Counter(acknowledged)
    assert set(query(node, TASKS)) == set(tasks.values())
    return states


@contextmanager
def sharding_held_at_the_tasks(nodes):
    """Run the command, while an open transaction keeps it from finishing its last table."""
    words = "distribute", "--by", "tenant_id", "--apply", "--url", url_of(nodes[1])
    with nodes[2].connect() as holder:
        holder.execute("BEGIN; SELECT FROM tasks LIMIT 1")
        command = subprocess.Popen([sys.executable, "-m", "nodedb", *words])
        try:
            wait_sparingly(lambda: query(nodes[0], COPYING) or command.poll(), SECONDS, "a copy")
            assert command.poll() is None
            yield command
            holder.execute("COMMIT")
            command.wait(SECONDS)
        finally:
            command.kill()
            command.wait()


def shard_under_load(nodes, application: Application, folder) -> tuple[list[Copies], list[Backup]]:
    """Interrupt the command once. A backup that begins amid a table's copy waits for its end."""
    taken = [take_copies(nodes[0], application)]
    backups = [take_backup(nodes[0], application, folder / "before")]
    with sharding_held_at_the_tasks(nodes) as command:
        command.send_signal(signal.SIGINT)
        assert command.wait(SECONDS) == 130
        wait_sparingly(lambda: not query(nodes[0], COPYING), SECONDS, "the end of the copy")
    backups.append(take_backup(nodes[1], application, folder / "between"))
    with ThreadPoolExecutor(1) as pool, sharding_held_at_the_tasks(nodes) as command:
        taken.append(take_copies(nodes[1], application))
        waiting = pool.submit(take_backup, nodes[2], application, folder / "after")
        wait_sparingly(lambda: query(nodes[0], BACKUP), SECONDS, "a backup")
    assert command.returncode == 0
    return [*taken, take_copies(nodes[2], application)], [*backups, waiting.result()]


def check_advice_afterwards(node) -> None:
    report = json.loads(succeeding(node, "distribute", "--by", "tenant_id", "--format", "json"))
    assert all(table["reason"].startswith("it is already") for table in report["tables"])
    updates = [each for each in report["statements"] if each["query"].startswith("UPDATE")]
    assert sorted(each["groups"] for each in updates) == ["one", "one", "one", "several"]
    misspelled = run_to_end(["distribute", "--by", "tenant", "--apply", "--url", url_of(node)])
    assert misspelled.returncode == 1
    assert 'has a column "tenant"' in misspelled.stderr


@pytest.mark.timeout(900)
@pytest.mark.parametrize("thinking_seconds", [1, pytest.param(0.05, marks=pytest.mark.slow)])
def test_no_statement_fails_and_every_copy_is_right(tmp_path, thinking_seconds) -> None:
    with running_cluster(tmp_path, 3, "--gc-ttl-seconds", "900") as cluster:
        node = cluster.nodes[0]
        for text in (*rails.tables(is_sharded=False), *rails.rows(SIZE), *rails.policies()):
            query(node, text)
        query(node, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        first, unwritten = contents(node.connect())
        with Application(cluster.nodes, thinking_seconds).working() as application:
            taken, backups = shard_under_load(cluster.nodes, application, tmp_path)
        check_advice_afterwards(node)
        succeeding(node, "check")
        states = streamed_states(node, first, application.writes)
        for each in taken:
            assert contents(node.connect(), each.as_of) == (each.past_tasks, unwritten)
            assert states[hash(each.past_tasks)] >= each.write_count
    for sharded_count, each, backup in zip((0, 3, 4), taken, backups, strict=True):
        with running(tmp_path / f"restored{sharded_count}") as node:
            succeeding(node, "restore", backup.repository)
            query(node, "CREATE DATABASE loaded")
            output_of("psql", node.dsn(dbname="loaded"), "-v", "ON_ERROR_STOP=1", script=each.dump)
            for database, source in (("nodedb", backup), ("loaded", each)):
                tasks, others = contents(connection := node.connect(dbname=database))
                assert states[hash(tasks)] >= source.write_count
                assert others == unwritten
                assert len(connection.execute(SHARDED).fetchall()) == sharded_count
            succeeding(node, "check")

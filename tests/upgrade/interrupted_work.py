"""Clients at all nodes whose commits are cut off when the whole cluster is killed.

They transfer money in blocks, insert rows in single statements, and make tables with their rows.
"""

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

import psycopg

from tests.lib.cluster_process import READY_SECONDS, query, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.transfers import check_transfers, open_accounts, transfer

TABLE_ROWS = 20
_MADE = "SELECT relname FROM pg_class WHERE relname ~ '^made_[0-9]+$'"
_NUMBERS = itertools.count()


def _insert_note(client: psycopg.Connection) -> int:
    number = next(_NUMBERS)
    client.execute("INSERT INTO note VALUES (%s, %s)", [number, -number])
    return number


def _make_table(client: psycopg.Connection) -> int:
    number = next(_NUMBERS)
    with client.transaction():
        client.execute(f"CREATE TABLE made_{number} (id int PRIMARY KEY)")
        client.execute(f"INSERT INTO made_{number} SELECT generate_series(1, {TABLE_ROWS})")
    return number


_Kind = Callable[[psycopg.Connection], int]
_KINDS: dict[_Kind, int] = {transfer: 20, _insert_note: 20, _make_table: 2}
"""Each kind of work, and how often it is done before the cluster counts as busy with it."""


class InterruptedWork:
    """The tables of the clients, and the numbers of what was acknowledged to them."""

    def __init__(self, node: NodeProcess) -> None:
        self._acknowledged: dict[_Kind, set[int]] = {kind: set() for kind in _KINDS}
        open_accounts(node)
        query(node, "CREATE TABLE note (id int PRIMARY KEY, other int UNIQUE)")

    @contextlib.contextmanager
    def under_way(self, nodes: Sequence[NodeProcess], rest_seconds: float = 0) -> Iterator[None]:
        """Keep clients at work for the length of a block, which begins once they all commit."""
        is_over = threading.Event()
        wanted = {kind: len(self._acknowledged[kind]) + count for kind, count in _KINDS.items()}
        tasks = [*itertools.product(nodes, (transfer, _insert_note)), (nodes[-1], _make_table)]

        def is_busy() -> bool:
            for client in clients:
                assert not client.done(), client.exception()
            return all(len(self._acknowledged[kind]) >= wanted[kind] for kind in _KINDS)

        with ThreadPoolExecutor(len(tasks)) as pool:
            clients = [pool.submit(self._work, *task, is_over, rest_seconds) for task in tasks]
            try:
                wait_for(is_busy, READY_SECONDS, "commits of each kind")
                yield
            finally:
                is_over.set()
        for client in clients:
            client.result()

    def _work(
        self, node: NodeProcess, kind: _Kind, is_over: threading.Event, rest_seconds: float
    ) -> None:
        while not is_over.wait(0.02):
            with (
                contextlib.suppress(psycopg.OperationalError),
                contextlib.closing(psycopg.connect(node.dsn(), autocommit=True)) as client,
            ):
                while not is_over.wait(rest_seconds):
                    self._acknowledged[kind].add(kind(client))

    def go_on_at(self, node: NodeProcess) -> None:
        """Do each kind of work once, which must not fail."""
        with node.connect() as client:
            for kind in _KINDS:
                self._acknowledged[kind].add(kind(client))

    def check(self, node: NodeProcess) -> None:
        """All that was acknowledged is there, and of every other commit all or nothing."""
        check_transfers(node, self._acknowledged[transfer])
        with node.connect() as client:
            notes = {number for (number,) in client.execute("SELECT id FROM note")}
            assert self._acknowledged[_insert_note] <= notes
            made = {name for (name,) in client.execute(_MADE)}
            assert {f"made_{number}" for number in self._acknowledged[_make_table]} <= made
            for name in made:
                assert client.execute(f"SELECT count(*) FROM {name}").fetchone() == (TABLE_ROWS,)
            # A row that an interrupted commit had locked for good would hold this up.
            client.execute(f"SET lock_timeout = '{READY_SECONDS:.0f}s'")
            client.execute("UPDATE account SET balance = balance")

"""Real timer signals end the turns of statements beside a busy database."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from tests.lib.cluster_process import query
from tests.lib.node_process import running

HEAVY = "SELECT count(*) FROM generate_series(1, 200000) i WHERE i % 7 = 3"


@pytest.fixture
def node(store):
    with running(store) as started:
        yield started


def usage(node, column):
    return dict(query(node, f"SELECT database, {column} FROM nodedb_internal.database_usage"))


@contextmanager
def repeating(connections, action):
    stop = threading.Event()

    def repeat(connection):
        with connection:
            while not stop.is_set():
                action(connection)

    with ThreadPoolExecutor(len(connections)) as pool:
        results = pool.map(repeat, connections)
        try:
            yield
        finally:
            stop.set()
            list(results)


def heavy(connection):
    connection.execute(HEAVY)


def test_short_turns_change_no_answer(node):
    query(node, "CREATE DATABASE shop")
    client = node.connect(dbname="shop")
    client.execute("CREATE TABLE words AS SELECT i, md5(i::text) w FROM generate_series(1, 5000) i")
    texts = (
        "SELECT i FROM words ORDER BY left(w, 2) DESC, i",
        "SELECT count(*), sum(a.i) FROM words a JOIN words b ON left(a.w, 3) = right(b.w, 3)",
    )
    alone = [client.execute(text).fetchall() for text in texts]
    before = usage(node, "cpu_seconds")[None]
    with repeating([node.connect()], heavy):
        assert [client.execute(text).fetchall() for text in texts] == alone
        client.execute("CREATE INDEX CONCURRENTLY ON words (upper(w)) WHERE i < 500")
    assert usage(node, "cpu_seconds")[None] > before

"""transaction_timeout ends a session whose transaction lasts too long, and no other."""

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for

LIMIT = "SET transaction_timeout = '300ms'"


@pytest.mark.parametrize(
    "statements",
    [
        [LIMIT, "SELECT pg_sleep(60)"],
        [LIMIT, "BEGIN", *["SELECT pg_sleep(0.05)"] * 100],
        [LIMIT, "BEGIN", "SET transaction_timeout = '1h'", "SELECT pg_sleep(60)"],
        ["SELECT set_config('transaction_timeout', '50', true), pg_sleep(60)"],
        [
            LIMIT,
            "DO 'BEGIN PERFORM pg_sleep(60); EXCEPTION WHEN OTHERS THEN PERFORM pg_sleep(60); END'",
        ],
    ],
)
def test_a_long_transaction_ends_its_session(node, statements):
    client, reports = node.connect(), []
    # libpq passes an error that arrives between two statements to the notice handler.
    client.add_notice_handler(lambda report: reports.append((report.sqlstate, report.severity)))
    with pytest.raises(psycopg.Error) as raised:
        list(map(client.execute, statements))
    if raised.value.sqlstate:
        reports.append((raised.value.sqlstate, raised.value.diag.severity))
    assert reports == [("25P04", "FATAL")]


def test_an_idle_transaction_is_rolled_back(node):
    client = node.connect()
    client.execute("CREATE TABLE t (id int PRIMARY KEY)")
    client.execute(f"BEGIN; INSERT INTO t VALUES (1); {LIMIT}")
    text = f"SELECT 1 FROM pg_stat_activity WHERE pid = {client.info.backend_pid}"
    wait_for(lambda: not query(node, text), 20, "end of the session")
    assert query(node, "INSERT INTO t VALUES (1) RETURNING id") == [(1,)]


def test_the_limit_ends_with_its_transaction(node):
    endings = ["COMMIT", "ROLLBACK", "SET transaction_timeout = 0"]
    clients = [node.connect(options="-c transaction_timeout=600") for _ in endings]
    for client, ending in zip(clients, endings, strict=True):
        client.execute(f"BEGIN; {ending}")
    with pytest.raises(psycopg.Error, match="transaction timeout"):
        node.connect(options="-c transaction_timeout=700").execute("SELECT pg_sleep(60)")
    assert [client.execute("SELECT 1").fetchone() for client in clients] == [(1,)] * 3

"""A statement that waits for a row on the fast path ends like one that goes the long way.

Each event is played twice: to a session that may take the short cut, and to one whose
log of slow statements keeps it from that.
"""

import re
import time
from typing import Final

import psycopg
import pytest
from psycopg.pq import ExecStatus, PGconn

from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(120)

ADD: Final = "UPDATE c SET n = n + {} WHERE id = {} AND n < 50"
REMOVE: Final = "DELETE FROM c WHERE id = {} RETURNING n"
BOUND_SECONDS: Final = 60

# What the holder of the row does while somebody waits for it, and how the waiter's statement ends.
EVENTS: Final = {
    "commit": (("UPDATE c SET n = 10 WHERE id = 1", "COMMIT"), "UPDATE 1"),
    "rollback": (("UPDATE c SET n = 10 WHERE id = 1", "ROLLBACK"), "UPDATE 1"),
    "condition": (("UPDATE c SET n = 70 WHERE id = 1", "COMMIT"), "UPDATE 0"),
    "delete": (("DELETE FROM c WHERE id = 1", "COMMIT"), "UPDATE 0"),
    "move": (("UPDATE c SET id = 5 WHERE id = 1", "COMMIT"), "UPDATE 0"),
    "replace": (
        ("UPDATE c SET id = 5 WHERE id = 1", "INSERT INTO c VALUES (1, 3)", "COMMIT"),
        "UPDATE 0",
    ),
    "catalog": (("CREATE TABLE another (a int)", "DROP TABLE another", "COMMIT"), "UPDATE 1"),
    "cancel": (("SELECT pg_cancel_backend({pid})", "COMMIT"), "57014"),
    "terminate": (("SELECT pg_terminate_backend({pid})", "COMMIT"), "57P01"),
    "deadlock": (("UPDATE c SET n = 0 WHERE id = 2", "COMMIT"), "40P01"),
}


def send(connection: PGconn, text: str, values: list[int], *, simple: bool) -> None:
    """Begin a statement, its values as literals or as parameters."""
    if simple:
        connection.send_query(text.format(*values).encode())
    else:
        name = b"remove" if text == REMOVE else b"add"
        connection.send_query_prepared(name, [str(value).encode() for value in values])
    connection.flush()


def answer(connection: PGconn) -> tuple[str, ...]:
    """Return all that a client sees of its end: a tag, or an error's fields."""
    result = connection.get_result()
    assert result is not None
    while connection.get_result() is not None:
        pass
    if result.status != ExecStatus.FATAL_ERROR:
        return ((result.command_status or b"").decode(),)
    fields = [(result.error_field(ord(field)) or b"").decode() for field in "CMDW"]
    # Process ids and transactions differ from one session to the next, tuples from table to table.
    varying = re.compile(r"\(\d+,\d+\)|\d{3,}")
    return tuple(varying.sub("N", field) if at else field for at, field in enumerate(fields))


def waiter_on(node: NodeProcess, *, short: bool) -> psycopg.Connection:
    """Connect a session that has run the statements before, and is in a block."""
    session = node.connect()
    if not short:
        session.execute("SET log_min_duration_statement = '1h'")
    session.pgconn.prepare(b"add", ADD.replace("{}", "$1", 1).replace("{}", "$2").encode())
    session.pgconn.prepare(b"remove", REMOVE.replace("{}", "$1").encode())
    for simple in (False, True) * 3:
        for text, values in ((ADD, [0, 2]), (REMOVE, [9])):
            send(session.pgconn, text, values, simple=simple)
            answer(session.pgconn)
    session.execute("BEGIN")
    return session


def until_it_waits(watcher: psycopg.Connection, process_id: int) -> None:
    deadline = time.monotonic() + BOUND_SECONDS
    query = "SELECT wait_event_type, state FROM pg_stat_activity WHERE pid = %s"
    while (found := watcher.execute(query, [process_id]).fetchone()) != ("Lock", "active"):
        assert time.monotonic() < deadline, found


def play(node: NodeProcess, event: str, *, simple: bool, short: bool) -> list[object]:
    """Return the end of a statement that has waited, and the rows after it."""
    with node.connect() as watcher, node.connect() as holder:
        watcher.execute("DROP TABLE IF EXISTS c")
        watcher.execute("CREATE TABLE c (id int PRIMARY KEY, n int)")
        watcher.execute("INSERT INTO c VALUES (1, 1), (2, 2)")
        holder.execute("BEGIN")  # The older one: the waiter is the victim.
        holder.execute("SELECT FROM c WHERE id = 1 FOR UPDATE")
        waiter = waiter_on(node, short=short)
        process_id = waiter.info.backend_pid
        if event == "deadlock":
            waiter.execute("SELECT FROM c WHERE id = 2 FOR UPDATE")
        send(waiter.pgconn, ADD, [5, 1], simple=simple)
        until_it_waits(watcher, process_id)
        for statement in EVENTS[event][0]:
            holder.execute(statement.format(pid=process_id).encode())
        found: list[object] = [answer(waiter.pgconn)]
        if event != "terminate":
            found.append(waiter.pgconn.transaction_status)
            found.append(answer_of(waiter.pgconn, b"COMMIT"))
        waiter.close()
        found.append(watcher.execute("SELECT * FROM c ORDER BY id").fetchall())
        assert watcher.execute("SELECT FROM pg_locks WHERE NOT granted").fetchall() == []
    return found


def answer_of(connection: PGconn, text: bytes) -> tuple[str, ...]:
    connection.send_query(text)
    return answer(connection)


@pytest.mark.parametrize("simple", [False, True])
@pytest.mark.parametrize("event", EVENTS)
def test_a_wait_ends_as_on_the_long_way(node: NodeProcess, event: str, simple: bool) -> None:
    short, long = [play(node, event, simple=simple, short=each) for each in (True, False)]
    assert short == long
    ending = short[0]
    assert isinstance(ending, tuple)
    assert ending[0] == EVENTS[event][1]


@pytest.mark.parametrize("simple", [False, True])
@pytest.mark.parametrize("event", ["commit", "delete", "move", "replace"])
def test_only_the_row_that_was_waited_for_is_returned(
    node: NodeProcess, event: str, simple: bool
) -> None:
    with node.connect() as holder:
        holder.execute("DROP TABLE IF EXISTS c")
        holder.execute("CREATE TABLE c (id int PRIMARY KEY, n int)")
        holder.execute("INSERT INTO c VALUES (1, 1), (2, 2)")
        waiter = waiter_on(node, short=True)
        send(waiter.pgconn, REMOVE, [2], simple=simple)
        assert answer(waiter.pgconn) == ("DELETE 1",)
        holder.execute("BEGIN")
        holder.execute("SELECT FROM c WHERE id = 1 FOR UPDATE")
        send(waiter.pgconn, REMOVE, [1], simple=simple)
        with node.connect() as watcher:
            until_it_waits(watcher, waiter.info.backend_pid)
        for statement in EVENTS[event][0]:
            holder.execute(statement.encode())
        result = waiter.pgconn.get_result()
        assert result is not None
        found = [result.get_value(row, 0) for row in range(result.ntuples)]
        waiter.close()
        wanted = [b"10"] if event == "commit" else []
        assert (result.command_status, found) == (f"DELETE {len(wanted)}".encode(), wanted)


def test_rows_are_written_in_the_order_of_arrival(node: NodeProcess) -> None:
    """Each waits on the fast path, again behind who came before it, and none of them is lost."""
    with node.connect() as watcher, node.connect() as holder:
        watcher.execute("DROP TABLE IF EXISTS c")
        watcher.execute("CREATE TABLE c (id int PRIMARY KEY, n int)")
        watcher.execute("INSERT INTO c VALUES (1, 1), (2, 2)")
        waiters = [waiter_on(node, short=True) for _ in range(6)]
        holder.execute("BEGIN")
        holder.execute("UPDATE c SET n = 0 WHERE id = 1")
        for number, waiter in enumerate(waiters):
            send(waiter.pgconn, ADD, [number, 1], simple=bool(number % 2))
            until_it_waits(watcher, waiter.info.backend_pid)
        holder.execute("COMMIT")
        for waiter in waiters:
            assert answer(waiter.pgconn) == ("UPDATE 1",)
            assert answer_of(waiter.pgconn, b"COMMIT") == ("COMMIT",)
            waiter.close()
        assert watcher.execute("SELECT n FROM c WHERE id = 1").fetchone() == (15,)


def test_a_client_that_leaves_a_queue_is_forgotten(node: NodeProcess) -> None:
    with node.connect() as watcher, node.connect() as holder, node.connect() as last:
        watcher.execute("DROP TABLE IF EXISTS c")
        watcher.execute("CREATE TABLE c (id int PRIMARY KEY, n int)")
        watcher.execute("INSERT INTO c VALUES (1, 1), (2, 2)")
        waiter = waiter_on(node, short=True)
        holder.execute("BEGIN")
        holder.execute("DELETE FROM c WHERE id = 1")
        process_id = waiter.info.backend_pid
        send(waiter.pgconn, REMOVE, [1], simple=False)
        until_it_waits(watcher, process_id)
        waiter.close()
        holder.execute("ROLLBACK")
        last.execute("SET lock_timeout = '20s'")
        assert last.execute("DELETE FROM c WHERE id = 1 RETURNING n").fetchall() == [(1,)]

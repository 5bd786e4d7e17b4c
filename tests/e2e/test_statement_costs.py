"""Statements' costs, plans and index advice, on one node and on a default cluster."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import psycopg
import pytest
from psycopg.rows import namedtuple_row

from tests.lib.cluster_process import PATIENT, running_cluster, wait_for
from tests.lib.node_process import running
from tests.lib.servers import has_spread

ROWS = 3000
SCHEMA = f"""
    CREATE TABLE customers (id int PRIMARY KEY, name text);
    INSERT INTO customers SELECT i, 'c' || i FROM generate_series(1, 300) i;
    CREATE TABLE orders (id int PRIMARY KEY, customer int, half int, note varchar(20), at timestamptz);
    INSERT INTO orders SELECT i, i % 300, i % 2, 'n' || i, now() - i * interval '1 hour'
        FROM generate_series(1, {ROWS}) i;
    CREATE VIEW notes AS SELECT note AS words FROM orders;
    CREATE SCHEMA "My App";
    CREATE TABLE "My App"."order" (id int PRIMARY KEY, gone int, "User" int)
        WITH (distribute_by = 'id');
    ALTER TABLE "My App"."order" DROP gone;
    INSERT INTO "My App"."order" SELECT id, id FROM orders;
    CREATE TABLE parted (id int, v int) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (1500);
    CREATE TABLE high PARTITION OF parted DEFAULT;
    INSERT INTO parted SELECT id, id FROM orders;
    CREATE ROLE clerk LOGIN;
    CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
    GRANT SELECT ON orders TO clerk;
    ANALYZE"""
HASHED = '"My App"."order"'
VIEWS = "statement_costs", "statement_plans", "index_advice"


@pytest.fixture(scope="module", params=["alone", "three"])
def nodes(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("costs")
    is_alone = request.param == "alone"
    # Only real processes use processor time. The counts of rows are exact, and a statement that
    # meets an election or a move reads its rows again.
    with running(folder / "store") if is_alone else running_cluster(folder, 3, *PATIENT) as started:
        wait_for(lambda: is_alone or has_spread(started), 120, "spread rows")
        found = [started] * 3 if is_alone else started.nodes
        with found[0].connect() as connection:
            for statement in SCHEMA.split(";"):
                connection.execute(statement)
        yield found
        assert not any("Traceback" in node.log() for node in found)


@pytest.fixture
def clients(nodes):
    with ExitStack() as stack:
        yield [stack.enter_context(node.connect()) for node in nodes]


def rows_of(client, view, mark):
    text = f"SELECT * FROM nodedb_internal.{view} WHERE strpos(query, %s) > 0"
    return client.cursor(row_factory=namedtuple_row).execute(text, [mark]).fetchall()


def costs_of(client, mark):
    (row,) = rows_of(client, "statement_costs", mark)
    return row


def test_texts_of_one_form_are_one_row(clients):
    for number, client in enumerate(clients * 2, 1):
        text = (
            f"SELECT half, count(*) AS grouped FROM orders /* {number} */ WHERE note LIKE 'n{number}%'"
            f" AND at < now() - interval '{number} s' AND half IN (0{', 1' * number}) GROUP BY 1"
        )
        client.execute(text.lower() if number % 2 else text)
    for client in clients:
        client.execute("SET nodedb.statistics_window = '5min'")
        row = costs_of(client, "grouped")
        assert (row.calls, row.rows, row.rows_read) == (6, 12, 6 * ROWS)
        assert 0 < row.p50_ms <= row.p99_ms == row.max_ms >= row.mean_ms
        (summed,) = rows_of(client, "statements", "grouped")
        assert (summed.calls, summed.p99_ms) == (6, row.max_ms)


@pytest.mark.parametrize("begin", ["", "BEGIN"])
@pytest.mark.parametrize("table", ["customers", HASHED])
def test_activity_shows_the_text_that_was_sent(clients, table, begin):
    shown = "SELECT query FROM pg_stat_activity WHERE pid = %s"
    for client, other in zip(clients, clients[1:] + clients[:1], strict=True):
        client.execute(begin)
        for verb in ("SELECT * FROM", "DELETE FROM"):
            for number in range(9040, 9044):
                client.execute(text := f"{verb} {table} WHERE id={number}")
                assert other.execute(shown, [client.info.backend_pid]).fetchone() == (text,)
        client.execute("ROLLBACK")


@pytest.mark.parametrize(
    ("mark", "text", "read"),
    [
        ("by_key", "SELECT id AS by_key FROM orders WHERE id = %s", 1),
        ("short", "SELECT sum(half) AS short FROM orders WHERE id <= %s", 7),
        ("filtered", f'SELECT id AS filtered FROM {HASHED} WHERE "User" + 0 = %s', ROWS),
        ("summed", f'SELECT count(*) AS summed FROM {HASHED} WHERE "User" > %s', ROWS),
    ],
)
def test_rows_read_are_counted_on_every_path(clients, mark, text, read):
    calls = 3 if read == ROWS else 150
    for client in clients * (calls // 3):
        client.execute(text, [7], prepare=True)
    row = costs_of(clients[0], mark)
    assert (row.calls, row.rows, row.rows_read) == (calls, calls, calls * read)
    assert rows_of(clients[0], "statement_plans", mark)


def test_cpu_is_counted_and_sleep_is_not(clients):
    clients[1].execute("SELECT pg_sleep(0.1) AS asleep")
    row = costs_of(clients[0], "asleep")
    assert 0 < row.cpu_ms < row.total_ms - 90


def test_the_cpu_of_the_fast_path_is_sampled(clients):
    def cpu_after_more_calls():
        for _ in range(200):
            clients[0].execute("SELECT id AS sampled FROM orders WHERE id = %s", [1], prepare=True)
        return costs_of(clients[1], "sampled").cpu_ms

    first = cpu_after_more_calls()
    wait_for(lambda: cpu_after_more_calls() > first, 60, "a sample")


def run_behind_a_lock(clients, locking, text):
    """Have a statement wait for at least 100 ms."""
    holder, waiter, watcher = clients
    waits = f"SELECT 1 FROM [SHOW LOCK WAITS] WHERE waiter_pid = {waiter.info.backend_pid}"
    with ThreadPoolExecutor() as pool:
        with holder.transaction():
            holder.execute(locking)
            result = pool.submit(waiter.execute, text)
            wait_for(lambda: watcher.execute(waits).fetchone(), 30, "the wait")
            holder.execute("SELECT pg_sleep(0.1)")
        result.result()


@pytest.mark.parametrize("earlier_calls", [0, 8])
@pytest.mark.parametrize(("table", "column"), [("customers", "name"), (HASHED, '"User"')])
@pytest.mark.parametrize("lock", ["row", "table"])
def test_lock_waits_are_counted(clients, table, column, lock, earlier_calls):
    mark = f"{table} AS {lock}_{earlier_calls}"
    text = f"UPDATE {mark} SET {column} = {column} WHERE id = 1"
    for _ in range(earlier_calls):
        clients[1].execute(text)
    locking = f"LOCK {table}" if lock == "table" else f"SELECT FROM {table} WHERE id = 1 FOR UPDATE"
    run_behind_a_lock(clients, locking, text)
    row = costs_of(clients[2], mark)
    assert 100 <= row.lock_wait_ms <= row.total_ms


def test_retries_and_round_trips_are_counted(nodes, clients):
    clients[1].execute("SET default_transaction_isolation = 'repeatable read'")
    text = "UPDATE customers {} SET name = name || '.' WHERE id BETWEEN 2 AND 3"
    run_behind_a_lock(clients, text.format("winner"), text.format("loser"))
    loser = costs_of(clients[2], "loser")
    assert loser.retries > costs_of(clients[2], "winner").retries == 0
    assert loser.round_trips is None if nodes[0] is nodes[1] else loser.round_trips > 0


def test_a_plan_that_is_too_large_to_write_out_says_so(clients):
    text = "SELECT id::numeric AS n FROM customers doubling"
    for _ in range(40):
        text = f"SELECT n + n AS n FROM ({text} LIMIT 5) s"
    assert len(clients[0].execute(f"{text} ORDER BY 1").fetchall()) == 5
    assert costs_of(clients[1], "doubling").calls == 1
    (row,) = rows_of(clients[1], "statement_plans", "doubling")
    assert row.plan.startswith("This plan is not shown, because")


ADVISED = {
    "SELECT * FROM orders {} WHERE customer = 7": "public.orders (customer)",
    "SELECT * FROM orders {} WHERE customer IN (7, 8)": "public.orders (customer)",
    "SELECT * FROM orders {} WHERE note LIKE 'n123%'": "public.orders (note)",
    "SELECT * FROM orders {} WHERE at > now() - interval '9 hours'": "public.orders (at)",
    "SELECT id FROM orders {} ORDER BY at DESC NULLS LAST LIMIT 5": "public.orders (at DESC NULLS LAST)",
    "SELECT id FROM orders {} WHERE customer = 1 ORDER BY at LIMIT 1": "public.orders (customer, at)",
    "SELECT * FROM orders {} JOIN customers c ON c.id = customer WHERE name = 'c9'": "public.orders (customer)",
    "WITH o AS (TABLE orders) SELECT * FROM o {} WHERE note = 'n5'": "public.orders (note)",
    "SELECT * FROM notes {} WHERE words = 'n5'": "public.orders (note)",
    "UPDATE orders {} SET half = half WHERE note = 'n5'": "public.orders (note)",
    f'DELETE FROM {HASHED} {{}} WHERE "User" = 0': f'{HASHED} ("User")',
    "SELECT * FROM parted {} WHERE v = 5": "public.parted (v)",
}


@pytest.mark.sample(13)
@pytest.mark.parametrize(("number", "text"), list(enumerate(ADVISED)))
def test_an_advised_index_is_used_and_then_no_longer_advised(clients, number, text):
    client, other, mark = clients[number % 3], clients[number % 3 - 1], f"advised_{number}_"
    client.execute(text.format(mark))
    (advice,) = wait_for(lambda: rows_of(other, "index_advice", mark), 20, "advice")
    assert advice.command == f"CREATE INDEX ON {ADVISED[text]}"
    before = costs_of(other, mark).rows_read
    client.execute(advice.command.replace("INDEX", "INDEX made"))
    try:
        client.execute(text.format(mark))
        assert costs_of(other, mark).rows_read - before < before / 5
        plans = sorted(rows_of(other, "statement_plans", mark), key=lambda plan: plan.first_used_at)
        assert "Seq Scan" in plans[0].plan
        assert "Index" in plans[1].plan
        assert plans[1].is_latest
        assert rows_of(other, "index_advice", mark) == []
    finally:
        client.execute(f"DROP INDEX {advice.table_name.split('.')[0]}.made")


def test_no_index_is_advised_where_none_would_help(clients):
    for condition in ("true", "half < 2", "note LIKE '%99'", "customer + id = 4", "id > 10"):
        clients[0].execute(f"SELECT count(at) FROM orders hopeless WHERE {condition}")
    clients[0].execute("CREATE TABLE brief AS SELECT generate_series(1, 900) v")
    clients[0].execute("SELECT FROM brief hopeless WHERE v = 1")
    clients[0].execute("DROP TABLE brief")
    assert rows_of(clients[1], "index_advice", "hopeless") == []


def test_advice_runs_no_routine(nodes, clients):
    clients[0].execute(
        "CREATE FUNCTION trap() RETURNS int IMMUTABLE LANGUAGE plpgsql"
        " AS $$BEGIN RAISE LOG 'sprung'; RETURN 1; END$$"
    )
    clients[0].execute("SELECT * FROM orders baited WHERE customer = trap() AND note < user::text")
    before = [node.log().count("sprung") for node in nodes]
    assert any(before)
    wait_for(lambda: rows_of(clients[1], "index_advice", "baited"), 20, "advice")
    assert [node.log().count("sprung") for node in nodes] == before


@pytest.mark.parametrize("view", VIEWS)
def test_a_role_sees_only_its_own_statements(nodes, clients, view):
    def users_seen_by(client):
        return {row.username for row in rows_of(client, view, "private")}

    with nodes[1].connect(user="clerk") as clerk, nodes[2].connect(user="watcher") as watcher:
        for client in (clients[0], clerk):
            client.execute("SELECT * FROM orders private WHERE note LIKE 'secret%'")
        wait_for(lambda: len(users_seen_by(watcher)) == 2, 20, "both roles")
        assert users_seen_by(clerk) == {"clerk"}
        assert "secret" not in str(rows_of(watcher, view, "private"))


def test_with_the_extension_failures_count_and_a_reset_forgets(clients):
    clients[0].execute("CREATE EXTENSION pg_stat_statements")
    with pytest.raises(psycopg.errors.DivisionByZero):
        clients[1].execute(f"SELECT * FROM orders failing WHERE 1 / (id - {ROWS}) = 9")
    assert costs_of(clients[2], "failing").calls == 1
    clients[0].execute("SELECT pg_stat_statements_reset()")
    assert [rows_of(clients[2], view, "orders") for view in VIEWS] == [[], [], []]
    clients[0].execute("DROP EXTENSION pg_stat_statements")

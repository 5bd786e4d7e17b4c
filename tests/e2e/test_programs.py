"""Programs beside other sessions and under drivers: waiting, limits, the fast path."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest
from psycopg import errors

from tests.lib.actors import Stage, play

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

ACCOUNTS = """
CREATE TABLE accounts (id int PRIMARY KEY, balance int);
INSERT INTO accounts VALUES (1, 10), (2, 20);
CREATE FUNCTION pay(k int, amount int) RETURNS int LANGUAGE plpgsql AS $$
DECLARE result int;
BEGIN
  UPDATE accounts SET balance = balance + amount WHERE id = k RETURNING balance INTO result;
  RETURN result;
END $$"""
ENDLESS = """
CREATE FUNCTION spin(k int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN
  WHILE k > 0 LOOP BEGIN k := 1; EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP;
  RETURN k;
END $$;
CREATE FUNCTION branch(k int) RETURNS int LANGUAGE sql
  AS 'SELECT CASE WHEN k = 0 THEN 0 ELSE branch(k - 1) + branch(k - 1) END'"""
VOID_OID = 2278


def one(connection: psycopg.Connection, text: str, *parameters: object) -> object:
    return connection.execute(text, parameters or None).fetchone()[0]


@pytest.mark.parametrize("level", ["read committed", "serializable"])
def test_a_function_waits_for_a_row_and_outlives_its_definition(
    node: NodeProcess, level: str
) -> None:
    async def script(stage: Stage) -> None:
        holder, caller = await stage.actor(), await stage.actor()
        await holder.run(ACCOUNTS)
        await caller.run(f"SET default_transaction_isolation = '{level}'")
        await holder.run("BEGIN; SELECT pay(1, 1)")
        caller.start("SELECT pay(2, 100) + pay(1, 100)")
        assert await stage.settle() == {caller.process_id}
        if level == "read committed":  # The other one begins again, and would not find it.
            await holder.run("DROP FUNCTION pay")
        await holder.run("COMMIT")
        assert await caller.end() == [(231,)]
        await stage.assert_nothing_is_left()

    play(node, script)


@pytest.mark.parametrize(("volatility", "seen"), [("STABLE", 10), ("VOLATILE", 11)])
def test_only_a_volatile_function_sees_later_commits(
    node: NodeProcess, volatility: str, seen: int
) -> None:
    async def script(stage: Stage) -> None:
        writer, reader = await stage.actor(), await stage.actor()
        await writer.run(
            f"{ACCOUNTS}; CREATE FUNCTION look() RETURNS int {volatility} LANGUAGE sql"
            " AS 'SELECT pg_advisory_xact_lock(1); SELECT balance FROM accounts WHERE id = 1'"
        )
        await writer.run("BEGIN; SELECT pg_advisory_xact_lock(1), pay(1, 1)")
        await reader.run("BEGIN ISOLATION LEVEL READ COMMITTED")
        reader.start("SELECT look()")
        assert await stage.settle() == {reader.process_id}
        await writer.run("COMMIT")
        assert await reader.end() == [(seen,)]

    play(node, script)


def test_what_a_function_has_read_is_validated(node: NodeProcess) -> None:
    first, second = node.connect(), node.connect()
    first.execute(ACCOUNTS)
    first.execute(
        "CREATE FUNCTION total() RETURNS int8 STABLE RETURN (SELECT sum(balance) FROM accounts)"
    )
    for number, each in enumerate((first, second), 1):
        each.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        each.execute(f"SELECT pay({number}, -total()::int)")
    first.execute("COMMIT")
    second.execute("DO 'BEGIN PERFORM pay(2, 0); EXCEPTION WHEN OTHERS THEN NULL; END'")
    with pytest.raises(errors.SerializationFailure):
        second.execute("COMMIT")


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT spin(balance) FROM accounts WHERE id = 1",
        "SELECT branch(60)",
        "DO 'BEGIN LOOP COMMIT; END LOOP; END'",
        "CREATE INDEX ON accounts (spin(id))",
    ],
)
def test_an_endless_program_times_out(connection: psycopg.Connection, statement: str) -> None:
    connection.execute(f"{ACCOUNTS}; {ENDLESS}")
    connection.execute("SET statement_timeout = 100")
    with pytest.raises(errors.QueryCanceled):
        connection.execute(statement)


def test_a_notice_arrives_while_its_program_runs_and_others_are_served(node: NodeProcess) -> None:
    looping, other = node.connect(), node.connect()
    looping.execute(f"{ENDLESS}; SET statement_timeout = '30s'")
    cancel = f"SELECT pg_cancel_backend({looping.info.backend_pid})"
    looping.add_notice_handler(lambda _: other.execute(cancel))
    with pytest.raises(errors.QueryCanceled, match="user request") as caught:
        looping.execute("DO $$ BEGIN RAISE NOTICE 'begun'; PERFORM spin(1); END $$")
    assert "inline_code_block line 1 at PERFORM" in caught.value.diag.context


def test_a_program_waits_for_a_client_that_reads_no_notices(node: NodeProcess) -> None:
    talking = node.connect()
    talking.pgconn.send_query(
        b"DO $$ BEGIN LOOP RAISE INFO '%', repeat('x', 9999); END LOOP; END $$"
    )
    waits = f"SELECT wait_event FROM pg_stat_activity WHERE pid = {talking.info.backend_pid}"
    play(node, lambda stage: stage.until(waits, "ClientWrite"))


def test_endless_recursion_leaves_nothing(connection: psycopg.Connection) -> None:
    connection.execute(ACCOUNTS)
    connection.execute(
        "CREATE FUNCTION down(k int) RETURNS int LANGUAGE sql"
        " AS 'INSERT INTO accounts VALUES (k); SELECT max(down(k + 1)) FROM accounts WHERE id = k'"
    )
    with pytest.raises(errors.StatementTooComplex):
        connection.execute("SELECT down(3)")
    assert one(connection, "SELECT count(*) FROM accounts") == 2


def test_a_set_beyond_the_memory_limit_goes_to_disk(connection: psycopg.Connection) -> None:
    connection.execute(
        "CREATE FUNCTION lines() RETURNS SETOF text LANGUAGE plpgsql AS"
        " $$ BEGIN FOR n IN 1..20000 LOOP RETURN NEXT lpad(n::text, 500); END LOOP; END $$"
    )
    connection.execute("SET query_memory_limit = '4MB'")
    assert one(connection, "SELECT sum(line::int) FROM lines() line") == 20000 * 20001 // 2


def test_effects_under_a_point_statement_happen_once(connection: psycopg.Connection) -> None:
    connection.execute(f"""{ACCOUNTS};
        CREATE SEQUENCE drawn;
        CREATE FUNCTION now_and_then(k int) RETURNS int LANGUAGE plpgsql AS $$
        BEGIN
          IF k % 5 = 1 THEN RAISE NOTICE '%', k; END IF;
          IF k % 5 = 2 THEN PERFORM nextval('drawn'); END IF;
          IF k % 5 = 3 THEN
            PERFORM set_config('my.marks', current_setting('my.marks') || 'x', false);
          END IF;
          IF k % 5 > 0 THEN PERFORM pay(1, 1); END IF;
          RETURN k;
        END $$;
        CREATE FUNCTION slowly(k int) RETURNS int IMMUTABLE LANGUAGE sql
          AS 'SELECT pg_sleep(0); SELECT k';
        CREATE TABLE indexed (id int PRIMARY KEY);
        CREATE UNIQUE INDEX ON indexed (slowly(id));
        SET my.marks = ''""")
    notices = []
    connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    for k in range(10, 20):
        for text in (
            "INSERT INTO accounts VALUES (%s, 0) RETURNING now_and_then(id)",
            "UPDATE accounts SET balance = balance + now_and_then(id) WHERE id = %s"
            " RETURNING balance",
            "SELECT now_and_then(balance) FROM accounts WHERE id = %s",
            "INSERT INTO indexed VALUES (%s) RETURNING id",
        ):
            assert connection.execute(text, [k], prepare=True).fetchall() == [(k,)]
    assert notices == ["11"] * 3 + ["16"] * 3
    totals = "SELECT currval('drawn'), current_setting('my.marks'), pay(1, 0)"
    assert connection.execute(totals).fetchone() == (6, "xxxxxx", 34)


def test_call_by_the_extended_protocol(connection: psycopg.Connection) -> None:
    define = (
        "CREATE OR REPLACE PROCEDURE settle(k int, OUT balance int) LANGUAGE plpgsql"
        " AS 'BEGIN balance := pay(k, {}); COMMIT; PERFORM pay(k, 1000); ROLLBACK; END'"
    )
    connection.execute(ACCOUNTS)
    for amount, balance in ((1, 11), (5, 16)):
        connection.execute(define.format(amount))
        called = connection.execute("CALL settle(%s, NULL)", [1], prepare=True, binary=True)
        assert (called.description[0].name, called.fetchall()) == ("balance", [(balance,)])
    as_jdbc = connection.pgconn.exec_params(b"CALL settle($1, $2)", [b"1", None], [0, VOID_OID])
    assert as_jdbc.get_value(0, 0) == b"21"

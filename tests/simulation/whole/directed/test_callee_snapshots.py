"""What needs its caller's snapshot gets a recent one, even if the caller has none (rule 167)."""

import pytest

from tests.simulation.whole.directed.test_routine_snapshots import Apart
from tests.simulation.whole.sharing import simulated

SCHEMA = """
    CREATE FUNCTION late_sum() RETURNS int STABLE LANGUAGE plpgsql
        AS 'BEGIN PERFORM FROM generate_series(1, 2); RETURN (SELECT sum(v) FROM far); END';
    CREATE FUNCTION in_sql() RETURNS int LANGUAGE sql AS 'SELECT 1; SELECT late_sum()';
    CREATE DOMAIN present_sum AS int CHECK (VALUE = stable_sum(VALUE));
    CREATE FUNCTION summing() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN NEW.v := late_sum(); RETURN NEW; END';
    CREATE TABLE sums (v int);
    CREATE TRIGGER summing BEFORE INSERT ON sums FOR EACH ROW EXECUTE FUNCTION summing();
    CREATE PROCEDURE serial_sum(INOUT n int) LANGUAGE plpgsql AS $$BEGIN
        COMMIT; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;
        PERFORM (SELECT n); SELECT sum(v) INTO n FROM far; END$$;
    CREATE FUNCTION inlined() RETURNS pg_snapshot STABLE RETURN pg_current_snapshot()"""


async def with_callees(world):
    nodes = await Apart().start(world)
    nodes.writer.ask(SCHEMA)
    return nodes


def define(nodes, body):
    nodes.writer.ask(
        f"CREATE OR REPLACE FUNCTION f(INOUT n int) LANGUAGE plpgsql AS $$BEGIN {body}; END$$"
    )


@pytest.mark.parametrize(
    "body",
    [
        "n := late_sum()",
        "n := in_sql()",
        "EXECUTE 'SELECT late_sum()' INTO n",
        "INSERT INTO sums VALUES (0) RETURNING v INTO n",
        "PERFORM g::present_sum FROM generate_series(n, n) g",
    ],
)
@simulated(with_callees)
async def test_a_query_without_tables_lends_no_old_snapshot(nodes, body):
    define(nodes, body)
    client = nodes.client(nodes.leader)
    for compiled in ("never", "always", "always"):
        client.ask(f"SET nodedb.compiled_plans = {compiled}")
        written = nodes.raise_far_sum()
        assert int(client.ask(f"SELECT f({written})")[0][0]) == written


@pytest.mark.parametrize(
    "condition",
    [
        "pg_visible_in_snapshot(n::text::xid8, pg_current_snapshot())",
        "pg_visible_in_snapshot(n::text::xid8, inlined())",
        "txid_visible_in_snapshot(n, txid_current_snapshot())",
        "pg_export_snapshot() <> ''",
    ],
)
@simulated(with_callees)
async def test_an_expression_can_ask_for_its_snapshot(nodes, condition):
    define(nodes, f"IF {condition} THEN n := 0; END IF")
    client = nodes.client(nodes.leader)
    for _ in range(2):
        ((committed,),) = nodes.writer.ask("SELECT txid_current()")
        assert client.ask(f"SELECT f({int(committed)})")[0][0] == b"0"


@pytest.mark.parametrize("first", ["SELECT 1 UNION ALL SELECT 2", "SELECT 1"])
@simulated(with_callees)
async def test_a_block_that_begins_without_tables_has_a_recent_snapshot(nodes, first):
    client = nodes.client(nodes.leader)
    client.ask("SET nodedb.compiled_plans = always")
    for _ in range(5):
        written = nodes.raise_far_sum()
        client.ask("BEGIN ISOLATION LEVEL SERIALIZABLE")
        client.run(each for each in [(first,)])
        assert int(client.ask("SELECT sum(v) FROM far")[0][0]) == written
        client.ask("COMMIT")


@simulated(with_callees)
async def test_so_has_a_transaction_that_a_procedure_begins(nodes):
    client = nodes.client(nodes.leader)
    client.ask("SET nodedb.compiled_plans = always")
    for _ in range(5):
        written = nodes.raise_far_sum()
        assert int(client.ask("CALL serial_sum(0)")[0][0]) == written

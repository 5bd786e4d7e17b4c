"""Which snapshots a statement and its routines take at a leader without the oracle (rule 167)."""

import contextlib

import pytest

from bench.tpcc.client import Client
from nodedb.session.plans import snapshot_tables
from nodedb.session.programs.nested import NestedStatement
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import blocked
from tests.simulation.whole.directed.shops import charge_only_hops, round_trips_in
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.sharing import simulated

SCHEMA = """
    CREATE TABLE near (id int PRIMARY KEY, v int);
    INSERT INTO near VALUES (1, 0), (2, 0);
    CREATE TABLE far (id int PRIMARY KEY, v int) WITH (distribution = 'hash');
    INSERT INTO far SELECT g, 0 FROM generate_series(1, 30) g;
    CREATE FUNCTION near_sum() RETURNS int LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT sum(v) FROM near); END';
    CREATE FUNCTION looped(OUT last int) LANGUAGE plpgsql
        AS 'BEGIN FOR last IN SELECT v FROM near LOOP END LOOP; END';
    CREATE FUNCTION far_sum() RETURNS int LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT sum(v) FROM far); END';
    CREATE FUNCTION stable_sum(int) RETURNS int STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT sum(v) FROM far); END';
    CREATE FUNCTION bump() RETURNS int LANGUAGE plpgsql
        AS 'BEGIN UPDATE near SET v = v + 1 WHERE id = 1; RETURN 1; END';
    CREATE PROCEDURE twice() LANGUAGE plpgsql
        AS 'BEGIN PERFORM bump(); COMMIT; PERFORM bump(); COMMIT; END';
    CREATE FUNCTION bumping() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN UPDATE near SET v = near_sum() % 7; RETURN NEW; END';
    CREATE TABLE watched AS SELECT 1 AS v;
    CREATE TRIGGER bumping AFTER UPDATE ON watched FOR EACH ROW EXECUTE FUNCTION bumping()"""
COMMITS = {
    "SELECT near_sum()": 0,
    "SELECT * FROM near_sum()": 0,
    "SELECT near_sum() FROM near": 0,
    "SELECT looped()": 0,
    "SELECT bump()": 1,
    "UPDATE watched SET v = v + 1": 1,
    "CALL twice()": 2,
}


class Apart:
    """A home whose ``leader`` lacks the oracle, and a row of ``far`` that the ``oracle`` leads."""

    async def start(self, world):
        cluster = await Cluster(world).start()
        self.oracle = await cluster.leader(0)
        await self.oracle.query("ALTER CLUSTER SET rebalance_interval = 0")
        for name in ("beside", "apart"):
            await self.oracle.query(f"CREATE DATABASE {name}")
            await self.oracle.query("CREATE TABLE first (id int)", database=name)
        self.writer, leaders = self.client(self.oracle), await cluster.leaders()
        self.writer.ask(SCHEMA)

        def leader_of(table, key):
            return leaders[
                int(self.writer.ask(f"SHOW ROUTING FOR TABLE {table} KEY ({key})")[0][1])
            ]

        self.leader = leader_of("near", 1)
        assert self.leader is not self.oracle
        self._key = next(key for key in range(1, 31) if leader_of("far", key) is self.oracle)
        charge_only_hops(cluster)
        return self

    def client(self, node):
        return Client(node.host, node.port, "apart")

    def raise_far_sum(self) -> int:
        text = f"UPDATE far SET v = v + 1 WHERE id = {self._key} RETURNING v"
        return int(self.writer.ask(text)[0][0])


async def apart(world):
    admit = NestedStatement._admit

    def as_the_caller(statement, found, values, *_):
        return admit(statement, found, values, "none")

    make_switchable("inherits", NestedStatement, "_admit", as_the_caller)
    make_switchable("lends", snapshot_tables, "_shares_snapshot", lambda *_: False)
    return await Apart().start(world)


@pytest.mark.parametrize("text", COMMITS)
@simulated(apart)
async def test_only_commits_wait_for_other_nodes(nodes, text):
    client = nodes.client(nodes.leader)
    counts = [round_trips_in(client.run(each for each in [(text,)])) for _ in range(7)]
    assert set(counts[1:]) == {2 * COMMITS[text]}


@pytest.mark.canary
@pytest.mark.parametrize("is_planted", [False, True])
@simulated(apart)
async def test_a_volatile_function_sees_what_another_leader_has_committed(nodes, is_planted):
    client = nodes.client(nodes.leader)
    with planted("inherits") if is_planted else contextlib.nullcontext():
        client.ask("SELECT count(*) FROM far")
        written = nodes.raise_far_sum()
        ((seen,),) = client.ask("SELECT far_sum()")
    assert int(seen) == written - is_planted


@pytest.mark.canary
@pytest.mark.parametrize("is_planted", [False, True])
@simulated(apart)
async def test_a_stable_function_sees_the_moment_at_which_its_caller_began(nodes, is_planted):
    holder = nodes.client(nodes.leader)
    holder.ask("BEGIN; SELECT bump()")
    with planted("lends") if is_planted else contextlib.nullcontext():
        async with nodes.leader.session(database="apart") as reader:
            written = nodes.raise_far_sum()
            text = f"UPDATE near AS n{is_planted} SET v = stable_sum(bump()) WHERE id = 2"
            waiting = await blocked(nodes.leader, reader, text)
            nodes.raise_far_sum()
            holder.ask("COMMIT")
            assert await waiting == "UPDATE 1"
            assert await reader.fetchval("SELECT v FROM near WHERE id = 2") == written + is_planted


@simulated(apart)
async def test_a_routine_waits_for_a_taken_row_and_locks_no_missing_one(nodes):
    holder = nodes.client(nodes.leader)
    ((before,),) = holder.ask("BEGIN; UPDATE near SET v = v + 1 WHERE id = 1 RETURNING v")
    body = "; ".join(f"UPDATE near SET v = v + 1 WHERE id = {key}" for key in (2, 3, 1))
    async with nodes.leader.session(database="apart") as writer:
        waiting = await blocked(nodes.leader, writer, f"DO 'BEGIN {body}; END'")
        holder.ask("INSERT INTO near VALUES (3, 0); COMMIT")
        assert await waiting == "DO"
        rows = await writer.fetch("SELECT v FROM near WHERE id <> 2 ORDER BY id")
    assert rows == [(int(before) + 1,), (0,)]

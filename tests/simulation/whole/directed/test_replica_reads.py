"""Followers answer strong reads at the snapshots that their leaders grant (rules 192 to 196)."""

import asyncio
import contextlib
from itertools import count

import pytest
from msgspec.structs import replace

from cluster.raft.core import RaftCore
from nodedb.runtime.waiter import Waiter
from nodedb.txn.snapshots.granting import Granting
from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
from tests.simulation.whole.directed.clients import blocked, cut_off, frozen, outcome, taking
from tests.simulation.whole.directed.led_tenants import Tenants
from tests.simulation.whole.directed.shops import HOP_SECONDS
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SETTINGS = {"nodedb.replica_reads": "on", "nodedb.forwarding": "on"}
RUNS = 7
"""Operators run the first executions of a statement, and the fast path the last."""
READS = {
    "by key": "SELECT n FROM plain.projects WHERE id = 1",
    "by a unique column": "SELECT n FROM plain.projects WHERE code = 'a'",
    "a range": "SELECT max(n) FROM plain.projects WHERE id < 2",
    "a join": "SELECT p.n FROM plain.tasks k JOIN plain.projects p ON p.id = project WHERE k.id = 1",
}
"""Each returns what ``Followers.write`` has written."""
OF_TENANT = "SELECT n FROM projects WHERE t = {b}"
READ, FORWARDED = "nodedb_replica_reads_total", "nodedb_forwarded_batches_total"
_values = count(1)


class Followers(Tenants):
    """``home`` leads the schema ``plain``. ``follower`` and ``other`` do not."""

    async def settle(self) -> "Followers":
        """Wait for all nodes, and find their roles."""
        await self.cluster.ready()
        [(_, group, *_)] = await self.owner.fetch("SHOW ROUTING FOR TABLE plain.tasks KEY (1)")
        self.home, oracle = await self.cluster.leader(group), await self.cluster.leader(0)
        others = [node for node in self.cluster.nodes if node is not self.home]
        self.follower, self.other = sorted(others, key=lambda node: node is oracle)
        self.writer = await self.home.connect()
        await self.write()
        return self

    def reader(self, node=None):
        return (node or self.follower).session(server_settings=SETTINGS)

    async def write(self) -> int:
        return await self.writer.fetchval(
            "UPDATE plain.projects SET n = $1 WHERE id = 1 RETURNING n", next(_values)
        )

    @contextlib.asynccontextmanager
    async def counting(self, *names: str, node=None):
        """Give a list, which afterwards has the growth of some metrics."""
        node, grown = node or self.follower, []
        before = await node.metrics()
        yield grown
        after = await node.metrics()
        grown += [after[name] - before[name] for name in names]

    @contextlib.contextmanager
    def slow_link(self, source, target, seconds: float):
        delays, link = self.cluster.world.network.delays, (source.host, target.host)
        delays[link] = seconds
        try:
            yield
        finally:
            del delays[link]


def _make_canaries() -> None:
    grant, ask = Granting._grant, ReplicaSnapshots.ask

    def without(**fields):
        return lambda *given, **named: replace(grant(*given, **named), **fields)

    def join_any(snapshots, group_id, interrupts):
        for question in snapshots._open:
            question.waiters.append(Waiter())
            return question.waiters[-1]
        return ask(snapshots, group_id, interrupts)

    make_switchable("names no index", Granting, "_grant", without(index=0))
    make_switchable("lists no key", Granting, "_grant", without(keys=[]))
    make_switchable("doubts nobody", Granting, "_grant", without(doubtful=[]))
    make_switchable("joins a question that has left", ReplicaSnapshots, "ask", join_any)
    make_switchable("waits for a heartbeat", RaftCore, "learn_commit", lambda *_: None)


async def start(world):
    _make_canaries()
    nodes = await Followers().start(world)
    await nodes.owner.execute("CREATE SEQUENCE plain.numbers")
    return await nodes.settle()


async def value_of(statement):
    """Unlike asyncpg's ``fetchval``, this sets no limit on rows, which the fast path refuses."""
    [(value,)] = await statement.fetch()
    return value


@pytest.mark.parametrize("kind", READS)
@simulated(start)
async def test_a_follower_shows_the_last_write_after_one_round_trip(nodes, kind):
    async with nodes.reader() as reader, nodes.counting(READ, FORWARDED) as grown:
        statement = await reader.prepare(READS[kind])
        await statement.fetch()  # The session asks for the names of its transactions.
        for _ in range(RUNS):
            written = await nodes.write()
            with taking(nodes.cluster.world, 0, 2.5 * HOP_SECONDS):
                assert await value_of(statement) == written
    assert grown[0] >= RUNS
    assert grown[1] == 0


@simulated(start)
async def test_a_follower_reads_a_tenant(nodes):
    text = OF_TENANT.format(**nodes.names)
    async with nodes.reader(nodes.far) as reader, nodes.near.session() as writer:
        async with nodes.counting(READ, FORWARDED, node=nodes.far) as grown:
            for n in range(RUNS):
                await writer.execute(f"UPDATE projects SET n = {n} WHERE t = {nodes.names['b']}")
                assert await reader.fetchval(text) == n
    assert grown == [RUNS, 0]


@simulated(start)
async def test_statements_share_their_questions(nodes):
    async with contextlib.AsyncExitStack() as stack:
        readers = [await stack.enter_async_context(nodes.reader()) for _ in range(12)]
        statements = [await reader.prepare(READS["a join"]) for reader in readers]
        async with nodes.counting("nodedb_snapshot_grants_total", node=nodes.home) as grown:
            await asyncio.gather(*(value_of(each) for each in statements))
    assert 1 <= grown[0] <= 3


@simulated(start)
async def test_the_variable_turns_it_off_and_on_in_a_session(nodes):
    async with nodes.reader() as reader:
        statement = await reader.prepare(READS["a join"])
        for value, expected in (("on", [RUNS, 0]), ("off", [0, RUNS]), ("on", [RUNS, 0])):
            await reader.execute(f"SET nodedb.replica_reads = {value}")
            async with nodes.counting(READ, FORWARDED) as grown:
                for _ in range(RUNS):
                    written = await nodes.write()
                    assert await value_of(statement) == written
            assert grown == expected, value


@pytest.mark.parametrize(
    "text",
    [
        READS["a range"].replace("max(n)", "n") + " FOR SHARE",
        "WITH w AS (UPDATE plain.projects SET n = n WHERE id = 2 RETURNING n) SELECT * FROM w",
        "SELECT nextval('plain.numbers') FROM plain.projects WHERE id < 2",
    ],
)
@simulated(start)
async def test_what_is_no_plain_read_is_still_forwarded(nodes, text):
    async with nodes.reader() as reader, nodes.counting(READ, FORWARDED) as grown:
        await reader.execute(text)
    assert grown == [0, 1]


@simulated(start)
async def test_explain_says_where_it_has_read(nodes):
    text = f"EXPLAIN ANALYZE {READS['a join']}"
    for node in (nodes.follower, nodes.home):
        async with nodes.reader(node) as reader:
            lines = [line for (line,) in await reader.fetch(text) if line.startswith("Follower")]
        expected = f"Follower Read: strong, on node {await node.node_id()} (follower)"
        assert lines == [expected] * (node is nodes.follower)


@simulated(start)
async def test_a_block_reads_here_and_takes_its_locks_along_at_its_first_write(nodes):
    async with nodes.reader() as reader, nodes.other.session() as owner:
        async with nodes.counting(READ, FORWARDED) as grown:
            await reader.execute("BEGIN")
            await reader.fetch("SELECT count(*) FROM plain.notes")
            written = await nodes.write()
            assert await reader.fetch(READS["a range"]) == [(written,)]
            await reader.execute("UPDATE plain.projects SET n = -1 WHERE code = 'a'")
            assert await reader.fetchval(READS["a range"]) == -1
        assert grown[0] == 2
        assert grown[1] >= 2
        waiting = await blocked(nodes.other, owner, "BEGIN; LOCK plain.notes; ROLLBACK")
        await reader.execute("COMMIT")
        assert await waiting == "ROLLBACK"
        assert await reader.fetchval(READS["a range"]) == -1


@simulated(start)
async def test_a_block_with_a_cursor_writes_from_its_gateway(nodes):
    async with nodes.reader() as reader, nodes.counting(FORWARDED) as grown:
        written = await nodes.write()
        await reader.execute("BEGIN; DECLARE c CURSOR FOR SELECT 1")
        assert await reader.fetchval(READS["a join"]) == written
        await reader.execute("SAVEPOINT s")
        for n in range(RUNS):
            await reader.execute("UPDATE plain.projects SET n = $1 WHERE code = 'a'", -n)
            assert [await reader.fetchval(text) for text in READS.values()] == [-n] * len(READS)
        await reader.execute("ROLLBACK TO s")
        assert await reader.fetchval(READS["a join"]) == written
        await reader.execute("COMMIT")
    assert grown == [0]


@simulated(start)
async def test_a_portal_keeps_its_snapshot_while_its_replica_goes_on(nodes):
    await nodes.writer.execute("CREATE TABLE plain.many (id int PRIMARY KEY, n int)")
    await nodes.writer.execute("INSERT INTO plain.many SELECT g, 0 FROM generate_series(1, 3000) g")
    async with nodes.reader() as reader, reader.transaction(), nodes.counting(READ) as grown:
        cursor = await reader.cursor("SELECT n FROM plain.many ORDER BY id")
        rows = await cursor.fetch(10)
        for _ in range(3):
            await nodes.writer.execute("UPDATE plain.many SET n = n + 1")
            await reader.fetchval(READS["a range"])  # The replica has applied it.
            rows += await cursor.fetch(1000)
    assert rows == [(0,)] * 3000
    assert grown == [4]


@simulated(start)
async def test_a_wait_for_a_grant_can_be_timed_out(nodes):
    async with nodes.reader() as reader:
        await reader.execute("SET statement_timeout = 50")
        for text in READS.values():
            for _ in range(RUNS):
                await reader.execute(text)
            with nodes.slow_link(nodes.home, nodes.follower, 0.2):
                with taking(nodes.cluster.world, 0.05, 0.06):
                    assert await outcome(reader, text) == "57014"
            await asyncio.sleep(0.3)


async def _reads_the_last_write(nodes) -> bool:
    """The follower hears of a commit only with the next message of Raft."""
    async with nodes.reader() as reader:
        statement = await reader.prepare(READS["a range"])
        written = await nodes.write()
        return await value_of(statement) == written


async def _reads_each_write(nodes) -> bool:
    return all([await _reads_the_last_write(nodes) for _ in range(10)])


async def _reads_without_delay(nodes) -> bool:
    began = nodes.cluster.world.now
    assert await _reads_each_write(nodes)
    return nodes.cluster.world.now - began < 10 * 8 * HOP_SECONDS


async def _reads_behind_a_slow_answer(nodes) -> bool:
    async with nodes.reader() as first, nodes.reader() as second:
        statements = [await each.prepare(READS["a range"]) for each in (first, second)]
        with nodes.slow_link(nodes.home, nodes.follower, 0.05):
            early = asyncio.create_task(value_of(statements[0]))
            await asyncio.sleep(2 * HOP_SECONDS)
            written = await nodes.write()
            seen = await value_of(statements[1])
            await early
    return seen == written


async def _reads_a_prepared_write(nodes, text: str) -> bool:
    """The commit has ``c`` as its primary. Its outcome is still on its way to ``b``."""
    [third] = set(nodes.cluster.nodes) - {nodes.near, nodes.far}
    async with nodes.reader(third) as reader, nodes.far.session() as writer:
        statement, n = await reader.prepare(text.format(**nodes.names)), next(_values)
        for _ in range(RUNS):
            await value_of(statement)
        with nodes.slow_link(nodes.far, nodes.near, 0.05):
            change = f"UPDATE projects SET n = {n} WHERE id ="
            await writer.execute(f"{change} 2; {change} 3")
            is_seen = await value_of(statement) == n
        await asyncio.sleep(0.2)
    return is_seen


SCENARIOS = {
    "names no index": _reads_each_write,
    "waits for a heartbeat": _reads_without_delay,
    "joins a question that has left": _reads_behind_a_slow_answer,
    "lists no key": lambda nodes: _reads_a_prepared_write(nodes, OF_TENANT + " AND id = 2"),
    "doubts nobody": lambda nodes: _reads_a_prepared_write(nodes, OF_TENANT),
}


@pytest.mark.canary
@pytest.mark.parametrize("canary", SCENARIOS)
@simulated(start)
async def test_a_scenario_passes_and_catches_its_canary(nodes, canary):
    assert await SCENARIOS[canary](nodes)
    with planted(canary):
        assert not await SCENARIOS[canary](nodes)


@simulated(start)
async def test_a_follower_that_cannot_apply_leaves_reads_to_the_leader(nodes):
    behind = 'nodedb_replica_reads_missed_total{reason="behind"}'
    world = nodes.cluster.world
    async with nodes.reader() as reader, nodes.counting(behind, FORWARDED) as grown:
        statement = await reader.prepare(READS["a range"])
        nodes.follower.change(sync_seconds=0.25)
        try:
            for _ in range(RUNS):
                with taking(world, 0, 5 * HOP_SECONDS):  # No writer waits for it.
                    written = await nodes.write()
                with taking(world, 0, 0.6):
                    assert await value_of(statement) == written
        finally:
            nodes.follower.change(sync_seconds=1e-6)
    assert min(grown) > 0

    async def reads_here() -> bool:
        async with nodes.counting(READ) as again:
            assert await _reads_the_last_write(nodes)
        return again == [1]

    await until(reads_here, 5, "a read at the follower")


@pytest.mark.parametrize("fault", ["cut", "frozen leader"])
@simulated(start)
async def test_no_old_row_is_read_without_the_leader(nodes, fault):
    async with nodes.reader() as reader, nodes.other.session() as writer:
        statements = [await reader.prepare(text) for text in READS.values()]
        for statement in statements * RUNS:
            await value_of(statement)
        n = next(_values)
        with cut_off(nodes.cluster, nodes.follower) if fault == "cut" else frozen(nodes.home):
            change = f"UPDATE plain.projects SET n = {n} WHERE id = 1"
            await until(lambda: _succeeds(writer, change), 20, "a write")
            for text in READS.values():
                with taking(nodes.cluster.world, 0, 25):
                    found = await outcome(reader, f"SELECT FROM ({text}) s (n) WHERE n = {n}")
                assert found in (("57P03", "40001") if fault == "cut" else ("SELECT 1",))
            if fault != "cut":
                assert [await value_of(each) for each in statements] == [n] * len(READS)
    await nodes.settle()


async def _succeeds(connection, text: str) -> bool:
    return await outcome(connection, text) == "UPDATE 1"

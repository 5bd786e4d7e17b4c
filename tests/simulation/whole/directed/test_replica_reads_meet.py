"""Reads at followers meet DDL, moves and strong locks (rules 166, 195 and 196)."""

import asyncio
import contextlib
from itertools import count

import pytest

from cluster.ids import METADATA_GROUP
from cluster.raft.core import _HANDLERS
from cluster.raft.message import AppendRequest
from nodedb.kv.leader.group_requests import begin_answer
from nodedb.runtime.waiter import Waiter
from nodedb.session.fast_path.replica import ReplicaQuery
from nodedb.txn.snapshots import replica_snapshots
from nodedb.txn.snapshots.granted import FollowerSnapshot
from nodedb.txn.snapshots.granting import Granting
from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
from tests.simulation.whole.directed.clients import blocked, outcome
from tests.simulation.whole.directed.shops import HOP_SECONDS
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.directed.test_replica_reads import FORWARDED, READ, RUNS, Followers
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

ROUTING = "SHOW ROUTING FOR TABLE plain.tasks KEY (1)"
_names = count(1)


class Meeting(Followers):
    """``follower`` reads. The home moves between the groups of ``oracle`` and ``third``."""

    async def settle(self) -> "Meeting":
        """Find the roles."""
        await self.cluster.ready()
        self.oracle = await self.cluster.leader(0)
        self.follower, self.third = self.near, self.far
        self.groups = {node: n for n, node in (await self.cluster.leaders()).items() if n}
        return self

    async def order_move(self, leader) -> None:
        """Begin to move the home to the group that a node leads."""
        vshard, *_ = await self.owner.fetchrow(ROUTING)
        group = self.groups[leader]
        await self.owner.execute(f"ALTER CLUSTER MOVE VSHARDS {vshard} TO GROUP {group}")

    async def await_move(self, leader, node=None) -> None:
        """Wait until a node, by default ``oracle``, has heard of the cutover."""

        async def is_there() -> bool:
            return (await (node or self.oracle).query(ROUTING))[0][1] == self.groups[leader]

        await until(is_there, 30, "move")

    async def move_home(self, leader) -> None:
        await self.order_move(leader)
        await self.await_move(leader)

    async def begin_at(self, leader) -> None:
        """Move the home, and wait until ``follower`` reads the home itself."""

        async def reads_here() -> bool:
            async with self.reader() as reader, self.counting(READ) as grown:
                await reader.execute("SELECT count(*) FROM plain.notes")
            return grown == [1]

        await self.move_home(leader)
        await until(reads_here, 30, "read at the follower")

    async def table(self, row_count: int = 1) -> str:
        """Make a table at home, whose ``n`` is 0 in all rows."""
        name = f"plain.t{next(_names)}"
        await self.owner.execute(
            f"CREATE TABLE {name} (id int PRIMARY KEY, code int CONSTRAINT {name[6:]}_code UNIQUE,"
            f" n int); INSERT INTO {name} SELECT g, g, 0 FROM generate_series(1, {row_count}) g"
        )
        return name

    @contextlib.asynccontextmanager
    async def waiting(self, held: str, statement, *values):
        """Begin a query, and give its task. Its question or its grant is held during the block."""
        with planted(f"holds the {held}"):
            task = asyncio.create_task(statement.fetch(*values))
            await asyncio.sleep(4 * HOP_SECONDS)
            yield task
            await asyncio.sleep(0.1)  # No write is in doubt any more.
            assert not task.done()
        await asyncio.wait([task])

    def lacking(self, node_id: int, group: int):
        """Have a node get no entries of a group, for the length of a block."""
        return planted(f"node {node_id} lacks group {group}")


def _make_delays() -> None:
    """Delay single messages, because nodes would go round a slow link."""
    answer, append = Granting.answer, _HANDLERS[AppendRequest]

    async def held(granting, *asked):
        while (ROOT / "holds the question").exists():
            await granting._coordinator.pause(HOP_SECONDS)
        grant = answer(granting, *asked)
        while (ROOT / "holds the grant").exists():
            await granting._coordinator.pause(HOP_SECONDS)
        return await grant if isinstance(grant, Waiter) else grant

    def append_unless_lacking(core, *given) -> None:
        if not (ROOT / f"node {core.node_id} lacks group {core.group_id}").exists():
            append(core, *given)

    for name in ("holds the question", "holds the grant"):
        make_switchable(name, Granting, "answer", lambda *given: begin_answer(held(*given)))
    _HANDLERS[AppendRequest] = append_unless_lacking
    replica_snapshots.ANSWER_SECONDS = 10.0  # A move takes longer than a follower waits.


async def start(world):
    _make_delays()
    make_switchable("checks nothing again", ReplicaQuery, "_may_run", lambda _: True)
    make_switchable("minds no move", FollowerSnapshot, "is_serving", lambda _: True)
    make_switchable("keeps its cache", ReplicaSnapshots, "_forget_cached_rows", lambda _: None)
    return await (await Meeting().start(world)).settle()


async def warmed(reader, text: str):
    """Prepare a query, and run it until it has its fast path and its cached rows."""
    statement = await reader.prepare(text)
    for _ in range(RUNS):
        await statement.fetch()
    return statement


# DDL

CHANGES = {
    "truncate": "TRUNCATE {t}; INSERT INTO {t} VALUES (1, 1, 1)",
    "rewrite": "ALTER TABLE {t} ALTER code TYPE numeric; UPDATE {t} SET n = 1",
    "drop an index": "ALTER TABLE {t} DROP CONSTRAINT {name}_code; UPDATE {t} SET code = 2, n = 2;"
    " INSERT INTO {t} VALUES (2, 1, 1)",
}


async def _rows_across(nodes, change: str) -> list:
    """One transaction changes a table's storage and a second table, before the grant is made."""
    await nodes.begin_at(nodes.third)
    t, u = await nodes.table(), await nodes.table()
    async with nodes.reader() as reader:
        text = f"SELECT t.n, u.n FROM {t} t JOIN {u} u ON u.id = t.code WHERE t.code = 1"
        statement = await warmed(reader, text)
        async with nodes.waiting("question", statement) as task:
            await nodes.owner.execute(f"{change.format(t=t, name=t[6:])}; UPDATE {u} SET n = 1")
        return task.result()


@pytest.mark.canary
@pytest.mark.parametrize("change", CHANGES)
@simulated(start)
async def test_ddl_commits_while_a_query_waits_for_its_grant(nodes, change):
    assert await _rows_across(nodes, CHANGES[change]) == [(1, 1)]
    with planted("checks nothing again"):
        assert await _rows_across(nodes, CHANGES[change]) not in ([(0, 0)], [(1, 1)])


@pytest.mark.parametrize("change", CHANGES)
@simulated(start)
async def test_ddl_commits_while_a_read_by_key_waits(nodes, change):
    await nodes.begin_at(nodes.third)
    t = await nodes.table()
    async with nodes.reader() as reader:
        statement = await warmed(reader, f"SELECT n FROM {t} WHERE id = 1")
        async with nodes.waiting("question", statement) as task:
            await nodes.owner.execute(CHANGES[change].format(t=t, name=t[6:]))
        assert task.result() == await statement.fetch() != [(0,)]


@pytest.mark.parametrize("is_partitioned", [False, True])
@simulated(start)
async def test_an_index_is_built_after_the_grant_was_made(nodes, is_partitioned):
    """The index has no entries at the granted timestamp, so no late plan may use it."""
    await nodes.begin_at(nodes.third)
    t = f"plain.t{next(_names)}"
    definition = f"CREATE TABLE {t} (id int, n int)"
    if is_partitioned:
        definition += f" PARTITION BY LIST (id); CREATE TABLE {t}_rest PARTITION OF {t} DEFAULT"
    await nodes.owner.execute(definition)
    await nodes.owner.execute(f"INSERT INTO {t} SELECT g, g FROM generate_series(1, 400) g")
    async with nodes.reader() as reader, nodes.counting(READ) as grown:
        await reader.execute("SET plan_cache_mode = force_custom_plan; SET enable_seqscan = off")
        statement = await reader.prepare(f"SELECT count(*) FROM {t} WHERE n < $1")
        async with nodes.waiting("grant", statement, 100) as task:
            await nodes.owner.execute(f"CREATE INDEX ON {t} (n)")
    assert task.result() == [(99,)]
    assert grown == [1]


# Moves


@simulated(start)
async def test_a_home_moves_while_a_query_waits_for_its_grant(nodes):
    await nodes.begin_at(nodes.third)
    t = await nodes.table()
    async with nodes.reader() as reader:
        statement = await warmed(reader, f"SELECT sum(n) FROM {t}")
        async with nodes.waiting("question", statement) as task:
            await nodes.move_home(nodes.oracle)
            await nodes.owner.execute(f"UPDATE {t} SET n = 1")
        assert task.result() == [(1,)]


async def _sum_after_a_move(nodes) -> int:
    """The follower lacks the old group's last write, and gets it only with the new group's copy.

    A portal scans the old group just before the follower hears of the cutover, and again after it.
    """
    await nodes.begin_at(nodes.oracle)
    t, node_id = await nodes.table(1500), await nodes.follower.node_id()
    async with nodes.reader() as reader, nodes.reader() as other, reader.transaction():
        total = await warmed(other, f"SELECT sum(n) FROM {t}")
        cursor = await reader.cursor(" UNION ALL ".join([f"SELECT n FROM {t}"] * 9))
        rows = await cursor.fetch(1)

        async def reads_here() -> list | None:
            async with nodes.counting(READ) as grown:
                found = await total.fetch()
            return found if grown == [1] else None

        with nodes.lacking(node_id, nodes.groups[nodes.oracle]):
            await nodes.owner.execute(f"UPDATE {t} SET n = 1")
            await nodes.order_move(nodes.third)
            with nodes.lacking(node_id, METADATA_GROUP):
                await nodes.await_move(nodes.third)
                rows += await cursor.fetch(6000)
            await nodes.await_move(nodes.third, nodes.follower)
            await other.execute("SELECT count(*) FROM plain.notes")  # It is routed by the move.
            rows += await cursor.fetch(7500)
            assert rows == [(0,)] * 13_500
            [(found,)] = await until(reads_here, 5, "read at the follower")
    return found


@pytest.mark.canary
@pytest.mark.parametrize("canary", ["keeps its cache", "minds no move"])
@simulated(start)
async def test_a_home_moves_under_cached_rows_and_an_open_portal(nodes, canary):
    assert await _sum_after_a_move(nodes) == 1500
    with planted(canary):
        assert await _sum_after_a_move(nodes) == 0


# Carried locks


@pytest.mark.parametrize("command", ["LOCK", "TRUNCATE"])
@pytest.mark.parametrize("kind", ["function", "procedure", "trigger"])
@simulated(start)
async def test_a_routine_locks_a_table_that_its_block_has_read(nodes, kind, command):
    await nodes.begin_at(nodes.third)
    t, u = await nodes.table(), await nodes.table()
    body = f"LANGUAGE plpgsql AS 'BEGIN UPDATE {u} SET code = 2; {command} {t};"
    definition, call = {
        "function": (f"FUNCTION {t}() RETURNS int {body} RETURN 1; END'", f"SELECT {t}()"),
        "procedure": (f"PROCEDURE {t}() {body} END'", f"CALL {t}()"),
        "trigger": (
            f"FUNCTION {t}() RETURNS trigger {body} RETURN NULL; END';"
            f" CREATE TRIGGER g AFTER UPDATE OF n ON {u} EXECUTE FUNCTION {t}()",
            f"UPDATE {u} SET n = 1",
        ),
    }[kind]
    await nodes.owner.execute(f"CREATE {definition}")
    async with nodes.reader() as reader:
        await reader.execute("SET statement_timeout = '10s'")
        await reader.execute("BEGIN")
        async with nodes.counting(READ, FORWARDED) as grown:
            await reader.execute(f"SELECT count(*) FROM {t}")
            assert await outcome(reader, call) in ("SELECT 1", "CALL", "UPDATE 1")
        assert grown == [1, 1]
        await reader.execute("COMMIT")
    assert await nodes.owner.fetchval(f"SELECT code FROM {u}") == 2


@simulated(start)
async def test_a_block_writes_a_table_for_which_ddl_waits(nodes):
    await nodes.begin_at(nodes.third)
    t = await nodes.table()
    async with nodes.reader() as reader:
        await reader.execute("BEGIN")
        await reader.execute(f"SELECT count(*) FROM {t}")
        ddl = await blocked(nodes.oracle, nodes.owner, f"ALTER TABLE {t} ADD more int")
        assert await outcome(reader, f"UPDATE {t} SET n = 1") == "UPDATE 1"
        assert not ddl.done()
        await reader.execute("COMMIT")
        assert await ddl == "ALTER TABLE"


@simulated(start)
async def test_a_deadlock_over_a_carried_lock_is_found(nodes):
    await nodes.begin_at(nodes.third)
    t, u = await nodes.table(), await nodes.table()
    async with nodes.reader() as reader, nodes.oracle.session() as rival:
        await rival.execute(f"BEGIN; UPDATE {u} SET n = 1")
        await reader.execute("BEGIN")
        await reader.execute(f"SELECT count(*) FROM {t}")
        async with nodes.counting(FORWARDED) as grown:
            write = await blocked(nodes.third, reader, f"UPDATE {u} SET n = 2")
            assert "40P01" in [await outcome(rival, f"LOCK {t}"), await write]
        assert grown == [1]

"""A process without a replica reads in its owner's data file (rules 199 to 201)."""

import asyncio
import contextlib
import os
import re
from functools import partial
from itertools import count

import pytest

from nodedb.kv.caches.row_cache import RowCache
from nodedb.kv.changes.write_tail import WriteTail
from nodedb.kv.reads.overlay import OverlayRows
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import frozen, outcome, taking
from tests.simulation.whole.directed.shops import HOP_SECONDS, charge_only_hops
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.readers import share_files
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import ROOT, until

TABLES = """
CREATE TABLE small (id int PRIMARY KEY, code text UNIQUE, n int);
INSERT INTO small SELECT g, 'c' || g, 0 FROM generate_series(1, 50) g;
CREATE TABLE large (id int PRIMARY KEY, n int, body char(100) DEFAULT 'x');
INSERT INTO large SELECT g, 0 FROM generate_series(1, 2000) g
"""
READS = {
    "by key": "SELECT n FROM small WHERE id = 1",
    "by a unique column": "SELECT n FROM small WHERE code = 'c1'",
    "a range": "SELECT max(n) FROM small WHERE id < 2",
    "backwards": "SELECT n FROM small WHERE id < 2 ORDER BY id DESC LIMIT 1",
    "a whole table": "SELECT sum(n) FROM small",
}
"""Each returns what ``Siblings.write`` has written."""
OF_LARGE = "SELECT max(n) FROM large"
RUNS = 7
READ, FORWARDED = "nodedb_replica_reads_total", "nodedb_forwarded_batches_total"
BEGUN, OPEN = "nodedb_file_readings_total", "nodedb_groups_read_in_files"
_values = count(1)


class Siblings:
    """``reader`` has no replica of the home. Its sibling is the ``leader`` or a ``follower``."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.world = cluster, cluster.world

    async def settle(self, owner: str = "leader") -> None:
        """Find the roles, and have the reader begin."""
        await self.cluster.ready()
        [(_, self.group, *_)] = await self.cluster.nodes[0].query(
            "SHOW ROUTING FOR TABLE small KEY (1)"
        )
        self.leader, roles = await self.cluster.leader(self.group), {}
        for node in self.cluster.nodes:
            groups = await node.query("SHOW RAFT GROUPS")
            roles[next(each["role"] for each in groups if each["group_id"] == self.group)] = node
        self.reader, self.owner = roles["none"], roles[owner]
        self.writer, sibling = await self.leader.connect(), str(await self.owner.node_id())
        if (ROOT / "sibling").read_text() != sibling:
            (ROOT / "sibling").write_text(sibling)
            await self.await_idle()
        await until(self.reads_here, 20, "a read in the owner's file")

    async def await_idle(self) -> None:
        async def is_closed() -> bool:
            return not (await self.reader.metrics())[OPEN]

        await until(is_closed, 20, "an idle reader")

    async def reads_here(self, text: str = READS["a range"]) -> bool:
        async with self.reader.session() as session, self.counting(READ, FORWARDED) as grown:
            for _ in range(10):
                await session.execute(text)
        return grown == [10, 0]

    async def write(self) -> int:
        return await self.writer.fetchval(
            "UPDATE small SET n = $1 WHERE id = 1 RETURNING n", next(_values)
        )

    async def write_large(self, last_id: int = 2000) -> int:
        """Return what ``OF_LARGE`` shows from now on."""
        change = "UPDATE large SET n = $1 WHERE id <= $2"
        await self.writer.execute(change, n := next(_values), last_id)
        return n

    async def await_commit(self, session) -> None:
        """Let the owner's engine commit, while the reader stays in use."""
        end = self.world.now + 2.5

        async def is_over() -> bool:
            await session.execute("SELECT FROM small WHERE id = 2")
            return self.world.now > end

        await until(is_over, 5, "an engine commit")

    @contextlib.asynccontextmanager
    async def counting(self, *names: str):
        """Give a list, which afterwards has the growth of some of the reader's metrics."""
        before, grown = await self.reader.metrics(), []
        yield grown
        after = await self.reader.metrics()
        grown += [after[name] - before[name] for name in names]


def _is_sibling(_siblings, node_id: int) -> bool:
    return (ROOT / "sibling").read_text() == str(node_id)


async def start(world):
    make_switchable("records no write", WriteTail, "note_written", lambda *_: None)
    make_switchable("records no bulk write", WriteTail, "note_bulk", lambda *_: None)
    make_switchable("has no replaced version", OverlayRows, "replaced_at", lambda *_: None)
    make_switchable("evicts no written row", RowCache, "forget_written", lambda *_: None)
    make_switchable("evicts no whole table", RowCache, "forget_storage", lambda *_: None)
    (ROOT / "sibling").touch()
    world.on_start.append(partial(share_files, _is_sibling))
    cluster = await Cluster(world, 4, "--set", "autovacuum=off").start()

    async def is_placed() -> bool:
        """Four groups have all rows, and each has replicas on three nodes."""
        seen = [await node.query("SHOW RAFT GROUPS") for node in cluster.nodes]
        held = [each["group_id"] for groups in seen for each in groups if each["role"] != "none"]
        owners = [each["group_id"] for each in seen[0] if each["vshards"]]
        return [held.count(group_id) for group_id in owners] == [3] * 4

    async with cluster.nodes[0].session() as session:
        await session.execute(TABLES)
        await until(is_placed, 120, "placed groups")
        await session.execute("ALTER CLUSTER SET rebalance_interval = 0")
    charge_only_hops(cluster)
    return Siblings(cluster)


async def value_of(statement):
    [(value,)] = await statement.fetch()
    return value


@pytest.mark.parametrize(("owner", "hops"), [("leader", 2), ("follower", 4)])
@simulated(start)
async def test_a_reader_shows_the_last_write_across_engine_commits(nodes, owner, hops):
    await nodes.settle(owner)
    async with nodes.reader.session() as session, nodes.counting(READ, FORWARDED, BEGUN) as grown:
        statements = [await session.prepare(text) for text in READS.values()]
        for _ in range(2):
            await nodes.await_commit(session)
            for statement in statements * RUNS:
                written = await nodes.write()
                with taking(nodes.world, 0, (hops + 0.5) * HOP_SECONDS):
                    assert await value_of(statement) == written
    assert grown[0] >= 2 * RUNS * len(READS)
    assert grown[1:] == [0, 0]


@simulated(start)
async def test_inserts_deletes_and_long_values_are_seen_before_and_after_a_commit(nodes):
    await nodes.settle()
    await nodes.writer.execute("CREATE TABLE wide (LIKE small INCLUDING ALL, body text)")
    await nodes.writer.execute("INSERT INTO wide SELECT * FROM small")
    text = "SELECT id, code, md5(body) FROM wide WHERE id > 40 ORDER BY id"
    long = "(SELECT string_agg(md5(g::text || {}), '') FROM generate_series(1, {}) g)"
    async with nodes.reader.session() as session, nodes.counting(FORWARDED, BEGUN) as grown:
        for change in (
            f"INSERT INTO wide VALUES (60, 'c60', 0, {long.format(1, 2000)})",
            f"UPDATE wide SET code = {long.format(2, 30)} WHERE id = 60",
            "DELETE FROM wide WHERE id > 45 AND id < 50",
            "INSERT INTO wide VALUES (47, 'again', 0)",
        ):
            await nodes.writer.execute(change)
            for _ in range(2):
                assert await session.fetch(text) == await nodes.writer.fetch(text)
                by_code = "SELECT id FROM wide WHERE code > 'a' ORDER BY code"
                assert await session.fetch(by_code) == await nodes.writer.fetch(by_code)
                await nodes.await_commit(session)
    assert grown == [0, 0]


@simulated(start)
async def test_a_bulk_write_leaves_only_its_table_to_the_leader_until_a_commit(nodes):
    await nodes.settle()
    async with nodes.reader.session() as session, nodes.counting(BEGUN) as begun:
        await nodes.await_commit(session)
        written = await nodes.write_large()
        assert await nodes.reads_here()
        assert await session.fetchval(OF_LARGE) == written
        await nodes.await_commit(session)
        assert await nodes.reads_here(OF_LARGE)
        assert await session.fetchval(OF_LARGE) == written
    assert begun == [0]


async def _reads_each_write(nodes) -> bool:
    async with nodes.reader.session() as session:
        return all([await nodes.write() == await session.fetchval(READS["a range"]) for _ in "ab"])


async def _keeps_a_snapshot(nodes) -> bool:
    async with nodes.reader.session() as session:
        written = await nodes.write()
        await session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM small")
        seen = []
        for _ in range(2):
            await nodes.write()
            assert await nodes.reads_here()
            seen += [await session.fetchval(text) for text in READS.values()]
            await nodes.await_commit(session)
    return set(seen) == {written}


async def _sees_past_the_cache(nodes, last_id: int, *, commits=False, idles=False) -> bool:
    async with nodes.reader.session() as session:
        await nodes.await_commit(session)
        for _ in range(RUNS):
            await session.execute(OF_LARGE)
        assert (await nodes.reader.metrics())["nodedb_memory_kept_bytes"]
        if idles:
            await nodes.await_idle()
        written = await nodes.write_large(last_id)
        if idles:
            async with nodes.leader.session() as elsewhere:
                await nodes.await_commit(elsewhere)
            await nodes.settle()
        if commits:
            await nodes.await_commit(session)
        return await session.fetchval(OF_LARGE) == written


SCENARIOS = [
    ("records no write", _reads_each_write),
    ("has no replaced version", _keeps_a_snapshot),
    ("records no bulk write", partial(_sees_past_the_cache, last_id=2000)),
    ("evicts no written row", partial(_sees_past_the_cache, last_id=1)),
    ("evicts no whole table", partial(_sees_past_the_cache, last_id=2000, commits=True)),
    ("evicts no whole table", partial(_sees_past_the_cache, last_id=1, idles=True)),
]


@pytest.mark.canary
@pytest.mark.parametrize("number", range(len(SCENARIOS)))
@simulated(start)
async def test_a_scenario_passes_and_catches_its_canary(nodes, number):
    canary, scenario = SCENARIOS[number]
    await nodes.settle()
    assert await scenario(nodes)
    with planted(canary):
        assert not await scenario(nodes)
    await nodes.await_idle()  # It forgets what the canary has left.


@pytest.mark.parametrize(
    "change", ["VACUUM FULL", "TRUNCATE large", "ALTER TABLE large ALTER n TYPE bigint"]
)
@simulated(start)
async def test_a_snapshot_at_a_reader_meets_maintenance(nodes, change):
    await nodes.settle()
    async with nodes.reader.session() as session:
        written = await nodes.write()
        await session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        cursor = await session.cursor("SELECT n FROM small, generate_series(1, 100) ORDER BY id")
        rows = await cursor.fetch(1)
        await nodes.write()
        await nodes.writer.execute(change)
        rows += await cursor.fetch(99)
        assert [await session.fetchval(text) for text in READS.values()] == [written] * len(READS)
    assert rows == [(written,)] * 100
    await nodes.writer.execute("INSERT INTO large VALUES (0, 0) ON CONFLICT DO NOTHING")
    await nodes.settle()
    assert await _keeps_a_snapshot(nodes)
    assert [(await nodes.write_large(),)] == await nodes.reader.query(OF_LARGE)


@simulated(start)
async def test_the_health_view_shows_where_reads_have_run(nodes):
    await nodes.settle()
    async with nodes.reader.session() as session:
        with frozen(nodes.owner):
            reading = asyncio.create_task(session.fetchval(READS["a range"]))
            behind = 'nodedb_replica_reads_missed_total{reason="behind"}'
            missed = (await nodes.reader.metrics())[behind]

            async def has_missed() -> bool:
                return (await nodes.reader.metrics())[behind] > missed

            await until(has_missed, 5, "a missed read")
        await reading
    await nodes.settle()
    figures, node_id = await nodes.reader.metrics(), await nodes.reader.node_id()
    [shown] = await nodes.leader.query(
        "SELECT replica_reads, forwarded_batches, replica_reads_missed, replica_miss_reason"
        f" FROM nodedb_internal.node_health WHERE node_id = {node_id}"
    )
    misses = {name.split('"')[1]: n for name, n in figures.items() if "reads_missed_total" in name}
    assert shown[:3] == (figures[READ], figures[FORWARDED], sum(misses.values()))
    assert misses[shown[3]] == max(misses.values()) > 0


@simulated(start)
async def test_no_writer_waits_for_a_frozen_reader(nodes):
    await nodes.settle()
    if await nodes.cluster.leader(0) is nodes.reader:  # All writers would wait for the oracle.
        await nodes.reader.drain()
        nodes.reader.start()
        await nodes.settle()
    async with nodes.reader.session() as session:
        with frozen(nodes.reader):
            end = nodes.world.now + 2.5
            while nodes.world.now < end:
                with taking(nodes.world, 0, 7 * HOP_SECONDS):
                    written = await nodes.write()
        assert await session.fetchval(READS["a range"]) == written


@pytest.mark.parametrize("fault", ["frozen", "killed"])
@pytest.mark.parametrize("owner", ["follower", "leader"])
@simulated(start)
async def test_no_old_row_is_read_without_the_owner(nodes, owner, fault):
    await nodes.settle(owner)
    async with nodes.reader.session() as session:
        statements = [await session.prepare(text) for text in READS.values()]
        for statement in statements * RUNS:
            await value_of(statement)
        (nodes.owner.pause if fault == "frozen" else nodes.owner.kill)()
        other = next(
            each for each in nodes.cluster.nodes if each not in (nodes.owner, nodes.reader)
        )
        change = f"UPDATE small SET n = {(n := next(_values))} WHERE id = 1"
        async with other.session() as writer:

            async def is_written() -> bool:
                return await outcome(writer, change) == "UPDATE 1"

            await until(is_written, 30, "a write")
        with taking(nodes.world, 0, 12):
            assert [await value_of(each) for each in statements] == [n] * len(READS)
        (nodes.owner.resume if fault == "frozen" else nodes.owner.start)()
    await nodes.settle(owner)
    assert await _reads_each_write(nodes)


@simulated(start)
async def test_a_reader_leaves_a_damaged_key_to_its_owner(nodes):
    await nodes.settle()
    await nodes.writer.execute("CREATE TABLE named (k text PRIMARY KEY, n int)")
    await nodes.writer.execute("INSERT INTO named VALUES ('a', 1), ('needle', 2), ('z', 4)")
    text = "SELECT sum(n) FROM named WHERE k IN ('needle', 'a')"
    async with nodes.reader.session() as session:
        await nodes.await_commit(session)
        await session.execute("BEGIN")
        assert await session.fetchval(text) == 3
        with (nodes.owner.store / "data" / "data.mdb").open("r+b") as file:
            for found in re.finditer(b"needle\0\1", file.read()):
                os.pwrite(file.fileno(), b"o", found.start())
        async with nodes.counting(BEGUN, OPEN) as grown:
            assert await session.fetchval(text) == 3
            assert not await nodes.reads_here()
    assert grown == [0, -1]
    await until(nodes.reads_here, 70, "a reader again")

"""A transaction that has only read outlives its leaders and its epoch (rules 149 and 150)."""

import asyncio
import contextlib
import io

import pytest

from nodedb.pgwire.repeated_answer import RepeatedAnswer
from nodedb.session.context.home_leaders import AVOIDED_SECONDS
from nodedb.txn.locking import read_locks
from tests.simulation.whole.cluster import AT_LEADERS
from tests.simulation.whole.directed.clients import (
    blocked,
    cut_off,
    frozen,
    outcome,
    roles,
    with_table,
)
from tests.simulation.whole.directed.switches import make_switchable, planted
from tests.simulation.whole.sharing import simulated

ROWS = 1500
SUM = "SELECT sum(v) FROM r"
CURSOR = "DECLARE c CURSOR FOR SELECT id, v FROM r ORDER BY id"
REPEATABLE = "BEGIN ISOLATION LEVEL REPEATABLE READ"
DUMP = (f"{REPEATABLE}, READ ONLY", "SELECT pg_export_snapshot()", "LOCK r IN ACCESS SHARE MODE")
CHANGE = "UPDATE r SET v = v + 1 WHERE id IN (1, 1500)"


async def start(world):
    make_switchable("ignores DDL", read_locks, "are_unchanged", lambda *_: True)
    make_switchable("splices answers", RepeatedAnswer, "_is_same", lambda _: True)
    cluster = await with_table(world, 3, *AT_LEADERS)
    await cluster.nodes[0].query("CREATE TABLE r (id int PRIMARY KEY, v int)")
    await cluster.nodes[0].query(f"INSERT INTO r SELECT generate_series(1, {ROWS}), 0")
    await cluster.nodes[0].query("CREATE SEQUENCE effect OWNED BY t.v")
    await cluster.nodes[0].query("CREATE ROLE reader SUPERUSER")
    return cluster


async def after(node, *texts: str):
    client = await node.connect()
    for text in texts:
        await client.execute(text)
    return client


@contextlib.asynccontextmanager
async def killed(node):
    node.kill()
    try:
        yield
    finally:
        node.start()
        await node.ready()
        await asyncio.sleep(5)  # The leads spread again.


async def fence(node, other, ddl: str) -> None:
    """Freeze a node until DDL, which waits for every process, has had it fenced."""
    before = node.log().count("has fenced this process")
    with frozen(node):
        await asyncio.sleep(3)
        await other.query(ddl)
    await node.query("SELECT FROM t")
    assert node.log().count("has fenced this process") == before + 1


@pytest.mark.parametrize("failure", ["killed leader", "fenced leader", "fenced gateway"])
@simulated(start)
async def test_readers_go_on_with_their_snapshots_cursors_and_locks(cluster, failure):
    leader, other, gateway = await roles(cluster)
    rows = await gateway.query("SELECT id, v FROM r ORDER BY id")
    total = sum(v for _, v in rows)
    dumps = [await after(gateway, *DUMP, CURSOR, "FETCH 2 c")]
    dumps += [await after(gateway, REPEATABLE, SUM, CURSOR, "FETCH 2 c")]
    if failure != "killed leader":
        dumps += [await after(leader, *DUMP, CURSOR, "FETCH 2 c")]
    variables = "SET LOCAL a.b = 1", "SET LOCAL ROLE reader", "SAVEPOINT s", "SET LOCAL a.b = 2"
    repeatable = await after(gateway, f"{REPEATABLE}; {SUM}", *variables)
    serializable = await after(gateway, "BEGIN ISOLATION LEVEL SERIALIZABLE", SUM)
    committed, finished, running = [await after(gateway, "BEGIN", SUM) for _ in range(3)]
    [(written,)] = await other.query("SELECT v FROM t")
    writer = await after(gateway, "BEGIN", SUM, "UPDATE t SET v = v + 1")
    setter = await after(gateway, "BEGIN", SUM, "SELECT setval('effect', 5)")
    locker = await after(gateway, "BEGIN", SUM, "LOCK r IN ACCESS SHARE MODE")
    await other.query(CHANGE)
    answer = asyncio.create_task(running.fetchval(f"SELECT ({SUM}) FROM pg_sleep(2)"))
    await asyncio.sleep(0.5)
    async with killed(leader) if failure == "killed leader" else contextlib.nullcontext():
        if failure != "killed leader":
            await fence(
                leader if failure == "fenced leader" else gateway,
                other,
                f'CREATE TABLE "{failure}" ()',
            )
        assert await answer == await committed.fetchval(SUM) == total + 2
        for client in dumps:
            assert await client.fetch("FETCH ALL c") == rows[2:]
            await client.copy_from_table("r", output=(copied := io.BytesIO()))
            assert copied.getvalue().decode() == "".join(f"{key}\t{v}\n" for key, v in rows)
        state = f"SELECT ({SUM}), current_setting('a.b'), current_user"
        assert await repeatable.fetch(state) == [(total, "2", "reader")]
        await repeatable.execute("ROLLBACK TO s")
        assert await repeatable.fetch(state) == [(total, "1", "reader")]
        assert await serializable.fetchval(SUM) == total
        assert await outcome(writer, "COMMIT") == await outcome(locker, "COMMIT") == "COMMIT"
        assert await other.query("SELECT v FROM t") == [(written + 1,)]
        assert await outcome(setter, "COMMIT") == "40001"
        assert await outcome(serializable, "UPDATE t SET v = 0; COMMIT") == "40001"
        assert await outcome(committed, "UPDATE t SET v = 0; COMMIT") == "COMMIT"
        assert await outcome(finished, "COMMIT") == await outcome(running, "COMMIT") == "COMMIT"
        assert await outcome(dumps.pop(1), CHANGE) == "40001"
        locking = await blocked(other, await other.connect(), "BEGIN; LOCK r; COMMIT")
        for client in (repeatable, *dumps)[:: 1 if "fenced" in failure else -1]:
            await asyncio.sleep(0.2)
            assert not locking.done()
            assert await outcome(client, "COMMIT") == "COMMIT"
        assert await locking == "COMMIT"
    await asyncio.sleep(AVOIDED_SECONDS)  # The gateway forwards again.


@pytest.mark.every_run
@pytest.mark.parametrize(("end", "told"), [("COMMIT", "COMMIT"), ("COMMIT; SELECT", "SELECT 1")])
@simulated(start)
async def test_a_batch_that_may_have_committed_a_reading_block_is_not_run_again(cluster, end, told):
    leader, other, gateway = await roles(cluster)
    [(before,)] = await other.query(SUM)
    client = await after(gateway, "BEGIN", SUM)
    answers = [(leader.host, gateway.host)]
    cluster.world.network.cut(answers)
    ending = asyncio.create_task(outcome(client, f"{CHANGE}; {end}"))
    await asyncio.sleep(0.2)
    assert await other.query(SUM) == [(before + 2,)]
    async with killed(leader):
        found = await ending
        cluster.world.network.heal(answers)
    assert (found, await other.query(SUM)) == (told, [(before + 2,)])


@pytest.mark.every_run
@simulated(start)
async def test_what_a_block_has_read_at_a_lost_upstream_still_forbids_write_skew(cluster):
    """The write reads nothing, so only the lost read set could refuse it."""
    leader, _, gateway = await roles(cluster)
    await gateway.query("CREATE TABLE absent (doctor int)")
    opening = "BEGIN ISOLATION LEVEL SERIALIZABLE", "SELECT count(*) FROM absent"
    first = await after(gateway, *opening)
    second = await after(gateway, *opening, "INSERT INTO absent VALUES (2)", "COMMIT")
    async with killed(leader):
        assert await outcome(first, "SELECT") == "SELECT 1"
        assert await outcome(first, "INSERT INTO absent VALUES (1); COMMIT") == "40001"
    for client in (first, second):
        await client.close()


@simulated(start)
async def test_a_block_that_comes_back_for_a_cursor_still_reads_a_newly_indexed_view(cluster):
    *_, other, gateway = await roles(cluster)
    await other.query("CREATE MATERIALIZED VIEW stored AS SELECT 1 AS id")
    client = await after(gateway, REPEATABLE, SUM)
    await other.query("CREATE INDEX ON stored (id)")
    await client.execute(CURSOR)
    assert await client.fetch("TABLE stored") == [(1,)]
    await client.close()


async def cancel(client, waiting: asyncio.Task) -> None:
    """Send a cancel request, which needs no quorum, and leave the answer to the task."""
    await asyncio.sleep(0.1)
    assert not waiting.done()
    await client._cancel(asyncio.Future())


@simulated(start)
async def test_a_reader_can_be_cancelled_while_it_waits_to_go_on_without_its_upstream(cluster):
    leader, other, gateway = await roles(cluster)
    running, idle, spared = [await after(gateway, REPEATABLE, SUM) for _ in range(3)]
    tasks = {running: asyncio.create_task(outcome(running, "SELECT pg_sleep(2)"))}
    await asyncio.sleep(0.5)
    async with killed(leader):
        with frozen(other):
            await asyncio.sleep(0.5)
            tasks |= {each: asyncio.create_task(outcome(each, SUM)) for each in (idle, spared)}
            for client in (running, idle):
                await cancel(client, tasks[client])
                assert await tasks[client] == "57014"
        assert await tasks[spared] == "SELECT 1"
        ends = [await outcome(client, "COMMIT") for client in tasks]
        assert ends == ["ROLLBACK", "ROLLBACK", "COMMIT"]


@simulated(start)
async def test_a_reader_can_be_cancelled_while_it_comes_back_for_a_cursor(cluster):
    *_, gateway = await roles(cluster)
    client = await after(gateway, REPEATABLE, SUM, "SAVEPOINT s")
    text = "DECLARE c CURSOR FOR SELECT pg_sleep(2); FETCH c"
    with cut_off(cluster, gateway):
        await cancel(client, waiting := asyncio.create_task(outcome(client, text)))
    assert await waiting == "57014"
    assert await outcome(client, f"ROLLBACK TO s; {SUM}; COMMIT") == "COMMIT"


async def read_across_a_truncation(cluster) -> list[str]:
    leader, other, gateway = await roles(cluster)
    clients = [await after(node, REPEATABLE, "TABLE t") for node in (leader, gateway)]
    await fence(leader, other, "TRUNCATE t")
    found = [await outcome(client, "TABLE t") for client in clients]
    for client in clients:
        await client.close()
    await other.query("INSERT INTO t VALUES (1, 0)")
    await asyncio.sleep(5)
    return found


@pytest.mark.canary
@simulated(start)
async def test_a_reader_fails_if_ddl_has_passed_its_lost_lock(cluster):
    assert await read_across_a_truncation(cluster) == 2 * ["40001"]
    with planted("ignores DDL"):
        assert await read_across_a_truncation(cluster) == 2 * ["SELECT 0"]


async def lose_upstream_amid_answers(cluster) -> list:
    """Return what each client has got: an error, or how much the first and last rows have grown."""
    leader, other, gateway = await roles(cluster)
    [(before,)] = await other.query("SELECT v FROM r WHERE id = 1")
    text = "SELECT id, {}, repeat('x', 4000) FROM r ORDER BY id"
    changing, constant = text.format(f"v - {before}"), text.format(0)
    cases = ((REPEATABLE, SUM), changing), ((), constant), (("BEGIN", SUM), changing)
    clients = [await after(gateway, *texts) for texts, _ in cases]
    reads = []
    for client, (_, query) in zip(clients, cases, strict=True):
        statement = await client.prepare(query)
        client._transport.pause_reading()
        reads.append(asyncio.create_task(statement.fetch()))
    await asyncio.sleep(1)
    await other.query(CHANGE)
    found = []
    async with killed(leader):
        for client in clients:
            client._transport.resume_reading()
        for rows in await asyncio.gather(*reads, return_exceptions=True):
            if isinstance(rows, Exception):
                found.append(rows.sqlstate)
            else:
                assert [row[0] for row in rows] == list(range(1, ROWS + 1))
                found.append((rows[0][1], rows[-1][1]))
        for client in clients:
            assert await outcome(client, "ROLLBACK") == "ROLLBACK"
    return found


@pytest.mark.canary
@simulated(start)
async def test_an_answer_goes_on_only_if_its_beginning_is_still_the_same(cluster):
    assert await lose_upstream_amid_answers(cluster) == [(0, 0), (0, 0), "40001"]
    with planted("splices answers"):
        assert await lose_upstream_amid_answers(cluster) == [(0, 0), (0, 0), (0, 1)]

"""Open blocks outlive the node that leads their rows, and their clients notice only a pause."""

import asyncio

import pytest

from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import blocked, outcome, repeating, roles
from tests.simulation.whole.launcher import simulate
from tests.simulation.whole.world import until

SCHEMA = """
    CREATE TABLE items (
        id bigserial PRIMARY KEY, kind text UNIQUE, token uuid DEFAULT gen_random_uuid(),
        made timestamptz DEFAULT now(), seen timestamptz DEFAULT clock_timestamp(),
        said timestamptz DEFAULT statement_timestamp(), luck float8 DEFAULT random()
    );
    CREATE TABLE history (kind text);
    CREATE TABLE counters (id int PRIMARY KEY, n int);
    CREATE TABLE jobs (id int PRIMARY KEY, done_by text);
    CREATE TABLE hashed (id int PRIMARY KEY, n int) WITH (distribution = 'hash');
    CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql
        AS $$ BEGIN INSERT INTO history VALUES (NEW.kind); RETURN NEW; END $$;
    CREATE TRIGGER keep AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION keep();
    INSERT INTO counters SELECT g, 0 FROM generate_series(0, 20) g;
    INSERT INTO hashed SELECT g, 0 FROM generate_series(1, 20) g;
    INSERT INTO jobs SELECT generate_series(1, 3);
    INSERT INTO items (kind) VALUES ('taken');
"""
INSERT = "INSERT INTO items (kind) VALUES ($1) RETURNING *"
JOB = "SELECT id FROM jobs WHERE done_by IS NULL ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"

# Each block runs up to its ``yield`` before the fault, and then yields the rows that it was told.


async def _generated(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "generated")
    number = await client.fetchval("SELECT txid_current()")
    yield
    assert await client.fetchval("SELECT txid_status($1)", number) == "in progress"
    assert await client.fetchval("SELECT txid_current()") == number
    assert await client.fetchval("SELECT lastval()") == row["id"]
    assert await client.fetchval("SELECT now()") == row["made"]
    yield row


async def _changing_read(client):
    await client.execute("BEGIN; UPDATE counters SET n = n + 1 WHERE id = 1")
    await client.fetchval("SELECT n FROM counters WHERE id = $1", 0)
    await client.fetchval("SELECT sum(n) FROM counters")
    row = await client.fetchrow(INSERT, "changing read")
    yield
    assert await client.fetchval("SELECT n FROM counters WHERE id = $1", 0) == 1
    yield row


async def _savepoints(client):
    await client.execute("BEGIN")
    await client.fetchval("SELECT count(*) FROM jobs")
    row = await client.fetchrow(INSERT, "savepoints")
    await client.execute("SAVEPOINT a")
    assert await outcome(client, INSERT, "taken") == "23505"
    await client.execute("ROLLBACK TO a; SET LOCAL statement_timeout = 20; SAVEPOINT b")
    assert await outcome(client, "SELECT pg_sleep(5)") == "57014"
    yield
    await client.execute("ROLLBACK TO a")
    yield row


async def _cursor(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "cursor")
    await client.execute("DECLARE c CURSOR FOR SELECT n FROM counters ORDER BY id DESC")
    await client.fetch("FETCH 20 FROM c")
    yield
    assert await client.fetchval("FETCH 1 FROM c") == 0
    yield row


async def _at_one_snapshot(client, level):
    await client.execute(f"BEGIN ISOLATION LEVEL {level}")
    await client.fetchval("SELECT n FROM counters WHERE id = 20")
    row = await client.fetchrow(INSERT, level)
    yield
    if level != "SERIALIZABLE":
        assert await client.fetchval("SELECT n FROM counters WHERE id = 0") == 0
    yield row


def _repeatable(client):
    return _at_one_snapshot(client, "REPEATABLE READ")


def _serializable(client):
    return _at_one_snapshot(client, "SERIALIZABLE")


async def _several_groups(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "several groups")
    await client.execute("UPDATE hashed SET n = n + 1")
    yield
    assert await client.fetchval("SELECT sum(n) FROM hashed") == 20
    yield row


async def _at_gateway(client):
    await client.execute("SET nodedb.forwarding = off")
    await client.execute("BEGIN; UPDATE counters SET n = n + 1 WHERE id = 2")
    row = await client.fetchrow(INSERT, "at gateway")
    yield
    yield row


async def _copied(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "copied")
    await client.copy_records_to_table("counters", records=[(100, 0), (101, 0)])
    yield
    assert await client.fetchval("SELECT count(*) FROM counters WHERE id >= 100") == 2
    yield row


async def _with_ddl(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "with DDL")
    await client.execute("CREATE TABLE made AS SELECT 1 AS n")
    yield
    assert await client.fetchval("TABLE made") == 1
    yield row


async def _advisory(client):
    await client.execute("BEGIN")
    row = await client.fetchrow(INSERT, "advisory")
    await client.execute("SELECT pg_advisory_xact_lock(7)")
    await client.fetchval("SELECT n FROM counters WHERE id = 0")
    yield
    yield row


BLOCKS = (
    _generated, _changing_read, _savepoints, _cursor, _repeatable, _serializable, _several_groups,
    _at_gateway, _copied, _with_ddl, _advisory,
)  # fmt: skip


async def _start(world):
    cluster = await Cluster(world).start()
    await cluster.nodes[0].query("SELECT 1")
    async with cluster.nodes[0].session() as connection:
        await connection.execute(f"CREATE TABLE t (id int PRIMARY KEY); {SCHEMA}")
    leader, *others = await roles(cluster)
    return cluster, leader, others


def _strike(cluster, node, fault: str) -> None:
    if fault == "cut":
        cluster.world.network.cut(node.links([each.host for each in cluster.nodes]))
    else:
        getattr(node, fault)()


async def go_on(world, fault: str, idle_seconds: float) -> None:
    cluster, leader, others = await _start(world)
    clients = [await others[at % 2].connect() for at in range(len(BLOCKS))]
    blocks = [block(client) for block, client in zip(BLOCKS, clients, strict=True)]
    for block in blocks:
        await anext(block)
    await others[0].query("UPDATE counters SET n = 1 WHERE id = 0")
    _strike(cluster, leader, fault)
    await asyncio.sleep(idle_seconds)

    async def end(block, client):
        try:
            row = await anext(block)
            assert await client.execute("COMMIT") == "COMMIT"
        except Exception as error:
            error.add_note(block.__name__)
            raise
        return row

    told = await asyncio.gather(*map(end, blocks, clients))
    stored = await others[0].query("SELECT * FROM items WHERE kind <> 'taken' ORDER BY id")
    assert stored == sorted(told)
    assert len(await others[1].query("TABLE history")) == len(told) + 1
    counts = [(await each.metrics())["nodedb_blocks_recovered_total"] for each in others]
    assert sum(counts) == len(BLOCKS) - 1


@pytest.mark.parametrize(
    ("fault", "idle_seconds"), [("kill", 0), ("kill", 25), ("pause", 0), ("pause", 25), ("cut", 1)]
)
def test_blocks_go_on_and_commit_what_they_were_told(fault, idle_seconds) -> None:
    simulate(go_on, fault, idle_seconds)


async def keep_locks(world, lock: str, forwarding: str) -> None:
    _, leader, (first, second) = await _start(world)
    holder = await first.connect(server_settings={"nodedb.forwarding": forwarding})
    rival = await second.connect()
    await holder.execute("BEGIN; INSERT INTO history VALUES ('begun')")
    await holder.execute(lock)
    await rival.execute("BEGIN; INSERT INTO history VALUES ('begun')")
    waiting = await blocked(second, rival, lock)
    leader.kill()
    await asyncio.sleep(10)
    assert not waiting.done()
    await holder.execute("UPDATE counters SET n = 5 WHERE id = 3; COMMIT")
    assert await waiting == "SELECT 1"
    assert await rival.fetchval("SELECT n FROM counters WHERE id = 3") == 5
    assert await rival.execute("COMMIT") == "COMMIT"


@pytest.mark.parametrize("forwarding", ["on", "off"])
@pytest.mark.parametrize(
    "lock", ["SELECT 1 FROM counters WHERE id = 4 FOR UPDATE", "SELECT pg_advisory_xact_lock(1)"]
)
def test_nobody_gets_a_lock_between_the_two_leaders(lock, forwarding) -> None:
    simulate(keep_locks, lock, forwarding)


async def skip_the_same_jobs(world) -> None:
    _, leader, (first, second) = await _start(world)
    quitter, worker = await first.connect(), await second.connect()
    for client, job in ((quitter, 1), (worker, 2)):
        await client.execute("BEGIN")
        assert await client.fetchval(JOB) == job
    await quitter.execute("ROLLBACK")
    leader.kill()
    await worker.execute("UPDATE jobs SET done_by = 'worker' WHERE id = 2")
    assert await first.query(JOB) == [(1,)]
    assert await worker.execute("COMMIT") == "COMMIT"


def test_a_worker_keeps_its_job_though_an_earlier_one_is_free_by_now() -> None:
    simulate(skip_the_same_jobs)


async def fail_twice(world) -> None:
    cluster, leader, others = await _start(world)
    clients = {}
    for node in others:
        for forwarding in ("on", "off"):
            client = await node.connect(server_settings={"nodedb.forwarding": forwarding})
            await client.execute("BEGIN")
            clients[client] = node, await client.fetchrow(INSERT, f"{node.host} {forwarding}")
            await client.fetchval("SELECT n FROM counters WHERE id = 0")
    await leader.query("UPDATE counters SET n = 1 WHERE id = 0")
    leader.kill()
    await asyncio.sleep(3)
    leader.start()
    second, *_ = await roles(cluster)
    second.kill()
    living = {client: row for client, (node, row) in clients.items() if node is not second}
    for client, row in living.items():
        assert await client.execute("COMMIT") == "COMMIT"
        assert await client.fetchrow("SELECT * FROM items WHERE id = $1", row["id"]) == row


def test_a_block_outlives_two_leaders() -> None:
    simulate(fail_twice)


async def lose_a_lock_and_then_the_leader(world, forwarding: str) -> None:
    _, leader, (first, second) = await _start(world)
    holder = await first.connect(server_settings={"nodedb.forwarding": forwarding})
    await holder.execute("BEGIN; SELECT FROM counters WHERE id = 5 FOR UPDATE")
    count = await holder.fetchval("SELECT count(*) FROM jobs")
    await holder.execute("INSERT INTO history VALUES ($1)", f"{count} jobs")
    first.pause()
    async with second.session() as rival:
        await rival.execute("BEGIN; SELECT FROM counters WHERE id = 5 FOR UPDATE")
        await rival.execute("INSERT INTO jobs VALUES (4); COMMIT")
    leader.kill()
    first.resume()
    await until(lambda: second.query("SELECT 1 FROM jobs"), 30, "new leader")
    assert await outcome(holder, "COMMIT") == "40001"
    assert await second.query("SELECT FROM history WHERE kind = '3 jobs'") == []


@pytest.mark.parametrize("forwarding", ["on", "off"])
def test_a_lock_that_another_has_had_is_not_claimed(forwarding) -> None:
    simulate(lose_a_lock_and_then_the_leader, forwarding)


async def commit_amid_kills(world, text: str, forwarding: str) -> None:
    cluster, *_ = await _start(world)
    for turn in range(3):
        leader, *others = await roles(cluster)
        clients = [
            await node.connect(server_settings={"nodedb.forwarding": forwarding}) for node in others
        ]
        told = []

        async def commit(client, told=told, turn=turn):
            name = f"n{turn}_{client.get_server_pid()}_{len(told)}"
            await client.execute("BEGIN")
            await client.execute(text.format(name=name))
            told.append(name)

        async with repeating(clients, commit):
            await asyncio.sleep(0.1 + turn * 0.013)
            leader.kill()
            await asyncio.sleep(0.1)
        stored = await others[0].query("SELECT kind FROM items WHERE kind LIKE $1", f"n{turn}%")
        assert sorted(name for (name,) in stored) == sorted(told)
        leader.start()


@pytest.mark.parametrize("forwarding", ["on", "off"])
@pytest.mark.parametrize("ddl", ["", "CREATE TABLE {name} (n int);"], ids=["rows", "DDL"])
def test_a_commit_in_flight_has_a_known_outcome(ddl, forwarding) -> None:
    text = f"INSERT INTO items (kind) VALUES ('{{name}}'); {ddl} COMMIT"
    simulate(commit_amid_kills, text, forwarding)


async def wait_across_the_failure(world, change: str) -> tuple[str, float]:
    _, leader, (first, second) = await _start(world)
    staying = {"nodedb.forwarding": "off"}
    holder, waiter = [await each.connect(server_settings=staying) for each in (first, second)]
    await holder.execute("BEGIN; SELECT FROM counters WHERE id = 1 FOR UPDATE")
    async with leader.session() as changer:
        await changer.execute(f"BEGIN; {change}")
        text = "UPDATE counters SET n = n + 1 WHERE id + 0 IN (1, 2, 1002)"
        waiting = asyncio.create_task(outcome(waiter, text))
        await asyncio.sleep(0.5)
        await changer.execute("COMMIT")
    leader.kill()
    began = world.now
    await holder.execute("COMMIT")
    return await waiting, world.now - began


async def goes_on_beside_an_update(world) -> None:
    told, seconds = await wait_across_the_failure(world, "UPDATE counters SET n = 5 WHERE id = 2")
    assert told == "UPDATE 2"
    assert seconds < 2, "it has waited for the end of the epoch"


async def fails_beside_a_new_key(world) -> None:
    told, _ = await wait_across_the_failure(world, "UPDATE counters SET id = 1002 WHERE id = 2")
    assert told in ("40001", "UPDATE 2")


@pytest.mark.parametrize("scenario", [goes_on_beside_an_update, fails_beside_a_new_key])
def test_a_statement_that_waits_across_the_failure_misses_no_row(scenario) -> None:
    simulate(scenario)

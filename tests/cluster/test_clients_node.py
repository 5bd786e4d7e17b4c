"""A forwarded session sees its client's node, and that node knows of its work."""

import asyncpg
import pytest

from tests.lib.forwarding import FORWARDED
from tests.simulation.whole.cluster import Cluster
from tests.simulation.whole.directed.clients import blocked, roles
from tests.simulation.whole.sharing import simulated
from tests.simulation.whole.world import until

SECONDS = 5
SCHEMA = """
    CREATE TABLE t (id int PRIMARY KEY, n int);
    INSERT INTO t VALUES (1, 0);
    CREATE ROLE clerk;
    CREATE FUNCTION numbered() RETURNS int8 LANGUAGE plpgsql
        AS 'BEGIN RAISE LOG ''numbering''; RETURN txid_current(); END';
"""
WRITE = "UPDATE t SET n = n + 1 WHERE id = 1"
OWN = "pid = pg_backend_pid()"
PROBES = (
    "SELECT inet_server_addr(), inet_server_port(), inet_client_addr(), inet_client_port()",
    "SELECT pg_backend_pid(), pg_postmaster_start_time(), pg_conf_load_time()",
    "SELECT name, setting FROM pg_show_all_settings() WHERE name <> 'nodedb.forwarding'",
    "SHOW tcp_keepalives_idle",
    "SET LOCAL tcp_keepalives_count = 3; SHOW tcp_keepalives_count",
    "SELECT * FROM pg_stat_ssl",
    "SELECT pid, ssl FROM pg_stat_get_activity(pg_backend_pid())",
    "SELECT * FROM pg_control_init()",
    "SELECT system_identifier FROM pg_control_system()",
    "SELECT timeline_id FROM pg_control_checkpoint()",
    "SELECT count(*) > 0 FROM pg_ls_waldir()",
    "SELECT pg_notification_queue_usage()",
    "SELECT * FROM [SHOW CLUSTER] WHERE property IN ('node_id', 'groups_leading')",
    "SELECT * FROM nodedb_internal.schema_version WHERE property = 'node_id'",
    "SELECT node_id FROM nodedb_internal.peer_health",
    "SELECT group_id, role FROM nodedb_internal.raft_groups",
    "SHOW NODES",
    "SHOW NODE 1",
    "SHOW NODE 77",
    "SHOW RAFT GROUP 77",
    "SHOW CONNECTIONS",
    "KILL CONNECTION '127.0.0.1:1'",
    "SET LOCAL ROLE clerk; SHOW CONNECTIONS",
    "SET LOCAL ROLE clerk; SELECT count(*) FROM pg_stat_ssl",
    "SELECT pg_xact_status(pg_current_xact_id()), txid_status(txid_current()), txid_status(2)",
    "SELECT txid_current_if_assigned() = txid_current(), age(xid(pg_current_xact_id()))",
    "SELECT txid_status(5000000000)",
    "SELECT pg_current_snapshot()",
    "SELECT pg_visible_in_snapshot(pg_current_xact_id(), '5:5:')",
    "SELECT pg_xact_commit_timestamp(xid(pg_current_xact_id()))",
    f"SELECT backend_xid = xid(pg_current_xact_id()) FROM pg_stat_activity WHERE {OWN}",
    f"SELECT client_port, backend_start, state, xact_start = now() FROM pg_stat_activity WHERE {OWN}",
    f"SELECT locktype, mode, transactionid = xid(pg_current_xact_id()) FROM pg_locks WHERE {OWN}",
    "SELECT pg_blocking_pids(pg_backend_pid())",
    "SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(60)",
    "SELECT numbackends FROM pg_stat_database WHERE datname = current_database()",
    "SELECT calls > 0 FROM pg_catalog.pg_stat_statements WHERE query ~ 'only_here$'",
)


async def with_schema(world):
    """Return the upstream, and then two gateways."""
    cluster = await Cluster(world).start()
    async with cluster.nodes[0].session() as connection:
        await connection.execute(SCHEMA)
    return await roles(cluster)


async def is_forwarded(gateway, client, text):
    before = (await gateway.metrics())[FORWARDED]
    await client.execute(text)
    return (await gateway.metrics())[FORWARDED] > before


async def begin_forwarded(gateway, client):
    await client.execute("BEGIN")
    assert await is_forwarded(gateway, client, WRITE)


async def status_at(node, number):
    return (await node.query(f"SELECT txid_status({number})"))[0][0]


async def probe(client, text):
    """Return the rows of a text's last statement, or its error."""
    await client.execute("SAVEPOINT probe")
    try:
        found = [await client.fetch(each) for each in text.split("; ")]
        return sorted(map(tuple, found[-1]), key=repr)
    except asyncpg.PostgresError as error:
        return error.sqlstate, str(error)
    finally:
        await client.execute("ROLLBACK TO probe")


@simulated(with_schema)
async def test_a_block_sees_the_same_with_and_without_forwarding(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        await client.execute("SELECT true AS only_here")
        is_alone = "SELECT count(*) = 1 FROM pg_stat_activity WHERE backend_type = 'client backend'"
        await until(lambda: client.fetchval(is_alone), SECONDS, "end of the other sessions")
        seen = {}
        for mode in ("off", "on"):
            await client.execute(f"SET nodedb.forwarding = {mode}; BEGIN")
            assert await is_forwarded(gateway, client, WRITE) == (mode == "on")
            seen[mode] = {text: await probe(client, text) for text in PROBES}
            await client.execute("ROLLBACK")
        assert seen["on"] == seen["off"]
        assert seen["on"][PROBES[-1]] == [(True,)]
        errors = [found[0] for found in seen["on"].values() if isinstance(found, tuple)]
        assert errors == ["42704", "42704", "42704", "42501", "22023", "57014"]


@pytest.mark.parametrize(("end", "status"), [("COMMIT", "committed"), ("ROLLBACK", "aborted")])
@simulated(with_schema)
async def test_every_node_knows_the_status_of_a_forwarded_block(nodes, end, status):
    gateway = nodes[1]
    async with gateway.session() as client:
        await begin_forwarded(gateway, client)
        number = await client.fetchval("SELECT txid_current()")
        assert [await status_at(node, number) for node in nodes] == ["in progress"] * 3
        await client.execute(end)
        assert await client.fetchval(f"SELECT txid_status({number})") == status
        assert [await status_at(node, number) for node in nodes] == [status] * 3


@simulated(with_schema)
async def test_a_forwarded_block_knows_the_status_of_its_nodes_transactions(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        number = await client.fetchval("SELECT txid_current()")
        await begin_forwarded(gateway, client)
        assert await client.fetchval(f"SELECT txid_status({number})") == "committed"


@simulated(with_schema)
async def test_the_block_of_a_client_that_has_gone_is_aborted(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        await begin_forwarded(gateway, client)
        number = await client.fetchval("SELECT txid_current()")
        await client.close()
        is_aborted = f"SELECT WHERE txid_status({number}) = 'aborted'"
        await until(lambda: gateway.query(is_aborted), SECONDS, "rollback")


@simulated(with_schema)
async def test_numbers_grow_for_the_clients_of_a_node(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        numbers = []
        for _ in range(3):
            numbers += [await client.fetchval("SELECT txid_current()") for _ in range(5)]
            numbers += [await client.fetchval(f"{WRITE} RETURNING numbered()") for _ in range(20)]
            numbers.append((await gateway.query("SELECT txid_current()"))[0][0])
            await begin_forwarded(gateway, client)
            numbers.append(await client.fetchval("SELECT txid_current()"))
            await client.execute("COMMIT")
        assert numbers == sorted(set(numbers))
        assert {await client.fetchval(f"SELECT txid_status({number})") for number in numbers} == {
            "committed"
        }


@simulated(with_schema)
async def test_the_clients_node_has_the_log(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        holder = await nodes[2].connect()
        long_text = f"SELECT n FROM t WHERE '{'é' * 200_000}' <> ''"
        await client.execute(
            "SET log_statement = 'all'; SET log_duration = on; SET log_min_error_statement = error;"
            "SET log_lock_waits = on; SET deadlock_timeout = 10; SET auto_explain.log_min_duration = 0"
        )
        before = [len(node.log()) for node in nodes]
        await begin_forwarded(nodes[2], holder)
        await client.execute("BEGIN")
        waiting = await blocked(gateway, client, WRITE)
        early = (f"statement: {WRITE}", "still waiting for ShareLock")
        await until(lambda: all(map(gateway.log().__contains__, early)), SECONDS, "events")
        await holder.execute("COMMIT")
        assert await waiting == "UPDATE 1"
        assert await is_forwarded(gateway, client, "SELECT numbered()")
        await client.execute(long_text)
        with pytest.raises(asyncpg.DivisionByZeroError):
            await client.execute("SELECT 1 / 0")
        logs = [node.log()[start:] for node, start in zip(nodes, before, strict=True)]
        for event in (
            *early,
            "acquired ShareLock",
            "'numbering'",
            f"statement: {long_text}",
            "22012",
        ):
            assert [log.count(event) for log in logs] == [0, 1, 0], event[:50]
        assert ["ms  plan:" in log for log in logs] == [False, True, False]


@simulated(with_schema)
async def test_the_clients_node_counts_its_statements(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        text = "UPDATE t SET n = n WHERE id = id"
        for _ in range(3):
            assert await is_forwarded(gateway, client, text)
        await client.execute("SET nodedb.forwarding = off")
        await client.execute(text)
        counted = "SELECT calls, rows FROM pg_catalog.pg_stat_statements WHERE query = $1"
        assert [await node.query(counted, text) for node in nodes] == [[], [(4, 4)], []]


@simulated(with_schema)
async def test_a_block_ends_a_connection_of_its_own_node(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        other = await gateway.connect()
        await begin_forwarded(gateway, client)
        port = await other.fetchval("SELECT inet_client_port()")
        await client.execute(f"KILL CONNECTION '127.0.0.1:{port}'")
        await until(other.is_closed, SECONDS, "end of the connection")


@simulated(with_schema)
async def test_a_block_follows_its_nodes_settings(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        node_id = await client.fetchval(
            "SELECT value FROM [SHOW CLUSTER] WHERE property = 'node_id'"
        )
        admin = await gateway.connect()
        await begin_forwarded(gateway, client)
        await admin.execute("ALTER SYSTEM SET work_mem = '7MB'")
        await admin.execute("SELECT pg_reload_conf()")
        is_reloaded = "SELECT current_setting('work_mem') = '7MB'"
        await until(lambda: client.fetchval(is_reloaded), SECONDS, "reload")
        await admin.execute(f"ALTER NODE {node_id} SET read_only = true")
        try:
            with pytest.raises(asyncpg.ReadOnlySQLTransactionError):
                await client.execute(WRITE)
        finally:
            await admin.execute(f"ALTER NODE {node_id} SET read_only = false")


@simulated(with_schema)
async def test_a_database_with_the_nodes_files_forwards_nothing(nodes):
    gateway = nodes[1]
    async with gateway.session() as client:
        await client.execute(
            "CREATE EXTENSION file_fdw; CREATE SERVER files FOREIGN DATA WRAPPER file_fdw"
        )
        try:
            assert not await is_forwarded(gateway, client, WRITE)
        finally:
            await client.execute("DROP EXTENSION file_fdw CASCADE")

"""What the statements about subscriptions do at a publisher, and to copies of their database."""

import subprocess

import psycopg
import pytest
from psycopg import errors

from nodedb.cli.free_ports import free_port
from tests.e2e.test_backup import url_of
from tests.lib import postgres_18
from tests.lib.cluster_process import running_cluster, wait_for
from tests.lib.node_process import run_to_end
from tests.lib.subscribers import WAIT_SECONDS, running_postgresql

TABLES = """
CREATE TABLE item (id int PRIMARY KEY, name text);
CREATE TABLE parted (k int PRIMARY KEY) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (10);
"""
PUBLICATIONS = """
CREATE TABLE extra (a int);
CREATE PUBLICATION items FOR TABLE item;
CREATE PUBLICATION ids FOR TABLE item (id);
CREATE PUBLICATION leaves FOR TABLE parted;
CREATE PUBLICATION roots FOR TABLE parted WITH (publish_via_partition_root);
CREATE PUBLICATION extras FOR TABLE extra;
"""
SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE NOT temporary"
SUBSCRIBED = "SELECT srrelid::regclass::text FROM pg_subscription_rel ORDER BY 1"


def column(connection, query):
    return [value for (value,) in connection.execute(query)]


def connect(dsn, **options):
    return psycopg.connect(dsn, autocommit=True, **options)


def notices_of(connection):
    notices = []
    connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    return notices


def subscribe(connection, publisher, rest, password=""):
    dsn = f"{publisher.info.dsn} password={password}"
    connection.execute(f"CREATE SUBSCRIPTION s CONNECTION $${dsn}$$ PUBLICATION {rest}")


@pytest.fixture(scope="module")
def dsns(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("cluster"), 3) as cluster:
        yield [node.dsn() for node in cluster.nodes]


@pytest.fixture(scope="module")
def postgresql():
    with running_postgresql() as server, server.connect() as connection:
        connection.execute(TABLES + PUBLICATIONS)
        yield connection


@pytest.fixture(scope="module")
def own_cluster(dsns):
    with connect(dsns[0]) as connection:
        connection.execute(TABLES + PUBLICATIONS)
        yield connection


@pytest.fixture
def clients(dsns):
    """Connections to a new database, one at each node."""
    with connect(dsns[0]) as admin:
        admin.execute("CREATE DATABASE shop")
        connections = [connect(dsn, dbname="shop") for dsn in dsns]
        connections[0].execute(TABLES)
        yield connections
        for connection in connections:
            connection.close()
        with connect(dsns[0], dbname="shop") as connection:
            connection.execute("DROP SUBSCRIPTION IF EXISTS s")
        admin.execute("DROP DATABASE shop")


@pytest.mark.parametrize("kind", ["postgresql", "own_cluster"])
def test_slot_and_tables_follow_the_statements(clients, kind, request):
    publisher = request.getfixturevalue(kind)
    first, second, third = clients
    notices = notices_of(first)
    subscribe(first, publisher, "items, absent WITH (enabled = false)")
    assert notices == [
        'publication "absent" does not exist on the publisher',
        'created replication slot "s" on publisher',
    ]
    assert column(publisher, SLOTS) == ["s"]
    assert column(second, "SELECT srsubstate FROM pg_subscription_rel") == ["i"]
    second.execute("ALTER SUBSCRIPTION s DROP PUBLICATION absent WITH (refresh = false)")
    second.execute("ALTER SUBSCRIPTION s ENABLE")
    third.execute("ALTER SUBSCRIPTION s ADD PUBLICATION leaves")
    assert column(first, SUBSCRIBED) == ["item", "low"]
    first.execute("ALTER SUBSCRIPTION s ADD PUBLICATION roots")
    assert column(third, SUBSCRIBED) == ["item", "parted"]
    second.execute("DROP TABLE item; CREATE TABLE item (id int PRIMARY KEY, name text)")
    assert column(second, SUBSCRIBED) == ["parted"]
    second.execute("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    assert column(first, SUBSCRIBED) == ["item", "parted"]
    states = "SELECT srsubstate FROM pg_subscription_rel"
    wait_for(lambda: column(third, states) == ["r", "r"], WAIT_SECONDS, "the first copies")
    third.execute("DROP SUBSCRIPTION s")
    assert column(publisher, SLOTS) == column(first, SUBSCRIBED) == []
    assert column(first, "SELECT roname FROM pg_replication_origin") == []


def test_a_refused_subscription_leaves_nothing(clients, postgresql):
    client = clients[1]
    with pytest.raises(errors.UndefinedTable, match=r'"public\.extra"'):
        subscribe(client, postgresql, "extras")
    client.execute("CREATE VIEW extra AS SELECT 1 AS a")
    with pytest.raises(errors.WrongObjectType, match="as logical replication target"):
        subscribe(client, postgresql, "extras")
    with pytest.raises(errors.FeatureNotSupported, match="different column lists"):
        subscribe(client, postgresql, "items, ids")
    with pytest.raises(errors.FeatureNotSupported, match="two_phase"):
        subscribe(client, postgresql, "items WITH (two_phase)")
    with pytest.raises(errors.FeatureNotSupported, match="origin = none"):
        subscribe(client, postgresql, "items WITH (origin = none)")
    with pytest.raises(errors.ProtocolViolation, match="unrecognized option: failover"):
        subscribe(client, postgresql, "items WITH (failover)")
    client.execute("CREATE ROLE clerk IN ROLE pg_create_subscription")
    client.execute("GRANT CREATE ON DATABASE shop TO clerk; SET ROLE clerk")
    with pytest.raises(psycopg.Error, match="does not request a password"):
        subscribe(client, postgresql, "items", password="unasked")
    assert column(postgresql, SLOTS) == column(client, "SELECT subname FROM pg_subscription") == []
    assert column(client, "SELECT roname FROM pg_replication_origin") == []


def test_a_copy_of_received_rows_gets_a_warning(clients, postgresql, own_cluster):
    subscribe(clients[0], postgresql, "items")
    clients[0].execute("CREATE PUBLICATION onward FOR TABLE item")
    notices = notices_of(own_cluster)
    subscribe(own_cluster, clients[1], "onward WITH (origin = none)")
    own_cluster.execute("DROP SUBSCRIPTION s")
    assert "might copy data that had a different origin" in notices[0]


def test_drop_changes_nothing_while_the_publisher_is_away(clients, postgresql):
    client = clients[2]
    subscribe(client, postgresql, "items")
    client.execute(f"ALTER SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={free_port()}'")
    with pytest.raises(errors.ConnectionFailure, match="slot_name = NONE"):
        client.execute("DROP SUBSCRIPTION s")
    assert column(client, "SELECT subenabled FROM pg_subscription") == [True]
    client.execute(f"ALTER SUBSCRIPTION s CONNECTION $${postgresql.info.dsn}$$")


def test_statement_texts_do_not_show_the_password(clients, postgresql):
    client = clients[0]
    subscribe(client, postgresql, "items", password="'open sesame'")
    views = "pg_stat_activity", "pg_stat_statements", "nodedb_ddl_audit"
    shown = str([column(clients[1], f"SELECT v::text FROM {view} v") for view in views])
    assert "password=<redacted>" in shown
    assert "sesame" not in shown


def test_copies_of_the_database_leave_the_slot_alone(clients, dsns, postgresql, tmp_path):
    subscribe(clients[0], postgresql, "items")
    clients[0].execute("SELECT pg_replication_origin_create('own')")
    clients[0].execute("SELECT pg_replication_origin_advance('own', '1/0')")

    place = ["--url", url_of(clients[0].info), str(tmp_path / "saved")]
    run_to_end(["backup", *place]).check_returncode()
    said = run_to_end(["restore", *place, "--database", "shop=restored"]).stdout
    assert 'warning: subscription "s" is restored disabled' in said
    clients[0].execute("DROP TABLE item")
    said = run_to_end(["restore", *place, "--table", "shop.public.item"]).stdout
    assert "not brought back: its place in subscription shop.s" in said
    clients[0].execute("ALTER SUBSCRIPTION s DISABLE")
    for client in clients:
        client.close()
    with connect(dsns[0], dbname="restored") as restored:
        restored.execute("CREATE DATABASE copied TEMPLATE shop")
        with pytest.raises(errors.ObjectInUse, match="There is 1 subscription"):
            restored.execute("DROP DATABASE shop")
        query = "SELECT subenabled, subslotname FROM pg_subscription ORDER BY 2"
        assert restored.execute(query).fetchall() == [(False, "s"), (False, None)]
        assert column(restored, SUBSCRIBED) == []
        assert column(restored, "SELECT remote_lsn FROM pg_replication_origin_status") == ["1/0"]
        restored.execute("DROP SUBSCRIPTION s")
        assert column(restored, "SELECT roname FROM pg_replication_origin") == ["own"]
    with connect(dsns[0], dbname="copied") as copied:
        assert column(copied, "SELECT roname FROM pg_replication_origin") == []
    assert column(postgresql, SLOTS) == ["s"]


@pytest.mark.parametrize(
    ("version", "options"),
    [(15, "binary, disable_on_error, streaming"), (18, "origin = none, run_as_owner, failover")],
)
def test_pg_dump_restores_the_definition(clients, dsns, own_cluster, version, options):
    if version == 18 and postgres_18.BINARIES is None:
        pytest.skip("the programs of PostgreSQL 18 are not installed")
    client = clients[0]
    program = str if version == 15 else postgres_18.program
    client.execute("SET nodedb.postgres_version = 18")
    subscribe(client, own_cluster, f"items WITH (enabled = false, {options})")
    client.execute("COMMENT ON SUBSCRIPTION s IS 'kept'")
    dsn = f"{dsns[0]} dbname=shop options=-cnodedb.postgres_version={version}"
    dump = subprocess.check_output([program("pg_dump"), dsn])
    older = subprocess.run(["pg_dump", f"{dsn} options="], capture_output=True, check=False)
    assert (b'subscription "s" cannot be dumped' in older.stderr) == (version == 18)
    query = (
        "SELECT to_jsonb(s) - 'oid', obj_description(oid, 'pg_subscription') FROM pg_subscription s"
    )
    before = client.execute(query).fetchall()
    client.execute("ALTER SUBSCRIPTION s SET (slot_name = NONE); DROP SUBSCRIPTION s")
    client.execute("DROP TABLE item, parted")
    subprocess.run([program("psql"), "-Xq", "-vON_ERROR_STOP=1", dsn], input=dump, check=True)
    assert client.execute(query).fetchall() == before
    client.execute("ALTER SUBSCRIPTION s SET (failover = false)")


def test_one_session_of_the_cluster_replays_an_origin(clients, dsns):
    clients[0].execute("SELECT pg_replication_origin_create('east')")
    set_up = "SELECT pg_replication_origin_session_setup('east')"
    progress = "SELECT pg_replication_origin_progress('east', true)"
    with connect(dsns[0], dbname="shop") as other:
        for high, client in enumerate(clients, 1):
            client.execute(set_up)
            client.execute("SELECT pg_advisory_lock(1), pg_advisory_unlock_all()")
            for query in (set_up, "SELECT pg_replication_origin_drop('east')"):
                with pytest.raises(errors.ObjectInUse):
                    other.execute(query)
            for low in range(1, 20):  # Often enough for the INSERT to take its fast path.
                lsn = f"{high}/{low}"
                client.execute("SELECT pg_replication_origin_xact_setup(%s, now())", [lsn])
                client.execute("INSERT INTO item VALUES (%s)", [100 * high + low])
                assert column(other, progress) == [lsn]
            with client.transaction(force_rollback=True):
                client.execute("SELECT pg_replication_origin_xact_setup('F/0', now())")
                client.execute("DELETE FROM item")
            assert column(other, progress) == [lsn]
            held = "SELECT pid FROM pg_locks WHERE locktype = 'advisory'"
            assert len(column(other, held)) == 1
            client.close()
            wait_for(lambda held=held: not column(other, held), WAIT_SECONDS, "a free origin")

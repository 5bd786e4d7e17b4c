"""Rights that PostgreSQL 16 to 18 added, where they take several connections or a node's setting."""

import psycopg
import pytest
from psycopg import errors

import nodedb
from tests.lib.cluster_process import query
from tests.lib.node_process import running

AS_18 = "-c nodedb.postgres_version=18"


def test_no_choice_of_a_session_lifts_the_limit_on_createrole(standalone):
    admin = standalone.connect()
    admin.execute("CREATE ROLE boss LOGIN CREATEROLE; CREATE ROLE other")
    boss = standalone.connect(user="boss")
    boss.execute("ALTER ROLE other LOGIN")
    admin.execute("ALTER SYSTEM SET nodedb.postgres_version = 18")
    admin.execute("SELECT pg_reload_conf()")
    boss.execute(
        "SET nodedb.postgres_version = 15; ALTER ROLE boss SET nodedb.postgres_version = 15"
    )
    for client in (boss, standalone.connect(user="boss")):
        for text in ("DROP ROLE other", "GRANT other TO boss", "CREATE ROLE made CREATEDB"):
            with pytest.raises(errors.InsufficientPrivilege):
                client.execute(text)
    boss.execute("CREATE ROLE made; ALTER ROLE made LOGIN; DROP ROLE made")


def test_mixing_the_versions_gives_no_power_over_replication_roles(standalone):
    query(standalone, "CREATE ROLE boss LOGIN CREATEROLE; CREATE ROLE feed REPLICATION")
    boss = standalone.connect(user="boss")
    boss.execute("GRANT feed TO boss WITH ADMIN OPTION; SET nodedb.postgres_version = 18")
    with pytest.raises(errors.InsufficientPrivilege):
        boss.execute("ALTER ROLE feed LOGIN PASSWORD 'mine'")


@pytest.mark.parametrize("configured", [15, 18])
def test_only_a_node_of_18_lets_attributes_be_passed_on(serve, tmp_path, configured):
    refusals = {
        "CREATE ROLE made BYPASSRLS": "create bypassrls users",
        "CREATE ROLE made REPLICATION": "create replication users",
        "ALTER ROLE hand BYPASSRLS": "change bypassrls attribute",
        "ALTER ROLE hand NOBYPASSRLS": "change bypassrls attribute",
        "ALTER ROLE hand REPLICATION": "alter replication roles",
        "ALTER ROLE feed LOGIN PASSWORD 'mine'": "alter replication roles",
        "ALTER ROLE boss PASSWORD 'mine'": "alter replication roles",
    }
    with serve(tmp_path, "--set", f"nodedb.postgres_version={configured}") as server:
        server.connect().execute(
            """CREATE ROLE boss LOGIN CREATEROLE BYPASSRLS REPLICATION;
            CREATE ROLE hand ADMIN boss; CREATE ROLE feed REPLICATION ADMIN boss"""
        )
        for chosen in (15, 18, 15):
            boss = server.connect(user="boss")
            boss.execute(f"SET nodedb.postgres_version = {chosen}")
            for text, refusal in refusals.items():
                if configured == 18:
                    with boss.transaction(force_rollback=True):
                        assert boss.execute(text).statusmessage.endswith("ROLE")
                else:
                    with pytest.raises(errors.InsufficientPrivilege, match=refusal):
                        boss.execute(text)


def test_rights_outlast_a_restart(store):
    with running(store) as node:
        query(
            node,
            "CREATE ROLE crew; CREATE ROLE ann IN ROLE pg_maintain; GRANT crew TO ann WITH SET false",
        )
        query(node, "CREATE TABLE t (); GRANT MAINTAIN ON t TO crew")
    with running(store) as node:
        asked = "SELECT pg_has_role('ann', 'crew', 'set'), pg_has_role('ann', 'pg_maintain', 'set')"
        assert query(node, asked) == [(False, True)]
        assert query(node, "SELECT has_table_privilege('crew', 't', 'maintain')") == [(True,)]


def test_lists_made_under_15_leave_maintenance_to_the_owner(node):
    query(node, "CREATE TABLE t (); GRANT ALL ON t TO PUBLIC")
    text = "SELECT relacl::text FROM pg_class WHERE relname = 't'"
    assert query(node, text) == [("{nodedb=arwdDxt/nodedb,=arwdDxt/nodedb}",)]
    assert node.connect(options=AS_18).execute(text).fetchall() == [
        ("{nodedb=arwdDxtm/nodedb,=arwdDxt/nodedb}",)
    ]


def test_login_triggers_record_and_refuse(node):
    admin = node.connect()
    admin.execute("""
        CREATE TABLE visit (name text CHECK (name <> 'unwelcome'), tag text);
        CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO visit VALUES (current_setting('application_name'), tg_tag);
            SET timezone = 'Asia/Tokyo';
        END $$;
        CREATE EVENT TRIGGER greeting ON login EXECUTE FUNCTION greet()
    """)
    try:
        for _ in range(3):
            assert (
                node.connect(application_name="guest").info.parameter_status("TimeZone")
                == "Asia/Tokyo"
            )
        with pytest.raises(psycopg.OperationalError, match=r"FATAL.*check constraint"):
            node.connect(application_name="unwelcome")
        node.connect(application_name="unwelcome", options="-c event_triggers=off")
        assert admin.execute("TABLE visit").fetchall() == [("guest", "LOGIN")] * 3
    finally:
        admin.execute("DROP EVENT TRIGGER greeting")


def test_a_password_of_many_iterations_proves_the_system_user():
    with nodedb.start() as node, psycopg.connect(node.url, autocommit=True) as admin:
        admin.execute("SET scram_iterations = 40000; CREATE ROLE ann LOGIN PASSWORD 'kettle'")
        with psycopg.connect(node.url, user="ann", password="kettle") as ann:
            assert ann.execute("SELECT system_user").fetchone() == ("scram-sha-256:ann",)
        admin.execute("SET scram_iterations = 2000000000; SET statement_timeout = 100")
        with pytest.raises(errors.QueryCanceled):
            admin.execute("ALTER ROLE ann PASSWORD 'slow'")


def test_a_column_may_still_be_called_system_user(connection):
    connection.execute("CREATE TABLE t (system_user text CHECK (system_user IS NOT NULL))")
    connection.execute("INSERT INTO t VALUES ('x'); CREATE VIEW v AS SELECT system_user FROM t")
    assert connection.execute("TABLE v").fetchall() == [("x",)]


def test_what_a_node_reserves_and_forbids(store):
    variables = ("--set", "reserved_connections=2", "--set", "allow_alter_system=off")
    with running(store, "--max-connections", "6", *variables) as node:
        admin = node.connect()
        admin.execute("CREATE USER ann IN ROLE pg_use_reserved_connections; CREATE USER ben")
        with pytest.raises(psycopg.OperationalError, match="pg_use_reserved_connections"):
            node.connect(user="ben")
        node.connect(user="ann")
        with pytest.raises(errors.ObjectNotInPrerequisiteState):
            admin.execute("ALTER SYSTEM RESET ALL")

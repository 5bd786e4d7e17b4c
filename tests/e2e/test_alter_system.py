"""ALTER SYSTEM and pg_reload_conf(): when a default is in force, for whom, and what is refused."""

from pathlib import Path

import psycopg
import pytest

from tests.e2e.test_security import make_certificates
from tests.lib.cluster_process import wait_for
from tests.lib.node_process import NodeProcess, running


def shown(connection: psycopg.Connection, name: str = "work_mem") -> str:
    return connection.execute("SELECT current_setting(%s)", (name,)).fetchall()[0][0]


def change(connection: psycopg.Connection, action: str) -> None:
    connection.execute(f"ALTER SYSTEM {action}")
    connection.execute("SELECT pg_reload_conf()")


def test_a_default_is_in_force_once_it_is_read(store: Path) -> None:
    with running(store, "--set", "work_mem=5MB") as node:
        admin, idle, has_set = node.connect(), node.connect(), node.connect()
        has_asked = node.connect(options="-c work_mem=6MB")
        has_set.execute("SET work_mem = '7MB'")
        admin.execute("CREATE ROLE ada LOGIN; ALTER ROLE ada SET work_mem = '8MB'")
        ada = node.connect(user="ada")

        admin.execute("ALTER SYSTEM SET work_mem = '9MB'")
        assert (shown(admin), shown(node.connect())) == ("5MB", "5MB")
        admin.execute("SELECT pg_reload_conf()")
        sessions = (admin, idle, node.connect(), has_asked, has_set, ada)
        assert [shown(each) for each in sessions] == ["9MB", "9MB", "9MB", "6MB", "7MB", "8MB"]
        has_set.execute("RESET work_mem")
        assert shown(has_set) == "9MB"

        admin.execute("ALTER CLUSTER RESET ALL")
        change(admin, "SET statement_timeout = '1s'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            idle.execute("SELECT pg_sleep(60)")
        change(admin, "RESET statement_timeout")
        assert (shown(idle), shown(idle, "statement_timeout")) == ("9MB", "0")

        read_only = "transaction_read_only"
        with idle.transaction():
            change(admin, f"SET default_{read_only} = on")
            assert (shown(idle, read_only), shown(has_set, read_only)) == ("off", "on")
        wait_for(lambda: shown(idle, read_only) == "on", 30, "default behind the transaction")
        change(admin, f"RESET default_{read_only}")

        admin.execute("ALTER SYSTEM SET DateStyle = sql, dmy")
        node.close_connections()
        node.kill()
        admin = node.start().connect()
        assert (shown(admin), shown(admin, "DateStyle")) == ("9MB", "SQL, DMY")
        change(admin, "RESET ALL")
        assert (shown(admin), shown(admin, "DateStyle")) == ("5MB", "ISO, MDY")


@pytest.mark.parametrize(
    ("action", "sqlstate"),
    [
        ("SET nosuch = 1", "42704"),
        ("SET allow_alter_system = off", "55P02"),
        ("SET work_mem = 'much'", "22023"),
        ("SET application_name = E'a\\nb'", "22023"),
        ("SET server_version = '16'", "55P02"),
        ("SET role = nodedb", "55P02"),
        ("SET transaction_read_only = on", "55P02"),
        ("SET max_connections = 10", "0A000"),
        ("SET authentication_timeout = 10", "0A000"),
    ],
)
def test_what_is_refused(node: NodeProcess, action: str, sqlstate: str) -> None:
    with pytest.raises(psycopg.Error) as raised:
        node.connect().execute(f"ALTER SYSTEM {action}")
    assert raised.value.sqlstate == sqlstate


def test_tls_is_switched_off_and_on(store: Path, tmp_path: Path) -> None:
    with running(store, "--certs-dir", str(make_certificates(tmp_path / "certs"))) as node:
        admin = node.connect(sslmode="require")
        change(admin, "SET ssl = off")
        assert shown(admin, "ssl") == "off"
        with pytest.raises(psycopg.OperationalError, match="server does not support SSL"):
            node.connect(sslmode="require")
        change(admin, "SET ssl = on")
        assert shown(node.connect(sslmode="require"), "ssl") == "on"

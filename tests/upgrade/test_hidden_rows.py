"""An alert names the tables that 267f1499 has copied without the rows that policies hid."""

import pytest

from tests.doctor.practice import Doctor, url
from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import NodeProcess, running
from tests.lib.subscribers import WAIT_SECONDS, running_postgresql

TABLES = "CREATE TABLE guarded (id int PRIMARY KEY); CREATE TABLE plain (id int PRIMARY KEY)"
ALERT = "SELECT summary FROM [SHOW ALERTS] WHERE name = 'NodedbCopyMayLackRows'"


@pytest.fixture(params=["nodedb", pytest.param("postgresql", marks=pytest.mark.slow)])
def primary(request, tmp_path):
    start = running(tmp_path / "primary") if request.param == "nodedb" else running_postgresql()
    with start as server, server.connect() as connection:
        yield connection


def test_a_standby_is_told_until_it_has_copied_again(primary, tmp_path, release):
    primary.execute(f"""{TABLES}; INSERT INTO guarded VALUES (0);
        ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; CREATE ROLE follower LOGIN REPLICATION;
        GRANT SELECT ON guarded, plain TO follower; CREATE PUBLICATION p FOR ALL TABLES""")
    dsn = f"host=127.0.0.1 port={primary.info.port} dbname={primary.info.dbname} user=follower"
    subscribe = f"CREATE SUBSCRIPTION s CONNECTION '{dsn}' PUBLICATION p"
    node = NodeProcess(tmp_path / "standby")

    def streams(number):
        ready = "SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel"
        wait_for(lambda: query(node, ready) == [(True,)], WAIT_SECONDS, "copy")
        primary.execute(f"INSERT INTO plain VALUES ({number})")
        wait_for(lambda: (number,) in query(node, "TABLE plain"), WAIT_SECONDS, "row")

    try:
        node.environment = release("267f1499")
        node.start()
        query(node, TABLES)
        query(node, subscribe)
        streams(1)
        node.stop()
        primary.execute("ALTER ROLE follower BYPASSRLS")
        node.environment = {}
        node.start()
        doctor = Doctor().at("--url", url(node))
        assert doctor.names("alert", "may lack")["summary"].endswith("copied public.guarded")
        assert query(node, "TABLE guarded") == []

        query(node, f"ALTER SUBSCRIPTION s CONNECTION '{dsn} options=-crow_security=off'")
        wait_for(lambda: not query(node, ALERT), WAIT_SECONDS, "end of the alert")
        streams(2)
        doctor.misses("alert")
        for statement in "DROP SUBSCRIPTION s", "TRUNCATE guarded, plain", subscribe:
            query(node, statement)
        streams(3)
        doctor.misses("alert")
        assert (query(node, "TABLE guarded"), query(node, ALERT)) == ([(0,)], [])
    finally:
        node.stop()

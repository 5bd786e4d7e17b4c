"""A migration that follows an upgrade does not have to wait for the renewal of an index."""

from functools import partial
from itertools import cycle

import psycopg
import pytest

from tests.doctor.practice import url
from tests.lib.cluster_process import query, wait_for
from tests.lib.upgrading import upgrade_all
from tests.upgrade.test_changed_keys import OUTDATED, nodes_of, wait_until_clean

pytestmark = pytest.mark.timeout(600)
KEY = "CREATE OR REPLACE FUNCTION k(n int) RETURNS int IMMUTABLE LANGUAGE sql AS "
SESSIONS = "SELECT datid FROM pg_stat_activity WHERE application_name = 'nodedb renewal'"
RENEWING = f"SELECT 1 FROM pg_database d WHERE oid IN ({SESSIONS})"
FILLING = "SELECT 1 FROM pg_stat_progress_create_index WHERE tuples_done BETWEEN 1 AND 5000"


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_renewal_gives_way_to_ddl_at_every_node(tmp_path, release, size: int) -> None:
    with nodes_of(tmp_path, release("4457c64"), size) as nodes:
        query(
            nodes[0],
            f"""{KEY} 'SELECT n'; CREATE TABLE t AS SELECT generate_series(1, 10000) v;
            CREATE UNIQUE INDEX by_key ON t (k(v)); {KEY} 'SELECT n FROM pg_sleep(0.003)'""",
        )
        upgrade_all(nodes)
        for node in nodes:
            wait_for(lambda: any(query(each, FILLING) for each in nodes), 120, "a rebuild")
            query(node, f"ALTER TABLE t ADD c{node.port} int")
            assert query(node, OUTDATED) == [("by_key",)]
        query(node, f"{KEY} 'SELECT n'")
        wait_until_clean(nodes)


@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_renewal_keeps_no_database_in_use(tmp_path, release, size: int) -> None:
    with nodes_of(tmp_path, release("4457c64"), size) as nodes:
        query(nodes[0], "CREATE ROLE tenant CREATEDB")
        query(nodes[0], "CREATE DATABASE shop OWNER tenant")
        with psycopg.connect(url(nodes[0]), dbname="shop") as shop:
            shop.execute(f"""{KEY} 'SELECT n'; CREATE TABLE t AS SELECT generate_series(1, 10000) v;
                CREATE INDEX ON t (k(v)); {KEY} 'SELECT n FROM pg_sleep(0.003)'""")
        upgrade_all(nodes)
        steps = {
            "ALTER DATABASE shop RENAME TO store": "shop",
            "CREATE DATABASE twin TEMPLATE store": "store",
            "DROP DATABASE twin": "twin",
            "DROP DATABASE store (FORCE)": "store",
        }
        for node, (statement, name) in zip(cycle(nodes), steps.items()):
            is_renewed = partial(query, node, f"{RENEWING} AND d.datname = '{name}'")
            wait_for(is_renewed, 120, "a rebuild")
            with node.connect() as connection:
                connection.execute("SET ROLE tenant")
                connection.execute(statement)
        wait_for(lambda: not query(node, SESSIONS), 120, "the end of the renewals")
        wait_until_clean(nodes)

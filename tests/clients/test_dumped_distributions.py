"""Distributions through ``pg_dump --create``."""

from pathlib import Path

import psycopg
import pytest

from tests.isolation.postgresql import BINARIES
from tests.lib.cluster_process import query
from tests.lib.dumps import output_of
from tests.lib.node_process import running

pytestmark = [
    pytest.mark.skipif(not (BINARIES / "postgres").exists(), reason="PostgreSQL 15 is missing"),
]


def test_a_tenant_rule_leaves_restored_tables_as_they_were(tmp_path: Path) -> None:
    shown = "SELECT relname, reloptions FROM pg_class WHERE relname ~ '^t_[a-z]+$' ORDER BY 1"
    with running(tmp_path / "store") as node:
        query(node, "CREATE DATABASE shop")
        query(node, "ALTER DATABASE shop SET nodedb.distribute_by = 'tenant'")
        with psycopg.connect(node.dsn(dbname="shop")) as shop:
            for kind in ("auto", "home", "replicated"):
                columns = "id int PRIMARY KEY, tenant int NOT NULL"
                shop.execute(f"CREATE TABLE t_{kind} ({columns}) WITH (distribution = {kind})")
        dump = output_of(BINARIES / "pg_dump", node.dsn(dbname="shop"), "--create", "--clean")
        output_of(BINARIES / "psql", node.dsn(), "-Xq", "-vON_ERROR_STOP=1", script=dump)
        with psycopg.connect(node.dsn(dbname="shop")) as shop:
            assert shop.execute(shown).fetchall() == [
                ("t_auto", ["distribute_by=tenant"]),
                ("t_home", ["distribution=home"]),
                ("t_replicated", ["distribution=replicated"]),
            ]

"""amcheck finds what is damaged."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.e2e.test_check import INDEXES, SCHEMA
from tests.lib.cluster_process import query
from tests.lib.node_process import running
from tests.lib.tampering import holders, opened_engine, spoil_text

if TYPE_CHECKING:
    from pathlib import Path


def test_damage_is_reported(tmp_path: Path) -> None:
    with running(tmp_path / "store", groups="") as node:
        query(node, "CREATE ROLE owner; GRANT ALL ON SCHEMA public TO owner")
        query(node, "CREATE EXTENSION amcheck VERSION '1.5'")
        node.connect().execute(";".join((SCHEMA, *(f"CREATE {i}" for i in INDEXES.values()))))
        checks = [
            f"SELECT {'gin' if name == 'inverted' else 'bt'}_index_check('{name}')"
            for name in INDEXES
        ]
        checks += ["SELECT bt_index_parent_check('plain', true, true, true)"]
        for check in checks:
            query(node, check)
        with opened_engine(node) as engine:
            for space, key in holders(engine, b"name700."):
                if b"name700." in key:
                    space.delete(key)
            for space, key in holders(engine, b"name1100."):
                if b"name1100." in key:
                    space.put(key.replace(b"name1100.", b"name110x."), space.get(key) or b"")
        for check in checks:
            with pytest.raises(psycopg.errors.IndexCorrupted, match="1 missing and 1 superfluous"):
                query(node, check)
        query(node, "SELECT bt_index_check('t_md5_idx'), bt_index_check('t_pkey')")
        query(node, "REINDEX TABLE t")
        for check in checks:
            query(node, check)

        query(
            node, "CREATE TABLE u (id int PRIMARY KEY, s text); INSERT INTO u VALUES (1, 'row 1.')"
        )
        spoil_text(node, b"row 1.")
        assert query(node, "SELECT * FROM verify_heapam('t', check_toast => true)") == []
        assert query(node, "SELECT msg ~ 'damaged' FROM verify_heapam('u')") == [(True,)]
        with pytest.raises(psycopg.errors.IndexCorrupted):
            query(node, "SELECT bt_index_check('u_pkey')")


def test_who_checks_an_index_does_not_steer_its_owner(tmp_path: Path) -> None:
    with running(tmp_path / "store", groups="") as node:
        connection = node.connect()
        connection.execute("""CREATE EXTENSION amcheck; CREATE ROLE plain;
            CREATE FUNCTION folded(text) RETURNS text IMMUTABLE LANGUAGE plpgsql
                AS 'BEGIN RETURN lower($1); END';
            CREATE TABLE t AS SELECT 'secret' AS s; CREATE INDEX by_folded ON t (folded(s));
            GRANT EXECUTE ON FUNCTION bt_index_check(regclass) TO plain;
            CREATE SCHEMA mine AUTHORIZATION plain""")
        connection.execute("""SET ROLE plain;
            CREATE FUNCTION mine.lower(text) RETURNS text LANGUAGE plpgsql
                AS $$BEGIN RAISE EXCEPTION USING MESSAGE = current_user || $1; END$$;
            SET search_path = mine, pg_catalog, public""")
        connection.execute("BEGIN; SELECT bt_index_check('by_folded')")
        assert connection.execute("SHOW search_path").fetchall() == [("mine, pg_catalog, public",)]

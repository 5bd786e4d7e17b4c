"""Bind checks each parameter of a domain once, also one that the statement never reads."""

import psycopg
import pytest


@pytest.mark.parametrize("check", ["VALUE > 0", "allowed(VALUE)"])
def test_bind_checks_domains(connection: psycopg.Connection, check: str) -> None:
    connection.execute(f"""
        CREATE TABLE least AS SELECT 1 AS n;
        CREATE FUNCTION allowed(x int) RETURNS boolean STABLE LANGUAGE plpgsql
            AS 'BEGIN RAISE NOTICE ''checked''; RETURN x >= (SELECT n FROM least); END';
        CREATE DOMAIN positive AS int NOT NULL CHECK ({check});
        CREATE TABLE t (id int PRIMARY KEY, p positive);
        PREPARE unused (positive) AS SELECT 1;
        PREPARE no_row (positive) AS UPDATE t SET p = $1 WHERE id = 1;
        PREPARE twice (positive) AS SELECT $1, $1 + g FROM generate_series(1, 3) g;
        PREPARE listed (positive[]) AS SELECT 1""")
    notices: list[object] = []
    connection.add_notice_handler(notices.append)

    def error(name: bytes, value: bytes | None, field: str = "C") -> bytes | None:
        return connection.pgconn.exec_prepared(name, [value]).error_field(ord(field))

    for name in (b"unused", b"no_row", b"twice"):
        notices.clear()
        assert [error(name, b"1") for _ in range(20)] == [None] * 20  # It gets its fast path.
        assert len(notices) == (20 if "allowed" in check else 0)
        assert (error(name, b"0"), error(name, None)) == (b"23514", b"23502")
        assert error(name, b"0", "W") == b"unnamed portal parameter $1 = '...'"
    assert error(b"listed", b"{1,0}") == b"23514"

"""An error in a bound value names its parameter, as PostgreSQL 15 does."""

import psycopg
import pytest


@pytest.mark.parametrize(
    ("kind", "value", "code", "context"),
    [
        ("int", b"x", 0, "unnamed portal parameter $2 = '...'"),
        ("int", b"", 0, "unnamed portal parameter $2 = ''"),
        ("oidvector", bytes(8) + (26).to_bytes(4), 1, "unnamed portal parameter $2"),
        ("text", b"\xff", 0, "unnamed portal parameter $2"),
        ("jsonb", b"[1,]", 0, "JSON data, line 1: [1,]\nunnamed portal parameter $2 = '...'"),
    ],
)
def test_the_context(
    connection: psycopg.Connection, kind: str, value: bytes, code: int, context: str
) -> None:
    text = f"SELECT $1::int, $2::{kind}".encode()
    result = connection.pgconn.exec_params(text, [b"1", value], param_formats=[0, code])
    assert result.error_field(psycopg.pq.DiagnosticField.CONTEXT) == context.encode()

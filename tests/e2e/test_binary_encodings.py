"""Texts inside binary values are in the client's encoding: in COPY, parameters and results."""

import struct
from collections.abc import Iterator

import psycopg
import pytest
from psycopg import errors

from tests.lib.node_process import SqlServer

SETUP = """
    CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree;
    CREATE TYPE mood AS ENUM ('é'); CREATE DOMAIN word AS text CHECK (length(VALUE) = 1);
    CREATE TYPE pair AS (n int, t text); CREATE TYPE span AS RANGE (subtype = text)"""
DECLARED = b'<?xml version="1.0" encoding="LATIN1"?>'


def ints(*numbers: int) -> bytes:
    return struct.pack(f"!{len(numbers)}i", *numbers)


E = ints(1) + b"\xe9"
# Type, text, and what PostgreSQL 15 sends of it in LATIN1.
FORMS = [
    *((name, "é", b"\xe9") for name in ("text", "varchar", "bpchar", "name", "citext", "mood")),
    ("word", "é", b"\xe9"),
    ("json", '"é"', b'"\xe9"'),
    ("jsonb", '"é"', b'\1"\xe9"'),
    ("jsonpath", '$."é"', b'\1$."\xe9"'),
    ("xml", "<a>é</a>", DECLARED + b"<a>\xe9</a>"),
    ("text[]", "{é}", ints(1, 0, 25, 1, 1) + E),
    ("pair", "(233,é)", ints(2, 23, 4, 233, 25) + E),
    ("span", "[é,)", b"\x12" + E),
    ("span_multirange", "{[é,)}", ints(1, 6) + b"\x12" + E),
    ("hstore", '"é"=>"é"', ints(1) + E + E),
    ("ltree", "é.a", b"\1\xe9.a"),
    ("tsvector", "'b' 'é':233", ints(2) + b"b\0\0\0\xe9\0\0\1\0\xe9"),
    ("tsquery", "'é' <2> 'b':*", ints(3) + b"\2\4\0\2\1\0\1b\0\1\0\0\xe9\0"),
    ("bytea", "\\xc3a9", b"\xc3\xa9"),
]


@pytest.fixture
def latin(node: SqlServer) -> Iterator[psycopg.Connection]:
    with psycopg.connect(node.dsn(), autocommit=True, client_encoding="LATIN1") as connection:
        yield connection


def file_of(field: bytes) -> bytes:
    return b"PGCOPY\n\xff\r\n\0" + ints(0, 0) + b"\0\1" + ints(len(field)) + field + b"\xff\xff"


def copied(connection: psycopg.Connection, query: str, options: str = "") -> bytes:
    with connection.cursor().copy(f"COPY ({query}) TO STDOUT (FORMAT binary{options})") as copy:
        return b"".join(copy)


def load(connection: psycopg.Connection, table: str, field: bytes) -> None:
    with connection.cursor().copy(f"COPY {table} FROM STDIN (FORMAT binary)") as copy:
        copy.write(file_of(field))


def test_every_type_that_carries_text(latin: psycopg.Connection) -> None:
    latin.execute(SETUP)
    for number, (name, text, form) in enumerate(FORMS):
        table = f"t{number}"
        latin.execute(f"CREATE TABLE {table} (v {name})")
        load(latin, table, form)
        latin.pgconn.exec_params(f"INSERT INTO {table} VALUES ($1)".encode(), [form], None, [1])
        assert latin.execute(f"SELECT format('%s', v) FROM {table}").fetchall() == [(text,)] * 2
        query = f"SELECT $${text}$$::{name}"
        assert copied(latin, query) == file_of(form), name
        result = latin.pgconn.exec_params(query.encode("latin-1"), [], result_format=1)
        assert result.get_value(0, 0) == form, name


def test_the_option_is_not_for_binary_values(latin: psycopg.Connection) -> None:
    assert copied(latin, "SELECT 'é'", ", ENCODING 'UTF8'") == file_of(b"\xe9")
    assert latin.execute("SELECT textsend('é')").fetchall() == [(b"\xe9",)]


def test_what_does_not_convert_is_an_error(latin: psycopg.Connection) -> None:
    with pytest.raises(errors.UntranslatableCharacter):
        copied(latin, "SELECT ARRAY[chr(8364)]")
    latin.execute("CREATE TABLE t (x xml)")
    with pytest.raises(errors.CharacterNotInRepertoire):  # Without a declaration it is UTF-8.
        load(latin, "t", b"<a>\xe9</a>")
    with pytest.raises(errors.InvalidParameterValue, match='invalid encoding name "foo"'):
        load(latin, "t", DECLARED.replace(b"LATIN1", b"foo") + b"<a/>")

"""Small things that the drivers' own tests rely on, each as PostgreSQL 15 has it."""

import socket

import psycopg
import pytest

from tests.lib.node_process import NodeProcess


def notices_of(connection: psycopg.Connection, text: str) -> list[str | None]:
    found: list[str | None] = []

    def note(notice: psycopg.errors.Diagnostic) -> None:
        found.append(notice.message_primary)

    connection.add_notice_handler(note)
    connection.execute(text)
    connection.remove_notice_handler(note)
    return found


def test_debug_messages_say_what_ddl_does(connection: psycopg.Connection) -> None:
    assert notices_of(connection, "CREATE TABLE quiet (id serial PRIMARY KEY)") == []
    connection.execute("SET client_min_messages = debug1")
    steps = {
        "CREATE TABLE t (id serial PRIMARY KEY, n int)": [
            'CREATE TABLE will create implicit sequence "t_id_seq" for serial column "t.id"',
            'CREATE TABLE / PRIMARY KEY will create implicit index "t_pkey" for table "t"',
        ],
        "ALTER TABLE t ADD UNIQUE (n)": [
            'ALTER TABLE / ADD UNIQUE will create implicit index "t_n_key" for table "t"',
            'building index "t_n_key" on table "t" serially',
        ],
        "ALTER TABLE t ADD CHECK (n > 0), ALTER n SET NOT NULL": ['verifying table "t"'],
        "ALTER TABLE t ADD CHECK (n > 1) NOT VALID": [],
        "ALTER TABLE t ADD CONSTRAINT f FOREIGN KEY (n) REFERENCES quiet": [
            'validating foreign key constraint "f"'
        ],
        "ALTER TABLE t ADD g int GENERATED ALWAYS AS IDENTITY": [
            'ALTER TABLE will create implicit sequence "t_g_seq" for serial column "t.g"',
            'rewriting table "t"',
        ],
    }
    assert {text: notices_of(connection, text) for text in steps} == steps


def test_raise_says_where_it_stands(connection: psycopg.Connection) -> None:
    places = []
    connection.add_notice_handler(lambda n: places.append((n.source_function, n.source_line)))
    with pytest.raises(psycopg.errors.RaiseException) as raised:
        connection.execute("DO $$ BEGIN\nRAISE NOTICE 'a';\nRAISE 'b';\nEND $$")
    assert places == [("exec_stmt_raise", "2")]
    assert raised.value.diag.source_line == "3"


@pytest.mark.parametrize("name", ["pg_type", "s"])
def test_explain_names_every_relation(connection: psycopg.Connection, name: str) -> None:
    connection.execute("CREATE SEQUENCE s")
    [(plans,)] = connection.execute(f"EXPLAIN (FORMAT JSON) SELECT * FROM {name}")
    assert (plans[0]["Plan"]["Relation Name"], plans[0]["Plan"]["Alias"]) == (name, name)


def test_a_terminated_client_finds_the_end_and_no_reset(node: NodeProcess) -> None:
    """Its next query may cross the node's last words."""
    admin = node.connect()
    for _ in range(20):
        victim = node.connect()
        with socket.fromfd(victim.fileno(), socket.AF_INET, socket.SOCK_STREAM) as raw:
            raw.settimeout(30)
            admin.execute("SELECT pg_terminate_backend(%s)", (victim.info.backend_pid,))
            raw.sendall(b"Q\0\0\0\x0dSELECT 1\0")
            assert b"C57P01" in b"".join(iter(lambda raw=raw: raw.recv(4096), b""))

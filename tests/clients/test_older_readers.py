"""Older snapshots and a waiting pg_dump beside every form of ALTER TABLE, as in PostgreSQL 18.

Each change has a schema of its own, so that one set of readers serves a batch of them.
PostgreSQL fails a waiting pg_dump if an index was replaced. So the dumped rows are compared with
what the dump's COPY gives an older snapshot there.
"""

import re
import subprocess
from contextlib import ExitStack, contextmanager
from functools import cache
from itertools import count, product

import psycopg
import pytest

from nodedb.derived.fill.snapshot import SMALL_BYTES
from tests.isolation.postgresql import running_postgresql
from tests.lib import postgres_18
from tests.lib import table_changes as forms
from tests.lib.cluster_process import wait_for

pytestmark = pytest.mark.skipif(
    postgres_18.BINARIES is None, reason="PostgreSQL 18 is not installed"
)
BATCHES = {
    "keys": forms.NEW_STORAGE[:4],
    "in place": forms.NEW_STORAGE[4:],
    "rewrites": forms.SAME_VALUES + forms.OTHER_VALUES,
    "definitions": forms.SAME_STORAGE,
    "names": forms.OTHER_NAMES,
}
LAYOUTS = {
    "home": "distribution = 'home'",
    "hashed": "distribution = 'hash'",
    "sharded": "distribute_by = 'tenant'",
}
QUERIES = (
    "SELECT replace(r::text, repeat('b', 1000), '') FROM {} r",
    "SELECT md5(body) FROM {} WHERE id = 2",
    "SELECT w::text FROM {} WHERE n IN (3, 4) OR w = 'w5'",
    "SELECT id::text FROM {} WHERE w = 'W5'",
    "SELECT id::text FROM {} r ORDER BY r.id DESC LIMIT 3",
    "SELECT concat(count(*), count(n), sum(n + 1), max(length(body))) FROM {} HAVING count(*) > 0",
)
HELPERS = """
    CREATE TABLE gate (n int); INSERT INTO gate VALUES (1);
    CREATE FUNCTION stable(q text) RETURNS SETOF text STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN QUERY EXECUTE q; END'
"""
COPIES = """
    SELECT table_schema, format('COPY %s.t (%s) TO STDOUT',
        table_schema, string_agg(column_name, ', ' ORDER BY ordinal_position))
    FROM information_schema.columns WHERE table_name = 't' AND is_generated = 'NEVER' GROUP BY 1
"""
_numbers = count()


@pytest.fixture(scope="module")
def postgres():
    with running_postgresql(postgres_18.BINARIES) as dsn:
        yield dsn


def full_name(number, change):
    return change.name if "SET SCHEMA" in change.text else f"s{number}.{change.name}"


def open_readers(connect, changes):
    """Return transactions by their kind, and one whose cursors call a STABLE function."""
    readers = {kind: connect() for kind in ("repeatable read", "serializable")}
    for level, reader in readers.items():
        reader.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT FROM pg_am")
    caller = connect()
    caller.execute("BEGIN")
    for number, change in enumerate(changes):
        text = QUERIES[0].format(full_name(number, change))
        caller.execute(f"DECLARE c{number} CURSOR FOR SELECT stable($${text}$$)")
    return readers, caller


def answer(reader, text):
    try:
        with reader.transaction():
            return sorted(reader.execute(text).fetchall(), key=repr)
    except psycopg.Error as error:
        return f"{error.sqlstate} {error}"


def observe(dsn, changes, options, is_online):
    """Return the readers' rows by change, reader and query. PostgreSQL gets no ``options``."""
    name = f"older_readers_{next(_numbers)}"
    with ExitStack() as stack:
        first = stack.enter_context(psycopg.connect(dsn, autocommit=True))
        first.execute(f"CREATE DATABASE {name}")
        stack.callback(first.execute, f"DROP DATABASE {name} (FORCE)")

        def connect():
            return stack.enter_context(psycopg.connect(dsn, dbname=name, autocommit=True))

        admin, gate = connect(), connect()
        admin.execute(f"{HELPERS}; {forms.TYPES}")
        for number, change in enumerate(changes):
            script = forms.definition(change, options, SMALL_BYTES + 1)
            admin.execute(f"CREATE SCHEMA s{number}; SET search_path = s{number}, public; {script}")
        readers, caller = open_readers(connect, changes)
        dump = (
            stack.enter_context(waiting_dump(f"{dsn} dbname={name}", admin, gate))
            if options
            else None
        )
        copies = {} if dump else dict(admin.execute(COPIES).fetchall())
        for number, change in enumerate(changes):
            admin.execute(f"SET search_path = s{number}, public; {forms.WRITES}")
            texts = [t for t in forms.statements(change.text) if options or "distribut" not in t]
            is_alone = is_online or "CONCURRENTLY" in change.text
            for text in texts if is_alone else ["BEGIN", *texts, "COMMIT"]:
                admin.execute(text)
            admin.execute(f"DELETE FROM {change.name} WHERE n = 5")
        gate.commit()
        dumped = dump and dump.communicate(timeout=300)[0]
        (exported,) = readers["repeatable read"].execute("SELECT pg_export_snapshot()").fetchone()
        readers["imported"] = connect()
        readers["imported"].execute(
            f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{exported}'"
        )
        found = {}
        for number, change in enumerate(changes):
            for kind, reader in readers.items():
                for query in QUERIES[:2] if kind == "serializable" else QUERIES:
                    found[change, kind, query] = answer(
                        reader, query.format(full_name(number, change))
                    )
            found[change, "stable", QUERIES[0]] = answer(caller, f"FETCH ALL c{number}")
            if dump is None:
                rows = copied(readers["imported"], copies[f"s{number}"])
            else:
                rows = "fails" if dump.returncode else dumped_rows(dumped, number)
            found[change, "pg_dump", QUERIES[0]] = rows
        return found


@contextmanager
def waiting_dump(dsn, admin, gate):
    gate.execute("BEGIN; LOCK gate")
    with subprocess.Popen(
        (postgres_18.program("pg_dump"), dsn), stdout=subprocess.PIPE, text=True
    ) as dump:
        try:
            waiting = "SELECT 1 FROM pg_locks WHERE NOT granted"
            wait_for(lambda: admin.execute(waiting).fetchall(), 120, "a waiting pg_dump")
            yield dump
        finally:
            dump.kill()


def copied(reader, text):
    try:
        with reader.transaction(), reader.cursor().copy(text) as copy:
            return lines_of(b"".join(map(bytes, copy)).decode())
    except psycopg.ProgrammingError:
        return "fails"


def dumped_rows(dumped, number):
    data = re.search(rf"^COPY s{number}\.t .*?\n(.*?)^\\\.$", dumped, re.MULTILINE | re.DOTALL)[1]
    return lines_of(data)


def lines_of(data):
    return sorted(data.replace("b" * 1000, "").splitlines())


@pytest.mark.parametrize(
    ("batch", "layout", "mode"),
    [
        pytest.param(*case, marks=() if case == ("keys", "home", "online") else pytest.mark.slow)
        for case in product(BATCHES, LAYOUTS, ("block", "online"))
    ],
)
def test_no_reader_gets_fewer_rows_than_in_postgresql(node, postgres, batch, layout, mode):
    expected = in_postgresql(postgres, batch)
    found = observe(node.dsn(), BATCHES[batch], LAYOUTS[layout], mode == "online")
    faults = []
    for (change, kind, query), rows in found.items():
        wanted = expected[change, kind, query]
        assert isinstance(wanted, list) or (batch, kind) == ("names", "pg_dump"), (change, wanted)
        is_right = rows == wanted
        if change in forms.SAME_VALUES:
            is_right = isinstance(rows, list) and (
                len(rows) == forms.ROWS if query == QUERIES[0] else bool(rows)
            )
        if not is_right:
            faults.append(f"{change.text} | {kind} | {query} | {rows} instead of {wanted}")
    assert not faults, "\n".join(faults)


@cache
def in_postgresql(dsn, batch):
    return observe(dsn, BATCHES[batch], "", is_online=True)

"""SERIALIZABLE: a writer that has sought a row in vain, and then meets it, gets 40001.

PostgreSQL does so if both blocks have read the table, or an index that it writes before it refuses.
"""

import psycopg
import pytest

from tests.lib.node_process import SqlServer

_COLUMNS = (
    "id int, tenant int NOT NULL, code int, local int, name text, word text, late int,"
    " span int4range, tags int[], body text, PRIMARY KEY (id), UNIQUE (tenant, local)"
)
_WHOLE = (
    "CREATE UNIQUE INDEX ON t (code); CREATE UNIQUE INDEX ON t (lower(word));"
    "ALTER TABLE t ADD UNIQUE (late) DEFERRABLE, ADD EXCLUDE USING gist (span WITH &&);"
    "CREATE INDEX ON t (name); CREATE INDEX ON t USING gin (tags)"
)
LAYOUTS = {
    "home": "distribution = 'home'",
    "hashed": "distribution = 'hash'",
    "tenant": "distribute_by = 'tenant'",
    "replicated": "distribution = 'replicated'",
}
_RIVAL = "INSERT INTO t VALUES (5, 2, 5, 5, 'n', 'W', 5, '[5,6)', '{5}', %s)"
_SEARCHES = (
    "id = 5",
    "id = 5 AND tenant = 2",
    "id BETWEEN 4 AND 6",
    "code = 5",
    "tenant = 2 AND local = 5",
    "name = 'n'",
    "lower(word) = 'w'",
    "late = 5",
    "span && '[5,6)'",
    "tags @> '{5}'",
    "body = ''",
)
_WRITES = (
    ("INSERT INTO t VALUES (5, 2)", "23505"),
    ("INSERT INTO t VALUES (5, 3)", "23505"),
    ("INSERT INTO t VALUES (6, 3, 5)", "23505"),
    ("INSERT INTO t (id, tenant, local) VALUES (6, 2, 5)", "23505"),
    ("INSERT INTO t (id, tenant, word) VALUES (6, 3, 'w')", "23505"),
    ("INSERT INTO t (id, tenant, late) VALUES (6, 3, 5)", "23505"),
    ("SET CONSTRAINTS ALL DEFERRED; UPDATE t SET late = 5 WHERE id = 1; COMMIT", "23505"),
    ("INSERT INTO t (id, tenant, span) VALUES (6, 3, '[1,9)')", "23P01"),
    ("INSERT INTO t SELECT g, 2 FROM generate_series(2, 60) g", "23505"),
    ("INSERT INTO t VALUES (5, 2, 6) ON CONFLICT (code) DO NOTHING", "23505"),
    ("UPDATE t SET id = 5 WHERE id = 1", "23505"),
    ("UPDATE t SET code = 5 WHERE id = 1", "23505"),
    ("COPY t (id, tenant) FROM STDIN", "23505"),
)
_MERGE = (
    "MERGE INTO t USING (VALUES (5)) s (id) ON t.id = s.id"
    " WHEN NOT MATCHED THEN INSERT VALUES (5, 2)"
)


def _outcome(connection: psycopg.Connection, text: str) -> str | None:
    """Run a statement in a savepoint."""
    connection.execute("SAVEPOINT s")
    try:
        if text.startswith("COPY"):
            with connection.cursor().copy(text) as copy:
                copy.write("4\t2\n5\t2\n")
        else:
            connection.execute(text)
    except psycopg.Error as error:
        return error.sqlstate
    return None


def _race(connections, search: str, write: str, body: str = "") -> str | None:
    """Search, let another insert the row, and then write."""
    late, rival = connections
    rival.execute("DELETE FROM t WHERE id = 5")
    late.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    assert not late.execute(f"SELECT * FROM t WHERE {search}").fetchall()
    rival.execute(_RIVAL, (body,))
    try:
        return _outcome(late, write)
    finally:
        late.execute("ROLLBACK")


def _connect(node: SqlServer, *definition: str):
    late, rival = node.connect(), node.connect()
    for text in (*definition, "INSERT INTO t VALUES (1, 2)"):
        rival.execute(text)
    late.execute("SET enable_seqscan = off")
    return late, rival


@pytest.fixture(params=LAYOUTS)
def connections(node: SqlServer, request: pytest.FixtureRequest):
    return _connect(node, f"CREATE TABLE t ({_COLUMNS}) WITH ({LAYOUTS[request.param]})", _WHOLE)


def test_every_search_counts(connections) -> None:
    writes = [write for write, _ in (_WRITES[0], _WRITES[2], _WRITES[5], _WRITES[11])]
    found = {(s, w): _race(connections, s, w) for s in _SEARCHES for w in writes}
    assert found == dict.fromkeys(found, "40001")


def test_every_write_counts(connections) -> None:
    found = {write: _race(connections, "id = 5", write) for write, _ in _WRITES}
    found[_MERGE] = _race(connections, "id = 0", _MERGE)
    found["long"] = _race(connections, "code = 5", _WRITES[0][0], str(list(range(30_000))))
    assert found == dict.fromkeys(found, "40001")


def test_a_search_for_another_row_leaves_the_violation(connections) -> None:
    assert {write: _race(connections, "id = 0", write) for write, _ in _WRITES} == dict(_WRITES)


def test_a_row_that_was_seen_leaves_the_violation(connections) -> None:
    late, rival = connections
    rival.execute(_RIVAL, ("",))
    for write, sqlstate in _WRITES:
        late.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE t")
        assert _outcome(late, write) == sqlstate, write
        late.execute("ROLLBACK")


def test_partitions_by_prepared_statements(node: SqlServer) -> None:
    late, rival = _connect(
        node,
        "CREATE TABLE t (id int PRIMARY KEY, tenant int NOT NULL) PARTITION BY RANGE (id)",
        "CREATE TABLE part PARTITION OF t DEFAULT WITH (distribute_by = 'tenant')",
    )
    for key in range(5, 25):  # So often that the plans are compiled.
        for each in (late, rival):
            each.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
            each.execute("SELECT * FROM t WHERE id = %s", (key,), prepare=True)
        rival.execute("INSERT INTO t VALUES (%s, 2)", (key,), prepare=True)
        rival.execute("COMMIT")
        with pytest.raises(psycopg.errors.SerializationFailure):
            late.execute("INSERT INTO t VALUES (%s, 2)", (key,), prepare=True)
        late.commit()

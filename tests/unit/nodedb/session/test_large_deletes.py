"""A large DELETE decodes only the columns that it uses, and keeps no index of its own writes."""

import pytest

from nodedb.storage.spill.loose_writes import LooseWrites
from nodedb.txn.encoding.table_codec import TableCodec
from tests.unit.nodedb.session.session_world import Sessions, User

ROWS = 600
BY_INDEX = "SET enable_seqscan = off; SET enable_bitmapscan = off"


@pytest.fixture
def user(monkeypatch) -> User:
    sessions = Sessions()
    monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 20)
    monkeypatch.setattr(sessions.node.transactions.locks, "bulk_keys", 5)
    made = sessions.user()
    made.run(
        "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, kind int, a int, b int, c int,"
        " price numeric, note text); CREATE INDEX ON t (kind)"
    )
    made.run(
        "INSERT INTO t SELECT i, i * 7919 % 1009, i % 7, i, -i, 2 * i, i / 4.0, 'n' || i"
        f" FROM generate_series(1, {ROWS}) i"
    )
    return made


def test_entries_and_their_locks_enter_no_dictionary(user, monkeypatch):
    counts, put_all = [], LooseWrites.put_all

    def counted(loose, keys, *rest):
        counts.append(len(keys))
        put_all(loose, keys, *rest)

    monkeypatch.setattr(LooseWrites, "put_all", counted)
    assert user.run("DELETE FROM t WHERE id % 2 = 0") == f"DELETE {ROWS // 2}"
    assert sum(counts) < ROWS // 10
    user.run(BY_INDEX)
    for column in ("code", "kind"):
        assert user.run(f"SELECT count(*) FROM t WHERE {column} >= 0") == [(ROWS // 2,)]


def test_a_piled_lock_keeps_an_insert_waiting(user):
    user.run("BEGIN; DELETE FROM t WHERE id < 500; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s")
    other = user.sessions.user()
    insert = "INSERT INTO t (id, code) VALUES (0, {} * 7919 % 1009)"
    assert other.fails(insert.format(500)).startswith("23505")
    waiting = other.start(insert.format(499))
    user.run("COMMIT")
    assert waiting.result() == "INSERT 0 1"


def test_only_keys_and_used_columns_are_decoded(user, monkeypatch):
    asked, batch_decoder = [], TableCodec.batch_decoder
    monkeypatch.setattr(
        TableCodec,
        "batch_decoder",
        lambda codec, columns: asked.append(columns) or batch_decoder(codec, columns),
    )
    assert user.run("DELETE FROM t WHERE a % 2 = 0") == f"DELETE {ROWS // 2}"
    assert asked[0] == {0, 1, 2, 3}


@pytest.mark.parametrize(
    "output", ["c", "t.*", "t::text", "(SELECT max(u.id) FROM t u WHERE u.a < t.c)", "price"]
)
def test_returning_gets_its_columns(user, output):
    expected = user.run(f"SELECT {output} FROM t WHERE b % 100 = 0 ORDER BY id")
    assert user.run(f"DELETE FROM t WHERE b % 100 = 0 RETURNING {output}") == expected


@pytest.mark.parametrize(
    "index", ["t ((c + 1))", "t (a) WHERE price > 3", "t (price)", "t (a, b) INCLUDE (note)"]
)
def test_no_entry_is_left_behind(user, index):
    user.run(f"CREATE UNIQUE INDEX ON {index}; CREATE TABLE kept AS TABLE t")
    user.run("DELETE FROM t WHERE id % 2 = 0")
    assert user.run("INSERT INTO t SELECT * FROM kept WHERE id % 2 = 0") == f"INSERT 0 {ROWS // 2}"


def test_a_cascade_finds_the_children_of_a_unique_key(user):
    user.run(
        "ALTER TABLE t ADD UNIQUE (price);"
        "CREATE TABLE child (price numeric REFERENCES t (price) ON DELETE CASCADE);"
        "INSERT INTO child SELECT price FROM t; DELETE FROM t WHERE id % 2 = 0"
    )
    assert user.run("SELECT count(*) FROM child") == [(ROWS // 2,)]

"""Scans skip the rows that their transaction has deleted, and still find all that is there."""

from __future__ import annotations

import random

import pytest

from nodedb.txn.buffer import sorted_writes
from tests.unit.nodedb.session.session_world import Sessions, User

ROWS = 120


@pytest.fixture(params=["small", "large"])
def users(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> tuple[User, User]:
    """Return two users of a table with the keys 10, 20 and so on."""
    monkeypatch.setattr(sorted_writes, "STRETCH_KEYS_MIN", 1)
    sessions = Sessions()
    if request.param == "large":
        monkeypatch.setattr("nodedb.txn.buffer.write_buffer.LARGE_KEYS", 3)
        monkeypatch.setattr("nodedb.txn.buffer.write_budget.STEP_BYTES", 0)
        monkeypatch.setattr("nodedb.runtime.memory.UNLIMITED.free_bytes", 0)
    user, other = sessions.user(), sessions.user()
    user.run(
        "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int);"
        f"INSERT INTO t SELECT 10 * i FROM generate_series(1, {ROWS}) i; ANALYZE t"
    )
    return user, other


def take(user: User, count: int) -> None:
    for _ in range(count):
        user.run("DELETE FROM t WHERE id = (SELECT min(id) FROM t)")


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_both_ends_are_those_of_a_model(users: tuple[User, User], level: str) -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance, (user, other) = random.Random(seed), users
    committed = set(range(10, 10 * ROWS + 1, 10))
    own: dict[int, bool] = {}
    user.run(f"BEGIN ISOLATION LEVEL {level}; SELECT min(id) FROM t; SAVEPOINT s")
    saved, unused = dict(own), [key for key in range(10 * ROWS + 20) if key % 10]
    chance.shuffle(unused)
    for _ in range(200):
        seen = {key for key in committed | own.keys() if own.get(key, True)}
        assert user.run("SELECT min(id), max(id) FROM t") == [(min(seen), max(seen))]
        match chance.randrange(16):
            case 0:
                key = chance.choice([key for key in own if not own[key]] or [unused.pop()])
                user.run(f"INSERT INTO t VALUES ({key})")
                own[key] = True
            case 1:
                own[key := unused.pop()] = True
                user.run(f"INSERT INTO t VALUES ({key})")
            case 2 | 3:
                other.run(f"INSERT INTO t VALUES ({(key := unused.pop())})")
                committed |= {key} if level == "READ COMMITTED" else set()
            case 4:
                other.run("INSERT INTO u VALUES (1)")
            case 5 | 6:
                user.run("SAVEPOINT s")
                saved = dict(own)
            case 7:
                user.run("ROLLBACK TO s")
                own = dict(saved)
            case _ if len(seen) > 1:
                key = chance.choice((min, max))(seen)
                user.run(f"DELETE FROM t WHERE id = {key}")
                own[key] = False


def test_a_cursor_sees_what_was_deleted_after_it(users: tuple[User, User]) -> None:
    user, _ = users
    user.run("BEGIN")
    take(user, 3)
    user.run("DECLARE c CURSOR FOR SELECT min(id) FROM t")
    take(user, 10)
    assert user.run("FETCH c") == [(40,)]
    assert user.run("SELECT min(id) FROM t") == [(140,)]


def test_a_cursor_sees_a_row_that_came_and_went(users: tuple[User, User]) -> None:
    user, _ = users
    user.run("BEGIN")
    take(user, 5)
    user.run("INSERT INTO t VALUES (15); DECLARE c CURSOR FOR SELECT min(id) FROM t")
    user.run("DELETE FROM t WHERE id = 15")
    assert user.run("SELECT min(id) FROM t") == [(60,)]
    assert user.run("FETCH c") == [(15,)]


def test_what_was_skipped_counts_as_read(users: tuple[User, User]) -> None:
    user, other = users
    user.run("BEGIN ISOLATION LEVEL SERIALIZABLE")
    take(user, 10)
    other.run("INSERT INTO t VALUES (15)")
    assert user.fails("COMMIT").startswith("40001")

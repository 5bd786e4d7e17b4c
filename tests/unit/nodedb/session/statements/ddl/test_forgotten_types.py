"""A process forgets a dropped type, but only after all that still has it."""

from __future__ import annotations

import functools
import gc
import sys
from itertools import count

import pytest

from sql.catalog.derived import SNAPSHOTS_MAX
from sql.catalog.lookup.row_types import fields_of
from sql.types import io
from sql.types.catalog import known_type, type_by_oid
from tests.unit.nodedb.session.session_world import Sessions, User

MAKE = """
CREATE TYPE e AS ENUM ('a', 'b'); CREATE DOMAIN d AS int CHECK (VALUE > 0);
CREATE TYPE c AS (x e, name text COLLATE "en-x-icu"); CREATE TYPE r AS RANGE (subtype = d);
CREATE TABLE t (k e PRIMARY KEY, a e[], c c, r r); CREATE VIEW v AS TABLE t;
INSERT INTO t VALUES ('b', '{a}', '(a,x)', '[1,2)')
"""
USE = "SELECT v, c::text FROM v GROUP BY v, a, c, r; SELECT k FROM t WHERE ctid = '(0,0)'"
DROP = "DROP TABLE t CASCADE; DROP TYPE c, r, e, d"
NAMES = ("e", "d", "c", "r", "r_multirange", "t", "v")
FIRST_IDS = count(5_000_000, 10_000)


@pytest.fixture(autouse=True)
def _no_closures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(io, "CLOSURES_MAX", 0, raising=False)


def new_user() -> User:
    """Return a user whose OIDs are not those of other tests' catalogs, which may still live."""
    user = Sessions().user()
    user.sessions.manager.allocate_id.use_range(next(FIRST_IDS), 10_000)
    return user


def make_and_use(user: User) -> list[int]:
    user.run(f"{MAKE}; {USE}")
    return list(
        user.run("SELECT " + ", ".join(f"'{n}{a}'::regtype" for n in NAMES for a in ("", "[]")))[0]
    )


def collect(user: User) -> None:
    """Empty the caches that have a bound, and collect."""
    for number in range(SNAPSHOTS_MAX + 1):
        user.run(f"CREATE SCHEMA s{number}; SELECT FROM pg_namespace; DROP SCHEMA s{number}")
    user.sessions.manager.plans.forget_plans()
    user.sessions.node.transactions.group.row_cache.clear()
    user.sessions.manager.statements.ledger.drop_unwritten(
        {user.context.catalog().snapshot.database_id}
    )
    modules = [m for name, m in sys.modules.items() if name.startswith(("sql.", "nodedb."))]
    for each in [value for module in modules for value in vars(module).values()]:
        if type(each) is functools._lru_cache_wrapper and each.cache_info().maxsize:
            each.cache_clear()
    gc.collect()
    gc.collect()  # The first has freed the keys of weak caches.


@pytest.mark.thorough
def test_types_are_forgotten_however_they_end() -> None:
    user = new_user()
    ended = {"dropped": make_and_use(user)}
    user.run(DROP)
    user.run("BEGIN; SAVEPOINT s")
    ended["undone"] = make_and_use(user)
    user.run("ROLLBACK TO s")
    ended["rolled back"] = make_and_use(user)
    user.run("ROLLBACK")

    other = user.sessions.user()
    other.run("CREATE TEMP TABLE x (); SET search_path = pg_temp")
    ended["temporary"] = make_and_use(other)
    other.close()

    user.run("CREATE DATABASE o")
    other = user.sessions.user(database="o")
    ended["in a dropped database"] = make_and_use(other)
    other.close()
    del other
    user.run("DROP DATABASE o")

    collect(user)
    left = {how: list(filter(None, map(type_by_oid, oids))) for how, oids in ended.items()}
    assert left == {how: [] for how in ended}


def test_a_dropped_type_stays_for_an_older_snapshot_and_a_cursor() -> None:
    user = new_user()
    oids = make_and_use(user)
    reader = user.sessions.user()
    reader.run("DECLARE held CURSOR WITH HOLD FOR SELECT k, a, c, r, t FROM t")
    older = user.context.catalog()
    user.run(DROP)
    collect(user)

    assert [known_type(oid).name for oid in oids[::2]] == list(NAMES)
    assert fields_of(older, known_type(oids[4]))[0][1].labels[0] == "a"
    assert len(reader.run("FETCH held")) == 1


def test_an_uncommitted_row_type_stays_for_the_column_that_has_it() -> None:
    user = new_user()
    user.run("BEGIN; CREATE TABLE part (a int); CREATE VIEW whole AS SELECT NULL::part[] p")
    collect(user)
    assert user.run("SELECT pg_typeof(p)::text FROM whole") == [("part[]",)]

"""A compiled write does what operators do, and leaves nothing behind when it gives up."""

from __future__ import annotations

from typing import Any
from zlib import crc32

import pytest

from nodedb.runtime.waiter import Waiter
from nodedb.txn.sequences.running_sequence import PREALLOCATED, PREALLOCATED_MAX
from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

SCHEMA = """
CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, n int CHECK (n < 90));
CREATE TABLE child (
    id serial PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE, n int DEFAULT 7,
    twice int GENERATED ALWAYS AS (2 * n) STORED);
CREATE INDEX ON child (parent);
CREATE TABLE grandchild (child int REFERENCES child ON DELETE CASCADE, note text);
CREATE TABLE by_code (
    id bigint GENERATED ALWAYS AS IDENTITY, code text REFERENCES parent (code) ON UPDATE CASCADE);
CREATE TABLE late (
    id int PRIMARY KEY, parent bigint REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE, n int UNIQUE);
CREATE TABLE nulled (id int PRIMARY KEY, tree int REFERENCES tree ON DELETE SET NULL);
CREATE TABLE stamped (id serial PRIMARY KEY, parent int REFERENCES parent, n int UNIQUE);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.n = 3 THEN RETURN NULL; END IF;
    NEW.parent := NEW.n;
    RETURN NEW;
END $$;
CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON stamped FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE TABLE watched (id int PRIMARY KEY, parent int REFERENCES parent, n int);
CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO child (parent, n) VALUES (coalesce(NEW.n, 5), (SELECT count(*) FROM watched));
    UPDATE parent SET n = n + 1 WHERE id = 1;
    IF NEW.n = 3 THEN INSERT INTO late VALUES (NEW.id + 500, 999); END IF;
    IF NEW.n = 20 THEN
        BEGIN
            INSERT INTO by_code (code) VALUES ('c1');
            PERFORM 1 / (NEW.n - 20);
        EXCEPTION WHEN division_by_zero THEN NULL;
        END;
    END IF;
    RETURN NULL;
END $$;
INSERT INTO watched VALUES (2), (3), (4);
CREATE TRIGGER watch AFTER INSERT OR UPDATE OR DELETE ON watched
    FOR EACH ROW EXECUTE FUNCTION watch();
CREATE VIEW small AS SELECT * FROM parent WHERE n < 50 WITH CHECK OPTION;
INSERT INTO parent SELECT n, 'c' || n, n FROM generate_series(1, 30) n;
INSERT INTO child (parent) SELECT n % 4 + 1 FROM generate_series(1, 12) n;
INSERT INTO grandchild VALUES (1, 'a'), (1, 'b'), (2, 'c');
INSERT INTO by_code (code) VALUES ('c3');
INSERT INTO late VALUES (1, 20);
INSERT INTO tree VALUES (1, NULL, 1), (2, 1, 2), (3, 2, 3), (4, 2, 4), (20, NULL, 20);
INSERT INTO nulled VALUES (1, 20);
INSERT INTO stamped (n) VALUES (1), (2);
"""
TABLES = ("parent", "child", "grandchild", "by_code", "late", "tree", "nulled", "stamped")
TABLES += ("watched",)
STATEMENTS = (
    "INSERT INTO child (parent) VALUES ($1) RETURNING id, twice",
    "INSERT INTO child VALUES (DEFAULT, $1, 1), (DEFAULT, 2, 10 / (3 - $1)) RETURNING *",
    "INSERT INTO child (parent) SELECT n FROM generate_series($1::int, $1 + 11) n",
    "INSERT INTO child (parent, n) VALUES ($1, random() * 1000) RETURNING n",
    "INSERT INTO child (parent) VALUES ((SELECT n FROM parent WHERE code = 'c' || $1::int))",
    "INSERT INTO by_code (code) VALUES ('c' || $1::int) RETURNING id",
    "INSERT INTO late VALUES ($1::int + 100, $1)",
    "INSERT INTO tree VALUES ($1::int + 50, $1 + 51), ($1 + 51, $1) ON CONFLICT DO NOTHING",
    "INSERT INTO tree VALUES ($1::int + 50, NULL, $1) ON CONFLICT (n) DO NOTHING RETURNING id",
    "INSERT INTO stamped (n) VALUES ($1), ($1 + 5) RETURNING *",
    "INSERT INTO stamped (n) VALUES ($1) ON CONFLICT (n) DO UPDATE SET n = $1 + 1 RETURNING *",
    "INSERT INTO small VALUES ($1::int + 100, NULL, $1), ($1 + 200, NULL, 1)",
    "INSERT INTO parent VALUES ($1, 'new', 1), (3, 'c3', 2)"
    " ON CONFLICT (id) DO UPDATE SET n = parent.n + excluded.n RETURNING n, xmax = 0",
    "INSERT INTO parent VALUES (500, 'c' || $1::int, 1)"
    " ON CONFLICT (code) DO UPDATE SET code = excluded.code, n = 0 WHERE parent.n > 2",
    "UPDATE parent SET n = n + 30 * $1::int WHERE code = 'c' || $1 RETURNING *",
    "UPDATE parent SET n = n + 1 WHERE id BETWEEN $1 AND $1 + 11",
    "UPDATE parent SET id = id, code = 'c2', n = 1 WHERE id = $1",
    "UPDATE parent SET code = code || '!' WHERE id = $1",
    "UPDATE child SET parent = $1, n = 1 WHERE id = ANY (ARRAY[1, 2, 3]) RETURNING twice",
    "UPDATE child SET n = nextval('child_id_seq'), parent = $1 WHERE parent = 2",
    "UPDATE child c SET n = v.n FROM (VALUES (1, $1::int), (1, 5), (2, 6)) v (id, n)"
    " WHERE c.id = v.id RETURNING c.n, v.n",
    "UPDATE stamped SET n = $1 WHERE n = 2 RETURNING parent",
    "UPDATE late SET parent = $1 WHERE id = 1",
    "DELETE FROM parent WHERE id = $1 RETURNING code",
    "DELETE FROM parent WHERE id BETWEEN $1::int + 2 AND $1 + 12",
    "DELETE FROM tree WHERE n = $1",
    "DELETE FROM child USING parent p WHERE p.id = parent AND p.id = $1 RETURNING code",
    "INSERT INTO watched VALUES ($1::int + 100, 1, $1), ($1 + 200, $1, 1)",
    "UPDATE watched SET n = $1 WHERE id = 2",
    "UPDATE watched SET n = $1, parent = $1 WHERE id < 4 RETURNING id",
    "INSERT INTO watched VALUES (3, 1, $1), (9, 2, 2) ON CONFLICT (id) DO UPDATE SET n = $1",
    "INSERT INTO watched VALUES ($1::int + 100, 1, $1)",
    "DELETE FROM watched WHERE id = $1",
    # Updates that are buffered together: a row may come twice, and a key may become free.
    "INSERT INTO parent SELECT unnest(ARRAY[1, 3, 5, 6, 7, 8, 9, 10, 11, 99, $1::int]), NULL, 1"
    " ON CONFLICT (id) DO UPDATE SET n = parent.n + 1 RETURNING id, n",
    "INSERT INTO tree VALUES (1, 1, 1), (4, 1, 44), (50, 1, $1), (2, 1, 2)"
    " ON CONFLICT (id) DO UPDATE SET up = excluded.up, n = excluded.n RETURNING *",
)
_SEQUENCE_OID = "SELECT 'child_id_seq'::regclass::oid"
VALUES = ("4", "2", "3", None, "20", "77")
BLOCKS = ("", "BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE")


def _user(sessions: Sessions, mode: str = "always") -> User:
    user = sessions.user()
    user.run(f"SET nodedb.compiled_plans = {mode}")
    return user


def _shop(mode: str = "always") -> User:
    user = _user(Sessions(), mode)
    user.run(SCHEMA)
    user.run("SELECT nextval(oid) FROM pg_class WHERE relkind = 'S'")  # This reserves values.
    return user


def _in_portal(user: User, value: str | None) -> Any:
    try:
        answer = user.execute(value, name="q")
        user.sync()
    except SqlError as error:
        return error.sqlstate, error.message, error.detail
    return answer


def _on_fast_path(user: User, value: str | None) -> Any:
    """Return the rows or the tag; None if the statement falls back."""
    fast = user.session.fast_path("q")
    outcome = fast and fast.run([None if value is None else value.encode()], ())
    if fast is None or outcome is None:
        return None
    if isinstance(outcome, Waiter):
        user.sessions.node.timers.run()
        assert fast.finish() is True
    return fast.tag if fast.columns is None else list(fast.rows)


def _effects(user: User) -> Any:
    """Return what an open block has counted and locked."""
    transaction = user.context.block.transaction
    if transaction is None:
        return None
    locks = user.sessions.node.transactions.locks
    held = {key for key in transaction.held if isinstance(key, bytes | int)}
    modes = {key: [locks.holds(transaction, key, 1 << n) for n in range(12)] for key in held}
    # The row ids of the two sides differ, and so do the keys of their locks.
    return dict(transaction.counts), sorted(modes.values()), len(user.context.block.deferred)


def _history(user: User, statement: str, block: str, *, tries_fast_path: bool) -> tuple[Any, int]:
    """Run a statement with all values. Returns what can be seen, and how often it was fast."""
    seen: list[Any] = []
    fast_count = 0
    user.run("SELECT setseed(0.5)")
    user.prepare(statement, "q")
    for value in VALUES:
        if block:
            user.run(f"{block}; UPDATE parent SET n = n WHERE id = 2")
        answer = _on_fast_path(user, value) if tries_fast_path else None
        fast_count += answer is not None
        seen += (_in_portal(user, value) if answer is None else answer), _effects(user)
        try:
            seen.append(user.run("COMMIT"))
        except SqlError as error:
            seen.append(error.message)
        seen += [user.run(f"TABLE {table}") for table in TABLES]
    seen.append(user.run("SELECT random(), lastval(), array_agg(last_value) FROM pg_sequences"))
    return seen, fast_count


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize(
    ("statement", "block"),
    [
        *((each, BLOCKS[crc32(each.encode()) % len(BLOCKS)]) for each in STATEMENTS),
        # A row whose key changes has the strong lock alone, which only an open block shows.
        *(("UPDATE stamped SET n = $1 WHERE n = 2", block) for block in BLOCKS[1:]),
    ],
)
def test_all_that_can_be_seen_is_as_with_operators(statement: str, block: str) -> None:
    expected, _ = _history(_shop("never"), statement, block, tries_fast_path=False)
    user = _shop()
    assert _history(user, statement, block, tries_fast_path=True)[0] == expected
    assert user.context.prepared["q"].plan.has_run_compiled


def test_a_write_that_has_to_wait_draws_once_and_keeps_no_lock() -> None:
    user = _shop()
    other = _user(user.sessions)
    user.prepare("INSERT INTO child (parent) VALUES ($1) RETURNING id", "q")
    assert _in_portal(user, "1") == [(14,)]
    other.run("BEGIN; SELECT FROM parent WHERE id = 2 FOR UPDATE")
    user.run("BEGIN")
    assert _on_fast_path(user, "2") is None
    assert user.run("SELECT currval('child_id_seq')") == [(14,)]
    assert other.run("INSERT INTO child (parent) VALUES (2) RETURNING id") == [(15,)]
    waiting = user.start("INSERT INTO child (parent) VALUES (2) RETURNING id")
    other.run("COMMIT")
    assert waiting.result() == [(16,)]


def test_a_parent_stays_locked_and_may_still_be_updated() -> None:
    user = _shop()
    other = _user(user.sessions)
    user.prepare("INSERT INTO child (parent) VALUES ($1)", "q")
    _in_portal(user, "1")
    user.run("BEGIN")
    assert _on_fast_path(user, "9") == "INSERT 0 1"
    other.prepare("UPDATE parent SET n = n + 1 WHERE id = $1", "q")
    _in_portal(other, "1")
    assert _on_fast_path(other, "9") == "UPDATE 1"
    assert other.fails("SELECT FROM parent WHERE id = 9 FOR UPDATE NOWAIT").startswith("55P03")


@pytest.mark.parametrize(
    ("statement", "meddling", "sqlstate"),
    [
        ("INSERT INTO child (parent) VALUES ($1)", "INSERT INTO parent VALUES (40)", "23503"),
        ("INSERT INTO child (parent) VALUES ($1 - 31)", "DELETE FROM parent WHERE id = 9", "40001"),
        ("DELETE FROM parent WHERE id = $1 - 31", "INSERT INTO child (parent) VALUES (9)", "40001"),
        ("UPDATE parent SET n = 0 WHERE n = $1 - 31", "UPDATE parent SET code = NULL", "40001"),
        (
            "INSERT INTO parent VALUES ($1) ON CONFLICT DO NOTHING",
            "INSERT INTO parent VALUES (40)",
            "40001",
        ),
    ],
)
def test_what_is_newer_than_the_snapshot_is_left_to_operators(
    statement: str, meddling: str, sqlstate: str
) -> None:
    user = _shop()
    user.prepare(statement, "q")
    _in_portal(user, "41" if "$1 - 31" in statement else "10")
    assert user.context.prepared["q"].plan.has_run_compiled
    user.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM tree")
    _user(user.sessions).run(meddling)
    assert _on_fast_path(user, "40") is None
    assert _in_portal(user, "40")[0] == sqlstate


def test_values_are_reserved_ahead_of_the_fast_path() -> None:
    user = _shop()
    user.prepare("INSERT INTO child (parent) VALUES ($1) RETURNING id", "q")
    assert _in_portal(user, "1") == [(14,)]
    for expected in range(15, 3 * PREALLOCATED):
        assert _on_fast_path(user, "1") == [(expected,)]


def test_each_statement_finds_a_whole_reservation() -> None:
    user = _shop()
    user.prepare("INSERT INTO child (n) SELECT generate_series(1, $1::int) RETURNING id", "q")
    for _ in range(3):
        _in_portal(user, "20")
    for first in range(74, 400, 20):
        assert _on_fast_path(user, "20") == [(value,) for value in range(first, first + 20)]


def test_a_crash_would_skip_no_more_values_than_without_compiled_plans() -> None:
    user = _shop()
    user.prepare("INSERT INTO child (n) SELECT generate_series(1, $1::int) RETURNING id", "q")
    sequence = user.context.catalog().relation_by_id(user.run(_SEQUENCE_OID)[0][0])
    drawn = []
    for count in ["50"] * 8 + ["1", "3", "12"] * 8:
        drawn += _on_fast_path(user, count) or _in_portal(user, count)
        _, stored, _ = user.context.node.sequences.stored(sequence)
        reservation = user.context.node.sequences._running[sequence.storage_id].ahead
        assert 0 <= stored - drawn[-1][0] <= reservation <= PREALLOCATED_MAX
    assert drawn == [(value,) for value in range(14, 542)]


@pytest.mark.parametrize(
    "counting",
    [
        "CREATE TRIGGER c BEFORE INSERT ON t FOR EACH ROW WHEN ({}) EXECUTE FUNCTION tell()",
        "CREATE TRIGGER c AFTER INSERT ON t FOR EACH ROW WHEN ({}) EXECUTE FUNCTION tell()",
        "ALTER TABLE t ADD CHECK ({})",
        "CREATE DOMAIN d AS int CHECK ({}); ALTER TABLE t ALTER n TYPE d",
    ],
)
def test_a_condition_has_its_effect_once(counting: str) -> None:
    user = _user(Sessions())
    user.run(
        """CREATE TABLE t (n int);
        CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS
            $$ BEGIN RAISE NOTICE 'so the attempt gives up'; RETURN NEW; END $$;
        CREATE TRIGGER z AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION tell()"""
    )
    user.run(counting.format("set_config('a.b', current_setting('a.b') || 'x', false) <> ''"))
    user.run("SET a.b = ''")
    user.run("INSERT INTO t VALUES (1), (2)")
    assert user.run("SHOW a.b") == [("xx",)]


def test_a_program_counts_and_sees_its_compiled_writes() -> None:
    user = _shop()
    user.run(
        """CREATE FUNCTION add(turns int) RETURNS int[] LANGUAGE plpgsql AS $$
        DECLARE seen int[]; made int; count int;
        BEGIN
            FOR turn IN 1..turns LOOP
                BEGIN
                    INSERT INTO child (parent) VALUES (9) RETURNING id INTO made;
                    UPDATE child SET n = 6 / (turn - 3) WHERE parent = 9;
                    GET DIAGNOSTICS count = ROW_COUNT;
                    seen := seen || made || count;
                EXCEPTION WHEN division_by_zero THEN NULL;
                END;
            END LOOP;
            RETURN seen;
        END $$"""
    )
    assert user.run("SELECT add(4)::text") == [("{14,1,15,2,17,3}",)]


def test_a_read_only_block_is_refused() -> None:
    user = _shop()
    user.prepare("DELETE FROM tree WHERE n = $1", "q")
    _in_portal(user, "4")
    user.run("BEGIN READ ONLY")
    assert _on_fast_path(user, "3") is None
    assert _in_portal(user, "3")[0] == "25006"

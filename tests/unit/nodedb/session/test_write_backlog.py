"""Writes whose events, keys and rows go to disk do just what they do in ample memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from nodedb.storage.files.temporary_files import TemporaryFiles
from nodedb.storage.spill.space import SpillSpace
from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from pathlib import Path

ROWS = 1100
WHOLE_DISK = 1 << 60
SERIES = f"generate_series(1, {ROWS}) g"
SETUP = """
SET enable_hashjoin = off; SET enable_mergejoin = off;
CREATE FUNCTION say() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE NOTICE '% % %', TG_NAME, OLD, NEW; RETURN NULL; END $$;
CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE NOTICE '%', (SELECT string_agg(id::text, ',') FROM r);
RETURN NULL; END $$;
"""
PARENT = "CREATE TABLE p (id int PRIMARY KEY, v int)"
PARTED = f"""{PARENT} PARTITION BY RANGE (id);
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (MINVALUE) TO (600);
CREATE TABLE p2 PARTITION OF p DEFAULT"""
FILL = f"INSERT INTO p SELECT g, g FROM {SERIES}"
CHILDREN = f"INSERT INTO c SELECT g, g * 7 % {ROWS} + 1 FROM {SERIES}"
INDEX = "CREATE INDEX ON c (p)"
COPY = "COPY p FROM STDIN"
LINES = "".join(f"{n}\t{n}\n" for n in range(ROWS))
LATE = """CREATE CONSTRAINT TRIGGER late AFTER INSERT ON p INITIALLY DEFERRED
FOR EACH ROW EXECUTE FUNCTION say()"""
TWICE = f"(SELECT g % {ROWS} + 1 k, g FROM generate_series(1, {ROWS + 5}) g) s"


def child(options: str = "") -> str:
    return f"CREATE TABLE c (id int, p int REFERENCES p {options})"


def saying(table: str, events: str) -> str:
    return f"CREATE TRIGGER say AFTER {events} ON {table} FOR EACH ROW EXECUTE FUNCTION say()"


def telling(table: str, event: str) -> str:
    """Return a trigger whose notice depends on the order of its transition table."""
    return (
        f"CREATE TRIGGER tell AFTER {event} ON {table} REFERENCING OLD TABLE r"
        " EXECUTE FUNCTION tell()"
    )


CASCADING = [PARENT, FILL, child("ON DELETE CASCADE"), CHILDREN, telling("c", "DELETE")]
CASES: dict[str, tuple[list[str], list[str], list[str]]] = {
    # What sets it up, what has to spill, and the errors of that.
    "row events": ([PARENT, FILL, saying("p", "UPDATE")], ["UPDATE p SET v = -v"], []),
    "transition table": ([PARTED, FILL, telling("p", "UPDATE")], ["UPDATE p SET id = -id"], []),
    "returning": ([PARENT], [f"{FILL} RETURNING *"], []),
    "with": ([PARENT, saying("p", "INSERT")], [f"WITH w AS ({FILL}) SELECT 1"], []),
    "failing with": (
        [PARENT, saying("p", "INSERT")],
        [f"WITH w AS (INSERT INTO p VALUES (1)) {FILL}"],
        ["23505"],
    ),
    "copy": ([PARTED, saying("p", "INSERT")], [COPY], []),
    "failing copy": (
        [PARENT, f"INSERT INTO p VALUES ({ROWS - 1})", saying("p", "INSERT")],
        ["BEGIN; SAVEPOINT s", COPY],
        ["23505"],
    ),
    "on conflict": (
        [PARENT, f"{FILL} WHERE g % 2 = 0", saying("p", "INSERT OR UPDATE")],
        [f"{FILL} ON CONFLICT (id) DO UPDATE SET v = 0"],
        [],
    ),
    "merge": (
        [PARENT, FILL, saying("p", "UPDATE")],
        ["MERGE INTO p USING (SELECT 1) s ON true WHEN MATCHED THEN UPDATE SET v = 0"],
        [],
    ),
    "merge twice": (
        [PARENT, FILL],
        [f"MERGE INTO p USING {TWICE} ON id = k WHEN MATCHED THEN DELETE"],
        ["21000"],
    ),
    "joined twice": ([PARENT, FILL], [f"UPDATE p SET v = -v FROM {TWICE} WHERE id = k"], []),
    "missing parents": (
        [PARENT, FILL, child()],
        [f"INSERT INTO c SELECT g, g / 2 + 1 FROM generate_series(1, {2 * ROWS + 50}) g"],
        ["23503"],
    ),
    "referenced": ([PARENT, FILL, child(), CHILDREN], ["DELETE FROM p"], ["23503"]),
    "referenced in an index": (
        [PARENT, FILL, child(), INDEX, CHILDREN],
        ["DELETE FROM p WHERE id > 1"],
        ["23503"],
    ),
    "referenced while moving": (
        [PARTED, FILL, child(), CHILDREN],
        ["UPDATE p SET id = -id WHERE id > 600"],
        ["23503"],
    ),
    "cascade": (CASCADING, ["DELETE FROM p"], []),
    "cascade by an index": ([*CASCADING, INDEX], ["DELETE FROM p"], []),
    "cascade of each row": (
        [*CASCADING, INDEX, saying("p", "DELETE"), saying("c", "DELETE")],
        ["DELETE FROM p WHERE id < 200"],
        [],
    ),
    "few parents": (
        [
            PARENT,
            f"{FILL} WHERE g < 13",
            child("ON DELETE SET NULL"),
            INDEX,
            f"INSERT INTO c SELECT g, g % 12 + 1 FROM {SERIES}",
            telling("c", "UPDATE"),
        ],
        ["DELETE FROM p"],
        [],
    ),
    "cascade to partitions": (
        [
            PARENT,
            FILL,
            child("ON DELETE CASCADE") + " PARTITION BY RANGE (p)",
            "CREATE TABLE c1 PARTITION OF c FOR VALUES FROM (1050) TO (MAXVALUE)",
            "CREATE TABLE c2 PARTITION OF c DEFAULT",
            CHILDREN,
            telling("c", "DELETE"),
        ],
        ["DELETE FROM p"],
        [],
    ),
    "shifted keys": (
        [PARTED, FILL, child("ON UPDATE CASCADE UNIQUE"), CHILDREN, telling("c", "UPDATE")],
        ["UPDATE p SET id = id - 1", "TABLE c"],
        [],
    ),
    "deferred keys": (
        [PARENT, child("INITIALLY DEFERRED")],
        [f"BEGIN; {CHILDREN}; DELETE FROM c WHERE p < 900; COMMIT"],
        ["23503"],
    ),
    "dropped key": (
        [PARENT, child("INITIALLY DEFERRED")],
        [f"BEGIN; {CHILDREN}; DROP TABLE p CASCADE; COMMIT"],
        [],
    ),
    "savepoints": (
        [PARENT, LATE],
        [
            f"BEGIN; {FILL} WHERE g < 150; SAVEPOINT s; {FILL} WHERE g > 900",
            f"SET CONSTRAINTS late IMMEDIATE; ROLLBACK TO s; {FILL} WHERE g > 1000",
            "ALTER TRIGGER late ON p RENAME TO later; COMMIT",
        ],
        [],
    ),
    "exception blocks": (
        [PARENT, LATE],
        [
            """DO $$ BEGIN FOR n IN 1..200 LOOP BEGIN
            INSERT INTO p VALUES (n), (-n); PERFORM 1 / (n % 3);
            EXCEPTION WHEN division_by_zero THEN NULL; END; END LOOP; END $$"""
        ],
        [],
    ),
    "failed block": ([PARENT, LATE], [f"BEGIN; {FILL}; TRUNCATE p"], ["55006"]),
    "exclusion": (
        ["CREATE TABLE p (id int, v int, EXCLUDE (v WITH =) DEFERRABLE)"],
        [f"{FILL} WHERE g < 200", f"SET CONSTRAINTS ALL DEFERRED; {FILL} WHERE g > 150"],
        ["23P01"],
    ),
}


def prepared(files: TemporaryFiles, limit: str, *setup: str) -> User:
    sessions = Sessions()
    sessions.node.transactions.spill = SpillSpace(files, 1 << 40)  # Its buffers stay in memory.
    user = sessions.user()
    for text in (SETUP, *setup, f"SET query_memory_limit = '{limit}'"):
        user.run(text)
    return user


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize("name", CASES)
def test_the_outcome_is_the_same(name: str, tmp_path: Path) -> None:
    setup, statements, expected = CASES[name]
    outcomes = []
    for limit, reserve_bytes in (("256MB", 0), ("256kB", 0), ("512kB", WHOLE_DISK)):
        files = TemporaryFiles(tmp_path, reserve_bytes, 1)
        user = prepared(files, limit, *setup)
        answers, errors = [], []
        for text in statements:
            try:
                answers.append(user.copy_in(text, LINES) if text == COPY else user.run(text))
            except SqlError as error:
                errors.append((error.sqlstate, error.message, error.detail))
        assert [each[0] for each in errors] == expected, errors
        assert (files.written_bytes > 0) == (limit == "256kB")
        assert files.used_bytes == 0
        outcomes.append((answers, errors, user.notices))
    assert outcomes[0] == outcomes[1] == outcomes[2]


@pytest.mark.parametrize(
    ("reserve_bytes", "limit", "sqlstate"), [(0, 1, "53400"), (WHOLE_DISK, -1, "53100")]
)
def test_a_block_goes_on_after_the_disk_has_refused(
    reserve_bytes: int, limit: int, sqlstate: str, tmp_path: Path
) -> None:
    files = TemporaryFiles(tmp_path, reserve_bytes, 1)
    wide = "CREATE TABLE p (id int PRIMARY KEY, v text DEFAULT lpad(random()::text, 200))"
    user = prepared(files, "64kB", wide, LATE, f"SET temp_file_limit = {limit}")
    user.run("BEGIN; INSERT INTO p VALUES (0, 0); SAVEPOINT s")
    singly = "DO $$ BEGIN FOR n IN 1..500 LOOP INSERT INTO p VALUES (n); END LOOP; END $$"
    for text in (f"INSERT INTO p SELECT g FROM {SERIES}", singly):
        assert user.fails(text).startswith(sqlstate)
        user.run("ROLLBACK TO s")
    user.run("COMMIT")
    assert user.notices == ["NOTICE late <NULL> (0,0)"]
    assert files.used_bytes == 0


@pytest.mark.parametrize("is_restart", [False, True])
def test_deferred_events_end_with_their_attempt(is_restart: bool, tmp_path: Path) -> None:
    files = TemporaryFiles(tmp_path, 0, 1)
    user = prepared(files, "64kB", PARENT, LATE)
    user.prepare(FILL)
    user.execute()
    assert files.used_bytes > 0
    (user.context.block.restart if is_restart else user.close)()
    assert files.used_bytes == 0
    assert not user.context.block.deferred


def test_a_session_without_temporary_files_uses_its_memory(tmp_path: Path) -> None:
    files = TemporaryFiles(tmp_path, 0, 1)
    user = prepared(files, "256kB", *CASCADING, INDEX, "SET temp_file_limit = 0")
    assert len(user.run("DELETE FROM p RETURNING *")) == ROWS
    assert user.run("TABLE c") == []


def with_long_keys(files: TemporaryFiles, options: str, *more: str) -> User:
    """Return a session whose parents and children have keys of several times its memory."""
    return prepared(
        files,
        "256kB",
        "CREATE TABLE p (id text PRIMARY KEY)",
        f"CREATE TABLE c (p text REFERENCES p {options})",
        f"INSERT INTO p SELECT lpad(g::text, 1500) FROM {SERIES}; INSERT INTO c TABLE p",
        *more,
    )


@pytest.mark.quick_sample(1)
@pytest.mark.parametrize(
    ("reserve_bytes", "options", "setup", "text"),
    [
        (WHOLE_DISK, "ON DELETE CASCADE", INDEX, "DELETE FROM p"),
        (0, "ON DELETE SET NULL", "SET temp_file_limit = 0", "DELETE FROM p"),
        (WHOLE_DISK, "INITIALLY DEFERRED", INDEX, "DELETE FROM p; DELETE FROM c"),
        (WHOLE_DISK, "", "DELETE FROM c", "DELETE FROM p USING (VALUES (1), (2)) twice"),
    ],
)
def test_keys_that_the_disk_refuses_may_exceed_the_querys_memory(
    reserve_bytes: int, options: str, setup: str, text: str, tmp_path: Path
) -> None:
    files = TemporaryFiles(tmp_path, reserve_bytes, 1)
    user = with_long_keys(files, options, setup)
    user.run(text)
    assert user.run("TABLE p UNION ALL SELECT p FROM c WHERE p IS NOT NULL") == []
    assert files.written_bytes == 0


@pytest.mark.parametrize("ending", ["MOVE ALL IN kept", "CLOSE kept", "ROLLBACK"])
def test_a_cursor_reads_on_after_its_trigger(ending: str, tmp_path: Path) -> None:
    opening = """CREATE OR REPLACE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$
    DECLARE c refcursor := 'kept';
    BEGIN OPEN c NO SCROLL FOR SELECT id FROM r; MOVE c; RETURN NULL; END $$"""
    files, fill = TemporaryFiles(tmp_path, 0, 1), "INSERT INTO p SELECT generate_series(1, 4000)"
    user = prepared(files, "256kB", PARENT, fill, opening, telling("p", "DELETE"))
    user.run("BEGIN; DELETE FROM p")
    assert user.run("MOVE 2500 IN kept; FETCH kept") == [(2502,)]
    assert files.used_bytes > 0
    user.run(ending)
    assert files.used_bytes == 0

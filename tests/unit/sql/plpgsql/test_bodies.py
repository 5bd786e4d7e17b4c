"""Bodies of any size and shape, and what is compiled again when things change."""

from __future__ import annotations

import random
import re
from contextlib import suppress

import pytest

from sql.errors import SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

EVERY_STATEMENT = """
#variable_conflict use_column
<<top>> DECLARE
  n CONSTANT int NOT NULL := 1; m n%TYPE; r record; w t%ROWTYPE; a int[]; b ALIAS FOR a;
  c SCROLL CURSOR (k int) FOR SELECT k; d refcursor; x text COLLATE "C";
BEGIN
  top.a[n] := 2; w.id = 3;
  IF m IS NULL THEN NULL; ELSIF true THEN RETURN; ELSE EXIT top; END IF;
  CASE n WHEN 1, 2 THEN PERFORM 1; ELSE END CASE;
  FOR i IN REVERSE 2..1 BY 1 LOOP CONTINUE WHEN i = 2; END LOOP;
  FOR m, x IN EXECUTE 'SELECT 1, $1' USING n LOOP END LOOP;
  FOR q IN c(k := 1) LOOP END LOOP;
  FOREACH b SLICE 1 IN ARRAY a LOOP END LOOP;
  SELECT w.* INTO STRICT r; GET DIAGNOSTICS m = ROW_COUNT;
  OPEN d FOR SELECT 1; FETCH RELATIVE 1 FROM d INTO m; CLOSE d;
  ASSERT m = 1, 'no'; RAISE EXCEPTION '%', r.id USING HINT = x;
EXCEPTION WHEN SQLSTATE '22012' OR raise_exception THEN RAISE NOTICE '%', SQLERRM;
END top
"""


@pytest.fixture
def user() -> User:
    return Sessions().user()


def result_of(user: User, variables: str, statements: str) -> str:
    user.run(
        "CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE plpgsql AS "
        f"$$ DECLARE {variables} BEGIN {statements} END $$"
    )
    return user.run("SELECT f()")[0][0]


@pytest.mark.thorough
def test_a_damaged_body_is_the_clients_error(user: User) -> None:
    user.run("CREATE TABLE t (id int)")
    user.run(f"DO $$ {EVERY_STATEMENT} $$")
    assert user.notices == ["NOTICE 3"]
    for token in re.finditer(r"\w+|\S", EVERY_STATEMENT):
        before, after = EVERY_STATEMENT[: token.start()], EVERY_STATEMENT[token.end() :]
        if token.end() < len(EVERY_STATEMENT) - 1:
            assert user.fails(f"DO $$ {before} $$").startswith(("42", "22"))
        with suppress(SqlError):
            user.run(f"DO $$ {before} {after} $$")


_NESTS = (
    ("FOR i IN 1..1 LOOP", "END LOOP;"),
    ("FOR e IN SELECT 1 LOOP", "END LOOP;"),
    ("FOREACH e IN ARRAY ARRAY[1] LOOP", "END LOOP;"),
    ("BEGIN", "END;"),
    ("BEGIN IF true THEN", "END IF; END;"),
    ("BEGIN", "EXCEPTION WHEN division_by_zero THEN END;"),
    ("BEGIN RAISE 'x'; EXCEPTION WHEN raise_exception THEN", "END;"),
)


@pytest.mark.quick_sample(4)
@pytest.mark.parametrize("seed", range(12))
def test_a_jump_leaves_what_it_names_at_any_depth(user: User, seed: int) -> None:
    """Each level notes that its end was reached; Python itself nests only 20 loops."""
    rng = random.Random(seed)
    nests = rng.choices(_NESTS if seed % 2 else _NESTS[:5], k=60)
    target = rng.randrange(len(nests))
    verb = rng.choice(("EXIT", "CONTINUE")) if "LOOP" in nests[target][0] else "EXIT"
    body = f"{verb} l{target};"
    for level, (head, tail) in reversed(list(enumerate(nests))):
        body = f"<<l{level}>> {head} {body} trace := trace || ' {level}'; {tail}"
    ending = "RETURN (SELECT count(*) FROM pg_cursors) || trace;"
    found = result_of(
        user, "e int; trace text := '';", f"FOR k IN 1..2 LOOP {body} END LOOP; {ending}"
    )
    assert found == "0" + 2 * "".join(f" {level}" for level in reversed(range(target)))


@pytest.mark.thorough
def test_a_conditional_may_have_many_branches(user: User) -> None:
    branches = " ".join(f"WHEN {n} THEN RETURN -{n};" for n in range(1200))
    assert result_of(user, "", f"CASE 1111 {branches} END CASE;") == "-1111"


def test_too_many_levels_are_refused(user: User) -> None:
    assert user.fails(f"DO '{'BEGIN ' * 3000}{'END; ' * 3000}'").startswith("54001")


def test_a_field_may_have_another_type_at_each_turn(user: User) -> None:
    loop = """
        FOREACH q IN ARRAY ARRAY['2', '0.5', '''1 day''::interval', '3'] LOOP
          EXECUTE format('SELECT %s AS x', q) INTO r; t := concat_ws(',', t, r.x * 2);
        END LOOP; RETURN t;"""
    assert result_of(user, "q text; t text; r record;", loop) == "4,1.0,2 days,6"


def test_a_row_follows_its_table_while_the_body_runs(user: User) -> None:
    user.run("CREATE TABLE t (a int, b int)")
    body = "ALTER TABLE t DROP a, ALTER b TYPE text, ADD c int; r.c := 3; RETURN to_json(r);"
    assert result_of(user, "r t := (1, 2);", body) == '{"b":"2","c":3}'


def test_a_copied_type_follows_its_column(user: User) -> None:
    user.run("CREATE TABLE t (a int)")
    assert result_of(user, "n t.a%TYPE := 1.25;", "RETURN n;") == "1"
    user.run("ALTER TABLE t ALTER a TYPE numeric(3, 1)")
    assert user.run("SELECT f()") == [("1.3",)]


def test_a_large_array_is_filled_and_read_in_place(user: User) -> None:
    loop = """
        FOR i IN 2..70000 LOOP a[i] := a[cardinality(a)] + 1; b := b || i; END LOOP;
        RETURN (a[70000], a[2:] = b);"""
    assert result_of(user, "a int[] := '{1}'; b int[];", loop) == "(70000,t)"


@pytest.mark.parametrize("declaration", ["text := 'x'", "int[] := '{1}'", "bytea := 'x'"])
def test_a_value_that_keeps_doubling_meets_the_memory_limit(user: User, declaration: str) -> None:
    user.run("SET query_memory_limit = '4MB'")
    body = f"DECLARE v {declaration}; BEGIN FOR i IN 1..24 LOOP v := v || v; END LOOP; END"
    assert user.fails(f"DO $$ {body} $$") == "53200 out of memory"


def test_an_expression_asks_for_the_privilege_of_each_role(user: User) -> None:
    user.run("CREATE FUNCTION secret() RETURNS int LANGUAGE sql RETURN 7")
    user.run("REVOKE ALL ON FUNCTION secret FROM PUBLIC; CREATE ROLE other")
    assert result_of(user, "", "RETURN secret();") == "7"
    user.run("SET ROLE other")
    assert user.fails("SELECT f()") == "42501 permission denied for function secret"

"""Which words of a statement are constants to pg_stat_statements."""

import pytest

from nodedb.session.context.statistics.statement_shapes import CONSOLE_MARK, form_of, shape_of


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("SELECT -1, a - 2, 'x', $2, B'1', 1.5;", "SELECT $3, a - $4, $5, $2, $6, $7"),
        ("SELECT true, NULL, a IS NULL, a IS NOT true", "SELECT $1, $2, a IS NULL, a IS NOT true"),
        ("SELECT 1::numeric(5, 2), f(5), date '1'", "SELECT $1::numeric(5, 2), f($2), date $3"),
        (
            "TABLE t ORDER BY 1, 2 + a, 3 DESC LIMIT 4",
            "TABLE t ORDER BY 1, $1 + a, 3 DESC LIMIT $2",
        ),
        ("/* from here */ (VALUES ($$a$$)) -- end", "/* from here */ (VALUES ($1))"),
        ("CREATE TABLE t (a int DEFAULT 1)", "CREATE TABLE t (a int DEFAULT 1)"),
        ("SELECT 1 INTO t", "SELECT 1 INTO t"),
        ("ALTER ROLE r PASSWORD 'secret'", "ALTER ROLE r PASSWORD '<redacted>'"),
        (" ; ", ""),
    ],
)
def test_what_is_shown(text: str, shown: str) -> None:
    assert shape_of(text).text == shown


def test_what_is_one_statement() -> None:
    def ids(*texts: str) -> set[int]:
        return {shape_of(text).query_id for text in texts}

    assert len(ids("SELECT a, 1", "select A,-2 -- two", "SELECT a, $1;", "SELECT a, NULL")) == 1
    assert len(ids("SELECT a", 'SELECT "A"', "SELECT a, 1", "SET a = 'x'", "SET a = 'X'")) == 5
    assert len(ids("CREATE ROLE r PASSWORD 'a'", "CREATE ROLE r PASSWORD 'b'")) == 1


def test_what_is_one_form() -> None:
    groups = [
        ("SELECT a IN (1)", "select A in (1, -2, $1) -- x", "SELECT a IN ('x', 'y')"),
        ("SELECT a IN (1, b)",),
        ("SELECT a IN ('a'::uuid)", "SELECT a IN ('a'::uuid, 'b'::uuid)"),
        ("SELECT a IN (1, 2 + b)",),
        ("SELECT a IN (date '1')", "SELECT a IN (date '1', date '2')"),
        ("SELECT a IN ($1::char(2))", "SELECT a IN ($1::char(2), $2::char(2))"),
        ("SELECT (a, b) IN ((1, 2))", "SELECT (a, b) IN ((1, 2), (3, NULL))"),
        ("SELECT a IN ('a', 'b', 'cut he", "SELECT a IN ('a', 'b',", "SELECT a IN (1, 2"),
        ("SELECT a <> 1", "; SELECT/* a /* b */ */A!=$$x$$;"),
        ("SELECT user",),
        ('SELECT "user"',),
        ("SELECT min(1)",),
        ("SELECT min(1, 2)",),
        ("SELECT FROM (VALUES (1, f(2))) v", "SELECT FROM (VALUES (1, f(2)), (3, f(4))) v"),
        ("SELECT ARRAY[1]", "SELECT ARRAY[1, 2]"),
        ("SELECT f(1)",),
        ("SELECT f(1, 2)",),
        (f"{CONSOLE_MARK} SELECT f(1)",),
        ("TABLE t ORDER BY 1",),
        ("TABLE t ORDER BY 2",),
        (
            "INSERT INTO t VALUES (1, 'a')",
            "/* it's me */ INSERT INTO t VALUES (1, 'a'), /* and */ (2, 'b')",
            "INSERT INTO t VALUES (2, ')'), (3, 'it''s')",
            "INSERT INTO t VALUES (2, 'b'), (3, 'c'), (4, 'cut he",
        ),
        ("INSERT INTO t VALUES (1, 'a'), (2, 'b') RETURNING a, b",),
        ('SAVEPOINT "s1_x1"', "savepoint other"),
        ("SET a = 'x'", "SET a = 'y'"),
        ("CALL p(1)", "CALL p(2)"),
    ]
    ids = [{form_of(text).query_id for text in group} for group in groups]
    assert [len(each) for each in ids] == [1] * len(groups)
    assert len(set().union(*ids)) == len(groups)

"""A printed definition means the same when it is read under the search path that printed it."""

from collections.abc import Iterator

import pytest

from sql.errors import FeatureNotSupported
from tests.unit.nodedb.session.session_world import Sessions, User

NO_PATH = "SET LOCAL search_path = ''"


@pytest.fixture(scope="module")
def owner() -> User:
    user = Sessions().user()
    user.run("""
        CREATE EXTENSION citext; CREATE SCHEMA rival; CREATE SEQUENCE s;
        CREATE TABLE t (w citext, n int); INSERT INTO t VALUES ('M', 1);
        CREATE TABLE u (w citext, k int); INSERT INTO u VALUES ('m', 1);
        CREATE TYPE mood AS ENUM ('sad', 'ok');
        CREATE FUNCTION same(mood, mood) RETURNS bool IMMUTABLE RETURN NULLIF($2 > 'sad', false);
        CREATE OPERATOR = (LEFTARG = mood, RIGHTARG = mood, FUNCTION = same);
        CREATE FUNCTION f(numeric) RETURNS int IMMUTABLE RETURN 1;
        CREATE TEXT SEARCH CONFIGURATION plain (COPY = simple)
    """)
    return user


@pytest.fixture
def user(owner: User) -> Iterator[User]:
    owner.run("BEGIN")
    yield owner
    owner.run("ROLLBACK")


def read_again(user: User, query: str, then: str = NO_PATH) -> list[tuple[object, ...]]:
    user.run(f"CREATE VIEW v AS {query}; {then}")
    [(text,)] = user.run("SELECT pg_get_viewdef('public.v')")
    print(text)
    return user.run(text)


@pytest.mark.parametrize(
    "condition",
    [
        "w BETWEEN 'a' AND 'z'",
        "w BETWEEN SYMMETRIC 'z' AND 'a'",
        "(w, 1) = ('m', 1)",
        "NOT (w, 'a') = ('m', 'A')",
        "(w, 2) > ('m', 1)",
        "(w, w) >= ('m', 'm')",
        "w IN ('m', 'x', n::text)",
        "w LIKE 'm' ESCAPE '!'",
        "w SIMILAR TO 'm'",
        "w IS NOT DISTINCT FROM 'm'",
        "NULLIF(w, 'm') IS NULL",
        "CASE w WHEN 'm' THEN true END",
        "CASE chr(76 + nextval('s')::int)::citext WHEN 'x' THEN false WHEN 'm' THEN true END",
        "w IN (SELECT w FROM u)",
        "(w, n) IN (TABLE u)",
        "(w, n) = (TABLE u)",
        "('sad'::mood, n) IN (SELECT 'ok'::mood, 1)",
        "('sad'::mood, 2) > ('sad', n)",
        "'sad'::mood IS NOT DISTINCT FROM 'ok'",
        "('sad'::mood IS DISTINCT FROM 'sad') IS NULL",
        "to_tsvector('plain', w) @@ 'm'",
        "pg_relation_size('u') >= 0",
    ],
)
def test_implied_names_are_printed(user: User, condition: str) -> None:
    assert read_again(user, f"SELECT *, {condition} AS c FROM t") == [("M", 1, True)]


@pytest.mark.parametrize(
    "query",
    [
        "SELECT * FROM t JOIN u USING (w)",
        "SELECT * FROM t NATURAL FULL JOIN u ORDER BY w",
        "SELECT x.* FROM (SELECT * FROM t FULL JOIN u USING (w)) x",
        "SELECT j.w, n, k FROM t JOIN u USING (w) AS j",
        "SELECT * FROM (t JOIN u USING (w)) j (a, b)",
        "SELECT w, n, k FROM t FULL JOIN u USING (w) JOIN (SELECT 1 AS k) z USING (k) GROUP BY w, 2, 3",
        "SELECT (SELECT w FROM (SELECT) t), n, k FROM t JOIN u USING (w)",
    ],
)
def test_using_keeps_its_operator(user: User, query: str) -> None:
    assert read_again(user, query) == [("M", 1, 1)]


@pytest.mark.parametrize(
    ("value", "rival"),
    [
        ("f(n)", "CREATE FUNCTION f(int) RETURNS int RETURN 7"),
        ("abs(n)", "CREATE FUNCTION rival.abs(int) RETURNS int RETURN 7"),
        ("n * 1", "CREATE OPERATOR rival.* (LEFTARG = int, RIGHTARG = int, FUNCTION = int4pl)"),
        (
            "length('ok'::mood::text) - n",
            "CREATE FUNCTION g(mood) RETURNS text RETURN ''; CREATE CAST (mood AS text) WITH FUNCTION g",
        ),
    ],
)
def test_later_objects_do_not_capture_a_text(user: User, value: str, rival: str) -> None:
    then = f"{rival}; SET LOCAL search_path = rival, pg_catalog, public"
    assert read_again(user, f"SELECT *, {value} AS c FROM t", then) == [("M", 1, 1)]


@pytest.mark.parametrize(
    ("condition", "rival"),
    [
        ("to_tsvector('english', 'dogs') = 'dog:1'", "TEXT SEARCH CONFIGURATION rival.english (COPY = simple)"),
        ("ts_lexize('english_stem', 'dogs') = '{dog}'", "TEXT SEARCH DICTIONARY rival.english_stem (TEMPLATE = simple)"),
        ("'pg_am'::regclass = 2601", "TABLE rival.pg_am ()"),
        ("'text'::regtype = 25", "TYPE rival.text AS ENUM ()"),
        ("'pi'::regproc = 1610", "FUNCTION rival.pi() RETURNS int RETURN 3"),
    ],
)  # fmt: skip
def test_a_constant_keeps_its_built_in_object(user: User, condition: str, rival: str) -> None:
    then = f"CREATE {rival}; SET LOCAL search_path = rival, pg_catalog"
    assert read_again(user, f"SELECT {condition} AS c", then) == [(True,)]
    assert user.run("TABLE public.v") == [(True,)]


@pytest.mark.parametrize(
    ("marks", "values"),
    [
        ("", [False, True]),
        ("TO false DEFAULT true", [True, False]),
        ("TO 'y' DEFAULT 'n'", ["n", "y"]),
        ("TO citext 'y' DEFAULT 'n'", ["n", "y"]),
        ("TO bigint '1' DEFAULT bigint '0'", [0, 1]),
    ],
)
def test_the_marks_of_a_cycle_are_read_again(user: User, marks: str, values: list[object]) -> None:
    query = f"""WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n FROM r)
        CYCLE n SET c {marks} USING p SELECT c FROM r"""
    assert read_again(user, query) == [(each,) for each in values]


@pytest.mark.parametrize(
    ("constraint", "printed"),
    [
        (
            "EXCLUDE (w WITH =, n WITH =)",
            "EXCLUDE USING btree (w WITH OPERATOR(public.=), n WITH =)",
        ),
        (
            "CHECK (w BETWEEN 'a' AND 'z')",
            "CHECK (((w OPERATOR(public.>=) 'a'::public.citext)"
            " AND (w OPERATOR(public.<=) 'z'::public.citext)))",
        ),
        (
            "CHECK (ROW(t.*) <> ('x', 2))",
            "CHECK (((w OPERATOR(public.<>) 'x'::public.citext) OR (n <> 2)))",
        ),
    ],
)
def test_constraints_name_their_operators(user: User, constraint: str, printed: str) -> None:
    user.run(f"ALTER TABLE t ADD CONSTRAINT c {constraint}; {NO_PATH}")
    query = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'c'"
    assert user.run(query) == [(printed,)]
    user.run(f"ALTER TABLE public.t ADD {printed}")


@pytest.mark.parametrize("quotes", ["on", "off"])
def test_equal_defaults_keep_their_own_operators(user: User, quotes: str) -> None:
    default = "DEFAULT NULLIF('sad'::public.mood, 'ok')"
    user.run(f"CREATE TABLE d (a mood {default}); {NO_PATH}")
    user.run(f"ALTER TABLE public.d ADD b public.mood {default}")
    user.run(f"SET LOCAL quote_all_identifiers = {quotes}")
    texts = user.run("SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef ORDER BY adnum")
    assert [user.run(f"SELECT {text} IS NULL") for (text,) in texts] == [[(True,)], [(False,)]]


def test_a_subscript_of_nullif_stays_its_own(user: User) -> None:
    user.run("CREATE EXTENSION hstore")
    query = "SELECT (NULLIF(hstore('a', w::text), hstore('a', 'x')))['a'] FROM t"
    assert read_again(user, query) == [("M",)]


def test_a_text_that_is_not_misread_stays_as_written(user: User) -> None:
    user.run("CREATE VIEW v AS SELECT NULLIF(w, 'm') FROM t JOIN u USING (w)")
    [(text,)] = user.run("SELECT pg_get_viewdef('v')")
    assert "NULLIF(t.w, 'm'::citext)" in text
    assert "USING (w)" in text


def test_a_volatile_operand_is_never_printed_twice(user: User) -> None:
    query = "SELECT NULLIF(CASE WHEN random() < 0.5 THEN 'ok'::mood END, 'ok')"
    with pytest.raises(FeatureNotSupported, match='cannot print a definition of "v"'):
        read_again(user, query)

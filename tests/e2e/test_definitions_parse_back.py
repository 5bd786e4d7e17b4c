"""Whatever a definition function prints, pretty or plain, makes the same object again.

Each kind of object is made of each construct inside each other. It is then made again from its
definition, and must have the plain definition that it had. Views must also give the same rows.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import psycopg
import pytest
from msgspec.structs import replace

from sql.ast.query import ArrayConstructor, TypeCast
from sql.ast.walk import transform
from sql.parser import parse_statements
from tests.lib.nested_expressions import CONSTRUCTS, TYPES, filled, meaning, nestings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.ast.node import Node
    from tests.lib.nested_expressions import Construct
    from tests.lib.servers import Serve

    Connection = psycopg.Connection[Any]

SHARES = 53
AT_ONCE = 30
VALUES = {
    "b": ("true", "false", "NULL"),
    "i": ("7", "11", "13"),
    "f": ("2.5", "1.25", "3"),
    "s": ("'ab'", "'a'", "'Bc'"),
    "d": ("'2024-03-30 12:00'", "'2024-10-26 23:00'", "'2024-01-01'"),
    "z": ("'2024-03-30 12:00+00'", "'2024-10-26 23:00+00'", "'2024-01-01 00:00+00'"),
    "v": ("'1 hour'", "'150 minutes'", "'3 hours'"),
    "a": ("'{1,2}'", "'{7}'", "'{3,11,13}'"),
    "j": ("""'{"a": {"ab": 1}}'""", """'{"ab": 2}'""", """'{"Bc": {}}'"""),
    "x": ("'<a/>'", "'b'", "'<c/><d/>'"),
    "p": ("'(1,2)'", "'(3,4)'", "'(5,6)'"),
}
PREPARATION = """
    CREATE TYPE pair AS (l int, r int);
    CREATE OPERATOR +* (FUNCTION = int4mi, LEFTARG = int, RIGHTARG = int);
    CREATE OPERATOR *! (FUNCTION = int4um, RIGHTARG = int);
    CREATE FUNCTION fired() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'"""
NOT_IMMUTABLE = ("<z> + ", "FROM <z>", "<z>::", "<d>::", "<a>::text", "<s> || <i>", "concat(")
NOT_IMMUTABLE += ("OVERLAPS", "to_jsonb", "XML", "::xml", "COLLATION FOR", "interval '1'")


class Kind(NamedTuple):
    """How to make an object of a condition, get statements that make it again, and drop it."""

    create: str
    definition: str
    drop: str
    atom: str = "{}{}"
    lacks: tuple[str, ...] = ("SELECT",)


KINDS = {
    "view": Kind(
        "CREATE VIEW o AS SELECT {} AS c FROM t",
        "SELECT 'CREATE VIEW o AS ' || pg_get_viewdef('o'::regclass, %s)",
        "DROP VIEW o",
        lacks=(),
    ),
    "constraint": Kind(
        "ALTER TABLE e ADD CONSTRAINT o CHECK ({})",
        "SELECT 'ALTER TABLE e ADD CONSTRAINT o ' || pg_get_constraintdef(oid, %s)"
        " FROM pg_constraint WHERE conrelid = 'e'::regclass",
        "ALTER TABLE e DROP CONSTRAINT o",
    ),
    "index": Kind(
        "CREATE INDEX o ON e (({0})) WHERE {0}",
        "SELECT pg_get_indexdef('o'::regclass, 0, %s)",
        "DROP INDEX o",
        lacks=("SELECT", *NOT_IMMUTABLE),
    ),
    "default": Kind(
        "ALTER TABLE e ALTER b1 SET DEFAULT ({})",
        "SELECT 'ALTER TABLE e ALTER b1 SET DEFAULT ' || pg_get_expr(adbin, adrelid, %s)"
        " FROM pg_attrdef WHERE adrelid = 'e'::regclass",
        "ALTER TABLE e ALTER b1 DROP DEFAULT",
        atom="{}({})",
    ),
    "rule": Kind(
        "CREATE RULE o AS ON INSERT TO e WHERE {0} DO ALSO DELETE FROM t WHERE {0}",
        "SELECT pg_get_ruledef(oid, %s) FROM pg_rewrite WHERE ev_class = 'e'::regclass",
        "DROP RULE o ON e",
        atom="new.{}{}",
        lacks=(),
    ),
    "trigger": Kind(
        "CREATE TRIGGER o AFTER INSERT ON e FOR EACH ROW WHEN ({}) EXECUTE FUNCTION fired()",
        "SELECT pg_get_triggerdef(oid, %s) FROM pg_trigger WHERE tgrelid = 'e'::regclass",
        "DROP TRIGGER o ON e",
        atom="new.{}{}",
    ),
    "policy": Kind(
        "CREATE POLICY o ON e USING ({})",
        "SELECT 'CREATE POLICY o ON e USING (' || pg_get_expr(polqual, polrelid, %s) || ')'"
        " FROM pg_policy",
        "DROP POLICY o ON e",
        lacks=(),
    ),
}


def prepare(connection: Connection) -> None:
    """Make ``t`` with three columns of each type and three rows, and ``e``, the same but empty."""
    connection.execute(PREPARATION)
    columns = [(letter, number) for letter in TYPES for number in (1, 2, 3)]
    listed = ", ".join(f"{letter}{number} {TYPES[letter]}" for letter, number in columns)
    connection.execute(f"CREATE TABLE t ({listed}); CREATE TABLE e (LIKE t)")
    for turn in range(3):
        row = ", ".join(VALUES[letter][(number + turn) % 3] for letter, number in columns)
        connection.execute(f"INSERT INTO t VALUES ({row})")
    for letter, name in TYPES.items():
        body = f"'SELECT NULL::{name}'"
        connection.execute(f"CREATE FUNCTION {letter}(int) RETURNS {name} LANGUAGE sql AS {body}")


@pytest.fixture(scope="module")
def connection(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Connection]:
    with serve(tmp_path_factory.mktemp("definitions")) as node, node.connect() as connection:
        prepare(connection)
        yield connection


def with_cast_elements(node: Node) -> Node:
    """Turn ``(ARRAY[x])::t[]`` into ``ARRAY[x::t]``.

    PostgreSQL prints the first for an implicit cast, and the second once it has read the first.
    """
    if not isinstance(node, TypeCast) or not isinstance(node.operand, ArrayConstructor):
        return node
    element = replace(node.type_name, array_dimensions=0)
    casts = tuple(TypeCast(each, element) for each in node.operand.elements)
    return ArrayConstructor(casts) if casts and node.type_name.array_dimensions else node


def tree_of(text: str) -> object:
    return meaning(transform(parse_statements(text)[0].statement, with_cast_elements))


def check(connection: Connection, kind: Kind, condition: str) -> None:
    def definition(*, is_pretty: bool) -> str:
        return str(connection.execute(kind.definition, (is_pretty,)).fetchall()[0][0])

    with connection.transaction(force_rollback=True):
        connection.execute(kind.create.format(condition))
        plain, pretty = definition(is_pretty=False), definition(is_pretty=True)
        for text in (pretty, plain):
            connection.execute(kind.drop)
            connection.execute(text)
            again = definition(is_pretty=False)
            assert again == plain or tree_of(again) == tree_of(plain), text


def usable(kind: Kind) -> list[Construct]:
    return [each for each in CONSTRUCTS if not any(words in each.text for words in kind.lacks)]


@pytest.mark.sample(3)
@pytest.mark.parametrize(("share", "kind"), [(n, kind) for n in range(SHARES) for kind in KINDS])
def test_each_construct_in_each_other(connection: Connection, share: int, kind: str) -> None:
    nested = list(nestings(usable(KINDS[kind]), is_typed=True))[share::SHARES]
    texts = [filled(text, KINDS[kind].atom) for text in nested]
    assert texts
    for at in range(0, len(texts), AT_ONCE):
        check(connection, KINDS[kind], f"num_nulls({', '.join(texts[at : at + AT_ONCE])}) = 0")


@pytest.mark.parametrize("kind", KINDS)
def test_each_condition_as_a_whole(connection: Connection, kind: str) -> None:
    for text, letter in usable(KINDS[kind]):
        if letter == "b":
            check(connection, KINDS[kind], filled(text, KINDS[kind].atom))


def test_each_construct_as_an_index_key(connection: Connection) -> None:
    kind = KINDS["index"]._replace(create="CREATE INDEX o ON e (({}))")
    for text, letter in usable(kind):
        if letter not in "bxp":
            check(connection, kind, filled(text))


def has_values(connection: Connection, text: str) -> bool:
    """Tell whether an expression can be computed: some divide by zero."""
    try:
        connection.execute(f"SELECT {text} FROM t")
    except psycopg.DataError:
        return False
    return True


@pytest.mark.sample(1)
@pytest.mark.parametrize("share", range(SHARES))
def test_a_view_s_definition_gives_the_same_values(connection: Connection, share: int) -> None:
    nested = map(filled, list(nestings(is_typed=True))[share::SHARES])
    texts = [text for text in nested if has_values(connection, text)]
    assert len(texts) > 70
    targets = ", ".join(f"({text})::text AS c{at}" for at, text in enumerate(texts))
    with connection.transaction(force_rollback=True):
        expected = connection.execute(f"SELECT {targets} FROM t").fetchall()
        connection.execute(f"CREATE VIEW o AS SELECT {targets} FROM t")
        for is_pretty in (True, False):
            shown = connection.execute("SELECT pg_get_viewdef('o', %s)", (is_pretty,)).fetchall()
            assert set(connection.execute(shown[0][0]).fetchall()) == set(expected)

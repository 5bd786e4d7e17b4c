"""The indexes of pg_trgm, ltree and intarray answer as scans do."""

import random

import pytest

from tests.lib.index_check import assert_as_scan, check_class
from tests.property.indexes.test_index_as_scan import chance, user
from tests.unit.nodedb.session.session_world import User

__all__ = ["chance", "user"]


def letters(chance: random.Random, most: int = 12) -> str:
    return "".join(chance.choices("aabbCé -", k=chance.randint(0, most)))


def text(chance: random.Random) -> str:
    return f"'{letters(chance)}'"


def labels(chance: random.Random) -> str:
    return ".".join(chance.choices(["a", "b", "A", "ab", "w" * 150], k=chance.randint(0, 4)))


def numbers(chance: random.Random) -> str:
    return f"ARRAY{chance.choices(range(-2, 5), k=chance.randint(0, 4))}::int[]"


def test_trigrams(user: User, chance: random.Random) -> None:
    user.run("CREATE EXTENSION pg_trgm")
    operators = [
        *[(sign, text) for sign in ("%", "%>", "%>>", "=")],
        ("ILIKE", lambda chance: f"'%{letters(chance, 4)}%'"),
        ("~", lambda chance: f"'(^|{letters(chance, 3)})[ab]+{letters(chance, 3)}'"),
    ]
    check_class(
        user,
        chance,
        column="text",
        index="gist (v gist_trgm_ops)",
        value=text,
        operators=operators,
        distances=[(sign, text) for sign in ("<->", "<->>", "<->>>")],
        tries=2,
    )


def test_ties_of_distance_may_come_in_any_order(user: User, chance: random.Random) -> None:
    user.run("CREATE EXTENSION pg_trgm")
    rows = ", ".join(f"({text(chance)})" for _ in range(600))
    for table in ("indexed", "plain"):
        user.run(f"CREATE TABLE {table} (v text); INSERT INTO {table} VALUES (NULL), {rows}")
    user.run("CREATE INDEX indexed_search ON indexed USING gist (v gist_trgm_ops)")
    user.run("SET enable_seqscan = off")
    for limit in (1, 50, 999):
        for sought in ("'a'", "'ab'", text(chance)):
            query = f"SELECT v <->> {sought} FROM {{}} ORDER BY 1 LIMIT {limit}"
            assert assert_as_scan(user, query) == min(limit, 601)


@pytest.mark.thorough
@pytest.mark.parametrize("column", ["ltree", "ltree[]"])
def test_paths(user: User, chance: random.Random, column: str) -> None:
    def path(chance: random.Random) -> str:
        return f"'{labels(chance)}'::ltree"

    def paths(chance: random.Random) -> str:
        return f"ARRAY[{', '.join(path(chance) for _ in range(chance.randint(0, 2)))}]::ltree[]"

    user.run("CREATE EXTENSION ltree")
    operators = [
        *[(sign, path) for sign in ("@>", "<@", *(("<", "=", ">=") * (column == "ltree")))],
        ("~", lambda chance: chance.choice(["'a.*.b'", "'*.a@.!b'", "'a*|b.*{1}'"]) + "::lquery"),
        ("@", lambda chance: chance.choice(["'a & !b'", "'ab | A'"]) + "::ltxtquery"),
    ]
    value = path if column == "ltree" else paths
    check_class(
        user, chance, column=column, index="gist (v)", value=value, operators=operators, tries=2
    )


def test_integers(user: User, chance: random.Random) -> None:
    user.run("CREATE EXTENSION intarray")
    queries = ["'1&!2'", "'!(!1|-2)'", "'!0'", "'1|2&(3|!4)'"]
    operators = [
        *[(sign, numbers) for sign in ("&&", "@>", "<@", "=")],
        ("@@", lambda chance: chance.choice(queries) + "::query_int"),
    ]
    index = "gin (v gin__int_ops)"
    check_class(user, chance, column="int[]", index=index, value=numbers, operators=operators)

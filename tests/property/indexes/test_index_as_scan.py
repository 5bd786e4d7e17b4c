"""Whatever a class's index finds, a scan finds too, and no more."""

from __future__ import annotations

import json
import os
import random
from collections import Counter
from typing import TYPE_CHECKING, Any

import pytest

from tests.lib.index_check import assert_as_scan, check_class
from tests.unit.nodedb.session.session_world import Sessions, User

if TYPE_CHECKING:
    from tests.lib.index_check import Literal


@pytest.fixture
def chance() -> random.Random:
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}")
    return random.Random(seed)


@pytest.fixture
def user() -> User:
    return Sessions().user()


def one_of(*texts: str, cast: str) -> Literal:
    return lambda chance: f"'{chance.choice(texts)}'::{cast}"


def array_of(cast: str, *elements: str) -> Literal:
    def make(chance: random.Random) -> str:
        return f"'{{{','.join(chance.choices(elements, k=chance.randrange(4)))}}}'::{cast}[]"

    return make


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("cast", "elements"),
    [
        ("int", "1 2 3 0 256 -1 NULL"),
        ("text", 'a b ab "" é NULL ' + "x" * 700),
        ("numeric", "1 1.0 1.5 NaN 0 -0.0"),
    ],
    ids=["int", "text", "numeric"],
)
def test_arrays(user: User, chance: random.Random, cast: str, elements: str) -> None:
    value = array_of(cast, *elements.split())
    operators = [(each, value) for each in ("@>", "<@", "&&", "=")]
    check_class(user, chance, column=f"{cast}[]", index="gin (v)", value=value, operators=operators)


def tree(chance: random.Random, depth: int) -> Any:
    kind = chance.randrange(4) if depth else 0
    if kind == 0:
        return chance.choice(["a", "b", "1", 1, 1.0, 10, 0, -0.0, True, None, "long" * 20])
    if kind == 1:
        return [tree(chance, depth - 1) for _ in range(chance.randrange(3))]
    return {chance.choice("ab"): tree(chance, depth - 1) for _ in range(chance.randrange(3))}


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("name", ["jsonb_ops", "jsonb_path_ops"])
def test_documents(user: User, chance: random.Random, name: str) -> None:
    def document(depth: int) -> Literal:
        return lambda chance: f"'{json.dumps(tree(chance, depth))}'::jsonb"

    def predicate(chance: random.Random, start: str = "$") -> str:
        way = "".join(chance.choices([".a", ".b", "[*]", "[0]", ".*"], k=chance.randrange(3)))
        test = f"{start}{way} == {json.dumps(tree(chance, 0))}"
        joined = chance.choice(["", "", "&&", "||", "&& !"])
        return f"{test} {joined} ({predicate(chance, start)})" if joined else test

    operators: list[tuple[str, Literal]] = [
        *(("@>", document(depth)) for depth in (0, 1, 2, 2, 3)),
        ("@@", lambda chance: f"'{chance.choice(['', 'strict '])}{predicate(chance)}'"),
        ("@?", lambda chance: f"'${chance.choice(['', '.a'])} ? ({predicate(chance, '@')})'"),
    ]
    if name == "jsonb_ops":
        keys = array_of("text", "a", "b", "1", "NULL", "long" * 20)
        operators += [("?", one_of("a", "b", "1", cast="text")), ("?|", keys), ("?&", keys)]
    index = f"gin (v {name})"
    check_class(user, chance, column="jsonb", index=index, value=document(3), operators=operators)


BOUNDS = {
    "int4": ["-2147483648", "-9", "0", "1", "2", "8", "9", "64", "65", "70000", "2147483646"],
    "num": ["-Infinity", "-1e30", "-0.5", "0", "1", "1.0000000000000000001", "2", "1e9", "NaN"],
    "date": ["-infinity", "1999-12-31", "2000-01-01", "2000-01-09", "2031-05-05", "infinity"],
}


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("stem", "subtype", "is_multi"),
    [("int4", "int4", False), ("num", "numeric", True), ("date", "date", False)],
)
def test_ranges(user: User, chance: random.Random, stem: str, subtype: str, is_multi: bool) -> None:
    bounds = BOUNDS[stem]

    def one(chance: random.Random) -> str:
        lower = chance.randrange(-1, len(bounds))
        upper = chance.randrange(max(lower, 0), len(bounds) + 1)
        ends = [bounds[at] if 0 <= at < len(bounds) else "" for at in (lower, upper)]
        return f"'{chance.choice('[(')}{','.join(ends)}{chance.choice('])')}'::{stem}range"

    def several(chance: random.Random) -> str:
        return f"{stem}multirange({', '.join(one(chance) for _ in range(chance.randrange(3)))})"

    operators: list[tuple[str, Literal]] = [
        (operator, operand)
        for operator in ("&&", "@>", "<@", "<<", ">>", "&<", "&>", "-|-")
        for operand in (one, several)
    ]
    value = several if is_multi else one
    operators += [("=", value), ("@>", one_of(*bounds, cast=subtype))]
    column = f"{stem}{'multi' * is_multi}range"
    check_class(
        user, chance, column=column, index="gist (v)", value=value, operators=operators, tries=2
    )


def test_networks(user: User, chance: random.Random) -> None:
    def value(chance: random.Random) -> str:
        if chance.random() < 0.3:
            return f"'{chance.choice(['::', '::1', 'ff::1'])}/{chance.choice([0, 16, 128])}'::inet"
        address = ".".join(chance.choices(["0", "10", "255"], k=4))
        return f"'{address}/{chance.choice([0, 1, 7, 8, 9, 24, 31, 32])}'::inet"

    names = ("<<", "<<=", ">>", ">>=", "&&", "=", "<>", "<", "<=", ">", ">=")
    operators = [(each, value) for each in names]
    index = "gist (v inet_ops)"
    check_class(user, chance, column="inet", index=index, value=value, operators=operators, tries=2)


@pytest.mark.sample(1)
@pytest.mark.parametrize(
    ("cast", "form"),
    [("int8", "{}"), ("float4", "{}e-2"), ("interval", "{} hours"), ("money", "{}")],
)
def test_ordered_types_with_distances(
    user: User, chance: random.Random, cast: str, form: str
) -> None:
    def value(chance: random.Random) -> str:
        number = chance.choice([7, chance.randrange(-50, 50), chance.randrange(-(10**6), 10**6)])
        return f"'{form.format(number)}'::{cast}"

    user.run("CREATE EXTENSION btree_gist")
    check_class(
        user,
        chance,
        column=cast,
        index="gist (v)",
        value=value,
        operators=[(each, value) for each in ("=", "<>", "<", "<=", ">", ">=")],
        distances=[("<->", value)] * 2,
        rows=300,
        tries=1,
    )


def test_texts(user: User, chance: random.Random) -> None:
    value = one_of("", "a", "ab", "abc", "b", "é", "a%", "_b", cast="text")
    operators = [(each, value) for each in ("=", "<", ">=", "^@", "LIKE", "~<~")]
    check_class(
        user, chance, column="varchar", index="spgist (v)", value=value, operators=operators
    )


@pytest.mark.thorough
@pytest.mark.sample(1)
@pytest.mark.parametrize("options", ["", "WITH (distribute_by = 'part')"])
def test_long_postings_joined_in_every_way(user: User, chance: random.Random, options: str) -> None:
    """Tokens from one row in two to one in thousands: postings are read, left and probed."""
    user.run("CREATE EXTENSION btree_gin")
    for table in ("indexed", "plain"):
        user.run(
            f"CREATE TABLE {table} (part text, id int, n int, v int[], PRIMARY KEY (part, id))"
            f" {options}; INSERT INTO {table} SELECT i % 3, i, nullif(i % 50, 0), ARRAY("
            " SELECT d FROM unnest('{2,3,5,7,40,300,2999}'::int[]) d WHERE i % d = 0)"
            " FROM generate_series(1, 3000) i"
        )
    user.run("CREATE INDEX indexed_search ON indexed USING gin (n, v); SET enable_seqscan = off")

    def condition(depth: int) -> str:
        if depth and chance.random() < 0.7:
            parts = [condition(depth - 1) for _ in range(chance.randrange(2, 4))]
            return f"({chance.choice([' AND ', ' AND ', ' OR ']).join(parts)})"
        some = chance.sample([2, 3, 5, 7, 40, 300, 2999, 4], chance.randrange(1, 4))
        operator = chance.choice(["@>", "@>", "&&", "<@"])
        return chance.choice(
            [f"v {operator} ARRAY{some}", f"n < {some[0]}", f"n = ANY(ARRAY{some})"]
        )

    sizes = Counter(
        assert_as_scan(user, f"SELECT id FROM {{}} WHERE {condition(2)} ORDER BY id") > 0
        for _ in range(30)
    )
    assert sizes[True]

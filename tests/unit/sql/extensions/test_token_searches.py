"""The classes of pg_trgm, ltree and intarray find every row that their operators are true of."""

import random
import struct
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest

from sql.catalog.operator_classes import ClassKey, OperatorClass
from sql.catalog.packaging.modules import load_module
from sql.catalog.tokens import EVERYTHING, NOTHING, Exact, TokenQuery, TokenRange, Without
from sql.extensions.intarray.query_int import read_query
from sql.extensions.ltree.lquery import matches, read_lquery
from sql.extensions.ltree.ltxtquery import read_ltxtquery, satisfies
from sql.extensions.ltree.paths import is_ancestor
from sql.extensions.pg_trgm import similarity
from sql.extensions.pg_trgm.patterns import like_query, regex_query
from sql.extensions.pg_trgm.trigrams import trigrams
from sql.functions.texts.patterns import ilike, like, regex_matches, regex_matches_any_case
from sql.types.array import ArrayValue
from sql.types.catalog import TEXT

KEY = ClassKey(TEXT, {}, lambda _type: bytes, lambda _name: None)
OPERANDS = 300
MEASURES = {
    "% text": (similarity.SIMILARITY, "<-> text"),
    "%> text": (similarity.WORD_SIMILARITY, "<->> text"),
    "%>> text": (similarity.STRICT_WORD_SIMILARITY, "<->>> text"),
}


@pytest.fixture
def rng() -> random.Random:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    return random.Random(seed)


def class_named(module: str, name: str) -> OperatorClass:
    return next(each for each in load_module(module).operator_classes if each.name == name)


def finds(query: TokenQuery, tokens: set[bytes]) -> bool:
    if isinstance(query, bytes):
        return query in tokens
    if isinstance(query, TokenRange):
        return any(query.start <= each and (not query.end or each < query.end) for each in tokens)
    if isinstance(query, Without):
        return finds(query.kept, tokens) and not finds(query.removed, tokens)
    return sum(finds(part, tokens) for part in query.parts) >= query.count


def check(
    of: OperatorClass,
    operator: str,
    test: Callable[[Any, Any], bool],
    values: Sequence[Any],
    operands: Sequence[Any],
) -> None:
    """No row is lost, none too many where the search says so, and it does leave some out."""
    assert of.tokens is not None
    rows = [(value, set(of.tokens(value, KEY))) for value in values]
    hits = spared = 0
    for operand in operands:
        asked = of.searches[operator](operand, KEY)
        for value, tokens in rows:
            is_found = finds(asked.query if isinstance(asked, Exact) else asked, tokens)
            is_true = test(value, operand)
            assert is_found == is_true or (is_found and not isinstance(asked, Exact)), (
                f"{value!r} {operator} {operand!r}"
            )
            hits += is_true
            spared += not is_found
    assert hits
    assert spared


def drawn(rng: random.Random, parts: Sequence[str], most: int, count: int) -> list[str]:
    return ["".join(rng.choices(parts, k=rng.randint(0, most))) for _ in range(count)]


def texts(rng: random.Random, count: int = 80) -> list[str]:
    return ["", *drawn(rng, "aaabbbsS\u017f -_\n\u00e9", 9, count)]


def regex(rng: random.Random, depth: int = 2) -> str:
    def pieces() -> Iterator[str]:
        for _ in range(rng.randint(1, 4)):
            if rng.random() < 0.15:
                yield rng.choice(["^", "$", r"\m", r"\y", "(?=a)", "(?!b)"])
                continue
            atoms = [*"aaabbbs -.\u00e9", "[ab]", "[a -]", "[^a]", "[a-s]", r"\s", r"\w", r"[\-\n]"]
            is_group = depth and rng.random() < 0.25
            atom = f"({regex(rng, depth - 1)})" if is_group else rng.choice(atoms)
            yield atom + rng.choice([*[""] * 9, "?", "*", "+", "{2}", "{1,2}", "{0}", "{4}"])

    return "|".join(["".join(pieces()) for _ in range(rng.choice((1, 1, 2)))])


def boolean(rng: random.Random, operands: Sequence[str], depth: int = 3) -> str:
    if not depth or rng.random() < 0.2:
        return rng.choice(operands)
    form = rng.choice(["!({})", "{}&{}", "{}|{}", "({})&!{}"])
    return form.format(boolean(rng, operands, depth - 1), boolean(rng, operands, depth - 1))


@pytest.mark.parametrize(("operator", "test"), [("~~ text", like), ("~~* text", ilike)])
def test_like(rng: random.Random, operator: str, test: Callable[[str, str], bool]) -> None:
    patterns = drawn(rng, [*"aabbS -%%%_\u00c9", r"\_", r"\a"], 6, OPERANDS)
    check(class_named("pg_trgm", "gin_trgm_ops"), operator, test, texts(rng), patterns)


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("operator", "test"), [("~ text", regex_matches), ("~* text", regex_matches_any_case)]
)
def test_regex(rng: random.Random, operator: str, test: Callable[[str, str], bool]) -> None:
    patterns = [rng.choice(["", "", "(?n)", "(?i)"]) + regex(rng) for _ in range(OPERANDS)]
    check(class_named("pg_trgm", "gin_trgm_ops"), operator, test, texts(rng), patterns)


def test_patterns_leave_out_texts_without_their_words() -> None:
    tokens = trigrams("the old mill by a river")
    assert finds(regex_query("(old|new) mil+", ignore_case=False), tokens)
    assert not finds(regex_query("(big|new) mil+", ignore_case=False), tokens)
    assert not finds(regex_query("^ill", ignore_case=True), tokens)
    assert not finds(like_query("%mill%lake%"), tokens)
    assert like_query("%ab%") == EVERYTHING


def test_long_patterns_still_find_their_texts() -> None:
    text = " ".join(map(str, range(2000)))
    assert finds(like_query(text), trigrams(text))
    assert finds(regex_query(f"({text})$", ignore_case=False), trigrams(text))
    assert finds(regex_query("(a|b)" * 100, ignore_case=False), trigrams("ab" * 50))


@pytest.mark.parametrize("operator", MEASURES)
def test_similarity(rng: random.Random, operator: str) -> None:
    measure, _ = MEASURES[operator]
    values = texts(rng)

    def test(text: str, sought: str) -> bool:
        is_similar = measure.of(sought, text) >= measure.default_threshold
        assert measure.test(sought, measure.default_threshold)(text) == is_similar
        return is_similar

    check(class_named("pg_trgm", "gin_trgm_ops"), operator, test, values, values[:40])


@pytest.mark.parametrize("operator", MEASURES)
def test_no_row_is_nearer_than_its_first_region(rng: random.Random, operator: str) -> None:
    measure, by = MEASURES[operator]
    values = drawn(rng, "abcd ", 40, 30)
    for sought in values:
        regions = list(class_named("pg_trgm", "gist_trgm_ops").distances[by](sought, KEY))
        for text in values:
            bounds = [each.bound for each in regions if finds(each.query, trigrams(text))]
            assert min(bounds, default=1.0) <= similarity.distance(measure.of(sought, text))


def test_a_threshold_is_compared_with_a_real() -> None:
    assert struct.unpack("f", struct.pack("f", 0.7))[0] < 0.7
    assert similarity.least_common(10, 0.7) == 8
    assert similarity.least_common(10, 0.3) == 3


def paths(rng: random.Random, count: int) -> list[str]:
    labels = ["a", "a", "b", "A", "a_b", "w" * 197, "\u00e9" * 100]
    return ["", *[".".join(rng.choices(labels, k=rng.randint(1, 4))) for _ in range(count)]]


@pytest.mark.parametrize(
    ("operator", "test"),
    [
        ("< ltree", str.__lt__),
        ("<= ltree", str.__le__),
        ("= ltree", str.__eq__),
        (">= ltree", str.__ge__),
        ("> ltree", str.__gt__),
        ("@> ltree", is_ancestor),
        ("<@ ltree", lambda lower, upper: is_ancestor(upper, lower)),
    ],
)
def test_paths(rng: random.Random, operator: str, test: Callable[[str, str], bool]) -> None:
    values = paths(rng, 80)
    check(class_named("ltree", "gist_ltree_ops"), operator, test, values, values)


def test_path_queries(rng: random.Random) -> None:
    words = ["a", "b", "A@", "a*", "b%", "w" * 197, "\u00c9*@"]
    levels = [*words, "*", "*", "*{1}", "!a", "a|b", "a{,2}", "b{2}"]
    patterns = [".".join(rng.choices(levels, k=rng.randint(1, 3))) for _ in range(OPERANDS)]
    of, values = class_named("ltree", "gist_ltree_ops"), paths(rng, 60)
    check(of, "~ lquery", matches, values, list(map(read_lquery, patterns)))
    queries = [read_ltxtquery(boolean(rng, words)) for _ in range(100)]
    check(of, "@ ltxtquery", satisfies, values, queries)


@pytest.mark.parametrize(
    ("operator", "symbol"),
    [
        ("&& _int4", "_int_overlap(int4[], int4[])"),
        ("@> _int4", "_int_contains(int4[], int4[])"),
        ("<@ _int4", "_int_contained(int4[], int4[])"),
        ("@@ query_int", "boolop(int4[], query_int)"),
    ],
)
def test_integers(rng: random.Random, operator: str, symbol: str) -> None:
    values = [ArrayValue(tuple(rng.choices(range(-1, 4), k=count % 5))) for count in range(50)]
    queries = [read_query(boolean(rng, ["-1", "0", "1", "2"])) for _ in range(OPERANDS)]
    test = load_module("intarray").find(symbol).code
    operands = queries if "query_int" in operator else values
    check(class_named("intarray", "gin__int_ops"), operator, test, values, operands)


def test_deep_queries_need_no_stack() -> None:
    deep = read_query("(1&(2|" * 5000 + "3" + "))" * 5000)
    test = load_module("intarray").find("boolop(int4[], query_int)").code
    assert test(ArrayValue((1, 3)), deep)
    assert not test(ArrayValue((2, 3)), deep)
    searches = class_named("intarray", "gin__int_ops").searches
    assert searches["@@ query_int"](deep, KEY) == EVERYTHING
    assert searches["&& _int4"](ArrayValue(()), KEY) == Exact(NOTHING)


def test_many_stars_are_matched_without_going_back() -> None:
    path = ".".join("a" * 300)
    assert not matches(path, "*.a." * 40 + "b")
    assert matches(path + ".b", "*.a." * 40 + "b")

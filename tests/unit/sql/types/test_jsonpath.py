"""Paths as nodes and as text; what PostgreSQL prints is in the corpus file 28_jsonpath."""

import random
from decimal import Decimal

import pytest

from sql.errors import (
    InternalError,
    InvalidTextRepresentation,
    SqlSyntaxError,
    StatementTooComplex,
)
from sql.types.jsonpath import jsonpath_in, jsonpath_recv, jsonpath_send, parse_jsonpath
from sql.types.jsonpath.node import (
    AnyElement,
    Arithmetic,
    Chain,
    Comparison,
    Current,
    Filter,
    JsonPath,
    Last,
    Literal,
    MemberAccessor,
    Root,
    Subscripts,
)


def test_a_path_is_its_nodes() -> None:
    price = Chain(Current(), (MemberAccessor("price"),))
    condition = Comparison(">", price, Literal(Decimal(5)))
    assert parse_jsonpath("strict $.items[*] ? (@.price > 5)") == JsonPath(
        Chain(Root(), (MemberAccessor("items"), AnyElement(), Filter(condition))), strict=True
    )
    before_last = Arithmetic("-", Last(), Literal(Decimal(1)))
    assert parse_jsonpath("$[0, last - 1 to last]").root == Chain(
        Root(), (Subscripts(((Literal(Decimal(0)), None), (before_last, Last()))),)
    )


@pytest.mark.parametrize(
    ("written", "canonical"),
    [
        # PostgreSQL leaves these parentheses out and then reads something else, or nothing.
        ("($.a * 2).b + 1", '(($."a" * 2)."b" + 1)'),
        ("(-$.a).b + 1", '((-$."a")."b" + 1)'),
        ("(exists($.a)).type()", '(exists ($."a")).type()'),
        ("$.a /* between */ .b", '$."a"."b"'),
        ("$.a/**/.b", '$."a"."b"'),
    ],
)
def test_the_canonical_text_reads_back(written: str, canonical: str) -> None:
    assert jsonpath_in(written) == canonical
    assert jsonpath_in(canonical) == canonical
    assert parse_jsonpath(written) == parse_jsonpath(canonical)


def test_binary_form() -> None:
    assert jsonpath_send('$."a"') == b'\x01$."a"'
    assert jsonpath_recv(b"\x01$.a") == '$."a"'
    with pytest.raises(InternalError, match="unsupported jsonpath version number: 2"):
        jsonpath_recv(b"\x02$")


@pytest.mark.parametrize(
    "text",
    [
        "(" * 5000 + "$" + ")" * 5000,
        "$" + "[$" * 5000 + "]" * 5000,
        "$" + " ? (@" * 5000,
        "-" * 5000 + "$",
        "1" + " + 1" * 5000,
        "$ == 1" + " || $ == 1" * 5000,
        "!(" * 5000 + "$ == 1" + ")" * 5000,
        "exists((" * 5000,
    ],
)
def test_nesting_is_limited(text: str) -> None:
    with pytest.raises(StatementTooComplex):
        jsonpath_in(text)


@pytest.mark.parametrize(
    "text",
    [
        "1" + " - $.a" * 100,
        "$ == 1" + " || $ == 1" * 100,
        "$" + ".a" * 5000,
        "-" * 101 + "$",
        "(" * 100 + "$ == 1" + ")" * 100,
        "$" + " ? (exists(@" * 49 + " ? (1 == 1)" + "))" * 49,
    ],
)
def test_what_is_read_can_be_read_again(text: str) -> None:
    canonical = jsonpath_in(text)
    assert jsonpath_in(canonical) == canonical


def test_any_text_is_a_path_or_an_error_of_the_client() -> None:
    pieces = ["$", "@", ".a", "[*]", "[", "]", "(", ")", "?", " ", "==", "1", "1.5e", '"', "\\u00"]
    pieces += ["exists", "!", "&&", "is unknown", "like_regex", "/*", "**", "{", "last", "\\", "é"]
    chance = random.Random(7)
    for _ in range(3000):
        text = "".join(chance.choices(pieces, k=chance.randrange(1, 9)))
        try:
            canonical = jsonpath_in(text)
        except (SqlSyntaxError, InvalidTextRepresentation):
            continue
        assert jsonpath_in(canonical) == canonical, text

"""What is made for one argument says what the function says of both."""

from __future__ import annotations

import random
from typing import Any

import function_cases
import pytest
from test_json_readers import document

from sql.errors import SqlError
from sql.functions.builtin import REGISTRY
from sql.functions.prepared import PREPARED
from sql.functions.registry import Function
from sql.types.base import (
    DATE_INFINITY,
    DATE_MINUS_INFINITY,
    TIMESTAMP_INFINITY,
    TIMESTAMP_MINUS_INFINITY,
)
from sql.types.json.text import jsonb_in
from sql.types.text_search.tsquery import tsquery_in
from sql.types.text_search.tsvector import tsvector_in
from sql.types.times.calendar import (
    DATE_END,
    DATE_MIN,
    TIMESTAMP_END,
    TIMESTAMP_MIN,
    USECS_PER_DAY,
    ymd_to_date,
)

UNITS = [
    "microseconds",
    "millisecond",
    "second",
    "MINUTE",
    "hour",
    "day",
    "week",
    "month",
    "quarter",
    "year",
    "decade",
    "century",
    "millennium",
    "epoch",
    "julian",
    "dow",
    "isodow",
    "doy",
    "isoyear",
    "timezone",
    "timezone_hour",
    "nonsense",
]
SIMPLE, ENGLISH = 3748, 13164
"""OIDs of text search configurations."""
ZONES = ["UTC", "+05:30", "Europe/Berlin", "America/St_Johns"]
PREPARED_FUNCTIONS = [
    function
    for function in REGISTRY.by_oid.values()
    if isinstance(function, Function) and function.implementation in PREPARED
]


def outcome(function: Any, *arguments: Any) -> tuple[str, str]:
    """Return a result, as it is written, or an error."""
    try:
        found = function(*arguments)
    except SqlError as error:
        return type(error).__name__, str(error)
    return type(found).__name__, str(found)


def moments(type_name: str) -> list[int]:
    """Return dates or timestamps near the edges of everything, and some between."""
    chance = random.Random(7)
    years = [-4712, -100, -1, 0, 1, 2, 100, 101, 1582, 1900, 1999, 2000, 2001, 2024, 9999, 10_000]
    days = [ymd_to_date(year, 1, 1) + more for year in years for more in (-1, 0, 58, 59, 60, 364)]
    days += [chance.randrange(-70_000, 70_000) for _ in range(300)]
    if type_name == "date":
        return [*days, DATE_MIN, DATE_END - 1, DATE_INFINITY, DATE_MINUS_INFINITY]
    edges = [TIMESTAMP_MIN, TIMESTAMP_END - 1, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY]
    return edges + [
        max(day * USECS_PER_DAY + chance.choice([-1, 0, 1, 45_296_789_012]), TIMESTAMP_MIN)
        for day in days
    ]


def arguments_of(function: Function) -> tuple[list[Any], list[Any]]:
    """Return what the argument that stays may be, and the other one."""
    chance = random.Random(11)
    documents = [jsonb_in(document(chance)) for _ in range(400)]
    match function.name:
        case "extract" | "date_trunc":
            return UNITS, moments(function.arg_types[1].name)
        case "jsonb_contains":
            wanted = ['{"a": 1}', '{"a": "a"}', '{"a": null, "": true}', '{"": 0.0}', '{"\\"": 1}']
            return wanted + documents[:60], [*documents, '{"a": true}', '{"a": 1.0}', '{"": 0}']
        case "to_tsvector":
            return [SIMPLE, ENGLISH], ["", "The Cats ran", "a-b 1.5 x@y.org", "x" * 3000]
        case "ts_match_vq" | "ts_match_qv" | "ts_rank" | "ts_rank_cd":
            queries = ["a", "!a", "a & b", "a | c:*", "a <-> b", "a:A <2> !c", "b & !(a | c)"]
            vectors = ["", "a b", "a:1 b:2", "a:1A,4 b:3 cd:2", "b:1 c:3B"]
            return list(map(tsquery_in, queries)), list(map(tsvector_in, vectors))
        case name if not name.startswith("jsonb"):
            pieces = ["a", "b", "%", "_", ".", "*", "\\\\", "ab", "(", "\n"]
            patterns = ["".join(chance.choices(pieces, k=size % 5)) for size in range(300)]
            return patterns, ["", *("".join(chance.choices("ab_\n%", k=4)) for _ in range(40))]
        case _:
            return ["", "a", '"', "a\\b", "ä\U0001f600", "no"], documents


@pytest.mark.quick_sample(2)
@pytest.mark.sample(6)
@pytest.mark.parametrize("function", PREPARED_FUNCTIONS, ids=lambda function: function.name)
@pytest.mark.parametrize("zone", ZONES)
def test_prepared_functions_answer_the_same(function: Function, zone: str) -> None:
    context = function_cases.make_context(zone)
    position, make = PREPARED[function.implementation]
    first = [context] if function.needs_context else []
    staying, others = arguments_of(function)
    for fixed in staying:
        for other in others:
            pair = (fixed, other) if position == 0 else (other, fixed)
            usual = outcome(function.implementation, *first, *pair)
            prepared = outcome(lambda one, two: make(context, one)(two), fixed, other)
            assert prepared == usual, (fixed, other)

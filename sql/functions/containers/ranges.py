"""Constructors, functions and operators of ranges.

Source: PostgreSQL docs, "Range Functions and Operators", "Constructing Ranges and Multiranges".
"""

from collections.abc import Callable
from typing import Any, Final

from sql.errors import DataException, SqlSyntaxError
from sql.functions.implementation import (
    AggregateImplementation,
    implements,
    register,
    register_aggregate,
)
from sql.types.base import Datum, SqlType
from sql.types.catalog import RANGE_TYPES
from sql.types.compare import range_bound_key
from sql.types.ranges.range import (
    EMPTY,
    IS_EMPTY,
    LOWER_FLAGS,
    LOWER_INCLUSIVE,
    LOWER_INFINITE,
    UPPER_FLAGS,
    UPPER_INCLUSIVE,
    UPPER_INFINITE,
    Cut,
    RangeValue,
    between,
    cuts,
    make_range,
    span,
)

Types = tuple[SqlType, ...]
_BRACKETS: Final = ("[]", "[)", "(]", "()")


def range_constructor(range_type: SqlType) -> Callable[..., RangeValue]:
    """Return what makes a range of two bounds, and of its brackets if they are given."""

    def construct(lower: Datum, upper: Datum, brackets: str | None = "[)") -> RangeValue:
        if brackets is None:
            raise DataException("range constructor flags argument must not be null")
        if brackets not in _BRACKETS:
            raise SqlSyntaxError(
                "invalid range bound flags",
                hint='Valid values are "[]", "[)", "(]", and "()".',
            )
        return make_range(
            range_type,
            lower,
            upper,
            lower_inclusive=brackets[0] == "[",
            upper_inclusive=brackets[1] == "]",
        )

    return construct


def _register_constructors() -> None:
    for range_type in RANGE_TYPES:
        assert range_type.subtype is not None
        name, subtype = range_type.name, range_type.subtype.name
        construct = range_constructor(range_type)
        register(f"{name}({subtype},{subtype})", construct)
        register(f"{name}({subtype},{subtype},text)", construct)


@implements("lower(anyrange)")
def _lower(value: RangeValue) -> Datum:
    return value[0]


@implements("upper(anyrange)")
def _upper(value: RangeValue) -> Datum:
    return value[1]


def _register_flags() -> None:
    for name, flag in (
        ("isempty", IS_EMPTY),
        ("lower_inc", LOWER_INCLUSIVE),
        ("upper_inc", UPPER_INCLUSIVE),
        ("lower_inf", LOWER_INFINITE),
        ("upper_inf", UPPER_INFINITE),
    ):
        register(f"{name}(anyrange)", lambda value, flag=flag: bool(value[2] & flag))


def _key_of(range_type: SqlType) -> Callable[[Datum], Any] | None:
    return range_bound_key(range_type)


def _relation(test: Callable[[Cut, Cut, Cut, Cut], bool]) -> Callable[..., bool]:
    """Return an operator that is false where one of the ranges is empty."""

    def compare(a: RangeValue, b: RangeValue, *, types: Types) -> bool:
        if (a[2] | b[2]) & IS_EMPTY:
            return False
        to_key = _key_of(types[0])
        return test(*cuts(a, to_key), *cuts(b, to_key))

    return compare


def _register_relations() -> None:
    tests: tuple[tuple[str, Callable[[Cut, Cut, Cut, Cut], bool]], ...] = (
        ("overlaps", lambda a, a_end, b, b_end: a < b_end and b < a_end),
        ("adjacent", lambda a, a_end, b, b_end: b in (a_end,) or a in (b_end,)),
        ("before", lambda _a, a_end, b, _b_end: a_end <= b),
        ("after", lambda a, _a_end, _b, b_end: b_end <= a),
        ("overleft", lambda _a, a_end, _b, b_end: a_end <= b_end),
        ("overright", lambda a, _a_end, b, _b_end: b <= a),
    )
    for name, test in tests:
        register(f"range_{name}(anyrange,anyrange)", _relation(test), types=True)


@implements("range_contains(anyrange,anyrange)", types=True)
def _contains(a: RangeValue, b: RangeValue, *, types: Types) -> bool:
    if (a[2] | b[2]) & IS_EMPTY:
        return bool(b[2] & IS_EMPTY)
    to_key = _key_of(types[0])
    (begin, end), (inner, inner_end) = cuts(a, to_key), cuts(b, to_key)
    return begin <= inner and inner_end <= end


@implements("range_contained_by(anyrange,anyrange)", types=True)
def _is_contained(a: RangeValue, b: RangeValue, *, types: Types) -> bool:
    return _contains(b, a, types=types)


@implements("range_contains_elem(anyrange,anyelement)", types=True)
def _contains_element(value: RangeValue, element: Datum, *, types: Types) -> bool:
    if value[2] & IS_EMPTY:
        return False
    to_key = _key_of(types[0])
    begin, end = cuts(value, to_key)
    return begin <= (1, element if to_key is None else to_key(element), 0) < end


@implements("elem_contained_by_range(anyelement,anyrange)", types=True)
def _element_is_contained(element: Datum, value: RangeValue, *, types: Types) -> bool:
    return _contains_element(value, element, types=types[::-1])


def _span(a: RangeValue, b: RangeValue, *, types: Types, with_gap: bool) -> RangeValue:
    if a[2] & IS_EMPTY:
        return b
    if b[2] & IS_EMPTY:
        return a
    to_key = _key_of(types[0])
    (begin, end), (other, other_end) = cuts(a, to_key), cuts(b, to_key)
    if not with_gap and (other_end < begin or end < other):
        raise DataException("result of range union would not be contiguous")
    return span(a, b, to_key)


@implements("range_union(anyrange,anyrange)", types=True)
def _union(a: RangeValue, b: RangeValue, *, types: Types) -> RangeValue:
    return _span(a, b, types=types, with_gap=False)


@implements("range_merge(anyrange,anyrange)", types=True)
def _merge(a: RangeValue, b: RangeValue, *, types: Types) -> RangeValue:
    return _span(a, b, types=types, with_gap=True)


@implements("range_intersect(anyrange,anyrange)", types=True)
def _intersect(a: RangeValue, b: RangeValue, *, types: Types) -> RangeValue:
    return intersection(a, b, _key_of(types[0]))


def intersection(a: RangeValue, b: RangeValue, to_key: Callable[[Datum], Any] | None) -> RangeValue:
    """Return what two ranges share."""
    if (a[2] | b[2]) & IS_EMPTY:
        return EMPTY
    (begin, end), (other, other_end) = cuts(a, to_key), cuts(b, to_key)
    if max(begin, other) >= min(end, other_end):
        return EMPTY
    return between(a if begin >= other else b, a if end <= other_end else b)


def before(a: RangeValue, b: RangeValue) -> RangeValue:
    """Return the part of a range that lies before another, which begins in it.

    A bound that is inclusive for the one taken away is exclusive for the rest, and the other way
    round.
    """
    flags = a[2] & LOWER_FLAGS | (0 if b[2] & LOWER_INCLUSIVE else UPPER_INCLUSIVE)
    return a[0], b[0], flags


def after(a: RangeValue, b: RangeValue) -> RangeValue:
    """Return the part of a range that lies behind another, which ends in it."""
    flags = a[2] & UPPER_FLAGS | (0 if b[2] & UPPER_INCLUSIVE else LOWER_INCLUSIVE)
    return b[1], a[1], flags


@implements("range_minus(anyrange,anyrange)", types=True)
def _minus(a: RangeValue, b: RangeValue, *, types: Types) -> RangeValue:
    if (a[2] | b[2]) & IS_EMPTY:
        return a
    to_key = _key_of(types[0])
    (begin, end), (other, other_end) = cuts(a, to_key), cuts(b, to_key)
    if other_end <= begin or end <= other:
        return a
    if begin < other and other_end < end:
        raise DataException("result of range difference would not be contiguous")
    if other <= begin and end <= other_end:
        return EMPTY
    return before(a, b) if begin < other else after(a, b)


def _intersection_step(state: list[Any], value: RangeValue) -> list[Any]:
    state[0] = value if state[0] is None else _intersect(state[0], value, types=state[1])
    return state


register_aggregate(
    "range_intersect_agg(anyrange)",
    AggregateImplementation(
        lambda types: [None, types], _intersection_step, lambda state: state[0], needs_types=True
    ),
)
_register_constructors()
_register_flags()
_register_relations()

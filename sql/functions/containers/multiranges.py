"""Constructors, functions and operators of multiranges, also together with ranges.

Source: PostgreSQL docs, "Range Functions and Operators".
"""

from bisect import bisect_right
from collections.abc import Callable
from typing import Any, Final

from sql.errors import CardinalityViolation, NullValueNotAllowed
from sql.functions.containers.ranges import after, before, intersection
from sql.functions.implementation import (
    AggregateImplementation,
    implements,
    register,
    register_aggregate,
)
from sql.types.array import ArrayValue
from sql.types.base import Datum, SqlType
from sql.types.catalog import MULTIRANGE_TYPES
from sql.types.ranges.multirange import MultirangeValue, bound_key, merged
from sql.types.ranges.range import (
    EMPTY,
    IS_EMPTY,
    LOWER_INCLUSIVE,
    LOWER_INFINITE,
    UPPER_INCLUSIVE,
    UPPER_INFINITE,
    Cut,
    RangeValue,
    cuts,
    span,
)

Types = tuple[SqlType, ...]
Key = Callable[[Datum], Any] | None
Cuts = list[tuple[Cut, Cut]]


def multirange_constructor(member: SqlType) -> Callable[[ArrayValue], MultirangeValue]:
    """Return what makes a multirange of an array of ranges."""
    key = bound_key(member)

    def construct(ranges: ArrayValue) -> MultirangeValue:
        if len(ranges.dims) > 1:
            raise CardinalityViolation(
                "multiranges cannot be constructed from multidimensional arrays"
            )
        if None in ranges.elements:
            raise NullValueNotAllowed("multirange values cannot contain null members")
        return merged(ranges.elements, key)

    return construct


def multirange_of(value: RangeValue) -> MultirangeValue:
    """Return the multirange of one range."""
    return () if value[2] & IS_EMPTY else (value,)


def _register_constructors() -> None:
    for each in MULTIRANGE_TYPES:
        assert each.member is not None
        register(f"{each.name}()", lambda: ())
        register(f"{each.name}({each.member.name})", multirange_of)
        register(f"{each.name}(_{each.member.name})", multirange_constructor(each.member))
    register("multirange(anyrange)", multirange_of)


@implements("lower(anymultirange)")
def _lower(value: MultirangeValue) -> Datum:
    return value[0][0] if value else None


@implements("upper(anymultirange)")
def _upper(value: MultirangeValue) -> Datum:
    return value[-1][1] if value else None


@implements("isempty(anymultirange)")
def _is_empty(value: MultirangeValue) -> bool:
    return not value


def _register_flags() -> None:
    for name, at, flag in (
        ("lower_inc", 0, LOWER_INCLUSIVE),
        ("upper_inc", -1, UPPER_INCLUSIVE),
        ("lower_inf", 0, LOWER_INFINITE),
        ("upper_inf", -1, UPPER_INFINITE),
    ):
        register(
            f"{name}(anymultirange)",
            lambda value, at=at, flag=flag: bool(value and value[at][2] & flag),
        )


@implements("unnest(anymultirange)")
def _unnest(value: MultirangeValue) -> MultirangeValue:
    return value


def _key_of(sql_type: SqlType) -> Key:
    return bound_key(sql_type.member or sql_type.base)


def _ranges(value: Datum, sql_type: SqlType) -> MultirangeValue:
    ranges: MultirangeValue = multirange_of(value) if sql_type.member is None else value
    return ranges


def _relation(test: Callable[[Cuts, Cuts], bool]) -> Callable[..., bool]:
    def compare(a: Datum, b: Datum, *, types: Types) -> bool:
        key = _key_of(types[0])
        return test(
            [cuts(each, key) for each in _ranges(a, types[0])],
            [cuts(each, key) for each in _ranges(b, types[1])],
        )

    return compare


def _contains(a: Cuts, b: Cuts) -> bool:
    at = 0
    for begin, end in b:
        while at < len(a) and a[at][1] < end:
            at += 1
        if at == len(a) or a[at][0] > begin:
            return False
    return True


def _overlaps(a: Cuts, b: Cuts) -> bool:
    at = 0
    for begin, end in b:
        while at < len(a) and a[at][1] <= begin:
            at += 1
        if at == len(a):
            return False
        if a[at][0] < end:
            return True
    return False


def _is_adjacent(a: Cuts, b: Cuts) -> bool:
    return bool(a and b and (a[-1][1] == b[0][0] or b[-1][1] == a[0][0]))


_RELATIONS: Final[dict[str, Callable[[Cuts, Cuts], bool]]] = {
    "contains": _contains,
    "contained_by": lambda a, b: _contains(b, a),
    "overlaps": _overlaps,
    "adjacent": _is_adjacent,
    "before": lambda a, b: bool(a and b and a[-1][1] <= b[0][0]),
    "after": lambda a, b: bool(a and b and b[-1][1] <= a[0][0]),
    "overleft": lambda a, b: bool(a and b and a[-1][1] <= b[-1][1]),
    "overright": lambda a, b: bool(a and b and b[0][0] <= a[0][0]),
}


def _register_relations() -> None:
    for left, right in (("range", "multirange"), ("multirange", "range"), ("multirange",) * 2):
        for name, test in _RELATIONS.items():
            signature = f"{left}_{name}_{right}(any{left},any{right})"
            register(signature, _relation(test), types=True)


@implements("multirange_contains_elem(anymultirange,anyelement)", types=True)
def _contains_element(value: MultirangeValue, element: Datum, *, types: Types) -> bool:
    key = _key_of(types[0])
    point = (1, element if key is None else key(element), 0)
    begun_count = bisect_right(value, point, key=lambda each: cuts(each, key)[0])
    return begun_count > 0 and point < cuts(value[begun_count - 1], key)[1]


@implements("elem_contained_by_multirange(anyelement,anymultirange)", types=True)
def _element_is_contained(element: Datum, value: MultirangeValue, *, types: Types) -> bool:
    return _contains_element(value, element, types=types[::-1])


@implements("range_merge(anymultirange)", types=True)
def _whole_span(value: MultirangeValue, *, types: Types) -> RangeValue:
    return span(value[0], value[-1], _key_of(types[0])) if value else EMPTY


@implements("multirange_union(anymultirange,anymultirange)", types=True)
def _union(a: MultirangeValue, b: MultirangeValue, *, types: Types) -> MultirangeValue:
    return merged(a + b, _key_of(types[0]))


@implements("multirange_intersect(anymultirange,anymultirange)", types=True)
def _intersect(a: MultirangeValue, b: MultirangeValue, *, types: Types) -> MultirangeValue:
    key = _key_of(types[0])
    found = []
    left = right = 0
    while left < len(a) and right < len(b):
        found.append(intersection(a[left], b[right], key))
        if cuts(a[left], key)[1] <= cuts(b[right], key)[1]:
            left += 1
        else:
            right += 1
    return tuple([each for each in found if not each[2] & IS_EMPTY])


@implements("multirange_minus(anymultirange,anymultirange)", types=True)
def _minus(a: MultirangeValue, b: MultirangeValue, *, types: Types) -> MultirangeValue:
    key = _key_of(types[0])
    found: list[RangeValue] = []
    at = 0
    for whole in a:
        rest: RangeValue | None = whole
        while rest is not None and at < len(b):
            (begin, end), (taken, taken_end) = cuts(rest, key), cuts(b[at], key)
            if end <= taken:
                break
            if begin < taken:
                found.append(before(rest, b[at]))
            if taken_end < end:
                rest = after(rest, b[at]) if begin < taken_end else rest
                at += 1
            else:
                rest = None
        if rest is not None:
            found.append(rest)
    return tuple(found)


def _register_aggregates() -> None:
    for name, to_ranges in (
        ("anyrange", lambda value: (value,)),
        ("anymultirange", lambda value: value),
    ):

        def step(state: list[Any], value: Datum, to_ranges: Any = to_ranges) -> list[Any]:
            state[1] = True
            state[2].extend(to_ranges(value))
            return state

        register_aggregate(
            f"range_agg({name})",
            AggregateImplementation(
                lambda types: [_key_of(types[0]), False, []],
                step,
                lambda state: merged(state[2], state[0]) if state[1] else None,
                needs_types=True,
                grows=True,
            ),
        )

    def intersect_step(state: list[Any], value: MultirangeValue) -> list[Any]:
        state[0] = value if state[0] is None else _intersect(state[0], value, types=state[1])
        return state

    register_aggregate(
        "range_intersect_agg(anymultirange)",
        AggregateImplementation(
            lambda types: [None, types], intersect_step, lambda state: state[0], needs_types=True
        ),
    )


_register_constructors()
_register_flags()
_register_relations()
_register_aggregates()

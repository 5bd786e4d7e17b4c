"""Order and equality of datums, as PostgreSQL's default btree and hash operators have them.

``sort_key`` returns None where Python's own order of the datums is right already. Keys of one type
are totally ordered and hashable; two datums are equal exactly when their keys are.
NULLs never reach the functions here, except as array elements and record fields.

Source: PostgreSQL docs, "Comparison Functions and Operators", "Index Types".
"""

from collections.abc import Callable
from decimal import Decimal
from typing import Any, Final

from sql.types.array import ArrayValue
from sql.types.base import Datum, SqlType
from sql.types.catalog import (
    BPCHAR,
    FLOAT4,
    FLOAT8,
    GEOMETRIC_TYPES,
    INTERVAL,
    JSONB,
    NUMERIC,
    RECORD,
    SUMMARY_TYPES,
    TIMETZ,
    TSQUERY,
    TSVECTOR,
)
from sql.types.json.text import jsonb_order
from sql.types.methods import ExtensionType
from sql.types.ranges.range import IS_EMPTY, UserRangeType, cuts
from sql.types.record import record_types
from sql.types.text_search.tsquery import tsquery_key
from sql.types.text_search.tsvector import tsvector_key
from sql.types.times.interval import interval_span

KeyFunction = Callable[[Datum], Any]
USECS_PER_SECOND: Final = 1_000_000
_FAMILIES: Final = (
    {"int2", "int4", "int8"},
    {"float4", "float8"},
    {"text", "varchar", "name"},
    {"inet", "cidr"},
)


class _Highest:
    """Above every other value and equal to itself only: NaN among numbers, NULL in arrays."""

    __slots__ = ()

    def __lt__(self, other: object) -> bool:
        return False

    def __le__(self, other: object) -> bool:
        return self is other

    def __gt__(self, other: object) -> bool:
        return self is not other

    def __ge__(self, other: object) -> bool:
        return True

    def __eq__(self, other: object) -> bool:
        return self is other

    def __hash__(self) -> int:
        return 0x6E616E

    def __reduce__(self) -> str:
        return "HIGHEST"


HIGHEST: Final = _Highest()


def is_nan(value: Any) -> bool:
    """Tell whether a number is NaN; no other datum is."""
    return bool(value != value)  # noqa: PLR0124 - only NaN differs from itself


def _number_key(value: float | Decimal) -> Any:
    return value if value == value else HIGHEST  # noqa: PLR0124 - only NaN differs from itself


def _bpchar_key(value: str) -> str:
    return value.rstrip(" ")


def timetz_key(value: tuple[int, int]) -> tuple[int, int]:
    """Order by the instant, then by zone: equal means both equal."""
    return value[0] + value[1] * USECS_PER_SECOND, value[1]


_KEYS: Final[dict[SqlType, KeyFunction]] = {
    FLOAT4: _number_key,
    FLOAT8: _number_key,
    NUMERIC: _number_key,
    BPCHAR: _bpchar_key,
    INTERVAL: interval_span,
    TIMETZ: timetz_key,
    JSONB: jsonb_order,
    TSVECTOR: tsvector_key,
    TSQUERY: tsquery_key,
}


def sort_key(sql_type: SqlType) -> KeyFunction | None:
    """Return a function from datum to ordered key, or None when datums order themselves."""
    sql_type = RECORD if sql_type.category == "C" else sql_type.base
    if isinstance(sql_type, ExtensionType):
        order = sql_type.methods.order
        return None if order is None else order.sort_key
    found = _KEYS.get(sql_type)
    if found is None and (
        sql_type.element is not None or sql_type.category == "R" or sql_type is RECORD
    ):
        found = sql_type.made_key
        if found is None:
            found = sql_type.made_key = _make_key(sql_type)
    return found


def hash_key(sql_type: SqlType) -> KeyFunction | None:
    """Return a function from datum to hashable key of its equality class, or None: the datum."""
    return sort_key(sql_type)


def _make_key(sql_type: SqlType) -> KeyFunction:
    if sql_type is RECORD:
        return _record_key
    if sql_type.member is not None:
        range_key = _make_key(sql_type.member)
        return lambda value: tuple(map(range_key, value))
    return _array_key(sql_type) if sql_type.subtype is None else _range_key(sql_type)


def range_bound_key(range_type: SqlType) -> KeyFunction | None:
    """Return the order of a range's bounds: its subtype's, or its collation's."""
    if isinstance(range_type.base, UserRangeType):
        return range_type.base.bound_key
    assert range_type.subtype is not None
    return sort_key(range_type.subtype)


def _range_key(range_type: SqlType) -> KeyFunction:
    """Order ranges by where they begin, then by where they end; the empty one is first."""
    bound_key = range_bound_key(range_type)
    return lambda value: () if value[2] & IS_EMPTY else cuts(value, bound_key)


def _array_key(sql_type: SqlType) -> KeyFunction:
    """Order arrays by elements (NULL highest), then count, dimensions, sizes and bounds."""
    assert sql_type.element is not None
    element_key = sort_key(sql_type.element)

    def key(value: ArrayValue) -> tuple[Any, ...]:
        elements: tuple[Any, ...] = value.elements
        if element_key is not None:
            elements = tuple(HIGHEST if item is None else (element_key(item)) for item in elements)
        elif None in elements:
            elements = tuple(HIGHEST if item is None else item for item in elements)
        return elements, len(value.dims), value.dims, value.lower_bounds

    # A NULL must stay above a NaN, whose key is HIGHEST as well.
    if sql_type.element.base in (FLOAT4, FLOAT8, NUMERIC):
        return _number_array_key
    return key


def _number_array_key(value: ArrayValue) -> tuple[Any, ...]:
    elements = tuple((1, 0) if item is None else (0, _number_key(item)) for item in value.elements)
    return elements, len(value.dims), value.dims, value.lower_bounds


def _record_key(value: tuple[Datum, ...]) -> tuple[Any, ...]:
    keys: list[Any] = []
    for field, sql_type in zip(value, record_types(value), strict=True):
        if field is None:
            keys.append((1, 0))
            continue
        key = sort_key(sql_type)
        keys.append((0, field if key is None else key(field)))
    return tuple(keys)


def equals(sql_type: SqlType) -> Callable[[Datum, Datum], bool]:
    """Return the ``=`` of two datums of a type."""
    key = sort_key(sql_type)
    if key is None:
        return _plain_equals
    return lambda left, right: bool(key(left) == key(right))


def compare(sql_type: SqlType) -> Callable[[Datum, Datum], int]:
    """Return the three-way comparison of two datums of a type: -1, 0 or 1."""
    key = sort_key(sql_type)
    if key is None:
        return _plain_compare

    def compare_by_key(left: Datum, right: Datum) -> int:
        left, right = key(left), key(right)
        return -1 if left < right else 1 if right < left else 0

    return compare_by_key


def _plain_equals(left: Datum, right: Datum) -> bool:
    return bool(left == right)


def _plain_compare(left: Datum, right: Datum) -> int:
    return -1 if left < right else 1 if right < left else 0


def compatible(left: SqlType, right: SqlType) -> bool:
    """Tell whether values of both types compare as the same Python objects."""
    left, right = left.base, right.base
    if left is right:
        return True
    return any(left.name in family and right.name in family for family in _FAMILIES)


_WITHOUT_EQUALITY: Final = frozenset(
    (
        *("json", "jsonpath", "refcursor", "xml", "txid_snapshot", "pg_snapshot"),
        *(each.name for each in (*GEOMETRIC_TYPES, *SUMMARY_TYPES)),
    )
)
_WITHOUT_ORDER: Final = _WITHOUT_EQUALITY | {"xid", "cid", "aclitem", "pg_node_tree"}


def is_comparable(sql_type: SqlType, *, ordered: bool) -> bool:
    """Tell whether a type has an order, or at least an equality; fields are not looked at."""
    while sql_type.element is not None:
        sql_type = sql_type.element
    if isinstance(sql_type.base, ExtensionType):
        return sql_type.base.methods.order is not None
    return sql_type.base.name not in (_WITHOUT_ORDER if ordered else _WITHOUT_EQUALITY)


_ONE_FORM: Final = frozenset(
    {
        "bool",
        "int2",
        "int4",
        "int8",
        "oid",
        "text",
        "varchar",
        "name",
        "bytea",
        "date",
        "time",
        "timestamp",
        "timestamptz",
        "uuid",
        "inet",
        "cidr",
        "macaddr",
        "macaddr8",
        "money",
    }
)


def has_one_form(sql_type: SqlType) -> bool:
    """Tell whether equal values of a type also look the same, as 1.0 and 1.00 do not.

    It does not matter then which of them is taken, and an index has them as they are.
    """
    return sql_type.base.name in _ONE_FORM

"""What compiled expressions call besides SQL functions.

Array subscripts, ANY/ALL over arrays, row tests.

Source: PostgreSQL docs, "Arrays", "Row and Array Comparisons", "Comparison Functions and
Operators".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.errors import ArraySubscriptError, SqlError
from sql.types.array import DIMENSIONS_MAX, EMPTY_ARRAY, ArrayValue, too_many_dimensions
from sql.types.base import NO_TYPMOD
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.span import Span
    from sql.types.base import Datum, SqlType
    from sql.types.io import FormatContext


MISSING: Final = object()
"""What the cache of sub-query results answers before the first evaluation."""


def read_literal(target: SqlType, context: FormatContext, text: str, place: Span) -> Datum:
    """Read a literal of the statement. Raises its type's input errors, at its place."""
    try:
        return text_input(target, context)(text, NO_TYPMOD)
    except SqlError as error:
        raise error.of_literal(place) from None


def nest_arrays(values: Sequence[ArrayValue | None]) -> ArrayValue:
    """Make an array one dimension higher.

    ArraySubscriptError (2202E) unless the dimensions match.
    """
    first = next((v for v in values if v is not None), None)
    dims, bounds = ((), ()) if first is None else (first.dims, first.lower_bounds)
    elements: list[Datum] = []
    for value in values:
        if (((), ()) if value is None else (value.dims, value.lower_bounds)) != (dims, bounds):
            raise ArraySubscriptError(
                "multidimensional arrays must have array expressions with matching dimensions"
            )
        if value is not None:
            elements += value.elements
    if not elements:
        return EMPTY_ARRAY
    if len(dims) == DIMENSIONS_MAX:
        raise too_many_dimensions(len(dims) + 1)
    return ArrayValue(tuple(elements), (len(values), *dims), (1, *bounds))


def array_element(array: ArrayValue, indexes: tuple[int | None, ...]) -> Datum:
    """Return one element; NULL when an index is NULL.

    Out of bounds or the count is not the dimensions'.
    """
    if len(indexes) != len(array.dims):
        return None
    at = 0
    for index, size, low in zip(indexes, array.dims, array.lower_bounds, strict=True):
        if index is None or not low <= index < low + size:
            return None
        at = at * size + index - low
    return array.elements[at]


def array_slice(
    array: ArrayValue, bounds: tuple[tuple[int | None, int | None, bool, bool], ...]
) -> ArrayValue | None:
    """Return a sub-array; ``bounds``.

    (lower, upper, lower was given, upper was given) per dimension.

    A given bound that is NULL makes the result NULL; omitted ones are the dimension's.
    """
    if any(
        (low is None and has_low) or (up is None and has_up) for low, up, has_low, has_up in bounds
    ):
        return None
    if not array.dims or len(bounds) > len(array.dims):
        return EMPTY_ARRAY
    ranges = []
    for number, (size, low) in enumerate(zip(array.dims, array.lower_bounds, strict=True)):
        start, end = low, low + size - 1
        if number < len(bounds):
            lower, upper, _, _ = bounds[number]
            start = start if lower is None else max(start, lower)
            end = end if upper is None else min(end, upper)
        if start > end:
            return EMPTY_ARRAY
        ranges.append(range(start - low, end - low + 1))
    offsets = [0]
    for size, picked in zip(array.dims, ranges, strict=True):
        offsets = [base * size + index for base in offsets for index in picked]
    return ArrayValue(tuple(array.elements[at] for at in offsets), tuple(map(len, ranges)))


class HashedArray:
    """The elements of an array that ``= ANY`` or ``<> ALL`` looks into for every row."""

    __slots__ = ("hit", "keys", "miss", "of_null")

    def __init__(
        self, array: ArrayValue | None, to_key: Callable[[Datum], Any] | None, *, use_any: bool
    ) -> None:
        elements = () if array is None else array.elements
        present = [element for element in elements if element is not None]
        self.keys = frozenset(present if to_key is None else map(to_key, present))
        self.hit = use_any
        """The answer for what is there; ``miss``: for what is not; ``of_null``: for NULL."""
        is_known = array is not None and len(present) == len(elements)
        self.miss = not use_any if is_known else None
        self.of_null = None if array is None or elements else not use_any


def compare_elements(
    call: Callable[[Datum, Datum], Any],
    left: Datum,
    array: ArrayValue | None,
    *,
    strict: bool,
    stop: bool,
) -> bool | None:
    """Return ``left op ANY (array)`` if the answer to stop at is true, and else ``op ALL``."""
    if array is None:
        return None
    if not array.elements:
        return not stop
    if left is None and strict:
        return None
    result: bool | None = not stop
    for element in array.elements:
        value: bool | None = None
        if element is not None or not strict:
            value = call(left, element)
        if value is stop:
            return stop
        if value is None:
            result = None
    return result


def extreme(
    pick: Callable[..., Datum], to_key: Callable[[Datum], Any] | None, values: tuple[Datum, ...]
) -> Datum:
    """Return the non-NULL value that ``pick``, which is max or min, chooses; None without any."""
    present = [value for value in values if value is not None]
    return pick(present, key=to_key) if present else None


def row_is_null(row: tuple[Datum, ...] | None) -> bool:
    """Return ``row IS NULL``: true when every field is."""
    return row is None or all(field is None for field in row)


def row_is_not_null(row: tuple[Datum, ...] | None) -> bool:
    """Return ``row IS NOT NULL``: true when no field is NULL."""
    return row is not None and None not in row


def cast_array(
    convert: Callable[[Datum, Any], Datum], array: ArrayValue, context: Any
) -> ArrayValue:
    """Convert every element."""
    return ArrayValue(
        tuple([convert(element, context) for element in array.elements]),
        array.dims,
        array.lower_bounds,
    )

"""Arrays in another order along their first dimension: sorted, reversed, shuffled or sampled.

Source: PostgreSQL docs, "Array Functions and Operators".
"""

from functools import cmp_to_key, partial
from itertools import chain
from typing import Any

from sql.errors import FeatureNotSupported, InvalidParameterValue
from sql.functions.containers.rows import check_comparable, compare_records
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.functions.numbers.random_values import draw
from sql.types.array import EMPTY_ARRAY, ArrayValue
from sql.types.base import SqlType
from sql.types.catalog import is_row
from sql.types.compare import is_comparable, sort_key


def _items(array: ArrayValue) -> list[Any]:
    """Return the elements of one dimension; of several, a flat array for each first subscript."""
    if len(array.dims) < 2:
        return list(array.elements)
    size = len(array) // array.dims[0]
    return [ArrayValue(array.elements[at : at + size]) for at in range(0, len(array), size)]


def _with_items(array: ArrayValue, items: list[Any], bounds: tuple[int, ...] = ()) -> ArrayValue:
    if not items:
        return EMPTY_ARRAY
    elements = items if len(array.dims) == 1 else chain.from_iterable(i.elements for i in items)
    return ArrayValue(tuple(elements), (len(items), *array.dims[1:]), bounds or array.lower_bounds)


@implements("array_reverse(anyarray)")
def _reverse(array: ArrayValue) -> ArrayValue:
    return _with_items(array, _items(array)[::-1])


@implements(
    "array_sort(anyarray)",
    "array_sort(anyarray,bool)",
    "array_sort(anyarray,bool,bool)",
    types=True,
)
def _sort(array: ArrayValue, *options: bool, types: tuple[SqlType, ...]) -> ArrayValue:
    """Take as options whether to descend, and whether NULLs come first."""
    items, element = _items(array), types[0].element
    if len(items) < 2:
        return array
    assert element is not None, types
    if len(array.dims) == 1 and not is_comparable(element, ordered=True):
        raise FeatureNotSupported(
            f"could not identify a comparison function for type {element.display_name}"
        )
    check_comparable(element, ordered=True)
    if is_row(element) and len(array.dims) == 1:
        key: Any = cmp_to_key(partial(compare_records, ordered=True))
    else:
        key = sort_key(element if len(array.dims) == 1 else types[0])
    options = options or (False,)
    values = sorted((item for item in items if item is not None), key=key, reverse=options[0])
    nulls = [None] * (len(items) - len(values))
    return _with_items(array, nulls + values if options[-1] else values + nulls)


def _drawn(context: ExecutionContext, items: list[Any], count: int) -> list[Any]:
    for at in range(count):
        other = at + draw(context, len(items) - 1 - at)
        items[at], items[other] = items[other], items[at]
    return items[:count]


@implements("array_shuffle(anyarray)", context=True)
def _shuffle(context: ExecutionContext, array: ArrayValue) -> ArrayValue:
    items = _items(array)
    return _with_items(array, _drawn(context, items, len(items)))


@implements("array_sample(anyarray,int4)", context=True)
def _sample(context: ExecutionContext, array: ArrayValue, count: int) -> ArrayValue:
    items = _items(array)
    if not 0 <= count <= len(items):
        raise InvalidParameterValue(f"sample size must be between 0 and {len(items)}")
    return _with_items(array, _drawn(context, items, count), (1, *array.lower_bounds[1:]))

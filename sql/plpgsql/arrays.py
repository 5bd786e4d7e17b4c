"""Array variables that are changed in place.

An ``ArrayValue`` never changes, so filling one in a loop would copy it at each turn. A variable
whose elements are assigned or appended holds an ``OwnedArray`` instead, which nothing else refers
to. Subscripts and bounds are read from that; any other use makes it a plain value again.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder.bound import CallExpr, SubscriptExpr
from sql.functions.subscripts import set_element
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.plpgsql.frame import Frame
    from sql.types.base import Datum

_BOUNDS: Final = frozenset(
    ("array_length", "array_lower", "array_upper", "array_ndims", "cardinality")
)
_APPENDS_MAX: Final = 1 << 16
"""In a row. The next goes the usual way, where the limits of size and memory are looked at."""


class OwnedArray(ArrayValue):
    """An array whose elements are a list."""

    __slots__ = ()
    elements: Any


def settled(frame: Frame, slot: int) -> Datum:
    """Return a variable's value in a form that may be kept."""
    value = frame[slot]
    if type(value) is OwnedArray:
        value = frame[slot] = ArrayValue(tuple(value.elements), value.dims, value.lower_bounds)
    return value


def only_looks(expression: object) -> bool:
    """Tell whether an expression keeps nothing of the array that is its first operand."""
    if isinstance(expression, SubscriptExpr):
        return not any(is_slice for _, _, is_slice in expression.subscripts)
    return isinstance(expression, CallExpr) and expression.function.name in _BOUNDS


def changes_one_element(call: CallExpr) -> bool:
    """Tell whether a call's arguments are an array, a new element, and its subscripts if any."""
    return call.function.implementation is set_element or call.function.name == "array_append"


def put_in_place(frame: Frame, slot: int, value: Datum, *subscripts: int | None) -> bool:
    """Replace or append an element; False, with nothing done, for whatever is unusual."""
    array = frame[slot]
    if array is None or len(array.dims) != (len(subscripts) or 1):
        return False
    count = len(array.elements)
    offset = 0 if subscripts else count
    for at, low, size in zip(subscripts, array.lower_bounds, array.dims, strict=False):
        if at is None or not low <= at < low + size + (len(subscripts) == 1):
            return False
        offset = offset * size + at - low
    if offset == count and not (array.lower_bounds[0] + count + 1) % _APPENDS_MAX:
        return False
    if type(array) is not OwnedArray:
        array = frame[slot] = OwnedArray(array.elements, array.dims, array.lower_bounds)
        array.elements = list(array.elements)
    if offset < count:
        array.elements[offset] = value
    else:
        array.elements.append(value)
        array.dims = (count + 1,)
    return True

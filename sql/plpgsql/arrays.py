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
_END: Final = object()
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


def put_in_list(frame: Frame, slot: int, value: Datum, subscript: Any = _END) -> bool:
    """Replace or append an element in one dimension; False, with nothing done, for all else."""
    array = frame[slot]
    if array is None or subscript is None or len(array.dims) != 1:
        return False
    if type(array) is not OwnedArray:
        array = _owned(frame, slot)
    count, lower = array.dims[0], array.lower_bounds[0]
    offset = count if subscript is _END else subscript - lower
    if 0 <= offset < count:
        array.elements[offset] = value
    elif offset == count and (lower + count + 1) % _APPENDS_MAX:
        array.elements.append(value)
        array.dims = (count + 1,)
    else:
        return False
    return True


def put_in_matrix(frame: Frame, slot: int, value: Datum, *subscripts: int | None) -> bool:
    """Replace an element in several dimensions; False, with nothing done, if there is none."""
    array, offset = frame[slot], 0
    if array is None or len(array.dims) != len(subscripts):
        return False
    for at, lower, size in zip(subscripts, array.lower_bounds, array.dims, strict=True):
        if at is None or not lower <= at < lower + size:
            return False
        offset = offset * size + at - lower
    (array if type(array) is OwnedArray else _owned(frame, slot)).elements[offset] = value
    return True


def _owned(frame: Frame, slot: int) -> OwnedArray:
    shared = frame[slot]
    array = frame[slot] = OwnedArray((), shared.dims, shared.lower_bounds)
    array.elements = list(shared.elements)
    return array

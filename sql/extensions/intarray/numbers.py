"""What intarray takes for an array: the list of its elements, whatever its dimensions."""

from sql.errors import NullValueNotAllowed
from sql.types.array import ArrayValue


def numbers_of(array: ArrayValue) -> tuple[int, ...]:
    """Return the elements; NullValueNotAllowed (22004)."""
    if None in array.elements:
        raise NullValueNotAllowed("array must not contain nulls")
    return array.elements

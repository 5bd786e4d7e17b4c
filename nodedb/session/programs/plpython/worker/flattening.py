"""Any Python object as plain data of a SQL type's shape, for the node to read.

An array is ``(dimensions, elements)``, a row a list or its literal, most else ``str(value)``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.programs.plpython.worker.errors import CallRefused

if TYPE_CHECKING:
    from nodedb.session.programs.plpython.message import ValueShape

DIMENSIONS_MAX: Final = 6


def flatten(value: Any, shape: ValueShape) -> object:
    """Return a value in a shape. Raises CallRefused."""
    if value is None:
        return None
    match shape[0]:
        case "bool":
            return bool(value)
        case "bytes":
            return _bytes(value)
        case "array":
            return _array(value, shape[1])
        case "row":
            return _row(value, shape[1])
        case "void":
            message = 'PL/Python function with return type "void" did not return None'
            raise CallRefused("DatatypeMismatch", message)
        case _:
            return plain_text(value)


def plain_text(value: object) -> str:
    """Return an object's text, if SQL can hold it."""
    # By way of bytes, which leaves neither a subclass nor half a surrogate pair.
    text = str(value).encode().decode()
    if "\0" in text:
        raise CallRefused(
            "DatatypeMismatch",
            "could not convert Python object into cstring: "
            "Python string representation appears to contain null bytes",
        )
    return text


def is_sequence(value: object) -> bool:
    """Tell whether an object has items by number."""
    return hasattr(value, "__getitem__") and not isinstance(value, Mapping)


def _bytes(value: Any) -> bytes:
    if isinstance(value, (int, float, str)):
        message = "could not create bytes representation of Python object"
        raise CallRefused("ExternalRoutineException", message)
    return bytes(value)


def _array(value: Any, element: ValueShape) -> tuple[tuple[int, ...], list[object]]:
    """Take lists within for further dimensions, and other sequences for elements."""
    if not is_sequence(value):
        message = "return value of function with array return type is not a Python sequence"
        raise CallRefused("DatatypeMismatch", message)
    items = list(value)
    dimensions = [len(items)]
    while any(isinstance(item, list) for item in items):
        if not all(isinstance(item, list) and len(item) == len(items[0]) for item in items):
            message = "multidimensional arrays must have array expressions with matching dimensions"
            raise CallRefused("InvalidTextRepresentation", message)
        if len(dimensions) == DIMENSIONS_MAX:
            message = f"number of array dimensions exceeds the maximum allowed ({DIMENSIONS_MAX})"
            raise CallRefused("ProgramLimitExceeded", message)
        dimensions.append(len(items[0]))
        items = [inner for item in items for inner in item]
    return tuple(dimensions), [flatten(item, element) for item in items]


def _row(value: Any, fields: tuple[tuple[str, ValueShape], ...]) -> object:
    if isinstance(value, str):
        return plain_text(value)
    if not is_sequence(value):
        return [flatten(_field(value, name), shape) for name, shape in fields]
    if len(value) != len(fields):
        message = "length of returned sequence did not match number of columns in row"
        raise CallRefused("DatatypeMismatch", message)
    return [flatten(value[at], shape) for at, (_, shape) in enumerate(fields)]


def _field(value: object, name: str) -> object:
    try:
        return value[name] if isinstance(value, Mapping) else getattr(value, name)
    except KeyError:
        message = f'key "{name}" not found in mapping'
        remedy = "add the value None to the mapping with the key named after the column"
    except AttributeError:
        message = f'attribute "{name}" does not exist in Python object'
        remedy = "let the returned object have an attribute named after column with value None"
    raise CallRefused("UndefinedColumn", message, hint=f"To return null in a column, {remedy}.")

"""The methods of a path that convert an item to a number, a boolean or a string. All raise 22036.

Source: PostgreSQL docs, "SQL/JSON Path Operators and Methods".
"""

from collections.abc import Callable
from decimal import Decimal
from functools import partial
from math import isfinite
from typing import Any, Final

from sql.errors import (
    InvalidParameterValue,
    InvalidTextRepresentation,
    NonNumericJsonItem,
    NumericValueOutOfRange,
    SqlError,
)
from sql.functions.jsonpath.datetimes import JsonDatetime
from sql.functions.numbers.casts import float_to_numeric, numeric_to_int
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import INT4, INT8, NUMERIC
from sql.types.io import text_input
from sql.types.json.text import jsonb_canonical
from sql.types.numbers.numeric import numeric_in
from sql.types.scalar_text import bool_in, float_in
from sql.types.typmod import apply_typmod, typmod_in

_UNREADABLE: Final = (InvalidTextRepresentation, NumericValueOutOfRange)


class InvalidDecimalArgument(InvalidParameterValue):
    """A precision or scale that ``numeric`` lacks. Unlike other 22023, ``silent`` hides it."""


def _text_of(item: Any, method: str, kinds: str = "string or numeric") -> str:
    """Return a string, or the digits of a number."""
    if type(item) not in (str, int, Decimal):
        raise NonNumericJsonItem(
            f"jsonpath item method .{method}() can only be applied to a {kinds} value"
        )
    return item if isinstance(item, str) else jsonb_canonical(item)


def _invalid(text: str, method: str, type_name: str) -> SqlError:
    return NonNumericJsonItem(
        f'argument "{text}" of jsonpath item method .{method}() is invalid for type {type_name}'
    )


def _not_finite(method: str) -> SqlError:
    return NonNumericJsonItem(
        f"NaN or Infinity is not allowed for jsonpath item method .{method}()"
    )


def _to_double(item: Any) -> Any:
    """Check that a number or a text fits a double; a text becomes its number."""
    text = _text_of(item, "double")
    try:
        if isfinite(value := float_in(text)):
            return float_to_numeric(value) if isinstance(item, str) else item
        newer = _not_finite("double")
    except _UNREADABLE:
        newer = _invalid(text, "double", "double precision")
    raise NonNumericJsonItem(
        "string argument of jsonpath item method .double() is not a valid "
        "representation of a double precision number"
        if isinstance(item, str)
        else "numeric argument of jsonpath item method .double() is out of range for type "
        "double precision"
    ).in_18(message=newer.message)


def _to_integer(sql_type: SqlType, size: int, item: Any) -> Any:
    name = sql_type.display_name
    text = _text_of(item, name)
    try:
        if isinstance(item, str):
            return text_input(sql_type)(text, NO_TYPMOD)
        return numeric_to_int(Decimal(item), size)
    except _UNREADABLE:
        raise _invalid(text, name, name) from None


def _to_number(method: str, item: Any, *modifiers: int) -> Any:
    text = _text_of(item, method)
    try:
        if not (value := numeric_in(text)).is_finite():
            raise _not_finite(method)
        for name, modifier in zip(("precision", "scale"), modifiers, strict=False):
            if not -(2**31) <= modifier < 2**31:
                raise NonNumericJsonItem(
                    f"{name} of jsonpath item method .{method}() is out of range for type integer"
                )
        if modifiers:
            return apply_typmod(NUMERIC, value, typmod_in(NUMERIC, modifiers), explicit=True)
    except _UNREADABLE:
        raise _invalid(text, method, "numeric") from None
    except InvalidParameterValue as error:
        raise InvalidDecimalArgument(error.message) from None
    return value


def _to_boolean(item: Any) -> bool:
    if isinstance(item, bool):
        return item
    text = _text_of(item, "boolean", "boolean, string, or numeric")
    try:
        if text == text.strip():
            return (
                bool_in(text) if isinstance(item, str) else bool(text_input(INT4)(text, NO_TYPMOD))
            )
    except _UNREADABLE:
        pass
    raise _invalid(text, "boolean", "boolean")


def _to_string(item: Any) -> str:
    if isinstance(item, JsonDatetime):
        return item.text
    if isinstance(item, bool):
        return jsonb_canonical(item)
    return _text_of(item, "string", "boolean, string, numeric, or datetime")


CONVERSIONS: Final[dict[str, Callable[..., Any]]] = {
    "double": _to_double,
    "integer": partial(_to_integer, INT4, 4),
    "bigint": partial(_to_integer, INT8, 8),
    "number": partial(_to_number, "number"),
    "decimal": partial(_to_number, "decimal"),
    "boolean": _to_boolean,
    "string": _to_string,
}
"""By the method's name. Each takes the item, and then the method's arguments."""

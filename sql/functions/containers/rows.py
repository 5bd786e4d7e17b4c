"""Rows at run time: compared, given another value in a field, made values of a composite type.

Source: PostgreSQL docs, "Composite Type Comparison", "Modifying Composite Types".
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Final

from sql.errors import CannotCoerce, DatatypeMismatch, UndefinedFunction
from sql.functions.containers.domains import check_value
from sql.functions.registry import Cast, Function
from sql.types.catalog import RECORD, TEXT, UNKNOWN, is_row
from sql.types.compare import compare, is_comparable
from sql.types.io import binary_output, text_input, text_output
from sql.types.record import record_types, row_maker

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType
    from sql.types.record import Fields, RecordValue

_CASTS_MAX: Final = 256


def check_comparable(sql_type: SqlType, *, ordered: bool) -> None:
    """Raise 42883 for a field or an element that has no order, or no equality."""
    if not is_comparable(sql_type, ordered=ordered):
        what = "a comparison function" if ordered else "an equality operator"
        raise UndefinedFunction(f"could not identify {what} for type {sql_type.display_name}")


def compare_records(left: Row, right: Row, *, ordered: bool) -> int:
    """Compare by the first fields that differ; NULLs are equal, and above all values.

    Raises 42804 for rows of unlike fields, 42883 for a field that cannot be compared.
    """

    def by_value(sql_type: SqlType) -> Callable[[Datum, Datum], int]:
        check_comparable(sql_type, ordered=ordered)
        if is_row(sql_type):
            return lambda one, other: compare_records(one, other, ordered=ordered)
        return compare(sql_type)

    return _compare_fields(left, right, by_value)


def compare_images(left: Row, right: Row) -> int:
    """Compare as ``*<`` does: by the bytes of the fields, so that 1.0 is not 1.00."""
    return _compare_fields(left, right, _by_image)


def _by_image(sql_type: SqlType) -> Callable[[Datum, Datum], int]:
    write = binary_output(sql_type)
    return lambda one, other: (write(one) > write(other)) - (write(one) < write(other))


def _compare_fields(
    left: Row, right: Row, comparer: Callable[[SqlType], Callable[[Datum, Datum], int]]
) -> int:
    fields = zip(left, right, record_types(left), record_types(right), strict=False)
    for number, (one, other, sql_type, other_type) in enumerate(fields, 1):
        if sql_type is not other_type and {sql_type, other_type} != {TEXT, UNKNOWN}:
            raise DatatypeMismatch(
                f"cannot compare dissimilar column types {sql_type.display_name}"
                f" and {other_type.display_name} at record column {number}"
            )
        compared = comparer(sql_type)
        if one is None or other is None:
            order = (one is None) - (other is None)
        else:
            order = compared(one, other)
        if order:
            return order
    if len(left) != len(right):
        raise DatatypeMismatch("cannot compare record types with different numbers of columns")
    return 0


def field_setter(row_type: SqlType, fields: Fields, index: int) -> Function:
    """Return the function ``(row, value)`` that replaces a field; the others of NULL are NULL."""
    make = row_maker(fields)

    def assign(row: Row | None, value: Datum) -> RecordValue:
        values = [None] * len(fields) if row is None else list(row)
        values[index] = value
        return make(values)

    return Function(0, "set_field", (row_type, fields[index][1]), row_type, assign, strict=False)


def wrong_field_count(target: SqlType, *, given: int, wanted: int) -> CannotCoerce:
    """Return the error for a row that is too short or too long for a composite type."""
    return CannotCoerce(
        f"cannot cast type record to {target.display_name}",
        detail=f"Input has too {'few' if given < wanted else 'many'} columns.",
    )


def record_cast(target: SqlType, fields: Fields) -> Cast:
    """Return the cast of a record whose fields only its value knows; they convert as text."""
    make = row_maker(fields)

    def convert(context: ExecutionContext, row: Row) -> RecordValue:
        if len(row) != len(fields):
            raise wrong_field_count(target, given=len(row), wanted=len(fields))
        return make(
            _as_field(context, value, source, field)
            for value, source, field in zip(row, record_types(row), fields, strict=True)
        )

    function = Function(0, target.name, (RECORD,), target, convert, needs_context=True)
    return Cast(RECORD, target, "implicit", function)


@lru_cache(_CASTS_MAX)
def renewing_cast(target: SqlType, fields: Fields) -> Cast:
    """Return what gives a value from before ALTER TYPE the present fields; new ones are NULL."""
    make, types = row_maker(fields), tuple(sql_type for _, sql_type, _ in fields)

    def renew(row: RecordValue) -> RecordValue:
        if row.types == types:
            return row
        old = dict(zip(zip(row.names, row.types, strict=False), row, strict=False))
        return make(old.get(field[:2]) for field in fields)

    return Cast(target, target, "implicit", Function(0, target.name, (target,), target, renew))


@lru_cache(_CASTS_MAX)
def ancestor_cast(
    source: SqlType, target: SqlType, fields: Fields, places: tuple[int, ...]
) -> Cast:
    """Return the cast of a child's row to its ancestor's, whose fields it has at ``places``."""
    make = row_maker(fields)

    def convert(row: Row) -> RecordValue:
        return make(row[place] if place < len(row) else None for place in places)

    return Cast(source, target, "implicit", Function(0, target.name, (source,), target, convert))


def _as_field(
    context: ExecutionContext, value: Datum, source: SqlType, field: tuple[str, SqlType, int]
) -> Datum:
    _, target, typmod = field
    if source is target and typmod < 0:
        return value
    if value is not None:
        text = text_output(source, context.format)(value)
        value = text_input(target, context.format)(text, typmod)
    return check_value(context, target, value)

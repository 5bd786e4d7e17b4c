"""Datums as Python functions see them, and datums of what those give back.

The way back has two halves: the process makes plain data of any object, by the type's shape
(``nodedb.session.programs.plpython.worker.flattening``), and here those are read by the type's
input function.

Source: PostgreSQL docs, "PL/Python", "Data Values".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.catalog.lookup.row_types import fields_of
from sql.errors import FeatureNotSupported
from sql.functions.containers.domains import check_value
from sql.types import catalog as types
from sql.types.array import ArrayValue
from sql.types.base import NO_TYPMOD
from sql.types.domains import base_typmod
from sql.types.io import text_input, text_output
from sql.types.record import row_maker
from sql.types.record_literal import record_fields

if TYPE_CHECKING:
    from nodedb.session.programs.plpython.message import ValueShape
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.types.base import Datum, Row, SqlType

_NUMBERS: Final = (types.INT2, types.INT4, types.INT8, types.OID, types.FLOAT4, types.FLOAT8)
_AS_THEY_ARE: Final = frozenset((*_NUMBERS, types.NUMERIC, types.BOOL, types.BYTEA, types.TEXT))
_SHAPES: Final = {types.BOOL: "bool", types.BYTEA: "bytes", types.VOID: "void"}


def to_python(context: ExecutionContext, sql_type: SqlType, value: Datum) -> object:
    """Return a number, bytes, a list for an array, a dictionary for a row, else the text."""
    base = sql_type.base
    if value is None or base in _AS_THEY_ARE:
        return value
    if base.element is not None:
        items = [to_python(context, base.element, each) for each in value.elements]
        for length in reversed(value.dims[1:]):
            items = [items[at : at + length] for at in range(0, len(items), length)]
        return items
    if types.is_row(base):
        names = value.names or [f"f{number + 1}" for number in range(len(value))]
        fields = tuple((n, t, NO_TYPMOD) for n, t in zip(names, value.types, strict=True))
        return row_to_python(context, fields, value)
    return text_output(base, context.format)(value)


def row_to_python(context: ExecutionContext, fields: RowFields, row: Row) -> dict[str, object]:
    """Return a row's values by name."""
    return {
        name: to_python(context, sql_type, value)
        for (name, sql_type, _), value in zip(fields, row, strict=True)
    }


def shape_of(context: ExecutionContext, sql_type: SqlType, fields: RowFields = ()) -> ValueShape:
    """Return what the process has to know of a type; ``fields`` are those of a record."""
    base = sql_type.base
    if base.element is not None:
        return "array", shape_of(context, base.element)
    if types.is_row(base):
        fields = _fields(context, base, fields)
        return "row", tuple((name, shape_of(context, each)) for name, each, _ in fields)
    return (_SHAPES.get(base, "text"),)


def from_python(
    context: ExecutionContext,
    sql_type: SqlType,
    flat: object,
    typmod: int = NO_TYPMOD,
    fields: RowFields = (),
) -> Datum:
    """Return the datum of what the process has made for a type's shape, with domains checked."""
    if sql_type is types.VOID:
        return ""
    return check_value(context, sql_type, _read(context, sql_type, flat, typmod, fields))


def _read(
    context: ExecutionContext, sql_type: SqlType, flat: Any, typmod: int, fields: RowFields = ()
) -> Datum:
    base, typmod = sql_type.base, base_typmod(sql_type, typmod)
    if flat is None or base in _SHAPES:
        return flat
    if base.element is not None:
        dimensions, items = flat
        elements = tuple(_read(context, base.element, each, typmod) for each in items)
        return ArrayValue(elements, dimensions if elements else ())
    if not types.is_row(base):
        return text_input(base, context.format)(flat, typmod)
    fields = _fields(context, base, fields)
    if isinstance(flat, str):
        return row_maker(fields)(
            check_value(
                context,
                each,
                None if text is None else text_input(each, context.format)(text, modifier),
            )
            for (_, each, modifier), text in zip(
                fields, record_fields(flat, len(fields)), strict=True
            )
        )
    return row_maker(fields)(
        from_python(context, each, value, modifier)
        for (_, each, modifier), value in zip(fields, flat, strict=True)
    )


def _fields(context: ExecutionContext, row_type: SqlType, given: RowFields) -> RowFields:
    fields = fields_of(context.catalog, row_type)
    if fields is None and not given:
        raise FeatureNotSupported(
            "function returning record called in context that cannot accept type record"
        )
    return given if fields is None else fields

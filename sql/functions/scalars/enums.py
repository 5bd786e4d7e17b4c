"""Functions over enum types.

Their argument is looked at for its type only, as in ``enum_range(NULL::mood)``.

Source: PostgreSQL docs, "Enum Support Functions".
"""

from collections.abc import Iterable

from sql.catalog.descriptor import Enum, EnumLabel
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements
from sql.types.array import ArrayValue
from sql.types.base import SqlType

Types = tuple[SqlType, ...]


def _enum(context: ExecutionContext, types: Types) -> Enum:
    enum = context.catalog.snapshot.get(types[0].oid)
    assert isinstance(enum, Enum), types
    return enum


def _end(enum: Enum, labels: Iterable[EnumLabel]) -> int | None:
    return next((enum.checked(label) for label in labels), None)


@implements("enum_first(anyenum)", context=True, types=True)
def _first(context: ExecutionContext, _value: int | None, *, types: Types) -> int | None:
    enum = _enum(context, types)
    return _end(enum, enum.labels)


@implements("enum_last(anyenum)", context=True, types=True)
def _last(context: ExecutionContext, _value: int | None, *, types: Types) -> int | None:
    enum = _enum(context, types)
    return _end(enum, reversed(enum.labels))


@implements("enum_range(anyenum)", context=True, types=True)
def _range(context: ExecutionContext, _value: int | None, *, types: Types) -> ArrayValue:
    enum = _enum(context, types)
    return ArrayValue(tuple(map(enum.checked, enum.labels)))


@implements("enum_range(anyenum,anyenum)", context=True, types=True)
def _range_between(
    context: ExecutionContext, first: int | None, last: int | None, *, types: Types
) -> ArrayValue:
    enum = _enum(context, types)
    return ArrayValue(
        tuple(
            enum.checked(label)
            for label in enum.labels
            if (first is None or first <= label.position)
            and (last is None or label.position <= last)
        )
    )

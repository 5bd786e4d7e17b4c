"""Tells whether a column's old values can be read under the type that ALTER TABLE gives it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import Collate, ColumnRef, FunctionCall, TypeCast
from sql.binder.bound import CastExpr, ColumnVar
from sql.binder.statement import new_state
from sql.ddl.alter_table.relabel import is_relabel
from sql.ddl.distribution.succession import ValueChange
from sql.ddl.expressions.binding import bind_over
from sql.ddl.lookup import cast_between
from sql.ddl.naming.types import resolve_type
from sql.functions.builtin import REGISTRY
from sql.types.base import NO_TYPMOD
from sql.types.catalog import FLOAT4, FLOAT8, INT2, INT4, INT8, TEXT, VARBIT, VARCHAR
from sql.types.domains import base_typmod

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.catalog.descriptor import Column
    from sql.ddl.environment import DdlCatalog

_WIDER: Final = ((INT2, INT4), (INT2, INT8), (INT4, INT8), (FLOAT4, FLOAT8))


def value_change(env: DdlCatalog, old: Column, new: Column, using: Expression) -> ValueChange:
    """Judge a conversion. Migration tools write the plain cast out, as ``USING v::citext``."""
    match using:
        case ColumnRef() if using.parts[-1] == old.name:
            return _of_cast(env, _as_base(old), _as_base(new))
        case Collate():
            return value_change(env, old, new, using.operand)
        case TypeCast():
            kind, typmod = resolve_type(env.catalog, using.type_name)
            between = replace(old, type_oid=kind.oid, typmod=typmod)
            return _through(env, old, between, new, using.operand)
        case FunctionCall(args=(ColumnRef() as operand,)) if operand.parts[-1] == old.name:
            call = replace(using, args=(ColumnRef((old.name,)),))
            bound = bind_over(env, call, (old,), relation="", purpose="using")
            if not isinstance(bound, CastExpr | ColumnVar):
                return ValueChange.OTHER
            between = replace(old, type_oid=bound.type.oid, typmod=bound.typmod)
            return _through(env, old, between, new, operand)  # It is a cast, as ``citext(v)``.
        case _:
            return ValueChange.OTHER


def _through(
    env: DdlCatalog, old: Column, between: Column, new: Column, operand: Expression
) -> ValueChange:
    between = _as_base(between)
    first = value_change(env, old, between, operand)
    if first is ValueChange.SAME_VALUES and between.typmod != NO_TYPMOD:
        return ValueChange.OTHER  # An explicit cast cuts a long text off.
    changes = {first, _of_cast(env, between, _as_base(new))} - {ValueChange.NONE}
    return ValueChange.OTHER if len(changes) > 1 else max(changes, default=ValueChange.NONE)


def _as_base(column: Column) -> Column:
    typmod = base_typmod(column.type, column.typmod)
    return replace(column, type_oid=column.type.base.oid, typmod=typmod)


def _of_cast(env: DdlCatalog, old: Column, new: Column) -> ValueChange:
    source, target = old.type, new.type
    is_longer = source is target is VARBIT and NO_TYPMOD < old.typmod <= new.typmod
    if is_longer or is_relabel(old, new, is_utc=env.settings.is_utc):
        return ValueChange.NONE
    if (source, target) in _WIDER or (source in (TEXT, VARCHAR) and target is VARCHAR):
        return ValueChange.SAME_VALUES
    cast = cast_between(env, source.oid, target.oid)
    if cast is None or cast.method != "b" or new.typmod != NO_TYPMOD:
        return ValueChange.OTHER
    method, _ = new_state(env.catalog, REGISTRY, ()).resolver.pathway(source, target, "explicit")
    return ValueChange.NONE if method == "relabel" else ValueChange.SIGN

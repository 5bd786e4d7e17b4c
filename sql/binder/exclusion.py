"""The operators of an exclusion constraint: those that come with the types of its keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import OperatorName
from sql.binder.bound import BoundExpr, ColumnVar
from sql.binder.calling.operators import make_operator
from sql.binder.overloads.resolve import Resolver
from sql.binder.statement import new_state
from sql.catalog.base import FIRST_USER_ID, TypeDescriptor
from sql.catalog.descriptors.routines import UserOperator
from sql.functions.builtin import REGISTRY
from sql.functions.registry import Operator
from sql.span import NO_SPAN
from sql.types.base import NO_TYPMOD
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import SqlType


def operator_oid(snapshot: CatalogSnapshot, name: str, sql_type: SqlType) -> int:
    """Find an operator between two values of a type, whatever the search path; 0 if none is."""
    base = sql_type.base
    if not isinstance(base, ExtensionType):
        builtin = Resolver(REGISTRY).operator(name, base, base)
        return builtin.oid if isinstance(builtin, Operator) else 0
    descriptor = snapshot.get(base.descriptor_id)
    assert isinstance(descriptor, TypeDescriptor), base
    found = snapshot.find(UserOperator, descriptor.schema_id, name, (base.oid, base.oid))
    return 0 if found is None else found.id


def bind_conflict_test(
    catalog: Catalog, types: Sequence[SqlType], operators: Sequence[str]
) -> list[BoundExpr]:
    """Return what all holds for two keys that conflict, whose values are columns 0, 1, 2...

    UndefinedFunction (42883).
    """
    state, conditions = new_state(catalog, REGISTRY, ()), []
    for at, (sql_type, name) in enumerate(zip(types, operators, strict=True)):
        base = sql_type.base
        oid = operator_oid(catalog.snapshot, name, base)
        left, right = (ColumnVar(column, base, NO_TYPMOD) for column in (at, len(types) + at))
        named = OperatorName(name, "pg_catalog" if oid else "", oid if oid >= FIRST_USER_ID else 0)
        conditions.append(make_operator(state, named, left, right, NO_SPAN))
    return conditions

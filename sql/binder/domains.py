"""What a domain gives a column or a variable that has no default of its own.

Source: PostgreSQL docs, "CREATE DOMAIN".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.pins import pins_of
from sql.binder.bound import BoundExpr, Const
from sql.binder.coerce import coerce
from sql.binder.dispatch import bind
from sql.binder.scopes.scope import Scope
from sql.catalog.lookup.standard_domains import domain_of

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.types.base import SqlType


def type_default(state: BindState, sql_type: SqlType, typmod: int) -> BoundExpr:
    """Bind the default of a type: a domain's own, else NULL, which a domain may refuse."""
    domain = domain_of(state.catalog.snapshot, sql_type.oid) if sql_type.kind == "d" else None
    if domain is None:
        return Const(None, sql_type, typmod)
    if domain.default is None:
        return coerce(state, Const(None, sql_type.base), sql_type, "assignment")
    with state.stored(pins_of(domain.default)):
        return coerce(state, bind(state, domain.default, Scope()), sql_type, "assignment")

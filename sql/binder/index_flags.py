"""``UPDATE pg_index SET indisready = ...``, which migrations send around a bulk update (ADR 0179).

In PostgreSQL it stops the upkeep of indexes until a REINDEX. Here it counts its rows and changes
nothing, so the indexes stay right. Every other form is refused as any write to a catalog is.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import Assignment, Exists, FunctionCall, Not, NullLiteral, Select, Target, Update
from sql.ast.walk import walk
from sql.binder.bound import RulePlan
from sql.binder.query import bind_query
from sql.binder.state import BoundQuery
from sql.catalog.catalog import VirtualTable

if TYPE_CHECKING:
    from sql.ast.query import DmlStatement
    from sql.binder.state import BindState


def bind_index_flags(state: BindState, node: DmlStatement) -> BoundQuery | None:
    """Bind a whole statement of this form; None for any other."""
    if type(node) is not Update or node.table.name.name != "pg_index":
        return None
    match node:
        case Update(
            assignments=(Assignment(("indisready",), value, ()),), returning=(), with_clause=None
        ):
            table = state.catalog.find_relation(node.table.name)
        case _:
            return None
    if not isinstance(table, VirtualTable) or any(map(_is_refused, walk(value))):
        return None
    state.needs.require(table.oid, "w")  # Only a superuser has this privilege on a system table.
    where = Exists(Select((), node.from_items, node.where)) if node.from_items else node.where
    rows = bind_query(state, Select((Target(Not(value)),), (node.table,), where), None)
    return BoundQuery(RulePlan((rows.plan,), counted=0, returned=-1, columns=()), ())


def _is_refused(part: object) -> bool:
    """Tell whether it may be NULL, or an aggregate or a set, which would change the count."""
    return isinstance(part, FunctionCall | NullLiteral)

"""Which rows a role may write if it lacks EXECUTE on a function of the table's definition.

A target with a ``refusal`` refuses every new row. As in PostgreSQL, an update is exempt if it needs
no new result of the function. That depends on the values, because a trigger may change any column.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec import structs

from sql.executor.writes.target import Exemption
from sql.planner.compiler.tables import bind_target
from sql.planner.walk import used_columns

if TYPE_CHECKING:
    from sql.binder.bound import TargetTable
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Check, Index


def with_refusal(target: TargetTable, catalog: Catalog) -> TargetTable:
    """Check the routines that a statement has left to its target."""
    if not target.has_unchecked_routines:
        return target
    refusal = bind_target(target.table, catalog, catalog.user_id).refusal
    return replace(target, writer_id=catalog.user_id, refusal=refusal)


def exemption_of(target: TargetTable, catalog: Catalog) -> tuple[Exemption, TargetTable] | None:
    """Return the updates that a refusal does not apply to, and the target that verifies them."""
    if not target.refusal or _is_refused(target, catalog, checks=target.table.checks):
        return None
    table, generated = target.table, dict(target.generated)
    kept = frozenset(at for at in generated if _is_refused(target, catalog, generated=at))
    watched = set(kept)
    if _is_refused(target, catalog, indexes=table.indexes):
        # PostgreSQL makes new entries in all indexes if a column of any has changed.
        parts = *target.index_expressions.values(), *target.index_predicates.values()
        watched.update(table.clustering_key, _inputs(target, parts))
        for index in table.indexes:
            watched.update(index.include, (key.position for key in index.keys if key.position >= 0))
    watched |= _inputs(target, tuple(generated[at] for at in generated.keys() & watched))
    computed = tuple(each for each in target.generated if each[0] not in kept)
    exemption = Exemption(tuple(watched - generated.keys()), kept)
    return exemption, replace(target, generated=computed, refusal="")


def _inputs(target: TargetTable, expressions: tuple[object, ...]) -> set[int]:
    used = used_columns(expressions)
    return {at for at, column in enumerate(target.row_columns) if column.id in used}


def _is_refused(
    target: TargetTable,
    catalog: Catalog,
    *,
    checks: tuple[Check, ...] = (),
    indexes: tuple[Index, ...] = (),
    generated: int = -1,
) -> bool:
    """Tell whether the writer lacks EXECUTE for these parts of the table's definition."""
    columns = tuple(
        each
        if each.position == generated or each.is_virtual
        else structs.replace(each, generated=None)
        for each in target.table.columns
    )
    part = structs.replace(target.table, columns=columns, checks=checks, indexes=indexes)
    return bool(bind_target(part, catalog, target.writer_id).refusal)

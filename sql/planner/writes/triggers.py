"""Triggers planned: which of a table's fire, with their conditions compiled.

That depends on session_replication_role, which is therefore part of a plan's key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.ast.pins import as_stored_expression
from sql.binder.overloads.user_routines import check_execute
from sql.binder.statement import new_state
from sql.binder.trigger_condition import bind_trigger_condition
from sql.binder.virtual_columns import expanded
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.triggers import is_active
from sql.catalog.lookup.row_types import row_type
from sql.executor.joins.join import LoopCode
from sql.executor.writes.triggers import RowShape, TableTriggers, TriggerCode
from sql.functions.builtin import REGISTRY
from sql.functions.programs import TriggerCall
from sql.functions.services.trigger_functions import source_columns
from sql.planner.compiler.codegen import condition_function, positions
from sql.planner.plan import code
from sql.planner.walk import called_functions

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.triggers import Trigger
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def plan_triggers(
    table: Table, catalog: Catalog, fits: Callable[[Row], bool] | None = None
) -> TableTriggers | None:
    """Return the triggers of a table, or of the view that it stands for; None if none fires.

    ``fits`` tells whether a row is within a partition's bounds.
    """
    active = [each for each in table.triggers if is_active(each, is_replica=catalog.is_replica)]
    if not active:
        return None
    relation = catalog.relation_by_id(table.id)
    assert isinstance(relation, Table | View), table.id
    fields = tuple((c.name, c.type, c.typmod) for c in table.visible_columns)
    planned = TableTriggers(RowShape(table), {})
    for trigger in active:
        condition, is_pure = _condition(table, trigger, catalog)
        for event in trigger.events:
            call = TriggerCall(
                routine_id=trigger.function_id,
                name=trigger.name,
                timing=trigger.timing.upper(),
                level="ROW" if trigger.for_each_row else "STATEMENT",
                operation=event.upper(),
                relation=relation,
                schema_name=catalog.schema_name(table.schema_id),
                row_type=row_type(relation),
                fields=fields,
                arguments=trigger.arguments,
                old_table=trigger.old_table,
                new_table=trigger.new_table,
            )
            bounds = fits if trigger.parent_id and event == "insert" else None
            planned.codes.setdefault((call.timing, call.level, call.operation), []).append(
                TriggerCode(
                    trigger, call, planned.shape, condition, is_pure, source_columns(call), bounds
                )
            )
    return planned


def _condition(table: Table, trigger: Trigger, catalog: Catalog) -> tuple[LoopCode | None, bool]:
    """Compile WHEN, and tell whether it only computes."""
    if trigger.condition is None:
        return None, True
    state = new_state(catalog, REGISTRY, ())
    stored = as_stored_expression(trigger.condition)
    with state.stored(stored.pins):
        bound = bind_trigger_condition(state, table, stored)
    columns = {
        **positions([c.id for c in bound.old], "row[0]"),
        **positions([c.id for c in bound.new], "row[1]"),
    }
    is_pure = not any(
        function.call is not None or function.volatility == "volatile"
        for function in called_functions(bound.expression)
    )
    condition = code(condition_function(expanded(state, bound.expression), columns, None))
    return _with_execute_check(condition, tuple(state.needs.routines)), is_pure


def _with_execute_check(compiled: LoopCode, routine_ids: tuple[int, ...]) -> LoopCode:
    """Have WHEN ask for EXECUTE on its routines when it runs."""
    if not routine_ids:
        return compiled

    def checked(rows: object, context: ExecutionContext) -> Any:
        check_execute(context.catalog, routine_ids)
        return compiled.call(rows, context)

    return LoopCode(checked, is_async=compiled.is_async)

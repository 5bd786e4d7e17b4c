"""TABLESAMPLE as a condition on the rows of a table.

Source: PostgreSQL docs, "SELECT", "TABLESAMPLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import (
    CallExpr,
    Const,
    FilterPlan,
    HierarchyScan,
    LimitPlan,
    SortItem,
    SortPlan,
    TableScan,
)
from sql.binder.coerce import coerce_to_required
from sql.binder.dispatch import bind
from sql.binder.state import var_of
from sql.catalog.keys import row_identity
from sql.errors import FeatureNotSupported, InvalidTablesampleArgument, UndefinedObject
from sql.functions.columns.sampling import DRAWN, SAMPLE_METHODS, SAMPLE_SIZE, SAMPLED, SAMPLED_ONCE
from sql.types.catalog import BOOL, FLOAT4, FLOAT8, INT4, INT8

if TYPE_CHECKING:
    from sql.ast.query import TableRef, TableSample
    from sql.binder.bound import BoundExpr, LogicalPlan
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine


def bind_sample(state: BindState, node: TableRef, plan: LogicalPlan, scope: Scope) -> LogicalPlan:
    """Leave the rows of the sample. Raises 0A000, 42704, 2202H for what cannot be sampled."""
    sample = node.sample
    assert sample is not None
    if not isinstance(plan, TableScan | HierarchyScan):
        raise FeatureNotSupported(
            "TABLESAMPLE clause can only be applied to tables and materialized views",
            span=node.span,
        )
    is_by_count = sample.method not in SAMPLE_METHODS
    if is_by_count and handler_of(state.catalog, sample.method) is None:
        raise UndefinedObject(
            f"tablesample method {sample.method} does not exist", span=sample.span
        )
    if len(sample.args) != 1:
        raise InvalidTablesampleArgument(
            f"tablesample method {sample.method} requires 1 argument, not {len(sample.args)}",
            span=sample.span,
        )
    clause, scope.clause = scope.clause, "from function"
    size = bind(state, sample.args[0], scope)
    args = [coerce_to_required(state, size, INT8 if is_by_count else FLOAT4, "TABLESAMPLE")]
    if is_by_count:
        scope.clause = clause
        return _so_many(plan, sample, args[0])
    if sample.seed is None:
        args.append(Const(plan.columns[0].id, INT4))
    else:
        seed = bind(state, sample.seed, scope)
        args.append(coerce_to_required(state, seed, FLOAT8, "REPEATABLE"))
    scope.clause = clause
    if type(plan) is HierarchyScan:
        args += (var_of(plan.origin), var_of(plan.key))
    else:
        args += [var_of(plan.columns[position]) for position in row_identity(plan.table)]
    function = SAMPLED_ONCE if sample.seed is None else SAMPLED
    return FilterPlan(plan, CallExpr(function, tuple(args), BOOL, span=sample.span))


def handler_of(catalog: Catalog, method: str) -> Routine | None:
    """Find the handler of SYSTEM_ROWS by its name, in any schema."""
    named = catalog.routines_named(method)
    return next((each for each in named if each.library.endswith("tsm_system_rows")), None)


def _so_many(plan: LogicalPlan, sample: TableSample, count: BoundExpr) -> LogicalPlan:
    """Keep the rows that draw the lowest random numbers. That reads the whole table."""
    if sample.seed is not None:
        raise FeatureNotSupported(
            f"tablesample method {sample.method} does not support REPEATABLE", span=sample.span
        )
    drawn = SortPlan(plan, (SortItem(CallExpr(DRAWN, (), FLOAT8)),))
    return LimitPlan(drawn, CallExpr(SAMPLE_SIZE, (count,), INT8), None)

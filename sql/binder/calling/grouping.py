"""GROUP BY: expressions rewritten over the grouped rows, which is where 42803 comes from.

Source: PostgreSQL docs, "GROUP BY Clause", "GROUPING SETS, CUBE, and ROLLUP".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder.bound import (
    AggregateCall,
    AggregatePlan,
    BoundExpr,
    ColumnVar,
    Const,
    LogicalPlan,
    OutputColumn,
    ParameterRef,
    SubqueryExpr,
)
from sql.binder.state import var_of
from sql.binder.tree import (
    EXPRESSION_CLASSES,
    expression_key,
    location,
    transform,
    transform_children,
)
from sql.catalog.keys import identifying_positions
from sql.errors import GroupingError

if TYPE_CHECKING:
    from sql.binder.scopes.scope import Scope
    from sql.binder.scopes.select_context import SelectContext
    from sql.binder.state import BindState
    from sql.span import Span


class Grouping:
    """The grouped form of one SELECT: rewrites expressions and builds the AggregatePlan."""

    def __init__(
        self,
        state: BindState,
        scope: Scope,
        groups: list[BoundExpr],
        sets: list[tuple[int, ...]] | None,
    ) -> None:
        self._state = state
        self._scope = scope
        self._groups: list[tuple[OutputColumn, BoundExpr]] = []
        self._by_key: dict[Any, OutputColumn] = {}
        self._sets = sets
        self._complex = False
        self._in_subquery = False
        self._in_direct = False
        for expression in groups:
            self._add_group(expression)
        self._written = len(groups)
        self._local = _local_columns(scope)

    def _add_group(self, expression: BoundExpr) -> OutputColumn:
        name = expression.name if isinstance(expression, ColumnVar) else "group"
        origin = self._state.plan_columns.origins.get(getattr(expression, "id", 0), (0, 0))
        column = self._state.plan_columns.new(name, expression.type, expression.typmod, *origin)
        if isinstance(expression, ColumnVar):
            shape = self._state.plan_columns.record_shapes.get(expression.id)
            if shape is not None:
                self._state.plan_columns.record_shapes[column.id] = shape
        else:
            self._complex = True
        self._groups.append((column, expression))
        self._by_key.setdefault(expression_key(expression), column)
        return column

    def check_groupings(self, context: SelectContext) -> None:
        """Raise GroupingError (42803) for arguments of GROUPING: that comes before other faults."""
        for _, args, span in context.groupings:
            for argument in args:
                self._group_index(argument, span)

    def output(self, expression: BoundExpr) -> BoundExpr:
        """Rewrite an output. One that GROUP BY names is NULL in other sets, even a constant."""
        for column, grouped in () if self._sets is None else self._groups[: self._written]:
            if grouped is not expression:
                continue
            if isinstance(expression, ColumnVar):
                return replace(expression, id=column.id)
            return var_of(column, span=location(expression))
        return self.over_groups(expression)

    def over_groups(self, expression: BoundExpr) -> BoundExpr:
        """Rewrite an expression over the grouped rows. Raises GroupingError (42803)."""
        result: BoundExpr = transform(expression, self._rewrite)
        return result

    def _rewrite(self, node: Any) -> Any:
        kind = type(node)
        if kind is ColumnVar:
            column = self._by_key.get(node.id)
            if column is None:
                if node.id not in self._local:
                    return node
                column = self._dependent(node)
            return ColumnVar(
                column.id, node.type, node.typmod, node.name, node.qualifier, node.span
            )
        if kind is Const or kind is ParameterRef:
            return node
        if self._complex and kind in _EXPRESSIONS:
            column = self._by_key.get(expression_key(node))
            if column is not None:
                return var_of(column, span=node.span)
        if kind is SubqueryExpr and not self._in_subquery:
            self._in_subquery = True
            try:
                return transform_children(node, self._rewrite)
            finally:
                self._in_subquery = False
        return None

    def _dependent(self, node: ColumnVar) -> OutputColumn:
        """Add a column that the grouped primary key of its table determines, or raise 42803."""
        if not self._key_is_grouped(node):
            name = f"{node.qualifier}.{node.name}" if node.qualifier else node.name
            if self._in_subquery:
                message = f'subquery uses ungrouped column "{name}" from outer query'
            else:
                message = (
                    f'column "{name}" must appear in the GROUP BY clause '
                    "or be used in an aggregate function"
                )
            detail = ""
            if self._in_direct:
                detail = (
                    "Direct arguments of an ordered-set aggregate must use only grouped columns."
                )
            raise GroupingError(message, span=node.span, detail=detail)
        position = len(self._groups)
        column = self._add_group(
            ColumnVar(node.id, node.type, node.typmod, node.name, node.qualifier)
        )
        if self._sets is not None:
            self._sets = [(*s, position) for s in self._sets]
        return column

    def _key_is_grouped(self, node: ColumnVar) -> bool:
        for item in self._scope.all_items:
            scan = item.scan
            if scan is None or not (key := identifying_positions(scan.table)):
                continue
            if not any(c.id == node.id for c in scan.columns):
                continue
            everywhere = set(range(self._written))
            for indexes in self._sets or ():
                everywhere &= set(indexes)
            grouped = {
                e.id
                for i, (_, e) in enumerate(self._groups)
                if i in everywhere and isinstance(e, ColumnVar)
            }
            is_grouped = all(scan.columns[p].id in grouped for p in key)
            if is_grouped and self._state.recorder is not None:
                self._state.recorder.keys.add(scan.table.id)
            return is_grouped
        return False

    def plan(self, source: LogicalPlan, context: SelectContext) -> AggregatePlan:
        """Build the plan node; call it after everything has been rewritten."""
        aggregates = tuple((c, self._with_direct(call)) for c, call in context.aggregates)
        groupings = tuple(
            (column, tuple(self._group_index(a, span) for a in args))
            for column, args, span in context.groupings
        )
        sets = None if self._sets is None else tuple(self._sets)
        return AggregatePlan(source, tuple(self._groups), aggregates, sets, groupings)

    def _with_direct(self, call: AggregateCall) -> AggregateCall:
        """Compute direct arguments from the group's row: what is not grouped by is NULL there."""
        if not call.direct:
            return call
        self._in_direct = True
        try:
            return replace(call, direct=tuple(self.over_groups(a) for a in call.direct))
        finally:
            self._in_direct = False

    def _group_index(self, argument: BoundExpr, span: Span) -> int:
        key = expression_key(argument)
        for index, (_, expression) in enumerate(self._groups[: self._written]):
            if expression_key(expression) == key:
                return index
        raise GroupingError(
            "arguments to GROUPING must be grouping expressions of the associated query level",
            span=place if (place := location(argument)).start >= 0 else span,
        )


_EXPRESSIONS: Final = frozenset(EXPRESSION_CLASSES)


def _local_columns(scope: Scope) -> set[int]:
    return {
        e.id
        for item in scope.all_items
        for e in (*item.expressions, *item.presence())
        if isinstance(e, ColumnVar)
    }

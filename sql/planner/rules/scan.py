"""Planning the leaves: tables by their best access path, VALUES, functions, sequences."""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.executor.joins.lookups_together import KEY_ROWS_MAX
from sql.executor.scan import (
    FunctionScanNode,
    OneRowNode,
    ScannedCall,
    SequenceScanNode,
    StagedNode,
    TableScanNode,
    ValuesNode,
)
from sql.executor.searches.bitmap import BitmapScanNode
from sql.functions.json.records import RECORD_READERS
from sql.planner.access_paths.access import (
    AccessPath,
    Sargable,
    hashable_operator,
    index_keys,
    sargables,
)
from sql.planner.access_paths.empty_scans import contradiction_test, finds_nothing
from sql.planner.access_paths.indexes import readable_indexes
from sql.planner.access_paths.predicates import REFUTED_SCANS, Premises
from sql.planner.access_paths.spans import span_maker
from sql.planner.analysis.draws import drawn_sequences
from sql.planner.analysis.effects import may_run_ahead
from sql.planner.analysis.mixed_times import are_mixed, restated_list
from sql.planner.compiler.codegen import positions, row_function, value_function
from sql.planner.compiler.tables import table_access
from sql.planner.estimates import estimate as est
from sql.planner.foreign import plan_foreign_scan
from sql.planner.index_selection.path_choice import PathChoice, choose_paths, reading_cost
from sql.planner.index_selection.path_costs import filter_share, path_share
from sql.planner.index_selection.rules_search import plan_search
from sql.planner.index_selection.search_conditions import note_statistics
from sql.planner.joins.different_values import different_values
from sql.planner.joins.lookup import finish_scan
from sql.planner.partitions.pruning import EXCLUSION
from sql.planner.plan import NOTHING, NodeSource
from sql.planner.strategies import SHORTCUTS
from sql.planner.walk import (
    called_functions,
    free_columns,
    has_semi_join_form,
    used_columns,
)
from sql.types.catalog import BOOL, RECORD, is_row
from sql.types.compare import compatible

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.node import PlanNode
    from sql.planner.compiler.writer import Compiled
    from sql.planner.plan import (
        Planner,
        Want,
    )
    from sql.types.base import SqlType

_FEW: Final = 10
"""A scan that is so many times cheaper than the sub-query of an IN gains little by its values."""


def plan_one_row(
    self: Planner, _plan: b.OneRow, conditions: list[Any], _needed: set[int], _want: Want
) -> PlanNode:
    """Plan SELECT without FROM."""
    node = OneRowNode(())
    node.total_cost = est.CPU_TUPLE
    return self.finish(node, conditions)


def plan_table_scan(
    self: Planner, plan: b.TableScan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Choose the access path of a table."""
    if plan.table.foreign is not None:
        return plan_foreign_scan(self, plan, conditions, needed, want)
    self.origins.add(plan)
    table = plan.table
    note_statistics(self, plan, conditions)
    own = {c.id for c in plan.columns}
    for column in plan.columns:
        self.names[column.id] = f"{plan.alias}.{column.name}"
    pushed = [c for c in conditions if not has_semi_join_form(c)]
    readable = readable_indexes(self.catalog, plan, pushed, self.origins, self.ordered)
    found = sargables(readable.conditions, own | readable.columns)
    for sargable in found:
        sargable.condition = readable.originals.get(id(sargable.condition), sargable.condition)
    looked_up = []
    if b.SubqueryExpr in map(type, conditions):
        keys = [key for index in (None, *readable.indexes) for key in index_keys(plan, index)]
        indexed = {column for key in keys for column in (key.column, key.equal_column)} & own
        looked_up = [s for c in conditions if (s := in_subquery(self, c, indexed)) is not None]

    def read_by(path: AccessPath) -> set[int]:
        """Return the columns that are looked at when a path was taken."""
        done = path.fulfilled
        rest = tuple(c for c in conditions if not any(c is each for each in done))
        return needed | used_columns(rest)

    choice = choose_paths(self, plan, readable, found, pushed, want, read_by)
    # Where few rows are read anyway, it may be cheaper to look them up in the sub-query's table.
    for listed in sorted(looked_up, key=lambda each: tried_list(self, each.condition).total_cost):
        if not choice.used or tried_list(self, listed.condition).total_cost < choice.cost * _FEW:
            choice = choose_paths(self, plan, readable, [*found, listed], pushed, want, read_by)
            found += [listed] if any(listed in path.fixed for path in choice.paths) else []
    source = NodeSource(plan, conditions, needed, want)
    search = plan_search(self, source, choice) if table.has_unordered_indexes else None
    choice = choice._replace(cost=reading_cost(self, choice, want))
    node = search[0] if search else _read_paths(self, plan, choice, read_by)
    not_null = frozenset(
        c.id
        for c, d in zip(plan.columns, table.columns, strict=True)
        if d.not_null and not d.dropped
    ) | {plan.columns[p].id for p in table.clustering_key if p not in table.nullable_tenant}
    self.non_null[id(node)] = not_null
    self.nodes.append(node)
    never = any(s.comparison == "null" and s.column in not_null for s in found)
    if self.avoids(REFUTED_SCANS) or (self.open_appends and not self.avoids(EXCLUSION)):
        never = never or Premises(self.origins, pushed).break_a_check(self.catalog, plan)
    rows = est.table_rows(table)
    if never or (not choice.used and finds_nothing(self.origins, plan, rows, found, conditions)):
        return self.filter_once(node, [b.Const(False, BOOL)])  # noqa: FBT003
    known = [s.condition for s in found if s.comparison == "not null" and s.column in not_null]
    rest = [c for c in conditions if c not in known and c not in choice.fulfilled]
    if rest and type(node) is TableScanNode:
        node.is_contradictory = contradiction_test(plan, node.rows, conditions)
    fetched = node.rows
    if search or not free_columns(choice.used) <= own:
        node = self.finish(node, search[1] if search else rest, source)
    else:
        node = finish_scan(self, node, rest, source)
    if choice.paths[0].predicate and not search:
        node.rows = max(1.0, fetched * filter_share(self, choice.paths[0], rest))
    return node


def tried_list(self: Planner, condition: b.SubqueryExpr) -> PlanNode:
    """Return the estimates of the sub-query of an IN."""
    return self.tried(condition.plan, [], {each.id for each in condition.plan.columns}, NOTHING)


def _read_paths(
    self: Planner, plan: b.TableScan, choice: PathChoice, read_by: Callable[[AccessPath], set[int]]
) -> StagedNode:
    """Return the node that reads what was chosen."""
    table = plan.table
    read = set[int]().union(*map(read_by, choice.paths))
    scans = [_scan_node(self, plan, path, reverse=choice.reverse) for path in choice.paths]
    if choice.joined is not None:
        read |= used_columns(choice.joined)
        read |= {plan.columns[position].id for position in table.clustering_key}
    positions_read = [n for n, c in enumerate(plan.columns) if c.id in read]
    for scan, path in zip(scans, choice.paths, strict=True):
        if len(positions_read) < len(plan.columns):
            scan.columns = frozenset(positions_read)
            if scan.access is not None and path.covers(read, plan.columns):
                scan.is_index_only = not self.avoids("indexonlyscan")
                if not scan.is_index_only:
                    scan.columns = None  # Asking for all columns fetches the rows.
        scan.rows = max(1.0, est.table_rows(table) * path_share(self, path))
        if scan.rows <= KEY_ROWS_MAX and _is_spread_key(path):
            scan.key_rows = scan.rows
        scan.width = est.table_width(table)
        scan.total_cost = choice.cost / len(scans)
        scan.startup_cost = 0.0 if path.index is None else 0.15
    if choice.joined is None:
        return scans[0]
    node = BitmapScanNode(scans, has_lanes=may_run_ahead(choice.joined))
    node.rows = node.children[0].rows = sum(scan.rows for scan in scans)
    node.width = scans[0].width
    node.total_cost = choice.cost
    node.details.append(("Recheck Cond", [choice.joined]))
    return node


def _is_spread_key(path: AccessPath) -> bool:
    """Tell whether a path is one key, or its first columns, in a table that has no home."""
    if path.table.home or path.table.is_replicated or path.ranges or path.skipped:
        return False
    return bool(path.fixed) and all(s.comparison == "=" and s.column >= 0 for s in path.fixed)


def in_subquery(self: Planner, condition: Any, indexed: set[int]) -> Sargable | None:
    """Take ``column IN (uncorrelated sub-query)`` as look-ups of the sub-query's rows."""
    if not isinstance(condition, b.SubqueryExpr) or condition.kind != "any":
        return None
    if len(condition.equalities) != 1 or len(condition.plan.columns) != 1:
        return None
    left, variable, operator = condition.equalities[0]
    left, is_mixed = without_label(left), are_mixed(operator.left, operator.right)
    if (
        not isinstance(left, b.ColumnVar)
        or left.id not in indexed
        or variable.id != condition.plan.columns[0].id
        or not (is_mixed or (hashable_operator(operator) and compatible(left.type, variable.type)))
        or free_columns(condition.plan)
        or self.avoids(SHORTCUTS)
    ):
        return None
    array = b.SubqueryExpr("array", condition.plan, condition.type)
    keys = different_values(self, variable, tried_list(self, condition).rows)
    share = keys / self.origins.distinct(left)
    values = restated_list(left.type, variable.type, array) if is_mixed else array
    return Sargable(left.id, "in", (values,), condition, share=min(1.0, share))


def _scan_node(
    self: Planner, plan: b.TableScan, path: AccessPath, *, reverse: bool
) -> TableScanNode:
    layout = [c.id for c in plan.columns]
    options: dict[str, Any] = {"reverse": reverse}
    sub_plans: list[Any] = []
    if path.used:
        expressions, make = span_maker(path)
        values = value_function(expressions, self.plan_subquery)
        options["spans"], options["spans_async"] = compose_spans(values, make)
        sub_plans = list(values.sub_plans)
    if path.index is not None:
        options["access"] = table_access(self.catalog, plan.table)
        options["index_id"] = path.index.index_id
    node = TableScanNode(layout, plan.table, plan.alias, **options)
    node.sub_plans += sub_plans
    order = path.order()
    if reverse:
        order = tuple((c, not d, not n) for c, d, n in order)
    node.order = order
    self.constants[id(node)] = path.constants()
    if path.used:
        node.details.append(("Index Cond", list(dict.fromkeys(path.used))))
    self.nodes.append(node)
    return node


def compose_spans(values: Compiled, make: Callable[..., Any]) -> tuple[Callable[..., Any], bool]:
    """Return ``f(context) -> spans`` and whether it must be awaited."""
    compute = values.call
    if values.is_async:

        async def spans_async(context: Any) -> Any:
            return make(await compute(context))

        return spans_async, True
    return (lambda context: make(compute(context))), False


def plan_sequence_scan(
    self: Planner, plan: b.SequenceScan, conditions: list[Any], _needed: set[int], _want: Want
) -> PlanNode:
    """Plan a scan of a sequence."""
    node = SequenceScanNode([c.id for c in plan.columns], plan.sequence)
    return self.finish(node, conditions)


def plan_values(
    self: Planner, plan: b.ValuesPlan, conditions: list[Any], _needed: set[int], _want: Want
) -> PlanNode:
    """Plan VALUES."""
    rows = []
    sub_plans: list[Any] = []
    constant = all(isinstance(e, b.Const) for row in plan.rows for e in row)
    for row in plan.rows:
        if constant:
            rows.append(tuple(e.value for e in row))  # type: ignore[union-attr]
            continue
        compiled = value_function(row, self.plan_subquery)
        rows.append((compiled.call, compiled.is_async))
        sub_plans += compiled.sub_plans
    node = ValuesNode([c.id for c in plan.columns], rows, plan.alias, are_constant=constant)
    if self.calls.goes_row_by_row(plan.rows):
        node.batch_rows = 1
    elif not constant and any(is_async for _, is_async in rows):
        node.drawn = {
            start: drawn_sequences(chain(*plan.rows[start : start + node.batch_rows]))
            for start in range(0, len(rows), node.batch_rows)
        }
    node.sub_plans += sub_plans
    node.rows = float(max(1, len(rows)))
    node.total_cost = node.rows * est.CPU_TUPLE
    for column in plan.columns:
        self.names[column.id] = f"{plan.alias or chr(34) + '*VALUES*' + chr(34)}.{column.name}"
    return self.finish(node, conditions)


def function_call(
    self: Planner,
    expression: Any,
    layout: Sequence[int],
    width: int,
    *,
    composite: bool,
    expected: tuple[SqlType, ...] = (),
) -> ScannedCall:
    """Compile one call of a function scan or select list."""
    compiled = row_function([expression], positions(layout, "row"), self.plan_subquery, single=True)
    return ScannedCall(
        compiled.call,
        is_async=compiled.is_async,
        returns_set=isinstance(expression, b.CallExpr) and expression.function.returns_set,
        spread=composite,
        width=width,
        expected=expected,
    )


def plan_function_scan(
    self: Planner, plan: b.FunctionScan, conditions: list[Any], _needed: set[int], _want: Want
) -> PlanNode:
    """Plan functions in FROM."""
    calls = []
    at = 0
    for expression, width in zip(plan.calls, plan.widths, strict=True):
        types = tuple(column.type for column in plan.columns[at : at + width])
        at += width
        composite = width != 1 or is_row(expression.type)
        expected: tuple[SqlType, ...] = types if expression.type is RECORD else ()
        if (
            isinstance(expression, b.CallExpr)
            and expression.function.columns
            and not expression.function.call
        ):
            composite = True
            is_reader = expression.function.name in RECORD_READERS
            if not is_reader or tuple(t for _, t in expression.function.columns) == types:
                expected = ()
        calls.append(
            function_call(self, expression, (), width, composite=composite, expected=expected)
        )
        calls[-1].keeps_result = self.calls.keeps_result(expression)
    node = FunctionScanNode(
        [c.id for c in plan.columns], calls, plan.alias, ordinality=plan.ordinality
    )
    first = plan.calls[0]
    node.function_name = first.function.short_name if isinstance(first, b.CallExpr) else plan.alias
    node.rows = max(
        (f.rows or 1000.0 for f in called_functions(plan.calls) if f.returns_set), default=1.0
    )
    node.total_cost = node.rows * est.CPU_TUPLE
    for column in plan.columns:
        self.names[column.id] = f"{plan.alias}.{column.name}"
    return self.finish(node, conditions)

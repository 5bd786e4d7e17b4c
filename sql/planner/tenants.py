"""Finds the tenant of each scan and write of a statement, as expressions without columns.

A scan has a tenant if the statement's result is the same whichever rows of other tenants the scan
leaves out. That is a property of the statement, so it holds for every plan (PROTOCOL rule 160).

Two kinds of knowledge about columns meet here. *Facts* go up the tree: in every row of a node, a
column has a certain value or is NULL. *Demands* go down: a row does not matter unless a column has
that value. An equality turns a value, a fact or a demand into a demand for its other side. In

    SELECT ... FROM projects p LEFT JOIN tasks t ON t.tenant_id = p.tenant_id WHERE p.tenant_id = $1

the filter demands ``$1`` of ``p``, and the join passes that on to ``t``. What is not understood,
such as a LIMIT or a window, passes no demand on.

Without the other tenants' tasks, the join would take their projects for empty. Such false rows must
never arise, even to be dropped later: an expression could fail on them, or show what a view hides.
So outer joins and sub-queries rely only on *firm* values, which every plan tests before them.
The same goes for aggregates that are computed with, because another tenant's group may be partial.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.binder.analysis.labels import without_label
from sql.binder.tenant_functions import has_one_result
from sql.functions.containers.domains import CheckingCast
from sql.functions.foresight import may_route_by
from sql.functions.last_results import recalling
from sql.planner.access_paths.access import sargables, usable_indexes
from sql.planner.walk import (
    called_functions,
    children,
    conjuncts,
    is_volatile,
    rewrite,
    substitute,
    used_columns,
    walk,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from sql.catalog.descriptor import Index, Table


class _Value(NamedTuple):
    """A column's value. One that comes from another column is not firm: that join may be late."""

    expression: Any
    is_firm: bool


Known = dict[int, _Value]
"""The values of some columns, by the columns' ids."""
_VALUE_NODES: Final = frozenset(
    (
        *(b.Const, b.ParameterRef, b.CastExpr, b.CallExpr, b.FieldExpr, b.SubscriptExpr),
        *(b.CoalesceExpr, b.NullIfExpr, b.CaseOperand),
    )
)
_KEEPING_COLUMNS: Final = (b.SortPlan, b.LimitPlan, b.LockPlan, b.DistinctPlan, b.WindowPlan)
_CHANGES: Final = (b.UpdatePlan, b.DeletePlan, b.MergePlan)


class TenantUse(NamedTuple):
    """One scan of a table with ``distribute_by``, or one INSERT into it.

    ``values`` has an expression for each of those columns, or is None if any tenant may be meant.
    For an INSERT they are a guess from its first row, because each row goes where its key says.
    """

    table: Table
    values: tuple[Any, ...] | None
    is_written: bool
    unique_key: tuple[Index, tuple[Any, ...]] | None = None
    """Without ``values``: a unique index and the expressions for its key, if those are known."""


def tenant_uses(bound: b.BoundStatement, tables: Sequence[Table] = ()) -> list[TenantUse]:
    """Return all uses, the writes first. An INSERT's partitions are sought among ``tables``."""
    finder = _TenantFinder(tables, bound.plan)
    finder.visit(bound.plan, {}, {})
    return sorted(finder.uses, key=lambda use: not use.is_written)


def with_last_results(bound: b.BoundStatement) -> b.BoundStatement:
    """Return a statement whose tenants are a guess: stable routines give their last results."""

    def recalled(node: Any) -> Any | None:
        is_noted = type(node) is b.CallExpr and has_one_result(node)
        return replace(node, function=recalling(node.function)) if is_noted else None

    return replace(bound, plan=rewrite(bound.plan, recalled))


def tenant_columns(table: Table) -> tuple[int, ...]:
    """Return the positions of the columns that name a row's tenant; none without tenants."""
    return () if table.home else table.clustering_key[: len(table.distribute_by)]


def depends_on_session(values: tuple[Any, ...]) -> bool:
    """Tell whether a change of settings or of the role may change a tenant's expressions."""
    return any(each.volatility != "immutable" for each in called_functions(values)) or any(
        type(each) is b.CastExpr and each.method == "text" for each in walk(values)
    )


def may_change_session(bound: b.BoundStatement, tables: Iterable[Table]) -> bool:
    """Tell whether a statement on these tables may change a setting before its scans end."""
    if bound.runs_routines or any(f.name == "set_config" for f in called_functions(bound.plan)):
        return True
    return any(type(each) is b.TargetTable for each in walk(bound.plan)) and any(
        trigger.timing != "after" for table in tables for trigger in table.triggers
    )


class _TenantFinder:
    """Goes through one statement. ``outer`` is what is known of the enclosing queries' rows."""

    def __init__(self, tables: Sequence[Table], plan: Any) -> None:
        self.uses: list[TenantUse] = []
        self._tables = tables
        self._plan = plan
        self._written: set[int] = set()
        self._facts: dict[int, Known] = {}

    def visit(self, node: Any, demands: Known, outer: Known) -> None:
        """Note the uses in a plan or an expression."""
        if isinstance(node, (b.TableScan, b.HierarchyScan)):
            members = (node.table,) if isinstance(node, b.TableScan) else node.hierarchy.members
            values = list(map(_expressions(demands).get, [column.id for column in node.columns]))
            self._note(node.table, members, values, is_written=node.table.id in self._written)
        elif isinstance(node, b.JoinPlan):
            self._visit_join(node, demands, outer)
        elif hasattr(node, "input"):
            self._visit_above_input(node, demands, outer)
        elif not isinstance(node, b.RowLock):  # Its scan is in the input too.
            for child in children(node):
                self.visit(child, {}, outer)

    def _visit_above_input(self, node: Any, demands: Known, outer: Known) -> None:
        known = outer | self._facts_of(node.input)
        if demands and isinstance(node, b.AggregatePlan) and not _only_returns(self._plan, node):
            demands = _firm(demands)
        demands = _demands_on_input(node, demands, known)
        if isinstance(node, (b.FilterPlan, b.GuardedPlan)):
            known = outer | _firm(self._facts_of(node))  # Its sub-queries come after these.
        elif isinstance(node, b.InsertPlan):
            self._note_insert(node, known)
        elif isinstance(node, _CHANGES):
            self._written.add(node.scan.table.id)
        if isinstance(node, (b.InsertPlan, *_CHANGES)):
            for column in node.target.columns:  # A new row may have another tenant.
                known.pop(column.id, None)
        self.visit(node.input, demands, outer)
        for child in children(node):
            if child is not node.input and not (isinstance(node, _CHANGES) and child is node.scan):
                self.visit(child, {}, known)

    def _visit_join(self, join: b.JoinPlan, demands: Known, outer: Known) -> None:
        of_left = self._facts_of(join.left)
        facts = of_left | self._facts_of(join.right)
        if join.kind == "inner":
            left = right = _with_equalities(demands, [join.condition], outer | facts)
        elif join.kind == "full":
            left = right = _firm(demands)
        else:
            nullable = _with_equalities(_firm(demands), [join.condition], _firm(outer | facts))
            left, right = (demands, nullable) if join.kind == "left" else (nullable, demands)
        left, right = _among(join.left, left), _among(join.right, right)
        self.visit(join.left, left, outer)
        self.visit(
            join.right, right, outer | _firm(of_left) | _firm(left) if join.lateral else outer
        )
        self.visit(join.condition, {}, outer | _firm(facts))

    def _note_insert(self, insert: b.InsertPlan, known: Known) -> None:
        table, source = insert.target.table, insert.input
        if isinstance(source, b.ValuesPlan) and source.rows:
            known = _computed(zip(source.columns, source.rows[0], strict=True), {})
        given = _expressions(known)
        values = [each and as_value(substitute(each, given)) for each in insert.values]
        self._note(table, self._leaves(table), values, is_written=True)

    def _leaves(self, table: Table) -> Iterator[Table]:
        if table.partitioning is None:
            yield table
            return
        for each in self._tables:
            if table.id in each.parent_ids:
                yield from self._leaves(each)

    def _note(
        self, table: Table, members: Iterable[Table], values: list[Any], *, is_written: bool
    ) -> None:
        """Note a use of each member; ``values`` are parallel to the columns of ``table``."""
        by_name = {c.name: v for c, v in zip(table.columns, values, strict=False) if not c.dropped}
        for member in members:
            own = tuple([by_name.get(member.columns[at].name) for at in tenant_columns(member)])
            if not all(own):
                self.uses.append(TenantUse(member, None, is_written, _unique_key(member, by_name)))
            elif own:
                self.uses.append(TenantUse(member, own, is_written))

    def _facts_of(self, node: Any) -> Known:
        if id(node) not in self._facts:
            self._facts[id(node)] = _among(node, self._find_facts(node))
        return self._facts[id(node)]

    def _find_facts(self, node: Any) -> Known:
        if isinstance(node, b.JoinPlan):
            facts = self._facts_of(node.left) | self._facts_of(node.right)
            matched = _with_equalities({}, [node.condition], facts)
            nullable = {"inner": node, "left": node.right, "right": node.left}.get(node.kind)
            return facts if nullable is None else facts | _among(nullable, matched) | _firm(facts)
        if isinstance(node, (b.FilterPlan, b.GuardedPlan)):
            facts = self._facts_of(node.input)
            return facts | _demands_on_input(node, {}, facts) | _firm(facts)
        if isinstance(node, (b.ProjectPlan, b.AggregatePlan)):
            return _computed(_definitions(node), self._facts_of(node.input))
        return self._facts_of(node.input) if isinstance(node, _KEEPING_COLUMNS) else {}


def _only_returns(plan: Any, grouping: b.AggregatePlan) -> bool:
    """Tell whether nothing looks at a node's aggregates before all joins and filters are done."""
    while isinstance(plan, (b.ProjectPlan, b.SortPlan, b.LimitPlan)):
        plan = plan.input
    return _unread_results(plan, grouping) is not None


def _unread_results(node: Any, grouping: b.AggregatePlan) -> set[int] | None:
    """Return the columns in which a node hands those aggregates on; None if it may read them."""
    if node is grouping:
        return {column.id for column, _ in grouping.aggregates}
    if not isinstance(node, (b.ProjectPlan, b.FilterPlan, b.JoinPlan)):
        return None
    for source in children(node):
        if (results := _unread_results(source, grouping)) is None:
            continue
        readers = [each for each in children(node) if each is not source]
        if isinstance(node, b.ProjectPlan):
            readers = [each for each in readers if type(each) is not b.ColumnVar]
            results |= {c.id for c, each in _definitions(node) if used_columns(each) & results}
        return None if used_columns(tuple(readers)) & results else results
    return None


def _unique_key(table: Table, by_name: dict[str, Any]) -> tuple[Index, tuple[Any, ...]] | None:
    for index in usable_indexes(table):
        if index.unique and all(key.position >= 0 for key in index.keys):
            values = tuple([by_name.get(table.columns[key.position].name) for key in index.keys])
            if all(values):
                return index, values
    return None


def _demands_on_input(node: Any, demands: Known, known: Known) -> Known:
    """Return what a node demands of its only input, if ``demands`` are made of its own rows."""
    if isinstance(node, b.FilterPlan):
        return _among(node, _with_equalities(demands, [node.condition], known))
    if isinstance(node, b.GuardedPlan):
        return _among(node, _with_equalities(demands, node.conditions, known))
    if isinstance(node, b.SortPlan):
        return demands
    is_grouped = isinstance(node, b.AggregatePlan) and node.grouping_sets is None
    if not demands or not (is_grouped or isinstance(node, b.ProjectPlan)) or is_volatile(node):
        return {}
    sources = ((c.id, without_label(each)) for c, each in _definitions(node) if c.id in demands)
    found = {each.id: demands[made] for made, each in sources if type(each) is b.ColumnVar}
    if isinstance(node, b.ProjectPlan) and node.is_barrier:
        found = {column: value._replace(is_firm=False) for column, value in found.items()}
    return _among(node.input, found)


def _definitions(node: b.ProjectPlan | b.AggregatePlan) -> Iterable[tuple[b.OutputColumn, Any]]:
    if isinstance(node, b.AggregatePlan):
        return node.groups
    return zip(node.columns, node.expressions, strict=True)


def _computed(definitions: Iterable[tuple[b.OutputColumn, Any]], known: Known) -> Known:
    """Return the facts about columns that these expressions define."""
    return {c.id: value for c, each in definitions if (value := _value_of(each, known))}


def _among(node: Any, known: Known) -> Known:
    """Return what concerns a node's own columns."""
    return {c.id: known[c.id] for c in node.columns if c.id in known} if known else {}


def _firm(known: Known) -> Known:
    return {column: value for column, value in known.items() if value.is_firm}


def _expressions(known: Known) -> dict[int, Any]:
    return {column: value.expression for column, value in known.items()}


def _with_equalities(demands: Known, conditions: Iterable[Any], known: Known) -> Known:
    """Add the demands that follow from conditions which a row has to satisfy."""
    parts = [part for each in conditions for part in conjuncts(each)]
    equalities = [(part, *pair) for part in parts for pair in _equated(part)]
    stated = {
        column: value
        for part, column, other in equalities
        if (value := _value_of(other, {})) and is_leakproof(part, {column})
    }
    demands = demands | stated | _firm(demands)
    known, count = known | demands, -1
    while count < len(demands):
        count = len(demands)
        for _, column, other in equalities:
            if column not in demands and (value := _value_of(other, known)):
                demands[column] = known[column] = value._replace(is_firm=False)
    return demands


def _equated(condition: Any) -> Iterator[tuple[int, Any]]:
    """Yield a column and an expression if a condition says that they make the same key."""
    for side in map(without_label, condition.args if type(condition) is b.CallExpr else ()):
        if type(side) is b.ColumnVar:
            for each in sargables([condition], {side.id}):
                if each.comparison == "=" and each.exact and each.column == side.id:
                    yield side.id, each.values[0]


def _value_of(expression: Any, known: Known) -> _Value | None:
    column = without_label(expression)
    if type(column) is b.ColumnVar:
        return known.get(column.id)
    value = as_value(expression)
    return None if value is None else _Value(value, is_firm=True)


def as_value(expression: Any) -> Any | None:
    """Return an expression in a form that can be computed before the statement, if it has one."""
    expression = rewrite(expression, _bare_value)
    is_value = all(type(each) in _VALUE_NODES for each in walk(expression)) and all(
        map(may_route_by, called_functions(expression))
    )
    return expression if is_value else None


def _bare_value(node: Any) -> Any | None:
    """Answer ``rewrite`` with ``x`` for ``(SELECT x)``, which policies use to compute it once.

    Checks of domains go too. If one fails then so does the statement, whatever its tenant is.
    """
    if type(node) is b.CastExpr and type(node.cast) is CheckingCast:
        operand = rewrite(node.operand, _bare_value)
        return replace(node, operand=operand, method="relabel", cast=None)
    if type(node) is not b.SubqueryExpr:
        return None
    plan = node.plan
    if node.kind == "scalar" and type(plan) is b.ProjectPlan and type(plan.input) is b.OneRow:
        return rewrite(plan.expressions[0], _bare_value) if len(plan.expressions) == 1 else node
    return node

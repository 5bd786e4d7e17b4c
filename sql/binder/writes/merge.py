"""MERGE: a source joined with the target, and what to do with each row.

Every WHEN becomes the plan of an INSERT, UPDATE or DELETE over the joined rows.

Source: PostgreSQL docs, "MERGE".
"""

from __future__ import annotations

from copy import copy
from dataclasses import replace
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import msgspec

from sql.ast.query import MergeMatch, OperatorName, RowAlias, Values
from sql.binder.bound import (
    BoundExpr,
    CaseExpr,
    Const,
    DeletePlan,
    FilterPlan,
    HierarchyScan,
    InsertPlan,
    JoinPlan,
    LogicalPlan,
    MergeClause,
    MergePlan,
    OneRow,
    OutputColumn,
    ProjectPlan,
    RowVersion,
    UpdatePlan,
    WithPlan,
)
from sql.binder.calling.operators import make_operator
from sql.binder.clauses.cte import bind_with
from sql.binder.clauses.from_clause import bind_from, find_relation
from sql.binder.coerce import coerce_to_boolean
from sql.binder.dispatch import bind
from sql.binder.expressions.system_columns import with_row_id
from sql.binder.scopes.scope import Scope
from sql.binder.state import BindState, BoundQuery, var_of
from sql.binder.writes.assignments import bind_assignments
from sql.binder.writes.dml import (
    Given,
    check_count,
    insert_columns,
    insert_values,
    scan_target,
    single_row,
    spread_row,
)
from sql.binder.writes.policy_writes import with_policies
from sql.binder.writes.returning import Returned, bind_returning, note_read_columns, version_item
from sql.binder.writes.view_target import find_destination, refuse_merge_with_rules, stands_for_view
from sql.catalog.descriptor import is_materialized
from sql.catalog.inheritance.hierarchy import members
from sql.catalog.keys import never_null_position
from sql.errors import DuplicateAlias, FeatureNotSupported, SqlSyntaxError
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, TEXT

if TYPE_CHECKING:
    from sql.ast.query import Insert, Merge, MergeWhen
    from sql.binder.bound import Scan, TargetTable
    from sql.binder.scopes.scope import Item
    from sql.binder.writes.view_target import Destination

_LETTERS: Final = {"insert": "a", "update": "w", "delete": "d"}
_TRUE: Final = Const(value=True, type=BOOL)


class _Target(NamedTuple):
    """The written table, with the items of the target and of the source."""

    destination: Destination
    scan: Scan
    table: TargetTable
    item: Item
    sources: list[Item]

    def items_for(self, match: MergeMatch) -> list[Item]:
        """Return what a kind of WHEN may name."""
        if match == "MATCHED":
            return [self.item, *self.sources]
        return [self.item] if match == "NOT MATCHED BY SOURCE" else self.sources


def bind_merge(state: BindState, node: Merge, parent: Scope | None) -> BoundQuery:
    """Bind MERGE. Raises 0A000 for a relation that it cannot write, 42712 for a name used twice."""
    if node.with_clause is not None and node.with_clause.recursive:
        raise SqlSyntaxError("WITH RECURSIVE is not supported for MERGE statement")
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    _check_reachable(node)
    destination = _find_target(state, node)
    rows, scan, item = _target_rows(state, node, destination)
    scope.all_items.append(item)
    source = bind_from(state, (node.source,), scope)
    sources = scope.items
    asked = _bind_join_condition(state, node, item, scope)
    condition = destination.condition(state, scan.columns, asked) or asked
    visibility = destination.condition(state, scan.columns, None)
    kind, source_presence = _join_kind(node), None
    if kind in ("right", "full"):
        source, source_presence = _marked(state, source)
        rows = rows if visibility is None else FilterPlan(rows, visibility)
    rows, target_presence = _with_presence(state, rows, scan)
    table = destination.target(state, writes_row=True)
    target = _Target(destination, scan, table, item, sources)
    action = state.plan_columns.new("merge_action", TEXT)
    returning, columns = _bind_returning(state, node, target, scope, action, source_presence)
    clauses = tuple(_bind_clause(state, each, target, scope, returning) for each in node.clauses)
    joined = JoinPlan(kind, source, rows, condition)
    merge = MergePlan(
        table,
        scan,
        joined,
        condition,
        clauses,
        visibility,
        source_presence,
        target_presence,
        action,
        returning,
        columns,
    )
    note_read_columns(state, destination)
    plan = with_policies(state, destination, merge)
    return BoundQuery(WithPlan(definitions, plan) if definitions else plan, columns)


def _find_target(state: BindState, node: Merge) -> Destination:
    """Find what is written, and note the privileges that this takes."""
    named = node.table
    relation = find_relation(state, named)
    if is_materialized(relation):
        raise _not_for(relation.name, "materialized views")
    actions = tuple(dict.fromkeys(c.action for c in node.clauses if c.action in _LETTERS))
    destination = find_destination(state, named.name, "merge", named.relation_id, merged=actions)
    if not destination.is_view:
        destination.only = named.only
    root = destination.table
    for table in members(state.catalog.snapshot, root):
        is_written = not destination.only or table.is_partition or table.id == root.id
        if is_written and table.foreign is not None:
            raise _not_for(table.name, "foreign tables")
    refuse_merge_with_rules(state.catalog, root)
    if any(clause.action == "nothing" for clause in node.clauses):
        destination.require(state, "r")
    for action in actions:
        destination.require(state, _LETTERS[action])
    return destination


def _not_for(name: str, kind: str) -> FeatureNotSupported:
    return FeatureNotSupported(
        f'cannot execute MERGE on relation "{name}"',
        detail=f"This operation is not supported for {kind}.",
    )


def _target_rows(
    state: BindState, node: Merge, destination: Destination
) -> tuple[LogicalPlan, Scan, Item]:
    if not destination.only or destination.table.partitioning is None:
        return scan_target(state, destination, node.table)
    # A partitioned table has no rows of its own, but ONLY does not keep rows from being routed.
    destination.only = False
    named = msgspec.structs.replace(node.table, only=False)
    rows, scan, item = scan_target(state, destination, named)
    return FilterPlan(rows, Const(value=False, type=BOOL)), scan, item


def _bind_join_condition(state: BindState, node: Merge, item: Item, scope: Scope) -> BoundExpr:
    if any(other.alias == item.alias for other in scope.items if other.relation_visible):
        raise DuplicateAlias(
            f'name "{item.alias}" specified more than once',
            detail="The name is used both as MERGE target table and data source.",
        )
    scope.items = [item, *scope.items]
    scope.clause = "join"
    condition = coerce_to_boolean(state, bind(state, node.condition, scope), "JOIN/ON")
    if state.recorder is not None:
        state.recorder.bound[id(node.condition)] = condition
    return condition


def _join_kind(node: Merge) -> Literal["inner", "left", "right", "full"]:
    """Return the join of the source with the target that has the rows which any WHEN writes."""
    matches = {clause.match for clause in node.clauses if clause.action != "nothing"}
    if "NOT MATCHED BY SOURCE" in matches:
        return "full" if "NOT MATCHED BY TARGET" in matches else "right"
    return "left" if "NOT MATCHED BY TARGET" in matches else "inner"


def _with_presence(
    state: BindState, rows: LogicalPlan, scan: Scan
) -> tuple[LogicalPlan, OutputColumn]:
    """Return the target's rows with a column that is never NULL."""
    if stands_for_view(scan.table):
        return _marked(state, rows)
    if isinstance(scan, HierarchyScan):
        return rows, scan.origin
    return rows, scan.columns[never_null_position(scan.table)]


def _marked(state: BindState, rows: LogicalPlan) -> tuple[LogicalPlan, OutputColumn]:
    """Add a column that is never NULL to some rows."""
    mark = state.plan_columns.new("present", BOOL)
    if state.recorder is not None:
        # A recorded statement never runs, and the projection would make it depend on every column.
        return rows, mark
    return ProjectPlan(rows, (*map(var_of, rows.columns), _TRUE), (*rows.columns, mark)), mark


def _bind_returning(
    state: BindState,
    node: Merge,
    target: _Target,
    scope: Scope,
    action: OutputColumn,
    source_presence: OutputColumn | None,
) -> Returned:
    """Bind RETURNING, in whose ``*`` the source comes before the target."""
    if not node.returning:
        return Returned((), ())

    def unless(verb: str) -> BoundExpr:
        differs = OperatorName("<>", "pg_catalog")
        test = make_operator(state, differs, var_of(action), Const(verb, TEXT), NO_SPAN)
        return CaseExpr(None, ((test, _TRUE),), None, BOOL)

    destination, alias, written = target.destination, target.item.alias, target.table.columns
    versions = (
        RowVersion(target.scan.columns, unless("INSERT")),
        RowVersion(written, unless("DELETE")),
    )
    row = destination.item(state, written, alias, user_alias=target.item.has_user_alias)
    if not destination.is_view:
        aliases = RowAlias("new", alias), RowAlias("old", alias)
        row.either = tuple(version_item(state, destination, versions, each) for each in aliases)
    sources = list(map(copy, target.sources))
    for item in sources:
        if source_presence is not None and not item.nullable:
            item.version_presence = var_of(source_presence)
    own = copy(scope)
    own.merge_action = var_of(action)
    return bind_returning(state, node, own, [*sources, row], destination, versions)


def _check_reachable(node: Merge) -> None:
    final: set[MergeMatch] = set()
    for clause in node.clauses:
        if clause.match in final:
            raise SqlSyntaxError(
                "unreachable WHEN clause specified after unconditional WHEN clause"
            )
        if clause.condition is None:
            final.add(clause.match)


def _bind_clause(
    state: BindState,
    node: MergeWhen,
    target: _Target,
    scope: Scope,
    returning: tuple[BoundExpr, ...],
) -> MergeClause:
    scope.items = target.items_for(node.match)
    scope.clause = "merge"
    condition = None
    if node.condition is not None:
        condition = coerce_to_boolean(state, bind(state, node.condition, scope), "WHEN")
        if state.recorder is not None:
            state.recorder.bound[id(node.condition)] = condition
    change: InsertPlan | UpdatePlan | DeletePlan | None = None
    if node.action == "update":
        scope.clause = "update"
        assigned = bind_assignments(state, node.assignments, target.destination, scope)
        target.table.written.update(dict(assigned))
        target.destination.note_columns(state, "w", dict(assigned))
        change = UpdatePlan(target.table, target.scan, OneRow(), assigned, None, (), ())
    elif node.action == "delete":
        change = DeletePlan(target.table, target.scan, OneRow(), None, (), ())
    elif node.insert is not None:
        change = _bind_insert(state, node.insert, target, scope)
        change = replace(change, values=with_row_id(target.table, change.values, returning))
    return MergeClause(node.match, condition, change)


def _bind_insert(state: BindState, node: Insert, target: _Target, scope: Scope) -> InsertPlan:
    destination = target.destination
    columns = insert_columns(node, destination)
    written = state.needs.insert_columns.get(destination.table.id, ())
    scope.clause = "values"
    given: Given = {}
    if isinstance(node.source, Values):
        row = spread_row(state, node.source.rows[0], scope)
        check_count(node, columns, row, destination)
        given = single_row(state, node, row, columns, scope)
        if state.recorder is not None:
            named = node.columns or tuple(destination.columns)[: len(row)]
            state.recorder.column_names[id(node)] = named
        positions = set(given)
        target.table.written.update(positions)
        destination.note_columns(state, "a", positions)
        state.needs.insert_columns[destination.table.id] = tuple({*written, *positions})
    values = insert_values(state, node, destination, given)
    return InsertPlan(target.table, OneRow(), values, None, (), ())

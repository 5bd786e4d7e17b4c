"""MERGE: a source joined with the target, and what to do with each row.

Every WHEN becomes the plan of an INSERT, UPDATE or DELETE over the joined rows.

Source: PostgreSQL docs, "MERGE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.query import Values
from sql.binder.assignments import bind_assignments
from sql.binder.bound import (
    Const,
    DeletePlan,
    FilterPlan,
    InsertPlan,
    JoinPlan,
    MergeClause,
    MergePlan,
    OneRow,
    UpdatePlan,
    WithPlan,
)
from sql.binder.coerce import coerce_to_boolean
from sql.binder.cte import bind_with
from sql.binder.dispatch import bind
from sql.binder.dml import (
    Given,
    check_count,
    insert_columns,
    insert_values,
    scan_target,
    single_row,
    spread_row,
)
from sql.binder.from_clause import bind_from, find_relation
from sql.binder.policy_writes import with_policies
from sql.binder.scope import Scope
from sql.binder.state import BindState, BoundQuery
from sql.binder.view_target import find_destination
from sql.catalog.descriptor import Table, View, is_materialized
from sql.catalog.hierarchy import members
from sql.catalog.triggers import is_active
from sql.errors import DuplicateAlias, FeatureNotSupported, SqlSyntaxError
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from sql.ast.query import Insert, Merge, MergeWhen
    from sql.binder.bound import Scan, TargetTable
    from sql.binder.scope import Item
    from sql.binder.view_target import Destination

_LETTERS = {"insert": "a", "update": "w", "delete": "d"}


class _Target:
    """The written table, and what the two kinds of WHEN may name: all, or the source alone."""

    __slots__ = ("both", "destination", "scan", "source", "table")

    def __init__(
        self, destination: Destination, scan: Scan, table: TargetTable, *, source: list[Item]
    ) -> None:
        self.destination = destination
        self.scan = scan
        self.table = table
        self.source = source
        self.both: list[Item] = []


def _check_target(state: BindState, node: Merge) -> None:
    relation = find_relation(state, node.table)
    if isinstance(relation, View) or is_materialized(relation):
        kind = "views" if isinstance(relation, View) else "materialized views"
        raise FeatureNotSupported(
            f'cannot execute MERGE on relation "{relation.name}"',
            detail=f"This operation is not supported for {kind}.",
        )
    if isinstance(relation, Table):
        for table in members(state.catalog.snapshot, relation):
            is_written = not node.table.only or table.is_partition or table.id == relation.id
            if is_written and table.foreign is not None:
                raise FeatureNotSupported(
                    f'cannot execute MERGE on relation "{table.name}"',
                    detail="This operation is not supported for foreign tables.",
                )
    if isinstance(relation, Table) and any(
        is_active(rule, is_replica=state.catalog.is_replica) for rule in relation.rules
    ):
        raise FeatureNotSupported(
            f'cannot execute MERGE on relation "{relation.name}"',
            detail="MERGE is not supported for relations with rules.",
        )


def bind_merge(state: BindState, node: Merge, parent: Scope | None) -> BoundQuery:
    """Bind MERGE; it returns no rows. Raises 0A000 for a view, 42712 for a name used twice."""
    if node.with_clause is not None and node.with_clause.recursive:
        raise SqlSyntaxError("WITH RECURSIVE is not supported for MERGE statement")
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    _check_reachable(node)
    _check_target(state, node)
    destination = find_destination(state, node.table.name, "update", node.table.relation_id)
    destination.require(state, "r")
    for action in dict.fromkeys(clause.action for clause in node.clauses):
        if action in _LETTERS:
            destination.require(state, _LETTERS[action])
    # A partitioned table has no rows of its own, but ONLY does not keep rows from being routed.
    is_empty = node.table.only and destination.table.partitioning is not None
    named = replace(node.table, only=False) if is_empty else node.table
    rows, scan, item = scan_target(state, destination, named)
    if is_empty:
        rows = FilterPlan(rows, Const(False, BOOL))  # noqa: FBT003
    scope.all_items.append(item)
    source = bind_from(state, (node.source,), scope)
    sources = scope.items
    if any(other.alias == item.alias for other in sources if other.relation_visible):
        raise DuplicateAlias(
            f'name "{item.alias}" specified more than once',
            detail="The name is used both as MERGE target table and data source.",
        )
    scope.items = [item, *sources]
    scope.clause = "join"
    condition = coerce_to_boolean(state, bind(state, node.condition, scope), "JOIN/ON")
    if state.recorder is not None:
        state.recorder.bound[id(node.condition)] = condition
    kind = "inner" if all(clause.is_matched for clause in node.clauses) else "left"
    joined = JoinPlan(kind, source, rows, condition)  # type: ignore[arg-type]
    table = destination.target(state, writes_row=True)
    target = _Target(destination, scan, table, source=sources)
    target.both = scope.items
    clauses = tuple(_bind_clause(state, clause, target, scope) for clause in node.clauses)
    plan = with_policies(state, destination, MergePlan(table, scan, joined, condition, clauses))
    if definitions:
        plan = WithPlan(definitions, plan)
    return BoundQuery(plan, ())


def _check_reachable(node: Merge) -> None:
    final: set[bool] = set()
    for clause in node.clauses:
        if clause.is_matched in final:
            raise SqlSyntaxError(
                "unreachable WHEN clause specified after unconditional WHEN clause"
            )
        if clause.condition is None:
            final.add(clause.is_matched)


def _bind_clause(state: BindState, node: MergeWhen, target: _Target, scope: Scope) -> MergeClause:
    scope.items = target.both if node.is_matched else target.source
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
        target.table.written.update(position for position, _ in assigned)
        change = UpdatePlan(target.table, target.scan, OneRow(), assigned, None, (), ())
    elif node.action == "delete":
        change = DeletePlan(target.table, target.scan, OneRow(), None, (), ())
    elif node.insert is not None:
        change = _bind_insert(state, node.insert, target, scope)
    return MergeClause(node.is_matched, condition, change)


def _bind_insert(state: BindState, node: Insert, target: _Target, scope: Scope) -> InsertPlan:
    destination = target.destination
    columns = insert_columns(node, destination)
    written = state.insert_columns.get(destination.table.id, ())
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
        state.insert_columns[destination.table.id] = tuple({*written, *positions})
    values = insert_values(state, node, destination, given)
    return InsertPlan(target.table, OneRow(), values, None, (), ())

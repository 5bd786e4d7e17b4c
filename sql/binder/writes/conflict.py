"""ON CONFLICT: which unique indexes arbitrate, and the update of the row in the way.

Storage refuses an arbiter that is deferrable, when there is a row to insert.

Source: PostgreSQL docs, "INSERT", "ON CONFLICT Clause".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import Collate, ColumnRef, ConflictTarget, OnConflict
from sql.binder.analysis.column_use import arbiter_columns
from sql.binder.bound import BoundExpr, CollateExpr, ConflictPlan, TargetTable
from sql.binder.coerce import coerce_to_boolean
from sql.binder.collations.assignment import assign_to_expression
from sql.binder.dispatch import bind
from sql.binder.implication import Claim, is_true, proof
from sql.binder.scopes.scope import Item, Scope
from sql.binder.table_target import row_columns
from sql.binder.tree import expression_key
from sql.binder.writes.assignments import bind_assignments
from sql.binder.writes.returning import note_read_columns
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Index, Table
from sql.catalog.descriptors.collations import locale_of
from sql.catalog.inheritance.partitioned_indexes import all_indexes, is_complete
from sql.catalog.key_orders import key_equality
from sql.catalog.listed.not_nulls import not_nulls_of, position_named
from sql.errors import InvalidColumnReference, SqlSyntaxError, UndefinedObject, WrongObjectType
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from sql.binder.state import BindState
    from sql.binder.writes.view_target import Destination


def bind_conflict(
    state: BindState,
    node: OnConflict,
    target: TargetTable,
    destination: Destination,
    alias: str,
    outer: Scope,
) -> ConflictPlan:
    """Bind ON CONFLICT for an INSERT into ``target``, known as ``alias``."""
    table = target.table
    if node.target is None:
        if node.action == "update":
            raise SqlSyntaxError(
                "ON CONFLICT DO UPDATE requires inference specification or constraint name",
                span=node.span,
                hint="For example, ON CONFLICT (column_name).",
            )
        arbiters: tuple[int, ...] = ()
        tests: dict[int, BoundExpr] = {}
    elif node.target.constraint:
        arbiters, tests = (_constraint_index(table, node.target),), {}
        named = next(each for each in all_indexes(table) if each.index_id in arbiters)
        if not is_complete(state.catalog.snapshot, table, named.id):
            raise no_arbiter()
    else:
        arbiters, tests = _infer(state, node.target, target, destination, alias)
    if arbiters:
        destination.require(state, "r")
        if destination.is_view:
            destination.note_columns(state, "r", arbiter_columns(table, arbiters))
    if node.action == "nothing":
        return ConflictPlan("nothing", arbiters, tests=tuple(tests.items()))
    destination.require(state, "w")
    existing = row_columns(state, table)
    excluded = row_columns(state, table)
    scope = Scope(outer.parent, "update")
    scope.ctes = outer.ctes
    stored = existing if target.origin is None else (*existing, target.origin)
    state.plan_columns.note_row(table, stored)
    items: list[Item] = [
        destination.item(state, stored, alias, user_alias=alias != destination.name),
        destination.item(state, excluded, "excluded", user_alias=True),
    ]
    items[1].origin = None
    scope.items = scope.all_items = items
    assignments = bind_assignments(state, node.assignments, destination, scope)
    assigned = {position for position, _ in assignments}
    target.written.update(assigned)
    destination.note_columns(state, "w", assigned)
    where: BoundExpr | None = None
    if node.where is not None:
        scope.clause = "where"
        where = coerce_to_boolean(state, bind(state, node.where, scope), "WHERE")
        if state.recorder is not None:
            state.recorder.bound[id(node.where)] = where
    note_read_columns(state, destination)
    shown = destination.view_conditions(state, stored)
    return ConflictPlan(
        "update",
        arbiters,
        existing,
        excluded,
        assignments,
        where,
        tuple(tests.items()),
        shown,
        state.plan_columns.new("old", BOOL),
    )


def _constraint_index(table: Table, target: ConflictTarget) -> int:
    name = target.constraint
    found = 0
    if table.primary_name and table.primary_name == name:
        found = PRIMARY_INDEX_ID
    for index in table.indexes:
        if index.constraint and index.name == name:
            if index.is_unbuilt:
                raise InvalidColumnReference(
                    "there is no unique or exclusion constraint matching the ON CONFLICT "
                    "specification",
                    detail=f'Index "{name}" is invalid.',
                )
            found = index.index_id
    if not found:
        is_other = any(c.name == name for c in table.checks) or any(
            f.name == name for f in table.foreign_keys
        )
        if is_other or position_named(not_nulls_of(table), name) is not None:
            raise WrongObjectType("constraint in ON CONFLICT clause has no associated index")
        raise UndefinedObject(f'constraint "{name}" for table "{table.name}" does not exist')
    return found


def _infer(
    state: BindState,
    node: ConflictTarget,
    target: TargetTable,
    destination: Destination,
    alias: str,
) -> tuple[tuple[int, ...], dict[int, BoundExpr]]:
    """Find the unique indexes on these keys, with what parameters must satisfy for partial ones."""
    table = target.table
    scope = Scope(None, "index")
    scope.items = scope.all_items = [
        destination.item(state, target.row_columns, alias, user_alias=alias != destination.name)
    ]
    positions: set[int] = set()
    keys: set[object] = set()
    # How each key with a COLLATE clause tests equality; "" means by bytes.
    equalities: dict[object, str] = {}
    by_id = {c.id: i for i, c in enumerate(target.row_columns)}
    for expression in node.expressions:
        clause = bind(state, expression, scope) if isinstance(expression, Collate) else None
        while isinstance(expression, Collate):
            expression = expression.operand  # noqa: PLW2901  an index keeps the clause apart
        if isinstance(expression, ColumnRef):
            # PostgreSQL's error points to the whole list, and not to one of its entries.
            expression = ColumnRef(expression.parts, node.span)  # noqa: PLW2901
        bound = bind(state, expression, scope)
        if isinstance(expression, ColumnRef) and expression_key(bound) in by_id:
            positions.add(by_id[expression_key(bound)])
        else:
            keys.add(expression_key(bound))
        if isinstance(clause, CollateExpr):
            locale = locale_of(clause.collation, state.catalog.default_locale())
            key = expression_key(bound)
            equalities[by_id.get(key, (key,))] = "" if locale.is_deterministic else locale.order
    where: BoundExpr | None = None
    if node.where is not None:
        scope.clause = "predicate"
        where = coerce_to_boolean(state, bind(state, node.where, scope), "WHERE")
        if state.recorder is not None:
            state.recorder.bound[id(node.where)] = where
    found: list[int] = []
    is_by_bytes = not keys and not any(equalities.values())
    if is_by_bytes and table.primary_name and set(table.clustering_key) == positions:
        found.append(PRIMARY_INDEX_ID)
    conditions: dict[int, BoundExpr] = {}
    for index in table.indexes:
        is_usable = index.unique and index.state in ("public", "invisible")
        if not is_usable or not _matches(index, target, positions, keys):
            continue
        if equalities and not _compares_so(index, target, equalities):
            continue
        predicate = target.index_predicates.get(index.index_id)
        if predicate is not None:
            test = where is not None and proof(
                _claim(state, target, where), _claim(state, target, predicate)
            )
            if test is False:
                continue
            if test is not True:
                conditions[index.index_id] = test
        found.append(index.index_id)
    if table.partitioning is not None:
        snapshot = state.catalog.snapshot
        whole = {i.index_id for i in all_indexes(table) if is_complete(snapshot, table, i.id)}
        found = [index_id for index_id in found if index_id in whole]
    if not found:
        if not state.any_target:
            raise no_arbiter()
        state.late_error = no_arbiter()
    return tuple(found), conditions


def _claim(state: BindState, target: TargetTable, condition: BoundExpr) -> Claim:
    """Claim a condition under its collations, which the statement has not worked in yet."""
    if state.collated:
        collations = [column.collation for column in target.table.columns]
        condition = assign_to_expression(state, condition, target.row_columns, collations)
    return is_true(condition)


def no_arbiter() -> InvalidColumnReference:
    """Make the error for ON CONFLICT whose target no unique index fits (42P10)."""
    return InvalidColumnReference(
        "there is no unique or exclusion constraint matching the ON CONFLICT specification"
    )


def _compares_so(index: Index, target: TargetTable, equalities: dict[object, str]) -> bool:
    """Tell whether an index takes the same values for equal as the collations that were named."""
    expressions = target.index_expressions.get(index.index_id, ())
    for at, key in enumerate(index.keys):
        name = key.position if key.expression is None else (expression_key(expressions[at]),)
        if name in equalities and equalities[name] != key_equality(key).order:
            return False
    return True


def _matches(
    index: Index,
    target: TargetTable,
    positions: set[int],
    keys: set[object],
) -> bool:
    if {k.position for k in index.keys if k.expression is None} != positions:
        return False
    expressions = target.index_expressions.get(index.index_id, ())
    own = {
        expression_key(e)
        for e, k in zip(expressions, index.keys, strict=False)
        if k.expression is not None
    }
    return own == keys

"""CREATE [OR REPLACE] RULE. One ON SELECT is a view's query, and makes a view of an empty table.

Source: PostgreSQL docs, "CREATE RULE".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from sql.ast.query import (
    Alias,
    BooleanLiteral,
    Insert,
    Query,
    Select,
    SetOperation,
    Values,
)
from sql.ast.triggers import CreateRule, RuleNotify
from sql.ast.walk import strip_spans
from sql.binder.bound import JoinPlan
from sql.binder.clauses.from_clause import scan_table
from sql.binder.scopes.bound_items import BoundItems, rows_named, with_lateral
from sql.binder.statement import new_state
from sql.binder.stored.stored_dml import qualify_statement
from sql.binder.writes.rule_events import columns_used
from sql.binder.writes.view_target import as_table
from sql.catalog.base import WHOLE
from sql.catalog.descriptor import Check, Table, View, ViewColumn, is_materialized
from sql.catalog.descriptors.triggers import RewriteRule
from sql.ddl.expressions.analyzed import analyzed_in_statement
from sql.ddl.expressions.binding import bind_view
from sql.ddl.expressions.rewrite import pinned_regclass, transformed, with_stored_pins
from sql.ddl.naming.objects import find_any, require_owner
from sql.ddl.relations.view import modifies
from sql.ddl.triggers.triggers import find_table_or_view, with_part
from sql.errors import (
    CheckViolation,
    DuplicateObject,
    FeatureNotSupported,
    InvalidColumnReference,
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
    WrongObjectType,
)
from sql.functions.builtin import REGISTRY
from sql.types.base import NO_TYPMOD
from sql.types.catalog import known_type
from sql.types.typmod import format_type
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import DmlStatement, Expression
    from sql.binder.state import BindState
    from sql.binder.stored.view import Dependencies
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_VIEW_RULE: Final = "_RETURN"
_ABSENT_ROWS: Final = {
    "select": ("old", "new"),
    "insert": ("old",),
    "update": (),
    "delete": ("new",),
}


class _StoredAction(NamedTuple):
    """An action as it is stored, with the columns of its RETURNING."""

    statement: DmlStatement | RuleNotify
    returned: tuple[ViewColumn, ...] = ()
    depends_on: Dependencies = ()


async def create_rule(env: DdlEnvironment, statement: CreateRule) -> None:
    """CREATE [OR REPLACE] RULE."""
    if is_materialized(find_any(env, statement.table)):
        raise FeatureNotSupported("rules on materialized views are not supported")
    relation = find_table_or_view(env, statement.table, "rules")
    table = as_table(relation)
    condition, depends_on = _stored_condition(env, statement, table)
    actions = [_stored_action(env, statement, table, action) for action in statement.actions]
    require_owner(env, relation)
    await env.locks.lock_table(relation.id, "access exclusive")
    if statement.event == "select":
        await _define_view(env, statement, relation)
        return
    _check_returning(statement, table, actions)
    if statement.name == _VIEW_RULE:
        raise InvalidObjectDefinition(
            f'non-view rule for "{relation.name}" must not be named "{_VIEW_RULE}"'
        )
    old = next((rule for rule in relation.rules if rule.name == statement.name), None)
    if old is not None and not statement.or_replace:
        raise DuplicateObject(f'rule "{old.name}" for relation "{relation.name}" already exists')
    needed = set(depends_on).union(*(action.depends_on for action in actions))
    rule = RewriteRule(
        id=env.overlay.allocate_id() if old is None else old.id,
        name=statement.name,
        event=statement.event,
        is_instead=statement.is_instead,
        condition=condition,
        actions=tuple(action.statement for action in actions),
        depends_on=tuple(sorted(needed - {(relation.id, WHOLE)})),
    )
    if old is not None:
        rule = replace(rule, firing=old.firing, comment=old.comment)
    env.overlay.put(replace(relation, rules=with_part(relation.rules, rule)))


def _event(env: DdlCatalog, table: Table) -> tuple[BindState, BoundItems]:
    """Begin to bind a part of a rule, with two scans of the table for OLD and NEW."""
    state = new_state(env.catalog, REGISTRY, ())
    old, old_item = scan_table(state, table, Alias("old"), privilege="")
    new, new_item = scan_table(state, table, Alias("new"), privilege="")
    old_item.is_event = new_item.is_event = True
    return state, BoundItems(JoinPlan("inner", old, new, None), [old_item, new_item])


def _stored_condition(
    env: DdlCatalog, statement: CreateRule, table: Table
) -> tuple[Expression | None, Dependencies]:
    if statement.condition is None:
        return None, ()
    state, event = _event(env, table)
    absent = ("new",) if statement.event == "select" else _ABSENT_ROWS[statement.event]
    for item in event.items:
        item.relation_visible = item.columns_visible = item.alias not in absent
    query = Select((), where=statement.condition)
    stored, _, depends_on = qualify_statement(
        state, query, analyzed_in_statement, env.settings.formats, event
    )
    assert isinstance(stored, Select)
    condition = transformed(stored, partial(pinned_regclass, env)).where
    assert condition is not None
    return with_stored_pins(condition, stored.pins), depends_on


def _stored_action(
    env: DdlCatalog, statement: CreateRule, table: Table, action: DmlStatement | RuleNotify
) -> _StoredAction:
    if isinstance(action, RuleNotify):
        if statement.condition is not None:
            raise InvalidObjectDefinition(
                "rules with WHERE conditions can only have SELECT, INSERT, UPDATE, or DELETE "
                "actions"
            )
        return _StoredAction(action)
    query = action.source if isinstance(action, Insert) and action.source else action
    if rows := rows_named(action.with_clause, query.with_clause):
        raise FeatureNotSupported(f"cannot refer to {max(rows).upper()} within WITH query")
    state, event = _event(env, table)
    for item in event.items:
        item.columns_visible = False
    stored, bound, depends_on = qualify_statement(
        state, with_lateral(action), analyzed_in_statement, env.settings.formats, event
    )
    if isinstance(query, SetOperation) and statement.condition is not None:
        raise FeatureNotSupported(
            "conditional UNION/INTERSECT/EXCEPT statements are not implemented"
        )
    if isinstance(query, SetOperation) and rows_named(query):
        raise InvalidColumnReference(
            "UNION/INTERSECT/EXCEPT member statement cannot refer to other relations of same query "
            "level"
        )
    used = columns_used(bound.plan)
    for item in event.items:
        if item.alias in _ABSENT_ROWS[statement.event] and used & columns_used(*item.expressions):
            raise InvalidObjectDefinition(
                f"ON {statement.event.upper()} rule cannot use {item.alias.upper()}"
            )
    columns = () if isinstance(action, Select | Values | SetOperation) else bound.columns
    returned = tuple(ViewColumn(c.name, c.type.oid, c.typmod) for c in columns)
    return _StoredAction(transformed(stored, partial(pinned_regclass, env)), returned, depends_on)


def _check_returning(statement: CreateRule, table: Table, actions: list[_StoredAction]) -> None:
    for number, columns in enumerate(action.returned for action in actions if action.returned):
        if number:
            raise FeatureNotSupported("cannot have multiple RETURNING lists in a rule")
        if statement.condition is not None:
            raise FeatureNotSupported("RETURNING lists are not supported in conditional rules")
        if not statement.is_instead:
            raise FeatureNotSupported("RETURNING lists are not supported in non-INSTEAD rules")
        _check_row(table, columns, is_select=False)


def _check_row(table: Table, entries: Sequence[ViewColumn], *, is_select: bool) -> None:
    """Raise 42P17 unless a select list or RETURNING makes a row of the relation."""
    whole, one, short = (
        ("SELECT rule's target list", "SELECT rule's target entry", "SELECT target entry")
        if is_select
        else ("RETURNING list", "RETURNING list's entry", "RETURNING list entry")
    )
    columns = [column for column in table.columns if not column.hidden]
    for number, (column, entry) in enumerate(zip(columns, entries, strict=False), 1):
        if column.dropped:
            raise FeatureNotSupported(
                "cannot convert relation containing dropped columns to view"
                if is_select
                else "cannot create a RETURNING list for a relation containing dropped columns"
            )
        if is_select and entry.name != column.name:
            raise InvalidObjectDefinition(
                f'{one} {number} has different column name from column "{column.name}"',
                detail=f'{short} is named "{entry.name}".',
            )
        what, typmods = "size", (entry.typmod, column.typmod)
        if entry.type_oid != column.type_oid:
            what, typmods = "type", (NO_TYPMOD, NO_TYPMOD)
        elif entry.typmod == column.typmod or NO_TYPMOD in typmods:
            continue
        given, wanted = map(format_type, (known_type(entry.type_oid), column.type), typmods)
        raise InvalidObjectDefinition(
            f'{one} {number} has different {what} from column "{column.name}"',
            detail=f"{short} has type {given}, but column has type {wanted}.",
        )
    if len(entries) != len(columns):
        amount = "many" if len(entries) > len(columns) else "few"
        raise InvalidObjectDefinition(f"{whole} has too {amount} entries")


def _view_query(statement: CreateRule) -> Query:
    query, *more = statement.actions or (None,)
    if more:
        raise FeatureNotSupported("multiple actions for rules on SELECT are not implemented")
    if not statement.is_instead or not isinstance(query, Select | Values | SetOperation):
        raise FeatureNotSupported("rules on SELECT must have action INSTEAD SELECT")
    if modifies(query):
        raise FeatureNotSupported(
            "rules on SELECT must not contain data-modifying statements in WITH"
        )
    if statement.condition is not None:
        raise FeatureNotSupported("event qualifications are not implemented for rules on SELECT")
    return query


async def _define_view(env: DdlEnvironment, statement: CreateRule, relation: Table | View) -> None:
    if isinstance(relation, Table) and Change.TABLES_STAY_TABLES in env.catalog.postgres.changes:
        kind = "tables" if relation.partitioning is None else "partitioned tables"
        raise WrongObjectType(
            f'relation "{relation.name}" cannot have ON SELECT rules',
            detail=f"This operation is not supported for {kind}.",
        )
    bound = bind_view(env, _view_query(statement))
    _check_row(as_table(relation), bound.columns, is_select=True)
    if isinstance(relation, View) and not statement.or_replace:
        raise ObjectNotInPrerequisiteState(f'"{relation.name}" is already a view')
    if statement.name != _VIEW_RULE:
        raise InvalidObjectDefinition(
            f'view rule for "{relation.name}" must be named "{_VIEW_RULE}"'
        )
    query = strip_spans(bound.query)
    if isinstance(relation, Table):
        await _check_convertible(env, relation)
        await env.storage.clear_storage(relation.storage_id)
        relation = _as_view(relation, query)
    env.overlay.put(replace(relation, query=query, depends_on=bound.depends_on))


async def _check_convertible(env: DdlEnvironment, table: Table) -> None:
    refused = f'could not convert table "{table.name}" to a view because it'
    if table.partitioning is not None or table.is_partition:
        kind = "partition" if table.partitioning is None else "partitioned table"
        raise WrongObjectType(f'cannot convert {kind} "{table.name}" to a view')
    env.locks.require_unused(table, "CREATE RULE")
    no_row = Check(id=0, name="", expression=BooleanLiteral(value=False))
    try:
        await env.rows.validate_check(table, no_row)
    except CheckViolation:
        raise ObjectNotInPrerequisiteState(f"{refused} is not empty") from None
    if table.triggers or table.foreign_keys or table.referenced_by:
        raise ObjectNotInPrerequisiteState(
            f"{refused} has triggers",
            hint="In particular, the table cannot be involved in any foreign key relationships.",
        )
    if table.indexes or table.primary_name:
        raise ObjectNotInPrerequisiteState(f"{refused} has indexes")
    if table.has_row_security or table.policies:
        what = "enabled" if table.has_row_security else "policies"
        raise ObjectNotInPrerequisiteState(f"{refused} has row security {what}")
    if table.inheritor_ids or table.parent_ids:
        kind = "child" if table.inheritor_ids else "parent"
        raise ObjectNotInPrerequisiteState(f"{refused} has {kind} tables")
    if any(column.sequence_id for column in table.columns):
        raise ObjectNotInPrerequisiteState(f"{refused} owns a sequence")


def _as_view(table: Table, query: Query) -> View:
    return View(
        id=table.id,
        name=table.name,
        owner=table.owner,
        version=table.version,
        acl=table.acl,
        comment=table.comment,
        schema_id=table.schema_id,
        columns=tuple(
            ViewColumn(c.name, c.type_oid, c.typmod, c.comment, c.default, c.acl)
            for c in table.visible_columns
        ),
        query=query,
        temporary_session=table.temporary_session,
        rules=table.rules,
    )


HANDLERS: Final[Handlers] = {CreateRule: create_rule}

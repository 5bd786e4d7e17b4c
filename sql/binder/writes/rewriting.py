"""Rules applied: a data-modifying statement becomes any number of commands.

The statement is bound anew for each action, so that each has columns of its own to join with. An
INSERT runs before the actions, an UPDATE or DELETE after them, since they have to find its rows.
Actions are bound with the privileges of the relation's owner, and are rewritten in their turn.

Source: PostgreSQL docs, "Rules on INSERT, UPDATE, and DELETE", "Rules and Privileges", "Rules and
Command Status".
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from sql.ast.query import (
    Delete,
    FunctionCall,
    Insert,
    Merge,
    Pins,
    ReplicatedName,
    Select,
    StringLiteral,
    TableRef,
    Target,
    Update,
)
from sql.ast.triggers import RuleNotify
from sql.binder.bound import (
    BooleanTestExpr,
    BoolExpr,
    ColumnVar,
    Const,
    CteDefinition,
    DeletePlan,
    FilterPlan,
    InsertPlan,
    LogicalPlan,
    RowVersion,
    RulePlan,
    UpdatePlan,
    WithPlan,
)
from sql.binder.scopes.bound_items import BoundItems, rows_named
from sql.binder.state import BoundQuery, var_of
from sql.binder.writes.merge import bind_merge
from sql.binder.writes.rule_events import (
    WritePlan,
    bind_rule_condition,
    bind_unruled,
    columns_asked,
    columns_used,
    event_of,
    with_values,
)
from sql.binder.writes.settings_view import as_ruled_view
from sql.binder.writes.view_target import not_updatable
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.triggers import RewriteRule, is_active
from sql.errors import FeatureNotSupported, InvalidObjectDefinition, SqlError
from sql.functions.information.updatable import has_instead_trigger, view_obstacle
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.ast.query import DmlStatement
    from sql.binder.bound import BoundExpr
    from sql.binder.needs import StatementNeeds
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog

_EVENTS: Final[dict[type, str]] = {Insert: "insert", Update: "update", Delete: "delete"}
_INSTEAD: Final = "DO INSTEAD"
_CONDITIONAL: Final = "conditional DO INSTEAD"
_ALSO: Final = "DO ALSO"


class _Ruled(NamedTuple):
    """A relation that a statement writes, or writes through, with the rules that apply."""

    relation: Table | View
    rules: list[RewriteRule]

    @property
    def is_replaced(self) -> bool:
        return any(_kind_of(rule) == _INSTEAD for rule in self.rules)


@dataclass(slots=True)
class _Command:
    """One command that results from rules. ``rule_kind`` is "" for the original statement."""

    plan: LogicalPlan
    definitions: tuple[CteDefinition, ...]
    verb: str
    rule_kind: str = ""
    versions: tuple[RowVersion, ...] = ()

    @property
    def whole(self) -> LogicalPlan:
        return WithPlan(self.definitions, self.plan) if self.definitions else self.plan

    @property
    def returns(self) -> bool:
        return isinstance(self.plan, WritePlan) and bool(self.plan.columns)

    @property
    def write(self) -> WritePlan:
        assert isinstance(self.plan, WritePlan), self.verb
        return self.plan


def bind_modification(state: BindState, node: DmlStatement, parent: Scope | None) -> BoundQuery:
    """Bind a data-modifying statement; its output columns are those of RETURNING."""
    if isinstance(node, Merge):
        return bind_merge(state, node, parent)
    if _is_replicated(node):
        bound = bind_unruled(state, node, parent, None)
        assert isinstance(bound.plan, WritePlan)
        target = replace(bound.plan.target, fires_statement_triggers=False)
        return BoundQuery(replace(bound.plan, target=target), bound.columns)
    levels = _ruled_relations(state, node)
    if not levels:
        return bind_unruled(state, node, parent, None)
    commands = _Rewriter(state, node, parent, None).commands(levels)
    returned = next((n for n, command in enumerate(commands) if command.returns), -1)
    columns = commands[returned].plan.columns if returned >= 0 else ()
    counted, obstacle = _counted(commands, _EVENTS[type(node)]), _obstacle(commands)
    steps = tuple(command.whole for command in commands)
    if counted == 0 and not obstacle:
        return BoundQuery(steps[0], columns)
    selected = tuple(n for n, each in enumerate(commands) if each.verb == "select" and returned < 0)
    return BoundQuery(RulePlan(steps, counted, returned, columns, obstacle, selected), columns)


def _is_replicated(node: DmlStatement) -> bool:
    if isinstance(node, Insert):
        return isinstance(node.table, ReplicatedName)
    return isinstance(node, Update | Delete) and isinstance(node.table.name, ReplicatedName)


def _kind_of(rule: RewriteRule) -> str:
    if not rule.is_instead:
        return _ALSO
    return _INSTEAD if rule.condition is None else _CONDITIONAL


def _counted(commands: list[_Command], verb: str) -> int:
    """Return which command gives the tag: the statement, else the last of its kind in its stead."""
    counted = -1
    for number, command in enumerate(commands):
        if not command.rule_kind:
            return number
        if command.verb == verb and command.rule_kind != _ALSO:
            counted = number
    return counted


def _obstacle(commands: list[_Command]) -> str:
    """Name the kind of rule because of which there is not exactly one query."""
    if not commands:
        return "DO INSTEAD NOTHING"
    if len(commands) == 1:
        return "DO INSTEAD NOTIFY" if commands[0].verb == "notify" else ""
    kinds = (each.rule_kind for each in commands if each.rule_kind in (_CONDITIONAL, _ALSO))
    return next(kinds, "multi-statement DO INSTEAD")


def _named_relation(catalog: Catalog, node: Insert | Update | Delete) -> object:
    if isinstance(node, Insert):
        name, relation_id = node.table, node.relation_id
    else:
        name, relation_id = node.table.name, node.table.relation_id
    if relation_id:
        return catalog.relation_by_id(relation_id)
    try:
        return catalog.find_relation(name)
    except SqlError:
        return None  # Binding reports the error later, in PostgreSQL's order.


def _ruled_relations(state: BindState, node: DmlStatement) -> list[_Ruled]:
    """Return the relations with rules on a statement's way through updatable views.

    None for a statement that is bound to be stored, or only for its errors.
    """
    if not isinstance(node, Insert | Update | Delete) or state.any_target or state.recorder:
        return []
    if isinstance(node, Insert) and node.ignores_rules:
        return []
    event, relation = _EVENTS[type(node)], _named_relation(state.catalog, node)
    if isinstance(relation, VirtualTable):
        relation = as_ruled_view(relation, event)
    found: list[_Ruled] = []
    seen: set[int] = set()
    while isinstance(relation, Table | View) and relation.id not in seen:
        seen.add(relation.id)
        if relation.rules:
            is_replica = state.catalog.is_replica
            rules = [rule for rule in relation.rules if is_active(rule, is_replica=is_replica)]
            found.append(_Ruled(relation, [rule for rule in rules if rule.event == event]))
            if found[-1].is_replaced:
                break
        relation = _written_through(state, relation, event)
    return found


def _written_through(state: BindState, relation: Table | View, event: str) -> object:
    """Return what an automatically updatable view selects from, None for anything else."""
    if isinstance(relation, Table) or has_instead_trigger(relation, event):
        return None
    query = relation.query
    if view_obstacle(
        state.resolver.registry, query, with_columns=False, find=state.catalog.snapshot.get
    ):
        return None
    assert isinstance(query, Select)
    assert isinstance(query.from_items[0], TableRef)
    return state.catalog.relation_by_id(query.from_items[0].relation_id)


class _Rewriter:
    """Applies rules to one statement, or to one action with the rows of its own ``event``."""

    def __init__(
        self, state: BindState, node: DmlStatement, parent: Scope | None, event: BoundItems | None
    ) -> None:
        self._state = state
        self._node = node
        self._parent = parent
        self._event = event
        self._verb = _EVENTS.get(type(node), "select")

    def commands(self, levels: list[_Ruled]) -> list[_Command]:
        """Return what is to run, in order."""
        if not levels:
            return [self._bound(0)]
        self._check(levels)
        is_insert = self._verb == "insert"
        commands = [] if levels[-1].is_replaced else [self._remainder(levels[-1])]
        for level in reversed(levels):
            actions = self._actions(level)
            commands = commands + actions if is_insert else actions + commands
        queries = [command for command in commands if command.verb != "notify"]
        if self._node.with_clause is not None and len(queries) > 1:
            raise FeatureNotSupported(
                "WITH cannot be used in a query that is rewritten by rules into multiple queries"
            )
        return commands

    def _check(self, levels: list[_Ruled]) -> None:
        has_conflict = isinstance(self._node, Insert) and self._node.on_conflict is not None
        for level in levels:
            relation = level.relation
            is_through = not (
                isinstance(relation, Table)
                or level.is_replaced
                or has_instead_trigger(relation, self._verb)
            )
            if is_through and any(rule.is_instead for rule in level.rules):
                raise not_updatable(
                    relation.name,
                    self._verb,
                    "Views with conditional DO INSTEAD rules are not automatically updatable.",
                )
            has_actions = any(rule.actions for rule in level.rules)
            has_update = any(rule.event == "update" for rule in relation.rules)
            if has_conflict and not is_through and (has_actions or has_update):
                raise FeatureNotSupported(
                    "INSERT with ON CONFLICT clause cannot be used with table that has INSERT or "
                    "UPDATE rules"
                )

    def _bound(self, stop_at: int) -> _Command:
        bound = bind_unruled(self._state, self._node, self._parent, self._event, stop_at)
        plan, versions = bound.plan, bound.versions or ()
        if isinstance(plan, WithPlan):
            return _Command(plan.body, plan.definitions, self._verb, versions=versions)
        return _Command(plan, (), self._verb, versions=versions)

    def _remainder(self, level: _Ruled) -> _Command:
        """Return the statement itself, for the rows that no conditional INSTEAD rule takes."""
        command = self._bound(0)
        for rule in level.rules:
            if not rule.is_instead or rule.condition is None:
                continue
            plan = command.write
            items = event_of(plan, is_row_named=True).items
            with self._inside(level.relation):
                taken = bind_rule_condition(self._state, rule.condition, items)
            left = BooleanTestExpr(taken, "true", negated=True, type=BOOL)
            if not isinstance(plan, InsertPlan):
                both = plan.condition and BoolExpr("and", (plan.condition, left), BOOL)
                plan = replace(plan, condition=both or left)
            command.plan = replace(plan, input=FilterPlan(plan.input, left))
        return command

    def _actions(self, level: _Ruled) -> list[_Command]:
        """Return the commands that one relation's rules make."""
        state, relation = self._state, level.relation
        statement = self._bound(relation.id)
        _note_columns(state.needs, statement.write, statement.versions)
        actions = [(rule, action) for rule in level.rules for action in rule.actions]
        if actions and (relation.id, self._verb) in state.open_rules:
            raise InvalidObjectDefinition(
                f'infinite recursion detected in rules for relation "{relation.name}"'
            )
        commands = [each for rule, action in actions for each in self._act(relation, rule, action)]
        returning = sum(command.returns for command in commands)
        if returning > 1:
            raise FeatureNotSupported("cannot have RETURNING lists in multiple rules")
        if statement.returns and not returning and any(rule.is_instead for rule in level.rules):
            verb = self._verb.upper()
            raise FeatureNotSupported(
                f'cannot perform {verb} RETURNING on relation "{relation.name}"',
                hint=f"You need an unconditional ON {verb} DO INSTEAD rule with a RETURNING "
                "clause.",
            )
        return commands

    def _act(
        self, relation: Table | View, rule: RewriteRule, action: DmlStatement | RuleNotify
    ) -> list[_Command]:
        state = self._state
        if isinstance(action, RuleNotify):
            arguments = StringLiteral(action.channel), StringLiteral(action.payload)
            query = Select((Target(FunctionCall(("pg_catalog", "pg_notify"), arguments)),))
            plan = state.bind_query(state, query, None).plan
            return [_Command(plan, (), "notify", _kind_of(rule))]
        statement = self._bound(relation.id)
        if not statement.returns and isinstance(action, Insert | Update | Delete):
            action = msgspec.structs.replace(action, returning=())
        _check_with(statement.definitions, action)
        # OLD and NEW in the RETURNING of an INSERT are its own.
        reader = action.source if isinstance(action, Insert) else action
        event = event_of(statement.write, is_row_named=bool(rows_named(rule.condition, reader)))
        with self._inside(relation, action.pins):
            if rule.condition is not None:
                condition = bind_rule_condition(state, rule.condition, event.items)
                event = BoundItems(FilterPlan(event.plan, condition), event.items)
            commands = _Rewriter(state, action, None, event).commands(
                _ruled_relations(state, action)
            )
        for command in commands:
            command.rule_kind = command.rule_kind or _kind_of(rule)
            if command.verb != "notify":
                command.definitions = statement.definitions + command.definitions
            if command.returns:
                command.plan = _returning(
                    command.write, statement.write, _version_values(command, statement)
                )
        return commands

    @contextmanager
    def _inside(self, relation: Table | View, pins: Pins | None = None) -> Iterator[None]:
        """Bind a part of one of a relation's rules."""
        state = self._state
        outer = state.needs.view_owner, state.trackers, state.open_rules
        state.needs.view_owner, state.trackers = relation.owner, []
        state.open_rules = state.open_rules | {(relation.id, self._verb)}
        try:
            with state.stored(pins):
                yield
        finally:
            state.needs.view_owner, state.trackers, state.open_rules = outer


def _check_with(definitions: tuple[CteDefinition, ...], action: DmlStatement) -> None:
    """Refuse a statement's WITH queries where PostgreSQL cannot hand them on to an action."""
    names = {definition.name for definition in definitions}
    for table in () if action.with_clause is None else action.with_clause.tables:
        if table.name in names:
            raise FeatureNotSupported(
                f'WITH query name "{table.name}" appears in both a rule action and the query being '
                "rewritten"
            )
    is_insert_select = isinstance(action, Insert) and isinstance(action.source, Select)
    if is_insert_select and any(definition.modifies for definition in definitions):
        raise FeatureNotSupported(
            "INSERT...SELECT rule actions are not supported for queries having data-modifying "
            "statements in WITH"
        )


def _returned_row(plan: WritePlan) -> list[int]:
    """Return the ids under which RETURNING knows the table's columns."""
    columns = plan.scan.columns if isinstance(plan, DeletePlan) else plan.target.row_columns
    return [column.id for column in columns[: len(plan.target.row_columns)]]


def _note_columns(needs: StatementNeeds, plan: WritePlan, versions: tuple[RowVersion, ...]) -> None:
    """Note the columns that a statement needs privileges on: no plan may be left to tell."""
    condition = None if isinstance(plan, InsertPlan) else plan.condition
    table_id, used = plan.target.table.id, columns_asked(condition, *plan.returning)
    read = {position for position, column in enumerate(_returned_row(plan)) if column in used}
    read.update(at for each in versions for at, c in enumerate(each.columns) if c.id in used)
    if isinstance(plan, UpdatePlan):
        used = columns_asked(condition, *(value for _, value in plan.assignments))
        own = plan.scan.columns[: len(plan.target.row_columns)]
        read.update(position for position, column in enumerate(own) if column.id in used)
    needs.view_columns.setdefault((table_id, "r"), set()).update(read)
    letter = "w" if isinstance(plan, UpdatePlan) else "a"
    needs.view_columns.setdefault((table_id, letter), set()).update(plan.target.written)


def _version_values(action: _Command, statement: _Command) -> dict[int, BoundExpr]:
    """Return a statement's old and new row: the action's RETURNING over each of its own two."""
    plan, columns = action.write, statement.write.target.table.visible_columns
    values: dict[int, BoundExpr] = {}
    for asked, version in zip(statement.versions, action.versions, strict=True):
        assert isinstance(asked.presence, ColumnVar)
        values[asked.presence.id] = version.presence or Const(value=True, type=BOOL)
        values.update({c.id: Const(None, c.type) for c in asked.columns})
        own: dict[int, BoundExpr] = {
            c.id: var_of(other)
            for each in action.versions
            for c, other in zip(each.columns, version.columns, strict=False)
        }
        for column, value in zip(columns, plan.returning, strict=False):
            values[asked.columns[column.position].id] = with_values(value, own)
    return values


def _returning(
    action: WritePlan, statement: WritePlan, versions: dict[int, BoundExpr]
) -> WritePlan:
    """Have an action, whose RETURNING makes the relation's row, return what a statement asks."""
    row, columns = _returned_row(statement), statement.target.table.visible_columns
    # Columns that are younger than the rule have no entry.
    values: dict[int, BoundExpr] = {row[c.position]: Const(None, c.type) for c in columns}
    values.update(zip(list(values), action.returning, strict=False))
    if statement.target.origin is not None:
        origin = statement.target.origin
        if isinstance(statement, DeletePlan):
            origin = statement.scan.columns[len(row)]
        values[origin.id] = Const(statement.target.table.id, origin.type)
    returning = tuple(with_values(each, values | versions) for each in statement.returning)
    joined = {column.id for column in statement.input.columns}
    if isinstance(action, InsertPlan) and joined & columns_used(*returning):
        raise FeatureNotSupported(
            "RETURNING cannot refer to other tables where a rule makes the statement an INSERT"
        )
    return replace(action, returning=returning, columns=statement.columns)

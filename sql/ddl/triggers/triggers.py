"""CREATE TRIGGER, and ENABLE and DISABLE of triggers and rules.

Source: PostgreSQL docs, "CREATE TRIGGER", "ALTER TABLE".
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Final, TypeVar

from msgspec.structs import replace

from sql.ast.query import ColumnRef, Star
from sql.ast.triggers import CreateTrigger
from sql.ast.walk import strip_spans, walk
from sql.binder.literals.time_literals import with_fixed_times
from sql.binder.state import Recorder
from sql.binder.statement import new_state
from sql.binder.stored.pinning import recorded_pins
from sql.binder.stored.view import Qualifier
from sql.binder.trigger_condition import bind_trigger_condition
from sql.binder.writes.view_target import as_table
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, View, is_plain_table
from sql.catalog.descriptors.policies import Policy
from sql.catalog.descriptors.triggers import RewriteRule, Trigger
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.snapshot import constraint_names
from sql.ddl.expressions.analyzed import analyzed_in_statement
from sql.ddl.expressions.rewrite import pinned_regclass, transformed, with_stored_pins
from sql.ddl.naming.objects import find_any, kinds_of, system_catalog, undefined
from sql.ddl.naming.routine_names import find_function, require_execute, written_name
from sql.ddl.partitions.triggers import hand_down, replaced_trigger, set_firing_of_copies
from sql.ddl.tables.foreign_tables import check_foreign_trigger
from sql.errors import (
    DuplicateColumn,
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidObjectDefinition,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)
from sql.functions.builtin import REGISTRY
from sql.functions.services.trigger_functions import BUILT_IN_TRIGGERS
from sql.types.catalog import TRIGGER

if TYPE_CHECKING:
    from sql.ast.query import Expression, QualifiedName
    from sql.ast.triggers import SetFiring, TransitionName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

PartT = TypeVar("PartT", Trigger, RewriteRule, Policy)


def find_table_or_view(env: DdlCatalog, name: QualifiedName, parts: str) -> Table | View:
    """Find what is to get "triggers" or "rules"; 42P01, 42501, 42809."""
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    if isinstance(found, VirtualTable):
        raise system_catalog(found)
    if isinstance(found, View):
        return found
    if is_plain_table(found) and (parts == "triggers" or found.foreign is None):
        return found
    raise WrongObjectType(
        f'relation "{name.name}" cannot have {parts}',
        detail=f"This operation is not supported for {kinds_of(found)}.",
    )


def with_part(parts: tuple[PartT, ...], new: PartT) -> tuple[PartT, ...]:
    """Return triggers, rules or policies in order, with one more or one replaced."""
    by_id = {each.id: each for each in parts} | {new.id: new}
    return tuple(sorted(by_id.values(), key=attrgetter("name")))


async def create_trigger(env: DdlEnvironment, statement: CreateTrigger) -> None:
    """CREATE [OR REPLACE] [CONSTRAINT] TRIGGER; faults come in PostgreSQL's order."""
    relation = find_table_or_view(env, statement.table, "triggers")
    _check_relation(statement, relation)
    env.catalog.check_privilege(relation, "t")
    await env.locks.lock_table(relation.id, "share row exclusive")
    referenced_id = 0
    if statement.referenced_table is not None:
        referenced = find_table_or_view(env, statement.referenced_table, "triggers")
        env.catalog.check_privilege(referenced, "t")
        referenced_id = referenced.id
    _check_kind(statement)
    old_table, new_table = _transition_names(statement, relation)
    condition = _stored_condition(env, statement, as_table(relation))
    function_id = _function_id(env, statement.function)
    old = _replaced(statement, relation)
    trigger = Trigger(
        id=env.overlay.allocate_id() if old is None else old.id,
        name=statement.name,
        function_id=function_id,
        timing=statement.timing,
        events=statement.events,
        for_each_row=statement.for_each_row,
        columns=_positions(statement.columns, as_table(relation)),
        condition=condition,
        arguments=statement.arguments,
        old_table=old_table,
        new_table=new_table,
        constraint_id=env.overlay.allocate_id() if statement.is_constraint else 0,
        deferrable=statement.deferrable,
        initially_deferred=statement.initially_deferred,
        referenced_table_id=referenced_id,
        comment="" if old is None else old.comment,
    )
    env.overlay.put(replace(relation, triggers=with_part(relation.triggers, trigger)))
    if isinstance(relation, Table):
        await hand_down(env, relation, trigger, or_replace=statement.or_replace)


def _check_relation(statement: CreateTrigger, relation: Table | View) -> None:
    is_instead = statement.timing == "instead of"
    if isinstance(relation, Table):
        check_foreign_trigger(relation, statement)
        if is_instead:
            raise WrongObjectType(
                f'"{relation.name}" is a table', detail="Tables cannot have INSTEAD OF triggers."
            )
        if relation.partitioning is not None and statement.for_each_row and statement.transitions:
            raise FeatureNotSupported(
                f'"{relation.name}" is a partitioned table',
                detail="ROW triggers with transition tables are not supported on partitioned "
                "tables.",
            )
    elif statement.for_each_row and not is_instead:
        raise _is_view(relation, "Views cannot have row-level BEFORE or AFTER triggers.")
    elif "truncate" in statement.events:
        raise _is_view(relation, "Views cannot have TRUNCATE triggers.")


def _is_view(view: View, detail: str) -> WrongObjectType:
    return WrongObjectType(f'"{view.name}" is a view', detail=detail)


def _check_kind(statement: CreateTrigger) -> None:
    if statement.for_each_row and "truncate" in statement.events:
        raise FeatureNotSupported("TRUNCATE FOR EACH ROW triggers are not supported")
    if statement.timing != "instead of":
        return
    if not statement.for_each_row:
        raise FeatureNotSupported("INSTEAD OF triggers must be FOR EACH ROW")
    if statement.condition is not None:
        raise FeatureNotSupported("INSTEAD OF triggers cannot have WHEN conditions")
    if statement.columns:
        raise FeatureNotSupported("INSTEAD OF triggers cannot have column lists")


def _transition_names(statement: CreateTrigger, relation: Table | View) -> tuple[str, str]:
    """Return the names of the OLD and the NEW TABLE."""
    names = {"OLD": "", "NEW": ""}
    for transition in statement.transitions:
        _check_transition(statement, relation, transition)
        which, without, events = (
            ("NEW", "delete", "an INSERT") if transition.is_new else ("OLD", "insert", "a DELETE")
        )
        if without in statement.events:
            raise InvalidObjectDefinition(
                f"{which} TABLE can only be specified for {events} or UPDATE trigger"
            )
        if names[which]:
            raise InvalidObjectDefinition(f"{which} TABLE cannot be specified multiple times")
        names[which] = transition.name
    if names["OLD"] and names["OLD"] == names["NEW"]:
        raise InvalidObjectDefinition("OLD TABLE name and NEW TABLE name cannot be the same")
    return names["OLD"], names["NEW"]


def _check_transition(
    statement: CreateTrigger, relation: Table | View, transition: TransitionName
) -> None:
    if not transition.is_table:
        raise FeatureNotSupported(
            "ROW variable naming in the REFERENCING clause is not supported",
            hint="Use OLD TABLE or NEW TABLE for naming transition tables.",
        )
    if isinstance(relation, View):
        raise _is_view(relation, "Triggers on views cannot have transition tables.")
    if statement.for_each_row and relation.parent_ids:
        kind = "partitions" if relation.is_partition else "inheritance children"
        raise FeatureNotSupported(
            f"ROW triggers with transition tables are not supported on {kind}"
        )
    if statement.timing != "after":
        raise InvalidObjectDefinition(
            "transition table name can only be specified for an AFTER trigger"
        )
    if "truncate" in statement.events:
        raise FeatureNotSupported("TRUNCATE triggers with transition tables are not supported")
    if len(statement.events) > 1 or statement.columns:
        what = "more than one event" if len(statement.events) > 1 else "column lists"
        raise FeatureNotSupported(f"transition tables cannot be specified for triggers with {what}")


def _stored_condition(env: DdlCatalog, statement: CreateTrigger, table: Table) -> Expression | None:
    if statement.condition is None:
        return None
    state = new_state(env.catalog, REGISTRY, ())
    recorder = state.recorder = Recorder()
    bind_trigger_condition(state, table, statement.condition)
    stored: Expression = Qualifier(recorder, env.catalog, analyzed_in_statement).node(
        statement.condition
    )
    for node in walk(stored):
        if isinstance(node, ColumnRef | Star):
            _check_reference(statement, table, node)
    stored = with_fixed_times(stored, recorder.literals, env.catalog, env.settings.formats)
    stored = transformed(strip_spans(stored), lambda node: pinned_regclass(env, node))
    return with_stored_pins(stored, recorded_pins(statement.condition, recorder, env.catalog))


def _check_reference(statement: CreateTrigger, table: Table, node: ColumnRef | Star) -> None:
    """Refuse in WHEN what has no value when the trigger fires."""

    def refuse(trigger: str, what: str, detail: str = "") -> InvalidObjectDefinition:
        message = f"{trigger} trigger's WHEN condition cannot reference {what}"
        return InvalidObjectDefinition(message, detail=detail, span=node.span)

    row, *rest = node.parts if isinstance(node, ColumnRef) else node.qualifier
    if not statement.for_each_row:
        raise refuse("statement", "column values")
    without = "insert" if row == "old" else "delete"
    if without in statement.events:
        raise refuse(without.upper(), f"{row.upper()} values")
    if row == "old" or statement.timing != "before":
        return
    generated = [column.name for column in table.visible_columns if column.generated is not None]
    if rest == ["tableoid"]:
        raise FeatureNotSupported(refuse("BEFORE", "NEW system columns").message, span=node.span)
    if generated and not rest:
        detail = "A whole-row reference is used and the table contains generated columns."
        raise refuse("BEFORE", "NEW generated columns", detail)
    if rest and rest[0] in generated:
        detail = f'Column "{rest[0]}" is a generated column.'
        raise refuse("BEFORE", "NEW generated columns", detail)


def _function_id(env: DdlCatalog, name: QualifiedName) -> int:
    function = find_function(env, name, ())
    require_execute(env, function)
    if function.result_oid != TRIGGER.oid:
        raise InvalidObjectDefinition(f"function {written_name(name)} must return type trigger")
    if function.language == "internal" and function.id not in BUILT_IN_TRIGGERS:
        raise FeatureNotSupported(f"trigger function {written_name(name)} is not supported")
    return function.id


def _replaced(statement: CreateTrigger, relation: Table | View) -> Trigger | None:
    """Return the trigger that OR REPLACE means; DuplicateObject (42710) for a name in use."""
    named = f'"{statement.name}" for relation "{relation.name}"'
    old = replaced_trigger(as_table(relation), statement.name, or_replace=statement.or_replace)
    if old is not None and old.parent_id:
        raise DuplicateObject(f"trigger {named} is an internal or a child trigger")
    if statement.is_constraint and statement.name in constraint_names(as_table(relation)):
        raise DuplicateObject(f"constraint {named} already exists")
    return old


def _positions(names: tuple[str, ...], table: Table) -> tuple[int, ...]:
    for number, name in enumerate(names):
        if name not in table.column_by_name:
            raise UndefinedColumn(f'column "{name}" of relation "{table.name}" does not exist')
        if name in names[:number]:
            raise DuplicateColumn(f'column "{name}" specified more than once')
    return tuple(table.column_by_name[name].position for name in names)


def set_firing(env: DdlCatalog, table: Table, action: SetFiring) -> Table:
    """Return a table after ENABLE or DISABLE TRIGGER or RULE."""
    if action.kind == "rule":
        return replace(table, rules=_with_firing(table.rules, action, f'relation "{table.name}"'))
    table = replace(table, triggers=_with_firing(table.triggers, action, f'table "{table.name}"'))
    if action.group != "all":
        return table
    return _with_keys_firing(env, table, action)


def _with_keys_firing(env: DdlCatalog, table: Table, action: SetFiring) -> Table:
    # PostgreSQL enforces foreign keys by triggers on both tables, and ALL includes these.
    children = filter(None, map(env.overlay.snapshot.table, table.referenced_by))
    keys = {key.id for key in table.foreign_keys}
    keys.update(k.id for c in children for k in c.foreign_keys if k.referenced_table_id == table.id)
    if keys and not env.catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied: "RI_ConstraintTrigger_{min(keys)}" is a system trigger'
        )
    return replace(table, disabled_keys=tuple(sorted(keys)) if action.firing == "D" else ())


async def set_firing_below(env: DdlEnvironment, table: Table, action: SetFiring) -> None:
    """Do the same to the copies that partitions have of the triggers."""
    for trigger in table.triggers if action.kind == "trigger" else ():
        if action.group or trigger.name == action.name:
            await set_firing_of_copies(env, table, trigger)
    if action.kind != "trigger" or action.group != "all" or table.partitioning is None:
        return
    snapshot = env.overlay.snapshot
    for partition in list(Hierarchy(snapshot, table).tables.values())[1:]:
        await env.locks.lock_table(partition.id, "share row exclusive")
        children = filter(None, map(snapshot.table, partition.referenced_by))
        keys = (*partition.foreign_keys, *(key for c in children for key in c.foreign_keys))
        derived = {key.id for key in keys if key.parent_key_id}
        changed = derived.intersection(_with_keys_firing(env, partition, action).disabled_keys)
        disabled = tuple(sorted(changed | (set(partition.disabled_keys) - derived)))
        if disabled != partition.disabled_keys:
            env.overlay.put(replace(partition, disabled_keys=disabled))


def _with_firing(parts: tuple[PartT, ...], action: SetFiring, owner: str) -> tuple[PartT, ...]:
    if not action.group and all(part.name != action.name for part in parts):
        raise UndefinedObject(f'{action.kind} "{action.name}" for {owner} does not exist')
    return tuple(
        replace(part, firing=action.firing) if action.group or part.name == action.name else part
        for part in parts
    )


HANDLERS: Final[Handlers] = {CreateTrigger: create_trigger}

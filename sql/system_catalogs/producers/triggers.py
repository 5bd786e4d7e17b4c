"""Triggers, event triggers and rules, in pg_catalog and in information_schema.

Source: PostgreSQL docs, "pg_trigger", "pg_event_trigger", "pg_rewrite", "The Information Schema".
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.inheritance.partitioned_indexes import all_indexes
from sql.catalog.listed.key_triggers import key_triggers
from sql.catalog.listed.system_oids import rule_oid
from sql.functions.definitions.stored_text import stored_text, tree_text, with_names
from sql.functions.definitions.triggers import rule_definition, trigger_action
from sql.system_catalogs.producers.information_schema import RoleView, information_table
from sql.system_catalogs.producers.relations import attribute_numbers, vector
from sql.system_catalogs.producers.view_trees import NO_TREE, view_tree
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptors.triggers import Trigger
    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView

_RULE_EVENTS: Final = {"select": "1", "update": "2", "insert": "3", "delete": "4"}


@system_table("pg_trigger")
def pg_trigger(view: CatalogView) -> Iterator[Record]:
    """List triggers, with those that stand for foreign keys."""
    for relation in view.row_relations:
        if isinstance(relation, Table):
            yield from _internal_triggers(view, relation)
        for trigger in sorted(relation.triggers, key=lambda each: each.id):
            yield _trigger(relation, trigger)


def _internal_triggers(view: CatalogView, table: Table) -> Iterator[Record]:
    for key, trigger in key_triggers(view.snapshot, table):
        target = view.snapshot.table(key.referenced_table_id)
        assert target is not None, key
        index = next(i for i in all_indexes(target) if i.index_id == key.referenced_index_id)
        yield {**_trigger(table, trigger), "tgisinternal": True, "tgconstrindid": index.id}


def _trigger(relation: Table | View, trigger: Trigger) -> Record:
    return {
        "oid": trigger.id,
        "tgrelid": relation.id,
        "tgparentid": trigger.parent_id,
        "tgname": trigger.name,
        "tgfoid": trigger.function_id,
        "tgtype": trigger.type_bits,
        "tgenabled": trigger.firing,
        "tgisinternal": False,
        "tgconstrrelid": trigger.referenced_table_id,
        "tgconstrindid": 0,
        "tgconstraint": trigger.constraint_id,
        "tgdeferrable": trigger.deferrable,
        "tginitdeferred": trigger.initially_deferred,
        "tgnargs": len(trigger.arguments),
        "tgattr": vector(attribute_numbers(relation, trigger.columns)),
        "tgargs": "".join(f"{argument}\0" for argument in trigger.arguments).encode(),
        "tgqual": trigger.condition and stored_text(trigger.condition),
        "tgoldtable": trigger.old_table or None,
        "tgnewtable": trigger.new_table or None,
    }


@system_table("pg_event_trigger")
def pg_event_trigger(view: CatalogView) -> Iterator[Record]:
    """Event triggers."""
    for trigger in view.defined(EventTrigger):
        yield {
            "oid": trigger.id,
            "evtname": trigger.name,
            "evtevent": trigger.event,
            "evtowner": trigger.owner,
            "evtfoid": trigger.function_id,
            "evtenabled": trigger.enabled,
            "evttags": ArrayValue(trigger.tags) if trigger.tags else None,
        }


@system_table("pg_rewrite")
def pg_rewrite(view: CatalogView) -> Iterator[Record]:
    """List rules, with the _RETURN rule of each view and materialized view."""
    for relation in view.row_relations:
        query = {
            "oid": rule_oid(relation.id),
            "rulename": "_RETURN",
            "ev_class": relation.id,
            "ev_type": _RULE_EVENTS["select"],
            "ev_enabled": "O",
            "is_instead": True,
            "ev_qual": NO_TREE,
            "ev_action": NO_TREE,
        }
        if isinstance(relation, View) or relation.stored_query is not None:
            yield query | {"ev_action": view_tree(view.with_default_path, relation)}
        for rule in relation.rules:
            yield query | {
                "oid": rule.id,
                "rulename": rule.name,
                "ev_type": _RULE_EVENTS[rule.event],
                "ev_enabled": rule.firing,
                "is_instead": rule.is_instead,
                "ev_qual": NO_TREE if rule.condition is None else stored_text(rule.condition),
            }


@live_table("pg_rules")
def pg_rules(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Rules with their definitions."""
    for relation in view.row_relations:
        for rule in relation.rules:
            yield {
                "schemaname": view.schema_names[relation.schema_id],
                "tablename": relation.name,
                "rulename": rule.name,
                "definition": rule_definition(context, rule.id),
            }


def _visible_triggers(view: RoleView) -> Iterator[tuple[Record, Table | View, Trigger]]:
    for relation in view.catalog.row_relations:
        for trigger in relation.triggers:
            if view.may_see_constraints(relation):
                names = {
                    **view.named("trigger", relation.schema_id, trigger.name),
                    **view.place("event_object", relation),
                    "event_object_table": relation.name,
                }
                yield names, relation, trigger


@information_table("triggers")
def _triggers(view: RoleView) -> Iterator[Record]:
    counts: Counter[object] = Counter()
    for names, relation, trigger in _visible_triggers(view):
        condition = trigger.condition and with_names(
            view.session,
            tree_text(view.session.printable(relation, trigger.condition), is_in_clause=True),
        )
        for event in trigger.events:
            if event == "truncate":  # The standard has none.
                continue
            occasion = relation.id, event, trigger.timing, trigger.for_each_row
            counts[occasion] += 1
            yield {
                **names,
                "event_manipulation": event.upper(),
                "action_order": counts[occasion],
                "action_condition": condition if view.owns(relation) else None,
                "action_statement": trigger_action(view.session, trigger),
                "action_orientation": "ROW" if trigger.for_each_row else "STATEMENT",
                "action_timing": trigger.timing.upper(),
                "action_reference_old_table": trigger.old_table or None,
                "action_reference_new_table": trigger.new_table or None,
            }


@information_table("triggered_update_columns")
def _triggered_update_columns(view: RoleView) -> Iterator[Record]:
    for names, relation, trigger in _visible_triggers(view):
        for position in trigger.columns:
            yield {**names, "event_object_column": relation.columns[position].name}

"""pg_get_triggerdef and pg_get_ruledef: a trigger or rule as the SQL that would make it.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.ast.triggers import RuleNotify
from sql.catalog.descriptor import Table, View, is_materialized
from sql.catalog.listed.key_triggers import find_trigger
from sql.catalog.listed.system_oids import VIEW_RULE_OID_MIN
from sql.functions.definitions.as_listed import describes
from sql.functions.definitions.relations import view_definition
from sql.functions.definitions.stored_text import (
    shown,
    statement_text,
    tree_text,
    with_relation_names,
)
from sql.functions.naming.listed import routine_by_oid
from sql.functions.naming.object_names import overload_name, qualified
from sql.functions.naming.reg import RegResolver
from sql.types.catalog import REGCLASS

if TYPE_CHECKING:
    from sql.ast.query import DmlStatement
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.triggers import RewriteRule, Trigger
    from sql.functions.context import ExecutionContext

_EVENT_ORDER: Final = ("insert", "delete", "update", "truncate")


def _relation_name(catalog: Catalog, relation: Table | View, *, pretty: bool) -> str:
    if pretty and RegResolver(catalog).is_visible(relation.id):
        return quote_identifier(relation.name)
    return qualified(catalog, relation.schema_id, relation.name)


@describes("pg_get_triggerdef(oid)", "pg_get_triggerdef(oid,bool)")
def _trigger_definition(context: ExecutionContext, oid: int, pretty: bool = False) -> str | None:  # noqa: FBT001, FBT002
    catalog = context.catalog
    found = find_trigger(catalog.snapshot, oid)
    if found is None:
        return None
    relation, trigger = found
    words = [
        "CREATE CONSTRAINT TRIGGER" if trigger.constraint_id else "CREATE TRIGGER",
        quote_identifier(trigger.name),
        trigger.timing.upper(),
        _events(relation, trigger),
        f"ON {_relation_name(catalog, relation, pretty=pretty)}",
    ]
    if trigger.referenced_table_id:
        words.append(f"FROM {RegResolver(catalog).output(REGCLASS, trigger.referenced_table_id)}")
    if trigger.constraint_id:
        words.append("DEFERRABLE" if trigger.deferrable else "NOT DEFERRABLE")
        words.append("INITIALLY DEFERRED" if trigger.initially_deferred else "INITIALLY IMMEDIATE")
    if trigger.old_table or trigger.new_table:
        tables = ("OLD", trigger.old_table), ("NEW", trigger.new_table)
        words.append("REFERENCING")
        words += [f"{age} TABLE AS {quote_identifier(name)}" for age, name in tables if name]
    words.append("FOR EACH ROW" if trigger.for_each_row else "FOR EACH STATEMENT")
    if trigger.condition is not None:
        tree = catalog.printable(relation, trigger.condition)
        condition = tree_text(tree, bare=pretty, is_in_clause=True)
        words.append(f"WHEN ({shown(context, condition)})")
    return " ".join([*words, trigger_action(catalog, trigger)])


def _events(relation: Table | View, trigger: Trigger) -> str:
    columns = ", ".join(quote_identifier(relation.columns[at].name) for at in trigger.columns)
    return " OR ".join(
        f"UPDATE OF {columns}" if event == "update" and columns else event.upper()
        for event in _EVENT_ORDER
        if event in trigger.events
    )


def trigger_action(catalog: Catalog, trigger: Trigger) -> str:
    """Return a trigger's EXECUTE clause."""
    function = routine_by_oid(catalog.snapshot, trigger.function_id)
    assert function is not None, trigger
    arguments = ", ".join(map(quote_literal, trigger.arguments))
    return f"EXECUTE FUNCTION {overload_name(catalog, function)}({arguments})"


@describes("pg_get_ruledef(oid)", "pg_get_ruledef(oid,bool)")
def rule_definition(context: ExecutionContext, oid: int, pretty: bool = False) -> str | None:  # noqa: FBT001, FBT002
    """Return a rule, also the one that is a view's query."""
    catalog = context.catalog
    view = catalog.snapshot.get(oid - VIEW_RULE_OID_MIN)
    if isinstance(view, View) or is_materialized(view):
        head = _rule_head("_RETURN", "select", _relation_name(catalog, view, pretty=pretty))
        return f"{head} DO INSTEAD {view_definition(context, view.id, pretty)}"
    relation = catalog.snapshot.owner_of_part(oid)
    if not isinstance(relation, Table | View):
        return None
    rule = next((each for each in relation.rules if each.id == oid), None)
    return None if rule is None else shown(context, _rule(catalog, relation, rule, pretty=pretty))


def _rule_head(name: str, event: str, relation: str) -> str:
    return f"CREATE RULE {quote_identifier(name)} AS\n    ON {event.upper()} TO {relation}"


def _rule(catalog: Catalog, relation: Table | View, rule: RewriteRule, *, pretty: bool) -> str:
    text = _rule_head(rule.name, rule.event, _relation_name(catalog, relation, pretty=pretty))
    if rule.condition is not None:
        condition = catalog.printable(relation, rule.condition)
        condition = with_relation_names(catalog, condition, next(iter(rule.actions), None))
        text += "\n   WHERE" + _spaced(tree_text(condition, bare=pretty, is_in_clause=True))
    text += " DO INSTEAD" if rule.is_instead else " DO"
    actions = [_action(catalog, relation, action, pretty=pretty) for action in rule.actions]
    if len(actions) > 1:
        return text + " (" + "".join(f"{action};\n" for action in actions) + ");"
    return text + _spaced(actions[0] if actions else "NOTHING") + ";"


def _spaced(text: str) -> str:
    return text if text.startswith("\n") else f" {text}"


def _action(
    catalog: Catalog, relation: Table | View, action: DmlStatement | RuleNotify, *, pretty: bool
) -> str:
    if not isinstance(action, RuleNotify):
        return statement_text(catalog, catalog.printable(relation, action), bare=pretty)
    payload = action.payload and f", {quote_literal(action.payload)}"
    return f"\n NOTIFY {quote_identifier(action.channel)}{payload}"

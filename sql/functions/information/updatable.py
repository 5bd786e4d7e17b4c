"""Which views can be written: those that select plain columns from one table or such a view.

Also those with an unconditional INSTEAD rule, or an INSTEAD OF trigger.

Source: PostgreSQL docs, "CREATE VIEW", "Updatable Views".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.ast.query import ColumnRef, FunctionCall, Query, Select, SetOperation, TableRef, Values
from sql.ast.sql_json import AGGREGATES, form_of
from sql.catalog.descriptor import Table, View, is_plain_table
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.routines import Routine
from sql.functions.implementation import implements

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Registry

NOT_SINGLE: Final = (
    "Views that do not select from a single table or view are not automatically updatable."
)
EVENT_BITS: Final = {"update": 4, "insert": 8, "delete": 16}
"""As pg_relation_is_updatable returns them."""
UPDATABLE: Final = EVENT_BITS["update"] | EVENT_BITS["delete"]
"""What the standard calls so."""


def has_instead_trigger(relation: Table | View, event: str) -> bool:
    """Tell whether a trigger does a view's "insert", "update" or "delete"."""
    return any(each.timing == "instead of" and event in each.events for each in relation.triggers)


def view_obstacle(
    registry: Registry,
    query: Query,
    *,
    with_columns: bool,
    find: Callable[[int], object] = lambda _: None,
) -> str:
    """Return why a view with this query cannot be written, "" when it can.

    ``with_columns``: also when no column of it is a plain column, as INSERT and UPDATE need.
    ``find`` returns the routine of an OID.
    """
    if isinstance(query, SetOperation):
        return "Views containing UNION, INTERSECT, or EXCEPT are not automatically updatable."
    if isinstance(query, Values):
        return NOT_SINGLE
    clause = ""
    if query.distinct_on is not None:
        clause = "DISTINCT"
    elif query.group_by:
        clause = "GROUP BY"
    elif query.having is not None:
        clause = "HAVING"
    elif query.with_clause is not None:
        clause = "WITH"
    elif query.limit is not None or query.offset is not None:
        clause = "LIMIT or OFFSET"
    if clause:
        return f"Views containing {clause} are not automatically updatable."
    for target in query.targets:
        what = _special_call(registry, find, target.expression)
        if what:
            return f"Views that return {what} functions are not automatically updatable."
    if len(query.from_items) != 1 or not isinstance(query.from_items[0], TableRef):
        return NOT_SINGLE
    if query.from_items[0].sample is not None:
        return "Views containing TABLESAMPLE are not automatically updatable."
    if with_columns and not any(isinstance(t.expression, ColumnRef) for t in query.targets):
        return "Views that have no updatable columns are not automatically updatable."
    return ""


def _special_call(registry: Registry, find: Callable[[int], object], node: object) -> str:
    if isinstance(node, Select) and node.from_items:
        return ""  # A sub-query's calls work on its own rows.
    if isinstance(node, FunctionCall):
        name = node.name[-1]
        if node.over is not None:
            return "window"
        routine = find(node.routine_id)
        if isinstance(routine, Routine):
            is_aggregate, returns_set = routine.kind == "aggregate", routine.returns_set
        else:
            is_aggregate = name in registry.aggregates or form_of(node) in AGGREGATES
            returns_set = any(f.returns_set for f in registry.functions.get(name, ()))
        if is_aggregate or returns_set:
            return "aggregate" if is_aggregate else "set-returning"
    if isinstance(node, tuple):
        return next((w for w in (_special_call(registry, find, i) for i in node) if w), "")
    if isinstance(node, msgspec.Struct):
        values = (getattr(node, f) for f in node.__struct_fields__)
        return next((w for w in (_special_call(registry, find, v) for v in values) if w), "")
    return ""


def takes_rows(find: Callable[[int], object], table: Table) -> bool:
    """Tell whether a table is local, or of the one wrapper that writes and not set to refuse."""
    if table.foreign is None:
        return True
    server = find(table.foreign.server_id)
    wrapper = find(server.wrapper_id) if isinstance(server, ForeignServer) else None
    handler = find(wrapper.handler_id) if isinstance(wrapper, ForeignDataWrapper) else None
    if not isinstance(server, ForeignServer) or not isinstance(handler, Routine):
        return False
    updatable = dict(server.options + table.foreign.options).get("updatable", "on")
    return handler.library.endswith("postgres_fdw") and updatable.lower() in ("true", "on")


def writable_events(
    find: Callable[[int], object],
    registry: Registry,
    relation: object,
    *,
    with_triggers: bool,
    columns: frozenset[str] | None = None,
    above: frozenset[int] = frozenset(),
) -> int:
    """Return the ``EVENT_BITS`` of what can be done to a relation, or to any of its ``columns``.

    ``find`` returns the object of an OID. ``above`` are the views that led here: one that selects
    from itself has no table.
    """
    if is_plain_table(relation):
        return sum(EVENT_BITS.values()) if takes_rows(find, relation) else 0
    if not isinstance(relation, View) or relation.id in above:
        return 0
    replaced = {rule.event for rule in relation.rules if rule.is_instead and rule.condition is None}
    events = sum(
        bit
        for event, bit in EVENT_BITS.items()
        if event in replaced or (with_triggers and has_instead_trigger(relation, event))
    )
    query = relation.query
    if view_obstacle(registry, query, with_columns=False, find=find):
        return events
    assert isinstance(query, Select)
    source = query.from_items[0]
    assert isinstance(source, TableRef)
    below = find(source.relation_id)
    if not isinstance(below, Table | View):
        return events
    names = [c.name for c in (below.visible_columns if isinstance(below, Table) else below.columns)]
    renamed = () if source.alias is None else source.alias.columns
    inner = dict(zip((*renamed, *names[len(renamed) :]), names, strict=True))
    plain = frozenset(
        inner[target.expression.parts[-1]]
        for column, target in zip(relation.columns, query.targets, strict=True)
        if isinstance(target.expression, ColumnRef)
        and target.expression.parts[-1] in inner
        and (columns is None or column.name in columns)
    )
    through = writable_events(
        find,
        registry,
        below,
        with_triggers=with_triggers,
        columns=plain,
        above=above | {relation.id},
    )
    return events | (through if plain else through & EVENT_BITS["delete"])


def register_updatability(registry: Registry) -> None:
    """Register the functions that tell what can be written.

    They ask the registry that they become part of which of a view's calls aggregate or return sets.
    """

    @implements("pg_relation_is_updatable(regclass,bool)", context=True)
    def relation_events(context: ExecutionContext, oid: int, triggers: bool) -> int:  # noqa: FBT001
        find = context.catalog.snapshot.get
        return writable_events(find, registry, find(oid), with_triggers=triggers)

    @implements("pg_column_is_updatable(regclass,int2,bool)", context=True)
    def is_column_updatable(
        context: ExecutionContext,
        oid: int,
        number: int,
        triggers: bool,  # noqa: FBT001
    ) -> bool:
        find = context.catalog.snapshot.get
        relation = find(oid)
        if not isinstance(relation, View):
            return number > 0 and is_plain_table(relation) and takes_rows(find, relation)
        names = frozenset(column.name for column in relation.columns[number - 1 : number])
        events = writable_events(find, registry, relation, with_triggers=triggers, columns=names)
        return number > 0 and events & UPDATABLE == UPDATABLE

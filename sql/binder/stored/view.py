"""Views: making a query fit to be stored, independent of search path and later columns.

Source: PostgreSQL docs, "CREATE VIEW".
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgspec

from sql.ast.query import (
    Alias,
    ColumnRef,
    FieldSelect,
    FunctionRef,
    JoinRef,
    Modification,
    Query,
    RowConstructor,
    Select,
    SetOperation,
    SqlValueFunction,
    Star,
    TableRef,
    Target,
    TypeCast,
    TypeName,
    Values,
)
from sql.binder.bound import ColumnVar, Const, HierarchyScan, OutputColumn, ProjectPlan, TableScan
from sql.binder.collations.assignment import assign_collations
from sql.binder.collations.derivation import of_type
from sql.binder.literals.time_literals import with_fixed_times
from sql.binder.scopes.naming import UNNAMED, output_name
from sql.binder.state import BoundQuery, Recorder
from sql.binder.statement import new_state
from sql.binder.stored.pinning import pinned_node, recorded_pins
from sql.binder.system_tables import stored_version
from sql.binder.tree import children
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import PRIMARY_KEY_PLACE, Table, View
from sql.catalog.lookup.types import pinned_type, stored_type_name
from sql.errors import (
    FeatureNotSupported,
    GroupingError,
    InvalidColumnReference,
    InvalidObjectDefinition,
)
from sql.functions.builtin import REGISTRY
from sql.span import NO_SPAN
from sql.types.io import DEFAULT_CONTEXT, FormatContext

if TYPE_CHECKING:
    from sql.ast.query import Expression
    from sql.binder.bound import BoundExpr
    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Registry

Dependencies = tuple[tuple[int, int], ...]


Analyze = Callable[["Expression", "BoundExpr", bool], "Expression"]
"""Writes types into an expression; with True, also the implicit casts of an argument."""


def qualify_view_query(
    query: Query,
    catalog: Catalog,
    *,
    registry: Registry = REGISTRY,
    analyze: Analyze | None = None,
    formats: FormatContext = DEFAULT_CONTEXT,
    types_keys: bool = True,
) -> tuple[Query, tuple[OutputColumn, ...], Dependencies]:
    """Return (query to store, its output columns, dependencies) for CREATE VIEW.

    In the stored query every TableRef has its schema and ``relation_id``, columns have the FROM
    entry they belong to, and stars are spelled out.
    ``analyze`` writes the types that binding found into an expression. Literals of dates and
    times are read by ``formats``. ``types_keys`` analyzes what must match a key of GROUP BY or
    DISTINCT too. Where that spoils a match, such expressions stay as they were written.
    Dependencies are (relation id, column position), position -1 for the relation as a whole,
    ``PRIMARY_KEY_PLACE`` for its primary key.
    """
    _refuse(query)
    state = new_state(catalog, registry, ())
    state.parameters.is_count_fixed = state.is_definition = True
    recorder = state.recorder = Recorder()
    bound = state.bind_query(state, query, None)
    columns = bound.columns
    if state.collated:
        _, columns = assign_collations(state, bound.plan, columns)
    if analyze is None:
        recorder.bound.clear()
    elif types_keys:
        recorder.bound |= recorder.matched
    stored: Query = Qualifier(recorder, catalog, analyze).node(query)
    stored = with_fixed_times(stored, recorder.literals, catalog, formats)
    stored = msgspec.structs.replace(stored, pins=recorded_pins(query, recorder, catalog))
    if analyze and types_keys and recorder.matched and not _binds(stored, catalog, registry):
        return qualify_view_query(
            query, catalog, registry=registry, analyze=analyze, formats=formats, types_keys=False
        )
    return stored, columns, dependencies_of(bound, recorder, catalog)


def _binds(stored: Query, catalog: Catalog, registry: Registry) -> bool:
    state = new_state(catalog, registry, ())
    state.is_definition = True
    try:
        state.bind_query(state, stored, None)
    except (GroupingError, InvalidColumnReference):
        return False
    return True


def output_collations(
    query: Query, catalog: Catalog, *, registry: Registry = REGISTRY
) -> tuple[str, ...]:
    """Return the collations of a query's columns; "" for a type that has none.

    Nothing for a query over views that select from each other: it cannot run either.
    """
    state = new_state(catalog, registry, ())
    state.is_definition = True
    try:
        bound = state.bind_query(state, query, None)
    except InvalidObjectDefinition:
        return ()
    _, columns = assign_collations(state, bound.plan, bound.columns)
    return tuple(c.collation or of_type(c.type, NO_SPAN).collation for c in columns)


def _refuse(query: Query) -> None:
    first = query
    while isinstance(first, SetOperation):
        first = first.left
    if isinstance(first, Select) and first.into is not None:
        raise FeatureNotSupported("views must not contain SELECT INTO")
    clause = query.with_clause
    for table in () if clause is None else clause.tables:
        if isinstance(table.statement, Modification):
            raise FeatureNotSupported("views must not contain data-modifying statements in WITH")


def dependencies_of(bound: BoundQuery, recorder: Recorder, catalog: Catalog) -> Dependencies:
    """Return the relations and columns that a stored statement uses, not those behind a view."""
    direct = set(recorder.relations.values())
    result: dict[tuple[int, int], None] = {
        (relation_id, -1): None for relation_id in sorted(direct)
    }
    places: dict[int, tuple[int, int]] = {}
    used: list[int] = []
    views = {oid for oid in direct if isinstance(catalog.relation_by_id(oid), View)}
    stack: list[Any] = [bound.plan]
    while stack:
        node = stack.pop()
        if isinstance(node, ProjectPlan) and _expands(node, views):
            places.update((c.id, (c.table_oid, at)) for at, c in enumerate(node.columns))
            continue
        if isinstance(node, TableScan | HierarchyScan) and node.table.id in direct:
            for position, column in enumerate(node.columns[: len(node.table.columns)]):
                places[column.id] = (node.table.id, position)
        elif isinstance(node, ColumnVar):
            used.append(node.id)
        if not isinstance(node, Const | ColumnVar):
            stack += children(node)
    for column_id in sorted(used):
        if column_id in places:
            result[places[column_id]] = None
    for table_id, positions in recorder.result_tables.items():
        result.update({(table_id, position): None for position in positions})
    result.update({(table_id, PRIMARY_KEY_PLACE): None for table_id in sorted(recorder.keys)})
    return tuple(result)


def _expands(plan: ProjectPlan, views: set[int]) -> bool:
    """Tell whether a projection stands for a view: it makes its query's columns the view's."""
    if not plan.columns or (first := plan.columns[0]).table_oid not in views:
        return False
    return any(c.id == first.id and c.table_oid != first.table_oid for c in plan.input.columns)


class Qualifier:
    """Rewrites one query for storing, with the names that the recorder has resolved."""

    def __init__(self, recorder: Recorder, catalog: Catalog, analyze: Analyze | None) -> None:
        self._recorder = recorder
        self._catalog = catalog
        self._analyze = analyze

    def node(self, node: Any) -> Any:
        """Rewrite a node and everything below it."""
        if isinstance(node, tuple):
            return tuple(self.node(item) for item in node)
        if not isinstance(node, msgspec.Struct):
            return node
        bound = self._recorder.bound.pop(id(node), None)
        if bound is not None and self._analyze is not None:
            return self.node(self._analyze(node, bound, id(node) in self._recorder.operands))  # type: ignore[arg-type]
        node = pinned_node(node, self._recorder)
        if isinstance(node, FunctionRef | TableRef):
            node = self._recorder.functions.get(id(node), node)
        if isinstance(node, TableRef):
            return self._qualified(node)
        if isinstance(node, TypeName):
            return pinned_type(self._catalog, node)
        if isinstance(node, JoinRef) and node.natural:
            return self.node(self._spelled_out(node))
        if isinstance(node, JoinRef):
            names = self._recorder.column_names.pop(id(node), ())
            if names:
                return self.node(msgspec.structs.replace(node, alias=Alias(names[0], names[1:])))
        if isinstance(node, ColumnRef):
            if id(node) in self._recorder.system_users:
                return SqlValueFunction("system_user", span=node.span)
            if id(node) in self._recorder.rows:
                return Star(node.parts, node.span)
            qualifier = self._recorder.qualifiers.get(id(node))
            return node if qualifier is None else ColumnRef((qualifier, *node.parts), node.span)
        changes: dict[str, Any] = {}
        for name in node.__struct_fields__:
            old = getattr(node, name)
            if name == "targets" and isinstance(node, Select):
                new: Any = tuple(t for target in old for t in self._expand(target))
            elif name == "items" and isinstance(node, RowConstructor):
                new = tuple(e for item in old for e in self._expand_item(item))
            elif name == "rows" and isinstance(node, Values):
                new = tuple(
                    tuple(e for item in row for e in self._expand_item(item)) for row in old
                )
            elif isinstance(old, tuple | msgspec.Struct):
                new = self.node(old)
            else:
                continue
            if new != old:
                changes[name] = new
        return msgspec.structs.replace(node, **changes) if changes else node

    def _qualified(self, node: TableRef) -> TableRef:
        relation_id = self._recorder.relations.get(id(node))
        if relation_id is None:
            return node
        relation = self._catalog.relation_by_id(relation_id)
        if relation is None:
            return node
        schema = self._catalog.schema_name(relation.schema_id)
        name = msgspec.structs.replace(node.name, schema=schema)
        width = 0
        if isinstance(relation, Table | View):
            width = len(relation.columns)
        elif isinstance(relation, VirtualTable):
            node = msgspec.structs.replace(node, postgres=stored_version(node, relation))
        return msgspec.structs.replace(node, name=name, relation_id=relation_id, width=width)

    def _spelled_out(self, node: JoinRef) -> JoinRef:
        """Return a NATURAL join with the columns that it compares now."""
        using = self._recorder.common_columns[id(node)]
        if using:
            return msgspec.structs.replace(node, natural=False, using=using)
        if node.kind == "inner":
            return msgspec.structs.replace(node, natural=False, kind="cross")
        return msgspec.structs.replace(node, natural=False)

    def _expand(self, target: Target) -> list[Target]:
        expression = target.expression
        columns = self._recorder.stars.get(id(expression))
        if isinstance(expression, Star) and columns is not None:
            return [Target(ColumnRef(p), "" if p[-1] == label else label) for p, label in columns]
        if fields := self._fields(expression):
            return [Target(each, each.field) for each in fields]
        made = self._item(expression)
        label = target.label
        if isinstance(made, ColumnRef) and made.parts[-1] == label:
            label = ""
        if not label and not isinstance(made, ColumnRef):
            label = output_name(expression, {})
            if label == UNNAMED and output_name(made, {}) == UNNAMED:
                label = ""
        return [msgspec.structs.replace(target, expression=made, label=label)]

    def _expand_item(self, item: Any) -> list[Any]:
        columns = self._recorder.stars.get(id(item))
        if isinstance(item, Star) and columns is not None:
            return [ColumnRef(parts) for parts, _ in columns]
        return self._fields(item) or [self._item(item)]

    def _fields(self, item: Any) -> list[FieldSelect]:
        """Spell ``(composite).*`` out; [] for anything else."""
        if not isinstance(item, FieldSelect) or item.field != "*":
            return []
        type_id, places = self._recorder.fields.get(("*", item.span), (0, {}))
        operand = self.node(item.operand) if places else item.operand
        return [
            FieldSelect(operand, name, type_id=type_id, place=at) for name, at in places.items()
        ]

    def _item(self, item: Any) -> Any:
        """Rewrite an item of a list in which ``t.*`` would be t's columns, not its row."""
        if id(item) not in self._recorder.rows:
            return self.node(item)
        bound = self._recorder.bound.get(id(item))
        if bound is None or bound.type.kind != "c":
            return item
        return TypeCast(Star(item.parts), stored_type_name(bound.type))

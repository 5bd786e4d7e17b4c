"""Views as the target of INSERT, UPDATE, DELETE and MERGE: the simple ones are written through.

A view is automatically updatable when it selects from one table without anything that groups,
limits or repeats its rows; its columns that are plain columns of the table can be written.
A view with an INSTEAD OF trigger, or as its rules see it, is not: a table stands for it.

Source: PostgreSQL docs, "CREATE VIEW", "Updatable Views".
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import msgspec

from sql.ast.query import ColumnRef, Expression, QualifiedName, Select, Star, TableRef
from sql.ast.walk import walk
from sql.binder.analysis.barriers import is_barrier, is_leakproof, reads
from sql.binder.bound import (
    BoolExpr,
    BoundExpr,
    CaseExpr,
    ColumnVar,
    Const,
    OutputColumn,
    Scan,
    TargetTable,
    ViewCheck,
)
from sql.binder.clauses.from_clause import find_relation
from sql.binder.coerce import coerce_to_boolean
from sql.binder.dispatch import bind
from sql.binder.immutable import immutable
from sql.binder.scopes.scope import SYSTEM_COLUMNS, Item, Scope
from sql.binder.table_target import default_value, table_item, target_table
from sql.binder.writes.settings_view import as_ruled_view
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    Column,
    Sequence,
    Table,
    View,
    is_materialized,
    is_plain_table,
)
from sql.catalog.descriptors.triggers import is_active
from sql.catalog.inheritance.hierarchy import Hierarchy, has_members
from sql.catalog.inheritance.identities import written_column
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    ObjectNotInPrerequisiteState,
    SqlError,
    UndefinedColumn,
    WrongObjectType,
)
from sql.functions.information.updatable import NOT_SINGLE, has_instead_trigger, view_obstacle
from sql.span import NO_SPAN
from sql.types.catalog import BOOL, OID

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from sql.binder.plan_columns import PlanColumns
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.span import Span


_VERBS = {
    "insert": "insert into",
    "update": "update",
    "delete": "delete from",
    "merge": "merge into",
}
_ENABLING = {
    "insert": ("inserting into", "INSERT"),
    "update": ("updating", "UPDATE"),
    "delete": ("deleting from", "DELETE"),
}


class NotWritable(Exception):
    """The statement's target cannot be written. ``error`` is what the client will get."""

    def __init__(self, error: SqlError) -> None:
        super().__init__(error.message)
        self.error = error


@immutable()
class Layer:
    """One updatable view on the way to the table.

    ``alias`` and ``names`` are what its query calls the relation below and that one's columns.
    """

    view: View
    query: Select
    alias: str
    names: tuple[str, ...]
    positions: tuple[int | None, ...]
    """The table's column position behind each column of the view; None for an expression."""

    def named_places(self) -> list[int]:
        """Return which of ``names`` its query reads."""
        nodes = list(walk(self.query))
        named = {node.parts[-1] for node in nodes if isinstance(node, ColumnRef)}
        is_whole = self.alias in named or any(isinstance(node, Star) for node in nodes)
        return [at for at, name in enumerate(self.names) if is_whole or name in named]


@dataclass(slots=True)
class Destination:
    """What is written: a table, perhaps through updatable views, the named one first.

    ``columns`` are the names that the statement may use with the table's columns behind them,
    None where a view's column is an expression: ``computed`` has that column's name and view.
    ``defaults`` are what the views put in place of the table's defaults, by column position.
    """

    table: Table
    columns: dict[str, Column | None]
    action: str
    """The statement's verb. An INSERT with DO UPDATE counts as "insert"."""
    layers: tuple[Layer, ...] = ()
    computed: dict[str, tuple[str, str]] = field(default_factory=dict)
    defaults: dict[int, Expression] = field(default_factory=dict)
    only: bool = False
    """Whether the rows of the table's partitions or child tables are left alone."""
    items: tuple[Item, ...] = ()
    """The entries by which the statement can name the columns of what it writes."""
    is_read: bool = False
    """Whether the statement reads any column of what it writes."""
    scan: Scan | None = None
    """The scan of an UPDATE or DELETE, once it is bound. Views may show its system columns."""

    @property
    def is_hierarchy(self) -> bool:
        """Whether other tables than ``table`` are written."""
        if self.action == "insert":
            return self.table.partitioning is not None
        return not self.only and has_members(self.table)

    @property
    def name(self) -> str:
        """The name of the relation that the statement names."""
        return self.layers[0].view.name if self.layers else self.table.name

    @property
    def relation_id(self) -> int:
        """The id of that relation."""
        return self.layers[0].view.id if self.layers else self.table.id

    @property
    def is_view(self) -> bool:
        """Whether the statement names a view."""
        return bool(self.layers)

    def require(self, state: BindState, letters: str) -> None:
        """Note a privilege: the user's on what is named, each view's owner's on what it reads."""
        self.is_read |= letters == "r"
        owner = state.needs.view_owner
        for layer in self.layers:
            state.needs.require(layer.view.id, letters)
            state.needs.view_owner = layer.view.reads_as
        state.needs.require(self.table.id, letters)
        state.needs.view_owner = owner

    def note_columns(self, state: BindState, letter: str, positions: Collection[int]) -> None:
        """Note for which of a view's columns the statement needs a privilege.

        ``positions`` are the table's; a view that computes what is read is asked for as a whole.
        A statement that reads through a view reads all that its query names of the relation below,
        as in PostgreSQL.
        """

        def note(relation_id: int, places: Iterable[int]) -> None:
            state.needs.view_columns.setdefault((relation_id, letter), set()).update(places)

        for layer in self.layers[: 1 if letter == "r" else None]:
            is_shown = set(layer.positions).issuperset(positions)
            places = enumerate(layer.positions)
            note(layer.view.id, (at for at, each in places if each in positions or not is_shown))
        if letter == "r" and self.layers:
            for upper, lower in itertools.pairwise(self.layers):
                note(lower.view.id, upper.named_places())
            visible = self.table.visible_columns
            note(self.table.id, (visible[at].position for at in self.layers[-1].named_places()))

    def target(self, state: BindState, *, writes_row: bool) -> TargetTable:
        """Bind what goes with writing to the table, the views' check options included."""
        target = target_table(
            state, self.table, writes_row=writes_row, is_change=self.action != "insert"
        )
        if role_id := self.layers[-1].view.reads_as if self.layers else state.needs.view_owner:
            target = replace(target, role_id=role_id)
        if self.is_hierarchy:
            target = replace(target, origin=state.plan_columns.new("tableoid", OID))
            state.plan_columns.note_row(self.table, target.columns)
        if self.is_hierarchy and self.action == "insert":
            below = Hierarchy(state.catalog.snapshot, self.table).tables
            state.needs.relations.update(dict.fromkeys(below))
        if not writes_row or not any(layer.view.check_option for layer in self.layers):
            return target
        return replace(target, view_checks=self._view_checks(state, target.columns))

    def item(
        self,
        state: BindState,
        outputs: tuple[OutputColumn, ...],
        alias: str,
        *,
        user_alias: bool,
    ) -> Item:
        """Make the namespace item over ``outputs``, which are parallel to the table's columns."""
        if not self.layers:
            item = table_item(self.table, alias, outputs, user_alias=user_alias)
        else:
            view = self.layers[0].view
            below = self._sources(state, outputs)[0]
            names, expressions = _shown(state, self.layers[0], below, alias)
            item = Item(alias, names, expressions, relation_id=view.id, has_user_alias=user_alias)
            item.table_name = view.name
        return self.watch(item)

    def watch(self, item: Item) -> Item:
        """Have an entry of the written relation note which of its columns the statement names."""
        item.used = []
        self.items += (item,)
        return item

    def _sources(self, state: BindState, outputs: tuple[OutputColumn, ...]) -> list[Item]:
        """Return the item that each layer's query reads, in the order of the layers."""
        innermost = self.layers[-1]
        base = table_item(self.table, innermost.alias, outputs)
        found = [Item(innermost.alias, list(innermost.names), base.expressions)]
        found[0].origin, found[0].written = base.origin, base.written
        if self.scan is not None and outputs is self.scan.columns:
            found[0].scan = self.scan
        for upper, lower in zip(self.layers[-2::-1], self.layers[:0:-1], strict=True):
            _, expressions = _shown(state, lower, found[-1], upper.alias)
            found.append(Item(upper.alias, list(upper.names), expressions))
        return found[::-1]

    def _conditions(
        self, state: BindState, outputs: tuple[OutputColumn, ...]
    ) -> list[BoundExpr | None]:
        """Bind each layer's WHERE over the table's columns."""
        result: list[BoundExpr | None] = []
        for layer, source in zip(self.layers, self._sources(state, outputs), strict=True):
            where = layer.query.where
            if where is None:
                result.append(None)
                continue
            bound = _as_owner(state, layer, where, source)
            with state.stored(layer.query.pins):
                result.append(coerce_to_boolean(state, bound, "WHERE"))
        return result

    def condition(
        self, state: BindState, outputs: tuple[OutputColumn, ...], asked: BoundExpr | None
    ) -> BoundExpr | None:
        """Bind the views' WHERE over the table's columns, innermost first, and ``asked``."""
        if not self.layers:
            return asked
        found: list[BoundExpr] = []
        barriers: list[BoundExpr] = []
        conditions = self._conditions(state, outputs)
        for layer, condition in zip(self.layers[::-1], conditions[::-1], strict=True):
            if condition is not None:
                found.append(_behind(state.plan_columns, barriers, condition))
            if is_barrier(layer.view):
                barriers = found.copy()
        if asked is not None:
            found.append(_behind(state.plan_columns, barriers, asked))
        if len(found) > 1:
            return BoolExpr("and", tuple(found), BOOL)
        return found[0] if found else None

    def view_conditions(
        self, state: BindState, outputs: tuple[OutputColumn, ...]
    ) -> tuple[ViewCheck, ...]:
        """Bind the same view by view."""
        if not self.layers:
            return ()
        found = zip(self.layers, self._conditions(state, outputs), strict=True)
        return tuple(ViewCheck(layer.view.name, c) for layer, c in found if c is not None)[::-1]

    def _view_checks(
        self, state: BindState, outputs: tuple[OutputColumn, ...]
    ) -> tuple[ViewCheck, ...]:
        """Bind what new rows must satisfy; inner views first, as the standard wants."""
        checks: list[ViewCheck] = []
        cascaded = False
        conditions = self._conditions(state, outputs)
        for layer, condition in zip(self.layers, conditions, strict=True):
            option = layer.view.check_option
            if condition is not None and (option or cascaded):
                checks.append(ViewCheck(layer.view.name, condition))
            cascaded = cascaded or option == "cascaded"
        return tuple(reversed(checks))

    def default(self, state: BindState, column: Column, span: Span = NO_SPAN) -> BoundExpr:
        """Bind the value of a column that gets none: the views' default or the table's."""
        expression = self.defaults.get(column.position)
        if expression is not None:
            column = msgspec.structs.replace(column, default=expression)
        return default_value(state, column, span)

    def default_on_update(self, state: BindState, column: Column, name: str) -> BoundExpr | None:
        """Bind what ``SET name = DEFAULT`` stands for; None for a generated column of a table.

        A view's column has its own default or none: the table's serves rows that are new.
        """
        if not self.layers:
            return None if column.generated is not None else default_value(state, column, NO_SPAN)
        own = next((c.default for c in self.layers[0].view.columns if c.name == name), None)
        if own is None:
            return Const(None, column.type, column.typmod)
        return default_value(state, msgspec.structs.replace(column, default=own), NO_SPAN)

    def writable(self, name: str, span: Span) -> Column:
        """Return the column to write; 42703, or 0A000 for an expression of a view."""
        column = self.columns.get(name)
        if column is not None:
            # Errors use the name by which the statement refers to the target.
            return column if column.name == name else msgspec.structs.replace(column, name=name)
        if name in self.computed:
            column_name, view_name = self.computed[name]
            raise NotWritable(
                FeatureNotSupported(
                    f'cannot {_VERBS[self.action]} column "{column_name}" of view "{view_name}"',
                    detail="View columns that are not columns of their base relation "
                    "are not updatable.",
                )
            )
        if name in SYSTEM_COLUMNS:
            raise FeatureNotSupported(f'cannot assign to system column "{name}"', span=span)
        raise UndefinedColumn(
            f'column "{name}" of relation "{self.name}" does not exist', span=span
        )


def _behind(
    plan_columns: PlanColumns, barriers: list[BoundExpr], condition: BoundExpr
) -> BoundExpr:
    """Keep a condition from rows that security barriers hide, in whichever order a plan tests.

    What is leakproof stays as it is, for indexes and joins. A virtual column is not: its
    expression may fail.
    """
    if not barriers or (
        is_leakproof(condition) and not reads(condition, plan_columns.virtual_rows)
    ):
        return condition
    if isinstance(condition, BoolExpr) and condition.kind == "and":
        return BoolExpr(
            "and", tuple(_behind(plan_columns, barriers, each) for each in condition.operands), BOOL
        )
    for barrier in reversed(barriers):
        condition = CaseExpr(None, ((barrier, condition),), None, BOOL)
    return condition


def _shown(
    state: BindState, layer: Layer, below: Item, alias: str
) -> tuple[list[str], list[BoundExpr]]:
    """Return the names and expressions of a view's columns over what its query reads."""
    names: list[str] = []
    expressions: list[BoundExpr] = []
    for column, target in zip(layer.view.columns, layer.query.targets, strict=True):
        node = target.expression
        place = below.index.get(node.parts[-1]) if isinstance(node, ColumnRef) else None
        bound = _as_owner(state, layer, node, below) if place is None else below.expressions[place]
        if isinstance(bound, ColumnVar):
            bound = ColumnVar(bound.id, bound.type, bound.typmod, column.name, alias)
        names.append(column.name)
        expressions.append(bound)
    return names, expressions


def _as_owner(state: BindState, layer: Layer, node: Expression, source: Item) -> BoundExpr:
    scope = Scope(None, "where")
    scope.items = scope.all_items = [source]
    trackers, state.trackers = state.trackers, []
    owner, state.needs.view_owner = state.needs.view_owner, layer.view.reads_as
    try:
        with state.stored(layer.query.pins):
            return bind(state, node, scope)
    finally:
        state.trackers, state.needs.view_owner = trackers, owner


def find_destination(
    state: BindState,
    name: QualifiedName,
    action: str,
    relation_id: int = 0,
    stop_at: int = 0,
    merged: tuple[str, ...] = (),
) -> Destination:
    """Find what to write: 42P01, 42809, 42501, or 55000 for a view that is not updatable.

    The view with the id ``stop_at`` is not written through. ``merged`` are a "merge"'s actions.
    """
    events = merged if action == "merge" else (action,)
    relation = find_relation(state, TableRef(name, relation_id=relation_id, span=name.span))
    if is_materialized(relation) and not state.any_target:
        raise NotWritable(WrongObjectType(f'cannot change materialized view "{relation.name}"'))
    if isinstance(relation, View) and state.any_target:
        relation = as_table(relation)
    if isinstance(relation, Table):
        return Destination(relation, _written_columns(state.catalog, relation), action)
    if isinstance(relation, VirtualTable) and relation.oid == stop_at:
        relation = as_ruled_view(relation, action) or relation
    if isinstance(relation, VirtualTable):
        role = state.catalog.snapshot.role_by_id(state.catalog.user_id)
        if relation.schema_id == INFORMATION_SCHEMA_ID and role is not None and role.superuser:
            event = events[0] if events else "update"
            raise not_updatable(relation.name, event, NOT_SINGLE, is_merge=action == "merge")
        kind = "view" if relation.is_view else "table"
        raise InsufficientPrivilege(f"permission denied for {kind} {relation.name}")
    if isinstance(relation, Sequence):
        raise WrongObjectType(f'cannot change sequence "{relation.name}"')
    return _view_destination(state, relation, action, events, stop_at)


def _written_columns(catalog: Catalog, table: Table) -> dict[str, Column | None]:
    if not table.is_partition:
        return dict(table.column_by_name)
    return {c.name: written_column(catalog, table, c) for c in table.visible_columns}


def stands_for_view(table: Table) -> bool:
    """Tell whether ``as_table`` has made a table."""
    return not table.clustering_key


def as_table(view: Table | View) -> Table:
    """Return a table with a view's columns and triggers; a table is returned as it is."""
    if isinstance(view, Table):
        return view
    columns = tuple(
        Column(
            name=c.name,
            type_oid=c.type_oid,
            typmod=c.typmod,
            position=place,
            number=place + 1,
            default=c.default,
        )
        for place, c in enumerate(view.columns)
    )
    return Table(
        id=view.id,
        name=view.name,
        owner=view.owner,
        schema_id=view.schema_id,
        storage_id=0,
        columns=columns,
        clustering_key=(),
        triggers=view.triggers,
    )


def _view_destination(
    state: BindState, view: View, action: str, events: tuple[str, ...], stop_at: int
) -> Destination:
    is_merge = action == "merge"
    if is_merge:
        refuse_merge_with_rules(state.catalog, view)
    untriggered = [event for event in events if not has_instead_trigger(view, event)]
    if view.id == stop_at or not untriggered:
        table = as_table(view)
        return Destination(table, dict(table.column_by_name), action)
    reason = view_obstacle(
        state.resolver.registry,
        view.query,
        with_columns=events != ("delete",),
        find=state.catalog.snapshot.get,
    )
    if reason:
        raise not_updatable(view.name, untriggered[0], reason, is_merge=is_merge)
    if len(untriggered) < len(events):
        raise _partly_triggered(view)
    state.check_unrestricted(view)
    query = view.query
    assert isinstance(query, Select)
    source = query.from_items[0]
    assert isinstance(source, TableRef)
    catalog = state.catalog
    relation = catalog.relation_by_id(source.relation_id) or catalog.find_relation(source.name)
    state.needs.relations[view.id] = None
    if isinstance(relation, View):
        state.enter_view(view)
        try:
            inner = _view_destination(state, relation, action, events, stop_at)
        finally:
            state.open_views.discard(view.id)
        below = [c.name for c in relation.columns]
    elif is_plain_table(relation):
        inner = Destination(
            relation, _written_columns(state.catalog, relation), action, only=source.only
        )
        below = [c.name for c in relation.visible_columns]
    else:
        raise not_updatable(view.name, untriggered[0], NOT_SINGLE, is_merge=is_merge)
    renamed = () if source.alias is None else source.alias.columns
    names = (*renamed, *below[len(renamed) :])
    alias = source.name.name if source.alias is None else source.alias.name
    inner_names = dict(zip(names, below, strict=True))
    columns: dict[str, Column | None] = {}
    computed: dict[str, tuple[str, str]] = {}
    defaults = dict(inner.defaults)
    for shown, target in zip(view.columns, query.targets, strict=True):
        node = target.expression
        name = inner_names.get(node.parts[-1], "") if isinstance(node, ColumnRef) else ""
        column = columns[shown.name] = inner.columns.get(name)
        if column is None:
            computed[shown.name] = inner.computed.get(name, (shown.name, view.name))
        elif shown.default is not None:
            defaults[column.position] = shown.default
    positions = tuple(None if column is None else column.position for column in columns.values())
    layer = Layer(view, query, alias, names, positions)
    layers = (layer, *inner.layers)
    return Destination(inner.table, columns, action, layers, computed, defaults, inner.only)


def refuse_merge_with_rules(catalog: Catalog, relation: Table | View) -> None:
    """Refuse (0A000) to merge into a relation that has rules, or through one."""
    if any(is_active(rule, is_replica=catalog.is_replica) for rule in relation.rules):
        raise FeatureNotSupported(
            f'cannot execute MERGE on relation "{relation.name}"',
            detail="MERGE is not supported for relations with rules.",
        )


def _partly_triggered(view: View) -> NotWritable:
    return NotWritable(
        FeatureNotSupported(
            f'cannot merge into view "{view.name}"',
            detail="MERGE is not supported for views with INSTEAD OF triggers for some actions "
            "but not all.",
            hint="To enable merging into the view, either provide a full set of INSTEAD OF "
            "triggers or drop the existing INSTEAD OF triggers.",
        )
    )


def not_updatable(name: str, action: str, detail: str, *, is_merge: bool = False) -> NotWritable:
    """Return the refusal of a view that cannot be written (55000)."""
    doing, event = _ENABLING[action]
    how = " using MERGE" if is_merge else ""
    rule = "" if is_merge else f" or an unconditional ON {event} DO INSTEAD rule"
    return NotWritable(
        ObjectNotInPrerequisiteState(
            f'cannot {_VERBS[action]} view "{name}"',
            detail=detail,
            hint=f"To enable {doing} the view{how}, provide an INSTEAD OF {event} trigger{rule}.",
        )
    )

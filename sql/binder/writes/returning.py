"""RETURNING, with the old and the new version of the written row.

A version that may be missing, such as the old row of an INSERT, has a ``presence``. Each of its
columns is bound to a CASE over that, so that what a view computes is NULL too.

Source: PostgreSQL docs, "Returning Data from Modified Rows".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.query import RowAlias
from sql.binder.bound import ColumnVar, Const, RowVersion
from sql.binder.coerce import resolve_unknown
from sql.binder.scopes.bound_items import rows_named
from sql.binder.scopes.scope import find_item, if_present, without_presence
from sql.binder.state import Tracker, var_of
from sql.binder.table_target import row_columns
from sql.binder.targets import bind_targets, note_targets
from sql.errors import DuplicateAlias, SqlSyntaxError
from sql.span import NO_SPAN
from sql.types.catalog import BOOL
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import Modification
    from sql.binder.bound import BoundExpr, ConflictPlan, OutputColumn, Scan, TargetTable, Versions
    from sql.binder.scopes.scope import Item, Scope
    from sql.binder.state import BindState
    from sql.binder.writes.view_target import Destination

_NEVER: Final = Const(None, BOOL)


class Returned(NamedTuple):
    """A bound RETURNING list."""

    expressions: tuple[BoundExpr, ...]
    columns: tuple[OutputColumn, ...]


def inserted_versions(target: TargetTable, conflict: ConflictPlan | None) -> Versions:
    """Return the versions of an inserted row; only DO UPDATE has an old one."""
    new = RowVersion(target.columns)
    if conflict is None or conflict.presence is None:
        return RowVersion(target.columns, _NEVER), new
    existing = (*conflict.existing_columns, *target.columns[len(target.row_columns) :])
    return RowVersion(existing, var_of(conflict.presence)), new


def updated_versions(target: TargetTable, scan: Scan) -> Versions:
    """Return the versions of an updated row."""
    return RowVersion(scan.columns), RowVersion(target.columns)


def deleted_versions(scan: Scan) -> Versions:
    """Return the versions of a deleted row."""
    return RowVersion(scan.columns), RowVersion(scan.columns, _NEVER)


def open_versions(state: BindState, target: TargetTable) -> Versions:
    """Return versions of new columns, which the action of a rule will fill in."""
    old, new = (
        RowVersion(row_columns(state, target.table), var_of(state.plan_columns.new(name, BOOL)))
        for name in ("old", "new")
    )
    return old, new


def bind_returning(
    state: BindState,
    node: Modification,
    scope: Scope,
    items: list[Item],
    destination: Destination,
    versions: Versions,
    hidden: Sequence[Item] = (),
) -> Returned:
    """Bind a statement's RETURNING over ``items``; errors also know of the ``hidden`` ones."""
    targets = node.returning
    if not targets:
        return Returned((), ())
    scope.items = list(items)
    scope.all_items = [*items, *hidden]
    scope.clause = "returning"
    _name_versions(state, node, scope, destination, versions)
    tracker = Tracker()
    state.trackers.append(tracker)
    entries = bind_targets(state, targets, scope)
    state.trackers.pop()
    if not entries:
        raise SqlSyntaxError("RETURNING must have at least one column", span=targets[0].span)
    expressions = [resolve_unknown(state, entry.expression) for entry in entries]
    if state.recorder is not None:
        note_targets(state.recorder.bound, targets, entries)
    scope.items = items
    require_read(state, destination, tracker, scope)
    columns = []
    for entry, expression in zip(entries, expressions, strict=True):
        value = without_presence(expression, versions)
        origin = (
            state.plan_columns.origins.get(value.id, (0, 0))
            if isinstance(value, ColumnVar)
            else (0, 0)
        )
        columns.append(
            state.plan_columns.new(entry.name, expression.type, expression.typmod, *origin)
        )
    return Returned(tuple(expressions), tuple(columns))


def _name_versions(
    state: BindState, node: Modification, scope: Scope, destination: Destination, versions: Versions
) -> None:
    """Put the versions into scope: by their aliases, else as "old" and "new" if those are free."""
    named: dict[str, RowAlias] = {}

    def add(alias: RowAlias) -> Item:
        named[alias.version] = alias
        item = version_item(state, destination, versions, alias)
        row = scope.items[0]
        item.is_inserted, item.may_conflict = row.is_inserted, row.may_conflict
        scope.items.append(item)
        return item

    for alias in node.row_aliases:
        if alias.version in named:
            message = f"{alias.version.upper()} cannot be specified multiple times"
            raise SqlSyntaxError(message, span=alias.span)
        if find_item(scope, alias.name, alias.span) is not None:
            message = f'table name "{alias.name}" specified more than once'
            raise DuplicateAlias(message, span=alias.span)
        add(alias)
    yields = Change.RETURNING_RIVALS_VARIABLES not in state.catalog.postgres.changes
    for name in rows_named(*node.returning) - named.keys():
        if find_item(scope, name, NO_SPAN) is None:
            add(RowAlias(name, name)).yields_to_variables = yields
    if state.recorder is not None:
        state.recorder.row_aliases[id(node)] = tuple(named[v] for v in ("old", "new") if v in named)


def version_item(
    state: BindState, destination: Destination, versions: Versions, alias: RowAlias
) -> Item:
    """Make the item of one version, whose columns need its name before them."""
    is_old = alias.version == "old"
    version, scan = versions[0 if is_old else 1], destination.scan
    item = destination.item(state, version.columns, alias.name, user_alias=True)
    item.columns_visible = False
    item.is_old, item.version_presence = is_old, version.presence
    item.expressions = [if_present(version.presence, each) for each in item.expressions]
    if item.origin is not None:
        item.origin = if_present(version.presence, item.origin)
    if scan is not None and version.columns is scan.columns and not destination.is_view:
        item.scan = scan
    return item


def require_read(
    state: BindState, destination: Destination, tracker: Tracker, scope: Scope
) -> None:
    """Note that a statement reads what it writes, if the tracked clauses name a column of that."""
    if scope.depth not in tracker.depths:
        return
    # The columns that were read may be another table's. For a view, each column has its own
    # privilege.
    is_alone = len(scope.items) <= 1 and not destination.is_view
    if is_alone:
        destination.require(state, "r")
    else:
        note_read_columns(state, destination)


def note_read_columns(state: BindState, destination: Destination) -> None:
    """Require SELECT on the columns of the written relation that the statement has named so far.

    Another FROM entry of the same table does not count. A view's column does, even a constant one.
    """
    if not any(item.used for item in destination.items):
        return
    destination.require(state, "r")
    destination.note_columns(state, "r", ())  # What the views themselves read.
    for item in destination.items if destination.is_view else ():
        used = set(map(id, item.used or ()))
        places = (at for at, each in enumerate(item.expressions) if id(each) in used)
        state.needs.view_columns.setdefault((item.relation_id, "r"), set()).update(places)

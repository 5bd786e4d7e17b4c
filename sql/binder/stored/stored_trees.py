"""The stored trees of a descriptor, each with the way to bind it again."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, get_args

from msgspec.structs import replace

from sql.ast.query import Alias, ColumnRef, DmlStatement, Pinned, Select
from sql.ast.walk import walk
from sql.binder.bound import JoinPlan, OutputColumn
from sql.binder.clauses.from_clause import scan_table
from sql.binder.clauses.policies import policy_item
from sql.binder.scopes.bound_items import BoundItems
from sql.binder.scopes.names import ArgumentNames
from sql.binder.statement import bind_expression, new_state
from sql.binder.writes.rule_events import bind_unruled
from sql.binder.writes.view_target import as_table
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Domain
from sql.functions.builtin import REGISTRY
from sql.types.catalog import OID, known_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import Pins
    from sql.binder.state import BindState, Recorder
    from sql.catalog.base import Descriptor
    from sql.catalog.catalog import Catalog

_STATEMENTS = get_args(DmlStatement)


class TreeSite(NamedTuple):
    """Where a tree stands: the columns or arguments that it sees, and the type that it gets."""

    owner: Descriptor
    type_oid: int = 0
    rows: Callable[[BindState], BoundItems] | None = None
    has_used_path: bool = False
    """Whether, before cluster version 10, the tree found its implied operators by the search
    path."""

    def bind(self, catalog: Catalog, tree: Any, pins: Pins, recorder: Recorder) -> None:
        """Bind a tree that has no pins of its own; raises the binder's errors."""
        owner = self.owner
        # Copy the pins, so that their identity tells this tree from those that it uses.
        recorder.own_pins = pins = replace(pins)
        if self.rows is None and not isinstance(tree, _STATEMENTS):
            bind_expression(
                Pinned(tree, pins),
                self._columns(tree),
                catalog,
                target_type=known_type(self.type_oid) if self.type_oid else None,
                purpose="using",
                relation=owner.name,
                recorder=recorder,
                is_computed=False,
                is_stored=True,
            )
            return
        state = new_state(catalog, REGISTRY, ())
        state.any_target = state.is_definition = True
        state.recorder = recorder
        if isinstance(owner, Routine):
            names = tuple(each.name for each in owner.inputs)
            types = tuple(map(known_type, owner.signature))
            state.variables = ArgumentNames(owner.name, names, types)
        statement = tree if isinstance(tree, _STATEMENTS) else Select((), where=tree)
        with state.stored(pins, is_body=True):
            bind_unruled(state, statement, None, self.rows(state) if self.rows else None)

    def _columns(self, tree: Any) -> list[OutputColumn]:
        owner = self.owner
        if isinstance(owner, Domain):
            return [OutputColumn(0, Domain.VALUE, known_type(owner.base_oid))]
        if not isinstance(owner, Table):
            return []
        row = [OutputColumn(n, c.name, c.type) for n, c in enumerate(owner.visible_columns)]
        if any(isinstance(n, ColumnRef) and n.parts[-1] == "tableoid" for n in walk(tree)):
            row.append(OutputColumn(len(row), "tableoid", OID))
        return row


def with_trees(owner: Descriptor, visit: Callable[[TreeSite, Any], Any]) -> Any:
    """Return a descriptor in which each stored tree is replaced by what ``visit`` makes of it."""

    def at(**place: Any) -> Callable[[Any], Any]:
        return partial(visit, TreeSite(owner, **place))

    def column(old: Any) -> Any:
        return _changed(old, default=at(type_oid=old.type_oid, has_used_path=True))

    if isinstance(owner, Domain):
        check = partial(_changed, expression=at(has_used_path=True))
        return _changed(owner, default=at(type_oid=owner.base_oid), checks=check)
    if isinstance(owner, Routine):
        return _changed(
            owner,
            arguments=lambda old: _changed(old, default=at(type_oid=old.type_oid)),
            standard_body=partial(_changed, statements=at(has_used_path=True)),
        )
    if not isinstance(owner, Table | View):
        return owner
    event = partial(_event_rows, owner)
    in_rule, of_row = at(rows=event), partial(_changed, expression=at())
    new = _changed(
        owner,
        columns=column,
        triggers=partial(_changed, condition=at(rows=event, has_used_path=True)),
        rules=partial(
            _changed,
            condition=in_rule,
            actions=lambda tree: in_rule(tree) if isinstance(tree, _STATEMENTS) else tree,
        ),
    )
    if isinstance(owner, View):
        return _changed(new, query=at())
    condition = partial(_changed, expression=at(rows=partial(_policy_row, owner)))
    return _changed(
        new,
        columns=lambda old: _changed(old, generated=at(type_oid=old.type_oid)),
        checks=of_row,
        indexes=partial(_changed, keys=of_row, predicate=at()),
        statistics_objects=partial(_changed, keys=of_row),
        partitioning=partial(_changed, keys=of_row),
        stored_query=partial(_changed, query=at(has_used_path=True)),
        policies=partial(_changed, using=condition, check=condition),
    )


def _changed(holder: Any, **changes: Callable[[Any], Any]) -> Any:
    """Apply functions to fields, or to each item of those that are tuples; None stays."""
    values = {}
    for name, change in changes.items():
        old = getattr(holder, name)
        values[name] = tuple(map(change, old)) if type(old) is tuple else old and change(old)
    return replace(holder, **values)


def _policy_row(table: Table, state: BindState) -> BoundItems:
    scan, _ = scan_table(state, table, None, privilege="")
    return BoundItems(scan, [policy_item(table, scan.columns, scan)])


def _event_rows(relation: Table | View, state: BindState) -> BoundItems:
    table = relation if isinstance(relation, Table) else as_table(relation)
    old, old_item = scan_table(state, table, Alias("old"), privilege="")
    new, new_item = scan_table(state, table, Alias("new"), privilege="")
    old_item.is_event = new_item.is_event = True
    old_item.columns_visible = new_item.columns_visible = False
    return BoundItems(JoinPlan("inner", old, new, None), [old_item, new_item])

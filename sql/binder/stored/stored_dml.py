"""Any query or data-modifying statement made fit to be stored, as the query of a view is.

For the actions of rules and the standard bodies of routines.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from sql.ast.query import Insert, Modification, Values
from sql.ast.walk import strip_spans
from sql.binder.bound import InsertPlan, MergePlan, UpdatePlan
from sql.binder.collations.assignment import assign_collations
from sql.binder.literals.time_literals import with_fixed_times
from sql.binder.scopes.bound_items import rows_named
from sql.binder.state import Recorder
from sql.binder.stored.pinning import recorded_pins
from sql.binder.stored.view import Qualifier, dependencies_of
from sql.binder.tree import walk
from sql.binder.writes.rule_events import bind_unruled, columns_used

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.ast.query import DmlStatement
    from sql.binder.scopes.bound_items import BoundItems
    from sql.binder.state import BindState, BoundQuery
    from sql.binder.stored.view import Analyze, Dependencies
    from sql.types.io import FormatContext


def qualify_statement(
    state: BindState,
    node: DmlStatement,
    analyze: Analyze,
    formats: FormatContext,
    event: BoundItems | None = None,
) -> tuple[DmlStatement, BoundQuery, Dependencies]:
    """Bind a statement in a new state; returns it as it is stored, bound, and what it depends on.

    Whether its target can be written is decided when it runs.
    """
    state.parameters.is_count_fixed = state.any_target = True
    recorder = state.recorder = Recorder()
    for item in () if event is None else event.items:
        recorder.relations[id(item)] = item.relation_id
    bound = bind_unruled(state, node, None, event)
    if state.collated:
        assign_collations(state, bound.plan)
    stored = _DmlQualifier(recorder, state.catalog, analyze).node(node)
    stored = strip_spans(with_fixed_times(stored, recorder.literals, state.catalog, formats))
    stored = replace(stored, pins=recorded_pins(node, recorder, state.catalog))
    needed = (*dependencies_of(bound, recorder, state.catalog), *_target_columns(bound, state))
    return stored, bound, tuple(dict.fromkeys(needed))


def _target_columns(bound: BoundQuery, state: BindState) -> Iterator[tuple[int, int]]:
    """Yield the columns that are written, or read of the rows that are written."""
    for plan in walk(bound.plan):
        if isinstance(plan, InsertPlan | UpdatePlan | MergePlan):
            conflict = plan.conflict if isinstance(plan, InsertPlan) else None
            read = set(map(state.plan_columns.origins.get, columns_used(conflict, *plan.returning)))
            table = plan.target.table
            for column in table.visible_columns:
                if column.position in plan.target.written or (table.id, column.number) in read:
                    yield table.id, column.position


class _DmlQualifier(Qualifier):
    """Also pins the targets of INSERT, and spells out their columns and the stars of RETURNING."""

    def node(self, node: Any) -> Any:
        if isinstance(node, Values):
            rows = tuple(tuple(e for i in row for e in self._expand_item(i)) for row in node.rows)
            return replace(super().node(replace(node, rows=())), rows=rows)
        if not isinstance(node, Modification):
            return super().node(node)
        returning = tuple(each for target in node.returning for each in self._expand(target))
        # A name "old" or "new" may have turned out to be a column or an argument.
        used = rows_named(*returning) | {each.name for each in node.row_aliases}
        aliases = tuple(a for a in self._recorder.row_aliases.get(id(node), ()) if a.name in used)
        made = super().node(replace(node, returning=()))
        made = replace(made, returning=returning, row_aliases=aliases)
        if not isinstance(node, Insert):
            return made
        made = replace(made, columns=self._recorder.column_names.get(id(node), ()))
        relation_id = self._recorder.relations.get(id(node), 0)
        relation = self._catalog.relation_by_id(relation_id)
        if relation is None:  # This is an action of a MERGE, and only the MERGE names the table.
            return made
        name = replace(node.table, schema=self._catalog.schema_name(relation.schema_id))
        return replace(made, table=name, relation_id=relation_id)

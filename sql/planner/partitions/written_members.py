"""The members of a written hierarchy, compiled one by one as rows come to them."""

from __future__ import annotations

from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING

from sql.catalog.inheritance.hierarchy import members
from sql.catalog.inheritance.partitioned_indexes import all_indexes, attached_index
from sql.executor.violations import RowFaults
from sql.executor.writes.members import TreeMemberCode
from sql.executor.writes.routing import RowRouter, conversion, replacement
from sql.functions.definitions.partition_constraints import partition_ancestors
from sql.planner.compiler.tables import bind_target
from sql.planner.walk import used_columns

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.executor.writes.target import TargetCode
    from sql.planner.partitions.routing import Routers


class TreeMemberCodes:
    """Implements ``writes.members.TreeMembers``; ``compile_target`` makes a member's own code."""

    def __init__(
        self,
        named: b.TargetTable,
        catalog: Catalog,
        routers: Routers,
        compile_target: Callable[[b.TargetTable, RowFaults], TargetCode],
    ) -> None:
        self._named = named
        self._catalog = catalog
        self._routers = routers
        self._compile = compile_target
        self._known: dict[int, TreeMemberCode] = {}

    @cached_property
    def router(self) -> RowRouter:
        """Where the named table's rows belong."""
        return self._routers.of(self._named.table, row_faults(self._named, self._catalog))

    @cached_property
    def can_tell_order(self) -> bool:
        """Whether a trigger or a server may notice in which order rows of members are written."""
        table = self._named.table
        return any(each.old_table or each.new_table for each in table.triggers) or any(
            member.foreign is not None or any(each.for_each_row for each in member.triggers)
            for member in members(self._catalog.snapshot, table)
        )

    def of(self, table_id: int) -> TreeMemberCode:
        """Return the code of a member."""
        known = self._known.get(table_id)
        if known is None:
            table = self._catalog.snapshot.table(table_id)
            assert table is not None, table_id
            known = self._known[table_id] = self._compiled(table)
        return known

    def _compiled(self, table: Table) -> TreeMemberCode:
        named, catalog = self._named.table, self._catalog
        bound = bind_member(self._named, table, catalog)
        target = self._compile(bound, row_faults(bound, catalog))
        if target.triggers is not None:
            target = replace(target, triggers=target.triggers.for_each_row())
        return TreeMemberCode(
            target,
            conversion(table, named),
            conversion(named, table),
            replacement(named, table),
            partial(changed_in_member, named, bound),
            partial(_own_index, catalog, named, table),
        )


def row_faults(target: b.TargetTable, catalog: Catalog) -> RowFaults:
    """Return what words the errors about rows: a member's are shown as the named table's are."""
    table = target.table
    shown = None if target.shown is None else (target.shown, conversion(table, target.shown))
    return RowFaults(table, catalog.schema_name(table.schema_id), target.written, shown)


def bind_member(named: b.TargetTable, table: Table, catalog: Catalog) -> b.TargetTable:
    """Bind what is a member's own."""
    own = bind_target(table, catalog, named.writer_id or catalog.user_id)
    return replace(own, written=named.written, shown=named.table, role_id=named.role_id)


def changed_columns(target: b.TargetTable, assignments: Collection[int]) -> frozenset[int]:
    """Return the assigned columns and those generated from them, or from what a trigger sets."""
    assigned = {target.row_columns[position].id for position in assignments}
    has_trigger = any(
        each.timing == "before" and each.for_each_row and "update" in each.events
        for each in target.table.triggers
    )
    computed = (*target.generated, *target.virtual)
    generated = (p for p, e in computed if has_trigger or used_columns(e) & assigned)
    return frozenset((*assignments, *generated))


def changed_in_member(
    named: Table, member: b.TargetTable, changed: Collection[int]
) -> frozenset[int]:
    """Return the columns of a member that change with some of the named table's."""
    found = member.table.column_by_name
    return changed_columns(member, [found[named.columns[each].name].position for each in changed])


def _own_index(catalog: Catalog, named: Table, table: Table, index_id: int) -> int:
    """Return a partition's part of an index of one of its ancestors."""
    index = next(each for each in all_indexes(named) if each.index_id == index_id)
    line = [table, *partition_ancestors(catalog, table)]
    for below in reversed(line[: [each.id for each in line].index(named.id)]):
        part = attached_index(below, index.id)
        assert part is not None, (below.name, index.name)
        index = part
    return index.index_id

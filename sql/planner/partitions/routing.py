"""Routers planned: the keys of partitioned tables, computed from the rows of their relatives."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from sql.catalog.descriptor import Index, IndexKey
from sql.errors import InsufficientPrivilege
from sql.executor.writes.routing import Conversion, Division, RowRouter, conversion
from sql.executor.writes.triggers import picker
from sql.functions.definitions.partition_constraints import partition_ancestors
from sql.functions.partition_bounds import Bounds, bounds_of
from sql.planner.compiler.tables import bind_target, target_access

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.executor.violations import RowFaults
    from sql.types.base import Row


class Routers:
    """Makes the routers of one plan; they share what is compiled.

    With a role, computing a key raises 42501 unless that role may run the key's routines.
    """

    def __init__(self, catalog: Catalog, role_id: int = 0) -> None:
        self._role_id = role_id
        self._catalog = catalog
        self._computed: dict[int, Conversion] = {}

    def of(self, table: Table, faults: RowFaults) -> RowRouter:
        """Return the router for the rows of a partition, or of a partitioned table."""
        return RowRouter(table, self._catalog, partial(self.division, table), faults)

    def division(self, layout: Table, table_id: int) -> Division | None:
        """Return how a table divides rows that are laid out as another's; None if it does not."""
        table = self._catalog.snapshot.table(table_id)
        assert table is not None, table_id
        if table.partitioning is None:
            return None
        keys, find = table.partitioning.keys, bounds_of(self._catalog, table).find
        pending = table.partitioning.detaching
        line = (layout, *partition_ancestors(self._catalog, layout)) if pending else ()
        if pending and any(each.id == pending.table_id for each in line):
            # No row is routed there any more, but its bound holds until it is detached.
            alone = replace(table.partitioning, partitions=(pending,), detaching=None)
            find = Bounds(self._catalog, replace(table, partitioning=alone)).find
        if all(key.expression is None for key in keys):
            names = [table.columns[key.position].name for key in keys]
            return Division(table, picker([layout.column_by_name[n].position for n in names]), find)
        if table_id not in self._computed:
            self._computed[table_id] = _key_function(self._catalog, table, keys, self._role_id)
        compute = self._computed[table_id]
        if table_id == layout.id:
            return Division(table, compute, find)
        convert = conversion(layout, table)
        return Division(table, lambda row: compute(convert(row)), find)


def _key_function(
    catalog: Catalog, table: Table, keys: tuple[IndexKey, ...], role_id: int
) -> Conversion:
    target = bind_target(_indexed_by(table, keys), catalog, role_id)

    def refuse(_row: Row) -> Row:
        raise InsufficientPrivilege(target.refusal)

    if target.refusal:
        return refuse
    (maker,) = target_access(target).makers
    return cast("Conversion", maker.make)


def _indexed_by(table: Table, keys: tuple[IndexKey, ...]) -> Table:
    """Return the table with these keys as its only index, to compile them as an index's are."""
    plain = tuple(replace(key, collation="", operator_class="", chosen_class=None) for key in keys)
    index = Index(id=0, name=table.name, index_id=0, keys=plain)
    return replace(table, indexes=(index,), checks=())

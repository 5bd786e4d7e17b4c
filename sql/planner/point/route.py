"""From a statement's parameters to the one partition that can have its row."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.functions.partition_bounds import bounds_of
from sql.planner.access_paths.access import sargables
from sql.planner.compiler.given_values import given_value
from sql.planner.partitions.pruning import can_look_up

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Table
    from sql.catalog.inheritance.hierarchy import Hierarchy
    from sql.planner.compiler.given_values import Given
    from sql.types.base import Datum

    Finder = Callable[[Sequence[Datum]], int]


def partition_finder(
    scan: b.HierarchyScan, conditions: list[Any], catalog: Catalog
) -> Finder | None:
    """Return what gives the id of that partition, or 0; None unless equalities fix every key."""
    names = {column.id: column.name for column in scan.columns[: len(scan.table.columns)]}
    fixed: dict[str, Given] = {}
    for found in sargables(conditions, set(names)):
        value = given_value(found.values[0]) if found.comparison == "=" else None
        if value is not None and found.column in names:
            fixed[names[found.column]] = value
    return finder_by_values(scan.hierarchy, fixed, catalog)


def finder_by_values(
    hierarchy: Hierarchy, fixed: dict[str, Given], catalog: Catalog
) -> Finder | None:
    """Return the same for a row that has these values in some columns."""
    finders: dict[int, Finder] = {}
    for table in hierarchy.tables.values():
        if table.partitioning is not None:
            finder = _finder_in(table, fixed, catalog)
            if finder is None:
                return None
            finders[table.id] = finder
    first = finders.get(hierarchy.root.id)
    if first is None or len(finders) == 1:
        return first

    def descend(parameters: Sequence[Datum]) -> int:
        table_id = first(parameters)
        while table_id in finders:
            table_id = finders[table_id](parameters)
        return table_id

    return descend


def _finder_in(table: Table, fixed: dict[str, Given], catalog: Catalog) -> Finder | None:
    bounds = bounds_of(catalog, table)
    names = [table.columns[key.position].name for key in bounds.keys if key.position >= 0]
    values = [fixed[name] for name in names if name in fixed]
    if len(values) < len(bounds.keys) or not can_look_up(bounds):
        return None
    find = bounds.find
    if len(values) > 1:
        return lambda parameters: find([value(parameters) for value in values])
    (only,) = values
    find_one = bounds.finder_of_one()
    return lambda parameters: find_one(only(parameters))

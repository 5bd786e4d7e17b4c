"""What ANALYZE has found out about a table's indexes, as far as it still holds."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.descriptor import GroupStatistics, StatisticsObject

if TYPE_CHECKING:
    from collections.abc import Container

    from sql.catalog.descriptor import Index, IndexStatistics, Table, TokenStatistics


def statistics_of(table: Table, index: Index) -> IndexStatistics | None:
    """Return an index's statistics, if ANALYZE has seen it."""
    known = () if table.statistics is None else table.statistics.indexes
    return next((each for each in known if each.index_oid == index.id), None)


def token_statistics(table: Table, index: Index, number: int) -> TokenStatistics | None:
    """Return how common the tokens of an index's key are, if ANALYZE has counted them."""
    found = statistics_of(table, index)
    return next((each for each in (found.tokens if found else ()) if each.position == number), None)


def has_token_statistics(table: Table) -> bool:
    """Tell whether the tokens of any index have been counted."""
    return table.statistics is not None and any(each.tokens for each in table.statistics.indexes)


def with_analyzed_objects(table: Table) -> Table | None:
    """Return a table whose statistics objects all have findings, None if it would have none.

    Each index on expressions counts as one, unless it is partial: its rows say nothing of others.
    """
    objects = [each for each in table.statistics_objects if each.found is not None]
    for index in table.indexes if table.statistics and table.statistics.indexes else ():
        known = statistics_of(table, index)
        if known is not None and known.expressions and index.predicate is None:
            found = GroupStatistics(expressions=known.expressions)
            objects.append(StatisticsObject(id=0, name=index.name, keys=index.keys, found=found))
    return replace(table, statistics_objects=tuple(objects)) if objects else None


def keeping_statistics_of(table: Table, index_oids: Container[int]) -> Table:
    """Return a table without the statistics of all indexes but some."""
    if table.statistics is None:
        return table
    kept = tuple(each for each in table.statistics.indexes if each.index_oid in index_oids)
    return replace(table, statistics=replace(table.statistics, indexes=kept))

"""A table's statistics in the terms of pg_class and pg_stats, and the way back to the planner's."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.catalog.descriptor import ColumnStatistics, TableStatistics
from sql.catalog.descriptors.restored_statistics import (
    OF_TABLE,
    RestoredColumn,
    RestoredRelation,
    RestoredStatistics,
)
from sql.catalog.index_statistics import statistics_of
from sql.types.catalog import FLOAT8, TEXT, TSVECTOR, known_type
from sql.types.compare import is_comparable
from sql.types.scalar_text import to_float4

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.types.base import SqlType

_BLOCK_BYTES: Final = 8192
_ROW_OVERHEAD_BYTES: Final = 34
"""A short key, the header of the value, and what LMDB adds."""
_ROWS_MAX: Final = 10**15


def shown_sizes(table: Table, index_id: int = OF_TABLE) -> dict[str, int | float]:
    """Return the columns of pg_class that statistics decide, of a table or one of its indexes."""
    if restored := table.restored_relations.get(index_id):
        return dict(restored.sizes)
    statistics = table.statistics
    if index_id != OF_TABLE:
        return {}
    if statistics is None:
        return {"reltuples": -1.0}
    width = sum(each.average_width * (1 - each.null_fraction) for each in statistics.columns)
    pages = math.ceil(statistics.rows * (width + _ROW_OVERHEAD_BYTES) / _BLOCK_BYTES)
    is_stored = table.partitioning is None and table.foreign is None
    return {"reltuples": float(statistics.rows), "relpages": pages if is_stored else 0}


def shown_columns(table: Table, index_id: int = OF_TABLE) -> tuple[RestoredColumn, ...]:
    """Return the rows of pg_stats, of a table or one of its indexes."""
    restored = table.restored_relations.get(index_id)
    if index_id != OF_TABLE:
        return restored.columns if restored else _shown_expressions(table, index_id)
    if restored:
        present = {(each.position, each.type_oid) for each in table.visible_columns}
        return tuple(each for each in restored.columns if (each.position, each.type_oid) in present)
    gathered = () if table.statistics is None else table.statistics.columns
    return tuple(_as_shown(table, each, table.columns[each.position].type_oid) for each in gathered)


def _shown_expressions(table: Table, index_id: int) -> tuple[RestoredColumn, ...]:
    for index in table.indexes:
        if index.index_id == index_id and (known := statistics_of(table, index)):
            return tuple(
                _as_shown(table, each, index.keys[each.position].type_oid)
                for each in known.expressions
            )
    return ()


def _as_shown(table: Table, found: ColumnStatistics, type_oid: int) -> RestoredColumn:
    facts: dict[str, Any] = {
        "null_frac": to_float4(found.null_fraction),
        "avg_width": found.average_width,
        "n_distinct": to_float4(found.distinct),
        "most_common_vals": tuple(text for text, _ in found.most_common),
        "most_common_freqs": tuple(to_float4(share) for _, share in found.most_common),
        "histogram_bounds": found.histogram,
    }
    return RestoredColumn(
        position=found.position,
        is_inherited=table.partitioning is not None,
        type_oid=type_oid,
        facts=tuple((name, value) for name, value in facts.items() if value != ()),
    )


def value_types(column_type: SqlType) -> dict[str, SqlType | None]:
    """Return the types of the values in the lists of pg_stats; None for an impossible list."""
    base = column_type.base
    range_type = base.member or (base if base.subtype else None)
    return {
        "most_common_vals": column_type,
        "histogram_bounds": column_type,
        "most_common_elems": TEXT if base is TSVECTOR else base.element,
        "range_bounds_histogram": range_type,
        "range_length_histogram": range_type and FLOAT8,
    }


def with_restored(table: Table, changed: RestoredRelation, now: int) -> Table:
    """Return a table with restored statistics, of itself or of an index."""
    relations = table.restored_relations | {changed.index_id: changed}
    if changed.index_id == OF_TABLE:
        table = replace(table, statistics=_for_planner(table, changed, now))
    restored = RestoredStatistics(basis=table.statistics_basis, relations=tuple(relations.values()))
    return replace(table, restored=restored)


def _for_planner(table: Table, restored: RestoredRelation, now: int) -> TableStatistics | None:
    rows = dict(restored.sizes)["reltuples"]
    if rows < 0:
        return None
    is_inherited = table.partitioning is not None
    own = (_usable(each) for each in restored.columns if each.is_inherited == is_inherited)
    columns = tuple(filter(None, own))
    indexes = () if table.statistics is None else table.statistics.indexes
    count = min(round(rows), _ROWS_MAX)
    return TableStatistics(rows=count, columns=columns, analyzed_at=now, indexes=indexes)


def _usable(column: RestoredColumn) -> ColumnStatistics | None:
    """Return a column's statistics, unless ANALYZE could never have found such."""
    facts: dict[str, Any] = dict(column.facts)
    shares, bounds = facts.get("most_common_freqs", ()), facts.get("histogram_bounds", ())
    if not (
        0 <= facts["null_frac"] <= 1
        and all(0 < share <= 1 for share in shares)
        and -1 <= facts["n_distinct"] <= _ROWS_MAX
        and facts["avg_width"] >= 0
    ):
        return None
    common = tuple(zip(facts.get("most_common_vals", ()), shares, strict=True))
    has_order = keeps_values(known_type(column.type_oid))
    return ColumnStatistics(
        position=column.position,
        null_fraction=facts["null_frac"],
        distinct=facts["n_distinct"],
        average_width=facts["avg_width"],
        most_common=common if has_order else (),
        histogram=bounds if has_order and len(bounds) > 1 else (),
    )


def keeps_values(sql_type: SqlType) -> bool:
    """Tell whether values are worth keeping; the planner could not read the texts of rows."""
    inner = sql_type.element or sql_type.subtype or sql_type.member
    if inner is not None:
        return keeps_values(inner)
    return sql_type.category != "C" and is_comparable(sql_type, ordered=True)

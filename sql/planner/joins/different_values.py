"""How many different values a planned input has of a column: so many look-ups it causes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.planner.analysis.mixed_times import as_written
from sql.planner.estimates import estimate as est
from sql.planner.walk import used_columns

if TYPE_CHECKING:
    from sql.planner.plan import Planner

_REPEATS_MAX: Final = 64
"""Repeated values are dropped batch by batch, or held in memory until they are."""


def different_values(planner: Planner, value: Any, rows: float) -> float:
    """Estimate them among so many rows; conditions on the column itself leave fewer values."""
    column = without_label(as_written(value))
    if type(column) is not b.ColumnVar:
        return rows
    origins = planner.origins
    column = b.ColumnVar(planner.copied_from.get(column.id, column.id), column.type)
    if origins.statistics(column.id)[0] is None:
        return rows
    asked = dict.fromkeys(planner.conditions_of.get(id(origins.scan(column.id)), ()))
    own = [condition for condition in asked if used_columns(condition) == {column.id}]
    count = origins.distinct(column) * est.combined(own, origins)
    return min(rows, max(1.0, count, rows / _REPEATS_MAX))


def different_keys(planner: Planner, values: list[Any], rows: float) -> float:
    """Estimate the different keys among so many rows."""
    return different_values(planner, values[0], rows) if len(values) == 1 else rows

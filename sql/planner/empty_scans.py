"""Values that leave a scan no row: a comparison with NULL, or bounds that exclude each other.

An index finds nothing for them by itself. This is for scans that would read everything: the answer
is a guess of the plan, looked at before each execution.
"""

from __future__ import annotations

from functools import partial
from itertools import permutations
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.labels import without_label
from sql.planner import estimate as est
from sql.planner.mixed_times import as_written
from sql.types.compare import compare, has_one_form

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.planner.access import Sargable
    from sql.types.base import Datum, SqlType

_GIVEN: Final = frozenset((b.Const, b.ParameterRef))
_BOUNDS_MAX: Final = 4
"""Of one column: each pair of them is a guess."""


def finds_nothing(
    origins: est.ColumnOrigins, scan: b.Scan, rows: float, found: Sequence[Sargable]
) -> bool:
    """Tell whether no row qualifies in any execution of the plan; few ``rows`` are just read."""
    if rows <= est.DEFAULT_ROWS:
        return False
    types = {column.id: column.type for column in scan.columns if has_one_form(column.type)}
    bounds: dict[int, list[tuple[str, Any]]] = {}
    for each in found:
        value = without_label(as_written(each.values[0])) if each.values else None
        if type(value) not in _GIVEN:
            continue
        if origins.is_so(("null",), (value,), _is_null):
            return True
        is_plain = each.exact and value is without_label(each.values[0])
        if is_plain and each.column in types and each.comparison in {"=", "<", "<=", ">", ">="}:
            bounds.setdefault(each.column, []).append((each.comparison, value))
    for column, own in bounds.items():
        for (above, low), (below, high) in permutations(own[:_BOUNDS_MAX], 2):
            if above[0] in ">=" and below[0] in "<=":
                question = types[column], above == ">" or below == "<"
                if origins.is_so(question, (low, high), partial(_are_crossed, *question)):
                    return True
    return False


def _is_null(values: Sequence[Datum]) -> bool:
    return values[0] is None


def _are_crossed(sql_type: SqlType, is_strict: bool, values: Sequence[Datum]) -> bool:  # noqa: FBT001
    low, high = values
    if low is None or high is None:
        return True
    order = compare(sql_type)(low, high)
    return order > 0 or (is_strict and order == 0)

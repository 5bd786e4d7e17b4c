"""Values that leave a scan no row: a comparison with NULL, or bounds that exclude each other.

An index finds nothing for them by itself. This is for scans that would read everything. For plain
comparisons the answer is a guess of the plan, so the joins around the scan know it too. For lists,
ORs and what is left of optional filters, the scan asks when it starts (``contradiction_test``).
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import permutations
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.errors import SqlError
from sql.planner.analysis.mixed_times import as_written
from sql.planner.analysis.restrictions import UNKNOWN, RestrictionReader
from sql.planner.compiler.foreseen import foreseen
from sql.planner.estimates import estimate as est
from sql.planner.walk import has_subquery, is_volatile, used_columns
from sql.types.catalog import BPCHAR, FLOAT4, FLOAT8
from sql.types.compare import compare, has_one_form

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.planner.access_paths.access import Sargable
    from sql.types.base import Datum, SqlType

_GIVEN: Final = frozenset((b.Const, b.ParameterRef))
_BOUNDS_MAX: Final = 4
"""Of one column: each pair of them is a guess."""
_TESTED_ROWS_MIN: Final = 100


def finds_nothing(
    origins: est.ColumnOrigins,
    scan: b.Scan,
    rows: float,
    found: Sequence[Sargable],
    conditions: Sequence[Any],
) -> bool:
    """Tell whether no row qualifies in any execution of the plan; few ``rows`` are just read."""
    if rows <= est.DEFAULT_ROWS:
        return False
    if compares_with_null(origins, conditions):
        return True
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


def compares_with_null(origins: est.ColumnOrigins, conditions: Sequence[Any]) -> bool:
    """Tell whether a condition is an operator with NULL in any execution of the plan."""
    operands = (
        _without_casts(operand)
        for condition in conditions
        if type(condition) is b.CallExpr and condition.operator and condition.function.strict
        for operand in condition.args
    )
    return any(type(e) in _GIVEN and origins.is_so(("null",), (e,), _is_null) for e in operands)


def _without_casts(value: Any) -> Any:
    """Return a value without the casts that make NULL of NULL."""
    while type(value) is b.CastExpr and value.type is value.type.base:
        function = value.cast and value.cast.function
        if function and not function.strict:
            break
        value = value.operand
    return value


def contradiction_test(
    scan: b.TableScan, rows: float, conditions: Sequence[Any]
) -> Callable[[ExecutionContext], bool] | None:
    """Return what tells whether an execution's values leave no row; few ``rows`` are just read."""
    if rows < _TESTED_ROWS_MIN or len(conditions) < 2 or scan.table.statistics is None:
        return None
    plain = [each for each in conditions if not has_subquery(each)]
    uses = Counter(column for each in plain for column in used_columns(each))
    subjects = {
        column.id
        for column in scan.columns
        if uses[column.id] > 1
        and (has_one_form(column.type) or column.type.base in (BPCHAR, FLOAT4, FLOAT8))
    }
    if not subjects or is_volatile(tuple(conditions)):
        return None
    reader = RestrictionReader(
        {column.id for column in scan.columns},
        lambda each: each.id if type(each) is b.ColumnVar and each.id in subjects else None,
    )
    restriction = reader.all_of(plain)
    places = [at for at, each in enumerate(reader.expressions) if est.is_evaluable(each)]
    if restriction is None or not places:
        return None
    compute = foreseen([reader.expressions[at] for at in places])
    count = len(reader.expressions)

    def test(context: ExecutionContext) -> bool:
        try:
            known = dict(zip(places, compute(context), strict=True))
        except SqlError:
            return False  # It is for the filter to fail, if it comes to that.
        return not restriction([known.get(at, UNKNOWN) for at in range(count)])

    return test


def _is_null(values: Sequence[Datum]) -> bool:
    return values[0] is None


def _are_crossed(sql_type: SqlType, is_strict: bool, values: Sequence[Datum]) -> bool:  # noqa: FBT001
    low, high = values
    if low is None or high is None:
        return True
    order = compare(sql_type)(low, high)
    return order > 0 or (is_strict and order == 0)

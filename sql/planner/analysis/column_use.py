"""What less than its value a statement needs of a column (``sql.executor.store.ColumnUse``).

Only where a scan lies directly below the node that uses its rows, so that all their uses are in
sight.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.executor.scan import TableScanNode
from sql.executor.store import ColumnUse
from sql.planner.walk import used_columns, walk
from sql.types.array import ArrayValue
from sql.types.catalog import JSONB, LONG_TYPES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Index
    from sql.executor.node import PlanNode
    from sql.types.base import Datum

_BY_KEY: Final = frozenset(
    ("jsonb_object_field", "jsonb_object_field_text", "jsonb_exists", "jsonb_subscript")
)
_BY_PATH: Final = frozenset(("jsonb_extract_path", "jsonb_extract_path_text"))
_BY_KEYS: Final = frozenset(("jsonb_exists_any", "jsonb_exists_all"))


def note_handed_on(plan: b.UpdatePlan | b.DeletePlan, child: PlanNode) -> None:
    """Tell the scan of an UPDATE or DELETE which values nobody looks at."""
    table = plan.target.table
    if table.triggers or _scan_below(plan.input) is not plan.scan or not _reads_rows(child):
        return
    assert isinstance(child, TableScanNode)
    keys = {*table.clustering_key, *(key.position for i in table.indexes for key in i.keys)}
    keys.update(position for each in table.foreign_keys for position in each.columns)
    if isinstance(plan, b.DeletePlan) and all(map(_has_plain_keys, table.indexes)):
        _narrow(child, plan, keys)
    unread = [
        column.position
        for column in table.visible_columns
        if column.stored_type in LONG_TYPES and column.position not in keys
    ]
    if not unread or child.columns is not None:
        return
    used, olds, news = used_columns(plan), plan.scan.columns, plan.target.row_columns
    use = ColumnUse(range(len(olds)))
    use.handed_on = frozenset(p for p in unread if used.isdisjoint((olds[p].id, news[p].id)))
    if use.handed_on:
        child.columns = use


def _has_plain_keys(index: Index) -> bool:
    return index.predicate is None and all(key.expression is None for key in index.keys)


def _narrow(child: TableScanNode, plan: b.DeletePlan, keys: set[int]) -> None:
    """Have a DELETE's scan decode only the keys, and the columns that its expressions use."""
    used, columns = used_columns(plan), plan.scan.columns
    wanted = keys | {at for at, column in enumerate(columns) if column.id in used}
    if child.columns is None and len(wanted) < len(columns):
        child.columns = frozenset(wanted)


def note_members(plan: b.ProjectPlan, child: PlanNode) -> None:
    """Tell the scan below a projection of which documents only certain members are looked at."""
    scan = _scan_below(plan.input)
    if scan is None or not _reads_rows(child):
        return
    assert isinstance(child, TableScanNode)
    documents = {column.id: at for at, column in enumerate(scan.columns) if column.type is JSONB}
    if not documents or child.table is not scan.table:
        return
    uses: Counter[int] = Counter()
    calls: dict[int, list[tuple[str, Any]]] = {}
    for item in walk(plan):
        if isinstance(item, b.ColumnVar):
            uses[item.id] += 1
        elif isinstance(item, b.CallExpr) and _asks_for_members(item):
            column: Any = item.args[0]
            if column.id in documents:
                uses[column.id] -= 1
                calls.setdefault(column.id, []).append((item.function.name, item.args[-1]))
    members = {documents[c]: partial(_keys_asked, each) for c, each in calls.items() if not uses[c]}
    if members:
        use = ColumnUse(range(len(scan.columns)) if child.columns is None else child.columns)
        use.members = members
        child.columns = use


def _scan_below(plan: Any) -> b.TableScan | None:
    while isinstance(plan, b.FilterPlan):
        plan = plan.input
    return plan if isinstance(plan, b.TableScan) else None


def _reads_rows(node: PlanNode) -> bool:
    return type(node) is TableScanNode


def _asks_for_members(call: b.CallExpr) -> bool:
    """Tell whether a call depends only on those members of a column that its operand names."""
    return (
        call.function.name in _BY_KEY | _BY_PATH | _BY_KEYS
        and call.function.call is None
        and isinstance(call.args[0], b.ColumnVar)
        and isinstance(call.args[-1], b.Const | b.ParameterRef)
    )


def _keys_asked(calls: list[tuple[str, Any]], parameters: Sequence[Datum]) -> set[str] | None:
    """Return the keys that functions with these operands depend on, None if it may be any."""
    keys: set[str] = set()
    for name, operand in calls:
        value = operand.value if isinstance(operand, b.Const) else parameters[operand.index]
        named = value.elements if isinstance(value, ArrayValue) else (value,)
        if not named or not all(isinstance(each, str) for each in named):
            return None
        keys.update(named[:1] if name in _BY_PATH else named)
    return keys

"""Equalities between two inputs of a join, and the index that finds a table's rows by them."""

from __future__ import annotations

from math import prod
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.immutable import immutable
from sql.binder.labels import without_label
from sql.catalog.descriptor import Index
from sql.executor.scan import TableScanNode, VirtualScanNode
from sql.planner.access_paths.access import hashed_type, index_keys, usable_indexes
from sql.planner.analysis.mixed_times import are_mixed, is_wider, restated
from sql.planner.compiler.loops import JoinKey
from sql.planner.estimates import estimate as est
from sql.planner.walk import is_volatile, used_columns
from sql.types.catalog import NAME, TEXT, VARCHAR
from sql.types.compare import compatible

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.types.base import SqlType

KEY_COST: Final = 0.1
"""Cost of looking up one key, in units of sequential pages."""


@immutable()
class Lookup:
    """An index (None: the clustering key) whose first columns a join's equalities fix."""

    index: Index | None
    columns: list[int]
    is_whole_key: bool
    rows_per_key: float

    def cost(self, keys: float) -> float:
        """Return the cost of looking up so many keys."""
        per_row = est.CPU_TUPLE + (est.RANDOM_PAGE if self.index is not None else est.CPU_TUPLE)
        return keys * (KEY_COST + self.rows_per_key * per_row)


class VirtualLookup(NamedTuple):
    """A join's equalities that find a system table's rows, by the positions of their columns."""

    keys: dict[int, JoinKey]
    rows_per_key: float

    def cost(self, keys: float) -> float:
        """Return the cost of looking up so many keys: rows by value are kept with the catalog."""
        return keys * (1.0 + self.rows_per_key) * est.CPU_TUPLE


def hash_cost(left_rows: float, right: PlanNode) -> float:
    """Return the cost of joining a planned input by hash: of the smaller one a table is made."""
    few, many = sorted((left_rows, right.rows))
    return right.total_cost + (2 * few + many) * est.CPU_TUPLE


def join_cost(left_rows: float, right: PlanNode, keys: Sequence[JoinKey], lookup: Any) -> float:
    """Return the cost of joining a planned input by hash, by its ``lookup``, or pair by pair."""
    if not keys:
        return right.total_cost + left_rows * right.rows * est.CPU_OPERATOR
    cost = hash_cost(left_rows, right)
    return cost if lookup is None else min(cost, lookup.cost(left_rows))


def equality_sides(condition: Any, left: set[int], right: set[int]) -> JoinKey | None:
    """Return the hash key of an equality between both sides, or None."""
    null_safe = False
    if isinstance(condition, b.DistinctExpr) and condition.negated:
        null_safe, operator, sides = True, condition.equals, (condition.left, condition.right)
    elif (
        isinstance(condition, b.CallExpr)
        and condition.operator is not None
        and len(condition.args) == 2
    ):
        operator, sides = condition.operator, condition.args
    else:
        return None
    is_mixed = operator.comparison == "=" and are_mixed(operator.left, operator.right)
    key_type = None if is_mixed else hashed_type(operator, *sides)
    if (key_type is None and not is_mixed) or is_volatile(sides):
        return None
    used = used_columns(sides[0]), used_columns(sides[1])
    if not used[0] or not used[1]:
        return None
    both = left | right
    if used[0] & both <= left and used[1] & both <= right and used[0] & left and used[1] & right:
        one, other = map(without_label, sides)
    elif used[1] & both <= left and used[0] & both <= right and used[1] & left and used[0] & right:
        other, one = map(without_label, sides)
    else:
        return None
    if key_type is None:
        return _key_of_times(one, other, null_safe=null_safe)
    return JoinKey(one, other, key_type, null_safe)


def _key_of_times(left: Any, right: Any, *, null_safe: bool) -> JoinKey:
    """Convert the left side where one value comes of it: an index may have the right one."""
    converted = restated(right.type, "=", left)
    if is_wider(right.type, left.type) or (converted.comparison == "=" and not null_safe):
        return JoinKey(converted.value, right, right.type.base, null_safe)
    return JoinKey(left, restated(left.type, "=", right).value, left.type.base, null_safe)


def behind_guard(plan: Any) -> Any:
    """Return the scan below policies; they are its node's filter, which looked-up rows pass too."""
    return plan.input if type(plan) is b.GuardedPlan else plan


def may_look_up(scan: Any, node: PlanNode) -> bool:
    """Tell whether a planned input is all of a table, whose rows may as well be found by key."""
    if not isinstance(behind_guard(scan), b.TableScan):
        return False
    scan = behind_guard(scan)
    if type(node) is not TableScanNode:
        return False
    # A scan that reads only a partial index may lack the conditions that its predicate implies.
    if node.is_index_only and all(
        node.index_id != index.index_id for index in usable_indexes(scan.table)
    ):
        return False
    return node.spans is None


def find_virtual_lookup(
    scan: Any, node: PlanNode, keys: Sequence[JoinKey], origins: est.ColumnOrigins
) -> VirtualLookup | None:
    """Return the columns that find a planned system table's rows, if equalities fix any."""
    if not isinstance(scan, b.VirtualScan) or type(node) is not VirtualScanNode:
        return None
    at = {scan.columns[position].id: position for position in node.table.keys}
    found = {
        at[column.id]: key
        for key in keys
        if isinstance(column := plain_name(key.right), b.ColumnVar)
        and column.id in at
        and not key.null_safe
    }
    if not found or (len(found) < len(keys) and found.keys() <= node.table.schema_keys):
        return None  # Each outer row would be compared with all of its schema.
    counts = [origins.distinct(scan.columns[each]) for each in found if each not in node.keys]
    return VirtualLookup(found, node.rows / prod(counts))


def plain_name(expression: Any) -> Any:
    """Return an expression without the casts that leave a name or an OID as it is."""
    inner = without_label(expression)
    is_text = type(inner) is b.CastExpr and inner.type in (TEXT, VARCHAR) and inner.typmod < 0
    return without_label(inner.operand) if is_text and inner.operand.type.base is NAME else inner


def _finds(key: JoinKey, own: SqlType) -> bool:
    """Tell whether the left side's values are keys of a column: a family has one form of them."""
    return compatible(key.type, own) and compatible(key.left.type, own)


def find_lookup(
    scan: b.TableScan, keys: Sequence[JoinKey], origins: est.ColumnOrigins
) -> Lookup | None:
    """Return the index of which the keys fix most columns; the clustering key if it is as good."""
    scan = behind_guard(scan)
    by_column = {
        k.right.id: k for k in keys if isinstance(k.right, b.ColumnVar) and not k.null_safe
    }
    best: tuple[Index | None, list[int]] | None = None
    present = [at for at, column in enumerate(scan.columns) if column.id in by_column]
    for index in [None, *usable_indexes(scan.table, present)]:
        columns = []
        for key in index_keys(scan, index):
            column, own = key.column, key.type
            if key.equal_column in by_column:
                column, own = key.equal_column, by_column[key.equal_column].right.type
            join_key = by_column.get(column)
            if join_key is None or not _finds(join_key, own):
                break
            columns.append(column)
        if columns and (best is None or len(columns) > len(best[1])):
            best = (index, columns)
    if best is None:
        return None
    index, columns = best
    is_whole_key = index is None and len(columns) == len(scan.table.clustering_key)
    rows = distinct = est.table_rows(scan.table)
    if not is_whole_key:
        distinct = 1.0
        for column in columns:
            distinct = min(rows, distinct * origins.distinct(by_column[column].right))
    return Lookup(index, columns, is_whole_key, rows / distinct)

"""Equalities between two inputs of a join, as keys to hash or to look up."""

from __future__ import annotations

from typing import Any

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.planner.access_paths.access import hashed_type
from sql.planner.analysis.mixed_times import are_mixed, is_wider, restated
from sql.planner.compiler.loops import JoinKey
from sql.planner.walk import is_volatile, used_columns
from sql.types.catalog import NAME, TEXT, VARCHAR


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


def plain_name(expression: Any) -> Any:
    """Return an expression without the casts that leave a name or an OID as it is."""
    inner = without_label(expression)
    is_text = type(inner) is b.CastExpr and inner.type in (TEXT, VARCHAR) and inner.typmod < 0
    return without_label(inner.operand) if is_text and inner.operand.type.base is NAME else inner

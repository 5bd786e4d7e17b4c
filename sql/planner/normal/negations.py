"""Moves NOT down to the comparisons: an index serves ``id <= 3``, but not ``NOT (id > 3)``."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from sql.binder import bound as b
from sql.binder.implication.claims import related_operator


def negated(condition: Any) -> Any:
    """Return the negation of a condition, which is NULL where that is."""
    match condition:
        case b.BoolExpr(kind="not"):
            return condition.operands[0]
        case b.BoolExpr():
            operands = tuple(map(negated, condition.operands))
            return b.BoolExpr("or" if condition.kind == "and" else "and", operands, condition.type)
        case b.NullTestExpr(row=False) | b.BooleanTestExpr() | b.DistinctExpr():
            return replace(condition, negated=not condition.negated)
        case b.CallExpr() | b.ScalarArrayExpr() if condition.operator is not None:
            operator = related_operator(condition.operator, is_mirror=False)
            if operator is not None and operator.comparison:
                if type(condition) is b.CallExpr:
                    return replace(condition, function=operator.function, operator=operator)
                assert type(condition) is b.ScalarArrayExpr
                return replace(condition, operator=operator, use_any=not condition.use_any)
        case _:
            pass
    return b.BoolExpr("not", (condition,), condition.type)

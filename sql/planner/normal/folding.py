"""Conditions that are simpler once values are known: ``$1 IS NULL OR id = $1`` is ``id = $1``.

Where a part without columns decides which other parts of an OR, a CASE or a COALESCE count, its
outcome is a guess of the statement's plan (``ColumnOrigins.outcome``). A variant for an execution's
values is then planned with what remains of the condition, and serves all values with the same
outcomes. As in PostgreSQL only constants, parameters and immutable functions decide.

Conditions that hold side by side are left as they are: one without columns is computed once, and
the others may have decided which partitions are locked.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.planner.estimates.estimate import ValueOutcome, is_evaluable
from sql.planner.normal.negations import negated
from sql.planner.walk import (
    called_functions,
    children,
    is_decided,
    rewrite,
    used_columns,
    walk,
    with_parts,
)
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.planner.estimates.estimate import ColumnOrigins

_ENTERED: Final = frozenset((b.BoolExpr, b.CaseExpr, b.CoalesceExpr, b.CallExpr, b.CastExpr))
_TRUTHS: Final = {ValueOutcome.TRUE: True, ValueOutcome.FALSE: False, ValueOutcome.NULL: None}


class Folder:
    """Simplifies the expressions of one statement. What stays the same keeps its identity."""

    def __init__(self, origins: ColumnOrigins) -> None:
        self._origins = origins
        self._used: dict[Any, set[int]] = {}

    def sort(self, plan: b.SortPlan) -> Any:
        """Fold the sort keys in a select list, and drop those that turn out to be constants."""
        source = plan.input
        if type(source) is not b.ProjectPlan or b.CaseExpr not in map(type, source.expressions):
            return plan
        keys = used_columns(plan.keys)
        pairs = zip(source.columns, source.expressions, strict=True)
        made = {c.id: self._fold(e) if c.id in keys else e for c, e in pairs}
        varying = {column for column, each in made.items() if type(each) is not b.Const}
        items = tuple([each for each in plan.keys if used_columns(each) & varying])
        source = replace(source, expressions=tuple(made.values()))
        return b.SortPlan(source, items) if items else source

    def condition(self, condition: Any) -> Any | None:
        """Fold each of the conditions that must all be true; None if nothing is left to ask."""
        if type(condition) is b.BoolExpr and condition.kind == "and":
            parts = list(filter(None, map(self.condition, condition.operands)))
            return _joined(condition, parts) if parts else None
        result = self._fold(condition, is_filter=True)
        if result is condition or type(result) is not b.Const:
            return result
        # Beside the constant, the condition still tells which partitions need not be read.
        return None if result.value else b.BoolExpr("and", (result, condition), BOOL)

    def _fold(self, expression: Any, *, is_filter: bool = False) -> Any:
        """Return an expression of the same value; for a filter, false and NULL are the same."""
        match expression:
            case _ if not self._columns(expression):
                pass
            case b.BoolExpr(kind="and" | "or"):
                return self._junction(expression, is_filter=is_filter)
            case b.CaseExpr():
                return self._case(expression, is_filter=is_filter)
            case b.CoalesceExpr():
                return self._coalesce(expression)
            case b.BoolExpr(kind="not"):
                moved = negated(expression.operands[0])
                if type(moved) is not b.BoolExpr or moved.kind != "not":
                    return self._fold(moved, is_filter=is_filter)
                return with_parts(expression, operands=self._each(moved.operands))
            case b.CallExpr():
                return with_parts(expression, args=self._each(expression.args))
            case b.CastExpr():
                return with_parts(expression, operand=self._fold(expression.operand))
            case _:
                pass
        return expression

    def _columns(self, expression: Any) -> set[int]:
        """Return the columns that are used, without looking at a deep part at each level."""
        if type(expression) not in _ENTERED:
            return used_columns(expression)
        if expression not in self._used:
            self._used[expression] = set().union(*[self._columns(e) for e in children(expression)])
        return self._used[expression]

    def _each(self, expressions: tuple[Any, ...]) -> tuple[Any, ...]:
        found = tuple(map(self._fold, expressions))
        return expressions if _are_same(found, expressions) else found

    def _junction(self, junction: b.BoolExpr, *, is_filter: bool) -> Any:
        decisive = junction.kind == "or"
        is_mixed = len(self._columns(junction)) > 1
        parts = []
        for operand in junction.operands:
            outcome = self._outcome(operand)
            if (
                outcome is None
                and decisive
                and self._compares_with_null(operand, is_mixed=is_mixed)
            ):
                outcome = ValueOutcome.NULL
            if outcome is None:
                part = self._fold(operand, is_filter=is_filter)
            else:
                part = b.Const(_TRUTHS[outcome], BOOL)
            if type(part) is not b.Const:
                parts.append(part)
            elif part.value is None and not is_filter:
                parts.append(operand if type(operand) is b.Const else part)
            elif bool(part.value) is decisive:
                so_far = replace(junction, operands=(*parts, part))
                return b.Const(decisive, BOOL) if is_decided(so_far) else so_far
        return _joined(junction, parts) if parts else b.Const(not decisive, BOOL)

    def _compares_with_null(self, condition: Any, *, is_mixed: bool) -> bool:
        if type(condition) is not b.CallExpr or not condition.function.strict:
            return False
        args = list(map(without_label, condition.args))
        if not is_mixed and b.ColumnVar in map(type, args):
            return False  # An index serves the comparisons of one column together anyway.
        values = (each for each in args if not self._columns(each))
        return any(self._outcome(each) is ValueOutcome.NULL for each in values)

    def _case(self, case: b.CaseExpr, *, is_filter: bool) -> Any:
        """Return the branch that is taken, if all tests up to its own are known."""
        taken = case.default or b.Const(None, case.type)
        is_known = True
        for test, result in case.whens:
            outcome = self._outcome(test, case.operand)
            if outcome is ValueOutcome.TRUE:
                taken = result
                break
            if outcome is None and not is_decidable(_over(test, case.operand)):
                return case
            is_known = is_known and outcome is not None
        if is_known and taken.type is case.type:
            return self._fold(taken, is_filter=is_filter)
        for result in (*(result for _, result in case.whens), taken):
            self._fold(result, is_filter=is_filter)  # What decides within a branch is guessed too.
        return case

    def _coalesce(self, coalesce: b.CoalesceExpr) -> Any:
        """Leave out the first arguments that are NULL, and all behind a first one that is not."""
        args = coalesce.args
        outcomes = list(map(self._outcome, args[:-1]))
        first = next(
            (n for n, each in enumerate(outcomes) if each is not ValueOutcome.NULL), len(outcomes)
        )
        if (first == len(outcomes) or outcomes[first]) and args[first].type is coalesce.type:
            return self._fold(args[first])
        return with_parts(coalesce, args=self._each(args[first:] if first else args))

    def _outcome(self, expression: Any, operand: Any = None) -> ValueOutcome | None:
        """Return what an expression is in all executions of the plan, None if that is open."""
        if type(expression) is b.Const:
            return ValueOutcome.of(expression.value)
        if self._columns(expression):
            return None
        whole = _over(expression, operand)
        return self._origins.outcome(whole) if is_decidable(whole) else None


def _over(test: Any, operand: Any) -> Any:
    """Return a test of a simple CASE with the operand in its place, if that is beyond doubt."""
    if operand is None or any(type(each) in {b.CaseExpr, b.NullIfExpr} for each in walk(test)):
        return test
    return rewrite(test, lambda node: operand if type(node) is b.CaseOperand else None)


def is_decidable(expression: Any) -> bool:
    """Tell whether constants, parameters and immutable functions alone make an expression."""
    return (
        is_evaluable(expression)
        and all(each.volatility == "immutable" for each in called_functions(expression))
        and not _has_open_operand(expression)
    )


def _has_open_operand(expression: Any) -> bool:
    """Tell whether an expression needs the operand of a CASE around it."""
    if type(expression) is b.NullIfExpr:
        return _has_open_operand(expression.left)
    if type(expression) is b.CaseExpr and expression.operand is not None:
        return _has_open_operand(expression.operand)
    return type(expression) is b.CaseOperand or any(map(_has_open_operand, children(expression)))


def _joined(junction: b.BoolExpr, parts: list[Any]) -> Any:
    if _are_same(parts, junction.operands):
        return junction
    return parts[0] if len(parts) == 1 else replace(junction, operands=tuple(parts))


def _are_same(new: Sequence[Any], old: Sequence[Any]) -> bool:
    return len(new) == len(old) and all(one is other for one, other in zip(new, old, strict=True))

"""What conditions say of some expressions of a row, their *subjects*, once values are known.

A condition is read once, into a function from values to *cases*: each case has a set of values for
some subjects, and each row that the condition lets through is in one of the cases. What is not
understood restricts nothing.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.labels import is_label
from sql.planner.analysis.mixed_times import are_mixed, restated, restated_list
from sql.planner.analysis.value_sets import NOT_NULL, ONLY_NULL, ValueSet
from sql.planner.walk import has_subquery, is_volatile, used_columns
from sql.types.catalog import BOOL, RECORD, is_row
from sql.types.compare import compatible, sort_key

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.types.base import Datum, SqlType

    Case = dict[int, ValueSet]
    Restriction = Callable[[Sequence[Any]], list[Case]]

CASES_MAX: Final = 256
"""An AND of several ORs multiplies their cases; beyond this many it leaves some ORs out."""
UNKNOWN: Final = object()
"""In place of a value that is not known yet."""
ALL_ROWS: Final[list[Case]] = [{}]
_FLIPPED: Final = {"=": "=", "<>": "<>", "<": ">", ">": "<", "<=": ">=", ">=": "<="}
_NEGATED: Final = {"=": "<>", "<>": "=", "<": ">=", ">": "<=", "<=": ">", ">=": "<"}


class RestrictionReader:
    """Reads conditions over the columns ``own``; ``expressions`` give the values that they need.

    ``subject_of`` tells which subject an expression is, if any. ``passes_null``: as for CHECK, a
    row also passes where the condition is NULL.
    """

    def __init__(
        self, own: set[int], subject_of: Callable[[Any], int | None], *, passes_null: bool = False
    ) -> None:
        self.expressions: list[Any] = []
        self.subjects: set[int] = set()
        self._own = own
        self._subject_of = subject_of
        self._passes_null = passes_null

    def all_of(self, conditions: Sequence[Any], *, negated: bool = False) -> Restriction | None:
        """Read conditions that all hold, or that are all false; None: they say nothing."""
        parts = list(filter(None, (self._read(each, negated=negated) for each in conditions)))
        return partial(_all_of, parts) if len(parts) > 1 else next(iter(parts), None)

    def _any_of(self, conditions: Sequence[Any], *, negated: bool) -> Restriction | None:
        count = len(self.expressions)
        parts = list(filter(None, (self._read(each, negated=negated) for each in conditions)))
        if len(parts) < len(conditions):
            del self.expressions[count:]  # The other operands may be there to guard them.
            return None
        return lambda values: [case for part in parts for case in part(values)]

    def _read(self, condition: Any, *, negated: bool) -> Restriction | None:
        match condition:
            case b.BoolExpr(kind="not"):
                return self._read(condition.operands[0], negated=not negated)
            case b.BoolExpr() if (condition.kind == "and") != negated:
                return self.all_of(condition.operands, negated=negated)
            case b.BoolExpr():
                return self._any_of(condition.operands, negated=negated)
            case b.NullTestExpr(row=False) if not is_row(condition.operand.type):
                values = ONLY_NULL if condition.negated == negated else NOT_NULL
                return self._fixed(condition.operand, values)
            case b.BooleanTestExpr():
                named = {"true": True, "false": False, "unknown": None}[condition.value]
                is_only = condition.negated == negated
                truths = {each: each for each in (False, True) if (each is named) == is_only}
                values = ValueSet(dict(truths), has_null=(named is None) == is_only)
                return self._fixed(condition.operand, values)
            case _ if self._subject(condition) is not None and condition.type.base is BOOL:
                values = ValueSet({not negated: not negated}, has_null=self._passes_null)
                return self._fixed(condition, values)
            case b.CallExpr(operator=operator, args=(left, right)) if operator is not None:
                comparison = _comparison(operator, negated=negated)
                return self._compared(left, comparison, right) or self._compared(
                    right, _FLIPPED.get(comparison, ""), left
                )
            case b.ScalarArrayExpr():
                return self._listed(condition, negated=negated)
            case b.RowCompareExpr() if not negated and not self._passes_null:
                comparison = condition.less[0].comparison and condition.comparison[0] + "="
                left, right = condition.left[0], condition.right[0]
                return self._compared(left, comparison, right) or self._compared(
                    right, _FLIPPED.get(comparison, ""), left
                )
        return None

    def _subject(self, expression: Any) -> int | None:
        found = self._subject_of(expression)
        if found is None and type(expression) is b.CastExpr and is_label(expression):
            return self._subject(expression.operand)
        return found

    def _fixed(self, expression: Any, values: ValueSet) -> Restriction | None:
        subject = self._subject(expression)
        if subject is None:
            return None
        self.subjects.add(subject)
        cases = [{subject: values}]
        return lambda _values: cases

    def _is_value(self, expression: Any) -> bool:
        if used_columns(expression) & self._own or is_volatile(expression):
            return False
        return not (self._passes_null and has_subquery(expression))

    def _place(self, subject: int, expression: Any) -> int:
        self.subjects.add(subject)
        self.expressions.append(expression)
        return len(self.expressions) - 1

    def _compared(self, left: Any, comparison: str, right: Any) -> Restriction | None:
        subject = self._subject(left) if comparison else None
        if subject is None or not self._is_value(right):
            return None
        own = left.type.base
        if are_mixed(own, right.type) and not self._passes_null and comparison != "<>":
            comparison, right, _ = restated(own, comparison, right)
            if comparison == "in":
                return self._in_array(subject, own, "=", right, is_any=True)
        elif not _is_alike(own, right.type.base):
            return None
        place, order = self._place(subject, right), sort_key(own)
        passes_null = self._passes_null

        def cases(values: Sequence[Any]) -> list[Case]:
            value = values[place]
            if value is UNKNOWN:
                return [{subject: NOT_NULL}] if not passes_null else ALL_ROWS
            if value is None:
                return ALL_ROWS if passes_null else []
            found = _set(comparison, value, order)
            return [{subject: found._replace(has_null=True) if passes_null else found}]

        return cases

    def _listed(self, condition: b.ScalarArrayExpr, *, negated: bool) -> Restriction | None:
        comparison = _comparison(condition.operator, negated=negated)
        subject = self._subject(condition.left) if comparison else None
        element = condition.array.type.base.element
        if subject is None or element is None or not self._is_value(condition.array):
            return None
        own, array, is_any = condition.left.type.base, condition.array, condition.use_any != negated
        if are_mixed(own, element) and comparison == "=" and is_any and not self._passes_null:
            array = restated_list(own, element, array)
        elif not _is_alike(own, element.base):
            return None
        return self._in_array(subject, own, comparison, array, is_any=is_any)

    def _in_array(
        self, subject: int, own: SqlType, comparison: str, expression: Any, *, is_any: bool
    ) -> Restriction:
        place, order = self._place(subject, expression), sort_key(own)
        passes_null = self._passes_null

        def cases(values: Sequence[Any]) -> list[Case]:
            array = values[place]
            if array is UNKNOWN or (array is not None and not (array.elements or is_any)):
                return ALL_ROWS
            elements = [None] if array is None else array.elements
            known = [each for each in elements if each is not None]
            if len(known) < len(elements) and (passes_null or not is_any):
                return ALL_ROWS if passes_null else []
            if not known:
                return []
            found = _set_of_list(comparison, known, order, is_any=is_any)
            return [{subject: found._replace(has_null=passes_null)}]

        return cases


def _comparison(operator: Any, *, negated: bool) -> str:
    return _NEGATED.get(operator.comparison, "") if negated else str(operator.comparison)


def _is_alike(one: SqlType, other: SqlType) -> bool:
    return compatible(one, other) and one is not RECORD


def _set(comparison: str, value: Datum, order: Callable[[Datum], Any] | None) -> ValueSet:
    key = value if order is None else order(value)
    if comparison == "=":
        return ValueSet({key: value})
    if comparison == "<>" and type(value) is bool:
        return ValueSet({not value: not value})
    if comparison == "<>":
        return ValueSet(excluded=frozenset((key,)))
    end = key, len(comparison) == 2
    return ValueSet(high=end) if comparison[0] == "<" else ValueSet(low=end)


def _set_of_list(
    comparison: str, known: list[Datum], order: Callable[[Datum], Any] | None, *, is_any: bool
) -> ValueSet:
    points = dict(zip(known if order is None else map(order, known), known, strict=True))
    if comparison == "=":
        return ValueSet(points if is_any or len(points) == 1 else {})
    if comparison == "<>":
        return NOT_NULL if is_any and len(points) > 1 else ValueSet(excluded=frozenset(points))
    decisive = max(points) if (comparison[0] == "<") == is_any else min(points)
    return _set(comparison, points[decisive], order)


def _all_of(parts: list[Restriction], values: Sequence[Any]) -> list[Case]:
    cases = parts[0](values)
    for part in parts[1:]:
        others = part(values)
        if len(cases) * len(others) <= max(CASES_MAX, len(cases), len(others)):
            cases = met(cases, others)
    return cases


def met(cases: list[Case], others: list[Case]) -> list[Case]:
    """Return the cases of the rows that are in one of ``cases`` and in one of ``others``."""
    found = []
    for case in cases:
        for other in others:
            both = dict(case)
            for subject, values in other.items():
                common = both[subject].meet(values) if subject in both else values
                if common is None:
                    break
                both[subject] = common
            else:
                found.append(both)
    return found

"""Row estimates: selectivity of conditions from ANALYZE's statistics.

PostgreSQL's defaults without. Parameters, now() and the like have no value while a statement is
prepared. What depends on them is guessed then, and noted as a ``Guess``: once there are values,
``sql.planner.variants`` looks whether another plan would do better.

Source: PostgreSQL docs, "Row Estimation Examples" and "Statistics Used by the Planner".
"""

from __future__ import annotations

from contextlib import suppress
from enum import Enum
from math import prod
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from sql.binder import bound as b
from sql.binder.tree import expression_key
from sql.catalog.keys import row_identity
from sql.errors import SqlError
from sql.functions.foresight import may_plan_by
from sql.planner.analysis.mixed_times import are_mixed, as_written, restated, restated_list
from sql.planner.analysis.prefixes import PREFIXES, text_after
from sql.planner.estimates.histogram import Histogram
from sql.planner.walk import (
    called_functions,
    has_subquery,
    is_among,
    is_equality,
    same_expression,
    used_columns,
)
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BPCHAR, DATE, NUMERIC
from sql.types.collated import is_collated
from sql.types.compare import KeyFunction, compatible, has_one_form, hash_key
from sql.types.io import text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import ColumnStatistics, GroupStatistics, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Datum

    Evaluate = Callable[[Any], Datum]
    IsKey = Callable[[Any, Any, "ColumnOrigins"], bool]
    GuessKey = tuple[Any, ...]
    Measure = Callable[[Sequence[Datum]], float]

DEFAULT_ROWS: Final = 1000.0
EQUAL_DEFAULT: Final = 0.005
RANGE_DEFAULT: Final = 1 / 3
BETWEEN_DEFAULT: Final = 0.005
INSIDE_DEFAULT: Final = 0.005
OTHER_DEFAULT: Final = 0.25
PATTERN_DEFAULT: Final = 0.1
ELEMENTS_DEFAULT: Final = 10
VIRTUAL_DISTINCT: Final = 10.0
SHARE_MIN: Final = 1e-6
GUESSES_MAX: Final = 16
"""What values decide is looked at before each execution."""
OUTCOMES_MAX: Final = 48
"""Guesses of outcomes come on top of those."""
CPU_TUPLE: Final = 0.01
CPU_OPERATOR: Final = 0.0025
PAGE: Final = 1.0
RANDOM_PAGE: Final = 0.08
"""Index scans fetch rows in batches from memory-mapped pages: far below PostgreSQL's 4.0."""
_LISTED_SHARE_MIN: Final = 0.002
"""Where a value has such a share of the rows, it matters which values a list has."""
_EXPRESSION_IDS: Final = -(1 << 20)
"""From here downwards are the ids of the columns that stand for expressions with statistics."""
_VALUES: Final = (b.Const, b.ParameterRef)
_FLIPPED: Final = {"<": ">", ">": "<", "<=": ">=", ">=": "<="}


class Guess(NamedTuple):
    """A share of rows that depends on what expressions without columns give."""

    expressions: tuple[Any, ...]
    measure: Measure


class ValueOutcome(Enum):
    """What a value means to a condition around it; each has a share of its own magnitude."""

    TRUE = 1.0
    """Or any value of another type."""
    FALSE = 1e-2
    NULL = 1e-4

    @classmethod
    def of(cls, value: Datum) -> ValueOutcome:
        """Return a value's outcome."""
        return cls.NULL if value is None else cls.FALSE if value is False else cls.TRUE


class ExecutionValues(NamedTuple):
    """What expressions without columns give in one execution.

    ``evaluate`` may raise. ``measured`` are the guesses that are looked at before each execution:
    the plan is for such values alone as measure the same.
    """

    evaluate: Evaluate
    measured: frozenset[GuessKey]


class KnownGroup(NamedTuple):
    """Columns and expressions of a scan of which is known how they go together."""

    keys: tuple[Any, ...]
    found: GroupStatistics
    rows: float


class ColumnOrigins:
    """Which table column each column id stands for, and what is known of values.

    They are None while a statement is prepared.
    """

    def __init__(self, values: ExecutionValues | None = None) -> None:
        self._origins: dict[int, tuple[Table, int]] = {}
        self._scans: dict[int, b.TableScan] = {}
        self._statistics: dict[int, dict[int, ColumnStatistics]] = {}
        self.values = values
        self._histograms: dict[int, Histogram] = {}
        self._virtual: dict[int, float] = {}
        """Different values of system tables' columns."""
        self.guesses: dict[GuessKey, Guess] = {}
        self._outcomes = 0
        self.groups: list[KnownGroup] = []
        self._expressions: dict[int, tuple[Any, IsKey]] = {}
        self._of_expressions: dict[int, tuple[ColumnStatistics, float]] = {}
        self.searched: dict[Any, float] = {}
        """The shares of conditions, by how common the tokens are that they ask for."""
        self._is_for_values = False
        """Whether ``is_value`` has said yes, which may lead to statistics not looked at before."""

    @property
    def measured(self) -> frozenset[GuessKey]:
        """The guesses for whose measures alone the plan is."""
        return frozenset() if self.values is None else self.values.measured

    def add(self, scan: b.TableScan) -> None:
        """Note a scan's columns."""
        for position, column in enumerate(scan.columns):
            self._origins[column.id] = (scan.table, position)
            self._scans[column.id] = scan
        statistics = scan.table.statistics
        if statistics is not None:
            self._statistics[scan.table.id] = {c.position: c for c in statistics.columns}

    def hand_on(self, column_id: int, source_id: int) -> None:
        """Give a column the statistics of the one that it copies, as a view's column does."""
        if source_id in self._origins:
            self._origins.setdefault(column_id, self._origins[source_id])
        elif source_id in self._virtual:
            self._virtual.setdefault(column_id, self._virtual[source_id])

    def scan(self, column_id: int) -> b.TableScan | None:
        """Return the scan that a column comes from."""
        return self._scans.get(column_id)

    def add_virtual(self, scan: b.VirtualScan, snapshot: CatalogSnapshot) -> None:
        """Note a system table's columns: those that are no keys have a few values."""
        counts = scan.table.value_counts(snapshot)
        for position, column in enumerate(scan.columns):
            self._virtual[column.id] = counts.get(position, VIRTUAL_DISTINCT)

    def statistics(self, column_id: int) -> tuple[ColumnStatistics | None, float]:
        """Return a column's statistics and its table's rows."""
        origin = self._origins.get(column_id)
        if origin is None:
            return self._of_expressions.get(column_id, (None, DEFAULT_ROWS))
        table, position = origin
        rows = table_rows(table)
        return self._statistics.get(table.id, {}).get(position), rows

    def add_groups(self, scan: b.TableScan, keys: list[tuple[Any, ...]], is_key: IsKey) -> None:
        """Note the findings of statistics objects; ``is_key`` recognises their expressions."""
        rows = table_rows(scan.table)
        for each, own in zip(scan.table.statistics_objects, keys, strict=True):
            assert each.found is not None, each
            if each.kinds:
                self.groups.append(KnownGroup(own, each.found, rows))
            for statistics in each.found.expressions:
                column_id = _EXPRESSION_IDS - len(self._expressions)
                self._expressions[column_id] = own[statistics.position], is_key
                self._of_expressions[column_id] = statistics, rows

    def operand(self, expression: Any) -> Any:
        """Return an expression without labels, or a column in its place if it has statistics."""
        bare = unlabelled(expression)
        for column_id, (key, is_key) in self._expressions.items():
            if type(bare) is not b.ColumnVar and is_key(bare, unlabelled(key), self):
                return b.ColumnVar(column_id, key.type)
        return bare

    def known(self, expression: Any) -> tuple[ColumnStatistics | None, float]:
        """Return the statistics of a column or an expression, and its table's rows."""
        column = expression if type(expression) is b.ColumnVar else self.operand(expression)
        return self.statistics(column.id) if type(column) is b.ColumnVar else (None, DEFAULT_ROWS)

    def combinations(self, expressions: Sequence[Any]) -> float:
        """Estimate how many different combinations of values some expressions have."""
        left = [unlabelled(expression) for expression in expressions]
        result = 1.0
        while len(left) > 1 and self.groups:
            best: tuple[tuple[int, ...], float, KnownGroup] | None = None
            for group in self.groups:
                here = {p for p, key in enumerate(group.keys) if is_among(key, left)}
                for places, count in group.found.distinct:
                    if here.issuperset(places) and (best is None or len(places) > len(best[0])):
                        best = places, count, group
            if best is None:
                break
            places, count, group = best
            done = [group.keys[place] for place in places]
            left = [expression for expression in left if not is_among(expression, done)]
            result *= max(1.0, count)
        return result * prod(map(self.distinct, left))

    def histogram(self, column: Any) -> Histogram | None:
        """Return how the values of a column or an expression lie, if ANALYZE has found out."""
        column = self.operand(column)
        if type(column) is not b.ColumnVar or is_collated(column.type):
            return None
        statistics, _ = self.statistics(column.id)
        has_values = statistics and (len(statistics.histogram) > 1 or statistics.most_common)
        if statistics and has_values and column.id not in self._histograms:
            with suppress(SqlError):  # An enum's label may have been renamed since.
                self._histograms[column.id] = Histogram(statistics, column.type)
        return self._histograms.get(column.id)

    def share(
        self, expressions: Sequence[Any], measure: Measure, default: float, purpose: str = ""
    ) -> float:
        """Return what ``measure`` makes of the expressions' values; the default if unknown.

        The same expressions may be measured for several purposes.
        """
        if all(isinstance(expression, b.Const) for expression in expressions):
            return measure([expression.value for expression in expressions])
        if not all(map(is_evaluable, expressions)):
            return default
        key = (purpose, *(id(as_written(each)) for each in expressions))
        if self.values is None or (self._is_for_values and key not in self.values.measured):
            self._guess(key, Guess(tuple(expressions), measure))
        if self.values is None:
            return default
        try:
            return measure([self.values.evaluate(expression) for expression in expressions])
        except SqlError:
            return default  # It is for the execution to fail, if it comes to that.

    def is_value(self, expression: Any, value: Datum) -> bool:
        """Tell whether an expression has a value in every execution that the plan is for."""
        if isinstance(expression, b.Const):
            return bool(expression.value == value)
        if not isinstance(expression, b.ParameterRef):
            return False
        key = ("is", id(expression), value)
        if self.values is None or key not in self.values.measured:
            self._guess(key, Guess((expression,), lambda v: 1.0 if v[0] == value else SHARE_MIN))
            return False
        is_equal = bool(self.values.evaluate(expression) == value)
        self._is_for_values |= is_equal
        return is_equal

    def outcome(self, expression: Any) -> ValueOutcome | None:
        """Return an expression's outcome in every execution that the plan is for, if it has one."""
        key = ("outcome", expression_key(expression))
        if self.values is None:
            self._guess_outcome(key, Guess((expression,), lambda v: ValueOutcome.of(v[0]).value))
            return None
        try:
            is_measured = key in self.values.measured
            return ValueOutcome.of(self.values.evaluate(expression)) if is_measured else None
        except SqlError:
            return None  # It is for the execution to fail, if it comes to that.

    def is_so(
        self, question: GuessKey, values: tuple[Any, ...], test: Callable[[Sequence[Datum]], bool]
    ) -> bool:
        """Tell whether constants and parameters pass a test whenever the plan runs.

        Tests that differ must differ in their ``question``.
        """
        if all(type(each) is b.Const for each in values):
            return test([each.value for each in values])
        # The generic plan's guesses keep their expressions, so no other one gets such an id.
        key = ("so", question, *map(id, values))
        if self.values is None:
            self._guess_outcome(key, Guess(values, lambda v: SHARE_MIN if test(v) else 1.0))
            return False
        return key in self.values.measured and test(list(map(self.values.evaluate, values)))

    def passes(self, test: Any) -> bool:
        """Tell whether the test of a proof is true whenever the plan runs.

        A variant notes a guess too, if it asks what the generic plan did not.
        """
        if not is_evaluable(test):
            return False
        key = ("proof", expression_key(test))
        if self.values is None or key not in self.values.measured:
            self._guess_outcome(key, Guess((test,), lambda v: SHARE_MIN if v[0] else 1.0))
            return False
        try:
            return bool(self.values.evaluate(test))
        except SqlError:
            return False  # It is for the execution to fail, if it comes to that.

    def _guess_outcome(self, key: GuessKey, guess: Guess) -> None:
        if self._outcomes < OUTCOMES_MAX and key not in self.guesses:
            self._outcomes += 1
            self.guesses[key] = guess

    def _guess(self, key: GuessKey, guess: Guess) -> None:
        if len(self.guesses) < GUESSES_MAX + self._outcomes:
            self.guesses.setdefault(key, guess)

    def distinct(self, expression: Any) -> float:
        """Estimate the number of different values of an expression."""
        statistics, rows = self.known(expression)
        if not isinstance(expression, b.ColumnVar) and statistics is None:
            return 200.0
        column_id = getattr(expression, "id", 0)
        if column_id in self._virtual:
            return self._virtual[column_id]
        origin = self._origins.get(column_id)
        if statistics is not None and statistics.distinct:
            found = statistics.distinct
            return max(1.0, found if found > 0 else -found * rows)
        if origin is not None and row_identity(origin[0]) == (origin[1],):
            return max(1.0, rows)
        return min(200.0, max(1.0, rows))

    def commonest_share(self, expression: Any) -> float:
        """Return the share of the rows that have its most common value; 0 if none is known."""
        statistics, _ = self.known(expression)
        return max([share for _, share in statistics.most_common], default=0) if statistics else 0


def table_rows(table: Table) -> float:
    """Return the rows of a table as last analysed."""
    return DEFAULT_ROWS if table.statistics is None else max(1.0, float(table.statistics.rows))


def table_width(table: Table) -> int:
    """Estimate a row's bytes, once for each version of a table."""
    width: int | None = table.__dict__.get(__name__)
    if width is None:
        width = table.__dict__[__name__] = _summed_width(table)
    return width


def _summed_width(table: Table) -> int:
    known = {} if table.statistics is None else {c.position: c for c in table.statistics.columns}
    total = 0
    for column in table.visible_columns:
        statistics = known.get(column.position)
        length = column.type.length
        total += statistics.average_width if statistics else (length if length > 0 else 32)
    return max(total, 4)


def is_evaluable(expression: Any) -> bool:
    """Tell whether an expression has one value in the whole execution, had without awaiting."""
    return not (
        used_columns(expression)
        or has_subquery(expression)
        or not all(map(may_plan_by, called_functions(expression)))
    )


def selectivity(condition: Any, origins: ColumnOrigins) -> float:
    """Estimate the share of rows for which a condition is true."""
    if condition in origins.searched:
        return origins.searched[condition]
    kind = type(condition)
    if kind is b.BoolExpr:
        if condition.kind == "and":
            return combined(condition.operands, origins)
        parts = [selectivity(operand, origins) for operand in condition.operands]
        if condition.kind == "not":
            return max(0.0, 1.0 - parts[0])
        return 1.0 - prod(1.0 - part for part in parts)
    if kind is b.Const:
        return 1.0 if condition.value is True else 0.0
    if kind is b.ColumnVar and origins.known(condition)[0] is not None:
        return _equal_measure(condition, origins)(True)  # noqa: FBT003
    if kind is b.BooleanTestExpr and (statistics := origins.known(condition.operand)[0]):
        share = statistics.null_fraction
        if condition.value != "unknown":
            share = _equal_measure(condition.operand, origins)(condition.value == "true")
        return 1.0 - share if condition.negated else share
    if kind is b.NullTestExpr:
        return _null_share(condition, origins)
    if kind is b.ScalarArrayExpr:
        return _in_list(condition, origins)
    if kind is b.CallExpr and condition.function.implies:
        return INSIDE_DEFAULT
    if kind is b.CallExpr and condition.operator is not None and len(condition.args) == 2:
        return _comparison(condition, origins)
    if kind is b.RowCompareExpr:
        return combined([condition], origins) if _bound(condition, origins) else RANGE_DEFAULT
    return OTHER_DEFAULT if kind is not b.SubqueryExpr else 0.5


def combined(
    conditions: Sequence[Any], origins: ColumnOrigins, known: dict[Any, float] | None = None
) -> float:
    """Estimate the share of rows for which all conditions are true.

    Bounds of one column are a range: the shares of both sides are no independent facts.
    ``known`` keeps the shares of equalities between columns, for a caller that tries many sets of
    them.
    """
    share = 1.0
    if origins.groups and len(conditions) > 1:
        share, conditions = _together(conditions, origins)
    ranges: dict[tuple[int, bool], tuple[b.ColumnVar, list[tuple[str, Any]]]] = {}
    joined = []
    known = {} if known is None else known
    for condition in conditions:
        if condition in known or _is_between_columns(condition):
            joined.append(condition)
        elif bound := _bound(condition, origins) or _joined_bound(condition, conditions, origins):
            column, comparison, value = bound
            key = column.id, type(value) not in _VALUES and bool(used_columns(value))
            ranges.setdefault(key, (column, []))[1].append((comparison, value))
        else:
            share *= selectivity(condition, origins)
    for column, bounds in ranges.values():
        share *= _range_share(column, bounds, origins)
    return share * _joined_share(joined, origins, known)


def _together(conditions: Sequence[Any], origins: ColumnOrigins) -> tuple[float, list[Any]]:
    """Take out the equalities about which is known how they go together, with their share."""
    share, rest = 1.0, list(conditions)
    for group in origins.groups:
        if not (group.found.most_common or group.found.dependencies):
            continue
        found: dict[int, tuple[Any, Any]] = {}
        for condition in rest:
            sides = _equality(condition)
            for left, right in (sides, sides[::-1]) if sides else ():
                for place, key in enumerate(group.keys):
                    if same_expression(left, key) and compatible(left.type, right.type):
                        found.setdefault(place, (condition, right))
        if len(found) > 1:
            places = sorted(found)
            share *= _joint_share(group, places, [found[p][1] for p in places], origins)
            rest = [c for c in rest if all(c is not done for done, _ in found.values())]
    return share, rest


def _equality(condition: Any) -> tuple[Any, Any] | None:
    """Return both sides of an equality with an expression without columns."""
    if not is_equality(condition):
        return None
    left, right = map(unlabelled, condition.args)
    return None if used_columns(left) and used_columns(right) else (left, right)


def _joint_share(
    group: KnownGroup, places: list[int], values: list[Any], origins: ColumnOrigins
) -> float:
    """Estimate the share of rows in which several keys of a group have certain values."""
    keys = [group.keys[place] for place in places]
    shares = [_equal_measure(key, origins) for key in keys]
    writers = [text_output(key.type) for key in keys]
    usual = group.found.most_common
    total = sum(frequency for _, frequency, _ in usual)
    decided = {
        (given[0], place): degree
        for given, place, degree in group.found.dependencies
        if len(given) == 1
    }

    def depending(single: list[float]) -> float:
        """Multiply the shares, each as far as no other value has decided it."""
        result = 1.0
        for number, place in enumerate(places):
            degree = max((decided.get((p, place), 0.0) for p in places[:number]), default=0.0)
            result *= degree + (1.0 - degree) * single[number]
        return min(result, *single)

    def measure(given: Sequence[Datum]) -> float:
        if None in given:
            return SHARE_MIN
        single = [share(value) for share, value in zip(shares, given, strict=True)]
        if not usual:
            return max(SHARE_MIN, depending(single))
        texts = [write(value) for write, value in zip(writers, given, strict=True)]
        same = [
            (frequency, base)
            for known, frequency, base in usual
            if all(known[place] == text for place, text in zip(places, texts, strict=True))
        ]
        others = prod(single) - sum(base for _, base in same)
        rest = max(0.0, min(others, 1.0 - total))
        return max(SHARE_MIN, sum(frequency for frequency, _ in same) + rest)

    default = max(1.0 / origins.combinations(keys), SHARE_MIN)
    return origins.share(values, measure, default, "together")


def _is_between_columns(condition: Any) -> bool:
    return is_equality(condition) and all(type(side) is b.ColumnVar for side in condition.args)


def _joined_share(conditions: list[Any], origins: ColumnOrigins, known: dict[Any, float]) -> float:
    """Estimate the share of pairs of rows whose columns are equal.

    A whole unique key finds one row, however few values its columns have each.
    """
    for condition in conditions:
        if condition not in known:
            known[condition] = selectivity(condition, origins)
    share = prod([known[condition] for condition in conditions])
    if len(conditions) < 2:
        return share
    compared: dict[int, set[int]] = {}
    for condition in conditions:
        for side in condition.args:
            if (scan := origins.scan(side.id)) is not None:
                first = scan.columns[0].id
                compared.setdefault(first, set()).add(side.id)
    unique = []
    for columns in compared.values():
        scan = origins.scan(next(iter(columns)))
        assert scan is not None
        keys = [scan.table.clustering_key]
        keys += [tuple(k.position for k in i.keys) for i in scan.table.indexes if i.unique]
        if any(all(at >= 0 and scan.columns[at].id in columns for at in key) for key in keys):
            unique.append(1.0 / table_rows(scan.table))
    return max(share, min(unique, default=0.0))


def _bound(condition: Any, origins: ColumnOrigins) -> tuple[b.ColumnVar, str, Any] | None:
    """Return (column, comparison, value) of a condition that bounds a column."""
    sides: Sequence[Any]
    if type(condition) is b.RowCompareExpr:
        # Where the first columns are equal the next ones decide: that is not often.
        sides, comparison = (condition.left[0], condition.right[0]), str(condition.comparison)
    elif (
        type(condition) is b.CallExpr
        and condition.operator is not None
        and condition.operator.comparison in _FLIPPED
    ):
        sides, comparison = condition.args, condition.operator.comparison
    else:
        return None
    left, right = map(origins.operand, sides)
    if not isinstance(left, b.ColumnVar):
        left, right, comparison = right, left, _FLIPPED[comparison]
    if not isinstance(left, b.ColumnVar) or isinstance(right, b.ColumnVar):
        return None
    if are_mixed(left.type, right.type):
        return left, comparison, restated(left.type, comparison, right).value
    if not compatible(left.type, right.type):
        right = next(side for side in sides if unlabelled(side) is right)  # As varchar for char.
    return (left, comparison, right) if compatible(left.type, right.type) else None


def _joined_bound(
    condition: Any, conditions: Sequence[Any], origins: ColumnOrigins
) -> tuple[b.ColumnVar, str, Any] | None:
    """Return as ``_bound`` for columns of two tables; the one named more often is bounded."""
    operator = condition.operator if type(condition) is b.CallExpr else None
    if operator is None or operator.comparison not in _FLIPPED:
        return None
    left, right = map(unlabelled, condition.args)
    if type(left) is not b.ColumnVar or type(right) is not b.ColumnVar:
        return None
    if (scan := origins.scan(left.id)) is not None and scan is origins.scan(right.id):
        return None
    used = [column for each in conditions for column in used_columns(each)]
    if used.count(right.id) > used.count(left.id):
        return right, _FLIPPED[operator.comparison], left
    return left, operator.comparison, right


def unlabelled(expression: Any) -> Any:
    """Return an expression without casts that only name another type."""
    while type(expression) is b.CastExpr and expression.method == "relabel":
        if is_collated(expression.type):
            break  # It compares otherwise than what is below.
        expression = expression.operand
    return expression


def _range_share(
    column: b.ColumnVar, bounds: list[tuple[str, Any]], origins: ColumnOrigins
) -> float:
    is_closed = len({comparison[0] for comparison, _ in bounds}) == 2
    default = BETWEEN_DEFAULT if is_closed else RANGE_DEFAULT
    histogram = origins.histogram(column)
    if histogram is None:
        return default
    statistics, _ = origins.statistics(column.id)
    present = 1.0 if statistics is None else 1.0 - statistics.null_fraction
    sides = [comparison for comparison, _ in bounds]

    def measure(values: Sequence[Datum]) -> float:
        low, high = 0.0, 1.0
        for comparison, value in zip(sides, values, strict=True):
            if value is None:
                return SHARE_MIN
            share = histogram.below(value, or_equal=comparison in {"<=", ">"})
            if comparison[0] == "<":
                high = min(high, share)
            else:
                low = max(low, share)
        return max(SHARE_MIN, (high - low) * present)

    return origins.share([value for _, value in bounds], measure, default)


def _null_share(condition: b.NullTestExpr, origins: ColumnOrigins) -> float:
    statistics, _ = origins.known(condition.operand)
    share = EQUAL_DEFAULT if statistics is None else statistics.null_fraction
    return 1.0 - share if condition.negated else share


def _in_list(condition: b.ScalarArrayExpr, origins: ColumnOrigins) -> float:
    left = origins.operand(condition.left)
    each = 1.0 / origins.distinct(left)
    array = condition.array
    while type(array) is b.CastExpr and array.method in {"relabel", "array"}:
        array = array.operand  # Of as many elements.
    count = len(array.elements) if isinstance(array, b.ArrayExpr) else ELEMENTS_DEFAULT
    default, element = min(1.0, each * count), condition.operator.right
    is_telling = (
        each >= _LISTED_SHARE_MIN
        and condition.operator.comparison == ("=" if condition.use_any else "<>")
        and origins.known(left)[0] is not None
        and has_one_form(left.type)
    )
    if is_telling and are_mixed(left.type, element):
        listed = restated_list(left.type, element, condition.array)
        share = _listed_share(left, listed, default, origins)
    elif is_telling and compatible(left.type, element):
        share = _listed_share(left, condition.array, default, origins)
    elif isinstance(array, b.ArrayExpr):
        share = default
    else:
        share = origins.share(
            [condition.array],
            lambda values: min(1.0, each * len(getattr(values[0], "elements", ()))),
            default,
        )
    return share if condition.use_any else 1.0 - share


def _listed_share(left: Any, array: Any, default: float, origins: ColumnOrigins) -> float:
    """Estimate the share of rows that have one of an array's values, each counted once."""
    share = _equal_measure(left, origins)

    def measure(values: Sequence[Datum]) -> float:
        different = set(getattr(values[0], "elements", ()))
        return min(1.0, max(SHARE_MIN, sum(map(share, different))))

    return origins.share([array], measure, default)


def _comparison(condition: b.CallExpr, origins: ColumnOrigins) -> float:
    assert condition.operator is not None
    name, comparison = condition.operator.name, condition.operator.comparison
    if not condition.operator.is_builtin and not comparison:
        return OTHER_DEFAULT
    if name in {"<<", "<<=", ">>", ">>="}:
        return INSIDE_DEFAULT
    left, right = map(origins.operand, condition.args)
    if name in PREFIXES and isinstance(left, b.ColumnVar):
        return pattern_share(left, right, PREFIXES[name], origins)
    if not isinstance(left, b.ColumnVar):
        left, right = right, left
    if not isinstance(left, b.ColumnVar):
        return EQUAL_DEFAULT if comparison == "=" else RANGE_DEFAULT
    if comparison in {"=", "<>"}:
        share = _equal_share(left, right, origins)
        return share if comparison == "=" else 1.0 - share
    if comparison in _FLIPPED:
        return combined([condition], origins) if _bound(condition, origins) else RANGE_DEFAULT
    return OTHER_DEFAULT


def pattern_share(
    column: b.ColumnVar,
    pattern: Any,
    prefix_of: Callable[[str], str],
    origins: ColumnOrigins,
    default: float = PATTERN_DEFAULT,
) -> float:
    """Estimate a pattern's share by the texts that begin as it does; the default if all may."""
    histogram = origins.histogram(column)

    def measure(values: Sequence[Datum]) -> float:
        if not isinstance(values[0], str):
            return SHARE_MIN
        prefix = prefix_of(values[0])
        if not prefix:
            return default
        if histogram is None:
            return INSIDE_DEFAULT
        after = text_after(prefix)
        above = 1.0 if after is None else histogram.below(after)
        return max(SHARE_MIN, above - histogram.below(prefix))

    return origins.share([pattern], measure, default, f"pattern {default}")


def _equal_share(left: Any, right: Any, origins: ColumnOrigins) -> float:
    statistics, _ = origins.known(left)
    if isinstance(right, b.ColumnVar):
        return 1.0 / max(origins.distinct(left), origins.distinct(right))
    usual = 1.0 / origins.distinct(left)
    if statistics is None:
        return usual
    is_telling = bool(statistics.most_common)
    if are_mixed(left.type, right.type):
        is_telling = is_telling or left.type.base is DATE  # Most times equal no date.
        comparison, right, _ = restated(left.type, "=", right)
        if is_telling and comparison == "in":
            return _listed_share(left, right, usual, origins)
    if not is_telling or not compatible(left.type, right.type):
        return usual
    share = _equal_measure(left, origins)
    return origins.share([right], lambda values: share(values[0]), usual)


def _equal_measure(left: Any, origins: ColumnOrigins) -> Callable[[Datum], float]:
    """Return what gives the share of rows in which a column has a value."""
    statistics, _ = origins.known(left)
    distinct = origins.distinct(left)
    if statistics is None or not statistics.most_common:
        return lambda value: SHARE_MIN if value is None else 1.0 / distinct
    known = dict(statistics.most_common)
    others = max(0.0, 1.0 - sum(known.values()) - statistics.null_fraction)
    other = others / max(1.0, distinct - len(known))
    write = text_output(left.type)
    if left.type.base in (BPCHAR, NUMERIC):
        # Equal values have other texts: a constant lacks the column's padding, or its scale.
        read, key = text_input(left.type.base), cast("KeyFunction", hash_key(left.type))
        shares = {key(read(text, NO_TYPMOD)): share for text, share in known.items()}
        return lambda value: SHARE_MIN if value is None else shares.get(key(value), other)
    return lambda value: SHARE_MIN if value is None else known.get(write(value), other)

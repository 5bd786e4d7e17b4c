"""Which plans the nodes of a cluster can compute side by side, each over its own rows.

Of a *spread* table a node reads only its share, and of any other table all rows. A plan *splits* if
the nodes' results together are its result. That is so if rows of spread tables meet, in a join, a
group or a sub-query, only where their distribution keys are equal, for those are in one vshard.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import combinations, compress, product
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.planner.columnar.values import INTEGERS
from sql.planner.estimates.estimate import table_rows
from sql.planner.walk import children, conjuncts, free_columns, walk
from sql.types.catalog import BYTEA, DATE, INT8, TEXT, TIMESTAMP, TIMESTAMPTZ, UUID, VARCHAR

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.types.base import SqlType

SMALL_ROWS: Final = 10_000
SMALL_SHARE: Final = 0.25
"""Tables that each node holds whole may have so many rows, or this share of the spread rows."""
_CHOSEN_TABLES: Final = 5
_KEY_FORMS: Final[dict[SqlType, SqlType]] = {
    **dict.fromkeys(INTEGERS, INT8),
    **dict.fromkeys((TEXT, VARCHAR), TEXT),
    **{each: each for each in (BYTEA, DATE, TIMESTAMP, TIMESTAMPTZ, UUID)},
}
"""Equal values of one form have the same bytes in a key, and so the same hash."""
_Keys = frozenset[tuple[int, ...]]
"""Lists of columns, never NULL, each of which tells at which node a row is."""
_Strands = list[_Keys]
"""One entry for each set of spread tables that no condition has tied to the others yet.

Without an entry every node has all rows of a plan. With one, each row is at exactly one node.
"""
_ABOVE_FILTER: Final = (b.AggregatePlan, b.DistinctPlan, b.LimitPlan, b.ProjectPlan, b.SortPlan)


class _RowsApart(Exception):
    """Rows that have to meet may be at different nodes."""


def spread_storages(
    plan: b.LogicalPlan, expressions: tuple[Any, ...], definitions: Mapping[int, b.CteDefinition]
) -> frozenset[int]:
    """Return the storages to spread so that a plan splits; none if it does not, or gains nothing.

    ``expressions`` are computed for each of its rows. The largest hashed table is always spread.
    """
    if free_columns((plan, expressions)):
        return frozenset()
    known = dict(definitions)
    sizes: dict[frozenset[int], float] = {}
    rows: dict[int, float] = {}
    for tables in _scanned((plan, expressions), known):
        own = {table.storage_id: table_rows(table) for table in tables}
        rows |= own
        if not any(table.home for table in tables):
            sizes[frozenset(own)] = sum(own.values())
    for spread in _choices(sorted(sizes, key=lambda each: -sizes[each])):
        spread_rows = sum(rows[each] for each in spread)
        if sum(rows.values()) - spread_rows <= max(SMALL_ROWS, SMALL_SHARE * spread_rows):
            with suppress(_RowsApart):
                analysis = _SpreadAnalysis(spread, known)
                analysis.check_subqueries(expressions, [_only(analysis.strands(plan))])
                return spread
    return frozenset()


def _choices(tables: list[frozenset[int]]) -> Iterator[frozenset[int]]:
    """Yield the first table's storages with those of some others, the best choice first."""
    others = tables[1:_CHOSEN_TABLES]
    if len(tables) > _CHOSEN_TABLES:
        yield tables[0].union(*tables)
    for chosen in product((True, False), repeat=len(others)) if tables else ():
        yield tables[0].union(*compress(others, chosen))


def _scanned(node: Any, definitions: dict[int, b.CteDefinition]) -> Iterator[Sequence[Table]]:
    """Yield the tables of each scan, and add the WITH queries that it passes to ``definitions``."""
    left = [node]
    seen: set[int] = set()
    while left:
        for each in walk(left.pop()):
            if isinstance(each, b.TableScan | b.HierarchyScan):
                yield _tables_of(each)
            elif isinstance(each, b.WithPlan):
                definitions.update((d.cte_id, d) for d in each.definitions)
            elif isinstance(each, b.CteScan) and each.cte_id in definitions.keys() - seen:
                seen.add(each.cte_id)
                left.append(definitions[each.cte_id].plan)


def _tables_of(scan: b.TableScan | b.HierarchyScan) -> Sequence[Table]:
    return (scan.table,) if isinstance(scan, b.TableScan) else scan.hierarchy.members


class _SpreadAnalysis:
    """Tries one choice of spread storages. Every method may raise _RowsApart."""

    def __init__(self, spread: frozenset[int], definitions: dict[int, b.CteDefinition]) -> None:
        self._spread = spread
        self._definitions = definitions
        self._known: dict[int, _Strands | None] = {}

    def strands(self, plan: b.LogicalPlan) -> _Strands:
        """Tell where the rows of a plan are."""
        if id(plan) not in self._known:
            self._known[id(plan)] = None
            self._known[id(plan)] = self._strands(plan)
        if (found := self._known[id(plan)]) is None:
            raise _RowsApart
        return found

    def _strands(self, plan: b.LogicalPlan) -> _Strands:
        match plan:
            case b.TableScan() | b.HierarchyScan():
                return self._scan(plan)
            case b.JoinPlan():
                return self._join(plan)
            case b.SetOperationPlan("union", True):
                sides = self.strands(plan.left), self.strands(plan.right)
                if any(sides) and any(len(side) != 1 for side in sides):
                    raise _RowsApart
                return [frozenset()] if any(sides) else []
            case b.WithPlan():
                return self.strands(plan.body)
            case b.CteScan() if plan.cte_id in self._definitions:
                definition = self._definitions[plan.cte_id]
                if definition.step is not None or free_columns(definition.plan):
                    raise _RowsApart
                pairs = zip(plan.columns, _variables(definition.plan), strict=True)
                return _renamed(self.strands(definition.plan), pairs)
            case _ if isinstance(plan, (*_ABOVE_FILTER, b.FilterPlan, b.WindowPlan)):
                below = self.strands(plan.input)
                self.check_subqueries(_expressions(plan), below)
                return _above(plan, below)
            case _:
                raise _RowsApart

    def _scan(self, scan: b.TableScan | b.HierarchyScan) -> _Strands:
        tables = _tables_of(scan)
        storages = {table.storage_id for table in tables}
        if storages.isdisjoint(self._spread):
            return []
        if not storages <= self._spread:
            raise _RowsApart
        ids = {c.name: scan.columns[c.position].id for c in scan.table.visible_columns}
        names, *others = set(map(_distribution_key, tables))
        if others or not names or not ids.keys() >= set(names):
            return [frozenset()]
        return [frozenset([tuple(ids[name] for name in names)])]

    def _join(self, join: b.JoinPlan) -> _Strands:
        left, right = self.strands(join.left), self.strands(join.right)
        self.check_subqueries((join.condition,), left + right)
        tied = _tied(left + right, join.condition)
        if join.kind == "inner" or not tied:
            return tied
        kept, nulled = (right, left) if join.kind == "right" else (left, right)
        if not nulled and join.kind != "full":
            return kept
        # A row without a partner at its node must have none elsewhere, and must come only once.
        _only(tied)
        _only(nulled)
        keys = _only(kept)
        return [frozenset() if join.kind == "full" else keys]

    def check_subqueries(self, expressions: Iterable[Any], outer: _Strands) -> None:
        """Make sure that each sub-query finds all that it needs at the node of the outer row."""
        for each in expressions:
            if isinstance(each, b.SubqueryExpr):
                self._check_subquery(each, outer)
                self.check_subqueries((each.test,), outer)
            else:
                self.check_subqueries(children(each), outer)

    def _check_subquery(self, query: b.SubqueryExpr, outer: _Strands) -> None:
        plan = query.plan
        with suppress(_RowsApart):
            if not (inner := self.strands(plan)):
                return
            if query.kind == "any" and len(query.equalities) == 1:
                left, right, _ = query.equalities[0]
                equal = set(_equal_columns(left, right))
                if any(_are_together(keys, _only(inner), equal) for keys in outer):
                    return
        while isinstance(plan, _ABOVE_FILTER):
            self.check_subqueries(_expressions(plan), [])
            plan = plan.input
        if not isinstance(plan, b.FilterPlan):
            raise _RowsApart
        own, equal = _only(self.strands(plan)), _equalities(plan.condition)
        if not any(_are_together(keys, own, equal) for keys in outer):
            raise _RowsApart


def _above(plan: b.LogicalPlan, below: _Strands) -> _Strands:
    """Return the strands of a plan that has one input."""
    match plan:
        case b.FilterPlan():
            return _tied(below, plan.condition)
        case b.ProjectPlan():
            return _renamed(below, zip(plan.columns, plan.expressions, strict=True))
        case b.AggregatePlan() if not below:
            if any(call.aggregate.name == "any_value" for _, call in plan.aggregates):
                raise _RowsApart  # Each node might choose another.
            return below
        case _ if not below or isinstance(plan, b.SortPlan):
            return below
        case b.AggregatePlan() if plan.grouping_sets is None:
            grouped = _renamed(below, plan.groups)
        case b.DistinctPlan() if plan.keys is None:
            grouped = _renamed(below, zip(plan.columns, _variables(plan), strict=True))
        case b.WindowPlan():
            columns = set(map(_column, plan.partition_by))
            grouped = [frozenset(filter(columns.issuperset, _only(below)))]
        case _:
            raise _RowsApart
    if not _only(grouped):
        raise _RowsApart
    return grouped


def _only(strands: _Strands) -> _Keys:
    if len(strands) != 1:
        raise _RowsApart
    return strands[0]


def _distribution_key(table: Table) -> tuple[str, ...]:
    """Return the names of the columns whose hash places a row; none if queries cannot use them."""
    positions = table.clustering_key[: len(table.distribute_by) or None]
    columns = [table.columns[position] for position in positions]
    is_plain = all(c.not_null and not c.hidden and c.type.base in _KEY_FORMS for c in columns)
    return tuple(column.name for column in columns) if is_plain else ()


def _expressions(plan: Any) -> list[Any]:
    return [each for each in children(plan) if each is not plan.input]


def _variables(plan: b.LogicalPlan) -> list[b.ColumnVar]:
    return [b.ColumnVar(column.id, column.type) for column in plan.columns]


def _form(expression: b.BoundExpr) -> SqlType | None:
    return _KEY_FORMS.get(expression.type.base)


def _column(expression: b.BoundExpr) -> int | None:
    """Return the column that an expression is, perhaps as another type of the same form."""
    if isinstance(expression, b.CastExpr) and expression.typmod < 0:
        return (
            _column(expression.operand) if _form(expression) is _form(expression.operand) else None
        )
    return expression.id if isinstance(expression, b.ColumnVar) else None


def _renamed(strands: _Strands, made: Iterable[tuple[b.OutputColumn, b.BoundExpr]]) -> _Strands:
    """Return strands with those keys whose columns are all passed on."""
    ids = {_column(expression): column.id for column, expression in made}
    return [
        frozenset(tuple(ids[c] for c in key) for key in keys if ids.keys() >= set(key))
        for keys in strands
    ]


def _equal_columns(left: b.BoundExpr, right: b.BoundExpr) -> list[tuple[int, int]]:
    one, other = _column(left), _column(right)
    if one is None or other is None or _form(left) is not _form(right):
        return []
    return [(one, other), (other, one)]


def _equalities(condition: b.BoundExpr | None) -> set[tuple[int, int]]:
    return {
        pair
        for part in (() if condition is None else conjuncts(condition))
        if isinstance(part, b.CallExpr) and part.operator is not None
        if part.operator.is_builtin and part.operator.comparison == "="
        for pair in _equal_columns(*part.args)
    }


def _are_together(ours: _Keys, theirs: _Keys, equal: set[tuple[int, int]]) -> bool:
    return any(
        len(one) == len(other) and equal.issuperset(zip(one, other, strict=True))
        for one, other in product(ours, theirs)
    )


def _tied(strands: _Strands, condition: b.BoundExpr | None) -> _Strands:
    """Merge the strands whose keys a condition makes equal."""
    equal = _equalities(condition) if len(strands) > 1 else set()
    for one, other in combinations(range(len(strands)), 2):
        if _are_together(strands[one], strands[other], equal):
            rest = [keys for at, keys in enumerate(strands) if at not in (one, other)]
            return _tied([strands[one] | strands[other], *rest], condition)
    return strands

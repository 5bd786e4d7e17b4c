"""Scans through inverted indexes (ADR 0066): what they cost, and their nodes."""

from __future__ import annotations

from math import prod
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.catalog.index_statistics import token_statistics
from sql.executor.searches.search import (
    JoinedConditions,
    KeyCondition,
    Searched,
    SearchScanNode,
    ShownNode,
)
from sql.executor.searches.search_order import DistanceOrder, DistanceScan
from sql.planner.compiler.codegen import batch_function, value_function
from sql.planner.compiler.loops import key_rows_function
from sql.planner.estimates import estimate as est
from sql.planner.index_selection.path_costs import AVOIDED_COST, order_matches, path_share
from sql.planner.index_selection.search_conditions import InvertedKeys, Served, ServedJunction
from sql.planner.plan import code, sort_cost, sort_specs
from sql.planner.walk import has_subquery, is_volatile, used_columns
from sql.types.catalog import INTERVAL
from sql.types.times.interval import interval_span

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.node import PlanNode
    from sql.planner.index_selection.path_choice import PathChoice
    from sql.planner.plan import Planner, Want

START_COST: Final = 0.5
TEST_COST: Final = 0.05
"""Of testing one row for a condition that an index could serve: far more than a comparison."""
_FETCH_COST: Final = 2 * est.CPU_TUPLE + est.RANDOM_PAGE
_COMPUTE_COST: Final = 0.5
"""Of a key such as ``to_tsvector(...)``, which a search mostly does not compute."""
_ENTRY_COST: Final = 0.005
_BITMAP_ONLY: Final = ("gin", "brin")


class SearchPlan:
    """What the inverted indexes of a table can do for one scan."""

    def __init__(self, planner: Planner, scan: b.TableScan, conditions: list[Any]) -> None:
        self._planner = planner
        self._scan = scan
        self.keys = InvertedKeys(planner, scan, conditions)
        self._conditions = conditions
        self.served = [
            (condition, found)
            for condition in conditions
            if not is_volatile(condition) and (found := self.keys.serve(condition)) is not None
        ]
        self._share = prod(found.share for _, found in self.served)
        self._rows = est.table_rows(scan.table)

    @property
    def rest(self) -> list[Any]:
        """The conditions that are not served."""
        return [c for c in self._conditions if not any(c is done for done, _ in self.served)]

    def cost(self, want: Want) -> float:
        """Return that of a search, with the sort above that it would need."""
        found, planner = max(1.0, self._rows * self._share), self._planner
        fetching = found * (_FETCH_COST + TEST_COST)
        cost = START_COST + found * _ENTRY_COST
        key = [(self._scan.columns[p].id, False, False) for p in self._scan.table.clustering_key]
        if tuple(key[: len(want.order)]) != want.order:
            cost += sort_cost(found) + AVOIDED_COST * planner.avoids("sort")
        elif want.first_rows:
            fetching *= min(1.0, want.rows / found)
        is_avoided = planner.avoids("bitmapscan") and not self._is_index_scan()
        return cost + fetching + AVOIDED_COST * is_avoided

    def rival_cost(self, choice: PathChoice, want: Want) -> float:
        """Return what other paths cost with the tests that a search spares."""
        planner = self._planner
        tested = self._rows * sum(path_share(planner, path) for path in choice.paths)
        if want.first_rows and want.order and any(order_matches(choice.paths[0], want.order)):
            tested = min(tested, want.rows / max(self._share, est.SHARE_MIN))
        spared = [f for c, f in self.served if not any(c is done for done in choice.fulfilled)]
        return choice.cost + tested * sum(map(self._test_cost, spared))

    def _test_cost(self, found: Served | ServedJunction) -> float:
        """Return that of one test. For counted tokens it is so high that no whole scan wins."""
        key = _first(found).key
        if token_statistics(*key) is None:
            return TEST_COST
        is_computed = key.definition.keys[key.number].position < 0
        return TEST_COST + (_COMPUTE_COST if is_computed else _FETCH_COST)

    def tests_cost(self, choice: PathChoice) -> float:
        """Return the cost of testing all rows of other paths for one condition."""
        return TEST_COST * self._rows * sum(path_share(self._planner, p) for p in choice.paths)

    def by_distance(
        self, items: Sequence[b.SortItem], needed: set[int], rival: float, wanted: float
    ) -> SearchScanNode | None:
        """Return the scan that has a sort's order, if that is cheaper than another and the sort."""
        planner, served = self._planner, self.keys.serve_order(items[0])
        if served is None or has_subquery(tuple(item.expression for item in items[1:])):
            return None
        found = max(1.0, self._rows * self._share)
        passing = max(est.combined(self.rest, planner.origins), est.SHARE_MIN)
        fetched = min(found, wanted / passing)
        cost = START_COST + fetched * (_FETCH_COST + TEST_COST)
        cost += AVOIDED_COST * planner.avoids("indexscan")
        rival += found * passing * TEST_COST + sort_cost(found * passing)
        if cost > rival + AVOIDED_COST * planner.avoids("sort"):
            return None
        scan, expressions = self._scan, [item.expression for item in items]
        layout = [column.id for column in scan.columns]
        operand = value_function([served.operand], planner.plan_subquery, single=True)
        keys = key_rows_function(expressions, layout, planner.plan_subquery, hashed=False)
        as_number = interval_span if expressions[0].type is INTERVAL else _as_it_is
        order = DistanceOrder(
            served.key, served.code, code(operand), code(keys), sort_specs(items), as_number
        )
        sub_plans = list(operand.sub_plans)
        node = SearchScanNode(layout, scan.table, scan.alias, self._searched(sub_plans))
        node.order_by(order.key.definition.id, DistanceScan(order).run)
        self._describe(node, needed | used_columns(tuple(expressions)), sub_plans)
        node.total_cost = START_COST + found * (_FETCH_COST + TEST_COST)
        node.index_name = served.key.definition.name
        if self.served:
            node.details.append(("Index Cond", [_shown(found) for _, found in self.served]))
        node.details.append(("Order By", [served.shown]))
        return node

    def node(self, needed: set[int], cost: float, *, as_member: bool = False) -> SearchScanNode:
        """Return the scan of the rows that the served conditions are true of."""
        scan, sub_plans = self._scan, list[Any]()
        layout = [column.id for column in scan.columns]
        node = SearchScanNode(layout, scan.table, scan.alias, self._searched(sub_plans))
        self._describe(node, needed, sub_plans)
        node.total_cost = cost
        node.order = tuple((layout[p], False, False) for p in scan.table.clustering_key)
        parts = [found for _, found in self.served]
        if as_member or self._is_index_scan():
            node.index_name = _first(parts[0]).key.definition.name
            node.details.append(("Index Cond", list(map(_shown, parts))))
        else:
            node.children = (self._bitmap_and(parts),)
            node.details.append(("Recheck Cond", list(map(_shown, parts))))
        return node

    def _is_index_scan(self) -> bool:
        """Tell whether PostgreSQL would be left with an Index Scan: they are the same here."""
        if not self._planner.avoids("bitmapscan") or self._planner.avoids("indexscan"):
            return False
        indexes = [f.key.definition if isinstance(f, Served) else None for _, f in self.served]
        first = indexes[0]
        is_one = first is not None and all(index is first for index in indexes)
        return is_one and first is not None and first.method not in _BITMAP_ONLY

    def _describe(self, node: SearchScanNode, needed: set[int], sub_plans: list[Any]) -> None:
        node.columns = self._positions(needed)
        node.rows = max(1.0, self._rows * self._share)
        node.width = est.table_width(self._scan.table)
        node.startup_cost = START_COST
        node.sub_plans += sub_plans

    def _positions(self, columns: set[int]) -> frozenset[int]:
        return frozenset(at for at, each in enumerate(self._scan.columns) if each.id in columns)

    def _searched(self, sub_plans: list[Any]) -> list[Searched]:
        layout, searched = [column.id for column in self._scan.columns], []
        for condition, found in self.served:
            recheck = batch_function([condition], None, layout, self._planner.plan_subquery)
            sub_plans += recheck.sub_plans
            columns = self._positions(used_columns(condition))
            searched.append(Searched(self._compiled(found), code(recheck), columns))
        return searched

    def _compiled(self, found: Served | ServedJunction) -> KeyCondition | JoinedConditions:
        if isinstance(found, ServedJunction):
            parts = tuple(map(self._compiled, found.parts))
            return JoinedConditions(found.condition.kind == "and", parts, found.is_whole)
        operand = value_function([found.operand], self._planner.plan_subquery, single=True)
        is_any = isinstance(found.shown, b.ScalarArrayExpr)
        return KeyCondition(found.key, found.code, code(operand), is_any)

    def _bitmap_and(self, parts: Sequence[Served | ServedJunction]) -> PlanNode:
        """Return what EXPLAIN shows of a conjunction: a scan for each index, and the ORs."""
        by_index: dict[str, list[Served]] = {}
        nodes = []
        for part in parts:
            if isinstance(part, Served):
                by_index.setdefault(part.key.definition.name, []).append(part)
            elif part.condition.kind == "and":
                nodes.append(self._bitmap_and(part.parts))
            else:
                children = [self._bitmap_and([each]) for each in part.parts]
                nodes.append(self._estimated(ShownNode("BitmapOr", children), [part]))
        for name, own in by_index.items():
            node = ShownNode("Bitmap Index Scan", index_name=name)
            node.details.append(("Index Cond", [each.shown for each in own]))
            nodes.append(self._estimated(node, own))
        return self._estimated(ShownNode("BitmapAnd", nodes), parts) if nodes[1:] else nodes[0]

    def _estimated(self, node: PlanNode, parts: Sequence[Served | ServedJunction]) -> PlanNode:
        node.rows = max(1.0, self._rows * prod(part.share for part in parts))
        node.total_cost, node.width = START_COST + node.rows * _ENTRY_COST, 0
        return node


def _as_it_is(distance: Any) -> Any:
    return distance


def _first(found: Served | ServedJunction) -> Served:
    return found if isinstance(found, Served) else _first(found.parts[0])


def _shown(found: Served | ServedJunction) -> Any:
    if isinstance(found, Served):
        return found.shown
    parts = tuple(map(_shown, found.parts))
    return b.BoolExpr(found.condition.kind, parts, found.condition.type) if parts[1:] else parts[0]

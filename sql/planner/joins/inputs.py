"""The inputs of joins, and the paths by which one finds the rows that match an outer row.

An input is either read whole, or *looked up* for each outer row. A look-up is costed without any
operator, once for each set of conditions. In general the input is planned as if the join's
conditions stood in its own WHERE, and the outer row's columns were parameters. So whatever serves
a scan serves a join: ranges, ORs, inverted indexes and partitions, also below groups and unions.
Where that comes down to equalities with a table's key, the executor fetches many keys at once.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf, prod
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

from sql.binder import bound as b
from sql.executor.node import PlanNode
from sql.executor.scan import OneTimeFilterNode, TableScanNode, VirtualScanNode
from sql.planner.access_paths.access import index_keys, usable_indexes
from sql.planner.analysis.effects import may_run_again
from sql.planner.compiler.loops import JoinKey, JoinKind
from sql.planner.estimates import estimate as est
from sql.planner.guards import guarded_levels
from sql.planner.index_selection.search import TEST_COST
from sql.planner.joins.join_keys import equality_sides, plain_name
from sql.planner.limits import cost_of_share
from sql.planner.plan import NOTHING, Want
from sql.planner.strategies import SHORTCUTS
from sql.planner.walk import (
    Contents,
    free_ctes,
    has_semi_join_form,
    has_subquery,
    is_volatile,
    used_columns,
)
from sql.types.compare import compatible

if TYPE_CHECKING:
    from sql.catalog.descriptor import Index
    from sql.planner.plan import Planner

_KEY_COST: Final = 0.1
"""Of looking up one key among many, in units of sequential pages."""
_START_COST: Final = 0.2
"""Of running a plan once more."""
_RUN_COST_MIN: Final = _START_COST + 0.3
_SHARE_MAX: Final = 0.1
"""Of the cost of reading all rows, that one run may take: outer rows may be far more than seems."""
_PAIRS_FACTOR_MAX: Final = 4
"""Or so many times the cost of comparing an outer row with all rows."""
_MATCHES_MIN: Final = 4
"""Fewer rows of a key are fetched faster, for many keys at once, than any of them alone."""
_ROWS_MAX: Final = 1e100
_CLEARLY: Final = 4
_LEAVES: Final = frozenset(
    (b.TableScan, b.HierarchyScan, b.VirtualScan, b.CteScan, b.ValuesPlan, b.FunctionScan)
)


class Lookup(NamedTuple):
    """A parameterised path. ``cost`` and ``rows`` are those for one outer row.

    By "keys" it goes ``through`` an index (None: the clustering key), whose first columns ``keys``
    fix. In the "catalog" they fix any columns. By a "plan" it takes the join's ``conditions``.
    """

    by: Literal["keys", "catalog", "plan"]
    cost: float
    rows: float
    keys: tuple[JoinKey, ...] = ()
    through: Index | None = None
    conditions: tuple[Any, ...] = ()
    risk: float = 0.0
    """The cost of fetching all rows of a common key for a join that needs only the first."""


@dataclass(slots=True, eq=False)
class Match:
    """What some conditions mean for joining an input: hash keys, the share of pairs, look-ups."""

    conditions: list[Any]
    keys: list[JoinKey]
    share: float
    by_keys: Lookup | None
    by_plan: Lookup | None = None
    is_planned: bool = False


@dataclass(slots=True, eq=False)
class JoinInput:
    """One input of a chain of joins. ``logical`` is None if it cannot be planned anew."""

    logical: Any
    columns: set[int]
    kind: JoinKind = "inner"
    conditions: list[Any] = field(default_factory=list)
    """Those on its own rows; ``on`` has those of an outer join, a semi-join or an anti-join."""
    on: list[Any] = field(default_factory=list)
    depends_on: set[int] = field(default_factory=set)
    """The columns of other inputs without which it cannot run (LATERAL)."""
    follows: set[int] = field(default_factory=set)
    """Columns of the inputs that are joined before it."""
    as_filter: Any = None
    """An uncorrelated IN, which stays a hashed sub-query unless a look-up gains."""
    needed: set[int] = field(default_factory=set)
    want: Want = NOTHING
    whole: PlanNode = field(init=False)
    """All its rows: only their estimates, unless ``is_built``."""
    is_built: bool = False
    _matches: dict[tuple[Any, ...], Match] = field(default_factory=dict)

    @property
    def table(self) -> Any:
        """What is below its policies, if it has any."""
        return self.logical.input if type(self.logical) is b.GuardedPlan else self.logical

    def estimate(self, planner: Planner, want: Want) -> None:
        """Find out about all its rows. A leaf costs no more to build than to try."""
        is_leaf = type(self.table) in _LEAVES and not any(map(has_semi_join_form, self.conditions))
        self.is_built = is_leaf or bool(self.depends_on)
        if planner.stand_ins and not free_ctes(self.logical).isdisjoint(planner.stand_ins):
            self.is_built = True  # A stand-in can be planned only once.
        plan = planner.plan if self.is_built else planner.tried
        self.want, self.whole = want, plan(self.logical, self.conditions, self.needed, want)

    def build(self, planner: Planner) -> PlanNode:
        """Return the operators that give all its rows."""
        if self.is_built:
            return self.whole
        return planner.plan(self.logical, self.conditions, self.needed, self.want)

    def match(self, planner: Planner, conditions: list[Any], outer: set[int]) -> Match:
        """Return what conditions mean that join it to rows with some of the ``outer`` columns."""
        found = self._matches.get(tuple(conditions))
        if found is None:
            sides = (equality_sides(each, outer, self.columns) for each in conditions)
            keys = [key for key in sides if key is not None]
            share = est.combined(conditions, planner.origins, planner.shares)
            by_keys = (
                (self._by_keys(planner, keys) or self._in_catalog(planner, keys))
                if keys and not planner.avoids(SHORTCUTS)
                else None
            )
            found = self._matches[tuple(conditions)] = Match(conditions, keys, share, by_keys)
        return found

    def cheapest(self, planner: Planner, match: Match, runs: float) -> tuple[float, Lookup | None]:
        """Return the cost of joining it to so many outer rows, and the look-up if that is best."""
        whole = self.whole
        if self.depends_on:
            return runs * max(whole.total_cost, est.CPU_TUPLE), None
        members = self.table.hierarchy.members if type(self.table) is b.HierarchyScan else ()
        most = whole.total_cost * _SHARE_MAX + len(members) * _RUN_COST_MIN
        if match.keys:
            few, many = sorted((runs, whole.rows))
            cost = whole.total_cost + (2 * few + many) * est.CPU_TUPLE
        else:
            is_searched = type(self.table) is b.TableScan and self.table.table.has_unordered_indexes
            one_row = whole.rows * (TEST_COST if is_searched else est.CPU_OPERATOR)
            cost, most = whole.total_cost + runs * one_row, max(most, one_row * _PAIRS_FACTOR_MAX)
        best: tuple[float, Lookup | None] = cost, None
        if match.by_keys is not None and runs * match.by_keys.cost <= cost:
            best = runs * match.by_keys.cost, match.by_keys
            cost = best[0] + match.by_keys.risk
        if runs * _RUN_COST_MIN < cost and most >= _RUN_COST_MIN:
            by_plan = self.by_plan(planner, match)
            if by_plan is not None and by_plan.cost <= most and runs * by_plan.cost < cost:
                best = runs * by_plan.cost, by_plan
        return best

    def by_plan(self, planner: Planner, match: Match) -> Lookup | None:
        """Return the look-up that runs its plan anew for each outer row, if that may gain."""
        if not match.is_planned:
            match.is_planned = True
            taken = [c for c in match.conditions if not has_subquery(c) and not is_volatile(c)]
            ends_at_match = self.kind in {"semi", "anti"} and taken == match.conditions
            by_keys = match.by_keys
            asks_more = by_keys is None or len(by_keys.keys) < len(taken) + len(self.conditions)
            has_many = by_keys is None or by_keys.rows >= _MATCHES_MIN or by_keys.risk
            if has_many and (asks_more or ends_at_match) and self._may_repeat(planner, taken):
                want = Want(any_order=self.want.any_order)
                node = planner.tried(self.logical, self.conditions + taken, self.needed, want)
                cost = node.total_cost + node.rows * est.CPU_TUPLE
                cost = first_row_cost(node) + est.CPU_TUPLE if ends_at_match else cost
                if ends_at_match and by_keys is not None and by_keys.risk:
                    cost = min(cost, by_keys.cost)  # It had the keys' index to choose from.
                match.by_plan = Lookup("plan", _START_COST + cost, node.rows, (), None, (*taken,))
        return match.by_plan

    def _may_repeat(self, planner: Planner, taken: list[Any]) -> bool:
        used = used_columns(tuple(taken))
        if used <= self.columns or used.isdisjoint(self.columns) or planner.avoids("nestloop"):
            return False
        if planner.avoids(SHORTCUTS):
            return False
        # The operators of a WITH query keep state that lanes would share.
        is_plain = self.logical is not None and not Contents(self.logical).defined
        return is_plain and planner.has_budget and may_run_again((self.logical, *self.conditions))

    def fetched_filters(self) -> list[Any] | None:
        """Return what rows that are fetched by key must pass; None if one filter cannot ask it."""
        first, later = self.conditions, list[Any]()
        if type(self.logical) is b.GuardedPlan:
            first, later = guarded_levels(self.logical, self.conditions)
        is_plain = not any(later) and not any(
            has_semi_join_form(c) or is_volatile(c) for c in first
        )
        return first if is_plain else None

    def _by_keys(self, planner: Planner, keys: list[JoinKey]) -> Lookup | None:
        """Return the index in which the keys find fewest rows; the clustering key if as good."""
        scan, origins = self.table, planner.origins
        if type(scan) is not b.TableScan or scan.has_foreign_rows or planner.avoids("nestloop"):
            return None
        if _is_range(self.whole) and self.whole.total_cost < _RUN_COST_MIN:
            return None  # Its own conditions find the few rows, perhaps before the outer ones.
        by_column = {
            k.right.id: k for k in keys if type(k.right) is b.ColumnVar and not k.null_safe
        }
        present = [at for at, column in enumerate(scan.columns) if column.id in by_column]
        best, total = Lookup("keys", inf, inf), est.table_rows(scan.table)
        indexes = [i for i in usable_indexes(scan.table, present) if i.keys[0].position in present]
        for index in [None, *indexes]:
            fixed, wanted = [], index_keys(scan, index)
            for each in wanted:
                key = by_column.get(each.equal_column) or by_column.get(each.column)
                own = key.right.type if key and each.equal_column in by_column else each.type
                # The outer values must be keys of the column: a family has one form of them.
                if key is None or not (
                    compatible(key.type, own) and compatible(key.left.type, own)
                ):
                    break
                fixed.append(key)
            rows = max(1.0, total / prod(origins.distinct(key.right) for key in fixed))
            is_unique = len(fixed) == len(wanted) and (index is None or index.unique)
            rows = 1.0 if is_unique else rows
            if fixed and (rows, -len(fixed)) < (best.rows, -len(best.keys)):
                per_row = est.CPU_TUPLE + (est.CPU_TUPLE if index is None else est.RANDOM_PAGE)
                best = Lookup("keys", _KEY_COST + rows * per_row, rows, tuple(fixed), index)
                if self.kind in {"semi", "anti"} and not is_unique:
                    common = total * min(origins.commonest_share(key.right) for key in fixed)
                    best = best._replace(risk=max(0.0, common - rows) * per_row)
        return best if best.keys and self.fetched_filters() is not None else None

    def _in_catalog(self, planner: Planner, keys: list[JoinKey]) -> Lookup | None:
        """Return the keys that find a system table's rows, which the catalog keeps by value."""
        scan, node = self.logical, self.whole
        if (
            type(scan) is not b.VirtualScan
            or type(node) is not VirtualScanNode
            or not self.is_built
        ):
            return None
        at = {scan.columns[position].id: position for position in node.table.keys}
        found = {
            at[column.id]: key
            for key in keys
            if type(column := plain_name(key.right)) is b.ColumnVar
            and column.id in at
            and not key.null_safe
        }
        if not found or (len(found) < len(keys) and found.keys() <= node.table.schema_keys):
            return None  # Each outer row would be compared with all of its schema.
        counts = [planner.origins.distinct(scan.columns[p]) for p in found if p not in node.keys]
        rows = node.rows / prod(counts)
        return Lookup("catalog", (1.0 + rows) * est.CPU_TUPLE, rows, tuple(found.values()))


def first_row_cost(node: PlanNode) -> float:
    """Return the cost of a node's first row, which only a range of an index surely has early."""
    return cost_of_share(node, 1 / max(1.0, node.rows)) if _is_range(node) else node.total_cost


def _is_range(node: PlanNode) -> bool:
    node = node.children[0] if type(node) is OneTimeFilterNode else node
    return isinstance(node, TableScanNode) and node.spans is not None


def margin(scanned: PlanNode) -> int:
    """Return how many times cheaper look-ups must seem than an input that may well be small."""
    return 1 if scanned.rows > est.DEFAULT_ROWS else _CLEARLY


def joined_rows(kind: str, left_rows: float, right_rows: float, share: float) -> float:
    """Estimate the rows of a join, in which a share of all pairs match."""
    matches = right_rows * share
    if kind in {"semi", "anti"}:
        matches = min(1.0, matches) if kind == "semi" else max(0.5, 1.0 - matches)
    elif kind != "inner":
        matches = max(1.0, matches)
    return max(1.0, min(left_rows * matches, _ROWS_MAX), right_rows if kind == "full" else 0.0)

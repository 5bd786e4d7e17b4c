"""The planner's state and its common moves: stages, sorts, sub-queries.

The nodes' rules are in ``sql.planner.rules``.

``Planner.plan(logical, conditions, needed, want)`` returns a node that yields the rows of
``logical`` for which all ``conditions`` are true, with at least the ``needed`` columns in its
layout, in the order ``want`` if that is cheap (``node.order`` tells). Filters and projections
become *stages* of the node below; they are compiled at the end, when a scan, its filter and its
projection are known to be one loop.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from math import inf, log2
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.immutable import immutable
from sql.binder.tree import expression_key
from sql.executor.joins.join import LoopCode
from sql.executor.node import OrderKey, PlanNode
from sql.executor.presorted import IncrementalSortNode
from sql.executor.scan import (
    OneRowNode,
    OneTimeFilterNode,
    StagedNode,
    StageNode,
    TableScanNode,
)
from sql.executor.sort import SortNode
from sql.executor.spilling.ordering import SortSpec
from sql.planner.access_paths.access import hashed_type
from sql.planner.access_paths.empty_scans import compares_with_null
from sql.planner.analysis.collated import column_of, plain_column
from sql.planner.analysis.draining import mark_drained
from sql.planner.analysis.effects import CallRules
from sql.planner.analysis.hashable_in import hashable
from sql.planner.compiler.ahead import subqueries_ahead
from sql.planner.compiler.codegen import (
    batch_function,
    condition_function,
    positions,
    row_function,
    value_function,
)
from sql.planner.compiler.loops import key_rows_function
from sql.planner.compiler.portable import ScanPushdown
from sql.planner.compiler.subplan import SubPlan
from sql.planner.emptiness import empty_node, is_never_true
from sql.planner.estimates import estimate as est
from sql.planner.strategies import SHORTCUTS
from sql.planner.walk import (
    Contents,
    all_of,
    has_correlated_subquery,
    is_volatile,
    row_subquery_id,
    same_expression,
    used_columns,
)
from sql.types.catalog import ANY as _ANY_TYPE
from sql.types.compare import compatible, hash_key, sort_key

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.executor.wrappers import ForeignLock
    from sql.planner.compiler.writer import Compiled


@immutable()
class Want:
    """The order that would spare a sort above, and about how many rows a limit lets be read.

    A want only steers choices (ADR 0115): what order a node has, its ``order`` alone tells.
    Without ``any_order`` rows that nobody sorts come as they lie in the table: clients see them.
    With ``whole_runs`` the node above needs all rows that are equal in ``order`` before it gives
    any of them: it sorts by further keys, for example. If ``order`` is empty, those are all rows.
    """

    order: tuple[OrderKey, ...] = ()
    rows: float = inf
    any_order: bool = False
    whole_runs: bool = False

    @property
    def first_rows(self) -> bool:
        """Whether a limit stands above."""
        return self.rows < inf

    @property
    def ends_early(self) -> bool:
        """Whether that limit stops the reading of a node that has the order."""
        return self.first_rows and (bool(self.order) or not self.whole_runs)

    def before(self, share: float) -> Want:
        """Return the want of rows of which only a share gets further."""
        return replace(self, rows=self.rows / max(share, 1e-9)) if self.first_rows else self

    def in_order(self, order: Sequence[OrderKey], count: int) -> Want:
        """Return it for the first of ``count`` sort keys; only a limit gains by some of them."""
        if len(order) == count:
            return replace(self, order=tuple(order))
        return replace(self, order=tuple(order) if self.first_rows else (), whole_runs=True)


NOTHING: Final = Want()
ANY_ORDER: Final = Want(any_order=True)


class NodeSource(NamedTuple):
    """What a node was planned of, so that a sub-query's values can have it planned anew."""

    logical: Any
    conditions: list[Any]
    needed: set[int]
    want: Want = NOTHING


@dataclass(slots=True)
class PendingStage:
    """A filter and projection that wait to be compiled into their node."""

    node: StagedNode
    layout: tuple[int, ...]
    conditions: list[Any] = field(default_factory=list)
    expressions: list[Any] | None = None


def code(compiled: Compiled) -> LoopCode:
    """Make a compiled function known to the executor."""
    return LoopCode(compiled.call, is_async=compiled.is_async)


Handler = Callable[["Planner", Any, list[Any], set[int], Want], PlanNode]
SemiJoins = Callable[
    ["Planner", PlanNode, list[Any], NodeSource | None], tuple[PlanNode, list[Any]]
]

TRIALS_MAX: Final = 1000
"""Beyond so many, a statement's joins look rows up only by the keys of plain tables."""
_ORDERED_EXPRESSIONS: Final = -(1 << 21)
"""Their ids go down from here, below those that scans and statistics give to expressions."""
_OWN_COLUMNS: Final = 1 << 30
"""The binder's ids of columns are below."""


class Planner:
    """Plans one statement; not reusable."""

    def __init__(
        self,
        catalog: Catalog,
        handlers: dict[type, Handler],
        semi_joins: SemiJoins,
        values: est.ExecutionValues | None = None,
        avoided: frozenset[str] = frozenset(),
    ) -> None:
        self.catalog = catalog
        self._handlers = handlers
        self._semi_joins = semi_joins
        self._avoided = avoided
        self.origins = est.ColumnOrigins(values)
        self.names: dict[int, Any] = {}
        self.copied_from: dict[int, int] = {}
        """By column that only hands another on: the one that may have statistics."""
        self.non_null: dict[int, frozenset[int]] = {}
        self.constants: dict[int, frozenset[int]] = {}
        self.nodes: list[PlanNode] = []
        self.stages: dict[int, PendingStage] = {}
        self.pending: list[PendingStage] = []
        self.cte_rows: dict[int, float] = {}
        self.lasting_ctes: set[int] = set()
        """Those at the statement's top, whose rows are kept until it ends."""
        self.passed_over: dict[b.LockPlan, list[Any]] = {}
        """What a select list computes also for the rows that SKIP LOCKED passes over."""
        self.work_tables: set[int] = set()
        self.stand_ins: dict[int, Callable[[list[Any], set[int]], PlanNode]] = {}
        """What plans the rows that stand in for a table, as a CTE with a negative id."""
        self.marked: dict[b.WithPlan, b.WithPlan] = {}
        """What ``with_readers_marked`` has made of each, so that trials meet the same nodes."""
        self.locked: dict[int, str] = {}
        """Columns of the tables whose rows are locked, with the strength."""
        self.foreign_locks: dict[int, ForeignLock] = {}
        """Likewise where foreign tables are read, also in order to be changed."""
        self.sub_plans: dict[int, SubPlan] = {}
        """By the expression's id; an uncorrelated row also by minus its ``row_subquery_id``."""
        self.ordered: dict[int, Any] = {}
        """The expressions that wanted orders name, by their ids."""
        self.sort_items: dict[int, Sequence[b.SortItem]] = {}
        self.sorted_scans: dict[int, Sequence[b.SortItem]] = {}
        """The sorts above logical scans that are being planned; a scan takes one that it does."""
        self.has_hierarchies = False
        self.is_trying = False
        """Only estimates are wanted of what is being planned, so joins build no operators."""
        self.semi_joins: dict[Any, Any] = {}
        """By condition: what ``sql.planner.joins.semijoin`` has made of it."""
        self.shares: dict[Any, float] = {}
        """By equality between columns: the share of pairs for which it holds."""
        self._tried: dict[Any, PlanNode] = {}
        self.conditions_of: dict[int, list[Any]] = {}
        """By logical node: all conditions that were handed down to it."""
        self.rows_ahead: dict[int, float] = {}
        """By node that works run by run: how many more rows it reads than it has given."""
        self.open_appends = 0
        """How many UNION ALL are around what is being planned."""
        self._guarded: set[int] = set()
        self.keep: list[Any] = []
        self.calls = CallRules()
        self._last_column = _OWN_COLUMNS

    # Entry points.

    def plan_root(self, logical: Any) -> PlanNode:
        """Plan a statement or sub-query whose layout must be exactly its columns."""
        wanted = tuple(c.id for c in logical.columns)
        node = self.plan(logical, [], set(wanted), NOTHING)
        return self.pick(node, wanted)

    def new_column_id(self) -> int:
        """Return an id for a column that the planner makes."""
        self._last_column += 1
        return self._last_column

    def offshoots(self) -> Callable[[Catalog, est.ExecutionValues | None], Planner]:
        """Return what makes planners for parts of this plan, at any later time.

        Such a part has no sub-queries and reads no WITH query.
        """
        handlers, semi_joins, avoided = self._handlers, self._semi_joins, self._avoided
        calls, locked = copy(self.calls), dict(self.locked)
        foreign_locks = dict(self.foreign_locks)
        last_column = self._last_column + _OWN_COLUMNS

        def make(catalog: Catalog, values: est.ExecutionValues | None) -> Planner:
            planner = Planner(catalog, handlers, semi_joins, values, avoided)
            planner.calls, planner.locked = copy(calls), locked
            planner.foreign_locks = foreign_locks
            planner._last_column = last_column
            return planner

        return make

    def trial(self) -> Planner:
        """Return a planner for a part of which only estimates are wanted; its guesses count."""
        planner = self.offshoots()(self.catalog, self.origins.values)
        planner.origins.guesses = self.origins.guesses
        return planner

    def tried(self, logical: Any, conditions: list[Any], needed: set[int], want: Want) -> PlanNode:
        """Return a node that has the estimates of ``plan``, and must be neither changed nor run.

        The answer is remembered, so nested queries are not planned again for each choice above.
        """
        key = logical, tuple(map(expression_key, conditions)), frozenset(needed), want
        node = self._tried.get(key)
        if node is None:
            before = self.pending, self.sub_plans, self.is_trying
            self.pending, self.sub_plans, self.is_trying = [], dict(self.sub_plans), True
            node = self._tried[key] = self.plan(logical, conditions, needed, want)
            self.pending, self.sub_plans, self.is_trying = before
            self.keep.append(conditions)
        return node

    @property
    def has_budget(self) -> bool:
        """Whether alternatives may still be tried."""
        return len(self._tried) < TRIALS_MAX

    def discard(self, node: PlanNode) -> None:
        """Do not compile the stage of a node that another has replaced."""
        self.pending[:] = [stage for stage in self.pending if stage.node is not node]

    def avoids(self, method: str) -> bool:
        """Tell whether a method is to be taken only where nothing else will do."""
        return method in self._avoided

    def guesses(self) -> dict[est.GuessKey, est.Guess]:
        """Return what was guessed for want of values."""
        return self.origins.guesses

    def plan(self, logical: Any, conditions: list[Any], needed: set[int], want: Want) -> PlanNode:
        """Plan a logical node; see the module."""
        if conditions:
            self.conditions_of.setdefault(id(logical), []).extend(conditions)
        return self._handlers[type(logical)](self, logical, conditions, needed, want)

    def compile_stages(self) -> None:
        """Compile every waiting stage, including those of sub-queries found on the way."""
        while self.pending:
            stage = self.pending.pop()
            if stage.expressions is not None and _is_identity(stage):
                stage.expressions = None
            if stage.expressions is None and not stage.conditions:
                continue
            stage.node.stage_mark = object()
            compiled = batch_function(
                stage.conditions,
                stage.expressions,
                stage.layout,
                self.plan_subquery,
                self.non_null.get(id(stage.node), frozenset()),
                stage.node.stage_mark,
            )
            call = compiled.call
            if compiled.is_async:
                expressions = stage.expressions or ()
                call = self.ahead(compiled, stage.layout, expressions, stage.conditions).call
            stage.node.set_stage(call, is_async=compiled.is_async, filters=bool(stage.conditions))
            stage.node.sub_plans += compiled.sub_plans
            node = stage.node
            asked = (self.plan_subquery(c) for c in stage.conditions if type(c) is b.SubqueryExpr)
            node.stop_tests = tuple(s.has_hashed_nothing for s in asked if s.hash_keys is not None)
            if stage.conditions and type(node) is TableScanNode and node.pushdown is None:
                node.pushdown = ScanPushdown(node.table, stage.layout, stage.conditions)

    def ahead(
        self,
        compiled: Compiled,
        layout: Sequence[int],
        expressions: Sequence[Any],
        conditions: Sequence[Any] = (),
    ) -> LoopCode:
        """Return a batch function's code, whose correlated sub-queries may run in lanes first."""
        if self.avoids(SHORTCUTS):
            return code(compiled)
        wrapped = subqueries_ahead(compiled, layout, conditions, expressions, self.sub_plans)
        return LoopCode(wrapped or compiled.call, is_async=compiled.is_async)

    # Stages.

    def finish(
        self, node: PlanNode, conditions: list[Any], source: NodeSource | None = None
    ) -> PlanNode:
        """Apply conditions on top of a node.

        Constant ones once, sub-queries as semi-joins, the rest as a filter. The ``source`` has
        these conditions among its own.
        """
        if not conditions:
            return node
        own = set(node.layout)
        once = [c for c in conditions if not (used_columns(c) & own) and not is_volatile(c)]
        rest = [c for c in conditions if c not in once]
        if node.rows > est.DEFAULT_ROWS and compares_with_null(self.origins, rest):
            return empty_node(node.layout)
        if joinable := list(filter(_may_be_joined, rest)):
            # A row that fails by itself need not be joined.
            own_conditions = [c for c in rest if c not in joinable]
            if own_conditions:
                node = self.filter(node, own_conditions)
            if source is not None:
                source = source._replace(
                    conditions=[c for c in source.conditions if c not in joinable + once],
                    needed=source.needed | used_columns(tuple(conditions)) & own,
                )
            node, rest = self._semi_joins(self, node, joinable, source)
        if rest:
            node = self.filter(node, rest)
        if once:
            node = self.filter_once(node, once)
        return node

    def filter(self, node: PlanNode, conditions: list[Any]) -> PlanNode:
        """Add a filter stage."""
        if not self.avoids(SHORTCUTS):
            conditions = [hashable(each, self.new_column_id) for each in conditions]
        conditions = self.calls.cheapest_first(conditions)
        noticed = [c for c in conditions if self.calls.goes_row_by_row((c,))]
        if not noticed:
            return self._filter(node, conditions)
        first = conditions.index(noticed[0])
        if first:
            node = self._filter(node, conditions[:first])
        return self._filter(self._row_by_row(node), conditions[first:])

    def _row_by_row(self, node: PlanNode) -> PlanNode:
        if type(node) is OneRowNode:
            return node
        result = self._stage_node(node)
        result.is_row_by_row = True
        return result

    def _filter(self, node: PlanNode, conditions: list[Any]) -> PlanNode:
        rows = node.rows * est.combined(conditions, self.origins)
        cost = node.rows * est.CPU_OPERATOR * len(conditions)
        stage = self.stages.get(id(node))
        if (
            not isinstance(node, StagedNode)
            or (stage is not None and stage.expressions is not None)
            or id(node) in self._guarded
        ):
            node = self._stage_node(node)
            stage = None
        if stage is None:
            stage = self._new_stage(node)
        stage.conditions += conditions
        node.rows = max(1.0, rows)
        node.total_cost += cost
        node.details = [d for d in node.details if d[0] != "Filter"]
        node.details.append(("Filter", list(stage.conditions)))
        return node

    def filter_once(self, node: PlanNode, conditions: list[Any]) -> PlanNode:
        """Evaluate conditions without columns once."""
        if is_never_true(conditions):
            return empty_node(node.layout)
        conditions = [c for c in conditions if not isinstance(c, b.Const)]
        if not conditions:
            return node
        compiled = condition_function(all_of(conditions), {}, self.plan_subquery)
        result = OneTimeFilterNode(node, compiled.call, is_async=compiled.is_async)
        result.sub_plans += compiled.sub_plans
        result.details.append(("One-Time Filter", conditions))
        self.inherit(result, node)
        return result

    def project(
        self, node: PlanNode, columns: Sequence[int], expressions: list[Any], want: Want = NOTHING
    ) -> PlanNode:
        """Compute expressions into ``columns``. Of two equal ones the order keeps the wanted."""
        if self.calls.goes_row_by_row(expressions):
            node = self._row_by_row(node)
        widens = not isinstance(node, OneRowNode) and _widens(expressions)
        if (
            not isinstance(node, StagedNode)
            or (widens and not isinstance(node, StageNode))
            or ((stage := self.stages.get(id(node))) is not None and stage.expressions is not None)
        ):
            old = node
            node = self._stage_node(node)
            self.non_null[id(node)] = self.non_null.get(id(old), frozenset())
        if isinstance(node, StageNode):
            node.widens = node.widens or widens
        stage = self.stages.get(id(node)) or self._new_stage(node)
        before = self.non_null.get(id(node), frozenset())
        passed: dict[int, int] = {}
        wanted = {plain_column(key[0]) for key in want.order}
        for column, expression in zip(columns, expressions, strict=True):
            if isinstance(expression, b.ColumnVar):
                if column in wanted or expression.id not in passed:
                    passed[expression.id] = column
            elif self.ordered and node.order:
                known = self.ordered.items()
                passed |= {own: column for own, each in known if same_expression(each, expression)}
        stage.expressions = expressions
        node.layout = tuple(columns)
        node.order = tuple(renamed_order(self.varying_order(node), passed))
        self.constants[id(node)] = frozenset(
            passed[c] for c in self.constants.get(id(node), frozenset()) if c in passed
        )
        # The stage itself still reads the input's columns: both sets of ids stay known.
        self.non_null[id(node)] = before | {passed[c] for c in before if c in passed}
        node.total_cost += node.rows * est.CPU_OPERATOR * len(expressions)
        return node

    def pick(self, node: PlanNode, columns: Sequence[int]) -> PlanNode:
        """Make the layout exactly ``columns``."""
        wanted = tuple(columns)
        if node.layout == wanted:
            return node
        known = set(node.layout)
        assert known >= set(wanted), (wanted, node.layout)
        variables = [b.ColumnVar(c, _ANY_TYPE) for c in wanted]
        return self.project(node, wanted, variables)

    def sealed(self, node: PlanNode) -> PlanNode:
        """Return the node as a child of one that is no stage.

        Nothing may be fused into it any more.
        """
        self.nodes.append(node)
        return node

    def guard(self, node: PlanNode) -> PlanNode:
        """Return a node whose rows policies have passed: no further condition may join its own."""
        self._guarded.add(id(node))
        return self.sealed(node)

    def _stage_node(self, node: PlanNode) -> StageNode:
        result = StageNode(node.layout, node)
        self.inherit(result, node)
        return result

    def _new_stage(self, node: StagedNode) -> PendingStage:
        stage = PendingStage(node, node.layout)
        self.stages[id(node)] = stage
        self.pending.append(stage)
        self.nodes.append(node)  # Ids must not be reused while the maps live.
        return stage

    def inherit(self, node: PlanNode, below: PlanNode) -> None:
        """Start a node's estimates and properties from those of its input."""
        self.nodes += (node, below)
        node.rows, node.width = below.rows, below.width
        node.startup_cost, node.total_cost = below.startup_cost, below.total_cost
        node.order = below.order
        self.constants[id(node)] = self.constants.get(id(below), frozenset())
        self.non_null[id(node)] = self.non_null.get(id(below), frozenset())

    # Sub-queries.

    def plan_subquery(self, expression: b.SubqueryExpr) -> SubPlan:
        """Plan a sub-query of an expression."""
        known = self.sub_plans.get(id(expression))
        if known is not None:
            return known
        contents = Contents(expression.plan)
        correlated = not contents.used <= contents.produced
        row_id = None if correlated else row_subquery_id(expression)
        if row_id is not None and -row_id in self.sub_plans:
            self.keep.append(expression)
            return self.sub_plans.setdefault(id(expression), self.sub_plans[-row_id])
        is_tested = expression.kind in {"any", "all"}
        hash_keys = _hash_functions(expression) if is_tested and not correlated else None
        if expression.kind == "exists" and not isinstance(expression.plan, b.SetOperationPlan):
            # Its select list is never evaluated.
            plan = expression.plan
            rows = plan.input if type(plan) is b.ProjectPlan else plan
            with self.calls.read_in_part(rows):
                node = self.plan(rows, [], set(), Want(rows=1))
        elif is_tested and hash_keys is None:
            with self.calls.read_in_part(expression.plan):
                node = self.plan_root(expression.plan)
        else:
            node = self.plan_root(expression.plan)
        only = self._only_subquery(node) if expression.kind == "scalar" else None
        if only is not None:
            self.sub_plans[id(expression)] = result = self.plan_subquery(only)
            self.keep.append(expression)
            return result
        test: Compiled | None = None
        if is_tested and hash_keys is None:
            assert expression.test is not None
            columns = positions(node.layout, "row")
            test = row_function([expression.test], columns, self.plan_subquery, single=True)
        result = SubPlan(
            node,
            expression.kind,
            correlated=correlated,
            has_effects=contents.has_effects,
            columns=expression.plan.columns,
            test=None if test is None else test.call,
            tests_async=test is not None and test.is_async,
            hash_keys=hash_keys,
        )
        # ALL usually reads all rows. But it must not lock them on that assumption.
        is_read = expression.kind == "array" or (expression.kind == "all" and not contents.has_lock)
        mark_drained(node, is_drained=is_read or hash_keys is not None)
        result.may_pause = contents.reads.keys() <= contents.defined | self.lasting_ctes
        result.shares_slots = not contents.reads.keys() <= contents.defined
        result.few &= not self.avoids(SHORTCUTS)
        result.number = len(self.sub_plans) + 1
        self.sub_plans[id(expression)] = result
        if row_id is not None:
            self.sub_plans[-row_id] = result
        self.nodes.append(node)
        self.keep.append(expression)
        return result

    def _only_subquery(self, node: PlanNode) -> b.SubqueryExpr | None:
        """Return the sub-query whose value is all that a node computes, and forget the node."""
        stage = self.stages.get(id(node))
        if type(node) is not OneRowNode or stage is None or stage.conditions:
            return None
        expression = stage.expressions[0] if stage.expressions else None
        if len(node.layout) != 1 or type(expression) is not b.SubqueryExpr:
            return None
        if expression.kind != "scalar":
            return None
        self.pending = [each for each in self.pending if each is not stage]
        return expression

    def name_column(self, column_id: int, expression: Any) -> None:
        """Give EXPLAIN a name for a computed column.

        The table column's, or the expression itself.
        """
        source = expression.id if isinstance(expression, b.ColumnVar) else -1
        self.names[column_id] = self.names.get(source, "" if source == column_id else expression)
        self.origins.hand_on(column_id, source)
        self.copied_from[column_id] = self.copied_from.get(source, source)

    # Sorting.

    def order_column(self, expression: Any) -> int:
        """Return the id by which orders name a column, or an expression that an index may have."""
        if type(expression) is b.ColumnVar:
            return expression.id
        for column, known in self.ordered.items():
            if same_expression(known, expression):
                return column
        column = _ORDERED_EXPRESSIONS - len(self.ordered)
        self.ordered[column] = expression
        return column

    def key_columns(self, key: OrderKey) -> set[int]:
        """Return the columns of which a key of an order is made."""
        column = plain_column(key[0])
        return used_columns(self.ordered[column]) if column in self.ordered else {column}

    def order_keys(self, items: Sequence[b.SortItem]) -> tuple[OrderKey, ...]:
        """Return sort items as an order if all are plain columns, else ()."""
        keys = self.leading_keys(items)
        return keys if len(keys) == len(items) else ()

    def leading_keys(self, items: Sequence[b.SortItem]) -> tuple[OrderKey, ...]:
        """Return sort items as an order, up to the first that is no plain column."""
        keys = []
        for item in items:
            column = column_of(item.expression)
            if column is None:
                break
            keys.append((column, item.descending, item.nulls_first))
        return tuple(keys)

    def satisfies(self, node: PlanNode, wanted: Sequence[OrderKey]) -> bool:
        """Tell whether a node's order includes the wanted one; constant columns do not count."""
        constants = self.constants.get(id(node), frozenset())
        non_null = self.non_null.get(id(node), frozenset())
        have = [key for key in node.order if key[0] not in constants]
        need = [key for key in wanted if key[0] not in constants]
        if len(need) > len(have):
            return False
        return all(
            n[0] == h[0] and n[1] == h[1] and (n[2] == h[2] or plain_column(n[0]) in non_null)
            for n, h in zip(need, have, strict=False)
        )

    def presorted(self, node: PlanNode, wanted: Sequence[OrderKey]) -> int:
        """Return how many of the first keys a node's order has; 0 if they are all constant."""
        count = 0
        while count < len(wanted) and self.satisfies(node, wanted[: count + 1]):
            count += 1
        constants = self.constants.get(id(node), frozenset())
        return count if any(key[0] not in constants for key in wanted[:count]) else 0

    def run_share(self, node: PlanNode, keys: Sequence[OrderKey]) -> float:
        """Estimate the share of a node's rows that are equal in some keys."""
        constants = self.constants.get(id(node), frozenset())
        return run_share(self, [key for key in keys if key[0] not in constants], node.rows)

    def sort(self, node: PlanNode, items: Sequence[b.SortItem], want: Want = NOTHING) -> PlanNode:
        """Sort a node unless its order already suits; for a limit run by run, if it has runs."""
        keys = self.leading_keys(items)
        if keys and len(keys) == len(items) and self.satisfies(node, keys):
            self.mark_ordered(node)
            return node
        may_go_by_runs = want.first_rows and not self.avoids("incremental_sort")
        count = self.presorted(node, keys) if may_go_by_runs else 0
        expressions = [item.expression for item in items]
        compiled = key_rows_function(expressions, node.layout, self.plan_subquery, hashed=False)
        kind = IncrementalSortNode if count else SortNode
        result = kind(node, self.ahead(compiled, node.layout, expressions), sort_specs(items))
        self.sort_items[id(result)] = items
        self.inherit(result, node)
        result.order = keys
        result.sub_plans += compiled.sub_plans
        result.details.append(("Sort Key", list(items)))
        share = self.run_share(node, keys[:count])
        sorted_cost = node.total_cost + sort_cost(node.rows, share)
        result.startup_cost += (sorted_cost - node.startup_cost) * share
        result.total_cost = sorted_cost + est.CPU_OPERATOR * node.rows
        if isinstance(result, IncrementalSortNode):
            self.mark_ordered(node)
            result.run_keys = [
                (node.layout.index(plain_column(key[0])), sort_key(expression.type))
                for key, expression in zip(keys[:count], expressions, strict=False)
            ]
            result.details.append(("Presorted Key", expressions[:count]))
            self.rows_ahead[id(result)] = node.rows * share
        return result

    def varying_order(self, node: PlanNode) -> list[OrderKey]:
        """Return a node's order without the columns that have one value in it."""
        constants = self.constants.get(id(node), frozenset())
        return [key for key in node.order if key[0] not in constants]

    def mark_ordered(self, node: PlanNode) -> None:
        """Note that a node's order is used, and so that of what it comes from."""
        node.keeps_order = True
        while node.children and not isinstance(node, TableScanNode):
            node = node.children[0]
            node.keeps_order = True
        if isinstance(node, TableScanNode):
            node.uses_order = True

    def value(self, expression: Any | None) -> LoopCode | None:
        """Compile an expression without columns of this level."""
        if expression is None:
            return None
        return code(value_function([expression], self.plan_subquery, single=True))

    def hashed_rows(self, columns: Sequence[b.OutputColumn], node: PlanNode) -> LoopCode:
        """Compile the hash keys of whole rows, which may be the rows themselves."""
        if node.layout == tuple(c.id for c in columns) and not any(
            hash_key(c.type) for c in columns
        ):
            return LoopCode(lambda rows, _context: rows, is_async=False)
        expressions = [b.ColumnVar(c.id, c.type) for c in columns]
        return code(key_rows_function(expressions, node.layout, self.plan_subquery, hashed=True))


def run_share(planner: Planner, keys: Sequence[OrderKey], rows: float) -> float:
    """Estimate the share of some rows that are equal in the keys."""
    ids = [plain_column(key[0]) for key in keys]
    columns = [b.ColumnVar(planner.copied_from.get(each, each), _ANY_TYPE) for each in ids]
    return 1.0 / max(1.0, min(planner.origins.combinations(columns), rows))


def sort_cost(rows: float, run_share: float = 1.0) -> float:
    """Return the cost of sorting rows, in runs of a share of them."""
    return 2 * est.CPU_OPERATOR * rows * log2(rows * run_share + 2)


def _may_be_joined(condition: Any) -> bool:
    is_in = type(condition) is b.SubqueryExpr and bool(condition.equalities)
    return is_in or has_correlated_subquery(condition)


def _is_identity(stage: PendingStage) -> bool:
    """Tell whether a projection only renames columns."""
    assert stage.expressions is not None
    ids = [e.id if isinstance(e, b.ColumnVar) else -1 for e in stage.expressions]
    return tuple(ids) == stage.layout


_PASSED: Final = {b.ColumnVar, b.Const, b.ParameterRef}


def _widens(expressions: Sequence[Any]) -> bool:
    """Tell whether expressions make values of any size."""
    return any(
        type(e) not in _PASSED and e.type.length < 0 and e.type.name != "numeric"
        for e in expressions
    )


def renamed_order(order: Sequence[OrderKey], passed: dict[int, int]) -> list[OrderKey]:
    """Return an order in terms of new column ids, up to the first column that has none."""
    result = []
    for column, descending, nulls_first in order:
        plain = plain_column(column)
        if plain not in passed:
            break
        result.append((passed[plain] + column - plain, descending, nulls_first))
    return result


def sort_specs(items: Sequence[b.SortItem]) -> list[SortSpec]:
    """Return the run-time rules of sort items."""
    return [SortSpec(sort_key(i.expression.type), i.descending, i.nulls_first) for i in items]


def _hash_functions(expression: b.SubqueryExpr) -> list[Callable[[Any], Any] | None] | None:
    if expression.kind != "any" or not expression.equalities:
        return None
    order = [variable.id for _, variable, _ in expression.equalities]
    if order != [c.id for c in expression.plan.columns]:
        return None
    keys = []
    for left, variable, operator in expression.equalities:
        if hashed_type(operator, left, variable) is None or not compatible(
            left.type, variable.type
        ):
            return None
        keys.append(hash_key(variable.type))
    return keys

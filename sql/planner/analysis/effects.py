"""When and how often a plan calls functions whose calls can be noticed.

Operators work on batches, which would call a function for rows beyond a limit, and before the
statement has written the rows that came earlier. So where such a function is called, rows go on one
by one. Statements without any are not even looked at.

Source: PostgreSQL docs, "Function Volatility Categories".
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.catalog.base import FIRST_USER_ID
from sql.functions.programs import routine_implementation
from sql.planner.analysis.draws import (
    WITHOUT_EFFECTS,
    draws_in_several_steps,
    triggers_have_effects,
    triggers_use_sequences,
)
from sql.planner.analysis.routine_reach import SEQUENCE_FUNCTIONS
from sql.planner.walk import (
    Contents,
    called_functions,
    free_columns,
    free_ctes,
    has_effects,
    has_subquery,
    is_volatile,
    rewrite_sharing,
    used_columns,
    walk,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Function


def comparisons_first(conditions: list[Any]) -> list[Any]:
    """Order conditions so that ``x / y > 1 AND y <> 0`` does not fail, as PostgreSQL's costs do."""
    if len(conditions) < 2:
        return conditions
    return sorted(conditions, key=lambda each: not is_leakproof(each) or is_volatile(each))


def wanted_calls(calls: tuple[Any, ...], conditions: list[Any], needed: set[int]) -> Any:
    """Return the aggregate or window calls, with their columns, whose computing can be noticed.

    The others are left out, as in PostgreSQL, so they cannot fail.
    """
    used = needed | used_columns(tuple(conditions))
    return tuple([pair for pair in calls if pair[0].id in used or is_volatile(pair[1])])


def may_run_again(node: Any) -> bool:
    """Tell whether plans and expressions can run in parts, and repeatedly, with the same result.

    That rules out volatile functions, locks, foreign servers, and WITH queries from outside.
    """
    contents = Contents(node)
    is_closed = contents.reads.keys() <= contents.defined
    return is_closed and not contents.has_effects and not _reads_foreign_rows(node)


def _reads_foreign_rows(node: Any) -> bool:
    return any(
        isinstance(item, b.TableScan | b.HierarchyScan) and item.has_foreign_rows
        for item in walk(node)
    )


def may_run_in_vain(node: Any) -> bool:
    """Tell whether they can be computed for rows that nobody asks for, if errors are dropped.

    That rules out effects, foreign servers, and users' routines, which may send notices.
    """
    for item in walk(node):
        if isinstance(item, b.AggregateCall | b.WindowCall):
            called = item.aggregate if isinstance(item, b.AggregateCall) else item.function
            if called.oid >= FIRST_USER_ID:
                return False
    contents = Contents(node)
    if contents.has_effects or _reads_foreign_rows(node):
        return False
    return not any(each.call is not None or each.is_async for each in contents.functions.values())


def may_run_ahead(node: Any) -> bool:
    """Tell whether they can do both, as lanes (``sql.executor.lanes``) require."""
    return may_run_in_vain(node) and not free_ctes(node)


def with_readers_marked(plan: b.WithPlan) -> b.WithPlan:
    """Tell each reader of a WITH query what that query depends on, and what it does."""
    marks: dict[int, dict[str, Any]] = {}

    def mark(node: Any) -> Any | None:
        if type(node) is not b.CteScan:
            return None
        return replace(node, **marks[node.cte_id]) if node.cte_id in marks else node

    definitions = []
    for written in plan.definitions:
        if written.step is not None:
            marks[written.cte_id] = {"varies": True}  # Each round has other rows.
        definition = rewrite_sharing(written, mark) if marks else written
        definitions.append(definition)
        contents = Contents(definition)
        varies = not contents.used <= contents.produced
        effects = contents.has_effects and not definition.modifies  # That one runs to its end.
        marks.pop(written.cte_id, None)
        if varies or effects:
            marks[written.cte_id] = {"varies": varies, "has_effects": effects}
    body = rewrite_sharing(plan.body, mark) if marks else plan.body
    return b.WithPlan(tuple(definitions), body)


def reads_tables(node: Any) -> bool:
    """Tell whether a table is scanned at or below."""
    return any(isinstance(item, b.TableScan | b.HierarchyScan) for item in walk(node))


class CallRules:
    """What the calls of one statement ask of its plan."""

    def __init__(
        self, bound: b.BoundStatement | None = None, catalog: Catalog | None = None
    ) -> None:
        self._in_turn: frozenset[str] = frozenset()
        self._noticed: set[int] = set()
        if bound is not None and catalog is not None:
            self._in_turn, self._noticed = _in_turn(bound, catalog), _noticed(bound, catalog)
        self._runs_routines = bound is not None and bound.runs_routines
        self._is_volatile = bound is not None and bound.volatile
        self._plan = None if bound is None else bound.plan
        self.open_limits = 0
        """How many limits stand above what is being planned."""

    @contextmanager
    def read_in_part(self, plan: Any, readers: Any = None) -> Iterator[None]:
        """Plan a query as if below a limit; given readers, only if they may stop.

        That matters if it has effects, or calls a routine, whose error cannot wait.
        """
        is_noticed = has_effects(plan) or (
            self._runs_routines and any(f.call is not None for f in called_functions(plan))
        )
        is_limited = is_noticed and (readers is None or any(map(_stops_early, walk(readers))))
        self.open_limits += is_limited
        yield
        self.open_limits -= is_limited

    def goes_row_by_row(self, expressions: Any) -> bool:
        """Tell whether expressions must not be computed for a row before it is asked for.

        Below a limit that holds for all routines, for built-in functions with effects, and for
        sub-queries that lock rows.
        """
        if self._in_turn and _calls(tuple(expressions), self._in_turn):
            return True
        is_limited = self.open_limits > 0
        if is_limited and _locks_rows(tuple(expressions)):
            return True
        if not (self._runs_routines or (is_limited and self._is_volatile)):
            return False
        return any(
            (f.call is not None and is_limited and not f.call.is_made_once)
            or (f.call is not None and f.volatility == "volatile")
            or (f.call is not None and f.call.routine_id in self._noticed)
            or (is_limited and _has_effect(f))
            for f in called_functions(tuple(expressions))
        )

    def is_constant(self, function: Function) -> bool:
        """Tell whether a stable routine gives the same throughout the statement, and only that."""
        is_stable = function.volatility == "stable" and not function.returns_set
        call = function.call if is_stable and not self._is_volatile else None
        return call is not None and call.routine_id not in self._noticed

    def waits_only_for_rows(self, expressions: Any) -> bool:
        """Tell whether nothing among expressions sleeps, or takes a lock of another kind."""
        return not self._is_volatile or not any(
            f.volatility == "volatile"
            and (f.is_async or f.call is not None)
            and f.name != "nextval"
            for f in called_functions(tuple(expressions))
        )

    def keeps_values(self, node: Any) -> bool:
        """Tell whether plans and expressions give the same throughout the statement.

        A setting may change amid a statement that calls ``set_config``, or a routine with effects.
        """
        if not self._noticed and "set_config" not in self._in_turn:
            return True
        return all(each.volatility == "immutable" for each in called_functions(node))

    def cheapest_first(self, conditions: list[Any]) -> list[Any]:
        """Order conditions: those with routines by their COST, sub-queries after their equals."""
        if not self._runs_routines:
            return sorted(comparisons_first(conditions), key=has_subquery)
        return sorted(
            conditions, key=lambda c: (sum(f.cost for f in called_functions(c)), has_subquery(c))
        )

    def keeps_result(self, call: Any) -> bool:
        """Tell whether a routine in FROM may be scanned again with the same arguments."""
        if not self._runs_routines or type(call) is not b.CallExpr or call.function.call is None:
            return False
        if free_columns(call) or free_ctes(call):
            return False
        repeated = tuple(map(_repeated_part, walk(self._plan)))
        return any(node is call for node in walk(repeated))


def _locks_rows(expressions: tuple[Any, ...]) -> bool:
    if not has_subquery(expressions):
        return False
    contents = Contents(expressions)
    return contents.has_lock or contents.draws_effects


def _has_effect(function: Function) -> bool:
    """Tell whether a built-in function may draw, lock, unlock, notify, sleep or the like."""
    return (
        function.volatility == "volatile"
        and (function.is_async or function.needs_context)
        and function.name not in WITHOUT_EFFECTS
    )


def needs_transaction(function: Function) -> bool:
    """Tell whether a call waits, or leaves something for a commit, which the fast path may omit.

    A user's routine does not count: under a point plan it gives up before its first effect.
    """
    return function.is_async or (
        function.call is None
        and _has_effect(function)
        and function.name not in ("currval", "lastval")
    )


def _stops_early(node: Any) -> bool:
    """Tell whether a node reads a WITH query, and may stop before its end."""
    stops = type(node) is b.LimitPlan
    if type(node) is b.SubqueryExpr and node.kind in {"exists", "any", "all"}:
        stops = not node.equalities or bool(free_columns(node.plan))  # Else it is hashed.
    return stops and bool(free_ctes(node))


def _may_write(bound: b.BoundStatement) -> bool:
    return bound.kind != "select" or (
        type(bound.plan) is b.WithPlan and any(each.modifies for each in bound.plan.definitions)
    )


def _only_inserts(bound: b.BoundStatement) -> bool:
    return type(bound.plan) is b.InsertPlan and bound.plan.conflict is None


def _noticed(bound: b.BoundStatement, catalog: Catalog) -> set[int]:
    """Return the routines whose moment of running matters, whatever they are declared to be."""
    if not bound.runs_routines:
        return set()
    may_write = bound.volatile or _may_write(bound)
    return {
        each
        for each in _called_routines(bound)
        if catalog.routine_reach(each).has_effects
        or (may_write and catalog.routine_reach(each).sees_new_rows)
    }


def _called_routines(bound: b.BoundStatement) -> set[int]:
    return {f.call.routine_id for f in called_functions(bound.plan) if f.call is not None}


def _in_turn(bound: b.BoundStatement, catalog: Catalog) -> frozenset[str]:
    """Return the built-in functions that share a sequence or a setting with another step."""
    if not (bound.volatile or _may_write(bound)):
        return frozenset()
    called = frozenset(function.name for function in called_functions(bound.plan))
    found, of_sequences = called & {"set_config"}, called & SEQUENCE_FUNCTIONS
    if (
        "current_setting" in called
        and _may_write(bound)
        and triggers_have_effects(catalog, bound.relations, only_inserts=_only_inserts(bound))
    ):
        found |= {"current_setting"}
    if of_sequences - {"nextval"} or (of_sequences and _draws_singly(bound, catalog)):
        found |= of_sequences
    return found


def _draws_singly(bound: b.BoundStatement, catalog: Catalog) -> bool:
    """Tell whether a sequence may be used between drawing for one row and for the next."""
    return (
        draws_in_several_steps(bound.plan)
        or any(catalog.routine_reach(each).has_effects for each in _called_routines(bound))
        or (
            _may_write(bound)
            and triggers_use_sequences(catalog, bound.relations, only_inserts=_only_inserts(bound))
        )
    )


def one_row_at_a_time(call: b.BoundExpr) -> b.BoundExpr:
    """Return the call of a set-returning routine that computes no row before it is asked for."""
    if type(call) is not b.CallExpr or call.function.call is None:
        return call
    lazy = call.function.call._replace(is_lazy=True)
    function = replace(call.function, call=lazy, implementation=routine_implementation(lazy))
    return replace(call, function=function)


def _calls(node: Any, names: frozenset[str]) -> bool:
    return any(function.name in names for function in called_functions(node))


def _repeated_part(node: Any) -> b.LogicalPlan | None:
    match node:
        case b.JoinPlan(lateral=True):
            return node.right
        case b.SubqueryExpr() if free_columns(node.plan):
            return node.plan
        case b.CteDefinition():
            return node.step
        case _:
            return None

"""Sorts by ``ctid``, which sort by the rows' ranks and fail if they return tied rows."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.state import var_of
from sql.binder.system_values import ordering
from sql.binder.system_values.flow import is_correlated
from sql.binder.system_values.key_lookups import may_repeat
from sql.functions.columns import write_order
from sql.types.catalog import BOOL, INT8

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.system_values.flow import ValueFlow
    from sql.binder.system_values.marks import CtidSource, Mark

_ABOVE_SORT: Final = (b.LimitPlan, b.LockPlan, b.DistinctPlan)
_ORDERING: Final = "ordering rows by"


class Tie(NamedTuple):
    """Rows that agree in ``keys`` and have different ctids are in no known order."""

    keys: tuple[b.BoundExpr, ...]
    ctid: b.BoundExpr


def note_tiles(flow: ValueFlow, keys: Sequence[b.SortItem]) -> None:
    """Note that ``ntile`` divides a table by these keys. The ends of its parts will be bounds."""
    if keys and (mark := flow.mark(keys[0].expression)) is not None:
        flow.found.bounded |= flow.known.shown & mark.sources
        flow.tiled |= flow.known.shown & mark.sources


def _is_sweep(flow: ValueFlow, mark: Mark) -> bool:
    """Tell whether a statement takes a bound for some ctids, and hands out the next bound."""
    is_shown = ordering.roots(mark.sources) <= ordering.roots(flow.known.shown)
    return is_shown and mark.sources <= flow.known.bounded


def sort_keys(
    flow: ValueFlow,
    keys: Sequence[b.SortItem],
    groups: Sequence[b.BoundExpr],
    whole: b.LogicalPlan | None,
    ties: list[Tie],
) -> tuple[b.SortItem, ...]:
    """Rewrite the keys that sort the rows within groups, and add to the ``ties`` to look for.

    ``whole`` is the input of a sort that has no groups.
    """
    done: list[b.SortItem] = []
    is_whole = whole is not None and not is_correlated(whole)
    for key in keys:
        value, mark = key.expression, flow.mark(key.expression)
        if mark is None:
            done.append(replace(key, expression=ordering.self_ordered(flow, value)))
            continue
        if not ordering.is_ctid(mark, value):
            done.append(replace(key, expression=flow.refusing(value, _ORDERING)))
            continue
        done.append(replace(key, expression=ordering.rank(flow, value, mark)))
        if is_whole:
            flow.found.ends.update((root, "sorted") for root in ordering.roots(mark.sources))
        if is_whole and _is_sweep(flow, mark):
            flow.paged |= mark.sources
        elif not ordering.has_ordered_keys(flow, mark):
            ties.append(Tie((*groups, *(each.expression for each in done)), value))
        done.append(key)
    return tuple(done)


def _flagged(
    flow: ValueFlow, rows: b.LogicalPlan, ties: Sequence[Tie], size: b.BoundExpr | None = None
) -> tuple[b.LogicalPlan, list[b.BoundExpr]]:
    """Add a column for each kind of tie, and return the checks that fail for a row with one.

    If the rows are a batch, the checks fail only where its ``size`` is 1.
    """
    checks: list[b.BoundExpr] = []
    for tie in ties:
        flag = flow.state.plan_columns.new("is_tied", BOOL)
        call = b.WindowCall(write_order.HAS_SEVERAL, (tie.ctid,), BOOL)
        rows = b.WindowPlan(rows, tie.keys, (), None, None, None, ((flag, call),))
        checks.append(
            b.CallExpr(write_order.UNTIED, (var_of(flag), size or b.Const(1, INT8)), BOOL)
        )
    return rows, checks


def _checked(
    rows: b.LogicalPlan, checks: Sequence[b.BoundExpr], columns: tuple[b.OutputColumn, ...]
) -> b.LogicalPlan:
    """Apply those checks, and keep only ``columns``."""
    for check in checks:
        rows = b.FilterPlan(rows, check)
    if len(rows.columns) == len(columns):
        return rows
    return b.ProjectPlan(rows, tuple(map(var_of, columns)), columns)


def without_ties(flow: ValueFlow, rows: b.LogicalPlan, ties: Sequence[Tie]) -> b.LogicalPlan:
    """Return the same rows, which fail if some of them are tied."""
    return _checked(*_flagged(flow, rows, ties), rows.columns)


def _is_in_no_order(flow: ValueFlow, rows: b.LogicalPlan) -> bool:
    """Tell whether a LIMIT on some rows takes them in the order of a scan."""
    if isinstance(rows, b.ProjectPlan | b.FilterPlan):
        return _is_in_no_order(flow, rows.input)
    if type(rows) is b.CteScan and (query := flow.facts.definitions.get(rows.cte_id)):
        return _is_in_no_order(flow, query.plan)
    if type(rows) is b.AggregatePlan:  # Groups have no order, unless each is one row.
        return flow.any_mark(var_of(column) for column, _ in rows.groups) is not None
    return not isinstance(rows, b.SortPlan | b.LimitPlan)


def _cut(flow: ValueFlow, rows: b.LogicalPlan) -> list[b.BoundExpr]:
    """Note that a LIMIT takes the first rows of a scan, which PostgreSQL has in the order of ctids.

    Returns checks that fail if a later step orders those ctids. Otherwise
    ``ctid <= (SELECT max(ctid) FROM (SELECT ctid FROM t LIMIT 10) s)`` would take more rows.
    """
    checks: list[b.BoundExpr] = []
    for value in map(var_of, rows.columns):
        sources = _sources(flow, value)
        flow.found.cut |= sources
        if sources & (flow.known.ordered - flow.found.ordered):
            checks.append(b.CallExpr(write_order.UNSORTED, (value,), BOOL))
    return checks


def sorted_rows(flow: ValueFlow, top: Any) -> b.LogicalPlan:
    """Rewrite a sort together with the DISTINCT ON, the locks and the LIMIT above it."""
    steps: dict[type, Any] = {}
    sort = top
    while type(sort) in _ABOVE_SORT and type(sort) not in steps:
        steps[type(sort)] = sort
        sort = sort.input
    checks: list[b.BoundExpr] = []
    if type(sort) is b.SortPlan:
        rows, checks = _sort(flow, sort, steps)
    else:
        elsewhere, flow.found.ordered = flow.found.ordered, set()  # So it has those of the input.
        rows, limit = flow.visit(sort), steps.get(b.LimitPlan)
        if limit is not None and limit.limit is not None and _is_in_no_order(flow, sort):
            checks = _cut(flow, rows)
        flow.found.ordered |= elsewhere
    for step in reversed(steps.values()):
        rows = replace(step, input=rows)
        if type(step) is b.LimitPlan:
            limit, offset = (
                each and flow.refusing(flow.visit(each), "this use of")
                for each in (step.limit, step.offset)
            )
            rows = replace(rows, limit=limit, offset=offset)
    return _checked(rows, checks, top.columns)


def _sort(
    flow: ValueFlow, sort: b.SortPlan, steps: dict[type, Any]
) -> tuple[b.LogicalPlan, list[b.BoundExpr]]:
    rows = flow.visit(sort.input)
    keys = [replace(key, expression=flow.visit(key.expression)) for key in sort.keys]
    marked = [
        k for k in keys if flow.mark(k.expression) or ordering.is_passed_on(flow, k.expression)
    ]
    if not marked:
        return b.SortPlan(rows, tuple(keys)), []
    distinct, limit = steps.get(b.DistinctPlan), steps.get(b.LimitPlan)
    grouped = {each.id for each in distinct.keys or ()} if distinct else set()
    count = sum(getattr(key.expression, "id", 0) in grouped for key in keys)
    groups = [key.expression for key in keys[:count]]
    ties: list[Tie] = []
    is_page = not grouped and (limit is None or limit.limit is not None)  # Not "all but the first".
    rows = ordering.with_ranks(flow, rows, keys[count:])
    done = sort_keys(flow, keys[count:], groups, sort.input if is_page else None, ties)
    if limit is not None or all(_is_sortable(flow, each) for each in groups):
        # Without a LIMIT, the order of the groups of DISTINCT ON does not choose any row.
        keys[:count] = sort_keys(flow, keys[:count], (), None, [] if limit is None else ties)
    done, size = (*keys[:count], *done), None
    if is_page and limit is not None and _is_batch(flow, sort, limit, marked[0]):
        flow.batched |= {each for key in marked for each in _sources(flow, key.expression)}
        size = None if b.LockPlan in steps else _size_if_maybe_one(limit.limit)
        ties = [] if size is None else ties
    if b.LockPlan in steps:  # No window can look for ties below a lock.
        refused = (flow.refusing(tie.ctid, "locking rows in the order of") for tie in ties)
        return b.SortPlan(rows, (*done, *map(b.SortItem, refused))), []
    rows, checks = _flagged(flow, rows, ties, size)
    return b.SortPlan(rows, done), checks


def _sources(flow: ValueFlow, value: b.BoundExpr) -> frozenset[CtidSource]:
    mark = flow.mark(value)
    return frozenset() if mark is None else mark.sources


def _is_sortable(flow: ValueFlow, value: b.BoundExpr) -> bool:
    mark = flow.mark(value)
    return not ordering.is_passed_on(flow, value) if mark is None else ordering.is_ctid(mark, value)


def _is_batch(flow: ValueFlow, sort: b.SortPlan, limit: b.LimitPlan, key: b.SortItem) -> bool:
    """Tell whether a purge or a claim takes the next rows, of which any will do."""
    is_next = limit.offset is None and not key.descending and not flow.negations
    return is_next and bool(flow.facts.locked) and not is_correlated(sort)


def _size_if_maybe_one(limit: b.BoundExpr | None) -> b.BoundExpr | None:
    """Return a LIMIT that may be 1. A batch of one row is a choice among the rows."""
    size = limit.operand if type(limit) is b.CastExpr else limit
    if limit is None or (type(size) is b.Const and size.value != 1):
        return None
    return limit if may_repeat(limit) else b.Const(1, INT8)

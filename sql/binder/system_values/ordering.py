"""The two orders of ctids, and which of them each step of a plan gets.

PostgreSQL's ctids grow as rows are written, and statements choose among duplicates by that. Such a
step gets the *order of writes* (``sql.functions.columns.write_order``). Other statements page
through a table: they sort all of it, and hand out ctids that come back as bounds. These get the
*order of values*, which is that of the keys.

Where the client chooses the keys, the two orders have nothing in common. A statement that hands out
such ctids in some order then has to show that it pages, by a bound or by ``ntile``. So has one that
takes a ctid as a bound, by sorting or by a second bound.

Ctids that a step has put into the order of writes are compared in that order, and take no ctid as a
bound. Two statements may still get different orders.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.binder.state import var_of
from sql.binder.system_values.flow import is_correlated
from sql.binder.system_values.key_lookups import ordered_key
from sql.binder.system_values.sources import is_unrenewed, root_of, tables_of
from sql.catalog.keys import has_rowid, row_identity
from sql.functions.columns import system_columns as calls
from sql.functions.columns import write_order
from sql.types.catalog import BOOL, BYTEA, TID

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.binder.system_values.flow import ValueFlow
    from sql.binder.system_values.marks import CtidSource, Mark
    from sql.catalog.descriptor import Table
    from sql.functions.registry import Function

FLIPPED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_ABOVE_SORT: Final = (b.LimitPlan, b.LockPlan, b.DistinctPlan)
_ORDERING: Final = "ordering rows by"
_LOCKING: Final = "locking rows in the order of"
_LATEST: Final = "returning the greatest values of"


class Tie(NamedTuple):
    """Rows that agree in ``keys`` and have different ctids are in no known order."""

    keys: tuple[b.BoundExpr, ...]
    ctid: b.BoundExpr
    check: Function = write_order.UNTIED


def is_ctid(mark: Mark | None, value: b.BoundExpr) -> bool:
    """Tell whether a value is a ``ctid`` itself, and not a cast of one or an array."""
    return mark is not None and mark.kind == "ctid" and not mark.is_packed and value.type is TID


def is_passed_on(flow: ValueFlow, value: b.BoundExpr) -> bool:
    """Tell whether a value is a tid that no table has just given, or an array or a row with one."""
    if flow.mark(value) is not None:
        return False
    if type(value) is b.RowExpr:
        return any(is_passed_on(flow, each) for each in value.items)
    if type(value) is b.ColumnVar and value.id in flow.found.rows_with_tids:
        return True
    return (value.type.base.element or value.type).base is TID


def self_ordered(flow: ValueFlow, value: b.BoundExpr) -> b.BoundExpr:
    """Return a value that is about to be ordered. A ctid that was passed on fails."""
    if not is_passed_on(flow, value):
        return value
    function = write_order.self_ordered(value.type)
    return b.CallExpr(function, (value,), value.type, span=value.span)


def _is_key_in_order(table: Table) -> bool:
    """Tell whether the rows that one transaction inserts get growing keys."""
    key = table.columns[row_identity(table)[0]]
    return has_rowid(table) or bool(calls.integer_key(table) and (key.sequence_id or key.identity))


def _tables(flow: ValueFlow, mark: Mark) -> list[Table]:
    found = {each.id: each for source in mark.sources for each in tables_of(flow, source)}
    return list(found.values())


def _has_ordered_keys(flow: ValueFlow, mark: Mark) -> bool:
    tables = _tables(flow, mark)
    return all(map(has_rowid if len(tables) > 1 else _is_key_in_order, tables))


def is_by_value(flow: ValueFlow, mark: Mark, whole: b.LogicalPlan | None = None) -> bool:
    """Tell whether a step orders ctids by value. ``whole`` is its input, unless it has groups."""
    if not mark.sources or not flow.by_value.isdisjoint(mark.sources):
        return True
    known = flow.known
    # A bounded scan has one order whatever its statement returns, so that all pages of a sweep fit.
    # Where the two orders are alike, the bound may be on another scan of the table.
    others = known.shown | known.bounded if _has_ordered_keys(flow, mark) else known.shown
    is_paged = bool(known.bounded & mark.sources or _roots(others) & _roots(mark.sources))
    if whole is None or not is_paged or is_correlated(whole):
        return False
    _page(flow, mark)
    return True


def _roots(sources: Iterable[CtidSource]) -> set[int]:
    return {source.root_id for source in sources}


def _page(flow: ValueFlow, mark: Mark) -> None:
    flow.by_value |= mark.sources
    flow.found.ends.update((source.root_id, "sorted") for source in mark.sources)


def _rank(flow: ValueFlow, ctid: b.BoundExpr, mark: Mark) -> b.BoundExpr:
    """Return when a ctid's row was written; that fails for the rows of different tables."""
    if len({each.root_id for each in mark.sources}) > 1:
        ctid = flow.refusing(ctid, "ordering the rows of different tables by")
    flow.found.ranked |= mark.sources
    return b.CallExpr(write_order.RANK_OF, (root_of(next(iter(mark.sources))), ctid), BYTEA)


def compared(flow: ValueFlow, call: b.CallExpr, comparison: str) -> b.BoundExpr:
    """Rewrite ``<`` or its kin between two tids, of which at least one is a ctid."""
    marks = [flow.mark(each) for each in call.args]
    mark = flow.any_mark(call.args)
    assert mark is not None
    is_read = [each is not None and bool(each.sources) for each in marks]
    is_ranked = not flow.found.ranked.isdisjoint(mark.sources)
    if all(is_read) and (is_ranked or not is_by_value(flow, mark)):
        pairs = (each for ctid in call.args for each in (ctid, _rechecked_rank(flow, ctid, mark)))
        function = write_order.comparison(
            comparison, has_ordered_keys=_has_ordered_keys(flow, mark)
        )
        found = b.CallExpr(function, tuple(pairs), BOOL, span=call.span)
        flow.fallible.add(id(found))
        return found
    is_of_page = _has_ordered_keys(flow, mark) or any(_is_end(flow, each) for each in call.args)
    is_mixed = not _roots(flow.known.ranked).isdisjoint(_roots(mark.sources))
    if all(is_read) and (is_mixed or not is_of_page):
        return flow.refusing_all(call, "comparing the rows of a page by")  # type: ignore[no-any-return]
    if not all(is_read):
        left, right = call.args
        if is_read[0]:
            right = as_bound(flow, right, mark, comparison)
        else:
            left = as_bound(flow, left, mark, FLIPPED[comparison])
        call = replace(call, args=(left, right))
    # Of two ctids, one from a sub-query is the bound, so that the table is searched by its key.
    first, second = ((bool(m and m.direct), read) for m, read in zip(marks, is_read, strict=True))
    if first == second:
        return call
    left, right = call.args if first > second else call.args[::-1]
    function = calls.BOUNDED[comparison if first > second else FLIPPED[comparison]]
    tables = _tables(flow, mark)
    by_key = len(tables) == 1 or all(map(has_rowid, tables))
    args = flow.address(left) if by_key else flow.bare(left), right, b.Const(by_key, BOOL)
    return b.CallExpr(function, args, BOOL, span=call.span)


def _is_end(flow: ValueFlow, ctid: b.BoundExpr) -> bool:
    """Tell whether a ctid is a single one that a query has picked to end a page or a tile."""
    if type(ctid) is b.SubqueryExpr:
        return not is_correlated(ctid.plan)
    mark = flow.mark(ctid)
    return mark is not None and not flow.page_ends.isdisjoint(mark.makers)


def as_bound(flow: ValueFlow, bound: b.BoundExpr, mark: Mark, comparison: str) -> b.BoundExpr:
    """Return a value from outside the statement that a ctid is compared with by order."""
    roots = _roots(mark.sources)
    flow.found.probed |= mark.sources
    flow.found.bounded |= mark.sources
    flow.found.ends.update((root, comparison[0]) for root in roots)
    ends = {end for root, end in flow.known.ends if root in roots}
    is_paging = "sorted" in ends or ends >= {"<", ">"} or _has_ordered_keys(flow, mark)
    if is_paging and flow.known.ranked.isdisjoint(mark.sources):
        return bound
    return b.CallExpr(write_order.PAGE_BOUND, (bound,), TID, span=bound.span)


def _rechecked_rank(flow: ValueFlow, ctid: b.BoundExpr, both: Mark) -> b.BoundExpr:
    """Return a rank by which a row that has changed during a wait is the last one."""
    own = flow.mark(ctid)
    assert own is not None
    rank = _rank(flow, ctid, both)
    for source in own.direct:
        if (unchanged := is_unrenewed(flow, source)) is not None:
            test = b.BoolExpr("not", (unchanged,), BOOL)
            rank = b.CaseExpr(None, ((test, b.Const(write_order.LAST_RANK, BYTEA)),), rank, BYTEA)
    return rank


def extreme(
    flow: ValueFlow, name: str, ctid: b.BoundExpr, whole: b.LogicalPlan | None, maker: int
) -> tuple[Any, tuple[b.BoundExpr, ...]] | None:
    """Return the aggregate and the arguments for ``min`` or ``max``; None if those stay."""
    mark = flow.mark(ctid)
    assert mark is not None
    is_shown = maker in flow.known.shown_makers
    is_of_part = whole is None or is_correlated(whole)
    ordered = _has_ordered_keys(flow, mark)
    # Among duplicates the writes decide, even within a page.
    is_of_page = not is_of_part and (is_shown or not flow.by_value.isdisjoint(mark.sources))
    may_be_end = ordered or is_of_page or not flow.tiled.isdisjoint(mark.sources)
    if _is_ambiguous(flow, mark):
        if is_shown and whole is not None and name == "max":  # A later row may get a lower ctid.
            ctid = flow.refusing(ctid, _LATEST)
    elif may_be_end and is_by_value(flow, mark, whole):
        flow.page_ends.add(maker)
        return None
    aggregate = write_order.extreme(name, has_ordered_keys=ordered, is_shown=is_shown)
    return aggregate, (ctid, _rank(flow, ctid, mark))


def _is_ambiguous(flow: ValueFlow, mark: Mark) -> bool:
    """Tell whether the order of values could be taken for that of the writes, and be unlike it."""
    is_paged = not flow.known.bounded.isdisjoint(mark.sources)
    is_decided = not flow.by_value.isdisjoint(mark.sources)
    return not (is_paged or is_decided or _has_ordered_keys(flow, mark))


def note_tiles(flow: ValueFlow, keys: Sequence[b.SortItem]) -> None:
    """Note that ``ntile`` divides a table by these keys. The ends of its parts will be bounds."""
    if keys and (mark := flow.mark(keys[0].expression)) is not None:
        flow.found.bounded |= flow.known.shown & mark.sources
        flow.tiled |= mark.sources


def sort_keys(
    flow: ValueFlow,
    keys: Sequence[b.SortItem],
    groups: Sequence[b.BoundExpr],
    whole: b.LogicalPlan | None,
    ties: list[Tie],
) -> tuple[b.SortItem, ...]:
    """Rewrite the keys that sort the rows within groups, and add to the ``ties`` to look for."""
    done: list[b.SortItem] = []
    is_of_part = whole is None or is_correlated(whole)
    for key in keys:
        value, mark = key.expression, flow.mark(key.expression)
        is_ambiguous = mark is not None and (
            not _has_ordered_keys(flow, mark) if is_of_part else _is_ambiguous(flow, mark)
        )
        if mark is None:
            done.append(replace(key, expression=self_ordered(flow, value)))
        elif mark.kind == "ctid" and is_by_value(flow, mark, whole):
            if is_ambiguous and key.descending and not done:
                key = replace(key, expression=flow.refusing(value, _LATEST))  # noqa: PLW2901
            elif is_ambiguous:
                shared = *groups, *(each.expression for each in done)
                ties.append(Tie(shared, value, write_order.UNAMBIGUOUS))
            done.append(key)
        elif not is_ctid(mark, value):
            done.append(replace(key, expression=flow.refusing(value, _ORDERING)))
        else:
            done.append(replace(key, expression=_rank(flow, value, mark)))
            if not _has_ordered_keys(flow, mark):
                ties.append(Tie((*groups, *(each.expression for each in done)), value))
            done.append(key)
    return tuple(done)


def _flagged(
    flow: ValueFlow, rows: b.LogicalPlan, ties: Sequence[Tie]
) -> tuple[b.LogicalPlan, list[b.BoundExpr]]:
    """Add a column for each kind of tie, and return the checks that fail for a row with one."""
    checks: list[b.BoundExpr] = []
    for tie in ties:
        flag = flow.state.plan_columns.new("is_tied", BOOL)
        call = b.WindowCall(write_order.HAS_SEVERAL, (tie.ctid,), BOOL)
        rows = b.WindowPlan(rows, tie.keys, (), None, None, None, ((flag, call),))
        checks.append(b.CallExpr(tie.check, (var_of(flag),), BOOL))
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
        rows = flow.visit(sort)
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
    marked = [k for k in keys if flow.mark(k.expression) or is_passed_on(flow, k.expression)]
    if not marked:
        return b.SortPlan(rows, tuple(keys)), []
    distinct = steps.get(b.DistinctPlan)
    grouped = {each.id for each in distinct.keys or ()} if distinct else set()
    count = sum(getattr(key.expression, "id", 0) in grouped for key in keys)
    is_batch = not grouped and _is_batch(flow, sort, steps.get(b.LimitPlan), marked[0])
    mark = flow.mark(marked[0].expression)
    ties: list[Tie] = []
    groups = [key.expression for key in keys[:count]]
    lock = steps.get(b.LockPlan)
    is_claim = is_batch and lock is not None and any(each.wait == "skip" for each in lock.locks)
    is_by_writes = bool(grouped) or (is_claim and bool(mark and not _has_ordered_keys(flow, mark)))
    if (limit := steps.get(b.LimitPlan)) is not None and limit.limit is None:
        is_by_writes = True  # "All but the first" is no page.
    if limit is not None:  # The keys of DISTINCT ON keep the order of values.
        unordered = (each for each in groups if _is_out_of_order(flow, each))
        keys += [b.SortItem(flow.refusing(each, _ORDERING)) for each in unordered]
    keys[count:] = sort_keys(flow, keys[count:], groups, None if is_by_writes else sort.input, ties)
    if is_batch or lock is not None:  # No window can look for ties below a lock.
        refused = (t for t in ties if t.check is write_order.UNAMBIGUOUS or not is_batch)
        keys += [b.SortItem(flow.refusing(tie.ctid, _LOCKING)) for tie in refused]
        rows = rows if ties or distinct else _by_keys(flow, rows, keys)
        return b.SortPlan(rows, tuple(keys)), []
    if distinct is None and not ties:
        rows = _by_keys(flow, rows, keys)
    rows, checks = _flagged(flow, rows, ties)
    return b.SortPlan(rows, tuple(keys)), checks


def _is_out_of_order(flow: ValueFlow, value: b.BoundExpr) -> bool:
    mark = flow.mark(value)
    return mark is not None and not (mark.sources and _has_ordered_keys(flow, mark))


def _is_batch(
    flow: ValueFlow, sort: b.SortPlan, limit: b.LimitPlan | None, key: b.SortItem
) -> bool:
    """Tell whether a purge or a claim takes the next rows, of which any will do."""
    if limit is None or limit.offset is not None or key.descending or not flow.facts.locked:
        return False
    is_single = type(limit.limit) is b.Const and limit.limit.value == 1
    return (type(limit.input) is b.LockPlan or not is_single) and not is_correlated(sort)


def _by_keys(flow: ValueFlow, rows: b.LogicalPlan, keys: list[b.SortItem]) -> b.LogicalPlan:
    """Sort by a table's key in place of a ``ctid`` that has its order. This changes ``keys``."""
    if type(rows) is not b.ProjectPlan:
        return rows
    for at, key in enumerate(keys):
        values = {c.id: each for c, each in zip(rows.columns, rows.expressions, strict=True)}
        value = values.get(getattr(key.expression, "id", 0))
        found = value and ordered_key(flow.state.catalog, flow.address(value))
        if type(found) is not b.ColumnVar:
            continue
        ids = [getattr(each, "id", 0) for each in rows.expressions]
        if found.id in ids:
            column = rows.columns[ids.index(found.id)]
        else:
            column = flow.state.plan_columns.new("?column?", found.type, found.typmod)
            rows = replace(
                rows, expressions=(*rows.expressions, found), columns=(*rows.columns, column)
            )
        keys[at] = replace(key, expression=var_of(column))
    return rows

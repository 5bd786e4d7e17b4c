"""Comparisons and extremes of ctids, which go by the order of the rows' writes.

PostgreSQL's ctids grow as rows are written, and the values here do not. So every step that orders
ctids is rewritten to order their ranks (``sql.functions.columns.write_order``); ``sorting`` does so
for sorts. A step fails if it meets tied rows, unless any fixed order serves it as well: that is so
for the pages of a sweep and for the batches of a purge.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.binder import bound as b
from sql.binder.state import var_of
from sql.binder.system_values.flow import is_correlated
from sql.binder.system_values.sources import rank_in_row, root_of, tables_of, unless_renewed
from sql.catalog.descriptor import Sequence as SequenceDescriptor
from sql.catalog.keys import has_rowid, row_identity
from sql.functions.columns import write_order, write_ranks
from sql.functions.columns.row_addresses import is_page
from sql.functions.columns.system_columns import integer_key
from sql.types.catalog import BOOL, BYTEA, OID, TID

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.system_values.flow import ValueFlow
    from sql.binder.system_values.marks import CtidSource, Mark
    from sql.catalog.descriptor import Table
    from sql.functions.registry import AggregateFunction, Function

_FLIPPED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_NO_RANK: Final = b.Const(write_ranks.NO_RANK, BYTEA)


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


def _is_key_in_order(flow: ValueFlow, table: Table) -> bool:
    """Tell whether the rows that one transaction inserts get growing keys."""
    key = table.columns[row_identity(table)[0]]
    sequence = flow.state.catalog.snapshot.get(key.sequence_id)
    if isinstance(sequence, SequenceDescriptor) and integer_key(table):
        return sequence.increment > 0 and not sequence.cycle
    return has_rowid(table)


def has_ordered_keys(flow: ValueFlow, mark: Mark) -> bool:
    """Tell whether the ctids of one commit have the order of its inserts, so that none are tied."""
    tables = {each.id: each for source in mark.sources for each in tables_of(flow, source)}
    if len(tables) > 1:
        return all(map(has_rowid, tables.values()))
    return all(_is_key_in_order(flow, each) for each in tables.values())


def roots(sources: Iterable[CtidSource]) -> set[int]:
    """Return the hierarchies that some ctids are read from."""
    return {source.root_id for source in sources}


def _rank_in_row(flow: ValueFlow, ctid: b.BoundExpr, function: Function) -> b.BoundExpr | None:
    """Return the rank of a ctid that is read from its row."""
    mark = flow.mark(ctid)
    if mark is None or not is_ctid(mark, ctid) or flow.address(ctid) is flow.bare(ctid):
        return None
    source = next(iter(mark.sources))
    return None if source.scan is None else rank_in_row(flow, source, function)


def with_ranks(flow: ValueFlow, rows: b.LogicalPlan, keys: Iterable[b.SortItem]) -> b.LogicalPlan:
    """Add a column with the rank of each sort key that the rows read from a table."""
    if type(rows) is not b.ProjectPlan:
        return rows
    ids = {getattr(key.expression, "id", 0) for key in keys}
    for column, value in zip(rows.columns, rows.expressions, strict=True):
        if (
            column.id in ids
            and (found := _rank_in_row(flow, value, write_ranks.WRITE_RANK)) is not None
        ):
            added = flow.rank_columns[column.id] = flow.state.plan_columns.new("rank", BYTEA)
            rows = replace(
                rows, expressions=(*rows.expressions, found), columns=(*rows.columns, added)
            )
    return rows


def rank(flow: ValueFlow, ctid: b.BoundExpr, mark: Mark) -> b.BoundExpr:
    """Return when a ctid's row was written; that fails for the rows of different tables."""
    if type(ctid) is b.ColumnVar and ctid.id in flow.rank_columns:
        return var_of(flow.rank_columns.pop(ctid.id))  # The column ends at its sort.
    if (found := _rank_in_row(flow, ctid, write_ranks.WRITE_RANK)) is not None:
        return found
    if len(roots(mark.sources)) > 1:
        ctid = flow.refusing(ctid, "ordering the rows of different tables by")
    flow.found.ranked |= mark.sources
    flow.found.ordered |= mark.sources
    return b.CallExpr(write_ranks.RANK_OF, (root_of(next(iter(mark.sources))), ctid), BYTEA)


def _rank_at_hand(flow: ValueFlow, tid: b.BoundExpr) -> b.BoundExpr:
    """Return a rank for a comparison, which looks it up if there is none and it needs one."""
    if (found := _rank_in_row(flow, tid, write_ranks.RANK_IF_KNOWN)) is not None:
        return found
    found = _NO_RANK
    if (mark := flow.mark(tid)) is not None:
        flow.found.ranked |= mark.sources
        for source in mark.direct:
            found = unless_renewed(flow, source, found)
    return found


def _root(mark: Mark) -> b.Const:
    """Return the argument that names the hierarchy of some ctids, which is 0 for several."""
    return root_of(next(iter(mark.sources))) if len(roots(mark.sources)) == 1 else b.Const(0, OID)


def _is_page(value: b.BoundExpr) -> bool:
    return type(value) is b.Const and value.value is not None and is_page(value.value)


def _is_end_of_page(flow: ValueFlow, ctid: b.BoundExpr) -> bool:
    """Tell whether a ctid is a single one that a query has picked to end a page or a tile."""
    mark = flow.mark(ctid)
    if mark is None:
        return False
    if type(ctid) is b.SubqueryExpr and is_correlated(ctid.plan):
        return False
    is_of_page = type(ctid) is b.SubqueryExpr and mark.sources <= flow.paged
    return is_of_page or not flow.page_ends.isdisjoint(mark.makers)


def _note_bound(flow: ValueFlow, mark: Mark, name: str) -> write_order.Use:
    """Note that a ctid is compared with a tid from outside the statement, and tell what for."""
    flow.found.probed |= mark.sources
    flow.found.bounded |= mark.sources
    flow.found.ends.update((root, name[0]) for root in roots(mark.sources))
    if not flow.known.cut.isdisjoint(mark.sources & flow.known.shown):
        return "resumption"
    ends = {end for root, end in flow.known.ends if root in roots(mark.sources)}
    return "sweep" if "sorted" in ends else "range" if ends >= {"<", ">"} else "resumption"


def _comparison(
    flow: ValueFlow, left: b.BoundExpr, right: b.BoundExpr, name: str
) -> tuple[write_order.CtidComparison, tuple[b.BoundExpr, ...]]:
    """Return the comparison of a ctid with another tid, and its arguments."""
    mark = flow.any_mark((left, right))
    assert mark is not None
    use: write_order.Use = "choice"
    if flow.mark(right) is None:
        use = _note_bound(flow, mark, name)
    else:
        for side in filter(None, map(flow.mark, (left, right))):
            flow.found.ordered |= side.sources - side.direct
        if _is_end_of_page(flow, left) or _is_end_of_page(flow, right):
            use = "sweep"
    comparison = write_order.CtidComparison(name, use, has_ordered_keys(flow, mark))
    pairs = ((flow.bare(each), _rank_at_hand(flow, each)) for each in (left, right))
    return comparison, (_root(mark), *(each for pair in pairs for each in pair))


def compared(flow: ValueFlow, call: b.CallExpr, name: str) -> b.BoundExpr:
    """Rewrite ``<`` or its kin between two tids, of which at least one is a ctid."""
    left, right = call.args
    if flow.mark(left) is None:
        left, right, name = right, left, _FLIPPED[name]
    mark = flow.mark(left)
    assert mark is not None
    if _is_page(right):  # All rows are on one side of a page, so no version is looked up.
        comparison = write_order.CtidComparison(name, _note_bound(flow, mark, name), False)  # noqa: FBT003
        root = _root(mark)
        args: tuple[b.BoundExpr, ...] = (root, flow.address(left), _NO_RANK, right, _NO_RANK)
    else:
        comparison, args = _comparison(flow, left, right, name)
    found = b.CallExpr(write_order.COMPARING[comparison], args, BOOL, span=call.span)
    if comparison.use == "choice":
        flow.fallible.add(id(found))
    return found


def compared_fields(
    flow: ValueFlow, left: b.BoundExpr, right: b.BoundExpr, name: str
) -> list[b.BoundExpr]:
    """Return two plain tids that stand for the same two in a comparison of rows."""
    if flow.mark(left) is None:
        return compared_fields(flow, right, left, _FLIPPED[name])[::-1]
    comparison, args = _comparison(flow, left, right, name)
    position = b.CallExpr(write_order.position(comparison), args, TID)
    return [position, b.Const(write_order.LEVEL, TID)]


def extreme(
    flow: ValueFlow, name: str, ctid: b.BoundExpr, whole: b.LogicalPlan | None, maker: int
) -> tuple[AggregateFunction, tuple[b.BoundExpr, ...]]:
    """Return the aggregate and the arguments for ``min`` or ``max``.

    ``whole`` is the aggregate's input, unless that is divided into groups.
    """
    mark = flow.mark(ctid)
    assert mark is not None
    is_whole = whole is not None and not is_correlated(whole)
    is_end = mark.sources <= (flow.paged if is_whole else flow.tiled)
    if is_whole and name == "max":  # A purge may use or return the far end of its batch.
        is_returned = maker in flow.known.shown_makers and roots(mark.sources) <= roots(
            flow.batched
        )
        is_end = is_end or is_returned or mark.sources <= flow.batched
    if is_end:
        flow.page_ends.add(maker)
    minds_ties = not (is_end or has_ordered_keys(flow, mark))
    return write_order.extreme(name, minds_ties=minds_ties), (ctid, rank(flow, ctid, mark))

"""The emitters of the nodes of queries. Each does what its node's ``run`` does for few rows."""

# ruff: noqa: SLF001  an emitter is a second form of its operator

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.aggregate import AggregateNode
from sql.executor.at_once import ROWS_MAX, ScanSite
from sql.executor.joins.hash_join import HashJoinNode
from sql.executor.joins.join import (
    DependentJoinNode,
    IndexJoinNode,
    JoinNode,
    NestedLoopNode,
    StoredRowFinder,
)
from sql.executor.joins.lookup import LookupNode
from sql.executor.node import FEW_ROWS
from sql.executor.presorted import GroupAggregateNode, IncrementalSortNode
from sql.executor.scan import (
    EmptyNode,
    FunctionScanNode,
    OneRowNode,
    OneTimeFilterNode,
    ProjectSetNode,
    StageNode,
    TableScanNode,
    ValuesNode,
)
from sql.executor.scan_counts import by_index
from sql.executor.set_operations import AppendNode, DistinctNode, UniqueNode, unseen_rows
from sql.executor.sort import LimitNode, SortNode
from sql.planner.compiled_plans import steps
from sql.planner.compiled_plans.writer import Flow, NotCompilable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from sql.executor.node import PlanNode
    from sql.planner.compiled_plans.writer import Emitter, PlanWriter

_VALUES_MAX: Final = 64
"""Of a VALUES list that is not constant: each row is a call in the text."""

# Leaves


def _one_row(writer: PlanWriter, node: OneRowNode) -> Iterator[Flow]:
    yield writer.staged(node, Flow("[()]"))


def _empty(_writer: PlanWriter, _node: EmptyNode) -> Iterator[Flow]:
    yield Flow("[]")


def _values(writer: PlanWriter, node: ValuesNode) -> Iterator[Flow]:
    if len(node._rows) > (ROWS_MAX if node._are_constant else _VALUES_MAX):
        raise NotCompilable
    writer.line(f"allowance.spend({len(node._rows):d})")
    if node._are_constant:
        rows = f"list({writer.constant(node._rows)})"
    else:
        calls = [writer.apply(make, "context", is_async=is_async) for make, is_async in node._rows]
        rows = f"[{', '.join(calls)}]"
    yield writer.staged(node, Flow(rows))


def _function_scan(writer: PlanWriter, node: FunctionScanNode) -> Iterator[Flow]:
    rows = writer.apply(steps.function_rows, writer.constant(node), "context")
    yield writer.staged(node, Flow(rows))


def _table_scan(writer: PlanWriter, node: TableScanNode) -> Iterator[Flow]:
    batch = writer.temp()
    with writer.block(f"for {batch} in {writer.scans.get(node) or _scan(writer, node)}:"):
        yield writer.staged(node, Flow(batch, is_repeated=True))


def _site(writer: PlanWriter, node: TableScanNode) -> str:
    site = ScanSite(node.table, node.index_id, node.columns, node.scanned(), reverse=node.reverse)
    return writer.constant(site)


def _scan(writer: PlanWriter, node: TableScanNode) -> str:
    spans = "None"
    if node.spans is not None:
        spans = writer.apply(node.spans, "context", is_async=node.spans_async)
    if node.is_contradictory is not None:
        spans = writer.local(f"[] if {writer.apply(node.is_contradictory, 'context')} else {spans}")
    hint = node.first_batch or node.limit_hint
    first = str(writer.first_rows.get(node)) if hint is None else writer.bound(hint)
    return f"store.scan_now({_site(writer, node)}, {spans}, {first}, allowance)"


# Nodes that pass batches on


def _stage(writer: PlanWriter, node: StageNode) -> Iterator[Flow]:
    with writer.batches(node.children[0]) as flow:
        if node.widens:
            stage = f"lambda rows: {writer.stage(node, 'rows')}"
            rows = writer.local(writer.apply(steps.widened, stage, flow.rows, "allowance"))
            yield flow._replace(rows=rows)
        else:
            yield writer.staged(node, flow)


def _lookup(writer: PlanWriter, node: LookupNode) -> Iterator[Flow]:
    """Repeat the scan: the allowance ends long before it would pay to keep all rows."""
    if node.is_eager:
        raise NotCompilable
    with writer.batches(node.children[0]) as flow:
        yield writer.staged(node, flow)


def _one_time_filter(writer: PlanWriter, node: OneTimeFilterNode) -> Iterator[Flow]:
    test = writer.apply(node._condition, "()", "context", is_async=node._is_async)
    with writer.block(f"if {test}:"), writer.batches(node.children[0]) as flow:
        yield flow


def _project_set(writer: PlanWriter, node: ProjectSetNode) -> Iterator[Flow]:
    with writer.batches(node.children[0]) as flow:
        rows = writer.apply(steps.set_rows, writer.constant(node), flow.rows, "context")
        yield writer.staged(node, flow._replace(rows=rows))


def _distinct(writer: PlanWriter, node: DistinctNode) -> Iterator[Flow]:
    yield from _first_of_keys(writer, node, unseen_rows, "{}")


def _unique(writer: PlanWriter, node: UniqueNode) -> Iterator[Flow]:
    yield from _first_of_keys(writer, node, steps.first_of_runs, "[None]")


def _first_of_keys(
    writer: PlanWriter, node: DistinctNode, choose: Callable[..., Any], nothing_seen: str
) -> Iterator[Flow]:
    seen = writer.local(nothing_seen)
    with writer.batches(node.children[0]) as flow:
        keys = writer.invoke(node._keys, flow.rows, "context")
        yield flow._replace(rows=writer.local(writer.apply(choose, flow.rows, keys, seen)))


# Nodes that collect their input


def _append(writer: PlanWriter, node: AppendNode) -> Iterator[Flow]:
    parts = [f"*{writer.rows(child)}" for child in node.children]
    yield Flow(writer.local(f"[{', '.join(parts)}]"))


def _sort(writer: PlanWriter, node: SortNode) -> Iterator[Flow]:
    yield _sorted(writer, node, writer.rows(node.children[0]))


def _incremental_sort(writer: PlanWriter, node: IncrementalSortNode) -> Iterator[Flow]:
    if node.bound is None:
        _refuse_long_input(node)
    rows = writer.local("[]")
    bound = writer.local("None" if node.bound is None else writer.bound(node.bound))
    with writer.batches(node.children[0]) as flow:
        writer.line(f"{rows} += {flow.rows}")
        if flow.is_repeated:
            writer.line(f"if {writer.apply(node.are_enough, rows, bound)}: break")
    yield _sorted(writer, node, rows)


def _group_aggregate(writer: PlanWriter, node: GroupAggregateNode) -> Iterator[Flow]:
    _refuse_long_input(node)
    yield from _aggregate(writer, node)


def _refuse_long_input(node: IncrementalSortNode | GroupAggregateNode) -> None:
    """Its operator stops when a limit does, but the text would read all of the input."""
    if node.children[0].rows > FEW_ROWS:
        raise NotCompilable


def _sorted(writer: PlanWriter, node: SortNode, rows: str) -> Flow:
    keys = writer.local(writer.invoke(node._keys, rows, "context"))
    order = writer.apply(node._positions, keys)
    if node.bound is not None:
        order = f"{order}[:{writer.bound(node.bound)}]"
    writer.line(f"if len({rows}) > 1: {rows} = [{rows}[at] for at in {order}]")
    return Flow(rows)


def _limit(writer: PlanWriter, node: LimitNode) -> Iterator[Flow]:
    if node._ties is not None:
        raise NotCompilable
    bounds, limit, skip = node.bounds, writer.temp(), writer.temp()
    evaluate = bounds.evaluate if bounds.is_async else bounds.evaluate_now
    writer.line(f"{limit}, {skip} = {writer.apply(evaluate, 'context', is_async=bounds.is_async)}")
    last = writer.local(f"None if {limit} is None else {limit} + {skip}")
    with writer.block(f"if {limit} != 0:"):
        writer.limits[bounds.needed] = last
        rows = writer.rows(node.children[0], last)
        yield Flow(writer.local(f"{rows}[{skip}:{last}]"))


def _aggregate(writer: PlanWriter, node: AggregateNode) -> Iterator[Flow]:
    if len(node._loops) != 1 or node._has_direct:
        raise NotCompilable
    rows, groups = writer.rows(node.children[0]), writer.local("{}")
    create = writer.apply(node._creator, "context")
    accumulate = writer.invoke(node._loops[0], rows, "context", groups, create)
    writer.line(f"if {rows}: {accumulate}" if node._grouped[0] else accumulate)
    if node._growing:
        slots = writer.constant(node._growing)
        writer.line(writer.apply(steps.spend_on_states, slots, rows, "context"))
    groupings = writer.constant(node._grouping_values[0])
    finished = writer.apply(node._finish_now, f"{groups}.values()", groupings, "context")
    yield Flow(writer.local(finished))


# Joins


def _probe(writer: PlanWriter, node: JoinNode, left: Flow, table: str) -> Flow:
    if node.kind in {"right", "full"}:
        raise NotCompilable
    batches = writer.apply(node.probe.call, left.rows, "context", table, "None")
    collect = steps.joined_by_subqueries if node.probe.is_async else steps.joined
    rows = writer.apply(collect, batches, "allowance", is_async=node.probe.is_async)
    return left._replace(rows=writer.local(rows))


def _has_partners(node: JoinNode, table: str) -> str:
    """Return the head of the block that is left out if the right side makes the join empty."""
    return f"if {table}:" if node.kind in {"inner", "semi"} else "if True:"


def _nested_loop(writer: PlanWriter, node: NestedLoopNode) -> Iterator[Flow]:
    right = writer.rows(node.children[1])
    with writer.block(_has_partners(node, right)), writer.batches(node.children[0]) as left:
        pairs = f"len({left.rows}) * len({right})"
        writer.line(f"allowance.spend({pairs} // {steps.PAIRS_PER_ROW:d})")
        yield _probe(writer, node, left, right)


def _hash_join(writer: PlanWriter, node: HashJoinNode) -> Iterator[Flow]:
    if node.reads_left_first:
        table = writer.local("None")
        with writer.batches(node.children[0]) as left, writer.block(f"if {left.rows}:"):
            with writer.block(f"if {table} is None:"):
                right = writer.rows(node.children[1])
                writer.line(f"{table} = {{}}")
                writer.line(writer.invoke(node._build, right, "context", table))
            yield _probe(writer, node, left, table)
        return
    right, table = writer.rows(node.children[1]), writer.local("{}")
    writer.line(writer.invoke(node._build, right, "context", table))
    with writer.block(_has_partners(node, table)), writer.batches(node.children[0]) as left:
        yield _probe(writer, node, left, table)


def _dependent_join(writer: PlanWriter, node: DependentJoinNode) -> Iterator[Flow]:
    writer.uses_slots = True
    with writer.batches(node.children[0]) as left:
        scan, scans = _first_scan(node.children[1]), ""
        if scan is not None:
            assert scan.spans is not None
            spans = writer.local("[]")
            with _for_each_row(writer, node, left):
                writer.line(f"{spans}.append({writer.apply(scan.spans, 'context')})")
            scans = writer.local(f"store.scan_each_now({_site(writer, scan)}, {spans}, allowance)")
        matches = writer.local("[]")
        with _for_each_row(writer, node, left) as number:
            if scan is not None:
                writer.scans[scan] = f"{scans}[{number}]"
            writer.line(f"{matches}.append({writer.rows(node.children[1])})")
        yield _probe(writer, node, left, matches)


@contextmanager
def _for_each_row(writer: PlanWriter, node: DependentJoinNode, left: Flow) -> Iterator[str]:
    """Write a loop that sets the right side's parameters. Yields the name of the row's number."""
    number, row = writer.temp(), writer.temp()
    with writer.block(f"for {number}, {row} in enumerate({left.rows}):"):
        for column_id, at in node._parameters:
            writer.line(f"o[{column_id:d}] = {row}[{at:d}]")
        yield number


def _first_scan(node: PlanNode) -> TableScanNode | None:
    """Return the scan that each run of a node begins with, if it may be read ahead."""
    while type(node) in (StageNode, SortNode, LimitNode, AggregateNode):
        node = node.children[0]
    if type(node) is not TableScanNode or node.spans is None or node.spans_async:
        return None
    return None if node.first_batch or node.limit_hint else node


def _index_join(writer: PlanWriter, node: IndexJoinNode) -> Iterator[Flow]:
    finder, right = node._finder, node.children[1]
    if type(finder) is not StoredRowFinder or type(right) is not TableScanNode:
        raise NotCompilable
    table, index_id = finder._access.table, finder._index_id or PRIMARY_INDEX_ID
    site = writer.constant(ScanSite(table, index_id, finder._columns, by_index(table, index_id)))
    with writer.batches(node.children[0]) as left:
        keys = writer.local(writer.invoke(node._keys, left.rows, "context"))
        found = writer.local(f"store.find_now({site}, {keys}, allowance)")
        if right.stage is not None:
            staged = writer.stage(right, "rows")
            writer.line(f"for key, rows in {found}.items(): {found}[key] = {staged}")
        yield _probe(writer, node, left, f"[{found}.get(key, ()) for key in {keys}]")


QUERY_EMITTERS: Final[dict[type, Emitter]] = {
    OneRowNode: _one_row,
    EmptyNode: _empty,
    ValuesNode: _values,
    FunctionScanNode: _function_scan,
    TableScanNode: _table_scan,
    StageNode: _stage,
    LookupNode: _lookup,
    OneTimeFilterNode: _one_time_filter,
    ProjectSetNode: _project_set,
    DistinctNode: _distinct,
    UniqueNode: _unique,
    AppendNode: _append,
    SortNode: _sort,
    IncrementalSortNode: _incremental_sort,
    GroupAggregateNode: _group_aggregate,
    LimitNode: _limit,
    AggregateNode: _aggregate,
    NestedLoopNode: _nested_loop,
    HashJoinNode: _hash_join,
    DependentJoinNode: _dependent_join,
    IndexJoinNode: _index_join,
}

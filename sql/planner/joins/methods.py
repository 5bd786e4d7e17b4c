"""Builds the operator of one join: by hash, pair by pair, or by the look-up that costs least."""

from __future__ import annotations

from dataclasses import replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, cast

from sql.binder import bound as b
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.executor.cte import CteScanNode
from sql.executor.joins.hash_join import HashJoinNode, JoinKeys
from sql.executor.joins.join import (
    DependentJoinNode,
    IndexJoinNode,
    JoinNode,
    NestedLoopNode,
    StoredRowFinder,
    VirtualRowFinder,
)
from sql.executor.node import BATCH_ROWS, FEW_ROWS
from sql.executor.scan import TableScanNode, VirtualScanNode
from sql.executor.set_operations import DistinctNode
from sql.executor.sort import LimitNode
from sql.planner.analysis.effects import may_run_ahead, reads_tables
from sql.planner.analysis.mixed_times import are_mixed
from sql.planner.compiler.loops import (
    JoinKey,
    JoinShape,
    build_function,
    key_rows_function,
    probe_function,
    unmatched_function,
)
from sql.planner.compiler.tables import table_access
from sql.planner.emptiness import empty_node, joins_nothing
from sql.planner.estimates import estimate as est
from sql.planner.foreign import plan_narrowing
from sql.planner.joins.different_values import different_keys
from sql.planner.joins.inputs import JoinInput, Lookup, Match, first_row_cost, joined_rows, margin
from sql.planner.joins.join_keys import equality_sides, plain_name
from sql.planner.limits import MANY_ROWS, push_bound
from sql.planner.plan import Planner, Want, code
from sql.planner.walk import all_of, has_effects, has_subquery, is_volatile, used_columns
from sql.types.catalog import INT8

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.compiler.loops import JoinKind
    from sql.planner.compiler.writer import Compiled

_LEFT_FIRST: Final = 4
"""A semi-join begins with its left side unless that costs so many times as much as the right."""
_LONG_READ_COST: Final = 40.0
"""About that of scanning a few batches."""


def volatile_on(conditions: list[Any], own: set[int], everything: set[int]) -> list[Any]:
    """Return the volatile conditions that use columns of one input, and of no other."""
    return [
        c
        for c in conditions
        if is_volatile(c) and (used := used_columns(c) & everything) and used <= own
    ]


def distinct_keys(planner: Planner, source: JoinInput, node: PlanNode, every: set[int]) -> PlanNode:
    """Keep one row for each key of a semi-join, so that its sub-query can lead inner joins."""
    keys = source.match(planner, source.on, every - source.columns).keys
    values, types = [key.right for key in keys], [key.type for key in keys]
    hashed = key_rows_function(values, node.layout, planner.plan_subquery, hashed=True, types=types)
    result = DistinctNode(node, code(hashed))
    planner.inherit(result, node)
    result.rows = different_keys(planner, values, node.rows)
    result.details.append(("Group Key", values))
    return result


def join_input(
    planner: Planner,
    left: PlanNode,
    source: JoinInput,
    match: Match,
    volatile: list[Any],
    needed: set[int],
    share: float = 1.0,
) -> PlanNode:
    """Join one more input to a node, of whose rows a limit lets only a ``share`` be read."""
    kind, whole, conditions = source.kind, source.whole, match.conditions + volatile
    is_empty = joins_nothing(kind, left, whole, conditions)
    lookup = None if is_empty else _chosen(planner, left.rows, share, source, match)
    if lookup is None and source.as_filter is not None:
        return planner.filter(left, [source.as_filter])
    if is_empty or (lookup is None and not source.depends_on):
        right = whole if is_empty else source.build(planner)
        return join_whole(planner, kind, left, right, conditions, needed, share)
    if lookup is not None and lookup.by != "catalog":
        planner.discard(whole)
    fetched = _fetched(planner, source) if lookup is not None and lookup.by == "keys" else whole
    if lookup is not None and lookup.by != "plan" and not fetched.children:
        right = fetched
        node: JoinNode = _index_join(planner, left, right, source, lookup, conditions, needed)
    else:
        taken = [] if lookup is None else [*(lookup.conditions or _keyed(match, lookup))]
        rest = [c for c in conditions if c not in taken]
        right = _one_run(planner, source, taken, is_all=not rest) if taken else whole
        depends_on = (source.depends_on | used_columns(tuple(taken))) & set(left.layout)
        node = _dependent(planner, kind, left, right, rest, needed, depends_on, source.logical)
        # The right side may have taken any of the join's conditions, and others from above.
        repeated = source.logical, *conditions, *planner.conditions_of.get(id(source.logical), ())
        node.has_lanes = reads_tables(source.logical) and may_run_ahead(repeated)
    node.order = left.order
    planner.constants[id(node)] = planner.constants.get(id(left), frozenset())
    rows = joined_rows(kind, left.rows, whole.rows, match.share)
    return _described(planner, node, left, right, rows)


def _chosen(
    planner: Planner, rows: float, share: float, source: JoinInput, match: Match
) -> Lookup | None:
    """Choose the method by what is known of the outer rows now that they are planned."""
    runs, by_keys, whole = rows * share, match.by_keys, source.whole
    if source.depends_on:
        return None
    if by_keys is not None and by_keys.by == "catalog" and source.as_filter is None:
        # It is never much slower than a hash join, unless the scan has fewer keys of its own.
        has_few = cast("VirtualScanNode", whole).keys and whole.total_cost < runs * est.CPU_TUPLE
        return None if has_few else by_keys
    cost, lookup = source.cheapest(planner, match, runs)
    if lookup is None and by_keys is not None and by_keys.rows > 1:
        # Keys that repeat are looked up once.
        searches = different_keys(planner, [key.left for key in match.keys], rows)
        lookup = by_keys if searches * by_keys.cost <= cost else None
    if source.as_filter is not None:
        return lookup if cost * margin(whole) < whole.total_cost else None
    if lookup is None and match.keys and planner.avoids("hashjoin"):
        is_hierarchy = type(source.table) is b.HierarchyScan
        return by_keys or (source.by_plan(planner, match) if is_hierarchy else None)
    return lookup


def _keyed(match: Match, lookup: Lookup) -> list[Any]:
    """Return the conditions on the columns that a look-up by keys has."""
    columns = used_columns(tuple([key.right for key in lookup.keys]))
    return [c for c in match.conditions if used_columns(c) & columns and not is_volatile(c)]


def _fetched(planner: Planner, source: JoinInput) -> PlanNode:
    """Return the scan that filters a table's rows after they were fetched by key."""
    scan, conditions = source.table, source.fetched_filters() or []
    node = TableScanNode([column.id for column in scan.columns], scan.table, scan.alias)
    planner.inherit(node, source.whole)
    node.order = ()
    read = source.needed | used_columns(tuple(conditions))
    if not read.issuperset(node.layout):
        node.columns = frozenset([at for at, column in enumerate(node.layout) if column in read])
    return planner.filter(node, conditions) if conditions else node


def _one_run(planner: Planner, source: JoinInput, taken: list[Any], *, is_all: bool) -> PlanNode:
    """Plan an input for one outer row. A plan made for only its first row might scan a table."""
    want = Want(any_order=source.want.any_order)
    matches = planner.plan(source.logical, source.conditions + taken, source.needed, want)
    if source.kind not in {"semi", "anti"} or not is_all:
        return matches
    node = LimitNode(matches, planner.value(b.Const(1, INT8)), None, None)
    planner.inherit(node, matches)
    node.rows = 1.0
    node.total_cost = first_row_cost(matches)
    push_bound(planner, node.bounds.needed, matches)
    return node


def join_whole(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    conditions: list[Any],
    needed: set[int],
    share: float = 1.0,
) -> PlanNode:
    """Join two planned inputs by hash, or pair by pair."""
    output = _output(kind, left, right, needed)
    if joins_nothing(kind, left, right, conditions):
        planner.nodes += (left, right)
        return planner.sealed(empty_node(output))
    left_columns, right_columns = set(left.layout), set(right.layout)
    keys, equalities, residual = [], [], []
    for condition in conditions:
        key = equality_sides(condition, left_columns, right_columns)
        if key is None:
            residual.append(condition)
        else:
            keys.append(key)
            equalities.append(_oriented(condition, key))
    pairs = est.combined(conditions, planner.origins, planner.shares)
    rows = joined_rows(kind, left.rows, right.rows, pairs)
    node = _hash_or_loop(planner, kind, (left, right), keys, equalities, residual, output, share)
    return _described(planner, node, left, right, rows)


def _output(kind: str, left: PlanNode, right: PlanNode, needed: set[int]) -> list[int]:
    if kind in {"semi", "anti"}:
        return list(left.layout)
    return [column for column in (*left.layout, *right.layout) if column in needed]


def _described(
    planner: Planner, node: JoinNode, left: PlanNode, right: PlanNode, rows: float
) -> JoinNode:
    """Give a join what follows from its inputs, whatever its method."""
    node.rows = rows
    node.startup_cost += node.children[0].startup_cost
    node.width = left.width + (0 if node.kind in {"semi", "anti"} else right.width)
    planner.nodes += (node, left, right)
    kept = {"inner": (left, right), "full": ()}.get(node.kind, (left,))
    planner.non_null[id(node)] = frozenset[int]().union(
        *(planner.non_null.get(id(each), ()) for each in kept)
    )
    return node


def _oriented(condition: Any, key: JoinKey) -> Any:
    """Write an equality with the left input's side first, as EXPLAIN does."""
    if not isinstance(condition, b.CallExpr):
        return condition
    one, other = condition.args
    if are_mixed(one.type, other.type) or used_columns(one) == used_columns(key.left):
        return condition
    return replace(condition, args=(other, one))


def _hash_or_loop(
    planner: Planner,
    kind: JoinKind,
    sides: tuple[PlanNode, PlanNode],
    keys: list[JoinKey],
    conditions: list[Any],
    residual: list[Any],
    output: list[int],
    share: float,
) -> JoinNode:
    left, right = sides
    if residual and kind in {"inner", "left"}:
        own = volatile_on(residual, set(right.layout), {*left.layout, *right.layout})
        right = planner.finish(right, own)
        residual = [c for c in residual if c not in own]
    # A leader stays on the left, unless a large input would have to fit in memory for that.
    is_leader = share < 1 and (bool(keys) or right.rows < MANY_ROWS)
    if kind == "inner" and right.rows > left.rows * 1.5 and not is_leader:
        left, right = right, left
        keys = [JoinKey(k.right, k.left, k.type, k.null_safe) for k in keys]
        conditions = [_oriented(c, k) for c, k in zip(conditions, keys, strict=True)]
    if planner.avoids("hashjoin") and not planner.avoids("nestloop"):
        keys, conditions, residual = [], [], conditions + residual
    shape = JoinShape(kind, tuple(keys), left.layout, right.layout, all_of(residual), tuple(output))
    probe = probe_function(shape, planner.plan_subquery)
    unmatched = unmatched_function(shape).call if kind in {"full", "right"} else None
    node: JoinNode
    if keys:
        build = build_function(keys, right.layout, planner.plan_subquery)
        node = HashJoinNode(
            output,
            left,
            right,
            kind,
            code(probe),
            code(build),
            unmatched,
            key_count=len(keys),
            make_keys=cache(partial(_join_keys, keys, left.layout, right.layout)),
        )
        node.narrowing = plan_narrowing(planner, kind, (left, right), keys, conditions)
        node.reads_left_first = node.narrowing is None and _reads_left_first(kind, left, right)
        node.ends_when_matched = (
            node.reads_left_first
            and kind in {"semi", "anti"}
            and left.rows <= FEW_ROWS
            and (right.rows > BATCH_ROWS or right.total_cost > _LONG_READ_COST)
            and not (residual or any(key.null_safe for key in keys) or planner.calls.open_limits)
        )
        node.details.append(("Hash Cond", conditions))
        node.startup_cost = right.total_cost + right.rows * est.CPU_TUPLE
        node.total_cost = node.startup_cost + left.total_cost + left.rows * est.CPU_TUPLE
    else:
        node = NestedLoopNode(output, left, right, kind, code(probe), unmatched)
        node.reads_left_first = _reads_left_first(kind, left, right)
        pairs = left.rows * right.rows
        node.startup_cost = right.total_cost
        node.total_cost = left.total_cost + right.total_cost + pairs * est.CPU_OPERATOR
    if residual:
        node.details.append(("Join Filter", residual))
    node.sub_plans += probe.sub_plans
    if kind not in {"full", "right"}:
        node.order = left.order
        planner.constants[id(node)] = planner.constants.get(id(left), frozenset())
    return node


def _reads_left_first(kind: JoinKind, left: PlanNode, right: PlanNode) -> bool:
    """Tell whether a join asks for left rows before it reads the right side, as PostgreSQL does.

    Where an empty right side would spare the left one, that is done only if the left one is cheap.
    """
    if kind == "semi":
        return left.total_cost < right.total_cost * _LEFT_FIRST
    if kind == "inner":
        return type(left) is CteScanNode or left.total_cost < right.total_cost
    return kind in {"left", "anti"}


def _join_keys(
    keys: list[JoinKey], left: tuple[int, ...], right: tuple[int, ...]
) -> JoinKeys | None:
    """Compile the hash keys of both sides, None where sub-queries have a part in them."""
    if has_subquery(tuple((key.left, key.right) for key in keys)):
        return None
    types = [key.type for key in keys]
    return JoinKeys(
        code(key_rows_function([key.left for key in keys], left, None, hashed=True, types=types)),
        code(key_rows_function([key.right for key in keys], right, None, hashed=True, types=types)),
    )


def _paired(
    planner: Planner, kind: JoinKind, left: PlanNode, right: PlanNode, on: list[Any], out: set[int]
) -> tuple[list[int], Compiled]:
    """Return the layout and the probe of a join that has each left row's candidates beside it."""
    output = _output(kind, left, right, out)
    shape = JoinShape(kind, (), left.layout, right.layout, all_of(on), tuple(output), paired=True)
    return output, probe_function(shape, planner.plan_subquery)


def _dependent(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    conditions: list[Any],
    needed: set[int],
    depends_on: set[int],
    logical: Any,
) -> DependentJoinNode:
    output, probe = _paired(planner, kind, left, right, conditions, needed)
    node = DependentJoinNode(
        output,
        left,
        right,
        kind,
        code(probe),
        [(column, left.layout.index(column)) for column in sorted(depends_on)],
        has_right_effects=has_effects(logical),
        has_condition_effects=has_effects(tuple(conditions)),
        has_condition=any(type(c) is not b.Const or not c.value for c in conditions),
    )
    node.total_cost = left.total_cost + left.rows * max(right.total_cost, est.CPU_TUPLE)
    node.sub_plans += probe.sub_plans
    if conditions:
        node.details.append(("Join Filter", conditions))
    return node


def _index_join(
    planner: Planner,
    left: PlanNode,
    right: Any,
    source: JoinInput,
    lookup: Lookup,
    conditions: list[Any],
    needed: set[int],
) -> IndexJoinNode:
    """Return a join that fetches the rows of many keys at once, from a table or the catalog."""
    values = [key.left for key in lookup.keys]
    columns = [plain_name(key.right).id for key in lookup.keys]
    finder: StoredRowFinder | VirtualRowFinder
    if lookup.by == "catalog":
        finder, cost = VirtualRowFinder(right), left.rows * est.CPU_TUPLE
        right.joined = tuple(map([each.id for each in source.table.columns].index, columns))
    else:
        table, index = source.table.table, lookup.through
        index_id = PRIMARY_INDEX_ID if index is None else index.index_id
        is_row = index is None and len(columns) == len(table.clustering_key)
        access = table_access(planner.catalog, table)
        finder = StoredRowFinder(access, None if is_row else index_id, right.columns)
        right.index_join_name = right.clustering_name() if index is None else index.name
        searches = different_keys(planner, values, left.rows) if lookup.rows > 1 else left.rows
        cost = searches * lookup.cost
    keys = code(key_rows_function(values, left.layout, planner.plan_subquery, hashed=False))
    output, probe = _paired(planner, source.kind, left, right, conditions, needed)
    node = IndexJoinNode(output, left, right, source.kind, code(probe), finder=finder, keys=keys)
    shown = [c for c in conditions if not used_columns(c).isdisjoint(columns)]
    right.details.insert(0, ("Index Cond", shown))
    node.total_cost = left.total_cost + cost
    node.sub_plans += probe.sub_plans
    return node

"""ORDER BY a distance of vectors with LIMIT, over rows that a graph proposes (ADR 0068).

The scan of the table is replaced by the rows of a round (``sql.executor.searches.nearest``). That
is sound where each row of the sort's input comes of one row of that table, whichever others there
are: through filters, projections, inner joins, and the side of an outer join that is kept.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.catalog.key_versions.key_changes import is_readable
from sql.catalog.metrics import METRICS, VectorMetric
from sql.catalog.packaging.modules import load_module
from sql.executor.searches.nearest import ProposedScanNode, RoundsNode, VectorSource
from sql.executor.sort import SortNode
from sql.planner.access_paths.predicates import Premises, over_scan, predicate_of
from sql.planner.compiler.codegen import condition_function, positions, value_function
from sql.planner.compiler.loops import key_rows_function
from sql.planner.compiler.tables import bind_target, target_access
from sql.planner.estimates import estimate as est
from sql.planner.plan import ANY_ORDER, NOTHING, Planner, code
from sql.planner.walk import (
    conjuncts,
    free_columns,
    has_subquery,
    is_volatile,
    rewrite,
    same_expression,
    substitute,
    used_columns,
    walk,
)
from sql.types.catalog import FLOAT8

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.descriptor import Index
    from sql.executor.node import PlanNode
    from sql.types.base import Datum, Row

COPIED_ROWS_MIN: Final = 5000
"""A column without an index is copied for exact search in tables of at least so many rows."""
_WANTED_ROWS: Final = 10.0
_SPREAD_MARGIN: Final = 1.4
_SPREAD_MAX: Final = 16.0
"""A filter's share is only estimated: the first round is a little wider, and never very wide."""
_COST_OF_SEARCH: Final = 8.0
_COST_OF_PROPOSED_ROW: Final = 0.4
_COST_OF_DISTANCE: Final = 0.15
_COST_OF_COPIED_ROW: Final = 0.006
_DISTANCE_ID: Final = -1
_MONOTONE: Final = frozenset(("+", "-", "*"))


class Descent(NamedTuple):
    """The way from a sort down to a table, and what is known there in the table's columns."""

    path: tuple[Any, ...]
    distance: Any
    conditions: tuple[Any, ...]
    inner: frozenset[int]
    """The columns that are made on the way."""


def plan_nearest(
    planner: Planner, plan: b.SortPlan, conditions: list[Any], needed: set[int]
) -> PlanNode | None:
    """Plan a sort whose first rows are wanted, None unless a graph serves it best."""
    first = plan.keys[0]
    if first.expression.type is not FLOAT8 or first.descending or first.nulls_first:
        return None
    start = Descent((), first.expression, tuple(conditions), frozenset())
    for descent in _descents(plan.input, start):
        call = descent.distance
        metric = METRICS.get(call.function.implementation) if type(call) is b.CallExpr else None
        if metric is None or planner.locked or is_volatile((plan, tuple(conditions))):
            return None
        for key, vector in (call.args, call.args[::-1]):
            if free_columns(vector) & descent.inner:
                continue
            source = _source(planner, descent, est.unlabelled(key), metric)
            if source is not None:
                return _plan_rounds(planner, plan, conditions, needed, descent, source, vector)
    return None


def _descents(plan: Any, above: Descent) -> list[Descent]:
    """Return the ways to the tables whose rows may come in rounds."""
    inner = above.inner | {column.id for column in plan.columns}
    here = above._replace(path=(*above.path, plan), inner=inner)
    match plan:
        case b.TableScan():
            return [here]
        case b.FilterPlan():
            more = (*here.conditions, *conjuncts(plan.condition))
            return _descents(plan.input, here._replace(conditions=more))
        case b.GuardedPlan():
            more = (*here.conditions, *(c for each in plan.conditions for c in conjuncts(each)))
            return _descents(plan.input, here._replace(conditions=more))
        case b.ProjectPlan():
            made = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
            distance, conditions = substitute((here.distance, here.conditions), made)
            return _descents(plan.input, here._replace(distance=distance, conditions=conditions))
        case b.JoinPlan() if plan.kind == "inner":
            here = here._replace(conditions=(*here.conditions, *conjuncts(plan.condition)))
            right = [] if plan.lateral else _descents(plan.right, here)
            return _descents(plan.left, here) + right
        case b.JoinPlan() if plan.kind != "full":
            return _descents(plan.left if plan.kind == "left" else plan.right, here)
        case _:
            return []


def _source(
    planner: Planner, descent: Descent, key: Any, metric: VectorMetric
) -> VectorSource | None:
    """Return the index that has a key's vectors, else its column if that is worth a copy."""
    scan: b.TableScan = descent.path[-1]
    table = scan.table
    # As in PostgreSQL only an operator takes an index: a call of its function gets exact answers.
    if descent.distance.operator is not None and not planner.avoids("indexscan"):
        for index in sorted(table.indexes, key=lambda i: (i.predicate is None, i.method)):
            name = index.keys[0].operator_class.rpartition(".")[2] or "vector_l2_ops"
            is_one = index.method in ("hnsw", "ivfflat") and name == metric.class_name
            if is_one and is_readable(table, index):
                source = _index_source(planner, descent, index, key, metric)
                if source is not None:
                    return source
    ids = [column.id for column in scan.columns]
    if type(key) is not b.ColumnVar or key.id not in ids or planner.avoids("columns"):
        return None
    column = table.columns[ids.index(key.id)]
    if column.typmod < 0 or column.type.name != metric.type:
        return None
    if est.table_rows(table) < COPIED_ROWS_MIN:
        return None
    at = column.position
    identity = table.storage_id, at, column.typmod, column.missing_value, metric
    name = f"{table.name}.{column.name}"
    return VectorSource(
        table, name, 0, identity, metric, column.typmod, "", (), frozenset((at,)), itemgetter(at)
    )


def _index_source(
    planner: Planner, descent: Descent, index: Index, key: Any, metric: VectorMetric
) -> VectorSource | None:
    scan: b.TableScan = descent.path[-1]
    table, at = scan.table, index.keys[0].position
    own = [b.ColumnVar(column.id, column.type, column.typmod) for column in scan.columns]
    indexed: Any = own[at]
    predicate = None
    vector_of: Callable[[Row], Datum] = itemgetter(at)
    if at < 0 or index.predicate is not None:
        target = bind_target(table, planner.catalog)
        if at < 0:
            indexed = over_scan(target.index_expressions[index.index_id][0], target, scan)
        predicate = predicate_of(index, target, scan)
        vector_of = partial(_first_key, dict(target_access(target).makers)[index.index_id])
    indexed_key = est.unlabelled(indexed)
    is_column = type(key) is type(indexed_key) is b.ColumnVar
    if not (key.id == indexed_key.id if is_column else same_expression(key, indexed_key)):
        return None
    if not Premises(planner.origins, descent.conditions).imply(predicate):
        return None
    used = used_columns((indexed, predicate))
    columns = frozenset(number for number, each in enumerate(own) if each.id in used)
    (method,) = [each for each in load_module("vector").access_methods if each.name == index.method]
    given = dict(index.options)
    options = tuple(
        (name, round(float(given.get(name, option.default))))
        for name, option in method.options.items()
    )
    # After a rollback another index may have the same id.
    defaults = [table.columns[position].missing_value for position in sorted(columns)]
    made_of = repr((index.keys, index.predicate, index.method, options, defaults))
    identity = table.storage_id, index.id, metric, made_of
    dimensions = indexed.typmod if indexed.typmod >= 0 else getattr(indexed.type, "typmod", -1)
    return VectorSource(
        table,
        index.name,
        index.id,
        identity,
        metric,
        dimensions,
        index.method,
        options,
        columns,
        vector_of,
    )


def _first_key(make: Callable[[Row], tuple[Datum, ...] | None], row: Row) -> Datum:
    keys = make(row)
    return None if keys is None else keys[0]


def _plan_rounds(
    planner: Planner,
    plan: b.SortPlan,
    conditions: list[Any],
    needed: set[int],
    descent: Descent,
    source: VectorSource,
    vector: Any,
) -> PlanNode | None:
    scan: b.TableScan = descent.path[-1]
    limits = [form for each in descent.conditions if (form := _limit(each, descent)) is not None]
    rows = est.table_rows(scan.table)
    result_rows, other_cost = rows, None
    if len(descent.conditions) > len(limits):
        result_rows, other_cost = _without_graph(planner, plan, conditions, needed)
    proposed = min(rows, _WANTED_ROWS * max(1.0, rows / result_rows))
    cost = _COST_OF_SEARCH + proposed * _COST_OF_PROPOSED_ROW
    cost += 0 if source.method else rows * _COST_OF_COPIED_ROW
    is_forced = bool(source.method) and (planner.avoids("seqscan") or planner.avoids("sort"))
    if other_cost is not None and other_cost < cost and not is_forced:
        return None
    leaf = ProposedScanNode([column.id for column in scan.columns], source, scan.alias)
    leaf.rows, leaf.width, leaf.total_cost = proposed, est.table_width(scan.table), cost
    leaf.details.append(("Order By", [descent.distance]))
    child = planner.plan(_in_rounds(planner, descent, leaf), conditions, needed, ANY_ORDER)
    query = value_function([vector], planner.plan_subquery, single=True)
    first = [plan.keys[0].expression]
    distances = key_rows_function(first, child.layout, planner.plan_subquery, hashed=False)
    place = positions([_DISTANCE_ID], "row")
    holds = [condition_function(each, place, planner.plan_subquery).call for each in limits]
    rounds = RoundsNode(child, leaf, vector=code(query), distances=code(distances), limits=holds)
    if result_rows < rows:
        rounds.spread = min(_SPREAD_MARGIN * rows / result_rows, _SPREAD_MAX)
    rounds.sub_plans += query.sub_plans
    planner.inherit(rounds, child)
    rounds.order = ()
    sort = planner.sort(rounds, plan.keys)
    if isinstance(sort, SortNode):
        sort.scan = rounds
    sort.rows = result_rows
    sort.startup_cost = sort.total_cost
    return sort


def _without_graph(
    planner: Planner, plan: b.SortPlan, conditions: list[Any], needed: set[int]
) -> tuple[float, float]:
    """Return the rows and the cost of a sort's input as it is."""
    node = planner.tried(plan.input, list(conditions), needed, NOTHING)
    return max(node.rows, 1.0), node.total_cost + node.rows * _COST_OF_DISTANCE


def _in_rounds(planner: Planner, descent: Descent, leaf: ProposedScanNode) -> Any:
    """Return a sort's input with something for its table that no join can look rows up in."""
    scan: b.TableScan = descent.path[-1]

    def plan_leaf(conditions: list[Any], needed: set[int]) -> PlanNode:
        planner.origins.add(scan)
        planner.names.update({c.id: f"{scan.alias}.{c.name}" for c in scan.columns})
        read = needed | used_columns(tuple(conditions))
        found = [number for number, column in enumerate(scan.columns) if column.id in read]
        leaf.columns = frozenset((*found, *scan.table.clustering_key))
        planner.nodes.append(leaf)
        return planner.finish(leaf, conditions)

    number = -1 - len(planner.stand_ins)
    planner.stand_ins[number] = plan_leaf
    below: Any = scan
    result: Any = b.CteScan(number, scan.table.name, scan.columns, scan.alias)
    for node in reversed(descent.path[:-1]):
        side = (
            "input" if type(node) is not b.JoinPlan else "left" if node.left is below else "right"
        )
        below, result = node, replace(node, **{side: result})
    return result


def _limit(condition: Any, descent: Descent) -> Any | None:
    """Return a condition such as ``1 - distance > 0.8`` in terms of the distance, else None."""
    variable = b.ColumnVar(_DISTANCE_ID, FLOAT8)
    form = rewrite(condition, lambda n: variable if same_expression(n, descent.distance) else None)
    if used_columns(form) & descent.inner or has_subquery(form):
        return None
    if sum(node is variable for node in walk(form)) != 1:
        return None
    node, signs = form, frozenset(("<", "<=", ">", ">="))
    while node is not variable:
        operator = node.operator if type(node) is b.CallExpr else None
        if operator is None or not operator.is_builtin or operator.name not in signs:
            return None
        (node,) = [each for each in node.args if _DISTANCE_ID in used_columns(each)]
        signs = _MONOTONE
    return None if condition_function(form, {_DISTANCE_ID: "row[0]"}, None).is_async else form

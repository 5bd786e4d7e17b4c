"""Joins: the order of inner joins, the method of each join, outer joins that are really inner ones.

Chains of inner joins become a set of relations and a set of conditions, whose order
``sql.planner.joins.join_order`` finds. Filters between inner joins join the set.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.strictness import refused_nulls
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.errors import FeatureNotSupported
from sql.executor.cte import CteScanNode
from sql.executor.hash_join import HashJoinNode, JoinKeys
from sql.executor.join import (
    DependentJoinNode,
    IndexJoinNode,
    JoinNode,
    NestedLoopNode,
    StoredRowFinder,
    VirtualRowFinder,
)
from sql.executor.node import BATCH_ROWS, FEW_ROWS
from sql.executor.scan import TableScanNode, VirtualScanNode
from sql.planner.analysis.effects import may_run_ahead, reads_tables
from sql.planner.analysis.implied import implied_equalities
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
from sql.planner.index_selection.rules_search import plan_searched_side
from sql.planner.joins.different_values import different_values
from sql.planner.joins.hierarchy_joins import plan_looked_up
from sql.planner.joins.join_keys import (
    behind_guard,
    equality_sides,
    find_lookup,
    find_virtual_lookup,
    hash_cost,
    join_cost,
    may_look_up,
)
from sql.planner.joins.join_order import Relation, join_steps
from sql.planner.joins.leading_side import COST_MIN, SHARE_MAX, own_want, sorted_leader
from sql.planner.joins.repeated_sides import RepeatedSide
from sql.planner.joins.system_probes import probe_system_tables
from sql.planner.limits import MANY_ROWS, read_share
from sql.planner.plan import ANY_ORDER, NOTHING, Planner, Want, code
from sql.planner.walk import (
    conjuncts,
    free_columns,
    has_correlated_subquery,
    has_semi_join_form,
    has_subquery,
    is_volatile,
    shows_join,
    substitute,
    used_columns,
)
from sql.types.catalog import ANY

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.compiler.loops import JoinKind

_LEFT_FIRST: Final = 4
"""A semi-join begins with its left side unless that costs so many times as much as the right."""
_LONG_READ_COST: Final = 40.0
"""About that of scanning a few batches."""


@dataclass(slots=True)
class JoinChain:
    """What a chain of joins consists of: relations, and conditions on all of them."""

    relations: list[Relation]
    pool: list[Any]
    reorders: bool
    """Whether what follows may be filled."""
    late: list[b.JoinPlan] = field(default_factory=list)
    """Left joins that may come after all others, the last one first."""
    renamed: dict[int, b.ColumnVar] = field(default_factory=dict)
    """What the columns of sub-queries stand for that only select those of a LATERAL join.

    They are taken apart, too: the right side is run for the rows that the joins around it leave.
    """


def plan_join(
    planner: Planner, plan: b.JoinPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan a join and everything joined to it by inner joins."""
    last = [
        c
        for c in conditions
        if is_volatile(c)
        and (has_semi_join_form(c) or used_columns(c).isdisjoint(each.id for each in plan.columns))
    ]
    inside = [c for c in conditions if c not in last]
    below = needed | used_columns(tuple(last))
    kind = _simplified(plan, inside)
    if kind == "inner":
        node = _inner(planner, plan, inside, below, want)
    else:
        node = _outer(planner, plan, kind, inside, below, want)
    return planner.finish(node, last)


# Inner joins.


def _inner(
    planner: Planner, plan: b.JoinPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    whole = b.JoinPlan("inner", plan.left, plan.right, plan.condition, plan.lateral)
    chain = JoinChain([], list(conditions), reorders=not planner.locked)
    _flatten(whole, chain)
    moved = chain.renamed.keys() | {c.id for join in chain.late for c in join.right.columns}
    if any(relation.depends_on & moved for relation in chain.relations):
        chain = JoinChain([], list(conditions), reorders=False)
        _flatten(whole, chain)
    if not chain.renamed:
        return _with_late(planner, chain, needed, want)
    renamed = chain.renamed
    for column, variable in reversed(renamed.items()):  # Those of inner sub-queries come last.
        renamed[column] = renamed.get(variable.id, variable)
    chain.pool = [substitute(condition, renamed) for condition in chain.pool]
    chain.late = [replace(j, condition=substitute(j.condition, renamed)) for j in chain.late]
    below = {renamed[c].id if c in renamed else c for c in needed}
    node = _with_late(planner, chain, below, NOTHING)
    known = set(node.layout)
    columns = sorted(c for c in needed if c in renamed or c in known)
    variables = [renamed.get(c, b.ColumnVar(c, ANY)) for c in columns]
    node = planner.project(node, columns, variables)
    for column, variable in renamed.items():
        planner.name_column(column, variable)
    return node


def _with_late(planner: Planner, chain: JoinChain, needed: set[int], want: Want) -> PlanNode:
    """Join a chain's relations, then the system tables that only add columns."""
    wanted = needed | used_columns(tuple(join.condition for join in chain.late))
    node = _joined(planner, chain.relations, chain.pool, wanted, want)
    for number in reversed(range(len(chain.late))):  # Each may need what those below it add.
        join = chain.late[number]
        right = {c.id for c in join.right.columns}
        on = conjuncts(join.condition)
        own = [c for c in on if used_columns(c) and used_columns(c) <= right and not is_volatile(c)]
        node = join_nodes(
            planner,
            "left",
            node,
            planner.plan(join.right, own, wanted & right, NOTHING),
            [c for c in on if not any(c is each for each in own)],
            needed | used_columns(tuple(join.condition for join in chain.late[:number])),
            logical=join.right,
        )
    return node


def _joined(
    planner: Planner, relations: list[Relation], pool: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Join relations on all the conditions."""
    everything = {c for relation in relations for c in relation.columns}
    pool += implied_equalities([c for c in pool if not is_volatile(c)])
    for relation in relations:
        relation.depends_on &= everything
    joins: list[Any] = []
    for condition in pool:
        used = used_columns(condition) & everything
        home = [r for r in relations if used <= r.columns and used]
        # What may become a semi-join waits for joins that leave fewer rows.
        is_late = has_semi_join_form(condition) and has_correlated_subquery(condition)
        if home and _goes_into(home[0].logical, condition) and not is_late:
            home[0].conditions.append(condition)
            continue
        joins.append(condition)
        for relation in relations:
            part = _part_of_or(condition, relation.columns, everything)
            if part is not None:
                relation.conditions.append(part)
    probe_system_tables(relations, joins)
    for relation in relations:
        relation.side = RepeatedSide(
            planner,
            relation.logical,
            relation.conditions,
            _visible(relation, needed, joins, relations),
            ANY_ORDER if want.any_order else NOTHING,
        )
        relation.planned = relation.side.plan([])
    return _join_all(planner, relations, joins, needed, want)


def _goes_into(side: Any, condition: Any) -> bool:
    """Tell whether a condition on one input is planned with that input.

    A volatile one waits for the join's method: it must see only the rows that a look-up finds.
    """
    return not is_volatile(condition) or shows_join(side)


def _volatile_on(conditions: list[Any], own: set[int], everything: set[int]) -> list[Any]:
    """Return the volatile conditions that use columns of one input, and of no other."""
    return [
        c
        for c in conditions
        if is_volatile(c) and (used := used_columns(c) & everything) and used <= own
    ]


def _part_of_or(condition: Any, columns: set[int], everything: set[int]) -> Any | None:
    """Return what an OR over several relations says of one: each branch must say something."""
    if not isinstance(condition, b.BoolExpr) or condition.kind != "or" or is_volatile(condition):
        return None
    branches = []
    for operand in condition.operands:
        own = [
            part
            for part in conjuncts(operand)
            if (used := used_columns(part) & everything)
            and used <= columns
            and not has_subquery(part)
        ]
        if not own:
            return None
        branches.append(_both(own))
    return b.BoolExpr("or", tuple(branches), condition.type)


def _visible(
    relation: Relation, needed: set[int], joins: list[Any], relations: list[Relation]
) -> set[int]:
    wanted = needed | used_columns(tuple(joins))
    for other in relations:
        wanted |= other.depends_on
    return wanted & relation.columns


def _flatten(plan: Any, chain: JoinChain) -> None:
    """Take a chain of joins apart."""
    kind = _simplified(plan, chain.pool) if isinstance(plan, b.JoinPlan) else ""
    if kind == "inner":
        chain.pool += conjuncts(plan.condition)
        _flatten(plan.left, chain)
        _flatten(plan.right, chain)
    elif isinstance(plan, b.FilterPlan) and not is_volatile(plan.condition):
        chain.pool += conjuncts(plan.condition)
        _flatten(plan.input, chain)
    elif chain.reorders and _selects_lateral(plan):
        chain.renamed |= {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
        _flatten(plan.input, chain)
    elif chain.reorders and kind == "left" and _only_adds(plan, chain.pool):
        chain.late.append(plan)
        _flatten(plan.left, chain)
    else:
        chain.relations.append(Relation(plan, {c.id for c in plan.columns}, free_columns(plan)))


def _only_adds(plan: b.JoinPlan, conditions: list[Any]) -> bool:
    """Tell whether a left join adds columns of a system table that no condition above asks for."""
    return isinstance(plan.right, b.VirtualScan) and not (
        used_columns(tuple(conditions)) & {c.id for c in plan.right.columns}
    )


def _selects_lateral(plan: Any) -> bool:
    return (
        isinstance(plan, b.ProjectPlan)
        and not plan.is_barrier
        and isinstance(plan.input, b.JoinPlan)
        and plan.input.lateral
        and plan.input.kind == "inner"
        and all(isinstance(e, b.ColumnVar) for e in plan.expressions)
    )


def _join_all(
    planner: Planner, relations: list[Relation], joins: list[Any], needed: set[int], want: Want
) -> PlanNode:
    everything = {c for relation in relations for c in relation.columns}
    volatile = [c for c in joins if is_volatile(c) and not has_semi_join_form(c)]
    own = {id(each): _volatile_on(volatile, each.columns, everything) for each in relations}
    placed = [c for each in own.values() for c in each]
    steps = join_steps(relations, [c for c in joins if c not in placed], planner, want)
    for step in steps:
        step.conditions.extend(own[id(step.relation)])
    first = steps[0]
    current = planner.finish(first.relation.node, first.conditions + first.after)
    for number, step in enumerate(steps[1:], 1):
        wanted = needed | used_columns(tuple(step.after))
        for later in steps[number + 1 :]:
            wanted |= used_columns((tuple(later.conditions), tuple(later.after)))
            wanted |= later.relation.depends_on
        current = join_nodes(
            planner,
            "inner",
            current,
            step.relation.node,
            step.conditions,
            wanted,
            logical=step.relation.logical,
            depends_on=step.relation.depends_on,
            side=step.relation.side,
        )
        current = planner.finish(current, step.after)
    return current


# Outer joins.


def _outer(
    planner: Planner,
    plan: b.JoinPlan,
    kind: Any,
    conditions: list[Any],
    needed: set[int],
    want: Want,
) -> PlanNode:
    left_plan, right_plan = plan.left, plan.right
    if kind == "right":
        kind, left_plan, right_plan = "left", plan.right, plan.left
    left = {c.id for c in left_plan.columns}
    right = {c.id for c in right_plan.columns}
    if planner.locked:
        _refuse_locks(planner, right if kind == "left" else left | right)
    own = conjuncts(plan.condition)
    left_conditions: list[Any] = []
    right_conditions: list[Any] = []
    above, on = [], []
    for condition in conditions:
        used = used_columns(condition) & (left | right)
        if kind == "left" and used and used <= left:
            left_conditions.append(condition)
        else:
            above.append(condition)
    for condition in own:
        used = used_columns(condition) & (left | right)
        if kind == "left" and used and used <= right and _goes_into(right_plan, condition):
            right_conditions.append(condition)
        else:
            on.append(condition)
    depends_on = free_columns(right_plan) & left
    visible = needed | used_columns((tuple(above), tuple(on))) | depends_on
    left_want = NOTHING
    if kind == "left":
        left_want = own_want(want.before(est.combined(above, planner.origins)), left, 1.0)
    left_node = planner.plan(left_plan, left_conditions, visible & left, left_want)
    right_want = ANY_ORDER if want.any_order else NOTHING
    side = RepeatedSide(planner, right_plan, right_conditions, visible & right, right_want)
    right_node = side.plan([])
    if left_want.ends_early:
        rows = _join_rows(planner, kind, left_node, right_node, on)
        rows *= est.combined(above, planner.origins)
        is_costly = right_node.total_cost >= COST_MIN or bool(depends_on)
        if is_costly and not above and not left_want.whole_runs and want.rows <= rows * SHARE_MAX:
            left_node = sorted_leader(planner, left_node, left_plan, left_want)
        planner.read_shares[id(left_node)] = read_share(planner, left_node, want, rows)
    node = join_nodes(
        planner,
        kind,
        left_node,
        right_node,
        on,
        needed | used_columns(tuple(above)),
        logical=right_plan,
        depends_on=depends_on,
        side=side,
    )
    return planner.finish(node, above)


def _refuse_locks(planner: Planner, nullable: set[int]) -> None:
    """Refuse to lock rows that may not be there (0A000)."""
    found = next((s for column, s in planner.locked.items() if column in nullable), None)
    if found is not None:
        raise FeatureNotSupported(
            f"FOR {found.upper()} cannot be applied to the nullable side of an outer join"
        )


def _simplified(plan: b.JoinPlan, conditions: list[Any]) -> str:
    """Turn an outer join into a stricter one when a condition above refuses NULL-extended rows."""
    kind: str = plan.kind
    if kind == "inner" or not conditions:
        return kind
    left = {c.id for c in plan.left.columns}
    right = {c.id for c in plan.right.columns}
    refused: set[int] = set()
    for condition in conditions:
        refused |= refused_nulls(condition)
    if kind in {"left", "full"} and refused & right:
        kind = {"left": "inner", "full": "right"}[kind]
    if kind in {"right", "full"} and refused & left:
        kind = {"right": "inner", "full": "left"}[kind]
    return kind


# Methods.


def join_nodes(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    conditions: list[Any],
    needed: set[int],
    *,
    logical: Any = None,
    depends_on: set[int] | frozenset[int] = frozenset(),
    side: RepeatedSide | None = None,
) -> PlanNode:
    """Join two planned inputs by the cheapest method that can do this kind of join.

    ``side`` can plan the right one anew.
    """
    left_columns, right_columns = set(left.layout), set(right.layout)
    given = conditions
    keys, key_conditions, residual = [], [], []
    for condition in conditions:
        key = equality_sides(condition, left_columns, right_columns)
        if key is None:
            residual.append(condition)
        else:
            keys.append(key)
            key_conditions.append(_oriented(condition, key))
    equalities = [c for c in conditions if c not in residual]
    semi = kind in {"semi", "anti"}
    output = [c for c in left.layout if c in needed or semi]
    if not semi:
        output += [c for c in right.layout if c in needed]
    if joins_nothing(kind, left, right, conditions):
        planner.nodes += (left, right)
        return planner.sealed(empty_node(output))
    rows = _join_rows(planner, kind, left, right, conditions)
    node: PlanNode
    if planner.searchable and not keys and not depends_on and kind not in {"full", "right"}:
        searched = plan_searched_side(planner, left, right, conditions)
        if searched is None and kind == "inner":
            searched = plan_searched_side(planner, right, left, conditions)
            left = left if searched is None else right
        if searched is not None:
            right, logical, taken = searched
            conditions = [c for c in conditions if not any(c is each for each in taken)]
            depends_on = used_columns(tuple(taken)) & set(left.layout)
    if planner.hierarchies and keys and not depends_on and kind not in {"full", "right"}:
        looked_up = plan_looked_up(planner, left, right, logical, keys, equalities)
        if looked_up is not None:
            right, conditions = looked_up, residual
            depends_on = used_columns(tuple(equalities)) & left_columns
    if (
        side is not None
        and not depends_on
        and kind not in {"full", "right"}
        and _is_better_repeated(planner, left, right, side, keys, conditions, is_semi=semi)
    ):
        taken, logical = side.taken(conditions), side.logical
        planner.discard(right)
        right = side.plan(taken)
        conditions = [c for c in conditions if not any(c is each for each in taken)]
        depends_on = used_columns(tuple(taken)) & left_columns
    if depends_on:
        # The right side may have taken any of the join's conditions, and others from above.
        repeated = logical, *given, *planner.conditions_of.get(id(logical), ())
        node = _dependent(planner, kind, left, right, conditions, output, depends_on, logical)
        node.has_lanes = reads_tables(logical) and may_run_ahead(repeated)
    else:
        node = (
            _try_virtual_join(planner, kind, left, right, keys, conditions, output, logical)
            or _try_index_join(planner, kind, left, right, keys, conditions, output, logical)
            or _hash_or_loop(planner, kind, left, right, keys, key_conditions, residual, output)
        )
    node.rows = rows
    node.startup_cost += node.children[0].startup_cost
    planner.read_shares[id(node)] = planner.read_shares.get(id(node.children[0]), 1.0)
    node.width = left.width + (0 if semi else right.width)
    planner.nodes += (node, left, right)
    safe = (
        planner.non_null.get(id(left), frozenset())
        if kind in {"inner", "left", "semi", "anti"}
        else frozenset()
    )
    if kind == "inner":
        safe |= planner.non_null.get(id(right), frozenset())
    planner.non_null[id(node)] = safe
    if conditions and isinstance(node, DependentJoinNode):
        node.details.append(("Join Filter", conditions))
    return node


def _rows_read(planner: Planner, left: PlanNode) -> float:
    return left.rows * planner.read_shares.get(id(left), 1.0)


def _is_better_repeated(
    planner: Planner,
    left: PlanNode,
    right: PlanNode,
    side: RepeatedSide,
    keys: list[JoinKey],
    conditions: list[Any],
    *,
    is_semi: bool,
) -> bool:
    lookup = None
    if keys and may_look_up(side.logical, right):
        lookup = find_lookup(side.logical, keys, planner.origins)
    if is_semi:
        side.end_at_first_match(conditions, lookup)
    if lookup is not None and len(keys) == len(conditions) and not side.ends_at_first_match:
        return False
    runs = _rows_read(planner, left)
    rival = join_cost(runs, right, keys, lookup)
    if side.cost(right, conditions, runs, rival, has_keys=bool(keys)) >= rival:
        return False
    return not used_columns(tuple(side.taken(conditions))).isdisjoint(left.layout)


def _join_rows(
    planner: Planner, kind: str, left: PlanNode, right: PlanNode, conditions: list[Any]
) -> float:
    rows = max(1.0, left.rows * right.rows * est.combined(conditions, planner.origins))
    if kind in {"left", "full"}:
        rows = max(rows, left.rows)
    if kind == "full":
        rows = max(rows, right.rows)
    if kind in {"semi", "anti"}:
        rows = max(1.0, left.rows * 0.5)
    return rows


def _oriented(condition: Any, key: JoinKey) -> Any:
    """Write an equality with the left input's side first, as EXPLAIN does."""
    if not isinstance(condition, b.CallExpr):
        return condition
    one, other = condition.args
    if are_mixed(one.type, other.type) or used_columns(one) == used_columns(key.left):
        return condition
    return replace(condition, args=(other, one))


def _both(conditions: list[Any]) -> Any:
    if not conditions:
        return None
    if len(conditions) == 1:
        return conditions[0]
    return b.BoolExpr("and", tuple(conditions), conditions[0].type)


def _hash_or_loop(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    keys: list[JoinKey],
    conditions: list[Any],
    residual: list[Any],
    output: list[int],
) -> JoinNode:
    if residual and kind in {"inner", "left"}:
        own = _volatile_on(residual, set(right.layout), {*left.layout, *right.layout})
        right = planner.finish(right, own)
        residual = [c for c in residual if c not in own]
    # A leader stays on the left, unless a large input would have to fit in memory for that.
    is_leader = _rows_read(planner, left) < left.rows and (bool(keys) or right.rows < MANY_ROWS)
    if kind == "inner" and right.rows > left.rows * 1.5 and not is_leader:
        left, right = right, left
        keys = [JoinKey(k.right, k.left, k.type, k.null_safe) for k in keys]
        conditions = [_oriented(c, k) for c, k in zip(conditions, keys, strict=True)]
    if planner.avoids("hashjoin") and not planner.avoids("nestloop"):
        keys, conditions, residual = [], [], conditions + residual
    shape = JoinShape(kind, tuple(keys), left.layout, right.layout, _both(residual), tuple(output))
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


def _dependent(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    conditions: list[Any],
    output: list[int],
    depends_on: set[int] | frozenset[int],
    logical: Any,
) -> DependentJoinNode:
    shape = JoinShape(
        kind, (), left.layout, right.layout, _both(conditions), tuple(output), paired=True
    )
    probe = probe_function(shape, planner.plan_subquery)
    at = {column: number for number, column in enumerate(left.layout)}
    parameters = [(column, at[column]) for column in sorted(depends_on)]
    node = DependentJoinNode(
        output,
        left,
        right,
        kind,
        code(probe),
        parameters,
        has_volatile_right=is_volatile(logical),
        has_volatile_condition=is_volatile(tuple(conditions)),
    )
    node.total_cost = left.total_cost + left.rows * max(right.total_cost, est.CPU_TUPLE)
    node.order = left.order
    node.sub_plans += probe.sub_plans
    planner.constants[id(node)] = planner.constants.get(id(left), frozenset())
    return node


def _try_virtual_join(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    keys: list[JoinKey],
    conditions: list[Any],
    output: list[int],
    logical: Any,
) -> JoinNode | None:
    """Return a join that finds a system table's rows by some columns, if it has such columns.

    That is never much slower than a hash join: rows by value are kept as long as the catalog.
    """
    if kind not in {"inner", "left", "semi", "anti"} or type(right) is not VirtualScanNode:
        return None
    found = find_virtual_lookup(logical, right, keys, planner.origins)
    if found is None or (right.keys and right.total_cost < left.rows * est.CPU_TUPLE):
        return None
    outer = [key.left for key in found.keys.values()]
    compiled = key_rows_function(outer, left.layout, planner.plan_subquery, hashed=False)
    shape = JoinShape(
        kind, (), left.layout, right.layout, _both(conditions), tuple(output), paired=True
    )
    probe = probe_function(shape, planner.plan_subquery)
    finder = VirtualRowFinder(right)
    node = IndexJoinNode(output, left, right, kind, code(probe), finder=finder, keys=code(compiled))
    right.joined = tuple(found.keys)
    inner = {logical.columns[position].id for position in found.keys}
    right.details.insert(0, ("Index Cond", [c for c in conditions if _mentions(c, inner)]))
    node.total_cost = left.total_cost + left.rows * est.CPU_TUPLE
    node.order = left.order
    node.sub_plans += probe.sub_plans
    planner.constants[id(node)] = planner.constants.get(id(left), frozenset())
    return node


def _try_index_join(
    planner: Planner,
    kind: JoinKind,
    left: PlanNode,
    right: PlanNode,
    keys: list[JoinKey],
    conditions: list[Any],
    output: list[int],
    logical: Any,
) -> JoinNode | None:
    """Return an index join if the right side is a table with a fitting index, for few left rows."""
    if (
        kind not in {"inner", "left", "semi", "anti"}
        or not keys
        or not may_look_up(logical, right)
        or planner.avoids("nestloop")
    ):
        return None
    found = find_lookup(logical, keys, planner.origins)
    if found is None:
        return None
    runs = _rows_read(planner, left)
    searches = left.rows
    if len(keys) == 1 and found.rows_per_key > 1:
        searches = different_values(planner, keys[0].left, left.rows)
    if found.cost(min(runs, searches)) > hash_cost(runs, right) and not planner.avoids("hashjoin"):
        return None
    assert isinstance(right, TableScanNode)
    index, columns = found.index, found.columns
    by_column = {k.right.id: k.left for k in keys if isinstance(k.right, b.ColumnVar)}
    key_values = [by_column[column] for column in columns]
    compiled = key_rows_function(key_values, left.layout, planner.plan_subquery, hashed=False)
    residual = _both(conditions)
    shape = JoinShape(kind, (), left.layout, right.layout, residual, tuple(output), paired=True)
    probe = probe_function(shape, planner.plan_subquery)
    access = table_access(planner.catalog, behind_guard(logical).table)
    index_id = PRIMARY_INDEX_ID if index is None else index.index_id
    finder = StoredRowFinder(access, None if found.is_whole_key else index_id, right.columns)
    node = IndexJoinNode(output, left, right, kind, code(probe), finder=finder, keys=code(compiled))
    right.index_join_name = index.name if index is not None else right.clustering_name()
    right.details.insert(0, ("Index Cond", [c for c in conditions if _mentions(c, set(columns))]))
    node.total_cost = left.total_cost + found.cost(searches)
    node.order = left.order
    node.sub_plans += probe.sub_plans
    planner.constants[id(node)] = planner.constants.get(id(left), frozenset())
    return node


def _mentions(condition: Any, columns: set[int]) -> bool:
    return bool(used_columns(condition) & columns)

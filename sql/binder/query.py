"""SELECT, VALUES and set operations: from the syntax to a logical plan.

The plan of a SELECT is, from the bottom: FROM, WHERE, grouping, HAVING, windows, set-returning
functions, the projection (with hidden sort keys), DISTINCT, ORDER BY, row locks, LIMIT, and a
projection that drops hidden columns.

Source: PostgreSQL docs, "SELECT", "VALUES", "Combining Queries".
"""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from typing import TYPE_CHECKING, Any

from sql.ast.query import (
    Expression,
    FieldSelect,
    GroupingSet,
    RowConstructor,
    Select,
    SetOperation,
    Star,
    Values,
)
from sql.binder.bound import (
    BoundExpr,
    ColumnVar,
    Const,
    DistinctPlan,
    FilterPlan,
    LimitPlan,
    LockPlan,
    LogicalPlan,
    OutputColumn,
    ProjectPlan,
    ProjectSet,
    RowExpr,
    RowLock,
    Scan,
    SetOperationPlan,
    SortItem,
    SortPlan,
    ValuesPlan,
    WithPlan,
)
from sql.binder.calling.grouping import Grouping
from sql.binder.calling.windows import (
    bind_windows,
    group_windows,
    plan_windows,
    scope_has,
    window_keys,
)
from sql.binder.clauses.cte import bind_with
from sql.binder.clauses.from_clause import bind_from
from sql.binder.clauses.locking import STRENGTH_WORDS, HandedOnClause, bind_locks, check_locking
from sql.binder.coerce import (
    coerce,
    coerce_to_boolean,
    coerce_to_common,
    coerce_to_required,
    common_type_of,
    common_typmod,
    resolve_unknown,
)
from sql.binder.collations.assignment import assign_collations
from sql.binder.dispatch import bind
from sql.binder.expressions.current_row import row_key_entries
from sql.binder.outputs import check_widths, output_expression, with_types
from sql.binder.row_shapes import has_rows, record_shape
from sql.binder.scopes.scope import Scope, item_over
from sql.binder.scopes.select_context import SelectContext, WindowSpec
from sql.binder.sorting import require_equality
from sql.binder.state import BindState, BoundQuery, Recorder, note_bound, var_of
from sql.binder.targets import (
    SortEntry,
    TargetEntry,
    bind_distinct_on,
    bind_order_by,
    bind_targets,
    check_distinct,
    expand_row_items,
    find_target,
    note_targets,
    sort_items,
)
from sql.binder.tree import expression_key, location, walk
from sql.binder.writes.rewriting import bind_modification
from sql.errors import (
    FeatureNotSupported,
    GroupingError,
    InvalidColumnReference,
    InvalidRecursion,
    SqlSyntaxError,
    TooManyColumns,
    WindowingError,
)
from sql.span import NO_SPAN, Span
from sql.types.catalog import INT8, UNKNOWN

if TYPE_CHECKING:
    from sql.ast.query import DmlStatement
    from sql.binder.scopes.select_context import SetCall
    from sql.types.base import SqlType

CUBE_ELEMENTS_MAX = 12
GROUPING_SETS_MAX = 4096
COLUMNS_MAX = 1664
_NO_ORIGIN = (0, 0)


def bind_query(
    state: BindState, node: DmlStatement, parent: Scope | None, *, resolve: bool = True
) -> BoundQuery:
    """Bind a query below ``parent``; with ``resolve`` unknown output columns become text."""
    if node.pins is not None and node.pins is not state.pins:
        with state.stored(node.pins, is_body=True):
            return bind_query(state, node, parent, resolve=resolve)
    kind = type(node)
    if kind is Select:
        return bind_select(state, node, parent, resolve=resolve)  # type: ignore[arg-type]
    if kind is Values:
        return _bind_values(state, node, parent)  # type: ignore[arg-type]
    if kind is SetOperation:
        return _bind_set_operation(state, node, parent)  # type: ignore[arg-type]
    return bind_modification(state, node, parent)


# --- SELECT ---


def bind_select(
    state: BindState, node: Select, parent: Scope | None, *, resolve: bool
) -> BoundQuery:
    """Bind one SELECT."""
    scope = Scope(parent)
    select = scope.select = SelectContext()
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    if node.into is not None:
        raise SqlSyntaxError("SELECT ... INTO is not allowed here", span=node.into.span)
    scope.locking = node.locking
    plan = bind_from(state, node.from_items, scope)
    select.windows += map(WindowSpec, node.windows)
    scope.clause = "select"
    entries = bind_targets(state, node.targets, scope)
    if len(entries) > COLUMNS_MAX:
        raise TooManyColumns(f"target lists can have at most {COLUMNS_MAX} entries")
    if node.where is not None:
        scope.clause = "where"
        condition = coerce_to_boolean(state, bind(state, node.where, scope), "WHERE")
        if state.recorder is not None:
            state.recorder.bound[id(node.where)] = condition
        plan = FilterPlan(plan, condition)
    having: BoundExpr | None = None
    if node.having is not None:
        scope.clause = "having"
        having = coerce_to_boolean(state, bind(state, node.having, scope), "HAVING")
    order: list[SortEntry] = []
    if node.order_by:
        scope.clause = "order"
        order = bind_order_by(state, node.order_by, entries, scope)
    groups: list[BoundExpr] = []
    sets: list[tuple[int, ...]] | None = None
    if node.group_by:
        scope.clause = "group"
        groups, sets = _bind_group_by(state, node, entries, scope)
    keys: list[int] | None = None
    if node.distinct_on is not None:
        scope.clause = "distinct"
        if node.distinct_on:
            keys = bind_distinct_on(state, node.distinct_on, entries, order, scope)
        else:
            check_distinct(state, entries, order)
    limit, offset = _bind_limits(state, node, scope)
    if select.windows:
        bind_windows(state, scope)
    if resolve:
        for entry in entries:
            if entry.expression.type is UNKNOWN:
                entry.expression = resolve_unknown(state, entry.expression)
    if select.aggregates and scope.reads_itself:
        raise InvalidRecursion(
            "aggregate functions are not allowed in a recursive query's recursive term",
            span=select.first_aggregate,
        )
    grouped = bool(node.group_by or select.aggregates or having is not None or select.groupings)
    if node.locking:
        check_locking(node, select, grouped=grouped)
    if (recorder := state.recorder) is not None:
        is_matched = grouped or node.distinct_on is not None
        note_targets(recorder.matched if is_matched else recorder.bound, node.targets, entries)
        if having is not None:
            recorder.matched[id(node.having)] = having
    if grouped:
        if groups and select.sets:
            # Set-returning calls in GROUP BY are evaluated before the rows are grouped.
            plan = _project_sets(plan, _used_sets(select.sets, groups))
        plan = _group(state, plan, scope, entries, having, groups, sets)
    if select.windows:
        if early := _used_sets(select.sets, window_keys(select.windows)):
            # Set-returning calls in the windows' keys are evaluated before the windows, and all
            # others after them.
            plan = _project_sets(plan, early)
            returned = {call.column.id for call in early}
            select.sets = [call for call in select.sets if call.column.id not in returned]
        plan = plan_windows(plan, select.windows)
    late: list[SetCall] = []
    if select.sets:
        if keys is not None and order and not _sorts_sets(select.sets, entries, order, keys):
            late = select.sets
        else:
            plan = _project_sets(plan, select.sets)
    is_outermost = parent is None and not node.order_by and node.distinct_on is None
    locks = bind_locks(state.needs, node.locking, node.from_items, scope) if node.locking else ()
    if node.keeps_keys and not (grouped or select.sets or select.windows):
        entries += row_key_entries(state, node, scope, entries, locks)
    builder = _Projection(state, plan, entries, late, is_outermost=is_outermost)
    for lock in locks:
        builder.pass_through(lock.scan)
    plan = builder.plan()
    plan = _finish(builder, plan, node, order, keys, limit, offset, locks)
    if definitions:
        plan = WithPlan(definitions, plan)
    return BoundQuery(plan, builder.visible)


def _group(
    state: BindState,
    plan: LogicalPlan,
    scope: Scope,
    entries: list[TargetEntry],
    having: BoundExpr | None,
    groups: list[BoundExpr],
    sets: list[tuple[int, ...]] | None,
) -> LogicalPlan:
    select = scope.select
    assert select is not None
    grouping = Grouping(state, scope, groups, sets)
    grouping.check_groupings(select)
    for entry in entries:
        entry.expression = grouping.output(entry.expression)
    if having is not None:
        having = grouping.over_groups(having)
    group_windows(select.windows, grouping)
    used = [*(e.expression for e in entries), *window_keys(select.windows)]
    select.sets = _used_sets(select.sets, used)
    for call in select.sets:
        call.call = grouping.over_groups(call.call)  # type: ignore[assignment]
    plan = grouping.plan(plan, select)
    return plan if having is None else FilterPlan(plan, having)


def _project_sets(plan: LogicalPlan, calls: list[SetCall]) -> LogicalPlan:
    for level in sorted({s.level for s in calls}):
        sets = tuple((s.column, s.call) for s in calls if s.level == level)
        plan = ProjectSet(plan, sets, plan.columns + tuple(c for c, _ in sets))
    return plan


def _used_sets(calls: list[SetCall], expressions: list[BoundExpr]) -> list[SetCall]:
    """Return the set-returning calls that expressions use, also through each other."""
    used = {n.id for e in expressions for n in walk(e) if type(n) is ColumnVar}
    for call in sorted(calls, key=lambda c: -c.level):
        if call.column.id in used:
            used |= {n.id for n in walk(call.call) if type(n) is ColumnVar}
    return [c for c in calls if c.column.id in used]


def _sorts_sets(
    calls: list[SetCall], entries: list[TargetEntry], order: list[SortEntry], keys: list[int]
) -> bool:
    """Tell whether a set-returning call decides which rows DISTINCT ON keeps."""
    targets = {*keys, *(e.target for e in order)}
    return bool(_used_sets(calls, [entries[t].expression for t in targets]))


def _resolve_row(state: BindState, row: RowExpr, *, is_outermost: bool) -> BoundExpr:
    """Give a row's unknown fields a type; literals that only go to the client keep theirs."""
    if not is_outermost:
        return resolve_unknown(state, row)
    items = tuple(
        item if type(item) is Const else resolve_unknown(state, item) for item in row.items
    )
    return replace(row, items=items)


class _Projection:
    """Builds the ProjectPlan of a SELECT from its entries, visible ones first.

    ``late`` set-returning calls, and what uses them, are computed by ``expand`` after DISTINCT ON
    has chosen its rows.
    """

    def __init__(
        self,
        state: BindState,
        source: LogicalPlan,
        entries: list[TargetEntry],
        late: list[SetCall],
        *,
        is_outermost: bool,
    ) -> None:
        self._source = source
        self._late = late
        origins = state.plan_columns.origins
        self.outputs: list[BoundExpr] = []
        self._columns: list[OutputColumn] = []
        self._expressions: list[BoundExpr] = []
        visible: list[OutputColumn] = []
        for entry in entries:
            expression = entry.expression
            table_oid = number = 0
            if type(expression) is ColumnVar:
                table_oid, number = origins.get(expression.id, _NO_ORIGIN)
            elif type(expression) is RowExpr:
                expression = _resolve_row(state, expression, is_outermost=is_outermost)
            column = state.plan_columns.new(
                entry.name, expression.type, expression.typmod, table_oid, number
            )
            if has_rows(expression.type):
                shape = record_shape(state, expression)
                if shape is not None:
                    state.plan_columns.record_shapes[column.id] = shape
            self._columns.append(column)
            self._expressions.append(expression)
            self.outputs.append(var_of(column))
            if not entry.hidden:
                visible.append(column)
        self.visible = tuple(visible)

    @property
    def has_hidden(self) -> bool:
        """Tell whether there is anything to drop at the end."""
        return len(self._columns) > len(self.visible)

    def pass_through(self, scan: Scan) -> None:
        """Keep all of a scan's columns, under their own ids, for row locks."""
        for column in scan.columns:
            self._columns.append(column)
            self._expressions.append(var_of(column))

    def plan(self) -> ProjectPlan:
        """Return the projection, without what is late but with what that will need."""
        if not self._late:
            return ProjectPlan(self._source, tuple(self._expressions), tuple(self._columns))
        pairs = [
            (e, c)
            for e, c in zip(self._expressions, self._columns, strict=True)
            if not _used_sets(self._late, [e])
        ]
        used = {
            n.id
            for e in (*self._expressions, *(call.call for call in self._late))
            for n in walk(e)
            if type(n) is ColumnVar
        }
        pairs += [(var_of(c), c) for c in self._source.columns if c.id in used]
        return ProjectPlan(self._source, tuple(e for e, _ in pairs), tuple(c for _, c in pairs))

    def expand(self, plan: LogicalPlan) -> LogicalPlan:
        """Compute what is late, over the rows that are left of the projection's."""
        if not self._late:
            return plan
        expressions = tuple(
            e if _used_sets(self._late, [e]) else var_of(c)
            for e, c in zip(self._expressions, self._columns, strict=True)
        )
        return ProjectPlan(_project_sets(plan, self._late), expressions, tuple(self._columns))


def _finish(
    builder: _Projection,
    plan: LogicalPlan,
    node: Select,
    order: list[SortEntry],
    keys: list[int] | None,
    limit: BoundExpr | None,
    offset: BoundExpr | None,
    locks: tuple[RowLock, ...],
) -> LogicalPlan:
    items = sort_items(order, builder.outputs)
    if keys is not None:
        sorted_on = {e.target for e in order}
        rest = tuple(SortItem(builder.outputs[k]) for k in keys if k not in sorted_on)
        plan = SortPlan(plan, (*items, *rest))
        compared = tuple(builder.outputs[k] for k in keys)
        plan = builder.expand(DistinctPlan(plan, compared, has_order_by=bool(items)))
    else:
        if node.distinct_on is not None:
            plan = DistinctPlan(plan)
        if items:
            plan = SortPlan(plan, items)
    if locks or (node.locking and LockPlan in map(type, walk(plan))):
        plan = LockPlan(plan, locks, all(type(each) is HandedOnClause for each in node.locking))
    if node.with_ties and not items:
        raise SqlSyntaxError("WITH TIES cannot be specified without ORDER BY clause")
    if limit is not None or offset is not None:
        plan = LimitPlan(plan, limit, offset, items if node.with_ties else ())
    if builder.has_hidden:
        visible = builder.visible
        plan = ProjectPlan(plan, tuple(var_of(c) for c in visible), visible)
    return plan


def _bind_limits(
    state: BindState, node: Select | Values | SetOperation, scope: Scope
) -> tuple[BoundExpr | None, BoundExpr | None]:
    if node.limit is None and node.offset is None:
        return None, None
    offset = _bind_limit(state, node.offset, scope, "OFFSET")
    limit = _bind_limit(state, node.limit, scope, "LIMIT")
    if node.with_ties and limit is None:
        # Without ties NULL stands for ALL; with them it is refused when the query runs.
        limit = Const(None, INT8)
    return limit, offset


def _bind_limit(
    state: BindState, node: Expression | None, scope: Scope, word: str
) -> BoundExpr | None:
    if node is None:
        return None
    scope.clause = word.lower()
    result = coerce_to_required(state, bind(state, node, scope), INT8, word)
    if type(result) is Const:
        return None if result.value is None else result
    for inner in walk(result):
        if type(inner) is ColumnVar and scope_has(scope, inner.id):
            # The columns that a join has merged have no place of their own.
            place = inner.span if inner.span.start >= 0 else location(result)
            message = f"argument of {word} must not contain variables"
            raise InvalidColumnReference(message, span=place)
    return result


# --- GROUP BY ---


def _bind_group_by(
    state: BindState, node: Select, entries: list[TargetEntry], scope: Scope
) -> tuple[list[BoundExpr], list[tuple[int, ...]] | None]:
    has_sets = any(isinstance(item, GroupingSet) for item in node.group_by)
    binder = _GroupBinder(state, entries, scope, has_sets=has_sets)
    factors = [binder.expand(item) for item in node.group_by]
    # Hidden entries were only a way to find equal expressions: grouping keeps its own list.
    while entries and entries[-1].hidden and len(entries) > binder.entry_count:
        entries.pop()
    if not has_sets:
        return binder.groups, None
    total = 1
    for factor in factors:
        total *= len(factor)
    if total > GROUPING_SETS_MAX:
        raise TooManyColumns(f"too many grouping sets present (maximum {GROUPING_SETS_MAX})")
    sets: list[tuple[int, ...]] = []
    for combination in product(*factors):
        merged = tuple(dict.fromkeys(i for part in combination for i in part))
        if not node.group_distinct or sorted(merged) not in [sorted(s) for s in sets]:
            sets.append(merged)
    return binder.groups, sets


class _GroupBinder:
    def __init__(
        self, state: BindState, entries: list[TargetEntry], scope: Scope, *, has_sets: bool
    ) -> None:
        self._state = state
        self._entries = entries
        self._scope = scope
        self.entry_count = len(entries)
        self.groups: list[BoundExpr] = []
        self._by_key: dict[Any, int] = {}
        self._has_sets = has_sets

    def expand(self, node: Expression) -> list[tuple[int, ...]]:
        """Return the grouping sets of one GROUP BY item, as indexes into ``groups``."""
        if isinstance(node, RowConstructor) and not node.explicit:
            return [tuple(self._index(i) for i in node.items)]
        if not isinstance(node, GroupingSet):
            return [(self._index(node),)]
        if node.kind == "empty":
            return [()]
        if node.kind == "sets":
            return [s for item in node.items for s in self.expand(item)]
        parts = [self._element(item) for item in node.items]
        if node.kind == "rollup":
            return [tuple(i for part in parts[:n] for i in part) for n in range(len(parts), -1, -1)]
        if len(parts) > CUBE_ELEMENTS_MAX:
            raise TooManyColumns(f"CUBE is limited to {CUBE_ELEMENTS_MAX} elements", span=node.span)
        return [
            tuple(i for bit, part in enumerate(parts) if mask >> bit & 1 for i in part)
            for mask in range((1 << len(parts)) - 1, -1, -1)
        ]

    def _element(self, node: Expression) -> tuple[int, ...]:
        return self.expand(node)[0]

    def _index(self, node: Expression) -> int:
        target = find_target(self._state, node, self._entries, self._scope, "GROUP BY")
        entry = self._entries[target]
        entry.expression = resolve_unknown(self._state, entry.expression)
        expression = entry.expression
        self._check(expression, node)
        require_equality(self._state, expression, span=node.span)
        # Of two equal outputs a grouping set may have one, and leave the other NULL.
        key = target if self._has_sets else expression_key(expression)
        index = self._by_key.get(key)
        if index is None:
            index = self._by_key[key] = len(self.groups)
            self.groups.append(expression)
        return index

    def _check(self, expression: BoundExpr, node: Expression) -> None:
        """Refuse aggregates and window calls that came in by an output name or position."""
        select = self._scope.select
        assert select is not None
        if not select.aggregates and not select.windows:
            return
        aggregates = {c.id for c, _ in select.aggregates}
        windows = {c.id for w in select.windows for c, _ in w.calls}
        for inner in walk(expression):
            if type(inner) is ColumnVar:
                if inner.id in aggregates:
                    raise GroupingError(
                        "aggregate functions are not allowed in GROUP BY", span=inner.span
                    )
                if inner.id in windows:
                    raise WindowingError(
                        "window functions are not allowed in GROUP BY", span=inner.span
                    )
        assert node is not None


# --- VALUES ---


def bind_value_rows(
    state: BindState, rows: tuple[tuple[Expression, ...], ...], scope: Scope
) -> list[list[BoundExpr]]:
    """Bind the rows of VALUES, which must have one length."""
    scope.clause = "values"
    result: list[list[BoundExpr]] = []
    for row in rows:
        result.append(expand_row_items(state, row, scope))
        if len(result[-1]) != len(result[0]):
            raise SqlSyntaxError(
                "VALUES lists must all be the same length",
                span=row[0].span if row else NO_SPAN,
            )
    return result


def _bind_values(state: BindState, node: Values, parent: Scope | None) -> BoundQuery:
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    rows = bind_value_rows(state, node.rows, scope)
    columns = []
    for position in range(len(rows[0])):
        column = [row[position] for row in rows]
        common = common_type_of(state.resolver, column, "VALUES")
        coerced = [coerce_to_common(state, e, common, "VALUES") for e in column]
        for row, expression in zip(rows, coerced, strict=True):
            row[position] = expression
        columns.append(
            state.plan_columns.new(f"column{position + 1}", common, common_typmod(coerced, common))
        )
    if state.recorder is not None:
        for written, row in zip(node.rows, rows, strict=True):
            if not any(isinstance(item, Star | FieldSelect) for item in written):
                note_bound(state.recorder, written, row)
    outputs = tuple(columns)
    plan: LogicalPlan = ValuesPlan(tuple(tuple(r) for r in rows), outputs, "*VALUES*")
    plan = _order_and_limit(state, plan, outputs, node, scope)
    if definitions:
        plan = WithPlan(definitions, plan)
    return BoundQuery(plan, outputs)


def _order_and_limit(
    state: BindState,
    plan: LogicalPlan,
    outputs: tuple[OutputColumn, ...],
    node: Values | SetOperation,
    scope: Scope,
) -> LogicalPlan:
    """Add ORDER BY and LIMIT over a VALUES list or a set operation."""
    is_set = isinstance(node, SetOperation)
    items: tuple[SortItem, ...] = ()
    if node.order_by:
        scope.items = [item_over("" if is_set else "*VALUES*", [c.name for c in outputs], outputs)]
        scope.clause = "order"
        entries = [TargetEntry(c.name, var_of(c)) for c in outputs]
        order = bind_order_by(state, node.order_by, entries, scope)
        for sort in order:
            if sort.target >= len(outputs) and is_set:
                raise FeatureNotSupported(
                    "invalid UNION/INTERSECT/EXCEPT ORDER BY clause",
                    span=location(entries[sort.target].expression),
                    detail="Only result column names can be used, not expressions or functions.",
                    hint="Add the expression/function to every SELECT, "
                    "or move the UNION into a FROM clause.",
                )
        items = sort_items(order, [e.expression for e in entries])
        plan = SortPlan(plan, items)
    limit, offset = _bind_limits(state, node, scope)
    if limit is not None or offset is not None:
        plan = LimitPlan(plan, limit, offset, items if node.with_ties else ())
    return plan


# --- set operations ---


def _bind_set_operation(state: BindState, node: SetOperation, parent: Scope | None) -> BoundQuery:
    scope = Scope(parent)
    definitions = () if node.with_clause is None else bind_with(state, node.with_clause, scope)
    if node.locking:
        word = STRENGTH_WORDS[node.locking[0].strength]
        raise FeatureNotSupported(f"{word} is not allowed with UNION/INTERSECT/EXCEPT")
    left = bind_query(state, node.left, scope, resolve=False)
    right = bind_query(state, node.right, scope, resolve=False)
    plan, outputs = combine(state, node, left, right)
    if state.collated and node.order_by:
        # A conflict between the sides comes before what ORDER BY may have wrong.
        assign_collations(state, plan)
    plan = _order_and_limit(state, plan, outputs, node, scope)
    if definitions:
        plan = WithPlan(definitions, plan)
    return BoundQuery(plan, outputs)


def _note_literals(
    state: BindState, recorder: Recorder, branch: Select, outputs: list[OutputColumn]
) -> None:
    """Tell a view which types the bare literals in a branch of a set operation have got."""
    if len(branch.targets) == len(outputs):
        for target, column in zip(branch.targets, outputs, strict=True):
            for noted in recorder.bound, recorder.matched:
                literal = noted.get(id(target.expression))
                if type(literal) is Const and literal.type is UNKNOWN:
                    noted[id(target.expression)] = coerce(state, literal, column.type)


def combine(
    state: BindState, node: SetOperation, left: BoundQuery, right: BoundQuery
) -> tuple[LogicalPlan, tuple[OutputColumn, ...]]:
    """Bring both sides of a set operation to common types and join them."""
    word = node.operator.upper()
    check_widths(node, left, right)
    outputs = []
    compared: list[tuple[SqlType, Span]] = []
    pairs = zip(left.columns, right.columns, strict=True)
    for index, (a, b) in enumerate(pairs):
        sides = (output_expression(left, index), output_expression(right, index))
        common = common_type_of(state.resolver, sides, word)
        typmod = a.typmod if a.type is common and b.type is common and a.typmod == b.typmod else -1
        column = state.plan_columns.new(a.name, common, typmod)
        is_second = sides[0].type is not common and sides[1].type is common
        compared.append((common, location(sides[is_second])))
        shape = state.plan_columns.record_shapes.get(a.id)
        if shape is not None:
            state.plan_columns.record_shapes[column.id] = shape
        outputs.append(column)
    left_plan = with_types(state, left, outputs, word)
    right_plan = with_types(state, right, outputs, word)
    for branch in node.left, node.right:
        if state.recorder is not None and isinstance(branch, Select):
            _note_literals(state, state.recorder, branch, outputs)
    if not node.all:
        for common, place in compared:
            require_equality(state, Const(None, common), span=place)
    result = tuple(outputs)
    places = tuple(place for _, place in compared)
    plan = SetOperationPlan(node.operator, node.all, left_plan, right_plan, result, places)
    return plan, result

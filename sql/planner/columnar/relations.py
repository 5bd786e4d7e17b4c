"""Logical plans as the engine's queries.

Filters, projections and joins gather in one FROM and WHERE, so the engine may order the joins;
whatever else there is closes a sub-select. Where the order of rows can be seen it travels along as
sort keys, beginning with a table's clustering key. So the answer is the same each time, and ties
fall as a stable sort has them.
"""

from __future__ import annotations

import re
from itertools import count
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder import bound as b
from sql.executor.columnar import (
    KEY,
    ColumnQuery,
    NotByColumns,
    column_name,
    column_scale,
    copy_name,
    engine_type,
    scale_name,
)
from sql.functions.registry import AggregateFunction
from sql.planner.columnar import aggregates
from sql.planner.columnar.expressions import TEXT_MAX, ExpressionTranslator
from sql.planner.columnar.failures import FailureChecks
from sql.planner.columnar.functions import VARYING
from sql.planner.columnar.values import (
    UNKNOWN_WIDTH,
    EngineValue,
    may_fail,
    one_of,
    output,
    representative,
    type_refusal,
)
from sql.planner.effects import comparisons_first
from sql.planner.members import member_plan, member_scan
from sql.planner.walk import conjuncts, is_volatile, used_columns, walk
from sql.types.catalog import BPCHAR, NUMERIC

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

TABLES_MAX: Final = 40
_LENGTH_HEADER: Final = 4
"""A char(n)'s modifier is so much more than n."""
_UNDECIDED: Final = {"and": "({} IS NOT FALSE)", "or": "({} IS NOT TRUE)", "not": "{}"}
_PARAMETER: Final = re.compile(r"\$(\d+)")


class OrderTerm(NamedTuple):
    """An expression that rows are ordered by, and how."""

    sql: str
    direction: str = "ASC NULLS LAST"


class SelectParts(NamedTuple):
    """Rows in the making: FROM, WHERE, and their order if that was asked for."""

    source: str
    conditions: tuple[str, ...] = ()
    order: tuple[OrderTerm, ...] = ()

    def select(self, items: Sequence[str]) -> str:
        """Return the text that selects expressions of the rows."""
        where = f" WHERE {' AND '.join(self.conditions)}" if self.conditions else ""
        return f"SELECT {', '.join(items) or '1'} FROM {self.source}{where}"


def _order_by(keys: Sequence[OrderTerm]) -> str:
    return f" ORDER BY {', '.join(' '.join(key) for key in keys)}" if keys else ""


class QueryTranslator(ExpressionTranslator):
    """Translates one query.

    Each node's method takes the ids of the columns that are ``needed`` of it, and whether its rows'
    order counts; it leaves those columns in ``columns``.
    """

    def __init__(
        self,
        context: ExecutionContext | None,
        definitions: Mapping[int, b.CteDefinition],
        members: Callable[[b.HierarchyScan], Sequence[Table]],
    ) -> None:
        """``definitions`` are the WITH queries around it that are computed where they are read.

        ``members`` gives those of a hierarchy that have to be read.
        """
        super().__init__(context)
        self._members = members
        self._definitions = dict(definitions)
        self._tables: dict[int, tuple[Table, frozenset[int]]] = {}
        self._names = count(1)
        self._scan_count = 0
        self._checks = FailureChecks()

    def query(self, plan: b.LogicalPlan, layout: Sequence[int], *, is_ordered: bool) -> ColumnQuery:
        """Return the query for some columns of a plan."""
        rows = self._relation(plan, set(layout), is_ordered=is_ordered)
        outputs = [output(self.columns[column]) for column in layout]
        text = rows.select([sql for parts, _ in outputs for sql in parts]) + _order_by(rows.order)
        make_rows = _row_maker([(len(parts), make) for parts, make in outputs])
        checks = list(map(self._with_parameters, self._checks.texts))
        tables = list(self._tables.values())
        return ColumnQuery(*self._with_parameters(text), tables, make_rows, checks)

    def _with_parameters(self, text: str) -> tuple[str, list[Any]]:
        """Renumber a text's parameters: the engine wants all of them used."""
        numbers: dict[int, int] = {}
        text = _PARAMETER.sub(lambda m: f"${numbers.setdefault(int(m[1]), len(numbers) + 1)}", text)
        return text, [self.parameters[number - 1] for number in numbers]

    def subquery(self, plan: b.LogicalPlan, outputs: Callable[[], list[str]] | None) -> str:
        """Return the text of a sub-query; None: only whether it has rows counts."""
        needed = {column.id for column in plan.columns} if outputs else set()
        return self._relation(plan, needed, is_ordered=False).select(outputs() if outputs else ())

    def _relation(self, plan: b.LogicalPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        needed = needed & {column.id for column in plan.columns}
        match plan:
            case b.TableScan():
                rows = self._scan(plan, needed, is_ordered=is_ordered)
            case b.HierarchyScan():
                rows = self._hierarchy(plan, needed, is_ordered=is_ordered)
            case b.FilterPlan():
                rows = self._relation(
                    plan.input, needed | used_columns(plan.condition), is_ordered=is_ordered
                )
                condition = self._condition(plan.condition, rows.conditions)
                rows = rows._replace(conditions=(*rows.conditions, condition))
            case b.ProjectPlan():
                rows = self._project(plan, needed, is_ordered=is_ordered)
            case b.JoinPlan() if not plan.lateral:
                rows = self._join(plan, needed, is_ordered=is_ordered)
            case b.AggregatePlan():
                rows = self._aggregate(plan, needed, is_ordered=is_ordered)
            case b.DistinctPlan() if plan.keys is None:
                groups = tuple((c, b.ColumnVar(c.id, c.type)) for c in plan.columns)
                if is_sorted(plan.input):
                    raise NotByColumns("DISTINCT of sorted rows")
                rows = self._aggregate(
                    b.AggregatePlan(plan.input, groups, ()), needed, is_ordered=is_ordered
                )
            case b.WindowPlan():
                rows = self._window(plan, needed, is_ordered=is_ordered)
            case b.SortPlan():
                rows = self._relation(
                    plan.input, needed | used_columns(plan.keys), is_ordered=is_ordered
                )
                keys = self._sort_keys(plan.keys)
                if not is_ordered:
                    self._check_all(plan, rows, [key.sql for key in keys])
                rows = rows._replace(order=keys + rows.order if is_ordered else ())
            case b.LimitPlan() if not plan.ties:
                rows = self._limit(plan, needed, is_ordered=is_ordered)
            case b.SetOperationPlan() if plan.operator == "union" and plan.all and not is_ordered:
                rows = self._append(plan, needed)
            case b.WithPlan() if all(d.step is None and not d.modifies for d in plan.definitions):
                self._definitions.update((d.cte_id, d) for d in plan.definitions)
                rows = self._relation(plan.body, needed, is_ordered=is_ordered)
            case b.CteScan() if plan.cte_id in self._definitions:
                rows = self._with_query(plan, needed, is_ordered=is_ordered)
            case _:
                raise NotByColumns(_REFUSED.get(type(plan), "rows that are not a table's"))
        if len(rows.source) > TEXT_MAX:
            raise NotByColumns("a very long query")
        return rows

    def _condition(self, condition: b.BoundExpr, before: Sequence[str]) -> str:
        """Return a WHERE or ON for rows that have passed some conditions, and note its checks."""
        sql = self.operand(condition).sql
        if may_fail(sql):
            self._check_parts("{}", comparisons_first(conjuncts(condition)), [*before])
        return sql

    def _check_parts(self, passed: str, parts: Sequence[b.BoundExpr], before: list[str]) -> None:
        """Check operands of AND or OR: each is computed where the earlier ones have ``passed``."""
        for part in parts:
            sql = self.operand(part).sql
            if may_fail(sql) and isinstance(part, b.BoolExpr):
                self._check_parts(_UNDECIDED[part.kind], part.operands, [*before])
            else:
                self._checks.of_condition(sql, before)
            before.append(passed.format(sql))

    def _check_all(self, plan: b.LogicalPlan, rows: SelectParts, values: list[str]) -> None:
        """Check what is computed for all rows of a plan; groups are computed whole anyway."""
        if not any(isinstance(node, b.AggregatePlan) for node in walk(plan)):
            self._checks.of_values(values, rows.source, rows.conditions)

    def _closed(
        self, rows: SelectParts, columns: Iterable[int], tail: str = "", *, keeps_order: bool = True
    ) -> SelectParts:
        """Return rows as a sub-select of some columns; ``tail`` stands behind its WHERE."""
        items = _SelectList(f"t{next(self._names)}")
        for column in sorted(columns):
            self.columns[column] = self.columns[column].with_parts(items.add)
        order = tuple(key._replace(sql=items.add(key.sql)) for key in rows.order if keeps_order)
        return SelectParts(items.source(rows, tail), (), order)

    def _scan(self, scan: b.TableScan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        table, alias = scan.table, f"t{next(self._names)}"
        if table.foreign is not None:
            raise NotByColumns("a foreign table")
        self._scan_count += 1
        if self._scan_count > TABLES_MAX:
            raise NotByColumns("very many tables")
        positions = set(self._tables.get(table.storage_id, (table, ()))[1])
        for column, described in zip(scan.columns, table.columns, strict=True):
            if column.id in needed:
                sql = f"{alias}.{column_name(described.position)}"
                shown = (name := scale_name(described)) and f"{alias}.{name}"
                self.columns[column.id] = EngineValue(
                    sql, column.type.base, _scale(described), shown
                )
                positions.add(described.position)
        self._tables[table.storage_id] = table, frozenset(positions)
        order = (OrderTerm(f"{alias}.{KEY}"),) if is_ordered else ()
        source = self._checks.tables[alias] = f"{copy_name(table.storage_id)} AS {alias}"
        return SelectParts(source, (), order)

    def _hierarchy(
        self, scan: b.HierarchyScan, needed: set[int], *, is_ordered: bool
    ) -> SelectParts:
        """Return the rows of the members; they count as one table, whose keys begin with theirs."""
        members, scan_count = self._members(scan), self._scan_count
        if not members or not needed <= {
            scan.columns[c.position].id for c in scan.table.visible_columns
        }:
            raise NotByColumns("system columns of partitions" if members else "no partition")
        alias, selects = f"t{next(self._names)}", []
        values: dict[int, EngineValue] = {}
        keys: list[str] = []
        for number, member in enumerate(members):
            self._scan_count = scan_count
            own = member_scan(member_plan(scan, member, "", count(-2, -1).__next__))
            rows = self._scan(own, needed, is_ordered=is_ordered)
            items = _SelectList(alias)
            values = {each: self.columns[each].with_parts(items.add) for each in sorted(needed)}
            keys = [items.add(f"encode('{number:06d}') || {key.sql}") for key in rows.order]
            selects.append(items.select(rows))
        self.columns.update(values)
        source = self._checks.tables[alias] = f"({' UNION ALL '.join(selects)}) AS {alias}"
        return SelectParts(source, (), tuple(map(OrderTerm, keys)))

    def _project(self, plan: b.ProjectPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        if is_volatile(plan.expressions):
            raise NotByColumns("a volatile function")
        pairs = zip(plan.columns, plan.expressions, strict=True)
        made = {column.id: expression for column, expression in pairs if column.id in needed}
        rows = self._relation(plan.input, used_columns(tuple(made.values())), is_ordered=is_ordered)
        self.columns.update({column: self.value(e) for column, e in made.items()})
        return rows

    def _join(self, join: b.JoinPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        below = needed | used_columns((join.condition,))
        sides = []
        for plan, nulled_by in ((join.left, "right"), (join.right, "left")):
            rows = self._relation(plan, below, is_ordered=is_ordered)
            if join.kind in (nulled_by, "full"):
                # Its conditions and expressions come before the join makes rows of NULLs.
                own = below & {column.id for column in plan.columns}
                self._check_all(plan, rows, [self.columns[column].sql for column in sorted(own)])
                rows = self._closed(rows, own)
            sides.append(rows)
        left, right = sides
        conditions = left.conditions + right.conditions
        on = "true" if join.condition is None else self._condition(join.condition, conditions)
        if join.kind == "inner":
            source, conditions = f"({left.source} CROSS JOIN {right.source})", (*conditions, on)
        else:
            source = f"({left.source} {join.kind.upper()} JOIN {right.source} ON {on})"
        return SelectParts(source, conditions, left.order + right.order)

    def _aggregate(
        self, plan: b.AggregatePlan, needed: set[int], *, is_ordered: bool
    ) -> SelectParts:
        calls = tuple(call for _, call in plan.aggregates)
        used = used_columns((tuple(e for _, e in plan.groups), calls))
        has_floats = any(call.aggregate.code in aggregates.FLOAT_CODES for call in calls)
        is_by_key = has_floats and _is_one_table(plan.input) and plan.grouping_sets is None
        rows = self._relation(plan.input, used, is_ordered=is_by_key)
        inputs = _SelectList(f"t{next(self._names)}")
        key = inputs.add(rows.order[0].sql) if is_by_key else ""
        made = {c.id: representative(self.value(e)).with_parts(inputs.add) for c, e in plan.groups}
        groups = [value.sql for value in made.values()]
        for column, call in plan.aggregates:
            if call.order_by or call.direct:
                raise NotByColumns(f"aggregate {call.aggregate.name} in an order")
            args = [self.operand(arg) for arg in call.args]
            if call.aggregate.code == "count":  # The engine counts what cannot be NULL unseen.
                self._check_all(plan.input, rows, [arg.sql for arg in args])
            args = [arg.with_parts(inputs.add) for arg in args]
            tail = self._filter(call.filter, inputs)
            made[column.id] = aggregates.aggregate(
                call.aggregate, args, is_distinct=call.distinct, tail=tail, key=key
            )
        order, listed = groups, ", ".join(groups) or "()"
        if plan.grouping_sets is not None:
            if not 0 < len(groups) == len(set(groups)):
                raise NotByColumns("grouping sets without a column, or with one twice")
            sets = (f"({', '.join(groups[at] for at in each)})" for each in plan.grouping_sets)
            order, listed = [f"grouping({listed})", *groups], f"GROUPING SETS ({', '.join(sets)})"
        for column, numbers in plan.grouping_ids:
            sql = f"CAST(grouping({', '.join(groups[at] for at in numbers)}) AS INTEGER)"
            made[column.id] = EngineValue(sql, column.type)
        self.columns.update(made)
        grouped = SelectParts(inputs.source(rows), (), tuple(map(OrderTerm, order)))
        return self._closed(grouped, needed, f" GROUP BY {listed}", keeps_order=is_ordered)

    def _filter(self, condition: b.BoundExpr | None, inputs: _SelectList) -> str:
        return f" FILTER (WHERE {inputs.add(self.operand(condition).sql)})" if condition else ""

    def _window(self, plan: b.WindowPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        keys = (*map(b.SortItem, plan.partition_by), *plan.order_by)
        passed = needed & {column.id for column in plan.input.columns}
        used = used_columns((keys, tuple(call for _, call in plan.calls)))
        by_rows = [_tells_peers_apart(call, plan) for _, call in plan.calls]
        rows = self._relation(plan.input, passed | used, is_ordered=is_ordered or any(by_rows))
        inputs = _SelectList(f"t{next(self._names)}")
        order = [k._replace(sql=inputs.add(k.sql)) for k in self._sort_keys(keys) + rows.order]
        first = len(plan.partition_by)
        partition = f"PARTITION BY {', '.join(key.sql for key in order[:first])}" if first else ""
        start, end = self._offset(plan.start_offset), self._offset(plan.end_offset)
        frame = aggregates.frame_text(plan.frame, start, end)
        made = {}
        for (column, call), is_by_rows in zip(plan.calls, by_rows, strict=True):
            over = (
                f" OVER ({partition}{_order_by(order[first : None if is_by_rows else len(keys)])}"
            )
            args = [self.operand(arg).with_parts(inputs.add) for arg in call.args]
            if isinstance(call.function, AggregateFunction):
                tail = f"{self._filter(call.filter, inputs)}{over}{frame})"
                value = aggregates.aggregate(call.function, args, is_distinct=False, tail=tail)
            else:
                name = call.function.name
                offset = self._offset(call.args[1]) if len(call.args) == 2 else None
                framed = frame if name.endswith("_value") else ""
                value = aggregates.window_function(name, args, offset, f"{over}{framed})")
            made[column.id] = value
        self.columns.update(made | {c: self.columns[c].with_parts(inputs.add) for c in passed})
        windowed = SelectParts(inputs.source(rows), (), tuple(order))
        return self._closed(windowed, needed, keeps_order=is_ordered)

    def _sort_keys(self, items: Sequence[b.SortItem]) -> tuple[OrderTerm, ...]:
        return tuple(
            OrderTerm(
                self.operand(item.expression).sql,
                f"{'DESC' if item.descending else 'ASC'} NULLS"
                f" {'FIRST' if item.nulls_first else 'LAST'}",
            )
            for item in items
        )

    def _offset(self, expression: b.BoundExpr | None, *, may_be_null: bool = False) -> int | None:
        """Return a constant number of rows, None if there is no expression."""
        datum = None if expression is None else self.datum(expression)
        if datum is None and (expression is None or may_be_null):
            return None
        if datum is None and self._context is None:
            return 0
        if datum is VARYING or not isinstance(datum, int) or not 0 <= datum < 1 << 31:
            raise NotByColumns("a number of rows that varies, or is out of range")
        return datum

    def _limit(self, plan: b.LimitPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        rows = self._relation(plan.input, needed, is_ordered=True)
        if is_sorted(plan.input):
            values = [self.columns[column].sql for column in sorted(needed)]
            self._check_all(plan, rows, [*values, *(key.sql for key in rows.order)])
        limit, offset = (self._offset(e, may_be_null=True) for e in (plan.limit, plan.offset))
        tail = f"{_order_by(rows.order)} LIMIT {'ALL' if limit is None else limit}"
        return self._closed(rows, needed, f"{tail} OFFSET {offset or 0}", keeps_order=is_ordered)

    def _append(self, plan: b.SetOperationPlan, needed: set[int]) -> SelectParts:
        places = [at for at, column in enumerate(plan.columns) if column.id in needed]
        branches: list[tuple[SelectParts, list[EngineValue]]] = []
        for branch in (plan.left, plan.right):
            ids = [branch.columns[at].id for at in places]
            rows = self._relation(branch, set(ids), is_ordered=False)
            branches.append((rows, [representative(self.columns[column]) for column in ids]))
        (left, ours), (right, theirs) = branches
        alias = f"t{next(self._names)}"
        for at, *values in zip(places, ours, theirs, strict=True):
            value = representative(one_of(values, "".join))
            self.columns[plan.columns[at].id] = value._replace(sql=f"{alias}.x{at}")
        first = left.select([f"{v.sql} AS x{at}" for at, v in zip(places, ours, strict=True)])
        second = right.select([value.sql for value in theirs])
        return SelectParts(f"(({first}) UNION ALL ({second})) AS {alias}")

    def _with_query(self, scan: b.CteScan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        plan = self._definitions[scan.cte_id].plan
        pairs = zip(scan.columns, plan.columns, strict=True)
        inner = {column.id: its.id for column, its in pairs if column.id in needed}
        rows = self._relation(plan, set(inner.values()), is_ordered=is_ordered)
        self.columns.update({column: self.columns[its] for column, its in inner.items()})
        return rows


class _SelectList:
    """The expressions that a sub-select puts out."""

    def __init__(self, alias: str) -> None:
        self._alias = alias
        self._names: dict[str, str] = {}

    def add(self, sql: str) -> str:
        """Return what an expression is called outside."""
        return f"{self._alias}.{self._names.setdefault(sql, f'x{len(self._names)}')}"

    def source(self, rows: SelectParts, tail: str = "") -> str:
        """Return the sub-select as an item of FROM."""
        return f"({self.select(rows)}{tail}) AS {self._alias}"

    def select(self, rows: SelectParts) -> str:
        """Return the sub-select's own text."""
        return rows.select([f"{sql} AS {name}" for sql, name in self._names.items()])


_REFUSED: Final[dict[type, str]] = {
    b.JoinPlan: "LATERAL",
    b.DistinctPlan: "DISTINCT ON",
    b.LimitPlan: "WITH TIES",
    b.SetOperationPlan: "a set operation",
    b.WithPlan: "a WITH query that recurs or writes",
    b.CteScan: "a WITH query that is computed once",
    b.LockPlan: "rows are locked",
}


def _scale(column: Column) -> int:
    """Return ``EngineValue.scale`` of a column that a copy can have."""
    base = column.type.base
    if engine_type(base) is None or column.dropped:
        raise type_refusal(base)
    if base is NUMERIC and (scale := column_scale(column)) is not None:
        return scale
    if base is BPCHAR and column.typmod >= 0:
        return column.typmod - _LENGTH_HEADER
    if base is NUMERIC:
        raise NotByColumns(f'column "{column.name}" has a negative or very large scale')
    return UNKNOWN_WIDTH if base is BPCHAR else 0


def _is_one_table(plan: b.LogicalPlan) -> bool:
    """Tell whether a plan has some rows of one table, as they lie."""
    while isinstance(plan, (b.ProjectPlan, b.FilterPlan)):
        plan = plan.input
    return isinstance(plan, b.TableScan | b.HierarchyScan)


def is_sorted(plan: b.LogicalPlan) -> bool:
    """Tell whether a plan puts its rows out in an order that the client has asked for."""
    while isinstance(plan, (b.ProjectPlan, b.FilterPlan, b.LimitPlan)):
        plan = plan.input
    return isinstance(plan, b.SortPlan)


def _tells_peers_apart(call: b.WindowCall, window: b.WindowPlan) -> bool:
    """Tell whether a call's result depends on the order among rows that the window has as equal."""
    name = call.function.name
    if isinstance(call.function, AggregateFunction):
        return window.frame is not None and window.frame.unit == "rows"
    if name.endswith("_value") and (window.frame is None or window.frame.unit != "rows"):
        raise NotByColumns(f"window function {name} over peers")
    return name not in aggregates.BY_PEERS


def _row_maker(
    makers: list[tuple[int, Callable[..., Datum] | None]],
) -> Callable[[list[list[Any]]], list[Row]]:
    """Return what makes rows of a batch: each datum of so many of its columns, by a function."""

    def make_rows(columns: list[list[Any]]) -> list[Row]:
        if not makers:
            return [()] * len(columns[0])
        made: list[Iterable[Datum]] = []
        at = 0
        for width, make in makers:
            made.append(columns[at] if make is None else map(make, *columns[at : at + width]))
            at += width
        return list(zip(*made, strict=True))

    return make_rows

"""Logical plans as the engine's queries.

Filters, projections and joins gather in one FROM and WHERE, so the engine may order the joins;
whatever else there is closes a sub-select. Where the order of rows can be seen it travels along as
sort keys, beginning with a table's clustering key. So the answer is the same each time, and ties
fall as a stable sort has them.

An expression that has one value throughout an execution is computed here, not by the engine.
"""

from __future__ import annotations

import re
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import SqlError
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
from sql.functions.builtin import REGISTRY
from sql.functions.foresight import may_plan_by
from sql.functions.registry import AggregateFunction
from sql.planner.analysis import fallible
from sql.planner.analysis.effects import comparisons_first
from sql.planner.analysis.members import member_plan, member_scan
from sql.planner.columnar import aggregates, functions
from sql.planner.columnar.failures import FailureChecks
from sql.planner.columnar.functions import VARYING
from sql.planner.columnar.selects import (
    Folding,
    OrderTerm,
    SelectList,
    SelectParts,
    aggregate_call,
    order_by,
)
from sql.planner.columnar.values import (
    UNKNOWN_WIDTH,
    EngineValue,
    comparable,
    computing,
    constant,
    may_fail,
    one_of,
    operand,
    output,
    representative,
    truth,
    type_refusal,
)
from sql.planner.compiler.foreseen import foreseen
from sql.planner.walk import (
    called_functions,
    conjuncts,
    free_columns,
    is_volatile,
    used_columns,
    walk,
)
from sql.types.base import NO_TYPMOD
from sql.types.catalog import BPCHAR, NUMERIC

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Operator
    from sql.types.base import Datum, Row, SqlType

TEXT_MAX: Final = 200_000
"""Characters of an expression. Each use of a value repeats its text, so they can grow fast."""
LIST_MAX: Final = 1000
_OF_ROWS: Final = (b.ColumnVar, b.SubqueryExpr, b.CaseOperand)
_UTC: Final = ("UTC", "Etc/UTC", "GMT")
TABLES_MAX: Final = 40
_LENGTH_HEADER: Final = 4
"""A char(n)'s modifier is so much more than n."""
_UNDECIDED: Final = {"and": "({} IS NOT FALSE)", "or": "({} IS NOT TRUE)", "not": "{}"}
_PARAMETER: Final = re.compile(r"\$(\d+)")


class QueryTranslator:
    """Translates one query and its expressions; every method may raise NotByColumns.

    Without a context it only finds out whether that can be done: what is not known yet is NULL.

    Each node's method takes the ids of the columns that are ``needed`` of it, and whether its rows'
    order counts; it leaves those columns in ``columns``.
    """

    def __init__(
        self,
        context: ExecutionContext | None,
        members: Callable[[b.HierarchyScan], Sequence[Table]],
    ) -> None:
        """``members`` gives those of a hierarchy that have to be read."""
        self.columns: dict[b.ColumnId, EngineValue] = {}
        """What each column is in the query that is being written, or in those around it."""
        self.parameters: list[Any] = []
        self._context = context
        self._is_utc = context is None or context.format.time_zone in _UTC
        self._case_operands: list[EngineValue] = []
        self._members = members
        self._definitions: dict[int, b.CteDefinition] = {}
        self._tables: dict[int, tuple[Table, frozenset[int]]] = {}
        self._names = count(1)
        self._scan_count = 0
        self._checks = FailureChecks()

    def query(self, plan: b.LogicalPlan, layout: Sequence[int], *, is_ordered: bool) -> ColumnQuery:
        """Return the query for some columns of a plan."""
        rows = self._relation(plan, set(layout), is_ordered=is_ordered)
        outputs = [output(self.columns[column]) for column in layout]
        text = rows.select([sql for parts, _ in outputs for sql in parts]) + order_by(rows.order)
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
        items, order = self._listed(rows, columns, keeps_order=keeps_order)
        return SelectParts(items.source(rows, tail), (), order)

    def _listed(
        self, rows: SelectParts, columns: Iterable[int], *, keeps_order: bool
    ) -> tuple[SelectList, tuple[OrderTerm, ...]]:
        """Move columns and sort keys into the list of a sub-select."""
        items = SelectList(f"t{next(self._names)}")
        for column in sorted(columns):
            self.columns[column] = self.columns[column].with_parts(items.add)
        order = tuple(key._replace(sql=items.add(key.sql)) for key in rows.order if keeps_order)
        return items, order

    def _copy_name(self, table: Table) -> str:
        return copy_name(table.storage_id)

    def _folding(self, plan: b.AggregatePlan) -> Folding:
        del plan
        return Folding()

    def _candidates(
        self, plan: b.LimitPlan, rows: SelectParts, needed: set[int], count: int | None
    ) -> SelectParts:
        """Return rows among which are the first ``count`` of a limit's input."""
        del plan, needed, count
        return rows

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
        source = self._checks.tables[alias] = f"{self._copy_name(table)} AS {alias}"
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
            items = SelectList(alias)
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
        inputs = SelectList(f"t{next(self._names)}")
        key = inputs.add(rows.order[0].sql) if is_by_key else ""
        made = {c.id: representative(self.value(e)).with_parts(inputs.add) for c, e in plan.groups}
        folding = self._folding(plan)
        made = {column: value.with_parts(folding.group) for column, value in made.items()}
        groups = [value.sql for value in made.values()]
        for column, call in plan.aggregates:
            if call.order_by or call.direct:
                raise NotByColumns(f"aggregate {call.aggregate.name} in an order")
            args = [self.operand(arg) for arg in call.args]
            if call.aggregate.code == "count":  # The engine counts what cannot be NULL unseen.
                self._check_all(plan.input, rows, [arg.sql for arg in args])
            args = [arg.with_parts(inputs.add) for arg in args]
            fold = partial(folding.call, self._filter(call.filter, inputs))
            made[column.id] = aggregates.aggregate(
                call.aggregate, args, fold, is_distinct=call.distinct, key=key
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
        grouped = SelectParts(folding.source(inputs, rows), (), tuple(map(OrderTerm, order)))
        return self._closed(grouped, needed, f" GROUP BY {listed}", keeps_order=is_ordered)

    def _filter(self, condition: b.BoundExpr | None, inputs: SelectList) -> str:
        return inputs.add(self.operand(condition).sql) if condition else ""

    def _window(self, plan: b.WindowPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        keys = (*map(b.SortItem, plan.partition_by), *plan.order_by)
        passed = needed & {column.id for column in plan.input.columns}
        used = used_columns((keys, tuple(call for _, call in plan.calls)))
        by_rows = [_tells_peers_apart(call, plan) for _, call in plan.calls]
        rows = self._relation(plan.input, passed | used, is_ordered=is_ordered or any(by_rows))
        inputs = SelectList(f"t{next(self._names)}")
        order = [k._replace(sql=inputs.add(k.sql)) for k in self._sort_keys(keys) + rows.order]
        first = len(plan.partition_by)
        partition = f"PARTITION BY {', '.join(key.sql for key in order[:first])}" if first else ""
        start, end = self._offset(plan.start_offset), self._offset(plan.end_offset)
        frame = aggregates.frame_text(plan.frame, start, end)
        made = {}
        for (column, call), is_by_rows in zip(plan.calls, by_rows, strict=True):
            over = f" OVER ({partition}{order_by(order[first : None if is_by_rows else len(keys)])}"
            args = [self.operand(arg).with_parts(inputs.add) for arg in call.args]
            if isinstance(call.function, AggregateFunction):
                condition = self._filter(call.filter, inputs)
                fold = partial(aggregate_call, condition, over=f"{over}{frame})")
                value = aggregates.aggregate(call.function, args, fold, is_distinct=False)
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
        end = None if limit is None else limit + (offset or 0)
        rows = self._candidates(plan, rows, needed, end)
        tail = f"{order_by(rows.order)} LIMIT {'ALL' if limit is None else limit}"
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
        # A WITH query that is not inlined computes all columns of all rows, whoever reads them.
        computed = _fallible_columns(plan)
        rows = self._relation(plan, {*inner.values(), *computed}, is_ordered=is_ordered)
        values = [self.columns[column].sql for column in computed]
        if any(map(may_fail, (*values, rows.source))):
            if free_columns(plan):
                raise NotByColumns("a WITH query that is computed for each outer row")
            self._checks.of_all(values, rows.source, rows.conditions)
        self.columns.update({column: self.columns[its] for column, its in inner.items()})
        return rows

    # Expressions.

    def value(self, expression: b.BoundExpr) -> EngineValue:
        """Return a value that may be passed on, but perhaps not computed with."""
        if isinstance(expression, b.ColumnVar):
            if expression.id not in self.columns:
                raise NotByColumns("a column of an enclosing query")
            return self.columns[expression.id]
        datum = self.datum(expression)
        if datum is not functions.VARYING:
            return self._constant(datum, expression.type)
        found = self._varying(expression)
        if len(found.sql) + len(found.shown) > TEXT_MAX:
            raise NotByColumns("a very long expression")
        return found

    def operand(self, expression: b.BoundExpr) -> EngineValue:
        """Return a value that is computed with."""
        return operand(self.value(expression))

    def datum(self, expression: b.BoundExpr) -> Datum:
        """Return the one value that an expression has, ``VARYING`` if it may have several."""
        if isinstance(expression, b.Const):
            return expression.value
        if any(isinstance(node, _OF_ROWS) for node in walk(expression)) or any(
            f.returns_set or not may_plan_by(f) for f in called_functions(expression)
        ):
            return functions.VARYING
        if self._context is None:
            return None
        compute = foreseen([expression], single=True)
        try:
            return compute(self._context)
        except SqlError as error:
            raise NotByColumns("a constant that cannot be computed") from error

    def _constant(self, datum: Datum, sql_type: SqlType) -> EngineValue:
        return constant(datum, sql_type, self._parameter)

    def _parameter(self, datum: Datum) -> str:
        self.parameters.append(datum)
        return f"${len(self.parameters)}"

    def _varying(self, expression: b.BoundExpr) -> EngineValue:
        match expression:
            case b.CallExpr():
                return self._call(expression)
            case b.CastExpr():
                return self._cast(expression)
            case b.BoolExpr("not", (inner,)):
                return truth(f"NOT {self.operand(inner).sql}")
            case b.BoolExpr(kind, operands) if len(operands) <= LIST_MAX:
                return truth(f" {kind.upper()} ".join(self.operand(e).sql for e in operands))
            case b.NullTestExpr(inner, negated) if not expression.row:
                return truth(f"{self.value(inner).sql} IS {'NOT ' * negated}NULL")
            case b.BooleanTestExpr(inner, word, negated):
                word_sql = "NULL" if word == "unknown" else word.upper()
                return truth(f"{self.operand(inner).sql} IS {'NOT ' * negated}{word_sql}")
            case b.DistinctExpr(left, right, equals, negated) if _comparison(equals):
                return self._compared(f"IS {'NOT ' * negated}DISTINCT FROM", left, right)
            case b.CaseExpr() | b.NullIfExpr():
                return self._case(expression)
            case b.CaseOperand():
                return self._case_operands[-1]
            case b.CoalesceExpr(args):
                values = [self.operand(e) for e in args]
                return one_of(values, lambda parts: f"coalesce({', '.join(parts)})")
            case b.MinMaxExpr(name, args):
                values = [self.operand(e) for e in args]
                return representative(one_of(values, lambda parts: f"{name}({', '.join(parts)})"))
            case b.ScalarArrayExpr():
                return self._in_list(expression)
            case b.SubqueryExpr():
                return self._subquery(expression)
            case _:
                raise NotByColumns("an expression of arrays or rows")

    def _compared(self, symbol: str, left: b.BoundExpr, right: b.BoundExpr) -> EngineValue:
        return truth(f" {symbol} ".join(comparable([self.operand(left), self.operand(right)])))

    def _call(self, call: b.CallExpr) -> EngineValue:
        if symbol := _comparison(call.operator):
            return self._compared(symbol, *call.args)
        function = call.function
        translate = functions.FUNCTIONS.get(function.name)
        # Under a collation a function has its name, but is another.
        if translate is None or function not in REGISTRY.functions.get(function.name, ()):
            what = (
                f"operator {call.operator.name}" if call.operator else f"function {function.name}"
            )
            raise NotByColumns(what)
        datums = [self.datum(arg) for arg in call.args]
        args = [
            self.operand(arg) if datum is functions.VARYING else self._constant(datum, arg.type)
            for arg, datum in zip(call.args, datums, strict=True)
        ]
        if any(datum is None for datum in datums):
            return self._constant(None, call.type)
        result = translate(functions.Call(args, datums, call.type.base, self._is_utc))
        varying = [arg for arg, d in zip(args, datums, strict=True) if d is functions.VARYING]
        return computing(varying[1:], result)

    def _cast(self, cast: b.CastExpr) -> EngineValue:
        is_builtin = cast.cast is None or not (cast.cast.function and cast.cast.function.call)
        if cast.typmod != NO_TYPMOD or cast.type.kind == "d" or not is_builtin:
            raise NotByColumns("a cast to a modifier, a domain, or by a user's function")
        return functions.cast(self.operand(cast.operand), cast.type, is_utc=self._is_utc)

    def _case(self, case: b.CaseExpr | b.NullIfExpr) -> EngineValue:
        subject = case.left if isinstance(case, b.NullIfExpr) else case.operand
        if subject is not None:
            self._case_operands.append(self.operand(subject))
        if isinstance(case, b.NullIfExpr):
            whens = [(self.operand(case.comparison).sql + " IS NOT TRUE", self._case_operands[-1])]
        else:
            whens = [(self.operand(test).sql, self.operand(then)) for test, then in case.whens]
        if subject is not None:
            self._case_operands.pop()
        if isinstance(case, b.CaseExpr) and case.default is not None:
            whens.append(("true", self.operand(case.default)))

        def choose(parts: list[str]) -> str:
            arms = (
                f"WHEN {test} THEN {part}" for (test, _), part in zip(whens, parts, strict=True)
            )
            return f"(CASE {' '.join(arms)} END)"

        return one_of([value for _, value in whens], choose)

    def _in_list(self, test: b.ScalarArrayExpr) -> EngineValue:
        array, element = self.datum(test.array), test.array.type.element
        if (
            array is functions.VARYING
            or element is None
            or _comparison(test.operator) != ("=" if test.use_any else "<>")
            or (array is not None and len(array.elements) > LIST_MAX)
        ):
            raise NotByColumns("a comparison with an array")
        left = self.operand(test.left)
        if array is None or not array.elements:
            return self._constant(None if array is None else not test.use_any, test.type)
        subject, *listed = comparable([left, *(self._constant(e, element) for e in array.elements)])
        return truth(f"{subject} {'IN' if test.use_any else 'NOT IN'} ({', '.join(listed)})")

    def _subquery(self, query: b.SubqueryExpr) -> EngineValue:
        if query.kind == "exists":
            return truth(f"EXISTS ({self.subquery(query.plan, None)})")
        if len(query.plan.columns) != 1:
            raise NotByColumns("a sub-query of several columns")
        column, seen = query.plan.columns[0].id, []
        if query.kind == "scalar":

            def scalar() -> list[str]:
                seen.append(representative(self.columns[column]))
                return [seen[0].sql]

            text = self.subquery(query.plan, scalar)
            return seen[0]._replace(sql=f"({text})")
        if query.kind != "any" or len(query.equalities) != 1:
            raise NotByColumns("ARRAY, ANY or ALL of a sub-query")
        left, _, equals = query.equalities[0]
        if _comparison(equals) != "=":
            raise NotByColumns(f"operator {equals.name}")
        subject = self.operand(left)
        sides: list[str] = []

        def compared() -> list[str]:
            sides.extend(comparable([subject, operand(self.columns[column])]))
            return sides[1:]

        text = self.subquery(query.plan, compared)
        return truth(f"{sides[0]} IN ({text})")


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


def _fallible_columns(plan: b.LogicalPlan) -> list[int]:
    """Return the columns of a plan for which a select list computes something that can fail."""
    found: set[int] = set()
    for node in reversed(list(walk(plan))):
        if type(node) is b.ProjectPlan:
            pairs = zip(node.columns, node.expressions, strict=True)
            found |= {c.id for c, e in pairs if used_columns(e) & found or fallible.may_fail(e)}
        elif type(node) is b.SetOperationPlan:
            triples = zip(node.columns, node.left.columns, node.right.columns, strict=True)
            found |= {c.id for c, one, other in triples if {one.id, other.id} & found}
    return [column.id for column in plan.columns if column.id in found]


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


def _comparison(operator: Operator | None) -> str:
    """Return the symbol of an operator of a type's own order, "" for any other."""
    return operator.comparison if operator is not None and operator.is_builtin else ""

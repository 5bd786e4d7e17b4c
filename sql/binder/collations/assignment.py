"""Collation derivation: which collation each expression has, and errors where that is not clear.

One pass over a bound statement, run only when something in it has a collation of its own: a COLLATE
clause, a column declared with one, a call of ``pg_collation_for``. It takes the ``CollateExpr``
nodes out again and puts in place of functions the form they have under the collation found
(``sql.binder.collations.by_locale``); what executes knows nothing of collations.

Source: PostgreSQL docs, "Collation Support", "Concepts".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.calling.user_aggregates import accumulator_of, user_aggregate_under
from sql.binder.collations import by_locale
from sql.binder.collations.derivation import (
    CARRIED,
    CONFLICT,
    EXPLICIT,
    IMPLICIT,
    NO_COLLATION,
    NONE,
    UNDETERMINED,
    Derivation,
    combine,
    implicit,
    of_call,
    of_column,
    of_result,
    of_type,
    require_determined,
)
from sql.binder.overloads.user_routines import routine_under
from sql.binder.tree import EXPRESSION_CLASSES, location, transform_children
from sql.catalog.descriptors.collations import collation_oid, locale_of
from sql.catalog.lookup.collation_names import collation_name, shown_collation
from sql.catalog.lookup.row_types import attributes_of
from sql.errors import CollationMismatch
from sql.functions.collated_fields import as_record
from sql.functions.containers.carried_collations import carrying_row
from sql.functions.registry import AggregateFunction, Cast, Function
from sql.functions.texts.by_locale import as_default, extreme_by, operator_by
from sql.functions.texts.collated import (
    COMPARISON,
    C,
    collatable,
    collation_of_type,
    extreme_function,
    extreme_without_collation,
    indeterminate,
    operator_without_collation,
    without_collation,
)
from sql.functions.texts.collated import DEFAULT as DEFAULT_COLLATION
from sql.span import NO_SPAN
from sql.types.catalog import RECORD, TEXT, UNKNOWN, known_type
from sql.types.collated import collated_row, is_collated
from sql.types.domains import type_collation
from sql.types.locales.names import PLAIN, Locale

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.binder.state import BindState
    from sql.catalog.descriptor import Table
    from sql.types.base import SqlType


class _Pass:
    """One run over a statement. ``outputs`` are the derivations of the columns seen so far."""

    def __init__(self, state: BindState) -> None:
        self._state = state
        self._catalog = state.catalog
        self._default = as_default(state.catalog.default_locale())
        self.outputs: dict[int, Derivation] = {}
        self._calls: set[int] = set()
        self._ctes: dict[int, tuple[Derivation, ...]] = {}
        self._case_operands: list[Derivation] = []

    def _combine(self, left: Derivation, right: Derivation) -> Derivation:
        return combine(self._catalog, left, right)

    def _locale(self, found: Derivation) -> Locale:
        is_known = found.strength in (IMPLICIT, EXPLICIT)
        return locale_of(found.collation, self._default) if is_known else PLAIN

    def _compared(self, sql_type: SqlType, found: Derivation, *, is_ordered: bool) -> SqlType:
        """Return the type by which values are sorted, or else told apart."""
        if (element := sql_type.base.element) is not None and _has_rows(element):
            rows = self._compared(element, found, is_ordered=is_ordered)
            return sql_type if rows is element else rows.array or sql_type
        if not _has_rows(sql_type):
            return by_locale.compared_type(sql_type, self._locale(found), is_ordered=is_ordered)
        if sql_type is RECORD and found.is_carried:
            return carrying_row(self._default)
        attributes = attributes_of(self._catalog, sql_type) or ()
        named = ((known_type(a.type_oid), a.collation) for a in attributes if not a.dropped)
        fields = [(kind, of_column(kind, collation)) for kind, collation in named]
        types = tuple(
            self._compared(kind, own, is_ordered=is_ordered) for kind, own in fields or found.fields
        )
        return collated_row(sql_type.base, types) if any(map(is_collated, types)) else sql_type

    def _labelled(self, node: Any, found: Derivation, *, is_ordered: bool) -> Any:
        """Return what rows are sorted or grouped by; 42P21 for a conflict."""
        require_determined(self._catalog, found)
        if found is UNDETERMINED:
            raise indeterminate(COMPARISON)
        return by_locale.relabelled(node, self._compared(node.type, found, is_ordered=is_ordered))

    def _told_apart(self, plan: b.LogicalPlan, found: Sequence[Derivation]) -> b.LogicalPlan:
        """Return a plan whose columns have the equality of these collations."""
        pairs = zip(plan.columns, found, strict=False)
        types = [self._compared(c.type, each, is_ordered=False) for c, each in pairs]
        if not any(map(is_collated, types)):
            return plan
        types += [column.type for column in plan.columns[len(types) :]]
        return by_locale.projected(
            plan, by_locale.new_columns(self._state.plan_columns, plan.columns, types)
        )

    # --- columns ---

    def declare(self, columns: Sequence[b.OutputColumn], table: Table) -> None:
        """Take in a table's columns."""
        for output, column in zip(columns, table.columns, strict=True):
            if column.collation:
                self.outputs[output.id] = Derivation(IMPLICIT, column.collation)

    def _publish(self, columns: Iterable[b.OutputColumn], found: Iterable[Derivation]) -> None:
        self.outputs.update((c.id, d) for c, d in zip(columns, found, strict=True))

    def _output(self, column: b.OutputColumn) -> Derivation:
        found = self.outputs.get(column.id)
        return of_type(column.type, NO_SPAN) if found is None else found

    # --- expressions ---

    def expression(self, node: Any) -> Any:
        """Rewrite an expression that stands on its own."""
        return self.derive(node)[0]

    def target(self, node: Any, *, is_ordered: bool = False) -> Any:
        """Rewrite an expression that rows are sorted or grouped by; 42P21 for a conflict."""
        return self._labelled(*self.derive(node), is_ordered=is_ordered)

    def derive(self, node: Any) -> tuple[Any, Derivation]:
        """Return the rewritten expression and its derivation."""
        special = _SPECIAL.get(type(node))
        if special is not None:
            return special(self, node)
        return self._general(node)

    def _general(self, node: Any) -> tuple[Any, Derivation]:
        new, inputs = self._inputs(node)
        return self._applied(new, inputs), of_result(node, inputs)

    def _inputs(self, node: Any) -> tuple[Any, Derivation]:
        inputs = NO_COLLATION

        def visit(child: Any) -> Any:
            nonlocal inputs
            new, found = self.derive(child)
            inputs = self._combine(inputs, found)
            return new

        return transform_children(node, visit), inputs

    def _applied(self, node: Any, inputs: Derivation) -> Any:
        """Return a node in the form it has with this input collation."""
        if inputs.strength == CONFLICT:
            make = _WITHOUT_COLLATION.get(type(node))
            return node if make is None else make(node)
        if (of_rows := self._on_rows(node, inputs)) is not None:
            return of_rows
        if type(node) is b.CallExpr and node.args:
            operator = node.operator
            if node.function.call is not None and not (operator and operator.comparison):
                if inputs.strength == NONE or inputs.collation == DEFAULT_COLLATION:
                    return node
                return replace(node, function=routine_under(node.function, inputs.collation))
        return by_locale.under_locale(node, self._locale(inputs))

    def _on_rows(self, node: Any, inputs: Derivation) -> Any:
        """Return a comparison of rows or of their arrays by their fields' collations, else None."""
        if type(node) is b.MinMaxExpr:
            collated = self._compared(node.type, inputs, is_ordered=True)
            return by_locale.extreme_of(node, collated) if _has_rows(node.type) else None
        array = by_locale.searched_array(node) if type(node) is b.CallExpr else None
        if array is not None and array.element is not None and _has_rows(array.element):
            collated = self._compared(array, inputs, is_ordered=node.function.name == "array_sort")
            return node if collated is array else by_locale.searching_by(node, collated)
        if type(node) not in _COMPARING:
            return None
        operator_field, right_field = _COMPARING[type(node)]
        operator = getattr(node, operator_field)
        if operator is None or not operator.comparison:
            return None
        left, right = (
            node.args if type(node) is b.CallExpr else (node.left, getattr(node, right_field))
        )
        rows = left.type.base
        if not _has_rows(rows):
            return None
        other = right.type.element if type(node) is b.ScalarArrayExpr else right.type
        assert other is not None
        if inputs.is_carried and other.category == "C":
            rows = other.base
        collated = self._compared(rows, inputs, is_ordered=operator.comparison not in ("=", "<>"))
        if collated is rows or (left.type is not RECORD and other.base not in (rows, RECORD)):
            return node
        operator, left = operator_by(operator, collated), by_locale.relabelled(left, collated)
        if type(node) is b.ScalarArrayExpr:
            values = by_locale.relabelled(right, collated.array or right.type)
            return replace(node, operator=operator, left=left, array=values)
        right = by_locale.relabelled(right, collated)
        if type(node) is b.DistinctExpr:
            return replace(node, equals=operator, left=left, right=right)
        return replace(node, function=operator.function, operator=operator, args=(left, right))

    def column(self, node: b.ColumnVar) -> tuple[Any, Derivation]:
        """Derive a column reference: of a lower query it is implicit, whatever it was there."""
        found = self.outputs.get(node.id)
        if found is None:
            return node, of_type(node.type, node.span)
        if node.id in self._calls or node.span.start < 0:
            # An aggregate's place in the tree, or a reference that nobody wrote.
            return node, found
        return node, implicit(found, node.span)

    def leaf(self, node: Any) -> tuple[Any, Derivation]:
        """Derive a constant or parameter."""
        if type(node) is b.ParameterRef and node.collation:
            return node, Derivation(IMPLICIT, node.collation, node.span)
        if type(node) is b.ParameterRef and node.type is RECORD and node.fields:
            fields = tuple((each[1], _of_field(each)) for each in node.fields)
            return node, NO_COLLATION._replace(fields=fields)
        if type(node) is b.ParameterRef and node.type is RECORD:
            return node, CARRIED
        return node, of_type(node.type, node.span)

    def case_operand(self, node: b.CaseOperand) -> tuple[Any, Derivation]:
        """Derive the operand inside a simple CASE's comparisons."""
        return node, self._case_operands[-1]

    def collate(self, node: b.CollateExpr) -> tuple[Any, Derivation]:
        """Take a COLLATE clause out."""
        operand, _ = self.derive(node.operand)
        found = Derivation(EXPLICIT, node.collation, node.span)
        if type(operand) is b.Const:
            return operand, found
        # No longer a plain column: its origin is not the result's.
        new = b.CastExpr(operand, node.type, "relabel", typmod=node.typmod, span=node.span)
        return new, found

    def cast(self, node: b.CastExpr) -> tuple[Any, Derivation]:
        """Derive a cast; how elements are converted does not count."""
        operand, inputs = self.derive(node.operand)
        new = node if operand is node.operand else replace(node, operand=operand)
        return new, of_result(node, NO_COLLATION if type_collation(node.type) else inputs)

    def call(self, node: b.CallExpr) -> tuple[Any, Derivation]:
        """Derive a call; ``pg_collation_for`` is answered here."""
        if node.function.name == "pg_collation_for":
            return self._collation_for(node)
        new, found = self._general(node)
        if (call := node.function.call) is None or type(new) is not b.CallExpr:
            return new, found
        if RECORD in node.function.arg_types:
            new = replace(new, args=tuple(map(self._carrying, new.args)))
        return new, CARRIED if node.type is RECORD and not call.result_fields else found

    def _carrying(self, node: b.BoundExpr) -> b.BoundExpr:
        """Make a composite value carry its fields' collations, for it may be read as a record."""
        row_type = node.type
        if (convert := as_record(self._catalog, row_type)) is None:
            return node
        function = Function(0, row_type.name, (row_type,), row_type, convert)
        cast = Cast(row_type, row_type, "implicit", function)
        return b.CastExpr(node, row_type, "function", cast, explicit=False, span=location(node))

    def _collation_for(self, node: b.CallExpr) -> tuple[Any, Derivation]:
        argument = node.args[0]
        new, inputs = self._inputs(node)
        result = of_type(TEXT, location(node))
        if argument.type is not UNKNOWN and not collatable(argument.type):
            return new, result
        known = inputs.strength in (IMPLICIT, EXPLICIT)
        shown = shown_collation(self._catalog, collation_oid(inputs.collation)) if known else None
        return b.Const(shown, TEXT, span=node.span), result

    def case(self, node: b.CaseExpr) -> tuple[Any, Derivation]:
        """Derive CASE: only its results count."""
        operand = node.operand
        if operand is not None:
            operand, found = self.derive(operand)
            self._case_operands.append(implicit(found, NO_SPAN))
        inputs = NO_COLLATION
        whens: list[tuple[b.BoundExpr, b.BoundExpr]] = []
        for condition, result in node.whens:
            tested = self.expression(condition)
            new, found = self.derive(result)
            inputs = self._combine(inputs, found)
            whens.append((tested, new))
        default = node.default
        if default is not None:
            default, found = self.derive(default)
            inputs = self._combine(inputs, found)
        if operand is not None:
            self._case_operands.pop()
        new_case = replace(node, operand=operand, whens=tuple(whens), default=default)
        return new_case, of_result(node, inputs)

    def null_if(self, node: b.NullIfExpr) -> tuple[Any, Derivation]:
        """Derive NULLIF: both sides of its comparison count."""
        left, inputs = self.derive(node.left)
        self._case_operands.append(inputs)
        comparison, inputs = self._inputs(node.comparison)
        self._case_operands.pop()
        new = replace(node, left=left, comparison=self._applied(comparison, inputs))
        return new, of_result(node, inputs)

    def row(self, node: b.RowExpr) -> tuple[Any, Derivation]:
        """Derive a row: its fields are independent and it has no collation."""
        derived = [self.derive(item) for item in node.items]
        fields = tuple((new.type, implicit(found, NO_SPAN)) for new, found in derived)
        items = tuple(self._carrying(new) if node.type is RECORD else new for new, _ in derived)
        own = tuple(_own_collation(kind, found) for kind, found in fields)
        collations = own if node.type is RECORD and any(own) else ()
        return replace(node, items=items, collations=collations), Derivation(NONE, fields=fields)

    def field_of(self, node: b.FieldExpr) -> tuple[Any, Derivation]:
        """Derive a field: it has its attribute's collation, or its type's."""
        operand, row = self.derive(node.operand)
        new = node if operand is node.operand else replace(node, operand=operand)
        if operand.type is RECORD and node.index < len(row.fields):
            return new, implicit(row.fields[node.index][1], location(node))
        if node.collation:
            return new, Derivation(IMPLICIT, node.collation, location(node))
        return new, of_type(node.type, location(node))

    def row_comparison(self, node: b.RowCompareExpr) -> tuple[Any, Derivation]:
        """Derive ``(a, b) < (c, d)``: each pair has a collation of its own."""
        left: list[b.BoundExpr] = []
        right: list[b.BoundExpr] = []
        equals, less = list(node.equals), list(node.less)
        for at, (one, two) in enumerate(zip(node.left, node.right, strict=True)):
            new_one, first = self.derive(one)
            new_two, second = self.derive(two)
            inputs = self._combine(first, second)
            if inputs.strength == CONFLICT:
                equals[at] = operator_without_collation(equals[at])
                less[at] = operator_without_collation(less[at])
            equals[at], less[at] = (
                by_locale.comparison_under(each, one, self._locale(inputs), is_ordered=True)
                for each in (equals[at], less[at])
            )
            left.append(by_locale.operand_of(equals[at], new_one))
            right.append(by_locale.operand_of(equals[at], new_two))
        new = replace(
            node, left=tuple(left), right=tuple(right), equals=tuple(equals), less=tuple(less)
        )
        return new, NO_COLLATION

    def subquery(self, node: b.SubqueryExpr) -> tuple[Any, Derivation]:
        """Derive a sub-query: as a value it has its column's collation, implicitly."""
        plan = self.plan(node.plan)
        test = None if node.test is None else self.expression(node.test)
        if test is not None and node.equalities:
            plan, test = by_locale.labelled_inside(self._state.plan_columns, plan, test)
        pairs = (
            node.equalities if test is node.test else _pairs(plan, test) if node.equalities else ()
        )
        new = replace(node, plan=plan, test=test, equalities=pairs)
        if node.kind not in ("scalar", "array") or not (
            collatable(node.type) or _has_rows(node.type)
        ):
            return new, NO_COLLATION
        columns = node.plan.columns
        found = self._output(columns[0]) if columns else NO_COLLATION
        return new, implicit(found, found.span if found.span.start >= 0 else location(node))

    # --- plans ---

    def plan(self, node: Any) -> Any:
        """Rewrite a plan: what it reads first, then its own expressions."""
        special = _PLANS.get(type(node))
        if special is not None:
            return special(self, node)
        return transform_children(node, self.part)

    def part(self, node: Any) -> Any:
        """Rewrite a plan, a part of one, or an expression that stands on its own."""
        kind = type(node)
        if kind in _EXPRESSIONS:
            return self.derive(node)[0]
        return self.plan(node)

    def scan(self, node: b.Scan) -> Any:
        """Take in a table's columns."""
        self.declare(node.columns[: len(node.table.columns)], node.table)
        return node

    def system_scan(self, node: b.VirtualScan) -> Any:
        """Take in the columns of a system table, which do not follow the database's locale."""
        for column in node.columns if self._default != PLAIN else ():
            if collatable(column.type):
                self.outputs[column.id] = Derivation(IMPLICIT, C)
        return node

    def values(self, node: b.ValuesPlan) -> Any:
        """Derive each column of VALUES from all its rows."""
        derived = [[self.derive(item) for item in row] for row in node.rows]
        found: list[Derivation] = []
        for at in range(len(node.columns)):
            merged = NO_COLLATION
            for row in derived:
                merged = self._combine(merged, row[at][1])
            found.append(implicit(merged, merged.span))
        self._publish(node.columns, found)
        return replace(node, rows=tuple(tuple(new for new, _ in row) for row in derived))

    def functions(self, node: b.FunctionScan) -> Any:
        """Derive a scalar function's column from its arguments."""
        calls: list[b.BoundExpr] = []
        at = 0
        for call, width in zip(node.calls, node.widths, strict=True):
            new, found = self.derive(call)
            calls.append(new)
            if width == 1 and node.columns[at].type is call.type and found.strength != NONE:
                self.outputs[node.columns[at].id] = implicit(found, NO_SPAN)
            at += width
        return replace(node, calls=tuple(calls))

    def project(self, node: b.ProjectPlan) -> Any:
        """Derive the columns of a select list."""
        source = self.plan(node.input)
        expressions: list[b.BoundExpr] = []
        for column, expression in zip(node.columns, node.expressions, strict=True):
            new, found = self.derive(expression)
            expressions.append(new)
            if type(expression) is not b.ColumnVar or expression.id != column.id:
                self.outputs[column.id] = found
        return replace(node, input=source, expressions=tuple(expressions))

    def project_sets(self, node: b.ProjectSet) -> Any:
        """Derive set-returning calls."""
        source = self.plan(node.input)
        return replace(node, input=source, sets=self._named(node.sets, self.derive))

    def _named(
        self,
        items: tuple[tuple[b.OutputColumn, Any], ...],
        derive: Callable[[Any], tuple[Any, Derivation]],
    ) -> tuple[tuple[b.OutputColumn, Any], ...]:
        """Derive calls whose columns stand for them in the expressions above."""
        result = []
        for column, call in items:
            new, found = derive(call)
            self.outputs[column.id] = found
            self._calls.add(column.id)
            result.append((column, new))
        return tuple(result)

    def aggregate(self, node: b.AggregatePlan) -> Any:
        """Derive groups and aggregates."""
        source = self.plan(node.input)
        groups = self._named(node.groups, self._group)
        aggregates = self._named(node.aggregates, self._aggregate_call)
        return replace(node, input=source, groups=groups, aggregates=aggregates)

    def _group(self, expression: Any) -> tuple[Any, Derivation]:
        new, found = self.derive(expression)
        new = self._labelled(new, found, is_ordered=False)
        if type(expression) is b.ColumnVar:
            # The place of a plain column is where it is used, which its references know.
            found = found._replace(span=NO_SPAN)
        return new, found

    def _aggregate_under(
        self, aggregate: AggregateFunction, args: list[b.BoundExpr], inputs: Derivation
    ) -> tuple[AggregateFunction, tuple[b.BoundExpr, ...]]:
        locale = self._locale(inputs)
        if accumulator_of(aggregate) is not None:
            is_own = (
                inputs.strength not in (NONE, CONFLICT) and inputs.collation != DEFAULT_COLLATION
            )
            collation = inputs.collation if is_own else ""
            return user_aggregate_under(aggregate, collation, locale), tuple(args)
        if inputs.strength == CONFLICT:
            aggregate = extreme_without_collation(aggregate)
        if aggregate.name in ("min", "max") and _has_rows(args[0].type):
            collated = self._compared(args[0].type, inputs, is_ordered=True)
            if is_collated(collated):
                return extreme_by(aggregate, collated), (by_locale.relabelled(args[0], collated),)
        return by_locale.aggregate_under(aggregate, args, locale)

    def _aggregate_call(self, call: b.AggregateCall) -> tuple[Any, Derivation]:
        inputs = NO_COLLATION
        direct: list[b.BoundExpr] = []
        for argument in call.direct:
            new, found = self.derive(argument)
            inputs = self._combine(inputs, found)
            direct.append(new)
        ordered = call.aggregate.ordered_set
        args: list[b.BoundExpr] = []
        sorted_by: list[b.SortItem] = []
        for argument in call.args:
            new, found = self.derive(argument)
            if call.distinct or ordered:
                sorted_by.append(b.SortItem(self._labelled(new, found, is_ordered=True)))
                new = self._labelled(new, found, is_ordered=ordered)
            if not ordered or len(call.args) == 1:
                inputs = self._combine(inputs, found)
            args.append(new)
        aggregate, arguments = self._aggregate_under(call.aggregate, args, inputs)
        order_by = tuple(self.sort_item(item) for item in call.order_by)
        # DISTINCT hands its values over in their order.
        is_implied = call.distinct and not order_by and not aggregate.code
        if is_implied and any(is_collated(item.expression.type) for item in sorted_by):
            order_by = tuple(sorted_by)
        new_call = replace(
            call,
            aggregate=aggregate,
            args=arguments,
            direct=tuple(direct),
            order_by=order_by,
            filter=None if call.filter is None else self.expression(call.filter),
        )
        return new_call, of_call(call.type, inputs, call.args)

    def window(self, node: b.WindowPlan) -> Any:
        """Derive window calls and their windows."""
        source = self.plan(node.input)
        return replace(
            node,
            input=source,
            partition_by=tuple(self.target(key) for key in node.partition_by),
            order_by=tuple(self.sort_item(item) for item in node.order_by),
            calls=self._named(node.calls, self._window_call),
        )

    def _window_call(self, call: b.WindowCall) -> tuple[Any, Derivation]:
        inputs = NO_COLLATION
        args: list[b.BoundExpr] = []
        for argument in call.args:
            new, found = self.derive(argument)
            inputs = self._combine(inputs, found)
            args.append(new)
        function = call.function
        arguments = tuple(args)
        if isinstance(function, AggregateFunction):
            function, arguments = self._aggregate_under(function, args, inputs)
        filter_ = None if call.filter is None else self.expression(call.filter)
        new_call = replace(call, function=function, args=arguments, filter=filter_)
        return new_call, of_call(call.type, inputs, call.args)

    def sort_item(self, item: b.SortItem) -> b.SortItem:
        """Rewrite a sort key."""
        new = self.target(item.expression, is_ordered=True)
        return item if new is item.expression else replace(item, expression=new)

    def sort(self, node: b.SortPlan) -> Any:
        """Refuse sorting by what has no collation."""
        source = self.plan(node.input)
        return replace(node, input=source, keys=tuple(self.sort_item(k) for k in node.keys))

    def distinct(self, node: b.DistinctPlan) -> Any:
        """Refuse DISTINCT over what has no collation."""
        source = self.plan(node.input)
        if node.keys is None:
            found = [self._output(column) for column in source.columns]
            for each in found:
                require_determined(self._catalog, each)
            labelled = self._told_apart(source, found)
            new = replace(node, input=labelled)
            return new if labelled is source else by_locale.projected(new, source.columns)
        return replace(node, input=source, keys=tuple(self.target(key) for key in node.keys))

    def set_operation(self, node: b.SetOperationPlan) -> Any:
        """Derive columns from both sides; only UNION ALL may leave a conflict."""
        left, right = self.plan(node.left), self.plan(node.right)
        found: list[Derivation] = []
        for one, two in zip(left.columns, right.columns, strict=True):
            merged = self._combine(self._output(one), self._output(two))
            if not (node.operator == "union" and node.all):
                require_determined(self._catalog, merged)
            found.append(implicit(merged, NO_SPAN))
        self._publish(node.columns, found)
        is_all = node.operator == "union" and node.all
        labelled = left if is_all else self._told_apart(left, found)
        if labelled is left:
            return replace(node, left=left, right=right)
        types = [column.type for column in labelled.columns]
        columns = by_locale.new_columns(self._state.plan_columns, node.columns, types)
        new = replace(node, left=labelled, right=self._told_apart(right, found), columns=columns)
        return by_locale.projected(new, node.columns)

    def with_(self, node: b.WithPlan) -> Any:
        """Derive WITH queries before what reads them."""
        definitions = tuple(self._definition(d) for d in node.definitions)
        return replace(node, definitions=definitions, body=self.plan(node.body))

    def _definition(self, definition: b.CteDefinition) -> b.CteDefinition:
        plan = self.plan(definition.plan)
        starts = [self._output(column) for column in plan.columns[: len(definition.columns)]]
        found = tuple(implicit(start, NO_SPAN) for start in starts)
        self._ctes[definition.cte_id] = found
        self._publish(definition.columns, found)
        step = definition.step
        if step is not None:
            step = self.plan(step)
            self._check_recursion(definition, starts, step)
            plan = plan if definition.union_all else self._told_apart(plan, found)
        return replace(definition, plan=plan, step=step)

    def _check_recursion(
        self, definition: b.CteDefinition, starts: list[Derivation], step: b.LogicalPlan
    ) -> None:
        """Refuse a recursive term that would change the collation of a column."""
        pairs = zip(starts, step.columns, self._ctes[definition.cte_id], strict=False)
        for number, (start, column, known) in enumerate(pairs, 1):
            overall = self._combine(start, self._output(column))
            if not definition.union_all:
                require_determined(self._catalog, overall)
            if overall.strength != CONFLICT and overall.collation != known.collation:
                raise CollationMismatch(
                    f'recursive query "{definition.name}" column {number} has collation '
                    f'"{collation_name(self._catalog, known.collation)}" in non-recursive term '
                    f'but collation "{collation_name(self._catalog, overall.collation)}" overall',
                    span=start.span,
                    hint="Use the COLLATE clause to set the collation of the non-recursive term.",
                )

    def cte_scan(self, node: b.CteScan) -> Any:
        """Take in the columns of a WITH query."""
        found = self._ctes.get(node.cte_id)
        if found is not None:
            self._publish(node.columns, found)
        return node

    def target_table(self, node: b.TargetTable) -> Any:
        """Rewrite the checks and other expressions of a written table."""
        self.declare(node.row_columns, node.table)
        return replace(
            node,
            checks=tuple(
                replace(check, expression=self.expression(check.expression))
                for check in node.checks
            ),
            generated=tuple((at, self.expression(e)) for at, e in node.generated),
            view_checks=tuple(
                replace(check, expression=self.expression(check.expression))
                for check in node.view_checks
            ),
            insert_policy=node.insert_policy and self.expression(node.insert_policy),
            update_policy=node.update_policy and self.expression(node.update_policy),
            index_expressions={
                index: tuple(self.expression(key) for key in keys)
                for index, keys in node.index_expressions.items()
            },
            index_predicates={
                index: self.expression(predicate)
                for index, predicate in node.index_predicates.items()
            },
        )

    def insert(self, node: b.InsertPlan) -> Any:
        """Take in the columns that ON CONFLICT names."""
        conflict = node.conflict
        if conflict is not None:
            for columns in (conflict.existing_columns, conflict.excluded_columns):
                if columns:
                    self.declare(columns, node.target.table)
        return self.write(node)

    def write(self, node: Any) -> Any:
        """Rewrite a statement that writes, and derive the columns of its RETURNING."""
        plan = transform_children(replace(node, returning=()), self.part)
        derived = [self.derive(expression) for expression in node.returning]
        self._publish(node.columns, (found for _, found in derived))
        return replace(plan, returning=tuple(expression for expression, _ in derived))


def _own_collation(sql_type: SqlType, found: Derivation) -> str:
    """Return a value's collation, or "" if that is its type's."""
    collation = implicit(found, NO_SPAN).collation if collatable(sql_type) else ""
    return "" if not collation or collation == collation_of_type(sql_type) else collation


def _of_field(field: tuple[str, SqlType, int]) -> Derivation:
    """Derive a field of a program's record."""
    return CARRIED if field[1] is RECORD else of_column(field[1], getattr(field, "collation", ""))


def _has_rows(sql_type: SqlType) -> bool:
    base = (sql_type.base.element or sql_type).base
    return base.category == "C" or base is RECORD


def _pairs(plan: b.LogicalPlan, test: Any) -> tuple[Any, ...]:
    """Find the equalities of a rewritten test; () when one is not a plain one any more."""
    inner = {column.id for column in plan.columns}
    parts = test.operands if isinstance(test, b.BoolExpr) else (test,)
    pairs = []
    for part in parts:
        if not isinstance(part, b.CallExpr) or part.operator is None:
            return ()
        column = part.args[-1]
        if part.operator.comparison != "=" or not isinstance(column, b.ColumnVar):
            return ()
        if column.id not in inner:
            return ()
        pairs.append((part.args[0], column, part.operator))
    return tuple(pairs)


# --- forms of nodes ---


def _call_without(node: b.CallExpr) -> Any:
    function = without_collation(node.function)
    if function is node.function:
        return node
    operator = None if node.operator is None else operator_without_collation(node.operator)
    return replace(node, function=function, operator=operator)


def _extreme_without(node: b.MinMaxExpr) -> Any:
    types = tuple(argument.type for argument in node.args)
    return b.CallExpr(
        extreme_function(node.kind, types), node.args, node.type, typmod=node.typmod, span=node.span
    )


_COMPARING: Final = {
    b.CallExpr: ("operator", ""),
    b.DistinctExpr: ("equals", "right"),
    b.ScalarArrayExpr: ("operator", "array"),
}
"""By the class of a comparison, the fields that have its operator and its right side."""
_WITHOUT_COLLATION: Final[dict[type, Callable[[Any], Any]]] = {
    b.CallExpr: _call_without,
    b.DistinctExpr: lambda n: replace(n, equals=operator_without_collation(n.equals)),
    b.ScalarArrayExpr: lambda n: replace(n, operator=operator_without_collation(n.operator)),
    b.MinMaxExpr: _extreme_without,
}
_SPECIAL: Final[dict[type, Callable[[_Pass, Any], tuple[Any, Derivation]]]] = {
    b.ColumnVar: _Pass.column,
    b.Const: _Pass.leaf,
    b.ParameterRef: _Pass.leaf,
    b.DomainDefault: _Pass.leaf,
    b.CaseOperand: _Pass.case_operand,
    b.CollateExpr: _Pass.collate,
    b.CastExpr: _Pass.cast,
    b.CallExpr: _Pass.call,
    b.CaseExpr: _Pass.case,
    b.NullIfExpr: _Pass.null_if,
    b.RowExpr: _Pass.row,
    b.FieldExpr: _Pass.field_of,
    b.RowCompareExpr: _Pass.row_comparison,
    b.SubqueryExpr: _Pass.subquery,
}
_PLANS: Final[dict[type, Callable[[_Pass, Any], Any]]] = {
    b.TableScan: _Pass.scan,
    b.HierarchyScan: _Pass.scan,
    b.VirtualScan: _Pass.system_scan,
    b.SortItem: _Pass.sort_item,
    b.ValuesPlan: _Pass.values,
    b.FunctionScan: _Pass.functions,
    b.ProjectPlan: _Pass.project,
    b.ProjectSet: _Pass.project_sets,
    b.AggregatePlan: _Pass.aggregate,
    b.WindowPlan: _Pass.window,
    b.SortPlan: _Pass.sort,
    b.DistinctPlan: _Pass.distinct,
    b.SetOperationPlan: _Pass.set_operation,
    b.WithPlan: _Pass.with_,
    b.CteScan: _Pass.cte_scan,
    b.TargetTable: _Pass.target_table,
    b.InsertPlan: _Pass.insert,
    b.UpdatePlan: _Pass.write,
    b.DeletePlan: _Pass.write,
    b.MergePlan: _Pass.write,
}
_EXPRESSIONS: Final = frozenset(EXPRESSION_CLASSES)


def assign_collations(
    state: BindState, plan: b.LogicalPlan, columns: Sequence[b.OutputColumn] = ()
) -> tuple[b.LogicalPlan, tuple[b.OutputColumn, ...]]:
    """Return a statement's plan with its collations worked in, and its columns with theirs."""
    run = _Pass(state)
    result: b.LogicalPlan = run.plan(plan)
    return result, tuple(_with_collation(column, run.outputs.get(column.id)) for column in columns)


def _with_collation(column: b.OutputColumn, found: Derivation | None) -> b.OutputColumn:
    collation = "" if found is None else _own_collation(column.type, found)
    return replace(column, collation=collation) if collation else column


def assign_to_part(state: BindState, part: Any) -> Any:
    """Return a routine's body, as a plan or an expression, with its collations worked in."""
    return _Pass(state).part(part)


def assign_to_expression(
    state: BindState,
    expression: b.BoundExpr,
    columns: Sequence[b.OutputColumn],
    collations: Sequence[str],
) -> b.BoundExpr:
    """Return a stand-alone expression over ``columns`` with its collations worked in; 42P21."""
    result: b.BoundExpr = _over(state, columns, collations).expression(expression)
    return result


def expression_collation(
    state: BindState,
    expression: b.BoundExpr,
    columns: Sequence[b.OutputColumn],
    collations: Sequence[str],
) -> str:
    """Return the collation of such an expression: "" for a type without, "?" for a conflict."""
    return implicit(_over(state, columns, collations).derive(expression)[1], NO_SPAN).collation


def _over(state: BindState, columns: Sequence[b.OutputColumn], collations: Sequence[str]) -> _Pass:
    run = _Pass(state)
    for column, collation in zip(columns, collations, strict=False):
        run.outputs[column.id] = of_column(column.type, collation)
    return run


def assign_to_target(state: BindState, target: b.TargetTable) -> b.TargetTable:
    """Return the expressions of a table that is written without a statement."""
    result: b.TargetTable = _Pass(state).target_table(target)
    return result

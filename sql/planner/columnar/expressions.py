"""Bound expressions as the engine's. What has one value in an execution is computed here."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import SqlError
from sql.executor.columnar import NotByColumns
from sql.functions.builtin import REGISTRY
from sql.planner.codegen import value_function
from sql.planner.columnar import functions
from sql.planner.columnar.values import (
    EngineValue,
    comparable,
    constant,
    one_of,
    operand,
    representative,
    truth,
)
from sql.planner.walk import called_functions, walk
from sql.types.base import NO_TYPMOD

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Operator
    from sql.types.base import Datum, SqlType

TEXT_MAX: Final = 200_000
"""Characters of an expression. Each use of a value repeats its text, so they can grow fast."""
LIST_MAX: Final = 1000
_OF_ROWS: Final = (b.ColumnVar, b.SubqueryExpr, b.CaseOperand)
_UTC: Final = ("UTC", "Etc/UTC", "GMT")


class ExpressionTranslator:
    """Translates the expressions of one query; everything raises NotByColumns.

    Without a context it only finds out whether that can be done: what is not known yet is NULL.
    """

    def __init__(self, context: ExecutionContext | None) -> None:
        self.columns: dict[b.ColumnId, EngineValue] = {}
        """What each column is in the query that is being written, or in those around it."""
        self.parameters: list[Any] = []
        self._context = context
        self._is_utc = context is None or context.format.time_zone in _UTC
        self._case_operands: list[EngineValue] = []

    def subquery(self, plan: b.LogicalPlan, outputs: Callable[[], list[str]] | None) -> str:
        """Return the text of a sub-query; None: only whether it has rows counts."""
        raise NotImplementedError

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
            f.volatility == "volatile" or f.is_async or f.call or f.returns_set
            for f in called_functions(expression)
        ):
            return functions.VARYING
        if self._context is None:
            return None
        compute = value_function([expression], None, single=True)
        try:
            if compute.is_async:
                return functions.VARYING
            return compute.call(self._context)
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
        return translate(functions.Call(args, datums, call.type.base, self._is_utc))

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


def _comparison(operator: Operator | None) -> str:
    """Return the symbol of an operator of a type's own order, "" for any other."""
    return operator.comparison if operator is not None and operator.is_builtin else ""

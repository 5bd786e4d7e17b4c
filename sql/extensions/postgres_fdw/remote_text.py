"""Names and expressions as a remote server reads them.

An expression is sent only if it is sure to mean the same there: built-in types, and immutable
built-in functions. Nothing is known of the remote collation, so texts are not ordered there, nor is
their case changed. Parts without a column of the table are computed here and sent as parameters.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.ast.deparse_names import escaped_literal, quote_identifier
from sql.binder import bound as b
from sql.planner.walk import has_subquery, is_volatile, used_columns
from sql.types.catalog import BOOL, INT4, TEXT
from sql.types.collated import is_collated
from sql.types.io import text_output
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.functions.registry import Function, Operator
    from sql.types.base import SqlType

_FIRST_UNFIXED_OID: Final = 10_000
_OPERATORS_OF_TEXTS: Final = frozenset(
    (
        "=",
        "<>",
        "~~",
        "!~~",
        "||",
        "^@",
        "->",
        "->>",
        "#>",
        "#>>",
        "?",
        "?|",
        "?&",
        "@>",
        "<@",
        "&&",
    )
)
_FUNCTIONS_OF_TEXTS: Final = frozenset(
    ("btrim", "length", "char_length", "md5", "replace", "starts_with", "strpos", "substr", "text")
)
"""These and the operators above do not look at a collation that is deterministic."""


class NotShippable(Exception):
    """An expression has to be computed here."""


def table_name(catalog: Catalog, table: Table) -> str:
    """Return what a foreign table is called at its server."""
    assert table.foreign is not None
    options = dict(table.foreign.options)
    schema = options.get("schema_name", catalog.schema_name(table.schema_id))
    return f"{quote_identifier(schema)}.{quote_identifier(options.get('table_name', table.name))}"


def column_name(column: Column) -> str:
    """Return what a column is called there."""
    return quote_identifier(dict(column.foreign_options).get("column_name", column.name))


def is_common(sql_type: SqlType) -> bool:
    """Tell whether a type is the same at every server."""
    single = sql_type.element or sql_type
    return (
        0 < sql_type.oid < _FIRST_UNFIXED_OID
        and single.kind in "brm"
        and not is_collated(sql_type)
        and not single.name.startswith("reg")
    )


def has_text(sql_type: SqlType) -> bool:
    """Tell whether a collation may have a say in what is done with a type's values."""
    single = sql_type.element or sql_type
    return single.category == "S" or single.name == "jsonb"


class RemoteText:
    """Writes the expressions of one command; ``values`` become its parameters."""

    def __init__(self, by_id: Mapping[int, Column]) -> None:
        self._by_id = by_id
        self.values: list[b.BoundExpr] = []

    def write(self, expression: Any) -> str:
        """Return an expression's text; NotShippable."""
        if not is_common(expression.type):
            raise NotShippable
        if type(expression) is b.Const:
            return _constant(expression)
        if not used_columns(expression) & self._by_id.keys():
            return self._parameter(expression)
        match expression:
            case b.ColumnVar():
                return column_name(self._by_id[expression.id])
            case b.CallExpr():
                return self._call(expression)
            case b.CastExpr():
                return self._cast(expression)
            case b.BoolExpr(kind="not"):
                return f"(NOT {self.write(expression.operands[0])})"
            case b.BoolExpr():
                return f"({self._list(expression.operands, f' {expression.kind.upper()} ')})"
            case b.NullTestExpr(row=False):
                return f"({self._any_column(expression.operand)} IS {_not(expression)}NULL)"
            case b.BooleanTestExpr():
                test = f"{_not(expression)}{expression.value.upper()}"
                return f"({self.write(expression.operand)} IS {test})"
            case b.DistinctExpr():
                _check_operator(expression.equals, (expression.left, expression.right))
                word = f" IS {_not(expression)}DISTINCT FROM "
                return f"({self._list((expression.left, expression.right), word)})"
            case b.ScalarArrayExpr():
                _check_operator(expression.operator, (expression.left, expression.array))
                word = f"{expression.operator.name} {'ANY' if expression.use_any else 'ALL'}"
                return f"({self.write(expression.left)} {word} ({self.write(expression.array)}))"
            case b.CoalesceExpr():
                return f"COALESCE({self._list(expression.args)})"
            case b.ArrayExpr():
                return f"ARRAY[{self._list(expression.elements)}]"
            case _:
                raise NotShippable

    def assigned(self, expression: Any) -> str:
        """Write what is assigned to a column or compared with it; a text gets the column's type.

        That may be an enum type which is not known here.
        """
        text = self.write(expression)
        is_value = type(expression) in {b.Const, b.ParameterRef} and expression.type is TEXT
        return text.removesuffix("::text") if is_value else text

    def _list(self, expressions: Sequence[Any], between: str = ", ") -> str:
        return between.join([self.write(each) for each in expressions])

    def _is_text_column(self, operand: Any) -> bool:
        return type(operand) is b.ColumnVar and operand.type is TEXT and operand.id in self._by_id

    def _any_column(self, expression: Any) -> str:
        column = self._by_id.get(expression.id) if type(expression) is b.ColumnVar else None
        return self.write(expression) if column is None else column_name(column)

    def _parameter(self, expression: Any) -> str:
        is_value = not has_subquery(expression) or type(expression) is b.SubqueryExpr
        if is_volatile(expression) or not is_value:
            raise NotShippable
        self.values.append(expression)
        return f"${len(self.values)}::{format_type(expression.type, -1)}"

    def _call(self, call: b.CallExpr) -> str:
        if call.operator is None:
            _check_function(call.function)
            is_textual = any(has_text(each.type) for each in call.args)
            if is_textual and call.function.name not in _FUNCTIONS_OF_TEXTS:
                raise NotShippable
            return f"{quote_identifier(call.function.name)}({self._list(call.args)})"
        _check_operator(call.operator, call.args)
        name, first, last = call.operator.name, call.args[0], call.args[-1]
        if len(call.args) == 1:
            return f"({name} {self.write(first)})"
        if name in {"=", "<>"} and self._is_text_column(first):
            return f"({self.write(first)} {name} {self.assigned(last)})"
        if name in {"=", "<>"} and self._is_text_column(last):
            return f"({self.assigned(first)} {name} {self.write(last)})"
        return f"({self.write(first)} {name} {self.write(last)})"

    def _cast(self, cast: b.CastExpr) -> str:
        if cast.method == "function" and cast.cast is not None and cast.cast.function is not None:
            _check_function(cast.cast.function)
        elif cast.method not in {"relabel", "typmod"}:
            raise NotShippable
        if cast.typmod >= 0 and not cast.explicit and cast.type.name != "numeric":
            raise NotShippable  # Written as a cast it would cut off what has to be refused.
        operand = self.write(cast.operand)
        if cast.method == "relabel" and not cast.explicit and cast.typmod < 0:
            return operand
        return f"{operand}::{format_type(cast.type, cast.typmod)}"


def _not(test: Any) -> str:
    return "NOT " if test.negated else ""


def _check_function(function: Function) -> None:
    is_fixed = 0 < function.oid < _FIRST_UNFIXED_OID and function.call is None
    if not is_fixed or function.volatility != "immutable" or function.variadic:
        raise NotShippable


def _check_operator(operator: Operator, operands: Sequence[Any]) -> None:
    if not operator.is_builtin or operator.function.volatility != "immutable":
        raise NotShippable
    if operator.name not in _OPERATORS_OF_TEXTS and any(has_text(each.type) for each in operands):
        raise NotShippable


def _constant(constant: b.Const) -> str:
    name = format_type(constant.type, constant.typmod)
    if constant.value is None:
        return f"NULL::{name}"
    if constant.type is BOOL:
        return "true" if constant.value else "false"
    text = text_output(constant.type)(constant.value)
    if constant.type is INT4 and not text.startswith("-"):
        return text
    return f"{escaped_literal(text)}::{name}"

"""What PostgreSQL calls columns and expressions in the names that it makes up.

Source: PostgreSQL docs, "CREATE TABLE", "CREATE INDEX", "Identifiers and Key Words" (63 bytes).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import (
    ArrayConstructor,
    Case,
    Coalesce,
    Collate,
    ColumnRef,
    Expression,
    FieldSelect,
    FunctionCall,
    MinMax,
    NullIf,
    RowConstructor,
    SqlValueFunction,
    Subscript,
    TypeCast,
)
from sql.ast.sql_json import PREDICATE, form_of
from sql.catalog.listed.made_up_names import NAME_BYTES_MAX, clip

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence


def join_column_names(names: Iterable[str]) -> str:
    """Join column names for an index's or foreign key's name; stops when 63 bytes are reached."""
    result = ""
    for name in names:
        result = f"{result}_{name}" if result else name
        if len(result.encode()) >= NAME_BYTES_MAX:
            break
    return result


def index_column_names(expressions: Sequence[str | Expression]) -> list[str]:
    """Return the column names of an index: the column's, a function's, or ``expr``.

    Repeats are numbered.
    """
    result: list[str] = []
    for item in expressions:
        base = item if isinstance(item, str) else figure_name(item) or "expr"
        name = base
        count = 0
        while name in result:
            count += 1
            name = clip(base, NAME_BYTES_MAX - len(str(count))) + str(count)
        result.append(name)
    return result


def figure_name(expression: Expression) -> str:
    """Return the name that a target list or an index would give an expression, "" if none."""
    match expression:
        case ColumnRef():
            return expression.parts[-1]
        case FunctionCall() if form_of(expression) != PREDICATE:
            return expression.name[-1]
        case FieldSelect():
            return expression.field
        case Subscript():
            return figure_name(expression.operand)
        case Collate():
            return figure_name(expression.operand)
        case TypeCast():
            return figure_name(expression.operand) or expression.type_name.name
        case Coalesce():
            return "coalesce"
        case NullIf():
            return "nullif"
        case MinMax():
            return expression.kind
        case SqlValueFunction():
            return expression.name
        case Case():
            found = figure_name(expression.default) if expression.default is not None else ""
            return found or "case"
        case RowConstructor():
            return "row"
        case ArrayConstructor():
            return "array"
        case _:
            return ""

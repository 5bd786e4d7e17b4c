"""EXECUTE's arguments, and EXPLAIN's result shape."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from nodedb.session.context.api import ResultColumn
from nodedb.session.execution import as_of, planned, preparing
from nodedb.session.plans.plan_cache import is_dml
from sql.ast.query import (
    NullLiteral,
    Parameter,
    Select,
    SetOperation,
    StringLiteral,
    TypeCast,
    TypeName,
    Values,
)
from sql.ast.walk import transform
from sql.binder import bind_expression
from sql.errors import FeatureNotSupported, SqlSyntaxError, WrongObjectType
from sql.types.catalog import JSON, TEXT
from sql.types.io import text_output

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import PreparedStatement
    from sql.ast import utility as u
    from sql.ast.node import Node
    from sql.ast.query import Expression, Query
    from sql.types.base import Datum


async def filled_in(session: SessionContext, statement: u.ExecutePrepared) -> Query:
    """Return a prepared query with EXECUTE's arguments in place of its parameters.

    Raises 26000, and WrongObjectType (42809) if it is no query.
    """
    prepared = preparing.find(session, statement.name)
    query = prepared.statement and preparing.with_present_labels(session, prepared)
    if not isinstance(query, (Select, SetOperation, Values)):
        raise WrongObjectType("prepared statement is not a SELECT")
    as_of.refuse_nested(query)
    values = await evaluate_arguments(session, prepared, statement)
    constants: list[Expression] = []
    for value, sql_type in zip(values, prepared.parameter_types, strict=True):
        # In the default formats, which are read alike whatever the session's settings.
        literal = NullLiteral() if value is None else StringLiteral(text_output(sql_type)(value))
        constants.append(TypeCast(literal, TypeName(sql_type.name)))

    def fill(node: Node) -> Node:
        return constants[node.number - 1] if isinstance(node, Parameter) else node

    return cast("Query", transform(query, fill))


def explain_columns(statement: u.Explain) -> tuple[ResultColumn, ...]:
    """Return EXPLAIN's one column: text, or json."""
    is_json = any(o.name == "format" and str(o.value).lower() == "json" for o in statement.options)
    return (ResultColumn("QUERY PLAN", JSON if is_json else TEXT),)


async def evaluate_arguments(
    session: SessionContext, prepared: PreparedStatement, statement: u.ExecutePrepared
) -> tuple[Datum, ...]:
    """Evaluate EXECUTE's arguments to the statement's parameter types.

    Raises 0A000 for what only the protocol can prepare: a gateway would not know that it commits.
    """
    if prepared.statement is None or not is_dml(prepared.statement):
        raise FeatureNotSupported(
            f'EXECUTE of the utility statement "{statement.name}" is not supported',
            hint="Execute it through the protocol, or send its text.",
        )
    types = prepared.parameter_types
    if not types:
        return ()  # PostgreSQL does not look at the arguments then.
    if len(statement.args) != len(types):
        raise SqlSyntaxError(
            f'wrong number of parameters for prepared statement "{statement.name}"',
            detail=f"Expected {len(types)} parameters but got {len(statement.args)}.",
        )
    values = []
    for number, (argument, sql_type) in enumerate(zip(statement.args, types, strict=True), 1):
        bound = bind_expression(
            argument,
            (),
            session.catalog(),
            target_type=sql_type,
            target_typmod=-1,
            purpose="execute",
            column=str(number),
        )
        values.append(await planned.evaluate(session, bound))
    return tuple(values)

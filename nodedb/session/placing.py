"""Where the statements of a client's request may run; see ``nodedb.session.plans.placement``.

Queries are planned to learn what they touch, through the plan cache, so a statement that is sent
again and again is not planned for it a second time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from nodedb.session.context.prepared import PreparedStatement, declared_type
from nodedb.session.execution import as_of, preparing
from nodedb.session.plans.placement import Placement, place_statement
from nodedb.session.plans.plan_cache import is_dml
from sql.ast.query import FunctionCall
from sql.ast.utility import Begin, CallProcedure, SetTransaction
from sql.ast.walk import walk

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import ParsedSimple
    from sql.ast.query import DmlStatement
    from sql.ast.utility import ExecutePrepared, Statement


class Placed(NamedTuple):
    """A statement, and where it may run."""

    placement: Placement
    statement: Statement | None
    relations: tuple[int, ...] = ()
    """The tables and views that a query reads."""
    may_be_gateway: bool = False
    """It writes one row, which this node may do though another one coordinates."""


def place_simple(session: SessionContext, statements: Sequence[ParsedSimple]) -> list[Placed]:
    """Place the statements of a simple query. Raises what planning them raises."""
    placed: list[Placed] = []
    for parsed in statements:
        if parsed.portal is not None:
            prepared = parsed.portal.prepared
        else:
            prepared = PreparedStatement("", parsed.text, parsed.statement, ())
            prepared.fixed_parameters = True
        placed.append(_place_one(session, prepared))
    return placed


def place_parsed(session: SessionContext, text: str, parameter_oids: Sequence[int]) -> Placed:
    """Place the statement of a Parse message. Raises what planning it raises."""
    statement = session.node.plans.parse_one(text, session.settings.rules)
    declared = tuple(declared_type(oid) for oid in parameter_oids)
    return _place_one(session, PreparedStatement("", text, statement, declared))


def place_prepared(session: SessionContext, name: str) -> Placed:
    """Place a prepared statement. Raises 26000, and what planning it again raises."""
    return _place_one(session, preparing.find(session, name))


def place(session: SessionContext, statement: Statement | None) -> Placement:
    """Place a statement that is not planned yet. Raises what planning it raises."""
    return _place_utility(session, statement).placement


def _place_utility(session: SessionContext, statement: Statement | None) -> Placed:
    """Place a statement that is executed from its AST, with the relations of the query in it."""
    relations: list[int] = []

    def place_query(query: DmlStatement) -> Placement:
        placed = _place_one(session, PreparedStatement("", "", query, ()))
        relations.extend(placed.relations)
        return placed.placement

    def place_execute(execute: ExecutePrepared) -> Placement:
        if any(isinstance(node, FunctionCall) for node in walk(execute)):
            return Placement.EFFECTS  # The arguments are not planned here.
        prepared = preparing.find(session, execute.name)
        text, prepared.text = prepared.text, "" if prepared.from_sql else prepared.text
        try:
            placed = _place_one(session, prepared)
            relations.extend(placed.relations)
            return placed.placement
        finally:
            prepared.text = text

    is_in_block = session.block.state == "open"
    placement = place_statement(statement, place_query, place_execute, is_in_block=is_in_block)
    if isinstance(statement, (Begin, SetTransaction)) and as_of.text_of(session, statement):
        placement = Placement.ROWS  # Where the block can read.
    return Placed(placement, statement, tuple(relations))


def _place_one(session: SessionContext, prepared: PreparedStatement) -> Placed:
    statement = prepared.statement
    if isinstance(statement, CallProcedure):
        preparing.plan_call(session, prepared)  # The leader may know one that this node does not.
    if statement is None or not is_dml(statement):
        return _place_utility(session, statement)
    plan = preparing.plan(session, prepared)
    if plan.checks_by_routines(session.catalog()):
        return Placed(Placement.EFFECTS, statement, plan.bound.relations)
    placement = plan.placement
    if session.block.state == "open" and session.settings.is_snapshot:
        # Its first query gives the transaction its snapshot, which is the leader's to take, or
        # that of a closed timestamp.
        placement = max(placement, Placement.ROWS)
    return Placed(placement, statement, plan.bound.relations, plan.may_be_gateway)

"""EXPLAIN: the plan's tree as text or JSON. Source: PostgreSQL docs, "EXPLAIN"."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.context.api import Result
from nodedb.session.context.prepared import ExplainedFilling, PreparedStatement, TableMaking
from nodedb.session.execution import admission, as_of, plan_log, preparing
from nodedb.session.statements.arguments import evaluate_arguments, explain_columns
from nodedb.session.statements.ddl.ddl_statement import run_ddl
from nodedb.session.statements.explained_places import place_lines, place_properties
from sql.ast import utility as u
from sql.ast.ddl import CreateTableAs
from sql.ast.query import Parameter
from sql.ast.walk import walk
from sql.errors import InvalidParameterValue, SqlSyntaxError
from sql.executor.explaining.explain import count_rows, described_lines, run_measured
from sql.executor.explaining.extras import Serialization, plan_kilobytes
from sql.executor.explaining.options import ExplainOptions
from sql.executor.node import DISK_METER
from sql.types.catalog import TEXT
from sql.versions import Change

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.txn.statistics.traffic import Traffic
    from sql.ast.indexes import StorageOption
    from sql.functions.context import ExecutionContext
    from sql.planner import PhysicalPlan
    from sql.types.base import Datum

_TRUE: Final = (None, True, 1, "on", "true", "1")
_FALSE: Final = (False, 0, "off", "false", "0")
_BOOLEAN_OPTIONS: Final = (
    "analyze",
    "verbose",
    "costs",
    "settings",
    "buffers",
    "wal",
    "timing",
    "summary",
    "generic_plan",
    "memory",
)
_CHOICES: Final[dict[str, dict[object, str]]] = {
    "format": {name: name for name in ("text", "json", "xml", "yaml")},
    "serialize": {None: "text", "text": "text", "binary": "binary", "none": "", "off": ""},
}
_PARAMETERS_MAX: Final = 65535


def _given_options(statement: u.Explain) -> dict[str, Any]:
    """Return the options by name. Errors: 42601, 22023."""
    values = {option.name.lower(): _value(option) for option in statement.options}
    for name in ("timing", "wal", "serialize"):
        if values.get(name) and not values.get("analyze"):
            raise InvalidParameterValue(f"EXPLAIN option {name.upper()} requires ANALYZE")
    if values.get("generic_plan") and values.get("analyze"):
        raise InvalidParameterValue(
            "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together"
        )
    values.setdefault("summary", values.get("analyze", False))
    return values


def _value(option: StorageOption) -> bool | str:
    name = option.name.lower()
    value = option.value.lower() if isinstance(option.value, str) else option.value
    if name in _CHOICES:
        if value in _CHOICES[name]:
            return _CHOICES[name][value]
        if value is None:
            raise SqlSyntaxError(f"{name} requires a parameter")
        raise InvalidParameterValue(
            f'unrecognized value for EXPLAIN option "{name}": "{option.value}"', span=option.span
        )
    if name not in _BOOLEAN_OPTIONS:
        raise SqlSyntaxError(f'unrecognized EXPLAIN option "{option.name}"', span=option.span)
    if value not in _TRUE and value not in _FALSE:
        raise SqlSyntaxError(f"{name} requires a Boolean value")
    return value in _TRUE


def _options(session: SessionContext, given: dict[str, Any]) -> ExplainOptions:
    known = {field.name for field in dataclasses.fields(ExplainOptions)}
    values = {name: value for name, value in given.items() if name in known}
    changes = session.settings.format.postgres.changes
    values.setdefault("buffers", Change.EXPLAIN_BUFFERS in changes and given.get("analyze", False))
    io_timing = session.settings.get("track_io_timing") == "on"
    return ExplainOptions(**values, io_timing=io_timing, changes=changes)


def _carried(portal: Portal, query: u.Statement, options: ExplainOptions) -> PreparedStatement:
    """Return the explained query; under GENERIC_PLAN it may have any parameters, without values."""
    if not options.generic_plan or portal.parameters:
        return portal.prepared.carrying(query)
    used = {node.number for node in walk(query) if isinstance(node, Parameter)}
    count = min(max(used, default=0), _PARAMETERS_MAX)
    return PreparedStatement(
        "", "", query, tuple(None if n + 1 in used else TEXT for n in range(count))
    )


async def explain(session: SessionContext, statement: u.Explain, portal: Portal) -> Result:
    """Plan the statement, run it if ANALYZE asks so, and describe the plan."""
    given = _given_options(statement)
    options = _options(session, given)
    target = statement.statement
    parameters: tuple[Datum, ...] = portal.parameters
    if isinstance(target, u.ExecutePrepared):
        prepared = preparing.find(session, target.name)
        parameters = await evaluate_arguments(session, prepared, target)
    elif isinstance(target, (CreateTableAs, u.DeclareCursor)):
        prepared = _carried(portal, target.query, options)
    else:
        prepared = _carried(portal, target, options)
    started = session.node.clock.monotonic()
    plan = preparing.plan(session, prepared)
    planning_us = int((session.node.clock.monotonic() - started) * 1_000_000)
    options = dataclasses.replace(options, planning_us=planning_us)
    if options.analyze and as_of.text_of(session, prepared.statement):
        await as_of.enter(session, prepared.statement)
        plan = preparing.plan(session, prepared)  # A table may have had another storage then.
    context = await admission.new_context(
        session, parameters, plan, will_run=options.analyze, reads="planned"
    )
    transaction, within = session.block.transaction, context.store.scope.within
    is_at_follower = context.store.scope.is_at_follower and not session.is_stale_read
    participants = None if transaction is None else transaction.participants
    traffic: dict[int, Traffic] = {}
    if participants is not None and options.analyze:
        participants.traffic = traffic
    is_generic = options.generic_plan and plan.bound.parameters
    suited = plan.plan if is_generic else preparing.suited_plan(session, plan, context)
    form = given.get("serialize")
    options = dataclasses.replace(
        options,
        plan_kilobytes=plan_kilobytes(plan.bound.plan, suited.root) if given.get("memory") else 0,
        serialization=Serialization(form, plan.bound.columns, context) if form else None,
    )
    if options.analyze and session.settings.explain_min_duration_ms >= 0:
        types = prepared.parameter_types
        opened = plan_log.note_opened(session, suited, context, session.query_text, types)
        plan_log.keep_plan(session, opened)
    execution_us: int | None = 0
    if options.analyze and isinstance(target, CreateTableAs):
        suited, context, execution_us = await _make_table(session, target, portal, suited, context)
    elif options.analyze:
        context.cache[DISK_METER] = session.interrupts.disk_costs
        execution_us = await run_measured(suited, context, options.serialization)
    if participants is not None:
        participants.traffic = None
    places = place_properties(
        session, options, plan.bound.relations, within, traffic, is_at_follower=is_at_follower
    )
    lines = []
    if execution_us is not None:
        lines = described_lines(suited, options, context, execution_us, places)
    lines = [*lines, *place_lines(places)] if options.format == "text" else ["\n".join(lines)]
    if options.analyze and session.block.transaction is not None:
        session.node.transactions.end_statement(session.block.transaction)
    return Result("EXPLAIN", explain_columns(statement), [(line,) for line in lines])


async def _make_table(
    session: SessionContext,
    statement: CreateTableAs,
    portal: Portal,
    plan: PhysicalPlan,
    context: ExecutionContext,
) -> tuple[PhysicalPlan, ExecutionContext, int | None]:
    """Run CREATE TABLE AS; returns the execution that filled the table, or else the given one.

    The microseconds that it took come last. They are None if IF NOT EXISTS has found the table.
    """
    with session.attached.meanwhile(TableMaking) as making:
        before, started = making.explained, session.now()
        making.explained = filling = ExplainedFilling(portal, statement.query, session.nested)
        try:
            await run_ddl(session, statement, in_multi_statement=True)
        finally:
            making.explained = before
    if filling.opened is None:
        if statement.with_data:
            return plan, context, None
        count_rows(context)
    plan, context = filling.opened or (plan, context)
    return plan, context, session.now() - started

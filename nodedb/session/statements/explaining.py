"""EXPLAIN: the plan's tree as text or JSON. Source: PostgreSQL docs, "EXPLAIN"."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING, Any, Final

from cluster.follower_read import Strong
from cluster.metadata.oracle import physical_ms
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.api import Result
from nodedb.session.context.prepared import ExplainedFilling
from nodedb.session.execution import admission, as_of, plan_log, preparing
from nodedb.session.statements.admin.home_names import home_names
from nodedb.session.statements.arguments import evaluate_arguments, explain_columns
from nodedb.session.statements.ddl.ddl_statement import run_ddl
from sql.ast import utility as u
from sql.ast.ddl import CreateTableAs
from sql.errors import InvalidParameterValue, SqlSyntaxError
from sql.executor.explain import ExplainOptions, count_rows, described_lines, explain_lines
from sql.types.catalog import TIMESTAMPTZ
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.txn.traffic import Traffic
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
)


def _options(statement: u.Explain) -> ExplainOptions:
    values: dict[str, Any] = {}
    for option in statement.options:
        name = option.name.lower()
        value = option.value.lower() if isinstance(option.value, str) else option.value
        if name == "format":
            if value is None:
                raise SqlSyntaxError("format requires a parameter")
            if value not in ("text", "json", "xml", "yaml"):
                raise InvalidParameterValue(
                    f'unrecognized value for EXPLAIN option "format": "{option.value}"',
                    span=option.span,
                )
            values["format"] = value
        elif name not in _BOOLEAN_OPTIONS:
            raise SqlSyntaxError(f'unrecognized EXPLAIN option "{option.name}"', span=option.span)
        elif value in _TRUE:
            values[name] = True
        elif value in _FALSE:
            values[name] = False
        else:
            raise SqlSyntaxError(f"{name} requires a Boolean value")
    if values.get("timing") and not values.get("analyze"):
        raise InvalidParameterValue("EXPLAIN option TIMING requires ANALYZE")
    if values.get("wal") and not values.get("analyze"):
        raise InvalidParameterValue("EXPLAIN option WAL requires ANALYZE")
    values.setdefault("summary", values.get("analyze", False))
    known = {field.name for field in dataclasses.fields(ExplainOptions)}
    return ExplainOptions(**{name: value for name, value in values.items() if name in known})


def _replica_line(session: SessionContext) -> str:
    """Tell whose rows were read, where that may differ from statement to statement."""
    timestamp, node_id = session.block.read_timestamp, session.node.node_id
    is_leader = bool(session.node.transactions.leader_term)
    if timestamp:
        at_us = sql_timestamp(physical_ms(timestamp) * 1000)
        at = text_output(TIMESTAMPTZ, session.settings.format)(at_us)
        role = "leader" if is_leader else "follower"
        return f"Follower Read: as of {at}, on node {node_id} ({role})"
    if session.settings.read_level == Strong():
        return ""
    return f"Follower Read: none, newest rows on node {node_id} (leader)"


def _group_lines(
    session: SessionContext, traffic: Mapping[int, Traffic], *, timing: bool
) -> list[str]:
    """Tell what the data groups were asked for, and on which nodes."""
    leader_of = session.node.cluster.leader_of_group
    lines = []
    for group_id, asked in sorted(traffic.items()):
        line = (
            f"Data Group {group_id}: node={leader_of(group_id)}"
            f" requests={asked.request_count} rows={asked.row_count} bytes={asked.byte_count}"
        )
        if asked.pushed:
            line += f" pushed={','.join(sorted(asked.pushed))}"
        if asked.group_count:
            line += f" groups={asked.group_count}"
        lines.append(f"{line} time={asked.seconds * 1000:.3f} ms" if timing else line)
    return lines


def _home_lines(session: SessionContext, relation_ids: Iterable[int]) -> list[str]:
    """Tell where the homes of a plan's tables are, if the cluster has several data groups."""
    node = session.node
    tables = filter(None, map(session.catalog().snapshot.table, relation_ids))
    homes = sorted({table.home for table in tables} - {0})
    if not homes or not node.metadata.cluster.has_several_groups:
        return []
    names = home_names(node.metadata)
    return [
        f"Home {names[home]}: vshard={home} group={group_id}"
        f" node={node.cluster.leader_of_group(group_id)}"
        for home, group_id in zip(homes, map(node.cluster.group_of_vshard, homes), strict=True)
    ]


async def explain(session: SessionContext, statement: u.Explain, portal: Portal) -> Result:
    """Plan the statement, run it if ANALYZE asks so, and describe the plan."""
    options = _options(statement)
    target = statement.statement
    parameters: tuple[Datum, ...] = portal.parameters
    if isinstance(target, u.ExecutePrepared):
        prepared = preparing.find(session, target.name)
        parameters = await evaluate_arguments(session, prepared, target)
    elif isinstance(target, (CreateTableAs, u.DeclareCursor)):
        prepared = portal.prepared.carrying(target.query)
    else:
        prepared = portal.prepared.carrying(target)
    started = session.node.clock.monotonic()
    plan = preparing.plan(session, prepared)
    planning_us = int((session.node.clock.monotonic() - started) * 1_000_000)
    options = dataclasses.replace(options, planning_us=planning_us)
    if options.analyze and as_of.text_of(session, statement):
        await as_of.enter(session, statement)
        plan = preparing.plan(session, prepared)  # A table may have had another storage then.
    context = await admission.new_context(
        session, parameters, plan, will_run=options.analyze, reads="planned"
    )
    transaction = session.block.transaction
    participants = None if transaction is None else transaction.participants
    traffic: dict[int, Traffic] = {}
    if participants is not None and options.analyze:
        participants.traffic = traffic
    suited = preparing.suited_plan(session, plan, context)
    if options.analyze and session.settings.explain_min_duration_ms >= 0:
        types = prepared.parameter_types
        opened = plan_log.note_opened(session, suited, context, session.query_text, types)
        session.opened_plans += [opened] if opened is not None else []
    if options.analyze and isinstance(target, CreateTableAs):
        lines = await _make_table(session, target, portal, options, (suited, context))
    else:
        lines = await explain_lines(suited, options, context)
    if options.format != "text":
        lines = ["\n".join(lines)]
    elif options.analyze and (where := _replica_line(session)):
        lines.append(where)
    if options.format == "text" and (options.analyze or options.verbose):
        lines += _home_lines(session, plan.bound.relations)
    if participants is not None:
        participants.traffic = None
        if options.format == "text":
            lines += _group_lines(session, traffic, timing=options.timing)
    counts_trips = not session.node.transactions.coordination.runs_sessions_at_leader
    if options.analyze and options.summary and counts_trips and options.format == "text":
        lines.append(f"Round Trips: {session.interrupts.round_trips}")
    if options.analyze and session.block.transaction is not None:
        session.node.transactions.end_statement(session.block.transaction)
    return Result("EXPLAIN", explain_columns(statement), [(line,) for line in lines])


async def _make_table(
    session: SessionContext,
    statement: CreateTableAs,
    portal: Portal,
    options: ExplainOptions,
    unused: tuple[PhysicalPlan, ExecutionContext],
) -> list[str]:
    """Run CREATE TABLE AS, and describe the plan that filled the table; ``unused`` if none did."""
    before, started = session.explained, session.now()
    session.explained = filling = ExplainedFilling(portal, statement.query, session.nested)
    try:
        await run_ddl(session, statement, in_multi_statement=True)
    finally:
        session.explained = before
    if filling.opened is None:
        if statement.with_data:
            return []  # IF NOT EXISTS has found the table.
        count_rows(unused[1])
    plan, context = filling.opened or unused
    return described_lines(plan, options, context, session.now() - started)

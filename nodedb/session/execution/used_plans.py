"""Enters the plans that statements use in the ledger, and keeps samples for index advice."""

from __future__ import annotations

import json
import logging
import re
from typing import TYPE_CHECKING, Final

from nodedb.session.context.statistics.index_samples import sample_of
from nodedb.session.context.statistics.statement_ledger import (
    MINUTE_US,
    StatementExample,
    UnwrittenPlan,
    UsedPlan,
)
from nodedb.session.context.statistics.statement_statistics import TEXT_LENGTH_MAX
from nodedb.session.plans.plan_cache import as_dml
from sql.errors import SqlError
from sql.executor.explaining.explain import outline_of, text_and_tree
from sql.executor.node import datum_bytes
from sql.functions.long_calls import TakesLong, falls_back, self_contained

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.context.statistics.statement_ledger import (
        FormKey,
        LedgerAccount,
        StatementLedger,
    )
    from sql.functions.context import ExecutionContext
    from sql.planner import PhysicalPlan

_LOGGER: Final = logging.getLogger("nodedb.statements")

ROWS_READ_MIN: Final = 500
READ_PER_ROW_MIN: Final = 5
"""An execution is sampled if it reads that many rows, and that many for each of its result."""
VALUES_BYTES_MAX: Final = 64 * 1024
PLAN_LENGTH_MAX: Final = 32 * 1024
QUICK_SECONDS: Final = 0.005
"""A slower call has its plan written out at once: that adds little, and the plan may be large."""
COLUMNS_MAX: Final = 200
"""A plan whose tables have more columns is written out at once: it holds 300 bytes for each."""
_PLAN_PER_CHARACTER: Final = 8
"""About how much longer a plan is than its statement."""
_MOMENT_SECONDS: Final = 0.002
_WRITING_TICKS: Final = 3
_STRING: Final = re.compile(r"'(?:[^']|'')*'")


def note_execution(session: SessionContext, account: LedgerAccount) -> None:
    """Enter the plan of the statement that has just ended."""
    assert session.executed is not None
    prepared, suited, context = session.executed
    plan = prepared.plan
    if plan is None or prepared.statement is None or len(prepared.text) > TEXT_LENGTH_MAX:
        return
    # Showing the chosen partitions evaluates expressions, which must not call a routine now.
    note_plan(session, account, prepared, suited, None if plan.bound.runs_routines else context)
    read = session.interrupts.rows_read
    if context is None or read < ROWS_READ_MIN or read < READ_PER_ROW_MIN * session.row_count:
        return
    known, now_us = account.ledger.samples.get(account.key), session.node.clock.wall_us()
    is_fresh = known is not None and now_us - known.taken_us < MINUTE_US
    if known is not None and is_fresh and known.relation_ids == plan.bound.relations:
        return
    if sum(map(datum_bytes, context.parameters)) > VALUES_BYTES_MAX:
        return
    sample = sample_of(as_dml(prepared.statement), plan.bound, session.catalog(), context, now_us)
    account.ledger.add_sample(account.key, sample)


def note_plan(
    session: SessionContext,
    account: LedgerAccount,
    prepared: PreparedStatement,
    plan: PhysicalPlan,
    context: ExecutionContext | None = None,
) -> None:
    """Make a plan the latest of its form. Writing it out is put off where possible."""
    record = account.ledger.record(account.key, account.text)
    if plan.outline is None:
        plan.outline = outline_of(plan.root)
    plan_id, chooses_partitions = plan.outline
    known = record.plans.pop(plan_id, None)
    if known is not None:
        record.plans[plan_id] = known
        return
    if record.example is None and 0 < len(prepared.text) <= TEXT_LENGTH_MAX:
        account.ledger.add_example(record, _example(session, prepared))
    record.is_by_key = plan.kind != "insert" and bool(plan.point or plan.route)
    clock = session.node.clock
    new = UnwrittenPlan(plan_id, clock.wall_us(), plan, _PLAN_PER_CHARACTER * len(account.text))
    is_slow = clock.monotonic() - session.work_start > QUICK_SECONDS
    if chooses_partitions or is_slow or _is_wide(session, prepared):
        account.ledger.add_plan(record, _written(new, context))
    else:
        account.ledger.unwritten[account.key] = record
        account.ledger.add_plan(record, new)


def _is_wide(session: SessionContext, prepared: PreparedStatement) -> bool:
    relations = () if prepared.plan is None else prepared.plan.bound.relations
    tables = filter(None, map(session.catalog().snapshot.table, relations))
    return sum(len(each.columns) for each in tables) > COLUMNS_MAX


def _example(session: SessionContext, prepared: PreparedStatement) -> StatementExample:
    text = prepared.text
    if prepared.from_sql:
        text = text[prepared.start : prepared.start + prepared.length]
    type_oids = tuple(each.oid for each in prepared.parameter_types)
    return StatementExample(text, type_oids, session.settings.search_path)


def written_plans(ledger: StatementLedger, key: FormKey) -> list[UsedPlan]:
    """Return the plans of a form, after writing out those that are not yet."""
    record = ledger.forms[key]
    found = [_written(p) if isinstance(p, UnwrittenPlan) else p for p in record.plans.values()]
    ledger.unwritten.pop(key, None)
    for plan in found:
        if key in ledger.forms:  # The last plan may have made the ledger drop it.
            ledger.add_plan(record, plan)
    return found


def write_some_plans(ledger: StatementLedger, now: Callable[[], float]) -> None:
    """Write out the oldest plans for a moment: their texts take far less memory than they do."""
    deadline = now() + _MOMENT_SECONDS
    while ledger.unwritten and now() < deadline:
        written_plans(ledger, next(iter(ledger.unwritten)))


def _written(unwritten: UnwrittenPlan, context: ExecutionContext | None = None) -> UsedPlan:
    try:
        text, tree = _written_out(unwritten.plan, context)
    except TakesLong:
        text, tree = _not_shown("writing it out took too long")
    except SqlError as error:  # Its message may have one of the statement's values.
        text, tree = _not_shown(f"writing it out failed with SQLSTATE {error.sqlstate}")
    except Exception:  # No statement must fail for its statistics.
        _LOGGER.exception("could not write out plan %d", unwritten.plan_id)
        text, tree = _not_shown("writing it out failed; see the node's log")
    return UsedPlan(unwritten.plan_id, unwritten.first_used_us, text, tree)


@falls_back(_WRITING_TICKS)
def _written_out(plan: PhysicalPlan, context: ExecutionContext | None) -> tuple[str, str]:
    """Return a plan as text and JSON. Raises TakesLong, for nothing else can run meanwhile."""
    text, tree = self_contained(text_and_tree, plan, context, _without_strings)
    return (text, json.dumps(tree)) if len(text) <= PLAN_LENGTH_MAX else _not_shown("it is large")


def _not_shown(reason: str) -> tuple[str, str]:
    note = f"This plan is not shown, because {reason}."
    return note, json.dumps([{"Note": note}])


def _without_strings(text: str) -> str:
    """Hide strings: the plan stands for all values, and one of them may be a secret."""
    return _STRING.sub("'...'", text)

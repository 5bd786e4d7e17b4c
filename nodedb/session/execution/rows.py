"""All rows of a planned portal, batch by batch, and the end of its statement.

Rows that are read in parts are ``nodedb.session.execution.cursors``'s.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.session.context.api import Result, ResultColumn
from nodedb.session.execution import constraints, point
from sql.errors import ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import Portal
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.executor.writes.instead import RuleNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

BATCH_MAX: Final = 1024


async def next_rows(session: SessionContext, portal: Portal) -> Result:
    """Return all rows of a portal as a Result; none if it has run before."""
    execution: Any = portal.execution
    prepared = portal.prepared
    plan = prepared.plan
    assert plan is not None
    result = Result("", prepared.columns)
    if portal.finished:
        if prepared.columns is None:
            raise cannot_be_run(portal)
        result.tag = empty_tag(plan)
        return result
    portal.is_active = True  # A function that it calls may name it.
    first = await execution.next_batch()
    second = await execution.next_batch() if 0 < len(first) < BATCH_MAX else []
    if not second and len(first) < BATCH_MAX:
        result.rows = first
        await _finish(session, portal, execution, len(first))
        result.tag = _tag(plan, len(first), execution.affected_rows)
        return result
    result.rows = [*first, *second]
    count = len(result.rows)

    async def more() -> Sequence[Row]:
        nonlocal count
        batch: list[Row] = await execution.next_batch()
        count += len(batch)
        return batch

    async def finish() -> None:
        await _finish(session, portal, execution, count)
        result.tag = _tag(plan, count, execution.affected_rows)
        session.row_count += count if plan.bound.kind == "select" else execution.affected_rows

    result.more = more
    result.finish = finish
    return result


async def rows_of_rules(
    session: SessionContext, portal: Portal, root: RuleNode, context: ExecutionContext
) -> Result:
    """Return the same for a simple query that gets the rows of the SELECTs among its rules."""
    counts = root.keep_selected(context)
    result = await next_rows(session, portal)
    sets = [
        (
            tuple(
                ResultColumn(c.name, c.type, c.typmod, c.table_oid, c.column_number) for c in own
            ),
            counts[step],
        )
        for step, own in root.selected.items()
    ]
    result.earlier_sets, result.columns = sets[:-1], sets[-1][0]
    return result


async def _finish(session: SessionContext, portal: Portal, execution: Any, count: int) -> None:
    """End a statement that has run: its writes become visible to the next one."""
    portal.finished, portal.is_active = True, False
    portal.position = count + 1
    portal.execution = None
    execution.close()
    transaction = session.block.transaction
    if transaction is not None:
        plan = portal.prepared.plan
        if plan is not None and plan.plan.point and plan.plan.point.kind == "insert":
            point.note_inserted(session, transaction)
        if transaction.unique_checks is not None and transaction.unique_checks.unchecked:
            await constraints.check_statement(session)
        session.node.transactions.end_statement(transaction)


def cannot_be_run(portal: Portal) -> ObjectNotInPrerequisiteState:
    """Return the error of a portal that was run before and had no rows."""
    return ObjectNotInPrerequisiteState(f'portal "{portal.name}" cannot be run')


def empty_tag(plan: PreparedPlan) -> str:
    """Return the command tag of a statement that has given no rows this time."""
    return _tag(plan, 0, 0)


def _tag(plan: PreparedPlan, returned: int, affected: int) -> str:
    kind = plan.bound.kind
    if kind == "select":
        return f"SELECT {returned}"
    if kind == "insert":
        return f"INSERT 0 {affected}"
    return f"{kind.upper()} {affected}"


def with_count(tag: str, count: int) -> str:
    """Return a command tag with another number of rows, if it has one."""
    words, _, last = tag.rpartition(" ")
    return f"{words} {count}" if last.isdigit() else tag

"""Sums the statement statistics of all nodes.

They are the views of the extension pg_stat_statements, and ``nodedb_internal.statements``.
``pg_catalog.pg_stat_statements`` has the statements of one process's clients, wherever they ran.
"""

from __future__ import annotations

from functools import partial, reduce
from operator import add
from typing import TYPE_CHECKING, Final
from zlib import crc32

from nodedb.runtime.clock import sql_timestamp
from nodedb.session.context.reports import (
    CountedStatement,
    CountedText,
    StatementsHistory,
    StatementTimes,
)
from nodedb.session.statements.admin.node_reports import let_others_run, quick_reports, reports
from sql.functions.information.system_acl import PG_READ_ALL_STATS

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.statement_records import StatementRecords
    from nodedb.session.context.statistics.statement_ledger import StatementLedger
    from nodedb.session.context.statistics.statement_statistics import StatementCounts
    from sql.types.base import Row

_Parts = list[tuple[int, CountedText]]
"""What the processes have counted of one statement, each with its node."""
_SLICE_STATEMENTS: Final = 1000
"""Described in one event-loop iteration: a few milliseconds."""
_NO_TIMES: Final = StatementTimes(0, 0.0, 0.0, 0.0, 0.0)


async def report_statements(node: NodeContext) -> list[CountedStatement]:
    """Return what a node has counted by shape."""
    found: list[CountedStatement] = []
    tops = node.statements.all_statistics()
    for statistics in (*tops, *(top.nested for top in tops)):
        for (user_id, database_id, text), entry in statistics.shaped():
            key = user_id, database_id, statistics in tops, entry.query_id
            times = _times(entry.planning), _times(entry)
            reads = _rows_read(node.statements.ledger, entry), entry.disk_bytes, entry.disk_wait_ms
            found.append(CountedStatement(key, text, *times, entry.rows, entry.since, reads))
            if not len(found) % _SLICE_STATEMENTS:
                await let_others_run(node)
    return found


def _rows_read(ledger: StatementLedger, entry: StatementCounts) -> int:
    """Return the rows that it has taken from the store. A read by key does not count its own."""
    record = None if entry.account is None else ledger.forms.get(entry.account.key)
    is_by_key = record is not None and record.is_by_key
    return max(entry.folded_rows_read + entry.rows_read, entry.rows if is_by_key else 0)


def _times(counts: StatementCounts | None) -> StatementTimes:
    if counts is None or not counts.calls:
        return _NO_TIMES
    return StatementTimes(
        counts.calls, counts.total_ms, counts.min_ms, counts.max_ms, counts.sum_of_squares
    )


async def statement_rows(session: SessionContext) -> list[Row]:
    """Return the columns up to ``rows``, ``reads`` and ``since``. Roles may see only own texts."""
    sums: dict[tuple[int, int, bool, int], CountedStatement] = {}
    for report in await reports(session, "statements", report_statements, (2,)):
        for each in report:
            known = sums.setdefault(each.key, each)
            if known is not each:
                planning = _sum(known.planning, each.planning)
                times = planning, _sum(known.execution, each.execution)
                since = min(filter(None, (known.since, each.since)), default=None)
                reads = tuple(map(add, known.reads, each.reads))
                sums[each.key] = CountedStatement(
                    each.key, known.text, *times, known.rows + each.rows, since, reads
                )
        await session.time_slice.checkpoint()
    catalog = session.catalog()
    may_see_all = catalog.is_superuser or PG_READ_ALL_STATS in catalog.roles_of(session.user_id)
    rows: list[Row] = []
    for key, text, planning, execution, row_count, since, reads in sums.values():
        is_shown = may_see_all or key[0] == session.user_id
        named = (key[3], text) if is_shown else (None, "<insufficient privilege>")
        figures = *_columns(planning), *_columns(execution), row_count
        rows.append((*key[:3], *named, *figures, reads, since or (None, None)))
    return rows


def _sum(one: StatementTimes, other: StatementTimes) -> StatementTimes:
    if not (one.calls and other.calls):
        return one if one.calls else other
    return StatementTimes(
        one.calls + other.calls,
        one.total_ms + other.total_ms,
        min(one.min_ms, other.min_ms),
        max(one.max_ms, other.max_ms),
        one.sum_of_squares + other.sum_of_squares,
    )


def _columns(times: StatementTimes) -> Row:
    """Return count, total, least, most, mean and standard deviation."""
    count = max(times.calls, 1)
    mean = times.total_ms / count
    deviation = max(times.sum_of_squares / count - mean * mean, 0.0) ** 0.5
    return times.calls, times.total_ms, _least_ms(times), times.max_ms, mean, deviation


def _least_ms(times: StatementTimes) -> float:
    """Return the shortest duration; 0 if nothing has run since the extremes were reset."""
    return min(times.min_ms, times.max_ms)


async def report_texts(node: NodeContext, gateway_id: int = 0) -> list[CountedText]:
    """Return what a node has counted of clients' statements, each named by its form.

    With ``gateway_id``, only the clients of that process count, by shape or by text.
    """
    by_gateway = {**node.statements.by_gateway, node.node_id: node.statements.local}
    called = [
        entry
        for node_id, statistics in by_gateway.items()
        if gateway_id in (0, node_id)
        for entry in statistics.called()
    ]
    found = []
    for (user_id, database_id, text), entry in called:
        trips = node.transactions.coordination.coordinators.shown_round_trips(entry.round_trips)
        account = None if gateway_id else entry.account
        shown = text if account is None else account.text
        number = entry.query_id if account is None else account.key[2]
        figures = _times(entry), entry.rows, entry.percentile_ms(), trips
        found.append(CountedText(user_id, database_id, shown, number, *figures))
        if not len(found) % _SLICE_STATEMENTS:
            await let_others_run(node)
    return found


async def clients_text_rows(session: SessionContext) -> list[Row]:
    """Return the rows of ``pg_catalog.pg_stat_statements``.

    What a process has counted is missing once it stops. That is no reason for a warning.
    """
    node, catalog = session.node, session.catalog()
    gateway_id = (session.gateway or node).node_id
    own = partial(report_texts, gateway_id=gateway_id)
    told = await quick_reports(session, "clients' texts", own, (gateway_id,), warns=False)
    found = [report for report, _ in told if report]
    counted: dict[tuple[int, int, str], list[CountedText]] = {}
    for report in found:
        for each in report:
            counted.setdefault((each.user_id, each.database_id, each.text), []).append(each)
        await session.time_slice.checkpoint()
    may_see_all = catalog.is_superuser or PG_READ_ALL_STATS in catalog.roles_of(session.user_id)
    return [
        (
            user_id,
            database_id,
            crc32(text.encode()),
            text if may_see_all or user_id == session.user_id else "<insufficient privilege>",
            *_columns(reduce(_sum, (each.times for each in parts))),
            sum(each.rows for each in parts),
            max((each.p99_ms for each in parts if each.p99_ms is not None), default=None),
        )
        for (user_id, database_id, text), parts in counted.items()
    ]


async def summed_text_rows(session: SessionContext) -> list[Row]:
    """Return the rows of ``nodedb_internal.statements``; the percentile is the worst node's."""
    return await _text_rows(session, await _counted_texts(session))


async def _counted_texts(session: SessionContext) -> Iterable[_Parts]:
    machine_of = session.node.metadata.cluster.machine_of
    counted: dict[tuple[int, int, int | str], _Parts] = {}
    # Release 0.6.0 sends the last field only if there is an argument.
    for report, answer in await quick_reports(session, "texts", report_texts, (1,)):
        machine_id = machine_of(answer.node_id)
        for each in report or ():
            key = each.user_id, each.database_id, each.query_id or each.text
            counted.setdefault(key, []).append((machine_id, each))
        await session.time_slice.checkpoint()
    return counted.values()


async def _text_rows(session: SessionContext, counted: Iterable[_Parts]) -> list[Row]:
    catalog = session.catalog()
    may_see_all = catalog.is_superuser or PG_READ_ALL_STATS in catalog.roles_of(session.user_id)
    rows: list[Row] = []
    for parts in counted:
        first = parts[0][1]
        times = reduce(_sum, (each.times for _, each in parts))
        is_shown = may_see_all or first.user_id == session.user_id
        owners = catalog.snapshot.get(first.database_id), catalog.snapshot.get(first.user_id)
        rows.append(
            (
                crc32(first.text.encode()) if is_shown else None,
                *(None if owner is None else owner.name for owner in owners),
                first.text if is_shown else "<insufficient privilege>",
                times.calls,
                sum(each.rows for _, each in parts),
                times.total_ms,
                times.total_ms / times.calls,
                _least_ms(times),
                times.max_ms,
                len({machine_id for machine_id, _ in parts}),
                max((each.p99_ms for _, each in parts if each.p99_ms is not None), default=None),
                _mean_round_trips(parts),
            )
        )
        if not len(rows) % _SLICE_STATEMENTS:
            await session.time_slice.checkpoint()
    return rows


def _mean_round_trips(parts: _Parts) -> float | None:
    """Return the round trips of a call, as far as the processes have counted them."""
    calls = sum(each.times.calls for _, each in parts if each.round_trips is not None)
    return sum(each.round_trips or 0 for _, each in parts) / calls if calls else None


async def report_history(node: NodeContext) -> StatementsHistory:
    """Return how often a node has dropped entries, and since when it counts."""
    count = sum(
        each.shrink_count + each.nested.shrink_count for each in node.statements.all_statistics()
    )
    return StatementsHistory(count, node.statements.local.reset_us or node.started_us)


async def history_rows(session: SessionContext) -> list[Row]:
    """Return the row of pg_stat_statements_info; the time is that of the longest count."""
    counts, times = zip(*await reports(session, "statements' history", report_history), strict=True)
    return [(sum(counts), sql_timestamp(min(times)))]


async def reset_here(node: NodeContext, chosen: tuple[int, ...]) -> None:
    """Forget a node's entries of a role, a database and a shape; 0 stands for any."""
    tops = node.statements.all_statistics()
    _forget_forms(node.statements, *chosen)
    for statistics in (*tops, *(top.nested for top in tops)):
        if any(chosen):
            statistics.forget(*chosen)
        else:
            statistics.reset(node.clock.wall_us())


def _forget_forms(
    records: StatementRecords,
    user_id: int = 0,
    database_id: int = 0,
    query_id: int = 0,
    extremes_at: int = 0,
) -> None:
    if extremes_at:
        return
    entries = [entry for statistics in records.all_statistics() for _, entry in statistics.called()]
    of_shape = {each.account.key for each in entries if each.account and each.query_id == query_id}
    records.ledger.forget(
        lambda key: (
            user_id in (0, key[0])
            and database_id in (0, key[1])
            and (not query_id or key in of_shape)
        )
    )


async def reset_everywhere(session: SessionContext, chosen: tuple[int, ...]) -> None:
    """Have all nodes do ``reset_here``; warns of those that do not answer."""
    await reports(session, "statements' reset", partial(reset_here, chosen=chosen), chosen)

"""SHOW NODE HISTORY and SHOW EVENTS: the merged histories and event logs of all nodes.

Samples are added up where they are kept, so that only the rows that are shown travel.
"""

from __future__ import annotations

from functools import partial
from math import ceil
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.health.disk_activity import disk_figures
from nodedb.runtime.health.events import merge_events
from nodedb.runtime.health.history import HISTORY_SECONDS, SAMPLE_SECONDS
from nodedb.runtime.latency import quantile_ms
from nodedb.session.statements.admin.node_reports import Pacer, quick_reports
from sql.errors import InvalidParameterValue
from sql.types.times.interval import interval_span, read_interval

if TYPE_CHECKING:
    from nodedb.runtime.health.events import NodeEvent
    from nodedb.runtime.health.history import HistorySample
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

STEPS_USUAL: Final = 288
"""A day in steps of five minutes."""
_SECOND_US: Final = 1_000_000
_OF_DISK: Final = ("disk_read_bytes_per_second", "disk_read_waiters", "throttled_writers")


async def report_samples(node: NodeContext, arguments: tuple[int, ...]) -> list[HistorySample]:
    """Return a process's history since a time, in steps of a length."""
    since_us, step_us, *_ = arguments
    pacer, found = Pacer(node), []
    for sample in node.health.history.add_up(since_us, step_us):
        found.append(sample)
        await pacer.checkpoint()
    return found


async def node_history_rows(session: SessionContext, span: str = "", step: str = "") -> list[Row]:
    """Return rows by node and time. Errors: those of an interval, 22023 unless it is positive.

    A span is a day at most, and a step is rounded up to whole samples.
    """
    seconds = _seconds("FOR", span) if span else HISTORY_SECONDS
    wanted = _seconds("STEP", step) if step else seconds / STEPS_USUAL
    step_us = ceil(wanted / SAMPLE_SECONDS) * SAMPLE_SECONDS * _SECOND_US
    # Release 0.6.0 sends the samples' last field only if there is a third argument.
    arguments = session.node.clock.wall_us() - int(seconds * _SECOND_US), step_us, 1
    own = partial(report_samples, arguments=arguments)
    machine_of = session.node.metadata.cluster.machine_of
    steps: dict[tuple[int, int], list[HistorySample]] = {}
    lags: dict[tuple[int, int], int] = {}
    for samples, answer in await quick_reports(session, "history", own, arguments):
        machine_id = machine_of(answer.node_id)
        for sample in samples or ():
            steps.setdefault((machine_id, sample.at_us), []).append(sample)
            for node_id, lag in sample.behind.items():
                if lag:
                    key = machine_of(node_id), sample.at_us
                    lags[key] = lags.get(key, 0) + lag
        await session.time_slice.checkpoint()
    rows: list[Row] = []
    for key in sorted(steps):
        place = key[0], sql_timestamp(key[1]), step_us // _SECOND_US
        disk = disk_figures([each.disk for each in steps[key]])
        rows.append((*place, *_figures(steps[key]), lags.get(key, 0), *map(disk.get, _OF_DISK)))
        await session.time_slice.checkpoint()
    return rows


def _seconds(clause: str, text: str) -> float:
    seconds = interval_span(read_interval(text)) / _SECOND_US
    if seconds <= 0:
        raise InvalidParameterValue(f'{clause} must be a positive interval, not "{text}"')
    return min(seconds, HISTORY_SECONDS)


def _figures(processes: list[HistorySample]) -> Row:
    buckets = list(map(sum, zip(*(each.buckets for each in processes), strict=False)))
    count = sum(buckets)
    times: Row = (None, None, None)
    if count:
        mean_ms = 1000 * sum(each.statement_seconds for each in processes) / count
        found = mean_ms, quantile_ms(buckets, 0.5), quantile_ms(buckets, 0.99)
        times = tuple(round(each, 3) for each in found)
    return (
        round(sum(sum(each.buckets) / each.seconds for each in processes), 3),
        round(sum(each.errors / each.seconds for each in processes), 3),
        *times,
        round(100 * sum(each.cpu_seconds / each.seconds for each in processes), 1),
        sum(each.memory_bytes for each in processes),
        min(each.disk_free_bytes for each in processes),
        sum(each.store_bytes for each in processes),
        sum(each.connections for each in processes),
        sum(each.lock_waits for each in processes),
    )


async def report_events(node: NodeContext) -> list[NodeEvent]:
    """Return what a process has recorded."""
    return node.health.events.all()


async def event_rows(session: SessionContext) -> list[Row]:
    """Return the cluster's events, newest first."""
    answers = await quick_reports(session, "events", report_events)
    machine_of = session.node.metadata.cluster.machine_of
    return [
        (sql_timestamp(e.at_us), machine_of(e.node_id), e.severity, e.kind, e.subject, e.message)
        for e in merge_events(event for events, _ in answers for event in events or ())
    ]

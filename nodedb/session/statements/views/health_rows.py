"""SHOW NODE HEALTH and SHOW ALERTS: each node's vitals, and what follows from them.

A row is a node: the figures of its processes are added up. A node that does not answer has a
row that says so.
"""

from __future__ import annotations

from collections import Counter
from functools import cache
from statistics import median
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.health.alerts import BEHIND_ENTRIES, CLOCK_OFFSET_SECONDS, known_alert
from nodedb.runtime.health.disk_activity import disk_figures
from nodedb.runtime.health.mending import ROWS_ALERT
from nodedb.runtime.version import describe_build
from nodedb.session.context.cluster_view import machines_of
from nodedb.session.context.reports import HealthReport
from nodedb.session.statements.admin.node_reports import quick_reports
from nodedb.session.statements.views.named_rows import internal_row
from sql.catalog.key_versions.key_changes import key_rules
from sql.catalog.row_security import is_restricted
from sql.release import RELEASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.health.alerts import NodeAlert
    from nodedb.runtime.health.vitals import Vitals
    from nodedb.session.context.cluster_view import NodeStatus
    from nodedb.session.context.context import NodeContext, SessionContext
    from nodedb.session.context.reports import PeerAnswer
    from sql.types.base import Datum, Row

_SUMMED: Final = (
    "memory_bytes",
    "memory_limit_bytes",
    "query_memory_bytes",
    "store_bytes",
    "descriptors",
    "descriptors_limit",
    "connections",
    "active_statements",
    "groups_leading",
)
_LEAST: Final = ("disk_total_bytes", "disk_free_bytes", "store_room_bytes")
_MOST: Final = ("cpu_count", "connections_limit", "longest_transaction_seconds", "log_flush_ms")
_SPACE_LEVELS: Final = ("full", "low", "ample")
_ABSENCES: Final = ("node dead", "node left")


class _Machine(NamedTuple):
    """``silences`` say which of its processes do not answer, and why; ``lag`` is in entries."""

    status: NodeStatus
    process_count: int
    told: list[tuple[HealthReport, PeerAnswer]]
    silences: list[str]
    lag: int | None


async def report_health(node: NodeContext) -> HealthReport:
    """Return how a process is."""
    vitals = node.health.measure()
    alerts = node.health.alerts.judge(vitals, node.metadata.cluster.machine_of(node.node_id))
    return HealthReport(vitals, alerts, *_release(), key_rules())


@cache
def _release() -> tuple[str, str]:
    return RELEASE, describe_build()


async def _machines(session: SessionContext) -> list[_Machine]:
    answers = await quick_reports(session, "health", report_health)
    by_id = {answer.node_id: (report, answer) for report, answer in answers}
    lags: Counter[int] = Counter()
    for report, _ in answers:
        lags.update({} if report is None else report.vitals.behind)
    members = [each for each in session.node.cluster.nodes() if each.state != "decommissioned"]
    machines = []
    for status in machines_of(members):
        ids = [
            each.node_id for each in members if status.node_id in (each.node_id, each.machine_id)
        ]
        told, silences = [], []
        for node_id in ids:
            report, answer = by_id.get(node_id, (None, None))
            if report is not None and answer is not None:
                told.append((report, answer))
            else:
                words = "has stopped" if answer is None else f"does not answer: {answer.reason}"
                silences.append((node_id, words))
        if told:
            sentences = [f"has a process, {node_id}, that {words}" for node_id, words in silences]
        else:
            sentences = [words for _, words in silences[:1]]
        known = [lags[node_id] for node_id in ids if node_id in lags]
        lag = sum(known) if known else None
        machines.append(_Machine(status, len(ids), told, sentences, lag))
    return machines


async def node_health_rows(session: SessionContext) -> list[Row]:
    """Return a row for each node that is a member."""
    machines, members = await _machines(session), session.node.metadata.cluster.nodes
    versions = {node_id: record.wire_version for node_id, record in members.items()}
    return [
        internal_row(
            "node_health", _columns(each) | {"wire_version": versions.get(each.status.node_id)}
        )
        for each in machines
    ]


def _columns(machine: _Machine) -> dict[str, Datum]:
    status, vitals = machine.status, [report.vitals for report, _ in machine.told]
    reasons = [f"the node {words}" for words in machine.silences]
    reasons += dict.fromkeys(reason for each in vitals for reason in each.reasons)
    columns: dict[str, Datum] = {
        "node_id": status.node_id,
        "address": status.rpc_address,
        "state": status.state,
        "liveness": status.liveness,
        "answers": bool(vitals),
        "ready": not reasons,
        "reasons": "; ".join(reasons),
        "processes": machine.process_count,
        "replication_lag_entries": machine.lag,
    }
    if not vitals:
        return columns
    for names, fold in ((_SUMMED, sum), (_LEAST, min), (_MOST, max)):
        columns |= {name: fold([getattr(each, name) for each in vitals]) for name in names}
    if vitals[0].disk is not None:
        room = vitals[0].machine_memory_bytes - sum(each.memory_bytes for each in vitals)
        columns |= disk_figures([each.disk for each in vitals]) | {
            "data_bytes": sum(each.data_bytes for each in vitals),
            "cache_room_bytes": max(room, 0),
            "disk_writes_per_second": sum(each.disk_writes_per_second for each in vitals),
            **_read_places(vitals),
            **_lost_blocks(vitals),
        }
    expiries = [(at_us, file) for each in vitals for file, at_us in each.certificates.items()]
    if expiries:
        at_us, file = min(expiries)
        columns |= {"certificate": file, "certificate_expires_at": sql_timestamp(at_us)}
    offset_ms, uncertainty_ms = _clock_offset(machine)
    first = machine.told[0][0]
    levels = {each.room_level for each in vitals}
    return columns | {
        "version": first.version,
        "build": first.build,
        "store": first.vitals.store,
        "started_at": sql_timestamp(min(each.started_us for each in vitals)),
        "cpu_percent": round(100 * sum(each.cpu_share for each in vitals), 1),
        "cpu_starved": any(each.cpu_trouble for each in vitals),
        "room_level": next((level for level in _SPACE_LEVELS if level in levels), None),
        "clock_offset_ms": offset_ms,
        "clock_uncertainty_ms": uncertainty_ms,
    }


def _read_places(vitals: list[Vitals]) -> dict[str, object]:
    """Return where a node's strong reads have run, and the main reason why some have not."""
    missed: Counter[str] = sum((Counter(each.missed_replica_reads) for each in vitals), Counter())
    return {
        "forwarded_batches": sum(each.forwarded_batches for each in vitals),
        "replica_reads": sum(each.replica_reads for each in vitals),
        "replica_reads_missed": missed.total(),
        "replica_miss_reason": max(sorted(missed), key=missed.__getitem__, default=None),
    }


def _lost_blocks(vitals: list[Vitals]) -> dict[str, object]:
    """Return what has become of the blocks whose upstream was lost, and the main reason to fail."""
    lost: Counter[str] = sum((Counter(each.lost_blocks) for each in vitals), Counter())
    return {
        "blocks_recovered": sum(each.recovered_blocks for each in vitals),
        "blocks_lost": lost.total(),
        "block_loss_reason": max(sorted(lost), key=lost.__getitem__, default=None),
    }


def _clock_offset(machine: _Machine) -> tuple[float, float]:
    """Return how far a clock is ahead of this node's, and by how much that may be wrong.

    It was read between question and answer (Cristian, "Probabilistic clock synchronization").
    """
    report, answer = min(machine.told, key=lambda told: told[1].round_trip_us)
    if not answer.round_trip_us:
        return 0.0, 0.0
    half_us = answer.round_trip_us / 2
    return (report.vitals.at_us - answer.asked_us - half_us) / 1000, half_us / 1000


async def alert_rows(session: SessionContext) -> list[Row]:
    """Return the alerts that hold, worst first."""
    machines = await _machines(session)
    found = [alert for each in machines for report, _ in each.told for alert in report.alerts]
    found += _seen_from_outside(session.node, machines)
    once: dict[tuple[str, int, str], NodeAlert] = {}
    for alert in sorted(found, key=lambda a: (a.severity != "page", a.name, a.node_id, a.since_us)):
        once.setdefault((alert.name, alert.node_id, alert.subject), _as_seen_by(session, alert))
    return [
        (
            alert.name,
            alert.severity,
            alert.node_id,
            sql_timestamp(alert.since_us) if alert.since_us else None,
            alert.summary,
            alert.action,
        )
        for alert in once.values()
    ]


def _as_seen_by(session: SessionContext, alert: NodeAlert) -> NodeAlert:
    """Withhold the values of a table's rows from a session that could not select them all."""
    if alert.name != ROWS_ALERT or (catalog := session.catalog()).is_superuser:
        return alert
    everything, subject = session.node.metadata.catalog, "a dropped table"
    table = everything.table(int(alert.subject.partition("/")[0]))
    if table is not None and (database := everything.get(everything.database_of(table))):
        is_reachable = database.id == session.database_id and catalog.may_use_schema(
            table.schema_id
        )
        if is_reachable and catalog.has_privilege(table, "r") and not is_restricted(catalog, table):
            return alert
        subject = f"table {table.name} in database {database.name}"
    action = "To see them, ask as a superuser, or in that database as a role that reads all rows."
    return msgspec.structs.replace(alert, summary=f"rows of {subject} need mending", action=action)


def _seen_from_outside(node: NodeContext, machines: list[_Machine]) -> Iterator[NodeAlert]:
    """Yield what no node can say of itself."""
    offsets = {each.status.node_id: _clock_offset(each) for each in machines if each.told}
    usual_ms = median([offset for offset, _ in offsets.values()] or [0.0])
    for machine in machines:
        node_id = machine.status.node_id
        for words in machine.silences[:1]:
            alert = known_alert("NodedbNodeDown", node_id, words)
            yield msgspec.structs.replace(alert, since_us=_absent_since(node, node_id))
        if machine.told and (machine.lag or 0) > BEHIND_ENTRIES:
            yield known_alert("NodedbReplicaBehind", node_id, f"is {machine.lag} entries behind")
        offset_ms, uncertainty_ms = offsets.get(node_id, (usual_ms, 0.0))
        if abs(offset_ms - usual_ms) - uncertainty_ms > CLOCK_OFFSET_SECONDS * 1000:
            way = "ahead of" if offset_ms > usual_ms else "behind"
            words = f"has a clock {abs(offset_ms - usual_ms) / 1000:.1f} s {way} the cluster's"
            yield known_alert("NodedbClockOffset", node_id, words)


def _absent_since(node: NodeContext, node_id: int) -> int:
    """Return when this process saw a node go, 0 if it has not yet."""
    for event in reversed(node.health.events.all()):
        if event.subject == f"node {node_id}" and event.kind in (*_ABSENCES, "node back"):
            return event.at_us if event.kind in _ABSENCES else 0
    return 0

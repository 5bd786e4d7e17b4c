"""Registers the collectors of ``/metrics``. Only a node with an HTTP port imports this."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.backup.status import BackupBoard
from nodedb.server.metrics import cluster
from nodedb.server.metrics.backups import collect_backups
from nodedb.server.metrics.checks import collect_checks
from nodedb.server.metrics.columns import collect_columns
from nodedb.server.metrics.databases import collect_databases
from nodedb.server.metrics.disk_reads import collect_disk_reads
from nodedb.server.metrics.logins import collect_logins
from nodedb.server.metrics.memory import collect_memory
from nodedb.server.metrics.mirrors import collect_mirrors
from nodedb.server.metrics.process import collect_process, collect_vitals
from nodedb.server.metrics.processor import collect_processor
from nodedb.server.metrics.repairs import collect_repairs
from nodedb.server.metrics.schedules import collect_schedules
from nodedb.server.metrics.sql import collect_sql
from nodedb.server.metrics.storage import collect_checksums, collect_storage, collect_wal
from nodedb.server.metrics.subscriptions import collect_subscriptions
from nodedb.server.metrics.tasks import collect_tasks
from nodedb.server.metrics.vectors import collect_vectors
from nodedb.session.context.replication_progress import ReplicationProgress

if TYPE_CHECKING:
    from nodedb.derived.columns.pool import ColumnWorkers
    from nodedb.derived.vectors.graphs import VectorGraphs
    from nodedb.pgwire.driver import PgWireServer
    from nodedb.server.cron.scheduler import Scheduler
    from nodedb.server.disk_space import DiskSpaceMonitor
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.member.monitoring.processor import ProcessorWatch
    from nodedb.server.metrics import MetricsRegistry
    from nodedb.server.metrics.certificates import CertificateFiles
    from nodedb.server.subscriptions.launcher import SubscriptionLauncher
    from nodedb.session.manager import SessionManager
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.wal.log import Wal
    from nodedb.storage.wal.timed_flusher import TimedFlusher


def add_collectors(
    metrics: MetricsRegistry,
    *,
    sessions: SessionManager,
    workers: tuple[ColumnWorkers, VectorGraphs],
    scheduler: Scheduler,
    subscriptions: SubscriptionLauncher,
    wal: Wal,
    flusher: TimedFlusher,
    engine: LmdbEngine,
    disk_space: DiskSpaceMonitor,
    processor: ProcessorWatch,
    sql: PgWireServer,
    member: ClusterMember | None,
    files: CertificateFiles | None,
) -> None:
    """Put in those of a node that has started."""
    columns, graphs = workers
    metrics.add("process", collect_process)
    metrics.add("vitals", lambda: collect_vitals(sessions.health.measure(), sessions.health.alerts))
    metrics.add("columns", lambda: collect_columns(columns))
    metrics.add("vectors", lambda: collect_vectors(graphs))
    metrics.add("schedules", lambda: collect_schedules(scheduler))
    metrics.add(
        "subscriptions",
        lambda: collect_subscriptions(
            subscriptions, sessions.attached.ensure(ReplicationProgress).receivers
        ),
    )
    metrics.add(
        "backups", lambda: collect_backups(scheduler.backups, sessions.attached.ensure(BackupBoard))
    )
    metrics.add("checks", lambda: collect_checks(sessions.checker))
    metrics.add("tasks", lambda: collect_tasks(sessions.timers.supervisor))
    metrics.add("sql", lambda: collect_sql(sessions))
    metrics.add("databases", lambda: collect_databases(sessions.transactions.scheduler))
    metrics.add("storage", lambda: collect_storage(sessions.transactions))
    metrics.add("disk reads", lambda: collect_disk_reads(engine.pages))
    metrics.add("checksums", lambda: collect_checksums(engine))
    metrics.add("wal", lambda: collect_wal(wal, flusher, disk_space))
    metrics.add("memory", lambda: collect_memory(sessions.transactions))
    metrics.add("processor", lambda: collect_processor(processor))
    if member is not None:
        view, swim = member.view, member.swim
        metrics.add("raft", lambda: cluster.collect_raft(view))
        metrics.add("mirrors", lambda: collect_mirrors(sessions.transactions))
        metrics.add("repairs", lambda: collect_repairs(member.repairs))
        metrics.add("transport", lambda: cluster.collect_transport(view))
        metrics.add("traffic", lambda: cluster.collect_traffic(member.transport.counters))
        metrics.add("membership", lambda: cluster.collect_membership(view))
        metrics.add(
            "swim", lambda: cluster.collect_swim(swim.counters, lambda: swim.awareness_score)
        )
    metrics.add("logins", lambda: collect_logins(sql.login_failures.counts))
    if files is not None:
        from nodedb.server.metrics import certificates  # noqa: PLC0415  it imports cryptography

        metrics.add("certificates", lambda: certificates.collect_certificates(files.expiries))

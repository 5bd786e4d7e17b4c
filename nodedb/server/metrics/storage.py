"""Metrics of the write-ahead log, the engine and the data group."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from nodedb.kv.group import DataGroup

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.replication.applier import Applier
    from nodedb.storage.files.free_space import FreeSpace
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.wal.log import Wal
    from nodedb.storage.wal.timed_flusher import TimedFlusher
    from nodedb.txn.manager import TransactionManager


def collect_storage(transactions: TransactionManager) -> Iterator[Metric]:
    """Yield the metric families of log, engine and rows."""
    replicator = transactions.replicator
    counters = (
        ("nodedb_log_flushes", "Write-ahead log flushes (fdatasync)", replicator.flush_count),
        ("nodedb_log_entries", "Entries made durable", replicator.entry_count),
        ("nodedb_log_flushed_bytes", "Bytes of entries flushed", replicator.flushed_bytes),
        ("nodedb_engine_commits", "LMDB commits", replicator.commit_count),
    )
    for name, help_text, value in counters:
        yield CounterMetricFamily(name, help_text, value=value)
    yield from _collect_pace(replicator.applier)
    machines = (replica.machine for replica in replicator.replicas.values())
    groups = [machine for machine in machines if isinstance(machine, DataGroup)]
    keys = sum(sum(group.vshard_keys) for group in groups)
    size = sum(sum(group.vshard_bytes) for group in groups)
    yield GaugeMetricFamily("nodedb_group_keys", "Live keys of the replicas here", value=keys)
    yield GaugeMetricFamily(
        "nodedb_group_versions",
        "Stored versions: live keys, and what garbage collection has yet to remove",
        value=sum(group.rows.count() + group.history.count() for group in groups),
    )
    yield GaugeMetricFamily(
        "nodedb_dropped_storages",
        "Dropped or emptied tables and indexes that the replicas here have yet to clear",
        value=sum(len(group.clearing) for group in groups),
    )
    yield GaugeMetricFamily("nodedb_group_bytes", "Bytes of live keys and values", value=size)
    yield GaugeMetricFamily(
        "nodedb_commit_chunks_left",
        "Chunks of committed long transactions that the replicas here have yet to apply",
        value=sum(
            group.chunks.counts[transaction_id] - progress.chunk_count
            for group in groups
            for transaction_id, progress in group.records.applying.items()
        ),
    )


def _collect_pace(applier: Applier) -> Iterator[Metric]:
    """Yield the metric families of the disk's rate, and of the writers that it slows."""
    commits, pace, throttle = applier.commits, applier.pace, applier.throttle
    counters = (
        ("nodedb_engine_writes", "Writes to the data file, of up to 256 kB", commits.write_count),
        ("nodedb_engine_written_bytes", "Bytes written to the data file", commits.written_bytes),
        (
            "nodedb_engine_full",
            "Times that all writes had to wait for a checkpoint",
            commits.full_count,
        ),
        (
            "nodedb_disk_overloaded_seconds",
            "Time in which this process has limited writers, because its checkpoints were slow",
            pace.overloaded_seconds,
        ),
        (
            "nodedb_throttled_commits",
            "Commits whose answer waited for a disk",
            throttle.pause_count,
        ),
        (
            "nodedb_throttled_seconds",
            "Time that this process's writers have paused for an overloaded disk of any replica",
            throttle.paused_seconds,
        ),
    )
    for name, help_text, value in counters:
        yield CounterMetricFamily(name, help_text, value=value)
    yield GaugeMetricFamily(
        "nodedb_disk_writes_per_second",
        "The disk's rate in the last slow checkpoint; 0 if none was slow",
        value=pace.measured_rate,
    )
    yield GaugeMetricFamily(
        "nodedb_writer_limit_bytes_per_second",
        "What an overloaded disk of the cluster allows each writer; 0 if there is no limit",
        value=throttle.rate_in(None),
    )


def collect_checksums(engine: LmdbEngine) -> Iterator[Metric]:
    """Yield the metric families of the engine's checksums."""
    yield GaugeMetricFamily(
        "nodedb_values_without_checksum",
        "Values from an earlier release that have yet to gain a checksum",
        value=engine.unchecked_count(),
    )
    yield CounterMetricFamily(
        "nodedb_damaged_reads",
        "Reads of the engine that have met a wrong checksum",
        value=engine.damage.read_count,
    )
    yield CounterMetricFamily(
        "nodedb_restored_keys",
        "Stored keys in which a flipped bit was corrected",
        value=engine.damage.restored_count,
    )


class DiskSpaceView(Protocol):
    """What is shown of ``nodedb.server.disk_space.DiskSpaceMonitor``."""

    free_space: FreeSpace

    @property
    def word(self) -> str:
        """The level: ample, low or full."""


def _collect_free_space(view: DiskSpaceView) -> Iterator[Metric]:
    """Yield the metric families of the store's free space, which deserve an alert."""
    free_space = view.free_space
    gauges = (
        (
            "nodedb_store_room_bytes",
            "Bytes that statements may still add",
            max(free_space.left_bytes, 0),
        ),
        (
            "nodedb_disk_free_bytes",
            "Free bytes of the store's file system",
            free_space.disk_free_bytes,
        ),
        ("nodedb_engine_file_bytes", "Bytes up to the engine's last page", free_space.file_bytes),
        (
            "nodedb_engine_reusable_bytes",
            "Bytes in it to be written again",
            free_space.reusable_bytes,
        ),
    )
    for name, help_text, value in gauges:
        yield GaugeMetricFamily(name, help_text, value=value)
    levels = GaugeMetricFamily("nodedb_store_room_level", "1 for the present one", labels=["level"])
    for each in ("ample", "low", "full"):
        levels.add_metric([each], each == view.word)
    yield levels


def collect_wal(wal: Wal, flusher: TimedFlusher, free_space: DiskSpaceView) -> Iterator[Metric]:
    """Yield the metric families of the log's files, and of the disk space for log and engine."""
    yield from _collect_free_space(free_space)
    yield CounterMetricFamily(
        "nodedb_log_flush_seconds",
        "Time that the disk took for the log's flushes",
        value=flusher.total_seconds,
    )
    yield CounterMetricFamily(
        "nodedb_log_flush_blocked_seconds",
        "Time for which the event loop stood still for the log's disk",
        value=flusher.loop_seconds + wal.jobs.stood_seconds,
    )
    yield GaugeMetricFamily(
        "nodedb_log_disk_bytes", "Bytes of the log's segment files", value=wal.disk_bytes()
    )
    yield GaugeMetricFamily(
        "nodedb_log_cached_bytes", "Bytes of entries kept in memory", value=wal.cached_bytes()
    )
    durable = GaugeMetricFamily(
        "nodedb_log_durable_index", "Newest entry that is fsynced", labels=["group"]
    )
    for group_id in wal.groups():
        durable.add_metric([str(group_id)], wal.durable_index(group_id))
    yield durable

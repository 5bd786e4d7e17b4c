"""Metrics of sessions, statements and transactions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
)

from cluster.follower_read import ReadRefusal
from nodedb.pgwire.forwarding.replay import REASONS
from nodedb.txn.snapshots.replica_snapshots import Miss

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.latency import Latency
    from nodedb.session.context.context import NodeContext
    from nodedb.txn.snapshots.stale_reads import StaleReads


def collect_sql(sessions: NodeContext) -> Iterator[Metric]:
    """Yield the metric families of the SQL side."""
    transactions = sessions.transactions
    yield GaugeMetricFamily(
        "nodedb_connections", "Open SQL sessions", value=len(sessions.sessions.local)
    )
    active = sum(session.is_running for session in sessions.sessions.local.values())
    yield GaugeMetricFamily("nodedb_statements_active", "Statements running now", value=active)
    counters = (
        ("nodedb_statements", "Statements executed", sessions.statements.latency.count),
        (
            "nodedb_statement_errors",
            "Statements that failed",
            sessions.statements.ledger.error_count,
        ),
        (
            "nodedb_statement_restarts",
            "Times a statement was run again after it had lost against another transaction",
            sessions.statements.ledger.restart_count,
        ),
        (
            "nodedb_transactions_committed",
            "Transactions committed with writes",
            transactions.commit_count,
        ),
        (
            "nodedb_transactions_rolled_back",
            "Transactions rolled back",
            transactions.rollback_count,
        ),
        (
            "nodedb_timestamp_waits",
            "Commits that had to wait for the wall clock",
            transactions.timestamps.wait_count,
        ),
        ("nodedb_plan_cache_hits", "Plans found in the cache", sessions.plans.hits),
        ("nodedb_plan_cache_misses", "Plans made", sessions.plans.misses),
    )
    for name, help_text, value in counters:
        yield CounterMetricFamily(name, help_text, value=value)
    yield GaugeMetricFamily(
        "nodedb_plan_cache_bytes",
        "Estimated memory of cached plans and parsed statements",
        value=sessions.plans.kept.byte_count,
    )
    yield from _stale_reads(sessions.stale_reads)
    yield from _forwarding(sessions)
    yield from _at_homes(sessions)
    yield from _at_followers(sessions)
    yield GaugeMetricFamily(
        "nodedb_timestamp_lead_seconds",
        "How far the newest timestamp is ahead of the wall clock",
        value=transactions.timestamps.lead_seconds,
    )
    yield GaugeMetricFamily("nodedb_locks", "Resources locked", value=len(transactions.locks))
    yield _latency(sessions.statements.latency)


def _forwarding(sessions: NodeContext) -> Iterator[Metric]:
    homes = None if sessions.forwarding is None else sessions.forwarding.homes
    yield CounterMetricFamily(
        "nodedb_forwarded_batches",
        "Requests of this node's clients that the leader of their home or tenant has answered",
        value=0 if homes is None else homes.sent_count,
    )
    yield CounterMetricFamily(
        "nodedb_forwarded_batches_lost",
        "Requests that the leader of a home or tenant has refused, or has not answered",
        value=0 if homes is None else homes.lost_count,
    )
    yield CounterMetricFamily(
        "nodedb_blocks_recovered",
        "Transaction blocks of this node's clients that have run again after losing their upstream",
        value=0 if homes is None else homes.recovered_count,
    )
    lost = CounterMetricFamily(
        "nodedb_blocks_lost",
        "Transaction blocks that have failed with 40001 because they could not run again",
        labels=["reason"],
    )
    for reason in REASONS:
        lost.add_metric([reason], 0 if homes is None else homes.unrecovered_counts[reason])
    yield lost


def _at_homes(sessions: NodeContext) -> Iterator[Metric]:
    yield CounterMetricFamily(
        "nodedb_local_snapshots",
        "Snapshots that this node has taken without the oracle, as the leader of a home",
        value=sessions.transactions.coordination.snapshots.local_snapshot_count(),
    )
    yield CounterMetricFamily(
        "nodedb_home_sequence_values",
        "Values of sequences that statements at this node have drawn from the leaders of homes",
        value=sessions.sequences.home_value_count,
    )


def _at_followers(sessions: NodeContext) -> Iterator[Metric]:
    snapshots = sessions.transactions.coordination.snapshots.replica_snapshots()
    yield CounterMetricFamily(
        "nodedb_snapshot_grants",
        "Snapshots that this node has granted to other processes, each for many statements",
        value=sessions.transactions.coordination.snapshots.grant_count(),
    )
    yield CounterMetricFamily(
        "nodedb_replica_reads",
        "Strong reads that this node has begun at a follower or a reader, at a granted snapshot",
        value=0 if snapshots is None else snapshots.read_count,
    )
    missed = CounterMetricFamily(
        "nodedb_replica_reads_missed",
        "Strong reads that have waited for a grant, and then gone on without it",
        labels=["reason"],
    )
    for reason in Miss:
        missed.add_metric([reason], 0 if snapshots is None else snapshots.misses[reason])
    yield missed
    yield GaugeMetricFamily(
        "nodedb_groups_read_in_files",
        "Data groups that this process reads in the data file of another process of its node",
        value=0 if snapshots is None else len(snapshots.readers.readings),
    )
    yield CounterMetricFamily(
        "nodedb_file_readings",
        "Times that this process has begun to read a group in the data file of another",
        value=0 if snapshots is None else snapshots.readers.begun_count,
    )


def _stale_reads(reads: StaleReads) -> Iterator[Metric]:
    yield CounterMetricFamily(
        "nodedb_follower_reads",
        "Reads, or blocks of them, answered from this node's replicas",
        value=reads.served_count,
    )
    yield GaugeMetricFamily(
        "nodedb_follower_read_lag_seconds",
        "With replicas of several groups: how far an eventual read is behind the last change here",
        value=0.0 if reads.source is None else reads.source.lag_seconds(),
    )
    forwarded = CounterMetricFamily(
        "nodedb_follower_reads_forwarded",
        "Reads that might have been stale, and went to the leader",
        labels=["reason"],
    )
    for reason in ReadRefusal:
        if reason:
            forwarded.add_metric([reason], reads.forwarded[reason])
    yield forwarded


def _latency(latency: Latency) -> Metric:
    buckets, total = latency.cumulative()
    family = HistogramMetricFamily("nodedb_statement_seconds", "Time from request to result")
    family.add_metric([], buckets, total)
    return family

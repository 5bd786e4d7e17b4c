"""The subscriptions whose workers run in this process."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from nodedb.server.subscriptions.launcher import SubscriptionLauncher
    from nodedb.session.context.replication_progress import ReceiverProgress

_LABELS: Final = ("database", "subscription")


def collect_subscriptions(
    launcher: SubscriptionLauncher, receivers: Mapping[int, ReceiverProgress]
) -> Iterator[Metric]:
    """Yield whether each one is failing, how far it is behind, and how much it has applied."""
    failing = GaugeMetricFamily(
        "nodedb_subscription_failing", "1 while an error stops the subscription", labels=_LABELS
    )
    lag = GaugeMetricFamily(
        "nodedb_subscription_lag_seconds",
        "Time from the last transaction's commit at the publisher to its commit here; 0 when idle",
        labels=_LABELS,
    )
    applied = CounterMetricFamily(
        "nodedb_subscription_transactions",
        "Remote transactions applied since the worker connected",
        labels=_LABELS,
    )
    for names, worker in launcher.workers.items():
        failing.add_metric(names, worker.error is not None)
        if (receiver := receivers.get(worker.subscription.id)) is not None and receiver.process_id:
            lag.add_metric(names, receiver.lag_us / 1e6)
            applied.add_metric(names, receiver.transaction_count)
    yield from (failing, lag, applied)

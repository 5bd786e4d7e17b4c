"""Logins that failed, by reason."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping


def collect_logins(failures: Mapping[str, int]) -> Iterator[Metric]:
    """Yield how many logins have failed since the start, for each reason."""
    family = CounterMetricFamily(
        "nodedb_login_failures", "Clients that were not let in", labels=["reason"]
    )
    for reason, count in failures.items():
        family.add_metric([reason], count)
    yield family

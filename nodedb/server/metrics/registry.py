"""The registry: each subsystem puts its own collector in, and a scrape asks all of them.

Counters live where things happen as plain ints; collectors read them when scraped. A collector that
fails loses its own metrics, not the others', and is counted.

Names follow Prometheus' rules: base units, ``_total`` for counters. Source: Prometheus
documentation, "Metric and label naming".
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from prometheus_client.core import Metric

Collect = Callable[[], Iterable["Metric"]]
_LOGGER: Final = logging.getLogger("nodedb.metrics")


class MetricsRegistry:
    """What ``/metrics`` shows. A node without it never imports Prometheus' library."""

    def __init__(self) -> None:
        self._subsystems: dict[str, Collect] = {}
        self._failures: dict[str, int] = {}

    def add(self, subsystem: str, collect: Collect) -> None:
        """Add a subsystem's collector, which yields its metric families at each scrape."""
        assert subsystem not in self._subsystems, f"added twice: {subsystem}"
        self._subsystems[subsystem] = collect
        self._failures[subsystem] = 0

    def render(self) -> bytes:
        """Return the exposition text."""
        from prometheus_client import generate_latest  # noqa: PLC0415

        return generate_latest(self)

    def collect(self) -> Iterator[Metric]:
        """Yield one family per metric."""
        from prometheus_client.core import CounterMetricFamily  # noqa: PLC0415

        for subsystem, collect in tuple(self._subsystems.items()):
            try:
                families = list(collect())
            except Exception:
                # Health must be visible most of all while a part is broken.
                if not self._failures[subsystem]:
                    _LOGGER.exception("the metrics of %s cannot be collected", subsystem)
                self._failures[subsystem] += 1
                continue
            yield from families
        failures = CounterMetricFamily(
            "nodedb_metrics_failures",
            "Scrapes in which the metrics of a subsystem could not be collected",
            labels=["subsystem"],
        )
        for subsystem in self._subsystems:
            failures.add_metric([subsystem], self._failures[subsystem])
        yield failures

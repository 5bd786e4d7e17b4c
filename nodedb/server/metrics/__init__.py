"""The node's metrics in Prometheus' form: a registry, and one collector per subsystem."""

from nodedb.server.metrics.registry import Collect, MetricsRegistry

__all__ = ["Collect", "MetricsRegistry"]

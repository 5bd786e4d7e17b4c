"""The node's metrics in Prometheus' format: a ``MetricsRegistry``, and a collector per subsystem.

Hot paths do not call Prometheus' library. They add to plain integers, which a collector reads when
``/metrics`` is scraped. A collector that fails loses only its own metrics. Names and labels are a
public interface, and do not change once released.

To add a metric:

1. Count in a plain attribute of the object where the event happens.
2. Yield a metric family from that subsystem's collector in this package; ``logins`` is a short
   example. Start the name with ``nodedb_`` and use base units, such as seconds or bytes. The
   library appends ``_total`` to a counter's name.
3. Register a new collector in ``nodedb.server.node.collectors``.
4. Test that the value moves when the event happens.
5. Run ``python tools/make_metrics.py``, which puts the help texts in docs/reference/metrics.md.
"""

from nodedb.server.metrics.registry import Collect, MetricsRegistry

__all__ = ["Collect", "MetricsRegistry"]

"""Background probes of peers whose circuit breaker is open.

``ReachabilityCore`` picks, in each interval, a bounded number of peers whose breaker is not closed,
and ``driver`` probes them. Without that, a peer that no request needs would stay unreachable after
a partition has healed.
"""

from cluster.reachability.config import ReachabilitySettings
from cluster.reachability.core import CircuitState, ReachabilityCore

__all__ = [
    "CircuitState",
    "ReachabilityCore",
    "ReachabilitySettings",
]

"""Settings of the reachability driver."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ReachabilitySettings:
    """How often open breakers are tried, and how many of them at once.

    ``interval_seconds`` should be above the breaker's cool-down (10 s), or probes are refused by
    the breaker itself. A probe that takes longer than ``probe_timeout_seconds`` is given up.
    """

    interval_seconds: float = 30.0
    peers_per_tick_max: int = 16
    probe_timeout_seconds: float = 5.0

"""Which open breakers are tried when: a pure core.

A breaker lets a trial call through once its cool-down is over, but only when a call is made. A peer
that nobody needs for a while would stay cut off; so every interval all peers whose breaker is not
closed are probed, up to a cap. That includes half-open ones: with an interval above the cool-down
that is what an open breaker has become by the time of the tick. Where there are more than the cap,
those that have waited longest come first, so that dead peers do not keep living ones from their
turn.

Left to others: the breaker itself (``cluster.transport``), and what a probe is.
"""

from collections.abc import Iterable
from typing import Final, Protocol

from cluster.reachability.config import ReachabilitySettings

CLOSED: Final = "closed"


class CircuitState(Protocol):
    """What is needed of a peer's health; ``cluster.transport.api.PeerHealth`` has it."""

    @property
    def address(self) -> str:
        """Return the peer's advertised address."""

    @property
    def circuit(self) -> str:
        """Return "closed", "OPEN" or "half-open"."""


class ReachabilityCore:
    """Chooses the peers. Invariant: a peer is never probed twice at the same time."""

    def __init__(self, settings: ReachabilitySettings, now: float) -> None:
        """Begin; the first probes come one interval after ``now``."""
        self.next_tick_at = now + settings.interval_seconds
        self._settings = settings
        self._tick_count = 0
        self._probed_at_tick: dict[str, int] = {}
        self._in_flight: set[str] = set()

    def tick(self, peers: Iterable[CircuitState], now: float) -> list[str]:
        """Return the addresses to probe now, all at once; none before ``next_tick_at``.

        Ticks that were missed are not made up for.
        """
        if now < self.next_tick_at:
            return []
        self.next_tick_at = now + self._settings.interval_seconds
        self._tick_count += 1
        is_open = {peer.address for peer in peers if peer.circuit != CLOSED}
        self._probed_at_tick = {
            address: tick for address, tick in self._probed_at_tick.items() if address in is_open
        }
        waiting = sorted(
            is_open - self._in_flight,
            key=lambda address: (self._probed_at_tick.get(address, 0), address),
        )
        room = max(0, self._settings.peers_per_tick_max - len(self._in_flight))
        chosen = waiting[:room]
        for address in chosen:
            self._probed_at_tick[address] = self._tick_count
            self._in_flight.add(address)
        return chosen

    def on_result(self, address: str) -> None:
        """Take the end of a probe. What it means for the breaker, the breaker has seen itself."""
        self._in_flight.discard(address)

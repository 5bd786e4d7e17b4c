"""What a node keeps about one peer it speaks to: connection, breaker, back-off, last error.

No I/O: the driver asks it whether to dial, and tells it how that went.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from cluster.transport.api import PeerHealth
from cluster.transport.breaker import Breaker

if TYPE_CHECKING:
    from cluster.transport.config import TransportSettings
    from cluster.transport.session import PeerSession

# In ping intervals:
DETOUR_MIN: Final = 2
DETOUR_MAX: Final = 60
RELAPSE: Final = 10
"""A link that breaks this soon after a detour keeps the next one for twice as long."""


class Link:
    """The way to one address.

    ``session`` is the newest connection, made or being made. Invariant: while it is there no other
    one is dialled; one that ends is put away before the next begins.
    """

    __slots__ = (
        "_back_off_seconds",
        "_connected_at",
        "_detour_ended_at",
        "_detour_intervals",
        "_detour_since",
        "_dial_at",
        "_settings",
        "address",
        "breaker",
        "dropped_count",
        "ip",
        "is_refused",
        "last_error",
        "node_id",
        "return_at",
        "session",
        "silent_since",
        "via",
        "wanted_at",
    )

    def __init__(self, address: str, settings: TransportSettings) -> None:
        self.address = address
        self.breaker = Breaker(settings.breaker_failures_max, settings.breaker_open_seconds)
        self.session: PeerSession | None = None
        self.node_id = 0
        self.ip = ""  # of the last direct connection
        self.last_error = ""
        self.dropped_count = 0  # of connections that are over, and of messages without one
        self._settings = settings
        self._back_off_seconds = 0.0
        self._connected_at = 0.0
        self._dial_at = 0.0  # not before
        self.is_refused = False  # the last dialling reached the peer, and failed all the same
        self.wanted_at = -math.inf  # when something was last to be said without a connection
        self.silent_since: float | None = None
        self.via = ""  # the relay of ``session``, if it takes a detour
        self.return_at = 0.0  # when the direct link is tried again
        self._detour_since = 0.0
        self._detour_ended_at = -math.inf
        self._detour_intervals = 0

    def wait_seconds(self, now: float) -> float:
        """Return how long to wait before dialling."""
        return max(self._dial_at - now, 0.0)

    def on_connected(self, now: float, node_id: int) -> None:
        """Take that the handshake succeeded."""
        self.node_id = node_id
        self._connected_at = now
        self.is_refused = False
        self.silent_since = None
        self.breaker.on_success()

    def on_failed(self, now: float, reason: str) -> None:
        """Take that dialling failed."""
        self._end(reason)
        self._back_off(now)
        self.breaker.on_failure(now)

    def on_lost(self, now: float, reason: str) -> None:
        """Take that an established connection ended. One that lived is dialled again at once."""
        self._end(reason)
        if now - self._connected_at < self._settings.back_off_cap_seconds:
            self._back_off(now)
        else:
            self._back_off_seconds = 0.0
        self.breaker.on_failure(now)

    def on_evidence(self, now: float) -> None:
        """Take that the peer has been heard otherwise: there is no reason to wait."""
        self._back_off_seconds = 0.0
        self._dial_at = now
        self.breaker.on_evidence(now)

    def begin_detour(self, via: str, now: float) -> None:
        """Take that the next connection goes through a relay."""
        interval = self._settings.ping_interval_seconds
        is_relapse = now - self._detour_ended_at < RELAPSE * interval
        doubled = min(2 * self._detour_intervals, DETOUR_MAX)
        self._detour_intervals = doubled if is_relapse else DETOUR_MIN
        self.via, self._detour_since = via, now
        self.return_at = now + self._detour_intervals * interval

    def end_detour(self, session: PeerSession, now: float) -> None:
        """Go on with a direct connection that was made beside the detour."""
        self.put_away()
        self.session, self._detour_ended_at = session, now

    def put_away(self) -> PeerSession | None:
        """Let go of the connection; it finishes closing on its own."""
        session, self.session, self.via = self.session, None, ""
        if session is not None:
            self.dropped_count += session.dropped_count
        return session

    def health(self, now: float) -> PeerHealth:
        """Return what is known."""
        session = self.session
        round_trip = None if session is None else session.round_trip_seconds
        return PeerHealth(
            self.address,
            self.node_id,
            self.breaker.state(now),
            self.breaker.failures,
            None if round_trip is None else round_trip * 1000,
            self.last_error,
            session is not None and session.is_connected,
            0 if session is None else session.queue_bytes,
            self.dropped_count + (0 if session is None else session.dropped_count),
            self.via,
            now - self._detour_since if self.via else 0.0,
            0.0 if self.silent_since is None else now - self.silent_since,
        )

    def _end(self, reason: str) -> None:
        self.last_error = reason
        session = self.session
        if session is not None:
            session.lose(reason)
            self.put_away()

    def _back_off(self, now: float) -> None:
        first, cap = self._settings.back_off_first_seconds, self._settings.back_off_cap_seconds
        self._back_off_seconds = min(max(self._back_off_seconds * 2, first), cap)
        self._dial_at = now + self._back_off_seconds

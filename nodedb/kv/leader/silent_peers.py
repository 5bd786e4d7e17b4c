"""Tells a leader that does not answer at all from one that keeps a request waiting for a reason.

When a request to a peer takes long, this process sends it probes that need no work. If none is
answered for ``SILENT_SECONDS`` and the failure detector misses the peer too, requests stop waiting
for it. By then, any group that can elect another leader has done so.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timers

STEP_SECONDS: Final = 0.25
"""Time is counted in steps, so that a stall of this process is not blamed on a peer."""
SILENT_SECONDS: Final = 3.75
UNASKED_SECONDS: Final = 10.0
"""Probing stops when ``is_silent`` has not been asked about the peer for this long."""


@dataclass(slots=True)
class _Doubt:
    seconds: float = 0.0
    asked_at: float = 0.0


class SilentPeers:
    """``probe(node)`` asks once, and calls ``heard`` if the peer answers."""

    def __init__(
        self, timers: Timers, probe: Callable[[int], None], is_missed: Callable[[int], bool]
    ) -> None:
        self._is_missed = is_missed
        self._timers = timers
        self._probe = probe
        self._doubts: dict[int, _Doubt] = {}

    def doubt(self, node_id: int) -> None:
        """Start to probe a peer."""
        if node_id not in self._doubts:
            doubt = self._doubts[node_id] = _Doubt()
            self._timers.later(STEP_SECONDS, partial(self._step, node_id, doubt))

    def heard(self, node_id: int) -> None:
        """Note that a peer has answered."""
        self._doubts.pop(node_id, None)

    def is_silent(self, node_id: int) -> bool:
        """Tell whether requests should stop waiting for a peer."""
        doubt = self._doubts.get(node_id)
        if doubt is None:
            return False
        doubt.asked_at = doubt.seconds
        return doubt.seconds >= SILENT_SECONDS and self._is_missed(node_id)

    def _step(self, node_id: int, doubt: _Doubt) -> None:
        if self._doubts.get(node_id) is not doubt:
            return
        doubt.seconds += STEP_SECONDS
        if doubt.seconds > doubt.asked_at + UNASKED_SECONDS:
            del self._doubts[node_id]
            return
        self._timers.later(STEP_SECONDS, partial(self._step, node_id, doubt))
        self._probe(node_id)  # The last one may have been lost.

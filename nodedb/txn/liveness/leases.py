"""Who gets a lease, and whose life is to end: the metadata leader's decisions in one term.

A life ends only when its lease is over (PROTOCOL rule 73), and only after the process has left a
probe unanswered: for ``SILENCE_SECONDS`` if somebody waits for it, else for much longer. A lease
that lapses is by itself no harm, so an idle cluster sleeps and a busy machine loses no sessions.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

LEASE_SECONDS: Final = 2.0
"""From when the process asked. A new leader waits for as long before it ends any life."""
DRIFT_SECONDS: Final = 0.2
"""So much longer a lease lasts for the leader: what two clocks may differ by meanwhile."""
SILENCE_SECONDS: Final = 3.0
UNAWAITED_SILENCE_SECONDS: Final = 30.0
DOUBT_SECONDS: Final = 1.0
"""Who is awaited and silent for so long gets no more leases: it may be heard, and hear nothing."""
STEP_SECONDS_MAX: Final = 0.5
"""Of a longer step no more counts as silence: it was the leader that stood still."""


@dataclass(slots=True, eq=False)
class Silence:
    """A probe that has no answer yet, and for how long."""

    epoch: int
    is_awaited: bool
    seconds: float = 0.0

    @property
    def seconds_left(self) -> float:
        """Until the life is to end."""
        return (SILENCE_SECONDS if self.is_awaited else UNAWAITED_SILENCE_SECONDS) - self.seconds


class EpochLeases:
    """``now`` is from after the end of every earlier leader's own lease."""

    def __init__(self, now: float) -> None:
        self._inherited_until = now + LEASE_SECONDS + DRIFT_SECONDS
        self._until: dict[int, float] = {}
        self._ending: set[int] = set()
        self._silences: list[Silence] = []
        self._counted_at = now

    def grant(self, epoch: int, now: float) -> bool:
        """Give a life a lease, unless it is about to end."""
        doubted = SILENCE_SECONDS - DOUBT_SECONDS
        if epoch in self._ending or any(each.seconds_left < doubted for each in self._of(epoch)):
            return False
        self._until[epoch] = now + LEASE_SECONDS + DRIFT_SECONDS
        return True

    def probed(self, silence: Silence, now: float) -> None:
        """Begin to count."""
        self._count(now)
        if silence.is_awaited:
            self.note_awaited(silence.epoch)
        self._silences.append(silence)

    def answered(self, silence: Silence) -> None:
        """Stop counting."""
        self._silences.remove(silence)

    def is_probed(self, epoch: int) -> bool:
        """Tell whether a probe is open."""
        return bool(self._of(epoch))

    def note_awaited(self, epoch: int) -> None:
        """Have the silence so far count against a life that somebody waits for by now."""
        for silence in self._of(epoch):
            silence.is_awaited = True

    def overdue(self, now: float) -> list[int]:
        """Return the lives to end; they get no lease any more."""
        self._count(now)
        silent = (each.epoch for each in self._silences if each.seconds_left <= 0)
        self._ending.update(epoch for epoch in silent if self._is_lease_over(epoch, now))
        return sorted(self._ending)

    def forget(self, epoch: int) -> None:
        """Drop a life that has ended."""
        self._until.pop(epoch, None)
        self._ending.discard(epoch)

    def _is_lease_over(self, epoch: int, now: float) -> bool:
        return now > self._until.get(epoch, self._inherited_until)

    def _of(self, epoch: int) -> list[Silence]:
        return [each for each in self._silences if each.epoch == epoch]

    def _count(self, now: float) -> None:
        step, self._counted_at = min(now - self._counted_at, STEP_SECONDS_MAX), now
        for silence in self._silences:
            silence.seconds += step

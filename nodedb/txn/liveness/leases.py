"""The metadata leader's decisions in one term: which epochs get a lease, and which must end.

An epoch ends only when its lease has expired (PROTOCOL rule 73) and its process has left a probe
unanswered: for ``SILENCE_SECONDS`` if another process waits for it, and otherwise for
``UNAWAITED_SILENCE_SECONDS``. A lapsed lease alone does no harm. An idle cluster therefore needs no
messages, and an overloaded node that renews late loses no sessions.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

LEASE_SECONDS: Final = 2.0
"""Counted from when the process asked. A new leader waits this long before it ends any epoch."""
DRIFT_SECONDS: Final = 0.2
"""The leader treats a lease as this much longer, because two clocks may run at different rates."""
SILENCE_SECONDS: Final = 3.0
UNAWAITED_SILENCE_SECONDS: Final = 30.0
DOUBT_SECONDS: Final = 1.0
"""An awaited process that has been silent for this long gets no more leases.

Otherwise a process that can send but not receive would renew its lease for ever.
"""
STEP_SECONDS_MAX: Final = 0.5
"""A longer gap between two checks counts as only this much silence: the leader itself stalled."""


@dataclass(slots=True, eq=False)
class Silence:
    """An unanswered probe of one epoch, and how long it has been unanswered."""

    epoch: int
    is_awaited: bool
    seconds: float = 0.0

    @property
    def seconds_left(self) -> float:
        """How much more silence is allowed before the epoch must end."""
        return (SILENCE_SECONDS if self.is_awaited else UNAWAITED_SILENCE_SECONDS) - self.seconds


class EpochLeases:
    """The leases and unanswered probes of all epochs, as one leader knows them.

    ``now`` must be after the leader lease of every earlier leader has expired. The epoch leases
    that those leaders granted are unknown, so every epoch is assumed to have got one at ``now``.
    """

    def __init__(self, now: float) -> None:
        self._inherited_until = now + LEASE_SECONDS + DRIFT_SECONDS
        self._until: dict[int, float] = {}
        self._ending: set[int] = set()
        self._silences: list[Silence] = []
        self._counted_at = now

    def grant(self, epoch: int, now: float) -> bool:
        """Grant an epoch a lease and return True, unless the epoch is about to be ended."""
        doubted = SILENCE_SECONDS - DOUBT_SECONDS
        if epoch in self._ending or any(each.seconds_left < doubted for each in self._of(epoch)):
            return False
        self._until[epoch] = now + LEASE_SECONDS + DRIFT_SECONDS
        return True

    def probed(self, silence: Silence, now: float) -> None:
        """Start counting the silence of a probe that is being sent."""
        self._count(now)
        if silence.is_awaited:
            self.note_awaited(silence.epoch)
        self._silences.append(silence)

    def answered(self, silence: Silence) -> None:
        """Stop counting the silence of a probe that was answered or abandoned."""
        self._silences.remove(silence)

    def is_probed(self, epoch: int) -> bool:
        """Tell whether a probe of this epoch is unanswered."""
        return bool(self._of(epoch))

    def note_awaited(self, epoch: int) -> None:
        """Record that a process waits for this epoch, so that the shorter limit applies."""
        for silence in self._of(epoch):
            silence.is_awaited = True

    def overdue(self, now: float) -> list[int]:
        """Return the epochs that must be ended. They get no further lease."""
        self._count(now)
        silent = (each.epoch for each in self._silences if each.seconds_left <= 0)
        self._ending.update(epoch for epoch in silent if self._is_lease_over(epoch, now))
        return sorted(self._ending)

    def forget(self, epoch: int) -> None:
        """Forget an epoch that has ended."""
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

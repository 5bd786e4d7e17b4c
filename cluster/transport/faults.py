"""Faults put into the transport on purpose, per peer and direction.

A plain object that the driver asks for every frame's direction. Nothing here is active unless an
operator of a test node says so.

A peer is named by its advertised address; ``*`` is every peer that has no fault of its own.
``out`` is what this node sends, ``in`` what it receives. A fault is one of the direct link:
a detour meets only those of the two links that carry it.

What a fault does: ``cut`` loses everything silently, as a partition does, and keeps new connections
from being made; ``delay`` holds everything back, in order; ``drop`` loses messages, requests and
answers with a probability (a stream's parts never: the protocol below would repeat them).
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.transport.frame import ANSWER, CALL, DUPLEX, FAILURE, MESSAGE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from random import Random

    from cluster.transport.frame import Frame

_DROPPABLE: Final = frozenset((MESSAGE, CALL, ANSWER, FAILURE, DUPLEX))
_STREAM_TYPES: Final = range(32, 48)
DIRECTIONS: Final = ("in", "out")
EVERY_PEER: Final = "*"


class Fault(NamedTuple):
    """What happens to one direction. The default is nothing."""

    is_cut: bool = False
    delay_seconds: float = 0.0
    drop_probability: float = 0.0
    duplicate_probability: float = 0.0  # of messages; only the in-memory twin does it


NO_FAULT: Final = Fault()


class FaultCommand(NamedTuple):
    """One described change."""

    action: str  # cut, delay, drop or heal
    peer: str
    amount: float  # seconds or probability
    directions: tuple[str, ...]


class FaultPolicy:
    """The faults in force."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._faults: dict[tuple[str, str], Fault] = {}

    def of(self, address: str, direction: str) -> Fault:
        """Return the fault of one direction of a peer."""
        faults = self._faults
        if not faults:
            return NO_FAULT
        found = faults.get((address, direction))
        return found or faults.get((EVERY_PEER, direction), NO_FAULT)

    @property
    def is_active(self) -> bool:
        """Tell whether there is any fault at all."""
        return bool(self._faults)

    def loses(self, fault: Fault, *, is_droppable: bool) -> bool:
        """Decide about one frame: True when it is to vanish."""
        if fault.is_cut:
            return True
        return is_droppable and 0 < fault.drop_probability > self._random.random()

    def apply(self, commands: Iterable[FaultCommand]) -> None:
        """Put described changes in force, in order. Faults of different actions add up."""
        for action, peer, amount, directions in commands:
            if action == "heal":
                for key in list(self._faults):
                    if peer in (EVERY_PEER, key[0]):
                        del self._faults[key]
                continue
            for direction in directions:
                fault = self._faults.get((peer, direction), NO_FAULT)
                if action == "cut":
                    fault = fault._replace(is_cut=True)
                elif action == "delay":
                    fault = fault._replace(delay_seconds=amount)
                else:
                    fault = fault._replace(drop_probability=amount)
                self._faults[peer, direction] = fault


class FaultGate:
    """One direction of one connection, through which its frames go while faults may be in force.

    What passes is handed to ``release``, at once or after its delay, in order. A stream that lost
    a frame cannot go on, so the connection ``is_damaged``: it has to be closed once the cut ends.
    """

    __slots__ = ("_direction", "_held", "_later", "_now", "_policy", "_release", "is_damaged")

    def __init__(
        self,
        policy: FaultPolicy,
        direction: str,
        *,
        now: Callable[[], float],
        later: Callable[[float, Callable[[], None]], object],
        release: Callable[[list[Frame]], None],
    ) -> None:
        self.is_damaged = False
        self._policy = policy
        self._direction = direction
        self._now = now
        self._later = later
        self._release = release
        self._held: deque[tuple[float, list[Frame]]] = deque()  # when due, and what

    def is_open(self, address: str) -> bool:
        """Tell whether frames may pass by without being looked at one by one."""
        return not self._held and self._policy.of(address, self._direction) == NO_FAULT

    def is_cut(self, address: str) -> bool:
        """Tell whether nothing passes."""
        return self._policy.of(address, self._direction).is_cut

    def submit(self, address: str, frames: list[Frame]) -> None:
        """Lose, hold or release frames as the peer's fault says."""
        fault = self._policy.of(address, self._direction)
        passed = []
        for frame in frames:
            if not self._policy.loses(fault, is_droppable=frame[0] in _DROPPABLE):
                passed.append(frame)
            elif frame[0] in _STREAM_TYPES:
                self.is_damaged = True
        if not passed:
            return
        if not self._held and not fault.delay_seconds:
            self._release(passed)
            return
        due = self._now() + fault.delay_seconds
        if self._held:
            due = max(due, self._held[-1][0])
        self._held.append((due, passed))
        self._later(due - self._now(), self._release_first)

    def _release_first(self) -> None:
        if self._held:
            self._release(self._held.popleft()[1])

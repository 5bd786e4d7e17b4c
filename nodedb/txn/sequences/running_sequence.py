"""One sequence in the memory of the process that hands out its values, and the arithmetic of it."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from nodedb.runtime.waiter import Waiter
from sql.errors import SequenceGeneratorLimitExceeded

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.catalog.descriptor import Sequence

PREALLOCATED: Final = 32
PREALLOCATED_MAX: Final = 1024
BUSY_SECONDS: Final = 5.0
"""A reservation that follows another within this time is twice as long. A later one is shorter."""
LEFT_SHARE_MAX: Final = 1 / 16
"""Reservations grow only to this share of the values that are left, since a crash skips them."""


class RunningSequence:
    """The exact state of a sequence, and how many further values the log has reserved."""

    __slots__ = (
        "ahead",
        "generation",
        "is_called",
        "is_forgotten",
        "is_private",
        "last",
        "remaining",
        "reserved_at",
        "reserving",
        "steps",
    )

    def __init__(self, last: int, *, is_called: bool) -> None:
        self.last = last
        self.is_called = is_called
        self.is_private = False
        """Its transaction has not committed: nothing is written, and no other draws from it."""
        self.is_forgotten = False
        self.ahead, self.reserved_at = PREALLOCATED, float("-inf")
        self.remaining = 0
        self.steps: tuple[int, int, int] | None = None
        """Increment and bounds that the reservation was made with: changed ones void it."""
        self.generation = 0
        """Grows when the value is set from outside.

        A reservation under way then counts for nothing.
        """
        self.reserving: ValueGate | None = None

    def set(self, last: int, *, is_called: bool) -> None:
        """Set the value, which voids the reservation."""
        self.last, self.is_called, self.remaining = last, is_called, 0
        self.generation += 1

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Keep other writes of the stored value waiting for the length of a block."""
        gate = self.reserving = ValueGate()
        try:
            yield
        except GeneratorExit:
            gate.followers.clear()  # The process ends, and their coroutines are being closed too.
            raise
        finally:
            self.reserving = None
            gate.set_result(None)

    def pace(self, sequence: Sequence, now: float) -> None:
        """Choose the length of the reservation that begins now, by how fast values are drawn."""
        seconds, self.reserved_at = now - self.reserved_at, now
        ahead = self.ahead * (2.0 if seconds < BUSY_SECONDS else BUSY_SECONDS / seconds)
        if not sequence.cycle:
            bound = sequence.max_value if sequence.increment > 0 else sequence.min_value
            ahead = min(ahead, (bound - self.last) // sequence.increment * LEFT_SHARE_MAX)
        self.ahead = max(PREALLOCATED, min(int(ahead), PREALLOCATED_MAX))

    def reach(self, sequence: Sequence, wanted: int) -> tuple[int, int]:
        """Return the last value of a new reservation, and its length. Raises 2200H.

        It includes all of the present one, from which sessions draw during the write (rule 178).
        """
        first, count = self.stretch(sequence, max(wanted, self.remaining))
        return first + (count - 1) * sequence.increment, count

    def following(self, sequence: Sequence) -> int:
        """Return the next value. Raises SequenceGeneratorLimitExceeded (2200H)."""
        if not self.is_called:
            return self.last
        value = self.last + sequence.increment
        if sequence.min_value <= value <= sequence.max_value:
            return value
        if not sequence.cycle:
            raise limit_reached(sequence)
        return sequence.min_value if sequence.increment > 0 else sequence.max_value

    def stretch(self, sequence: Sequence, wanted: int) -> tuple[int, int]:
        """Return the next value, and how many of those wanted there are before a bound."""
        first = self.following(sequence)
        bound = sequence.max_value if sequence.increment > 0 else sequence.min_value
        return first, max(min(wanted, (bound - first) // sequence.increment + 1), 1)

    def is_at_bound(self, sequence: Sequence) -> bool:
        """Tell whether the reservation ends at a bound. Raises 2200H if no value is left at all."""
        return self.stretch(sequence, self.remaining + 1)[1] <= self.remaining

    def can_give(self, sequence: Sequence, wanted: int) -> bool:
        """Tell whether a draw needs no further reservation, or would get no more from one."""
        return self.remaining >= wanted or (self.remaining > 0 and self.is_at_bound(sequence))

    def needs_more(self, wanted: int) -> bool:
        """Tell whether to reserve now, so that another draw of this size need not wait."""
        enough = max(self.ahead / 2, min(wanted, PREALLOCATED_MAX))
        return self.remaining < enough and self.reserving is None

    def take(self, sequence: Sequence, wanted: int) -> tuple[int, int]:
        """Hand out reserved values; return the first of them and their number."""
        first, count = self.stretch(sequence, min(wanted, self.remaining))
        self.last, self.is_called = first + (count - 1) * sequence.increment, True
        self.remaining -= count
        return first, count

    def undoing(self) -> Callable[[], None]:
        """Return what undoes the next draw of one value, provided that nobody has drawn since."""
        last, is_called, generation = self.last, self.is_called, self.generation

        def put_back() -> None:
            if self.generation == generation:  # Else another leader's value has been adopted.
                self.last, self.is_called = last, is_called
                self.remaining += not self.is_private

        return put_back


def limit_reached(sequence: Sequence) -> SequenceGeneratorLimitExceeded:
    """Return the error (2200H) of a sequence that has no value left."""
    kind, bound = (
        ("maximum", sequence.max_value)
        if sequence.increment > 0
        else ("minimum", sequence.min_value)
    )
    return SequenceGeneratorLimitExceeded(
        f'nextval: reached {kind} value of sequence "{sequence.name}" ({bound})'
    )


class ValueGate(Waiter[None]):
    """A waiter that several tasks can follow. They are woken in order."""

    __slots__ = ("followers",)

    def __init__(self) -> None:
        super().__init__()
        self.followers: list[Waiter[None]] = []

    async def follow(self) -> None:
        """Wait for the owner's result."""
        follower: Waiter[None] = Waiter()
        self.followers.append(follower)
        await follower

    def set_result(self, value: None) -> bool:
        """Wake all followers."""
        followers, self.followers = self.followers, []
        result = super().set_result(value)
        for follower in followers:
            follower.set_result(None)
        return result

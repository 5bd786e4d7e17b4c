"""The values that would differ if a statement ran again: of clocks, sequences and chance.

A session whose block may have to be repeated notes them on a tape. The second run takes them from
there, kind by kind and in the same order. A value that the tape lacks is drawn anew, so the tape
can only help a run to give the same answers.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, TypeVar

if TYPE_CHECKING:
    from collections.abc import Iterable

DrawKind = str | int
"""A sequence is known by its storage."""
DRAWS_MAX: Final = 16_384
"""Of one batch. Later values are not noted."""
_Value = TypeVar("_Value", int, float, bytes, str)


class DrawTape:
    """The draws of one session's present batch."""

    __slots__ = ("_earlier", "_statement_times", "drawn", "is_on")

    def __init__(self) -> None:
        self.is_on = False
        self.drawn: list[tuple[DrawKind, Any]] = []
        self._earlier: dict[DrawKind, deque[Any]] = {}
        self._statement_times = 0, 0

    def repeat(self, earlier: Iterable[tuple[DrawKind, Any]]) -> None:
        """Have the next draws give these values."""
        self._earlier = {}
        for kind, value in earlier:
            self._earlier.setdefault(kind, deque()).append(value)

    def earlier(self, kind: DrawKind) -> Any:
        """Take the next value of the earlier run; None if there is none."""
        values = self._earlier.get(kind)
        return values.popleft() if values else None

    def note(self, kind: DrawKind, value: object) -> None:
        """Note a value that the statement uses."""
        if self.is_on and len(self.drawn) < DRAWS_MAX:
            self.drawn.append((kind, value))

    def choose(self, kind: str, fresh: _Value) -> _Value:
        """Return the value to use: that of the earlier run, or else the fresh one."""
        value: _Value = fresh if (earlier := self.earlier(kind)) is None else earlier
        self.note(kind, value)
        return value

    def statement_time(self, fresh: int) -> int:
        """Do as ``choose``, but once for a statement, however often that asks."""
        if self._statement_times[0] != fresh:
            self._statement_times = fresh, self.choose("statement", fresh)
        return self._statement_times[1]

    def cut(self, count: int) -> None:
        """Keep the first so many draws, because the statement starts over."""
        del self.drawn[count:]
        self._statement_times = 0, 0

"""The state that a session and its transaction keep for foreign-data wrappers."""

from __future__ import annotations

from typing import Protocol


class ForeignSide(Protocol):
    """A wrapper's state in one session."""

    def close(self) -> None:
        """Give up what it holds: the session is over."""


class ForeignWork(Protocol):
    """Transactions elsewhere. Levels count savepoints from 1; 0 is the whole transaction."""

    @property
    def write_count(self) -> int:
        """How often they have been asked to write."""

    async def commit(self) -> None:
        """Commit them, before the local one."""

    def undo(self, level: int) -> None:
        """Roll back what was done at a level and below it, and is not committed."""

    def release(self, level: int) -> None:
        """Make what was done at a level and below it part of the one above."""

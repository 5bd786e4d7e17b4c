"""The generator behind a session's random()."""

from __future__ import annotations

import random
from typing import Any


class SessionRandom(random.Random):
    """It knows whether the client has chosen the seed, and so expects certain numbers."""

    def __init__(self, secret: int = 0) -> None:
        super().__init__(secret)
        self.is_seeded = False

    def seed(self, a: Any = None, version: int = 2) -> None:
        """Begin the series that belongs to a seed."""
        super().seed(a, version)
        self.is_seeded = True

    def export(self) -> tuple[int, ...]:
        """Return where a chosen series stands, or nothing if the client has chosen none."""
        return tuple(self.getstate()[1]) if self.is_seeded else ()

    def restore(self, state: tuple[int, ...]) -> None:
        """Go on with a series that another process has exported."""
        self.setstate((self.VERSION, state, None))
        self.is_seeded = True

"""Caches sections as JSON: each is computed once for all watchers, and only while it has any.

A view is made when a watcher wants it and the last one is older than its period; others who want
it meanwhile wait for the same. So ten browsers cost the node what one does, and none costs nothing.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.server.console.client import StatementFailed
from nodedb.server.console.sections import SECTIONS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.clock import Clock
    from nodedb.server.console.client import StatementAnswer
    from nodedb.server.console.sections import Section

FORGET_SECONDS: Final = 60.0
_EARLY: Final = 0.9
"""A watcher comes back a little earlier than after a full period now and then."""
_LATE_REST: Final = 20
"""A late section may be much work: it rests so many times as long as it took."""
_encode = msgspec.json.encode


class SectionView:
    """A section as one role sees it. ``body`` is another object only if it says something else."""

    __slots__ = ("body", "due", "lock", "used")

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.body = b""
        self.due = float("-inf")
        self.used = 0.0


class Feed:
    """The section views of one node, by role, section and database."""

    def __init__(
        self, ask: Callable[[str, Section, str], Awaitable[StatementAnswer]], clock: Clock
    ) -> None:
        """``ask`` runs a section as a role, in a database; it raises StatementFailed."""
        self._ask = ask
        self._now = clock.monotonic
        self._pieces: dict[tuple[str, str, str], SectionView] = {}

    async def get(self, role: str, name: str, database: str = "") -> bytes:
        """Return a section's JSON: columns, rows and notices, or the error."""
        now = self._now()
        section = SECTIONS[name]
        key = role, name, database if section.is_of_database else ""
        piece = self._pieces.get(key)
        if piece is None:
            self._forget_unused(now)
            piece = self._pieces[key] = SectionView()
        piece.used = now
        async with piece.lock:
            if self._now() >= piece.due:
                began = self._now()
                body = await self._make(role, section, key[2])
                rest = (self._now() - began) * _LATE_REST if section.is_late else 0.0
                piece.due = self._now() + max(_EARLY * section.period_seconds, rest)
                if body != piece.body:
                    piece.body = body
        return piece.body

    async def _make(self, role: str, section: Section, database: str) -> bytes:
        try:
            return _encode((await self._ask(role, section, database))._asdict())
        except StatementFailed as error:
            return _encode({"error": error.message, "sqlstate": error.sqlstate})

    def _forget_unused(self, now: float) -> None:
        unused = [key for key, piece in self._pieces.items() if now - piece.used > FORGET_SECONDS]
        for key in unused:
            del self._pieces[key]

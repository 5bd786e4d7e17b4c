"""The stream of a page: its sections whenever they have changed, and a tick each second.

Each section goes at its own pace, so that one which waits for a silent node keeps no other from the
page. A watcher holds one view of each at most.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any, Final

from nodedb.server.console.sections import SECTIONS

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.server.console.replies import EventWriter

TICK_SECONDS: Final = 1.0
LATE_SECONDS: Final = 0.15
"""From the other sections to a late one: a browser on the node's machine draws meanwhile."""


class PageStream:
    """One watcher. ``piece_of`` gives a section's JSON, ``figures`` None once it is signed out."""

    def __init__(
        self,
        writer: EventWriter,
        piece_of: Callable[[str], Awaitable[bytes]],
        figures: Callable[[], dict[str, Any] | None],
    ) -> None:
        self._writer = writer
        self._piece_of = piece_of
        self._figures = figures
        self._awaited: set[str] = set()
        self._is_drawn = asyncio.Event()

    async def run(self, names: list[str], is_ending: asyncio.Event) -> None:
        """Send until the page is closed, its visitor signed out, or the node ends."""
        self._awaited = {name for name in names if not SECTIONS[name].is_late}
        if not self._awaited:
            self._is_drawn.set()
        try:
            await self._writer.begin()
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self._follow(name)) for name in names]
                await self._tick(is_ending)
                for task in tasks:
                    task.cancel()
        except* ConnectionResetError:
            pass  # The page was closed.

    async def _tick(self, is_ending: asyncio.Event) -> None:
        await _wait(self._is_drawn)
        while not is_ending.is_set():
            figures = self._figures()
            if figures is None:
                await self._writer.send("signed-out", {})
                return
            await self._writer.send("tick", figures)
            await _wait(is_ending)

    async def _follow(self, name: str) -> None:
        if SECTIONS[name].is_late:
            await self._is_drawn.wait()
            await asyncio.sleep(LATE_SECONDS)
        sent = b""
        while True:
            self._writer.check()
            body = await self._piece_of(name)
            if body is not sent:
                sent = body
                await self._writer.send(name, body)
            self._awaited.discard(name)
            if not self._awaited:
                self._is_drawn.set()
            await asyncio.sleep(TICK_SECONDS)


async def _wait(event: asyncio.Event) -> None:
    """Wait for an event, a tick long at most."""
    with contextlib.suppress(TimeoutError):
        await asyncio.wait_for(event.wait(), TICK_SECONDS)

"""What one process's store really takes on disk, as of the engine's last commit.

The figures come from a sample of pages (``nodedb.storage.lmdb.page_use``), which are fetched beside
the loop if they are cold. ``range_size`` counts only the live bytes, which is what ceilings limit.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.estimates.used_bytes import FilesUse, VersionsUse
from nodedb.kv.keys import HEADER_BYTES, prefix_range
from nodedb.storage.cold.pages import BACKGROUND_LANES, END_OF_KEYS
from nodedb.storage.lmdb.page_use import CommittedPages, PageUse
from nodedb.storage.snapshot_format import group_of_space

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.storage.cold.walk import PagedFile
    from nodedb.storage.lmdb_engine import LmdbEngine
    from nodedb.storage.wal.log import Wal

    Pace = Callable[[], Awaitable[None]]

ROWS: Final = ".rows"
HISTORY: Final = ".history"


def spaces_of_groups(engine: LmdbEngine, *kinds: str) -> list[str]:
    """Return the names of the data groups' spaces of some kinds."""
    return [name for name in engine.space_names() if name.endswith(kinds) and group_of_space(name)]


class DiskUse:
    """Measures one store. ``pace`` lets others run."""

    def __init__(self, engine: LmdbEngine, wal: Wal) -> None:
        self._engine = engine
        self._wal = wal

    async def of_prefix(self, prefix: bytes, pace: Pace) -> VersionsUse:
        """Measure the keys under a prefix in all groups."""
        total = VersionsUse()
        for name in spaces_of_groups(self._engine, ROWS, HISTORY):
            use = await self._sample(name, *prefix_range(prefix))
            total = total.plus(_parts(name, use, round(use.page_bytes)))
            await pace()
        return total

    async def of_store(self, pace: Pace) -> FilesUse:
        """Measure everything. Only the division of the versions' pages is an estimate."""
        engine = self._engine
        samples: dict[str, PageUse] = {}
        for name in spaces_of_groups(engine, ROWS, HISTORY):
            samples[name] = await self._sample(name, b"", END_OF_KEYS)
            await pace()
        versions = VersionsUse()
        for name, use in samples.items():
            versions = versions.plus(_parts(name, use, engine.committed_bytes(name)))
        used = engine.committed_bytes(None)
        file_bytes = engine.free_space().file_bytes + engine.tail_bytes()
        return FilesUse(*versions, used - sum(versions), file_bytes - used, self._wal.disk_bytes())

    async def _sample(self, name: str, start: bytes, end: bytes) -> PageUse:
        engine = self._engine
        found: list[PageUse] = []

        def attempt(file: PagedFile, *, reads_cold: bool = False) -> list[int]:
            pages, use = CommittedPages(file, reads_cold=reads_cold), PageUse(HEADER_BYTES)
            use.add_range(pages, engine.trees_of(name).keys, start, end)
            if not pages.missing:
                found.append(use)
            return pages.missing

        if fetch := engine.pages.fetch(attempt, None, BACKGROUND_LANES):
            await fetch.wait()
        if not found and (file := engine.pages.file) is not None:
            attempt(file, reads_cold=True)  # Fetching is only a hint.
        return found[-1] if found else PageUse(HEADER_BYTES)


def _parts(name: str, use: PageUse, page_bytes: int) -> VersionsUse:
    """Divide the bytes of a space's pages as a sample of them is divided."""
    scale = page_bytes / max(use.page_bytes, use.entry_bytes, 1)
    entries = int(use.entry_bytes * scale)
    old = int(use.empty_entry_bytes * scale) if name.endswith(ROWS) else entries
    return VersionsUse(entries - old, old, page_bytes - entries)

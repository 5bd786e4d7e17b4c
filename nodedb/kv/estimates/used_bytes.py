"""The figures that ``disk_use`` measures, for the code that only passes them on or shows them."""

from __future__ import annotations

from typing import NamedTuple


class VersionsUse(NamedTuple):
    """The bytes of the pages that hold some versions."""

    live_bytes: int = 0
    old_version_bytes: int = 0
    """Replaced versions and tombstones."""
    overhead_bytes: int = 0
    """Empty space in those pages, and the branch pages above them."""

    def plus(self, other: VersionsUse) -> VersionsUse:
        """Return the sum of two."""
        return VersionsUse(*(mine + theirs for mine, theirs in zip(self, other, strict=True)))


class FilesUse(NamedTuple):
    """The data file and the log, in parts that add up to their sizes."""

    live_bytes: int
    old_version_bytes: int
    overhead_bytes: int
    system_bytes: int
    """The catalog, the change journal, undecided commits, and copies that come or go."""
    free_page_bytes: int
    log_bytes: int

"""What a cluster remembers of its repository, in the replicated setting ``BACKUP_REPOSITORY``.

A node that finds nothing at ``backup_location`` needs this to tell a new location from a folder
that is not shared, not mounted or emptied (docs/adr/0140).
"""

from __future__ import annotations

import json
import zlib
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from nodedb.backup.location import DESCRIPTION, parse_location

if TYPE_CHECKING:
    from typing import Self


class KnownRepository(NamedTuple):
    """A repository's id, or the beginning of it, and its newest backup; "" for none."""

    id: str = ""
    newest_backup: str = ""

    def encode(self, location: str) -> str:
        """Return the setting's text."""
        return f"{_place(location)} {self.id} {self.newest_backup}"

    def is_in(self, folder: Path) -> bool:
        """Tell whether a folder holds this repository. That takes no key."""
        try:
            return str(json.loads((folder / DESCRIPTION).read_bytes())["id"]).startswith(self.id)
        except (OSError, ValueError, LookupError, TypeError):
            return False

    @classmethod
    def decode(cls, text: str, location: str) -> Self:
        """Return what the setting says about this location. Later releases may append words."""
        place, *words = text.split(" ")
        return cls(*words[:2]) if location and place == _place(location) else cls()


def _place(location: str) -> str:
    """Return a checksum of where a location points, which its timeout, say, does not change."""
    place = parse_location(location)
    name = str(place) if isinstance(place, Path) else f"{place} {place.endpoint}"
    return format(zlib.crc32(name.encode()), "08x")

"""Counts the damage that an engine has met, and tells who wants to know."""

import logging
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import DamagedValue

if TYPE_CHECKING:
    from collections.abc import Callable

_LOGGER: Final = logging.getLogger("nodedb.storage")
REMEMBERED_KEYS_MAX: Final = 1024


class DamageRecord:
    """The damage that the reads of one engine have met since it was opened."""

    def __init__(self) -> None:
        self.read_count = 0
        """How often a read has met a damaged key or value."""
        self.restored_count = 0
        """How many keys with a flipped bit were put back."""
        self.judge: Callable[[DamagedValue], DamagedValue] = lambda error: error
        """Returns what the read raises. A cluster's member sets it, and begins a repair in it.

        It is called amid the read, also where the reader goes on, as garbage collection does.
        """
        self._logged: dict[tuple[str, bytes], None] = {}

    def found(self, space: str, key: bytes) -> DamagedValue:
        """Note that a read has met damage, and return the error for it. Each key is logged once."""
        error = DamagedValue(space, key)
        self.read_count += 1
        if (space, key) not in self._logged:
            if len(self._logged) >= REMEMBERED_KEYS_MAX:
                del self._logged[next(iter(self._logged))]
            self._logged[space, key] = None
            _LOGGER.error("the store is damaged: %s", error)
        return self.judge(error)

    def restored(self, space: str, key: bytes) -> None:
        """Note that a key was put back, which was found as ``key``."""
        self.restored_count += 1
        _LOGGER.warning(
            'a bit had flipped in key %s of space "%s"; the key is restored: check the disk',
            key[:64].hex(),
            space,
        )

"""The named databases of an environment, as the engine's open transaction sees them.

What the engine calls one database has up to three parts, which are counted and removed together::

    nodedb.checked/<name>  its keys, with checksums (``checksums``)
    <name>                 the keys that have none yet (``lmdb.unchecked``)
    nodedb.pieces/<name>   the chunks of its long values (``value_chunks``)
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from zlib_ng.zlib_ng import crc32

if TYPE_CHECKING:
    import lmdb

META: Final = "nodedb.meta"
CHECKED: Final = "nodedb.checked/"
CHUNKS: Final = "nodedb.pieces/"
_DROP_PAGES_MAX: Final = 4096
"""A database of at most so many pages is removed in one call: about a millisecond."""
_COLD_DROP_PAGES_MAX: Final = 64
"""The same while pages may be missing, because LMDB reads some of those that it frees."""


def part_names(txn: lmdb.Transaction) -> list[bytes]:
    """Return the names of all parts, as LMDB has them."""
    with txn.cursor() as cursor:
        return [bytes(key) for key in cursor.iternext(keys=True, values=False)]


def checksum_of_names(parts: list[bytes]) -> bytes:
    """Return the checksum of ``part_names``: a part whose name is damaged would pass for empty."""
    return crc32(b"\0".join(parts)).to_bytes(4, "big")


def database_names(parts: list[bytes]) -> list[str]:
    """Return the databases that parts belong to, but for the engine's own."""
    names = {part.decode().removeprefix(CHECKED) for part in parts}
    return sorted(name for name in names if name != META and not name.startswith(CHUNKS))


class LmdbDatabases:
    """Handles, opened when they are needed first. Raises lmdb.Error everywhere."""

    def __init__(self, env: lmdb.Environment, txn: lmdb.Transaction) -> None:
        """``txn`` is to be replaced after each commit."""
        self.txn = txn
        self.handles: dict[str, lmdb._Database] = {}
        self.may_have_changed = True
        """Whether a part may have come or gone; whoever has looked at them resets it."""
        self._env = env

    def open(self, name: str) -> lmdb._Database:
        """Return a part's handle, creating it when needed."""
        db = self.handles.get(name)
        if db is None:
            db = self.handles[name] = self._env.open_db(name.encode(), txn=self.txn)
            self.may_have_changed = True
        return db

    def names(self) -> list[str]:
        """Return the names of all databases but the engine's own."""
        return database_names(part_names(self.txn))

    def find(self, part: str) -> lmdb._Database | None:
        """Return a part's handle, None if there is no such part."""
        return None if self.txn.get(part.encode()) is None else self.open(part)

    def unchecked_count(self, name: str) -> int:
        """Return how many keys of a database have no checksum yet."""
        part = self.find(name)
        return 0 if part is None else self.txn.stat(part)["entries"]

    def used_pages(self) -> int:
        """Return the pages in use, but for LMDB's own few."""
        return sum(self._pages(part) for name in self.names() for part in self._parts(name))

    def first_key(self, part: str) -> bytes:
        """Return a part's first key, b"" if it has none."""
        with self.txn.cursor(self.open(part)) as cursor:
            return bytes(cursor.key()) if cursor.first() else b""

    def large_part(self, name: str, *, may_be_cold: bool) -> str | None:
        """Return the first part of a database that is too large to be removed at once."""
        pages_max = _COLD_DROP_PAGES_MAX if may_be_cold else _DROP_PAGES_MAX
        return next((part for part in self._parts(name) if self._pages(part) > pages_max), None)

    def trim(self, name: str, limit: int, *, may_be_cold: bool) -> bool:
        """Remove a database, or ``limit`` keys of a large one; True when it is gone."""
        if (part := self.large_part(name, may_be_cold=may_be_cold)) is None:
            self.remove(name)
            return True
        with self.txn.cursor(self.open(part)) as cursor:
            is_found = cursor.first()
            while is_found and limit > 0:
                cursor.delete()
                limit -= 1
                is_found = bool(cursor.key())
        return False

    def remove(self, name: str) -> None:
        """Remove a database at once."""
        for part in self._parts(name):
            self.remove_part(part)

    def remove_part(self, part: str) -> None:
        """Remove one part at once."""
        self.txn.drop(self.open(part), delete=True)
        del self.handles[part]
        self.may_have_changed = True

    def _parts(self, name: str) -> list[str]:
        parts = (CHECKED + name, name, CHUNKS + name)
        return [part for part in parts if self.find(part) is not None]

    def _pages(self, name: str) -> int:
        stat = self.txn.stat(self.open(name))
        return stat["branch_pages"] + stat["leaf_pages"] + stat["overflow_pages"]

"""The named databases of an environment, as the engine's open transaction sees them.

One that holds values in chunks (``value_chunks``) has a companion with the chunks, which is counted
and removed with it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import lmdb

META: Final = "nodedb.meta"
CHUNKS: Final = "nodedb.pieces/"
"""Before a database's name: the name of its companion."""
_DROP_PAGES_MAX: Final = 4096
"""A database of at most so many pages is removed in one call: about a millisecond."""


class LmdbDatabases:
    """Handles, opened when they are needed first. Raises lmdb.Error everywhere."""

    def __init__(self, env: lmdb.Environment, txn: lmdb.Transaction) -> None:
        """``txn`` is to be replaced after each commit."""
        self.txn = txn
        self.handles: dict[str, lmdb._Database] = {}
        self._env = env

    def open(self, name: str) -> lmdb._Database:
        """Return a database's handle, creating it when needed."""
        db = self.handles.get(name)
        if db is None:
            db = self.handles[name] = self._env.open_db(name.encode(), txn=self.txn)
        return db

    def names(self) -> list[str]:
        """Return the names of all but the engine's own, and companions."""
        with self.txn.cursor() as cursor:
            names = [bytes(key).decode() for key in cursor.iternext(keys=True, values=False)]
        return [name for name in names if name != META and not name.startswith(CHUNKS)]

    def has_chunks(self, name: str) -> bool:
        """Tell whether a database has a companion."""
        return self.txn.get((CHUNKS + name).encode()) is not None

    def used_pages(self) -> int:
        """Return the pages in use, but for LMDB's own few."""
        return sum(self._pages(part) for name in self.names() for part in self._parts(name))

    def trim(self, name: str, limit: int) -> bool:
        """Remove a database, or ``limit`` keys of a large one; True when it is gone."""
        for part in self._parts(name):
            if self._pages(part) > _DROP_PAGES_MAX:
                with self.txn.cursor(self.open(part)) as cursor:
                    is_found = cursor.first()
                    while is_found and limit > 0:
                        cursor.delete()
                        limit -= 1
                        is_found = bool(cursor.key())
                return False
        self.remove(name)
        return True

    def remove(self, name: str) -> None:
        """Remove a database at once."""
        for part in self._parts(name):
            self.txn.drop(self.open(part), delete=True)
            del self.handles[part]

    def _parts(self, name: str) -> list[str]:
        return [name, CHUNKS + name] if self.has_chunks(name) else [name]

    def _pages(self, name: str) -> int:
        stat = self.txn.stat(self.open(name))
        return stat["branch_pages"] + stat["leaf_pages"] + stat["overflow_pages"]

"""The interface to a repository's storage: named objects that appear whole or not at all.

Names are relative, with slashes. What was put is seen by the next ``get`` and ``list`` of anybody,
as in S3 and any POSIX file system; leases rely on that. All methods may be called by several
threads, and raise StoreFailed when they have tried enough.
"""

from collections.abc import Iterator
from typing import NamedTuple, Protocol


class StoredObject(NamedTuple):
    """An object in a listing; ``modified`` is in seconds since 1970 by the store's clock."""

    name: str
    size: int
    modified: float


class RepositoryStore(Protocol):
    """A folder, or a prefix in a bucket."""

    @property
    def location(self) -> str:
        """Where it is, for messages."""

    def put(self, name: str, data: bytes, *, if_absent: bool = False) -> None:
        """Write an object durably. With ``if_absent``, one that is there stays as it is."""

    def get(self, name: str) -> bytes:
        """Read an object. Raises ObjectMissing."""

    def list(self, folder: str, after: str = "") -> Iterator[StoredObject]:
        """Yield the objects below a folder ("" or "name/") whose names are greater, by name."""

    def delete(self, name: str) -> None:
        """Remove an object, if it is there."""

    def now(self) -> float:
        """Return the time by the store's clock, without needing space there."""

    def sweep(self, before: float) -> None:
        """Remove what writers that were killed before that time have left of unfinished objects."""

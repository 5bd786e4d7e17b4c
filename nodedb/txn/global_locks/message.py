"""What a process and the book's keeper tell each other: notes, in order, in letters.

An entry of the book is named by its process's life and a number that the process gives it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.locks.modes import ACCESS_EXCLUSIVE, SHARE
from nodedb.kv.locks.queue import CatalogResource

if TYPE_CHECKING:
    from collections.abc import Hashable

GlobalResource = int | tuple[str | int, ...] | CatalogResource
"""A relation, an advisory lock, or something of the catalog."""
EntryName = tuple[int, int]
"""(life, number)."""

CATALOG_COMMIT: Final = CatalogResource("commit", 0)
"""Held from before a catalog change takes its timestamp until it is decided."""
NOTIFY_COMMIT: Final = CatalogResource("notify", 0)
"""Held over a commit with notifications, until they are numbered."""
COMMIT_MODE: Final = ACCESS_EXCLUSIVE


def needs_cached_locks(resource: Hashable, mode: int) -> bool:
    """Tell whether a lock conflicts with those that processes grant by themselves."""
    return isinstance(resource, int) and mode >= SHARE


class _LockMessage(msgspec.Struct, frozen=True, array_like=True):
    pass


# From a process


class WantLock(_LockMessage, frozen=True, tag=1):
    """A session asks for a lock; to a new keeper, with ``is_granted``, it says that it has one.

    ``held`` are the modes in which the session has the resource already: it goes before those who
    wait for these. A request that is to go before all who are in its way names its own mode too.
    """

    number: int
    resource: GlobalResource
    mode: int
    session: str
    started: int
    is_expendable: bool
    held: int
    waits: bool
    since_us: int
    is_granted: bool = False


class GiveBack(_LockMessage, frozen=True, tag=2):
    """The entry is over, granted or not."""

    number: int


class AllTold(_LockMessage, frozen=True, tag=3):
    """The answer to ``Survey`` is complete; the process may use descriptor ids below this one."""

    next_id: int


class CachedLockOutcome(_LockMessage, frozen=True, tag=4):
    """The proxy has the lock; or it has not, and was not to wait."""

    name: EntryName
    attempt: int
    is_held: bool


class StillWaiting(_LockMessage, frozen=True, tag=5):
    """Sessions wait: for the book, or behind the proxies of these lives."""

    epochs: list[int]


class Echoed(_LockMessage, frozen=True, tag=6):
    """The answer to ``Echo``."""

    name: EntryName


class WantIds(_LockMessage, frozen=True, tag=7):
    """A process asks for descriptor ids."""

    number: int
    count: int


# From the keeper


class Survey(_LockMessage, frozen=True, tag=11):
    """A keeper's first note: say what you hold and want."""


class AllListed(_LockMessage, frozen=True, tag=12):
    """All proxies were named that the process has to have."""


class Verdict(_LockMessage, frozen=True, tag=13):
    """The lock is granted; or it is not free, and the session does not wait.

    What earlier holders in its way have done to the catalog is at or below ``changed_index``.
    """

    number: int
    is_granted: bool
    changed_index: int = 0


class PlaceCachedLock(_LockMessage, frozen=True, tag=14):
    """Have a proxy keep an entry's place in the queue, or with an ``attempt`` take the lock."""

    name: EntryName
    want: WantLock
    attempt: int


class DropCachedLock(_LockMessage, frozen=True, tag=15):
    """The entry is over."""

    name: EntryName


class Echo(_LockMessage, frozen=True, tag=16):
    """Answer, behind all that you have given back: an entry is about to be refused."""

    name: EntryName


class IdsGiven(_LockMessage, frozen=True, tag=17):
    """The answer to ``WantIds``."""

    number: int
    first: int


ClientLockMessage = (
    WantLock | GiveBack | AllTold | CachedLockOutcome | StillWaiting | Echoed | WantIds
)
ServerLockMessage = (
    Survey | AllListed | Verdict | PlaceCachedLock | DropCachedLock | Echo | IdsGiven
)
LockMessage = ClientLockMessage | ServerLockMessage


class LockEnvelope(msgspec.Struct, frozen=True, array_like=True):
    """Notes between the keeper of an ``server_term`` of the book and the process of a ``epoch``.

    ``offset`` notes came before these, and ``received`` have arrived the other way. The sender
    knows of a catalog change at ``catalog_index``.
    """

    is_for_server: bool
    server_term: int
    epoch: int
    offset: int
    received: int
    catalog_index: int
    messages: list[LockMessage]


encode_envelope: Final = msgspec.msgpack.Encoder().encode
decode_envelope: Final = msgspec.msgpack.Decoder(LockEnvelope).decode

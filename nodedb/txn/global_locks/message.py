"""The messages between a client and the server of the global lock manager, and their envelope.

An *entry* is one lock that is held or requested at the server. Its name is the epoch of its process
and a number that the process chooses.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.locks.modes import ACCESS_EXCLUSIVE, ROW_EXCLUSIVE, SHARE
from nodedb.kv.locks.queue import CatalogResource

if TYPE_CHECKING:
    from collections.abc import Hashable

GlobalResource = int | tuple[str | int, ...] | CatalogResource
"""A relation id, the key of an advisory lock, or a resource of the catalog."""
EntryName = tuple[int, int]
"""(epoch, number)."""

CATALOG_COMMIT: Final = CatalogResource("commit", 0)
"""A catalog change holds this lock from before it takes its timestamp until it is decided."""
COMMIT_MODE: Final = ACCESS_EXCLUSIVE
GATE: Final = "gate"
PARENT: Final = "parent"
"""The kinds of resource for a replicated table's mirrors, and for one of its rows."""
RELYING_MODE: Final = ROW_EXCLUSIVE
REVOKING_MODE: Final = SHARE
"""Their weak mode, which each process grants, and their strong one. Neither excludes itself."""


def needs_cached_locks(resource: Hashable, mode: int) -> bool:
    """Tell whether a lock conflicts with the weak locks that processes grant locally."""
    if isinstance(resource, CatalogResource):
        return resource.kind in (GATE, PARENT)
    return isinstance(resource, int) and mode >= SHARE


class _LockMessage(msgspec.Struct, frozen=True, array_like=True):
    pass


# From a client


class WantLock(_LockMessage, frozen=True, tag=1):
    """Requests a lock. With ``is_granted`` it tells a new server of a lock that is already held.

    ``held`` has the modes in which the session already holds the resource. The request overtakes
    the waiters that these modes block, which would otherwise deadlock with it. A request that must
    overtake every conflicting waiter includes its own mode in ``held``.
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
    """Releases a granted lock, or cancels a request that still waits."""

    number: int


class AllTold(_LockMessage, frozen=True, tag=3):
    """Ends the answer to ``Survey``. The process may be using descriptor ids below ``next_id``."""

    next_id: int


class CachedLockOutcome(_LockMessage, frozen=True, tag=4):
    """Reports that a cached lock is held, or that it is not free and the request does not wait."""

    name: EntryName
    attempt: int
    is_held: bool


class StillWaiting(_LockMessage, frozen=True, tag=5):
    """Reports that sessions wait, for the server or behind the cached locks of these epochs."""

    epochs: list[int]


class Echoed(_LockMessage, frozen=True, tag=6):
    """The answer to ``Echo``."""

    name: EntryName


class WantIds(_LockMessage, frozen=True, tag=7):
    """Requests ``count`` consecutive descriptor ids."""

    number: int
    count: int


# From the server


class Survey(_LockMessage, frozen=True, tag=11):
    """The server's first message, which asks the client what it holds and what it waits for."""


class AllListed(_LockMessage, frozen=True, tag=12):
    """Says that the server has now placed every cached lock that the process must have."""


class Verdict(_LockMessage, frozen=True, tag=13):
    """Grants a lock, or refuses one that is not free to a request that does not wait.

    The catalog changes of earlier conflicting holders are at or below ``changed_index``.
    """

    number: int
    is_granted: bool
    changed_index: int = 0


class PlaceCachedLock(_LockMessage, frozen=True, tag=14):
    """Has a cached lock keep a place in the queue or, with an ``attempt``, acquire the lock."""

    name: EntryName
    want: WantLock
    attempt: int


class DropCachedLock(_LockMessage, frozen=True, tag=15):
    """Removes the cached lock of an entry that was released, cancelled or refused."""

    name: EntryName


class Echo(_LockMessage, frozen=True, tag=16):
    """Asks for a reply, which arrives after every release that the client has sent so far.

    The server sends it before it refuses a request, in case the conflicting lock is already free.
    """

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
    """A batch of messages between the server of ``server_term`` and the client of ``epoch``.

    The sender has sent ``offset`` messages before these, and has ``received`` that many from the
    other end. ``catalog_index`` is the newest catalog change that the sender knows of.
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

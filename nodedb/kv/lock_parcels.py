"""The log entries in which a leader sends its row locks to the next one.

``nodedb.kv.leader.lock_hand_over`` writes them, and ``nodedb.kv.locks.handed`` applies them.
"""

from __future__ import annotations

import msgspec

from nodedb.kv.left_keys import LeftKey

RowLockState = tuple[int, ...]
"""A row's mode or 0, and then the number of the last request in each of ``ROW_MODES``."""


class KeyDepartures(msgspec.Struct, frozen=True, array_like=True):
    """The rows that leave their keys if a transaction commits, as ``NoteLeftKeys`` has them.

    Each ``LeftKey.timestamp`` is that of the key's version before the commit.
    """

    keys: list[LeftKey]
    is_partial: bool


class HandedRows(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """Some rows of a lock lease. They replace what earlier parcels have said of the same keys."""

    lock_lease: int
    is_spilled: bool
    keys: list[bytes]
    states: list[RowLockState]


class HandedHolder(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True, tag=2):
    """A ``nodedb.kv.leader.holders.Holder`` without its rows."""

    transaction_id: int
    lock_lease: int
    epoch: int
    number: int
    wait_number: int
    wait_version: int
    is_wanted: bool
    vshards: list[int]
    staged_vshards: list[int]
    chunk_count: int
    departures: KeyDepartures | None
    former_lease: int = 0


class HandedLeftKeys(msgspec.Struct, frozen=True, array_like=True, tag=3):
    """The next records of ``nodedb.kv.left_keys.LeftKeys``."""

    keys: list[LeftKey]


class LockSeal(msgspec.Struct, frozen=True, array_like=True, tag=4):
    """Completes a hand-over. ``waits`` has (transaction, key, mode) in order of arrival."""

    waits: list[tuple[int, bytes, int]]
    left_since: int


ParcelItem = HandedRows | HandedHolder | HandedLeftKeys | LockSeal


class LockParcel(msgspec.Struct, frozen=True, array_like=True, tag=180):
    """One entry of a hand-over by the leader of a term. Number 0 cancels all earlier parcels."""

    term: int
    number: int
    items: list[ParcelItem]

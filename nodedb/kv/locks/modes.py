"""The modes of locks on rows and tables, and of advisory ones.

Modes are bits; each mode has a mask of the modes it conflicts with (PostgreSQL docs, "Explicit
Locking", tables 13.2 and 13.3).
"""

from typing import Final

ROW_KEY_SHARE: Final = 1
ROW_SHARE_LOCK: Final = 2
ROW_NO_KEY_UPDATE: Final = 4
ROW_UPDATE: Final = 8
ROW_MODES: Final = (ROW_KEY_SHARE, ROW_SHARE_LOCK, ROW_NO_KEY_UPDATE, ROW_UPDATE)
"""From the weakest to the strongest."""

ACCESS_SHARE: Final = 1 << 4
ROW_SHARE: Final = 1 << 5
ROW_EXCLUSIVE: Final = 1 << 6
SHARE_UPDATE_EXCLUSIVE: Final = 1 << 7
SHARE: Final = 1 << 8
SHARE_ROW_EXCLUSIVE: Final = 1 << 9
EXCLUSIVE: Final = 1 << 10
ACCESS_EXCLUSIVE: Final = 1 << 11

ADVISORY_SHARE: Final = 1 << 12
ADVISORY_EXCLUSIVE: Final = 1 << 13

TURNSTILE: Final = 1 << 14
"""A table mode that is always granted, and protects nothing (ADR 0182).

Transaction blocks wait for it before they first use the table, and single statements pass.
"""

CONFLICTS: Final[dict[int, int]] = {
    ROW_KEY_SHARE: ROW_UPDATE,
    ROW_SHARE_LOCK: ROW_NO_KEY_UPDATE | ROW_UPDATE,
    ROW_NO_KEY_UPDATE: ROW_SHARE_LOCK | ROW_NO_KEY_UPDATE | ROW_UPDATE,
    ROW_UPDATE: ROW_KEY_SHARE | ROW_SHARE_LOCK | ROW_NO_KEY_UPDATE | ROW_UPDATE,
    ACCESS_SHARE: ACCESS_EXCLUSIVE,
    ROW_SHARE: EXCLUSIVE | ACCESS_EXCLUSIVE,
    ROW_EXCLUSIVE: SHARE | SHARE_ROW_EXCLUSIVE | EXCLUSIVE | ACCESS_EXCLUSIVE,
    SHARE_UPDATE_EXCLUSIVE: SHARE_UPDATE_EXCLUSIVE
    | SHARE
    | SHARE_ROW_EXCLUSIVE
    | EXCLUSIVE
    | ACCESS_EXCLUSIVE,
    SHARE: ROW_EXCLUSIVE
    | SHARE_UPDATE_EXCLUSIVE
    | SHARE_ROW_EXCLUSIVE
    | EXCLUSIVE
    | ACCESS_EXCLUSIVE,
    SHARE_ROW_EXCLUSIVE: ROW_EXCLUSIVE
    | SHARE_UPDATE_EXCLUSIVE
    | SHARE
    | SHARE_ROW_EXCLUSIVE
    | EXCLUSIVE
    | ACCESS_EXCLUSIVE,
    EXCLUSIVE: ROW_SHARE
    | ROW_EXCLUSIVE
    | SHARE_UPDATE_EXCLUSIVE
    | SHARE
    | SHARE_ROW_EXCLUSIVE
    | EXCLUSIVE
    | ACCESS_EXCLUSIVE,
    ACCESS_EXCLUSIVE: 0xFF0,
    ADVISORY_SHARE: ADVISORY_EXCLUSIVE,
    ADVISORY_EXCLUSIVE: ADVISORY_SHARE | ADVISORY_EXCLUSIVE,
    TURNSTILE: 0,
}
STOPPED_BY: Final[dict[int, int]] = {
    mode: mask | TURNSTILE if ACCESS_SHARE <= mode <= ROW_EXCLUSIVE else mask
    for mode, mask in CONFLICTS.items()
}
"""The modes for which a request may have to wait."""

MODE_NAMES: Final[dict[int, str]] = {
    ROW_KEY_SHARE: "RowKeyShareLock",
    ROW_SHARE_LOCK: "RowShareLock",
    ROW_NO_KEY_UPDATE: "RowNoKeyUpdateLock",
    ROW_UPDATE: "RowUpdateLock",
    ACCESS_SHARE: "AccessShareLock",
    ROW_SHARE: "RowShareLock",
    ROW_EXCLUSIVE: "RowExclusiveLock",
    SHARE_UPDATE_EXCLUSIVE: "ShareUpdateExclusiveLock",
    SHARE: "ShareLock",
    SHARE_ROW_EXCLUSIVE: "ShareRowExclusiveLock",
    EXCLUSIVE: "ExclusiveLock",
    ACCESS_EXCLUSIVE: "AccessExclusiveLock",
    ADVISORY_SHARE: "ShareLock",
    ADVISORY_EXCLUSIVE: "ExclusiveLock",
    TURNSTILE: "TurnstileLock",
}


def strongest(modes: int) -> int:
    """Return the strongest of some row modes (bits), or 0."""
    return 1 << modes.bit_length() >> 1

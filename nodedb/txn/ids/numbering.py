"""The numbers and statuses of transactions, as SQL shows them.

An id's low 32 bits are its xid. Below cluster version 14 its upper half was a time, so the counter
of a store or backup from then continues above the ids of the present time.
"""

from __future__ import annotations

from typing import Final

from sql.errors import InvalidParameterValue

ID_STEP: Final = 256
"""Processes whose node ids differ by less than this never give the same transaction id."""
IN_PROGRESS: Final = "in progress"
COMMITTED: Final = "committed"
ABORTED: Final = "aborted"
_FIRST_SECOND: Final = 1_700_000_000
FROZEN: Final = (1, 2)
"""PostgreSQL's numbers of what is committed for everybody."""


def xid_epoch_at(unix_seconds: int) -> int:
    """Return the upper half of the ids that begin at a time."""
    return max(unix_seconds - _FIRST_SECOND, 0) << 32


def in_the_future(number: int) -> InvalidParameterValue:
    """Return the error (22023) for the status of an id that was not given yet."""
    return InvalidParameterValue(f"transaction ID {number} is in the future")

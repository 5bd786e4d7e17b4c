"""The errors for proposals that were not applied, or whose outcome is unknown."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.errors import LeaderChanged
from sql import errors as sql_errors

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.runtime.errors import StorageFull
    from nodedb.runtime.waiter import Waiter


def refuse(waiters: Iterable[Waiter[int]], error: StorageFull) -> None:
    """Fail proposals that were certainly not written, because the disk was full (53100)."""
    for waiter in waiters:
        waiter.set_error(
            sql_errors.DiskFull(
                "could not extend the write-ahead log: no space left on device",
                detail=str(error),
                hint="Check free disk space.",
            )
        )


def leave_unknown(lost: Iterable[Waiter[int]], reason: str) -> None:
    """Fail proposals that may or may not take effect later (40003)."""
    for waiter in lost:
        waiter.set_error(
            sql_errors.StatementCompletionUnknown(
                "could not determine whether the transaction was committed",
                detail=f"{reason[:1].upper()}{reason[1:]}.",
                hint="Look for its effects before running it again.",
            )
        )


def surely_not_applied(waiters: Iterable[Waiter[int]]) -> None:
    """Fail proposals that another entry has replaced, or that no leader accepted (40001)."""
    for waiter in waiters:
        waiter.set_error(LeaderChanged())


def too_long(byte_count: int, limit: int) -> sql_errors.ConfigurationLimitExceeded:
    """Return the error (53400) of what does not fit into an entry of the log."""
    return sql_errors.ConfigurationLimitExceeded(
        "transaction writes too much",
        detail=f"Its {byte_count} bytes do not fit into one log entry of {limit} bytes.",
        hint="Commit in smaller pieces.",
    )

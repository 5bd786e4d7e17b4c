"""What a client is told when a group's leader refuses, or does not answer."""

from __future__ import annotations

from cluster.ids import METADATA_GROUP
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import LeaderChanged, LostValue, SurelyNotCommitted
from sql.errors import (
    CannotConnectNow,
    ConfigurationLimitExceeded,
    DiskFull,
    SerializationFailure,
    SnapshotTooOld,
    SqlError,
    StatementCompletionUnknown,
)


def refusal_error(refusal: r.Refused) -> SqlError:
    """Return what the client is told."""
    match refusal.reason:
        case r.LOCK_LEASE_OVER | r.FENCED | r.MOVED:
            return LeaderChanged()  # Outside a block the server retries the batch by itself.
        case r.TOO_OLD:
            return SnapshotTooOld("snapshot too old")
        case r.DAMAGED:
            space, _, key = refusal.detail.partition(" ")
            return LostValue(space, bytes.fromhex(key))
        case r.DISK_FULL:
            return DiskFull(
                "could not extend the write-ahead log: no space left on device",
                detail=refusal.detail,
                hint="Check free disk space.",
            )
        case r.TOO_LONG:
            return ConfigurationLimitExceeded(
                "transaction writes too much",
                detail=refusal.detail,
                hint="Commit in smaller pieces.",
            )
        case _:
            return conflict()


def conflict() -> SerializationFailure:
    """Return the error (40001) of a transaction that has lost against another one."""
    return SurelyNotCommitted(
        "could not serialize access due to read/write dependencies among transactions",
        hint="The transaction might succeed if retried.",
    )


def outcome_unknown() -> StatementCompletionUnknown:
    """Return the error (40003) of a commit that was not answered."""
    return StatementCompletionUnknown(
        "could not determine whether the transaction was committed",
        detail="The leader of a data group was lost before it answered.",
        hint="Look for its effects before running it again.",
    )


def unreachable(group_id: int, reason: str) -> CannotConnectNow:
    """Return the error (57P03) of a request that no leader has taken."""
    who = "The leader of the metadata group" if group_id == METADATA_GROUP else f"Group {group_id}"
    return CannotConnectNow(
        "the database system is not accepting connections",
        detail=f"{who} cannot be reached: {reason}. Nothing was executed.",
        hint="Try again in a moment.",
    )

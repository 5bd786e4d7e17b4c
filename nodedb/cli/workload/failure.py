"""Classifies errors for a client: try another node, retry, or tell the operator.

Nothing is forgiven that is not named here. Outside a block nodedb itself runs a statement again
that has lost against another transaction, so 40001 there is a fault; with PostgreSQL it is not.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

import asyncpg

BROKEN: Final = "08006"
"""Stands for a connection that ended without a word of the server."""
REFUSED: Final = "08001"
"""Stands for a server that could not be reached."""
DRIVER: Final = "08P01"
"""Stands for answers that the driver did not understand."""
OUTCOME_UNKNOWN: Final = "40003"

_LOST: Final = frozenset((BROKEN, REFUSED, "08000", "08003", "57P01", "57P02"))
_AGAIN: Final = frozenset(("40001", OUTCOME_UNKNOWN))
NOT_YET: Final = "57P03"
"""A server that starts or stops refuses new clients with it. In answer to a statement it says that
a majority is missing, which is for the operator."""
TRANSIENT: Final = _LOST | _AGAIN | {NOT_YET}
"""Errors that another attempt may not meet."""

FAILURES: Final = (
    asyncpg.PostgresError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,
    OSError,
    TimeoutError,
)
"""What the driver raises."""


class FailureKind(StrEnum):
    """Which party has to act on an error."""

    LOST = "lost"
    """The node died or was drained: the client goes to another one."""
    AGAIN = "tried again"
    """The transaction is to be begun anew."""
    UNEXPECTED = "unexpected"


class Failed(Exception):
    """A transaction was not acknowledged; ``may_be_done`` says that it may be committed."""

    def __init__(
        self, kind: FailureKind, sqlstate: str, message: str, *, may_be_done: bool
    ) -> None:
        super().__init__(f"{sqlstate} {message}")
        self.kind = kind
        self.sqlstate = sqlstate
        self.message = message
        self.may_be_done = may_be_done


def failure_to_connect(error: BaseException) -> Failed:
    """Say what a refused connection means."""
    sqlstate = sqlstate_of(error, REFUSED)
    kind = FailureKind.LOST if sqlstate in _LOST or sqlstate == NOT_YET else FailureKind.UNEXPECTED
    return Failed(kind, sqlstate, message_of(error), may_be_done=False)


def failure_of(
    error: BaseException, *, in_block: bool, is_committing: bool, server_runs_again: bool
) -> Failed:
    """Say what an error on an open connection means.

    ``is_committing``: COMMIT, or a statement outside a block, was on its way.
    """
    sqlstate = sqlstate_of(error, BROKEN)
    if sqlstate in _LOST:
        kind = FailureKind.LOST
    elif sqlstate in _AGAIN and (in_block or not server_runs_again):
        kind = FailureKind.AGAIN
    else:
        kind = FailureKind.UNEXPECTED
    # An error that the server sent in answer to COMMIT means not committed, but for 40003.
    may_be_done = (
        is_committing
        and sqlstate in {BROKEN, DRIVER, OUTCOME_UNKNOWN}
        and not _was_ended_before(error)
    )
    return Failed(kind, sqlstate, message_of(error), may_be_done=may_be_done)


def sqlstate_of(error: BaseException, without: str) -> str:
    """Return the server's last word, or ``without`` if it had none."""
    if isinstance(error, asyncpg.ConnectionDoesNotExistError):
        # Made by the driver, around what the server said last.
        return sqlstate_of(error.__cause__, without) if error.__cause__ is not None else without
    if isinstance(error, asyncpg.PostgresError):
        return error.sqlstate or without
    if _was_ended_before(error):
        return BROKEN
    if isinstance(error, (asyncpg.InterfaceError, asyncpg.InternalClientError)):
        return DRIVER
    return without


def _was_ended_before(error: BaseException) -> bool:
    """Tell whether the statement was not even sent, because the server had just ended the session.

    The driver has read the server's farewell then, but not yet the end of the connection, and takes
    it for another operation that is going on. A client has never more than one.
    """
    words = "cannot switch to state"
    return isinstance(error, asyncpg.InternalClientError) and str(error).startswith(words)


def message_of(error: BaseException) -> str:
    """Return the error's sentence with its detail, without the driver's advice."""
    if isinstance(error, asyncpg.ConnectionDoesNotExistError) and error.__cause__ is not None:
        return message_of(error.__cause__)
    if isinstance(error, TimeoutError):
        return "no answer in time"
    words = str(error).partition("\n")[0] or type(error).__name__
    detail = getattr(error, "detail", None)
    return f"{words} ({detail})" if detail else words

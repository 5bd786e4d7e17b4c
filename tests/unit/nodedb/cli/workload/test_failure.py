"""Each error in the form in which the driver raises it, and who has to act."""

import asyncpg
import pytest

from nodedb.cli.workload.failure import FailureKind, failure_of, failure_to_connect


def broken(cause: Exception | None = None) -> Exception:
    """Return what the driver raises when a connection ends amid a statement."""
    error = asyncpg.ConnectionDoesNotExistError("connection was closed in the middle of operation")
    error.__cause__ = cause
    return error


SHUTDOWN = asyncpg.AdminShutdownError("terminating connection due to administrator command")
CONFLICT = asyncpg.SerializationError("could not serialize access due to concurrent update")
UNKNOWN = asyncpg.StatementCompletionUnknownError("the leader was lost")


@pytest.mark.parametrize(
    ("error", "kind", "sqlstate"),
    [
        (ConnectionRefusedError(111, "refused"), FailureKind.LOST, "08001"),
        (TimeoutError(), FailureKind.LOST, "08001"),
        (asyncpg.CannotConnectNowError("the node is draining"), FailureKind.LOST, "57P03"),
        (SHUTDOWN, FailureKind.LOST, "57P01"),
        (asyncpg.TooManyConnectionsError("too many"), FailureKind.UNEXPECTED, "53300"),
        (asyncpg.InvalidPasswordError("no"), FailureKind.UNEXPECTED, "28P01"),
    ],
)
def test_refused_connections(error: Exception, kind: FailureKind, sqlstate: str) -> None:
    failed = failure_to_connect(error)
    assert (failed.kind, failed.sqlstate, failed.may_be_done) == (kind, sqlstate, False)


@pytest.mark.parametrize(
    ("error", "kind", "sqlstate", "may_be_done"),
    [
        (broken(), FailureKind.LOST, "08006", True),
        (ConnectionResetError(104, "reset"), FailureKind.LOST, "08006", True),
        # The server has spoken, and an error in answer to COMMIT means not committed.
        (broken(SHUTDOWN), FailureKind.LOST, "57P01", False),
        (CONFLICT, FailureKind.AGAIN, "40001", False),
        (UNKNOWN, FailureKind.AGAIN, "40003", True),
        (asyncpg.DeadlockDetectedError("deadlock"), FailureKind.UNEXPECTED, "40P01", False),
        (asyncpg.CannotConnectNowError("no majority"), FailureKind.UNEXPECTED, "57P03", False),
        (asyncpg.InternalServerError("oops"), FailureKind.UNEXPECTED, "XX000", False),
        (asyncpg.InterfaceError("odd answer"), FailureKind.UNEXPECTED, "08P01", True),
        (
            asyncpg.InternalClientError("cannot switch to state 15; another operation (2) is"),
            FailureKind.LOST,
            "08006",
            False,
        ),
    ],
)
def test_errors_of_a_commit(
    error: Exception, kind: FailureKind, sqlstate: str, may_be_done: bool
) -> None:
    failed = failure_of(error, in_block=True, is_committing=True, server_runs_again=True)
    assert (failed.kind, failed.sqlstate, failed.may_be_done) == (kind, sqlstate, may_be_done)


def test_before_commit_nothing_can_be_committed() -> None:
    for error in (broken(), UNKNOWN):
        assert not failure_of(
            error, in_block=True, is_committing=False, server_runs_again=True
        ).may_be_done


@pytest.mark.parametrize("error", [CONFLICT, UNKNOWN])
def test_a_server_that_runs_statements_again_must_not_ask_the_client_to(error: Exception) -> None:
    kinds = [
        failure_of(error, in_block=False, is_committing=True, server_runs_again=again).kind
        for again in (True, False)
    ]
    assert kinds == [FailureKind.UNEXPECTED, FailureKind.AGAIN]


def test_the_sentence_has_the_detail_and_not_the_drivers_advice() -> None:
    error = asyncpg.CheckViolationError("too little\nHINT of the driver")
    error.detail = "Failing row contains (1)."
    failed = failure_of(error, in_block=True, is_committing=False, server_runs_again=True)
    assert str(failed) == "23514 too little (Failing row contains (1).)"

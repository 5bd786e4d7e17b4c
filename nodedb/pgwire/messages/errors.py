"""Errors of the front end itself, and how any error becomes the fields of an ErrorResponse.

A ``SqlError`` is the client's: it keeps its own SQLSTATE, and the connection goes on.
``FatalError`` wraps a ``SqlError`` after which it must close. A ``StorageError`` that reaches us
is the node's disk failing (58030, XX001, 53100); the node is about to stop, unless it is a
``DamagedValue``. A ``MemoryError`` is that statement's alone (53200). Every other exception is
ours: the client sees a bare XX000, the log sees the traceback.

Source: PostgreSQL docs, "Error and Notice Message Fields".
"""

import logging
from typing import Final

from nodedb.pgwire.messages import sqlstate
from nodedb.runtime.errors import (
    DamagedValue,
    LogCorrupted,
    MapFull,
    StorageError,
    StorageFull,
    StoreCorrupted,
)
from nodedb.session.context.api import Notice
from nodedb.session.context.statistics.database_statistics import SessionEnding
from sql import errors as sql_errors
from sql.errors import ProtocolViolation, RaisedError, SqlError

_LOGGER: Final = logging.getLogger("nodedb.pgwire")


class FatalError(Exception):
    """Send ``error`` with severity FATAL, then close the connection."""

    def __init__(self, error: SqlError) -> None:
        super().__init__(error.message)
        self.error = error


class ConnectionLost(Exception):
    """The client is gone, or nothing more may be written to it."""


def ending_of(error: Exception) -> SessionEnding:
    """Return how the statistics count a session that ends with this error."""
    if isinstance(error, ConnectionLost):
        return "orderly" if str(error) == "terminated" else "abandoned"
    is_killed = isinstance(error, FatalError) and isinstance(error.error, sql_errors.AdminShutdown)
    return "killed" if is_killed else "fatal"


def framing_lost(message: str) -> FatalError:
    """Return the error for bytes after which no message boundary is known (08P01, fatal)."""
    return FatalError(ProtocolViolation(message))


def is_fatal(error: BaseException) -> bool:
    """Tell whether the connection must close after reporting the error."""
    if isinstance(error, SqlError):
        return error.sqlstate in sqlstate.SESSION_ENDING and not isinstance(error, RaisedError)
    return isinstance(error, FatalError)


def storage_failure(error: StorageError) -> SqlError:
    """Return what a client is told of a failed disk: no paths, those are in the log."""
    if isinstance(error, StorageFull | MapFull):
        return sql_errors.DiskFull("could not extend the store: no space left")
    if isinstance(error, StoreCorrupted | LogCorrupted | DamagedValue):
        return sql_errors.DataCorrupted("the node's store is corrupt")
    return sql_errors.IoError("the node's store has failed")


def error_fields(error: BaseException) -> list[tuple[bytes, str]]:
    """Return (field code, value) pairs in PostgreSQL's order; empty fields are left out."""
    severity = "FATAL" if is_fatal(error) else "ERROR"
    if isinstance(error, FatalError):
        error = error.error
    if isinstance(error, StorageError):
        error = storage_failure(error)
    if isinstance(error, MemoryError):
        error = sql_errors.OutOfMemory("out of memory")
    if isinstance(error, RecursionError):
        error = sql_errors.StatementTooComplex("stack depth limit exceeded")
    if not isinstance(error, SqlError):
        return _fields(severity, sqlstate.INTERNAL_ERROR, "internal error")
    return _report_fields(severity, error)


def _report_fields(severity: str, error: SqlError) -> list[tuple[bytes, str]]:
    fields = _fields(severity, error.sqlstate, error.message)
    fields += [
        (code, value)
        for code, value in (
            (b"D", error.detail),
            (b"H", error.hint),
            (b"P", str(error.position) if error.position > 0 else ""),
            (b"p", str(error.internal_position) if error.internal_position > 0 else ""),
            (b"q", error.internal_query),
            (b"W", error.where),
            (b"s", error.schema),
            (b"t", error.table),
            (b"c", error.column),
            (b"d", error.data_type),
            (b"n", error.constraint),
            (b"L", str(error.source_line) if error.source_line else ""),
            (b"R", error.routine),
        )
        if value
    ]
    return fields


def last_words(error: Exception) -> list[tuple[bytes, str]]:
    """Return the fields of the error that a connection ends with: it is FATAL, whatever it is."""
    fields = error_fields(error)
    fields[:2] = [(b"S", "FATAL"), (b"V", "FATAL")]
    return fields


def notice_fields(notice: Notice) -> list[tuple[bytes, str]]:
    """Return the fields of a NoticeResponse."""
    if notice.report is not None:
        return _report_fields(notice.severity, notice.report)
    fields = _fields(notice.severity, notice.sqlstate, notice.message)
    fields += [(code, text) for code, text in ((b"D", notice.detail), (b"H", notice.hint)) if text]
    return fields


def _fields(severity: str, code: str, message: str) -> list[tuple[bytes, str]]:
    return [(b"S", severity), (b"V", severity), (b"C", code), (b"M", message)]


def log_unless_expected(error: Exception) -> None:
    """Log an error that a client gets, unless the client has caused it."""
    if isinstance(error, StorageError):
        _LOGGER.error("statement failed: %s", error)
    elif isinstance(error, MemoryError):
        _LOGGER.warning("statement failed: the node could not allocate memory")
    elif isinstance(error, RecursionError):
        _LOGGER.warning("statement failed: it recurses too deeply")
    elif not isinstance(error, SqlError | FatalError):
        _LOGGER.error("statement failed with an unexpected error", exc_info=error)

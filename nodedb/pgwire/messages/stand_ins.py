"""A short message that takes the place of one that was refused for its size, and carries the error.

The error is raised by whoever comes to process the stand-in, which may be the session's upstream.
So it follows the answers to earlier messages, and fails the transaction where that is open.

A stand-in has the tag of the refused message and a malformed body. That of CopyData is a CopyFail,
which is ignored outside a COPY. An upstream of release 0.6.0 therefore fails at the same place,
although with 08P01 or 57014.
"""

import struct
from typing import Final

import msgspec

from sql.errors import OutOfMemory, ProgramLimitExceeded, SqlError

_MARK: Final = b"a message was refused: "
_COPY_DATA_TAG: Final = ord("d")
_COPY_FAIL_TAG: Final = ord("f")
_ERRORS: Final = {each.sqlstate: each for each in (OutOfMemory, ProgramLimitExceeded)}
_header: Final = struct.Struct("!Bi").pack


def stand_in(tag: int, error: SqlError) -> bytes:
    """Return what replaces a message with this tag. The error is 53200 or 54000."""
    body = _MARK + msgspec.json.encode((error.sqlstate, error.message, error.detail, error.hint))
    if tag == _COPY_DATA_TAG:
        tag, body = _COPY_FAIL_TAG, body + b"\0"
    return _header(tag, len(body) + 4) + body


def refusal_in(body: bytes) -> SqlError | None:
    """Return the error in a stand-in's body or reason; None for that of any other message."""
    if not body.startswith(_MARK):
        return None
    try:
        sqlstate, message, detail, hint = msgspec.json.decode(
            body[len(_MARK) :], type=tuple[str, str, str, str]
        )
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None
    if sqlstate not in _ERRORS or "\0" in message + detail + hint:
        return None
    return _ERRORS[sqlstate](message, detail=detail, hint=hint)

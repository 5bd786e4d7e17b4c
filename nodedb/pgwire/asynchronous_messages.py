"""Errors, notices, notifications and changed parameters, in the client's encoding (None: UTF-8).

They may quote characters that the client's encoding lacks. An error is then replaced by one that
says so, as in PostgreSQL. The other messages show "?" for those characters.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages.errors import error_fields, notice_fields
from sql.errors import UntranslatableCharacter

if TYPE_CHECKING:
    from nodedb.session.context.api import FrontEndSession
    from sql.types.encodings.encoding import Encoding


def append_error(
    out: bytearray, fields: list[tuple[bytes, str]], encoding: Encoding | None
) -> None:
    """Append an ErrorResponse; fields as ``errors.error_fields`` gives them."""
    if encoding is None:
        backend.error_response(out, fields)
        return
    try:
        backend.error_response(out, fields, encoding.encode)
    except UntranslatableCharacter as error:
        severity = fields[:2]
        backend.error_response(out, severity + error_fields(error)[2:])


def append_notices(out: bytearray, session: FrontEndSession, encoding: Encoding | None) -> None:
    """Append the session's pending notices."""
    for notice in session.take_notices():
        if encoding is None:
            backend.notice_response(out, notice_fields(notice))
        else:
            backend.notice_response(out, notice_fields(notice), _lenient(encoding))


def append_notifications(
    out: bytearray, session: FrontEndSession, encoding: Encoding | None
) -> None:
    """Append what other sessions have sent by NOTIFY."""
    encode = _lenient(encoding)
    for process_id, channel, payload in session.take_notifications():
        backend.notification_response(out, process_id, channel, payload, encode)


def append_parameter_changes(
    out: bytearray, session: FrontEndSession, encoding: Encoding | None
) -> None:
    """Append the reported parameters that have changed."""
    encode = _lenient(encoding)
    for name, value in session.take_parameter_changes():
        backend.parameter_status(out, name, value, encode)


def _lenient(encoding: Encoding | None) -> backend.Encode:
    return str.encode if encoding is None else functools.partial(_encode_most, encoding)


def _encode_most(encoding: Encoding, text: str) -> bytes:
    try:
        return encoding.encode(text)
    except UntranslatableCharacter:
        return b"".join(_encode_one(encoding, character) for character in text)


def _encode_one(encoding: Encoding, character: str) -> bytes:
    try:
        return encoding.encode(character)
    except UntranslatableCharacter:
        return b"?"

"""Bind's parameters before the session reads them: checked, and their text made UTF-8."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.rows import BINARY_FORMAT, FORMAT_CODES, TEXT_FORMAT
from nodedb.session.context.prepared import parameter_place
from sql.errors import InvalidParameterValue, SqlError
from sql.types.binary_texts import Convert, from_client
from sql.types.scalar_text import decode_utf8

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.api import FrontEndSession
    from sql.types.base import SqlType
    from sql.types.encodings.encoding import Encoding

AT_ONCE_BYTES_MAX: Final = 32 * 1024
"""The limit for parameters on the fast path. This much JSON takes some milliseconds."""
_TEXT_ONLY: Final = ((), (TEXT_FORMAT,))
_BINARY_ONLY: Final = (BINARY_FORMAT,)


def check_text_parameters(message: m.Bind) -> None:
    """Check what may be checked of parameters without their types.

    Raises CharacterNotInRepertoire (22021) for bad text, InvalidParameterValue (22023) for a bad
    format code.
    """
    if message.parameter_formats in _TEXT_ONLY:
        for value in message.parameters:
            if value is not None and (not value.isascii() or b"\0" in value):
                _check_parameters_one_by_one(message)
    elif message.parameter_formats != _BINARY_ONLY:
        _check_parameters_one_by_one(message)


def _check_parameters_one_by_one(message: m.Bind) -> None:
    for number, (value, code) in enumerate(_with_formats(message), 1):
        try:
            if code not in FORMAT_CODES:
                raise InvalidParameterValue(f"unsupported format code: {code}")
            if value is not None and code == TEXT_FORMAT:
                decode_utf8(value)
        except SqlError as error:
            error.where = parameter_place(message.portal, number)
            raise


def is_long(message: m.Bind) -> bool:
    """Tell whether reading the parameters may take too long for a path that nothing suspends."""
    return sum(map(len, filter(None, message.parameters))) > AT_ONCE_BYTES_MAX


async def in_utf8(message: m.EncodedBind, encoding: Encoding, session: FrontEndSession) -> m.Bind:
    """Return the message ``converted``: text in binary parameters is found by their types."""
    types: Sequence[SqlType] = ()
    if BINARY_FORMAT in message.parameter_formats:
        types = (await session.describe_statement(message.statement)).parameter_types
    return converted(message, encoding, types)


def converted(message: m.EncodedBind, encoding: Encoding, types: Sequence[SqlType]) -> m.Bind:
    """Return the message with all text in its parameters as UTF-8.

    Raises CharacterNotInRepertoire (22021) for bad text, UntranslatableCharacter (22P05) for text
    that UTF-8 does not have. ``types`` are needed for binary parameters only.
    """
    parameters = message.parameters[:]
    for index, (value, code) in enumerate(_with_formats(message)):
        convert: Convert | None = encoding.to_utf8 if code == TEXT_FORMAT else None
        if code == BINARY_FORMAT and index < len(types):
            convert = from_client(types[index], encoding)
        if value is None or convert is None:
            continue
        try:
            parameters[index] = convert(value)
        except SqlError as error:
            error.where = parameter_place(message.portal, index + 1)
            raise
    return m.Bind(
        message.portal,
        message.statement,
        message.parameter_formats,
        parameters,
        message.result_formats,
    )


def _with_formats(message: m.Bind) -> zip[tuple[bytes | None, int]]:
    """Return each parameter with its format code."""
    codes = message.parameter_formats
    if len(codes) <= 1:
        codes = (codes or (TEXT_FORMAT,)) * len(message.parameters)
    return zip(message.parameters, codes, strict=True)

"""OpenPGP's ASCII armor: headers, base 64 and a checksum between two marked lines.

Source: RFC 4880 §6.
"""

from __future__ import annotations

import base64
import re
from typing import TYPE_CHECKING, Final

from sql.errors import (
    ArraySubscriptError,
    ExternalRoutineInvocationException,
    InvalidParameterValue,
    NullValueNotAllowed,
)

if TYPE_CHECKING:
    from sql.types.array import ArrayValue

_BEGIN: Final = re.compile(r"^-----BEGIN[^-\0-\x1f]*-----(?:\r?\n|\r|\Z)", re.MULTILINE)
_END: Final = re.compile(r"^-----END[^-\0-\x1f]*-----(?:\r?\n|\r|\Z)", re.MULTILINE)
_EMPTY_LINE: Final = re.compile(r"^[\r\n]", re.MULTILINE)
_SPACES: Final = str.maketrans("", "", " \t\r\n")
_CRC_START: Final = 0xB704CE
_CRC_GENERATOR: Final = 0x1864CFB


def _crc_of_byte(byte: int) -> int:
    crc = byte << 16
    for _ in range(8):
        crc = crc << 1 ^ (_CRC_GENERATOR if crc & 0x800000 else 0)
    return crc


_CRC_TABLE: Final = tuple(map(_crc_of_byte, range(256)))


def _checksum(data: bytes) -> str:
    crc, table = _CRC_START, _CRC_TABLE
    for byte in data:
        crc = (crc & 0xFFFF) << 8 ^ table[crc >> 16 ^ byte]
    return base64.b64encode(crc.to_bytes(3)).decode()


def armor(data: bytes, keys: ArrayValue | None = None, values: ArrayValue | None = None) -> str:
    """Return bytes as an armored message."""
    headers = "" if keys is None or values is None else _header_lines(keys, values)
    body = base64.encodebytes(data).decode()
    return (
        f"-----BEGIN PGP MESSAGE-----\n{headers}\n{body}={_checksum(data)}\n"
        "-----END PGP MESSAGE-----\n"
    )


def _header_lines(keys: ArrayValue, values: ArrayValue) -> str:
    if len(keys.dims) > 1 or len(keys.dims) != len(values.dims):
        raise ArraySubscriptError("wrong number of array subscripts")
    if keys.dims != values.dims:
        raise ArraySubscriptError("mismatched array dimensions")
    return "".join(
        f"{_checked(key, 'key')}: {_checked(value, 'value')}\n"
        for key, value in zip(keys.elements, values.elements, strict=True)
    )


def _checked(text: str | None, part: str) -> str:
    if text is None:
        raise NullValueNotAllowed(f"null value not allowed for header {part}")
    if not text.isascii():
        raise InvalidParameterValue(f"header {part} must not contain non-ASCII characters")
    if part == "key" and ": " in text:
        raise InvalidParameterValue('header key must not contain ": "')
    if "\n" in text:
        raise InvalidParameterValue(f"header {part} must not contain newlines")
    return text


def dearmor(text: str) -> bytes:
    """Return the bytes of the first armored block in a text; 39000."""
    digits, mark, checksum = _parts(text)[1].rpartition("=")
    try:
        data = base64.b64decode(digits.translate(_SPACES), validate=True)
    except ValueError:
        raise _corrupt() from None
    if not mark or checksum[:4] != _checksum(data):
        raise _corrupt()
    return data


def headers_of(text: str) -> list[tuple[str, str]]:
    """Return the keys and values of the first armored block in a text; 39000."""
    lines = [line.removesuffix("\r").partition(": ") for line in _parts(text)[0].split("\n")[:-1]]
    if not all(separator for _, separator, _ in lines):
        raise _corrupt()
    return [(key, value) for key, _, value in lines]


def _parts(text: str) -> tuple[str, str]:
    """Return what stands before the empty line of a block, and what follows."""
    begin = _BEGIN.search(text)
    end = begin and _END.search(text, begin.end())
    empty = begin and end and _EMPTY_LINE.search(text, begin.end(), end.start())
    if not (begin and end and empty):
        raise _corrupt()
    return text[begin.end() : empty.start()], text[empty.start() : end.start()]


def _corrupt() -> ExternalRoutineInvocationException:
    return ExternalRoutineInvocationException("Corrupt ascii-armor")

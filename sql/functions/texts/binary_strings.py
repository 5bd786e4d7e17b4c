"""Functions on bytea, hashes, and conversions between bytes and text.

Source: PostgreSQL docs, "Binary String Functions and Operators".
"""

import base64
import binascii
import hashlib
import operator
import re
from functools import cache, partial
from typing import Final

from sql.errors import (
    ArraySubscriptError,
    InvalidParameterValue,
    InvalidTextRepresentation,
    NumericValueOutOfRange,
)
from sql.functions.implementation import implements, register
from sql.functions.texts.trimming import trim_both, trim_left, trim_right
from sql.types.base import SqlType
from sql.types.catalog import INT2, INT4, INT8
from sql.types.encodings.encoding import Encoding, encoding_named

register("byteacat(bytea,bytea)", operator.add, inline="({0} + {1})")
register("btrim(bytea,bytea)", trim_both)
register("ltrim(bytea,bytea)", trim_left)
register("rtrim(bytea,bytea)", trim_right)
register("length(bytea)", len, inline="len({0})")
register("octet_length(bytea)", len, inline="len({0})")
register("bit_length(bytea)", lambda value: len(value) * 8)
register("bit_count(bytea)", lambda value: int.from_bytes(value).bit_count())


def _hex_digest(algorithm: str, data: bytes) -> str:
    return hashlib.new(algorithm, data, usedforsecurity=False).hexdigest()


register("md5(text)", lambda value: _hex_digest("md5", value.encode()))
register("md5(bytea)", lambda value: _hex_digest("md5", value))
for _digest in (hashlib.sha224, hashlib.sha256, hashlib.sha384, hashlib.sha512):
    register(f"{_digest().name}(bytea)", lambda value, digest=_digest: digest(value).digest())


def _check_index(index: int, end: int) -> None:
    if not 0 <= index < end:
        raise ArraySubscriptError(f"index {index} out of valid range, 0..{end - 1}")


@implements("get_byte(bytea,int4)")
def _get_byte(value: bytes, index: int) -> int:
    _check_index(index, len(value))
    return value[index]


@implements("set_byte(bytea,int4,int4)")
def _set_byte(value: bytes, index: int, byte: int) -> bytes:
    _check_index(index, len(value))
    return value[:index] + bytes([byte & 0xFF]) + value[index + 1 :]


@implements("get_bit(bytea,int8)")
def _get_bit(value: bytes, index: int) -> int:
    _check_index(index, len(value) * 8)
    return value[index // 8] >> (index % 8) & 1


@implements("set_bit(bytea,int8,int4)")
def _set_bit(value: bytes, index: int, bit: int) -> bytes:
    _check_index(index, len(value) * 8)
    if bit not in (0, 1):
        raise InvalidParameterValue("new bit must be 0 or 1")
    mask = 1 << (index % 8)
    byte = value[index // 8]
    return _set_byte(value, index // 8, byte | mask if bit else byte & ~mask)


def _encode_escape(value: bytes) -> str:
    return "".join(
        [
            "\\\\" if byte == 0x5C else chr(byte) if byte and byte < 0x80 else f"\\{byte:03o}"
            for byte in value
        ]
    )


_OCTAL: Final = re.compile(rb"\\(?:([0-3][0-7]{2})|(\\)|())")


def _decode_octal(match: re.Match[bytes]) -> bytes:
    if match[1]:
        return bytes([int(match[1], 8)])
    if match[2]:
        return b"\\"
    raise InvalidTextRepresentation("invalid input syntax for type bytea")


@implements("encode(bytea,text)")
def _encode(value: bytes, form: str) -> str:
    match form.lower():
        case "hex":
            return value.hex()
        case "base64":
            text = base64.b64encode(value).decode()
            return "\n".join([text[at : at + 76] for at in range(0, len(text), 76)])
        case "escape":
            return _encode_escape(value)
        case _:
            pass
    raise InvalidParameterValue(f'unrecognized encoding: "{form}"')


@implements("decode(text,text)")
def _decode(value: str, form: str) -> bytes:
    match form.lower():
        case "hex":
            return _decode_hex(value)
        case "base64":
            return _decode_base64(value)
        case "escape":
            return _OCTAL.sub(_decode_octal, value.encode())
        case _:
            pass
    raise InvalidParameterValue(f'unrecognized encoding: "{form}"')


def _decode_hex(value: str) -> bytes:
    digits = re.sub(r"[ \n\t\r]", "", value)
    bad = re.search(r"[^0-9a-fA-F]", digits)
    if bad is not None:
        raise InvalidParameterValue(f'invalid hexadecimal digit: "{bad[0]}"')
    if len(digits) % 2:
        raise InvalidParameterValue("invalid hexadecimal data: odd number of digits")
    return bytes.fromhex(digits)


def _decode_base64(value: str) -> bytes:
    digits = re.sub(r"[ \n\t\r]", "", value)
    bad = re.search(r"[^A-Za-z0-9+/=]", digits)
    if bad is not None:
        raise InvalidParameterValue(
            f'invalid symbol "{bad[0]}" found while decoding base64 sequence'
        )
    body = digits.rstrip("=")
    if "=" in body:
        raise InvalidParameterValue('unexpected "=" while decoding base64 sequence')
    try:
        return base64.b64decode(digits, validate=True)
    except binascii.Error:
        raise InvalidParameterValue(
            "invalid base64 end sequence",
            hint="Input data is missing padding, is truncated, or is otherwise corrupted.",
        ) from None


def _encoding(name: str, role: str) -> Encoding:
    encoding = encoding_named(name)
    if encoding is None:
        raise InvalidParameterValue(f'invalid {role} encoding name "{name}"')
    return encoding


@implements("convert_from(bytea,name)")
def _convert_from(value: bytes, encoding: str) -> str:
    return _encoding(encoding, "source").decode(value)


@implements("convert_to(text,name)")
def _convert_to(value: str, encoding: str) -> bytes:
    return _encoding(encoding, "destination").encode(value)


@implements("convert(bytea,name,name)")
def _convert(value: bytes, source: str, target: str) -> bytes:
    return _convert_to(_convert_from(value, source), target)


@implements("length(bytea,name)")
def _length_in(value: bytes, encoding: str) -> int:
    return len(_convert_from(value, encoding))


@cache
def _castagnoli_table() -> list[int]:
    table = list(range(256))
    for _ in range(8):
        table = [each >> 1 ^ 0x82F63B78 * (each & 1) for each in table]
    return table


@implements("crc32c(bytea)")
def _crc32c(value: bytes) -> int:
    table, checksum = _castagnoli_table(), 0xFFFFFFFF
    for byte in value:
        checksum = table[checksum & 0xFF ^ byte] ^ checksum >> 8
    return checksum ^ 0xFFFFFFFF


def _to_integer(sql_type: SqlType, value: bytes) -> int:
    if len(value) > sql_type.length:
        raise NumericValueOutOfRange(f"{sql_type.display_name} out of range")
    return int.from_bytes(value, signed=len(value) == sql_type.length)


register("crc32(bytea)", binascii.crc32)
register("reverse(bytea)", lambda value: value[::-1])
for _type in (INT2, INT4, INT8):
    register(f"{_type.name}(bytea)", partial(_to_integer, _type))
    register(f"bytea({_type.name})", partial(int.to_bytes, length=_type.length, signed=True))

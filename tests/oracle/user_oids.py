"""Binary records and arrays name their members' types by OID, and servers differ in users'."""

from __future__ import annotations

import struct
from contextlib import suppress
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wire import Reply

_FIRST_USER_OID: Final = 16384
_RECORDS: Final = (2249, 2287)
_DIMENSIONS_MAX: Final = 6


def without_user_oids(reply: Reply) -> Reply:
    """Return a binary reply with 0 for each OID of a user's type inside its values."""
    results = []
    for result in reply["results"]:
        nested = [column[1] in ("user", *_RECORDS) for column in result.get("columns", [])]
        rows = [
            [
                _masked(bytes.fromhex(value)).hex() if value and is_nested else value
                for value, is_nested in zip(row, nested, strict=True)
            ]
            for row in result.get("rows", [])
        ]
        results.append({**result, "rows": rows})
    return {**reply, "results": results}


def _masked(value: bytes) -> bytes:
    """Mask a value that reads to its last byte as an array or as a record."""
    for mask in (_mask_array, _mask_record):
        copy = bytearray(value)
        with suppress(struct.error):
            if mask(copy) == len(value):
                return bytes(copy)
    return value


def _mask_array(value: bytearray) -> int:
    dimensions, flags = struct.unpack_from("!II", value)
    if dimensions > _DIMENSIONS_MAX or flags > 1:
        return -1
    is_nested = _mask_oid(value, 8)
    offset = 12 + 8 * dimensions
    while offset < len(value):
        offset = _mask_member(value, offset, is_nested=is_nested)
    return offset


def _mask_record(value: bytearray) -> int:
    offset = 4
    for _ in range(*struct.unpack_from("!I", value)):
        offset = _mask_member(value, offset + 4, is_nested=_mask_oid(value, offset))
    return offset


def _mask_oid(value: bytearray, offset: int) -> bool:
    """Tell whether values of the type may have members."""
    (oid,) = struct.unpack_from("!I", value, offset)
    if oid >= _FIRST_USER_OID:
        struct.pack_into("!I", value, offset, 0)
    return oid >= _FIRST_USER_OID or oid in _RECORDS


def _mask_member(value: bytearray, offset: int, *, is_nested: bool) -> int:
    """Return where the member ends."""
    start = offset + 4
    end = start + max(0, *struct.unpack_from("!i", value, offset))
    if is_nested:
        value[start:end] = _masked(bytes(value[start:end]))
    return end

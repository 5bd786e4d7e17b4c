"""Where the members of a long ``jsonb`` object stand in its canonical text.

The members are sorted by key, so it is enough to know the first one of each *stretch* of them. A
long member is a stretch by itself. Stretches put between braces are a canonical object again, in
which a key has the value that it has in the whole one.

Shape: MessagePack of ``[[key, offset], ...]``, offsets in bytes of UTF-8.
"""

from bisect import bisect_right
from collections.abc import Iterable
from typing import Final

import msgspec

from sql.types.json.text import quote_json

STRETCH_BYTES: Final = 16 * 1024
SEPARATOR: Final = ", "
_read_members: Final = msgspec.json.Decoder(dict[str, msgspec.Raw]).decode
_decode: Final = msgspec.msgpack.Decoder(list[tuple[bytes, int]]).decode


def object_directory(text: str) -> bytes:
    """Return the directory of a ``jsonb`` datum, b"" where it has none or one would not help."""
    if not text.startswith('{"'):
        return b""
    try:
        members = _read_members(text)
    except (msgspec.DecodeError, RecursionError):
        return b""
    entries: list[tuple[bytes, int]] = []
    offset = 1
    for key, value in members.items():
        size = len(quote_json(key).encode()) + len(": ") + len(value) + len(SEPARATOR)
        if not entries or offset + size - entries[-1][1] > STRETCH_BYTES:
            entries.append((key.encode(), offset))
        offset += size
    # Offsets follow from the canonical spelling: a text with another one gets none.
    byte_count = len(text) if text.isascii() else len(text.encode())
    return msgspec.msgpack.encode(entries) if offset - 1 == byte_count else b""


def stretches_with(keys: Iterable[str], directory: bytes, byte_count: int) -> list[tuple[int, int]]:
    """Return the ranges of bytes, in order, in which the object has these keys if it has them."""
    entries = _decode(directory)
    numbers = {
        bisect_right(entries, (len(key), key), key=lambda entry: (len(entry[0]), entry[0])) - 1
        for key in map(str.encode, keys)
    }
    ends = [*(offset - len(SEPARATOR) for _, offset in entries[1:]), byte_count - 1]
    return [(entries[number][1], ends[number]) for number in sorted(numbers - {-1})]

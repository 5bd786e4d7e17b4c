"""The type hstore: its datum, its forms and its order.

A datum is a tuple of keys and a tuple of their values, None for NULL. Keys are in PostgreSQL's
order: by their length in bytes, then by those. A row holds the two as lists. An index key is
``order_key``.
"""

import re
import struct
from bisect import bisect_left
from collections.abc import Iterable, Mapping
from itertools import accumulate
from typing import Final

from sql.catalog.packaging.modules import Module
from sql.errors import InternalError, NullValueNotAllowed, ProgramLimitExceeded
from sql.functions.hashes.hashing import hash_bytes
from sql.types.binary import bad_format, too_short
from sql.types.catalog import TEXT
from sql.types.io import binary_input
from sql.types.json.text import in_key_order, key_place
from sql.types.methods import KeySubscripts, Order, Storage, TypeMethods, bytes_key

Pair = tuple[str, str | None]
Hstore = tuple[tuple[str, ...], tuple[str | None, ...]]
EMPTY: Final[Hstore] = ((), ())
PAIRS_MAX: Final = 0x3FFFFFFF // 40
"""As in PostgreSQL, where a pair takes 40 bytes while it is read."""

_SEARCHED_MAX: Final = 64
"""Among more keys, bisection is quicker than looking at each."""
_INSERTED_MAX: Final = 8
"""More pairs are sorted together with the others."""
_BLANKS: Final = re.compile(r"[ \t\n\r\f]*")
_QUOTED: Final = r'"((?>[^"\\]++|\\.)*+)"'
_KEY: Final = re.compile(_QUOTED + r'|(?!")((?>[^\\= \t\n\r\f]++|\\.)++)', re.DOTALL)
_VALUE: Final = re.compile(_QUOTED + r'|(?!")((?:[^\\]|\\.)(?>[^\\, \t\n\r\f]++|\\.)*+)', re.DOTALL)
_ESCAPE: Final = re.compile(r"\\(.)", re.DOTALL)
_LENGTH: Final = struct.Struct(">i")
_IS_FIRST: Final = 1 << 31
_IS_NULL: Final = 1 << 30
_read_text: Final = binary_input(TEXT)


def from_mapping(found: Mapping[str, str | None]) -> Hstore:
    """Return the datum of keys in any order."""
    keys = tuple(in_key_order(found))
    return keys, tuple(map(found.__getitem__, keys))


def from_pairs(given: Iterable[tuple[str | None, str | None]]) -> Hstore:
    """Return the datum of pairs, the first of those with one key; 22004 for a NULL key."""
    found: dict[str, str | None] = {}
    for key, value in given:
        if key is None:
            raise NullValueNotAllowed("null value not allowed for hstore key")
        found.setdefault(key, value)
    return from_mapping(found)


def as_dict(store: Hstore) -> dict[str, str | None]:
    """Return the pairs, in their order."""
    return dict(zip(*store, strict=True))


def fetch(store: Hstore, key: str) -> str | None:
    """Return a key's value, None also if there is no such key."""
    keys, values = store
    if len(keys) <= _SEARCHED_MAX:
        return values[keys.index(key)] if key in keys else None
    at = bisect_left(keys, key_place(key), key=key_place)
    return values[at] if keys[at : at + 1] == (key,) else None


def merged(store: Hstore, other: Hstore) -> Hstore:
    """Return the pairs of both; the other's value counts where both have a key."""
    keys, values = store
    if len(keys) <= _SEARCHED_MAX or len(other[0]) > _INSERTED_MAX:
        return from_mapping(as_dict(store) | as_dict(other))
    for key, value in zip(*other, strict=True):
        at = bisect_left(keys, key_place(key), key=key_place)
        behind = at + (keys[at : at + 1] == (key,))
        keys, values = (*keys[:at], key, *keys[behind:]), (*values[:at], value, *values[behind:])
    return keys, values


def _put(store: Hstore | None, value: str | None, key: str | None) -> Hstore:
    if key is None:
        raise NullValueNotAllowed("hstore subscript in assignment must not be null")
    return merged(store or EMPTY, ((key,), (value,)))


class _Reader:
    """Reads ``key => value, ...``. PostgreSQL 15 has no SQLSTATE for its faults but XX000."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0

    def pairs(self) -> Iterable[Pair]:
        while self._has_more():
            key, _ = self._word(_KEY)
            self._has_more()
            self._expect("=")
            self._expect(">")
            self._has_more()
            value, is_quoted = self._word(_VALUE)
            yield key, value if is_quoted or value.lower() != "null" else None
            if self._has_more():
                self._expect(",")

    def _has_more(self) -> bool:
        blanks = _BLANKS.match(self._text, self._at)
        assert blanks is not None
        self._at = blanks.end()
        return self._at < len(self._text)

    def _word(self, pattern: re.Pattern[str]) -> tuple[str, bool]:
        match = pattern.match(self._text, self._at)
        if match is None and self._text.startswith("=", self._at):
            raise self._fault()
        # A bare word stops before a backslash only if that is the last character.
        if match is None or (match[1] is None and self._text.startswith("\\", match.end())):
            self._at = len(self._text)
            raise self._fault()
        self._at = match.end()
        word = match[2] if match[1] is None else match[1]
        return _ESCAPE.sub(r"\1", word) if "\\" in word else word, match[1] is not None

    def _expect(self, character: str) -> None:
        if not self._text.startswith(character, self._at):
            raise self._fault()
        self._at += 1

    def _fault(self) -> InternalError:
        text, at = self._text, self._at
        if at == len(text):
            return InternalError("Unexpected end of string")
        return InternalError(
            f'Syntax error near "{text[at]}" at position {len(text[:at].encode())}'
        )


def _quoted(text: str | None) -> str:
    return "NULL" if text is None else '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _write(store: Hstore) -> str:
    return ", ".join([f"{_quoted(k)}=>{_quoted(v)}" for k, v in zip(*store, strict=True)])


def _texts(store: Hstore) -> list[bytes | None]:
    """Return keys and values in turn."""
    pairs = zip(*store, strict=True)
    return [None if text is None else text.encode() for pair in pairs for text in pair]


def _send(store: Hstore) -> bytes:
    """Write ``count:int32``, then for each key and value ``length:int32 | text``; NULL is -1."""
    parts = [
        _LENGTH.pack(-1) if text is None else _LENGTH.pack(len(text)) + text
        for text in _texts(store)
    ]
    return _LENGTH.pack(len(store[0])) + b"".join(parts)


def _receive(data: bytes) -> Hstore:
    at = 0

    def take(count: int) -> bytes:
        nonlocal at
        at += count
        if at > len(data):
            raise too_short()
        return data[at - count : at]

    def text() -> str | None:
        (length,) = _LENGTH.unpack(take(_LENGTH.size))
        return None if length < 0 else str(_read_text(take(length)))

    (count,) = _LENGTH.unpack(take(_LENGTH.size))
    if not 0 <= count <= PAIRS_MAX:
        raise ProgramLimitExceeded(
            f"number of pairs ({count}) exceeds the maximum allowed ({PAIRS_MAX})"
        )
    store = from_pairs((text(), text()) for _ in range(count))
    if at < len(data):
        raise bad_format()
    return store


def _layout(store: Hstore) -> tuple[bytes, list[tuple[int, bool]]]:
    """Return all texts in one, and of each where it ends and whether it is NULL."""
    texts = _texts(store)
    ends = accumulate(len(text or b"") for text in texts)
    marks = [(end, text is None) for end, text in zip(ends, texts, strict=True)]
    return b"".join(filter(None, texts)), marks


def order_key(store: Hstore) -> bytes:
    """Order as PostgreSQL does: by all texts in one, by their number, then by where they end."""
    data, marks = _layout(store)
    numbers = [end * 2 + is_null for end, is_null in marks]
    return bytes_key(data) + struct.pack(f">{len(numbers) + 1}I", len(numbers), *numbers)


def _image(store: Hstore) -> bytes:
    """Return the bytes that PostgreSQL hashes, so that the numbers are the same."""
    data, marks = _layout(store)
    numbers = [len(store[0]), *(end | _IS_NULL * is_null for end, is_null in marks)]
    numbers[:2] = [number | _IS_FIRST for number in numbers[:2]]
    return struct.pack(f"<{len(numbers)}I", *numbers) + data


MODULE: Final = Module("hstore")
MODULE.types["hstore"] = TypeMethods(
    read=lambda text: from_pairs(_Reader(text).pairs()),
    write=_write,
    receive=_receive,
    send=_send,
    order=Order(order_key, order_key),
    storage=Storage(lambda store: store, lambda stored: (tuple(stored[0]), tuple(stored[1]))),
    texts="counted",
    subscripts=KeySubscripts(fetch, _put),
)
MODULE.comparisons("hstore", names=("=", "<>", "#<#", "#<=#", "#>#", "#>=#"))


@MODULE.function("hstore_hash(hstore) RETURNS integer")
def _hash(store: Hstore) -> int:
    return int.from_bytes(hash_bytes(_image(store))[1].to_bytes(4), signed=True)


@MODULE.function("hstore_hash_extended(hstore, bigint) RETURNS bigint")
def _hash_extended(store: Hstore, seed: int) -> int:
    return int.from_bytes(struct.pack(">2I", *hash_bytes(_image(store), seed % 2**64)), signed=True)

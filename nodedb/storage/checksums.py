"""The checksums of what the engine stores (ADR 0116).

Under each key LMDB holds an *entry*::

    key check:2 | value | CRC-32 of the key and of all this:4        (little-endian)

A CRC that runs on over its own bytes always ends at one number, the residue. Ours also begins at
that number. So one call verifies any number of keys and entries that are joined, and a scan pays
for each row little more than a copy.

The *key check* is half of the key's own CRC. It tells a damaged value, which concerns one key, from
a damaged key, which might have been any key between its neighbours.
"""

import struct
from collections.abc import Sequence
from functools import lru_cache, reduce
from itertools import pairwise, repeat
from operator import iadd, itemgetter, lt
from typing import Final

from zlib_ng.zlib_ng import crc32

from nodedb.storage.engine import KeyValue
from nodedb.storage.mismatch import Mismatch

RESIDUE: Final = 0x2144DF1C
CHECKSUM_BYTES: Final = 6
"""What an entry has besides its value."""
VALUE: Final = slice(2, -4)
"""Where the value is in an entry."""
_pack_key_check: Final = struct.Struct("<H").pack
_pack_crc: Final = struct.Struct("<I").pack
_entry_of: Final = itemgetter(1)
_BATCH_KEYS: Final = 128
_pack_crcs: Final = struct.Struct(f"<{_BATCH_KEYS}I").pack
_cut_key_checks: Final = struct.Struct("2s2x" * _BATCH_KEYS).unpack
_cut_crcs: Final = struct.Struct("4s" * _BATCH_KEYS).unpack
_ALIKE_BYTES_MAX: Final = 64
_ALIKE_KEYS_MIN: Final = 96
_ALIKE_KEYS_MAX: Final = 2048
"""``struct`` keeps its last hundred formats, and ours take about 40 bytes for each key."""
_OF_NO_CHECK: Final = crc32(bytes(2))


def make_entry(key: bytes, value: bytes) -> bytes:
    """Return the entry to store for a value."""
    of_key = crc32(key, RESIDUE)
    checked = _pack_key_check(of_key & 0xFFFF) + value
    return checked + _pack_crc(crc32(checked, of_key))


def make_entries(keys: list[bytes], values: list[bytes]) -> list[bytes]:
    """Return the entries for many values. The CRCs of each full batch are packed by one call."""
    if (
        _ALIKE_KEYS_MIN <= len(keys) <= _ALIKE_KEYS_MAX
        and len(values[0]) == len(values[-1]) <= _ALIKE_BYTES_MAX
    ):
        is_one = values[0] is values[-1] and values.count(values[0]) == len(values)
        if is_one or len(set(map(len, values))) == 1:
            return _entries_alike(keys, values, is_one=is_one)
    entries: list[bytes] = []
    batched_count = len(keys) - len(keys) % _BATCH_KEYS
    for start in range(0, batched_count, _BATCH_KEYS):
        of_keys = tuple(map(crc32, keys[start : start + _BATCH_KEYS], repeat(RESIDUE)))
        checks: tuple[bytes, ...] = _cut_key_checks(_pack_crcs(*of_keys))
        checked = [a + b for a, b in zip(checks, values[start : start + _BATCH_KEYS])]  # noqa: B905  mypyc inlines only a plain zip
        crcs: tuple[bytes, ...] = _cut_crcs(_pack_crcs(*map(crc32, checked, of_keys)))
        entries += [a + b for a, b in zip(checked, crcs)]  # noqa: B905
    return entries + [make_entry(keys[at], values[at]) for at in range(batched_count, len(keys))]


def _entries_alike(keys: list[bytes], values: list[bytes], *, is_one: bool) -> list[bytes]:
    """Make the entries of equally long values column by column; ``is_one``: they are all equal.

    The key check cancels the lower half of the key's CRC. A CRC is linear, so each byte of the
    upper half then flips certain bits of the value's own CRC, and tables tell which.
    """
    count, size = len(keys), len(values[0]) + CHECKSUM_BYTES
    of_keys = struct.pack(f"<{count}I", *map(crc32, keys, repeat(RESIDUE)))
    if is_one:
        of_values = _pack_crc(crc32(values[0], _OF_NO_CHECK)) * count
    else:
        of_values = struct.pack(f"<{count}I", *map(crc32, values, repeat(_OF_NO_CHECK)))
    third, fourth = of_keys[2::4], of_keys[3::4]
    joined = bytearray(bytes(2) + bytes(CHECKSUM_BYTES).join(values) + bytes(4))
    joined[0::size], joined[1::size] = of_keys[0::4], of_keys[1::4]
    for at, (by_third, by_fourth) in enumerate(_flips(len(values[0]))):
        column = (
            int.from_bytes(third.translate(by_third), "big")
            ^ int.from_bytes(fourth.translate(by_fourth), "big")
            ^ int.from_bytes(of_values[at::4], "big")
        )
        joined[size - 4 + at :: size] = column.to_bytes(count, "big")
    return list(struct.unpack(f"{size}s" * count, joined))


@lru_cache(_ALIKE_BYTES_MAX + 1)
def _flips(value_bytes: int) -> list[tuple[bytes, bytes]]:
    """Return for each byte of an entry's CRC what the two upper bytes of its key's CRC flip."""
    zeros = bytes(2 + value_bytes)
    third, fourth = [
        b"".join([_pack_crc(crc32(zeros, byte << shift) ^ crc32(zeros)) for byte in range(256)])
        for shift in (16, 24)
    ]
    return [(third[at::4], fourth[at::4]) for at in range(4)]


def intact_values(keys: Sequence[bytes], entries: list[bytes]) -> list[bytes] | None:
    """Return the values in the entries of some keys; None if one is not intact."""
    parts = entries * 2
    parts[::2], parts[1::2] = keys, entries
    return _values_in(entries) if crc32(b"".join(parts), RESIDUE) == RESIDUE else None


def _values_in(entries: list[bytes]) -> list[bytes]:
    return [entry[2:-4] for entry in entries]  # Compiled, this needs no slice object.


def spoil(entry: bytes) -> bytes:
    """Return an entry with a wrong checksum, which stands for a value that is lost."""
    return entry[:-1] + bytes([entry[-1] ^ 0xFF])


def is_intact(key: bytes, entry: bytes) -> bool:
    """Tell whether a key and its entry are as they were stored."""
    return crc32(entry, crc32(key, RESIDUE)) == RESIDUE and len(entry) >= CHECKSUM_BYTES


def is_key_intact(key: bytes, entry: bytes) -> bool:
    """Tell whether a key is as it was stored, whatever has become of its value."""
    return _pack_key_check(crc32(key, RESIDUE) & 0xFFFF) == entry[:2]


def mismatch(key: bytes, entry: bytes) -> Mismatch:
    """Return the error for an entry that is not intact."""
    return Mismatch(key, is_in_key=not is_key_intact(key, entry))


def verify_key(key: bytes, entry: bytes) -> None:
    """Raise Mismatch unless the key is intact."""
    if _pack_key_check(crc32(key, RESIDUE) & 0xFFFF) != entry[:2]:
        raise Mismatch(key, is_in_key=True)


def are_intact(pairs: list[KeyValue]) -> bool:
    """Tell whether all pairs of key and entry are intact."""
    joined = b"".join(reduce(iadd, pairs, []))
    # A node of LMDB that is all zeros has no key and no entry, and would add nothing to the CRC.
    return crc32(joined, RESIDUE) == RESIDUE and all(map(_entry_of, pairs))


def verify_all(pairs: list[KeyValue]) -> None:
    """Raise Mismatch for the first pair of key and entry that is not intact."""
    if not are_intact(pairs):
        raise next(mismatch(*pair) for pair in pairs if not is_intact(*pair))


def was_made_of(key: bytes, entry: bytes, value: bytes) -> bool:
    """Tell whether a damaged entry was stored for a value: all but its CRC or only that is hit."""
    good = make_entry(key, value)
    if len(good) != len(entry):
        return False
    difference = int.from_bytes(good[-4:], "big") ^ int.from_bytes(entry[-4:], "big")
    return not difference or (good[:-4] == entry[:-4] and difference.bit_count() == 1)


def verify_order(pairs: list[KeyValue]) -> None:
    """Raise Mismatch unless pairs ascend: a damaged page may point to one intact entry twice."""
    if not all(map(lt, pairs, pairs[1:])):
        raise next(Mismatch(late[0]) for early, late in pairwise(pairs) if early >= late)


def verified_values(pairs: list[KeyValue]) -> list[bytes]:
    """Do as ``verify_all`` and ``verify_order`` in fewer passes, and return the values."""
    parts: list[bytes] = reduce(iadd, pairs, [])
    keys = parts[::2]
    # A node that is all zeros has the empty key, which is above none.
    if crc32(b"".join(parts), RESIDUE) != RESIDUE or not all(map(lt, [b"", *keys], keys)):
        verify_all(pairs)
        verify_order(pairs)
    return _values_in(parts[1::2])


def original_key(key: bytes, entry: bytes) -> bytes | None:
    """Return the key that an entry was stored under, if ``key`` differs from it in one bit."""
    number = int.from_bytes(key, "big")
    for bit in range(8 * len(key)):
        candidate = (number ^ 1 << bit).to_bytes(len(key), "big")
        if is_key_intact(candidate, entry) and is_intact(candidate, entry):
            return candidate
    return None

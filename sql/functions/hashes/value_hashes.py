"""The seeded 64-bit hash of a value of any type that has one, the same number as in PostgreSQL.

Hash partitions place their rows by it, so it is a format on disk. An enum's label is hashed by its
position, where PostgreSQL takes an OID that no dump keeps.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.errors import UndefinedFunction
from sql.functions.hashes.hashing import hash_bytes
from sql.types.binary import char_send, numeric_send
from sql.types.catalog import is_row
from sql.types.characters.unicode import full_lower
from sql.types.collated import CollatedType
from sql.types.compare import sort_key
from sql.types.json.text import jsonb_tree
from sql.types.methods import ExtensionType
from sql.types.record import record_types
from sql.types.scalars.network import address_of, masklen_of
from sql.types.times.interval import interval_span

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.types.base import Datum, SqlType

Hasher = Callable[[Any, int], int]
"""From a value that is not NULL and a seed to a hash; both numbers are unsigned."""

WORD: Final = 0xFFFFFFFF
LONG: Final = 0xFFFFFFFFFFFFFFFF
_NAN: Final = struct.pack("<Q", 0x7FF8 << 48)
_JSON_ARRAY: Final = 0x4000000040000000
_JSON_OBJECT: Final = 0x2000000020000000


def _bytes(value: bytes, seed: int) -> int:
    high, low = hash_bytes(value, seed)
    return high << 32 | low


def _int4(value: int, seed: int) -> int:
    return _bytes((value & WORD).to_bytes(4, "little"), seed)


def _int8(value: int, seed: int) -> int:
    """Fold the halves so that a small number hashes as it does in four bytes."""
    high = value >> 32
    return _int4(value ^ (~high if value >> 63 & 1 else high), seed)


def _text(value: str, seed: int) -> int:
    return _bytes(value.encode(), seed)


def _float(value: float, seed: int) -> int:
    if value == 0:
        return seed
    return _bytes(struct.pack("<d", value) if value == value else _NAN, seed)  # noqa: PLR0124 - NaN


def _numeric(value: Decimal, seed: int) -> int:
    if not value.is_finite():
        return seed
    if not value:
        return (seed - 1) & LONG
    sent = numeric_send(value)
    count, weight = struct.unpack_from("!Hh", sent)
    digits = struct.unpack_from(f"!{count}h", sent, 8)
    return _bytes(struct.pack(f"<{count}h", *digits), seed) ^ (int(weight) & LONG)


def _inet(value: bytes, seed: int) -> int:
    return _bytes(bytes((value[0], masklen_of(value))) + address_of(value), seed)


def _rotated(value: int) -> int:
    """Rotate each half by one bit."""
    return (value << 1) & 0xFFFFFFFEFFFFFFFE | (value >> 31) & 0x100000001


def _jsonb(value: str, seed: int) -> int:
    tree = jsonb_tree(value)
    pending: list[Any] = [tree if isinstance(tree, list | dict) else [tree]]
    if not pending[0]:
        return seed
    result = 0
    while pending:
        item = pending.pop()
        if isinstance(item, list):
            result ^= _JSON_ARRAY
            pending += reversed(item)
        elif isinstance(item, dict):
            result ^= _JSON_OBJECT
            pending += reversed([part for pair in item.items() for part in pair])
        else:
            result = _rotated(result) ^ _json_scalar(item, seed)
    return result


def _json_scalar(item: Any, seed: int) -> int:
    if item is None:
        return (seed + 1) & LONG
    if isinstance(item, bool):
        return _int4(item, seed) if seed else 2 if item else 4
    return _text(item, seed) if isinstance(item, str) else _numeric(Decimal(item), seed)


def _chained(start: int, hashes: Iterable[int]) -> int:
    for each in hashes:
        start = (start * 31 + each) & LONG
    return start


def hash_labels(path: str, seed: int) -> int:
    """Return the hash of an ltree."""
    if not path:
        return (1 + seed) % 2**64
    return _chained(1, (_text(label, seed) for label in path.split(".")))


def _array(element: Hasher, value: Datum, seed: int) -> int:
    return _chained(1, (0 if each is None else element(each, seed) for each in value.elements))


def _range(bound: Hasher, value: Datum, seed: int) -> int:
    lower, upper = (0 if each is None else bound(each, seed) for each in value[:2])
    return _rotated(_int4(value[2], seed) ^ lower) ^ upper


def _multirange(member: Hasher, value: Datum, seed: int) -> int:
    return _chained(1, (member(each, seed) for each in value))


def _record(value: Datum, seed: int) -> int:
    fields = zip(value, map(hasher, record_types(value)), strict=True)
    return _chained(0, (0 if field is None else each(field, seed) for field, each in fields))


_PLAIN: Final[dict[str, Hasher]] = {
    **dict.fromkeys(("bool", "int2", "int4", "oid", "date", "xid", "cid"), _int4),
    **dict.fromkeys(("int8", "time", "timestamp", "timestamptz", "pg_lsn", "xid8"), _int8),
    **dict.fromkeys(("text", "varchar", "name"), _text),
    **dict.fromkeys(("bytea", "uuid", "macaddr", "macaddr8"), _bytes),
    **dict.fromkeys(("float4", "float8"), _float),
    **dict.fromkeys(("inet", "cidr"), _inet),
    "numeric": _numeric,
    "jsonb": _jsonb,
    "bpchar": lambda value, seed: _text(value.rstrip(" "), seed),
    "char": lambda value, seed: _int4(int.from_bytes(char_send(value), signed=True), seed),
    "interval": lambda value, seed: _int8(interval_span(value), seed),
    "timetz": lambda value, seed: _int8(value[0], seed) ^ _int4(value[1], seed),
    "tid": lambda value, seed: _bytes(
        struct.pack("<3H", value[0] >> 16 & 0xFFFF, value[0] & 0xFFFF, value[1]), seed
    ),
}
_OF_EXTENSIONS: Final[dict[str, Hasher]] = {
    "citext": lambda value, seed: _text(full_lower(value), seed),
    "ltree": hash_labels,
}


def hasher(sql_type: SqlType) -> Hasher:
    """Return a type's hash function; UndefinedFunction (42883) if it has none."""
    base = sql_type.base
    if isinstance(base, CollatedType) and (key := sort_key(base)):
        return lambda value, seed: _PLAIN["bytea"](key(value), seed)
    if base.kind == "e":
        return _int8
    if is_row(base):
        return _record
    if base.element is not None:
        return partial(_array, hasher(base.element))
    if base.member is not None:
        return partial(_multirange, hasher(base.member))
    if base.subtype is not None:
        return partial(_range, hasher(base.subtype))
    known = _OF_EXTENSIONS if isinstance(base, ExtensionType) else _PLAIN
    found = known.get("oid" if base.name.startswith("reg") else base.name)
    if found is None:
        raise UndefinedFunction(
            f"could not identify an extended hash function for type {sql_type.display_name}"
        )
    return found

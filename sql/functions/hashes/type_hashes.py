"""The hash functions of single types, such as ``hashdate`` and ``uuid_hash_extended``."""

from typing import Final

from sql.functions.hashes.value_hashes import LONG, WORD, hasher
from sql.functions.implementation import register
from sql.functions.tables import SIGNATURE_ROWS
from sql.types.base import Datum, SqlType

_NAMES: Final = frozenset(
    """
    hash_array hash_multirange hash_numeric hash_range hash_record hashbool hashbpchar hashbytea
    hashchar hashcid hashdate hashenum hashfloat4 hashfloat8 hashinet hashint2 hashint4 hashint8
    hashmacaddr hashmacaddr8 hashname hashoid hashtid hashxid hashxid8 interval_hash jsonb_hash
    pg_lsn_hash time_hash timestamp_hash timestamptz_hash timetz_hash uuid_hash
    """.split()  # noqa: SIM905
)


def _extended(value: Datum, seed: int, *, types: tuple[SqlType, ...]) -> int:
    return (hasher(types[0])(value, seed & LONG) ^ 1 << 63) - (1 << 63)


def _plain(value: Datum, *, types: tuple[SqlType, ...]) -> int:
    return (hasher(types[0])(value, 0) & WORD ^ 1 << 31) - (1 << 31)


for _row in SIGNATURE_ROWS:
    if _row.name.removesuffix("extended").rstrip("_") in _NAMES:
        register(_row.key, _plain if _row.name in _NAMES else _extended, types=True)

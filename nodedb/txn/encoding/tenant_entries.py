"""Finds the tenant in the key of a unique entry, and so the vshard that the entry lies in.

In an entry a column has a marker for NULL, and may be descending or in a locale's order. What is
hashed is the form that it has in a row's key if it is NOT NULL (``nodedb.storage.key_codec``). The
marker is left out for a nullable tenant column too, so a tenant has one vshard in all tables.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.key_parts import INVERTED, TERMINATOR, numeric_end
from nodedb.storage.key_codec import VALUE_MARKER, fixed_width, key_encoder
from sql.catalog.key_orders import key_equality
from sql.catalog.tenants import tenant_places
from sql.types.catalog import BOOL, NUMERIC
from sql.types.collated import is_collated

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.storage.key_codec import KeyColumn
    from sql.catalog.descriptor import Index, IndexKey, Table
    from sql.types.base import Row

NULL_TENANT: Final = b"\x03"
"""What is hashed for NULL. It is part of the stored format."""


class _Step(NamedTuple):
    """``cut`` takes an ascending key and a value's offset; it gives the row's form and the end."""

    cut: Callable[[bytes, int], tuple[bytes, int]]
    is_descending: bool


def tenant_encoder(columns: Sequence[KeyColumn]) -> Callable[[Row], bytes]:
    """Return the function from a tenant's values, which may be NULL, to its distribution key."""
    encoders = [key_encoder([column._replace(nullable=False)]) for column in columns]

    def encode(tenant: Row) -> bytes:
        pairs = zip(encoders, tenant, strict=True)
        return b"".join([NULL_TENANT if value is None else own((value,)) for own, value in pairs])

    return encode


def tenant_cutter(
    table: Table, index: Index, columns: Sequence[KeyColumn]
) -> Callable[[bytes], bytes]:
    """Return the function from an entry's key to the distribution key of its row."""
    places = tenant_places(table, index)
    if places == (0,) and not columns[0].descending and (width := fixed_width(columns[0].type)):
        part = slice(PREFIX.size + 1, PREFIX.size + 1 + width)
        if table.nullable_tenant:
            return lambda key: key[part] if key[PREFIX.size] == VALUE_MARKER else NULL_TENANT
        return lambda key: key[part]
    steps = [
        _Step(_cut_of(index.keys[at], columns[at]), columns[at].descending)
        for at in range(max(places) + 1)
    ]

    def tenant_in(key: bytes) -> bytes:
        at, values = PREFIX.size, []
        try:
            for cut, is_descending in steps:
                value, at = NULL_TENANT, at + 1
                if key[at - 1] == VALUE_MARKER:
                    value, at = cut(key.translate(INVERTED) if is_descending else key, at)
                values.append(value)
        except (IndexError, ValueError):
            return key[PREFIX.size :]  # ``lock_values`` locks digests under an index's prefix.
        return b"".join([values[place] for place in places])

    return tenant_in


def _cut_of(part: IndexKey, column: KeyColumn) -> Callable[[bytes, int], tuple[bytes, int]]:
    if column.type is BOOL:  # A descending one has only its lowest bit inverted.
        return lambda key, at: (bytes((key[at] & 1,)), at + 1)
    if width := fixed_width(column.type):
        return lambda key, at: (key[at : at + width], at + width)
    if is_collated(column.type):
        return _cut_collated if key_equality(part).is_deterministic else _skip_sort_key
    return _cut_numeric if column.type is NUMERIC else _cut_terminated


def _cut_terminated(key: bytes, at: int) -> tuple[bytes, int]:
    end = key.index(TERMINATOR, at) + len(TERMINATOR)
    return key[at:end], end


def _cut_numeric(key: bytes, at: int) -> tuple[bytes, int]:
    end = numeric_end(key, at)
    return key[at:end], end


def _skip_sort_key(key: bytes, at: int) -> tuple[bytes, int]:
    return b"", key.index(0, at) + 1


def _cut_collated(key: bytes, at: int) -> tuple[bytes, int]:
    """Take the text itself, which follows its sort key (``sql.types.collated.CollationKey``)."""
    _, start = _skip_sort_key(key, at)
    end = key.index(0, start)
    return key[start:end] + TERMINATOR, end + 1

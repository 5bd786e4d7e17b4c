"""How much room definitions take. Every process keeps all of them, on disk and in memory."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec
from msgspec.structs import astuple

from sql.catalog.long_lists import encode_descriptor

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

OBJECT_BYTES: Final = 512
"""Each object counts so much more, for its entries in the catalog's maps."""
_KEY: Final = "_nodedb_footprint"


def footprint(descriptor: AnyDescriptor | None) -> int:
    """Return the bytes of a definition, with its comments, privileges and statistics."""
    if descriptor is None:
        return 0
    known: int | None = descriptor.__dict__.get(_KEY)
    if known is None:
        known = descriptor.__dict__[_KEY] = OBJECT_BYTES + len(encode_descriptor(descriptor))
    return known


def unshared_bytes(old: object, new: object) -> int:
    """Return the encoded size of the parts of a definition that its next version has replaced."""
    if old is new:
        return 0
    if isinstance(old, msgspec.Struct) and isinstance(new, msgspec.Struct):
        old, new = astuple(old), astuple(new)
    if isinstance(old, tuple) and isinstance(new, tuple):
        if len(old) == len(new):
            return sum(map(unshared_bytes, old, new))
        kept = set(map(id, new))
        old = [each for each in old if id(each) not in kept]
    return len(msgspec.msgpack.encode(old))


def definitions_in(catalog: CatalogSnapshot, database_id: int) -> Iterator[AnyDescriptor]:
    """Yield all descriptors inside a database."""
    for child in catalog.children(database_id):
        yield child
        yield from catalog.children(child.id)

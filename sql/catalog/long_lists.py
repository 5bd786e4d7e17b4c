"""The lists of a descriptor that grow with each statement: its privileges and its partitions.

A change of the catalog holds whole descriptors, so adding one entry writes and reads all of them.
The entries are plain immutable values. The process that has written a change may therefore keep its
own lists, and decodes only the rest as every other process does. It also keeps the bytes of the
lists that it has written last, and encodes only what was appended to them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec
from msgspec.structs import replace

from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from sql.catalog.base import AclItem
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.descriptors.partitions import PartitionEntry

ENTRIES_MIN: Final = 64
_LISTS_MAX: Final = 16
_encode: Final = msgspec.msgpack.Encoder().encode
_latest: Final[dict[tuple[int, type], tuple[tuple[object, ...], bytes]]] = {}
"""Lists with the bytes of their entries, by descriptor and class of entry."""


def encode_descriptor(descriptor: AnyDescriptor) -> bytes:
    """Return a descriptor's MessagePack."""
    if not has_long_lists(descriptor):
        return _encode(descriptor)
    acl, partitions = descriptor.acl, _partitions(descriptor)
    return _encode(_with(descriptor, _raw(descriptor.id, acl), _raw(descriptor.id, partitions)))


def _raw(descriptor_id: int, entries: tuple[object, ...] | None) -> Any:
    """Return what is encoded as a list would be."""
    if entries is None or len(entries) < ENTRIES_MIN:
        return entries
    key = descriptor_id, type(entries[0])
    older, body = _latest.pop(key, ((), b""))
    dropped = len(older) - len(entries)
    if dropped > 0 and older[dropped:] == entries:
        body = body[len(_body(older[:dropped])) :]
    elif entries is older or entries[: len(older)] == older:
        body += _body(entries[len(older) :])
    else:
        body = _body(entries)
    if len(_latest) >= _LISTS_MAX:
        del _latest[next(iter(_latest))]
    _latest[key] = entries, body
    return msgspec.Raw(_header(len(entries)) + body)


def _body(entries: tuple[object, ...]) -> bytes:
    return _encode(entries)[len(_header(len(entries))) :]


def _header(count: int) -> bytes:
    """Return how MessagePack begins an array."""
    if count < 16:
        return bytes((0x90 | count,))
    return b"\xdc" + count.to_bytes(2) if count < 1 << 16 else b"\xdd" + count.to_bytes(4)


def has_long_lists(descriptor: AnyDescriptor) -> bool:
    """Tell whether keeping its lists is cheaper than decoding them."""
    return len(descriptor.acl or ()) + len(_partitions(descriptor)) >= ENTRIES_MIN


def without_lists(descriptor: AnyDescriptor) -> AnyDescriptor:
    """Return a descriptor without privileges and partitions."""
    return _with(descriptor, None, ())


def with_lists_of(descriptor: AnyDescriptor, original: AnyDescriptor) -> AnyDescriptor:
    """Undo ``without_lists``."""
    return _with(descriptor, original.acl, _partitions(original))


def _partitions(descriptor: AnyDescriptor) -> tuple[PartitionEntry, ...]:
    if isinstance(descriptor, Table) and descriptor.partitioning is not None:
        return descriptor.partitioning.partitions
    return ()


def _with(
    descriptor: AnyDescriptor,
    acl: tuple[AclItem, ...] | None,
    partitions: tuple[PartitionEntry, ...],
) -> AnyDescriptor:
    if isinstance(descriptor, Table) and descriptor.partitioning is not None:
        partitioning = replace(descriptor.partitioning, partitions=partitions)
        return replace(descriptor, acl=acl, partitioning=partitioning)
    return replace(descriptor, acl=acl)

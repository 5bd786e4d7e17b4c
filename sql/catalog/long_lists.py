"""The lists of a descriptor that grow with each statement: its privileges and its partitions.

A change of the catalog holds whole descriptors, so adding one entry writes and reads all of them.
The entries are plain immutable values. The process that has written a change may therefore keep its
own lists, and decodes only the rest as every other process does.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from sql.catalog.base import AclItem
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.partitions import PartitionEntry

ENTRIES_MIN: Final = 64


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

"""Lets a table's new version share the columns and indexes that it has in common with the old one.

A committed change holds whole descriptors, so each process decodes all parts of a table anew when
one index is added. What it had derived from the old parts, such as their dependencies and codecs,
would be lost with them, and the n-th index of a table would cost as much as all n (ADR 0180).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.catalog.descriptor import Table
from sql.catalog.snapshot import take_over_findings

if TYPE_CHECKING:
    from sql.catalog.changes import CatalogChange
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot

_PARTS: Final = ("columns", "indexes", "checks", "foreign_keys", "triggers")


def sharing_parts(change: CatalogChange, catalog: CatalogSnapshot) -> CatalogChange:
    """Return an equal change whose tables have the catalog's objects for their unchanged parts."""
    return replace(change, puts=tuple([_after(catalog.get(put.id), put) for put in change.puts]))


def _after(old: AnyDescriptor | None, new: AnyDescriptor) -> AnyDescriptor:
    if not (isinstance(old, Table) and isinstance(new, Table)):
        return new
    table = replace(new, **{f: _shared(getattr(old, f), getattr(new, f)) for f in _PARTS})
    take_over_findings(table, new)
    table.succeed(old)
    return table


def _shared(old: tuple[Any, ...], new: tuple[Any, ...]) -> tuple[Any, ...]:
    if new[: len(old)] == old:
        return old + new[len(old) :] if len(new) > len(old) else old
    by_name = {part.name: part for part in old}
    return tuple([known if (known := by_name.get(part.name)) == part else part for part in new])

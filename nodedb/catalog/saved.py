"""The catalog as a backup keeps it: descriptors in the encoding of catalog changes, and sequences.

Left out are temporary objects, indexes that are not finished (or never will be), and a restore that
is under way.

Shape: MessagePack of ``[payload of a catalog change, [[sequence id, value, is called], ...]]``. A
format on disk (``nodedb.copy.backup_message.FORMAT_VERSION``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.catalog.changes import CatalogChange, decode_change
from nodedb.catalog.derived import schema_objects
from sql.catalog.descriptor import AnyDescriptor, Database, Index, Role, Schema, Table
from sql.catalog.snapshot import CatalogSnapshot
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterable

STAGING_DATABASE: Final = "nodedb_restore"
"""Where a restore loads its rows (``nodedb.catalog.restored_catalog``)."""


class SequenceValue(msgspec.Struct, frozen=True, array_like=True):
    """Where a sequence stands."""

    id: int
    last_value: int
    is_called: bool


class _Saved(msgspec.Struct, frozen=True, array_like=True):
    change: bytes
    sequences: tuple[SequenceValue, ...]


class SavedCatalog(NamedTuple):
    """The catalog of a backup, and its sequences' values."""

    snapshot: CatalogSnapshot
    sequences: tuple[SequenceValue, ...]


def kept(snapshot: CatalogSnapshot) -> CatalogSnapshot:
    """Return a catalog without what a backup leaves out."""
    staging = snapshot.database(STAGING_DATABASE)
    gone = set() if staging is None else {staging.id}
    gone |= {
        schema.id
        for schema in snapshot.all(Schema)
        if schema.database_id in gone or schema.name.startswith("pg_temp_")
    }
    gone |= {item.id for item in schema_objects(snapshot) if item.schema_id in gone}
    unfinished = [
        msgspec.structs.replace(table, indexes=tuple(i for i in table.indexes if _is_whole(i)))
        for table in snapshot.all(Table)
        if table.id not in gone and not all(map(_is_whole, table.indexes))
    ]
    if not gone and not unfinished:
        return snapshot
    return snapshot.with_changes(
        unfinished, gone, schema_version=snapshot.schema_version, next_id=snapshot.next_id
    )


def _is_whole(index: Index) -> bool:
    return index.state == "public"


def encode_saved(snapshot: CatalogSnapshot, sequences: Iterable[SequenceValue]) -> bytes:
    """Return the catalog as a backup holds it."""
    puts: tuple[AnyDescriptor, ...] = (
        *snapshot.all(Role),
        *snapshot.all(Database),
        *snapshot.all(Schema),
        *schema_objects(snapshot),
    )
    change = CatalogChange(puts=puts, next_id=snapshot.next_id)
    return msgspec.msgpack.encode(_Saved(change.encode(), tuple(sequences)))


def decode_saved(data: bytes) -> SavedCatalog:
    """Read what ``encode_saved`` wrote. InvalidParameterValue (22023) if that cannot be done."""
    try:
        saved = msgspec.msgpack.decode(data, type=_Saved)
        change = decode_change(saved.change)
    except ValueError as error:  # msgspec's errors are ValueErrors too.
        raise InvalidParameterValue(f"cannot read the backup's catalog: {error}") from error
    snapshot = CatalogSnapshot().with_changes(
        change.puts, (), schema_version=0, next_id=change.next_id
    )
    return SavedCatalog(snapshot, saved.sequences)

"""The catalog as a backup keeps it: descriptors in the encoding of catalog changes, and sequences.

Left out are temporary objects and what will go with them, indexes that are not finished (or never
will be), tables' side storages, and a restore that is under way. An index that a restore could not
build stays: the next one tries again.

Shape: MessagePack of ``[payload of a catalog change, [[sequence id, value, is called], ...]]``, and
a ``LogBase`` behind that while a log is archived. A format on disk
(``nodedb.backup.catalog.versions``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.backup.catalog.versions import UNMARKED, encode_marked, split_version
from nodedb.kv.keys import TRANSACTION_STORAGE_ID
from sql.catalog.changes import CatalogChange, decode_change
from sql.catalog.descriptor import Schema, Table
from sql.catalog.snapshot import CatalogSnapshot
from sql.ddl.address import ObjectAddress
from sql.ddl.drop.dependency import dependents
from sql.ddl.drop.parts import without_parts
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.descriptor import AnyDescriptor

STAGING_DATABASE: Final = "nodedb_restore"
"""Where a restore loads its rows (``nodedb.backup.catalog.restored_catalog``)."""


class SequenceValue(msgspec.Struct, frozen=True, array_like=True):
    """Where a sequence stands."""

    id: int
    last_value: int
    is_called: bool


class LogBase(msgspec.Struct, frozen=True, array_like=True):
    """What it takes to go on from a backup by an archived log (ADR 0086)."""

    lines: tuple[str, ...]
    """Those that the cluster had."""
    change_count: int
    """So many changes the catalog had had."""
    withheld: bytes
    """The payload of the change that undoes ``kept``."""
    reserved: dict[int, bytes]
    """What was stored of the sequences, by storage id: values up to that are given unlogged."""


class _Saved(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    change: bytes
    sequences: tuple[SequenceValue, ...]
    base: LogBase | None = None


class SavedCatalog(NamedTuple):
    """The catalog of a backup, and its sequences' values."""

    snapshot: CatalogSnapshot
    sequences: tuple[SequenceValue, ...]
    base: LogBase | None = None
    version: int = UNMARKED
    """The cluster version that a restore needs."""

    @property
    def last_transaction_id(self) -> int | None:
        """The last transaction id that was drawn; None in a backup from below version 14."""
        return next((s.last_value for s in self.sequences if s.id == TRANSACTION_STORAGE_ID), None)


def kept(snapshot: CatalogSnapshot) -> CatalogSnapshot:
    """Return a catalog without what a backup leaves out."""
    if plain := [t.without_side_storages() for t in snapshot.all(Table) if t.side_storage_ids]:
        version = snapshot.schema_version
        snapshot = snapshot.with_changes(
            plain, (), schema_version=version, next_id=snapshot.next_id
        )
    staging = snapshot.database(STAGING_DATABASE)
    left_out = [] if staging is None else [staging.id]
    left_out += [
        schema.id
        for schema in snapshot.all(Schema)
        if schema.database_id in left_out or schema.name.startswith("pg_temp_")
    ]
    pending = [ObjectAddress("object", number) for number in left_out]
    for table in snapshot.all(Table):
        unfinished = (
            index for index in table.indexes if index.state != "public" and not index.is_unbuilt
        )
        pending += (ObjectAddress("index", table.id, index.index_id) for index in unfinished)
    if not pending:
        return snapshot
    parts: dict[int, list[ObjectAddress]] = {}
    while pending:
        address = pending.pop()
        if address not in parts.setdefault(address.id, []):
            parts[address.id].append(address)
            pending += (dependent.address for dependent in dependents(snapshot, address))
    changed = [
        without_parts(found, addresses)
        for number, addresses in parts.items()
        if ObjectAddress("object", number) not in addresses and (found := snapshot.get(number))
    ]
    rest = snapshot.with_changes(
        changed, parts, schema_version=snapshot.schema_version, next_id=snapshot.next_id
    )
    # A table may have had temporary child tables.
    parents = [
        msgspec.structs.replace(table, inheritor_ids=tuple(filter(rest.get, table.inheritor_ids)))
        for table in rest.all(Table)
        if table.inheritor_ids
    ]
    return rest.with_changes(parents, (), schema_version=rest.schema_version, next_id=rest.next_id)


def withheld(whole: CatalogSnapshot, rest: CatalogSnapshot) -> bytes:
    """Return the payload of the change that makes a catalog of what was ``kept`` of it."""
    puts = () if rest is whole else (d for d in whole.everything() if rest.get(d.id) != d)
    return CatalogChange(puts=tuple(map(_without_rewrite, puts))).encode()


def _without_rewrite(each: AnyDescriptor) -> AnyDescriptor:
    """Leave out a next storage that is no copy: the log has all of it (PROTOCOL rule 139)."""
    if isinstance(each, Table) and each.next_is_no_copy:
        return each.without_next_storage()
    return each


def encode_saved(
    snapshot: CatalogSnapshot,
    sequences: Iterable[SequenceValue],
    base: LogBase | None = None,
    *,
    version: int = UNMARKED,
) -> bytes:
    """Return the catalog as a backup holds it."""
    change = CatalogChange(puts=tuple(snapshot.everything()), next_id=snapshot.next_id)
    return msgspec.msgpack.encode(_Saved(encode_marked(change, version), tuple(sequences), base))


def decode_saved(data: bytes) -> SavedCatalog:
    """Read what ``encode_saved`` wrote. InvalidParameterValue (22023) if that cannot be done."""
    try:
        saved = msgspec.msgpack.decode(data, type=_Saved)
        version, payload = split_version(saved.change)
        change = decode_change(payload)
    except ValueError as error:  # msgspec's errors are ValueErrors too.
        raise InvalidParameterValue(f"cannot read the backup's catalog: {error}") from error
    snapshot = CatalogSnapshot().with_changes(
        change.puts, (), schema_version=0, next_id=change.next_id
    )
    return SavedCatalog(snapshot, saved.sequences, saved.base, version)

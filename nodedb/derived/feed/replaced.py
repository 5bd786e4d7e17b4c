"""Writes journal entries for a transaction that replaces a table's storage.

By its rows alone a rewrite looks like inserts, and TRUNCATE like nothing. So if there are slots and
the transaction has no change record, it adds writes under the old storage, which is dropped anyway:
what has happened, and after a rewrite its changes to the rewritten rows
(``nodedb.kv.changes.journal``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.metadata.slots import needed_above
from nodedb.kv.changes.journal import (
    AFTER_REWRITE_INDEX_ID,
    BURIED_INDEX_ID,
    REPLACED_INDEX_ID,
    joined_rows,
    section_of,
)
from nodedb.kv.keys import PREFIX, index_prefix, storage_prefix, vshard_of
from nodedb.storage.codecs.long_values import chunk_keys
from nodedb.txn.buffer.large_buffer import PAYLOAD
from nodedb.txn.rows.writes.long_writes import references_in
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.catalog.replacements import Rewritten, StorageReplacement, Truncated

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.buffer.write_buffer import WriteBuffer
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.transaction import Transaction
    from sql.catalog.changes import CatalogOverlay
    from sql.catalog.descriptor import AnyDescriptor, Table

STEP_WRITES: Final = 1024
decode_replacement: Final = msgspec.msgpack.Decoder(StorageReplacement).decode


async def write_replacements(
    manager: TransactionManager,
    metadata: MetadataState,
    overlay: CatalogOverlay,
    transaction: Transaction,
) -> None:
    """Add them to a transaction that is about to commit.

    Without slots nothing is written, and the commit fails (40001) if there is one by then.
    """
    if needed_above(metadata.cluster) is None:
        is_outdated = overlay.is_outdated
        overlay.is_outdated = lambda: is_outdated() or needed_above(metadata.cluster) is not None
        return
    for how in overlay.replacements:
        if isinstance(how, Truncated):
            key = index_prefix(how.old_storage_id, REPLACED_INDEX_ID)
            _put(transaction.buffer, key, msgspec.msgpack.encode(how))
            continue
        told = msgspec.structs.replace(how, dropped=_dropped_under(how.old, overlay))
        for _ in _write_rewritten(transaction.buffer, told):
            await manager.give_way()
            transaction.check_cancel()


def _dropped_under(table: Table, overlay: CatalogOverlay) -> tuple[AnyDescriptor, ...]:
    """Return the types of a table's columns, and what those need, as far as they are gone."""
    found: dict[int, AnyDescriptor] = {}
    oids = [column.type_oid for column in table.columns if not column.dropped]
    while oids:
        each = overlay.base.defining(oids.pop())
        if each is not None and each.id not in found and overlay.snapshot.get(each.id) is None:
            found[each.id] = each
            oids += [each.parent_id, *(need.on for need in each.needed)]
    return tuple(found.values())


def _write_rewritten(buffer: WriteBuffer, how: Rewritten) -> Iterator[None]:
    old_id = how.old.storage_id
    _put(buffer, index_prefix(old_id, REPLACED_INDEX_ID), msgspec.msgpack.encode(how))
    rows = index_prefix(how.storage_id, PRIMARY_INDEX_ID)
    start = index_prefix(old_id, AFTER_REWRITE_INDEX_ID) + storage_prefix(how.storage_id)
    for position in range(how.write_count, len(buffer.undo)):
        key = buffer.undo[position]
        if key.startswith(rows):
            old, new = _payload(buffer, key, how.command), buffer.writes[key][PAYLOAD]
            entry = start + section_of(old, new) + key
            if (old or new) and entry not in buffer.writes:
                _put(buffer, entry, joined_rows(old, new))
                yield from _keep_chunks(buffer, how, old)
        if not position % STEP_WRITES:
            yield


def _keep_chunks(buffer: WriteBuffer, how: Rewritten, row: bytes) -> Iterator[None]:
    """Hand over the chunks of a rewritten row that were deleted before any group has had them."""
    start = index_prefix(how.old.storage_id, BURIED_INDEX_ID)
    for reference in references_in(row).values():
        for number, key in enumerate(
            chunk_keys(how.storage_id, reference.name, 0, reference.chunk_count)
        ):
            if not buffer.writes[key][PAYLOAD]:
                _put(buffer, start + key, _payload(buffer, key, how.command))
            if not number % STEP_WRITES:
                yield


def _payload(buffer: WriteBuffer, key: bytes, command: int) -> bytes:
    write = buffer.visible(key, command)
    return b"" if write is None else write[PAYLOAD]


def _put(buffer: WriteBuffer, key: bytes, payload: bytes) -> None:
    buffer.put(key, payload, vshard_of(key[PREFIX.size :]))

"""Words the error that a client gets for a damaged value of which there is no healthy copy."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from nodedb.storage.key_codec import KeyColumn, is_decodable, key_decoder
from nodedb.txn.encoding.clustering import clustering_columns
from nodedb.txn.encoding.table_codec import codec_of
from nodedb.txn.encoding.violations import key_names
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Schema, Table
from sql.errors import DataCorrupted, SqlError
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.runtime.errors import DamagedValue
    from sql.catalog.snapshot import CatalogSnapshot

_TIMESTAMP_BYTES: Final = 8
_SHOWN_BYTES_MAX: Final = 64
_CHECKSUM: Final = "does not match its checksum."
_RESTORE: Final = "Restore the {} from a backup (nodedb restore)."


def damage_error(
    damage: DamagedValue,
    catalog: CatalogSnapshot,
    may_read: Callable[[Table, Sequence[int]], bool],
) -> DataCorrupted:
    """Return XX001, naming the table or index, and the key if its columns may be read."""
    key, kind = damage.key, damage.space.rpartition(".")[2]
    if kind == "history":
        key = key[:-_TIMESTAMP_BYTES]
    is_of_tables = kind in ("rows", "history") and len(key) >= PREFIX.size
    storage_id, index_id = PREFIX.unpack_from(key) if is_of_tables else (0, 0)
    table = next((t for t in catalog.all(Table) if storage_id and t.storage_id == storage_id), None)
    if table is None:
        return DataCorrupted(
            f'stored data in "{damage.space}" is damaged',
            detail=f"A value {_CHECKSUM}",
            hint=_RESTORE.format("database"),
        )
    codec = codec_of(table)
    index = codec.index_by_id.get(index_id)
    subject, hint = "A value", _RESTORE.format("table")
    if index is not None:
        message = f'an entry of index "{index.index.name}" of table "{table.name}" is damaged'
        hint = "Rebuild the index with REINDEX, or restore the table from a backup."
        positions = [each.position for each in index.index.keys]
        if index.own_columns and may_read(table, positions):
            names = key_names(codec, index)
            subject = _key_text(key, names, index.own_columns)
    elif index_id == PRIMARY_INDEX_ID:
        message = f'a row of table "{table.name}" is damaged'
        hint = (
            _RESTORE.format("row") + " A DELETE by its key alone removes it; in a cluster, first "
            "drop replication slots and stop archiving the log."
        )
        if may_read(table, table.clustering_key):
            names = [table.columns[position].name for position in table.clustering_key]
            subject = _key_text(key, names, clustering_columns(table))
    else:
        part = "a long value" if index_id == CHUNKS_INDEX_ID else "stored data"
        message = f'{part} of table "{table.name}" is damaged'
    schema = catalog.get(table.parent_id)
    return DataCorrupted(
        message,
        detail=f"{subject} {_CHECKSUM}",
        hint=hint,
        schema=schema.name if isinstance(schema, Schema) else "",
        table=table.name,
    )


def _key_text(key: bytes, names: Sequence[str], columns: Sequence[KeyColumn]) -> str:
    """Name a key by its values, or by its bytes where these do not tell them."""
    shown = "\\x" + key[PREFIX.size :][:_SHOWN_BYTES_MAX].hex()
    if all(is_decodable(column.type) for column in columns):
        try:
            values = key_decoder(columns, PREFIX.size)(key)
            shown = ", ".join(
                "null" if value is None else text_output(column.type, FormatContext())(value)
                for column, value in zip(columns, values, strict=True)
            )
        except (ValueError, LookupError, ArithmeticError, struct.error, SqlError):
            pass  # The key is the damaged part.
    return f"The value under key ({', '.join(names)})=({shown})"

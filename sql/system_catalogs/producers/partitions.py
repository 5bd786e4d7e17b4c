"""pg_partitioned_table.

Source: PostgreSQL docs, "System Catalogs".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.functions.definitions.stored_text import stored_text
from sql.system_catalogs.producers.index_classes import class_oid
from sql.system_catalogs.producers.relations import collation_of, key_type, vector
from sql.system_catalogs.registry import Record, system_table

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.system_catalogs.catalog_view import CatalogView


@system_table("pg_partitioned_table")
def pg_partitioned_table(view: CatalogView) -> Iterator[Record]:
    """How each partitioned table divides its rows."""
    for table in view.tables:
        if (partitioning := table.partitioning) is None:
            continue
        keys = partitioning.keys
        method = "hash" if partitioning.strategy == "hash" else "btree"
        columns = [None if key.position < 0 else table.columns[key.position] for key in keys]
        collations = (
            collation_of(
                key_type(table, key), key.collation or (column.collation if column else "")
            )
            for key, column in zip(keys, columns, strict=True)
        )
        expressions = [key.expression for key in keys if key.expression is not None]
        yield {
            "partrelid": table.id,
            "partstrat": partitioning.strategy[0],
            "partnatts": len(keys),
            "partdefid": next((e.table_id for e in partitioning.partitions if e.is_default), 0),
            "partattrs": vector(tuple(column.number if column else 0 for column in columns)),
            "partclass": vector(
                tuple(class_oid(view, k, key_type(table, k), method) for k in keys)
            ),
            "partcollation": vector(tuple(collations)),
            "partexprs": stored_text(*expressions) if expressions else None,
        }

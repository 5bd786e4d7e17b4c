"""Rows that are known to be good, put into a table that nobody else uses.

What INSERT makes sure of is taken for granted: the rows come from a table with the same columns,
keys and constraints, as of one timestamp. So nothing is looked up and nothing is checked, and the
same rows may be put again: they replace themselves.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.table_codec import codec_of, index_values

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.transaction import Transaction
    from sql.executor.store import TableAccess


def put_stored(transaction: Transaction, access: TableAccess, rows: Sequence[bytes]) -> None:
    """Buffer rows in the form in which they are stored, with their index entries.

    The transaction has locked the table ACCESS EXCLUSIVE. Raises 53200 when it writes too much.
    """
    codec = codec_of(access.table)
    makers, put = dict(access.makers), transaction.put
    decoded = codec.batch_decoder(None)(rows, 0)
    for stored, row in zip(rows, decoded, strict=True):
        clustering = codec.clustering_of(row)
        key = codec.rows.key(clustering)
        put(key, stored, codec.vshard(key, clustering))
        if not codec.filled_indexes:
            continue
        pointer = codec.encode_clustering(clustering)
        for index in codec.filled_indexes:
            values = index_values(index, makers, row)
            if values is None:
                continue
            entry, is_exclusive = index.entry_key(values, clustering)
            shared = index.shared_key(values) if index.is_deferrable else None
            put(entry, pointer, codec.entry_vshard(entry if is_exclusive else shared, clustering))

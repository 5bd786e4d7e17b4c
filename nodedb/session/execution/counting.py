"""The cumulative statistics of statements that run without operators.

Operators and compiled plans count in their store, and the transaction hands those counts to the
database when it ends. A point plan may have no store, and a read outside a block no transaction.
Such statements are counted here, with the same result.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution.tenants import note_row
from nodedb.txn.statistics.counts import FOUND_KEYS, SCANS, WRITE_KINDS, write_key
from sql.executor.scan_counts import by_index

if TYPE_CHECKING:
    from nodedb.session.context.block import TransactionBlock
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.transaction import Transaction
    from sql.planner.physical import PointPlan
    from sql.types.base import Row


class PointCounts:
    """Counts the executions of one point plan in one session."""

    __slots__ = ("_block", "_by_kind", "_found", "_kind", "_missed", "_written")

    def __init__(self, session: SessionContext, point: PointPlan) -> None:
        self._block = session.block
        tally, table, kind = self._block.statistics.tally, point.table, point.kind
        key_id, _ = by_index(table)
        self._found, self._missed = tally((key_id, FOUND_KEYS, 0)), tally((key_id, SCANS, 0))
        if kind != "get":
            written = tally(write_key(table, WRITE_KINDS[kind]))
            self._written = (written,) if kind == "insert" else (written, self._found)
            """What each written row increments."""
            self._kind, self._by_kind = kind, session.node.transactions.written.of(table.id)
            """The rows written since the table's last ANALYZE."""

    def add_lookup(self, payload: object) -> None:
        """Count a lookup that has found a row or nothing. Without a transaction it is one."""
        block, tally = self._block, self._found if payload else self._missed
        if block.transaction is None:
            block.statistics.commits += 1
            tally.count += 1
        else:
            block.transaction.count(tally.key, 1)

    def add_written(self) -> None:
        """Count a written row. A block keeps the count, because it may be rolled back."""
        self._by_kind[self._kind] += 1
        transaction = self._block.transaction
        if transaction is None or self._block.state != "open":
            for tally in self._written:
                tally.count += 1
        else:
            counts = transaction.counts
            for tally in self._written:
                counts[tally.key] = counts.get(tally.key, 0) + 1


def count_lone_reader(block: TransactionBlock, reader: Transaction) -> None:
    """Count the query that an ``admission.lone_reader`` has just run as a transaction."""
    statistics = block.statistics
    statistics.commits += 1
    statistics.end_transaction(reader.counts, committed=True)
    reader.counts.clear()


def place_row(session: SessionContext, codec: TableCodec, key: Row) -> int:
    """Return the vshard whose load a statement on one row adds to, and note the row's tenant."""
    vshard = codec.vshard(codec.rows.key(key), key)
    if codec.table.distribute_by:
        note_row(session, codec, key, vshard)
    return vshard

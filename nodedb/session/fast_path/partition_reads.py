"""The fast path's reads of a partitioned table: each run is aimed at the partition of its row."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.fast_path.local import FastRead
from nodedb.txn.encoding.table_codec import codec_of
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from sql.types.base import Datum


def turn_to_partition(read: Any, parameters: tuple[Datum, ...]) -> bool:
    """Aim a read at its row's partition and lock the named table; False means fall back."""
    route = read.plan.plan.route
    try:
        table_id = route.find(parameters)
    except SqlError:
        return False
    found = route.prepared.get(table_id)
    if found is None:
        point = route.plan_of(table_id, read.session.catalog()) if read.is_current() else None
        if point is None:
            return False
        codec = codec_of(point.table)
        decode = codec.decoder(point.read_positions)
        found = route.prepared[table_id] = point, codec, codec.rows.key, decode, table_id
    read.point, read.codec, read.encode_key, read.decode_row, read.table_id = found
    block, locks = read.session.block, read.manager.locks
    if block.state == "idle":
        return bool(locks.is_free(route.table_id, ACCESS_SHARE))
    transaction = read.usable_transaction(block)
    return transaction is not None and locks.try_acquire(transaction, route.table_id, ACCESS_SHARE)


class FastPartitionRead(FastRead):
    """SELECT of one local row of a partitioned table."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row."""
        return FastRead.run_with(self, parameters) if turn_to_partition(self, parameters) else None

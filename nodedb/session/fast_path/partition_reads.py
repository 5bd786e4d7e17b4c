"""The fast path's reads of a partitioned table: each run turns to the partition of its row."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.fast_path.local import FastRead
from nodedb.session.fast_path.routed import RoutedRead
from nodedb.txn.table_codec import codec_of
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.api import FastPathOutcome
    from sql.types.base import Datum


def _turn(self: Any, parameters: tuple[Datum, ...]) -> bool:
    """Make a read one of the row's partition, and lock the named table; False declines."""
    route = self._plan.plan.route
    try:
        table_id = route.find(parameters)
    except SqlError:
        return False
    found = route.prepared.get(table_id)
    if found is None:
        point = route.plan_of(table_id, self._session.catalog()) if self._stands() else None
        if point is None:
            return False
        codec = codec_of(point.table)
        found = route.prepared[table_id] = point, codec, codec.rows.key, table_id
    self._point, self._codec, self._encode_key, self._table_id = found
    block, locks = self._session.block, self._manager.locks
    if block.state == "idle":
        return bool(locks.is_free(route.table_id, ACCESS_SHARE))
    transaction = self._usable(block)
    return transaction is not None and locks.try_acquire(transaction, route.table_id, ACCESS_SHARE)


class FastPartitionRead(FastRead):
    """SELECT of one row that is at hand."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row."""
        return FastRead.run_with(self, parameters) if _turn(self, parameters) else None


class RoutedPartitionRead(RoutedRead):
    """SELECT of one row that may be elsewhere."""

    __slots__ = ()

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Read the row, or ask for it."""
        return RoutedRead.run_with(self, parameters) if _turn(self, parameters) else None

"""Chooses the cursor for rows that have to be requested from the leaders of their groups."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.txn.rows.cursors.scan import IndexOnlyScan, IndexScan, RowScan
from nodedb.txn.rows.routed_scan import RoutedScan, row_keys_for

if TYPE_CHECKING:
    from nodedb.txn.encoding.table_codec import IndexCodec, TableCodec
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.store import Cursor, Pushdown


def rows_of(
    store: RowView,
    asked: RoutedScan,
    codec: TableCodec,
    columns: frozenset[int] | None,
    pushdown: Pushdown | None,
) -> RowScan:
    """Return the cursor over a scan of clustered rows."""
    if pushdown is not None and (message := pushdown()) is not None:
        # The first rows of all groups may be those that this transaction has deleted.
        has_written = store.has_written_in([codec.rows.whole()])
        asked.calls.pushdown = message._replace(first=0) if has_written else message
    return RowScan(asked, codec, columns, store.fetching)


def rows_of_entries(
    store: RowView,
    asked: RoutedScan,
    codec: TableCodec,
    index: IndexCodec,
    columns: frozenset[int] | None,
    pushdown: Pushdown | None,
) -> Cursor:
    """Return the cursor over a scan of an index. If they can, leaders answer with the rows."""
    if (reader := index.reader(codec, columns)) is not None:
        return IndexOnlyScan(asked, reader)
    if _is_unwritten(store, codec, index):
        asked.calls.rows = row_keys_for(codec, index)
    if asked.calls.rows is not None:
        asked.calls.pushdown = pushdown and pushdown()
        return RowScan(asked, codec, columns, store.fetching)
    read = partial(store.read_rows, codec)
    return IndexScan(asked, codec, read, store.read_run, columns, store.fetching)


def _is_unwritten(store: RowView, codec: TableCodec, index: IndexCodec) -> bool:
    """Tell whether earlier commands have surely left a table's rows and an index as they were."""
    ranges, before = [codec.rows.whole(), index.entries.whole()], store.before_command
    is_long = any(store.buffer.is_unsorted(start, before) for start, _ in ranges)
    return not is_long and not store.has_written_in(ranges)

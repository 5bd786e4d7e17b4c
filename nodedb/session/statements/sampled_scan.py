"""The scan of a client's ANALYZE: it counts all rows, and decodes only those that are sampled."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import HEADER_BYTES
from nodedb.storage.codecs.long_values import HasLongValues

if TYPE_CHECKING:
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.descriptor import Table
    from sql.executor.statistics.analyze import RowReservoir
    from sql.functions.context import ExecutionContext


async def sample_stored(table: Table, context: ExecutionContext, reservoir: RowReservoir) -> None:
    """Offer all rows of a table to a reservoir in their stored form."""
    store: RowView = context.store
    codec = store.codec_of(table)
    source = store.scan_keys([codec.rows.whole()])
    while True:
        values, skipped = source.next_values(), HEADER_BYTES
        if values is None:
            values, skipped = [payload for _, payload in await source.next_batch()], 0
        if not values:
            return
        try:
            reservoir.add(codec.batch_decoder(None)(reservoir.choose(values), skipped))
        except HasLongValues as long:
            rows = store.fetching(table, long.rows)
            while rows:
                reservoir.add(await rows.next_batch())
                await context.checkpoint()
        await context.checkpoint()

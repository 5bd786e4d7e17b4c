"""A query's result in encoded batches, each with its number of rows."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import pyarrow as pa

from nodedb.derived.columns import message as m

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    EncodedBatches = Generator[tuple[bytes, int], None, None]

BATCH_ROWS: Final = 1024
_PART_ROWS: Final = 8192
_PART_BYTES: Final = 1 << 19
_COMPRESSED_BYTES_MIN: Final = 1 << 14


def for_node(cursor: Any, statement: Any, parameters: list[Any]) -> EncodedBatches:
    """Yield lists of columns, of which the node makes rows."""
    with cursor:
        cursor.execute(statement, parameters)
        while rows := cursor.fetchmany(BATCH_ROWS):
            yield m.encode(list(zip(*rows, strict=True))), len(rows)


def for_worker(cursor: Any, statement: Any, parameters: list[Any]) -> EncodedBatches:
    """Yield Arrow streams, which nodes pass on unread. There is at least one, for the types."""
    with cursor, cursor.sql(statement, params=parameters).to_arrow_reader(_PART_ROWS) as reader:
        is_empty = True
        for batch in reader:
            is_empty = False
            yield from _streams(batch)
        if is_empty:
            yield from _streams(pa.Table.from_batches([], reader.schema))


def _streams(rows: Any) -> Iterator[tuple[bytes, int]]:
    size, half = rows.nbytes, rows.num_rows // 2
    if half and size > _PART_BYTES:
        yield from _streams(rows.slice(0, half))
        yield from _streams(rows.slice(half))
        return
    compression = "lz4" if size > _COMPRESSED_BYTES_MIN else None
    options = pa.ipc.IpcWriteOptions(compression=compression, use_threads=False)
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, rows.schema, options=options) as writer:
        writer.write(rows)
    yield sink.getvalue().to_pybytes(), rows.num_rows

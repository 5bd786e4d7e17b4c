"""Computes the entries that rows have in an index, without looking anything up."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.txn.buffer.large_buffer import KeyBatch
from nodedb.txn.encoding.table_codec import codec_of, index_values

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.txn.encoding.table_codec import IndexCodec
    from sql.executor.store import TableAccess
    from sql.types.base import Row

STEP_ENTRIES: Final = 2048
"""Others may run after so many. A row can have thousands in an inverted index."""


def entries_of(
    access: TableAccess, keys: Sequence[bytes], rows: Sequence[Row]
) -> Iterator[KeyBatch]:
    """Yield the entries of rows with these keys, in all indexes that take entries."""
    codec = codec_of(access.table)
    if not codec.filled_indexes:
        return
    places = KeyBatch(keys, codec.pointers_of(rows), codec.vshards_of(keys, rows))
    for index in codec.filled_indexes:
        is_plain = index.columns is not None and index.tokens is None and not index.is_deferrable
        if is_plain and (entries := index.keys_of(rows)) is not None:
            vshards = index.vshards_of(entries) if index.is_unique else places.vshards
            yield KeyBatch(entries, places.payloads, vshards)
        else:
            yield from _row_by_row(access, index, places, rows)


def _row_by_row(
    access: TableAccess, index: IndexCodec, places: KeyBatch, rows: Sequence[Row]
) -> Iterator[KeyBatch]:
    codec = codec_of(access.table)
    makers: dict[int, Any] = dict(access.makers)
    made: list[tuple[bytes, bytes, int]] = []
    for key, pointer, vshard, row in zip(*places, rows, strict=True):
        if (values := index_values(index, makers, row)) is None:
            continue
        if index.tokens is not None:
            place = index.tokens.pointer(key, vshard)
            made += [(entry, place, vshard) for entry in sorted(index.tokens.keys(values, key))]
        else:
            entry, is_alone = index.entry_key(values, codec.clustering_of(row))
            shared = index.shared_key(values) if index.is_deferrable else None
            hashed = entry if is_alone else shared
            made.append((entry, pointer, index.vshard_of(hashed) if hashed else vshard))
        if len(made) >= STEP_ENTRIES:
            yield KeyBatch(*zip(*made, strict=True))
            made = []
    if made:
        yield KeyBatch(*zip(*made, strict=True))

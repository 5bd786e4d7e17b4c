"""Turns a stored key, or its first columns, back into text such as ``(region, id)=(north, 17)``.

Most types can be decoded from the key. The others, such as numeric and collated text, are taken
from a row that has the key. Either way the values count only if they encode to the same key again.
"""

from __future__ import annotations

import struct
from contextlib import suppress
from functools import lru_cache
from itertools import chain, takewhile
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import HEADER_BYTES, PREFIX
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.storage.key_codec import is_decodable, key_decoder, prefix_end
from nodedb.txn.encoding.violations import key_names
from sql.errors import SqlError
from sql.types.io import FormatContext, text_output

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.txn.encoding.table_codec import IndexCodec, KeySpace, TableCodec, Values

_PLAIN_FORMAT: Final = FormatContext()
_WHOLE_ROW: Final = (-1,)
_OF_THE_STATEMENT: Final = ("08", "25", "40", "53", "57")
_decoder: Final = lru_cache(256)(key_decoder)


class KeyText(NamedTuple):
    """A key for people, and the positions of the columns that it reveals; -1 stands for any."""

    text: str
    positions: tuple[int, ...]


def key_text(
    codec: TableCodec, index: IndexCodec | None, key: bytes, groups: Sequence[DataGroup]
) -> KeyText:
    """Describe a key of a table or of its index; in hexadecimal if its values cannot be found."""
    if index is None or index.tokens is None:
        space = codec.rows if index is None else index.entries
        try:
            for values in chain(_from_key(space, key), _from_row(codec, index, key, groups)):
                if space.partial(values) == key:
                    return _described(codec, index, space, values)
        except HasLongValues:
            pass
        except SqlError as error:
            # The statement may be suspended, and so be ended, while a collated key is computed.
            if error.sqlstate.startswith(_OF_THE_STATEMENT):
                raise
    return KeyText(f"\\x{key[PREFIX.size :].hex()}", _WHOLE_ROW)


def _from_key(space: KeySpace, key: bytes) -> Iterator[Values]:
    """Yield the key's first value, its first two, and so on."""
    columns = tuple(takewhile(lambda column: is_decodable(column.type), space.columns))
    with suppress(ValueError, IndexError, struct.error):  # Some locks are on digests of values.
        for count in range(1, len(columns) + 1):
            yield _decoder(columns[:count], PREFIX.size)(key)


def _from_row(
    codec: TableCodec, index: IndexCodec | None, key: bytes, groups: Sequence[DataGroup]
) -> Iterator[Values]:
    """Yield the same from the first row under the key, if this process stores it."""
    payload = _first_payload(key, groups)
    if payload and index is not None:
        payload = _first_payload(codec.rows.key(codec.decode_clustering(payload)), groups)
    if payload:
        positions = tuple(takewhile(lambda at: at >= 0, _positions(codec, index)))
        (row,) = codec.batch_decoder(frozenset(positions))([payload], 0)
        for count in range(1, len(positions) + 1):
            yield tuple(row[at] for at in positions[:count])


def _first_payload(prefix: bytes, groups: Sequence[DataGroup]) -> bytes | None:
    firsts = (group.rows.seek_first(prefix, prefix_end(prefix)) for group in groups)
    return next(filter(None, (first[1][HEADER_BYTES:] for first in firsts if first)), None)


def _positions(codec: TableCodec, index: IndexCodec | None) -> tuple[int, ...]:
    return codec.table.clustering_key if index is None else index.positions


def _described(
    codec: TableCodec, index: IndexCodec | None, space: KeySpace, values: Values
) -> KeyText:
    columns, positions = codec.table.columns, _positions(codec, index)[: len(values)]
    names = [] if index is None else key_names(codec, index)
    names += [columns[at].name for at in codec.table.clustering_key]
    texts = []
    for value, at, stored in zip(values, positions, space.columns, strict=False):
        write = text_output(stored.type if at < 0 else columns[at].type, _PLAIN_FORMAT)
        texts.append("null" if value is None else write(value))
    text = f"({', '.join(names[: len(values)])})=({', '.join(texts)})"
    # An entry of a partial index also tells that its row meets the predicate.
    is_partial = index is not None and index.index.predicate is not None
    return KeyText(text, _WHOLE_ROW if is_partial else positions)

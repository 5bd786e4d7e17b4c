"""The engine's tables: copies of stored rows, and the rows that nodes have sent for a query."""

from __future__ import annotations

from functools import reduce
from operator import iadd
from typing import Any, Final

import numpy as np
import pyarrow as pa

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker.arrays import ArrayMaker
from nodedb.derived.columns.worker.packed import PADDING, slices, words_at
from nodedb.kv.keys import HEADER, HEADER_BYTES, PREFIX

_PENDING_ROWS: Final = 122_880
"""A row group of the engine: whole ones are inserted fastest."""
_PENDING_BYTES: Final = 16 << 20
_UNREAD_BYTES: Final = 1 << 20
"""Rows are decoded so many bytes at a time, however small the node's batches are."""


class EngineCopy:
    """One table of the engine, and the changes that it has not been told yet."""

    def __init__(self, database: Any, request: m.CreateCopy, key: str) -> None:
        self._database = database
        self._name, self._key = request.name, key
        self._maker = ArrayMaker(request.columns)
        self._names = [key, *(name for name, _ in self._maker.held)]
        self._unread: list[tuple[Any, Any]] = []
        self._added: list[Any] = []
        self._removed: list[Any] = []
        self._unread_bytes = self._row_count = self._byte_count = 0
        columns = "".join(f", {name} {kind}" for name, kind in self._maker.held)
        database.execute(f"CREATE OR REPLACE TABLE {self._name} ({key} BLOB{columns})")

    def load(self, items: list[tuple[bytes, bytes]], timestamp: int) -> m.Loaded:
        """Add versions up to a timestamp."""
        data, places = _joined(items, HEADER_BYTES)
        stamps = words_at(data, places[1]).view(np.uint64)
        is_seen = stamps <= timestamp
        newer = []
        for at in np.flatnonzero(~is_seen).tolist():
            stamp, vshard = HEADER.unpack_from(items[at][1])
            newer.append((items[at][0], vshard, stamp))
        self._add(data, places, is_seen)
        return m.Loaded(newer, int(stamps[is_seen].max(initial=0)))

    def replace(self, items: list[tuple[bytes, bytes]]) -> None:
        """Replace rows; no key comes twice before ``settle``."""
        data, places = _joined(items, 0)
        self._removed.append(slices(data, places[0], places[1]))
        self._add(data, places, np.True_)

    def _add(self, data: Any, places: Any, is_wanted: Any) -> None:
        if (is_row := is_wanted & (places[2] < places[3])).any():
            self._unread.append((data, places.compress(is_row, axis=1) + self._unread_bytes))
            self._unread_bytes += len(data)
        if self._unread_bytes >= _UNREAD_BYTES:
            self._decode()
        if self._row_count >= _PENDING_ROWS or self._byte_count >= _PENDING_BYTES:
            self.settle()

    def _decode(self) -> None:
        data, places = (np.concatenate(each, axis=-1) for each in zip(*self._unread, strict=True))
        self._unread, self._unread_bytes = [], 0
        keys, values = slices(data, *places[:2]), self._maker.arrays(data, *places[2:])
        batch = pa.record_batch([keys, *values], self._names)
        self._added.append(batch)
        self._row_count += batch.num_rows
        self._byte_count += batch.nbytes

    def settle(self) -> m.Settled:
        """Hand the changes to the engine."""
        name, key = self._name, self._key
        if self._unread:
            self._decode()
        if self._removed:
            gone = pa.table([pa.concat_arrays(self._removed)], [key])
            text = f"DELETE FROM {name} WHERE {key} IN (SELECT {key} FROM given)"
            _run_with(self._database, text, gone)
        if self._added:
            added = pa.Table.from_batches(self._added).combine_chunks()
            _run_with(self._database, f"INSERT INTO {name} SELECT * FROM given", added)
        self._added, self._removed = [], []
        self._row_count = self._byte_count = 0
        return m.Settled(sorted(self._maker.unfit))


def _joined(items: list[tuple[bytes, bytes]], header_bytes: int) -> tuple[Any, Any]:
    """Return all bytes, and four arrays: where the keys begin and end, and where the rows do."""
    flat: list[bytes] = reduce(iadd, items, [])
    flat.append(PADDING)
    _, ends, data = pa.array(flat, pa.binary()).buffers()
    at = np.frombuffer(ends, np.int32, len(flat)).astype(np.int64)
    places = np.stack([at[:-1:2] + PREFIX.size, at[1::2], at[1::2] + header_bytes, at[2::2]])
    return np.frombuffer(data, np.uint8), places


class GatheredTable:
    """The rows of one part of a query, from all nodes."""

    def __init__(self, database: Any, name: str) -> None:
        self._database = database
        self._name = name
        self._types: dict[str, Any] = {}

    def add(self, batches: list[bytes]) -> None:
        """Add batches. A numeric has 64 bits in some, and 128 where a node has needed them."""
        left = [pa.ipc.open_stream(batch).read_all() for batch in batches]
        while left:
            schema = left[0].schema
            self._add(pa.concat_tables([each for each in left if each.schema == schema]))
            left = [each for each in left if each.schema != schema]

    def _add(self, rows: Any) -> None:
        name = self._name
        verb = f"INSERT INTO {name}" if self._types else f"CREATE OR REPLACE TABLE {name} AS"
        for field in rows.schema:
            if self._types.setdefault(field.name, field.type) == pa.int64() != field.type:
                self._database.execute(f"ALTER TABLE {name} ALTER {field.name} TYPE HUGEINT")
                self._types[field.name] = field.type
        _run_with(self._database, f"{verb} SELECT * FROM given", rows.combine_chunks())


def _run_with(database: Any, text: str, given: Any) -> None:
    database.register("given", given)
    database.execute(text).fetchall()
    database.unregister("given")

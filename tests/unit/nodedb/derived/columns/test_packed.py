"""Columns that are read from many rows at once have the values that were stored."""

import random

import msgspec
import numpy as np
import pyarrow as pa
import pytest

from nodedb.derived.columns.worker.packed import PADDING, leading_columns

EDGES = [
    s * (1 << bits) + d for bits in (0, 5, 7, 8, 15, 16, 31, 32) for s in (1, -1) for d in (-1, 0)
]
LENGTHS = (0, 1, 31, 32, 128, 255, 256, 32768, 65536)
VALUES = {
    pa.int64(): [*EDGES, (1 << 63) - 1, -(1 << 63)],
    pa.float64(): [0.0, -1.5, 1e300, float("-inf")],
    pa.bool_(): [True, False],
    pa.string(): ["äö€", *("x" * length for length in LENGTHS)],
    pa.binary(): [b"\xc0" * length for length in LENGTHS],
    pa.int32(): [],
}


def read(rows, types):
    stored = [msgspec.msgpack.encode(row) for row in rows]
    data = np.frombuffer(b"".join([*stored, PADDING]), np.uint8)
    found = leading_columns(data, np.cumsum([0, *map(len, stored[:-1])]), types)
    return {at: pa.array(each, types[at]).to_pylist() for at, each in found.items()}


@pytest.mark.parametrize(("row_count", "repeats"), [(1, 1), (300, 1), (50, 3)])
def test_every_form_of_a_plain_value(row_count, repeats):
    rng, kinds = random.Random(row_count), [*VALUES] * repeats
    rows = [[rng.choice([*VALUES[kind], None]) for kind in kinds] for _ in range(row_count)]
    for wanted in (dict(enumerate(kinds)), {4: kinds[4]}):
        assert read(rows, wanted) == {at: [row[at] for row in rows] for at in wanted}


@pytest.mark.parametrize(
    "rest", [[], [[1, 2], 3], [msgspec.msgpack.Ext(1, b"long"), 3], ["text", 3], [1 << 63, 3]]
)
def test_it_stops_at_a_column_that_is_missing_or_not_plain(rest):
    assert read([[1, 2, 3], [4, *rest]], dict.fromkeys(range(3), pa.int64())) == {0: [1, 4]}

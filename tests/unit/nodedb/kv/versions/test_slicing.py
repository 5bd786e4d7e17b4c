"""Slices are bounded by rows and by bytes."""

from itertools import chain

import pytest

from nodedb.kv.keys import index_prefix
from nodedb.kv.leader.commit_batcher import SHARED_BYTES_MAX
from nodedb.kv.versions.slicing import SLICE_BYTES, slices_of
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID


@pytest.mark.parametrize(
    ("index_id", "payload", "count", "lengths"),
    [
        (1, b"", 0, [0]),
        (1, b"", 1500, [1000, 500]),
        (1, b"x" * 100, 1000, [1000]),
        (1, b"x" * (SLICE_BYTES // 4), 9, [4, 4, 1]),
        (1, b"x" * (2 * SLICE_BYTES), 2, [1, 1]),
        (CHUNKS_INDEX_ID, b"", 600, [258, 258, 84]),
    ],
    ids=["none", "deletes", "short", "long", "huge", "deleted chunks"],
)
def test_slices_keep_every_write_in_order(index_id, payload, count, lengths):
    writes = [(0, index_prefix(100, index_id) + b"%d" % n, payload) for n in range(count)]
    slices = list(slices_of(writes, 1000))
    assert list(map(len, slices)) == lengths
    assert list(chain.from_iterable(slices)) == writes


def test_a_step_that_is_cut_by_its_bytes_shares_no_entry():
    assert SLICE_BYTES >= SHARED_BYTES_MAX

"""A table with a serial key fills its leaves, although another index follows it in the space."""

import pytest

from nodedb.kv import group as group_module
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix
from nodedb.kv.log_commands import RowWrites
from nodedb.storage.lmdb_engine import LmdbEngine

ROW_COUNT = 6000
ENTRY_BYTES = 140


@pytest.mark.parametrize("batch_rows", [1, 200, 1500])
def test_ascending_keys_fill_their_leaves(tmp_path, monkeypatch, batch_rows):
    monkeypatch.setattr(group_module, "PERIOD_WRITES", 701)
    engine = LmdbEngine(str(tmp_path), disk_reserve_bytes=0)
    group = DataGroup(1, engine)
    group.rows.put(index_prefix(101, 1) + b"next table", bytes(20))
    for first in range(0, ROW_COUNT, batch_rows):
        writes = [
            (0, index_prefix(100, index_id) + number.to_bytes(8, "big"), bytes(100))
            for number in range(first, first + batch_rows)
            for index_id in (1, 2)
        ]
        for _ in group.apply(RowWrites(group.last_timestamp + 1, 1, writes), 0) or ():
            pass
    engine.commit()
    assert group.rows.count() == 2 * ROW_COUNT + 1
    assert 2 * ROW_COUNT * ENTRY_BYTES / engine.committed_bytes(group.rows.name) > 0.8
    engine.close()

"""An entry whose pages were fetched is applied and saved without faults, on a real file."""

from contextlib import closing

import pytest

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import index_prefix
from nodedb.kv.log_commands import Intent, Outcome, encode_log_command
from nodedb.kv.replication.entry_pages import fetch_now
from nodedb.runtime.system import page_cache
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.unit.nodedb.storage.test_cold_pages import Ticks


def open_engine(path):
    return closing(LmdbEngine(str(path), map_bytes=1 << 26, disk_reserve_bytes=0))


@pytest.mark.parametrize("timestamp", [20, 0], ids=["commit", "abort"])
def test_the_outcome_of_an_intent_that_was_stored_long_ago(tmp_path, timestamp):
    writes = [(0, index_prefix(100, 1) + b"%04d" % n, b"x" * 800) for n in range(1000)]
    with open_engine(tmp_path) as engine:
        group = DataGroup(1, engine)
        group.apply(Intent(5, 10, 1, writes), 0)
        group.save()
    with open_engine(tmp_path) as engine:
        group = DataGroup(1, engine)
        engine.pages.start(Ticks(), lambda _: None, 0)
        page_cache.evict(engine.pages.file.fd)
        engine.pages.may_miss = True
        outcome = Outcome(5, timestamp, is_decision=True)
        fetch_now(group, [(2, 1, encode_log_command(outcome))])
        before = page_cache.major_faults()
        assert group.apply(outcome, 0) is None
        group.save()
        assert page_cache.major_faults() - before < 20
    with open_engine(tmp_path) as engine:
        group = DataGroup(1, engine)
        assert (group.records.intents, group.records.outcome(5)) == ({}, timestamp)

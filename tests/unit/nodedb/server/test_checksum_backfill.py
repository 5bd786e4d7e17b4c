"""The background work that gives checksums to an older store."""

from pathlib import Path
from types import SimpleNamespace

from nodedb.server.checksum_backfill import ChecksumBackfill
from nodedb.storage.lmdb_engine import LmdbEngine
from tests.lib.supervision import StrictSupervisor
from tests.lib.unchecked_store import write_unchecked


def test_it_waits_while_a_snapshot_keeps_freed_pages_from_being_used(tmp_path: Path) -> None:
    write_unchecked(str(tmp_path), {"rows": {b"%04d" % n: bytes(100) for n in range(2000)}})
    engine, due = LmdbEngine(str(tmp_path), disk_reserve_bytes=0), []
    replicator = SimpleNamespace(
        note_local_change=lambda _byte_count: engine.commit(),
        applier=SimpleNamespace(has_room=True),
    )
    timers = SimpleNamespace(
        later=lambda _seconds, step: due.append(step), supervisor=StrictSupervisor()
    )
    snapshot = engine.read_snapshot()
    ChecksumBackfill(engine, replicator, timers).run()
    for _ in range(3):
        due.pop()()
    assert engine.unchecked_count() == 2000
    snapshot.close()
    while due:
        due.pop()()
    assert engine.unchecked_count() == 0
    engine.close()

"""Shrinks the product's thresholds, so that small tables take the paths of large ones."""

import importlib
import sys

SPILLING = {
    "storage.spill.space:SHARE_BYTES_MIN": 500,
    "storage.spill.space:SHARE_BYTES_MAX": 3000,
    "storage.spill.space:RETRY_BYTES": 1000,
    "storage.spill.runs:PAGE_KEYS": 3,
    "storage.spill.loose_writes:TABLE_KEYS_MAX": 9,
    "storage.spill.lane:MERGED_AT_ONCE": 16,
    "storage.spill.lane:MERGED_HISTORY_BYTES": 4000,
    "storage.spill.spilling_list:PAGE_ITEMS": 5,
    "storage.spill.spilling_map:BATCH_KEYS": 20,
    "storage.spill.spilling_map:SEGMENT_KEYS_MIN": 4,
    "storage.spill.spilling_map:RECENT_KEYS": 6,
    "storage.spill.spilling_map:WASTED_PAGES_MAX": 4,
    "storage.spill.spilling_map:RUNS_MAX": 12,
    "storage.spill.spilling_map:PILED_RUNS_MAX": 6,
    "storage.spill.pile:PILE_BYTES": 2000,
}
MINIATURES = {
    "commits": {
        **SPILLING,
        "txn.groups.coordinator:Coordinator.long_keys": 32,
        "txn.groups.coordinator:Coordinator.chunk_keys_max": 16,
        "txn.commit.log_commit:LONG_ROWS": 64,
        "txn.commit.staging:STAGED_WRITES_MIN": 100,
        "txn.buffer.write_buffer:LARGE_KEYS": 48,
        "txn.buffer.unique_checks:UNSPILLED_KEYS_MAX": 1,
        "txn.commit.slices:AHEAD_BYTES": 2000,
        "txn.participants:UNLOCKED_AT_ONCE": 16,
        "session.context.block:PLAIN_WRITES_MAX": 8,
        "kv.group:APPLY_SLICE_ROWS": 16,
        "kv.group:DataGroup.slice_rows": 16,
        "kv.versions.slicing:SLICE_BYTES": 600,
        "kv.versions.slicing:FEW_WRITES": 2,
        "kv.leader.commit_batcher:SHARED_BYTES_MAX": 600,
        "kv.transactions.outcomes:STEP_WRITES": 8,
        "kv.locks.held:BULK_KEYS": 16,
        "kv.leader.pacing:AHEAD_CHUNKS": 3,
        "txn.groups.spilled_keys:CACHED_KEYS": 8,
        "txn.sharding.streamed_writes:UNCHECKED_BYTES": 4096,
    },
    "collection": {
        "txn.snapshots.mvcc_gc:BATCH": 8,
        "txn.snapshots.mvcc_gc:CHUNK_KEYS": 8,
        "txn.snapshots.mvcc_gc:FETCHED_KEYS": 12,
        "txn.snapshots.mvcc_gc:ROUNDS_PER_TTL": 10,
        "kv.replication.applier:COMMIT_INTERVAL_SECONDS": 0.2,
        "kv.replication.applier:BUSY_INTERVAL_SECONDS": 0.1,
    },
    "changes": {
        "derived.fill.snapshot:SMALL_BYTES": 0,
        "derived.fill.batches:BATCH_KEYS": 16,
        "derived.fill.sorted_keys:RUN_RECORDS": 24,
        "derived.fill.sorted_keys:MERGED_RUNS_MAX": 4,
        "derived.fill.changes:LOOKED_UP_ROWS": 4,
        "session.statements.ddl.fill_pace:FillPace.step_bytes": 2048,
        "derived.fill.snapshot:READ_ROWS": 8,
        "derived.index_build.build:BATCH_ROWS": 32,
        "derived.index_build.stretch:PAGE_ROWS": 16,
        "derived.index_build.stretch:UNORDERED_ROWS": 32,
    },
    "values": {
        "storage.codecs.packed_rows:PLAIN_BYTES_MAX": 3,
        "storage.codecs.packed_rows:UNCOMPRESSED_BYTES_MAX": 3,
        "storage.codecs.packed_rows:RECENT_BYTES_MAX": 200,
        "storage.codecs.compression:SHARE_MAX": 10.0,
        "kv.versions.shared:UNSHARED_BYTES_MAX": 0,
        "kv.versions.shared:WHOLE_SHARE_MAX": 0.2,
    },
    "tombstones": {
        "kv.caches.sparse_ranges:TOMBSTONES_MIN": 1,
        "kv.caches.sparse_ranges:_SPARSE_FACTOR": 1,
        "kv.caches.sparse_ranges:_STOPPING_WEIGHT": 2,
        "kv.caches.sparse_ranges:RANGE_BYTES_MAX": 1200,
        "kv.versions.index_ends:PERIOD_WRITES": 31,
    },
}


def shrink(miniature: str) -> None:
    """Set a miniature's constants in this process, also where they have been imported."""
    set_constants(MINIATURES[miniature], setattr)


def set_constants(constants, assign) -> None:
    for place in constants:
        importlib.import_module(f"nodedb.{place.partition(':')[0]}")
    modules = [(vars(each), each) for name, each in sys.modules.items() if name[:7] == "nodedb."]
    for place, value in constants.items():
        path, _, attribute = place.partition(":")
        module = sys.modules[f"nodedb.{path}"]
        kind, _, name = attribute.rpartition(".")
        owner = getattr(module, kind) if kind else module
        usual = getattr(owner, name)
        for each in (owner, *[each for names, each in modules if names.get(name) is usual]):
            assign(each, name, value)

"""Tells the simulated disk of LMDB's writes, which do not pass through Python."""

# Through the engine, which has this path in the older commits that ``bench.instructions`` counts too.
from nodedb.storage.lmdb_engine import LmdbEnvironment
from tests.simulation.whole.system import disk, space


def report_commits() -> None:
    """Call it in a node's process, before the node starts."""
    commit = LmdbEnvironment.commit

    def commit_and_report(environment, txn):
        free_bytes = min(space.free_bytes(), 0)
        writes = commit(environment, txn)
        assert space.free_bytes() >= free_bytes, "a real disk would have refused this commit"
        disk.queue_writes(0 if writes is None else writes.write_count)
        return writes

    LmdbEnvironment.commit = commit_and_report

"""Tells the simulated disk of LMDB's writes, which do not pass through Python."""

from nodedb.storage.lmdb_environment import LmdbEnvironment
from tests.simulation.whole.system import disk


def report_commits() -> None:
    """Call it in a node's process, before the node starts."""
    commit = LmdbEnvironment.commit

    def commit_and_report(environment, txn):
        writes = commit(environment, txn)
        disk.queue_writes(0 if writes is None else writes.write_count)
        return writes

    LmdbEnvironment.commit = commit_and_report

"""Lets simulated nodes read each other's data files, as the processes of one node do.

All simulated machines have their stores on one real disk, so only the choice of an owner differs.
"""

from collections import Counter

from nodedb.server.member.groups.siblings import Siblings
from tests.simulation.whole.miniatures import set_constants
from tests.simulation.whole.world import until

BEGUN = "reading its rows in the data file of node"
SMALL_TAILS = {
    "txn.snapshots.readers:BUSY_COUNT": 2,
    "kv.changes.write_tail:KEPT_BYTES": 30_000,
    "kv.changes.write_tail:BULK_BYTES": 3000,
}
FAULTS = (
    *("kill", "pause", "drain", "cut", "slow_link", "slow_disk", "stalled_disk", "clock_jump"),
    *("join", "limited_writes", "slow_reads"),
)
FAULTS_WITH_COPIES = "decommission", "rot"
"""The others lose power or replace a store, which no reader of the same machine would survive."""


def share_files(is_sibling=None) -> None:
    """Call it in each new process. An owner then waits for a paused reader, and never kills it."""

    Siblings._is_sibling = is_sibling or (lambda own, node_id: node_id != own._member.node_id)
    set_constants({"storage.sharing.reader_locks:FROZEN_SECONDS": 1000.0}, setattr)


async def await_empty_first_group(cluster) -> None:
    """Every process has a replica of that group, so its rows need no reader."""

    async def is_empty() -> bool:
        return not (await cluster.nodes[0].query("SHOW RAFT GROUPS"))[1]["vshards"]

    await until(is_empty, 120, "first group without rows")


async def count_reads(cluster) -> Counter[str]:
    """Count the readings in all logs, and the granted reads of the processes that still run."""
    counts = Counter(readings=sum(each.log().count(BEGUN) for each in cluster.world.machines))
    for node in cluster.nodes:
        counts["granted reads"] += int((await node.metrics())["nodedb_replica_reads_total"])
    return counts


def shrink_tails() -> None:
    set_constants(SMALL_TAILS, setattr)

"""Checks that say whether memory or the disk limits a node. Most go by its last minute."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.facts import ClusterFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight, size_words

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import ExaminedNode, GatheredFacts
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[ClusterFacts]()
_FAST_FLUSH_MS: Final = 1.0
"""Below this, a faster disk would gain little, however many flushes there are."""
_READERS: Final = "Order nodedb_internal.statement_costs by disk_read_bytes to see what reads most."


def _waits_for_reads(node: ExaminedNode, limits: DoctorThresholds) -> bool:
    return (node.disk_read_waiters or 0) > limits.read_waiters


@CHECKS.finds("a node that often waits for rows that are not in memory")
def cold_reads(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if not _waits_for_reads(node, limits):
            continue
        data, room = node.data_bytes or 0, node.cache_room_bytes or 0
        summary = (
            f"node {node.node_id} reads {(node.disk_read_bytes_per_second or 0) / 2**20:.1f} MiB "
            f"a second from disk, and {node.disk_read_waiters:.1f} requests wait for that on "
            f"average; it has {size_words(data)} of data, and {size_words(room)} of memory for them"
        )
        if data > room:
            weight = FindingWeight.WARNING
            advice = (
                "Memory is the limit. Give the machine or the container more, or spread the rows "
                "over more nodes; raising --memory-bytes does not help. A statement that scans a "
                "large table may lack an index."
            )
        else:
            weight = FindingWeight.NOTE
            advice = (
                "The data would fit, so this passes after a start. If it lasts, other programs "
                "take the machine's memory: move them away."
            )
        yield DoctorFinding(weight, summary, f"{advice} {_READERS}", node_id=node.node_id)


@CHECKS.finds("a disk whose reads take long, while statements wait for them")
def reads_slow(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        if (node.disk_read_ms or 0) > limits.read_ms and _waits_for_reads(node, limits):
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"a read from the disk of node {node.node_id} takes {node.disk_read_ms:.0f} ms",
                "The disk is the limit: it is slow, or has used up its IOPS or its throughput. "
                "Raise those, move the store to an SSD, or add memory so that less is read."
                + " But first give the node more processor time, whose lack slows reads too."
                * bool(node.cpu_starved),
                node_id=node.node_id,
            )


@CHECKS.finds("a log whose flushes take long, or follow each other without a pause")
def disk_slow(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for node in cluster.nodes:
        flush_ms, percent = node.log_flush_ms or 0, node.log_flush_percent or 0
        if flush_ms > limits.flush_ms:
            yield DoctorFinding(
                FindingWeight.WARNING,
                f"a flush of the log of node {node.node_id} takes {flush_ms:.0f} ms",
                "Each commit waits for one. Move other writers off that disk, or the store to a "
                "faster one.",
                node_id=node.node_id,
            )
        elif flush_ms >= _FAST_FLUSH_MS and percent > 100 * limits.flush_share:
            yield DoctorFinding(
                FindingWeight.NOTE,
                f"node {node.node_id} flushes its log {percent:.0f} % of the time, and a flush "
                f"takes {flush_ms:.1f} ms",
                "The disk sets the time of a commit. Concurrent commits share a flush, so more "
                "clients or larger transactions get more done. Only a faster disk speeds up one.",
                node_id=node.node_id,
            )


@CHECKS.finds("a disk that takes fewer writes than the clients cause, so that they are slowed down")
def disk_overloaded(
    cluster: ClusterFacts, _facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    # Writers pause at the nodes that coordinate them, whichever replica's disk is the cause.
    paused = sum(node.throttled_writers or 0 for node in cluster.nodes)
    for node in cluster.nodes:
        if (percent := node.disk_overloaded_percent or 0) > 100 * limits.overload_share:
            pauses = (
                f"{paused:.2g} writers are paused on average"
                if paused
                else "no writer has had to pause"
            )
            yield DoctorFinding(
                FindingWeight.WARNING if paused else FindingWeight.NOTE,
                f"the disk of node {node.node_id} is behind with its checkpoints {percent:.0f} % "
                f"of the time, at {node.disk_writes_per_second or 0:.0f} writes a second; "
                f"{pauses}",
                "The disk is the limit, for all groups with a replica there. Raise its IOPS, or "
                "cause fewer scattered writes: drop unused indexes, and prefer ascending keys to "
                "random ones.",
                node_id=node.node_id,
            )

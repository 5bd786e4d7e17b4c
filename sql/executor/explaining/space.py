"""What EXPLAIN ANALYZE says of the memory and the disk that a node took, in PostgreSQL's words."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.executor.aggregate import AggregateNode
from sql.executor.joins.hash_join import HashJoinNode
from sql.executor.set_operations import DistinctNode
from sql.executor.sort import SortNode

if TYPE_CHECKING:
    from sql.executor.explaining.formats import Properties
    from sql.executor.node import Measure, PlanNode


def space_properties(node: PlanNode, measure: Measure) -> Properties:
    """Return the properties of the formats for programs; none of nodes that hold nothing."""
    memory, disk = kilobytes(measure.memory_bytes), kilobytes(measure.disk_bytes)
    if type(node) is SortNode:
        method = "top-N heapsort" if node.bound else "quicksort"
        if disk:
            return {
                "Sort Method": "external merge",
                "Sort Space Used": disk,
                "Sort Space Type": "Disk",
            }
        return {"Sort Method": method, "Sort Space Used": memory, "Sort Space Type": "Memory"}
    if isinstance(node, HashJoinNode):
        return {"Hash Batches": measure.parts, "Peak Memory Usage": memory}
    if type(node) in {AggregateNode, DistinctNode} and node.title() != "Aggregate":
        found: dict[str, Any] = {"HashAgg Batches": measure.parts, "Peak Memory Usage": memory}
        return found | {"Disk Usage": disk}
    return {}


def space_line(node: PlanNode, measure: Measure) -> str:
    """Return the same as a line of the text format, "" for nothing."""
    found = space_properties(node, measure)
    if "Sort Method" in found:
        kind, used = found["Sort Space Type"], found["Sort Space Used"]
        return f"Sort Method: {found['Sort Method']}  {kind}: {used}kB"
    if not found:
        return ""
    batches = found.get("HashAgg Batches", found.get("Hash Batches"))
    line = f"Batches: {batches}  Memory Usage: {found['Peak Memory Usage']}kB"
    return line + (f"  Disk Usage: {found['Disk Usage']}kB" if found.get("Disk Usage") else "")


def kilobytes(count: int) -> int:
    """Return a count of bytes in kilobytes, rounded up."""
    return -(-count // 1024)

"""Measures a table, and refuses a second copy of it that would not fit on the disks."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from cluster.metadata.settings import value_of
from cluster.metadata.slots import needed_above
from nodedb.derived.fill.snapshot import SMALL_BYTES
from nodedb.session.statements.admin.node_reports import quick_reports
from nodedb.session.statements.admin.range_rows import report_load
from nodedb.session.statements.views.sizes import stored_bytes
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.catalog.descriptor import Table

PAGE_SLACK: Final = 1.5
"""What keys and values take in the storage engine's pages, in multiples of their bytes."""
_MIB: Final = 1 << 20


def home_table_bytes_max(node: NodeContext) -> int:
    """Return the size above which a table has outgrown its home; 0 if none ever does."""
    name = "home_table_size_max"
    return int(value_of(name, node.metadata.cluster.setting(name))) * _MIB


async def table_bytes(session: SessionContext, table: Table) -> int:
    """Return the bytes of a table's committed rows, long values and indexes, in one replica."""
    relation_ids = (table.id, *(index.id for index in table.indexes))
    return await stored_bytes(session, relation_ids, with_long_values=True)


async def require_room(
    session: SessionContext, copies: Sequence[tuple[Table, int]], action: str
) -> None:
    """Raise DiskFull (53100) unless each machine has space for its part of some new storages.

    Each table comes with its future home. A node that does not answer is left out. It refuses rows
    by itself if it has no space.
    """
    node = session.node
    node.ensure_free_space()
    sizes = [(await table_bytes(session, table), home) for table, home in copies]
    if sum(byte_count for byte_count, _ in sizes) <= SMALL_BYTES:
        return
    answers = await quick_reports(session, "load", report_load, warns=False)
    cluster = node.metadata.cluster
    owners = cluster.vshard_groups()
    shares: Counter[int] = Counter()
    for byte_count, home in sizes:
        counts = Counter([owners[home]] if home else owners[:VSHARD_COUNT])
        shares.update({group: byte_count * n // counts.total() for group, n in counts.items()})
    # While there is a replication slot, the journal holds the rows once more.
    factor = PAGE_SLACK * (1 if needed_above(cluster) is None else 2)
    reports = [report for report, _ in answers if report and report.store_use.taken_bytes]
    held: Counter[int] = Counter()
    for report in reports:
        held[cluster.machine_of(report.node_id)] += sum(shares[s.group_id] for s in report.stored)
    for report in reports:
        needed = factor * held[cluster.machine_of(report.node_id)]
        if needed > (left := report.store_use.left_bytes):
            raise DiskFull(
                f'could not {action} table "{copies[0][0].name}": no space left',
                detail=f"Node {report.node_id} needs {needed / _MIB:.1f} MiB for the new copy of"
                f" the rows, and has {left / _MIB:.1f} MiB.",
                hint="Free disk space. The old copy stays until no snapshot can need it.",
            )

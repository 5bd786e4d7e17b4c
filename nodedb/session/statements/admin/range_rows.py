"""SHOW RANGES: where each vshard is, how much it holds, and how often it is asked for.

``requests_total`` is since the start of each node that answers, ``qps`` and ``p99_latency_ms`` are
of the last 5 to 10 seconds; what a request is, says
``nodedb.session.context.statistics.vshard_load``. They add up over the nodes, for leaders change.
Rows and bytes are those that the leaseholder has, else those of another replica. The homes follow
the 1,024 vshards of hashed tables.
"""

from __future__ import annotations

from itertools import chain, zip_longest
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT, VSHARD_LIMIT
from nodedb.kv.group import DataGroup
from nodedb.runtime.latency import quantile_ms
from nodedb.session.context.reports import AppliedLog, LoadReport, Stored
from nodedb.session.context.statistics.vshard_load import by_vshard
from nodedb.session.statements.admin.home_names import home_names
from nodedb.session.statements.admin.node_reports import reports

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row

_SHARE: Final = 0.99


async def range_rows(session: SessionContext) -> list[Row]:
    """Return a row for each vshard."""
    return rows_of(session.node, await reports(session, "load", report_load))


def rows_of(node: NodeContext, found: list[LoadReport]) -> list[Row]:
    """Make the rows of what the nodes have reported, this one first."""
    view, names = node.cluster, home_names(node.metadata)
    stored: dict[int, Stored] = {}
    for group in chain.from_iterable(report.stored for report in found):  # This node's come first.
        if group.is_leader or group.group_id not in stored:
            stored[group.group_id] = group
    # Each list ends with the last home that its node has counted something for.
    totals = [sum(counts) for counts in zip_longest(*(each.totals for each in found), fillvalue=0)]
    rates = _rates(found)
    times = _times(found)
    places: dict[int, tuple[int, str]] = {}
    rows: list[Row] = []
    for vshard in range(VSHARD_COUNT + len(names)):
        group_id = view.group_of_vshard(vshard)
        if group_id not in places:
            replicas = ", ".join(map(str, view.replicas_of_group(group_id)))
            places[group_id] = (view.leader_of_group(group_id), replicas)
        replica = stored.get(group_id)
        rows.append(
            (
                vshard,
                group_id,
                *places[group_id],
                rates[vshard],
                times.get(vshard),
                _count_of(totals, vshard),
                None if replica is None else _count_of(replica.keys, vshard),
                None if replica is None else _count_of(replica.bytes, vshard),
                names.get(vshard),
            )
        )
    return rows


def _count_of(counts: list[int], vshard: int) -> int:
    return counts[vshard] if vshard < len(counts) else 0


def _rates(found: Iterable[LoadReport]) -> list[float]:
    """Return requests per second."""
    rates = [0.0] * VSHARD_LIMIT
    for report in found:
        for vshard, histogram in by_vshard(report.recent).items():
            rates[vshard] += sum(histogram) / max(report.seconds, 0.001)
    return rates


def _times(found: Iterable[LoadReport]) -> dict[int, float]:
    """Return the 99th percentile of what was recent, in milliseconds."""
    cells: dict[int, int] = {}
    for report in found:
        for cell, count in report.recent.items():
            cells[cell] = cells.get(cell, 0) + count
    return {vshard: quantile_ms(each, _SHARE) for vshard, each in by_vshard(cells).items()}


async def report_load(node: NodeContext) -> LoadReport:
    """Return what a node has served, and what it stores."""
    seconds, recent = node.statements.load.recent()
    count = VSHARD_COUNT + len(node.metadata.cluster.homes)
    stored = [
        Stored(
            group_id, replica.core.is_leader, group.vshard_keys[:count], group.vshard_bytes[:count]
        )
        for group_id, replica in node.transactions.replicator.replicas.items()
        if isinstance(group := replica.machine, DataGroup)
    ]
    return LoadReport(
        node.statements.load.totals(),
        seconds,
        recent,
        stored,
        node.node_id,
        node.statements.load.cpu_share(),
        node.transactions.relocation_status(),
        node.transactions.replicator.retention.store_use,
        tuple(
            AppliedLog(group_id, replica.applied_index, replica.machine.journal.byte_count)
            for group_id, replica in node.transactions.replicator.replicas.items()
            if isinstance(replica.machine, DataGroup)
        ),
        node.statements.load.tenant_rates(),
    )

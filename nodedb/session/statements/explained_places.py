"""What EXPLAIN adds in a cluster: where a plan's tables are, and what was asked of other nodes.

Every format shows the same properties. The text format has a line for each, below the plan.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.follower_read import Strong
from cluster.metadata.oracle import physical_ms
from nodedb.runtime.clock import sql_timestamp
from nodedb.session.statements.admin.home_names import home_names
from sql.types.catalog import TIMESTAMPTZ
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.statistics.traffic import Traffic
    from sql.executor.explaining.formats import Properties
    from sql.executor.explaining.options import ExplainOptions


def place_properties(
    session: SessionContext,
    options: ExplainOptions,
    relation_ids: Collection[int],
    within: Confinement,
    traffic: Mapping[int, Traffic],
    *,
    is_at_follower: bool = False,
) -> Properties:
    """Return the properties that the options ask for, without those that have nothing to say."""
    found: Properties = {}
    if options.analyze and is_at_follower:
        found["Follower Read"] = f"strong, on node {session.node.node_id} (follower)"
    elif options.analyze and (replica := _replica(session)):
        found["Follower Read"] = replica
    if (options.analyze or options.verbose) and (homes := _homes(session, relation_ids)):
        found["Homes"] = homes
    if (options.analyze or options.verbose) and (
        tenants := _tenants(session, relation_ids, within)
    ):
        found["Tenants"] = tenants
    if traffic:
        found["Data Groups"] = [
            _data_group(session, group_id, asked, timing=options.timing)
            for group_id, asked in sorted(traffic.items())
        ]
    trips = session.node.transactions.coordination.coordinators.shown_round_trips(
        session.interrupts.round_trips
    )
    if options.analyze and options.summary and trips is not None:
        found["Round Trips"] = trips
    return found


def place_lines(properties: Properties) -> Iterator[str]:
    """Yield the same as lines of the text format."""
    if "Follower Read" in properties:
        yield f"Follower Read: {properties['Follower Read']}"
    for home in properties.get("Homes", ()):
        yield "Home {Name}: vshard={Vshard} group={Group} node={Node}".format_map(home)
    for tenant in properties.get("Tenants", ()):
        place = "vshard={Vshard} group={Group} node={Node}".format_map(tenant)
        yield f"One Tenant of {', '.join(tenant['Tables'])}: {place}"
    for group in properties.get("Data Groups", ()):
        line = "Data Group {Group}: node={Node} requests={Requests} rows={Rows} bytes={Bytes}"
        line = line.format_map(group)
        if "Pushed" in group:
            line += f" pushed={','.join(group['Pushed'])}"
        if "Groups" in group:
            line += f" groups={group['Groups']}"
        yield f"{line} time={group['Time']:.3f} ms" if "Time" in group else line
    if "Round Trips" in properties:
        yield f"Round Trips: {properties['Round Trips']}"


def _replica(session: SessionContext) -> str:
    """Tell whose rows were read, where that may differ from statement to statement."""
    timestamp, node_id = session.block.read_timestamp, session.node.node_id
    is_leader = bool(session.node.transactions.leader_term)
    if timestamp:
        at_us = sql_timestamp(physical_ms(timestamp) * 1000)
        at = text_output(TIMESTAMPTZ, session.settings.format)(at_us)
        return f"as of {at}, on node {node_id} ({'leader' if is_leader else 'follower'})"
    if session.settings.read_level == Strong():
        return ""
    return f"none, newest rows on node {node_id} (leader)"


def _homes(session: SessionContext, relation_ids: Iterable[int]) -> list[Properties]:
    """Tell where the homes of a plan's tables are, if the cluster has several data groups."""
    node = session.node
    tables = filter(None, map(session.catalog().snapshot.table, relation_ids))
    homes = sorted({table.home for table in tables} - {0})
    if not homes or not node.metadata.cluster.has_several_groups:
        return []
    names, leader_of = home_names(node.metadata), node.cluster.leader_of_group
    return [
        {"Name": names[home], "Vshard": home, "Group": group_id, "Node": leader_of(group_id)}
        for home, group_id in zip(homes, map(node.cluster.group_of_vshard, homes), strict=True)
    ]


def _tenants(
    session: SessionContext, relation_ids: Iterable[int], within: Confinement
) -> list[Properties]:
    """Tell the same of the tenants to which tables are confined."""
    cluster, leader_of = session.node.cluster, session.node.cluster.leader_of_group
    if not session.node.metadata.cluster.has_several_groups:
        return []
    names: dict[int, set[str]] = {}
    for table in filter(None, map(session.catalog().snapshot.table, relation_ids)):
        if (tenant := within.tenants.get(table.storage_id)) is not None:
            names.setdefault(tenant.vshard, set()).add(table.name)
    return [
        {"Tables": sorted(names[each]), "Vshard": each, "Group": group, "Node": leader_of(group)}
        for each, group in zip(names, map(cluster.group_of_vshard, names), strict=True)
    ]


def _data_group(
    session: SessionContext, group_id: int, asked: Traffic, *, timing: bool
) -> Properties:
    """Tell what a data group was asked for, and on which node."""
    found: Properties = {
        "Group": group_id,
        "Node": session.node.cluster.leader_of_group(group_id),
        "Requests": asked.request_count,
        "Rows": asked.row_count,
        "Bytes": asked.byte_count,
    }
    if asked.pushed:
        found["Pushed"] = sorted(asked.pushed)
    if asked.group_count:
        found["Groups"] = asked.group_count
    if timing:
        found["Time"] = round(asked.seconds * 1000, 3)
    return found

"""The rows of ``nodedb_internal.database_localities`` and ``nodedb_internal.localities``."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP, VSHARD_COUNT
from cluster.membership.localities import groups_stopped_by, tiers_of
from cluster.metadata.reservations import ANYWHERE
from nodedb.session.statements.admin.localities import (
    constraint_of,
    databases_of_homes,
    lack_of_nodes,
    machine_localities,
)
from sql.catalog.descriptor import Database, Table
from sql.catalog.options.localities import LOCALITY_SETTINGS, hashed_tables

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.types.base import Row


def database_locality_rows(session: SessionContext) -> list[Row]:
    """Return what each database asks for, where its homes are, and what is amiss."""
    node = session.node
    homes = _groups_of_homes(node)
    rows: list[Row] = []
    for database in sorted(node.metadata.catalog.all(Database), key=lambda each: each.name):
        groups = homes.get(database.id, set())
        problem = "; ".join(_problems(node, database, groups))
        rows.append(
            (
                database.name,
                *(dict(database.settings).get(name) or None for name in LOCALITY_SETTINGS),
                _listed(sorted(groups)),
                _places(node, map(node.cluster.leader_of_group, groups)),
                _places(node, _holders(node, groups)),
                not problem,
                problem or None,
            )
        )
    return rows


def _problems(node: NodeContext, database: Database, groups: set[int]) -> Iterator[str]:
    constraint, members = constraint_of(database), node.metadata.cluster.nodes
    if constraint == ANYWHERE:
        return
    if lack := lack_of_nodes(node, constraint):
        yield lack
    localities = {node_id: member.locality for node_id, member in members.items()}
    holders = _holders(node, groups) & localities.keys()
    if outside := sorted(n for n in holders if not constraint.may_hold(localities[n])):
        nodes = f"node{'s' * (len(outside) > 1)} {_listed(outside)}"
        yield f"replicas are outside its locality, on {nodes}"
    for group_id in sorted(groups):
        if not (leader := node.cluster.leader_of_group(group_id)):
            yield f"group {group_id} has no leader"
        elif not constraint.may_lead(localities.get(leader, ())):
            yield f"node {leader} leads group {group_id} from outside its locality"
    if constraint.replicas and hashed_tables(node.metadata.catalog, database.id):
        yield "it has hashed tables or large objects, which are in every locality"


def locality_rows(session: SessionContext) -> list[Row]:
    """Return each locality of any tier, with what would stop without its nodes."""
    node = session.node
    cluster, catalog = node.metadata.cluster, node.metadata.catalog
    machines, hashed = machine_localities(node), Counter(cluster.hashed_groups())
    needs = _groups_of_homes(node)
    for database_id in {
        catalog.database_of(t) for t in catalog.all(Table) if not t.home and t.foreign is None
    }:
        needs.setdefault(database_id, set()).update(hashed)
    rows: list[Row] = []
    for locality in tiers_of(machines):
        stopped = groups_stopped_by(cluster, locality)
        # No transaction commits without the leader of these two, who hands out the timestamps.
        stops_all = not stopped.isdisjoint((METADATA_GROUP, FIRST_DATA_GROUP))
        names = [
            database.name
            for database in catalog.all(Database)
            if database.id in needs and (stops_all or needs[database.id] & stopped)
        ]
        rows.append(
            (
                ",".join(locality),
                sum(each[: len(locality)] == locality for each in machines),
                stops_all,
                _listed(sorted(stopped)),
                sum(hashed[group_id] for group_id in stopped) / VSHARD_COUNT,
                _listed(sorted(names)),
            )
        )
    return rows


def _groups_of_homes(node: NodeContext) -> dict[int, set[int]]:
    """Return the groups that have each database's homes."""
    cluster = node.metadata.cluster
    groups: dict[int, set[int]] = {}
    for vshard, database_id in databases_of_homes(cluster, node.metadata.catalog).items():
        groups.setdefault(database_id, set()).add(cluster.group_of_vshard(vshard))
    return groups


def _holders(node: NodeContext, groups: Iterable[int]) -> set[int]:
    records = node.metadata.cluster.groups
    return {node_id for g in groups if g in records for node_id in records[g].replicas}


def _places(node: NodeContext, node_ids: Iterable[int]) -> str | None:
    members = node.metadata.cluster.nodes
    places = {",".join(members[node_id].locality) for node_id in node_ids if node_id in members}
    return "; ".join(sorted(places - {""})) or None


def _listed(items: Iterable[object]) -> str | None:
    return ", ".join(map(str, items)) or None

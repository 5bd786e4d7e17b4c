"""Connects the localities that databases ask for with the groups that are reserved for them.

The catalog is the only record of what a database asks for. The metadata leader derives each home's
constraint from it, and moves the homes that are in the wrong group. So a change is transactional,
and RESET, RENAME, DROP and a restore need no code of their own.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import VSHARD_COUNT
from cluster.membership.localities import tiers_of, voting_machines
from cluster.membership.spreading import copies_wanted
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint, reservations
from cluster.rebalance.reserved import ConstrainedVshards
from nodedb.backup.catalog.saved import STAGING_DATABASE
from sql.catalog.descriptor import Database, Schema, Sequence, Table
from sql.catalog.options.localities import LEADER_LOCALITY, REPLICA_LOCALITY, locality_items
from sql.errors import InvalidParameterValue, ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from cluster.membership.localities import Locality
    from cluster.metadata.data import ClusterData
    from nodedb.session.context.context import NodeContext
    from sql.catalog.descriptor import AnyDescriptor
    from sql.catalog.snapshot import CatalogSnapshot


def constraint_of(database: AnyDescriptor | None) -> LocalityConstraint:
    """Return what a database asks for."""
    return LocalityConstraint(
        locality_items(database, LEADER_LOCALITY), locality_items(database, REPLICA_LOCALITY)
    )


def constrained_databases(catalog: CatalogSnapshot) -> list[Database]:
    """Return the databases that ask for a locality."""
    return [each for each in catalog.all(Database) if constraint_of(each) != ANYWHERE]


def machine_localities(node: NodeContext) -> list[Locality]:
    """Return the locality of each machine that may vote."""
    return list(voting_machines(node.metadata.cluster).values())


def can_reserve(node: NodeContext, constraint: LocalityConstraint) -> bool:
    """Tell whether some node with a locality could hold a group for a constraint."""
    has_nodes = any(each and constraint.may_hold(each) for each in machine_localities(node))
    return constraint != ANYWHERE and has_nodes


def databases_of_homes(cluster: ClusterData, catalog: CatalogSnapshot) -> dict[int, int]:
    """Return the database of each home that is in use, by its vshard.

    A home whose schema was dropped may still hold a table that was moved to another schema.
    """
    found = {table.home: catalog.database_of(table) for table in catalog.all(Table)}
    found |= {each.home: catalog.database_of(each) for each in catalog.all(Sequence)}
    for vshard, home in enumerate(cluster.homes, VSHARD_COUNT):
        if (owner := catalog.get(home.owner_id)) is not None:
            found[vshard] = owner.database_id if isinstance(owner, Schema) else owner.id
    staging = catalog.database(STAGING_DATABASE)
    return {
        vshard: database_id
        for vshard, database_id in found.items()
        if vshard and (staging is None or database_id != staging.id)
    }


def constrained_vshards(node: NodeContext) -> ConstrainedVshards:
    """Return the constraint of every vshard.

    A home keeps that of its group if it has no database yet, as during a restore, or if no node
    could meet its database's.
    """
    cluster, catalog = node.metadata.cluster, node.metadata.catalog
    reserved = reservations(cluster)
    owners = [cluster.wanted.get(*placed) for placed in enumerate(cluster.vshard_groups())]
    constraints = [ANYWHERE] * VSHARD_COUNT
    constraints += [reserved.get(owner, ANYWHERE) for owner in owners[VSHARD_COUNT:]]
    if reserved or constrained_databases(catalog):
        for vshard, database_id in databases_of_homes(cluster, catalog).items():
            constraint = constraint_of(catalog.get(database_id))
            if vshard < len(owners) and (constraint == ANYWHERE or can_reserve(node, constraint)):
                constraints[vshard] = constraint
    return ConstrainedVshards(owners, constraints, reserved)


def check_locality(node: NodeContext, database: Database, name: str) -> None:
    """Refuse a database's new setting ``name`` unless the cluster can meet it (22023, 55000)."""
    machines, items = machine_localities(node), locality_items(database, name)
    invalid = f'invalid value for parameter "{name}": "{dict(database.settings)[name]}"'
    if not any(map(LocalityConstraint(items).may_lead, machines)):
        known = "; ".join(",".join(each) for each in tiers_of(machines))
        raise InvalidParameterValue(
            invalid,
            detail="No voting node has this locality.",
            hint=f"Available localities: {known}."
            if known
            else "No node has a locality. Start the nodes of a cluster with --locality key=value.",
        )
    constraint = constraint_of(database)
    if not any(map(constraint.may_lead, machines)):
        raise InvalidParameterValue(
            invalid,
            detail=f'No voting node lets database "{database.name}" have its {constraint}.',
            hint="The leader is one of the replicas. Reset the other setting first.",
        )
    if name == REPLICA_LOCALITY and (lack := lack_of_nodes(node, constraint)):
        raise ObjectNotInPrerequisiteState(
            lack, hint=f"Add nodes there, or set only {LEADER_LOCALITY}."
        )


def lack_of_nodes(node: NodeContext, constraint: LocalityConstraint) -> str:
    """Say why the cluster's nodes cannot meet a constraint; "" if they can."""
    machines, copies = machine_localities(node), copies_wanted(node.metadata.cluster)
    if not any(map(constraint.may_lead, machines)):
        return f"no voting node allows {constraint}"
    if (count := sum(map(constraint.may_hold, machines))) < copies:
        place = ",".join(constraint.replicas)
        return f"{place} has nodes for only {count} of {copies} replicas"
    return ""


def refuse_last_node(node: NodeContext, machine_id: int) -> None:
    """Raise 55000 if a machine's replicas of a confined database would have nowhere to go."""
    machines = voting_machines(node.metadata.cluster)
    leaving = machines.pop(machine_id, None)
    copies = min(copies_wanted(node.metadata.cluster), len(machines))
    for database in constrained_databases(node.metadata.catalog):
        constraint = constraint_of(database)
        is_holder = leaving is not None and constraint.replicas and constraint.may_hold(leaving)
        if is_holder and sum(map(constraint.may_hold, machines.values())) < copies:
            raise ObjectNotInPrerequisiteState(
                f'node {machine_id} is needed for the replicas of database "{database.name}" in '
                f"{','.join(constraint.replicas)}",
                hint=f"Add a node there first, or reset {REPLICA_LOCALITY}.",
            )

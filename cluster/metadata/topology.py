"""A member's life cycle in the metadata group: join, update, promote, decommission, leave.

States: ``learner`` after the join, ``active`` once it has caught up, ``draining`` while an operator
has it decommissioned, ``decommissioned`` when it holds no replica. Only an operator's command makes
a draining node active again: no sign of life does.

A node id belongs to one store for ever. A store that lost its data comes back with another store
id, and must not vote under the old node id: it has forgotten what it promised (PROTOCOL rule 36 is
about a promise of seconds, the vote and the log are for ever).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster import features
from cluster.ids import METADATA_GROUP
from cluster.metadata.data import NodeRecord
from cluster.metadata.outcome import APPLIED, CommandRefused

if TYPE_CHECKING:
    from cluster.metadata.command import (
        FinishDecommission,
        NodeJoin,
        NodeLeave,
        NodeUpdate,
        PromoteToActive,
        Recommission,
        StartDecommission,
    )
    from cluster.metadata.data import ClusterData, GroupRecord, NodeState
    from cluster.metadata.outcome import Outcome

METADATA_VOTERS_MIN: Final = 3


def join(data: ClusterData, command: NodeJoin, index: int) -> Outcome:
    """Admit a node as learner; a repeated join of the same store is as good as an update."""
    node_id = command.node_id
    if node_id <= 0:
        return CommandRefused(f"invalid node_id {node_id}: it must be above 0", "limit")
    version = data.cluster_version
    if features.ORDERED_RAISE.is_active(version) and command.wire_version < version:
        return CommandRefused(
            f"node {node_id} speaks wire version {command.wire_version} only, and the cluster "
            f"version is {version}: upgrade the node",
            "state",
        )
    known = data.nodes.get(node_id)
    if known is not None:
        return _rejoin(data, known, command, index)
    if node_id in data.removed:
        return CommandRefused(
            f"node_id {node_id} was removed from the cluster; "
            "move its store aside, and start the node with another node_id",
            "conflict",
        )
    taken = _taken_addresses(data, command)
    if taken is not None:
        return taken
    data.last_join_order += 1
    data.nodes[node_id] = _record(command, "learner", data.last_join_order, index)
    data.topology_version = index
    return APPLIED


def _rejoin(data: ClusterData, known: NodeRecord, command: NodeJoin, index: int) -> Outcome:
    node_id = command.node_id
    if known.rpc_address != command.rpc_address:
        return CommandRefused(
            f"node_id {node_id} already registered with different address {known.rpc_address} "
            f"(request: {command.rpc_address})",
            "conflict",
        )
    return _renew(data, known, command, index)


def update(data: ClusterData, command: NodeUpdate, index: int) -> Outcome:
    """Take what a member says of itself after a restart."""
    known = data.nodes.get(command.node_id)
    if known is None:
        return _no_such_node(data, command.node_id)
    return _renew(data, known, command, index)


def _renew(
    data: ClusterData, known: NodeRecord, command: NodeJoin | NodeUpdate, index: int
) -> Outcome:
    node_id = command.node_id
    if known.store_id != command.store_id:
        return CommandRefused(
            f"node_id {node_id} is registered with store {known.store_id}, not with store "
            f"{command.store_id}: a store that lost its data must join under another node_id",
            "conflict",
        )
    if known.state == "decommissioned":
        return CommandRefused(f"node_id {node_id} was decommissioned", "state")
    if command.incarnation < known.incarnation:
        return CommandRefused(
            f"node_id {node_id} has started again since: incarnation {command.incarnation} is "
            f"below {known.incarnation}",
            "conflict",
        )
    taken = _taken_addresses(data, command)
    if taken is not None:
        return taken
    renewed = _record(command, known.state, known.join_order, known.changed_index)
    if renewed != known:
        data.nodes[node_id] = replace(renewed, changed_index=index)
        data.topology_version = index
    return APPLIED


def promote(data: ClusterData, command: PromoteToActive, index: int) -> Outcome:
    """Make a learner active; an active node stays so, a draining one is not helped by this."""
    known = data.nodes.get(command.node_id)
    if known is None:
        return _no_such_node(data, command.node_id)
    if known.state == "active":
        return APPLIED
    if known.state != "learner":
        return CommandRefused(
            f"node {known.node_id} is {known.state}: only recommissioning makes it active again",
            "state",
        )
    return _become(data, known, "active", index)


def start_decommission(data: ClusterData, command: StartDecommission, index: int) -> Outcome:
    """Let a node drain, unless its groups would then have too few nodes to live on."""
    refused = check_decommission(data, command)
    if refused is not None:
        return refused
    known = data.nodes[command.node_id]
    return APPLIED if known.state == "draining" else _become(data, known, "draining", index)


def processes_of(data: ClusterData, node_id: int) -> list[int]:
    """Return the members that an operator's id stands for: a node's processes, in order."""
    return [node_id, *(n for n in sorted(data.nodes) if n != node_id == data.machine_of(n))]


def check_decommission(data: ClusterData, command: StartDecommission) -> CommandRefused | None:
    """Say why a node cannot go now, naming every group that needs it; None if it can."""
    known = data.nodes.get(command.node_id)
    if known is None:
        return _no_such_node(data, command.node_id)
    if known.state == "draining":
        return None
    if known.state == "decommissioned":
        return CommandRefused(f"node {known.node_id} is already decommissioned", "state")
    others = sum(
        node.state == "active"
        for node in data.nodes.values()
        if known.node_id not in (node.node_id, data.machine_of(node.node_id))
    )
    if not others:
        return CommandRefused(f"node {known.node_id} is the only active node", "replicas")
    # Those of a lost node have fewer as it is.
    short = [] if command.lost else _short_groups(data, known)
    if not short:
        return None
    return CommandRefused(
        f"decommissioning node {known.node_id} would leave {', '.join(short)}: add a node first",
        "replicas",
    )


def _short_groups(data: ClusterData, leaving: NodeRecord) -> list[str]:
    """Name the groups that would have too few nodes to vote in them.

    Whether the node votes itself does not matter: that is recorded late, and another one that does
    may be leaving too. The metadata group has five voters where there are nodes for them, and does
    with three. Releases before version 2 decided otherwise, and all replicas have to decide alike.
    """
    if not features.DECOMMISSION_CHECKS.is_active(data.cluster_version):
        others = sum(n.state == "active" and n is not leaving for n in data.nodes.values())
        return [
            f"group {group.group_id} with {others} of {len(group.voters)} replicas"
            for _, group in sorted(data.groups.items())
            if leaving.node_id in group.voters and others < len(group.voters)
        ]
    if leaving.role == "replica" or data.machine_of(leaving.node_id) != leaving.node_id:
        return []
    others = len(
        {
            data.machine_of(node.node_id)
            for node in data.nodes.values()
            if node.state == "active" and node.role != "replica"
        }
        - {leaving.node_id}
    )
    return [
        f"group {group.group_id} with {others} of {len(group.voters)} replicas"
        for _, group in sorted(data.groups.items())
        if others < _needed(data, group)
    ]


def _needed(data: ClusterData, group: GroupRecord) -> int:
    count = len(group.voters)
    if group.group_id == METADATA_GROUP:
        return min(count, METADATA_VOTERS_MIN)
    # The number is even only while a replica moves, as it does to a node that has just joined.
    is_moving = count % 2 == 0 and features.DECOMMISSION_DURING_MOVES.is_active(
        data.cluster_version
    )
    return count - 1 if is_moving else count


def finish_decommission(data: ClusterData, command: FinishDecommission, index: int) -> Outcome:
    """End a decommission: no group may list the node any more."""
    known = data.nodes.get(command.node_id)
    if known is None:
        return _no_such_node(data, command.node_id)
    if known.state == "decommissioned":
        return APPLIED
    if known.state != "draining":
        return CommandRefused(f"node {known.node_id} is {known.state}, not draining", "state")
    held = _still_held(data, known.node_id)
    return held if held is not None else _become(data, known, "decommissioned", index)


def recommission(data: ClusterData, command: Recommission, index: int) -> Outcome:
    """Take back a decommission that has not ended."""
    known = data.nodes.get(command.node_id)
    if known is None:
        return _no_such_node(data, command.node_id)
    if known.state == "active":
        return APPLIED
    if known.state != "draining":
        return CommandRefused(f"node {known.node_id} is {known.state}, not draining", "state")
    return _become(data, known, "active", index)


def leave(data: ClusterData, command: NodeLeave, index: int) -> Outcome:
    """Forget a node that holds nothing; its id and store can never join again."""
    node_id = command.node_id
    known = data.nodes.get(node_id)
    if known is None:
        return APPLIED if node_id in data.removed else _no_such_node(data, node_id)
    if known.state in ("active", "draining") and not command.lost:
        return CommandRefused(f"node {node_id} is {known.state}: decommission it first", "state")
    held = _still_held(data, node_id)
    if held is not None:
        return held
    del data.nodes[node_id]
    data.removed[node_id] = known.store_id
    for scoped in [scoped for scoped in data.settings if scoped[0] == node_id]:
        del data.settings[scoped]
        data.settings_version = index
    data.topology_version = index
    return APPLIED


def _record(
    command: NodeJoin | NodeUpdate, state: NodeState, join_order: int, index: int
) -> NodeRecord:
    return NodeRecord(
        node_id=command.node_id,
        store_id=command.store_id,
        rpc_address=command.rpc_address,
        sql_address=command.sql_address,
        http_address=command.http_address,
        locality=command.locality,
        role=command.role,
        wire_version=command.wire_version,
        spki_pin=command.spki_pin,
        incarnation=command.incarnation,
        state=state,
        join_order=join_order,
        changed_index=index,
    )


def _become(data: ClusterData, known: NodeRecord, state: NodeState, index: int) -> Outcome:
    data.nodes[known.node_id] = replace(known, state=state, changed_index=index)
    data.topology_version = index
    return APPLIED


def _taken_addresses(data: ClusterData, command: NodeJoin | NodeUpdate) -> CommandRefused | None:
    """Refuse the rpc address, or the store, of another member."""
    for node_id, node in sorted(data.nodes.items()):
        if node_id == command.node_id or node.state == "decommissioned":
            continue
        if node.rpc_address == command.rpc_address:
            return CommandRefused(
                f"address {command.rpc_address} already registered with different node_id "
                f"{node_id} (request: {command.node_id})",
                "conflict",
            )
        if command.store_id and node.store_id == command.store_id:
            return CommandRefused(
                f"store {command.store_id} already registered with different node_id {node_id} "
                f"(request: {command.node_id}): was it copied?",
                "conflict",
            )
    return None


def _still_held(data: ClusterData, node_id: int) -> CommandRefused | None:
    held = data.groups_of_node(node_id)
    if not held:
        return None
    names = ", ".join(str(group_id) for group_id in held)
    return CommandRefused(f"node {node_id} still has replicas of groups {names}", "replicas")


def _no_such_node(data: ClusterData, node_id: int) -> CommandRefused:
    if node_id in data.removed:
        return CommandRefused(f"node {node_id} was removed from the cluster", "unknown")
    return CommandRefused(f"node {node_id} does not exist", "unknown")

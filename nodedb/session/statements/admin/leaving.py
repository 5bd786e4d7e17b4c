"""ALTER CLUSTER FORGET, DECOMMISSION and RECOMMISSION NODE: removing nodes, and undoing that.

What is said here is an entry of the metadata group, and no more than its beginning. The leaders of
the groups give the node's replicas to others, one safe step at a time, and the metadata group's
leader ends it (``nodedb.server.member.placement.placing``): so the client may disconnect, and a
statement that is cut short is simply run again.

A multi-process node's id stands for all its processes.

A node that is forgotten is lost for good: its id and store stay banned, because it is unknown what
it has promised as a voter.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.command import Batch, NodeLeave, Recommission, StartDecommission
from cluster.metadata.topology import check_decommission, processes_of
from nodedb.session.context.api import Result
from nodedb.session.statements.admin.localities import refuse_last_node
from sql.errors import (
    InsufficientPrivilege,
    ObjectNotInPrerequisiteState,
    UndefinedObject,
)

if TYPE_CHECKING:
    from cluster.metadata.command import Command
    from cluster.metadata.state import ClusterState
    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.ast.utility import MoveNode

_GONE: Final = ("dead", "left")
_TAG: Final = "ALTER CLUSTER"
PAUSE_SECONDS: Final = 0.1
GROUPS_SECONDS: Final = 60.0
"""How long the groups may take to let go of a lost node."""
NEWCOMER_SECONDS: Final = 8.0
"""Less than commands wait for an answer over HTTP."""


async def move_node(
    session: SessionContext, statement: MoveNode, *, in_multi_statement: bool
) -> Result:
    """Carry one of the three statements out, as far as it begins here.

    Errors: 25001, 42501, 42704 for a node that there is not; 55000 with the reason when a group
    cannot do without it, or its state does not allow it.
    """
    session.require_no_block(_TAG, in_multi_statement=in_multi_statement)
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to execute {_TAG} command")
    if statement.word == "forget":
        await _forget(session, statement.node_id)
        return Result(_TAG)
    told = await go_or_stay(session.node, statement)
    if told:
        session.notice("NOTICE", "00000", told)
    return Result(_TAG)


async def go_or_stay(node: NodeContext, statement: MoveNode) -> str:
    """Begin a decommission, take it back, or say what it would do. Errors: 42704, 55000."""
    node_id = statement.node_id
    cluster = node.metadata.cluster
    if not cluster.nodes and node_id == node.node_id:
        raise ObjectNotInPrerequisiteState(f"node {node_id} is the only one")
    if node_id not in cluster.nodes:
        raise UndefinedObject(f"node {node_id} does not exist")
    meant = _still_there(cluster, node_id) or [node_id]
    if statement.word == "recommission":
        await _order(node, [Recommission(each) for each in meant])
        return ""
    await _await_newcomers(node, node_id)
    cluster = node.metadata.cluster
    refuse_last_node(node, node_id)
    if not statement.is_dry_run:
        await _order(node, [StartDecommission(each) for each in meant])
        return ""
    refused = check_decommission(cluster, StartDecommission(node_id))
    if refused is not None:
        raise ObjectNotInPrerequisiteState(refused.reason)
    names = ", ".join(str(group_id) for group_id in _groups_of(cluster, node_id))
    return f"node {node_id} can go: it has replicas of groups {names or 'none'}"


async def _await_newcomers(node: NodeContext, node_id: int) -> None:
    """Wait for nodes that have just joined, if without them too few would be left.

    A node serves clients a moment before it has caught up and counts for the groups. An operator
    who has seen its ready line is not to be told to add one.
    """
    deadline = node.clock.monotonic() + NEWCOMER_SECONDS
    while refused := check_decommission(node.metadata.cluster, StartDecommission(node_id)):
        newcomers = [
            each.node_id
            for each in node.cluster.nodes()
            if each.state == "learner" and each.liveness not in _GONE
            if each.role != "replica" and node_id not in (each.node_id, each.machine_id)
        ]
        if refused.code != "replicas" or not newcomers:
            return
        if node.clock.monotonic() > deadline:
            raise ObjectNotInPrerequisiteState(
                f"node {node_id} is needed until node {newcomers[0]} has caught up",
                hint="Try again when SHOW NODES shows that node as active.",
            )
        await node.transactions.pause(PAUSE_SECONDS)


async def _forget(session: SessionContext, node_id: int) -> None:
    """Take a dead node out of the cluster."""
    node = session.node
    if node_id in node.metadata.cluster.removed:
        return
    status = next((each for each in node.cluster.nodes() if each.node_id == node_id), None)
    if status is None:
        raise UndefinedObject(f"node {node_id} does not exist")
    meant = processes_of(node.metadata.cluster, node_id)
    running = [n for n in node.cluster.nodes() if n.node_id in meant and n.liveness == "alive"]
    status = running[0] if running else status
    if status.liveness not in _GONE:
        raise ObjectNotInPrerequisiteState(
            f"node {node_id} is {status.liveness or 'not known to be dead'}",
            hint="Only a node that is lost is forgotten: stop it, and wait until it is dead"
            " in SHOW NODES.",
        )
    _refuse_loss_of_rows(node, meant)
    if there := _still_there(node.metadata.cluster, node_id):
        await _order(node, [StartDecommission(each, lost=True) for each in there])
    deadline = node.clock.monotonic() + GROUPS_SECONDS
    while node.clock.monotonic() < deadline and _groups_of(node.metadata.cluster, node_id):
        await node.transactions.pause(PAUSE_SECONDS)
        session.interrupts.check()
    await _order(node, [NodeLeave(each, lost=True) for each in meant])


def _refuse_loss_of_rows(node: NodeContext, lost: list[int]) -> None:
    for group_id, group in sorted(node.metadata.cluster.groups.items()):
        if set(group.voters) <= set(lost):
            raise ObjectNotInPrerequisiteState(
                f"node {lost[0]} has the only vote in group {group_id}",
                hint="Start it again, or restore a backup into a new cluster.",
            )


def _still_there(cluster: ClusterState, node_id: int) -> list[int]:
    return [n for n in processes_of(cluster, node_id) if cluster.nodes[n].state != "decommissioned"]


def _groups_of(cluster: ClusterState, node_id: int) -> list[int]:
    return sorted({g for n in processes_of(cluster, node_id) for g in cluster.groups_of_node(n)})


async def _order(node: NodeContext, commands: list[Command]) -> None:
    command = commands[0] if len(commands) == 1 else Batch(tuple(commands))
    index = await node.propose_metadata(command)
    refusal = node.metadata.refusal(index)
    if refusal:
        raise ObjectNotInPrerequisiteState(refusal)

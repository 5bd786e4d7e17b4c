"""REBALANCE, ALTER CLUSTER MOVE VSHARDS, ALTER GROUP, CANCEL MIGRATION, and the same by itself.

All of them only say where vshards are wanted, in the metadata group; the node that coordinates the
transactions moves them there (``nodedb.txn.relocation``), and goes on after any crash.

A data group that is split gives half of its load to one without vshards; if there is none, one is
founded first. A group that is merged into another one stays, empty and asleep, for the next split.
"""

from __future__ import annotations

import logging
import math
from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import Batch, FoundGroup, WantVshards
from cluster.metadata.settings import value_of
from cluster.rebalance.plan import Limits, Plan, VshardLoad, half, plan
from nodedb.admin.gathering import reports
from nodedb.admin.range_rows import report_load, rows_of
from nodedb.context.api import Result, ResultColumn
from nodedb.context.cluster_version import require_version
from nodedb.context.reports import LoadReport
from nodedb.kv.group import DataGroup
from nodedb.waiter import Interrupts, Runner
from sql.errors import (
    ActiveSqlTransaction,
    InsufficientPrivilege,
    ObjectNotInPrerequisiteState,
    UndefinedObject,
)
from sql.types.catalog import INT8, TEXT

if TYPE_CHECKING:
    from nodedb.context.cluster_view import ClusterView
    from nodedb.context.context import NodeContext, SessionContext
    from sql.ast import utility as u
    from sql.types.base import Row

_LOGGER: Final = logging.getLogger("nodedb.rebalancer")
STEP_SECONDS: Final = 2.0
LEADER_SECONDS: Final = 10.0
PAUSE_SECONDS: Final = 0.05
GROUPS_CHANGE_VERSION: Final = 2
"""Since then nodes know the metadata commands that this takes."""
SECOND_GROUP_VERSION: Final = 3
"""Since then nodes with one data group can go on with several (``nodedb.member.data_groups``)."""
COLUMNS: Final = (
    ResultColumn("vshards", INT8),
    ResultColumn("source_group", INT8),
    ResultColumn("target_group", INT8),
    ResultColumn("source_node", INT8),
    ResultColumn("target_node", INT8),
    ResultColumn("reason", TEXT),
)
"""Of REBALANCE: a row for each move, and one for each thing that was decided besides."""


async def move_vshards(
    session: SessionContext, statement: u.AlterVshards, *, in_multi_statement: bool
) -> Result:
    """Say where vshards are to be, or that they stay.

    Errors: 25001, 42501, 42704 for a group that there is not.
    """
    tag = "ALTER CLUSTER" if statement.group_id else "CANCEL MIGRATION"
    _check(session, tag, in_multi_statement=in_multi_statement)
    cluster = session.node.metadata.cluster
    vshards = {v for first, last in statement.ranges for v in range(first, last + 1)}
    if statement.group_id and statement.group_id not in cluster.groups:
        raise UndefinedObject(f"data group {statement.group_id} does not exist")
    if not statement.group_id:
        vshards &= cluster.wanted.keys()
    if vshards:
        await _order(session.node, WantVshards(statement.group_id, tuple(sorted(vshards))))
    return Result(tag)


async def resize_group(
    session: SessionContext, statement: u.ResizeGroup, *, in_multi_statement: bool
) -> Result:
    """Split a data group, or merge it into another one.

    Errors: 25001, 42501, 42704 for a group that there is not, 55000 where it cannot be.
    """
    tag = "ALTER GROUP"
    _check(session, tag, in_multi_statement=in_multi_statement)
    node = session.node
    group_id, target = statement.group_id, statement.target
    groups = _leaders(node.cluster)
    for named in (group_id, target or group_id):
        if named not in groups:
            raise UndefinedObject(f"data group {named} does not exist")
    if not target:
        await split(node, group_id, await reports(session, "load", report_load))
        return Result(tag)
    vshards = _vshards_of(node, group_id)
    if group_id == target or not vshards:
        raise ObjectNotInPrerequisiteState(f"group {group_id} has nothing to give to {target}")
    await _order(node, WantVshards(target, vshards))
    return Result(tag)


async def split(node: NodeContext, group_id: int, found: list[LoadReport]) -> None:
    """Give half of a group's load to an empty one, founding that if need be. Raises 55000."""
    cluster = node.metadata.cluster
    if not cluster.has_several_groups:
        _check_second_group(node)
    chosen = half([each for each in _loads(node, found) if each.group_id == group_id])
    if not chosen or len(_vshards_of(node, group_id)) < 2:
        raise ObjectNotInPrerequisiteState(f"group {group_id} has no two vshards to part")
    taken = {METADATA_GROUP, *cluster.vshard_groups(), *cluster.wanted.values()}
    spare = sorted(cluster.groups.keys() - taken)
    target = spare[0] if spare else max(cluster.groups) + 1
    if not spare:
        await _order(node, FoundGroup(target, cluster.groups[group_id].voters))
    # Statements ask every group that may have rows: not one that has no leader yet.
    deadline = node.clock.monotonic() + LEADER_SECONDS
    while not node.cluster.leader_of_group(target):
        if node.clock.monotonic() > deadline:
            raise ObjectNotInPrerequisiteState(f"group {target} has no leader yet")
        await node.transactions.pause(PAUSE_SECONDS)
    await _order(node, WantVshards(target, chosen))


def _check_second_group(node: NodeContext) -> None:
    """Refuse to give a second data group to who cannot go on with two. Raises 55000."""
    if not node.transactions.is_replicated:
        raise ObjectNotInPrerequisiteState(
            "a node by itself has one data group",
            hint="Start it as a member of a cluster, with --join.",
        )
    require_version(node, SECOND_GROUP_VERSION, "splitting the only data group")


def _vshards_of(node: NodeContext, group_id: int) -> tuple[int, ...]:
    groups = node.metadata.cluster.vshard_groups()
    return tuple(vshard for vshard, owner in enumerate(groups) if owner == group_id)


async def rebalance(
    session: SessionContext, statement: u.Rebalance, *, in_multi_statement: bool
) -> Result:
    """Plan a round from what all nodes measure, and have it carried out unless it is explained."""
    if not statement.is_explained:
        _check(session, "REBALANCE", in_multi_statement=in_multi_statement)
    elif not session.catalog().is_superuser:
        raise InsufficientPrivilege("must be superuser to execute REBALANCE command")
    view = session.node.cluster
    found = _make_plan(session.node, await reports(session, "load", report_load))
    if found.moves and not statement.is_explained:
        await _order(session.node, _order_of(found))
    rows: list[Row] = [
        (
            len(move.vshards),
            move.source,
            move.target,
            view.leader_of_group(move.source),
            view.leader_of_group(move.target),
            move.reason,
        )
        for move in found.moves
    ]
    rows += [(None, None, None, None, None, note) for note in found.notes]
    return Result("EXPLAIN" if statement.is_explained else "REBALANCE", COLUMNS, rows)


class Rebalancer:
    """Plans a round from time to time, where and while this node coordinates the transactions."""

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._due_at = -math.inf
        self._noted = ""
        self._seen_count = 0
        self._is_planning = False

    def step(self) -> None:
        """Begin a round if it is time; called every few seconds."""
        node = self._node
        cluster, now = node.metadata.cluster, node.clock.monotonic()
        seconds = value_of("rebalance_interval", cluster.setting("rebalance_interval"))
        if not seconds or not cluster.has_several_groups:
            return
        if now < self._due_at or self._is_planning:
            return
        self._due_at = now + seconds
        # Whoever asks for the lead wakes the groups: nobody does where nothing has happened.
        count, self._seen_count = self._seen_count, node.latency.count
        if count == node.latency.count or not node.leadership.may_serve:
            return
        self._is_planning = True

        def ended(error: BaseException | None) -> None:
            self._is_planning = False
            if error is not None:
                _LOGGER.info("no plan in this round: %s", error)

        Runner(self._plan(), ended).step()

    async def _plan(self) -> None:
        node = self._node
        found = [await report_load(node)]
        if node.colleagues is not None:
            for answer in await node.colleagues.ask("load", Interrupts()):
                if answer.payload is None:
                    return  # Not while a node is missing: its load is unknown, and it may be back.
                found.append(msgspec.msgpack.decode(answer.payload, type=LoadReport))
        planned = _make_plan(node, found)
        for sentence in (*(move.reason for move in planned.moves), *planned.notes):
            if sentence != self._noted:
                self._noted = sentence
                _LOGGER.info("%s", sentence)
        if planned.moves:
            await _order(node, _order_of(planned))
        if planned.split:
            await split(node, planned.split, found)


def _make_plan(node: NodeContext, found: list[LoadReport]) -> Plan:
    """Plan a round from the nodes' reports."""
    cluster = node.metadata.cluster
    cpu = {report.node_id: report.cpu_share for report in found}
    split_mib = value_of("group_size_max", cluster.setting("group_size_max"))
    founded_count = int(value_of("num_groups", cluster.setting("num_groups")))
    limits = Limits(split_bytes=int(split_mib) << 20, groups_min=founded_count)
    leaders = _leaders(node.cluster)
    return plan(_loads(node, found), leaders, cpu, len(cluster.wanted), limits)


def _loads(node: NodeContext, found: list[LoadReport]) -> list[VshardLoad]:
    rows = rows_of(node.cluster, found)
    return [VshardLoad(row[0], row[1], row[4], row[8] or 0) for row in rows]


def _order_of(found: Plan) -> Batch:
    """Return the command that has a plan carried out."""
    return Batch(tuple(WantVshards(move.target, move.vshards) for move in found.moves))


def _leaders(view: ClusterView) -> dict[int, int]:
    groups = [group.group_id for group in view.groups() if group.group_id != METADATA_GROUP]
    return {group_id: view.leader_of_group(group_id) for group_id in groups}


def _check(session: SessionContext, tag: str, *, in_multi_statement: bool) -> None:
    if session.block.state == "open" or in_multi_statement or session.is_pipelined:
        raise ActiveSqlTransaction(f"{tag} cannot run inside a transaction block")
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to execute {tag} command")


async def _order(node: NodeContext, command: FoundGroup | WantVshards | Batch) -> None:
    require_version(node, GROUPS_CHANGE_VERSION, "moving vshards")
    index = await node.propose_metadata(command)
    refusal = node.metadata.refusal(index)
    if refusal:
        raise ObjectNotInPrerequisiteState(refusal)


def migration_rows(session: SessionContext) -> list[Row]:
    """List the vshards that are to move. How far that is, the node that moves them knows."""
    node = session.node
    relocation = node.transactions.relocation_status()
    rows: list[Row] = []
    for vshard, target in sorted(node.metadata.cluster.wanted.items()):
        source = node.metadata.cluster.group_of_vshard(vshard)
        replica = node.transactions.replicator.replicas.get(source)
        machine: Any = None if replica is None else replica.machine
        size = machine.vshard_bytes[vshard] if isinstance(machine, DataGroup) else None
        phase = elapsed = active = error = None
        if relocation is not None:
            is_active = vshard in relocation.vshards
            phase = relocation.phase if is_active else "waiting"
            elapsed = int(relocation.seconds * 1000) if is_active else None
            active = "yes" if is_active else "no"
            error = relocation.refusal or None
        rows.append((vshard, phase, elapsed, active, source, target, size, error))
    return rows

"""REBALANCE, ALTER CLUSTER MOVE VSHARDS, ALTER GROUP, CANCEL MIGRATION; automatic rebalancing.

All of them only say where vshards are wanted, in the metadata group; its leader moves them there
(``nodedb.txn.sharding.relocation``), and goes on after any crash.

A data group that is split gives half of its load to one without vshards; if there is none, one is
bootstrapped first. A group that is merged into another one stays, empty and asleep, for the next
split. A group that is reserved for a locality takes only the homes that ask for that locality.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from itertools import count
from typing import TYPE_CHECKING, Any, Final

import msgspec

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP, VSHARD_COUNT
from cluster.membership.spreading import copies_wanted, groups_with_rows, initial_voters_for
from cluster.metadata.command import Batch, BootstrapGroup, WantVshards
from cluster.metadata.planned_moves import move_order, planned_vshards
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint, reservations, reserve
from cluster.metadata.settings import value_of
from cluster.rebalance.free_space import FULL_SHARE, Stores, StoreUse, capacity_of
from cluster.rebalance.homes import least_loaded, rehoused
from cluster.rebalance.load import Move, VshardLoad
from cluster.rebalance.plan import Limits, Plan, half, plan
from cluster.rebalance.spread import GroupGoal, goal_for, spread
from cluster.transport.api import TransportError
from nodedb.kv.keys import counting_order
from nodedb.kv.requests.request import Unanswered
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts, Runner
from nodedb.session.context.api import Result, ResultColumn
from nodedb.session.context.reports import LoadReport
from nodedb.session.statements.admin.home_names import UNUSED
from nodedb.session.statements.admin.localities import (
    can_reserve,
    constrained_databases,
    constrained_vshards,
    constraint_of,
)
from nodedb.session.statements.admin.node_reports import may_monitor, quick_reports, reports
from nodedb.session.statements.admin.range_rows import report_load, rows_of
from nodedb.txn.sharding.relocation import MOVING, between
from sql.errors import (
    CannotConnectNow,
    InsufficientPrivilege,
    ObjectNotInPrerequisiteState,
    SqlError,
    UndefinedObject,
)
from sql.types.catalog import INT8, TEXT

if TYPE_CHECKING:
    from collections.abc import Collection, Coroutine

    from nodedb.session.context.context import NodeContext, SessionContext
    from sql.ast import utility as u
    from sql.types.base import Row

_LOGGER: Final = logging.getLogger("nodedb.rebalancer")
GIVE_UP_SECONDS: Final = 600.0
"""The rebalancer withdraws a planned move that has been held up for so long."""
SPARE_SECONDS: Final = 3600.0
"""It then leaves those vshards alone for so long."""
STEP_SECONDS: Final = 1.0
LEADER_SECONDS: Final = 10.0
PAUSE_SECONDS: Final = 0.05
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
    else:
        _check_fit(session.node, vshards, statement.group_id)
    if vshards:
        wish = WantVshards(statement.group_id, tuple(sorted(vshards)))
        await _want(session.node, wish, is_planned=False)
        await _until_known(session)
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
    groups = _leaders(node)
    for named in (group_id, target or group_id):
        if named not in groups:
            raise UndefinedObject(f"data group {named} does not exist")
    if not target:
        await split(node, group_id, await reports(session, "load", report_load))
    elif group_id != target and (vshards := _vshards_of(node, group_id)):
        _check_fit(node, vshards, target)
        await _want(node, WantVshards(target, vshards), is_planned=False)
    else:
        raise ObjectNotInPrerequisiteState(f"group {group_id} has nothing to give to {target}")
    await _until_known(session)
    return Result(tag)


def _check_fit(node: NodeContext, vshards: Collection[int], group_id: int) -> None:
    """Refuse to move vshards into or out of the groups of a locality. Raises 55000."""
    placed = constrained_vshards(node)
    for vshard in sorted(vshards):
        if vshard < len(placed.owners) and not placed.fits(vshard, group_id):
            raise ObjectNotInPrerequisiteState(
                f"vshard {vshard} asks for {placed.constraints[vshard]}, but group {group_id} is "
                f"for {placed.reserved.get(group_id, ANYWHERE)}"
            )


async def split(
    node: NodeContext, group_id: int, found: list[LoadReport], spared: frozenset[int] = frozenset()
) -> None:
    """Give half of a group's load to an empty group, bootstrapped if need be. Raises 55000."""
    cluster = node.metadata.cluster
    if not node.transactions.coordination.is_distributed:
        raise ObjectNotInPrerequisiteState(
            "a standalone node has one data group",
            hint="Start it as a member of a cluster, with --join.",
        )
    if group_id in (reserved := reservations(cluster)):
        raise ObjectNotInPrerequisiteState(
            f"group {group_id} is reserved for {reserved[group_id]}, and is not split"
        )
    chosen = half([each for each in _loads(node, found) if each.group_id == group_id])
    if not chosen or len(_vshards_of(node, group_id)) < 2:
        raise ObjectNotInPrerequisiteState(f"group {group_id} has no two vshards to part")
    if not spared.isdisjoint(chosen):
        raise ObjectNotInPrerequisiteState(f"group {group_id} has vshards that could not be moved")
    taken = {METADATA_GROUP, *cluster.vshard_groups(), *cluster.wanted.values(), *reserved}
    target = next(each for each in count(_goal(node).first_group) if each not in taken)
    await _give(node, {target: chosen})


async def _give(node: NodeContext, shares: dict[int, tuple[int, ...]]) -> None:
    """Assign vshards to groups, and bootstrap the groups that are missing. Raises 55000."""
    for target in sorted(shares.keys() - node.metadata.cluster.groups.keys()):
        voters = initial_voters_for(node.metadata.cluster, _absent(node))
        await _order(node, BootstrapGroup(target, voters))
    await _until_led(node, shares)
    for target, vshards in shares.items():
        _check_fit(node, vshards, target)
    await _want(node, *(WantVshards(*share) for share in shares.items()), is_planned=True)


async def reserved_groups(node: NodeContext, constraint: LocalityConstraint) -> set[int]:
    """Return the groups for a constraint's new homes, and create the first. Raises 55000."""
    while not (groups := constrained_vshards(node).groups_for(constraint)):
        await _reserve_group(node, constraint)
    await _until_led(node, () if any(map(node.cluster.leader_of_group, groups)) else groups[:1])
    return set(filter(node.cluster.leader_of_group, groups)) or set(groups)


async def _reserve_group(node: NodeContext, constraint: LocalityConstraint) -> None:
    """Create a group for a constraint, unless another process takes its id first. Raises 55000.

    An empty group is not reused: it may have old row versions that must stay where they are.
    """
    cluster = node.metadata.cluster
    group_id, voters = (
        max(cluster.groups) + 1,
        initial_voters_for(cluster, _absent(node), constraint),
    )
    try:
        await _order(node, Batch((BootstrapGroup(group_id, voters), reserve(group_id, constraint))))
    except ObjectNotInPrerequisiteState:
        if group_id not in node.metadata.cluster.groups:
            raise


def _absent(node: NodeContext) -> set[int]:
    return {each.node_id for each in node.cluster.nodes() if each.liveness != "alive"}


async def _until_led(node: NodeContext, group_ids: Collection[int]) -> None:
    """Wait for groups' leaders: statements ask every group that may have rows. Raises 55000."""
    deadline = node.clock.monotonic() + LEADER_SECONDS
    for target in group_ids:
        while not node.cluster.leader_of_group(target):
            if node.clock.monotonic() > deadline:
                raise ObjectNotInPrerequisiteState(f"group {target} has no leader yet")
            await node.transactions.pause(PAUSE_SECONDS)


def _goal(node: NodeContext) -> GroupGoal:
    cluster = node.metadata.cluster
    num_groups = int(value_of("num_groups", cluster.setting("num_groups")))
    process_count = sum(
        each.state == "active" and each.role != "replica" for each in cluster.nodes.values()
    )
    return goal_for(num_groups, process_count=process_count, copy_count=copies_wanted(cluster))


def _vshards_of(node: NodeContext, group_id: int) -> tuple[int, ...]:
    groups = node.metadata.cluster.vshard_groups()
    return tuple(vshard for vshard, owner in enumerate(groups) if owner == group_id)


async def least_loaded_group(
    session: SessionContext, group_ids: Collection[int], pending: Collection[int]
) -> int:
    """Return the group that should get a new home. ``pending`` homes only look unused."""
    node = session.node
    if len(group_ids) == 1 or not node.metadata.cluster.homes:
        return min(group_ids)
    answers = await quick_reports(session, "load", report_load, warns=False)
    found = [report for report, _ in answers if report is not None]
    wanted, stores = node.metadata.cluster.wanted, _stores(node, found)
    homes = [
        home._replace(group_id=wanted.get(home.vshard, home.group_id))
        for home in _loads(node, found)[VSHARD_COUNT:]
        if home.name != UNUSED or home.vshard in pending
    ]
    roomy = [g for g in group_ids if set(stores.full).isdisjoint(stores.replicas.get(g, ()))]
    return least_loaded(homes, roomy or group_ids)


async def rebalance(
    session: SessionContext, statement: u.Rebalance, *, in_multi_statement: bool
) -> Result:
    """Plan a round from what all nodes measure, and have it carried out unless it is explained."""
    if not statement.is_explained:
        _check(session, "REBALANCE", in_multi_statement=in_multi_statement)
    elif not may_monitor(session):
        raise InsufficientPrivilege("must be superuser to execute REBALANCE command")
    view = session.node.cluster
    found = _make_plan(session.node, await reports(session, "load", report_load))
    if found.moves and not statement.is_explained:
        await _carry_out(session.node, found)
        await _until_known(session)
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
    """At the metadata leader: makes groups as processes come, and plans a round now and then.

    A store may fill up between two rounds, so each further percent of one brings a round for space.
    The load is left alone in that: its rates take some seconds to follow a move.
    """

    def __init__(self, node: NodeContext) -> None:
        self._node = node
        self._planned_at = node.clock.monotonic()
        self._goal = self._reached = GroupGoal(1)
        """What was wanted at the last step, and what has been seen to."""
        self._noted = ""
        self._used_percents: dict[int, int] = {}
        """The most that each store has taken since the last round that came with its interval."""
        self._is_planning = False
        self._spared_until: dict[int, float] = {}
        self._settled: object = None
        """The state in which no home had to move for its locality."""

    def step(self) -> None:
        """Begin what is due; called every ``STEP_SECONDS``."""
        node = self._node
        cluster, now = node.metadata.cluster, node.clock.monotonic()
        seconds = value_of("rebalance_interval", cluster.setting("rebalance_interval"))
        if self._is_planning or not node.transactions.leader_term:
            return
        if hopeless := self._hopeless_vshards():
            self._begin(self._give_up(hopeless))
            return
        self._follow_localities()
        if not seconds or self._is_planning:
            return
        before, self._goal = self._goal, _goal(node)
        if self._goal != self._reached:
            if self._goal == before:  # Processes that come together are planned for together.
                self._begin(self._spread(self._goal))
        elif cluster.has_several_groups and now >= self._planned_at + seconds:
            self._planned_at, self._used_percents = now, node.cluster.used_percents()
            self._begin(self._plan())
        elif cluster.has_several_groups and not cluster.wanted and (grown := self._grown_stores()):
            self._used_percents |= grown
            self._begin(self._plan(is_for_space=True))

    def _hopeless_vshards(self) -> tuple[int, ...]:
        cluster, held_up = self._node.metadata.cluster, self._node.timers.supervisor.held_up
        if not cluster.wanted:
            return ()
        owners, wanted = cluster.vshard_groups(), cluster.wanted
        return tuple(
            vshard
            for vshard in sorted(planned_vshards(cluster))
            if held_up.seconds(MOVING, between(owners[vshard], wanted[vshard])) >= GIVE_UP_SECONDS
        )

    def _spared(self) -> frozenset[int]:
        now = self._node.clock.monotonic()
        return frozenset(vshard for vshard, until in self._spared_until.items() if now < until)

    def _without_spared(self, shares: dict[int, tuple[int, ...]]) -> dict[int, tuple[int, ...]]:
        spared = self._spared()
        return {
            target: rest
            for target, vshards in shares.items()
            if (rest := tuple(vshard for vshard in vshards if vshard not in spared))
        }

    async def _give_up(self, vshards: tuple[int, ...]) -> None:
        """Withdraw moves, because no load is evened out while any is left."""
        await _order(self._node, Batch((WantVshards(0, vshards),)))
        self._spared_until |= dict.fromkeys(vshards, self._node.clock.monotonic() + SPARE_SECONDS)
        message = f"{len(vshards)} vshards could not be moved, and stay until a later round"
        self._node.health.events.record("move given up", message, severity="warning")

    def _feasible(self, planned: Plan, found: list[LoadReport]) -> Plan:
        """Leave out the vshards that cannot be moved. They must not keep a full store waiting."""
        node, cluster = self._node, self._node.metadata.cluster
        stuck, held_up = set(self._spared()), node.timers.supervisor.held_up
        for vshard, target in cluster.wanted.items():
            if held_up.is_overdue(MOVING, between(cluster.group_of_vshard(vshard), target)):
                stuck.add(vshard)
        moves = tuple(move for move in planned.moves if stuck.isdisjoint(move.vshards))
        if stuck and not moves:
            moves = _make_plan(node, found, is_for_space=True, stuck=frozenset(stuck)).moves
        return planned._replace(moves=moves)

    def _follow_localities(self) -> None:
        """Bring homes into groups that are reserved for them, also with rebalancing turned off."""
        cluster, catalog = self._node.metadata.cluster, self._node.metadata.catalog
        versions = cluster.topology_version, cluster.routing_version, cluster.settings_version
        state = versions, cluster.homes, catalog.schema_version
        if state == self._settled:
            return
        if reservations(cluster) or constrained_databases(catalog):
            self._begin(self._place_homes(state))
        else:
            self._settled = state

    async def _place_homes(self, state: object) -> None:
        node, cluster = self._node, self._node.metadata.cluster
        placed = constrained_vshards(node)
        asked = set(map(constraint_of, constrained_databases(node.metadata.catalog)))
        for group_id, constraint in placed.reserved.items():
            # Its replicas would keep the last nodes of a locality from being decommissioned.
            if constraint not in asked and not can_reserve(node, constraint):
                await _order(node, Batch((reserve(group_id, ANYWHERE),)))
                return
        members = [n for n in cluster.nodes.values() if n.state == "active" and n.role != "replica"]
        if lacking := placed.lacking([member.locality for member in members]):
            await _reserve_group(node, lacking[0])
            return
        able = {*placed.reserved, *cluster.groups_for_homes()}
        ready = set(filter(node.cluster.leader_of_group, able))
        if moves := placed.moves(ready):
            await _carry_out(node, Plan(moves, ()), is_planned=False)
        elif ready == able:
            self._settled = state

    def _grown_stores(self) -> dict[int, int]:
        return {
            node_id: percent
            for node_id, percent in self._node.cluster.used_percents().items()
            if percent > max(self._used_percents.get(node_id, 0), 100 * FULL_SHARE)
        }

    def _begin(self, work: Coroutine[Any, None, None]) -> None:
        self._is_planning = True

        def ended(error: BaseException | None) -> None:
            self._is_planning = False
            if error is not None:
                self._note(f"no plan in this round: {error}")
                expected = SqlError, TransportError, Unanswered
                self._node.timers.supervisor.note_end("rebalancer", error, expected)

        Runner(work, ended).step()

    def _note(self, sentence: str) -> None:
        if sentence != self._noted:
            self._noted = sentence
            _LOGGER.info("%s", sentence)

    async def _spread(self, goal: GroupGoal) -> None:
        cluster = self._node.metadata.cluster
        owners = [cluster.wanted.get(*sited) for sited in enumerate(cluster.vshard_groups())]
        dealt = spread(owners[:VSHARD_COUNT], goal, counting_order(), reservations(cluster))
        if shares := self._without_spared(dealt):
            names = ", ".join(map(str, shares))
            self._note(f"{goal.group_count} data groups are to have rows: some move to {names}")
            await _give(self._node, shares)
        await self._rehouse(goal)
        self._reached = goal

    async def _rehouse(self, goal: GroupGoal) -> None:
        """Take the homes out of the first group, if that is to have no rows."""
        cluster = self._node.metadata.cluster
        placed = constrained_vshards(self._node)
        homes = enumerate(placed.owners[VSHARD_COUNT:], VSHARD_COUNT)
        owners = {n: g for n, g in homes if placed.fits(n, g) and g not in placed.reserved}
        unreserved = groups_with_rows(cluster) - placed.reserved.keys()
        groups = sorted(each for each in unreserved if each >= goal.first_group)
        if not groups:  # All moves to them were withdrawn.
            return
        reason = f"group {FIRST_DATA_GROUP} is in every process, so its homes move to group"
        moves = tuple(
            Move(vshards, FIRST_DATA_GROUP, target, f"{reason} {target}")
            for target, vshards in self._without_spared(rehoused(owners, groups)).items()
        )
        if moves:
            await _carry_out(self._node, Plan(moves, ()))

    async def _plan(self, *, is_for_space: bool = False) -> None:
        node = self._node
        await self._spread(self._goal)
        found = [await report_load(node)]
        if node.colleagues is not None:
            for answer in await node.colleagues.ask("load", Interrupts()):
                if answer.payload is None:
                    return  # Not while a node is missing: its load is unknown, and it may be back.
                found.append(msgspec.msgpack.decode(answer.payload, type=LoadReport))
        planned = self._feasible(_make_plan(node, found, is_for_space=is_for_space), found)
        for sentence in (*(move.reason for move in planned.moves), *planned.notes):
            self._note(sentence)
        if planned.moves:
            await _carry_out(node, planned)
        if planned.split:
            await split(node, planned.split, found, self._spared())


def _make_plan(
    node: NodeContext,
    found: list[LoadReport],
    *,
    is_for_space: bool = False,
    stuck: frozenset[int] = frozenset(),
) -> Plan:
    """Plan a round from the nodes' reports."""
    cluster = node.metadata.cluster
    cpu = {report.node_id: report.cpu_share for report in found}
    split_mib = value_of("group_size_max", cluster.setting("group_size_max"))
    goal = _goal(node)
    limits = Limits(
        split_bytes=int(split_mib) << 20,
        groups_min=goal.group_count,
        first_group=goal.first_group,
        reserved=reservations(cluster),
        stuck=stuck,
    )
    leaders = _leaders(node)
    stores = _stores(node, found) if node.transactions.coordination.is_distributed else Stores()
    loads, moving_count = _loads(node, found), len(cluster.wanted.keys() - stuck)
    return plan(loads, leaders, cpu, moving_count, limits, stores=stores, is_for_space=is_for_space)


def _stores(node: NodeContext, found: list[LoadReport]) -> Stores:
    cluster = node.metadata.cluster
    machines: dict[int, list[StoreUse]] = {}
    for report in found:
        machines.setdefault(cluster.machine_of(report.node_id), []).append(report.store_use)
    return Stores(
        {
            group_id: sorted(set(map(cluster.machine_of, node.cluster.replicas_of_group(group_id))))
            for group_id in cluster.groups
        },
        {machine_id: capacity_of(processes) for machine_id, processes in machines.items()},
        [
            machine_id
            for machine_id, uses in machines.items()
            if not all(u.left_bytes for u in uses)
        ],
    )


def _loads(node: NodeContext, found: list[LoadReport]) -> list[VshardLoad]:
    rows = rows_of(node, found)
    loads = [VshardLoad(row[0], row[1], row[4], row[8] or 0, row[9] or "") for row in rows]
    for report in found:
        for vshard, (steady, recent) in report.tenant_rates.items():
            load = loads[vshard]
            others = max(load.rate - recent, 0.0)
            loads[vshard] = load._replace(rate=others, tenant_rate=load.tenant_rate + steady)
    return loads


async def _carry_out(node: NodeContext, found: Plan, *, is_planned: bool = True) -> None:
    """Order a plan's moves, and record the reason for each as an event."""
    wishes = (WantVshards(move.target, move.vshards) for move in found.moves)
    await _want(node, *wishes, is_planned=is_planned)
    for move in found.moves:
        node.health.events.record("move planned", move.reason, subject=f"group {move.source}")


def _leaders(node: NodeContext) -> dict[int, int]:
    groups = {FIRST_DATA_GROUP, *node.metadata.cluster.groups} - {METADATA_GROUP}
    return {group_id: node.cluster.leader_of_group(group_id) for group_id in sorted(groups)}


def _check(session: SessionContext, tag: str, *, in_multi_statement: bool) -> None:
    session.require_no_block(tag, in_multi_statement=in_multi_statement)
    if not session.catalog().is_superuser:
        raise InsufficientPrivilege(f"must be superuser to execute {tag} command")


async def _want(node: NodeContext, *wishes: WantVshards, is_planned: bool) -> None:
    await _order(node, move_order(node.metadata.cluster, *wishes, is_planned=is_planned))


async def _order(node: NodeContext, command: BootstrapGroup | Batch) -> None:
    index = await node.propose_metadata(command)
    refusal = node.metadata.refusal(index)
    if refusal:
        raise ObjectNotInPrerequisiteState(refusal)


async def _until_known(session: SessionContext) -> None:
    """Wait until all processes know of an order: an empty SHOW MIGRATIONS then means it is done."""
    node = session.node
    with suppress(CannotConnectNow, LeaderChanged):  # It stands all the same.
        await node.transactions.coordination.coordinators.all_applied(
            node.metadata.cluster.applied_index
        )


async def moving_rows(session: SessionContext) -> list[Row]:
    """List the vshards that are to move. How far that is, the node that moves them knows."""
    node = session.node
    if not node.metadata.cluster.wanted:
        return []
    found = await reports(session, "load", report_load)
    relocation = next((each.relocation for each in found if each.relocation is not None), None)
    loads = _loads(node, found)
    rows: list[Row] = []
    for vshard, target in sorted(node.metadata.cluster.wanted.items()):
        source, size = loads[vshard].group_id, loads[vshard].byte_count
        phase = elapsed = active = error = None
        if relocation is not None:
            is_active = vshard in relocation.vshards
            phase = relocation.phase if is_active else "waiting"
            elapsed = int(relocation.seconds * 1000) if is_active else None
            active = "yes" if is_active else "no"
            error = relocation.refusal or None
        rows.append((vshard, phase, elapsed, active, source, target, size, error))
    return rows

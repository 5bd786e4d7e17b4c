"""Where groups and vshards are, as the metadata group orders it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP, VSHARD_COUNT, VSHARD_LIMIT
from cluster.metadata.data import GroupRecord, HomeRecord, MovedVshard, as_record, joined_ranges
from cluster.metadata.oracle import pack_timestamp
from cluster.metadata.outcome import APPLIED, CommandRefused

if TYPE_CHECKING:
    from cluster.metadata.command import (
        BootstrapGroup,
        CreateHome,
        LeadershipTransfer,
        MoveVshards,
        ReassignVshards,
        RemoveMember,
        SetGroups,
        WantVshards,
    )
    from cluster.metadata.data import ClusterData
    from cluster.metadata.outcome import Outcome


MOVES_KEPT_MS: Final = 30 * 86_400_000
"""For so long it is known where a vshard was before: nobody reads further back."""


def set_groups(data: ClusterData, command: SetGroups, index: int) -> Outcome:
    """Set the replicas of groups; all of them are members that are not decommissioned."""
    changed = dict(data.groups)
    for replicas in command.groups:
        group_id = replicas.group_id
        if group_id < 0:
            return CommandRefused(f"invalid group {group_id}", "limit")
        if not replicas.voters:
            return CommandRefused(f"group {group_id} needs a voter", "replicas")
        both = set(replicas.voters) & set(replicas.learners)
        if both:
            return CommandRefused(
                f"node {min(both)} cannot be voter and learner of one group", "conflict"
            )
        for node_id in sorted({*replicas.voters, *replicas.learners}):
            node = data.nodes.get(node_id)
            if node is None or node.state == "decommissioned":
                return CommandRefused(
                    f"node {node_id} is no member: group {group_id} cannot be on it", "unknown"
                )
        changed[group_id] = as_record(replicas, changed.get(group_id))
    if changed != data.groups:
        data.groups = changed
        data.routing_version = index
    return APPLIED


def bootstrap_group(data: ClusterData, command: BootstrapGroup, index: int) -> Outcome:
    """Add a data group; its voters are active."""
    group_id, voters = command.group_id, tuple(sorted(set(command.voters)))
    if group_id in data.groups:
        return CommandRefused(f"group {group_id} exists already", "conflict")
    if not FIRST_DATA_GROUP < group_id <= VSHARD_COUNT:
        return CommandRefused(f"data groups are numbered from 1 to {VSHARD_COUNT}", "limit")
    if not voters:
        return CommandRefused(f"group {group_id} needs a voter", "replicas")
    for node_id in voters:
        node = data.nodes.get(node_id)
        if node is None or node.state != "active":
            return CommandRefused(f"node {node_id} is not active: it cannot start a group", "state")
    data.groups[group_id] = GroupRecord(group_id, voters, (), initial_voters=voters)
    data.routing_version = index
    return APPLIED


def reassign_vshards(data: ClusterData, command: ReassignVshards, index: int) -> Outcome:
    """Give ranges of vshards to other groups."""
    groups = data.hashed_groups()
    for given in command.ranges:
        if not 0 <= given.start < given.end <= VSHARD_COUNT:
            return CommandRefused(f"invalid range of vshards {given.start} to {given.end}", "limit")
        if given.group_id == METADATA_GROUP:
            return CommandRefused("the metadata group holds no vshards", "conflict")
        if given.group_id not in data.groups:
            return CommandRefused(f"group {given.group_id} does not exist", "unknown")
        groups[given.start : given.end] = [given.group_id] * (given.end - given.start)
    ranges = joined_ranges(groups)
    if ranges != data.vshards:
        data.vshards = ranges
        data.routing_version = index
    return APPLIED


def want_vshards(data: ClusterData, command: WantVshards, index: int) -> Outcome:
    """Note where vshards are to go, or that they stay."""
    refused = _check_places(data, command.group_id or FIRST_DATA_GROUP, command.vshards)
    if refused is not None:
        return refused
    groups = data.vshard_groups()
    for vshard in command.vshards:
        if command.group_id in (0, groups[vshard]):
            data.wanted.pop(vshard, None)
        else:
            data.wanted[vshard] = command.group_id
    data.routing_version = index
    return APPLIED


def move_vshards(data: ClusterData, command: MoveVshards, index: int) -> Outcome:
    """Give vshards to another group, and remember where they were."""
    refused = _check_places(data, command.group_id, command.vshards)
    if refused is not None:
        return refused
    groups, until = data.vshard_groups(), command.commit_timestamp
    oldest = until - pack_timestamp(MOVES_KEPT_MS)
    data.moved = (
        *(moved for moved in data.moved if moved.until > oldest),
        *(MovedVshard(vshard, groups[vshard], until) for vshard in command.vshards),
    )
    for vshard in command.vshards:
        groups[vshard] = command.group_id
        if data.wanted.get(vshard) == command.group_id:
            del data.wanted[vshard]
    data.vshards = joined_ranges(groups[:VSHARD_COUNT])
    data.homes = tuple(
        replace(home, group_id=group_id)
        for home, group_id in zip(data.homes, groups[VSHARD_COUNT:], strict=True)
    )
    data.routing_version = index
    return APPLIED


def create_home(data: ClusterData, command: CreateHome, index: int) -> Outcome:
    """Give a database or a schema the next free vshard, or another's home (rule 90)."""
    if data.home_of(command.owner_id):
        return APPLIED
    if former := command.former_owner_id:
        if not data.home_of(former):
            return CommandRefused(f"{former} has no home any more", "conflict")
        data.homes = tuple(
            replace(home, owner_id=command.owner_id) if home.owner_id == former else home
            for home in data.homes
        )
        return APPLIED
    if command.group_id != FIRST_DATA_GROUP and (
        refused := _check_places(data, command.group_id, ())
    ):
        return refused
    if command.group_id in set(data.hashed_groups()) - data.groups_for_homes():
        return CommandRefused(f"group {command.group_id} is being emptied", "conflict")
    if VSHARD_COUNT + len(data.homes) >= VSHARD_LIMIT:
        return CommandRefused(f"there are {len(data.homes)} homes already", "limit")
    data.homes = (*data.homes, HomeRecord(command.owner_id, command.group_id))
    data.routing_version = index
    return APPLIED


def _check_places(
    data: ClusterData, group_id: int, vshards: tuple[int, ...]
) -> CommandRefused | None:
    if group_id == METADATA_GROUP:
        return CommandRefused("the metadata group holds no vshards", "conflict")
    if group_id not in data.groups:
        return CommandRefused(f"group {group_id} does not exist", "unknown")
    count = VSHARD_COUNT + len(data.homes)
    if any(not 0 <= vshard < count for vshard in vshards):
        return CommandRefused(f"vshards are numbered from 0 to {count - 1}", "limit")
    return None


def remove_member(data: ClusterData, command: RemoveMember, index: int) -> Outcome:
    """Take a node off a group's list; the last voter stays."""
    group = data.groups.get(command.group_id)
    if group is None:
        return CommandRefused(f"group {command.group_id} does not exist", "unknown")
    node_id = command.node_id
    if node_id not in group.replicas:
        return APPLIED
    voters = tuple(voter for voter in group.voters if voter != node_id)
    if not voters:
        return CommandRefused(
            f"node {node_id} is the last voter of group {group.group_id}", "replicas"
        )
    data.groups[group.group_id] = replace(
        group,
        voters=voters,
        learners=tuple(learner for learner in group.learners if learner != node_id),
        preferred_leader=0 if group.preferred_leader == node_id else group.preferred_leader,
    )
    data.routing_version = index
    return APPLIED


def prefer_leader(data: ClusterData, command: LeadershipTransfer, index: int) -> Outcome:
    """Note which voter should lead a group."""
    group = data.groups.get(command.group_id)
    if group is None:
        return CommandRefused(f"group {command.group_id} does not exist", "unknown")
    if command.node_id and command.node_id not in group.voters:
        return CommandRefused(
            f"node {command.node_id} is no voter of group {command.group_id}", "unknown"
        )
    if command.node_id != group.preferred_leader:
        data.groups[group.group_id] = replace(group, preferred_leader=command.node_id)
        data.routing_version = index
    return APPLIED

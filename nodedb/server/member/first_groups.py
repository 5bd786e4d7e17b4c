"""The data groups that a cluster is founded with, and their first voters."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.ids import FIRST_DATA_GROUP
from cluster.metadata.settings import value_of
from cluster.raft.message import Configuration
from cluster.rebalance.spread import GroupGoal, goal_for

if TYPE_CHECKING:
    from cluster.membership.core import Started
    from nodedb.runtime.config import NodeConfig


def first_groups(config: NodeConfig, *, has_rows: bool) -> range:
    """Return those that get vshards; ``has_rows``: the founder has run by itself before.

    Where the number is left open, each seed is expected to be a machine like this one. Then nothing
    has to move while the first clients work; if others come,
    ``nodedb.session.statements.admin.rebalancing`` follows.
    """
    if has_rows:
        goal = GroupGoal(1, FIRST_DATA_GROUP)
    elif config.num_groups:
        goal = GroupGoal(config.num_groups, FIRST_DATA_GROUP)
    else:
        machine_count = max(len(config.seeds.addresses), 1)
        factor = config.replication_factor or int(value_of("replication_factor", None))
        goal = goal_for(
            0,
            process_count=machine_count * (config.processes or 1),
            copy_count=min(factor, machine_count),
        )
    return range(goal.first_group, goal.first_group + goal.group_count)


def initial_configuration(started: Started) -> Configuration:
    """Return the configuration of a replica that is new: its founder votes alone.

    Any other one knows nobody until the log, or a snapshot, tells it the group's members.
    """
    identity = started.identity
    return Configuration((identity.node_id,) if identity.is_bootstrap_node else (), ())

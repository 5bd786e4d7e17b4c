"""Who proposes the change-over, and when a member refuses to go on (PROTOCOL rule 202)."""

import asyncio
from types import SimpleNamespace

import pytest

from cluster.metadata.command import (
    Batch,
    BootstrapCluster,
    ChangeOver,
    ClusterVersionBump,
    GroupReplicas,
    NodeJoin,
    SetGroups,
)
from cluster.metadata.outcome import APPLIED, CommandRefused
from cluster.metadata.state import ClusterState
from cluster.transport.api import Peer
from cluster.transport.config import WIRE_VERSION, WIRE_VERSION_MIN
from nodedb.server.member.membership.change_over import ClusterChangeOver, objection_to

LAST = WIRE_VERSION_MIN


def founded(version, wire_version):
    cluster = ClusterState()
    join = NodeJoin(1, "store", "host:1", "", "", (), "voter", wire_version)
    groups = SetGroups((GroupReplicas(0, (1,)), GroupReplicas(1, (1,))))
    first = Batch((BootstrapCluster("c"), join, ClusterVersionBump(1, version), groups))
    assert cluster.apply(first, 1) is APPLIED
    return cluster


def peer(wire_version, node_id=2):
    return Peer(node_id, "c", f"host:{node_id}", 1, wire_version)


def take_part(cluster, *, is_leader, peers, unapplied=()):
    """Run a member's part to its end; return the entries that it has logged, and its refusals."""
    logged, refusals, log = [], [], list(unapplied)

    async def propose(command):
        logged.append(command)
        log.append(command)
        while log:
            cluster.apply(log.pop(0), cluster.applied_index + 1)
        return cluster.applied_index

    part = ClusterChangeOver(
        metadata=SimpleNamespace(cluster=cluster),
        core=SimpleNamespace(is_leader=is_leader),
        peers=lambda: peers,
        propose=propose,
        refuse=refusals.append,
    )
    asyncio.run(asyncio.wait_for(part.run(), 30))
    return [each for each in logged if isinstance(each, ChangeOver)], refusals


def test_only_a_change_over_passes_a_member_of_an_earlier_release():
    cluster = founded(4, 4)
    assert isinstance(cluster.apply(ClusterVersionBump(4, WIRE_VERSION), 2), CommandRefused)
    assert not cluster.is_served
    assert cluster.apply(ChangeOver(4, WIRE_VERSION), 3) is APPLIED
    assert (cluster.is_served, cluster.epochs_version) == (True, 3)


def test_the_leader_changes_the_cluster_over():
    cluster = founded(4, 4)
    done = take_part(cluster, is_leader=True, peers=[peer(WIRE_VERSION)])
    assert done == ([ChangeOver(4, WIRE_VERSION)], [])


@pytest.mark.parametrize("is_leader", [False, True])
def test_a_member_refuses_beside_the_last_release(is_leader):
    cluster = founded(LAST - 1, LAST)
    logged, (refusal,) = take_part(
        cluster, is_leader=is_leader, peers=[peer(LAST), peer(WIRE_VERSION, 3)]
    )
    assert refusal.startswith("an earlier release runs at host:2, and")
    assert refusal.endswith("stop only those named here)")
    assert (logged, cluster.cluster_version) == ([], LAST - 1)


@pytest.mark.parametrize("is_leader", [False, True])
def test_a_member_that_has_only_missed_the_raise_goes_on(is_leader):
    cluster, raising = founded(LAST - 1, LAST), ClusterVersionBump(LAST - 1, LAST)
    done = take_part(cluster, is_leader=is_leader, peers=[peer(LAST)], unapplied=[raising])
    assert (done, cluster.cluster_version) == (([], []), LAST)


def test_a_member_below_the_cluster_version_may_not_speak():
    assert not objection_to(peer(LAST), founded(LAST, LAST))
    raised = founded(WIRE_VERSION, WIRE_VERSION)
    assert objection_to(peer(LAST), raised).endswith("upgrade the node")
    assert not objection_to(peer(WIRE_VERSION), raised)
    assert not objection_to(peer(LAST, node_id=0), raised), "the leader answers its join request"

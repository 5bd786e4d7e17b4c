"""Epochs in the metadata group's state."""

import msgspec

from cluster.metadata import command as c
from cluster.metadata.outcome import Applied
from cluster.metadata.state import ClusterState


def order(state: ClusterState, *commands: c.Command) -> bool:
    return isinstance(state.apply(c.Batch(commands), state.applied_index + 1), Applied)


def cluster_of(version: int, group_count: int = 2) -> ClusterState:
    state = ClusterState()
    assert order(
        state,
        c.NodeJoin(1, "store", "host:1", wire_version=9),
        c.PromoteToActive(1),
        c.ClusterVersionBump(1, version),
        c.SetGroups(tuple(c.GroupReplicas(number, (1,)) for number in range(group_count + 1))),
    )
    return state


def test_distributed_coordination_takes_the_version_and_several_groups() -> None:
    for state, last in (
        (cluster_of(8), c.ClusterVersionBump(8, 9)),
        (cluster_of(9, 1), c.BootstrapGroup(2, (1,))),
    ):
        assert not order(state, c.BeginEpoch(1, 1))
        assert not state.has_ended(5)
        assert order(state, last)
        assert state.epochs_version == state.applied_index
        assert state.has_ended(5), "the term of the one coordinator"


def test_only_a_later_run_replaces_an_epoch() -> None:
    state = cluster_of(9)
    order(state, c.BeginEpoch(1, 2))
    (first,) = state.live_epochs
    order(state, c.BeginEpoch(1, 2), c.BeginEpoch(1, 1))
    assert list(state.live_epochs) == [first]
    assert not state.has_ended(first + 2), "it may be on its way"
    order(state, c.BeginEpoch(1, 3))
    order(state, c.EndEpoch(first))
    assert state.has_ended(first)
    assert list(ClusterState.decode(state.encode()).live_epochs) == [first + 2]


def test_an_ended_epoch_changes_no_definition() -> None:
    state = cluster_of(9)
    order(state, c.BeginEpoch(1, 1))
    (epoch,) = state.live_epochs
    change = c.CatalogCommand(b"x", epoch)
    assert not order(state, c.EndEpoch(epoch), change)
    assert order(state, change), "the refused batch has ended nothing"


def test_a_state_from_before_epochs_is_read() -> None:
    encoded = cluster_of(8).encode()
    old = encoded[:1] + msgspec.msgpack.encode(msgspec.msgpack.decode(encoded[1:])[:22])
    assert ClusterState.decode(old).encode() == encoded

"""Lives in the metadata group's state."""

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


def test_lives_take_the_version_and_several_groups() -> None:
    for state, last in (
        (cluster_of(8), c.ClusterVersionBump(8, 9)),
        (cluster_of(9, 1), c.FoundGroup(2, (1,))),
    ):
        assert not order(state, c.BeginLife(1, 1))
        assert not state.has_ended(5)
        assert order(state, last)
        assert state.lives_version == state.applied_index
        assert state.has_ended(5), "the term of the one coordinator"


def test_only_a_later_run_replaces_a_life() -> None:
    state = cluster_of(9)
    order(state, c.BeginLife(1, 2))
    (first,) = state.living
    order(state, c.BeginLife(1, 2), c.BeginLife(1, 1))
    assert list(state.living) == [first]
    assert not state.has_ended(first + 2), "it may be on its way"
    order(state, c.BeginLife(1, 3))
    order(state, c.EndLife(first))
    assert state.has_ended(first)
    assert list(ClusterState.decode(state.encode()).living) == [first + 2]


def test_an_ended_life_changes_no_definition() -> None:
    state = cluster_of(9)
    order(state, c.BeginLife(1, 1))
    (life,) = state.living
    change = c.CatalogCommand(b"x", life)
    assert not order(state, c.EndLife(life), change)
    assert order(state, change), "the refused batch has ended nothing"


def test_a_state_from_before_lives_is_read() -> None:
    encoded = cluster_of(8).encode()
    old = encoded[:1] + msgspec.msgpack.encode(msgspec.msgpack.decode(encoded[1:])[:22])
    assert ClusterState.decode(old).encode() == encoded

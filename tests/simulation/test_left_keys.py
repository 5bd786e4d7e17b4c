"""A statement has read a row whose key is then changed, and its leader does not know of that."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from nodedb.kv.left_keys import PER_KEY_MAX, LeftKeys
from nodedb.kv.requests.request_locks import LeftKey
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, Y, wait_for
from tests.simulation.test_copying_moves import MoveScene

if TYPE_CHECKING:
    from collections.abc import Callable


def the_vshard_moves(world: MoveScene) -> None:
    world.move(3, X)


def the_lead_moves(world: MoveScene) -> None:
    world.source.replicator.transfer_leadership(2, world.remote.node_id)
    wait_for(world, lambda: world.newest_leader(2) is world.remote)


def the_writer_is_lost(world: MoveScene) -> None:
    world.source.crash(power_loss=False)


@pytest.mark.parametrize(
    ("event", "changes_key", "outcome"),
    [
        (the_vshard_moves, True, "ok"),
        (the_lead_moves, True, "40001"),
        (the_writer_is_lost, True, "40001"),
        (the_vshard_moves, False, "ok"),
        (the_lead_moves, False, "ok"),
    ],
)
def test_a_row_counts_as_deleted_only_if_it_is(
    event: Callable[[MoveScene], None], changes_key: bool, outcome: str
) -> None:
    world = MoveScene()
    reader, writer = world.begin(world.remote), world.begin(world.source)
    world.do(writer.lock([(0, X), (0, Y)]))
    writer.put((0, X), b"", 0)
    if changes_key:
        writer.put((0, Y), b"x", 0)
        writer._transaction.buffer.note_move(0, X, Y)
    world.do(writer.commit())
    event(world)
    assert world.do(reader.lock([(0, X)]))[0][1] is None
    checking = reader._store.locker.must_follow_again([(X, place_of(X))])
    assert world.end_of(checking).outcome == outcome
    if outcome == "ok":
        assert reader._store.locker.follow(X) == (Y if changes_key else X)


@pytest.mark.parametrize(("new_key", "known_since"), [(Y, 1), (None, 0)])
def test_known_since_advances_when_old_key_changes_are_evicted(
    new_key: bytes | None, known_since: int
) -> None:
    left = LeftKeys()
    for timestamp in range(1, PER_KEY_MAX + 2):
        left.record(LeftKey(X, timestamp, new_key, 0), watermark=0)
    assert left.known_since == known_since

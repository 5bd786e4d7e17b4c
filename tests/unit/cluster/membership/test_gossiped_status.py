"""What a process makes of gossiped statuses does not depend on the order in which they come."""

from itertools import permutations

from cluster.membership.gossiped_status import (
    GossipedStatus,
    LedGroup,
    PlacementPlan,
    StatusBoard,
    decode_status,
    encode_status,
)
from cluster.membership.placement import TargetPlacement
from cluster.raft.message import Configuration, EntryId

OLD = LedGroup(2, 4, Configuration((1, 2, 3), ()), EntryId(4, 90))
BEHIND = LedGroup(2, 5, Configuration((1, 2, 3), (4,)), EntryId(4, 80))


def test_the_leader_is_of_the_newest_term_and_the_members_of_the_newest_entry() -> None:
    plan = PlacementPlan(7, {2: TargetPlacement((1, 2, 3), ())}, {2: (5, 3)})
    sent = [
        (1, GossipedStatus(1, 1, space_shortage="full")),
        (1, GossipedStatus(1, 2, (OLD,), PlacementPlan(6))),
        (2, GossipedStatus(1, 1, (BEHIND,), plan)),
    ]
    for order in permutations(sent):
        board = StatusBoard()
        for sender, status in order * 2:
            board.take(sender, decode_status(encode_status(status)))
        assert (board.leaders, board.members) == ({2: (5, 2)}, {2: OLD})
        assert (board.plan, board.full) == (plan, {})


def test_a_process_that_has_started_again_leads_nothing() -> None:
    board = StatusBoard()
    for status in (GossipedStatus(1, 8, (OLD,)), GossipedStatus(2), GossipedStatus(1, 9, (OLD,))):
        board.take(1, status)
    assert (board.leaders, board.members) == ({2: (4, 0)}, {2: OLD})

"""When a replica that has forgotten votes and acknowledgements may take part again.

Such a replica *abstains*: it drops every message and never campaigns. Its driver asks the other
replicas where they stand, and ``bound_from`` makes of their answers a *bound* on all that the
replica may have promised. From then on it behaves as if it had voted in the bound's term and held
the bound's floor: it votes for no candidate whose log is behind the floor, and it does not campaign
until its own log has reached it.

The answers suffice in two cases:

* All other voters have answered. Whatever the replica has promised, it promised to one of them.
* The leader of the newest term has answered, and so many voters that every quorum contains one.
  No later term has had a leader then, and this leader's log holds every acknowledgement that may
  still be counted.

The driver must not ask before the longest election timeout has passed since the start. An election
that counts a forgotten vote is over by then, because a candidate takes no votes after its timeout.

The voters are those of the longest log among the answers, since the replica's own configuration
may be obsolete. Source: Liskov and Cowling, "Viewstamped Replication Revisited" (2012), whose
recovery protocol has the second case.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from cluster.raft.configuration import quorum_size
from cluster.raft.message import NO_ENTRY, EntryId

if TYPE_CHECKING:
    from collections.abc import Mapping


class Bound(NamedTuple):
    """The replica has voted in no later term, and acknowledged no entry beyond the floor."""

    term: int
    floor: EntryId


NOTHING_FORGOTTEN: Final = Bound(0, NO_ENTRY)
LOST_TERMS: Final = 1000
"""Skipped when a loss is accepted, so that no term of an absent replica's log is used again."""


class Standing(msgspec.Struct, frozen=True, array_like=True):
    """Where one replica stands. ``last`` is its last durable entry."""

    term: int
    last: EntryId
    voters: tuple[int, ...]
    is_leader: bool
    is_whole: bool
    """Its log holds all that it has ever promised to hold."""


def bound_from(node_id: int, answers: Mapping[int, Standing]) -> Bound | None:
    """Return a node's bound, given the other replicas' standings; None if they do not suffice."""
    whole = {peer: each for peer, each in answers.items() if each.is_whole and peer != node_id}
    if not whole:
        return None
    bound, voters = _furthest(whole)
    others = set(voters) - {node_id}
    heard = others.intersection(whole)
    is_led = any(each.is_leader and each.term == bound.term for each in whole.values())
    meets_every_quorum = len(heard) > len(voters) - quorum_size(len(voters))
    return bound if heard and (heard == others or (is_led and meets_every_quorum)) else None


def bound_with_loss(answers: Mapping[int, Standing]) -> Bound | None:
    """Return the best that is left when too many replicas have forgotten: what any of them has.

    A quorum must have answered. The asking replica's own standing belongs among the answers.
    """
    if not answers:
        return None
    bound, voters = _furthest(answers)
    if len(answers.keys() & voters) < quorum_size(len(voters)):
        return None
    return Bound(bound.term + LOST_TERMS, bound.floor)


def may_follow_loss(bound: Bound, last: EntryId) -> bool:
    """Tell whether some replica may have accepted a loss since an entry, by the terms skipped."""
    return bound.term - last.term > LOST_TERMS // 2


def _furthest(answers: Mapping[int, Standing]) -> tuple[Bound, tuple[int, ...]]:
    """Return the newest term and the longest log's last entry, and that log's voters."""
    longest = max(answers.values(), key=lambda each: (each.last, bool(each.voters)))
    term = max(longest.last.term, *(each.term for each in answers.values()))
    return Bound(term, longest.last), longest.voters

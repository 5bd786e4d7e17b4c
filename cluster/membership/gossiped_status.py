"""What each process tells all others about the groups that it leads, and what is made of it. Pure.

A *gossiped status* is complete in itself, and numbered within its sender's incarnation, so it may
be lost, late or doubled. Two processes exchange theirs whenever one has news or has started;
otherwise nothing is sent. That a process leads is a hint. The members of a group as of a committed
entry are a fact, however old: it is on that word that a replica is removed.
"""

from __future__ import annotations

from typing import Final

import msgspec

from cluster.membership.placement import TargetPlacement
from cluster.raft.message import Configuration, EntryId


class LedGroup(msgspec.Struct, frozen=True, array_like=True):
    """A group that the sender leads in a term, with its members as of a committed entry."""

    group_id: int
    term: int
    configuration: Configuration
    as_of: EntryId


class Demand(msgspec.Struct, frozen=True, array_like=True):
    """Statements a second that the sender executes for the clients of a process.

    ``group_id`` is the group that has their home or tenant, or 0 for all other statements.
    """

    group_id: int
    client_node_id: int
    rate: int


class BusyHomes(msgspec.Struct, frozen=True, array_like=True):
    """Where the clients of homes want the leaders (``cluster.membership.demand``)."""

    groups: dict[int, int] = {}
    """The groups with busy homes, each with the machine that has nearly all its clients, or 0."""
    oracle_group: int = 0
    """The group that the metadata leader's process should lead, or 0."""


NO_BUSY_HOMES: Final = BusyHomes()


class PlacementPlan(msgspec.Struct, frozen=True, array_like=True):
    """What the metadata group's leader of a term wants (``spreading``)."""

    term: int = 0
    targets: dict[int, TargetPlacement] = {}
    successors: dict[int, tuple[int, int]] = {}
    """By group: (term, node) to which the leader of that term should hand it."""
    focus: int = 0
    busy: BusyHomes = msgspec.field(default_factory=BusyHomes)


class GossipedStatus(msgspec.Struct, frozen=True, array_like=True):
    """All that a process has to say."""

    incarnation: int
    number: int = 0
    led: tuple[LedGroup, ...] = ()
    plan: PlacementPlan | None = None
    space_shortage: str = ""
    """Why its store takes no more rows, "" if it does."""
    statement_rate: int = 0
    """Of its clients, a second; kept up to date at the metadata leader only."""
    used_percent: int = 0
    """Of its store's capacity; likewise."""
    demand: tuple[Demand, ...] = ()
    """Likewise. In a cluster with homes, leaders follow this and not ``statement_rate``."""


encode_status: Final = msgspec.msgpack.Encoder().encode
decode_status: Final = msgspec.msgpack.Decoder(GossipedStatus).decode


class StatusBoard:
    """The newest that one process has heard, from itself too."""

    def __init__(self) -> None:
        self.statuses: dict[int, GossipedStatus] = {}
        self.leaders: dict[int, tuple[int, int]] = {}
        """By group: (term, node); node 0 once that one has ceased to lead."""
        self.members: dict[int, LedGroup] = {}
        """By group: the word about its latest entry, which need not be the latest leader's."""
        self.full: dict[int, str] = {}
        """The processes that lack free space, with what they say of it."""
        self.plan = PlacementPlan()
        self.version = 0
        """Rises with news of groups or of the plan."""

    def take(self, sender: int, status: GossipedStatus) -> None:
        """Note a status, unless a later one of its sender is known."""
        known = self.statuses.get(sender)
        if known is not None:
            if (status.incarnation, status.number) <= (known.incarnation, known.number):
                return
            for led in known.led:
                if self.leaders[led.group_id] == (led.term, sender):
                    self.leaders[led.group_id] = led.term, 0
        self.statuses[sender] = status
        if known is None or (known.led, known.plan) != (status.led, status.plan):
            self.version += 1
        self.full.pop(sender, None)
        if status.space_shortage:
            self.full[sender] = status.space_shortage
        for led in status.led:
            group_id = led.group_id
            if led.term >= self.leaders.get(group_id, (0, 0))[0]:
                self.leaders[group_id] = led.term, sender
            if led.as_of >= self.members.get(group_id, led).as_of:
                self.members[group_id] = led
        if status.plan is not None and status.plan.term >= self.plan.term:
            self.plan = status.plan

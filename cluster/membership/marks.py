"""The exchange of marks, by which two nodes *meet* before any Raft message between them counts.

Each side sends its own mark and the one that it remembers of the other. The other checks that one
against its lineage and confirms it in its next message. Only then does the first side replace what
it remembers, so the evidence against a store is never overwritten by that store's own claim. Two
calls complete a meeting after a restart, and one does otherwise.

A peer that has missed a store's later runs may still know of them from the metadata.

Pure: the driver carries the messages, and acts on a ``StoreFault``.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.membership.lineage import KnownMarks, Lineage, StoreMark, is_off_the_fork
from cluster.raft.message import EntryId


class MarkMessage(msgspec.Struct, frozen=True, array_like=True):
    """Both the request and the answer. Later versions may append fields."""

    recipient: int
    address: str
    """The sender's."""
    mark: StoreMark
    remembered: StoreMark | None
    """The recipient's mark as the sender remembers it."""
    confirmed: StoreMark | None
    """What the recipient has remembered of the sender, if the sender has checked it."""
    forks: dict[int, EntryId] = {}
    connected_at: str = ""
    """The address of the remembered run, if the sender is still connected to it."""
    trouble: str = ""
    """Why the sender abstains."""
    registered: int = 0
    leased: int = 0
    """The recipient's incarnations in the metadata: that of its node record, and of its epoch."""


class StoreFault(NamedTuple):
    """This process must not go on. ``reason`` goes on from "the store"."""

    kind: Literal["went back", "diverged", "copied"]
    reason: str
    seen_incarnation: int = 0
    forked: tuple[int, ...] = ()


class MarkBook:
    """One node's memory of its peers' marks, and which of them it has met in this run."""

    def __init__(self, known: KnownMarks, address: str) -> None:
        self._address = address
        self._marks = dict(known.peers)
        self._sequences = {peer: mark.sequence for peer, mark in self._marks.items()}
        self.met: dict[int, tuple[int, str]] = {}
        """The run id and the address of each peer whose Raft messages count."""
        self.may_have_epoch = False
        """This run may have met a leader, so an epoch of its incarnation may be its own."""
        self._confirmed: dict[int, StoreMark] = {}
        self._forks: dict[int, dict[int, EntryId]] = {}

    def remembered(self) -> dict[int, StoreMark]:
        """Return the newest mark of each peer."""
        return {peer: mark for peer in self._marks if (mark := self._mark_of(peer))}

    def admits(self, peer: int, run_id: int, sequence: int) -> bool:
        """Note the mark on a batch of Raft messages, and tell whether they count."""
        met = self.met.get(peer)
        if met is None or met[0] != run_id:
            return False
        self._sequences[peer] = max(self._sequences[peer], sequence)
        return True

    def message_for(self, peer: int, lineage: Lineage) -> MarkMessage:
        """Return what to tell a peer."""
        _, met_at = self.met.get(peer, (0, ""))
        return MarkMessage(
            peer,
            self._address,
            lineage.mark(),
            self._mark_of(peer),
            self._confirmed.get(peer),
            self._forks.get(peer, {}),
            met_at,
            "" if lineage.amnesia is None else lineage.amnesia.reason,
        )

    def take(
        self,
        peer: int,
        message: MarkMessage,
        lineage: Lineage,
        last_entries: dict[int, EntryId],
    ) -> StoreFault | None:
        """Take a peer's message. ``last_entries`` are this node's when it last lost that peer."""
        fault = self._check_own(peer, message, lineage) or self._check_recorded(
            peer, message, lineage
        )
        if fault is not None:
            return fault
        for group_id, fork in sorted(message.forks.items()):
            last = last_entries.get(group_id)
            if last is not None and is_off_the_fork(last, fork):
                self._marks.pop(peer, None)
                return StoreFault(
                    "diverged",
                    f"has entries of group {group_id} that the cluster has gone on without, "
                    f"because node {peer} voted on an older copy of its store",
                )
        before, mark = self._mark_of(peer), message.mark
        if before is None or before.run_id == mark.run_id or before == message.confirmed:
            is_same_run = before is not None and before.run_id == mark.run_id
            self._marks[peer] = mark
            self._sequences[peer] = max(mark.sequence, self._sequences[peer] if is_same_run else 0)
            self.met[peer] = mark.run_id, message.address
        return None

    def _check_own(self, peer: int, message: MarkMessage, lineage: Lineage) -> StoreFault | None:
        mark = message.remembered
        self._confirmed.pop(peer, None)
        self._forks.pop(peer, None)
        if mark is None:
            return None
        if lack := lineage.lack(mark):
            forks = self._forks[peer] = lineage.forks(mark)
            if message.connected_at not in ("", self._address):
                reason = f"is a copy of the one that the process at {message.connected_at} runs on"
                return StoreFault("copied", reason)
            if not lineage.has_made_up_for(mark):
                reason = f"has gone back in time: node {peer} remembers {lack}"
                return StoreFault("went back", reason, mark.incarnation, tuple(sorted(forks)))
        self._confirmed[peer] = mark
        return None

    def _check_recorded(
        self, peer: int, message: MarkMessage, lineage: Lineage
    ) -> StoreFault | None:
        own, seen = lineage.mark().incarnation, max(message.registered, message.leased)
        if seen <= own and (message.leased < own or self.may_have_epoch):
            return None
        self._confirmed.pop(peer, None)
        reason = (
            f"has gone back in time: it starts as incarnation {own}, and the metadata of "
            f"node {peer} has incarnation {seen} already"
        )
        return StoreFault("went back", reason, seen)

    def _mark_of(self, peer: int) -> StoreMark | None:
        mark = self._marks.get(peer)
        return None if mark is None else replace(mark, sequence=self._sequences[peer])

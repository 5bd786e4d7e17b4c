"""This process's access to the replication slots, and which of them its sessions hold.

A slot names its holder. In a cluster the holder rewrites it every second; a process that sees it
unchanged for a lease's time may take it, and the other finds that out before its next commit is
handed out. Each process measures that on its own clock.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.metadata.command import Batch, ChangeSlot
from cluster.metadata.outcome import APPLIED
from nodedb.runtime.errors import LeaderChanged
from sql.errors import (
    ObjectInUse,
    ObjectNotInPrerequisiteState,
    StatementCompletionUnknown,
    UndefinedObject,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command, ReplicationSlot
    from cluster.metadata.state import ClusterState
    from nodedb.derived.feed.source import JournalSource

ALL_DATABASES: Final = 0
"""In place of a database's id: the slot is an archived log's."""
LEASE_SECONDS: Final = 5.0
ABANDONED_SECONDS: Final = 30.0
"""So long a temporary slot outlasts the last sign of its session's process."""
ATTEMPTS_MAX: Final = 10
"""To change a slot, while leaders are lost before they answer."""
RETRY_SECONDS: Final = 0.05


class SlotHold:
    """A session's claim on a slot, from the index ``since`` of the metadata log on."""

    def __init__(self, name: str, process_id: int, since: int) -> None:
        self.name = name
        self.process_id = process_id
        self.since = since
        self.confirmed = 0
        """What the consumer has said, durable or not."""
        self.is_busy = True
        """It is being made or read; a temporary slot is also held in between."""
        self.is_renewing = False


class SlotHolds:
    """``propose`` has a command applied by the metadata group, and here; it gives the index."""

    def __init__(self, source: JournalSource, propose: Callable[[Command], Awaitable[int]]) -> None:
        self.held: dict[str, SlotHold] = {}
        self._metadata = source.metadata
        self._transactions = source.transactions
        self._replicator = source.transactions.replicator
        self._propose = propose
        self._seen: dict[str, tuple[int, float]] = {}
        """Each slot's version, and since when it has that."""
        self._observe(self._metadata.cluster)
        self._metadata.on_cluster_change.append(self._observe)

    def _observe(self, cluster: ClusterState) -> None:
        if cluster.slots or self._seen:
            seen, now = self._seen, self._replicator.now()
            self._seen = {
                name: seen[name] if seen.get(name, (0,))[0] == slot.version else (slot.version, now)
                for name, slot in cluster.slots.items()
            }

    def find(self, name: str) -> ReplicationSlot | None:
        """Return a slot, unless it has gone with its database or its session."""
        slot = self._metadata.cluster.slots.get(name)
        if slot is None:
            return None
        if slot.database_id != ALL_DATABASES and not self._metadata.catalog.get(slot.database_id):
            return None
        if self._is_held(slot, ABANDONED_SECONDS if slot.is_temporary else LEASE_SECONDS):
            return slot
        return None if slot.is_temporary else replace(slot, node_id=0, process_id=0)

    def unchanged_seconds(self, slot: ReplicationSlot) -> float:
        """Return for how long this process has known a slot as it is."""
        now = self._replicator.now()
        return now - self._seen.get(slot.name, (0, now))[1]

    def _is_held(self, slot: ReplicationSlot, seconds: float) -> bool:
        if slot.node_id == self._replicator.node_id:
            return slot.name in self.held and self.is_of(self.held[slot.name], slot)
        is_elsewhere = slot.node_id > 0 and self._transactions.coordination.is_distributed
        return is_elsewhere and self.unchanged_seconds(slot) < seconds

    def is_of(self, hold: SlotHold, slot: ReplicationSlot) -> bool:
        """Tell whether a hold has got its slot, and still has it."""
        holder = self._replicator.node_id, hold.process_id
        is_named = (slot.node_id, slot.process_id) == holder and slot.version > hold.since
        return is_named and self.held.get(hold.name) is hold

    def checked(self, hold: SlotHold) -> ReplicationSlot:
        """Return the slot of a hold. Raises what its consumer is told if it is no longer good."""
        slot = self.find(hold.name)
        if slot is None:
            raise missing_slot(hold.name)
        if slot.is_lost:
            raise lost_slot(hold.name, was_idle=slot.is_lost == "idle")
        if not self.is_of(hold, slot):
            raise slot_in_use(hold.name, slot.process_id)
        return slot

    def begin(self, name: str, process_id: int) -> SlotHold:
        """Keep this process's other sessions off a slot (55006); ``taken`` has to follow."""
        hold = self.held.get(name)
        if hold is None:
            since = self._metadata.cluster.applied_index
            hold = self.held[name] = SlotHold(name, process_id, since)
        elif hold.is_busy or hold.process_id != process_id:
            raise slot_in_use(name, hold.process_id)
        hold.is_busy = True
        return hold

    def taken(self, hold: SlotHold, slot: ReplicationSlot) -> ReplicationSlot:
        """Return a slot as it is when a hold has it."""
        return replace(slot, node_id=self._replicator.node_id, process_id=hold.process_id)

    def end(self, hold: SlotHold) -> None:
        """Forget a hold; its slot is free here at once, elsewhere when the lease is over."""
        if self.held.get(hold.name) is hold:
            del self.held[hold.name]

    async def renew(self, hold: SlotHold) -> None:
        """Make durable what was confirmed, and that the slot is still held."""

        def renewed(slot: ReplicationSlot | None) -> ReplicationSlot | None:
            if slot is None or not self.is_of(hold, slot):
                return slot
            if (
                hold.confirmed <= slot.confirmed
                and not self._transactions.coordination.is_distributed
            ):
                return slot
            return replace(slot, confirmed=max(slot.confirmed, hold.confirmed))

        hold.is_renewing = True
        try:
            await self.change(hold.name, renewed)
        finally:
            hold.is_renewing = False

    async def release(self, hold: SlotHold, *, keeps_temporary: bool = True) -> None:
        """Make durable what was confirmed, and let others have the slot."""

        def released(slot: ReplicationSlot | None) -> ReplicationSlot | None:
            if slot is None or not self.is_of(hold, slot):
                return slot
            if slot.is_temporary:
                return None
            confirmed = max(slot.confirmed, hold.confirmed)
            return replace(slot, confirmed=confirmed, node_id=0, process_id=0)

        slot = self.find(hold.name)
        if keeps_temporary and slot and slot.is_temporary and self.is_of(hold, slot):
            hold.is_busy = False
            await self.renew(hold)
            return
        try:
            await self.change(hold.name, released)
        finally:
            self.end(hold)

    async def catch_up(self) -> None:
        """Wait until this process knows all that has happened to slots before the call."""
        for attempts_left in reversed(
            range(ATTEMPTS_MAX if self._transactions.coordination.is_distributed else 0)
        ):
            if await self._try(Batch(()), attempts_left):
                return

    async def change(
        self, name: str, make: Callable[[ReplicationSlot | None], ReplicationSlot | None]
    ) -> None:
        """Replace a slot by what is made of it; ``make`` may be asked again about its own work."""
        attempts_left = ATTEMPTS_MAX
        while True:
            stored, old = self._metadata.cluster.slots.get(name), self.find(name)
            new = make(old)
            if new is old and (old is not None or stored is None):
                return
            command = ChangeSlot(name, 0 if stored is None else stored.version, new)
            index = await self._try(command, attempts_left)
            if index and self._metadata.outcome(index) is APPLIED:
                return
            attempts_left -= not index

    async def _try(self, command: Command, attempts_left: int) -> int:
        """Return a command's index, 0 if its leader was lost."""
        try:
            return await self._propose(command)
        except (StatementCompletionUnknown, LeaderChanged):
            if not attempts_left:
                raise
        await self._transactions.pause(RETRY_SECONDS)
        return 0


def missing_slot(name: str) -> UndefinedObject:
    """Return the error for a slot that is not there."""
    return UndefinedObject(f'replication slot "{name}" does not exist')


def slot_in_use(name: str, process_id: int) -> ObjectInUse:
    """Return the error for a slot that another session has."""
    return ObjectInUse(f'replication slot "{name}" is active for PID {process_id}')


def lost_slot(name: str, *, was_idle: bool = False) -> ObjectNotInPrerequisiteState:
    """Return the error for a slot whose changes are no longer kept."""
    reason = (
        'due to "idle_timeout"' if was_idle else "because it exceeded the maximum reserved size"
    )
    return ObjectNotInPrerequisiteState(
        f'cannot read from logical replication slot "{name}"',
        detail=f"This slot has been invalidated {reason}.",
    )


def slot_with_gap(name: str) -> ObjectNotInPrerequisiteState:
    """Return the error for a slot that was not given up, while a journal lacks its changes."""
    return ObjectNotInPrerequisiteState(
        f'cannot read from logical replication slot "{name}"',
        detail="A data group's journal lacks changes that this slot needs.",
        hint="Drop the slot, and copy the tables again with a new one.",
    )

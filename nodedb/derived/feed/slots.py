"""Replication slots as sessions use them: made, copied, read, advanced and dropped, at any node.

Who may do so, and which plugins there are, is the caller's to check.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.metadata.command import ReplicationSlot
from nodedb.derived.feed.cluster_changes import ClusterChanges, LogPlace, new_line
from nodedb.derived.feed.definitions import PastDefinitions
from nodedb.derived.feed.holds import ALL_DATABASES, SlotHolds, lost_slot, missing_slot, slot_in_use
from nodedb.derived.feed.lsn import lsn_of, timestamp_of
from nodedb.derived.feed.reading import ChangeFeed
from nodedb.derived.feed.retention import SlotRetention
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.liveness.calls import in_background
from sql.catalog.options.slot_names import check_slot_name
from sql.errors import (
    ConfigurationLimitExceeded,
    DuplicateObject,
    ObjectNotInPrerequisiteState,
    SqlError,
)
from sql.types.scalar_text import pg_lsn_out

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.metadata.command import Command
    from nodedb.derived.feed.holds import SlotHold
    from nodedb.derived.feed.source import JournalSource
    from nodedb.runtime.waiter import Interrupts
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot

POLL_SECONDS: Final = 0.005
WAIT_SECONDS: Final = 0.1


class Slots:
    """One process's. ``propose`` is as for ``SlotHolds``."""

    def __init__(self, source: JournalSource, propose: Callable[[Command], Awaitable[int]]) -> None:
        self.setting: Callable[[str], int]
        """Returns a variable of the node; the owner of the variables sets this."""
        self._source = source
        self._metadata = source.metadata
        self._holds = SlotHolds(source, propose)
        SlotRetention(source, self._holds, self._bytes_max, self._idle_seconds_max)

    def _idle_seconds_max(self) -> int:
        return self.setting("idle_replication_slot_timeout")

    def _bytes_max(self) -> int:
        return max(self.setting("max_slot_wal_keep_size") << 20, -1)

    def all(self) -> list[ReplicationSlot]:
        """Return the slots by name, as far as this process has heard."""
        return [slot for name in sorted(self._metadata.cluster.slots) if (slot := self.find(name))]

    def find(self, name: str) -> ReplicationSlot | None:
        """Return one of them."""
        return self._holds.find(name)

    def inactive_seconds(self, slot: ReplicationSlot) -> float | None:
        """Return for how long nobody has used a slot, at most since this process started."""
        return None if slot.process_id else self._holds.unchanged_seconds(slot)

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Have ``all`` and ``find`` show what was done at other nodes before this call."""
        await interruptible(self._holds.catch_up(), interrupts)

    async def current_lsn(self, interrupts: Interrupts) -> int:
        """Return an LSN behind all commits so far, which every feed will reach."""
        return lsn_of(await self._source.horizon(interrupts))

    async def kept_bytes(self, interrupts: Interrupts) -> tuple[int, int]:
        """Return what the fullest group keeps, and its limit."""
        states = await self._source.states(interrupts)
        return max(state.byte_count for state in states), self._bytes_max()

    async def create(
        self,
        name: str,
        database_id: int,
        plugin: str,
        process_id: int,
        interrupts: Interrupts,
        *,
        is_temporary: bool = False,
        failover: bool = True,
        after: int = 0,
        are_all_recording: Callable[[int], Awaitable[bool]] | None = None,
    ) -> ReplicationSlot:
        """Make a slot. A snapshot at its ``confirmed`` has just what its feed will not send.

        That timestamp is above ``after``, for which it waits if need be. It also waits until
        ``are_all_recording`` says that all processes' commits follow a version of the slots.
        """

        async def is_followed(version: int) -> bool:
            if min(each.version for each in await self._source.states(interrupts)) < version:
                return False
            if are_all_recording is None or not self._metadata.records_changes:
                return True
            return await are_all_recording(version)

        async def consistent_point() -> int:
            version = self._metadata.cluster.slots_version
            while not await is_followed(version):
                await self._source.pause(interrupts, POLL_SECONDS)
                self._holds.checked(self._holds.held[name])
            while (point := await self._source.horizon(interrupts)) <= after:
                await self._source.pause(interrupts, POLL_SECONDS)
                self._holds.checked(self._holds.held[name])
            return point

        slot = ReplicationSlot(name, database_id, plugin, is_temporary)
        slot = self._with_failover(slot, failover=failover)
        return await self._make(slot, process_id, interrupts, consistent_point)

    def _with_failover(self, slot: ReplicationSlot, *, failover: bool) -> ReplicationSlot:
        if slot.is_temporary:
            return slot
        return replace(slot, is_temporary=False if failover else None)

    async def set_failover(self, name: str, process_id: int, *, failover: bool) -> None:
        """Change a slot's option; 55006 while another session has the slot."""

        def changed(slot: ReplicationSlot | None) -> ReplicationSlot:
            if slot is None:
                raise missing_slot(name)
            if slot.process_id not in (0, process_id):
                raise slot_in_use(name, slot.process_id)
            return self._with_failover(slot, failover=failover)

        await self._holds.change(name, changed)

    async def copy(
        self,
        source: str,
        name: str,
        plugin: str | None,
        process_id: int,
        interrupts: Interrupts,
        *,
        is_temporary: bool | None = None,
    ) -> ReplicationSlot:
        """Copy a slot at its position; an argument of None keeps the source's value."""

        def original() -> ReplicationSlot:
            found = self._existing(source)
            if found.is_lost:
                raise ObjectNotInPrerequisiteState(
                    "cannot copy a replication slot that doesn't reserve WAL"
                )
            if not found.confirmed:
                raise ObjectNotInPrerequisiteState(
                    f'cannot copy unfinished logical replication slot "{source}"',
                    hint="Retry when the source replication slot's confirmed_flush_lsn is valid.",
                )
            return found

        async def position() -> int:
            return original().confirmed

        await self.catch_up(interrupts)
        old = original()
        is_temporary = old.is_temporary if is_temporary is None else is_temporary
        slot = ReplicationSlot(name, old.database_id, plugin or old.plugin, is_temporary)
        slot = self._with_failover(slot, failover=False)
        return await self._make(slot, process_id, interrupts, position)

    async def _make(
        self,
        slot: ReplicationSlot,
        process_id: int,
        interrupts: Interrupts,
        position: Callable[[], Awaitable[int]],
    ) -> ReplicationSlot:
        """Until it has its position a slot is temporary, and keeps all that there is."""
        name, holds = slot.name, self._holds
        check_slot_name(name)
        await self.catch_up(interrupts)
        if self.find(name) is not None:
            raise _duplicate(name)
        hold = holds.begin(name, process_id)

        def begun(old: ReplicationSlot | None) -> ReplicationSlot:
            if old is not None:
                if holds.is_of(hold, old):
                    return old
                raise _duplicate(name)
            if len(self.all()) >= self.setting("max_replication_slots"):
                raise ConfigurationLimitExceeded(
                    "all replication slots are in use",
                    hint="Free one or increase max_replication_slots.",
                )
            return holds.taken(hold, replace(slot, is_temporary=True))

        try:
            await holds.change(name, begun)
            placed = {"confirmed": await position(), "is_temporary": slot.is_temporary}
            await holds.change(name, lambda _: replace(holds.checked(hold), **placed))
            made = holds.checked(hold)
        except SqlError:
            in_background(
                self._source.transactions.timers,
                "slot release",
                holds.release(hold, keeps_temporary=False),
            )
            raise
        await holds.release(hold)
        return made

    async def drop(
        self, name: str, process_id: int, interrupts: Interrupts, *, waits: bool = False
    ) -> None:
        """Drop a slot; 55006 while another session has it, unless that is waited for."""
        await self.catch_up(interrupts)
        while (holder := self._existing(name).process_id) not in (0, process_id) and waits:
            await self._source.pause(interrupts, WAIT_SECONDS)
        if holder not in (0, process_id):
            raise slot_in_use(name, holder)
        hold = self._holds.held.get(name)

        def dropped(slot: ReplicationSlot | None) -> None:
            if slot is not None and slot.process_id not in (0, process_id):
                raise slot_in_use(name, slot.process_id)

        await self._holds.change(name, dropped)
        if hold is not None and hold.process_id == process_id:
            self._holds.end(hold)

    async def open(
        self,
        name: str,
        database_id: int,
        process_id: int,
        interrupts: Interrupts,
        wants: Callable[[CatalogSnapshot, Table], bool],
        start_lsn: int = 0,
    ) -> ChangeFeed:
        """Take a slot, to read what ``wants`` says of the commits behind it and ``start_lsn``."""
        hold, slot = await self._take(name, database_id, process_id, interrupts)
        definitions = PastDefinitions(self._source, database_id, wants, interrupts)
        timestamp = max(slot.confirmed, timestamp_of(start_lsn))
        return ChangeFeed(self._source, self._holds, hold, definitions, timestamp, interrupts)

    async def advance(
        self, name: str, lsn: int, database_id: int, process_id: int, interrupts: Interrupts
    ) -> int:
        """Pass the commits up to an LSN, at most those so far; returns the slot's position."""
        horizon = await self._source.horizon(interrupts)
        if (found := self.find(name)) is not None and found.is_lost:
            raise ObjectNotInPrerequisiteState(
                f'replication slot "{name}" cannot be advanced',
                detail="This slot has never previously reserved WAL, or it has been invalidated.",
            )
        hold, slot = await self._take(name, database_id, process_id, interrupts)
        hold.confirmed = max(slot.confirmed, min(timestamp_of(lsn), horizon))
        await self._holds.release(hold)
        if timestamp_of(lsn) < slot.confirmed:
            raise ObjectNotInPrerequisiteState(
                f"cannot advance replication slot to {pg_lsn_out(lsn)}, "
                f"minimum is {pg_lsn_out(lsn_of(slot.confirmed))}"
            )
        return lsn_of(hold.confirmed)

    async def follow_cluster(
        self, name: str, place: LogPlace, process_id: int, interrupts: Interrupts
    ) -> ClusterChanges:
        """Note that an archive has all up to a place; returns the reader of what it still lacks.

        A slot that is lost, or that cannot have led to that place, gives way to a new one, and
        that begins another line. Nobody holds such a slot: several may read it at once.

        The new line begins behind the archive's end, because readers order lines by timestamps. A
        store that was put back may give those of the old line again for some seconds.
        """

        def moved(slot: ReplicationSlot | None) -> ReplicationSlot | None:
            if slot is None or not slot.confirmed:
                return slot
            if slot.database_id != ALL_DATABASES:
                raise _duplicate(name)
            is_same = slot.plugin == place.line
            if slot.is_lost or (is_same and slot.confirmed < place.start):
                return None
            is_behind = is_same and place.is_given_here and slot.confirmed < place.end
            return replace(slot, confirmed=place.end) if is_behind else slot

        known = self.find(name)
        if known is None or known.plugin != place.line or known.confirmed < place.start:
            await self.catch_up(interrupts)  # This process may only be behind.
        await self._holds.change(name, moved)
        slot = self.find(name) or await self.create(
            name, ALL_DATABASES, new_line(), process_id, interrupts, after=place.new_line_after
        )
        if not slot.confirmed:
            raise slot_in_use(name, slot.process_id)
        return ClusterChanges(self._source, self._holds, slot, interrupts)

    async def _take(
        self, name: str, database_id: int, process_id: int, interrupts: Interrupts
    ) -> tuple[SlotHold, ReplicationSlot]:
        holds = self._holds
        await self.catch_up(interrupts)
        was_held = name in holds.held
        hold = holds.begin(name, process_id)

        def taken(slot: ReplicationSlot | None) -> ReplicationSlot:
            if slot is None:
                raise missing_slot(name)
            if slot.process_id and not holds.is_of(hold, slot):
                raise slot_in_use(name, slot.process_id)
            if slot.database_id != database_id:
                raise ObjectNotInPrerequisiteState(
                    f'replication slot "{name}" was not created in this database'
                )
            if slot.is_lost:
                raise lost_slot(name, was_idle=slot.is_lost == "idle")
            return slot if slot.process_id else holds.taken(hold, slot)

        try:
            await holds.change(name, taken)
            return hold, holds.checked(hold)
        except BaseException:
            hold.is_busy = False
            if not was_held:
                holds.end(hold)
            raise

    def are_held_by(self, process_id: int) -> bool:
        """Tell whether a session holds any slot in this process."""
        held = self._holds.held
        return bool(held) and any(hold.process_id == process_id for hold in held.values())

    def end_session(self, process_id: int) -> None:
        """Release the slots of a session that is over, and drop its temporary ones."""
        for hold in list(self._holds.held.values()):
            if hold.process_id == process_id:
                in_background(
                    self._source.transactions.timers,
                    "slot release",
                    self._holds.release(hold, keeps_temporary=False),
                )

    def _existing(self, name: str) -> ReplicationSlot:
        slot = self.find(name)
        if slot is None:
            raise missing_slot(name)
        return slot


def _duplicate(name: str) -> DuplicateObject:
    return DuplicateObject(f'replication slot "{name}" already exists')

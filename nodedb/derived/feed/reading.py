"""The change feed, through which a consumer reads the commits after its slot's position.

Each round takes a fresh timestamp and merges the groups' journals up to it. Nothing can commit at
or below it once a group has answered, so the order is final and has no gap.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from cluster.metadata.oracle import physical_ms
from nodedb.derived.feed.events import Event, FeedBegin, FeedCommit, FeedDefinitions, FeedMessage
from nodedb.derived.feed.holds import slot_with_gap
from nodedb.derived.feed.lsn import lsn_of, timestamp_of
from nodedb.derived.feed.merge import JournalGap, MergedJournals
from nodedb.derived.feed.net_effect import NetEffect
from nodedb.derived.feed.recorded import RecordedCommit
from nodedb.derived.feed.rows import JournalRows
from nodedb.kv.changes.journal import RECORD, TIMESTAMP_BYTES, first_key
from nodedb.runtime.clock import sql_timestamp
from sql.errors import DataCorrupted

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.derived.feed.definitions import PastDefinitions
    from nodedb.derived.feed.holds import SlotHold, SlotHolds
    from nodedb.derived.feed.source import JournalSource
    from nodedb.runtime.waiter import Interrupts

BATCH_BYTES: Final = 256 * 1024
BATCH_EVENTS: Final = 512
IDLE_SECONDS_MIN: Final = 0.02
IDLE_SECONDS_MAX: Final = 0.25


class ChangeFeed:
    """One consumer's. After an error it can only be closed."""

    def __init__(
        self,
        source: JournalSource,
        holds: SlotHolds,
        hold: SlotHold,
        definitions: PastDefinitions,
        timestamp: int,
        interrupts: Interrupts,
    ) -> None:
        """Begin behind the commit of a timestamp."""
        self.idle_seconds = IDLE_SECONDS_MIN
        """How long to wait before the next ``read``, after one that gave nothing."""
        self._source = source
        self._holds = holds
        self._hold = hold
        self._definitions = definitions
        self._timestamp = timestamp
        self._horizon = 0
        self._interrupts = interrupts
        self._rows = JournalRows(source, interrupts)
        self._round: AsyncIterator[Event | None] | None = None
        self._is_usable = True

    @property
    def position(self) -> int:
        """The LSN up to which all commits were handed out whole."""
        return lsn_of(self._timestamp)

    def confirm(self, lsn: int) -> None:
        """Note that the consumer needs nothing up to an LSN any more; durable within a second."""
        timestamp = min(timestamp_of(lsn), self._timestamp, self._horizon)
        self._hold.confirmed = max(self._hold.confirmed, timestamp)

    async def close(self) -> None:
        """Make durable what was confirmed, and release the slot."""
        self._round, self._is_usable = None, False
        await self._holds.release(self._hold)

    async def read(self, seconds_max: float = math.inf) -> list[Event]:
        """Return the next events; none if all that committed before this call is handed out.

        Also none, and no ``idle_seconds``, after ``seconds_max`` among rows that are not wanted.
        Raises 55000 if the slot is lost, 55006 if another has taken it, 57P03 without leaders.
        """
        assert self._is_usable
        self._is_usable = False
        try:
            events = await self._read(seconds_max)
        except JournalGap:
            await self._holds.catch_up()  # The journal may have followed the loss of the slot.
            self._holds.checked(self._hold)
            raise slot_with_gap(self._hold.name) from None
        except DataCorrupted:
            self._holds.checked(self._hold)  # The chunks of a lost slot are missing by right.
            raise
        self._is_usable = True
        return events

    async def _read(self, seconds_max: float) -> list[Event]:
        now = self._source.transactions.replicator.now
        deadline, full = now() + seconds_max, self._rows.byte_count + BATCH_BYTES
        events: list[Event] = []
        while True:
            is_fresh = self._round is None
            if self._round is None:
                self._round = self._read_round()
            else:
                await self._source.pause(self._interrupts)
            async for event in self._round:
                if event is not None:
                    events.append(event)
                is_full = self._rows.byte_count > full or len(events) >= BATCH_EVENTS
                if (events and is_full) or (event is None and now() > deadline):
                    self.idle_seconds = 0.0
                    return events
            self._round = None
            if events or is_fresh:
                pause = 0.0 if events else 2 * self.idle_seconds
                self.idle_seconds = min(max(pause, IDLE_SECONDS_MIN), IDLE_SECONDS_MAX)
                return events

    async def _read_round(self) -> AsyncIterator[Event | None]:
        """Yield the events up to a fresh timestamp, and None for entries that give none."""
        horizon = self._horizon = max(self._horizon, await self._source.horizon(self._interrupts))
        self._holds.checked(self._hold)
        if horizon <= self._timestamp:
            return
        start, end = first_key(self._timestamp + 1), first_key(horizon + 1)
        entries = MergedJournals(self._source, start, end, horizon, self._interrupts)
        if await entries.next_key():
            await self._source.await_definitions(self._interrupts)
        while key := await entries.next_key():
            timestamp = int.from_bytes(key[:TIMESTAMP_BYTES], "big")
            await self._definitions.advance(timestamp)
            self._holds.checked(self._hold)
            begin: FeedBegin | None = None
            kind = RecordedCommit if key.startswith(RECORD, TIMESTAMP_BYTES) else NetEffect
            commit = kind(timestamp, entries, self._definitions, self._rows)
            async for event in commit.changes():
                if begin is None and event is not None:
                    if isinstance(event, FeedDefinitions):
                        continue  # The begin will have them.
                    if isinstance(event, FeedMessage) and not event.is_transactional:
                        self._timestamp = timestamp  # It is the whole commit.
                    else:
                        begin = _begin(timestamp, commit, event.lsn)
                        yield begin
                yield event
            self._timestamp = timestamp
            if begin is not None:
                yield FeedCommit(begin)
        self._timestamp = horizon


def _begin(timestamp: int, commit: RecordedCommit | NetEffect, first_lsn: int) -> FeedBegin:
    origin_time = commit.origin.commit_time if commit.origin else 0
    return FeedBegin(
        first_lsn=first_lsn,
        commit_lsn=lsn_of(timestamp) - 1,
        end_lsn=lsn_of(timestamp),
        xid=commit.xid,
        commit_time=origin_time or sql_timestamp(physical_ms(timestamp) * 1000),
        catalog=commit.catalog,
        origin=commit.origin,
    )

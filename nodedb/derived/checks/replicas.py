"""Has the replicas of a group read one stretch at one log index (PROTOCOL rule 123).

The leader names the last index of its log, which no replica can have passed yet. Each replica reads
the stretch when it has applied exactly that entry, before it applies the next. Nothing is written
to the log, so a quiescent group stays quiescent.

A replica that waits for cold pages may pass the index meanwhile. So it fetches each stretch while
the one before is compared, and does not wait a second time when it is asked again.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from cluster.transport.api import RemoteError, TransportError
from cluster.transport.config import WIRE_VERSION
from nodedb.derived.checks.message import ReadStretch, StretchReading, StretchReport
from nodedb.kv.group import DataGroup
from nodedb.kv.verification.stretches import await_stretch, digest_stretch, end_of_stretch
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import run_once
from nodedb.runtime.waiter import Waiter
from nodedb.storage.snapshot_format import group_space_prefix
from nodedb.txn.liveness.calls import started

if TYPE_CHECKING:
    from nodedb.derived.checks.calls import CheckCalls
    from nodedb.derived.checks.message import CompareStretch, Stretch
    from nodedb.kv.replication.replica import Replica
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers

ARRIVAL_SECONDS: Final = 2.0
"""How long a replica may take to apply the entry at which it is to read."""
READING_SECONDS: Final = ARRIVAL_SECONDS + 3.0
_AHEAD: Final = StretchReading(absence="ahead", reason="it kept passing the log index")
_BEHIND: Final = StretchReading(absence="unready", reason="it is behind the log")
_MISSING: Final = StretchReading(absence="unready", reason="it is being built or replaced")
_STAGING: Final = StretchReading(absence="unready", reason="a long transaction is being committed")
_OTHER_RELEASE: Final = StretchReading(absence="unreachable", reason="it runs another release")


class StretchReader:
    """One process's part in comparisons."""

    def __init__(
        self, replicator: Replicator, calls: CheckCalls, clock: Clock, timers: Timers
    ) -> None:
        self._replicator = replicator
        self._engine = replicator.engine
        self._calls = calls
        self._clock = clock
        self._timers = timers
        self._fetched: dict[int, tuple[str, bytes]] = {}
        """By group, the space and the start of the stretch whose pages were awaited last."""
        self.key_count = 0
        self.seconds = 0.0
        """How many keys this process has read, and how long that has taken."""

    async def gather(self, request: CompareStretch) -> StretchReport:
        """Collect the readings of a group that is led here. Raises RemoteError if it is not."""
        stretch = request.stretch
        await self._await_pages(stretch)
        replica = self._replicator.replicas.get(stretch.group_id)
        if replica is None or not replica.core.is_leader:
            raise RemoteError("57P03", "its leader has changed")
        try:
            stretch, next_space = self._bounded(stretch)
        except StorageError as error:
            raise RemoteError("58030", str(error)) from error
        configuration, own_id = replica.core.configuration, self._replicator.node_id
        members = {*configuration.voters, *configuration.learners}
        at = replica.log.last_index() + request.margin
        if members == {own_id}:  # Nothing is compared, so any moment will do.
            readings = {own_id: self._read_now(replica, stretch)}
        else:
            reading = ReadStretch(stretch, at, WIRE_VERSION)
            asked = sorted(members - {*request.skipped}, key=own_id.__eq__)
            waiters = {node_id: started(self._ask(node_id, reading)) for node_id in asked}
            readings = {node_id: await waiter for node_id, waiter in waiters.items()}
        return StretchReport(stretch, at, next_space, list(configuration.voters), readings)

    def _bounded(self, stretch: Stretch) -> tuple[Stretch, str]:
        """Return a stretch with its space and its end, and the space that follows."""
        names = self._spaces_of(stretch.group_id)
        space = stretch.space or names[0]
        if stretch.end is None and space in names:
            stretch = replace(stretch, end=end_of_stretch(self._engine.space(space), stretch.start))
        return replace(stretch, space=space), next((name for name in names if name > space), "")

    def _spaces_of(self, group_id: int) -> list[str]:
        prefix = group_space_prefix(group_id)
        return [name for name in self._engine.space_names() if name.startswith(prefix)]

    async def _await_pages(self, stretch: Stretch) -> None:
        replica = self._replicator.replicas.get(stretch.group_id)
        if replica is None or not self._engine.pages.may_miss:
            return
        with suppress(StorageError):  # The reading reports it.
            names = self._spaces_of(stretch.group_id)
            name = stretch.space or min(names, default="")
            if name in names and self._fetched.get(stretch.group_id) != (name, stretch.start):
                await await_stretch(replica.machine, self._engine.space(name), stretch.start)
                self._fetched[stretch.group_id] = name, stretch.start

    async def _ask(self, node_id: int, request: ReadStretch) -> StretchReading:
        try:
            return await self._calls.ask(node_id, request, StretchReading, READING_SECONDS)
        except TransportError as error:
            return StretchReading(absence="unreachable", reason=f"it does not answer: {error}")

    async def read(self, request: ReadStretch) -> StretchReading:
        """Read a stretch of the local replica once it has applied an entry."""
        await self._await_pages(request.stretch)
        replica = self._replicator.replicas.get(request.stretch.group_id)
        if request.wire_version != WIRE_VERSION:
            return _OTHER_RELEASE
        if replica is None:
            return _MISSING
        if replica.applied_index >= request.at or _is_awaiting_copy(replica):
            return self._read_at(replica, request)
        waiter: Waiter[StretchReading] = Waiter()

        def finish(reading: StretchReading) -> None:
            waiter.set_result(reading)

        def on_applied() -> None:
            if not waiter.done:  # The applier goes on before the caller does.
                self._timers.soon(partial(finish, self._read_at(replica, request)))

        replica.stops.setdefault(request.at, []).append(on_applied)
        timer = self._timers.later(ARRIVAL_SECONDS, partial(finish, _BEHIND))
        try:
            return await waiter
        finally:
            timer.cancel()

    def _read_at(self, replica: Replica, request: ReadStretch) -> StretchReading:
        if _is_awaiting_copy(replica):
            return _MISSING
        if replica.applied_index > request.at or self._replicator.is_amid_entry(replica.group_id):
            return _AHEAD
        if isinstance(replica.machine, DataGroup) and replica.machine.staged.timestamp:
            return _STAGING
        return self._read_now(replica, request.stretch)

    def _read_now(self, replica: Replica, stretch: Stretch) -> StretchReading:
        began = self._clock.monotonic()
        try:
            if stretch.space not in self._engine.space_names():
                return StretchReading()
            space = self._engine.space(stretch.space)
            digest = digest_stretch(replica.machine, space, stretch.start, stretch.end)
        except StorageError as error:
            return StretchReading(absence="unreachable", reason=str(error))
        seconds = self._clock.monotonic() - began
        self.key_count += digest.key_count
        self.seconds += seconds
        if stretch.end is not None and self._engine.pages.may_miss:
            self._timers.soon(partial(self._fetch_ahead, replace(stretch, start=stretch.end)))
        return StretchReading(digest, seconds)

    def _fetch_ahead(self, stretch: Stretch) -> None:
        run_once(self._timers, "fetching for a check", self._await_pages(stretch))


def _is_awaiting_copy(replica: Replica) -> bool:
    return replica.is_installing or replica.core.is_withdrawn

"""Transactions on plain keys, which drive the product's commit protocol without SQL."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.server.older_clusters.central.participants import CentralParticipants
from nodedb.txn.groups.coordinator import REQUEST_SECONDS, Coordinator
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.groups.refusals import refusal_error
from nodedb.txn.participants import Level, Participants
from sql.errors import SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.groups.places import Place

LOCK_SECONDS: Final = 1.0
"""How long a statement waits for a lock, unless it says otherwise."""
LOCK_REQUEST_MS: Final = 500
"""Of that in one request: its answer must come before it is taken for lost."""


class NoLocalGroups(LocalGroups):
    """Answers nothing, so that every request crosses the simulated network."""

    def answer(self, _group_id: int, _request: r.Request) -> None:
        return None


class KeyValueTransaction(CentralParticipants):
    """Reads, locks and writes keys whose groups the caller names."""

    def __init__(self, coordinator: Coordinator, timestamp: int, level: Level) -> None:
        super().__init__(
            coordinator, timestamp, level, NoLocalGroups(coordinator.newest, closed=lambda _: 0)
        )
        self._writes = self.writes
        """The name under which the workloads read the writes of any kind of transaction."""

    async def commit(self, check_epoch=None) -> int:
        return await Participants.commit(self, check_epoch)

    async def _commit_short(self) -> int:
        """Commit as today's clusters do if it has an epoch, else as a central coordinator."""
        return await (Participants if self.epoch else CentralParticipants)._commit_short(self)

    async def begin_statement(self) -> None:
        """Take a new snapshot where each statement has its own."""
        if self.level is Level.READ_COMMITTED:
            self.snapshot = await self.coordinator.timestamp(REQUEST_SECONDS)

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        """Return the payloads of keys as this transaction sees them, groups side by side."""
        by_group: dict[int, list[bytes]] = {}
        found: dict[bytes, bytes | None] = {}
        for group_id, key in places:
            written = self.writes.get(group_id, {}).get(key)
            if written is not None:
                found[key] = written[2] or None
            else:
                by_group.setdefault(group_id, []).append(key)
        requests = [
            (group_id, r.Read(tuple(keys), self.snapshot)) for group_id, keys in by_group.items()
        ]
        for (group_id, request), answer in zip(requests, await self.ask_all(requests), strict=True):
            assert isinstance(answer, r.Payloads)
            found.update(zip(request.keys, answer.payloads, strict=True))
            if self.level is Level.SERIALIZABLE:
                for key in request.keys:
                    self._read_set(group_id).add_key(key)
        return [found[key] for _, key in places]

    async def scan(
        self, group_id: int, start: bytes, end: bytes, limit: int
    ) -> list[tuple[bytes, bytes]]:
        """Return the first rows of a range of one group, without this transaction's own writes."""
        request = r.Scan(start, end, self.snapshot, limit)
        (answer,) = await self.ask_all([(group_id, request)])
        assert isinstance(answer, r.Items)
        if self.level is Level.SERIALIZABLE:
            self._read_set(group_id).add_range(start, answer.bound or end)
        return answer.items

    async def lock(
        self,
        places: Sequence[Place],
        mode: int = ROW_UPDATE,
        wait_seconds: float = LOCK_SECONDS,
    ) -> list[tuple[int, bytes | None]]:
        """Lock keys, present or not; returns their newest (commit timestamp, payload).

        They are final until the transaction ends, except under ``ROW_KEY_SHARE``. 40001 where its
        snapshot does not show one, at levels with one snapshot; 40P01, 55P03.
        """
        wanted: dict[int, list[bytes]] = {}
        for group_id, key in places:
            if self.modes.get(key, 0) < mode:
                wanted.setdefault(group_id, []).append(key)
        for group_id, keys in sorted(wanted.items()):
            # One group after the other, in one order for all: fewer deadlocks over groups.
            answer = await self._lock_in(group_id, tuple((key, mode) for key in keys), wait_seconds)
            self.lock_leases[group_id] = answer.lock_lease
            for key, version in zip(keys, answer.versions, strict=True):
                if self.level is not Level.READ_COMMITTED and version[0] > self.snapshot:
                    raise SerializationFailure(
                        "could not serialize access due to concurrent update"
                    )
                self.known[key] = version
                self.modes[key] = mode
                self.places[key] = group_id
        return [self.known[key] for _, key in places]

    async def _lock_in(
        self, group_id: int, keys: tuple[tuple[bytes, int], ...], wait_seconds: float
    ) -> r.Locked:
        """Ask one group, again and again: no request waits for long, whatever the statement does.

        So whoever waits goes to the end of the line from time to time.
        """
        coordinator = self.coordinator
        self.asked.add(group_id)
        lock_lease = self.lock_leases.get(group_id, 0)
        deadline = coordinator.now() + wait_seconds
        while True:
            left_ms = max(int((deadline - coordinator.now()) * 1000), 0)
            request = r.Lock(self.id, lock_lease, keys, min(left_ms, LOCK_REQUEST_MS))
            answer = await self._ask(group_id, request)
            if isinstance(answer, r.Locked):
                return answer
            assert isinstance(answer, r.Refused)
            if answer.reason != r.LOCK_TIMEOUT or coordinator.now() >= deadline:
                raise refusal_error(answer)

    def put(self, place: Place, payload: bytes, vshard: int) -> None:
        """Buffer a write; b"" deletes.

        Of a key that is locked, or that is written only by who has locked another one.
        """
        group_id, key = place
        self.writes.setdefault(group_id, {})[key] = (vshard, key, payload)


async def begin(coordinator: Coordinator, level: Level) -> KeyValueTransaction:
    """Begin a transaction. Its first timestamp is its name, its age and its first snapshot."""
    return KeyValueTransaction(coordinator, await coordinator.timestamp(REQUEST_SECONDS), level)


class KeyValueCoordinator(Coordinator):
    """A coordinator that begins such transactions."""

    async def begin(self, level: Level) -> KeyValueTransaction:
        return await begin(self, level)

"""Transactions on plain keys, which drive the product's commit protocol without SQL."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import Granted, TakeLocks
from nodedb.txn.groups.coordinator import REQUEST_SECONDS
from nodedb.txn.groups.local_groups import LocalGroups
from nodedb.txn.participants import Level, Participants
from sql.errors import LockNotAvailable, SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.places import Place, Version

EPOCH: Final = 1 << 32
"""The epoch of all such transactions. It never ends."""
LOCK_SECONDS: Final = 1.0
"""How long a statement waits for a lock. This is also what ends a deadlock."""
LOCK_REQUEST_MS: Final = 500
"""Of that in one request: its answer must come before it is taken for lost."""


class NoLocalGroups(LocalGroups):
    """Answers nothing, so that every request crosses the simulated network."""

    def answer(self, _group_id: int, _request: r.Request) -> None:
        return None


class KeyValueTransaction(Participants):
    """Reads, locks and writes keys whose groups the caller names."""

    epoch = EPOCH

    def __init__(self, coordinator: Coordinator, timestamp: int, level: Level) -> None:
        super().__init__(
            coordinator, timestamp, level, NoLocalGroups(coordinator.newest, closed=lambda _: 0)
        )
        self._writes = self.writes
        """The name under which the workloads read the writes of any kind of transaction."""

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
        self, places: Sequence[Place], mode: int = ROW_UPDATE
    ) -> list[tuple[int, bytes | None]]:
        """Lock keys, present or not; returns their newest (commit timestamp, payload).

        They are final until the transaction ends, except under ``ROW_KEY_SHARE``. 40001 where its
        snapshot does not show one, at levels with one snapshot; 55P03.
        """
        wanted: dict[int, list[bytes]] = {}
        for group_id, key in places:
            if self.modes.get(key, 0) < mode:
                wanted.setdefault(group_id, []).append(key)
        for group_id, keys in sorted(wanted.items()):
            # One group after the other, in one order for all: fewer deadlocks over groups.
            for key, version in zip(keys, await self._lock_in(group_id, keys, mode), strict=True):
                if self.level is not Level.READ_COMMITTED and version[0] > self.snapshot:
                    raise SerializationFailure(
                        "could not serialize access due to concurrent update"
                    )
                self.known[key] = version
                self.modes[key] = mode
                self.places[key] = group_id
        return [self.known[key] for _, key in places]

    async def _lock_in(self, group_id: int, keys: list[bytes], mode: int) -> list[Version]:
        """Take the free keys with one request, and queue for each of the others."""
        self.asked.add(group_id)
        versions: Sequence[Version | None] = [None]
        if len(keys) > 1:
            self.lock_count += 1
            versions = await self._take(group_id, keys, mode, 0)
        return [
            version or await self._wait_for(group_id, key, mode)
            for key, version in zip(keys, versions, strict=True)
        ]

    async def _wait_for(self, group_id: int, key: bytes, mode: int) -> Version:
        """Repeat one numbered request, which keeps its place in the key's queue (rule 79)."""
        self.lock_count += 1
        deadline = self.coordinator.now() + LOCK_SECONDS
        while (left_ms := int((deadline - self.coordinator.now()) * 1000)) > 0:
            (version,) = await self._take(group_id, [key], mode, min(left_ms, LOCK_REQUEST_MS))
            if version is not None:
                return version
        raise LockNotAvailable("canceling statement due to lock timeout")

    async def _take(
        self, group_id: int, keys: list[bytes], mode: int, wait_ms: int
    ) -> Sequence[Version | None]:
        lock_lease, vshards = self.lock_leases.get(group_id, 0), list(map(self.vshard_of, keys))
        request = TakeLocks(
            self.id, self.epoch, lock_lease, self.lock_count, keys, vshards, mode, wait_ms
        )
        (answer,) = await self.ask_all([(group_id, request)])
        assert isinstance(answer, Granted)
        self.lock_leases[group_id] = answer.lock_lease
        return answer.versions

    def put(self, place: Place, payload: bytes, vshard: int) -> None:
        """Buffer a write; b"" deletes.

        Of a key that is locked, or that is written only by who has locked another one.
        """
        group_id, key = place
        self.writes.setdefault(group_id, {})[key] = (vshard, key, payload)

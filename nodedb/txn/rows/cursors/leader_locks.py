"""Row locks under distributed coordination, where only the leaders of the rows' groups hold them.

A leader in this process is called directly, and the others get requests (``nodedb.kv.leader``). A
batch of keys is tried at all its groups at once. But a transaction waits for only one key at a
time, and meanwhile releases the keys that come after it in the batch. Transactions that lock in the
same order therefore do not deadlock.

If a timeout, a cancellation or a deadlock ends a request early, it is withdrawn at the leader.
"""

from __future__ import annotations

import math
from itertools import repeat
from typing import TYPE_CHECKING, Final, cast

from msgspec.structs import astuple, replace

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.kv.leader.lock_grants import BATCH_KEYS_MIN
from nodedb.kv.locks.held import BULK_KEYS
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import (
    Granted,
    Inspected,
    InspectKeys,
    TakeLocks,
    TakeLostLock,
)
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.fibers import send_notices
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.coordinator import (
    REQUEST_SECONDS,
    next_pause,
)
from nodedb.txn.groups.places import Version, keys_by_group
from nodedb.txn.groups.refusals import refusal_error, unreachable
from nodedb.txn.participants import EarlyState, RowWait, StrongerLock
from sql.errors import LockNotAvailable, SqlError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from nodedb.kv.locks.table import LockOwner
    from nodedb.txn.participants import Participants
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.transaction import Transaction

POLL_MS: Final = 1000
"""How long one request waits in the queue. Repeating it shows that the requester is alive."""


class LeaderLocks:
    """Takes one transaction's row locks, and records them in its ``Participants``.

    With ``try_acquire``, ``claim`` and ``release_since`` it stands in for a ``LockTable``.
    """

    __slots__ = ("_participants", "_pause", "_router", "_transaction", "_unserved_until")

    def __init__(
        self, router: Router, transaction: Transaction, participants: Participants
    ) -> None:
        self._router = router
        self._transaction = transaction
        self._participants = participants
        self._pause = self._unserved_until = 0.0

    def try_acquire(self, owner: LockOwner, key: bytes, mode: int) -> bool:
        """Lock a key if that needs neither a wait nor a request."""
        del owner
        return self._participants.modes.get(key, 0) >= mode or self.try_plainly(
            key, self._participants.vshard_of(key), mode
        )

    def claim(self, owner: LockOwner, key: bytes) -> bool:
        """Like ``try_acquire``, for an exclusive lock."""
        return self.try_acquire(owner, key, ROW_UPDATE)

    def release_since(self, owner: LockOwner, mark: int) -> None:
        """Release the locks taken since ``owner.held`` had ``mark`` entries."""
        released = owner.held[mark:]
        self._router.running.locks.release_since(owner, mark)
        self._participants.give_back(released)

    def try_plainly(self, key: bytes, vshard: int, mode: int) -> bool:
        """Lock a key without a request, if it was granted early or is free at a local leader."""
        if self.try_another(key, vshard, mode):
            return True
        participants = self._participants
        if participants.early is not None and self._claim(key, vshard, mode):
            return True
        group_id, vshards = self._route(key, vshard)
        leader = self._router.local.leaders.get(group_id)
        if leader is None or not leader.state.is_leading:
            return False
        granted = leader.lock_grants.take_at_once(
            self._request(group_id, [key], vshards, mode, 0, 0)
        )
        if granted is None:
            return False
        self._hold(group_id, key, vshard, mode, granted)
        if granted.left:
            participants.note_left(granted.left)
        if vshards:
            participants.last_local = vshard, group_id, granted.lock_lease, leader.lock_grants
        return True

    def try_another(self, key: bytes, vshard: int, mode: int, *, if_present: bool = False) -> bool:
        """Lock a key in the vshard of the last local lock. After False nothing has happened."""
        participants = self._participants
        if participants.last_local is None or participants.spilled is not None:
            return False
        led, group_id, lease, grants = participants.last_local
        if vshard != led or key < FIRST_TABLE_STORAGE_ID or participants.early is not None:
            return False
        number = participants.lock_count + 1
        version = grants.take_another(
            participants.id, lease, number, key, vshard, mode, participants.left_since, if_present
        )
        if version is None:
            return False
        participants.lock_count = number
        self._record(group_id, key, vshard, mode, version)
        return True

    def try_at_home(self, keys: Sequence[bytes], home: int, mode: int) -> bool:
        """Lock keys of one home without a request; return False unless all are locked now."""
        participants = self._participants
        wanted = [key for key in dict.fromkeys(keys) if participants.modes.get(key, 0) < mode]
        if len(wanted) <= 1:
            return not wanted or self.try_plainly(wanted[0], home, mode)
        group_id = self._router.routing.group_at(home)
        leader = self._router.local.leaders.get(group_id)
        if leader is None or not leader.state.is_leading or participants.early is not None:
            return False
        granted = leader.lock_grants.take_at_once(
            self._request(group_id, wanted, [home], mode, 0, 0)
        )
        if granted is None:
            participants.take_back((group_id, key) for key in wanted)
            return False
        for at, key in enumerate(wanted):
            self._hold(group_id, key, home, mode, granted, at)
        if granted.left:
            participants.note_left(granted.left)
        return True

    async def try_all(
        self, places: Mapping[bytes, int], mode: int, *, in_order: bool, present_at: int = 0
    ) -> None:
        """Lock those keys that are free; with ``in_order``, only up to the first that is not."""
        participants = self._participants
        if participants.early is not None and not present_at:
            places = self._not_at_hand(places, mode, in_order=in_order)
        granted: list[tuple[int, list[bytes], Granted]] = []
        asked: list[tuple[int, list[bytes]]] = []
        keys = list(places)
        self._begin_tries()
        try:
            while keys:
                calls = []
                for group_id, (some, vshards) in self._by_group(keys, places).items():
                    asked.append((group_id, some))
                    request = self._request(group_id, some, vshards, mode, 0, present_at)
                    calls.append((group_id, some, participants.send(group_id, request)))
                keys = []
                for group_id, some, call in calls:
                    answer = await self._transaction.interrupts.wait(call)
                    if not isinstance(answer, Granted):
                        await self._before_next_try(group_id, answer)
                        keys += some
                    elif answer.lock_lease:
                        participants.note_left(answer.left)
                        granted.append((group_id, some, answer))
                if participants.claimed is not None:
                    stale = [each for each in granted if self._is_unclaimed(each[0], each[2])]
                    granted = [each for each in granted if each not in stale]
                    keys += [key for _, some, _ in stale for key in some]
        except SqlError:
            participants.take_back((group_id, key) for group_id, some in asked for key in some)
            raise
        if len(places) >= BATCH_KEYS_MIN and self._hold_all(places, mode, granted):
            return
        taken = {
            key: (group_id, answer, at)
            for group_id, some, answer in granted
            for at, key in enumerate(some)
            if answer.versions[at]
        }
        for key, vshard in places.items():
            if key in taken:
                group_id, found, at = taken[key]
                self._hold(group_id, key, vshard, mode, found, at)
            elif in_order:
                # This includes refused keys, because a request may be executed twice.
                later = {each for each in places if participants.modes.get(each, 0) < mode} - {key}
                participants.take_back(
                    (g, each) for g, some in asked for each in some if each in later
                )
                break

    def ask_for(
        self, key: bytes, vshard: int, mode: int, purpose: str, present_at: int = 0
    ) -> RowWait | None:
        """Request a key's lock; return None if it was granted at once.

        Otherwise the caller must go on with ``take_if_free`` or ``wait_for``.
        """
        participants, transaction = self._participants, self._transaction
        if participants.early is not None:
            if not present_at and self.try_plainly(key, vshard, mode):
                return None
            self._release_early()
        group_id, vshards = self._route(key, vshard)
        is_timed = transaction.lock_timeout_ms or transaction.log_waits_ms
        wait_ms = self._poll_ms(0.0, is_logged=False) if is_timed else POLL_MS
        request = self._request(group_id, [key], vshards, mode, wait_ms, present_at)
        leader = self._router.local.leaders.get(group_id)
        if leader is not None and (granted := leader.lock_grants.take_at_once(request)) is not None:
            self._hold(group_id, key, vshard, mode, granted)
            if granted.left:
                participants.note_left(granted.left)
            return None
        since = self._router.running.lock_waits.clock.monotonic()
        participants.wait = RowWait(
            request, vshard, purpose, since, group_id, participants.send(group_id, request)
        )
        return participants.wait

    async def take_lost(self, key: bytes, vshard: int) -> None:
        """Lock a row for its deletion, even if no replica can read it."""
        participants, (group_id, vshards) = self._participants, self._route(key, vshard)
        wait_ms = self._poll_ms(0.0, is_logged=False)
        usual = self._request(group_id, [key], vshards, ROW_UPDATE, wait_ms, 0)
        request = TakeLostLock(*astuple(usual))
        since = self._router.running.lock_waits.clock.monotonic()
        participants.wait = RowWait(
            request, vshard, "deleting", since, group_id, participants.send(group_id, request)
        )
        await self.wait_for(participants.wait)

    def take_if_free(self, wait: RowWait) -> bool:
        """Record the lock if the first answer grants it and the row still has its key."""
        answer, request = wait.call.value, wait.request
        if not isinstance(answer, Granted) or not answer.lock_lease or answer.left:
            return False
        version = answer.versions[0]
        if version is None or version[1] is None:
            return False
        self._transaction.interrupts.lock_wait_ms += self._ms(wait)
        self._participants.wait = None
        self._hold(wait.group_id, request.keys[0], wait.vshard, request.mode, answer)
        return True

    async def wait_for(self, wait: RowWait) -> Granted:
        """Wait in a key's queue until it is granted, or ``TakeLocks.present_at`` ends the wait.

        Raises DeadlockDetected (40P01), LockNotAvailable (55P03), or what cancels the statement.
        """
        participants, transaction, (key,) = self._participants, self._transaction, wait.request.keys
        self._begin_tries(self._ms(wait) / 1000)
        try:
            while True:
                answer = await transaction.interrupts.wait(wait.call)
                if not isinstance(answer, Granted):
                    await self._before_next_try(wait.group_id, answer)
                    wait.group_id, _ = self._route(key, wait.vshard)
                elif answer.versions[0] is None:
                    await self._go_on_waiting(wait)
                else:
                    break
                again = replace(
                    wait.request,
                    lock_lease=participants.lock_lease_for(wait.group_id),
                    wait_ms=self._poll_ms(self._ms(wait), is_logged=wait.logged is not None),
                )
                wait.call = participants.send(wait.group_id, again)
        except SqlError as error:
            participants.take_back([(wait.group_id, key)])
            # An INSERT has inspected the key before waiting for it.
            is_there = participants.seen.get(key, (0, b""))[1] is not None
            waits = self._router.running.lock_waits
            error.where = error.where or waits.row_context(key, wait.purpose, is_there=is_there)
            raise
        finally:
            participants.wait = None
            transaction.interrupts.lock_wait_ms += self._ms(wait)
        if answer.lock_lease:
            self._hold(wait.group_id, key, wait.vshard, wait.request.mode, answer)
            participants.note_left(answer.left)
        if wait.logged:
            self._router.running.lock_waits.log_acquired(transaction, wait.logged, self._ms(wait))
        return answer

    async def inspect(self, places: Mapping[bytes, int]) -> list[tuple[bytes, int, int]]:
        """Fetch the keys' newest versions into ``Participants.seen``, and return their lockers."""
        participants, keys = self._participants, list(places)
        lockers: list[tuple[bytes, int, int]] = []
        self._begin_tries()
        while keys:
            calls = [
                (
                    group_id,
                    some,
                    participants.send(group_id, InspectKeys(participants.id, some, vshards)),
                )
                for group_id, (some, vshards) in self._by_group(keys, places).items()
            ]
            keys = []
            for group_id, some, call in calls:
                answer = await self._transaction.interrupts.wait(call)
                if isinstance(answer, Inspected):
                    participants.note_seen(zip(some, answer.versions, strict=True))
                    participants.note_left(answer.left)
                    participants.left_since = max(participants.left_since, answer.known_since)
                    lockers += answer.lockers
                else:
                    await self._before_next_try(group_id, answer)
                    keys += some
        return lockers

    async def recall_left(self, keys: Sequence[bytes], since: int) -> bool:
        """Ask the keys' former groups which rows have left them; tell whether any is news."""
        participants = self._participants
        by_group: dict[int, list[bytes]] = {}
        for key in keys:
            for group_id in self._router.routing.former_groups(participants.vshard_of(key), since):
                by_group.setdefault(group_id, []).append(key)
        known_count = sum(map(len, participants.left.values()))
        for group_id, some in sorted(by_group.items()):
            self._begin_tries()
            request, wait = (
                InspectKeys(participants.id, some, []),
                self._transaction.interrupts.wait,
            )
            while not isinstance(
                answer := await wait(participants.send(group_id, request)), Inspected
            ):
                await self._before_next_try(group_id, answer)
            participants.note_left(answer.left)
            participants.left_since = max(participants.left_since, answer.known_since)
        return sum(map(len, participants.left.values())) > known_count

    async def confirm(self) -> None:
        """Ask each leader for no keys under its lock lease. Raises 40001 if a lease has ended."""
        participants, groups = self._participants, list(self._participants.lock_leases)
        self._begin_tries()
        while groups:
            calls = {
                each: participants.send(each, self._request(each, [], [], ROW_UPDATE, 0, 0))
                for each in groups
            }
            groups = []
            for group_id, call in calls.items():
                answer = await self._transaction.interrupts.wait(call)
                if not isinstance(answer, Granted):
                    await self._before_next_try(group_id, answer)
                    groups.append(group_id)

    # Early locks (``nodedb.txn.rows.writes.early_locks``)

    async def take_early(self, wanted: Mapping[bytes, tuple[int, int]]) -> None:
        """Try keys, each with its vshard and mode, once at their remote leaders.

        A refusal is ignored here. The step that needs the key asks again, and deals with it.
        """
        participants, group_at = self._participants, self._router.routing.group_at
        early = participants.early = participants.early or EarlyState()
        parts: dict[tuple[int, int], dict[bytes, int]] = {}
        for key, (vshard, mode) in wanted.items():
            if key not in early.asked and participants.modes.get(key, 0) < mode:
                parts.setdefault((group_at(vshard), mode), {})[key] = vshard
        calls, number = [], 0
        for (group_id, mode), places in parts.items():
            keys, vshards = list(places), list(places.values())
            if self._router.is_local(vshards[0]):
                continue
            request = self._request(group_id, keys, vshards, mode, 0, 0)
            # They share a number, or a leader would refuse the one that another has overtaken.
            number = participants.lock_count = number or request.number
            early.asked.update(dict.fromkeys(keys, (group_id, mode)))
            calls.append((keys, participants.send(group_id, replace(request, number=number))))
        for keys, call in calls:
            answer = await self._transaction.interrupts.wait(call)
            if isinstance(answer, Granted) and answer.lock_lease:
                participants.note_left(answer.left)
                for at, key in enumerate(keys):
                    if answer.versions[at]:
                        early.granted[key] = answer, at

    def _claim(self, key: bytes, vshard: int, mode: int) -> bool:
        """Make an early lock one of the transaction's, in a mode no stronger than it has."""
        early = self._participants.early
        if early is None or (granted := early.granted.get(key)) is None:
            return False
        group_id, granted_mode = early.asked[key]
        if granted_mode < mode or self._is_unclaimed(group_id, granted[0]):
            return False
        self._hold(group_id, key, vshard, mode, *granted)
        return True

    def _not_at_hand(
        self, places: Mapping[bytes, int], mode: int, *, in_order: bool
    ) -> dict[bytes, int]:
        """Lock the keys that need no request, and return the others."""
        left: dict[bytes, int] = {}
        for key, vshard in places.items():
            if (left and in_order) or not self.try_plainly(key, vshard, mode):
                left[key] = vshard
        return left

    def _release_early(self) -> None:
        """Hold no lock during a wait that the statement has not come to yet (rule 107)."""
        self._participants.take_back(())

    def _route(self, key: bytes, vshard: int) -> tuple[int, list[int]]:
        """Return a key's group and the vshards that it must own. System rows never move."""
        if key < FIRST_TABLE_STORAGE_ID:
            return FIRST_DATA_GROUP, []
        return self._router.routing.group_at(vshard), [vshard]

    def _by_group(
        self, keys: list[bytes], places: Mapping[bytes, int]
    ) -> dict[int, tuple[list[bytes], list[int]]]:
        found: dict[int, tuple[list[bytes], list[int]]] = {}
        if len(keys) >= BATCH_KEYS_MIN and min(keys) >= FIRST_TABLE_STORAGE_ID:
            vshard_of = places.__getitem__
            groups = self._router.routing.group_of_each(keys, map(vshard_of, keys))
            by_group = keys_by_group(zip(groups, keys, strict=True))
            return {g: (some, list(map(vshard_of, some))) for g, some in by_group.items()}
        for key in keys:
            group_id, vshards = self._route(key, places[key])
            if (known := found.get(group_id)) is None:
                found[group_id] = [key], vshards
            else:
                known[0].append(key)
                known[1].extend(vshards)
        return found

    def _request(
        self,
        group_id: int,
        keys: list[bytes],
        vshards: list[int],
        mode: int,
        wait_ms: int,
        present_at: int,
    ) -> TakeLocks:
        participants, epoch = self._participants, self._transaction.epoch
        if participants.spilled is not None and keys:
            participants.spilled.check_disk()
        number = participants.lock_count = participants.lock_count + 1
        held = participants.lock_lease_for(group_id)
        return TakeLocks(
            participants.id, epoch, held, number, keys, vshards, mode, wait_ms, present_at
        )

    def _hold(
        self, group_id: int, key: bytes, vshard: int, mode: int, granted: Granted, at: int = 0
    ) -> None:
        """Record the lock on the key at position ``at`` of an answer."""
        participants, version = self._participants, granted.versions[at]
        assert version is not None
        if participants.lock_leases.setdefault(group_id, granted.lock_lease) != granted.lock_lease:
            raise LeaderChanged
        if participants.claimed is not None and self._is_unclaimed(group_id, granted):
            raise LeaderChanged
        if granted.known_since > participants.left_since:  # noqa: PLR1730  no call for each row
            participants.left_since = granted.known_since
        self._record(group_id, key, vshard, mode, version)

    def _is_unclaimed(self, group_id: int, granted: Granted) -> bool:
        """Tell whether a failed leader has granted locks too late for its successor to know."""
        claimed = self._participants.claimed
        return claimed is not None and granted.term <= claimed.get(group_id, -1)

    def _record(self, group_id: int, key: bytes, vshard: int, mode: int, version: Version) -> None:
        """Record a lock that was granted under a known lock lease."""
        participants, transaction = self._participants, self._transaction
        if (
            transaction.is_snapshot
            and version[1] is None
            and self._router.routing.group_of(key, vshard, participants.snapshot) != group_id
        ):
            # A deletion since its snapshot would have stayed behind in the vshard's old group.
            version = participants.snapshot + 1, None
        if participants.spilled is not None:
            participants.spilled.add(key, (mode, group_id, version))
            return
        before = participants.modes.get(key)
        transaction.held.append(StrongerLock(key, before) if before else key)
        participants.known[key] = version
        participants.modes[key] = mode
        participants.places[key] = group_id
        if len(transaction.held) >= BULK_KEYS:
            self._spill()

    def _spill(self) -> None:
        if isinstance(held := self._transaction.held, list):
            self._transaction.held = self._participants.spill(held)

    def _hold_all(
        self,
        places: Mapping[bytes, int],
        mode: int,
        granted: list[tuple[int, list[bytes], Granted]],
    ) -> bool:
        """Like ``_hold`` for all keys of the answers; False, for none, if any is unusual."""
        participants, transaction, keys = self._participants, self._transaction, list(places)
        if sum(len(some) for _, some, answer in granted if all(answer.versions)) < len(keys):
            return False
        if any(participants.modes_of(keys)):
            return False
        group_at, leases = self._router.routing.group_at, participants.lock_leases
        for group_id, some, answer in granted:
            if leases.setdefault(group_id, answer.lock_lease) != answer.lock_lease:
                raise LeaderChanged
            if self._is_unclaimed(group_id, answer):
                raise LeaderChanged
            vshards = set(map(places.__getitem__, some)) if transaction.is_snapshot else ()
            if any(group_at(vshard, participants.snapshot) != group_id for vshard in vshards):
                return False
        parts = [(g, some, cast("list[Version]", answer.versions)) for g, some, answer in granted]
        for _, _, answer in granted:
            participants.left_since = max(participants.left_since, answer.known_since)
        if participants.spilled is not None:
            participants.spilled.add_all(keys, mode, parts)
            return True
        for group_id, some, versions in parts:
            participants.known.update(zip(some, versions, strict=True))
            participants.places.update(zip(some, repeat(group_id)))
        participants.modes.update(zip(keys, repeat(mode)))
        transaction.held.extend(keys)
        if len(transaction.held) >= BULK_KEYS:
            self._spill()
        return True

    def _begin_tries(self, seconds_ago: float = 0.0) -> None:
        """Start the time limit for finding a leader, counted from the first request."""
        self._pause = 0.0
        self._unserved_until = self._router.coordinator.now() - seconds_ago + REQUEST_SECONDS

    async def _before_next_try(self, group_id: int, answer: r.Answer | None) -> None:
        """Pause after a request that was not served; raise if a retry is pointless."""
        assert answer is None or isinstance(answer, r.Refused)
        coordinator = self._router.coordinator
        if answer is not None and answer.reason not in (r.NOT_SERVED, r.MOVED):
            raise refusal_error(answer)
        is_busy = answer is not None and (answer.reason == r.MOVED or answer.blockers)
        if is_busy:
            self._unserved_until = coordinator.now() + REQUEST_SECONDS
        if coordinator.now() > self._unserved_until or coordinator.is_silent(group_id):
            reason = "its leader does not answer" if answer is None else answer.detail
            raise unreachable(group_id, reason or "it has no leader")
        self._pause = next_pause(self._pause)
        await interruptible(coordinator.pause(self._pause), self._transaction.interrupts)
        if self._transaction.participants is not self._participants:
            raise LeaderChanged

    def _ms(self, wait: RowWait) -> float:
        return (self._router.running.lock_waits.clock.monotonic() - wait.since) * 1000

    def _poll_ms(self, waited_ms: float, *, is_logged: bool) -> int:
        """Return how long the leader may hold a request: until a timeout or log line is due."""
        transaction = self._transaction
        limits = transaction.lock_timeout_ms, 0 if is_logged else transaction.log_waits_ms
        due = [math.ceil(limit - waited_ms) for limit in limits if limit]
        return max(min([POLL_MS, *due]), 1)

    async def _go_on_waiting(self, wait: RowWait) -> None:
        transaction, waited_ms = self._transaction, self._ms(wait)
        self._begin_tries()
        if transaction.participants is not self._participants:
            raise LeaderChanged
        if 0 < transaction.lock_timeout_ms <= waited_ms:
            raise LockNotAvailable("canceling statement due to lock timeout")
        send_notices()
        if wait.logged is None and 0 < transaction.log_waits_ms <= waited_ms:
            logging = self._router.running.lock_waits.log_row_wait(transaction, waited_ms)
            wait.logged = await interruptible(logging, transaction.interrupts)

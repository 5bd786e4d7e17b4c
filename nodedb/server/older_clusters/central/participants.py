"""A transaction's state in the data groups under central coordination."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from nodedb.kv.locks.modes import ROW_MODES
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import LeaderChanged
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.coordinator import COMMIT_SECONDS, Coordinator
from nodedb.txn.groups.places import keys_by_group
from nodedb.txn.groups.refusals import conflict, outcome_unknown, refusal_error
from nodedb.txn.participants import Level, Participants
from sql.errors import ConfigurationLimitExceeded

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.groups.places import Place

WAIT_MS: Final = 1000
GATEWAY_WAIT_MS: Final = 50
GROUP_KEYS_MAX: Final = 100_000
"""How many keys of one transaction a group accepts below that cluster version."""
_GRACE_KEYS: Final = 20_000


class CentralParticipants(Participants):
    """Locks rows by ``Lock`` requests or in this process, and commits by two phases."""

    is_gateway = False
    """It is a gateway transaction (``gateway_transactions``)."""

    def __init__(
        self, coordinator: Coordinator, timestamp: int, level: Level, local: LocalGroups
    ) -> None:
        super().__init__(coordinator, timestamp, level, local)
        self.vshards_locked: set[int] = set()
        """The vshards in which it has, or had, locked keys."""

    def _choose_length(self, most: int, byte_count: int, cluster_version: int) -> None:
        """Raise 53400 if there are more writes than the cluster version allows."""
        if features.CHUNKED_COMMITS.is_active(cluster_version):
            super()._choose_length(most, byte_count, cluster_version)
            self.is_long = self.is_long and not self.is_gateway
        elif most > GROUP_KEYS_MAX + _GRACE_KEYS:
            raise ConfigurationLimitExceeded(
                "transaction writes too much",
                detail=f"It writes more than {GROUP_KEYS_MAX} keys of one data group.",
                hint="Commit in smaller pieces, or "
                f"ALTER CLUSTER SET version = {features.CHUNKED_COMMITS.version}.",
            )

    def is_surely_long(self, write_count: int, byte_count: int, cluster_version: int) -> bool:
        """Tell whether so many writes are staged, which not every transaction may be."""
        may_stage = features.CHUNKED_COMMITS.is_active(cluster_version) and not self.is_gateway
        return may_stage and super().is_surely_long(write_count, byte_count, cluster_version)

    async def commit(self, check_epoch: Callable[[], None] | None = None) -> int:
        """Commit. The groups have fenced earlier terms, so there is no epoch to check."""
        del check_epoch
        return await super().commit()

    async def _commit_short(self) -> int:
        groups = self.concerned()
        if len(groups) == 1:
            return await self._commit_in_one_group(groups[0])
        if self.is_gateway:
            raise LeaderChanged
        return await self.two_phase_commit(self).commit(groups, None)

    def lock_locally(self, group_id: int, key: bytes, mode: int, epoch: int) -> bool:
        """Make a lock in this process's lock table count at the key's leader, if that is here.

        Returns False if it takes a request. Raises 40001 if earlier locks there were lost.
        """
        leader = self._local.leaders.get(group_id)
        if (
            leader is None
            or not (term := leader.local.term_for(epoch))
            or not leader.local.is_free(key, mode)
        ):
            return False
        if self.terms.setdefault(group_id, term) != term:
            raise LeaderChanged
        self.known[key] = leader.group.newest_version(key)
        self.modes[key] = mode
        self.places[key] = group_id
        return True

    def declare_locks(self, epoch: int) -> None:
        """Register the locks from ``lock_locally`` for a commit by requests. 40001 if lost."""
        if not self.terms:
            return
        # Those of a long transaction lie in its spans.
        locked = {} if self.is_long else keys_by_group((g, key) for key, g in self.places.items())
        for group_id, term in self.terms.items():
            self.asked.add(group_id)
            locks = [(key, self.modes[key]) for key in locked.get(group_id, ())]
            held = self._local.leaders[group_id].local.adopt(self.id, term, epoch, locks)
            if not held or self.lock_leases.setdefault(group_id, held) != held:
                raise LeaderChanged

    async def lock_keys(self, group_id: int, keys: Sequence[bytes], mode: int) -> None:
        """Lock keys of one group, and wait as long as other transactions' commits take there.

        A gateway transaction gives up soon (LeaderChanged). Long waits belong at the coordinator,
        which detects deadlocks and shows the wait in ``pg_locks``.
        """
        is_gateway = self.is_gateway
        self.asked.add(group_id)
        self.lock_count += 1
        request = r.Lock(
            self.id,
            self.lock_leases.get(group_id, 0),
            tuple((key, mode) for key in keys),
            GATEWAY_WAIT_MS if is_gateway else WAIT_MS,
            is_gateway,
            self.lock_count,
        )
        while True:
            answer = await self._ask(group_id, request)
            if isinstance(answer, r.Locked):
                break
            assert isinstance(answer, r.Refused)
            if is_gateway:
                raise LeaderChanged
            if answer.reason != r.LOCK_TIMEOUT:
                raise refusal_error(answer)
        self.lock_leases[group_id] = answer.lock_lease
        for key, version in zip(keys, answer.versions, strict=True):
            self.known[key] = version
            self.coordinator.newest.observe(version[0])
            self.modes[key] = max(self.modes.get(key, 0), mode)
            self.places[key] = group_id

    def unlock_keys(self, left: Mapping[bytes, int]) -> None:
        """Free keys that were locked since a savepoint, but for the modes (bits) that are left."""
        freed: dict[int, list[bytes]] = {}
        weakened: dict[int, list[tuple[bytes, int]]] = {}
        for key, modes in left.items():
            if key not in self.modes:
                continue
            if modes:
                self.modes[key] = max(mode for mode in ROW_MODES if mode & modes)
                weakened.setdefault(self.places[key], []).append((key, modes))
                continue
            self.seen[key] = self.known.pop(key)
            del self.modes[key]
            freed.setdefault(self.places.pop(key), []).append(key)
        for group_id in (freed.keys() | weakened.keys()) & self.lock_leases.keys():
            keys, others = tuple(freed.get(group_id, ())), tuple(weakened.get(group_id, ()))
            request = r.Unlock(self.id, self.lock_leases[group_id], keys, others, self.lock_count)
            self.coordinator.later(self.coordinator.tell(group_id, request))

    async def _commit_in_one_group(self, group_id: int) -> int:
        coordinator = self.coordinator
        issued = self.id if self.is_gateway else coordinator.newest.value
        request = r.Commit(
            self.id,
            self.lock_leases.get(group_id, 0),
            issued,
            self.snapshot,
            *self.share_of(group_id),
            is_gateway=self.is_gateway,
        )
        answer, is_open = await self.served(group_id, request, COMMIT_SECONDS)
        if isinstance(answer, r.Ended):
            if answer.outcome > 0:
                coordinator.newest.observe(answer.outcome)
                return answer.outcome
            if answer.outcome == 0 or not is_open:
                raise conflict()
            raise outcome_unknown()
        assert isinstance(answer, r.Refused)
        if answer.reason == r.FENCED and is_open:
            raise outcome_unknown()
        raise refusal_error(answer)

    async def fence_vshards(self, group_id: int, request: r.FenceVshards) -> list[Write]:
        """Have a group set a vshard fence. Returns the writes since the copy began."""
        self.asked.add(group_id)
        (answer,) = await self.ask_all([(group_id, request)])
        assert isinstance(answer, r.CaughtUp)
        self.lock_leases[group_id] = answer.lock_lease
        return answer.rows

    async def look(self, places: Sequence[Place], interrupts: Interrupts) -> None:
        """Fetch the newest versions of keys into ``seen``, without locking them."""
        by_group = keys_by_group(places)
        requests = [(g, r.Look(tuple(keys))) for g, keys in by_group.items()]
        answers = await interruptible(self.ask_all(requests), interrupts)
        for (_, request), answer in zip(requests, answers, strict=True):
            assert isinstance(answer, r.Locked)
            self.seen.update(zip(request.keys, answer.versions, strict=True))

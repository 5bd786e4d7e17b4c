"""Which data group has a vshard: now, and at timestamps below its last moves."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT
from cluster.metadata.oracle import pack_timestamp
from cluster.metadata.reservations import reservations
from cluster.metadata.routing import MOVES_KEPT_MS
from cluster.metadata.slots import needed_above
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, TIMESTAMP_MAX

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

    from cluster.metadata.state import ClusterState


class ClusterSource(Protocol):
    """Has the metadata group's newest state; a snapshot replaces it by another object."""

    cluster: ClusterState


class Routing:
    """The routing table, as this process has applied it from the metadata group."""

    def __init__(self, metadata: ClusterSource) -> None:
        self._metadata = metadata
        self._version = -1
        self._groups: list[int] = []
        self._moved: dict[int, list[tuple[int, int]]] = {}
        """By vshard: (timestamp, group that had it below), the oldest first."""
        self._in_use: tuple[int, ...] = ()
        self._owners: tuple[int, ...] = ()
        """The groups that have vshards."""
        self._hashed_owners: tuple[int, ...] = ()
        self._only_homes: tuple[int, set[int]] = -1, set()
        """A version, and the reserved groups that have never had a hashed vshard."""
        self._last_cutover = 0
        self.on_cutover: Callable[[], None] = lambda: None
        """Called when ``last_cutover`` has changed, before anything is routed by that move."""

    @property
    def last_cutover(self) -> int:
        """The timestamp of the newest move that is known here; all before it are, too."""
        if self._version != self._metadata.cluster.routing_version:
            self._read()
        return self._last_cutover

    @property
    def is_moving(self) -> bool:
        """Tell whether vshards are about to move."""
        return bool(self._metadata.cluster.wanted)

    @property
    def wanted(self) -> Mapping[int, int]:
        """The vshards that are about to move, and where to."""
        return self._metadata.cluster.wanted

    @property
    def version(self) -> int:
        """A number that changes whenever the routing table does."""
        return self._metadata.cluster.routing_version

    @property
    def cluster_version(self) -> int:
        """What all members understand; nothing newer is written or sent (PROTOCOL rule 83)."""
        return self._metadata.cluster.cluster_version

    @property
    def slots_version(self) -> int:
        """The slots' version that a group must have before it gets rows; 0 if none is needed."""
        cluster = self._metadata.cluster
        return cluster.slots_version if needed_above(cluster) is not None else 0

    @property
    def groups(self) -> tuple[int, ...]:
        """The first group, and those that have vshards, had some, or are about to get some.

        No group is ever dropped from them, because a cutover may be in flight to a group whose move
        was called off.
        """
        if self._version != self._metadata.cluster.routing_version or not self._groups:
            self._read()
        return self._in_use

    @property
    def hashed_owners(self) -> tuple[int, ...]:
        """The groups that have had the hashed vshards since the last cutover."""
        if self._version != self._metadata.cluster.routing_version or not self._groups:
            self._read()
        return self._hashed_owners

    def are_wanted(self, vshards: Iterable[int], group_id: int) -> bool:
        """Tell whether vshards are still to go to a group."""
        wanted = self._metadata.cluster.wanted
        return all(wanted.get(vshard) == group_id for vshard in vshards)

    def group_at(self, vshard: int, timestamp: int = TIMESTAMP_MAX) -> int:
        """Return the group whose versions of a vshard's rows are those of a timestamp."""
        if self._version != self._metadata.cluster.routing_version or not self._groups:
            self._read()
        moved = self._moved.get(vshard) if self._moved else None
        if moved is not None:
            for until, group_id in moved:
                if timestamp < until:
                    return group_id
        return self._groups[vshard]

    def former_groups(self, vshard: int, since: int) -> set[int]:
        """Return the groups that a vshard has left after a timestamp."""
        if self.last_cutover <= since:
            return set()
        return {group_id for until, group_id in self._moved.get(vshard, ()) if since < until}

    def last_cutover_of(self, vshards: Collection[int]) -> int:
        """Return the timestamp of the newest move of any of some vshards, or 0."""
        moved = self._metadata.cluster.moved
        return max((each.until for each in moved if each.vshard in vshards), default=0)

    def arrival_of(self, vshard: int, timestamp: int) -> int:
        """Return the timestamp of a vshard's newest move up to a timestamp, or 0."""
        moved = self._moved.get(vshard, ()) if self.last_cutover else ()
        return max((until for until, _ in moved if until <= timestamp), default=0)

    def copied_until(self, home: int, timestamp: int) -> int:
        """Return a bound of the moves of a home up to a timestamp; for 0, of the hashed vshards.

        Old moves are forgotten, so any vshard may have had one of those.
        """
        if not self.last_cutover:
            return 0
        vshards = (home,) if home else [each for each in self._moved if each < VSHARD_COUNT]
        arrivals = (self.arrival_of(each, timestamp) for each in vshards)
        return max((self.last_cutover - pack_timestamp(MOVES_KEPT_MS), 0, *arrivals))

    def group_of(self, key: bytes, vshard: int, timestamp: int = TIMESTAMP_MAX) -> int:
        """Return the group that has a key, or had it at a timestamp."""
        if key[:4] < FIRST_TABLE_STORAGE_ID:
            return FIRST_DATA_GROUP
        return self.group_at(vshard, timestamp)

    def group_of_each(self, keys: Sequence[bytes], vshards: Iterable[int]) -> Iterator[int]:
        """Return the groups that have many keys, without a call for each."""
        if min(keys, default=b"") < FIRST_TABLE_STORAGE_ID:
            return map(self.group_of, keys, vshards)
        if self._version != self._metadata.cluster.routing_version or not self._groups:
            self._read()
        return map(self._groups.__getitem__, vshards)

    def groups_of(
        self, start: bytes, vshards: Collection[int] = (), timestamp: int = TIMESTAMP_MAX
    ) -> Sequence[int]:
        """Return the groups that may have, or had then, keys of a range that begins there.

        ``vshards`` are those that its keys can be in, if it is known. With them, or with a
        timestamp, the answer holds only if it is still the same when the groups have answered.
        """
        if start[:4] < FIRST_TABLE_STORAGE_ID:
            return (FIRST_DATA_GROUP,)
        if not vshards:
            is_known = self.last_cutover <= timestamp < TIMESTAMP_MAX
            return self._owners if is_known else self.groups
        return sorted({self.group_at(vshard, timestamp) for vshard in vshards})

    def with_hashed_rows(self, groups: Sequence[int]) -> Sequence[int]:
        """Leave out the groups of a locality, so that hashed tables do not depend on it."""
        cluster = self._metadata.cluster
        version, only_homes = self._only_homes
        if version != cluster.routing_version:
            if only_homes := set(reservations(cluster)):
                only_homes -= {*cluster.hashed_groups(), *cluster.groups_for_homes()}
                only_homes -= {
                    each.group_id for each in cluster.moved if each.vshard < VSHARD_COUNT
                }
            self._only_homes = cluster.routing_version, only_homes
        return [g for g in groups if g not in only_homes] if only_homes else groups

    def has_locality(self, group_id: int) -> bool:
        """Tell whether a group is reserved for homes whose rows have to stay in a locality."""
        return group_id in reservations(self._metadata.cluster)

    def _read(self) -> None:
        cluster = self._metadata.cluster
        self._groups = cluster.vshard_groups()
        self._moved = {}
        for moved in cluster.moved:
            self._moved.setdefault(moved.vshard, []).append((moved.until, moved.group_id))
        last_cutover = max((moved.until for moved in cluster.moved), default=0)
        if last_cutover != self._last_cutover:
            self._last_cutover = last_cutover
            self.on_cutover()
        self._owners = tuple(sorted(set(self._groups)))
        self._hashed_owners = tuple(sorted(set(self._groups[:VSHARD_COUNT])))
        had = {moved.group_id for moved in cluster.moved}
        now = {FIRST_DATA_GROUP, *self._groups, *cluster.wanted.values()}
        self._in_use = tuple(sorted(now.union(had, self._in_use)))
        self._version = cluster.routing_version

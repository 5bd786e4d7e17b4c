"""A large write buffer on its way to the groups. It is read twice, and never held whole.

The first reading finds the vshards and their sizes. With those the commit pins the vshards, knows
its participants, and refuses what would not fit on a replica's disk. The second one feeds the
chunks. The disks are looked at again meanwhile, because after the decision nothing can be refused.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID
from nodedb.txn.buffer.large_buffer import LargeBuffer, ended_amid_commit

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.txn.sharding.router import Router

KEY_BYTES: Final = 24
"""What the storage engine adds to a key and its payload."""
PAGE_SLACK: Final = 1.5
UNCHECKED_BYTES: Final = 8 << 20
"""A smaller commit may use the reserve as a short one does, so that a full disk can be emptied."""
RECHECKED_BYTES: Final = 32 << 20
DELETION_SHARE: Final = 0.9
"""A commit with this share of tombstones, and few bytes of rows, may use the reserve too."""
_SYSTEM: Final = -1
"""Stands for the vshard of the system's own keys, which never leave the first group."""


class StreamedWrites:
    """Implements ``nodedb.txn.atomic_commit.two_phase_commit.WriteStream``."""

    def __init__(self, router: Router, writes: LargeBuffer) -> None:
        self._router = router
        self._writes = writes
        self._sizes: Counter[int] = Counter()
        """By vshard, about how many bytes are written."""
        self._groups: dict[int, int] = {}
        self._key_count = self._checked_at = 0
        self._is_deletion = False
        self.needed: Counter[int] = Counter()
        """By group, how much of each replica's disk the commit takes."""

    async def measure(self, check_cancel: Callable[[], None]) -> set[int]:
        """Read the buffer for the first time, and return the vshards that it writes."""
        tombstone_count = payload_bytes = 0
        for keys, payloads, vshards in self._writes.in_order():
            self._key_count += len(keys)
            lengths = list(map(len, payloads))
            tombstone_count += lengths.count(0)
            payload_bytes += sum(lengths)
            byte_count = sum(map(len, keys)) + sum(lengths) + KEY_BYTES * len(keys)
            for vshard, count in Counter(_routed(keys, vshards)).items():
                self._sizes[vshard] += byte_count * count // len(keys)
            await self._router.coordinator.pause(0.0)
            check_cancel()
        self._is_deletion = (
            tombstone_count >= DELETION_SHARE * self._key_count and payload_bytes <= UNCHECKED_BYTES
        )
        return self._sizes.keys() - {_SYSTEM}

    def route(self, replaced_bytes: int) -> None:
        """Give each vshard to the group that has it now. Replaced versions stay for a while."""
        routing = self._router.routing
        # While there is a replication slot, the journal holds the rows once more.
        factor = PAGE_SLACK * (2 if routing.slots_version else 1)
        # Deleted versions free their pages as they move, so only their keys are there twice.
        factor *= 2 if self._is_deletion else 1 + replaced_bytes / max(self._sizes.total(), 1)
        for vshard, byte_count in self._sizes.items():
            group_id = FIRST_DATA_GROUP if vshard == _SYSTEM else routing.group_at(vshard)
            self._groups[vshard] = group_id
            self.needed[group_id] += int(factor * byte_count)

    def __iter__(self) -> Iterator[dict[int, list[Write]]]:
        """Yield the next writes of some groups, in the order of their keys."""
        left = self._key_count
        for keys, payloads, vshards in self._writes.in_order():
            groups = list(map(self._groups.__getitem__, _routed(keys, vshards)))
            writes = zip(vshards, keys, payloads, strict=True)
            parts: dict[int, list[Write]] = {group_id: [] for group_id in sorted(set(groups))}
            if len(parts) == 1:
                parts[groups[0]] += writes
            else:
                for group_id, write in zip(groups, writes, strict=True):
                    parts[group_id].append(write)
            left -= len(keys)
            yield parts
        if left:
            raise ended_amid_commit()

    async def check_room(self, staged: Mapping[int, int], *, is_due: bool) -> None:
        """Raise DiskFull (53100) unless the rest fits. Rows reuse the space of staged chunks."""
        total = sum(staged.values())
        if self.needed.total() > UNCHECKED_BYTES and (
            is_due or total - self._checked_at > RECHECKED_BYTES
        ):
            self._checked_at = total
            await self._router.require_room(
                self.needed - Counter(staged), is_deletion=self._is_deletion
            )


def _routed(keys: Sequence[bytes], vshards: Sequence[int]) -> Sequence[int]:
    if not keys or min(keys) >= FIRST_TABLE_STORAGE_ID:
        return vshards
    pairs = zip(keys, vshards, strict=True)
    return [_SYSTEM if key < FIRST_TABLE_STORAGE_ID else vshard for key, vshard in pairs]

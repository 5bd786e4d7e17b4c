"""The vectors of one graph by their rows' keys.

Each has a slot, numbered in the order of arrival. The first slots are linked, the others lie in
blocks and are all compared in each search: so a graph answers from its first moment, exactly, and
gets quicker as it is linked. A vector that was removed or replaced keeps its slot, dead.
"""

from __future__ import annotations

from array import array
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from nodedb.derived.vectors import message as m
from nodedb.derived.vectors.worker.linked import linked_vectors
from nodedb.derived.vectors.worker.spaces import space_of
from nodedb.runtime.memory import memory_releaser

if TYPE_CHECKING:
    from nodedb.derived.vectors.worker.spaces import Array

BLOCK_VECTORS: Final = 1024
LINKED_MIN: Final = 32
"""So many are linked at once at least; a search may have to wait for that."""
DEAD_MIN: Final = 2000
"""A set with more dead slots than this, and than half of the others, is worn."""
_SLOT_BYTES: Final = 160
_RELEASED_VECTORS: Final = 16 * BLOCK_VECTORS
_BEYOND: Final = 8
"""So many more than were asked for are looked at, to find where ties end."""


class VectorSet:
    """One index's vectors, or one column's."""

    def __init__(self, shape: m.GraphShape) -> None:
        self._space = space_of(shape)
        self._is_exact = not shape.method
        self._linked = linked_vectors(shape, self._space)
        self._blocks: list[Any] = []
        self._fresh: list[Any] = []
        """The datums of the last slots, and below their block once a search has needed it."""
        self._fresh_block: Any = None
        self._slots: dict[bytes, int] = {}
        self._places: list[m.RowPlace] = []
        self._digests = array("q")
        self._alive = bytearray()
        self._unswept: bytearray | None = bytearray()
        """During a sweep: the living slots whose rows have not been sent again."""
        self._byte_count = 0
        self._has_zero = False

    @property
    def unlinked_count(self) -> int:
        """How many slots are compared one by one."""
        return len(self._places) - (self._linked.count if self._linked else 0)

    def state(self) -> m.GraphAnswer:
        """Return what every answer tells."""
        living, linked = len(self._slots), self._linked
        is_worn = len(self._places) - living > max(DEAD_MIN, living // 2)
        is_worn = is_worn or (linked is not None and linked.is_outgrown())
        waiting = self.unlinked_count if linked and self.unlinked_count >= LINKED_MIN else 0
        return m.GraphAnswer(living, waiting, self._byte_count, self._has_zero, is_worn)

    def begin_sweep(self) -> None:
        """Have all vectors removed at ``end_sweep`` that are not placed until then."""
        self._unswept = bytearray(self._alive)

    def end_sweep(self) -> None:
        """Remove them."""
        assert self._unswept is not None
        for slot in np.flatnonzero(np.frombuffer(self._unswept, np.uint8)).tolist():
            self._remove(self._places[slot][0])
        self._unswept = None

    def place(self, entries: list[m.VectorEntry]) -> None:
        """Add, replace and remove vectors."""
        space, unswept = self._space, self._unswept
        extra = _SLOT_BYTES + (self._linked.link_bytes if self._linked else 0)
        for key, vshard, vector in entries:
            slot, digest = self._slots.get(key), hash(vector)
            if slot is not None:
                if unswept is not None and slot < len(unswept):
                    unswept[slot] = 0
                if digest == self._digests[slot]:
                    continue
                self._remove(key)
            if vector is None:
                continue
            if vector == space.zero:
                self._has_zero = True
                continue
            self._slots[key] = len(self._places)
            self._places.append((key, vshard))
            self._digests.append(digest)
            self._alive.append(1)
            self._byte_count += extra + len(key) + space.held_bytes(vector)
            self._fresh.append(vector)
            self._fresh_block = None
            if len(self._fresh) == BLOCK_VECTORS:
                self._seal()

    def _remove(self, key: bytes) -> None:
        self._alive[self._slots.pop(key)] = 0

    def _seal(self) -> None:
        self._blocks.append(self._space.pack(self._fresh))
        self._fresh, self._fresh_block = [], None

    def has_work(self) -> bool:
        """Tell whether vectors wait to be linked."""
        is_settled = self._linked is not None and self._unswept is None
        return is_settled and self.unlinked_count >= LINKED_MIN

    def link(self, count: int) -> int:
        """Link up to so many; returns their number, 0 if that cannot be done yet."""
        assert self._linked is not None
        if not self._blocks:
            self._seal()
        if not self._linked.prepare(self._blocks):
            return 0
        block = self._blocks.pop(0)
        if len(block) > count:
            self._blocks.insert(0, block[count:])
        self._linked.add(block[:count])
        return min(count, len(block))

    def find(self, request: m.FindNearest) -> m.GraphAnswer:
        """Propose rows. They end where the next one is surely farther than the last."""
        answer, count = self.state(), request.count
        if request.vector == self._space.zero:
            return answer
        query = self._space.pack([request.vector])
        wanted = count + _BEYOND
        while True:
            distances, slots = self._nearest(query, wanted, request.breadth)
            slack = self._space.slack(distances, query)
            farthest, nearest = distances + slack, distances - slack
            gaps = np.flatnonzero(farthest[count - 1 : -1] < nearest[count:])
            if len(gaps) or len(slots) < wanted or not self._is_exact:
                break
            if wanted > m.PROPOSALS_MAX:
                return answer
            wanted *= 4
        end = count + int(gaps[0]) if len(gaps) else len(slots)
        answer.nearest = [self._places[slot] for slot in slots[:end].tolist()]
        answer.horizon = float(farthest[end - 1]) if end else -np.inf
        return answer

    def _nearest(self, query: Any, count: int, breadth: int) -> tuple[Array, Array]:
        """Return the distances and slots of the nearest living vectors, in order."""
        alive = np.frombuffer(self._alive, np.bool_)
        linked_count = len(alive) - self.unlinked_count
        found = [(np.empty(0), np.empty(0, np.int64))]
        if linked_count:
            found.append(self._nearest_linked(query, count, breadth, alive))
        if self._fresh and self._fresh_block is None:
            self._fresh_block = self._space.pack(self._fresh)
        if blocks := self._blocks + ([self._fresh_block] if self._fresh else []):
            distances = np.concatenate([self._space.distances(block, query) for block in blocks])
            offsets = np.flatnonzero(alive[linked_count:] & np.isfinite(distances))
            if len(offsets) > count:
                offsets = offsets[np.argpartition(distances[offsets], count)[:count]]
            found.append((distances[offsets], offsets + linked_count))
        distances, slots = map(np.concatenate, zip(*found, strict=True))
        order = np.argsort(distances, kind="stable")[:count]
        return distances[order], slots[order]

    def _nearest_linked(
        self, query: Array, count: int, breadth: int, alive: Array
    ) -> tuple[Array, Array]:
        assert self._linked is not None
        wanted = count * len(alive) // max(len(self._slots), 1)
        while True:
            wanted = min(wanted, self._linked.count)
            distances, slots = self._linked.search(query, wanted, breadth)
            living = alive[slots] & np.isfinite(distances)
            if len(slots) < wanted or wanted == self._linked.count or living.sum() >= count:
                return distances[living], slots[living]
            wanted *= 2


class VectorServer:
    """Answers a node's requests."""

    def __init__(self) -> None:
        self._set: VectorSet | None = None
        self._step = LINKED_MIN
        self._release = memory_releaser()
        self._unreleased_count = 0

    def answer(self, request: m.GraphRequest) -> m.GraphAnswer:
        """Carry out a request."""
        self._step = LINKED_MIN
        if isinstance(request, m.BeginSweep) and not (request.keeps and self._set):
            self._set = VectorSet(request.shape)
        assert self._set is not None, request
        with np.errstate(all="ignore"):
            match request:
                case m.FindNearest():
                    return self._set.find(request)
                case m.BeginSweep():
                    self._set.begin_sweep()
                case m.PlaceVectors():
                    self._set.place(request.entries)
                case m.EndSweep():
                    self._set.end_sweep()
        return self._set.state()

    def has_work(self) -> bool:
        """Tell whether vectors wait to be linked."""
        return self._set is not None and self._set.has_work()

    def link_some(self) -> bool:
        """Link a few, more of them the longer nobody has asked; False if it has to wait."""
        assert self._set is not None
        with np.errstate(all="ignore"):
            count = self._set.link(self._step)
        self._step = min(self._step + LINKED_MIN // 4, BLOCK_VECTORS // 4)
        self._unreleased_count += count
        if self._unreleased_count >= _RELEASED_VECTORS and self._release is not None:
            self._unreleased_count = 0
            self._release()  # The C library would keep the memory of the blocks.
        return count > 0

"""Vectors that stay out of an HNSW graph, because they would cut it apart.

A node keeps a link only to those neighbours that no nearer neighbour stands in for. Two kinds of
vectors defeat that rule:

* Equal and nearly equal ones fill each other's links, and a search that enters them finds no way
  out. So the first of them is linked, as their *leader*, and the others are compared whenever a
  search finds the leader.
* A *hub*, such as the zero vector among many dimensions, is nearer to most vectors than their
  neighbours are. It would become their only link, so every search compares it instead.
"""

from __future__ import annotations

from array import array
from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from nodedb.derived.vectors.worker.spaces import Array, BitSpace, DenseSpace

SAMPLE_VECTORS: Final = 512
CELL_BYTES: Final = 112
"""What it takes to remember a linked vector's cell and number."""
_PROBES: Final = 24
_NEIGHBOURS: Final = 4
"""A hub is nearer to most probes than all but so many vectors of the sample."""
_DISTINCT_MIN: Final = 64
_HUBS: Final = -1
"""In place of a leader."""


class Crowds:
    """Those of one graph. Vectors are numbered as they come, linked or not."""

    def __init__(self, space: DenseSpace | BitSpace, sample: Array) -> None:
        """``sample`` tells how far apart vectors usually are."""
        self._space = space
        self._cells_of = space.grid(sample)
        self._leaders: dict[int, int] = {}
        """By cell."""
        self._linked = array("q")
        """The numbers of the graph's nodes."""
        self._followers: dict[int, array[int]] = {}
        """By leader: their places in ``_numbers`` and ``_vectors``."""
        self._numbers = array("q")
        self._vectors = bytearray()
        one_of_each = {cell: at for at, cell in enumerate(self._cells_of(sample))}
        distinct = sample[list(one_of_each.values())]
        self._probes = [
            (probe, np.partition(space.distances(distinct, probe), _NEIGHBOURS)[_NEIGHBOURS])
            for probe in np.split(distinct[:_PROBES].copy(), min(_PROBES, len(distinct)))
            if len(distinct) >= _DISTINCT_MIN
        ]

    @property
    def count(self) -> int:
        """How many vectors have stayed out."""
        return len(self._numbers)

    def admit(self, block: Array) -> Array:
        """Take the next vectors; returns those of them that become the graph's next nodes."""
        votes = np.zeros(len(block), np.int64)
        for probe, reach in self._probes:
            votes += self._space.distances(block, probe) < reach
        hubs = (2 * votes > _PROBES).tolist()
        first, linked = len(self._linked) + self.count, []
        for at, cell in enumerate(self._cells_of(block)):
            number = first + at
            leader = _HUBS if hubs[at] else self._leaders.setdefault(cell, number)
            if leader == number:
                self._linked.append(number)
                linked.append(at)
            else:
                self._followers.setdefault(leader, array("q")).append(self.count)
                self._numbers.append(number)
                self._vectors += block[at].tobytes()
        return block[linked]

    def around(
        self, query: Array, distances: Array, nodes: Array, count: int
    ) -> tuple[Array, Array]:
        """Return the distances and numbers of the nearest among nodes and all that they lead."""
        numbers = np.frombuffer(self._linked, np.int64)[nodes]
        crowds = list(filter(None, map(self._followers.get, (_HUBS, *numbers.tolist()))))
        if not crowds:
            return distances, numbers
        places = np.concatenate(crowds)
        vectors = np.frombuffer(self._vectors, query.dtype).reshape(self.count, -1)
        pieces = np.split(places, range(SAMPLE_VECTORS, len(places), SAMPLE_VECTORS))
        distances = np.concatenate(
            [distances, *(self._space.distances(vectors[piece], query) for piece in pieces)]
        )
        numbers = np.concatenate([numbers, np.frombuffer(self._numbers, np.int64)[places]])
        nearest = np.argsort(distances, kind="stable")[:count]
        return distances[nearest], numbers[nearest]

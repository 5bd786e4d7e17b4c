"""The approximate indexes, built with faiss. They identify a vector by its number.

Source: Malkov and Yashunin, "Efficient and robust approximate nearest neighbor search using
Hierarchical Navigable Small World graphs"; the documentation of faiss, "Faiss indexes".
"""

from __future__ import annotations

import abc
import resource
import threading
from typing import TYPE_CHECKING, Any, Final

import faiss
import numpy as np

from nodedb.derived.vectors.worker.crowds import CELL_BYTES, SAMPLE_VECTORS, Crowds
from nodedb.derived.vectors.worker.spaces import BitSpace, DenseSpace
from nodedb.runtime.system.cores import assigned_cores

if TYPE_CHECKING:
    from nodedb.derived.vectors.message import GraphShape
    from nodedb.derived.vectors.worker.spaces import Array, VectorSpace

THREADS_MAX: Final = 4
_THREAD_BYTES: Final = 512 << 20
"""There is one thread for so much of RLIMIT_DATA, because OpenBLAS reserves 128 MiB for each."""
_METRICS: Final = {
    "l2": faiss.METRIC_L2,
    "ip": faiss.METRIC_INNER_PRODUCT,
    "cosine": faiss.METRIC_INNER_PRODUCT,
    "l1": faiss.METRIC_L1,
}
_SAMPLES_OF_LIST: Final = 50
_SAMPLES_MIN: Final = 10_000
_OUTGROWN: Final = 4
"""Lists that were found for a quarter of today's vectors are to be found again."""


def _thread_count() -> int:
    count = min(THREADS_MAX, assigned_cores())
    limit, _ = resource.getrlimit(resource.RLIMIT_DATA)
    return count if limit == resource.RLIM_INFINITY else max(1, min(count, limit // _THREAD_BYTES))


class LinkedVectors(abc.ABC):
    """One index of the library. ``link_bytes`` is what it adds to each vector."""

    link_bytes = 0

    def __init__(self, index: Any, space: DenseSpace | BitSpace) -> None:
        self._index = index
        self._space = space
        self._threads = _thread_count()
        self.count = 0

    @abc.abstractmethod
    def prepare(self, blocks: list[Array]) -> bool:
        """Tell whether it can take vectors yet; ``blocks`` are all that wait."""

    @abc.abstractmethod
    def is_outgrown(self) -> bool:
        """Tell whether a new one would be much better."""

    def add(self, block: Array) -> None:
        """Link vectors, which get the next numbers."""
        faiss.omp_set_num_threads(self._threads)
        self._index.add(self._admit(block))
        faiss.omp_set_num_threads(1)
        self.count += len(block)

    def _admit(self, block: Array) -> Array:
        return block

    def search(self, query: Array, count: int, breadth: int) -> tuple[Array, Array]:
        """Return the distances and numbers of at most so many near vectors."""
        self._widen(max(breadth, 1), count)
        found, numbers = self._index.search(query, count)
        is_there = numbers[0] >= 0
        return self._space.reported(found[0][is_there]), numbers[0][is_there]

    @abc.abstractmethod
    def _widen(self, breadth: int, count: int) -> None:
        """Set how far the next search looks."""


class SmallWorld(LinkedVectors):
    """HNSW, without the vectors that would harm it (``nodedb.derived.vectors.worker.crowds``)."""

    def __init__(self, shape: GraphShape, space: DenseSpace | BitSpace) -> None:
        links = shape.options["m"]
        index: Any
        if isinstance(space, BitSpace):
            index = faiss.IndexBinaryHNSW(space.width, links)
        else:
            index = faiss.IndexHNSWFlat(shape.dimensions, links, _METRICS[shape.distance])
        index.hnsw.efConstruction = shape.options["ef_construction"]
        super().__init__(index, space)
        self._graph = index.hnsw
        self.link_bytes = 8 * links + 16 + CELL_BYTES
        self._crowds: Crowds | None = None
        self._sampled_count = 0

    def prepare(self, blocks: list[Array]) -> bool:
        """Learn from the first vectors how far apart they are."""
        if self._crowds is None:
            self._sampled_count = sum(map(len, blocks))
            step = max(1, self._sampled_count // SAMPLE_VECTORS)
            sample = np.concatenate([block[::step] for block in blocks])
            self._crowds = Crowds(self._space, sample)
        return True

    def is_outgrown(self) -> bool:
        """Tell whether most vectors stay out, by a measure that was taken of few of them."""
        is_crowded = self._crowds is not None and 2 * self._crowds.count > self.count
        return is_crowded and self.count > _OUTGROWN * self._sampled_count

    def _admit(self, block: Array) -> Array:
        assert self._crowds is not None
        return self._crowds.admit(block)

    def search(self, query: Array, count: int, breadth: int) -> tuple[Array, Array]:
        """Return the distances and numbers of at most so many near vectors."""
        assert self._crowds is not None
        return self._crowds.around(query, *super().search(query, count, breadth), count)

    def _widen(self, breadth: int, count: int) -> None:
        self._graph.efSearch = max(breadth, count)


class InvertedLists(LinkedVectors):
    """IVFFlat. Its centres are found in a thread, for that takes long and cannot be cut short."""

    link_bytes = 8

    def __init__(self, shape: GraphShape, space: DenseSpace) -> None:
        super().__init__(None, space)
        self._shape = shape
        self._training: threading.Thread | None = None
        self._trained_count = 0

    def prepare(self, blocks: list[Array]) -> bool:
        """Begin to find the centres, or tell whether that is done."""
        if self._training is None:
            self._trained_count = count = sum(map(len, blocks))
            lists = min(self._shape.options["lists"], count)
            step = max(1, count // max(_SAMPLES_MIN, _SAMPLES_OF_LIST * lists))
            sample = np.concatenate([block[::step] for block in blocks])
            self._training = threading.Thread(target=self._train, args=(sample, lists), daemon=True)
            self._training.start()
        if self._training.is_alive():
            return False
        assert self._index is not None, "the training has failed"
        return True

    def _train(self, sample: Array, lists: int) -> None:
        faiss.omp_set_num_threads(self._threads)
        shape = self._shape
        index: Any = faiss.index_factory(
            shape.dimensions, f"IVF{lists},Flat", _METRICS[shape.distance]
        )
        index.train(sample)
        self._index = index

    def is_outgrown(self) -> bool:
        """Tell whether the centres were found among few of its vectors."""
        return self.count > _OUTGROWN * self._trained_count

    def _widen(self, breadth: int, count: int) -> None:
        del count
        self._index.nprobe = breadth


def linked_vectors(shape: GraphShape, space: VectorSpace) -> LinkedVectors | None:
    """Return an empty structure; None where all vectors are compared in each search."""
    if isinstance(space, DenseSpace) and shape.method:
        return (SmallWorld if shape.method == "hnsw" else InvertedLists)(shape, space)
    if isinstance(space, BitSpace) and (shape.method, shape.distance) == ("hnsw", "hamming"):
        return SmallWorld(shape, space)
    return None

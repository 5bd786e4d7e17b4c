"""Dividing rows that do not fit in memory by the hash of their keys.

What an operator does with all rows of a key it can do with each part by itself. So its work is a
list of sources, at first its inputs; a source that is too large is divided, and its parts join the
list.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

    from sql.executor.spilling.spill import SpillFile
    from sql.functions.context import Extent

PARTS: Final = 16
LEVELS_MAX: Final = 6
"""As often may a part be divided again; what is too large then has too many rows of one key."""


class Source(Protocol):
    """What rows come from: an input's operator, or a part of what was divided."""

    async def next_batch(self) -> list[Any]:
        """Return the next rows, [] at the end."""

    def close(self) -> None:
        """Release what it holds; idempotent."""


class Partitions:
    """Rows divided by the hash of their keys, so that each part can be treated as all would be.

    ``level`` is how often they were divided before.
    """

    __slots__ = ("_blocks", "_file", "_level", "_waiting")

    def __init__(self, file: SpillFile, level: int) -> None:
        self._file = file
        self._level = level
        self._waiting: list[list[Any]] = [[] for _ in range(PARTS)]
        self._blocks: list[list[Extent]] = [[] for _ in range(PARTS)]

    def add(self, keys: Iterable[Any], rows: Sequence[Any]) -> None:
        """Add rows, or whatever stands for them, by their keys."""
        level, waiting = self._level, self._waiting
        for key, row in zip(keys, rows, strict=True):
            waiting[hash((level, key)) % PARTS].append(row)
        most = self._file.block_length(rows)
        for number, part in enumerate(waiting):
            if len(part) >= most:
                self._write(number)

    def _write(self, number: int) -> None:
        rows = self._waiting[number]
        step = self._file.block_length(rows)
        for at in range(0, len(rows), step):
            self._blocks[number].append(self._file.write(rows[at : at + step]))
        self._waiting[number] = []

    def finish(self) -> list[SpilledRows]:
        """Return the parts; there will be no more rows."""
        for number in range(PARTS):
            self._write(number)
        return [SpilledRows(self._file, blocks) for blocks in self._blocks]


class SpilledRows:
    """A part, which is read as a ``RunningNode`` is."""

    __slots__ = ("_blocks", "_file")

    def __init__(self, file: SpillFile, blocks: list[Extent]) -> None:
        self._file = file
        self._blocks = deque(blocks)

    async def next_batch(self) -> list[Any]:
        """Return the next rows, [] at the end."""
        rows: list[Any] = self._file.read(self._blocks.popleft()) if self._blocks else []
        return rows

    def close(self) -> None:
        """Read no more; the file is the operator's."""
        self._blocks.clear()


def put_aside(
    rest: Partitions, keys: Sequence[Any], entries: Iterable[Any], known: Container[Any]
) -> tuple[list[Any], list[Any]]:
    """Add the entries whose keys are not known to ``rest``; returns the other keys and entries."""
    new_keys, new, other_keys, others = [], [], [], []
    for key, entry in zip(keys, entries, strict=True):
        if key in known:
            other_keys.append(key)
            others.append(entry)
        else:
            new_keys.append(key)
            new.append(entry)
    if new:
        rest.add(new_keys, new)
    return other_keys, others

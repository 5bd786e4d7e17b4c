"""The rows that nodes have sent for one part, until a worker takes them.

No statement holds a worker while it waits for other nodes, for two would wait for each other.
"""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Final

from nodedb.derived.columns import message as m
from sql.errors import SqlError
from sql.executor.columnar import NotInParts

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.derived.columns.link import WorkerLink
    from sql.functions.context import Extent, MemoryBudget, TemporaryFile

HELD_BYTES_MAX: Final = 1 << 20
_BATCHES_AT_ONCE: Final = 8


class GatheredRows:
    """The first batches stay in memory, and the others go to a temporary file of the session."""

    def __init__(self, name: str, memory: MemoryBudget) -> None:
        self._name = name
        self._new_file = memory.new_file
        self._held: list[bytes] = []
        self._byte_count = 0
        self._file: TemporaryFile | None = None
        self._written: list[Extent] = []

    def add(self, batch: bytes) -> None:
        """Keep a batch. Raises NotInParts."""
        self._byte_count += len(batch)
        if self._byte_count <= HELD_BYTES_MAX:
            self._held.append(batch)
            return
        if self._new_file is None:
            raise NotInParts("its rows do not fit in memory")
        try:
            self._file = self._file or self._new_file()
            self._written.append(self._file.write(batch))
        except SqlError as error:
            raise NotInParts(error.message) from error

    def _batches(self) -> Iterator[bytes]:
        yield from self._held
        for extent in self._written:
            assert self._file is not None
            yield self._file.read(*extent)

    async def hand_over(self, link: WorkerLink) -> None:
        """Make them a table of a worker."""
        batches, is_first = self._batches(), True
        while some := list(islice(batches, _BATCHES_AT_ONCE)):
            await link.ask(m.GatherRows(self._name, some, is_first), m.Accepted)
            is_first = False
        self.close()

    def close(self) -> None:
        """Give the file back; a batch that is still on its way opens no other."""
        self._new_file = None
        if self._file is not None:
            self._file.close()

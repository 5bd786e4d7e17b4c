"""What an operator holds beyond its memory: batches in a temporary file, read back in any order.

An operator asks after each batch whether it holds too much (``RowMeter.is_short``), writes what it
has, and goes on with empty hands. One file serves an operator however many runs or partitions it
makes: the operator that writes a batch keeps its ``Extent``. The file has no name, so it is gone
with its descriptor, also after a crash.
"""

from __future__ import annotations

import pickle
from typing import TYPE_CHECKING, Any, Final

from sql.errors import ConfigurationLimitExceeded, DiskFull, InsufficientResources, OutOfMemory
from sql.executor.node import BATCH_ROWS, RowMeter, row_bytes

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.errors import SqlError
    from sql.functions.context import ExecutionContext, Extent, MemoryBudget, TemporaryFile
    from sql.types.base import Row

_BLOCK_BYTES_MAX: Final = 256 * 1024
_BLOCK_SHARE: Final = 256
"""A block is at most this part of the query's memory, so that some of each run need no account."""


class SpillFile:
    """The temporary file of one operator; ``size`` is what it takes of the disk.

    There is none until something is written.
    """

    __slots__ = ("_file", "_memory", "size")

    def __init__(self, memory: MemoryBudget) -> None:
        self._memory = memory
        self._file: TemporaryFile | None = None
        self.size = 0

    def block_length(self, items: Sequence[Row]) -> int:
        """Return how many of such rows make a block."""
        most = min(_BLOCK_BYTES_MAX, self._memory.limit_bytes // _BLOCK_SHARE)
        return max(1, min(BATCH_ROWS, most // (row_bytes(items) or 1)))

    def write(self, items: Any) -> Extent:
        """Store a batch, which may be any datums in lists and tuples."""
        return self.write_pickled(pickle.dumps(items, pickle.HIGHEST_PROTOCOL))

    def write_pickled(self, data: bytes) -> Extent:
        """Store a batch that the caller has pickled."""
        if self._file is None:
            assert self._memory.new_file is not None
            self._file = self._memory.new_file()
        block = self._file.write(data)
        self.size = max(self.size, block[1])
        return block

    def read(self, block: Extent) -> Any:
        """Return a batch."""
        assert self._file is not None
        data = self._file.read(*block)
        return pickle.loads(data)  # noqa: S301  this process wrote it, to a file without a name

    def free(self, blocks: Iterable[Extent]) -> None:
        """Use the space of some batches again. Until then each batch follows the one before."""
        if self._file is not None:
            self._file.free(blocks)

    def close(self) -> None:
        """Give the disk back; idempotent."""
        if self._file is not None:
            self._file.close()
            self._file = None
            self.size = 0


class OverflowingFile(SpillFile):
    """The file of a write. From the disk's first refusal on, batches stay in memory, pickled.

    So DELETE works on a full disk. The refusal is raised when the memory is used up too. That is
    the query's memory, or the node's for what is written while ``may_exceed_limit`` is set.
    """

    __slots__ = ("_beyond_limit", "_overflow", "_refusal", "may_exceed_limit")

    def __init__(self, memory: MemoryBudget, *, may_exceed_limit: bool = False) -> None:
        super().__init__(memory)
        self.may_exceed_limit = may_exceed_limit
        self._beyond_limit = memory.without_limit()
        self._overflow: dict[Extent, bytes] = {}
        self._refusal: SqlError | None = None

    def write_pickled(self, data: bytes) -> Extent:
        """Store a batch that the caller has pickled."""
        if self._refusal is None:
            try:
                return super().write_pickled(data)
            except (ConfigurationLimitExceeded, DiskFull, InsufficientResources) as error:
                self._refusal = error.with_traceback(None)
        memory = self._beyond_limit if self.may_exceed_limit else self._memory
        try:
            memory.check(len(data))
        except OutOfMemory:
            raise self._refusal from None
        memory.charge(len(data))
        block = self.size, self.size + len(data)
        self._overflow[block] = data
        self.size += len(data)
        return block

    def read(self, block: Extent) -> Any:
        """Return a batch."""
        if block in self._overflow:
            return pickle.loads(self._overflow[block])  # noqa: S301  this process pickled it
        return super().read(block)

    def close(self) -> None:
        """Give the disk and the memory back; idempotent."""
        super().close()
        beyond_bytes = self._beyond_limit.used_bytes
        self._beyond_limit.release(beyond_bytes)
        self._memory.release(sum(map(len, self._overflow.values())) - beyond_bytes)
        self._overflow, self._refusal, self.size = {}, None, 0


class SpooledRows:
    """Rows that are read again and again, or later: in memory while they fit.

    They may grow while they are read.
    """

    __slots__ = ("_batches", "_file", "_meter", "_spilled")

    def __init__(self, context: ExecutionContext) -> None:
        self._meter = RowMeter(context)
        self._batches: list[list[Row]] = []
        self._spilled: list[Extent] = []
        """Of the batches that came before those in memory."""
        self._file = SpillFile(context.memory)

    def __bool__(self) -> bool:
        """Tell whether there are any."""
        return bool(self._batches or self._spilled)

    def append(self, rows: list[Row]) -> None:
        """Add a batch."""
        last = self._batches[-1] if self._batches else None
        if last is not None and len(last) + len(rows) <= BATCH_ROWS:
            self._batches[-1] = last + rows
        else:
            self._batches.append(rows)
        self._meter.add(rows)
        if self._meter.is_short():
            self._spilled += map(self._file.write, self._batches)
            self._batches.clear()
            self._meter.release()

    def charge(self, byte_count: int) -> None:
        """Account for what an operator notes about the rows."""
        self._meter.add_bytes(byte_count)

    def read(self, place: ReadPosition) -> list[Row]:
        """Return rows from a place on, which moves behind them; [] where no more are there yet."""
        while place.batch < len(self._spilled) + len(self._batches):
            rows = self._batch(place.batch)[place.row :]
            if rows:
                place.row += len(rows)
                return rows
            if place.batch + 1 == len(self._spilled) + len(self._batches):
                break  # This one may grow.
            place.batch += 1
            place.row = 0
        return []

    def _batch(self, number: int) -> list[Row]:
        on_disk = len(self._spilled)
        if number >= on_disk:
            return self._batches[number - on_disk]
        rows: list[Row] = self._file.read(self._spilled[number])
        return rows

    def close(self) -> None:
        """Give everything back; idempotent."""
        self._batches.clear()
        self._spilled.clear()
        self._meter.release()
        self._file.close()


class ReadPosition:
    """Where one reader of ``SpooledRows`` is."""

    __slots__ = ("batch", "row")

    def __init__(self) -> None:
        self.batch = 0
        self.row = 0

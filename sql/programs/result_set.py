"""What a set-returning function has collected: in memory while it fits, else in a file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.node import BATCH_ROWS, row_bytes
from sql.executor.spilling.spill import ReadPosition, SpooledRows

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

_FIRST_BATCH_ROWS: Final = 16
_BATCH_BYTES: Final = 1 << 20


class SpooledSet:
    """Implements ``sql.programs.host.ReturnedSet``; it counts against the caller's memory."""

    __slots__ = ("_batch", "_batch_rows", "_context", "_spooled")

    def __init__(self, context: ExecutionContext) -> None:
        self._context = context
        self._batch: list[Datum] = []
        self._batch_rows = _FIRST_BATCH_ROWS
        self._spooled: SpooledRows | None = None

    def append(self, value: Datum) -> None:
        """Add a value."""
        batch = self._batch
        batch.append(value)
        if len(batch) >= self._batch_rows:
            if self._spooled is None:
                self._spooled = SpooledRows(self._context)
            self._spooled.append(batch)
            self._batch = []
            self._batch_rows = min(_BATCH_BYTES // row_bytes(batch), BATCH_ROWS)

    def __iter__(self) -> Iterator[Datum]:
        """Give the values, once."""
        if self._spooled is not None:
            position = ReadPosition()
            try:
                while batch := self._spooled.read(position):
                    yield from batch
            finally:
                self._spooled.close()
        yield from self._batch

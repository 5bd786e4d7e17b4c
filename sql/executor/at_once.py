"""What a compiled plan needs while it runs in one synchronous call.

Such a call cannot wait and must be short. Where it would not be, it raises ``GivesUp``. Its caller
then takes back what it did, and operators run the statement from the start.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.executor.node import row_bytes
from sql.functions.long_calls import TakesLong

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.scan_counts import Scanned
    from sql.types.base import Row

ROWS_MAX: Final = 1024
"""What one execution may read, join and make together. That is about two milliseconds."""
ROW_BYTES: Final = 512
"""So many bytes count as one more row, which bounds an execution's memory."""
_Value = TypeVar("_Value")


class GivesUp(TakesLong):
    """A compiled plan has met too many rows, or something that it would have to wait for."""


class Allowance:
    """What is left of one execution's ``ROWS_MAX``; it is ``context.allowance`` meanwhile."""

    __slots__ = ("rows",)

    def __init__(self) -> None:
        self.rows = ROWS_MAX

    def spend(self, rows: int) -> None:
        """Take some rows off. Raises GivesUp if there were not so many."""
        self.rows -= rows
        if self.rows < 0:
            raise GivesUp

    def spend_on_values(self, rows: Sequence[Row]) -> None:
        """Take off the bytes of rows whose values were computed, and so may have any size."""
        self.spend(len(rows) * row_bytes(rows) // ROW_BYTES)


class ScanSite:
    """One place where a compiled plan reads a table by an index, or by the clustering key.

    ``columns`` are as in ``ReadStore.scan``. ``prepared`` is what the store keeps of all that.
    """

    __slots__ = ("columns", "index_id", "prepared", "reverse", "scanned", "table")

    def __init__(
        self,
        table: Table,
        index_id: int,
        columns: frozenset[int] | None,
        scanned: Scanned,
        *,
        reverse: bool = False,
    ) -> None:
        self.table = table
        self.index_id = index_id
        self.columns = columns
        self.scanned = scanned
        self.reverse = reverse
        self.prepared: Any = None


def at_once(coroutine: Coroutine[Any, Any, _Value]) -> _Value:
    """Run a coroutine that has nothing to wait for, such as an expression with a sub-query."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        value: _Value = end.value
        return value
    coroutine.close()
    raise GivesUp

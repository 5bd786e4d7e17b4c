"""What EXPLAIN's options MEMORY and SERIALIZE measure and show.

Source: PostgreSQL docs, "EXPLAIN".
"""

from __future__ import annotations

from sys import getsizeof
from typing import TYPE_CHECKING, Final

from sql.binder.tree import walk
from sql.executor.explaining.space import kilobytes
from sql.types.io import client_binary_output, text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import LogicalPlan, OutputColumn
    from sql.executor.explaining.formats import Properties
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_COUNT_BYTES: Final = 2
_LENGTH_BYTES: Final = 4


def plan_kilobytes(logical: LogicalPlan, root: PlanNode) -> int:
    """Return the size of a statement's bound tree and operators, without their compiled code."""
    total, pending = sum(map(getsizeof, walk(logical))), [root]
    while pending:
        node = pending.pop()
        total += getsizeof(node) + getsizeof(getattr(node, "__dict__", ()))
        pending += node.children
    return kilobytes(total)


class Serialization:
    """Converts rows as if for a client, and keeps only their size and the time that it took."""

    def __init__(
        self, form: str, columns: Sequence[OutputColumn], context: ExecutionContext
    ) -> None:
        self._form = form
        self._clock = context.clock
        self._outputs = [
            text_output(column.type, context.format)
            if form == "text"
            else client_binary_output(column.type, context.format, None)
            for column in columns
        ]
        self._byte_count = self._total_us = 0

    def add(self, rows: Sequence[Row]) -> None:
        """Count rows as the bodies of DataRow messages."""
        started = self._clock()
        self._byte_count += len(rows) * (_COUNT_BYTES + _LENGTH_BYTES * len(self._outputs))
        for row in rows:
            for output, value in zip(self._outputs, row, strict=False):
                if value is not None:
                    made = output(value)
                    self._byte_count += len(made.encode() if isinstance(made, str) else made)
        self._total_us += self._clock() - started

    def properties(self, *, timing: bool) -> Properties:
        """Return the result for the formats for programs."""
        time = {"Time": round(self._total_us / 1000, 3)} if timing else {}
        return {**time, "Output Volume": kilobytes(self._byte_count), "Format": self._form}

    def line(self, *, timing: bool) -> str:
        """Return the result as a line of the text format."""
        time = f"time={self._total_us / 1000:.3f} ms  " if timing else ""
        return f"Serialization: {time}output={kilobytes(self._byte_count)}kB  format={self._form}"

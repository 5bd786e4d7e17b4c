"""The text of a compiled plan's function, to which the emitters of its nodes add."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.executor.at_once import at_once
from sql.executor.subqueries_ahead import SubqueriesAhead
from sql.planner.compiler.codegen import Writer
from sql.planner.compiler.writer import seal

if TYPE_CHECKING:
    from sql.executor.joins.join import LoopCode
    from sql.executor.node import PlanNode
    from sql.executor.scan import StagedNode
    from sql.planner.compiler.writer import Compiled

_INDENT_MAX: Final = 16
"""Python compiles no more than 20 loops inside each other."""
_NODES_MAX: Final = 64


class NotCompilable(Exception):
    """A plan has something that only operators can do."""


class Flow(NamedTuple):
    """A node's rows in the text: a list, which must not be changed and may be empty.

    With ``is_repeated`` the lines that follow stand in a loop over batches, and ``break`` ends it.
    """

    rows: str
    is_repeated: bool = False


Emitter = Callable[["PlanWriter", Any], Iterator[Flow]]
"""Writes a node's lines, and yields once where the lines of its parent belong."""


class PlanWriter(Writer):
    """Writes ``run(context) -> rows``. Its lines may use ``store`` and ``allowance``."""

    __slots__ = ("_emitters", "_node_count", "first_rows", "has_locks", "limits", "scans")

    def __init__(self, emitters: Mapping[type, Emitter]) -> None:
        super().__init__(None)
        self._emitters = emitters
        self._node_count = 0
        self.limits: dict[Callable[..., Any], str] = {}
        """The names that hold how many rows the limits above need, by their ``needed``."""
        self.first_rows: dict[PlanNode, int] = {}
        """Scans of which the first so many rows decide a sub-query."""
        self.scans: dict[PlanNode, str] = {}
        """The code of the batches of scans that a join has read ahead."""
        self.has_locks = False
        """A locking clause has been written."""
        self.line("store = context.store")
        self.line("allowance = context.allowance")

    @contextmanager
    def batches(self, node: PlanNode) -> Iterator[Flow]:
        """Write a node; the lines of the block are run for each of its batches."""
        emitter = self._emitters.get(type(node))
        self._node_count += 1
        if emitter is None or self.indent > _INDENT_MAX or self._node_count > _NODES_MAX:
            raise NotCompilable
        with contextmanager(emitter)(self, node) as flow:
            yield flow

    def rows(self, node: PlanNode, wanted: str = "") -> str:
        """Write a node, and return the name of a new list of its rows.

        ``wanted`` is the code of a number, or of None for all. No batch is read beyond so many.
        """
        found = self.local("[]")
        with self.batches(node) as flow:
            self.line(f"{found} += {flow.rows}")
            if wanted and flow.is_repeated:
                is_known = "" if wanted.isdigit() else f"{wanted} is not None and "
                self.line(f"if {is_known}len({found}) >= {wanted}: break")
        return found

    def local(self, code: str) -> str:
        """Give a value a name, and return the name."""
        return self.assign(code).code

    def apply(self, function: Callable[..., Any], *arguments: str, is_async: bool = False) -> str:
        """Return the code of a call."""
        if type(function) is SubqueriesAhead:
            function = function.call  # No read is a round trip here.
        code = f"{self.constant(function)}({', '.join(arguments)})"
        return f"{self.constant(at_once)}({code})" if is_async else code

    def invoke(self, code: LoopCode, *arguments: str) -> str:
        """Return the code of a call of a generated function."""
        return self.apply(code.call, *arguments, is_async=code.is_async)

    def bound(self, needed: Callable[..., Any]) -> str:
        """Return the code of how many rows a limit above needs of a node; that may be None."""
        return self.limits.get(needed) or self.apply(needed, "context", is_async=True)

    def stage(self, node: StagedNode, rows: str) -> str:
        """Return the code of some rows after a node's filter and projection."""
        if node.stage is None:
            return rows
        return self.apply(node.stage, rows, "context", is_async=node.stage_is_async)

    def staged(self, node: StagedNode, flow: Flow) -> Flow:
        """Write a node's filter and projection."""
        return flow._replace(rows=self.local(self.stage(node, flow.rows)))

    def function(self, node: PlanNode, wanted: str = "") -> Compiled:
        """Compile the function that returns a node's rows."""
        self.line(f"return {self.rows(node, wanted)}")
        if self.is_async:
            raise NotCompilable
        return seal(self, "run(context)")

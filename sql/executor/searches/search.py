"""Scans through inverted indexes (ADR 0066): conditions become token queries when a scan starts.

A condition is tested again on the rows unless its class has said that its query is exact.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.catalog.tokens import NOTHING, Exact, all_of, any_of
from sql.executor.joins.join import run_code
from sql.executor.node import (
    BATCH_ROWS,
    INSTRUMENTATION,
    Batches,
    PlanNode,
    close_generator,
)
from sql.executor.scan import StagedNode
from sql.executor.scan_counts import FETCHED_ROWS
from sql.indexes.classes import class_key, is_bounded, key_tag, tagged

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Index, Table
    from sql.catalog.operator_classes import ClassKey, Search
    from sql.catalog.tokens import TokenQuery
    from sql.executor.joins.join import LoopCode
    from sql.executor.store import Searcher
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    OrderedRun = Callable[["SearchScanNode", ExecutionContext], Batches]


class SearchedKey(NamedTuple):
    """One key of an inverted index."""

    table: Table
    definition: Index
    number: int

    @property
    def tag(self) -> bytes:
        """What stands before its tokens."""
        return key_tag(self.definition.index_id, self.number)

    def facts(self, searcher: Searcher, context: ExecutionContext) -> ClassKey:
        """Return what its class is told in one execution."""
        key = class_key(self.table, self.definition, self.number, searcher.encoder)
        return key._replace(setting=context.session.get_setting)


class KeyCondition(NamedTuple):
    """``key operator operand``; with ``is_any`` the operand is an array of them."""

    key: SearchedKey
    search: Search
    operand: LoopCode
    is_any: bool


class JoinedConditions(NamedTuple):
    """Conditions joined by AND or by OR; without ``is_whole`` an AND has others too."""

    is_and: bool
    parts: tuple[KeyCondition | JoinedConditions, ...]
    is_whole: bool = True


class Searched(NamedTuple):
    """A condition that indexes serve, the filter that tests it, and the columns that this reads."""

    condition: KeyCondition | JoinedConditions
    recheck: LoopCode
    columns: frozenset[int]


class Candidates(NamedTuple):
    """What the indexes have found, None: any row; and what is left to do with the rows."""

    pointers: set[bytes] | None
    rechecks: list[LoopCode]
    columns: frozenset[int]


async def _query_of(
    condition: KeyCondition | JoinedConditions, searcher: Searcher, context: ExecutionContext
) -> tuple[TokenQuery, bool]:
    """Return a condition's query, and whether it is exact."""
    if isinstance(condition, JoinedConditions):
        parts = [await _query_of(part, searcher, context) for part in condition.parts]
        join = all_of if condition.is_and else any_of
        return join(query for query, _ in parts), condition.is_whole and all(e for _, e in parts)
    operand = await run_code(condition.operand, context)
    if operand is None:
        return NOTHING, True
    key = condition.key.facts(searcher, context)
    operands = operand.elements if condition.is_any else (operand,)
    answers = [condition.search(each, key) for each in operands if each is not None]
    query = any_of(each.query if isinstance(each, Exact) else each for each in answers)
    # What is not bounded finds the rows too whose key is NULL.
    is_exact = all(isinstance(each, Exact) for each in answers) and is_bounded(query)
    return tagged(condition.key.tag, query), is_exact


def _index_ids(condition: KeyCondition | JoinedConditions) -> list[int]:
    if isinstance(condition, JoinedConditions):
        return [oid for part in condition.parts for oid in _index_ids(part)]
    return [condition.key.definition.id]


class ShownNode(PlanNode):
    """A step of a search that only EXPLAIN knows as a node."""

    def __init__(self, name: str, children: Sequence[PlanNode] = (), index_name: str = "") -> None:
        super().__init__((), children)
        self._name = name
        self.index_name = index_name

    def title(self) -> str:
        """Return EXPLAIN's name."""
        return f"{self._name} on {self.index_name}" if self.index_name else self._name

    def properties(self) -> dict[str, str]:
        """Return what EXPLAIN's other formats tell of it."""
        return {"Index Name": self.index_name} if self.index_name else {}


class SearchScanNode(StagedNode):
    """The rows that all of some conditions are true of, in the order of the clustering key.

    ``order_by`` gives it another order (``sql.executor.searches.search_order``).

    With ``index_name`` it is shown as an Index Scan, else as a Bitmap Heap Scan over its children.
    """

    def __init__(
        self, layout: Sequence[int], table: Table, alias: str, searched: Sequence[Searched]
    ) -> None:
        super().__init__(layout)
        self.table = table
        self.alias = alias
        self.index_name = ""
        self.columns: frozenset[int] = frozenset()
        """Positions of those that are read above, or by the stage."""
        self.is_bitmap = False
        """One of several whose rows are put together (``sql.executor.searches.bitmap``)."""
        self._searched = tuple(searched)
        self.index_ids = [oid for each in searched for oid in _index_ids(each.condition)]
        """OIDs of the indexes that it asks; fetched rows are counted for the first."""
        self._ordered: OrderedRun | None = None

    def order_by(self, index_id: int, run: OrderedRun) -> None:
        """Yield the rows in the order of a distance in this index; at planning time only."""
        self.index_ids.insert(0, index_id)
        self._ordered = run

    def title(self) -> str:
        """Return EXPLAIN's name."""
        if self.is_bitmap:
            return f"Bitmap Index Scan on {self.index_name}"
        alias = "" if self.alias in {"", self.table.name} else f" {self.alias}"
        kind = f"Index Scan using {self.index_name}" if self.index_name else "Bitmap Heap Scan"
        return f"{kind} on {self.table.name}{alias}"

    def properties(self) -> dict[str, str]:
        """Return what EXPLAIN's other formats tell of it."""
        if self.is_bitmap:
            return {"Index Name": self.index_name}
        index = {"Scan Direction": "NoMovement", "Index Name": self.index_name}
        table = {"Relation Name": self.table.name, "Alias": self.alias or self.table.name}
        return index | table if self.index_name else table

    async def candidates(self, searcher: Searcher, context: ExecutionContext) -> Candidates:
        """Ask the indexes."""
        asked = [await _query_of(each.condition, searcher, context) for each in self._searched]
        exact = [query for query, is_exact in asked if is_exact]
        left = [each for each, (_, e) in zip(self._searched, asked, strict=True) if not e]
        pointers = await searcher.find(all_of(query for query, _ in asked), is_exact=bool(exact))
        for oid in dict.fromkeys(self.index_ids):
            context.store.count_scan((oid, FETCHED_ROWS), 1, 0)
        shown = list(self.children)
        while shown and INSTRUMENTATION in context.cache:
            node = shown.pop()
            shown += node.children
            measure = node.measure(context)
            measure.loops += 1
            measure.rows += len(pointers or ())
        columns = self.columns.union(*(each.columns for each in left))
        return Candidates(pointers, [each.recheck for each in left], columns)

    async def rechecked(
        self, rows: list[Row], found: Candidates, context: ExecutionContext
    ) -> list[Row]:
        """Return the rows that the conditions are true of."""
        context.store.count_scan((self.index_ids[0], FETCHED_ROWS), 0, len(rows))
        for recheck in found.rechecks:
            rows = await run_code(recheck, rows, context)
        return rows

    def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows, through the stage."""
        return (
            self._in_key_order(context) if self._ordered is None else self._ordered(self, context)
        )

    async def _in_key_order(self, context: ExecutionContext) -> Batches:
        searcher: Searcher = context.store.searcher(self.table)
        found = await self.candidates(searcher, context)
        if found.pointers is None:
            batches = searcher.other_rows(set(), found.columns)
        else:
            limit = BATCH_ROWS if self.is_drained and context.store.lanes is not None else None
            batches = searcher.rows(found.pointers, found.columns, limit)
        try:
            async for rows in batches:
                kept = await self.rechecked(rows, found, context)
                if kept and (batch := await self.staged(kept, context)):
                    yield batch
                await context.checkpoint()
        finally:
            close_generator(batches)

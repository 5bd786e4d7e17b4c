"""Lanes that each want the few rows of one key have them fetched as an index join would.

A scan in a lane is a request of its own to each group, with cursors and operators on both sides.
For a handful of rows that costs far more than the rows do. So a lane first asks its plan for
``few_rows``, and the scan at the bottom only notes its key. After every lane's turn, the first one
looks up all keys at once. Each lane then asks for ``few_rows`` again, and its scan has them.

All rows of a key are fetched, whatever filter or limit stands above. If they are far more than
estimated, the lanes scan after all, for the rest of the statement (ADR 0109).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.lanes import NEXT_LANE, alone, together
from sql.executor.node import BATCH_ROWS, INSTRUMENTATION, few_rows_of
from sql.executor.scan import LOOKUP, KeyLookup
from sql.executor.store import OverBudget, TableAccess

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.executor.scan import TableScanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

KEY_ROWS_MAX: Final = 24
"""A scan that is expected to find more rows is better left to the groups' filters and limits."""
KEYS_MIN: Final = 8
"""Fewer keys gain too little to risk fetching many rows in vain."""
_ROW_BYTES: Final = 64
"""What a row takes in memory for itself and for each column, beside its width."""
_NOTED: Final = "executor.noted lookups"


class _Noted:
    """One statement's look-ups that wait, and the nodes that are not asked again."""

    def __init__(self) -> None:
        self.waiting: dict[KeyLookup, None] = {}
        self.unsuited: set[PlanNode] = set()


async def few_rows_together(
    node: PlanNode, context: ExecutionContext, wanted: int | None = None
) -> list[Row] | None:
    """Return ``node.few_rows`` in a lane; None if its operators have to run."""
    cache, state = context.cache, context.store.lanes
    if state is None or not state.is_gathering or INSTRUMENTATION in cache:
        return None
    noted: _Noted = cache.get(_NOTED) or cache.setdefault(_NOTED, _Noted())
    if node in noted.unsuited:
        return None
    lookup = KeyLookup()
    rows = _few_rows(node, context, wanted, lookup)
    if lookup.scan is None or lookup.scan in noted.unsuited:
        if rows is None:
            noted.unsuited.add(node)
        return rows
    noted.waiting[lookup] = None
    try:
        await NEXT_LANE
        if lookup in noted.waiting:
            await _fetch_all(noted, context)
    finally:
        noted.waiting.pop(lookup, None)
    return None if lookup.rows is None else _few_rows(node, context, wanted, lookup)


def _few_rows(
    node: PlanNode, context: ExecutionContext, wanted: int | None, lookup: KeyLookup
) -> list[Row] | None:
    context.cache[LOOKUP] = lookup
    try:
        return few_rows_of(node, context, wanted)
    finally:
        del context.cache[LOOKUP]


async def _fetch_all(noted: _Noted, context: ExecutionContext) -> None:
    """Fetch in portions that each fit one answer, so that all take one round trip."""
    waiting, noted.waiting = noted.waiting, {}
    if len(waiting) < KEYS_MIN:
        return
    by_scan: dict[TableScanNode, list[KeyLookup]] = {}
    for lookup in waiting:
        assert lookup.scan is not None
        by_scan.setdefault(lookup.scan, []).append(lookup)
    portions = []
    for scan, lookups in by_scan.items():
        step = int(BATCH_ROWS / 2 / scan.key_rows)
        portions += [(scan, lookups[at : at + step]) for at in range(0, len(lookups), step)]
    state, memory = context.store.lanes, context.memory
    key_bytes = (memory.limit_bytes - memory.used_bytes) // 8 // len(waiting)

    async def fetch(scan: TableScanNode, lookups: list[KeyLookup]) -> None:
        expected = KEY_ROWS_MAX * (scan.width + _ROW_BYTES * (1 + len(scan.layout)))
        try:
            groups = await context.store.get_by_index(
                scan.access or TableAccess(scan.table),
                scan.index_id,
                [lookup.key for lookup in lookups],
                scan.columns_for(context),
                min(key_bytes, expected) * len(lookups),
            )
        except OverBudget:
            noted.unsuited.add(scan)
            return
        for lookup, rows in zip(lookups, groups, strict=True):
            lookup.rows = rows

    held_bytes = state.held_bytes
    try:
        with alone(context):
            await together(state, (fetch(*portion) for portion in portions))
    finally:
        state.held_bytes = held_bytes  # The rows are not this lane's, and have their own bound.

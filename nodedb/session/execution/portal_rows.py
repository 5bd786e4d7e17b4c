"""Portals that are read in parts: where one stands, and the rows that it keeps around that.

The same for a cursor of DECLARE and for a portal of Bind. ``position`` is the row that it stands
on, 0 before the first, one more than there are behind the last. Its query computes no row before it
is wanted. Rows already read are kept for going backward: all of them for SCROLL, the last few
megabytes where PostgreSQL could run the plan backward, none otherwise.

Source: PostgreSQL docs, "FETCH", "MOVE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.errors import ObjectNotInPrerequisiteState
from sql.executor.node import BATCH_ROWS, row_bytes
from sql.executor.remembered import forget

if TYPE_CHECKING:
    from nodedb.session.context.prepared import Portal
    from sql.ast.utility import Fetch
    from sql.types.base import Row

KEPT_BYTES_MAX: Final = 4 * 1024 * 1024
"""What a portal without SCROLL keeps of the rows behind it."""


async def go(portal: Portal, statement: Fetch) -> tuple[int, list[Row]]:
    """Do what FETCH or MOVE says; returns over how many rows it went, and for FETCH those rows."""
    count = statement.count
    match statement.direction:
        case "absolute":
            rows = await _absolute(portal, count or 0)
            return len(rows), rows
        case "relative":
            if count:
                if count < 0:
                    _require_scroll(portal)
                rows = await _absolute(portal, max(portal.position + count, 0))
                return len(rows), rows
            is_forward = True
        case direction:
            is_forward = (direction == "forward") == (count is None or count >= 0)
    if count == 0:
        return _again(portal, statement, is_forward=is_forward)
    if count is not None:
        count = abs(count)
    if not is_forward:
        if statement.move and count is None and not portal.position:
            return 0, []
        rows = _backward(portal, count)
    elif statement.move:
        return await _move_forward(portal, count), []
    else:
        rows = await forward(portal, count)
    return len(rows), rows


async def forward(portal: Portal, count: int | None) -> list[Row]:
    """Go over the next ``count`` rows, None for all, and return them."""
    start = portal.position
    total = await read_up_to(portal, None if count is None else start + count)
    end = total if count is None else min(total, start + count)
    rows = _slice(portal, start, end) if start < end else []
    reached_end = count is None or len(rows) < count
    portal.position = total + 1 if reached_end else end
    return rows


async def _move_forward(portal: Portal, count: int | None) -> int:
    """Go over rows in portions: nothing is gathered that need not be kept."""
    moved = 0
    while count is None or moved < count:
        portion = BATCH_ROWS if count is None else min(count - moved, BATCH_ROWS)
        rows = await forward(portal, portion)
        moved += len(rows)
        if len(rows) < portion:
            break
        drop_passed(portal)
    return moved


def _backward(portal: Portal, count: int | None) -> list[Row]:
    _require_scroll(portal)
    last = portal.position - 1
    first = 0 if count is None else max(last - count, 0)
    rows = _slice(portal, first, last)[::-1] if last > 0 else []
    portal.position = first + 1 if count is not None and len(rows) == count else 0
    return rows


def _again(portal: Portal, statement: Fetch, *, is_forward: bool) -> tuple[int, list[Row]]:
    """Return the row that the portal stands on, if any; MOVE only says whether there is one."""
    position = portal.position
    is_on_row = 0 < position <= portal.dropped + len(portal.buffer)
    if statement.move:
        return int(is_on_row), []
    if is_on_row or not is_forward:
        _require_scroll(portal)
    return (1, _slice(portal, position - 1, position)) if is_on_row else (0, [])


async def _absolute(portal: Portal, position: int) -> list[Row]:
    if position < 0:
        _require_scroll(portal)
        position = max(await read_up_to(portal, None) + 1 + position, 0)
    elif 0 < portal.position >= position:
        _require_scroll(portal)
    if position > portal.position + BATCH_ROWS:
        await _move_forward(portal, position - 1 - portal.position)
    total = await read_up_to(portal, position)
    rows = _slice(portal, position - 1, position) if 0 < position <= total else []
    portal.position = min(position, total + 1)
    return rows


async def read_up_to(portal: Portal, count: int | None) -> int:
    """Have the portal's query read up to row ``count`` (None: the last); returns how many it has.

    The rows after its position are kept in any case.
    """
    execution: Any = portal.execution
    pace, settings = portal.pace, portal.settings
    total = portal.dropped + len(portal.buffer)
    while execution is not None and (count is None or total < count):
        assert pace is not None
        pace.rows = BATCH_ROWS if count is None else min(count - total, BATCH_ROWS)
        used_before = execution.memory.used_bytes
        if settings is not None and settings.version != portal.settings_version:
            execution.context.format = settings.format
            forget(execution.context)
        portal.is_active = True  # A function that it calls may name it.
        try:
            batch = await execution.next_batch()
        finally:
            portal.is_active = False
            portal.settings_version = 0 if settings is None else settings.version
        if not batch:
            execution.close()
            portal.execution = None
            break
        # Rows are held until they are dropped, so they count against the limit of the query.
        size = row_bytes(batch) * len(batch)
        execution.memory.charge(size)
        portal.kept_bytes += size
        portal.buffer.extend(batch)
        total += len(batch)
        if portal.on_growth is not None:
            portal.on_growth(max(execution.memory.used_bytes - used_before, 0))
    return total


def _slice(portal: Portal, start: int, end: int) -> list[Row]:
    """Return the rows after row ``start`` up to row ``end``; 55000 when they are gone."""
    if start < portal.dropped and start < end:
        raise _forward_only()
    rows = portal.buffer[start - portal.dropped : end - portal.dropped]
    if portal.row_keys:
        width = portal.row_keys[0][1]
        rows = [row[:width] for row in rows]
    return rows if portal.older_rows is None else portal.older_rows.as_of_now(rows)


def drop_passed(portal: Portal) -> None:
    """Give up rows behind the portal's position that it has no duty to keep."""
    if portal.keeps_all or (portal.is_scrollable and portal.kept_bytes <= KEPT_BYTES_MAX):
        return
    rows = portal.buffer
    passed = min(portal.position, portal.dropped + len(rows)) - portal.dropped
    if portal.is_scrollable:
        # Half of the limit stays, so that not every fetch has to drop.
        passed = min(passed, len(rows) - len(rows) * (KEPT_BYTES_MAX // 2) // portal.kept_bytes)
    if portal.row_keys:
        passed -= 1  # The row it stands on may be changed yet.
    if passed <= 0:
        return
    size = portal.kept_bytes * passed // len(rows)
    del rows[:passed]
    portal.dropped += passed
    portal.kept_bytes -= size
    execution: Any = portal.execution
    if execution is not None:
        execution.memory.release(size)


def _require_scroll(portal: Portal) -> None:
    if not portal.is_scrollable:
        raise _forward_only()


def _forward_only() -> ObjectNotInPrerequisiteState:
    return ObjectNotInPrerequisiteState(
        "cursor can only scan forward",
        hint="Declare it with SCROLL option to enable backward scan.",
    )

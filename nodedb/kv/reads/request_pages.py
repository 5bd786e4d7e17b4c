"""Fetches the pages that a request will read first, before anything else is done about it.

To the protocol that wait is a delay of the request on its way (PROTOCOL rule 188).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.reads.range_reader import STEP_ROWS
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, ScanRanges
from nodedb.kv.requests.request_locks import InspectKeys, TakeLocks
from nodedb.storage.cold.fetch import PageFetch, all_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.cold_versions import ColdVersions
    from nodedb.kv.recent_writes import Range
    from nodedb.runtime.waiter import Interrupts

PARTS_AT_ONCE: Final = 128
"""The parts of a ``ReadMany`` whose pages are fetched together."""


def fetch_for(
    cold: ColdVersions, request: r.Request, interrupts: Interrupts | None = None
) -> PageFetch | None:
    """Return the fetch for a request to the group of ``cold``; None if it need not wait."""
    match request:
        case r.Get():
            return cold.fetch_keys((request.key,), request.timestamp, interrupts)
        case r.Read():
            return cold.fetch_keys(request.keys, request.timestamp, interrupts)
        case TakeLocks() | InspectKeys():
            return cold.rows.fetch_keys(request.keys, interrupts)
        case r.Commit() | r.Prepare() if request.preconditions:
            return cold.rows.fetch_keys([key for key, _ in request.preconditions], interrupts)
        case r.Scan():
            limit = STEP_ROWS if request.pushdown else request.limit
            ranges = [(request.start, request.end)]
            return cold.fetch_ranges(
                ranges, limit, request.timestamp, interrupts, reverse=request.reverse
            )
        case r.ReadVersions():
            return cold.rows.fetch_ranges([(request.start, request.end)], request.limit, interrupts)
        case ScanRanges():
            return fetch_step(
                cold,
                request.ranges,
                min(request.limit, STEP_ROWS),
                request.timestamp,
                interrupts,
                reverse=request.reverse,
                are_keys=request.are_keys,
            )
        case r.ReadMany():
            return fetch_parts(cold, request.parts[:PARTS_AT_ONCE], interrupts)
        case _:
            return None


def fetch_parts(
    cold: ColdVersions, parts: Sequence[r.ReadPart], interrupts: Interrupts | None = None
) -> PageFetch | None:
    """Fetch for the beginnings of several reads at once."""
    return all_of(
        [
            fetch_step(cold, part.ranges, 1, part.timestamp, interrupts)
            if isinstance(part, AggregateRanges)
            else fetch_for(cold, part, interrupts)
            for part in parts
        ]
    )


def fetch_step(
    cold: ColdVersions,
    ranges: Sequence[Range],
    limit: int,
    timestamp: int,
    interrupts: Interrupts | None = None,
    *,
    reverse: bool = False,
    are_keys: bool = False,
) -> PageFetch | None:
    """Fetch for the next ``limit`` rows of ranges that come in the order in which they are read."""
    ranges = ranges[:limit]
    if are_keys:
        return cold.fetch_keys([key for key, _ in ranges], timestamp, interrupts)
    return cold.fetch_ranges(
        ranges[::-1] if reverse else ranges, limit, timestamp, interrupts, reverse=reverse
    )

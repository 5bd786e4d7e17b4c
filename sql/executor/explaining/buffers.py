"""What EXPLAIN's option BUFFERS shows: the reads from disk, in PostgreSQL's words.

There are no buffers that could be hit, dirtied or written, so all other counts are zero.

Source: PostgreSQL docs, "EXPLAIN"; the layout as PostgreSQL 15 and 18 give it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.executor.explaining.formats import Properties
    from sql.executor.explaining.options import ExplainOptions
    from sql.executor.node import Measure

BLOCK_BYTES: Final = 8192
"""What ``block_size`` says, whatever the size of the data file's pages."""
_NO_BLOCKS: Final = {
    **{
        f"{place} {event} Blocks": 0
        for place in ("Shared", "Local")
        for event in ("Hit", "Read", "Dirtied", "Written")
    },
    "Temp Read Blocks": 0,
    "Temp Written Blocks": 0,
}


def blocks(byte_count: int) -> int:
    """Return a count of bytes in blocks, rounded up."""
    return -(-byte_count // BLOCK_BYTES)


def buffer_properties(options: ExplainOptions, measure: Measure | None = None) -> Properties:
    """Return the properties of the formats for programs; without a measure, all are zero."""
    if not options.buffers:
        return {}
    found: Properties = _NO_BLOCKS | {
        "Shared Read Blocks": blocks(measure.read_bytes if measure else 0)
    }
    if options.io_timing:
        has_places = Change.EXPLAIN_IO_PLACES in options.changes
        places = ("Shared ", "Local ", "Temp ") if has_places else ("", "Temp ")
        found |= {f"{p}I/O {event} Time": 0.0 for p in places for event in ("Read", "Write")}
        found[f"{places[0]}I/O Read Time"] = round(measure.read_ms if measure else 0.0, 3)
    return found


def buffer_lines(options: ExplainOptions, measure: Measure) -> Iterator[str]:
    """Yield the lines of the text format, which leaves out what is zero."""
    if options.buffers and measure.read_bytes:
        yield f"Buffers: shared read={blocks(measure.read_bytes)}"
    if options.buffers and options.io_timing and measure.read_ms:
        yield f"I/O Timings: shared read={measure.read_ms:.3f}"

"""The requests that read many ranges of one index at once.

The ranges of a request do not overlap, and come in the order in which they are read. One ``bound``
therefore says how far an answer covers all of them, as it does for a single range.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from nodedb.kv.recent_writes import Range

if TYPE_CHECKING:
    from collections.abc import Sequence


class RowKeys(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """How the payload of an index entry leads to its row's key.

    ``prefix`` is that of the table's rows, and ``types`` are the OIDs of its clustering columns.
    """

    prefix: bytes
    types: tuple[int, ...]
    nullable: tuple[int, ...] = ()
    """The places among them of nullable tenant columns."""


class ScanRanges(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=130):
    """About ``limit`` rows of some ranges as of a timestamp; the answer is ``RangeItems``.

    ``pushdown``, ``values`` and ``first`` mean the same as in ``Scan``.
    """

    ranges: tuple[Range, ...]
    timestamp: int
    limit: int
    reverse: bool = False
    are_keys: bool = False
    """Each range is the one key at its start, and the group owns that key."""
    rows: RowKeys | None = None
    """The ranges are index entries that live with their rows. Each entry is answered with its
    row's payload in place of its own, and the pushdown applies to the rows."""
    names_rows: bool = False
    """The answer has to name the rows that were read, for a read set."""
    pushdown: bytes = b""
    values: bytes = b""
    first: int = 0
    passed: tuple[bytes, int] | None = None
    """A bound and a timestamp. The sender has deleted all rows before the bound whose versions are
    no newer, so the leader may leave them out."""


class AggregateRanges(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=131):
    """The rows of some ranges as of a timestamp, grouped by a pushdown; the answer is ``Groups``.

    Refused with ``NOT_PUSHED_DOWN`` when they must be read instead.
    """

    ranges: tuple[Range, ...]
    timestamp: int
    pushdown: bytes
    values: bytes


class RangeItems(msgspec.Struct, frozen=True, gc=False, array_like=True, tag=130):
    """(key, payload) in order; ``bound`` is where to go on, None after the last range.

    ``row_keys`` also has the rows that the pushdown has dropped.
    """

    items: list[tuple[bytes, bytes]]
    bound: bytes | None
    row_keys: list[bytes] = []
    dropped: int = 0
    """How many rows the pushdown has dropped."""


def split_ranges(
    ranges: Sequence[Range], bound: bytes | None, *, reverse: bool = False
) -> tuple[Sequence[Range], Sequence[Range]]:
    """Return the parts of some ranges that a scan has covered up to ``bound``, and the rest."""
    if bound is None:
        return ranges, ()
    below = [(start, min(end, bound)) for start, end in ranges if start < bound]
    above = [(max(start, bound), end) for start, end in ranges if bound < end]
    return (above, below) if reverse else (below, above)

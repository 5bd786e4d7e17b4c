"""The bounds of partitions, as their parent's descriptor holds them."""

from __future__ import annotations

import msgspec

RangeEnd = str | int
"""One column of FROM or TO: a value's text, or -1 for MINVALUE and 1 for MAXVALUE."""


class PartitionEntry(msgspec.Struct, frozen=True, array_like=True, kw_only=True, gc=False):
    """One partition and its bound. Values are texts in the default formats; None is NULL.

    They are no trees, because each new partition writes and reads all entries of its parent anew.
    """

    table_id: int
    is_default: bool = False
    values: tuple[str | None, ...] = ()
    lower: tuple[RangeEnd, ...] = ()
    upper: tuple[RangeEnd, ...] = ()
    modulus: int = 0
    remainder: int = 0

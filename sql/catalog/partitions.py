"""The bounds of partitions, as their parent's descriptor holds them."""

from __future__ import annotations

from typing import Literal

import msgspec

from sql.ast.query import Expression


class RangeEnd(msgspec.Struct, frozen=True, array_like=True):
    """One column of FROM or TO: a constant, MINVALUE (``infinite`` -1) or MAXVALUE (1)."""

    value: Expression | None = None
    infinite: Literal[-1, 0, 1] = 0


class PartitionEntry(msgspec.Struct, frozen=True, array_like=True, kw_only=True):
    """One partition and its bound; constants are stored ones of the key's types."""

    table_id: int
    is_default: bool = False
    values: tuple[Expression, ...] = ()
    lower: tuple[RangeEnd, ...] = ()
    upper: tuple[RangeEnd, ...] = ()
    modulus: int = 0
    remainder: int = 0

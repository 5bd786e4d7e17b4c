"""Ranges and multiranges as the periods of temporal keys: sets of points, to be subtracted."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.types.ranges.multirange import bound_key
from sql.types.ranges.range import IS_EMPTY, Cut, cuts

if TYPE_CHECKING:
    from sql.types.base import Datum, SqlType

Period = list[tuple[Cut, Cut]]
"""Where each of its stretches begins and ends. An empty period has none."""


def period_of(sql_type: SqlType, value: Datum) -> Period:
    """Return the period of a range or a multirange."""
    member = sql_type.base.member
    to_key = bound_key(member or sql_type.base)
    ranges = (value,) if member is None else value
    return [cuts(each, to_key) for each in ranges if not each[2] & IS_EMPTY]


def overlap(one: Period, other: Period) -> bool:
    """Tell whether two periods have a point in common."""
    return any(begin < stop and start < end for begin, end in one for start, stop in other)


def uncovered(period: Period, cover: Period) -> Period:
    """Return what is left of a period without another, whose stretches may be in any order."""
    left: Period = []
    cover = sorted(cover)
    for begin, end in period:
        reached = begin
        for start, stop in cover:
            if reached < start < end:
                left.append((reached, start))
            if start < end:
                reached = max(reached, stop)
        if reached < end:
            left.append((reached, end))
    return left

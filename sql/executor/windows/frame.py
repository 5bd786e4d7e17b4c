"""What a window and the calls over it are, as the planner has compiled them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from itertools import chain, repeat
from typing import TYPE_CHECKING, Any

from sql.errors import InvalidArgumentForNtile
from sql.executor.joins.join import LoopCode
from sql.types.base import SqlType

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.types.base import Datum


@dataclass(frozen=True, slots=True)
class RangeArithmetic:
    """How RANGE with offsets finds its bounds.

    ``key(value, context)`` orders the values of the ordering column, ``move(value, offset, sign,
    context)`` is the key of ``value + sign * offset``.
    """

    key: Callable[..., Any]
    move: Callable[..., Any]


@dataclass(frozen=True, slots=True)
class FrameSpec:
    """A frame clause with its compiled offsets.

    ``order_value`` and ``arithmetic`` serve RANGE with offsets.
    """

    unit: str
    start: str
    end: str
    exclusion: str
    start_offset: LoopCode | None
    end_offset: LoopCode | None
    order_value: LoopCode | None
    arithmetic: RangeArithmetic | None
    has_order: bool
    descending: bool


@dataclass(frozen=True, slots=True)
class WindowCallSpec:
    """One call: the function, its argument types, its compiled arguments and filter."""

    function: Any
    types: tuple[SqlType, ...]
    args: LoopCode
    condition: LoopCode | None
    is_aggregate: bool
    has_constant_offset: bool
    """Whether ``lag`` and ``lead`` go equally far from every row."""


@dataclass(frozen=True, slots=True)
class WindowLoop:
    """A window and the calls over it."""

    partition: LoopCode
    peers: LoopCode
    frame: FrameSpec
    calls: tuple[WindowCallSpec, ...]


def ntile_values(count: int | None, size: int) -> Iterator[Datum]:
    """Return what ``ntile(count)`` says of each of ``size`` rows (22014 unless positive)."""
    if count is None:
        return repeat(None, size)
    if count <= 0:
        raise InvalidArgumentForNtile("argument of ntile must be greater than zero")
    small, larger = divmod(size, count)
    buckets = range(1, min(count, size) + 1)
    return chain.from_iterable(repeat(n, small + (n <= larger)) for n in buckets)

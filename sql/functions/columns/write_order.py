"""Orders rows by the time of their writes, which is what PostgreSQL's ``ctid`` shows (ADR 0186).

Rows are in the order of their ranks (``write_ranks``), and then of their ctids. Two rows with the
same rank are *tied* unless their keys grow with the inserts: PostgreSQL may have them the other way
round, so a statement that chooses between them fails.
"""

from __future__ import annotations

import operator
from functools import cache, partial
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from sql.functions.columns import row_addresses as addresses
from sql.functions.columns.system_columns import stable_function
from sql.functions.columns.write_ranks import rank_of, unknown_order
from sql.functions.registry import AggregateFunction, Function
from sql.types.catalog import ANY, BOOL, BYTEA, INT8, OID, TID
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from sql.errors import FeatureNotSupported
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType

Use = Literal["choice", "sweep", "range", "resumption"]
"""What a comparison is for. A *choice* decides between two rows. A *sweep* pages through the sorted
table, and a *range* has two ends, so both may put tied rows into any fixed order. A *resumption*
has no sort, and one bound or a LIMIT:
the bound may be the last row of a scan, which has the order of the keys.
"""
LEVEL: Final = (0, 1)
"""What ``position`` returns for equal ctids."""
_HOLDS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_OPEN_RANGE: Final = object()
"""With a hierarchy's id, it is in a statement's cache if a range ends at a page."""


def _tie() -> FeatureNotSupported:
    return unknown_order(
        "One transaction, or a move, has written them, and their table keeps rows in the order of"
        " its key."
    )


def _untied(is_tied: bool, batch_size: int | None) -> bool:  # noqa: FBT001
    if is_tied and batch_size == 1:
        raise _tie()
    return True


UNTIED: Final = Function(
    0, "is_untied", (BOOL, INT8), BOOL, _untied, volatility="stable", strict=False
)
"""``f(is_tied, batch size)`` is true, or raises 0A000 for a tied row that is taken alone."""


def _unsorted(ctid: Datum) -> bool:
    if ctid is None:
        return True
    raise unknown_order(
        "A LIMIT without ORDER BY has taken them in the order of their keys.",
        'Add "ORDER BY ctid" before that LIMIT.',
    )


UNSORTED: Final = Function(0, "is_null", (ANY,), BOOL, _unsorted, volatility="stable", strict=False)
"""``f(ctid)`` is true for NULL, and otherwise raises 0A000."""


@weak_cache
def self_ordered(sql_type: SqlType) -> Function:
    """Return ``f(value)`` for a tid that no table has just given, or an array or a row with one.

    It raises 0A000 for all but the addresses of pages, because nothing names the value's table.
    """
    is_array, is_tid = sql_type.base.element is not None, sql_type.base is TID

    def check(value: Datum) -> Datum:
        tids = filter(None, value.elements if is_array else (value,))
        if not (is_tid or is_array) or not all(map(addresses.is_page, tids)):
            raise unknown_order(
                "A ctid that was stored or passed on does not tell when its row was written.",
                "Order the ctids in the statement that reads them, and store their row_number().",
            )
        return value

    return Function(0, "ordered", (sql_type,), sql_type, check, volatility="stable")


def _leaves_rows(name: str, context: ExecutionContext, root_id: int, bound: Tid) -> bool:
    if not addresses.is_page(bound):
        return True
    addresses.refuse_split_page(bound, is_after=name in ("<=", ">"))
    if name[0] == "<":
        context.cache[_OPEN_RANGE, root_id] = True
    return bool(_HOLDS[name](addresses.side_of_rows(bound), 0))


LEAVES_ROWS: Final = {
    name: Function(
        0,
        f"any_ctid_{holds.__name__}",
        (OID, TID),
        BOOL,
        partial(_leaves_rows, name),
        volatility="stable",
        needs_context=True,
    )
    for name, holds in _HOLDS.items()
}
"""``f(root table id, bound)``: false where a comparison with that bound holds for no row."""
ROW_ON_PAGE: Final = Function(
    0, "is_page", (TID, ANY), BOOL, lambda bound, _key: addresses.is_page(bound)
)
"""``f(bound, key)``: whether the bound names a page; NULL for the far side of an outer join."""


class CtidComparison(NamedTuple):
    """``<`` or one of its kin, between two tids of one hierarchy."""

    name: str
    use: Use
    has_ordered_keys: bool

    async def holds(self, context: ExecutionContext, root_id: int, *args: Datum) -> bool:
        """Compare; ``args`` are a ctid, its rank, another tid and its rank."""
        left, _, right, _ = args
        if not addresses.is_page(left) and addresses.is_page(right):
            return _leaves_rows(self.name, context, root_id, right)
        return bool(_HOLDS[self.name](await self._side(context, root_id, *args), 0))

    async def position(self, context: ExecutionContext, root_id: int, *args: Datum) -> Tid:
        """Return a tid that is to ``LEVEL`` as the ctid is to the other tid."""
        if addresses.is_page(args[2]) and args[2] != (0, 0):
            raise unknown_order(
                "A comparison of rows has the address of a page, and a ctid names no page.",
                "Begin at '(0,0)', or compare the ctid outside the row.",
            )
        return 0, LEVEL[1] + await self._side(context, root_id, *args)

    async def _side(self, context: ExecutionContext, root_id: int, *args: Datum) -> int:
        left, left_rank, right, right_rank = args
        if left == right:
            return 0
        if not root_id:
            raise unknown_order("They are rows of different tables.")
        left_rank = left_rank or await rank_of(context, root_id, left)
        right_rank = right_rank or await rank_of(context, root_id, right)
        is_later = (left_rank, left) > (right_rank, right)
        if self.use == "choice" and left_rank == right_rank and not self.has_ordered_keys:
            raise _tie()
        is_open = self.use == "range" and (_OPEN_RANGE, root_id) in context.cache
        is_resumed = (self.use == "resumption" or is_open) and not addresses.is_page(right)
        if is_resumed and not (self.has_ordered_keys and is_later == (left > right)):
            raise unknown_order(
                "A query without ORDER BY meets them in another order than that of their writes.",
                'Add "ORDER BY ctid" to each query that reads a page, or compare the keys.',
            )
        return 1 if is_later else -1


COMPARISONS: Final = {
    stable_function(f"written_{holds.__name__}", BOOL, each.holds): each
    for name, holds in _HOLDS.items()
    for use in ("choice", "sweep", "range", "resumption")
    for each in (CtidComparison(name, use, is_ordered) for is_ordered in (False, True))
}
"""By their functions, which are ``f(root table id, ctid, rank, other tid, other rank)``."""
COMPARING: Final = {each: function for function, each in COMPARISONS.items()}


@cache
def position(comparison: CtidComparison) -> Function:
    """Return the function with the same arguments for a field in a comparison of rows."""
    return stable_function("write_position", TID, comparison.position)


class _Extreme(NamedTuple):
    """The first or the last row so far."""

    rank: bytes
    ctid: Tid
    is_tied: bool


@cache
def extreme(name: str, *, minds_ties: bool) -> AggregateFunction:
    """Return what stands for ``min`` or ``max``, as ``f(ctid, rank)``."""
    choose = min if name == "min" else max

    def step(state: _Extreme | None, ctid: Tid, rank: bytes) -> _Extreme:
        if state is None:
            return _Extreme(rank, ctid, is_tied=False)
        is_tied = state.is_tied or ctid != state.ctid
        if rank != state.rank:
            is_tied = state.is_tied and choose(rank, state.rank) == state.rank
        return _Extreme(*choose((rank, ctid), (state.rank, state.ctid)), is_tied)

    def finish(state: _Extreme | None) -> Tid | None:
        if state is not None and state.is_tied and minds_ties:
            raise _tie()
        return None if state is None else state.ctid

    return AggregateFunction(0, f"{name}_written", (TID, BYTEA), TID, lambda: None, step, finish)


HAS_SEVERAL: Final = AggregateFunction(
    0,
    "has_several",
    (TID,),
    BOOL,
    lambda: (),
    lambda seen, ctid: seen if len(seen) > 1 or ctid in seen else (*seen, ctid),
    lambda seen: len(seen) > 1,
)
"""Tells whether there are different ctids."""

"""Orders rows by the time of their writes, which is what PostgreSQL's ``ctid`` shows (ADR 0186).

A *rank* (``system_columns.WRITE_RANK``) tells commits apart. The rows of one commit are in the
order of their ctids if the key is a row id or comes from a sequence. Otherwise their order is not
known, and a statement that depends on it fails.
"""

from __future__ import annotations

import operator
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from sql.errors import FeatureNotSupported
from sql.functions.columns.row_addresses import is_page
from sql.functions.columns.system_columns import keeps_order, map_key, row_facts, stable_function
from sql.functions.registry import AggregateFunction, Function
from sql.types.catalog import BOOL, BYTEA, TID
from sql.types.weak_cache import weak_cache

if TYPE_CHECKING:
    from sql.functions.columns.row_addresses import Tid
    from sql.functions.columns.system_columns import RowMap
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, SqlType

LAST_RANK: Final = b"\xff" * 17
"""The rank of a version that is newer than the statement."""
_HOLDS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_BY_KEY: Final = 'Order the rows by their key or by a timestamp, as in "a.id < b.id" or "min(id)".'


def _unknown_order(detail: str, hint: str = _BY_KEY) -> FeatureNotSupported:
    return FeatureNotSupported(
        'the order of these rows by system column "ctid" is not known', detail=detail, hint=hint
    )


def _tie() -> FeatureNotSupported:
    return _unknown_order(
        "One transaction has written them, and their table keeps rows in the order of its key."
    )


def _ranks(context: ExecutionContext) -> RowMap:
    if (found := context.cache.get(_ranks)) is None:
        found = context.cache[_ranks] = row_facts(context).new_map()
    return cast("RowMap", found)


async def _remembered(context: ExecutionContext, root_id: int, ctid: Tid, rank: bytes) -> Tid:
    key = map_key(root_id, ctid)
    _ranks(context).put(key, rank, len(key) + len(rank))
    return ctid


async def _rank_of(context: ExecutionContext, root_id: int, ctid: Tid) -> bytes:
    rank = _ranks(context).get(map_key(root_id, ctid))
    if rank is None:
        raise _unknown_order("The statement has not read one of these values from the table.")
    return rank


def _untied(is_tied: bool) -> bool:  # noqa: FBT001
    if is_tied:
        raise _tie()
    return True


def _unambiguous(has_several: bool) -> bool:  # noqa: FBT001
    if has_several:
        raise _unknown_order(
            "The statement returns the ctids, which have the order of the table's key.",
            "Leave the ctid out of the result or out of the order. To read a table in pages, begin"
            " with \"WHERE ctid > '(0,0)'\".",
        )
    return True


@weak_cache
def self_ordered(sql_type: SqlType) -> Function:
    """Return ``f(value)`` for a tid that no table has just given, or an array or a row with one.

    It raises 0A000 unless the value is known to have an order.
    """
    is_array, is_tid = sql_type.base.element is not None, sql_type.base is TID

    def check(value: Datum) -> Datum:
        tids = filter(None, value.elements if is_array else (value,))
        if not (is_tid or is_array) or not all(map(keeps_order, tids)):
            raise _unknown_order(
                "A ctid that was stored or passed on does not tell when its row was written.",
                "Order the ctids in the statement that reads them, or store the rows' keys.",
            )
        return value

    return Function(0, "ordered", (sql_type,), sql_type, check, volatility="stable")


def _of_page(bound: Tid) -> Tid:
    if not is_page(bound):
        raise _unknown_order(
            "A ctid from another statement is compared in the order of the table's key.",
            "Compare the keys, or read the table in pages by a plain query with ORDER BY ctid.",
        )
    return bound


def _of_row(bound: Tid) -> Tid:
    if is_page(bound) and bound != (0, 0):
        raise _unknown_order(
            "A comparison of rows has the address of a page, and a ctid names no page.",
            "Begin at '(0,0)', or compare the ctid outside the row.",
        )
    return bound


REMEMBERED: Final = stable_function("ctid", TID, _remembered)
"""``f(root table id, ctid, rank)`` returns the ctid, and keeps its rank for ``RANK_OF``."""
RANK_OF: Final = stable_function("write_rank", BYTEA, _rank_of)
"""``f(root table id, ctid)``."""
UNTIED: Final = Function(0, "is_untied", (BOOL,), BOOL, _untied, volatility="stable")
"""``f(is_tied)`` is true, or raises 0A000."""
UNAMBIGUOUS: Final = Function(0, "is_alone", (BOOL,), BOOL, _unambiguous, volatility="stable")
"""The same for rows whose returned ctids could be taken for either order."""
PAGE_BOUND: Final = Function(0, "page_bound", (TID,), TID, _of_page, volatility="stable")
"""``f(bound)`` returns the address of a page, and raises 0A000 for a ctid."""
ROW_BOUND: Final = Function(0, "row_bound", (TID,), TID, _of_row, volatility="stable")
"""``f(bound)`` returns a ctid or (0,0), and raises 0A000 for any other address of a page."""


@cache
def comparison(name: str, *, has_ordered_keys: bool) -> Function:
    """Return ``f(ctid, rank, other ctid, other rank)`` for ``<`` or one of its kin."""
    holds = _HOLDS[name]

    def compare(left: Tid, left_rank: bytes, right: Tid, right_rank: bytes) -> bool:
        if left_rank == right_rank and left != right and not has_ordered_keys:
            raise _tie()
        return bool(holds((left_rank, left), (right_rank, right)))

    types = TID, BYTEA, TID, BYTEA
    return Function(0, f"written_{holds.__name__}", types, BOOL, compare, volatility="stable")


class _Extreme(NamedTuple):
    """The first or the last row so far."""

    rank: bytes
    ctid: Tid
    is_tied: bool
    by_value: Tid
    """The least or the greatest of all ctids."""


@cache
def extreme(name: str, *, has_ordered_keys: bool, is_shown: bool) -> AggregateFunction:
    """Return what stands for ``min`` or ``max``, as ``f(ctid, rank)``.

    A result that ``is_shown`` may come back as a bound, which is compared by value. So it has to be
    the extreme value too.
    """
    choose = min if name == "min" else max

    def step(state: _Extreme | None, ctid: Tid, rank: bytes) -> _Extreme:
        if state is None:
            return _Extreme(rank, ctid, is_tied=False, by_value=ctid)
        is_tied = state.is_tied or ctid != state.ctid
        if rank != state.rank:
            is_tied = state.is_tied and choose(rank, state.rank) == state.rank
        best = choose((rank, ctid), (state.rank, state.ctid))
        return _Extreme(*best, is_tied, choose(ctid, state.by_value))

    def finish(state: _Extreme | None) -> Tid | None:
        if state is None:
            return None
        if state.is_tied and not has_ordered_keys:
            raise _tie()
        if is_shown and state.ctid != state.by_value:
            raise _unknown_order(
                "They were not written in the order of their ctids, by which a later statement "
                "would compare them.",
                f"Use {name}(ctid) within one statement, or take {name} of the rows' key.",
            )
        return state.ctid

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

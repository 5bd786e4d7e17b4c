"""Evaluates other nodes' pushdowns (``sql.planner.compiler.portable``) on local rows.

A pushdown describes its table's row format itself. The local catalog is not consulted, because it
may be a little older or newer than the statement's.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import TYPE_CHECKING, Any, Final

import msgspec

from nodedb.storage.row_codec import missing_datum, row_codec
from sql.errors import SqlError
from sql.executor.spilling.ordering import sorted_positions
from sql.functions.long_calls import falls_back
from sql.planner.compiler.portable import Arguments, CompiledPushdown, pack_groups
from sql.types.catalog import BOOL, type_by_oid

if TYPE_CHECKING:
    from nodedb.kv.group import Item
    from sql.types.base import Datum, Row, SqlType

KEPT_MAX: Final = 200
PUSHDOWN_TICKS: Final = 10
"""How long one batch may take (``runtime.preemption``): longer ones are left to the statement."""


class PushdownFailed(Exception):
    """An expression failed on a row. The statement reads the rows to see whether that matters."""


class Filtering:
    """Collects the rows that pass, in order. With ``first``, it drops those beyond that rank."""

    def __init__(self, pushdown: RowPushdown, arguments: Arguments, first: int) -> None:
        self._pushdown = pushdown
        self._arguments = arguments
        self._first = first
        self.found: list[Item] = []

    def add(self, items: list[Item]) -> int:
        """Add those rows that pass; returns how many have."""
        passing = self._passing(items)
        self.found += passing
        if self._first and passing and len(self.found) > self._first:
            self.found = self._first_of(self.found)
        return len(self.found)

    @falls_back(PUSHDOWN_TICKS)
    def _passing(self, items: list[Item]) -> list[Item]:
        try:
            rows = self._pushdown.rows_of(items)
            found: list[Item] = self._pushdown.compiled.filter_rows(items, rows, self._arguments)
        except (SqlError, ArithmeticError):
            self._first = 0  # Only the statement can tell whether that row matters.
            return items
        return found

    @falls_back(PUSHDOWN_TICKS)
    def _first_of(self, items: list[Item]) -> list[Item]:
        compiled = self._pushdown.compiled
        try:
            keys = compiled.keys(self._pushdown.rows_of(items), self._arguments)
        except (SqlError, ArithmeticError):
            self._first = 0
            return items
        return [items[at] for at in sorted(sorted_positions(keys, compiled.specs)[: self._first])]


class PartialAggregation:
    """The groups of the rows that were added."""

    def __init__(self, pushdown: RowPushdown, arguments: Arguments) -> None:
        self._pushdown = pushdown
        self._arguments = arguments
        self._groups: dict[Any, list[Datum]] = {}

    @falls_back(PUSHDOWN_TICKS)
    def add(self, items: list[Item]) -> int:
        """Add rows; returns how many groups there are. Raises PushdownFailed."""
        pushdown = self._pushdown
        try:
            rows = pushdown.rows_of(items)
            pushdown.compiled.accumulate(rows, self._arguments, self._groups)
        except (SqlError, ArithmeticError) as error:
            raise PushdownFailed from error
        return len(self._groups)

    def packed(self) -> list[Any]:
        """Return the groups in their wire form."""
        return pack_groups(self._groups.values())


class RowPushdown:
    """A compiled pushdown, with the decoder for its table's rows."""

    def __init__(self, form: bytes) -> None:
        """Compile it. Raises KeyError, AssertionError or MsgspecError for what is unknown here."""
        self.compiled = CompiledPushdown(form)
        types = [_type(oid) for oid, _ in self.compiled.columns]
        missing = [missing_datum(_type(oid), value) for oid, value in self.compiled.columns]
        self._decode = row_codec(types, missing).batch_decoder(self.compiled.positions)

    def rows_of(self, items: list[Item]) -> list[Row]:
        """Return rows, of which only the columns that the pushdown looks at are there.

        Raises HasLongValues, an SqlError: those are left to the statement.
        """
        return self._decode([payload for _, payload in items], 0)

    def filtering(self, values: bytes, first: int = 0) -> Filtering:
        """Return a filter for one execution."""
        return Filtering(self, Arguments(values), first)

    def grouping(self, values: bytes) -> PartialAggregation:
        """Return an aggregation for one execution."""
        return PartialAggregation(self, Arguments(values))


class PushdownCache:
    """The pushdowns that were used last, compiled."""

    def __init__(self) -> None:
        self._known: OrderedDict[bytes, RowPushdown | None] = OrderedDict()

    def find(self, form: bytes) -> RowPushdown | None:
        """Return a pushdown; None for one that this release does not know how to read."""
        known = self._known
        if form in known:
            known.move_to_end(form)
            return known[form]
        try:
            pushdown: RowPushdown | None = RowPushdown(form)
        except (LookupError, TypeError, AssertionError, msgspec.MsgspecError):
            pushdown = None
        known[form] = pushdown
        if len(known) > KEPT_MAX:
            known.popitem(last=False)
        return pushdown


def _type(oid: int) -> SqlType:
    found = type_by_oid(oid) if oid else BOOL
    assert found is not None, oid
    return found

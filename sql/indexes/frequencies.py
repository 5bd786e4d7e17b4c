"""How common the tokens of a GIN index are, and so what share of the rows a search finds.

The tokens here are those of the key's class, except that a value in them, such as an array's
element, stands as its text: the planner has no access to the codec of keys. Like the class's own
tokens, they are a stored format.

Source: PostgreSQL docs, "pg_stats" (``most_common_elems``).
"""

from __future__ import annotations

from collections import Counter
from math import prod
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import TokenStatistics
from sql.catalog.index_statistics import token_statistics
from sql.catalog.tokens import EVERYTHING, AtLeast, Exact, TokenRange, Without, any_of
from sql.errors import SqlError
from sql.indexes.classes import class_key, class_of
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Index, Table
    from sql.catalog.operator_classes import Search
    from sql.catalog.tokens import TokenQuery
    from sql.types.base import Datum, SqlType

SEARCH_SHARE: Final = 0.005
"""Of the rows, that a search is taken to find where nothing better is known."""
_TOKEN_BYTES_MAX: Final = 128
"""Longer ones are not stored, and so count as rare."""
_COUNTED_MAX: Final = 100_000
"""Beyond so many different tokens, the rarer half is forgotten."""


def _text_encoder(sql_type: SqlType) -> Callable[[Datum], bytes]:
    write = text_output(sql_type)
    return lambda value: write(value).encode()


def has_counted_tokens(index: Index, number: int) -> bool:
    """Tell whether ANALYZE counts a key's tokens. Those of btree_gin are just whole values."""
    if index.method != "gin":
        return False
    return not any(operator.startswith("< ") for operator in class_of(index, number).searches)


class TokenTally:
    """Counts in how many sampled rows each token of one key occurs."""

    def __init__(self, table: Table, index: Index, number: int) -> None:
        tokens = class_of(index, number).tokens
        assert tokens is not None, index
        self._tokens = tokens
        self._number = number
        self._key = class_key(table, index, number, _text_encoder)
        self._counts: Counter[bytes] = Counter()

    def add(self, value: Datum) -> None:
        """Count the tokens of a row's value."""
        if value is not None:
            self._counts.update(dict.fromkeys(self._tokens(value, self._key), 1))
        if len(self._counts) > _COUNTED_MAX:
            self._counts = Counter(dict(self._counts.most_common(_COUNTED_MAX // 2)))

    def statistics(self, sampled: int, wanted: int) -> TokenStatistics:
        """Return at most ``wanted`` common tokens; the sample had ``sampled`` rows."""
        common = [
            (token, times)
            for token, times in self._counts.most_common(wanted)
            if times > 1 and len(token) <= _TOKEN_BYTES_MAX
        ]
        others = len(self._counts) - len(common)
        other_times = self._counts.total() - sum(times for _, times in common)
        return TokenStatistics(
            position=self._number,
            most_common=tuple((token, times / sampled) for token, times in common),
            other_share=(other_times / others if others else 0.5) / sampled,
        )


def search_measure(
    table: Table, index: Index, number: int, search: Search, *, is_any: bool
) -> Callable[[Sequence[Datum]], float] | None:
    """Return what gives a search's share of ``[operand]``; None if no tokens were counted.

    With ``is_any`` the operand is an array of operands.
    """
    if (known := token_statistics(table, index, number)) is None:
        return None
    share = _SearchShare(table, index, known, search)
    return share.of_elements if is_any else share.of


class _SearchShare:
    """Estimates the share of a table's rows that one operator finds by one key."""

    def __init__(self, table: Table, index: Index, known: TokenStatistics, search: Search) -> None:
        self._search = search
        self._key = class_key(table, index, known.position, _text_encoder)
        self._common = dict(known.most_common)
        self._other = known.other_share

    def of(self, operands: Sequence[Datum]) -> float:
        """Return the share of the rows that any of some right operands finds."""
        try:
            answers = [self._search(each, self._key) for each in operands if each is not None]
        except SqlError:
            return SEARCH_SHARE  # It is for the execution to fail, if it comes to that.
        query = any_of(each.query if isinstance(each, Exact) else each for each in answers)
        if query == EVERYTHING and not all(isinstance(each, Exact) for each in answers):
            return SEARCH_SHARE  # The tokens say nothing of it.
        # Tokens that are asked for together mostly occur together, as a word's trigrams do.
        return max(self._share(query), self._other)

    def of_elements(self, arrays: Sequence[Datum]) -> float:
        """Return the same for the elements of an array, as in ``key @> ANY (array)``."""
        return self.of(getattr(arrays[0], "elements", ()))

    def _share(self, query: TokenQuery) -> float:
        """Estimate a query's share as if tokens had nothing to do with each other."""
        if isinstance(query, bytes):
            return self._common.get(query, self._other)
        if isinstance(query, Without):
            return self._share(query.kept) * (1.0 - self._share(query.removed))
        if isinstance(query, AtLeast):
            shares = sorted(map(self._share, query.parts), reverse=True)
            return _either(shares) if query.count == 1 else prod(shares[: query.count])
        if isinstance(query, TokenRange):
            start, end = query.start, query.end
            found = [
                share
                for token, share in self._common.items()
                if start <= token and (end is None or token < end)
            ]
            return _either([*found, self._other])
        return SEARCH_SHARE


def _either(shares: Sequence[float]) -> float:
    return 1.0 - prod(1.0 - share for share in shares)

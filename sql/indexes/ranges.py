"""Classes for ranges and multiranges: one token, of the length's class and the lower bound.

A bound's *place* is the number that the first bytes of its key make; a multirange stands for the
range around it. Ranges of level ``n`` are shorter than ``8 ** n``, so those that reach a place
begin at most that far before it: each level is one stretch of tokens.

    level place-of-lower-bound | fe place-of-upper-bound (there is no lower) | ff (empty)

Source: PostgreSQL docs, "Range Types", "Range/Multirange Functions and Operators".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.operator_classes import OperatorClass
from sql.catalog.tokens import EVERYTHING, NOTHING, TokenRange, any_of
from sql.types.ranges.range import IS_EMPTY

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.operator_classes import ClassKey, Search
    from sql.catalog.tokens import TokenQuery
    from sql.types.base import Datum

    Hull = tuple[int, int] | None
    """The places of both bounds; None: empty."""
    Rule = Callable[["_Line", int, int], TokenQuery]

_LEVEL_BITS: Final = 3
_NO_LOWER: Final = b"\xfe"
_EMPTY: Final = b"\xff"
_PLACE_BYTES: Final = {"date": 4, "numeric": 12, "interval": 12}
"""Of other subtypes 8."""


class _Line:
    """The places of one subtype."""

    def __init__(self, key: ClassKey) -> None:
        subtype = (key.type.member or key.type).subtype
        assert subtype is not None
        self._encode = key.encoder(subtype)
        self._size = _PLACE_BYTES.get(subtype.base.name, 8)
        self.last = (1 << 8 * self._size) - 1

    def place(self, value: Datum) -> int:
        return int.from_bytes(self._encode(value)[: self._size].ljust(self._size, b"\0"))

    def hull(self, value: Datum, kind: str) -> Hull:
        if kind == "anyelement":
            return self.place(value), self.place(value)
        members = value if kind == "anymultirange" else (value,)
        if not members or members[0][2] & IS_EMPTY:
            return None
        lower, upper = members[0][0], members[-1][1]
        return (
            0 if lower is None else self.place(lower),
            self.last if upper is None else self.place(upper),
        )

    def token(self, hull: Hull) -> bytes:
        if hull is None:
            return _EMPTY
        lower, upper = hull
        if not lower:
            return _NO_LOWER + upper.to_bytes(self._size)
        return self._at(-(-(upper - lower).bit_length() // _LEVEL_BITS), lower)

    def _at(self, level: int, place: int) -> bytes:
        return bytes((level,)) + place.to_bytes(self._size)

    def beginning(self, first: int, last: int, reach: int = 0) -> TokenQuery:
        """Ask for ranges that begin from ``first`` to ``last``, and do not end before ``reach``."""
        parts = [] if first else [TokenRange(_NO_LOWER + reach.to_bytes(self._size), _EMPTY)]
        for level in range(-(-8 * self._size // _LEVEL_BITS) + 1):
            start = max(first, reach - (1 << _LEVEL_BITS * level) + 1)
            if start <= last:
                parts.append(TokenRange(self._at(level, start), self._at(level, last) + b"\0"))
        return any_of(parts)


_RULES: Final[dict[str, tuple[Rule, TokenQuery]]] = {
    "&&": (lambda line, lower, upper: line.beginning(0, upper, lower), NOTHING),
    "-|-": (lambda line, lower, upper: line.beginning(0, upper, lower), NOTHING),
    "@>": (lambda line, lower, upper: line.beginning(0, lower, upper), EVERYTHING),
    "<@": (lambda line, lower, upper: any_of((line.beginning(lower, upper), _EMPTY)), _EMPTY),
    "=": (lambda line, lower, upper: line.token((lower, upper)), _EMPTY),
    "<<": (lambda line, lower, _upper: line.beginning(0, lower), NOTHING),
    "&<": (lambda line, _lower, upper: line.beginning(0, upper), NOTHING),
    ">>": (lambda line, _lower, upper: line.beginning(upper, line.last), NOTHING),
    "&>": (lambda line, lower, _upper: line.beginning(lower, line.last), NOTHING),
}
"""By operator: the query for an operand's bounds, and for an empty operand."""


def _search(operator: str, kind: str) -> Search:
    rule, for_empty = _RULES[operator]

    def search(operand: Datum, key: ClassKey) -> TokenQuery:
        line = _Line(key)
        hull = line.hull(operand, kind)
        return for_empty if hull is None else rule(line, *hull)

    return search


def _class(name: str, method: str, kind: str) -> OperatorClass:
    def tokens(value: Datum, key: ClassKey) -> tuple[bytes]:
        line = _Line(key)
        return (line.token(line.hull(value, kind)),)

    operators = [(each, other) for each in _RULES for other in ("anyrange", "anymultirange")]
    searches = {" ".join(each): _search(*each) for each in (*operators, ("@>", "anyelement"))}
    return OperatorClass(name, method, kind, tokens, searches, is_default=True)


CLASSES: Final = (
    _class("range_ops", "gist", "anyrange"),
    _class("range_ops", "spgist", "anyrange"),
    _class("range_inclusion_ops", "brin", "anyrange"),
    _class("multirange_ops", "gist", "anymultirange"),
)

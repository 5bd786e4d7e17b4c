"""Questions to an inverted index, which knows for each token the rows that have it.

A token is any string of bytes, and as a query it asks for the rows that have it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable


@dataclass(frozen=True, slots=True)
class TokenRange:
    """Rows with a token from ``start`` up to but without ``end``; None: to the last token."""

    start: bytes
    end: bytes | None


@dataclass(frozen=True, slots=True)
class AtLeast:
    """Rows that ``count`` of the parts find, or more. Make it by the functions below."""

    count: int
    parts: tuple[TokenQuery, ...]


@dataclass(frozen=True, slots=True)
class Without:
    """Rows that ``kept`` finds and ``removed`` does not, which must find no row too many."""

    kept: TokenQuery
    removed: TokenQuery


@dataclass(frozen=True, slots=True)
class Sifted:
    """Rows with a token from ``start`` on that ``accepts`` is true of, found by a skip scan.

    ``following`` is given a token that has been read, and returns the least from there on that may
    be accepted, or None if none may.
    """

    start: bytes
    accepts: Callable[[bytes], bool]
    following: Callable[[bytes], bytes | None]


TokenQuery = bytes | TokenRange | AtLeast | Without | Sifted
EVERYTHING: Final = AtLeast(0, ())
"""The index is of no help: the table is read, so rows without any token are found too."""
NOTHING: Final = AtLeast(1, ())


class Exact(NamedTuple):
    """A query that finds just the rows for which the operator is true: they are not tested again.

    That counts where the key is a costly expression.
    """

    query: TokenQuery


class Region(NamedTuple):
    """Rows for a search of nearest neighbours, which reads regions in the order of their bounds.

    Regions may overlap. Each row must be in one whose bound is not above the row's distance, also
    after a region is replaced by its parts. Rows that are in none come last.
    """

    bound: float
    query: TokenQuery
    parts: Callable[[bytes, bytes], Iterable[Region]] | None = None
    """Asked for instead if the query, a ``TokenRange``, finds many rows with more than one token.

    It is given the least and the greatest of these tokens.
    """
    rows_max: float = inf
    """More rows than these count as many even if one request has brought all their entries."""


def starting_with(prefix: bytes) -> TokenRange:
    """Ask for the rows with a token that begins so."""
    stem = prefix.rstrip(b"\xff")
    return TokenRange(prefix, stem[:-1] + bytes((stem[-1] + 1,)) if stem else None)


def at_least(count: int, parts: Iterable[TokenQuery]) -> TokenQuery:
    """Ask for the rows that so many of the parts find; a part that is given twice counts twice."""
    given = list(parts)
    count -= given.count(EVERYTHING)
    left = tuple(part for part in given if part not in (EVERYTHING, NOTHING))
    if count <= 0:
        return EVERYTHING
    if count > len(left):
        return NOTHING
    return left[0] if len(left) == 1 else AtLeast(count, left)


def all_of(parts: Iterable[TokenQuery]) -> TokenQuery:
    """Ask for the rows that all parts find."""
    flat: dict[TokenQuery, None] = {}
    for part in parts:
        if isinstance(part, AtLeast) and part.count == len(part.parts):
            flat.update(dict.fromkeys(part.parts))
        else:
            flat[part] = None
    return at_least(len(flat), flat)


def any_of(parts: Iterable[TokenQuery]) -> TokenQuery:
    """Ask for the rows that one of the parts finds."""
    flat: dict[TokenQuery, None] = {}
    for part in parts:
        if isinstance(part, AtLeast) and part.count == 1:
            flat.update(dict.fromkeys(part.parts))
        else:
            flat[part] = None
    return at_least(1, flat)

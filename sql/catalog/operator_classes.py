"""Access methods and operator classes: how values become tokens, and conditions token queries.

GIN, GiST and SP-GiST indexes are all inverted indexes (ADR 0066). What ``tokens`` returns is a
format on disk.

Source: PostgreSQL docs, "Interfacing Extensions to Indexes".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from sql.catalog.tokens import Exact, Region, TokenQuery
    from sql.types.base import Datum, SqlType

    Search = Callable[[Datum, "ClassKey"], TokenQuery | Exact]
    Distance = Callable[[Datum, "ClassKey"], Iterable[Region]]


class Option(NamedTuple):
    """A number that is given in parentheses behind a class, or in an index's WITH."""

    default: float
    """An ``int`` unless fractions are allowed."""
    least: float
    most: float
    multiple_of: int = 1


class ClassKey(NamedTuple):
    """What a class is told of the index key that it serves."""

    type: SqlType
    """No domain."""
    options: Mapping[str, Any]
    """All of the class's."""
    encoder: Callable[[SqlType], Callable[[Datum], bytes]]
    """Gives for a type what makes bytes that compare as its values do; none begins another."""
    setting: Callable[[str], str | None]
    """A variable's text as SHOW gives it. Only for searches: tokens depend on the value alone."""


class OperatorClass(NamedTuple):
    """One class of one access method. None of its functions is given a NULL.

    Operators are named as ``"@> jsonb"``: with the key on the left, then the name in pg_type of
    the right operand as the operator declares it (``_text``, ``anyarray``). LIKE is ``~~``, ILIKE
    ``~~*``. The planner finds commuted conditions and those with ANY itself.
    """

    name: str
    method: str
    type: str
    """The name in pg_type of what it takes: ``text`` (varchar too), ``_int4``, ``anyrange``."""
    tokens: Callable[[Datum, ClassKey], Iterable[bytes]] | None = None
    """They may repeat. None for a class of btree, of hash or of a method without entries."""
    searches: Mapping[str, Search] = {}
    """By operator: from its right operand to a query that finds at least the rows it is true of."""
    distances: Mapping[str, Distance] = {}
    """By operator, for ORDER BY: from its right operand to regions."""
    is_default: bool = False
    options: Mapping[str, Option] = {}


class AccessMethod(NamedTuple):
    """A kind of index, and what CREATE INDEX may ask of it."""

    name: str
    options: Mapping[str, Option] = {}
    """Those that are numbers."""
    can_multi_column: bool = False
    can_include: bool = False
    can_exclude: bool = False
    check: Callable[[SqlType, int, Mapping[str, int]], None] | None = None
    """Given a key's type, its modifier and all options, raises if it cannot be indexed so."""


class ChosenClass(msgspec.Struct, frozen=True, array_like=True):
    """An index key's class as the catalog keeps it; ``module`` is "" for a built-in one."""

    name: str
    options: tuple[tuple[str, str], ...] = ()
    module: str = ""
    extension_id: int = 0
    class_id: int = 0
    """Of a partition key: a user's hash class."""

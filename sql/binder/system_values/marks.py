"""What is known about a value that comes from a system column, and about its whole statement."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.binder.bound import Scan

Kind = Literal["ctid", "xmin", "age"]
"""``age`` is ``age(xmin)``."""
_KINDS: Final[tuple[Kind, ...]] = ("ctid", "xmin", "age")
"""Each allows fewer uses than the one before."""


class CtidSource(NamedTuple):
    """Where a ``ctid`` was read. There is no scan for a row that is written or grouped."""

    table_id: int
    root_id: int
    """The topmost table of the hierarchy."""
    scan: Scan | None


class Mark(NamedTuple):
    """A value is a system column, an array of such, or a cast of these. Its type tells which."""

    kind: Kind
    sources: frozenset[CtidSource] = frozenset()
    """These are empty for an ``xmin``."""
    direct: frozenset[CtidSource] = frozenset()
    """The sources that the expression reads itself, and not through a query's column."""
    makers: frozenset[int] = frozenset()
    """The ``id`` of each call that has made the value, and needs to know if it is handed out."""
    is_packed: bool = False
    """Whether the value only contains the column, as a row, a JSON document or a digest does."""
    fields: tuple[Mark | None, ...] = ()
    """The marks of a row's fields, if they are known."""

    def field(self, index: int) -> Mark | None:
        """Return the mark of one field of a row."""
        return self.fields[index] if index < len(self.fields) else self._replace(fields=())

    def packed(self) -> Mark:
        """Return the mark of a value that contains this one."""
        return self._replace(is_packed=True, fields=())

    def indirect(self) -> Mark:
        """Return the mark of a query's column that has this value."""
        fields = tuple(each and each.indirect() for each in self.fields)
        return self._replace(direct=frozenset(), fields=fields)


def merged(marks: Iterable[Mark | None]) -> Mark | None:
    """Return the mark of a value that may be any of several."""
    known = [each for each in marks if each is not None]
    if len(known) < 2:
        return known[0] if known else None
    kinds = {each.kind for each in known}
    fields: tuple[Mark | None, ...] = ()
    if len({len(each.fields) for each in known}) == 1:
        fields = tuple(map(merged, zip(*(each.fields for each in known), strict=True)))
    return Mark(
        max(kinds, key=_KINDS.index),
        frozenset().union(*(each.sources for each in known)),
        frozenset().union(*(each.direct for each in known)),
        frozenset().union(*(each.makers for each in known)),
        len(kinds) > 1 or any(each.is_packed for each in known),
        fields,
    )


def of_row(fields: list[Mark | None]) -> Mark | None:
    """Return the mark of a row. The fields of a row within it are not kept apart."""
    whole = merged(fields)
    flat = tuple(each and each._replace(fields=()) for each in fields)
    return whole and whole._replace(is_packed=True, fields=flat)


@dataclass(slots=True)
class Findings:
    """What one pass over a plan has found out. The next pass rewrites the plan by it."""

    columns: dict[int, Mark] = field(default_factory=dict)
    """The marks of the plan's columns, by id."""
    shown: set[CtidSource] = field(default_factory=set)
    """The ctids that leave the statement: they are returned, stored, or given to a routine."""
    shown_makers: set[int] = field(default_factory=set)
    probed: set[CtidSource] = field(default_factory=set)
    """The ctids that are compared with a value from outside the statement."""
    bounded: set[CtidSource] = field(default_factory=set)
    """The ctids that are compared with such a value by order."""
    ends: set[tuple[int, str]] = field(default_factory=set)
    """Hierarchies, with "<" or ">" for a bound, and "sorted" if a step sorts all their rows."""
    rows_with_tids: set[int] = field(default_factory=set)
    """The ids of the columns that hold a tid from outside the statement, perhaps within a row."""
    ranked: set[CtidSource] = field(default_factory=set)
    """The ctids that are ordered after they have left their rows, and so keep their ranks."""
    ordered: set[CtidSource] = field(default_factory=set)
    """Those of them that are ordered among ctids, and not just compared with a bound."""
    cut: set[CtidSource] = field(default_factory=set)
    """The ctids of which a LIMIT without a sort takes some."""
    sought: set[CtidSource] = field(default_factory=set)
    """The ctids that are tested for equality with a tid from outside the statement."""

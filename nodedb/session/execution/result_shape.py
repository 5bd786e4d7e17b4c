"""Checks that a statement still returns the columns that were described to its client."""

from __future__ import annotations

from typing import TYPE_CHECKING
from zlib import crc32

from sql.errors import FeatureNotSupported

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.api import Result, ResultColumn
    from nodedb.session.context.prepared import Portal
    from sql.binder.bound import BoundStatement


def check_columns(portal: Portal, result: Result) -> None:
    """Hold a utility statement to the columns that Bind knew of; without any it gives no rows.

    FETCH and EXECUTE may find another cursor or statement than was there then (0A000).
    """
    columns = portal.prepared.columns
    if columns is None:
        result.columns, result.rows, result.more = None, (), None
    elif columns is not result.columns and not has_same_shape(columns, result.columns or ()):
        raise changed_result_type()


def has_same_shape(old: Sequence[ResultColumn], new: Sequence[ResultColumn]) -> bool:
    """Tell whether a client that was told of the old columns can read rows of the new ones."""
    return [(c.name, c.type) for c in old] == [(c.name, c.type) for c in new]


def as_analyzed(
    columns: tuple[ResultColumn, ...], bound: BoundStatement
) -> tuple[ResultColumn, ...]:
    """Return columns as Describe shows them for a statement: with the binder's modifiers.

    Those of a portal may be narrower (``sql.planner.emptiness``).
    """
    pairs = list(zip(columns, bound.columns, strict=True))
    if all(shown.typmod == analyzed.typmod for shown, analyzed in pairs):
        return columns
    return tuple(shown._replace(typmod=analyzed.typmod) for shown, analyzed in pairs)


def shape_of(columns: Sequence[ResultColumn]) -> int:
    """Return a checksum, never 0, by which another node can tell the same."""
    return crc32(repr([(c.name, c.type.oid) for c in columns]).encode()) | 1 << 32


def changed_result_type() -> FeatureNotSupported:
    """Return the error of a statement that no longer has the columns it was prepared with."""
    error = FeatureNotSupported("cached plan must not change result type")
    error.routine = "RevalidateCachedQuery"  # By which drivers know to prepare again.
    return error

"""An error of one row keeps its place: the rows before it are passed on first.

PostgreSQL computes a row when it is asked for, so it never raises the error of a row beyond a
limit, behind the first row of EXISTS, or behind what a cursor fetches. Operators compute a batch at
a time. To give the same answers, an operator that meets such an error returns the rows that it has
made so far, and raises the error only if it is asked for more.

A generator does that by yielding before it raises. A stage is a plain function, so it attaches its
rows to the error, and ``sql.executor.node.RunningNode`` returns them. Nothing is computed twice.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from sql.errors import SqlError
    from sql.types.base import Row

ROW_ERROR_CLASSES: Final = ("21", "22", "23")
"""Cardinality violations, data exceptions, and violations of constraints."""
_OF_VALUES: Final = (*ROW_ERROR_CLASSES, "0A", "3F", "42", "54", "XX000")
"""Also what a function may raise for one value, as a cast to ``regclass`` or PostGIS does."""


def can_wait(error: SqlError) -> bool:
    """Tell whether an error concerns one row's values, so that a statement may end without it.

    A routine that fails may have done half of its work, which only a rollback undoes.
    """
    return error.sqlstate.startswith(_OF_VALUES) and not error.has_call_stack


def attach_rows(error: SqlError, stage_mark: object, rows: list[Row]) -> None:
    """Note the rows that a stage has made before an error."""
    error.rows_before = (stage_mark, rows) if rows and can_wait(error) else None


def detach_rows(error: SqlError, stage_mark: object) -> list[Row]:
    """Return the rows that were attached to an error, if they are those of this stage."""
    attached, error.rows_before = error.rows_before, None
    return attached[1] if attached is not None and attached[0] is stage_mark else []

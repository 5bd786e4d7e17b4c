"""Columns as targets of INSERT and UPDATE: whole, or a part of them by fields and subscripts.

A ``Slot`` is one target; ``stored`` makes the column's new value from the one before.

Source: PostgreSQL docs, "INSERT", "UPDATE".
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from sql.ast.query import StringLiteral, Subscript
from sql.binder.bound import BoundExpr, Const
from sql.binder.coerce import coerce_assignment
from sql.binder.parts.composite import PathStep, coerce_part, resolve_path, with_part
from sql.catalog.descriptor import Column
from sql.span import NO_SPAN, Span
from sql.types.base import SqlType

if TYPE_CHECKING:
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState


@dataclass(slots=True)
class Slot:
    """A column, or the part of it that ``subscripts`` name, as ``Assignment`` has them."""

    column: Column
    subscripts: tuple[Subscript, ...]
    type: SqlType
    """The type of the assigned value. For a part of a column it is known only after coercion."""
    typmod: int
    span: Span

    @property
    def position(self) -> int:
        """The column's position."""
        return self.column.position

    @property
    def path(self) -> list[str | Subscript]:
        """The way to the part: names of fields, and subscripts."""
        return [
            part.operand.value if isinstance(part.operand, StringLiteral) else part
            for part in self.subscripts
        ]

    def coerce(self, state: BindState, value: BoundExpr, span: Span = NO_SPAN) -> BoundExpr:
        """Coerce a value by the rules of assignment; 42804."""
        column = self.column
        if not self.subscripts:
            return coerce_assignment(state, value, column.type, column.typmod, column.name, span)
        last = self.steps(state)[-1]
        self.type, self.typmod = last.type, last.typmod
        return coerce_part(state, value, last, self.span)

    def stored(
        self, state: BindState, value: BoundExpr, before: BoundExpr | None, scope: Scope
    ) -> BoundExpr:
        """Return the column's new value: ``value`` put into ``before`` (None: a NULL)."""
        if not self.subscripts:
            return value
        return with_part(state, before or self._null(), self.steps(state), value, scope)

    def steps(self, state: BindState) -> list[PathStep]:
        """Resolve the path; 42703, 42804."""
        return resolve_path(state, self._null(), self.path, self.column.name, self.span)

    def _null(self) -> Const:
        return Const(None, self.column.type, self.column.typmod)


def slot_of(column: Column, subscripts: tuple[Subscript, ...] = (), span: Span = NO_SPAN) -> Slot:
    """Make the slot of a target."""
    return Slot(column, subscripts, column.type, column.typmod, span)

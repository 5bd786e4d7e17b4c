"""Where stored trees keep their pins: expressions in a root of their own, statements in a field."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from msgspec.structs import replace

from sql.ast.query import NO_PINS, DmlStatement, Pinned

if TYPE_CHECKING:
    from sql.ast.query import Expression, Pins

StatementT = TypeVar("StatementT", bound=DmlStatement)


def pins_of(expression: Expression) -> Pins:
    """Return those of a stored expression."""
    return expression.pins if type(expression) is Pinned else NO_PINS


def unpinned(expression: Expression) -> Expression:
    """Return a stored expression without them."""
    return expression.operand if type(expression) is Pinned else expression


def with_pins(expression: Expression, pins: Pins | None) -> Expression:
    """Return an expression with these in place of its own."""
    bare = unpinned(expression)
    return bare if pins is None or pins == NO_PINS else Pinned(bare, pins)


def as_stored(statement: StatementT) -> StatementT:
    """Return a stored statement so that whoever binds it knows it for one."""
    return replace(statement, pins=NO_PINS) if statement.pins is None else statement

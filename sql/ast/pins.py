"""Where stored trees keep their pins: expressions in a root of their own, statements in a field."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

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


def split_pins(tree: Any) -> tuple[Any, Pins]:
    """Return a stored expression or statement without its pins, and these."""
    pins = getattr(tree, "pins", None)
    if pins is None:
        return tree, NO_PINS
    return tree.operand if type(tree) is Pinned else replace(tree, pins=None), pins


def join_pins(tree: Any, pins: Pins) -> Any:
    """Undo ``split_pins``."""
    return replace(tree, pins=pins) if hasattr(tree, "pins") else with_pins(tree, pins)


def with_pins(expression: Expression, pins: Pins | None) -> Expression:
    """Return an expression with these in place of its own."""
    bare = unpinned(expression)
    return bare if pins is None or pins == NO_PINS else Pinned(bare, pins)


def as_stored(statement: StatementT) -> StatementT:
    """Return a routine's statement or a materialized view's query, for the binder.

    Before cluster version 10 these took the operators that they imply from the search path. Unless
    the tree says otherwise, it still sees the operators of that time (ADR 0103).
    """
    return replace(statement, pins=with_older_operators(statement.pins or NO_PINS))


def as_stored_expression(expression: Expression) -> Pinned:
    """Return the like for a column's default, a domain's check or a trigger's condition."""
    return Pinned(unpinned(expression), with_older_operators(pins_of(expression)))


def with_older_operators(pins: Pins) -> Pins:
    """Return the pins with which such a tree is bound."""
    return replace(pins, sees_older_operators=pins.sees_older_operators is not False)

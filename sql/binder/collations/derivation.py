"""How an expression comes by its collation, and how two of them combine.

A derivation is explicit (from COLLATE), implicit (from a column or a type), or in conflict. Two
explicit ones must agree (42P21 at once). Two implicit ones that disagree, neither being the
default, are a conflict: an error (42P21) where rows are sorted or grouped by it, else only when a
function needs a collation while it runs (42P22), or no matter at all.

Source: PostgreSQL docs, "Collation Support", "Concepts".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.binder.tree import location
from sql.catalog.lookup.collation_names import collation_name
from sql.errors import CollationMismatch
from sql.functions.texts.collated import DEFAULT as DEFAULT_COLLATION
from sql.functions.texts.collated import collatable, collation_of_type
from sql.span import NO_SPAN, Span
from sql.types.catalog import RECORD

if TYPE_CHECKING:
    from sql.binder import bound as b
    from sql.catalog.catalog import Catalog
    from sql.types.base import SqlType

NONE, IMPLICIT, CONFLICT, EXPLICIT = range(4)


class Derivation(NamedTuple):
    """How an expression came by its collation: stronger ones prevail.

    ``other`` is the second collation of a conflict.
    """

    strength: int
    collation: str = ""
    span: Span = NO_SPAN
    other: str = ""
    other_span: Span = NO_SPAN
    fields: tuple[tuple[SqlType, Any], ...] = ()
    """For an anonymous row, or an array of such: each field's type and ``Derivation``."""
    is_carried: bool = False
    """For an anonymous row: only its value knows its fields and their collations."""


NO_COLLATION: Final = Derivation(NONE)
UNDETERMINED: Final = Derivation(NONE, "?")
"""The derivation of a column whose values come from conflicting collations."""
CARRIED: Final = Derivation(NONE, is_carried=True)


def combine(catalog: Catalog, left: Derivation, right: Derivation) -> Derivation:
    """Derive the collation of a function's inputs; 42P21 for two explicit ones."""
    if (left.is_carried and right.strength == NONE) or (right.is_carried and left.strength == NONE):
        return CARRIED
    if left.fields and len(left.fields) == len(right.fields):
        pairs = zip(left.fields, right.fields, strict=True)
        return left._replace(
            fields=tuple((kind, combine(catalog, a, b)) for (kind, a), (_, b) in pairs)
        )
    if right.strength > left.strength or left is NO_COLLATION:
        return right
    if (
        right.strength < left.strength
        or left.collation == right.collation
        or left.strength in (NONE, CONFLICT)
    ):
        return left
    if left.strength == EXPLICIT:
        raise CollationMismatch(
            "collation mismatch between explicit collations "
            + _both(catalog, left.collation, right.collation),
            span=right.span,
        )
    if left.collation == DEFAULT_COLLATION:
        return right
    if right.collation == DEFAULT_COLLATION:
        return left
    return Derivation(CONFLICT, left.collation, left.span, right.collation, right.span)


def _both(catalog: Catalog, one: str, other: str) -> str:
    return f'"{collation_name(catalog, one)}" and "{collation_name(catalog, other)}"'


def _implicit_mismatch(catalog: Catalog, found: Derivation) -> CollationMismatch:
    """Make the error for a conflict where a collation must be known."""
    return CollationMismatch(
        "collation mismatch between implicit collations "
        + _both(catalog, found.collation, found.other),
        span=found.other_span,
        hint="You can choose the collation by applying the COLLATE clause "
        "to one or both expressions.",
    )


def implicit(found: Derivation, span: Span) -> Derivation:
    """Return what a reference to such a column derives."""
    if found.strength in (IMPLICIT, EXPLICIT):
        return Derivation(IMPLICIT, found.collation, span)
    return UNDETERMINED if found.strength == CONFLICT else found


def of_type(sql_type: Any, span: Span) -> Derivation:
    """Derive what has its type's collation."""
    if not collatable(sql_type):
        return NO_COLLATION
    return Derivation(IMPLICIT, collation_of_type(sql_type), span)


def _of_rows(sql_type: SqlType, inputs: Derivation) -> Derivation:
    """Derive a result without a collation: anonymous rows keep those of their fields."""
    is_of_rows = inputs.fields or inputs.is_carried
    return inputs if is_of_rows and (sql_type.element or sql_type) is RECORD else NO_COLLATION


def of_result(node: Any, inputs: Derivation) -> Derivation:
    """Derive a result: its inputs' collation, else its type's."""
    if not collatable(node.type):
        return _of_rows(node.type, inputs)
    return inputs if inputs.strength > NONE else of_type(node.type, location(node))


def of_call(sql_type: Any, inputs: Derivation, args: tuple[b.BoundExpr, ...]) -> Derivation:
    """Derive the result of an aggregate or a window function."""
    if not collatable(sql_type):
        return _of_rows(sql_type, inputs)
    if inputs.strength > NONE:
        return inputs
    return of_type(sql_type, location(args[0]) if args else NO_SPAN)


def require_determined(catalog: Catalog, found: Derivation) -> None:
    """Raise 42P21 for a conflict."""
    if found.strength == CONFLICT:
        raise _implicit_mismatch(catalog, found)


def of_column(sql_type: SqlType, collation: str) -> Derivation:
    """Derive a column or field that is declared with a collation, or without."""
    return Derivation(IMPLICIT, collation) if collation else of_type(sql_type, NO_SPAN)

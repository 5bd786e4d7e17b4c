"""The fields of a query's rows as programs get them, with their collations where they have any."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.types.base import SqlType

if TYPE_CHECKING:
    from sql.functions.programs import RowFields


class CollatedField(tuple[str, SqlType, int]):
    """A field's name, type and modifier, of a field whose collation is not that of its type."""

    collation: str

    def __eq__(self, other: object) -> bool:
        """Compare the collations too, so that such records get plans of their own."""
        return tuple.__eq__(self, other) is True and self.collation == getattr(
            other, "collation", ""
        )

    def __ne__(self, other: object) -> bool:
        """Negate ``==``, which a tuple's own method would not."""
        return not self == other

    __hash__ = tuple.__hash__


def with_collations(fields: RowFields, collations: list[str]) -> RowFields:
    """Return fields with the collations of a result's columns; "" and "?" stand for none."""
    result = list(fields)
    for position, collation in enumerate(collations[: len(fields)]):
        if collation not in ("", "?"):
            result[position] = made = CollatedField(fields[position])
            made.collation = collation
    return tuple(result)

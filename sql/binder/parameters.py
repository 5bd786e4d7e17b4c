"""The types of a statement's parameters, which the binder infers where the client gives none.

As in PostgreSQL, the first use decides. A ``$n`` whose type is not known becomes a ``ParameterRef``
of type unknown, and the coercion that gives it a type fixes that type for the whole statement.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import ParameterRef
from sql.errors import AmbiguousParameter, IndeterminateDatatype
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.span import Span


class ParameterTypes:
    """The type of each ``$n``, as far as it is known."""

    __slots__ = ("_undecided", "is_count_fixed", "types")

    def __init__(self, given: Sequence[SqlType | None]) -> None:
        self.types: list[SqlType | None] = [None if t is UNKNOWN else t for t in given]
        self.is_count_fixed = False
        """Whether a ``$n`` beyond the given types is an error (42P02), and not a new parameter."""
        self._undecided: dict[int, tuple[int, Span]] = {}
        """The (index, span) of each reference that still has no type, by its place in the text."""

    def reference(self, number: int, span: Span) -> ParameterRef:
        """Return a reference to ``$number`` with the type known so far (or unknown)."""
        index = number - 1
        while len(self.types) <= index:
            self.types.append(None)
        known = self.types[index]
        if known is None:
            self._undecided[span.start] = (index, span)
            return ParameterRef(index, UNKNOWN, NO_TYPMOD, span)
        return ParameterRef(index, known, NO_TYPMOD, span)

    def fix(self, reference: ParameterRef, sql_type: SqlType, span: Span) -> ParameterRef:
        """Give an untyped parameter its type; 42P08 if another use decided otherwise."""
        known = self.types[reference.index]
        if known is None:
            self.types[reference.index] = sql_type
        elif known is not sql_type:
            raise AmbiguousParameter(
                f"inconsistent types deduced for parameter ${reference.index + 1}",
                span=reference.span,
                detail=f"{known.display_name} versus {sql_type.display_name}",
            )
        self._undecided.pop(reference.span.start, None)
        where = span if 0 <= span.start < reference.span.start else reference.span
        return ParameterRef(reference.index, sql_type, NO_TYPMOD, where)

    def final(self) -> tuple[SqlType, ...]:
        """Return the types of all parameters; 42P18 or 42P08 when one stayed undecided."""
        for index, span in self._undecided.values():
            message = f"could not determine data type of parameter ${index + 1}"
            if self.types[index] is None:
                raise IndeterminateDatatype(message)
            raise AmbiguousParameter(message, span=span)
        result: list[SqlType] = []
        for index, sql_type in enumerate(self.types):
            if sql_type is None:
                raise IndeterminateDatatype(
                    f"could not determine data type of parameter ${index + 1}"
                )
            result.append(sql_type)
        return tuple(result)

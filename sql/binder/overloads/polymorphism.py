"""Polymorphic types: what anyelement, anycompatible and their relatives stand for in one call.

Source: PostgreSQL docs, "Polymorphic Types".
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.errors import DatatypeMismatch, UndefinedObject
from sql.types.base import SqlType
from sql.types.catalog import (
    ANYARRAY,
    ANYCOMPATIBLE,
    ANYCOMPATIBLEARRAY,
    ANYCOMPATIBLEMULTIRANGE,
    ANYCOMPATIBLENONARRAY,
    ANYCOMPATIBLERANGE,
    ANYELEMENT,
    ANYENUM,
    ANYMULTIRANGE,
    ANYNONARRAY,
    ANYRANGE,
    TEXT,
    UNKNOWN,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

EXACT_FAMILY: Final = frozenset(
    (ANYELEMENT, ANYARRAY, ANYNONARRAY, ANYENUM, ANYRANGE, ANYMULTIRANGE)
)
COMPATIBLE_FAMILY: Final = frozenset(
    (
        ANYCOMPATIBLE,
        ANYCOMPATIBLEARRAY,
        ANYCOMPATIBLENONARRAY,
        ANYCOMPATIBLERANGE,
        ANYCOMPATIBLEMULTIRANGE,
    )
)
POLYMORPHIC: Final = EXACT_FAMILY | COMPATIBLE_FAMILY
_ARRAYS: Final = frozenset((ANYARRAY, ANYCOMPATIBLEARRAY))
_RANGES: Final = frozenset((ANYRANGE, ANYCOMPATIBLERANGE))
_MULTIRANGES: Final = frozenset((ANYMULTIRANGE, ANYCOMPATIBLEMULTIRANGE))
_NON_ARRAYS: Final = frozenset((ANYNONARRAY, ANYCOMPATIBLENONARRAY))


@dataclass(slots=True)
class TypeFamily:
    """What the arguments say of one family. Several range types may have the same element."""

    elements: list[SqlType]
    element: SqlType = UNKNOWN
    array: SqlType | None = None
    range: SqlType | None = None

    def add(self, declared: SqlType, actual: SqlType) -> str:
        """Take in an argument; returns what is wrong with it, "" for nothing."""
        element: SqlType | None = actual
        if declared in _ARRAYS:
            self.array = self.array or actual.base
            if actual is ANYARRAY and declared is ANYARRAY:
                return ""  # A column of pg_stats: each value has a type of its own.
            element = actual.element
        elif declared in _RANGES or declared in _MULTIRANGES:
            found = actual.base if declared in _RANGES else actual.member
            if self.range is not None and found is not self.range:
                return f'arguments declared "{declared.name}" are not all alike'
            self.range, element = found, None if found is None else found.subtype
        if element is None:
            what = "an array" if declared in _ARRAYS else "a range type"
            return f"argument declared {declared.name} is not {what} but type {actual.display_name}"
        self.elements.append(element)
        return ""


class Deduction(NamedTuple):
    """The two families of one call."""

    exact: TypeFamily
    compatible: TypeFamily

    def concrete(self, declared: SqlType) -> SqlType:
        """Return what a declared type stands for; 42804 or 42704 if there is no such type."""
        if declared not in POLYMORPHIC:
            return declared
        family = self.exact if declared in EXACT_FAMILY else self.compatible
        element = family.element
        if family.array is ANYARRAY:
            if declared is ANYARRAY:
                return declared
            raise DatatypeMismatch('cannot determine element type of "anyarray" argument')
        if element is UNKNOWN:
            raise DatatypeMismatch(
                "could not determine polymorphic type because input has type unknown"
            )
        if declared in _RANGES or declared in _MULTIRANGES:
            if family.range is None or family.range.multirange is None:
                raise DatatypeMismatch(
                    f"could not determine polymorphic type {declared.name} "
                    "because input has type unknown"
                )
            return family.range if declared in _RANGES else family.range.multirange
        if declared in _ARRAYS:
            if element.array is None:
                raise UndefinedObject(
                    f"could not find array type for data type {element.display_name}"
                )
            return element.array
        if problem := _misfit(declared, element):
            raise DatatypeMismatch(problem)
        return element

    def arguments(
        self, declared: Sequence[SqlType], actual: Sequence[SqlType]
    ) -> tuple[SqlType, ...]:
        """Return the types that arguments are coerced to."""
        # int2vector and oidvector are arrays, but written otherwise: so is a literal beside them.
        array = self.exact.array
        return tuple(
            [
                array if array and d is ANYARRAY and a is UNKNOWN else self.concrete(d)
                for d, a in zip(declared, actual, strict=True)
            ]
        )


def deduce(
    declared: Sequence[SqlType],
    actual: Sequence[SqlType],
    unify: Callable[[Sequence[SqlType]], SqlType | None],
) -> Deduction | str:
    """Match arguments with declared types; returns the message of 42804 where they disagree.

    ``unify`` gives the type that several others are implicitly cast to.
    """
    exact, compatible = TypeFamily([]), TypeFamily([], TEXT)
    for wanted, given in zip(declared, actual, strict=True):
        if wanted in POLYMORPHIC and given is not UNKNOWN:
            problem = (exact if wanted in EXACT_FAMILY else compatible).add(wanted, given)
            if problem:
                return problem
    if exact.elements:
        if len(set(exact.elements)) > 1:
            return 'arguments declared "anyelement" are not all alike'
        exact.element = exact.elements[0]
    if compatible.elements:
        common = unify(compatible.elements)
        if common is None or (compatible.range and compatible.range.subtype is not common):
            return "arguments of anycompatible family cannot be cast to a common type"
        compatible.element = common
    for wanted in declared:
        if problem := _misfit(wanted, (exact if wanted in EXACT_FAMILY else compatible).element):
            return problem
    return Deduction(exact, compatible)


def _misfit(declared: SqlType, element: SqlType) -> str:
    if declared in _NON_ARRAYS and element.element is not None:
        return f"type matched to {declared.name} is an array type: {element.display_name}"
    if declared is ANYENUM and element.kind != "e":
        return f"type matched to anyenum is not an enum type: {element.display_name}"
    return ""

"""Enum types: made by users, and alive as long as a descriptor, a plan or a value has them.

A value is the *position* of its label: an integer that orders as the labels do and never changes.
Rows and keys hold it, so a label can get another name, or a new one its place between two others,
without a row being touched. The gap between two neighbours takes 44 labels put into the same place.

There is one ``EnumType`` per OID, however often its descriptor changes, for types are compared by
identity. Its ``labels`` are the newest ones known, for texts that no session asks for (errors,
statistics); where a session's own view of the catalog matters, its ``reg_resolver`` answers.

Source: PostgreSQL docs, "Enumerated Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import InvalidTextRepresentation
from sql.types.base import SqlType
from sql.types.catalog import name_type, remember_type

if TYPE_CHECKING:
    from collections.abc import Iterable

FIRST_POSITION: Final = 0
GAP: Final = 1 << 44
"""Between labels that are made together, or one after the other."""


class EnumType(SqlType):
    """One enum type; ``labels`` maps positions to names."""

    __slots__ = ("labels",)

    def __init__(self, oid: int, name: str) -> None:
        super().__init__(oid, name, 4, "E", kind="e")
        self.labels: dict[int, str] = {}

    def position_of(self, text: str) -> int:
        """Return a label's position; InvalidTextRepresentation (22P02) if there is none."""
        for position, label in self.labels.items():
            if label == text:
                return position
        raise invalid_label(self, text)


def invalid_label(sql_type: SqlType, text: str) -> InvalidTextRepresentation:
    """Return the error for a text that is no label of the type."""
    return InvalidTextRepresentation(
        f'invalid input value for enum {sql_type.display_name}: "{text}"'
    )


def enum_type(oid: int, array_oid: int, name: str, labels: Iterable[tuple[int, str]]) -> EnumType:
    """Return the type of this OID, made if it is new; labels it lacks are added to it."""
    found = remember_type(EnumType(oid, name), array_oid, oid)
    assert isinstance(found, EnumType)
    for position, label in labels:
        found.labels.setdefault(position, label)
    return found


def name_enum(sql_type: EnumType, name: str) -> None:
    """Give a type, and the one of its arrays, the name that messages show."""
    name_type(sql_type, name, name)

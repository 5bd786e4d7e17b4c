"""How the binder asks a stored program for its variables."""

from __future__ import annotations

from typing import Literal, Protocol

from sql.binder.immutable import immutable
from sql.types.base import NO_TYPMOD, SqlType

Conflict = Literal["error", "use_variable", "use_column"]
"""How to resolve a name that is both a variable and a column."""


@immutable()
class ProgramVariable:
    """A variable whose value is ``context.parameters[index]``.

    ``fields`` are those of a row, where its type does not tell them. With ``record_name`` a field
    that it lacks is an error of that record; without, the name is just not a variable's.
    """

    index: int
    type: SqlType
    typmod: int = NO_TYPMOD
    fields: tuple[tuple[str, SqlType, int], ...] | None = None
    record_name: str = ""
    collation: str = ""
    attribute: tuple[SqlType, int] | None = None
    """Of a record's field: the record's named type, and the field's position."""


class VariableResolver(Protocol):
    """The variables that are visible at one statement of a program."""

    @property
    def conflict(self) -> Conflict:
        """How to resolve a name that is both a variable and a column."""

    def named(self, parts: tuple[str, ...]) -> tuple[ProgramVariable, int] | None:
        """Find the variable that a dotted name begins with, and how many parts name it.

        One further part is a field, or ``*`` for all of them.
        """

    def numbered(self, number: int) -> ProgramVariable | None:
        """Find ``$number``, counted from 1."""


@immutable()
class ArgumentNames:
    """The input arguments of a routine in the language SQL: ``$n``, ``name``, ``routine.name``."""

    routine_name: str
    names: tuple[str, ...]
    types: tuple[SqlType, ...]
    collation: str = ""
    conflict: Conflict = "use_column"

    def named(self, parts: tuple[str, ...]) -> tuple[ProgramVariable, int] | None:
        """Find the argument that a dotted name begins with, and how many parts name it."""
        is_qualified = len(parts) > 1 and parts[0] == self.routine_name and parts[1] in self.names
        if parts[is_qualified] not in self.names:
            return None
        index = self.names.index(parts[is_qualified])
        return ProgramVariable(index, self.types[index], collation=self.collation), 1 + is_qualified

    def numbered(self, number: int) -> ProgramVariable | None:
        """Find ``$number``."""
        if not 0 < number <= len(self.types):
            return None
        return ProgramVariable(number - 1, self.types[number - 1], collation=self.collation)

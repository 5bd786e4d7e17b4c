"""Ceilings: the limits that a superuser has set for roles and databases (ADR 0132).

Every process reads them from its catalog, so nothing that a session sets or sends can lift one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import shown
from sql.ast.deparse_names import quote_identifier
from sql.catalog.options.ceilings import QUERY_MEMORY, TEMP_FILES
from sql.errors import ConfigurationLimitExceeded, OutOfMemory

if TYPE_CHECKING:
    from nodedb.session.variables.settings import Settings
    from sql.catalog.descriptor import Database, Role
    from sql.errors import SqlError

_CAPPED_BY_ERROR: Final[dict[type[SqlError], tuple[str, str]]] = {
    OutOfMemory: ("query_memory_limit", QUERY_MEMORY),
    ConfigurationLimitExceeded: ("temp_file_limit", TEMP_FILES),
}


class Ceiling(NamedTuple):
    """One stored ceiling. ``value`` is in the unit of its setting; None stands for all."""

    name: str
    value: int
    role: Role | None
    database: Database | None

    def __str__(self) -> str:
        """Name it as messages do."""
        return f'ceiling "{self.name}" ({self.setting})'

    @property
    def setting(self) -> str:
        """The value as SHOW prints it."""
        return shown(BY_NAME[self.name], str(self.value))

    @property
    def hint(self) -> str:
        """The sentence that says who can raise it, and how."""
        holders = ("ROLE", self.role), ("DATABASE", self.database)
        words = (f"{kind} {quote_identifier(each.name)}" for kind, each in holders if each)
        return f"A superuser can raise the ceiling with ALTER {' IN '.join(words)} SET {self.name}."

    def out_of_memory(self, detail: str) -> OutOfMemory:
        """Return the error for a statement that has exceeded this ceiling on memory."""
        message = f"out of memory: the statement exceeds the {self}"
        return OutOfMemory(message, detail=detail, hint=self.hint)

    def covers(self, role_id: int, database_id: int) -> bool:
        """Tell whether it was set for this role's work in this database."""
        return (self.role is None or self.role.id == role_id) and (
            self.database is None or self.database.id == database_id
        )


def name_ceiling(error: SqlError, ceilings: dict[str, Ceiling], settings: Settings) -> None:
    """Have an error that blames a variable name the ceiling, if that is what was reached."""
    variable, name = _CAPPED_BY_ERROR.get(type(error), ("", ""))
    ceiling = ceilings.get(name)
    if ceiling is None or variable not in error.message + error.hint:
        return
    if settings.capped(variable, name) == ceiling.value:
        subject = "out of memory: the statement" if name == QUERY_MEMORY else "temporary file size"
        error.message, error.hint = f"{subject} exceeds the {ceiling}", ceiling.hint
        error.args = (error.message,)

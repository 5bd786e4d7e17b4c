"""Ceilings: the limits that a superuser has set for roles and databases (ADR 0132).

Every process reads them from its catalog, so nothing that a session sets or sends can lift one.
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import canonical, shown
from sql.ast.deparse_names import quote_identifier
from sql.catalog.ceilings import CEILINGS, QUERY_MEMORY, TEMP_FILES
from sql.catalog.descriptor import Database, Role
from sql.errors import ConfigurationLimitExceeded, OutOfMemory

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.variables.settings import Settings
    from sql.catalog.snapshot import CatalogSnapshot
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


class Ceilings:
    """All ceilings of one version of the catalog."""

    def __init__(self, catalog: CatalogSnapshot) -> None:
        self._holders = _holders(catalog)
        self._superusers = {role.id for role in catalog.all(Role) if role.superuser}
        self.all = list(_stored(catalog))
        self._by_holder: dict[tuple[int, int], list[Ceiling]] = {}
        for each in self.all:
            holder = each.role.id if each.role else 0, each.database.id if each.database else 0
            self._by_holder.setdefault(holder, []).append(each)

    def are_those_of(self, catalog: CatalogSnapshot) -> bool:
        """Tell whether another version of the catalog has the same roles and databases."""
        return self._holders == _holders(catalog)

    def binding(self, role_id: int, database_id: int) -> list[Ceiling]:
        """Return those that bind a role in a database. None binds a superuser."""
        if not self.all or role_id in self._superusers:
            return []
        holders = (0, database_id), (role_id, 0), (role_id, database_id)
        return [each for holder in holders for each in self._by_holder.get(holder, ())]

    def lowest(self, role_id: int, database_id: int) -> dict[str, Ceiling]:
        """Return the lowest binding ceiling of each name."""
        falling = sorted(self.binding(role_id, database_id), key=attrgetter("value"), reverse=True)
        return {each.name: each for each in falling}


def _holders(catalog: CatalogSnapshot) -> tuple[Role | Database, ...]:
    return (*catalog.all(Role), *catalog.all(Database))


def _stored(catalog: CatalogSnapshot) -> Iterator[Ceiling]:
    databases = {each.id: each for each in catalog.all(Database)}
    for database in databases.values():
        for name, text in database.settings:
            if (value := _value(name, text)) is not None:
                yield Ceiling(name, value, None, database)
    for role in catalog.all(Role):
        for where, name, text in role.settings:
            if (value := _value(name, text)) is not None and (not where or where in databases):
                yield Ceiling(name, value, role, databases.get(where))


def _value(name: str, text: str) -> int | None:
    """Return None for another setting, and for the default, which means no ceiling."""
    if name not in CEILINGS:
        return None
    value = canonical(BY_NAME[name], text, name)
    return None if value == BY_NAME[name].default else int(value)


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

"""All ceilings that a catalog stores, and the size accounts of the databases that have one."""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING

from nodedb.session.context.limits.ceilings import Ceiling
from nodedb.session.context.limits.size_accounts import SizeAccount
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import canonical
from sql.catalog.descriptor import Database, Role
from sql.catalog.options.ceilings import CEILINGS, DATABASE_SIZE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.snapshot import CatalogSnapshot


class Ceilings:
    """All ceilings of one version of the catalog."""

    def __init__(self, catalog: CatalogSnapshot, known: dict[int, SizeAccount]) -> None:
        """Take over the ``known`` size accounts of the databases that still have a ceiling."""
        self.size_accounts: dict[int, SizeAccount] = {}
        self._holders = _holders(catalog)
        self._superusers = {role.id for role in catalog.all(Role) if role.superuser}
        self.all = list(_stored(catalog))
        self._by_holder: dict[tuple[int, int], list[Ceiling]] = {}
        for each in self.all:
            holder = each.role.id if each.role else 0, each.database.id if each.database else 0
            self._by_holder.setdefault(holder, []).append(each)
            if each.name == DATABASE_SIZE and (database := each.database) is not None:
                account = known.get(database.id) or SizeAccount(database.id, each)
                account.ceiling, self.size_accounts[database.id] = each, account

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

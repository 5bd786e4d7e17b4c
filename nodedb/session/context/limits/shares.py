"""Keeps the scheduler's accounts in step with the catalog's databases and their settings."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from nodedb.runtime.scheduling.accounts import BACKGROUND
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import canonical
from sql.catalog.descriptor import Database
from sql.catalog.options.shares import QUEUE_TIMEOUT, WEIGHT

if TYPE_CHECKING:
    from nodedb.runtime.scheduling.scheduler import FairScheduler
    from sql.catalog.snapshot import CatalogSnapshot


class DatabaseShares:
    """A change of a database's settings applies to its open sessions too."""

    def __init__(self, scheduler: FairScheduler, catalog: CatalogSnapshot) -> None:
        self._scheduler = scheduler
        self._known: dict[int, Database] = {}
        self.follow(catalog)

    def follow(self, catalog: CatalogSnapshot) -> None:
        """Take over a new catalog."""
        before, self._known = self._known, {each.id: each for each in catalog.all(Database)}
        accounts = self._scheduler.accounts
        for dropped in accounts.keys() - self._known.keys() - {BACKGROUND}:
            del accounts[dropped]
        for database in self._known.values():
            if database.id not in before or database is not before[database.id]:
                account = self._scheduler.account(database.id)
                account.weight = _setting(database, WEIGHT)
                account.timeout_seconds = _setting(database, QUEUE_TIMEOUT) / 1000 or inf


def _setting(database: Database, name: str) -> float:
    variable = BY_NAME[name]
    return float(canonical(variable, dict(database.settings).get(name, variable.default), name))

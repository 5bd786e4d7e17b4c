"""Measures the databases that have a size ceiling, and warns of those that are near it."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.runtime.health.alerts import NEAR_LIMIT
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.waiter import Interrupts
from nodedb.session.statements.admin.node_reports import Pacer
from nodedb.session.statements.views.sizes import measure_database
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import NodeContext
    from nodedb.session.context.limits.size_accounts import SizeAccount

ROUND_SECONDS: Final = 1.0
REST_FACTOR: Final = 50
"""Measuring all databases is followed by a rest of so many times its duration."""
REST_SECONDS_MAX: Final = 60.0
_ALERT: Final = "NodedbDatabaseNearCeiling"
_LOGGER: Final = logging.getLogger("nodedb.ceilings")


class DatabaseSizes:
    """The rounds of one process. Only the one that ``is_leading`` holds the alerts."""

    def __init__(self, node: NodeContext, is_leading: Callable[[], bool]) -> None:
        self._node = node
        self._is_leading = is_leading
        self._task = SupervisedTask(
            node.timers, "database sizes", self._round, expected=(SqlError,)
        )
        self._rest_until = 0.0
        self._warned: set[str] = set()
        node.metadata.on_catalog_change.append(lambda _: self.run())

    def run(self) -> None:
        """Have a round follow, as long as any database has a ceiling."""
        if self._node.ceilings.size_accounts:
            self._task.schedule(ROUND_SECONDS)

    async def _round(self) -> None:
        if not self._node.is_draining:
            await self._measure()
        self._warn()
        self.run()

    async def _measure(self) -> None:
        node = self._node
        began, pace = node.clock.monotonic(), Pacer(node).checkpoint
        takes_all = began >= self._rest_until
        for account in list(node.ceilings.size_accounts.values()):
            if takes_all or account.is_outdated:
                with self._task.isolated():
                    await self._measure_one(account, pace)
                self._task.note_progress()
        if takes_all:
            now = node.clock.monotonic()
            self._rest_until = now + min(REST_FACTOR * (now - began), REST_SECONDS_MAX)

    async def _measure_one(self, account: SizeAccount, pace: Callable[[], Awaitable[None]]) -> None:
        try:
            await measure_database(self._node, account, Interrupts(), pace)
        except Exception as error:
            if not isinstance(error, SqlError):  # The supervisor does not know the database.
                _LOGGER.error("database %d could not be measured: %r", account.database_id, error)
            raise

    def _warn(self) -> None:
        before, self._warned = self._warned, set()
        for account in self._node.ceilings.size_accounts.values():
            ceiling, share = account.ceiling, account.measured_bytes / account.limit_bytes
            if ceiling.database is not None and share >= NEAR_LIMIT and self._is_leading():
                name = ceiling.database.name
                summary = f'database "{name}" has reached {share:.0%} of the {ceiling}'
                action = f"Delete rows, or writes will fail with 53100. {ceiling.hint}"
                self._node.health.alerts.hold(_ALERT, name, summary, action)
                self._warned.add(name)
        for name in before - self._warned:
            self._node.health.alerts.end(_ALERT, name)

"""Frees what dropped databases have left in a process's memory."""

from __future__ import annotations

import gc
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.descriptor import Database

if TYPE_CHECKING:
    from nodedb.runtime.timers import Timers
    from nodedb.session.context.session_list import SessionList
    from nodedb.session.context.statistics.statement_ledger import StatementLedger
    from nodedb.session.plans.plan_cache import PlanCache
    from sql.catalog.snapshot import CatalogSnapshot

DROPPED_DATABASES_MAX: Final = 64
"""After so many, a full garbage collection is run: Python seldom looks at old objects by itself."""


class DroppedDatabases:
    """Notices which databases a new catalog lacks."""

    def __init__(
        self,
        catalog: CatalogSnapshot,
        plans: PlanCache,
        ledger: StatementLedger,
        sessions: SessionList[Any],
        timers: Timers,
    ) -> None:
        self._plans, self._ledger, self._sessions, self._timers = plans, ledger, sessions, timers
        self._known_ids = {each.id for each in catalog.all(Database)}
        self._uncollected_count = 0

    def follow(self, catalog: CatalogSnapshot) -> None:
        """Forget their plans, and end the sessions that came in while they were being dropped."""
        before, self._known_ids = self._known_ids, {each.id for each in catalog.all(Database)}
        if dropped := before - self._known_ids:
            self._plans.forget_plans(dropped)
            self._ledger.drop_unwritten(dropped)
            self._uncollected_count += len(dropped)
            if self._uncollected_count >= DROPPED_DATABASES_MAX:
                self._uncollected_count = 0
                self._timers.soon(_collect_all)
            for session in self._sessions.local.values():
                if session.client.database_id in dropped:
                    self._timers.soon(session.terminate)


def _collect_all() -> None:
    gc.collect()

"""Dropping temporary schemas that were left behind because their process or its epoch ended."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

from nodedb.kv.requests.request import Unanswered
from nodedb.runtime.supervised import SupervisedTask
from nodedb.session.plans.process_ids import node_of
from nodedb.session.statements.ddl.temporary import drop_schema
from sql.catalog.descriptor import Schema
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.manager import SessionManager

_LOGGER: Final = logging.getLogger("nodedb")
SWEEP_SECONDS: Final = 2.0
LOCK_TIMEOUT: Final = "1s"
"""A schema that stays locked for longer is left for the next sweep."""
_PREFIX: Final = "pg_temp_"


class TemporarySchemas:
    """Each process drops its own sessions' schemas, and the leader those of fenced processes.

    Without distributed coordination no process is fenced, so another process's schema must stay. A
    former leader's session may still exist, and would mistake a permanent table for its temporary
    table of the same name.
    """

    def __init__(self, sessions: SessionManager) -> None:
        self._sessions = sessions
        self._task = SupervisedTask(
            sessions.timers,
            "temporary schemas",
            self._sweep,
            period=SWEEP_SECONDS,
            expected=(Unanswered,),
        )
        self._orphaned: set[int] = set()
        self._known: tuple[int, list[tuple[int, Schema]]] = (0, [])
        self._failed: set[int] = set()
        """The schemas that the last sweep could not drop. The reason has been logged."""

    def on_fenced(self, node_id: int) -> None:
        """Mark a fenced process's schemas as orphaned: their sessions end with its epoch."""
        if node_id in self._sessions.metadata.cluster.epochs:
            return  # It has a new epoch, which may own some of them, and drops the others itself.
        self._orphaned = {
            schema.id
            for process_id, schema in self._schemas()
            if schema.id in self._orphaned or node_of(process_id) == node_id
        }

    def run(self) -> None:
        """Drop abandoned schemas every ``SWEEP_SECONDS``."""
        self._task.schedule()

    def _schemas(self) -> list[tuple[int, Schema]]:
        """Return the temporary schemas as (process id of the session, schema)."""
        catalog = self._sessions.metadata.catalog
        if self._known[0] != catalog.schema_version:
            found = [each for each in catalog.all(Schema) if each.name.startswith(_PREFIX)]
            numbered = [(int(each.name.removeprefix(_PREFIX)), each) for each in found]
            self._known = catalog.schema_version, numbered
        return self._known[1]

    async def _sweep(self) -> None:
        reported, self._failed = self._failed, set()
        for process_id, schema in self._schemas():
            if not self._is_to_drop(process_id, schema):
                continue
            with self._task.isolated():
                try:
                    await self._drop(schema)
                except SqlError as error:
                    self._failed.add(schema.id)
                    if schema.id not in reported:
                        _LOGGER.warning("schema %s cannot be dropped yet: %s", schema.name, error)

    def _is_to_drop(self, process_id: int, schema: Schema) -> bool:
        node = self._sessions
        if node.is_draining or not node.leadership.leader_term:
            return False
        if node.transactions.leader_term and schema.id in self._orphaned:
            return True
        return node_of(process_id) == node.node_id and node.sessions.find(process_id) is None

    async def _drop(self, schema: Schema) -> None:
        if self._sessions.metadata.catalog.get(schema.id) is None:
            return
        session = self._sessions.open_for_maintenance(
            schema.database_id, {"lock_timeout": LOCK_TIMEOUT}
        )
        try:
            await drop_schema(session.context, schema)
            await session.context.block.commit()
        finally:
            await session.close()

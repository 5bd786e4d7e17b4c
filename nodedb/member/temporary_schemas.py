"""Dropping the temporary schemas that their sessions could not: a life has ended under them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.ddl.temporary import drop_schema
from nodedb.gateway.process_ids import node_of
from nodedb.member.background import heard
from nodedb.waiter import Runner
from sql.catalog.descriptor import SUPERUSER_ID, Database, Schema

if TYPE_CHECKING:
    from nodedb.session.manager import SessionManager

SWEEP_TICKS: Final = 8
_PREFIX: Final = "pg_temp_"


class TemporarySchemas:
    """Each process looks after those of its own sessions, the leader after those of the barred."""

    def __init__(self, sessions: SessionManager) -> None:
        self._sessions = sessions
        self._barred: set[int] = set()
        self._known: tuple[int, list[tuple[int, Schema]]] = (0, [])
        self._is_sweeping = False
        self._tick_count = 0

    def on_barred(self, node_id: int) -> None:
        """Note that a process's sessions with temporary tables have ended."""
        if node_id in self._sessions.metadata.cluster.lives:
            return  # It sees to them itself, and the catalog may have those of its new life too.
        self._barred = {
            schema.id
            for process_id, schema in self._schemas()
            if schema.id in self._barred or node_of(process_id) == node_id
        }

    def tick(self) -> None:
        """Drop from time to time what nobody has any more."""
        self._tick_count += 1
        if not (self._is_sweeping or self._tick_count % SWEEP_TICKS):
            self._is_sweeping = True
            Runner(self._sweep(), self._on_swept).step()

    def _on_swept(self, error: BaseException | None) -> None:
        self._is_sweeping = False
        heard(error)

    def _schemas(self) -> list[tuple[int, Schema]]:
        """Return the temporary schemas, each after its session's process id."""
        catalog = self._sessions.metadata.catalog
        if self._known[0] != catalog.schema_version:
            found = [each for each in catalog.all(Schema) if each.name.startswith(_PREFIX)]
            numbered = [(int(each.name.removeprefix(_PREFIX)), each) for each in found]
            self._known = catalog.schema_version, numbered
        return self._known[1]

    async def _sweep(self) -> None:
        node = self._sessions
        for process_id, schema in self._schemas():
            is_left = node_of(process_id) == node.node_id and process_id not in node.sessions
            if is_left or (node.transactions.leader_term and schema.id in self._barred):
                await self._drop(schema)

    async def _drop(self, schema: Schema) -> None:
        catalog = self._sessions.metadata.catalog
        database, role = catalog.get(schema.database_id), catalog.role_by_id(SUPERUSER_ID)
        if catalog.get(schema.id) is None or not isinstance(database, Database) or role is None:
            return
        session = self._sessions.open_session(
            user=role.name, database=database.name, parameters={}, peer="", tls=False
        )
        try:
            await drop_schema(session.context, schema)
            await session.context.block.commit()
        finally:
            await session.close()

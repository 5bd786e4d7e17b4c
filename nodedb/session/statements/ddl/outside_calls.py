"""The calls by which DDL reaches other sessions, foreign-data wrappers and publishers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution import admission
from nodedb.session.statements.ddl import database_sessions
from sql.executor.wrappers import server_of, wrapper_of

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from sql.ast.ddl import Truncate
    from sql.ast.foreign import ImportForeignSchema
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.foreign import ForeignServer
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.functions.replication_services import OriginServices, PublisherConnection


class OutsideCalls:
    """Implements ``sql.ddl.services.DdlOutside``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session

    async def sessions_staying(self, database_id: int) -> int:
        """Return the number of other sessions in a database, which get some time to leave."""
        return await database_sessions.sessions_staying(self._session, database_id)

    async def end_sessions(self, database_id: int) -> None:
        """End the sessions in another database."""
        await database_sessions.end_sessions(self._session, database_id)

    async def truncate_foreign(self, tables: Collection[Table], statement: Truncate) -> None:
        """Have their wrappers empty foreign tables, those of one server together."""
        catalog = self._session.catalog()
        by_server: dict[int, list[Table]] = {}
        for table in tables:
            by_server.setdefault(server_of(catalog, table).id, []).append(table)
        for own in by_server.values():
            await wrapper_of(catalog, server_of(catalog, own[0])).truncate(
                await admission.new_context(self._session, (), None),
                own,
                cascade=statement.behavior == "cascade",
                restart_identity=statement.restart_identity,
            )

    async def foreign_schema(
        self, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return the statements for IMPORT FOREIGN SCHEMA."""
        wrapper = wrapper_of(self._session.catalog(), server)
        context = await admission.new_context(self._session, (), None)
        return await wrapper.import_schema(context, server, statement)

    @property
    def origins(self) -> OriginServices:
        """The replication origins of the database."""
        return self._session.services.origins

    async def connect_publisher(
        self, subscription: Subscription, user: str, *, needs_password: bool
    ) -> PublisherConnection:
        """Log in at a subscription's publisher, by default as ``user``. Raises 08006 and 2F003."""
        services = self._session.services
        return await services.connect_publisher(subscription, user, needs_password=needs_password)

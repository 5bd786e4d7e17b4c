"""What the statements about a subscription ask of its publisher."""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import escaped_literal
from sql.ast.query import QualifiedName
from sql.ddl.privileges.role_rights import existing_role
from sql.ddl.privileges.subscription_rights import needs_password
from sql.errors import ConnectionFailure, FeatureNotSupported, ProtocolViolation, RaisedError

if TYPE_CHECKING:
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.ddl.environment import DdlEnvironment
    from sql.functions.replication_services import PublisherConnection

_COLUMN_LISTS_SINCE: Final = 15
_ORIGIN_FILTER_SINCE: Final = 16
_RECEIVED_TABLES: Final = """
    SELECT DISTINCT t.pubname FROM pg_publication_tables t, pg_subscription_rel r,
        LATERAL (SELECT format('%I.%I', t.schemaname, t.tablename)::regclass AS id) own
    WHERE t.pubname IN ({publications}) AND t.schemaname || '.' || t.tablename IN ({tables})
        AND (own.id = r.srrelid OR own.id IN (SELECT pg_partition_ancestors(r.srrelid))
            OR r.srrelid IN (SELECT pg_partition_ancestors(own.id)))
    ORDER BY 1
"""


async def connected(env: DdlEnvironment, subscription: Subscription) -> closing[PublisherRequests]:
    """Log in at the publisher as the subscription's worker would. Raises 08006 and 2F003."""
    try:
        connection = await env.outside.connect_publisher(
            subscription,
            existing_role(env, subscription.owner).name,
            needs_password=needs_password(env, subscription),
        )
    except ConnectionFailure as error:
        raise error.in_18(message=f'subscription "{subscription.name}" {error.message}') from None
    return closing(PublisherRequests(env, subscription, connection))


class PublisherRequests:
    """The requests of one statement, over one connection."""

    def __init__(
        self, env: DdlEnvironment, subscription: Subscription, connection: PublisherConnection
    ) -> None:
        self._env = env
        self._subscription = subscription
        self._connection = connection
        self._publications = ", ".join(map(escaped_literal, subscription.publications))
        self._slot = '"' + (subscription.slot_name or "").replace('"', '""') + '"'

    def close(self) -> None:
        """Disconnect."""
        self._connection.close()

    async def require_origin_filter(self) -> None:
        """Raise 0A000 unless the publisher can leave out the changes that it has received."""
        ((version,),) = await self._connection.query("SHOW server_version")
        if self._connection.version < _ORIGIN_FILTER_SINCE and "nodedb" not in str(version):
            raise FeatureNotSupported(
                "origin = none is not supported by the publisher",
                detail=f"It needs nodedb, or PostgreSQL {_ORIGIN_FILTER_SINCE} or later.",
            )

    async def warn_of_missing(self, publications: tuple[str, ...]) -> None:
        """Send a warning if the publisher lacks some of these publications."""
        rows = await self._connection.query("SELECT pubname FROM pg_publication")
        if missing := [f'"{name}"' for name in publications if [name] not in rows]:
            subject = "publication {} does" if len(missing) == 1 else "publications {} do"
            message = f"{subject.format(', '.join(missing))} not exist on the publisher"
            self._env.notice("WARNING", "42704", message)

    async def published_tables(self) -> list[QualifiedName]:
        """Return the tables under whose names the subscription gets changes."""
        columns = "attnames::text" if self._connection.version >= _COLUMN_LISTS_SINCE else "''"
        rows = await self._connection.query(
            f"SELECT DISTINCT schemaname, tablename, c.oid, {columns} FROM pg_publication_tables"
            " JOIN pg_namespace n ON nspname = schemaname"
            " JOIN pg_class c ON relnamespace = n.oid AND relname = tablename"
            f" WHERE pubname IN ({self._publications}) ORDER BY 1, 2"
        )
        names: dict[str | None, QualifiedName] = {}
        for schema, table, oid, _ in rows:
            if oid in names:
                raise FeatureNotSupported(
                    f'cannot use different column lists for table "{schema}.{table}" in different'
                    " publications"
                )
            names[oid] = QualifiedName(table or "", schema or "")
        # If one publication sends a partition as its ancestor, all do: it must not be copied twice.
        ancestors = await self._connection.query(
            "WITH RECURSIVE above (id, ancestor) AS ("
            " SELECT inhrelid, inhparent FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid"
            " WHERE relispartition AND relkind IN ('r', 'p')"
            " UNION SELECT id, inhparent FROM above JOIN pg_inherits ON inhrelid = ancestor"
            ") SELECT id, ancestor FROM above"
        )
        covered = {oid for oid, ancestor in ancestors if ancestor in names}
        return [name for oid, name in names.items() if oid not in covered]

    async def warn_of_other_origins(self, copied: list[QualifiedName]) -> None:
        """Send a warning if the publisher itself subscribes to tables that are to be copied."""
        tables = ", ".join(escaped_literal(f"{each.schema}.{each.name}") for each in copied)
        query = _RECEIVED_TABLES.format(publications=self._publications, tables=tables)
        if names := [f'"{name}"' for (name,) in await self._connection.query(query)]:
            subject = "a publication ({}) that contains"
            if len(names) > 1:
                subject = "publications ({}) that contain"
            self._env.notice(
                "WARNING",
                "55000",
                f'subscription "{self._subscription.name}" requested copy_data with origin = NONE'
                " but might copy data that had a different origin",
                f"The subscription being created subscribes to {subject.format(', '.join(names))}"
                " tables that are written to by other subscriptions.",
                "Verify that initial data copied from the publisher tables did not come from other"
                " origins.",
            )

    async def create_slot(self) -> None:
        """Create the subscription's slot."""
        failover = self._subscription.failover
        options = "(FAILOVER, SNAPSHOT 'nothing')" if failover else "NOEXPORT_SNAPSHOT"
        await self._change_slot("create", f"LOGICAL pgoutput {options}")
        self._env.notice("NOTICE", "00000", f"created replication slot {self._slot} on publisher")

    async def alter_slot(self) -> None:
        """Give the slot the subscription's ``failover``."""
        await self._change_slot("alter", f"(FAILOVER {str(self._subscription.failover).lower()})")

    async def drop_slot(self) -> None:
        """Drop the slot as soon as nobody reads it."""
        try:
            await self._connection.query(f"DROP_REPLICATION_SLOT {self._slot} WAIT")
        except RaisedError as error:
            failure = f"could not drop replication slot {self._slot} on publisher"
            raise ConnectionFailure(f"{failure}: ERROR:  {error.message}") from None
        self._env.notice("NOTICE", "00000", f"dropped replication slot {self._slot} on publisher")

    async def _change_slot(self, verb: str, options: str) -> None:
        try:
            await self._connection.query(f"{verb.upper()}_REPLICATION_SLOT {self._slot} {options}")
        except RaisedError as error:
            message = f"could not {verb} replication slot {self._slot}: ERROR:  {error.message}"
            raise ProtocolViolation(message, hint=error.hint) from None

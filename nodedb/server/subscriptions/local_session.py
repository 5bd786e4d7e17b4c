"""The session in which a worker writes: the subscription owner's, in the replica role."""

from __future__ import annotations

from contextlib import nullcontext
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from nodedb.server.subscriptions.table_owners import TableOwners
from nodedb.session import running
from nodedb.session.context.attachments import ConstraintModes
from nodedb.session.context.prepared import Portal, PreparedStatement
from nodedb.session.execution import preparing
from nodedb.session.execution.constraints import are_waiting, check_waiting
from nodedb.session.plans.plan_cache import is_dml
from nodedb.session.statements.transaction_control.committing import roll_back
from sql.access import acl
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.triggers import is_active
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.parser import parse_statements
from sql.types.typmod import apply_typmod

if TYPE_CHECKING:
    from collections.abc import Sequence
    from contextlib import AbstractContextManager

    from nodedb.session.context.api import Result
    from nodedb.session.manager import SessionManager
    from sql.ast.utility import Statement
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.catalog.descriptors.triggers import Trigger
    from sql.catalog.snapshot import CatalogSnapshot

_SETTINGS: Final = {
    "array_nulls": "on",
    "client_encoding": "UTF8",
    "client_min_messages": "error",
    "idle_in_transaction_session_timeout": "0",
    "idle_session_timeout": "0",
    "intervalstyle": "postgres",
    "lock_timeout": "0",
    "row_security": "off",
    "search_path": "",
    "statement_timeout": "0",
    "transaction_timeout": "0",
    "xmloption": "content",
}


class LocalSession:
    """Each of its transactions is one request in pg_stat_activity."""

    def __init__(self, node: SessionManager, subscription: Subscription) -> None:
        catalog = node.metadata.catalog
        database = catalog.get(subscription.database_id)
        assert database is not None, subscription.database_id
        self.subscription = subscription
        self.session = node.open_session(
            user=acl.role_name(catalog, subscription.owner),
            database=database.name,
            parameters={"application_name": f"subscription {subscription.name}", **_SETTINGS},
            peer="",
            tls=False,
            is_worker=True,
        )
        self.context = self.session.context
        self.context.settings.set_default("session_replication_role", "replica")
        self.owners = TableOwners(self.context)
        self.is_superuser = acl.is_superuser(catalog, subscription.owner)
        """When the session began. It decides how the worker may log in at the publisher."""
        self._deferrable: tuple[CatalogSnapshot | None, list[int]] = None, []

    @property
    def has_lost_rights(self) -> bool:
        """Whether the subscription has a new owner, or its owner has lost SUPERUSER."""
        catalog, owner = self.context.node.metadata.catalog, self.subscription.owner
        present = catalog.get(self.subscription.id)
        if present is None or present.owner != owner:
            return True
        return self.is_superuser and not acl.is_superuser(catalog, owner)

    async def begin(self) -> None:
        """Begin a transaction, unless one is open."""
        if self.context.block.state == "idle":
            self.session.request.begin("")
            await self.run("BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE")
            # The rows of one statement at the publisher are a statement each here.
            modes = self.context.block.attached.ensure(ConstraintModes)
            modes.choose(self._deferrable_keys(), deferred=True)
            self.owners = TableOwners(self.context)

    def _deferrable_keys(self) -> list[int]:
        """Return all deferrable unique and exclusion constraints: triggers may write any table."""
        catalog = self.context.node.metadata.catalog
        if self._deferrable[0] is not catalog:
            tables = catalog.within(self.subscription.database_id).all(Table)
            ids = [i.constraint_id for table in tables for i in table.indexes if i.deferrable]
            self._deferrable = catalog, ids
        return self._deferrable[1]

    async def check_before_truncating(self, tables: list[Table]) -> None:
        """Run the deferred checks now if some concern tables that are about to lose their rows."""
        if any(self.owners.concern(t.id) or are_waiting(self.context, t.id) for t in tables):
            await self.owners.run_deferred()
            await check_waiting(self.context)

    async def commit(self) -> None:
        """Commit; the transaction is durable when this returns."""
        await self.owners.run_deferred()
        await self.run("COMMIT")
        self.session.request.end()

    async def roll_back(self) -> None:
        """Undo the open transaction, if there is one."""
        await roll_back(self.context)
        self.session.request.end()

    async def run(self, text: str) -> Result:
        """Run a statement without parameters."""
        return await self.execute(PreparedStatement("", text, parsed(text), ()))

    async def execute(
        self,
        prepared: PreparedStatement,
        values: Sequence[bytes | None] = (),
        formats: Sequence[int] = (),
        typmods: Sequence[int] = (),
    ) -> Result:
        """Run a statement to its end. ``typmods`` round its parameters as columns would."""
        context = self.context
        context.query_text = prepared.text
        if prepared.statement is not None and is_dml(prepared.statement):
            preparing.plan(context, prepared)
        parameters = prepared.decoder(len(values), formats, context.settings.format)(values)
        if typmods:
            typed = zip(prepared.parameter_types, parameters, typmods, strict=True)
            parameters = tuple(apply_typmod(*each, explicit=False) for each in typed)
        result = await running.run(context, Portal("", prepared, parameters, ()))
        while result.more is not None and (rows := await result.more()):
            result.rows = [*result.rows, *rows]
        if result.finish is not None:
            await result.finish()
        context.notices.clear()
        return result

    def writing_to(self, table: Table) -> AbstractContextManager[None]:
        """Act as a table's owner, so that its triggers and defaults gain no rights (42501)."""
        if self.subscription.run_as_owner or table.owner == self.subscription.owner:
            return nullcontext()
        return self.owners.acting_as(table.owner)

    def fired_triggers(self, table: Table) -> list[Trigger]:
        """Return the triggers of a table and its partitions that fire in the replica role."""
        tree = partition_tree_of(self.context.catalog().snapshot, table)
        return [t for each in tree for t in each.triggers if is_active(t, is_replica=True)]

    def name_of(self, table: Table) -> str:
        """Return a table's qualified name for a statement."""
        schema = self.context.catalog().schema_name(table.schema_id)
        return f"{quote_identifier(schema)}.{quote_identifier(table.name)}"

    def rows_of(self, table: Table) -> str:
        """Return what names a table with its partitions, but without tables that inherit."""
        return ("ONLY " if table.partitioning is None else "") + self.name_of(table)


@lru_cache(maxsize=64)
def parsed(text: str) -> Statement:
    """Return the syntax tree of one statement."""
    return parse_statements(text)[0].statement

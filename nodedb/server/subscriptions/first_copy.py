"""Copies a table's rows from the publisher, at the snapshot of a temporary slot.

The slot's LSN says which transactions the copy contains. The subscription's own stream stands still
meanwhile, so it is behind that LSN, and later brings the table exactly the transactions after it.
"""

from __future__ import annotations

import secrets
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from msgspec.structs import replace

from nodedb.server.subscriptions.hidden_rows import sets_row_security
from nodedb.server.subscriptions.local_session import parsed
from nodedb.server.subscriptions.target import local_columns
from nodedb.session.context.attachments import ConstraintModes
from nodedb.session.statements.ddl.ddl import change_catalog
from nodedb.txn.buffer.origin import CommitOrigin
from sql.ast.deparse_names import escaped_literal, quote_identifier
from sql.catalog.descriptors.subscriptions import SubscribedTable
from sql.ddl.drop.drop import truncate
from sql.errors import InsufficientPrivilege, ObjectNotInPrerequisiteState, SqlError
from sql.types.scalar_text import pg_lsn_in

if TYPE_CHECKING:
    from nodedb.server.subscriptions.local_session import LocalSession
    from nodedb.server.subscriptions.progress import SubscriptionProgress
    from nodedb.session.foreign.publisher import Publisher
    from sql.ast.ddl import Truncate
    from sql.catalog.descriptor import Table

PIECE_BYTES: Final = 8 << 20
"""A copy that may be undone commits when it has written so much."""
_RECEIVE_SECONDS: Final = 0.5
_LIMITS: Final = ("53", "54")
"""The classes of errors that say that a resource or a limit was exhausted."""


class NeedsPieces(Exception):
    """A copy did not fit into one transaction, and may be made again in pieces."""


class InitialCopy:
    """Of one table. After an error, the connection to the publisher is of no further use."""

    def __init__(
        self,
        local: LocalSession,
        progress: SubscriptionProgress,
        publisher: Publisher,
        table: Table,
    ) -> None:
        self._local = local
        self._progress = progress
        self._publisher = publisher
        self._table = table
        self._name = local.name_of(table)
        self._sync = progress.tables[table.id]

    async def run(self, *, is_too_large: bool = False) -> None:
        """Copy the rows, and record the LSN from which the table takes changes."""
        subscription, publisher = self._local.subscription, self._publisher
        self._local.context.block.origin = CommitOrigin(subscription.origin_name)
        in_pieces = await self._prepare_table()
        slot = f"pg_{subscription.id}_sync_{self._table.id}_{secrets.randbits(63)}"
        await publisher.query("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ")
        ((_, lsn, _, _),) = await publisher.query(
            f"CREATE_REPLICATION_SLOT {slot} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT"
        )
        await self._require_all_rows()
        columns = await self._published_columns()
        rows = await self._published_rows()
        await publisher.begin_stream(f"COPY (SELECT {columns} FROM {rows}) TO STDOUT")
        command = f"COPY {self._name} {columns and f'({columns})'} FROM STDIN"
        triggers = [t for t in self._local.fired_triggers(self._table) if "insert" in t.events]
        needs_one_statement = any(each.new_table or not each.for_each_row for each in triggers)
        tries_one_statement = not is_too_large and any(each.constraint_id for each in triggers)
        try:
            if needs_one_statement or tries_one_statement:
                row_count = await self._load_at_once(command)
            else:
                row_count = await self._load(command, in_pieces=in_pieces)
            await self._commit(
                state="s", lsn=pg_lsn_in(str(lsn)), row_count=row_count, checked_policies=True
            )
        except SqlError as error:
            is_limit = error.sqlstate.startswith(_LIMITS)
            if is_limit and tries_one_statement and not needs_one_statement:
                raise NeedsPieces from error
            raise
        await publisher.query("COMMIT")
        await publisher.query(f"DROP_REPLICATION_SLOT {slot}")

    async def _prepare_table(self) -> bool:
        """Undo an interrupted copy. Tell whether the next could be undone too, by truncating."""
        local = self._local
        await local.begin()
        with local.writing_to(self._table):
            if self._sync.row_count:
                await self._undo()
            found = await local.run(f"SELECT 1 FROM {local.rows_of(self._table)} LIMIT 1")
        await self._commit(row_count=0)
        subscribers = local.context.catalog().snapshot.users(self._table.id, SubscribedTable)
        return not found.rows and len(subscribers) == 1

    async def _undo(self) -> None:
        local, rows = self._local, self._local.rows_of(self._table)
        await local.run(f"LOCK TABLE {rows} IN EXCLUSIVE MODE")
        ((count,),) = (await local.run(f"SELECT count(*) FROM {rows}")).rows
        if count not in (0, self._sync.row_count):
            raise ObjectNotInPrerequisiteState(
                f"table {self._name} was written to during its first copy, which was interrupted",
                detail=f"It has {count!s} rows, and {self._sync.row_count} were copied.",
                hint="Save the rows that you need, and empty the table. The copy then starts over.",
            )
        statement = cast("Truncate", parsed(f"TRUNCATE {rows}"))
        plan = partial(truncate, statement=statement, checks_references=False)
        await change_catalog(local.context, plan, in_block=True)

    async def _require_all_rows(self) -> None:
        """Raise 42501 if the publisher's policies would hide rows, unless that was asked for."""
        if sets_row_security(self._local.subscription):
            return
        # With this setting, a policy that is enabled after the question fails the COPY.
        await self._publisher.query("SET LOCAL row_security = off")
        ((is_restricted, role),) = await self._publisher.query(
            f"SELECT row_security_active({escaped_literal(self._name)}), quote_ident(current_user)"
        )
        if is_restricted == "t":
            raise InsufficientPrivilege(
                "query would be affected by row-level security policy for table"
                f' "{self._table.name}"',
                hint=f"Run ALTER ROLE {role} BYPASSRLS at the publisher.",
            )

    async def _published_columns(self) -> str:
        version = self._publisher.version
        tests = [f"attrelid = {escaped_literal(self._name)}::regclass AND attnum > 0"]
        tests.append("NOT attisdropped")
        if 12 <= version < 18:
            tests.append("attgenerated = ''")
        if version >= 15:
            listed = f"SELECT bool_or(attname = ANY (attnames)) FROM {self._publications()}"
            tests.append(f"coalesce(({listed}), attgenerated = '')")
        found = await self._publisher.query(
            f"SELECT attname FROM pg_attribute WHERE {' AND '.join(tests)} ORDER BY attnum"
        )
        columns = local_columns(self._table, self._name, [str(name) for (name,) in found])
        return ", ".join(quote_identifier(column.name) for column in columns)

    async def _published_rows(self) -> str:
        """Return the table with its row filters, as the end of a query."""
        ((kind,),) = await self._publisher.query(
            f"SELECT relkind FROM pg_class WHERE oid = {escaped_literal(self._name)}::regclass"
        )
        rows = self._name if kind == "p" else f"ONLY {self._name}"
        if self._publisher.version >= 15:
            filters = await self._publisher.query(f"SELECT rowfilter FROM {self._publications()}")
            if filters and [None] not in filters:
                rows += " WHERE " + " OR ".join(f"({each})" for (each,) in filters)
        return rows

    def _publications(self) -> str:
        schema = self._local.context.catalog().schema_name(self._table.schema_id)
        names = ", ".join(map(escaped_literal, self._local.subscription.publications))
        return (
            f"pg_publication_tables WHERE pubname IN ({names}) AND schemaname ="
            f" {escaped_literal(schema)} AND tablename = {escaped_literal(self._table.name)}"
        )

    async def _load_at_once(self, command: str) -> int:
        """Write all rows by one statement, even if there are none, and return their number."""
        local = self._local
        await local.begin()
        with local.writing_to(self._table):
            sink = (await local.run(command)).copy_in
            assert sink is not None
            while (lines := await self._publisher.receive(_RECEIVE_SECONDS)) is not None:
                await sink.data(b"".join(lines))
            return int((await sink.done()).removeprefix("COPY "))

    async def _load(self, command: str, *, in_pieces: bool) -> int:
        """Write the rows that the publisher sends, and return their number."""
        local, row_count = self._local, 0
        while (lines := await self._publisher.receive(_RECEIVE_SECONDS)) is not None:
            if not lines:
                continue
            await local.begin()
            # Statements end at arbitrary rows, so checks wait for as many as they can.
            local.context.block.attached.ensure(ConstraintModes).choose(None, deferred=True)
            with local.writing_to(self._table):
                sink = (await local.run(command)).copy_in
                assert sink is not None
                await sink.data(b"".join(lines))
                row_count += int((await sink.done()).removeprefix("COPY "))
            transaction = local.context.block.transaction
            assert transaction is not None
            written = transaction.buffer
            if in_pieces and written.byte_count >= min(PIECE_BYTES, written.bytes_max // 8):
                await self._commit(row_count=row_count)
        return row_count

    async def _commit(self, **fields: object) -> None:
        await self._progress.commit_copy(self._table.id, replace(self._sync, **fields))

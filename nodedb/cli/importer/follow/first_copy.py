"""Turns an import into the first copy of a move: it reads the source where a new slot begins."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from typing import TYPE_CHECKING

from nodedb.cli.address import SqlTarget
from nodedb.cli.importer.findings import ImportStopped
from nodedb.cli.importer.follow import catalog, checks
from nodedb.cli.importer.follow.connections import (
    announce,
    connected,
    is_nodedb,
    text_rows,
    through_failures,
    warn,
)
from nodedb.cli.importer.follow.move import DatabaseMove, MoveRecord
from nodedb.cli.importer.loader import is_passing
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from sql.ast.deparse_names import quoted_name

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.sql_client import SqlClient


class CopyBroken(Exception):
    """The copy has lost a server, and another attempt may succeed."""


@dataclasses.dataclass
class FirstCopy:
    """One attempt to copy the source and subscribe to it."""

    move: DatabaseMove
    source_for_nodes: SqlTarget
    may_set_identity: bool
    _may_be_subscribed: bool = False

    @contextlib.contextmanager
    def around(self, staging: StagingDatabase, choices: ImportChoices) -> Iterator[ImportChoices]:
        """Surround an import, and leave nothing at the source if it fails. Raises CopyBroken."""
        try:
            self.move.unsubscribe()  # A command that was killed may have left these.
            self.move.clear_source()
            self._publish()
            with connected(self.move.source, replication="database") as holder:
                snapshot = self._create_slot(holder)
                staging.before_publishing = functools.partial(self._subscribe, holder, staging.name)
                yield dataclasses.replace(choices, snapshot=snapshot)
        except BaseException as error:
            self._take_back(staging)
            if is_passing(error):
                raise CopyBroken(str(error)) from error
            raise

    def _publish(self) -> None:
        """Name each table: FOR ALL TABLES would break the UPDATEs of a later one without a key."""
        with connected(self.move.source) as source:
            if self.may_set_identity:
                _set_full_identities(source)
            condition = f"{catalog.PUBLISHABLE} AND NOT ({catalog.HAS_NO_IDENTITY})"
            tables = ", ".join(
                f"ONLY {each}" for each in catalog.relations_where(source, condition)
            )
            source.run(f"CREATE PUBLICATION {self.move.name} {tables and 'FOR TABLE'} {tables}")
            definitions, marks = catalog.definition_digests(source), catalog.storage_marks(source)
            self.move.write_record(source, MoveRecord(definitions, storages=marks))

    def _create_slot(self, holder: SqlClient) -> str:
        """Return the name of the slot's snapshot, which lasts until the holder's next statement.

        PostgreSQL keeps WAL for a slot without limit, so there it is temporary during the copy.
        """
        announce(f"Creating the slot {self.move.name}, once the source's open writes have ended")
        slot = self.move.name if is_nodedb(holder) else f"{self.move.name}_copy TEMPORARY"
        command = f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput EXPORT_SNAPSHOT"
        try:
            return text_rows(holder, command)[0][2]
        except KeyboardInterrupt:
            holder.cancel()  # While it waits, the source does not notice a closed connection.
            raise

    def _subscribe(self, holder: SqlClient, database: str) -> None:
        name = self.move.name
        if not is_nodedb(holder):
            holder.run(f"SELECT pg_copy_logical_replication_slot('{name}_copy', '{name}', false)")
        self._may_be_subscribed = True
        with connected(self.move.cluster._replace(database=database)) as client:
            client.run(checks.subscription_statement(name, self.source_for_nodes))

    def _take_back(self, staging: StagingDatabase) -> None:
        move = self.move
        try:
            if self._may_be_subscribed:
                if through_failures(move.subscribed_database) == move.database:
                    return  # The rename has committed, and only its answer was lost.
                through_failures(move.unsubscribe)
                with connected(move.cluster) as client:
                    client.run(f"DROP DATABASE IF EXISTS {quoted_name(staging.name)} WITH (FORCE)")
                staging.is_left_behind = False
            move.clear_source()
        except (ConnectionFailed, SqlFailed, ImportStopped) as error:
            warn(f"the source may still have the slot {move.name}; --abandon removes it: {error}")


def _set_full_identities(source: SqlClient) -> None:
    source.run("SET lock_timeout = '2s'")  # The application queues behind a waiting ALTER TABLE.
    for table in catalog.relations_where(source, checks.KEYLESS):
        statement = f"ALTER TABLE {table} REPLICA IDENTITY FULL"
        try:
            source.run(statement)
        except SqlFailed as error:
            raise ImportStopped(f"at the source, {statement}: {error.whole_message}") from None
        announce(f"At the source: {statement}")
    source.run("RESET lock_timeout")

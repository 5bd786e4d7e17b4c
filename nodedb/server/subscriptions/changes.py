"""Applies the changes inside a remote transaction to the tables that are due to get them."""

from __future__ import annotations

import logging
from collections import defaultdict
from typing import TYPE_CHECKING, Final

from nodedb.server.subscriptions.pgoutput import BINARY, TEXT, UNCHANGED
from nodedb.server.subscriptions.target import ApplyTarget
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.triggers import is_active
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.errors import ObjectNotInPrerequisiteState, SqlError, UniqueViolation

if TYPE_CHECKING:
    from nodedb.server.subscriptions.local_session import LocalSession
    from nodedb.server.subscriptions.pgoutput import RemoteChange, RemoteRelation, RemoteTruncate
    from nodedb.server.subscriptions.progress import SubscriptionProgress

SHOWN_BYTES_MAX: Final = 64
"""Of each value that names a row in a message."""
_LOGGER: Final = logging.getLogger("nodedb.subscriptions")


class ChangeApplier:
    """For one stream. After a duplicate key, ``conflict`` is the statistic that counts it."""

    def __init__(self, local: LocalSession, progress: SubscriptionProgress) -> None:
        self.conflict = ""
        self._local = local
        self._progress = progress
        self._metadata = local.context.node.metadata
        self._relations: dict[int, RemoteRelation] = {}
        self._targets: dict[int, ApplyTarget] = {}
        self._catalog = self._metadata.catalog

    def define(self, relation: RemoteRelation) -> None:
        """Take a published table's present definition."""
        if self._relations.get(relation.id) != relation:
            self._relations[relation.id] = relation
            self._targets.pop(relation.id, None)

    async def change(self, change: RemoteChange, finish_lsn: int) -> None:
        """Change a row. As in PostgreSQL, a row that is missing is only logged and counted."""
        try:
            target = self._target(change.relation_id, finish_lsn)
            if target is None or await target.apply(change) or change.action == "INSERT":
                return
        except SqlError as error:
            if isinstance(error, UniqueViolation) and change.action != "DELETE":
                self.conflict = f"confl_{change.action.lower()}_exists"
            error.add_context(self._described(change))
            raise
        self._progress.counts[f"confl_{change.action.lower()}_missing"] += 1
        name = self._local.subscription.name
        _LOGGER.warning('subscription "%s" found no row for %s', name, self._described(change))

    async def truncate(self, message: RemoteTruncate, finish_lsn: int) -> None:
        """Truncate tables, never with CASCADE: the publisher lists all that it has truncated."""
        targets = (self._target(each, finish_lsn) for each in message.relation_ids)
        tables = [target.table for target in targets if target is not None]
        members = [m for each in tables for m in Hierarchy(self._catalog, each, 0).tables.values()]
        await self._local.check_before_truncating(members)
        by_owner = defaultdict(list)
        for table in tables:
            by_owner[table.owner].append(table)
        if len(by_owner) > 1 and not any(map(_has_truncate_trigger, members)):
            await self._truncate(tables, message)  # Together, for the foreign keys among them.
            return
        for owned in by_owner.values():
            with self._local.writing_to(owned[0]):
                await self._truncate(owned, message)

    async def _truncate(self, tables: list[Table], message: RemoteTruncate) -> None:
        names = ", ".join(map(self._local.rows_of, tables))
        await self._local.run(f"TRUNCATE {names}" + " RESTART IDENTITY" * message.restarts_identity)

    def _target(self, relation_id: int, finish_lsn: int) -> ApplyTarget | None:
        """Return where a change goes; None if the table is not subscribed, or its copy has it."""
        if self._catalog is not self._metadata.catalog:
            self._catalog = self._metadata.catalog
            self._targets.clear()
        if relation_id not in self._targets:
            remote = self._relations[relation_id]
            table = self._local_table(remote)
            if not self._progress.is_due(table.id, finish_lsn):
                return None
            self._targets[relation_id] = ApplyTarget(self._local, remote, table)
        return self._targets[relation_id]

    def _local_table(self, remote: RemoteRelation) -> Table:
        schema = self._catalog.schema(self._local.subscription.database_id, remote.schema)
        table = None if schema is None else self._catalog.relation(schema.id, remote.name)
        if not isinstance(table, Table):
            raise ObjectNotInPrerequisiteState(
                f'logical replication target relation "{remote}" does not exist'
            )
        return table

    def _described(self, change: RemoteChange) -> str:
        remote, row = self._relations[change.relation_id], change.old
        positions = remote.identity or range(len(remote.columns))
        names = ", ".join(remote.columns[at] for at in positions)
        values = ", ".join(_shown(row.kinds[at], row.values[at] or b"") for at in positions)
        return f'{change.action} of row ({names})=({values}) in relation "{remote}"'


def _has_truncate_trigger(table: Table) -> bool:
    return any("truncate" in t.events and is_active(t, is_replica=True) for t in table.triggers)


def _shown(kind: int, value: bytes) -> str:
    head, more = value[:SHOWN_BYTES_MAX], "..." * (len(value) > SHOWN_BYTES_MAX)
    if kind == TEXT:
        return head.decode(errors="ignore") + more
    if kind == BINARY:
        return f"\\x{head.hex()}{more}"
    return "unchanged" if kind == UNCHANGED else "null"

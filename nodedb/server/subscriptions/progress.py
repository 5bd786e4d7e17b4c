"""A worker's claim on a subscription, and the commits that it makes under that claim.

The worker writes a random token into the origin's record. Each of its commits locks that record,
checks the token, and writes the new position along with the rows. A successor's claim takes the
same lock, so it reads the outcome of every earlier commit, and no later one succeeds.
"""

from __future__ import annotations

import secrets
from collections import Counter
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from nodedb.session.execution.replication_records import ReplicationRecords
from nodedb.session.statements.ddl.ddl import change_catalog
from sql.catalog.descriptors.subscriptions import SubscribedTable
from sql.catalog.replication.replication_store import (
    OriginProgress,
    SubscriptionFailures,
    TableSync,
)

if TYPE_CHECKING:
    from nodedb.server.subscriptions.local_session import LocalSession
    from sql.ddl.environment import DdlEnvironment
    from sql.errors import SqlError


class Superseded(Exception):
    """The subscription or its owner was altered, or another worker has claimed it."""


class SubscriptionProgress:
    """The durable state of a subscription, as one attempt has read and written it."""

    def __init__(self, local: LocalSession) -> None:
        self.position = 0
        """All remote transactions that end by this LSN are durable here."""
        self.tables: dict[int, TableSync] = {}
        """By the local table's id."""
        self.failures = SubscriptionFailures(str(local.subscription.id))
        self.counts: Counter[str] = Counter()
        """What the open transaction adds to the statistics."""
        self._local = local
        self._subscription = local.subscription
        self._records = ReplicationRecords(local.context)
        self._token = secrets.randbits(62) + 1

    @property
    def uncopied(self) -> list[int]:
        """The ids of the tables that still need their first copy."""
        return [table_id for table_id, sync in self.tables.items() if sync.state == "d"]

    def is_due(self, table_id: int, finish_lsn: int) -> bool:
        """Tell whether a table takes the changes of a remote transaction."""
        sync = self.tables.get(table_id)
        if sync is None or sync.state == "d":
            return False
        return sync.state == "r" or finish_lsn >= sync.lsn

    async def claim(self) -> None:
        """Become the only worker that can commit, and read where the last one has stopped."""
        records, subscription = self._records, self._subscription
        await self._local.begin()
        origin = await records.lock(OriginProgress, subscription.origin_name)
        stored = await records.all(TableSync)
        failures = await records.all(SubscriptionFailures)
        catalog = self._local.context.catalog().snapshot
        if origin is None or catalog.get(subscription.id) != subscription:
            raise Superseded
        for each in catalog.users(subscription.id, SubscribedTable):
            first = TableSync(str(each.id), "d" if each.copy_data else "r")
            self.tables[each.table_id] = stored.get(first.name, first)
        for record in (*stored.values(), *failures.values()):
            if catalog.get(int(record.name)) is None:
                await records.delete(type(record), record.name)
        await records.put(replace(origin, worker=self._token))
        await self._local.commit()
        self.position = origin.remote_lsn
        self.failures = failures.get(self.failures.name, self.failures)

    async def commit_copy(self, table_id: int, sync: TableSync) -> None:
        """Commit copied rows together with their table's new state."""
        await self._check_claim()
        await self._records.put(sync)
        await self._local.commit()
        self.tables[table_id] = sync

    async def commit_position(self, position: int, *, has_changes: bool) -> None:
        """Commit applied rows together with the position after them.

        Without changes the position need not be stored, but the claim is checked all the same: a
        superseded worker must not have the publisher discard what its successor needs.
        """
        origin = await self._check_claim()
        ready = {
            table_id: replace(sync, state="r")
            for table_id, sync in self.tables.items()
            if sync.state == "s" and sync.lsn <= position
        }
        for sync in ready.values():
            await self._records.put(sync)
        if has_changes or ready:
            await self._records.put(replace(origin, remote_lsn=position))
        failures = self.failures
        if failures.message and position > (failures.finish_lsn or 0) and not self.uncopied:
            failures = await self._write_failures(
                failed_at=None, sqlstate=None, message=None, finish_lsn=None
            )
        elif self.counts:
            failures = await self._write_failures()
        await self._local.commit()
        self.position, self.failures = position, failures
        self.tables |= ready

    async def commit_failure(self, error: SqlError, finish_lsn: int | None) -> None:
        """Record an error, along with ``counts``."""
        await self._check_claim()
        failures = await self._write_failures(
            failed_at=self._local.context.now(),
            sqlstate=error.sqlstate,
            message=error_text(error),
            finish_lsn=finish_lsn,
        )
        await self._local.commit()
        self.failures = failures

    async def alter(self, **options: Any) -> None:
        """Change the subscription's definition with the next commit."""

        async def change(env: DdlEnvironment) -> str:
            if env.overlay.snapshot.get(self._subscription.id) != self._subscription:
                raise Superseded
            env.overlay.put(replace(self._subscription, **options))
            return "ALTER SUBSCRIPTION"

        await self._local.begin()
        await change_catalog(self._local.context, change, in_block=True)

    async def _check_claim(self) -> OriginProgress:
        await self._local.begin()
        origin = await self._records.lock(OriginProgress, self._subscription.origin_name)
        if origin is None or origin.worker != self._token or self._local.has_lost_rights:
            raise Superseded
        return origin

    async def _write_failures(self, **fields: Any) -> SubscriptionFailures:
        old = await self._records.lock(SubscriptionFailures, self.failures.name) or self.failures
        new = replace(old, counts=dict(self.counts + Counter(old.counts)), **fields)
        self.counts.clear()
        await self._records.put(new)
        return new


def error_text(error: SqlError) -> str:
    """Return an error with its detail, hint and context, on one line."""
    parts = {"": error.message, "DETAIL: ": error.detail, "HINT: ": error.hint}
    parts["CONTEXT: "] = error.where
    return "; ".join(label + text.replace("\n", ", ") for label, text in parts.items() if text)

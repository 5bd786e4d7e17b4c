"""Replication origins as SQL sees them, and the one from which a session replays.

A session holds its origin by an advisory lock that no SQL function can name. So the origin is
exclusive in the whole cluster, and is free again when the session or its node is gone.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.session.context.advisory_locks import ORIGIN_LOCKS
from nodedb.session.context.attachments import SESSION, Attachment
from nodedb.session.execution.replication_records import ReplicationRecords
from nodedb.session.statements.ddl.ddl import change_catalog
from nodedb.txn.buffer.origin import CommitOrigin
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.replication.replication_store import OriginProgress
from sql.ddl.replication.replication_store import lock_replication_store
from sql.errors import ObjectInUse, ObjectNotInPrerequisiteState, UndefinedObject, UniqueViolation

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction


class SessionOrigins(Attachment):
    """Implements ``sql.functions.replication_services.OriginServices``."""

    rank = 1
    lifetime = SESSION

    def __init__(self, session: SessionContext, before_effect: Callable[[], None]) -> None:
        self.selected: str | None = None
        self._selected_id = 0
        self._session = session
        self._before_effect = before_effect
        self._records = ReplicationRecords(session)

    async def create(self, name: str) -> int:
        """Create an origin; returns its id."""
        self._before_writing("pg_replication_origin_create()")
        await change_catalog(self._session, lock_replication_store, in_block=True)
        return await self.add(name)

    async def add(self, name: str) -> int:
        """Give a new origin the lowest free id. The caller has locked the store."""
        origins = await self._records.all(OriginProgress)
        if name in origins:
            index = "pg_replication_origin_roname_index"
            raise UniqueViolation(
                f'duplicate key value violates unique constraint "{index}"',
                detail=f"Key (roname)=({name}) already exists.",
                schema="pg_catalog",
                table="pg_replication_origin",
                constraint=index,
            )
        taken = {each.id for each in origins.values()}
        origin_id = next(number for number in count(1) if number not in taken)
        await self._records.put(OriginProgress(name, id=origin_id))
        return origin_id

    async def drop(self, name: str) -> None:
        """Drop an origin, unless a subscription would lose its progress by that."""
        self._before_writing("pg_replication_origin_drop()")
        if (subscription := self._subscription_of(name)) is not None:
            raise ObjectInUse(
                f'replication origin "{name}" belongs to subscription "{subscription.name}"'
            )
        await self._take(name, for_session=False)
        await self.remove(name)

    async def remove(self, name: str) -> None:
        """Drop an origin without any check."""
        await self._records.delete(OriginProgress, name)

    async def id_of(self, name: str) -> int | None:
        """Return an origin's id, None if there is no such origin."""
        origin = (await self._records.all(OriginProgress)).get(name)
        return None if origin is None else origin.id

    async def progress(self, name: str) -> int:
        """Return the remote LSN up to which an origin is replayed."""
        return (await self._named(name)).remote_lsn

    async def advance(self, name: str, lsn: int) -> None:
        """Set that LSN."""
        self._before_writing("pg_replication_origin_advance()")
        origin = await self._take(name, for_session=False)
        await self._records.put(replace(origin, remote_lsn=lsn, worker=0))

    async def dismiss_worker(self, name: str) -> None:
        """Keep an origin's present worker from committing anything after this transaction."""
        await self._records.dismiss_worker(name)

    # The session's own origin

    async def select(self, name: str) -> None:
        """Begin to replay from an origin."""
        if self._session.block.origin is not None:
            message = "cannot setup replication origin when one is already setup"
            raise ObjectNotInPrerequisiteState(message)
        self._before_effect()
        origin = await self._take(name, for_session=True)
        self.selected, self._selected_id = name, origin.id
        self.replay_at(0, 0)

    def deselect(self) -> None:
        """Stop replaying."""
        self._before_effect()
        self.replay_at(0, 0)
        self.selected = self._session.block.origin = None
        self._session.advisory_locks.release((ORIGIN_LOCKS, self._selected_id), shared=False)

    def replay_at(self, lsn: int, commit_time: int) -> None:
        """Have the commits that write anything move the selected origin up to an LSN."""
        assert self.selected is not None
        self._session.note_effect()
        block = self._session.block
        block.origin = CommitOrigin(self.selected, lsn, commit_time)
        if lsn:
            block.attached.add(self)
        elif self in block.attached:
            block.attached.remove(self)
        self._session.settings.set_replaying(is_replaying=bool(lsn))

    async def write_records(self, transaction: Transaction) -> None:
        """Add the origin's progress to a transaction that has written something."""
        if not transaction.has_changes:
            return
        replayed = self._session.block.origin
        assert replayed is not None
        origin = await self._records.lock(OriginProgress, replayed.name)
        if origin is None:
            raise _missing(replayed.name)
        if origin.remote_lsn < replayed.lsn:
            await self._records.put(replace(origin, remote_lsn=replayed.lsn))

    async def _named(self, name: str) -> OriginProgress:
        origin = (await self._records.all(OriginProgress)).get(name)
        if origin is None:
            raise _missing(name)
        return origin

    async def _take(self, name: str, *, for_session: bool) -> OriginProgress:
        """Keep others from an origin, during the session or the transaction. Raises 55006."""
        session, origin = self._session, await self._named(name)
        subscription = self._subscription_of(name)
        is_active = name == self.selected or (subscription is not None and subscription.enabled)
        if is_active or not await session.advisory_locks.take(
            (ORIGIN_LOCKS, origin.id),
            session.block.ensure_transaction(session.query_start),
            shared=False,
            transaction=not for_session,
            wait=False,
        ):
            raise ObjectInUse(f"replication origin with ID {origin.id} is already active")
        return origin

    def _subscription_of(self, name: str) -> Subscription | None:
        subscriptions = self._session.catalog().snapshot.all(Subscription)
        return next((each for each in subscriptions if each.origin_name == name), None)

    def _before_writing(self, function: str) -> None:
        self._before_effect()
        self._session.check_writable(function)


def _missing(name: str) -> UndefinedObject:
    return UndefinedObject(f'replication origin "{name}" does not exist')

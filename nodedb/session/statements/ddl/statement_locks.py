"""The locks of one DDL statement, across the attempts that it takes to plan it.

An attempt that has had to wait for a lock ends with ``LookAgain``, and keeps what it has locked.
The locks that the last attempt has not asked for again are released.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_EXCLUSIVE, ACCESS_SHARE, SHARE, SHARE_UPDATE_EXCLUSIVE
from nodedb.kv.metadata.claims import Claim, object_resource
from nodedb.session.execution import constraints, tables_in_use
from nodedb.session.statements.ddl import schema_rows
from nodedb.session.statements.ddl.lock_modes import LOCK_MODES
from nodedb.txn.locking.table_locks import Taken, is_weak
from sql.catalog.descriptor import FIRST_USER_ID
from sql.catalog.temporary import is_temporary_of
from sql.errors import ObjectInUse

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table


class LookAgain(Exception):
    """The statement has waited for a lock: it must be planned again, from its names on."""


class OutdatedByPause(LookAgain):
    """The catalog has changed while the statement let others run, which is no conflict."""


def _table_claims(table_id: int, mode: int) -> list[Claim]:
    if mode < SHARE_UPDATE_EXCLUSIVE:
        return [Claim(table_id, mode)]
    return [Claim(table_id, mode), Claim(object_resource(table_id), SHARE_UPDATE_EXCLUSIVE)]


class StatementLocks:
    """Implements ``sql.ddl.services.DdlLocks``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._seen = session.node.metadata.catalog
        """The catalog when the attempt began."""
        self._claimed: set[Claim] = set()
        self._taken: set[Claim] = set()
        self._early: dict[Claim, Taken] = {}
        """The locks that the attempt holds before it has come to them (PROTOCOL rule 171)."""
        self._has_given_back = False
        """Then none is taken early again: each release could outdate the next attempt."""

    async def lock_table(self, table_id: int, mode: str) -> None:
        """Lock a relation until the transaction ends; ``LookAgain`` as in ``lock``.

        Its descriptor too, against who changes that without the relation's lock (GRANT), unless the
        mode is one of readers and writers of rows.
        """
        await self.lock_all(_table_claims(table_id, LOCK_MODES[mode]))

    async def announce_drop(self, relation_ids: Iterable[int], dropped_ids: Iterable[int]) -> None:
        """Take early what a drop is going to lock: relations, and the descriptors that go."""
        wanted = [claim for each in relation_ids for claim in _table_claims(each, ACCESS_EXCLUSIVE)]
        wanted += [Claim(object_resource(each), ACCESS_EXCLUSIVE) for each in dropped_ids]
        await self.lock_early(wanted)

    async def exclude_writers_if_empty(self, table: Table) -> bool:
        """Lock a table in SHARE mode if it has neither rows nor writers; tell whether it has."""
        with tables_in_use.reading_newest(self._session):
            if await schema_rows.has_rows(self._session, table):
                return False
        transaction, claim = self._session.block.transaction, Claim(table.id, SHARE)
        assert transaction is not None
        table_locks = self._session.node.transactions.table_locks
        if await table_locks.take(transaction, *claim, waits=False) is Taken.NOT:
            return False
        self._taken.add(claim)
        self._claimed.add(claim)
        return True

    async def lock_object(self, descriptor_id: int, *, to_drop: bool = False) -> None:
        """Lock a descriptor until the transaction ends; ``LookAgain`` as in ``lock``."""
        mode = ACCESS_EXCLUSIVE if to_drop else SHARE_UPDATE_EXCLUSIVE
        await self.lock(Claim(object_resource(descriptor_id), mode))

    async def keep_role(self, role_id: int) -> None:
        """Keep a role that rows are going to name from being dropped; may raise ``LookAgain``."""
        if role_id >= FIRST_USER_ID:
            await self.lock(Claim(object_resource(role_id), ACCESS_SHARE))

    def require_unused(self, table: Table, command: str) -> None:
        """Refuse a command on a table while deferred checks of its rows wait (55006)."""
        tables_in_use.check_not_in_use(self._session, table, command)
        if constraints.are_waiting(self._session, table.id):
            raise ObjectInUse(
                f'cannot {command} "{table.name}" because it has pending trigger events'
            )

    async def lock_all(self, wanted: list[Claim]) -> None:
        """Do as ``lock`` for each in turn. Those that are free cost one request together."""
        await self.lock_early(wanted)
        for claim in wanted:
            await self.lock(claim)

    async def lock_early(self, wanted: list[Claim]) -> None:
        """Take the global locks that ``lock`` is about to be asked for, as far as they are free."""
        transaction, manager = self._session.block.transaction, self._session.node.transactions
        if manager.table_locks.global_client is None or self._has_given_back:
            return
        assert transaction is not None
        missing = [
            claim
            for claim in dict.fromkeys(wanted)
            if not (manager.locks.holds(transaction, *claim) or self._is_local(claim))
        ]
        if len(missing) > 1:
            seen_index = self._seen.schema_version
            taken = await manager.table_locks.take_free(transaction, missing, seen_index)
            self._early.update(zip(missing, taken, strict=False))

    async def lock(self, claim: Claim) -> None:
        """Take a lock until the transaction ends.

        Raises ``LookAgain`` when it had to wait for it: who held it may have changed what the
        statement has looked up. The lock is held then.

        What this transaction has created is locked in this process only (PROTOCOL rule 53).
        """
        transaction, manager = self._session.block.transaction, self._session.node.transactions
        assert transaction is not None
        locks = manager.locks
        self._claimed.add(claim)
        if claim in self._early:
            taken = self._early.pop(claim)
        elif locks.holds(transaction, *claim):
            return
        elif self._is_local(claim) and locks.try_acquire(transaction, *claim):
            taken = Taken.FREE
        else:
            self._release_early()
            seen_index, is_private = self._seen.schema_version, self._is_private(claim)
            taken = await manager.table_locks.take(
                transaction, *claim, seen_index=seen_index, is_private=is_private
            )
        self._taken.add(claim)
        if taken is Taken.AFTER_OTHERS or self._has_changed(claim):
            self._release_early()
            raise LookAgain

    def _is_local(self, claim: Claim) -> bool:
        """Tell whether this process grants a lock by itself even in a cluster."""
        overlay = self._session.block.overlay
        is_own = overlay is not None and overlay.has_created(claim.object_id)
        return is_own or is_weak(*claim) or self._is_private(claim)

    def _is_private(self, claim: Claim) -> bool:
        return isinstance(claim.resource, int) and is_temporary_of(
            self._seen.get(claim.resource), self._session.process_id
        )

    def _release_early(self) -> None:
        transaction = self._session.block.transaction
        while self._early and transaction is not None:
            claim, _ = self._early.popitem()
            self._has_given_back = True
            self._session.node.transactions.table_locks.release(transaction, *claim)

    def _has_changed(self, claim: Claim) -> bool:
        """Tell whether a relation was changed while the attempt waited for a global lock.

        Or got a dependent, under a weak lock of which the global lock manager knows nothing.
        """
        node, resource = self._session.node, claim.resource
        if not isinstance(resource, int):
            return False
        return node.metadata.catalog.get(resource) is not self._seen.get(resource) or (
            claim.mode == ACCESS_EXCLUSIVE
            and node.metadata.is_needed_since(resource, self._seen.schema_version)
        )

    def begin_attempt(self) -> None:
        """Forget what the last attempt has asked for; what it has locked stays locked."""
        self._seen = self._session.node.metadata.catalog
        self._release_early()
        self._claimed.clear()

    def release_unclaimed(self) -> None:
        """Let go of what only attempts in vain have locked: the name means something else now."""
        transaction = self._session.block.transaction
        assert transaction is not None
        self._release_early()
        for claim in self._taken - self._claimed:
            self._session.node.transactions.table_locks.release(transaction, *claim)


class NotedLocks(StatementLocks):
    """For a statement that is only tried out, and then undone: it notes locks as ``claims``."""

    def __init__(self, session: SessionContext) -> None:
        super().__init__(session)
        self.claims: list[Claim] = []

    async def lock_early(self, wanted: list[Claim]) -> None:
        """Leave all to ``lock``."""

    async def lock(self, claim: Claim) -> None:
        """Note a lock."""
        self.claims.append(claim)

"""Lets the transactions that have only read outlive their process's epoch (PROTOCOL rule 149).

A process that is short of CPU may be fenced amid a pg_dump. The dump keeps its snapshot, its
cursors and its entries in the local lock table, although the cluster no longer respects those. It
begins no statement on rows and does not commit until the process has a new epoch. It then goes on
if no DDL has touched its relations meanwhile, and fails with 40001 otherwise.

A statement that is already running goes on reading at its snapshot. That is safe without locks,
because a group refuses to read versions or storage that it has removed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.client import WithoutConnection
from nodedb.txn.locking import read_locks

if TYPE_CHECKING:
    from nodedb.runtime.timers import Timer
    from nodedb.session.context.context import SessionContext
    from nodedb.session.manager import SessionManager
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.transaction import Transaction
    from sql.catalog.snapshot import CatalogSnapshot

SPARED_SECONDS_MAX: Final = 30.0
"""Without a new epoch by then, the readers fail like the other transactions."""


class SparedReaders:
    """Chooses the readers when an epoch ends, and judges them when the next one begins."""

    def __init__(self, node: SessionManager, liveness: Liveness) -> None:
        self._node = node
        self._manager = node.transactions
        self._liveness = liveness
        self._catalog = node.metadata.catalog
        """The last catalog that was made while this process's locks counted."""
        self._timer: Timer | None = None

    def attach(self) -> None:
        """Follow the epochs: before the transaction manager at an end, after it at a beginning."""
        self._liveness.on_end.insert(0, self._spare)
        self._liveness.on_begin.append(self._judge)
        self._node.metadata.on_catalog_change.append(self._follow_catalog)

    def _follow_catalog(self, catalog: CatalogSnapshot) -> None:
        epoch = self._manager.epoch
        if epoch and not self._liveness.has_ended(epoch):
            self._catalog = catalog

    def _spare(self) -> None:
        manager = self._manager
        if not manager.epoch or manager.replicator.replicas[METADATA_GROUP].core.is_withdrawn:
            return  # A withdrawn replica may have given its statements a damaged catalog.
        for session in self._node.sessions.local.values():
            transaction = session.block.transaction
            if transaction is not None and self._only_reads(session, transaction):
                transaction.has_lost_locks = True
                manager.spared[transaction] = Waiter()
        if manager.spared:
            self._timer = self._node.timers.later(SPARED_SECONDS_MAX, self._judge)
            _ = self._liveness.may_serve  # This asks for the new epoch.

    def _only_reads(self, session: SessionContext, transaction: Transaction) -> bool:
        block = session.block
        has_begun = block.state == "open" and (block.is_touched or session.is_running)
        return (
            (has_begun or bool(transaction.held))
            and transaction.is_active
            and transaction.epoch == self._manager.epoch
            and transaction.waiting is None
            and (session.settings.is_read_only or not transaction.has_other_effects)
            and session.attached.find(WithoutConnection) is None
            and not block.is_placed
            and block.relations_read() is not None
        )

    def _judge(self) -> None:
        manager = self._manager
        if self._timer is not None:
            self._timer.cancel()
        verdicts = {each: self._may_go_on(each) for each in manager.spared if each.is_active}
        self._timer, self._catalog = None, self._node.metadata.catalog
        spared, manager.spared = manager.spared, {}
        for transaction in filter(verdicts.get, verdicts):
            transaction.epoch, transaction.has_lost_locks = manager.epoch, False
            if transaction.participants is not None:
                transaction.participants.epoch = manager.epoch
        for transaction, judged in spared.items():
            if transaction.is_active and transaction.has_lost_locks:
                manager.take_locks_away(transaction)
            judged.set_result(None)

    def _may_go_on(self, transaction: Transaction) -> bool:
        locks = self._manager.locks
        relations = read_locks.relations_read(locks, transaction)
        return (
            self._manager.epoch > 0
            and relations is not None
            and not any(locks.holders(each, ACCESS_SHARE) for each in relations)
            and read_locks.are_unchanged(relations, self._catalog, self._node.metadata.catalog)
        )

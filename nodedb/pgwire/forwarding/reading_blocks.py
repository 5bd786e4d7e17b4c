"""Brings a forwarded block that has only read back to its gateway (PROTOCOL rule 149).

Such a block is little more than a snapshot and some table locks. Its upstream describes it at the
end of each batch, so the gateway can go on with it if the upstream is lost. A cursor's position
cannot be described, so the gateway also takes the block back before it opens one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.context import roles
from nodedb.session.peers.message import ReadingBlock, SettingsState
from nodedb.session.peers.retry import budget_seconds
from nodedb.session.statements.transaction_control.snapshots import read_as_of
from nodedb.txn.locking import read_locks
from sql.errors import QueryCanceled, SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.forwarding.home_losses import HomeBatch
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.forwarding import Forwarding
    from sql.catalog.snapshot import CatalogSnapshot


def describe(session: SessionContext, told_version: int) -> ReadingBlock | None:
    """Describe an upstream's open block to a gateway that has a version of its variables."""
    block, settings, transaction = session.block, session.settings, session.block.transaction
    if (
        transaction is None
        or transaction.has_other_effects
        or block.read_timestamp
        or session.has_on_commit_tables
        or any(session.portals)  # The unnamed one is replaced by the next statement.
        or (relations := block.relations_read()) is None
    ):
        return None
    variables = None
    if settings.version != told_version:
        variables = settings.export(), session.session_user_id, session.user_id
    return ReadingBlock(
        block.started_at,
        block.has_snapshot,
        transaction.snapshot if transaction.is_snapshot else 0,
        settings.is_serializable,
        relations,
        block.export_savepoints() if block.in_subtransaction else None,
        variables,
    )


class ReadingCopy:
    """What a gateway knows of its session's forwarded block."""

    __slots__ = ("_catalog", "_forwarding", "_last_catalog", "_session", "_variables", "block")

    def __init__(self, session: SessionContext, forwarding: Forwarding) -> None:
        self._session = session
        self._forwarding = forwarding
        self.block: ReadingBlock | None = None
        """None unless the block could go on here."""
        self._variables: tuple[SettingsState, int, int] | None = None
        self._catalog: CatalogSnapshot | None = None
        """One from before the block took its locks and its snapshot."""
        self._last_catalog: CatalogSnapshot | None = None
        """The one at the last description, for a block that the next batch may chain to it."""

    def as_base(self) -> tuple[ReadingBlock, CatalogSnapshot]:
        """Return the block with its variables, and a catalog from before it, for a journal."""
        assert self.block is not None
        assert self._catalog is not None
        return replace(self.block, variables=self._variables), self._catalog

    def begin(self) -> None:
        """Note that a block is about to leave."""
        self._catalog, self._variables = self._session.node.metadata.catalog, None

    def take(self, block: ReadingBlock | None) -> None:
        """Take the upstream's latest description. After None, the block stays there to its end."""
        if block is None or self._catalog is None:
            self.block = self._catalog = self._last_catalog = None
            return
        if (last := self.block) is not None and (
            last.started_at != block.started_at or not (last.relations or last.snapshot)
        ):
            self._catalog = self._last_catalog
        self._last_catalog = self._session.node.metadata.catalog
        self.block, self._variables = block, block.variables or self._variables

    async def resume(self, batch: HomeBatch) -> bool:
        """Go on with the block in this process, before a batch. False: nothing was done."""
        node = self._session.node
        try:
            await self._until_served(batch)
        except SqlError as error:
            if isinstance(error, QueryCanceled):
                batch.cancel = error
            return False
        block, catalog, locks = self.block, self._catalog, node.transactions.locks
        if (
            block is None
            or catalog is None
            or not all(locks.is_free(each, ACCESS_SHARE) for each in block.relations)
            or not read_locks.are_unchanged(block.relations, catalog, node.metadata.catalog)
        ):
            return False
        self.take(None)
        self._adopt(block, catalog)
        return True

    async def _until_served(self, batch: HomeBatch) -> None:
        """Wait for a timestamp and for the lease, within the rest of the batch's time."""
        session = self._session
        timeouts, limit_ms = session.timeouts, session.settings.statement_timeout_ms
        # A block that has changed its settings may have a longer limit than is known here.
        if limit_ms and self._variables is None:
            timeouts.waited_ms = int((self._forwarding.clock.monotonic() - batch.started_at) * 1000)
            timeouts.start_statement(limit_ms)
        try:
            await session.node.transactions.catch_up(session.interrupts)
            await self._forwarding.retry.until_served(budget_seconds(limit_ms), session.interrupts)
        finally:
            timeouts.stop_statement()

    def _adopt(self, reading: ReadingBlock, catalog: CatalogSnapshot) -> None:
        session = self._session
        if self._variables is not None:
            variables, session_user_id, user_id = self._variables
            defaults = session.settings.export().defaults
            session.settings.restore(replace(variables, defaults=defaults))
            roles.continue_as(session, session_user_id, user_id)
        session.block.forwarded_state = "idle"
        adopt_reading(session, reading, catalog)


def adopt_reading(
    session: SessionContext, reading: ReadingBlock, catalog: CatalogSnapshot | None
) -> None:
    """Open a block as it is described. ``catalog`` is one from before its snapshot, if known."""
    block = session.block
    block.adopt(reading.started_at, has_snapshot=reading.has_snapshot)
    transaction = block.transaction
    assert transaction is not None
    for relation_id in reading.relations:
        session.node.transactions.locks.impose(transaction, relation_id, ACCESS_SHARE)
    if reading.snapshot:
        read_as_of(session, reading.snapshot, catalog)
        block.first_catalog = catalog or block.first_catalog
        # The read set has stayed at the upstream, so a later write cannot be validated.
        transaction.has_unchecked_reads = reading.is_serializable
    block.adopt_savepoints(reading.savepoints or ())

"""The upstream's notes for its gateway's journal (``nodedb.pgwire.forwarding.journal``)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.context.attachments import TableMutex
from nodedb.session.peers.message import BlockNote
from sql.errors import SqlError
from sql.functions.draws import DrawTape

if TYPE_CHECKING:
    from nodedb.session.context.block import SavepointMark
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.transaction import Transaction

_PASSING_ERRORS: Final = ("57014", "55P03", "40", "53")
"""Cancels and timeouts, locks that were not free, conflicts, and lack of resources."""


class BlockNotes:
    """Describes each batch of one forwarded session's blocks, by what is new since the last."""

    __slots__ = (
        "_give_back_count", "_held_count", "_is_error_passing", "_savepoint", "_session",
        "_settings_version", "_snapshot", "_transaction_id", "_write_count", "tape",
    )  # fmt: skip

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self.tape = session.draws = DrawTape()
        self._transaction_id = self._held_count = self._give_back_count = 0
        self._snapshot = self._write_count = self._settings_version = 0
        self._savepoint: SavepointMark | None = None
        self._is_error_passing = False

    def start(self, transaction: Transaction) -> None:
        """Begin with a transaction of which the gateway knows all that it has done so far."""
        self._transaction_id = transaction.id
        self._held_count = self._give_back_count = self._snapshot = self._write_count = 0
        self._settings_version = self._session.settings.version
        self._savepoint, self._is_error_passing = self._session.block.innermost_savepoint, False

    def note_error(self, error: Exception) -> None:
        """Note why the batch fails."""
        self._is_error_passing = (
            isinstance(error, SqlError)
            and error.sqlstate.startswith(_PASSING_ERRORS)
            and not any(self._session.portals)  # No rollback takes a cursor's movement back.
        )

    @property
    def would_unlock(self) -> bool:
        """Tell whether an error would release row locks that the journal has, without a record."""
        block = self._session.block
        savepoint, transaction = block.innermost_savepoint, block.transaction
        if savepoint is None or transaction is None or type(transaction.held) is not list:
            return False
        released = transaction.held[savepoint.mark.locks : self._held_count]
        return any(type(getattr(each, "key", each)) is bytes for each in released)

    def describe(self, transaction: Transaction, shown: int) -> BlockNote | None:
        """Describe the batch that is ending; None if the block cannot run again.

        ``shown`` is at or above every commit that the batch has seen.
        """
        held, block, participants = transaction.held, self._session.block, transaction.participants
        if transaction.id != self._transaction_id or not transaction.is_active:
            return None
        if type(held) is not list:
            return None  # Its locks have spilled.
        rows, relations, holder, has_all_rows, snapshot = [], [], None, False, shown
        if participants is not None and participants.give_back_count != self._give_back_count:
            self._give_back_count, self._held_count = participants.give_back_count, 0
            has_all_rows = True
        added = held[self._held_count :]
        for each in added:
            key = getattr(each, "key", each)  # A ``StrongerLock`` names its row.
            if type(key) is int:
                relations.append(key)
            elif type(key) is bytes and participants is not None and key in participants.modes:
                rows.append((key, participants.places[key], participants.modes[key]))
        self._held_count, write_count = len(held), len(transaction.buffer.undo)
        if participants is not None:
            if leases := participants.lock_leases:
                holder = participants.id, transaction.epoch, participants.began, leases
                participants.is_journaled = True
            if transaction.is_snapshot:
                snapshot = transaction.snapshot
            elif participants.replayed_at:
                snapshot = participants.replayed_at
            elif (
                participants.snapshot != self._snapshot
                and len(added) == len(relations)
                and write_count == self._write_count
                and self._session.settings.version == self._settings_version
                and not block.attached
            ):
                # It leaves only its answer. Other batches may keep what they have read later.
                snapshot = participants.snapshot
            self._snapshot = participants.snapshot
        self._settings_version = self._session.settings.version
        savepoint, is_void = block.innermost_savepoint, False
        if self._is_error_passing:
            self._is_error_passing, is_void = False, savepoint is self._savepoint
        self._savepoint, self._write_count = savepoint, write_count
        client = self._session.node.transactions.table_locks.global_client
        advisory, has_other_locks = None, client is None or block.overlay is not None
        if client is not None and (granted := client.granted.get(transaction)):
            locks = [(each, mode) for each, mode in granted if type(each) is tuple]
            advisory = (transaction.epoch, locks) if locks else None
            is_for_ddl = block.overlay is not None and block.attached.find(TableMutex) is None
            if len(locks) < len(granted) and not is_for_ddl:
                return None  # LOCK TABLE serves as a mutex, which no other run can inherit.
        return BlockNote(
            block.started_at,
            snapshot,
            holder,
            rows,
            relations,
            has_all_rows,
            self.tape.drawn,
            transaction.is_snapshot,
            savepoint is not None,
            has_other_locks,
            advisory,
            transaction.number,
            is_void,
        )

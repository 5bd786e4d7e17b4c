"""What DDL writes besides descriptors and rows: cleared storages, and the values of sequences."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.keys import index_prefix, storage_prefix, vshard_of_key
from nodedb.session.context.attachments import Callbacks
from nodedb.session.execution.large_objects import newest_rows
from nodedb.storage.codecs.long_values import chunks_prefix
from nodedb.txn import run_records
from nodedb.txn.sequences.sequences import sequence_key
from sql.catalog.descriptor import Sequence
from sql.catalog.large_objects import find_store

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Index, Table
    from sql.executor.large_objects import ObjectRows


class StorageChanges:
    """Implements ``sql.ddl.services.DdlStorage``."""

    def __init__(self, session: SessionContext) -> None:
        self._session = session

    async def clear_storage(self, storage_id: int) -> None:
        """Drop a storage's rows when the transaction commits."""
        self._clear(storage_prefix(storage_id))

    async def drop_index_entries(self, table: Table, index: Index) -> None:
        """Drop an index's entries when the transaction commits."""
        self._clear(index_prefix(table.storage_id, index.index_id))

    def _clear(self, prefix: bytes) -> None:
        transaction = self._session.block.transaction
        assert transaction is not None
        transaction.buffer.cleared.append(prefix)

    def note_succession(self, table: Table) -> None:
        """Delete a key that never exists, so that the commit has rows and their timestamp.

        With one log, a snapshot is the last commit of rows, which must not be older.
        """
        transaction, key = self._session.block.transaction, chunks_prefix(table.storage_id)
        assert transaction is not None
        transaction.buffer.put(key, b"", vshard_of_key(key, table.home))

    async def begin_sequence(self, sequence: Sequence, value: int, *, is_called: bool) -> None:
        """Give a new storage its running value: in memory, until the transaction commits."""
        callbacks = self._session.block.attached.ensure(Callbacks)
        sequences, storage_id = self._session.node.sequences, sequence.storage_id
        sequences.begin(sequence, value, is_called=is_called)
        callbacks.on_rollback.append(lambda: sequences.forget(storage_id))
        callbacks.before_commit.append(lambda: self._write_sequence(sequence.id, storage_id))
        callbacks.on_commit.append(lambda: sequences.publish(storage_id))

    def _write_sequence(self, sequence_id: int, storage_id: int) -> None:
        """Write a sequence's value with the transaction, if it still has that storage."""
        block = self._session.block
        assert block.transaction is not None
        overlay, sequences = block.ensure_overlay(), self._session.node.sequences
        found = overlay.get(sequence_id)
        if not isinstance(found, Sequence) or found.storage_id != storage_id:
            return
        if not (overlay.has_created(sequence_id) and sequences.leave_unwritten(found)):
            block.transaction.buffer.put(*sequences.write(storage_id))

    async def clear_sequence(self, storage_id: int) -> None:
        """Forget a running value when the transaction commits."""
        sequences = self._session.node.sequences
        self._clear(sequence_key(storage_id))
        callbacks = self._session.block.attached.ensure(Callbacks)
        callbacks.on_commit.append(lambda: sequences.forget(storage_id))

    async def sequence_state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        return await self._session.node.sequences.read(sequence)

    async def large_objects(self, database_id: int) -> ObjectRows | None:
        """Return a database's large objects as they are now; None if it never had any."""
        tables = find_store(self._session.block.ensure_overlay().snapshot, database_id)
        if tables is None:
            return None
        self._session.end_command()
        return await newest_rows(self._session, tables)

    def delete_run(self, schedule_id: int, run_id: int) -> None:
        """Take a run out of a schedule's history when the transaction commits."""
        assert self._session.block.transaction is not None
        run_records.delete_run(self._session.block.transaction, schedule_id, run_id)

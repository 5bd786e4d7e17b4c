"""The services that a session offers to SQL functions.

Variables, sequences, advisory locks, other sessions, timers.
"""

from __future__ import annotations

from contextlib import nullcontext
from functools import cached_property
from typing import TYPE_CHECKING

from nodedb.derived.vectors.graphs import VectorGraphs
from nodedb.derived.vectors.search import GraphSearch
from nodedb.runtime.waiter import Waiter
from nodedb.session import running
from nodedb.session.context import holdings
from nodedb.session.context.assignment import assign, check_examine
from nodedb.session.context.progress import Sleeping
from nodedb.session.context.transaction_id import has_transaction_id
from nodedb.session.execution.cursors import current_key
from nodedb.session.large_objects import SessionLargeObjects
from nodedb.session.programs.calling import SessionPrograms
from nodedb.session.statements import maintenance, relation_check, system_rows
from nodedb.session.statements.admin import backends
from nodedb.session.statements.admin.alter_system import reload_conf
from nodedb.session.statements.ddl.ddl import newest_sequence, open_sequence
from nodedb.session.statements.ddl.definition_ceilings import charge_definition
from nodedb.session.statements.transaction_control import snapshots, status
from nodedb.session.statements.views import activity_rows, statement_rows, table_rows
from nodedb.session.statements.views.database_rows import reset_everywhere
from nodedb.session.statements.views.sizes import stored_bytes
from sql.catalog.descriptor import Sequence
from sql.ddl.extensions.members import dump_rows_of
from sql.errors import FeatureNotSupported, ObjectNotInPrerequisiteState

if TYPE_CHECKING:
    from collections.abc import Sequence as SequenceOf
    from contextlib import AbstractContextManager

    from nodedb.session.context.attachments import Attachment
    from nodedb.session.context.context import SessionContext
    from nodedb.session.programs.call_stack import CallStack
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.searches.nearest import VectorSource
    from sql.functions.context import ExecutionContext, VersionCounts
    from sql.functions.replication_services import OriginServices, PublisherConnection
    from sql.functions.slot_services import SlotServices
    from sql.types.base import Datum, Row


class Services:
    """One session's services. Implements ``sql.functions.context.SessionServices``."""

    _host: CallStack | None = None

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self.client_address = session.client.address
        self.client_port = session.client.port
        self.server_address = session.client.server_address

    @property
    def process_id(self) -> int:
        """The backend's process id."""
        return self._session.process_id

    @property
    def query_text(self) -> str:
        """What the client has sent, which may be several statements."""
        return self._session.query_text

    @property
    def user_name(self) -> str:
        """Name of the current role."""
        role = self._session.catalog().snapshot.role_by_id(self._session.user_id)
        return role.name if role is not None else str(self._session.user_id)

    @property
    def session_user_name(self) -> str:
        """Name of the role that logged in."""
        role = self._session.catalog().snapshot.role_by_id(self._session.session_user_id)
        return "" if role is None else role.name

    def system_user(self) -> str:
        """Return how the client was authenticated, and as whom; "" if it was trusted."""
        return self._session.client.system_user

    # Stored programs

    @cached_property
    def programs(self) -> SessionPrograms:
        """What runs users' routines and triggers."""
        programs = SessionPrograms(self._session, running.run)
        self._host = programs.host
        return programs

    def _before_effect(self) -> None:
        """Tell a program whose expression calls a function that does more than compute."""
        if self._host is not None:
            self._host.before_effect()

    @cached_property
    def large_objects(self) -> SessionLargeObjects:
        """The large objects of its database."""
        return self._session.attached.add(SessionLargeObjects(self._session, Services))

    @cached_property
    def slots(self) -> SlotServices:
        """What works with replication slots."""
        from nodedb.session.statements.replication.slot_functions import SessionSlots  # noqa: PLC0415  seldom needed

        return SessionSlots(self._session, self._before_effect)

    @cached_property
    def origins(self) -> OriginServices:
        """The replication origins of the database."""
        from nodedb.session.statements.replication.origins import SessionOrigins  # noqa: PLC0415  seldom needed

        return SessionOrigins(self._session, self._before_effect)

    async def connect_publisher(
        self, subscription: Subscription, user: str, *, needs_password: bool
    ) -> PublisherConnection:
        """Log in at a subscription's publisher, by default as ``user``. Raises 08006 and 2F003."""
        from nodedb.session.foreign.publisher import connect_publisher  # noqa: PLC0415  seldom needed

        return await connect_publisher(
            subscription.conninfo,
            self._session.interrupts,
            application_name=subscription.name,
            user=user,
            needs_password=needs_password,
        )

    # Variables

    def get_setting(self, name: str) -> str | None:
        """Return a variable's SHOW text, None when unknown."""
        check_examine(self._session, name)
        return self._session.settings.find(name)

    def custom_settings(self) -> dict[str, str]:
        """Return the variables of the application, such as ``app.tenant``."""
        return self._session.settings.custom()

    def set_setting(self, name: str, value: str | None, *, local: bool) -> str:
        """SET a variable, to its default with None; returns the new SHOW text."""
        self._before_effect()
        self._session.block.ensure_transaction(self._session.query_start)
        assign(self._session, name, value, local=local)
        if self._host is not None:
            self._host.refresh()
        return self._session.settings.show(name)

    # Sequences

    async def nextval(self, sequence: Sequence) -> int:
        """Advance a sequence."""
        if not sequence.temporary_session:
            self._session.check_writable("nextval()")
        if (tentative := self._session.sequence_values.tentative) is not None:
            return tentative(sequence)
        sequence = await open_sequence(self._session, sequence)
        session, sequences = self._session, self._session.node.sequences
        session.block.note_other_effects()
        if sequences.is_shared(sequence):
            draws, storage_id = session.draws, sequence.storage_id or sequence.id
            if draws is None or (earlier := draws.earlier(storage_id)) is None:
                keeper = sequences.keeper_of(sequence)
                value = await session.sequence_values.draw(sequence, keeper, session.interrupts)
            else:
                value = int(earlier)
            if draws is not None:
                draws.note(storage_id, value)
        else:
            value = await sequences.next_value(sequence)
        session.sequence_values.note(sequence, value)
        return value

    def drawing(self, sequence_ids: tuple[int, ...], rows: int) -> AbstractContextManager[None]:
        """Have the values for a batch of rows asked for together."""
        values = self._session.sequence_values
        return values.drawing(sequence_ids, rows) if values.tentative is None else nullcontext()

    def currval(self, sequence: Sequence) -> int:
        """Return the session's last value."""
        return self._session.sequence_values.current(sequence)

    def lastval(self) -> int:
        """Return the last value of any sequence, which is still there and may be read."""
        catalog = self._session.catalog()
        last = self._session.sequence_values.last
        sequence = None if last is None else catalog.relation_by_id(last[0])
        if last is None or not isinstance(sequence, Sequence):
            raise ObjectNotInPrerequisiteState("lastval is not yet defined in this session")
        catalog.check_privilege(sequence, "Ur")
        return last[1]

    async def setval(self, sequence: Sequence, value: int, *, is_called: bool) -> int:
        """Set a sequence's value."""
        if not sequence.temporary_session:
            self._session.check_writable("setval()")
        sequence = await open_sequence(self._session, sequence)
        self._session.block.note_other_effects()
        await self._session.before_outside_effect()
        await self._session.node.sequences.set_value(sequence, value, is_called=is_called)
        self._session.sequence_values.drop_cached(sequence)
        if is_called:
            self._session.sequence_values.note_set(sequence, value)
        return value

    async def sequence_state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called)."""
        return await self._session.node.sequences.read(newest_sequence(self._session, sequence))

    def last_value(self, sequence: Sequence) -> int | None:
        """Return a sequence's value, None before the first nextval."""
        sequences, newest = self._session.node.sequences, self._session.catalog().snapshot
        if isinstance(found := newest.get(sequence.id), Sequence):  # A listing outlasts a DROP.
            sequence = found
        if sequences.is_shared(sequence):
            value, is_called = self.programs.host.drive(sequences.read(sequence))
        else:
            value, is_called = sequences.state(sequence)
        return value if is_called else None

    def cursor_key(self, cursor: str, table_name: str, table_id: int) -> Row | None:
        """Return the key of the table's row that a cursor stands on; 34000, 24000."""
        return current_key(self._session, cursor, table_name, table_id)

    # Time

    async def sleep(self, seconds: float) -> None:
        """Wait; cancellable."""
        waiter: Waiter[None] = Waiter()
        session = self._session
        timer = session.node.timers.later(max(seconds, 0.0), lambda: _wake(waiter))
        try:
            with session.attached.meanwhile(Sleeping):
                await session.interrupts.wait(waiter)
        finally:
            timer.cancel()

    # Advisory locks

    async def advisory_lock(
        self, key: tuple[int, ...], *, shared: bool, transaction: bool, wait: bool
    ) -> bool:
        """Take an advisory lock; session-level ones count how often."""
        session = self._session
        session.check_leader("pg_advisory_lock()")
        current = session.block.ensure_transaction(session.query_start)
        draws = None if wait else session.draws
        # A lock that a lost run has found taken may be free by now.
        is_taken = (
            draws is None or draws.earlier("try") != 0
        ) and await session.advisory_locks.take(
            key, current, shared=shared, transaction=transaction, wait=wait
        )
        if draws is not None:
            draws.note("try", int(is_taken))
        if is_taken:
            session.note_hold(current.epoch)
        return is_taken

    def advisory_unlock(self, key: tuple[int, ...], *, shared: bool) -> bool:
        """Release one session-level advisory lock."""
        self._before_effect()
        self._session.block.note_other_effects()
        is_released = self._session.advisory_locks.release(key, shared=shared)
        if not is_released:
            name = "ShareLock" if shared else "ExclusiveLock"
            self._session.notice("WARNING", "01000", f"you don't own a lock of type {name}")
        return is_released

    def advisory_unlock_all(self) -> None:
        """Release all session-level advisory locks."""
        self._before_effect()
        self._session.block.note_other_effects()
        self._session.advisory_locks.unlock_all()

    # Other sessions

    async def cancel_backend(self, process_id: int) -> bool:
        """Cancel another session's statement."""
        return await backends.cancel_backend(self._session, process_id)

    async def terminate_backend(self, process_id: int, timeout_ms: int) -> bool:
        """End another session, and wait for its end if there is a timeout."""
        return await backends.terminate_backend(self._session, process_id, timeout_ms)

    async def reload_conf(self) -> bool:
        """Have all nodes read what ALTER SYSTEM has written."""
        await self._session.before_outside_effect()
        return await reload_conf(self._session.node)

    def backend_fact(self, rows: SequenceOf[Row], backend_id: int, fact: str) -> Datum:
        """Return what ``pg_stat_get_backend_<fact>`` says of a session in pg_stat_activity."""
        return activity_rows.backend_fact(rows, backend_id, fact)

    def notify(self, channel: str, payload: str) -> None:
        """Queue a notification for commit."""
        self._before_effect()
        self._session.check_leader("NOTIFY")
        holdings.grow(self._session, holdings.ITEM_BYTES + len(payload))
        self._session.node.notifications.notify(self._session, channel, payload)

    # Facts

    def system_rows(self, view: str) -> list[tuple[Datum, ...]]:
        """Return the rows of a live system view."""
        return system_rows.rows(self._session, view)

    async def cluster_rows(self, view: str) -> SequenceOf[Row]:
        """Return the rows of a live system view that all nodes add to."""
        return await system_rows.cluster_rows(self._session, view)

    async def relation_statistics(self, view: str, ids: SequenceOf[int]) -> SequenceOf[Row]:
        """Return the rows about some relations of a view like pg_stat_user_tables."""
        return await table_rows.object_rows(self._session, view, ids)

    def dump_with_extension(self, table_id: int, condition: str) -> None:
        """Have pg_dump write the rows of a member of the extension whose script is running."""
        dump_rows_of(self._session.block.overlay, table_id, condition)

    async def lock_statistics(self, table: Table) -> Table | None:
        """Lock a table as ANALYZE does, and return it as it is then; 42501 unless one may."""
        self._before_effect()
        return await maintenance.lock_statistics(self._session, table)

    async def check_relation(
        self, table: Table, oid: int, lock: str, *, with_long_values: bool = False
    ) -> list[str]:
        """Lock a table, and say what is wrong with its rows or with the index of this OID."""
        self._before_effect()
        return await relation_check.check_relation(
            self._session, table, oid, lock, with_long_values=with_long_values
        )

    async def count_versions(self, table: Table, oid: int) -> VersionCounts:
        """Lock a table, and count what it or the index of this OID stores."""
        self._before_effect()
        return await relation_check.count_versions(self._session, table, oid)

    def store_statistics(self, table: Table) -> None:
        """Put that table, with other statistics, into the transaction's catalog."""
        overlay = self._session.block.ensure_overlay()
        if self._session.ceilings:
            charge_definition(self._session, overlay.get(table.id), table)
        overlay.put(table)
        overlay.statements.append("ANALYZE")

    async def reset_statements(
        self, user_id: int, database_id: int, query_id: int, extremes_at: int = 0
    ) -> None:
        """Have all nodes forget what they have counted of such statements; 0 stands for any.

        With the time ``extremes_at`` they forget only the shortest and the longest durations.
        """
        chosen = user_id, database_id, query_id, extremes_at
        await self._session.before_outside_effect()
        await statement_rows.reset_everywhere(self._session, chosen if extremes_at else chosen[:3])

    async def current_transaction_id(self) -> int:
        """Return the transaction's number."""
        self._before_effect()
        current = self._session.block.ensure_transaction(self._session.query_start)
        return await self._number_of(current)

    async def assigned_transaction_id(self) -> int | None:
        """Return the transaction's number if it has needed one so far."""
        transaction = self._session.block.transaction
        if transaction is None or not has_transaction_id(self._session):
            return None
        return await self._number_of(transaction)

    async def _number_of(self, transaction: Transaction) -> int:
        number = await self._session.node.transactions.ids.assign(transaction)
        transaction.stamps_rows = True
        return number

    async def transaction_status(self, number: int) -> str | None:
        """Return what has become of a transaction, if that is known."""
        return await status.transaction_status(self._session, number)

    async def current_snapshot(self, timestamp: int) -> str:
        """Return the ``pg_snapshot`` of a statement that reads at a timestamp."""
        return await status.current_snapshot(self._session, timestamp)

    def foreign_side(self, name: str) -> Attachment:
        """Return the half of a foreign-data wrapper that does I/O."""
        self._before_effect()
        session = self._session
        if session.is_stale_read:
            raise FeatureNotSupported("foreign tables cannot be read as of an earlier time")
        if name == "file_fdw":
            from nodedb.session.foreign.files.foreign_files import ForeignFiles  # noqa: PLC0415  seldom used

            return session.attached.ensure(ForeignFiles, session)
        assert name == "postgres_fdw", name
        from nodedb.session.foreign.servers import RemoteServers  # noqa: PLC0415  its driver loads slowly

        return session.attached.ensure(RemoteServers, session)

    def export_snapshot(self, timestamp: int) -> str:
        """Let other transactions read at a statement's timestamp; return its name."""
        return snapshots.export_snapshot(self._session, timestamp)

    def listed_catalog(self) -> CatalogSnapshot | None:
        """Return the definitions that system tables list, unless they are the newest."""
        return snapshots.listed_catalog(self._session)

    def dump_choice(self) -> set[int]:
        """Return the ids that a dump in this transaction has chosen by name, for changing."""
        return self._session.block.attached.ensure(snapshots.DumpChoice).table_ids

    def nearest_search(self, source: VectorSource, context: ExecutionContext) -> GraphSearch | None:
        """Return the way to a graph of vectors; None where none can serve."""
        session = self._session
        graphs = session.node.attached.find(VectorGraphs)
        if graphs is None or session.reads_newest:
            return None
        if not session.node.transactions.coordination.snapshots.may_use_copies(
            is_stale_read=session.is_stale_read
        ):
            return None
        return GraphSearch(graphs, source, context, session.interrupts)

    async def stored_bytes(
        self, relation_ids: SequenceOf[int], *, with_long_values: bool = True
    ) -> int:
        """Return the bytes of tables, indexes and sequences together."""
        return await stored_bytes(self._session, relation_ids, with_long_values=with_long_values)

    async def reset_statistics(self, what: int | str) -> None:
        """Have all nodes count anew for an object, 0: for the database; or for a shared view."""
        await self._session.before_outside_effect()
        await reset_everywhere(self._session, what)

    def notice(self, severity: str, sqlstate: str, message: str) -> None:
        """Queue a NoticeResponse."""
        self._before_effect()
        self._session.notice(severity, sqlstate, message)


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)

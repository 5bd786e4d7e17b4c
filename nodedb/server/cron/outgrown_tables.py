"""Hashes the tables with the distribution ``auto`` that have outgrown their homes.

Each process looks at the homes that it leads, because it has their sizes. It changes one table at a
time, in a session of its own that ``pg_stat_activity`` shows and ``pg_cancel_backend`` ends.
A change may wait for its database's locks or functions, so the other homes wait for it only for
``TURN_SECONDS``. It gives way to clients (PROTOCOL rules 151 to 153), and is then begun again.
"""

from __future__ import annotations

import logging
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from nodedb.kv.estimates.range_size import range_size
from nodedb.kv.keys import index_prefix
from nodedb.runtime.fibers import FiberRunner
from nodedb.runtime.held_up import WorkKind
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.cron.own_session import own_session
from nodedb.session.statements.admin.node_reports import Pacer
from nodedb.session.statements.ddl.filling.distribution import OnlineChange
from nodedb.session.statements.ddl.filling.next_storage import PatientFill
from nodedb.session.statements.ddl.room import home_table_bytes_max
from nodedb.session.statements.views.sizes import groups_led
from nodedb.storage.codecs.long_values import CHUNKS_INDEX_ID
from nodedb.txn.giving_way import GaveWay, giving_way
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptor import PRIMARY_INDEX_ID, Table
from sql.catalog.options.localities import is_confined
from sql.ddl.alter_table.redistribution import WantedDistribution
from sql.errors import (
    AdminShutdown,
    DeadlockDetected,
    LockNotAvailable,
    SerializationFailure,
    SqlError,
)

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.session.manager import SessionManager
    from nodedb.session.session import Session

ROUND_SECONDS: Final = 5.0
TURN_SECONDS: Final = 60.0
RETRY_SECONDS: Final = 600.0
"""After a change has failed or was cancelled, the table is left alone for so long."""
REST_SECONDS_MIN: Final = 10.0
"""After it has given way, the rest is as long as it has been held up, between these two."""
WAIT_SECONDS_MAX: Final = 3600.0
"""A change that has waited so long for a quiet moment gives up its copy."""
GROWTH_STEPS: Final = 32
"""A home is measured again when it has grown by this part of the limit."""
STORED_FACTOR: Final = 3
"""A table's size counts each key's overhead. It is below this multiple of its vshard's bytes."""
_HASHING: Final = WorkKind(
    "hash",
    "It keeps trying. Remove the cause, or run ALTER TABLE ... SET (distribution = 'hash') in a "
    "transaction block, which stops the table meanwhile. With 'home' the table stays where it is.",
)
_SETTINGS: Final = {"application_name": "nodedb distribution", "lock_timeout": "60s"}
_PASSING: Final = GaveWay, DeadlockDetected, SerializationFailure, AdminShutdown
_MIB: Final = 1 << 20
_LOGGER: Final = logging.getLogger("nodedb.schema_change")


class OutgrownTables:
    """The rounds of one process."""

    def __init__(self, node: SessionManager) -> None:
        self._node = node
        self._task = SupervisedTask(
            node.timers, "outgrown tables", self._round, period=ROUND_SECONDS
        )
        self._changing: dict[int, float] = {}
        """The homes of which a table is being hashed, each with the time when that began."""
        self._sessions: list[Session] = []
        self._measured: dict[int, tuple[int, ...]] = {}
        """By home, the circumstances under which it had no table to hash."""
        self._due_at: dict[int, float] = {}
        self._held_up = node.timers.supervisor.held_up
        self._subjects: dict[int, str] = {}
        """The tables whose change has begun here and is still needed, as alerts name them."""

    def run(self) -> None:
        """Begin with the rounds."""
        self._task.schedule()

    async def _round(self) -> None:
        if self._node.is_draining:
            for session in list(self._sessions):
                session.interrupt(AdminShutdown("the node is shutting down"))
            return
        await self._forget_needless()
        for vshard, group, state in self._grown_homes():
            since = self._node.clock.monotonic() - TURN_SECONDS
            if vshard not in self._changing and all(at < since for at in self._changing.values()):
                with self._task.isolated():
                    await self._look_at(vshard, group, state)

    async def _forget_needless(self) -> None:
        """End the alerts of tables that are gone, hashed, fixed, small, or another process's."""
        node = self._node
        for table_id in list(self._subjects):
            table = node.metadata.catalog.table(table_id)
            if table is None or not await self._is_still_due(table):
                del self._subjects[table_id]
        self._held_up.keep_only(_HASHING, self._subjects.values())

    async def _is_still_due(self, table: Table) -> bool:
        node = self._node
        if not table.home or self._stays_at_home(table):
            return False
        if table.home in self._changing:
            return True
        for group in groups_led(node):
            if group.group_id == node.metadata.cluster.group_of_vshard(table.home):
                return await self._size(group, table) > home_table_bytes_max(node) > 0
        return False

    def _grown_homes(self) -> list[tuple[int, DataGroup, tuple[int, ...]]]:
        node = self._node
        cluster, limit = node.metadata.cluster, home_table_bytes_max(node)
        if not (limit and cluster.has_several_groups and cluster.homes):
            return []
        led = {group.group_id: group for group in groups_led(node)}
        found: list[tuple[int, DataGroup, tuple[int, ...]]] = []
        now = node.clock.monotonic()
        self._due_at = {n: at for n, at in self._due_at.items() if now < at}
        for vshard, home in enumerate(cluster.homes, VSHARD_COUNT):
            group = led.get(home.group_id)
            if group is not None and (size := STORED_FACTOR * group.vshard_bytes[vshard]) > limit:
                version = node.metadata.catalog.schema_version
                state = limit, version, size * GROWTH_STEPS // limit, *self._due_at
                if self._measured.get(vshard) != state:
                    found.append((vshard, group, state))
        return found

    async def _look_at(self, vshard: int, group: DataGroup, state: tuple[int, ...]) -> None:
        node = self._node
        for table in node.metadata.catalog.all(Table):
            if table.home == vshard and self._may_be_hashed(table):
                byte_count = await self._size(group, table)
                if byte_count > home_table_bytes_max(node) > 0 and not node.is_draining:
                    self._changing[vshard] = node.clock.monotonic()
                    FiberRunner(self._hash(table, byte_count), partial(self._on_end, vshard)).step()
                    return
        self._measured[vshard] = state

    def _on_end(self, vshard: int, error: BaseException | None) -> None:
        del self._changing[vshard]
        self._node.timers.supervisor.note_end("hashing a table", error)

    def _may_be_hashed(self, table: Table) -> bool:
        return not (self._stays_at_home(table) or table.id in self._due_at or table.next_storage_id)

    def _stays_at_home(self, table: Table) -> bool:
        is_fixed = table.has_fixed_distribution or bool(table.temporary_session)
        return is_fixed or is_confined(self._node.metadata.catalog, table)

    async def _size(self, group: DataGroup, table: Table) -> int:
        pace, byte_count = Pacer(self._node).checkpoint, 0
        for index_id in (CHUNKS_INDEX_ID, PRIMARY_INDEX_ID, *(i.index_id for i in table.indexes)):
            prefix = index_prefix(table.storage_id, index_id)
            byte_count += (await range_size(group.rows, prefix, pace)).byte_count
        await pace()
        return byte_count

    async def _hash(self, table: Table, byte_count: int) -> None:
        node, catalog = self._node, self._node.metadata.catalog
        schema, database = catalog.get(table.schema_id), catalog.get(catalog.database_of(table))
        if schema is None or database is None:
            return
        name = f"{quote_identifier(schema.name)}.{quote_identifier(table.name)}"
        subject = f"table {database.name}.{name}"
        reason = (
            f"{subject} has {byte_count / _MIB:.1f} MiB, above home_table_size_max"
            f" ({home_table_bytes_max(node) // _MIB} MiB), so it is hashed over all groups"
        )
        node.health.events.record("hashing a table", reason, subject=subject)
        _LOGGER.info("%s", reason)
        self._subjects[table.id], rest = subject, RETRY_SECONDS
        try:
            await self._change(table, name, database.name, subject)
        except SqlError as error:
            is_passing = isinstance(error, _PASSING)
            self._held_up.note(_HASHING, subject, error.message, None if is_passing else 0.0)
            if is_passing or isinstance(error, LockNotAvailable):
                rest = min(max(self._held_up.seconds(_HASHING, subject), REST_SECONDS_MIN), rest)
            message = f"{subject} stays at home for now: {error.message}"
            node.health.events.record(
                "hashing failed", message, subject=subject, severity="warning"
            )
            _LOGGER.warning("%s", message)
        finally:
            self._due_at[table.id] = node.clock.monotonic() + rest

    async def _change(self, table: Table, name: str, database: str, subject: str) -> None:
        deadline = inf

        def on_obstacle(reason: str) -> None:
            nonlocal deadline
            now = self._node.clock.monotonic()
            deadline = min(deadline, now + WAIT_SECONDS_MAX)
            if now >= deadline or not home_table_bytes_max(self._node):
                raise GaveWay(reason)
            self._held_up.note(_HASHING, subject, reason)

        async with own_session(self._node, database, _SETTINGS) as session:
            self._sessions.append(session)
            try:
                session.request.begin(f"ALTER TABLE {name} SET (distribution = 'auto')")
                session.context.check_writable("ALTER TABLE")
                change = OnlineChange(
                    session.context, table.id, WantedDistribution("auto"), keeps_fixed=True
                )
                with giving_way(self._node.transactions, session.context.interrupts):
                    await change.run(partial(PatientFill, on_obstacle=on_obstacle))
            finally:
                self._sessions.remove(session)

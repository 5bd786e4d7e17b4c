"""What a running statement carries: parameters, settings, clocks, catalog, session services.

One ``ExecutionContext`` per execution. The session makes it; compiled expressions and operators
receive it.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, TypeVar

from sql.errors import OutOfMemory, ProgramLimitExceeded
from sql.types.reference import ByReference

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Iterable
    from collections.abc import Sequence as SequenceOf
    from contextlib import AbstractContextManager

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import LargeObject, Sequence, Table
    from sql.catalog.descriptors.subscriptions import Subscription
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.functions.draws import DrawTape
    from sql.functions.programs import Programs
    from sql.functions.replication_services import OriginServices, PublisherConnection
    from sql.functions.slot_services import SlotServices
    from sql.types.base import Datum, Row
    from sql.types.io import FormatContext


STEP_BYTES: Final = 1 << 20
_ELEMENT_BYTES_MIN: Final = 48
"""Of a row or a group in its container."""
VALUE_BYTES_MAX: Final = 0x3FFFFFFF
"""What one value may have, as in PostgreSQL."""
UNCHECKED_CHARACTERS_MAX: Final = 1 << 16
"""Longer texts are held against the query's memory limit before they are made."""


def check_buffer(size: int) -> None:
    """Raise ProgramLimitExceeded (54000) for a text that is about to be longer than a value."""
    if size > VALUE_BYTES_MAX:
        raise ProgramLimitExceeded(
            "out of memory",
            detail=f"Cannot enlarge string buffer to {size} characters.",
        )


class LargeObjects(Protocol):
    """A session's large objects. ``number`` is a descriptor, ``command`` what errors call a write.

    Errors: 42704 for an object or a descriptor that is not there, 42501, 25006, 22023.
    """

    async def create(self, oid: int, data: bytes, command: str) -> int:
        """Make an object, with a new OID for 0; returns its OID."""

    async def described(self, context: ExecutionContext, oid: int) -> LargeObject | None:
        """Return the owner and the privileges of an object that the statement sees."""

    async def exists(self, context: ExecutionContext, oid: int) -> bool:
        """Tell whether the statement sees an object; that takes no privilege."""

    async def unlink(self, oid: int) -> None:
        """Remove an object."""

    async def get(self, context: ExecutionContext, oid: int, offset: int, count: int) -> bytes:
        """Return bytes as the statement sees them; ``count`` -1: all from the offset on."""

    async def put(self, oid: int, offset: int, data: bytes) -> None:
        """Write bytes at an offset."""

    async def open(self, context: ExecutionContext, oid: int, *, may_write: bool) -> int:
        """Return a descriptor, which lasts to the end of the transaction."""

    def close(self, number: int) -> None:
        """Close a descriptor."""

    def tell(self, number: int) -> int:
        """Return a descriptor's offset."""

    async def seek(self, number: int, offset: int, whence: int) -> int:
        """Set it, from the beginning (0), from itself (1) or from the end (2)."""

    async def read(self, context: ExecutionContext, number: int, count: int) -> bytes:
        """Return the next bytes, fewer at the end."""

    async def write(self, number: int, data: bytes) -> None:
        """Write at a descriptor's offset, and move that."""

    async def truncate(self, number: int, size: int, command: str) -> None:
        """Give an object this size."""


class VersionCounts(NamedTuple):
    """The rows or entries of a relation in one replica, and the old ones that it still keeps."""

    live_count: int = 0
    live_bytes: int = 0
    old_count: int = 0
    old_bytes: int = 0


class SessionServices(Protocol):
    """Session state and side effects that SQL functions reach."""

    client_address: str
    client_port: int
    server_address: str

    @property
    def process_id(self) -> int:
        """The backend's process id."""

    @property
    def query_text(self) -> str:
        """What the client has sent, which may be several statements."""

    @property
    def user_name(self) -> str:
        """Name of the current role."""

    @property
    def session_user_name(self) -> str:
        """Name of the role that logged in."""

    @property
    def programs(self) -> Programs:
        """What runs users' routines and triggers."""

    @property
    def large_objects(self) -> LargeObjects:
        """The large objects of its database."""

    @property
    def origins(self) -> OriginServices:
        """The replication origins of the database."""

    async def connect_publisher(
        self, subscription: Subscription, user: str, *, needs_password: bool
    ) -> PublisherConnection:
        """Log in at a subscription's publisher, by default as ``user``."""

    @property
    def slots(self) -> SlotServices:
        """What works with replication slots."""

    def system_user(self) -> str:
        """Return how the client was authenticated, and as whom; "" if it was trusted."""

    def get_setting(self, name: str) -> str | None:
        """Return a variable's SHOW text, None when unknown."""

    def custom_settings(self) -> dict[str, str]:
        """Return the variables of the application, such as ``app.tenant``."""

    def set_setting(self, name: str, value: str | None, *, local: bool) -> str:
        """SET a variable, to its default with None; returns the new SHOW text."""

    async def nextval(self, sequence: Sequence) -> int:
        """Advance a sequence; SequenceGeneratorLimitExceeded (2200H) at its end."""

    def drawing(self, sequence_ids: tuple[int, ...], rows: int) -> AbstractContextManager[None]:
        """Say that within a block ``nextval`` is called of each of these for so many rows."""

    def currval(self, sequence: Sequence) -> int:
        """Return the session's last value; ObjectNotInPrerequisiteState (55000) before nextval."""

    def lastval(self) -> int:
        """Return the last value of any sequence; 55000 before nextval."""

    async def setval(self, sequence: Sequence, value: int, *, is_called: bool) -> int:
        """Set a sequence's value."""

    async def sequence_state(self, sequence: Sequence) -> tuple[int, bool]:
        """Return (last_value, is_called) for ``SELECT * FROM sequence``."""

    def last_value(self, sequence: Sequence) -> int | None:
        """Return a sequence's value, None before the first nextval."""

    def cursor_key(self, cursor: str, table_name: str, table_id: int) -> Row | None:
        """Return the key of the table's row that a cursor stands on; 34000, 24000.

        None: the row is deleted.
        """

    async def sleep(self, seconds: float) -> None:
        """Wait; cancellable."""

    async def advisory_lock(
        self, key: tuple[int, ...], *, shared: bool, transaction: bool, wait: bool
    ) -> bool:
        """Take an advisory lock; False only when ``wait`` is False and it is held."""

    def advisory_unlock(self, key: tuple[int, ...], *, shared: bool) -> bool:
        """Release a session-level advisory lock; False with a warning if not held."""

    def advisory_unlock_all(self) -> None:
        """Release all session-level advisory locks."""

    async def cancel_backend(self, process_id: int) -> bool:
        """Cancel another session's statement."""

    async def terminate_backend(self, process_id: int, timeout_ms: int) -> bool:
        """End another session; wait so long for its end."""

    async def reload_conf(self) -> bool:
        """Have all nodes read what ALTER SYSTEM has written."""

    def backend_fact(self, rows: SequenceOf[Row], backend_id: int, fact: str) -> Datum:
        """Return what ``pg_stat_get_backend_<fact>`` says of a session in pg_stat_activity."""

    def notify(self, channel: str, payload: str) -> None:
        """Queue a notification for commit; 22023 for a channel or payload that cannot be."""

    def system_rows(self, view: str) -> list[tuple[Datum, ...]]:
        """Rows of live system views.

        pg_settings, pg_prepared_statements and pg_cursors, in the column order of their tables.
        """

    async def cluster_rows(self, view: str) -> SequenceOf[Row]:
        """Rows of live system views for which other nodes may be asked, like pg_locks."""

    async def relation_statistics(self, view: str, ids: SequenceOf[int]) -> SequenceOf[Row]:
        """Return the rows about some relations of a view like pg_stat_user_tables."""

    def dump_with_extension(self, table_id: int, condition: str) -> None:
        """Have pg_dump write the rows of a member of the extension whose script is running."""

    async def lock_statistics(self, table: Table) -> Table | None:
        """Lock a table as ANALYZE does, and return it as it is then; 42501 unless one may."""

    async def check_relation(
        self, table: Table, oid: int, lock: str, *, with_long_values: bool = False
    ) -> list[str]:
        """Lock a table, and say what is wrong with its rows or with the index of this OID."""

    async def count_versions(self, table: Table, oid: int) -> VersionCounts:
        """Lock a table, and count what it or the index of this OID stores."""

    def store_statistics(self, table: Table) -> None:
        """Put that table, with other statistics, into the transaction's catalog."""

    async def reset_statements(
        self, user_id: int, database_id: int, query_id: int, extremes_at: int = 0
    ) -> None:
        """Have all nodes forget what they have counted of such statements; 0 stands for any.

        With the time ``extremes_at`` they forget only the shortest and the longest durations.
        """

    async def current_transaction_id(self) -> int:
        """Return the transaction's number, assigning one (txid_current)."""

    async def assigned_transaction_id(self) -> int | None:
        """Return the transaction's number if it has one (txid_current_if_assigned)."""

    async def transaction_status(self, number: int) -> str | None:
        """Return what has become of a transaction, if that is known (pg_xact_status); 22023."""

    async def current_snapshot(self, timestamp: int) -> str:
        """Return the ``pg_snapshot`` of a statement that reads at a timestamp."""

    def export_snapshot(self, timestamp: int) -> str:
        """Let other transactions read at a statement's timestamp; return its name."""

    def listed_catalog(self) -> CatalogSnapshot | None:
        """Return the definitions that system tables list, unless they are the newest."""

    def dump_choice(self) -> set[int]:
        """Return the ids that a dump in this transaction has chosen by name, for changing."""

    def nearest_search(self, source: Any, context: ExecutionContext) -> Any:
        """Return the executor's ``NearestSearch``; None where no graph can serve."""

    async def stored_bytes(
        self, relation_ids: SequenceOf[int], *, with_long_values: bool = True
    ) -> int:
        """Return the bytes of tables, indexes and sequences together; of large ones about."""

    async def reset_statistics(self, what: int | str) -> None:
        """Have all nodes count anew for an object, 0: for the database; or for a shared view."""

    def foreign_side(self, name: str) -> Any:
        """Return the half of a foreign-data wrapper that does I/O (``sql.executor.wrappers``)."""

    def notice(self, severity: str, sqlstate: str, message: str) -> None:
        """Queue a NoticeResponse."""


class SharedMemory(Protocol):
    """What all queries of a process have together."""

    free_bytes: int
    """What one may hold without asking."""
    is_short: bool

    def ensure(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless there is room for so many more bytes."""

    def note_query(self, budget: MemoryBudget) -> None:
        """Learn of a query that holds more than it may without asking."""


Extent = tuple[int, int]
"""Where some bytes begin and end in a file."""


class TemporaryFile(Protocol):
    """What a query writes for itself; gone when it is closed."""

    def write(self, data: bytes) -> Extent:
        """Store bytes; 53400 beyond the session's limit, 53100 where the disk has no room."""

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes of an extent."""

    def free(self, extents: Iterable[Extent]) -> None:
        """Let later writes use some extents again. Until then each write appends."""

    def close(self) -> None:
        """Give the disk back; idempotent."""


class MemoryBudget:
    """Bytes one query may hold in sorts, hashes, aggregates, sub-query results and buffers.

    ``charge`` raises OutOfMemory (53200) beyond ``limit_bytes``; operators release what they free.
    ``shared`` may refuse before that: it is asked for a step at a time. ``new_file`` makes
    files for what operators can do without for a while (``sql.executor.spilling.spill``); None: all
    stays in memory. ``empty_later`` is given large containers that nobody uses any more; None: they
    are freed at once.
    """

    __slots__ = (
        "__weakref__",
        "_bytes_asked",
        "_empty_later",
        "_shared",
        "_unused",
        "limit_bytes",
        "new_file",
        "peak_bytes",
        "used_bytes",
    )

    def __init__(
        self,
        limit_bytes: int,
        shared: SharedMemory | None = None,
        new_file: Callable[[], TemporaryFile] | None = None,
        empty_later: Callable[[list[Any] | dict[Any, Any]], None] | None = None,
    ) -> None:
        self._empty_later = empty_later
        self._unused: list[list[Any] | dict[Any, Any]] = []
        self.limit_bytes = limit_bytes
        self.new_file = new_file
        self.used_bytes = 0
        self.peak_bytes = 0
        self._shared = shared
        self._bytes_asked = limit_bytes if shared is None else min(limit_bytes, shared.free_bytes)

    def another(self) -> MemoryBudget:
        """Return an unused budget with the same limits, for what outlives the query."""
        return MemoryBudget(self.limit_bytes, self._shared, self.new_file, self._empty_later)

    def without_limit(self) -> MemoryBudget:
        """Return an unused budget that only the process's memory bounds."""
        return MemoryBudget(sys.maxsize, self._shared)

    def charge(self, count: int) -> None:
        """Account for ``count`` more bytes."""
        if self._unused:
            self._free(count // _ELEMENT_BYTES_MIN)
        self.used_bytes += count
        if self.used_bytes > self._bytes_asked:
            self._ask()
        self.peak_bytes = max(self.peak_bytes, self.used_bytes)

    def discard(self, container: list[Any] | dict[Any, Any]) -> None:
        """Have a large container freed in steps."""
        if self._empty_later is not None:
            self._unused = [*filter(None, self._unused), container]
            self._empty_later(container)

    def _free(self, count: int) -> None:
        """Free elements of what was discarded: a query may fill faster than others empty."""
        while count > 0 and self._unused:
            container = self._unused[-1]
            taken = min(count, len(container))
            if isinstance(container, list):
                del container[-count:]
            else:
                with suppress(KeyError):  # Others go on while this is suspended.
                    for _ in range(taken):
                        container.popitem()
            count -= taken
            if not container:
                self._unused.pop()

    def _ask(self) -> None:
        """Go on to hold more than before."""
        if self.used_bytes > self.limit_bytes:
            raise OutOfMemory(
                "out of memory",
                detail=f"The query needs more than its limit of {self.limit_bytes} bytes.",
                hint='Raise "query_memory_limit", or make the query hold fewer rows at a time.',
            )
        if self._shared is not None:
            self._shared.ensure(self.used_bytes - self._bytes_asked + STEP_BYTES)
            self._shared.note_query(self)
        self._bytes_asked = min(self.used_bytes + STEP_BYTES, self.limit_bytes)

    def is_short_for(self, held_bytes: int) -> bool:
        """Tell whether an operator that holds so much should put it on disk.

        That is more than half of what all others leave, so that each of them finds some, or more
        than a step while the process is short of memory.
        """
        if self.new_file is None:
            return False
        if 2 * held_bytes > self.limit_bytes - (self.used_bytes - held_bytes):
            return True
        return held_bytes > STEP_BYTES and self._shared is not None and self._shared.is_short

    def check(self, count: int) -> None:
        """Raise OutOfMemory (53200) unless ``count`` more bytes fit; nothing is charged."""
        try:
            self.charge(count)
        finally:
            self.release(count)

    def release(self, count: int) -> None:
        """Give bytes back."""
        self.used_bytes -= count


_Drawn = TypeVar("_Drawn", int, float, bytes, str)


class ExecutionContext(ByReference):
    """Everything an execution may look at. Timestamps are microseconds since 2000-01-01 UTC.

    ``checkpoint`` is awaited by operators once per batch: it raises QueryCanceled (57014) when the
    statement was cancelled and lets other sessions run when this one has had its time slice.
    """

    __slots__ = (
        "allowance",
        "cache",
        "catalog",
        "checkpoint",
        "clock",
        "draws",
        "format",
        "may_wait",
        "memory",
        "parameters",
        "random",
        "relations",
        "session",
        "statement_timestamp",
        "store",
        "synchronous_calls",
        "transaction_timestamp",
    )

    def __init__(
        self,
        *,
        parameters: tuple[Datum, ...],
        catalog: Catalog,
        format_context: FormatContext,
        session: SessionServices,
        store: Any,
        memory: MemoryBudget,
        clock: Callable[[], int],
        statement_timestamp: int,
        transaction_timestamp: int,
        rng: random.Random,
        checkpoint: Callable[[], Any],
    ) -> None:
        self.parameters = parameters
        self.catalog = catalog
        self.format = format_context
        self.session = session
        self.store = store
        self.memory = memory
        self.clock = clock
        self.statement_timestamp = statement_timestamp
        self.transaction_timestamp = transaction_timestamp
        self.random = rng
        self.checkpoint = checkpoint
        self.cache: dict[object, Any] = {}
        self.draws: DrawTape | None = None
        """Set if the statement may have to run again in another process."""
        self.may_wait = True
        """False for a point statement: what it has read must hold until it has written."""
        self.allowance: Any = None
        """Set while a compiled plan runs (``sql.executor.at_once.Allowance``)."""
        self.relations: tuple[int, ...] = ()
        """What the statement uses: a program that it calls may not alter or drop them."""
        self.synchronous_calls = 0
        """Repeated plans that were run since the last checkpoint (``sql.executor.node``)."""

    def drawn(self, kind: str, fresh: _Drawn) -> _Drawn:
        """Return a value of a clock or of chance, or the one that a lost run has had instead."""
        return fresh if self.draws is None else self.draws.choose(kind, fresh)

    def over(self, catalog: Catalog) -> ExecutionContext:
        """Return the same context with another catalog, and with a cache of its own."""
        context = ExecutionContext(
            parameters=self.parameters,
            catalog=catalog,
            format_context=self.format,
            session=self.session,
            store=self.store,
            memory=self.memory,
            clock=self.clock,
            statement_timestamp=self.statement_timestamp,
            transaction_timestamp=self.transaction_timestamp,
            rng=self.random,
            checkpoint=self.checkpoint,
        )
        context.draws = self.draws
        return context

    async def cluster_rows(self, view: str) -> SequenceOf[Row]:
        """Return the rows of a view that all nodes add to; they are asked once per execution."""
        key = "cluster rows", view
        rows: SequenceOf[Row] | None = self.cache.get(key)
        if rows is None:
            rows = self.cache[key] = await self.session.cluster_rows(view)
        return rows

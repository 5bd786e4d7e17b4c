"""The interface between a front end (pgwire) and a session, and the values that cross it.

The front end owns bytes and formats; the session owns meaning. Every method that may wait is a
coroutine that awaits only ``nodedb.runtime.clock``-free waiters, so the driver can run it with
``send(None)``. Errors are ``sql.errors.SqlError``; after one the front end calls ``on_error``
exactly once.

Source: PostgreSQL docs, "Message Flow".
"""

from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Protocol

from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.scheduling.accounts import Lane
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.statistics.database_statistics import SessionEnding
from sql.catalog.descriptor import Table
from sql.errors import SqlError
from sql.functions.programs import RoutineCaller
from sql.types.base import Datum, Row, SqlType

if TYPE_CHECKING:
    from nodedb.session.context.limits.time_slice import TimeSlice


class ResultColumn(NamedTuple):
    """One field of RowDescription.

    ``table_oid`` and ``column_number`` are 0 for computed columns.
    """

    name: str
    type: SqlType
    typmod: int = -1
    table_oid: int = 0
    column_number: int = 0


class Notice(NamedTuple):
    """A NoticeResponse; ``severity`` WARNING, NOTICE, INFO, LOG or DEBUG."""

    severity: str
    sqlstate: str
    message: str
    detail: str = ""
    hint: str = ""
    report: SqlError | None = None
    """Of a program's notice: it has all the fields of an error."""


class Notification(NamedTuple):
    """A NotificationResponse."""

    process_id: int
    channel: str
    payload: str


class CopyIn(Protocol):
    """The receiving end of ``COPY ... FROM STDIN``; the session parses the data itself."""

    format_binary: bool
    column_count: int

    async def data(self, chunk: bytes) -> None:
        """Take a CopyData body; chunks may split rows anywhere."""

    async def done(self) -> str:
        """Take CopyDone; return the command tag once the rows are durable.

        Or buffered in a block.
        """

    def fail(self, message: str) -> None:
        """Take CopyFail: raises QueryCanceled (57014) ``COPY from stdin failed: message``."""


class CopyOut(Protocol):
    """The sending end of ``COPY ... TO STDOUT``."""

    format_binary: bool
    column_count: int

    async def next_chunk(self) -> list[bytes]:
        """Return the next CopyData bodies, [] at the end."""


class Result:
    """What one executed statement answers.

    ``columns`` is None for a statement without rows. ``rows`` is the first batch; while ``more`` is
    not None the front end awaits it for the next batch until it returns []. Then it awaits
    ``finish`` if that is not None; ``tag`` is final afterwards (implicit transactions commit there,
    before CommandComplete is sent). ``suspended`` (portal row limit reached, known after the rows)
    asks for PortalSuspended instead of a tag. ``empty`` asks for EmptyQueryResponse. ``is_binary``
    has a simple query answered in binary, which is what FETCH from a BINARY cursor does.
    Where rules add several SELECTs to a simple query, ``earlier_sets`` has the columns and the
    number of rows of all but the last; their rows come first.
    """

    __slots__ = (
        "__weakref__",
        "columns",
        "copy_in",
        "copy_out",
        "earlier_sets",
        "empty",
        "finish",
        "is_binary",
        "more",
        "rows",
        "suspended",
        "tag",
    )

    def __init__(
        self,
        tag: str,
        columns: tuple[ResultColumn, ...] | None = None,
        rows: Sequence[Row] = (),
    ) -> None:
        self.tag = tag
        self.columns = columns
        self.rows = rows
        self.more: Callable[[], Awaitable[Sequence[Row]]] | None = None
        self.finish: Callable[[], Awaitable[None]] | None = None
        self.suspended = False
        self.empty = False
        self.is_binary = False
        self.earlier_sets: Sequence[tuple[tuple[ResultColumn, ...], int]] = ()
        self.copy_in: CopyIn | None = None
        self.copy_out: CopyOut | None = None


class StatementDescription(NamedTuple):
    """Answer to Describe of a statement: parameter types, and columns (None: NoData)."""

    parameter_types: tuple[SqlType, ...]
    columns: tuple[ResultColumn, ...] | None


class FormatSettings(Protocol):
    """The session variables that shape text output; satisfied by the session's settings object."""

    date_style: str
    interval_style: str
    time_zone: str
    extra_float_digits: int
    bytea_output: str


class AnswerAtOnce(Protocol):
    """The whole answer of a statement that needed nothing but itself."""

    @property
    def columns(self) -> tuple[ResultColumn, ...] | None:
        """The columns, None for no rows; the same object each time."""

    @property
    def rows(self) -> Sequence[Row]:
        """All rows."""

    @property
    def tag(self) -> str:
        """The command tag."""


FastPathOutcome = Waiter[Any] | Literal[True] | None
"""True: done. A waiter: ``finish`` continues after it. None: fell back, with no effect."""


class FastPath(Protocol):
    """A prepared statement that runs in one synchronous call, within one event-loop iteration.

    ``columns`` is None for no rows, the same object each time. ``rows`` and ``tag`` are the answer
    of the last run. ``is_repeatable`` is False if that has drawn from a sequence, and so may not
    run again when its commit fails.
    """

    columns: tuple[ResultColumn, ...] | None
    is_repeatable: bool
    rows: Sequence[Row]
    tag: str

    @property
    def returns_written_rows(self) -> bool:
        """Whether it writes, and has RETURNING."""

    def run(self, values: Sequence[bytes | None], formats: Sequence[int]) -> FastPathOutcome:
        """Execute with parameters as they came. Raises only what a commit raises."""

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Execute with parameters that are datums."""

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Go on with a run whose waiter is done. Raises what the commit, or the wait, failed with.

        ``failure`` is what awaiting the waiter has raised: that takes the error out of it.
        """

    def is_outdated(self) -> bool:
        """Tell whether it goes on declining what one that is made anew would run."""

    def note_round_trips(self) -> None:
        """Count the round trips of a commit that has followed the last run."""


class FrontEndSession(Protocol):
    """One connection's session after authentication."""

    process_id: int
    secret_key: int
    key_tail: bytes
    time_slice: "TimeSlice"

    @property
    def forwarding(self) -> Any:
        """The way to the node that serves the rows; None if this one always does."""

    @property
    def is_recorded(self) -> bool:
        """Tell whether the batch commits at its end, in ``sync``, together with its answer."""

    @property
    def format(self) -> FormatSettings:
        """The settings that shape output; another object after one of them changed."""

    @property
    def transaction_status(self) -> bytes:
        """``b"I"``, ``b"T"`` or ``b"E"`` for ReadyForQuery."""

    @property
    def ends_on_error(self) -> bool:
        """Tell whether the client wants the connection to end with the first error."""

    def follow_encoding(self, change: Callable[[str], None]) -> None:
        """Call it with the name of the client's encoding, now and whenever that changes."""

    async def log_in(self) -> None:
        """Fire the login triggers; their error refuses the client."""

    def reported_parameters(self) -> list[tuple[str, str]]:
        """Return the 13 reported parameters and their values, for the start of the connection."""

    def take_parameter_changes(self) -> list[tuple[str, str]]:
        """Return and forget the reported parameters that changed since the last call."""

    def take_notices(self) -> list[Notice]:
        """Return and forget the pending notices."""

    def take_notifications(self) -> list[Notification]:
        """Return and forget the notifications that may be delivered now (never inside a block)."""

    def quiet_status(self) -> bytes:
        """Return ``transaction_status``, or b"" if the session ``has_asynchronous``."""

    def has_asynchronous(self) -> bool:
        """Tell whether one of the three methods above might return something."""

    def fast_path(self, name: str) -> FastPath | None:
        """Return what runs a prepared statement in one synchronous call, None if it takes more."""

    def query_fast_path(self, text: str) -> tuple[FastPath, tuple[Datum, ...]] | None:
        """Return the fast path and the parameters of a simple query, if it has such."""

    def note_spared_portal(self, statement: str, result_formats: Sequence[int]) -> None:
        """Note that a statement has run without a portal, where Bind asked for the unnamed one.

        In a block the client may still describe or execute that portal.
        """

    def parse_repeater(self) -> Callable[[], None]:
        """Return what makes the present unnamed statement the unnamed one again.

        That stands for a Parse message only if the statement's fast path then accepts to run.
        """

    async def execute_without_portal(
        self, statement: str, values: Sequence[bytes | None], formats: Sequence[int]
    ) -> AnswerAtOnce | None:
        """Bind, execute and sync a prepared statement that may have to wait, but is simple.

        None changes nothing, errors are as of ``execute``.
        """

    async def pause(self) -> None:
        """Let others run amid a value's computation; raises what interrupts the statement."""

    async def give_way(self) -> None:
        """Let others run between two messages; raises what interrupts a request that has begun."""

    def lane(self) -> Lane:
        """Return where a request outside a transaction waits to begin."""

    def check_memory(self, byte_count: int, *, by_ceiling: bool = False) -> None:
        """Raise OutOfMemory (53200) unless one value may take so much while it is computed."""

    def index_caller(self, table: Table, /) -> RoutineCaller:
        """Return what runs the users' functions in a table's indexes."""

    def simple_statements(self, text: str) -> list[Any]:
        """Split and parse a simple query into opaque handles.

        [] when it holds none (EmptyQueryResponse).
        """

    async def execute_simple(self, statement: Any, *, is_last: bool) -> Result:
        """Run one statement of a simple query; an implicit transaction spans them all."""

    async def parse(self, name: str, text: str, parameter_oids: Sequence[int]) -> None:
        """Create a prepared statement ("" is the unnamed one, replaced silently)."""

    async def bind(
        self,
        portal: str,
        statement: str,
        parameters: Sequence[bytes | memoryview | None],
        parameter_formats: Sequence[int],
        result_formats: Sequence[int],
    ) -> None:
        """Create a portal; values are still as they came, in the given formats.

        0 text, 1 binary.
        """

    async def describe_statement(self, name: str) -> StatementDescription:
        """Describe a prepared statement; InvalidSqlStatementName (26000) if unknown."""

    def describe_portal(self, name: str) -> tuple[tuple[ResultColumn, ...] | None, Sequence[int]]:
        """Return a portal's columns (None: NoData) and one result format per column."""

    def portal_formats(self, name: str) -> Sequence[int]:
        """Return one result format per column of the portal."""

    async def execute(
        self, portal: str, row_limit: int, *, begins_batch: bool = True, ends_batch: bool
    ) -> Result:
        """Run or resume a portal; row_limit 0 means all.

        ``begins_batch``: no Execute has come since the last Sync.
        ``ends_batch``: Sync follows, so the statement stands alone if it is the first.
        """

    def prepare_call(self, oid: int, argument_count: int) -> Any:
        """Begin a FunctionCall; returns a statement, which has ``parameter_types``."""

    async def execute_call(
        self, statement: Any, arguments: Sequence[bytes | None], formats: Sequence[int]
    ) -> Result:
        """Run it to its end: the result has one row of one value. ``sync`` follows."""

    async def close_statement(self, name: str) -> None:
        """Forget a prepared statement; unknown names are fine."""

    async def close_portal(self, name: str) -> None:
        """Forget a portal; unknown names are fine."""

    async def sync(self) -> None:
        """End the extended-query batch: commits the implicit transaction.

        Also called after simple queries.
        """

    def explain_damage(self, damage: DamagedValue) -> SqlError:
        """Return what the client is told of a damaged value (XX001)."""

    async def confirmed(self, error: SqlError) -> SqlError:
        """Return an error, or 40001 if the loss of a row lock may have caused it."""

    async def on_error(self, error: Exception) -> None:
        """Fail the block or roll the implicit transaction back."""

    def interrupt(self, error: Exception) -> None:
        """Have the running statement raise ``error`` at its next safe point."""

    async def close(self, ending: SessionEnding = "orderly") -> None:
        """End the session: roll back, release locks, drop temporary state. Idempotent."""


class Credential(NamedTuple):
    """What authentication needs of a role.

    ``scram_secret`` is PostgreSQL's rolpassword text, "" if none, or if it ``is_expired``.
    """

    role: str
    scram_secret: str
    may_login: bool
    is_expired: bool = False


class SessionFactory(Protocol):
    """The node's door for front ends."""

    def credential(self, role: str) -> Credential | None:
        """Return the role's credential, or None if there is no such role."""

    def open_session(
        self,
        *,
        user: str,
        database: str,
        parameters: dict[str, str],
        peer: str,
        tls: bool,
        server_address: str = "",
        has_long_key: bool = False,
        system_user: str = "",
    ) -> FrontEndSession:
        """Make a session. Raises InvalidCatalogName (3D000), TooManyConnections.

        53300, CannotConnectNow (57P03).
        """

    def cancel(self, process_id: int, secret_key: int, key_tail: bytes = b"") -> None:
        """Cancel the session's running statement if the key fits; silent otherwise."""

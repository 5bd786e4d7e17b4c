"""What a running program may ask of its session; PostgreSQL's counterpart is SPI.

All calls are plain, and suspend the program where they have to wait.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterator, Sequence

    from sql.ast.utility import Fetch, Statement
    from sql.binder.bound import BoundStatement
    from sql.binder.scopes.names import VariableResolver
    from sql.errors import SqlError
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import RowFields
    from sql.parser.rules import Rules
    from sql.types.base import Datum, Row, SqlType

    RowReceiver = Callable[[RowFields, Sequence[Row]], None]

_Value = TypeVar("_Value")


class StatementOutcome(NamedTuple):
    """What a program's statement gave."""

    command: str
    """Its command tag without numbers: SELECT, INSERT, CREATE TABLE."""
    row_count: int
    fields: RowFields | None
    """None for a statement without rows; the same object for as long as the plan stays."""
    rows: Sequence[Row]


class ProgramCursor(Protocol):
    """An open cursor of the session, which SQL's FETCH and CLOSE know by its name."""

    @property
    def name(self) -> str:
        """Its name."""

    @property
    def fields(self) -> RowFields:
        """Its columns."""

    def fetch(self, count: int) -> Sequence[Row]:
        """Return the next rows, fewer than asked for at the end."""

    def move(self, statement: Fetch) -> StatementOutcome:
        """Do a FETCH or MOVE in any direction; the statement's cursor name is not looked at."""

    def close(self) -> None:
        """Close it; idempotent."""


class ProgramStatement(Protocol):
    """A statement of any kind, planned again when catalog, role or search path change."""

    @property
    def statement(self) -> Statement:
        """Its syntax tree."""

    @property
    def text(self) -> str:
        """What it was prepared from."""

    def bound(self) -> BoundStatement | None:
        """Return a query or DML statement as it is bound now, None for other kinds."""

    def output_arguments(self) -> Sequence[tuple[str, int | None]]:
        """For CALL: each output parameter's name, and the index of the value passed for it.

        None where the argument is no plain variable.
        """

    def execute(self, values: tuple[Datum, ...] = (), limit: int = 0) -> StatementOutcome:
        """Run it. With a limit a query stops after so many rows; DML always runs to its end."""

    def perform(self, values: tuple[Datum, ...] = ()) -> StatementOutcome:
        """Run it to its end, and only count its rows."""

    def stream(self, values: tuple[Datum, ...], receive: RowReceiver) -> StatementOutcome:
        """Run it to its end; if it has fields, ``receive`` gets each batch, an empty one too."""

    def may_see_caller(self) -> bool:
        """Tell whether a query's later rows may depend on what the calling statement writes."""

    def row_by_row(self, values: tuple[Datum, ...]) -> Iterator[Row]:
        """Compute each row of a query when it is asked for, which has to be amid a program."""

    def check_allowed(self) -> None:
        """Raise what running it would if the program is not volatile and it may write (0A000)."""

    def open(
        self,
        values: tuple[Datum, ...] = (),
        name: str | None = None,
        *,
        scroll: bool | None = None,
        is_pinned: bool = False,
    ) -> ProgramCursor:
        """Open a cursor, with a new name for "" or None; 42P11 if it gives no rows, 42P03.

        A pinned one is a loop's: it outlasts ``commit`` and ``rollback``, and SQL cannot close it.
        If its name is None, no statement will refer to it either.
        """


class ReturnedSet(Protocol):
    """What a set-returning function collects; it goes to disk beyond the query's memory."""

    def append(self, value: Datum) -> None:
        """Add a value."""

    def __iter__(self) -> Iterator[Datum]:
        """Give the values, once."""


class ProgramHost(Protocol):
    """A session as its programs see it. One object for the whole session."""

    context: ExecutionContext
    """For expressions without tables. Always the same object, kept up to date; its ``parameters``
    are the language's to set, and are as they were after a call of another program."""
    epoch: object
    """What was bound against ``context.catalog`` is good while this is the same object."""
    frames: list[Callable[[], str]]
    """Each gives a line of an error's CONTEXT, the innermost last. A program appends its own and
    need not remove it: the list is cut back when it returns, or an error is caught."""

    @property
    def rules(self) -> Rules:
        """How the session reads SQL."""

    @property
    def settings_version(self) -> int:
        """Grows whenever a variable may have changed."""

    def parse(self, text: str) -> Sequence[Statement]:
        """Parse dynamic SQL; a syntax error has the text as its internal query."""

    def prepare(
        self,
        text: str,
        statement: Statement,
        parameter_types: Sequence[SqlType] = (),
        variables: VariableResolver | None = None,
        *,
        label: str = "SQL statement",
        is_dynamic: bool = False,
        replaces: ProgramStatement | None = None,
    ) -> ProgramStatement:
        """Bind a statement whose spans count in ``text``; ``variables`` is for the binder.

        Its errors get ``text`` as internal query if they have a position, else a line of context
        ``label "text"``, none for an empty label. A dynamic one (EXECUTE) may not end the
        transaction by CALL or DO. Any other with ``variables`` reads its literals of dates and
        times once, or as the statement did that it ``replaces``.
        """

    def cursor(self, name: str) -> ProgramCursor | None:
        """Find an open cursor."""

    def begin_subtransaction(self) -> int:
        """Set a savepoint, and return its level."""

    def release_subtransaction(self, level: int) -> None:
        """Keep what was done since; also ends deeper ones."""

    def rollback_subtransaction(self, level: int, error: SqlError | None = None) -> None:
        """Undo what was done since, and complete the context of the error that is the reason.

        Raises that error again if no program may handle it: the transaction is lost with its
        leader, the session ends, or the statement has to be run another way.
        """

    def commit(self, *, chain: bool = False) -> None:
        """Commit and begin a transaction; 2D000 where that is not allowed."""

    def rollback(self, *, chain: bool = False) -> None:
        """Roll back and begin a transaction; 2D000 where that is not allowed."""

    def notice(self, severity: str, report: SqlError) -> None:
        """Send all fields of ``report`` as DEBUG, LOG, INFO, NOTICE or WARNING, with context."""

    def call_stack(self) -> str:
        """Return the lines of all frames, the innermost first."""

    def new_result_set(self) -> ReturnedSet:
        """Return an empty set for a function to fill and return."""

    @property
    def variable_check(self) -> Callable[[], None] | None:
        """What a program calls between its statements; None without a memory ceiling."""

    def checkpoint(self) -> None:
        """Let others run and raise a cancellation; loops call it every thousand turns or so."""

    def wait(self, coroutine: Coroutine[Any, Any, _Value]) -> _Value:
        """Run a coroutine to its end: an expression that calls nextval, a wait for a process."""

"""How plans call stored programs: routines, trigger functions and event trigger functions.

Plans are shared by sessions, so they only describe a call. The session's ``Programs``
(``context.session.programs``) compile and run it. All calls are plain: a program that has to wait
suspends its caller. Where the caller's context says that nothing ``may_wait``, a program raises
``TakesLong`` before its first effect.
"""

from __future__ import annotations

from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn, Protocol

from sql.catalog.descriptor import Table, View
from sql.errors import FeatureNotSupported
from sql.functions.long_calls import TakesLong
from sql.types.base import Datum, Row, SqlType

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Sequence
    from contextlib import AbstractContextManager

    from sql.catalog.catalog import Catalog
    from sql.functions.ddl_event import DdlEvent

RowFields = tuple[tuple[str, SqlType, int], ...]
"""Name, type and modifier of each field of a row."""


class RoutineCall(NamedTuple):
    """A routine with the types of one call, polymorphic ones resolved."""

    routine_id: int
    argument_types: tuple[SqlType, ...]
    """Of all input parameters, in declared order: defaults filled in, VARIADIC as its array."""
    result_type: SqlType
    result_fields: RowFields = ()
    """For a result of type record: its OUT parameters, or the caller's column definition list."""
    collation: str = ""
    ignores_version: bool = False
    """It stands in a definition's expression; see ``sql.binder.calling.by_version``."""
    is_lazy: bool = False
    """It stands in a select list, where a function in SQL gives its set row by row."""
    is_made_once: bool = False
    """An execution makes it at most once; see ``sql.planner.normal.stable_calls``."""


class ModuleProgram:
    """The code of an extension's function that runs statements, as programs do.

    It is given its ``ProgramSource`` and the ``ProgramHost`` before its arguments. A trigger's
    function gets the ``TriggerCall``, the host, and the old and the new row.
    """

    def __init__(self, code: Callable[..., Datum]) -> None:
        self._code = code

    def __call__(self, *arguments: Any) -> Datum:
        """Run it."""
        return self._code(*arguments)


@dataclass(frozen=True, slots=True, eq=False)
class TriggerCall:
    """A trigger for one operation; made once per plan. The words are those of ``TG_`` variables."""

    routine_id: int
    name: str
    timing: str
    """BEFORE, AFTER or INSTEAD OF."""
    level: str
    """ROW or STATEMENT."""
    operation: str
    """INSERT, UPDATE, DELETE or TRUNCATE."""
    relation: Table | View
    schema_name: str
    row_type: SqlType
    fields: RowFields
    """Of OLD and NEW: the relation's visible columns."""
    arguments: tuple[str, ...] = ()
    old_table: str = ""
    new_table: str = ""
    """Names of the transition tables, "" for none."""


class RoutineCaller(Protocol):
    """As much of ``Programs`` as an expression needs."""

    @property
    def catalog(self) -> Catalog:
        """The catalog that routines are found in."""

    def call(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        """Run a function. A set comes as an iterable of datums; a row is a ``RecordValue``.

        STRICT is seen to here as well; the privilege to execute is the binder's to check.
        """


class Programs(RoutineCaller, Protocol):
    """One session's stored programs. ``context`` is the caller's ``ExecutionContext``."""

    ddl_event: DdlEvent | None
    """What the running event trigger may ask about."""

    @property
    def ignores_version(self) -> bool:
        """Whether a running program has to answer alike under both versions of PostgreSQL."""

    def fire(
        self,
        trigger: TriggerCall,
        context: Any,
        old: Row | None,
        new: Row | None,
        old_rows: Iterable[Row] = (),
        new_rows: Iterable[Row] = (),
    ) -> Row | None:
        """Run a trigger's function; all rows, the result too, have ``trigger.fields``."""

    def fire_without_effects(
        self,
        trigger: TriggerCall,
        context: Any,
        olds: Sequence[Row] | None,
        news: Sequence[Row] | None,
    ) -> list[Row | None]:
        """Fire a row trigger for rows, up to the first for which it would fail or do anything."""

    def referential_action(self, role_id: int) -> AbstractContextManager[None]:
        """Have triggers fire one level deeper and as a role, as in a foreign key's action."""

    def event_role(self) -> int:
        """Return the role as which AFTER triggers will fire for what is written now; 0 for any."""

    def as_event_role(self, role_id: int) -> AbstractContextManager[None]:
        """Have triggers fire as such a role."""

    def wait(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine to its end from a plain function of a statement that may wait."""

    def read(
        self, text: str, context: Any, receive: Callable[[RowFields, Sequence[Row]], None]
    ) -> None:
        """Run a query that changes nothing for a built-in function, which gets each batch."""

    def write(self, text: str, types: Sequence[SqlType], rows: Sequence[Row], context: Any) -> None:
        """Run a statement once for each row of parameters, as a volatile function would."""

    def fetch(self, name: str, count: int | None, context: Any) -> tuple[RowFields, Sequence[Row]]:
        """Return a cursor's columns, and so many next rows, for a built-in function; 34000."""

    def fire_event(self, routine_id: int, event: str, tag: str) -> None:
        """Run an event trigger's function."""

    def validate(self, routine_id: int) -> None:
        """Check a routine that the running DDL statement has just put into its catalog."""

    def run_as_program(self, function: Callable[[Any], None]) -> None:
        """Call a function with the ``ProgramHost``, as a volatile program that cannot commit."""

    def validate_block(self, body: str) -> None:
        """Check a block of PL/pgSQL without running it."""

    def transition_rows(self, name: str) -> Iterable[Row]:
        """Return a transition table of the trigger whose function is running."""

    @property
    def trigger_depth(self) -> int:
        """How many trigger functions are running."""


def routine_implementation(call: RoutineCall) -> Callable[..., Datum]:
    """Return the ``implementation`` of a ``Function`` that ``needs_context``, for a routine."""

    def implementation(context: Any, *arguments: Datum) -> Datum:
        return context.session.programs.call(call, context, arguments)

    return implementation


def _no_caller(_table: Table) -> RoutineCaller:
    raise TakesLong


INDEX_CALLER: Final[ContextVar[Callable[[Table], RoutineCaller]]] = ContextVar(
    "index caller", default=_no_caller
)
"""Finds the host for routines in a table's indexes; each stack that may wait has its own."""


class IndexSession:
    """The ``session`` of index expressions, which storage computes without a statement."""

    def __init__(self, table: Table) -> None:
        self._table = table

    @property
    def programs(self) -> RoutineCaller:
        """Those of the session that is making the entry."""
        return INDEX_CALLER.get()(self._table)

    def notice(self, severity: str, sqlstate: str, message: str) -> None:
        """Drop a notice, because nobody is there to read it."""

    def __getattr__(self, name: str) -> NoReturn:
        """Refuse everything else."""
        refuse_in_index(name)


def refuse_in_index(name: str) -> NoReturn:
    """Raise 0A000 for something that only a statement has, such as its time or its role.

    An index expression is immutable, but the checks of a domain to which it casts need not be.
    """
    if name.startswith("_"):
        raise AttributeError(name)
    raise FeatureNotSupported(
        "an index expression cannot cast to a domain whose check is not immutable",
        hint="Index the value in the domain's base type.",
    )

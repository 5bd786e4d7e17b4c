"""How plans call stored programs: routines, trigger functions and event trigger functions.

Plans are shared by sessions, so they only describe a call. The session's ``Programs``
(``context.session.programs``) compile and run it. All calls are plain: a program that has to wait
suspends its caller. Inside a function marked ``sql.functions.long_calls.gives_up`` nothing may
wait, so a program raises ``TakesLong`` there before its first effect.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Table, View
    from sql.types.base import Datum, Row, SqlType

RowFields = tuple[tuple[str, "SqlType", int], ...]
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


class Programs(Protocol):
    """One session's stored programs. ``context`` is the caller's ``ExecutionContext``."""

    def call(self, call: RoutineCall, context: Any, arguments: Sequence[Datum]) -> Datum:
        """Run a function. A set comes as an iterable of datums; a row is a ``RecordValue``.

        STRICT is seen to here as well; the privilege to execute is the binder's to check.
        """

    def fire(
        self,
        trigger: TriggerCall,
        context: Any,
        old: Row | None,
        new: Row | None,
        old_rows: Sequence[Row] = (),
        new_rows: Sequence[Row] = (),
    ) -> Row | None:
        """Run a trigger's function; all rows, the result too, have ``trigger.fields``."""

    def fire_event(self, routine_id: int, event: str, tag: str) -> None:
        """Run an event trigger's function."""

    def validate(self, routine_id: int) -> None:
        """Check a routine that the running DDL statement has just put into its catalog."""

    def transition_rows(self, name: str) -> Sequence[Row]:
        """Return a transition table of the trigger whose function is running."""

    @property
    def trigger_depth(self) -> int:
        """How many trigger functions are running."""


def routine_implementation(call: RoutineCall) -> Callable[..., Datum]:
    """Return the ``implementation`` of a ``Function`` that ``needs_context``, for a routine."""

    def implementation(context: Any, *arguments: Datum) -> Datum:
        return context.session.programs.call(call, context, arguments)

    return implementation

"""What a procedural language provides: checks of a body, and synchronous callables made of it.

A callable is made once per session, definition and argument types, and may be entered again while
it runs. Its caller sees to STRICT, SECURITY DEFINER, SET clauses, read-only execution and the depth
of recursion, and undoes the frames and subtransactions that an error leaves behind.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, NamedTuple, Protocol

from sql.ast.query import DmlStatement
from sql.functions.programs import RowFields
from sql.functions.registry import Volatility
from sql.types.base import SqlType

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.programs import TriggerCall
    from sql.programs.host import ProgramHost
    from sql.types.base import Datum, Row

ProgramKind = Literal["function", "procedure", "trigger", "event_trigger", "block"]


class ProgramParameter(NamedTuple):
    """A parameter; ``name`` may be empty, ``mode`` is a letter of pg_proc.proargmodes."""

    name: str
    type: SqlType
    mode: str = "i"

    @property
    def is_input(self) -> bool:
        """Tell whether the caller passes a value: IN, INOUT or VARIADIC."""
        return self.mode in "ibv"

    @property
    def is_output(self) -> bool:
        """Tell whether it is part of the result: OUT, INOUT or a column of RETURNS TABLE."""
        return self.mode in "obt"


@dataclass(frozen=True, slots=True)
class ProgramSource:
    """A routine or a DO block. Types are polymorphic only for ``Language.validate``."""

    kind: ProgramKind
    oid: int
    name: str
    signature: str
    """As error contexts name it: ``f(integer,text)``, or ``inline_code_block``."""
    body: str
    parameters: tuple[ProgramParameter, ...]
    result_type: SqlType
    result_fields: RowFields = ()
    """Of a result that is a row, where they are known."""
    returns_set: bool = False
    volatility: Volatility = "volatile"
    collation: str = ""
    statements: tuple[DmlStatement, ...] | None = None
    """Of BEGIN ATOMIC and RETURN, in place of ``body``."""
    is_lazy: bool = False
    """Its caller takes the set row by row, and may stop early."""


class Language(Protocol):
    """A language; a module with these functions will do.

    An error at a place in the body has the body as ``internal_query``, and ``internal_position``.
    For CREATE FUNCTION and DO the caller makes that a position in the client's statement.
    """

    def validate(self, source: ProgramSource, host: ProgramHost, *, check_body: bool) -> None:
        """Raise what is wrong with a new routine's types and, if asked, with its body."""

    def compile_routine(self, source: ProgramSource, host: ProgramHost) -> Callable[..., Datum]:
        """Return a function, procedure or DO block as a callable of its input arguments.

        That returns a datum of the result type ("" for void), a ``RecordValue`` for several output
        parameters (for a procedure also for one), and an iterable of such for a set.
        """

    def compile_trigger(
        self, source: ProgramSource, trigger: TriggerCall, host: ProgramHost
    ) -> Callable[[Row | None, Row | None], Row | None]:
        """Return a callable of OLD and NEW; its result is checked to have ``trigger.fields``."""

    def compile_event_trigger(
        self, source: ProgramSource, host: ProgramHost
    ) -> Callable[[str, str], None]:
        """Return a callable of the event's name and the command tag."""

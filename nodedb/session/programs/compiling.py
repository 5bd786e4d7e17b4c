"""A session's compiled programs: each is made once for a definition and the types of its call."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.context.attachments import Attachment
from nodedb.session.programs.plpython.language import PythonLanguage
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE
from sql.catalog.own_version import own_version
from sql.catalog.packaging.modules import load_module
from sql.errors import FeatureNotSupported, InternalError, UndefinedFunction
from sql.functions.long_calls import self_contained
from sql.functions.programs import RoutineCall, TriggerCall
from sql.programs import sql_language
from sql.programs.result_set import SpooledSet
from sql.programs.source import routine_source
from sql.types.catalog import TRIGGER
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from nodedb.session.programs.host import SessionHost
    from sql.catalog.descriptors.routines import Routine
    from sql.functions.context import ExecutionContext
    from sql.programs.language import Language, ProgramSource
    from sql.types.base import Datum

PROGRAMS_MAX: Final = 1024
"""Compiled programs of one session; beyond that the oldest is forgotten."""


class EventCall(NamedTuple):
    """A function as event triggers call it."""

    routine_id: int


ProgramCall = RoutineCall | TriggerCall | EventCall


class CompiledProgram:
    """A routine for one kind of call. It is compiled in its first, as its definer if it has one."""

    __slots__ = (
        "_compile",
        "function",
        "has_clauses",
        "is_volatile",
        "only_plain_digits",
        "postgres",
        "routine",
        "source",
    )

    def __init__(
        self, routine: Routine, source: ProgramSource, make: Callable[[], Callable[..., Datum]]
    ) -> None:
        self.routine = routine
        self.source = source
        self.is_volatile = routine.volatility == "v"
        self.has_clauses = routine.security_definer or bool(routine.settings)
        self.postgres = own_version(
            routine, (*(each.type for each in source.parameters), source.result_type)
        )
        self.only_plain_digits: bool | None = None
        """None leaves it as the caller has it: SQL catches no errors, and may be inlined."""
        if self.postgres is not None and routine.language != "sql":
            self.only_plain_digits = Change.NUMBER_INPUT not in self.postgres.changes
        self.function: Callable[..., Datum] = self._first_call
        self._compile = make

    def _first_call(self, *arguments: Datum) -> Datum:
        if self.function == self._first_call:
            self.function = self._compile()
        return self.function(*arguments)


class ProgramCache(Attachment):
    """See the module."""

    def __init__(self, host: SessionHost) -> None:
        self._host = host
        self._snapshot: object = None
        self._current: dict[ProgramCall, CompiledProgram] = {}
        """What is known to be good for that catalog."""
        self._compiled: dict[object, CompiledProgram] = {}
        self._languages: dict[str, Language] = {}
        host.session.attached.add(self)

    def end_session(self) -> None:
        """Let go of all: what is left of a session waits for the collector."""
        self._snapshot = None
        self._current.clear()
        self._compiled.clear()

    def find(self, call: ProgramCall, caller: ExecutionContext) -> CompiledProgram:
        """Return the program for a call, by the newest definition."""
        snapshot = self._host.context.catalog.snapshot
        if snapshot is not self._snapshot:
            self._snapshot = snapshot
            self._current.clear()
        found = self._current.get(call)
        if found is None:
            routine = snapshot.routine(call.routine_id) or self._dropped(call.routine_id, caller)
            found = self._program(routine, call)
            self._keep(self._current, call, found)
        return found

    def _dropped(self, routine_id: int, caller: ExecutionContext) -> Routine:
        """Return a routine that was dropped amid its statement, if that may go on calling it.

        PostgreSQL keeps a body in SQL for the statement. It looks any other up for each call, in
        a cache that is sure to be current only after DDL of the transaction's own.
        """
        routine = caller.catalog.snapshot.routine(routine_id)
        if routine is None:
            raise UndefinedFunction(f"function with OID {routine_id} does not exist")
        if routine.language != "sql" and self._host.session.block.overlay is not None:
            raise InternalError(f"cache lookup failed for function {routine_id}")
        return routine

    def language(self, name: str) -> Language:
        """Return a procedural language."""
        if name == "plpgsql" and name not in self._languages:
            from sql.plpgsql import language as plpgsql  # noqa: PLC0415  not for a node's start

            self._languages[name] = plpgsql
        if name == PYTHON_LANGUAGE and name not in self._languages:
            session, running = self._host.session, self._host.activations
            self._languages[name] = PythonLanguage(session, lambda: running[-1].is_volatile)
        if name not in self._languages:
            raise FeatureNotSupported(f'functions in language "{name}" cannot be called here')
        return self._languages[name]

    def _program(self, routine: Routine, call: ProgramCall) -> CompiledProgram:
        typed = call if isinstance(call, RoutineCall) else None
        source = routine_source(self._host.context.catalog, routine, typed)
        key = _trigger_key(call) if isinstance(call, TriggerCall) else call
        found = self._compiled.get(key)
        if (
            found is None
            or found.routine != routine
            or found.source.result_fields != source.result_fields
        ):
            found = CompiledProgram(routine, source, partial(self._compile, routine, source, call))
            self._keep(self._compiled, key, found)
        return found

    def _keep(
        self, programs: dict[Any, CompiledProgram], key: object, new: CompiledProgram
    ) -> None:
        if self._host.session.node.is_cache_full(len(programs), PROGRAMS_MAX):
            del programs[next(iter(programs))]
        programs[key] = new

    def _compile(
        self, routine: Routine, source: ProgramSource, call: ProgramCall
    ) -> Callable[..., Datum]:
        host = self._host
        if routine.library:
            if routine.result_oid == TRIGGER.oid and not isinstance(call, TriggerCall):
                raise FeatureNotSupported("trigger functions can only be called as triggers")
            code = load_module(routine.library).find(routine.source).code
            return partial(code, call if isinstance(call, TriggerCall) else source, host)
        if routine.language == "sql":
            return self_contained(sql_language.compile_routine, source, host)
        language = self.language(routine.language)
        frame_count = len(host.frames)
        function: Callable[..., Datum]
        if isinstance(call, TriggerCall):
            function = self_contained(language.compile_trigger, source, call, host)
        elif isinstance(call, EventCall):
            function = self_contained(language.compile_event_trigger, source, host)
        else:
            function = self_contained(language.compile_routine, source, host)
        del host.frames[frame_count:]
        is_whole_set = routine.returns_set and not source.is_lazy
        return partial(self._whole_set, function) if is_whole_set else function

    def _whole_set(self, function: Callable[..., Datum], *arguments: Datum) -> Iterable[Datum]:
        """Have a set complete while its function is still the running one."""
        values = function(*arguments)
        if isinstance(values, (SpooledSet, list, tuple)):
            return values
        whole = self._host.new_result_set()
        for value in values:
            whole.append(value)
        return whole


def _trigger_key(call: TriggerCall) -> tuple[object, ...]:
    """Return all that a compiled trigger function may have taken from its trigger."""
    relation = call.relation.id, call.relation.name, call.schema_name, call.fields
    event = call.timing, call.level, call.operation, call.old_table, call.new_table
    return call.routine_id, call.name, call.arguments, relation, event

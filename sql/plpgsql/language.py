"""PL/pgSQL as a ``sql.programs.language.Language``: how each kind of program is entered."""

from __future__ import annotations

from types import MethodType
from typing import TYPE_CHECKING, cast

from sql.errors import FeatureNotSupported, FunctionExecutedNoReturn
from sql.plpgsql.analysis import analyze, check_types, in_compilation, with_stand_ins
from sql.plpgsql.checks import setting
from sql.plpgsql.control import FlowCompiler
from sql.plpgsql.frame import PLACE, RESULT, Frame, new_frame
from sql.plpgsql.records import record_layout
from sql.plpgsql.results import RoutineResult
from sql.plpgsql.sites import BodyEnvironment
from sql.plpgsql.storing import Assigner
from sql.plpgsql.syntax import VariableRef
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder.scopes.names import Conflict
    from sql.functions.programs import TriggerCall
    from sql.programs.host import ProgramHost
    from sql.programs.language import ProgramSource
    from sql.types.base import Datum, Row


def validate(source: ProgramSource, host: ProgramHost, *, check_body: bool) -> None:
    """Raise what is wrong with a new routine's types and, if asked, with its body."""
    source = with_stand_ins(source)
    check_types(source)
    if check_body:
        analyze(source, host, is_new=True)


def compile_routine(source: ProgramSource, host: ProgramHost) -> Callable[..., Datum]:
    """Return a function, procedure or DO block as a callable of its input arguments."""
    if source.kind in ("trigger", "event_trigger"):
        error = FeatureNotSupported("trigger functions can only be called as triggers")
        raise in_compilation(error, source, 1)
    return _Routine(source, host).call


def compile_trigger(
    source: ProgramSource, trigger: TriggerCall, host: ProgramHost
) -> Callable[[Row | None, Row | None], Row | None]:
    """Return a callable of OLD and NEW."""
    return _TriggerFunction(source, host, trigger).fire


def compile_event_trigger(source: ProgramSource, host: ProgramHost) -> Callable[[str, str], None]:
    """Return a callable of the event's name and the command tag."""
    return _EventTriggerFunction(source, host).fire


class _CompiledBody:
    """A body, compiled again when a type that it declares is no longer the same."""

    def __init__(self, source: ProgramSource, host: ProgramHost) -> None:
        self._source = source
        self._host = host
        self._epoch = host.epoch
        self._assigner = Assigner(host)
        title = f"PL/pgSQL function {source.signature}"
        self._context_line: Callable[[Frame], str] = lambda frame: f"{title}{frame[PLACE]}"
        self._compile()

    def _compile(self) -> None:
        source, host = self._source, self._host
        program, types = analyze(source, host)
        conflict, prints = (
            program.options.get(name) or setting(host, name)
            for name in ("variable_conflict", "print_strict_params")
        )
        environment = BodyEnvironment(
            host,
            self._assigner,
            cast("Conflict", conflict),
            prints_parameters=prints == "on",
            routine_id=source.oid,
        )
        result = RoutineResult(environment, source, program.outputs)
        flow = FlowCompiler(environment, result, is_trigger=source.kind == "trigger")
        self._run = flow.compile(program.block)
        self._program, self._types, self._result = program, types, result
        self._variable_check = host.variable_check
        self._first_frame = new_frame(program.slot_count)

    def _enter(self) -> Frame:
        host = self._host
        if host.epoch is not self._epoch:
            if self._types.have_changed() or self._variable_check != host.variable_check:
                self._compile()
            self._epoch = host.epoch
        frame = self._first_frame.copy()
        host.frames.append(MethodType(self._context_line, frame))  # Cheaper than a partial.
        return frame

    def _slot(self, name: str) -> int:
        return self._program.outermost.variables[name].slot


class _Routine(_CompiledBody):
    def _compile(self) -> None:
        super()._compile()
        outermost = dict.fromkeys(self._program.outermost.variables.values())
        self._input_slots = [variable.slot for variable in self._program.inputs]
        self._records = [variable for variable in outermost if variable.is_record]

    def call(self, *arguments: Datum) -> Datum:
        frame, result = self._enter(), self._result
        for at, slot in enumerate(self._input_slots):
            frame[slot] = arguments[at]
        for record in self._records:
            value = frame[record.slot]
            if value is None:
                frame[record.slot + 1] = self._assigner.declared_layout(record)
            else:
                self._assigner.store(frame, VariableRef(record), value, record.type)
        if self._source.returns_set:
            frame[RESULT] = self._host.new_result_set()
        if not self._run(frame) and result.needs_return:
            raise _no_return(frame, "function")
        return result.final_value(frame)


class _TriggerFunction(_CompiledBody):
    def __init__(self, source: ProgramSource, host: ProgramHost, trigger: TriggerCall) -> None:
        self._trigger = trigger
        self._layout = record_layout(trigger.row_type, trigger.fields)
        super().__init__(source, host)

    def _compile(self) -> None:
        super()._compile()
        trigger, frame = self._trigger, self._first_frame
        relation, arguments = trigger.relation, trigger.arguments
        for name, value in {
            "tg_name": trigger.name,
            "tg_when": trigger.timing,
            "tg_level": trigger.level,
            "tg_op": trigger.operation,
            "tg_relid": relation.id,
            "tg_relname": relation.name,
            "tg_table_name": relation.name,
            "tg_table_schema": trigger.schema_name,
            "tg_nargs": len(arguments),
            "tg_argv": ArrayValue(arguments, lower_bounds=(0,)) if arguments else None,
        }.items():
            frame[self._slot(name)] = value
        self._old, self._new = self._slot("old"), self._slot("new")
        frame[self._old + 1] = frame[self._new + 1] = self._layout

    def fire(self, old: Row | None, new: Row | None) -> Row | None:
        frame = self._enter()
        frame[self._old], frame[self._new] = old, new
        if not self._run(frame):
            raise _no_return(frame, "trigger procedure")
        if self._trigger.level != "ROW":
            return None
        row: Row | None
        row, layout = frame[RESULT]
        if layout is self._layout and type(row) is tuple:
            return row
        return self._result.trigger_row(frame, self._layout)


class _EventTriggerFunction(_CompiledBody):
    def fire(self, event: str, tag: str) -> None:
        frame = self._enter()
        frame[self._slot("tg_event")], frame[self._slot("tg_tag")] = event, tag
        self._run(frame)


def _no_return(frame: Frame, what: str) -> FunctionExecutedNoReturn:
    frame[PLACE] = ""
    return FunctionExecutedNoReturn(f"control reached end of {what} without RETURN")

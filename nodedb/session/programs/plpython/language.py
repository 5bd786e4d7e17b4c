"""PL/Python as a ``sql.programs.language.Language``: each callable asks the session's process.

Source: PostgreSQL docs, "PL/Python".
"""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.programs.plpython.call import KeptPlans, PythonCall
from nodedb.session.programs.plpython.interpreter import Interpreter
from nodedb.session.programs.plpython.values import from_python, row_to_python, shape_of, to_python
from sql.catalog.descriptor import Table
from sql.errors import FeatureNotSupported, TriggerProtocolViolated
from sql.types.catalog import RECORD, VOID

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.session.context.context import SessionContext
    from nodedb.session.programs.plpython.driver import PythonProcess
    from nodedb.session.programs.plpython.message import PlainMessage, ValueShape
    from sql.functions.context import ExecutionContext
    from sql.functions.programs import TriggerCall
    from sql.programs.host import ProgramHost
    from sql.programs.language import ProgramSource
    from sql.types.base import Datum, Row

_NO_EVENT_TRIGGERS: Final = "PL/Python functions cannot return type event_trigger"


class PythonLanguage:
    """The language in one session."""

    def __init__(self, session: SessionContext, is_volatile: Callable[[], bool]) -> None:
        """``is_volatile`` tells that of the running program."""
        self._is_volatile = is_volatile
        self._session = session
        self._interpreter = Interpreter(session)

    def validate(self, source: ProgramSource, host: ProgramHost, *, check_body: bool) -> None:
        """Refuse pseudo-types (0A000), and a body that does not compile (38000)."""
        result = source.result_type
        if result.kind == "p" and source.kind != "trigger" and result not in (VOID, RECORD):
            raise FeatureNotSupported(
                f"PL/Python functions cannot return type {result.display_name}"
            )
        for parameter in source.parameters:
            if parameter.is_input and parameter.type.kind == "p":
                raise FeatureNotSupported(
                    f"PL/Python functions cannot accept type {parameter.type.display_name}"
                )
        if check_body:
            self._ask(host, {}, ("check", _definition(source)))

    def compile_routine(self, source: ProgramSource, host: ProgramHost) -> Callable[..., Datum]:
        """Return a function, procedure or DO block as a callable of its input arguments."""
        if source.kind == "trigger":
            raise FeatureNotSupported("trigger functions can only be called as triggers")
        context, definition, title = host.context, _definition(source), _title(source)
        types = [parameter.type for parameter in source.parameters if parameter.is_input]
        plans: KeptPlans = {}

        def result_of(flat: object) -> Datum:
            host.frames.append(lambda: "while creating return value")
            value = from_python(context, source.result_type, flat, fields=source.result_fields)
            host.frames.pop()
            return value

        def each_row(values: list[Any], shape: ValueShape) -> Iterator[Datum]:
            host.frames.append(lambda: title)
            process, interpreter = self._process(host), self._interpreter
            with interpreter.open_set() as number:
                first = "begin_set", definition, number, shape, values, list(interpreter.open_sets)
                again = "next_item", definition, number, shape
                items = PythonCall(self._session, host, plans).each_item(process, first, again)
                with closing(items):
                    for flat in items:
                        yield result_of(flat)
                        host.frames.append(lambda: title)
                        self._process(host)  # This may be a later FETCH, with effects of its own.

        def call(*arguments: Datum) -> Datum:
            host.frames.append(lambda: title)
            values = [to_python(context, *pair) for pair in zip(types, arguments, strict=True)]
            shape = shape_of(context, source.result_type, source.result_fields)
            if not source.returns_set:
                return result_of(self._ask(host, plans, ("call", definition, values, shape)))
            if source.is_lazy:
                return each_row(values, shape)
            results = host.new_result_set()
            message = "iterate", definition, values, shape
            self._ask(host, plans, message, lambda flat: results.append(result_of(flat)))
            return results

        return call

    def compile_trigger(
        self, source: ProgramSource, trigger: TriggerCall, host: ProgramHost
    ) -> Callable[[Row | None, Row | None], Row | None]:
        """Return a callable of OLD and NEW."""
        context, definition, title = host.context, _definition(source), _title(source)
        relation = trigger.relation
        columns = relation.visible_columns if isinstance(relation, Table) else ()
        generated = {column.name for column in columns if column.generated is not None}
        plans: KeptPlans = {}

        def fire(old: Row | None, new: Row | None) -> Row | None:
            host.frames.append(lambda: title)
            data = _trigger_data(context, trigger, old, new)
            if new is not None and trigger.timing == "BEFORE":
                for name in generated:  # They are computed after the trigger.
                    del data["new"][name]
            shapes = {name: shape_of(context, each) for name, each, _ in trigger.fields}
            changes = self._ask(host, plans, ("trigger", definition, data, shapes))
            if changes is None:
                return None
            if new is None:
                return old
            host.frames.append(lambda: "while modifying trigger row")
            if refused := generated & changes.keys():
                raise TriggerProtocolViolated(f'cannot set generated column "{min(refused)}"')
            return tuple(
                from_python(context, each, changes[name], typmod) if name in changes else value
                for (name, each, typmod), value in zip(trigger.fields, new, strict=True)
            )

        return fire

    def compile_event_trigger(
        self, source: ProgramSource, host: ProgramHost
    ) -> Callable[[str, str], None]:
        """Refuse (0A000), as PostgreSQL 15 does."""
        del source, host
        raise FeatureNotSupported(_NO_EVENT_TRIGGERS)

    def _ask(
        self,
        host: ProgramHost,
        plans: KeptPlans,
        message: PlainMessage,
        on_item: Callable[[object], None] | None = None,
    ) -> Any:
        process = self._process(host, will_run=message[0] != "check")
        return PythonCall(self._session, host, plans, on_item).run(process, message)

    def _process(self, host: ProgramHost, *, will_run: bool = True) -> PythonProcess:
        if will_run and self._is_volatile():  # It may write a file, or send mail.
            host.wait(self._session.before_outside_effect())
        process: PythonProcess = host.wait(self._interpreter.process())
        return process


def _definition(source: ProgramSource) -> PlainMessage:
    """Return the fields of ``session.programs.plpython.worker.function.PythonDefinition``."""
    names = tuple(parameter.name for parameter in source.parameters if parameter.is_input)
    return source.oid, source.kind, source.name, source.body, names


def _title(source: ProgramSource) -> str:
    if source.kind == "block":
        return "PL/Python anonymous code block"
    return f'PL/Python {"procedure" if source.kind == "procedure" else "function"} "{source.name}"'


def _trigger_data(
    context: ExecutionContext, trigger: TriggerCall, old: Row | None, new: Row | None
) -> dict[str, Any]:
    """Return TD."""
    return {
        "name": trigger.name,
        "relid": str(trigger.relation.id),
        "table_name": trigger.relation.name,
        "table_schema": trigger.schema_name,
        "when": trigger.timing,
        "level": trigger.level,
        "event": trigger.operation,
        "old": None if old is None else row_to_python(context, trigger.fields, old),
        "new": None if new is None else row_to_python(context, trigger.fields, new),
        "args": list(trigger.arguments) or None,
    }

"""From a routine's definition to the tree of its body, with the checks of its signature."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.errors import FeatureNotSupported, InvalidFunctionDefinition, SqlError
from sql.plpgsql.checks import RunningChecks, report_finding
from sql.plpgsql.declared_types import DeclaredTypes, is_pseudo_type
from sql.plpgsql.parser import BodyParser
from sql.types import catalog as t

if TYPE_CHECKING:
    from sql.plpgsql.syntax import PlProgram
    from sql.programs.host import ProgramHost
    from sql.programs.language import ProgramSource

assert t.INT4.array is not None
_STAND_INS: Final = {
    **dict.fromkeys((t.ANYELEMENT, t.ANYNONARRAY, t.ANYENUM), t.INT4),
    **dict.fromkeys((t.ANYCOMPATIBLE, t.ANYCOMPATIBLENONARRAY), t.INT4),
    **dict.fromkeys((t.ANYARRAY, t.ANYCOMPATIBLEARRAY), t.INT4.array),
    **dict.fromkeys((t.ANYRANGE, t.ANYCOMPATIBLERANGE), t.INT4RANGE),
    **dict.fromkeys((t.ANYMULTIRANGE, t.ANYCOMPATIBLEMULTIRANGE), t.INT4MULTIRANGE),
}
"""What the body of a polymorphic routine is checked with before there is a call."""


def with_stand_ins(source: ProgramSource) -> ProgramSource:
    """Return a routine as if it were called with integers for all that is polymorphic."""
    parameters = tuple(p._replace(type=_STAND_INS.get(p.type, p.type)) for p in source.parameters)
    result_type = _STAND_INS.get(source.result_type, source.result_type)
    return replace(source, parameters=parameters, result_type=result_type)


def check_types(source: ProgramSource) -> None:
    """Raise 0A000 for a result or a parameter of a type that no variable can have."""
    result = source.result_type
    if is_pseudo_type(result) and result not in (t.VOID, t.TRIGGER, t.EVENT_TRIGGER):
        raise FeatureNotSupported(f"PL/pgSQL functions cannot return type {result.display_name}")
    for parameter in source.parameters:
        if is_pseudo_type(parameter.type):
            name = parameter.type.display_name
            raise FeatureNotSupported(f"PL/pgSQL functions cannot accept type {name}")


def analyze(
    source: ProgramSource, host: ProgramHost, *, is_new: bool = False
) -> tuple[PlProgram, DeclaredTypes]:
    """Parse a body. The syntax of its SQL is checked only where the client has just sent it."""
    is_sent = is_new or source.kind == "block"
    checks_sql = is_sent and host.context.session.get_setting("check_function_bodies") == "on"
    types = DeclaredTypes(host.context, has_polymorphic_result=_is_polymorphic(source, host))
    parser = BodyParser(source, types, host.rules, checks_sql=checks_sql)
    asker = is_new and RunningChecks(host).asked_by("shadowed_variables")
    if asker:
        parser.on_shadowing = lambda found: report_finding(host, asker, found.within(source.body))
    try:
        check_types(source)
        _check_trigger_parameters(source)
        return parser.program(), types
    except SqlError as error:
        error.within(source.body)
        if not (is_sent and error.internal_position):
            in_compilation(error, source, parser.line)
        raise


def in_compilation(error: SqlError, source: ProgramSource, line: int) -> SqlError:
    """Add to an error's context that a body was being read."""
    name = source.name if source.oid else source.signature
    return error.add_context(f'compilation of PL/pgSQL function "{name}" near line {line}')


def _is_polymorphic(source: ProgramSource, host: ProgramHost) -> bool:
    routine = host.context.catalog.snapshot.routine(source.oid)
    return routine is not None and t.type_by_oid(routine.result_oid) in _STAND_INS


def _check_trigger_parameters(source: ProgramSource) -> None:
    if source.parameters and source.kind == "trigger":
        raise InvalidFunctionDefinition(
            "trigger functions cannot have declared arguments",
            hint="The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV "
            "instead.",
        )
    if source.parameters and source.kind == "event_trigger":
        raise InvalidFunctionDefinition("event trigger functions cannot have declared arguments")

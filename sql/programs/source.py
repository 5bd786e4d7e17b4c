"""From a routine's descriptor and the types of a call to what a language compiles."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.ast.pins import as_stored
from sql.catalog.lookup.row_types import fields_of
from sql.programs.language import ProgramKind, ProgramParameter, ProgramSource
from sql.types.base import NO_TYPMOD
from sql.types.catalog import EVENT_TRIGGER, RECORD, TRIGGER, VOID, known_type

if TYPE_CHECKING:
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine
    from sql.errors import SqlError
    from sql.functions.programs import RoutineCall, RowFields
    from sql.functions.registry import Volatility
    from sql.types.base import SqlType

_MODES: Final = {"in": "i", "out": "o", "inout": "b", "variadic": "v", "table": "t"}
_VOLATILITIES: Final[dict[str, Volatility]] = {"i": "immutable", "s": "stable", "v": "volatile"}
_KINDS: Final[dict[SqlType, ProgramKind]] = {TRIGGER: "trigger", EVENT_TRIGGER: "event_trigger"}
_RESUMABLE_LANGUAGES: Final = ("sql", "plpython3u")
_BLOCK_NAME: Final = "inline_code_block"


def routine_source(
    catalog: Catalog, routine: Routine, call: RoutineCall | None = None
) -> ProgramSource:
    """Return a routine with the types of a call, or without one as it is declared."""
    parameters = _parameters(routine, call)
    result = known_type(routine.result_oid) if call is None else call.result_type
    fields: RowFields = fields_of(catalog, result) or (() if call is None else call.result_fields)
    if result is RECORD and _has_output_row(routine):
        outputs = enumerate((each for each in parameters if each.is_output), 1)
        fields = tuple((each.name or f"column{n}", each.type, NO_TYPMOD) for n, each in outputs)
    return ProgramSource(
        kind="procedure" if routine.kind == "procedure" else _KINDS.get(result, "function"),
        oid=routine.id,
        name=routine.name,
        signature=_signature(catalog, routine),
        body=routine.source,
        parameters=parameters,
        result_type=result,
        result_fields=fields,
        returns_set=routine.returns_set,
        volatility=_VOLATILITIES[routine.volatility],
        collation="" if call is None else call.collation,
        is_lazy=call is not None and call.is_lazy and routine.language in _RESUMABLE_LANGUAGES,
        statements=None
        if routine.standard_body is None
        else tuple(map(as_stored, routine.standard_body.statements)),
    )


def block_source(body: str) -> ProgramSource:
    """Return the body of DO."""
    return ProgramSource("block", 0, _BLOCK_NAME, _BLOCK_NAME, body, (), VOID)


def place_in_query(error: SqlError, body: str, query: str) -> None:
    """Turn a position in a body into one in the client's text, if that has the body just once."""
    if not error.internal_position or error.internal_query != body:
        return
    in_dollars, in_quotes = f"${body}$", quote_literal(body)
    if query.count(in_dollars) + query.count(in_quotes) != 1:
        return
    start = query.find(in_dollars)
    if start < 0:
        start = query.find(in_quotes) + body.count("'", 0, error.internal_position - 1)
    error.position = start + 1 + error.internal_position
    error.internal_query, error.internal_position = "", 0


def _has_output_row(routine: Routine) -> bool:
    return len(routine.outputs) > (0 if routine.kind == "procedure" else 1)


def _parameters(routine: Routine, call: RoutineCall | None) -> tuple[ProgramParameter, ...]:
    inputs: list[SqlType] = []
    outputs: list[SqlType] = []
    if call is not None:
        inputs = list(call.argument_types)
        outputs = [call.result_type]
        if _has_output_row(routine):
            outputs = [sql_type for _, sql_type, _ in call.result_fields]
    parameters = []
    for argument in routine.arguments:
        sql_type = known_type(argument.type_oid)
        if argument.is_output and outputs:
            sql_type = outputs.pop(0)
        if argument.is_input and inputs:
            sql_type = inputs.pop(0)
        parameters.append(ProgramParameter(argument.name, sql_type, _MODES[argument.mode]))
    return tuple(parameters)


def _signature(catalog: Catalog, routine: Routine) -> str:
    """Return a routine's name as regprocedure shows it."""
    name = quote_identifier(routine.name)
    schema = catalog.schema_name(routine.schema_id)
    if routine.schema_id not in catalog.search_path_ids() or schema.startswith("pg_temp"):
        name = f"{quote_identifier(schema)}.{name}"
    return f"{name}({','.join(known_type(oid).display_name for oid in routine.signature)})"

"""A routine's arguments and result: resolved, and checked against each other.

Source: PostgreSQL docs, "CREATE FUNCTION", "Polymorphic Types", "Pseudo-Types".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import Expression, NullLiteral, TypeCast
from sql.binder.coerce import coerce_assignment
from sql.binder.dispatch import bind
from sql.binder.scopes.scope import Scope
from sql.binder.statement import new_state
from sql.binder.tree import location
from sql.catalog.descriptors.routines import Routine, RoutineArgument
from sql.catalog.lookup.types import stored_type_name
from sql.ddl.expressions.rewrite import storable
from sql.ddl.naming.routine_names import (
    named_type,
    require_type_usage,
    shown_types,
    written_type,
)
from sql.errors import (
    DatatypeMismatch,
    InvalidFunctionDefinition,
    InvalidTextRepresentation,
    SqlSyntaxError,
    TooManyArguments,
    UndefinedColumn,
    UndefinedObject,
)
from sql.functions.builtin import REGISTRY
from sql.types import catalog as types
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from sql.ast.routines import ArgumentDefinition, CreateRoutine
    from sql.binder.bound import BoundExpr
    from sql.ddl.environment import DdlCatalog

ARGUMENTS_MAX: Final = 100
_RANGES: Final = (types.ANYRANGE, types.ANYMULTIRANGE)
_COMPATIBLE_RANGES: Final = (types.ANYCOMPATIBLERANGE, types.ANYCOMPATIBLEMULTIRANGE)
_FAMILIES: Final = (
    _RANGES,
    _COMPATIBLE_RANGES,
    (types.ANYELEMENT, types.ANYARRAY, types.ANYNONARRAY, types.ANYENUM, *_RANGES),
    (
        types.ANYCOMPATIBLE,
        types.ANYCOMPATIBLEARRAY,
        types.ANYCOMPATIBLENONARRAY,
        *_COMPATIBLE_RANGES,
    ),
)
"""A polymorphic type follows from any of the first of these that it is among."""
POLYMORPHIC_OIDS: Final = frozenset(member.oid for family in _FAMILIES for member in family)


def resolve_arguments(
    env: DdlCatalog, definitions: tuple[ArgumentDefinition, ...], kind: str
) -> tuple[RoutineArgument, ...]:
    """Return the arguments of a function, procedure or aggregate; 42P13, 42704, 54023."""
    result: list[RoutineArgument] = []
    for definition in definitions:
        try:
            sql_type = named_type(env, definition.type_name)
        except UndefinedObject:
            shown = written_type(definition.type_name)
            raise UndefinedObject(f"type {shown} does not exist").in_18(
                definition.type_name.span
            ) from None
        except (SqlSyntaxError, UndefinedColumn, InvalidTextRepresentation) as error:
            error.in_18(definition.type_name.span)
            raise
        require_type_usage(env, sql_type.oid)
        if definition.is_set:
            raise InvalidFunctionDefinition(f"{kind}s cannot accept set arguments").in_18(
                definition.span
            )
        mode = definition.mode or "in"
        argument = RoutineArgument(definition.name, sql_type.oid, mode, definition.default)
        if fault := _fault_after(result, argument, is_procedure=kind == "procedure"):
            raise InvalidFunctionDefinition(fault).in_18(definition.span)
        if definition.default is not None:
            argument = replace(argument, default=_stored_default(env, definition.default, sql_type))
        result.append(argument)
    if sum(argument.is_input for argument in result) > ARGUMENTS_MAX:
        raise TooManyArguments(f"functions cannot have more than {ARGUMENTS_MAX} arguments")
    return tuple(result)


def _fault_after(
    earlier: list[RoutineArgument], new: RoutineArgument, *, is_procedure: bool
) -> str:
    """Say why an argument cannot follow others; "" if it can."""
    is_passed = new.is_input or is_procedure
    if is_passed and any(other.mode == "variadic" for other in earlier):
        return f"VARIADIC parameter must be the last {'input ' * new.is_input}parameter"
    sql_type = known_type(new.type_oid)
    if new.mode == "variadic" and not (
        (sql_type.is_array and sql_type.kind != "d")
        or sql_type in (types.ANY, types.ANYARRAY, types.ANYCOMPATIBLEARRAY)
    ):
        return "VARIADIC parameter must be an array"
    for other in earlier:
        is_rival = (other.is_input and new.is_input) or (other.is_output and new.is_output)
        if new.name and new.name == other.name and is_rival:
            return f'parameter name "{new.name}" used more than once'
    if new.default is not None:
        return "" if new.is_input else "only input parameters can have default values"
    if not is_passed or all(other.default is None for other in earlier):
        return ""
    if new.is_input:
        return "input parameters after one with a default value must also have defaults"
    return "procedure OUT parameters cannot appear after one with a default value"


def bind_argument_default(env: DdlCatalog, default: Expression, sql_type: SqlType) -> BoundExpr:
    """Bind an argument's default; it keeps its own type where the argument has none (42804)."""
    state = new_state(env.catalog, REGISTRY, ())
    state.parameters.is_count_fixed = True
    state.forbidden_subquery = "cannot use subquery in DEFAULT expression"
    bound = bind(state, default, Scope(None, "default"))
    if sql_type.oid in POLYMORPHIC_OIDS or sql_type is types.ANY:
        if bound.type is types.UNKNOWN or is_instance(bound.type.base, sql_type):
            return bound
    elif state.resolver.can_coerce(bound.type, sql_type, "assignment"):
        return coerce_assignment(state, bound, sql_type, NO_TYPMOD, "")
    raise DatatypeMismatch(
        f"argument of DEFAULT must be type {sql_type.display_name},"
        f" not type {bound.type.display_name}",
        span=location(bound),
    )


def is_instance(actual: SqlType, polymorphic: SqlType) -> bool:
    """Tell whether a polymorphic type may stand for a type."""
    shape = polymorphic.name.removeprefix("any").removeprefix("compatible")
    if shape in ("array", "nonarray"):
        return actual is polymorphic or actual.is_array == (shape == "array")
    return shape in ("", "element") or actual is polymorphic or actual.kind == shape[0]


def _stored_default(env: DdlCatalog, default: Expression, sql_type: SqlType) -> Expression:
    if isinstance(default, NullLiteral) and sql_type.kind != "p":
        return TypeCast(NullLiteral(), stored_type_name(sql_type))
    return storable(env, default, bind_argument_default(env, default, sql_type))


def resolve_result(
    env: DdlCatalog, statement: CreateRoutine, arguments: tuple[RoutineArgument, ...]
) -> int:
    """Return the OID of what a routine returns: as declared, or as its outputs imply."""
    outputs = [argument.type_oid for argument in arguments if argument.is_output]
    if statement.kind == "procedure":
        return types.RECORD.oid if outputs else types.VOID.oid
    implied = outputs[0] if len(outputs) == 1 else types.RECORD.oid
    if statement.result is None:
        if not outputs:
            raise InvalidFunctionDefinition("function result type must be specified")
        return implied
    declared = named_type(env, statement.result).oid
    require_type_usage(env, declared)
    if outputs and declared != implied:
        raise InvalidFunctionDefinition(
            f"function result type must be {shown_types(env, implied)} because of OUT parameters"
        )
    return declared


def require_determined(type_oid: int, inputs: tuple[int, ...], what: str = "result") -> None:
    """Raise 42P13 for a polymorphic type that the types of the inputs do not decide."""
    sql_type = known_type(type_oid)
    family = next((family for family in _FAMILIES if sql_type in family), ())
    if not family or any(member.oid in inputs for member in family):
        return
    *first, last = (member.name for member in family)
    listed = ", ".join(first) + "," * (len(first) > 1)
    raise InvalidFunctionDefinition(
        f"cannot determine {what} data type",
        detail=f"A result of type {sql_type.name} requires at least one input"
        f" of type {listed} or {last}.",
    )


def check_result(routine: Routine) -> None:
    """Raise 42P13 for a result or output whose type no call could tell."""
    for oid in (routine.result_oid, *(output.type_oid for output in routine.outputs)):
        require_determined(oid, routine.signature)
        if oid == types.INTERNAL.oid and oid not in routine.signature:
            raise InvalidFunctionDefinition(
                'unsafe use of pseudo-type "internal"',
                detail="A result of type internal requires at least one input of type internal.",
            )

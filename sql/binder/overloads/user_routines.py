"""Users' routines, operators and casts: found in a catalog, and made into what plans call.

Source: PostgreSQL docs, "The Schema Search Path", "CREATE CAST", "Privileges".
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache
from inspect import iscoroutinefunction
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.binder.bound import BoundExpr, CallExpr, CastExpr, Const
from sql.binder.overloads.candidates import ParameterForm, Types
from sql.binder.overloads.resolve import Resolver
from sql.binder.tree import called_function
from sql.catalog.base import SchemaObject
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.inheritance.hierarchy import ancestor_ids
from sql.catalog.lookup.annex import with_annex
from sql.catalog.lookup.row_types import fields_of
from sql.catalog.packaging.extensions import Extension
from sql.catalog.packaging.modules import load_module
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidSchemaName,
    UndefinedFunction,
    UndefinedObject,
)
from sql.functions.builtin import REGISTRY
from sql.functions.containers.rows import ancestor_cast
from sql.functions.containers.user_ranges import multirange_cast
from sql.functions.programs import ModuleProgram, RoutineCall, RowFields, routine_implementation
from sql.functions.registry import Cast, CastContext, Function, Volatility
from sql.functions.tables import LISTED_FUNCTIONS
from sql.functions.variadic import spread
from sql.types.base import NO_TYPMOD
from sql.types.catalog import ANY, BOOL, INT4, type_by_oid
from sql.types.methods import ExtensionType

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.ast.query import PinnedCast, Pins
    from sql.binder.overloads.polymorphism import Deduction
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine, RoutineArgument, UserCast, UserOperator
    from sql.span import Span
    from sql.types.base import Datum, SqlType

FORMS_MAX: Final = 4096
"""Functions, operators or aggregates that are kept, each for the types of one call.

Expressions are compared by the identity of these, so equal calls must get the same object. They are
kept by all that they are made of, and therefore mean the same in any catalog.
"""
_VOLATILITY: Final[dict[str, Volatility]] = {"i": "immutable", "s": "stable", "v": "volatile"}
_CONTEXTS: Final[dict[str, CastContext]] = {"i": "implicit", "a": "assignment", "e": "explicit"}
_Named = TypeVar("_Named", bound=SchemaObject)


def check_execute(catalog: Catalog, routine_ids: Iterable[int], role_id: int = 0) -> None:
    """Raise InsufficientPrivilege (42501) unless the user, or a role, may run all these."""
    if refusal := execute_refusal(catalog, routine_ids, role_id):
        raise InsufficientPrivilege(refusal)


def execute_refusal(catalog: Catalog, routine_ids: Iterable[int], role_id: int) -> str:
    """Return the message with which ``check_execute`` would refuse, or ""."""
    for routine_id in routine_ids:
        routine = catalog.snapshot.routine(routine_id)
        if routine and "X" not in catalog.privileges_of(role_id or catalog.user_id, routine):
            return f"permission denied for {routine.kind} {routine.name}"
    return ""


def check_schema(catalog: Catalog, schema: str, span: Span) -> None:
    """Raise 3F000 or 42501 unless the schema that qualifies a name exists and may be used."""
    schema_id = catalog.schema_id(schema)
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{schema}" does not exist', span=span)
    if schema == "information_schema" or schema_id in catalog.search_path_ids():
        return
    found = catalog.snapshot.get(schema_id)
    if found is not None and "U" not in catalog.privileges_of(catalog.user_id, found):
        raise InsufficientPrivilege(f"permission denied for schema {schema}", span=span)


def on_path(catalog: Catalog, named: Sequence[_Named], schema: str) -> list[tuple[int, _Named]]:
    """Return those that a name reaches, with their places on the path; pg_catalog's is 0.

    Temporary ones need their schema's name, so that nobody can plant one for another role.
    """
    if schema:
        meant = with_annex(catalog, catalog.schema_id(schema))
        return [(meant.index(each.schema_id), each) for each in named if each.schema_id in meant]
    path, temporary = catalog.search_path_ids(), catalog.schema_id("pg_temp")
    return [
        (path.index(each.schema_id) - path.index(PG_CATALOG_ID), each)
        for each in named
        if each.schema_id in path and each.schema_id != temporary
    ]


def own_operators(catalog: Catalog, name: str, *types: SqlType | None) -> list[UserOperator]:
    """Return the operators of a name that came with extensions' types, on the path or not."""
    snapshot = catalog.snapshot
    members = {
        member_id
        for each in types
        if each is not None and isinstance(each.base, ExtensionType)
        for extension in snapshot.users(each.base.oid, Extension)
        for member_id in extension.member_ids
    }
    return [each for each in catalog.operators_named(name) if each.id in members] if members else []


def older_operators(catalog: Catalog, name: str) -> list[UserOperator]:
    """Return the users' own operators of a name that were made before cluster version 10."""
    return [
        each
        for each in catalog.operators_named(name)
        if each.function_id
        and not each.needs_pin
        and not any(each.id in one.member_ids for one in catalog.snapshot.users(each.id, Extension))
    ]


def type_of(oid: int) -> SqlType:
    """Return a type that a descriptor names."""
    found = type_by_oid(oid)
    if found is None:
        raise UndefinedObject(f"type with OID {oid} does not exist")
    return found


def routine_by_id(catalog: Catalog, routine_id: int) -> Routine:
    """Return a routine that a descriptor or a stored tree names."""
    routine = catalog.snapshot.routine(routine_id)
    if routine is None:
        raise UndefinedFunction(f"function with OID {routine_id} does not exist")
    return routine


def parameter_form(arguments: Sequence[RoutineArgument]) -> ParameterForm:
    """Return how these arguments of a routine are given."""
    return ParameterForm(
        tuple(type_of(each.type_oid) for each in arguments),
        tuple(each.name for each in arguments),
        any(each.mode == "variadic" for each in arguments),
        sum(each.default is not None for each in arguments),
    )


def routine_call(routine: Routine, deduction: Deduction) -> RoutineCall:
    """Return a routine's call with what its polymorphic types stand for; 42804."""
    types = tuple(deduction.concrete(type_of(oid)) for oid in routine.signature)
    result = deduction.concrete(type_of(routine.result_oid))
    fields: RowFields = ()
    if len(routine.outputs) > 1 or routine.kind == "procedure":
        fields = tuple(
            (each.name or f"column{number}", deduction.concrete(type_of(each.type_oid)), NO_TYPMOD)
            for number, each in enumerate(routine.outputs, 1)
        )
    return RoutineCall(routine.id, types, result, fields)


def function_of(catalog: Catalog, call: RoutineCall) -> Function:
    """Return what plans call for a routine."""
    routine = routine_by_id(catalog, call.routine_id)
    return _function(routine, catalog.schema_name(routine.schema_id), call)


@lru_cache(FORMS_MAX)
def _function(routine: Routine, schema: str, call: RoutineCall) -> Function:
    outputs = routine.outputs
    function = Function(
        routine.id,
        f"{schema}.{routine.name}",
        call.argument_types,
        call.result_type,
        routine_implementation(call),
        strict=routine.strict,
        volatility=_VOLATILITY[routine.volatility],
        needs_context=True,
        returns_set=routine.returns_set,
        columns=tuple(field[:2] for field in call.result_fields),
        variadic=routine.is_variadic,
        arg_names=tuple(each.name for each in routine.inputs),
        schema=schema,
        result_name=outputs[0].name if len(outputs) == 1 else "",
        call=call,
        cost=routine.cost,
        rows=routine.rows,
        is_leakproof=routine.leakproof,
    )
    if routine.library:
        module = load_module(routine.library)
        code, needs_context, needs_types, strict = module.find(routine.source)
        function = replace(function, strict=strict or routine.strict)
        if isinstance(code, ModuleProgram):
            return function
        return replace(
            function,
            implementation=code,
            needs_context=needs_context,
            needs_types=needs_types,
            is_async=iscoroutinefunction(code),
            call=None,
            implies=module.implied_searches.get(routine.source.partition("(")[0], ""),
        )
    if not routine.builtin_oid:
        return function
    builtin = _builtin(routine.builtin_oid)
    if (
        routine.is_variadic
        and builtin.variadic
        and builtin.arg_types[-1] is ANY
        and call.argument_types[-1].is_array
    ):
        builtin = spread(builtin)
    return replace(
        function,
        implementation=builtin.implementation,
        strict=builtin.strict or routine.strict,
        needs_context=builtin.needs_context,
        needs_types=builtin.needs_types,
        is_async=builtin.is_async,
        call=None,
    )


@lru_cache(FORMS_MAX)
def routine_under(function: Function, collation: str) -> Function:
    """Return a routine for arguments of a collation, which its parameters then have."""
    assert function.call is not None
    call = function.call._replace(collation=collation)
    return replace(function, implementation=routine_implementation(call), call=call)


def _builtin(oid: int) -> Function:
    found = REGISTRY.by_oid.get(oid)
    if not isinstance(found, Function):
        raise FeatureNotSupported(f"function {LISTED_FUNCTIONS[oid].name} is not supported")
    return found


def function_for(catalog: Catalog, function_id: int, actual: Types) -> Function:
    """Return an operator's, cast's or aggregate's function; it may take fewer than ``actual``."""
    if function_id in LISTED_FUNCTIONS:
        return _builtin(function_id)
    routine = routine_by_id(catalog, function_id)
    declared = tuple(map(type_of, routine.signature))
    deduction = Resolver(REGISTRY).deduce(declared, actual[: len(declared)])
    return function_of(catalog, routine_call(routine, deduction))


def comparison_of(catalog: Catalog, function_id: int) -> str:
    """Return what an extension's function is in the order of its type, as ``Operator`` has it."""
    routine = catalog.snapshot.routine(function_id)
    if routine is None or not routine.library:
        return ""
    return load_module(routine.library).compared.get(routine.source, "")


def _made_cast(
    catalog: Catalog, pins: Pins | None, signature: tuple[int, int]
) -> UserCast | PinnedCast | None:
    for each in () if pins is None else pins.casts:
        if (each.source_oid, each.target_oid) == signature:
            return each
    found = catalog.snapshot.cast(catalog.database_id, *signature)
    return None if found is not None and found.needs_pin and pins is not None else found


def user_cast(
    catalog: Catalog, source: SqlType, target: SqlType, asked: CastContext, pins: Pins | None = None
) -> Cast | None:
    """Find the cast that a user has made between two types, or that came with one of them.

    ``pins`` are those of the stored tree that asks.
    """
    if target.member is source:
        return multirange_cast(target)
    table = catalog.snapshot.table(source.oid)
    if table is not None and table.of_type == target.oid:
        return _kept_cast(source, target, "implicit")
    found = _made_cast(catalog, pins, (source.oid, target.oid))
    if found is None:
        if table is None or target.oid not in ancestor_ids(catalog.snapshot, table):
            return None
        fields, names = fields_of(catalog, target) or (), list(table.column_by_name)
        return ancestor_cast(source, target, fields, tuple(names.index(f[0]) for f in fields))
    function = None
    if found.function_id:
        function = function_for(catalog, found.function_id, (source, INT4, BOOL))
        if len(function.arg_types) > 1:
            function = _of_one_argument(function, asked)
    return _kept_cast(source, target, _CONTEXTS[found.context], function, found.method == "i")


def cast_with_modifier(catalog: Catalog, cast: BoundExpr, typmod: int) -> CallExpr | None:
    """Return a user's cast as a call that is told the modifier; None if it does not take one."""
    function = called_function(cast)
    if type(cast) is not CastExpr or function is None or function.call is None:
        return None
    if typmod < 0 or len(function.arg_types) == 1:
        return None
    args = (cast.operand, Const(typmod, INT4), Const(cast.explicit, BOOL))[
        : len(function.arg_types)
    ]
    return CallExpr(
        function_of(catalog, function.call), args, cast.type, typmod=typmod, span=cast.span
    )


_kept_cast: Final = lru_cache(FORMS_MAX)(Cast)


@lru_cache(FORMS_MAX)
def _of_one_argument(function: Function, asked: CastContext) -> Function:
    """Give a cast's function its further arguments: a modifier, and whether it is explicit."""
    further = (NO_TYPMOD, asked == "explicit")[: len(function.arg_types) - 1]

    def convert(*arguments: Any, **types: Any) -> Datum:
        return function.implementation(*arguments, *further, **types)

    return replace(function, implementation=convert, inline="")

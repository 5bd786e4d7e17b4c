"""LANGUAGE c and LANGUAGE internal: finding the code that a symbol names.

PostgreSQL believes any signature, and crashes on a wrong one. Here the signature has to fit the
code, and it chooses among the functions that share a symbol.

Source: PostgreSQL docs, "Internal Functions", "C-Language Functions".
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.routines import CreateRoutine, RoutineOption
from sql.binder.statement import resolver_for
from sql.catalog.base import SUPERUSER_ID
from sql.catalog.descriptor import PG_CATALOG_ID
from sql.catalog.descriptors.routines import Routine
from sql.catalog.packaging.extensions import EXTENSIONS, Extension
from sql.catalog.packaging.modules import load_module
from sql.catalog.symbols.names import built_in_symbols, c_symbol, own_library
from sql.ddl.programs.routine_arguments import resolve_arguments, resolve_result
from sql.errors import (
    DatatypeMismatch,
    InvalidFunctionDefinition,
    UndefinedFunction,
    UndefinedObject,
)
from sql.functions.builtin import REGISTRY
from sql.functions.naming.listed import routine_by_oid, routines_in
from sql.parser import parse_statements
from sql.types.catalog import ANY, RECORD, is_row, known_type

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.catalog.packaging.modules import Module
    from sql.ddl.environment import DdlCatalog
    from sql.types.base import SqlType


def link_internal(env: DdlCatalog, routine: Routine) -> Routine:
    """Return a routine with the built-in function that its body names; 42883, 42P13."""
    name, catalog = routine.source or routine.name, env.catalog
    oids = (oid for oid, symbol in built_in_symbols().items() if symbol == name)
    by_symbol = filter(None, (routine_by_oid(catalog.snapshot, oid) for oid in oids))
    named = [*by_symbol, *routines_in(catalog, PG_CATALOG_ID, name)]
    if not (functions := [each for each in named if each.kind == "function"]):
        raise UndefinedFunction(f'there is no built-in function named "{name}"')
    found = _choose(routine, functions, f'built-in function "{name}"')
    return replace(routine, source=name, builtin_oid=found.id)


def link_module(env: DdlCatalog, routine: Routine) -> Routine:
    """Return a routine with the module's own symbol; 58P01, 42883, 42P13."""
    library, symbol = own_library(routine.library), routine.source
    module = load_module(library)
    if env.is_running_script:  # A module's script declares what its functions take.
        module.find(symbol)
        return routine
    meant = [
        each for each in _declarations(module) if symbol in (each[0], c_symbol(library, each[0]))
    ]
    if not meant:
        raise UndefinedFunction(f'could not find function "{symbol}" in file "{routine.library}"')
    found = _choose(routine, _resolved(env, module, meant), f'function "{symbol}"')
    return replace(routine, library=library, source=found.source)


@cache
def _declarations(module: Module) -> list[tuple[str, CreateRoutine]]:
    """Return the symbols that a module's scripts use, each with its statement."""
    script = ";".join((*module.script, *(each.script for each in module.updates.values())))
    return [
        (option.value[1], statement)
        for statement in (each.statement for each in parse_statements(script))
        if isinstance(statement, CreateRoutine)
        for option in statement.options
        if isinstance(option, RoutineOption) and isinstance(option.value, tuple)
        if option.name == "source" and len(option.value) == 2
    ]


def _resolved(
    env: DdlCatalog, module: Module, declared: list[tuple[str, CreateRoutine]]
) -> Iterator[Routine]:
    """Yield those declarations whose types the database has."""
    names, catalog = (module.name, *EXTENSIONS[module.name].requires), env.catalog
    installed = (catalog.snapshot.find(Extension, catalog.database_id, name) for name in names)
    path = tuple(catalog.schema_name(each.home_id) for each in installed if each)
    for symbol, statement in declared:
        try:
            with env.running_script(SUPERUSER_ID, (*path, "pg_temp")):
                arguments = resolve_arguments(env, statement.arguments, statement.kind)
                result_oid = resolve_result(env, statement, arguments)
        except UndefinedObject:
            continue
        yield Routine(
            id=0,
            name=statement.name.name,
            schema_id=0,
            arguments=arguments,
            result_oid=result_oid,
            returns_set=statement.returns_set,
            source=symbol,
        )


def _choose(routine: Routine, candidates: Iterable[Routine], noun: str) -> Routine:
    fitting = [each for each in candidates if _fits(routine, each)]
    if not fitting:
        raise InvalidFunctionDefinition(f"{noun} has other argument or result types")
    return min(fitting, key=lambda each: each.signature != routine.signature)


def _fits(routine: Routine, code: Routine) -> bool:
    """Tell whether the code takes the routine's arguments, and gives what the routine promises."""
    own, taken = ([known_type(oid) for oid in each.signature] for each in (routine, code))
    if code.is_variadic and taken[-1] is ANY and not routine.is_variadic:
        taken += [ANY] * (len(own) - len(taken))
    if len(own) != len(taken) or routine.returns_set != code.returns_set:
        return False
    promised, given = _results(routine), _results(code)
    if (own, promised) == (taken, given):
        return True
    try:
        deduction = resolver_for(REGISTRY).deduce(tuple(taken), tuple(own))
        taken = list(map(deduction.concrete, taken))
        given = list(map(deduction.concrete, given))
    except (DatatypeMismatch, UndefinedObject):
        return False
    if given == [RECORD] and code.returns_set and not code.id:  # Such as crosstab.
        given = promised if len(promised) > 1 or is_row(promised[0]) else given
    return (
        all(map(_passes_for, own, taken))
        and len(promised) == len(given)
        and all(
            _passes_for(value, wanted.base) for value, wanted in zip(given, promised, strict=True)
        )
    )


def _results(routine: Routine) -> list[SqlType]:
    oids = [each.type_oid for each in routine.outputs] or [routine.result_oid]
    return list(map(known_type, oids))


def _passes_for(value: SqlType, wanted: SqlType) -> bool:
    """Tell whether datums of one type can stand for another. All strings are alike."""
    if wanted is ANY or value is wanted or value.base is wanted:
        return True
    return is_row(value) if wanted is RECORD else value.category == wanted.category == "S"

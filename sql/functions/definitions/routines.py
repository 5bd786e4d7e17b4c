"""pg_get_functiondef and its relatives: a routine, or a part of it, as the SQL that would make it.

Source: PostgreSQL docs, "System Catalog Information Functions".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.ast.deparse_arguments import with_argument_names
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.ast.query import DmlStatement, Expression, Select
from sql.catalog.symbols.names import shown_code
from sql.errors import WrongObjectType
from sql.functions.definitions.as_listed import as_listed
from sql.functions.definitions.stored_text import (
    shown,
    statement_text,
    stored_text,
    tree_text,
    with_relation_names,
)
from sql.functions.implementation import implements, register
from sql.functions.naming.listed import operator_by_oid, routine_by_oid
from sql.functions.naming.object_names import is_overload_visible, qualified, type_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine, RoutineArgument
    from sql.functions.context import ExecutionContext

_VOLATILITY: Final = {"i": " IMMUTABLE", "s": " STABLE", "v": ""}
_PARALLEL: Final = {"s": " PARALLEL SAFE", "r": " PARALLEL RESTRICTED", "u": ""}
_LISTS_OF_NAMES: Final = frozenset(
    ("search_path", "temp_tablespaces", "local_preload_libraries", "session_preload_libraries")
)
"""Variables whose items are set one by one: a single string would be a single name."""
_LIST_ITEM: Final = re.compile(r'"((?:[^"]|"")*)"|([^\s,]+)')


def _argument(
    context: ExecutionContext, routine: Routine, argument: RoutineArgument, *, defaults: bool
) -> str:
    words = []
    if argument.mode not in ("in", "table") or routine.kind == "procedure":
        words.append(argument.mode.upper())
    if argument.name:
        words.append(quote_identifier(argument.name))
    words.append(type_text(context.catalog, argument.type_oid))
    if defaults and argument.default is not None:
        words += "DEFAULT", _default(context, routine, argument.default)
    return " ".join(words)


def _default(context: ExecutionContext, routine: Routine, tree: Expression) -> str:
    return shown(context, stored_text(context.catalog.printable(routine, tree)))


def _arguments(context: ExecutionContext, routine: Routine, *, defaults: bool = True) -> str:
    listed = [each for each in routine.arguments if each.mode != "table"]
    texts = [_argument(context, routine, each, defaults=defaults) for each in listed]
    if routine.aggregate is None or routine.aggregate.kind == "n":
        return ", ".join(texts)
    count = routine.aggregate.direct_count
    # One VARIADIC "any" stands for the direct arguments and for the sorted ones.
    return f"{', '.join(texts[:count])} ORDER BY {', '.join(texts[count:] or texts[-1:])}".lstrip()


def _identity_arguments(context: ExecutionContext, routine: Routine) -> str:
    return _arguments(context, routine, defaults=False)


def _argument_default(context: ExecutionContext, routine: Routine, number: int) -> str | None:
    is_there = 1 <= number <= len(routine.arguments)
    default = routine.arguments[number - 1].default if is_there else None
    return None if default is None else _default(context, routine, default)


def _result(context: ExecutionContext, routine: Routine) -> str | None:
    if routine.kind == "procedure":
        return None
    columns = [each for each in routine.arguments if each.mode == "table"]
    if columns:
        texts = (_argument(context, routine, each, defaults=False) for each in columns)
        return f"TABLE({', '.join(texts)})"
    return "SETOF " * routine.returns_set + type_text(context.catalog, routine.result_oid)


def _standard_body(context: ExecutionContext, routine: Routine) -> str | None:
    body, catalog = routine.standard_body, context.catalog
    if body is None:
        return None
    names = tuple(argument.name for argument in routine.inputs)
    statements = [
        with_argument_names(catalog.printable(routine, each), routine.name, names)
        for each in body.statements
    ]
    if body.is_return:
        return shown(context, f"RETURN {stored_text(_returned(catalog, statements[0]))}")
    lines = (
        f" RETURN {tree_text(_returned(catalog, each))}"
        if place in body.return_places
        else statement_text(catalog, each, is_in_body=True)
        for place, each in enumerate(statements)
    )
    return shown(context, "BEGIN ATOMIC\n" + "".join(f"{line};\n" for line in lines) + "END")


def _returned(catalog: Catalog, query: DmlStatement) -> Expression:
    assert isinstance(query, Select), query
    return with_relation_names(catalog, query.targets[0].expression)


def _quoted_body(routine: Routine) -> str:
    tag = "$procedure" if routine.kind == "procedure" else "$function"
    library, source = shown_code(routine)
    while tag in source:
        tag += "x"
    return f"AS {library and f'{quote_literal(library)}, '}{tag}${source}{tag}$"


def _options(routine: Routine) -> str:
    text = " WINDOW" * (routine.kind == "window")
    text += _VOLATILITY[routine.volatility] + _PARALLEL[routine.parallel]
    text += " STRICT" * routine.strict + " SECURITY DEFINER" * routine.security_definer
    text += " LEAKPROOF" * routine.leakproof
    if routine.cost != (1 if routine.language in ("internal", "c") else 100):
        text += f" COST {routine.cost:g}"
    if routine.rows not in (0, 1000):
        text += f" ROWS {routine.rows:g}"
    return text


def _setting(name: str, value: str) -> str:
    items = [value]
    if name in _LISTS_OF_NAMES and value:
        items = [bare or quoted.replace('""', '"') for quoted, bare in _LIST_ITEM.findall(value)]
    return f" SET {quote_identifier(name)} TO {', '.join(map(quote_literal, items))}"


def _definition(context: ExecutionContext, routine: Routine) -> str:
    if routine.kind == "aggregate":
        raise WrongObjectType(f'"{routine.name}" is an aggregate function')
    name = qualified(context.catalog, routine.schema_id, routine.name)
    result = _result(context, routine)
    word = "FUNCTION" if result else "PROCEDURE"
    lines = (
        f"CREATE OR REPLACE {word} {name}({_arguments(context, routine)})",
        result and f" RETURNS {result}",
        f" LANGUAGE {quote_identifier(routine.language)}",
        _options(routine),
        *(_setting(*each) for each in routine.settings),
        _standard_body(context, routine) or _quoted_body(routine),
    )
    return "".join(f"{line}\n" for line in lines if line)


@implements("pg_function_is_visible(oid)", context=True)
def _is_visible(context: ExecutionContext, oid: int) -> bool | None:
    routine = routine_by_oid(context.catalog.snapshot, oid, context.catalog.postgres)
    return None if routine is None else is_overload_visible(context.catalog, routine)


@implements("pg_operator_is_visible(oid)", context=True)
def _is_operator_visible(context: ExecutionContext, oid: int) -> bool | None:
    operator = operator_by_oid(context.catalog.snapshot, oid)
    return None if operator is None else is_overload_visible(context.catalog, operator)


def _register(signature: str, function: Callable[..., object]) -> None:
    """Register a function of a routine as one of its OID, NULL where there is no such routine."""

    def by_oid(context: ExecutionContext, oid: int, *rest: int) -> object:
        routine = routine_by_oid(context.catalog.snapshot, oid, context.catalog.postgres)
        return None if routine is None else function(context, routine, *rest)

    register(signature, as_listed(by_oid), context=True)


_register("pg_get_functiondef(oid)", _definition)
_register("pg_get_function_arguments(oid)", _arguments)
_register("pg_get_function_identity_arguments(oid)", _identity_arguments)
_register("pg_get_function_arg_default(oid,int4)", _argument_default)
_register("pg_get_function_result(oid)", _result)
_register("pg_get_function_sqlbody(oid)", _standard_body)

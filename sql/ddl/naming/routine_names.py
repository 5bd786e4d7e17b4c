"""Routines and operators as DDL names them: found by signature, and shown in messages.

What is built in comes as a descriptor too (``sql.functions.naming.listed``), so that callers ask
both kinds the same questions.

Source: PostgreSQL docs, "DROP FUNCTION", "DROP PROCEDURE", "DROP OPERATOR".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.access.session_catalog import undefined_relation
from sql.ast.drops import ColumnTypeName, DropDetail, WrittenType
from sql.ast.query import QualifiedName
from sql.catalog.base import TypeDescriptor
from sql.catalog.lookup.annex import with_annex
from sql.catalog.lookup.row_types import fields_of
from sql.catalog.lookup.type_names import resolve_type
from sql.catalog.lookup.types import find_user_type
from sql.errors import (
    AmbiguousFunction,
    InsufficientPrivilege,
    InvalidSchemaName,
    SqlError,
    SqlSyntaxError,
    UndefinedColumn,
    UndefinedFunction,
    WrongObjectType,
)
from sql.functions.naming.listed import operators_in, routine_by_oid, routines_in
from sql.functions.naming.reg import RegResolver
from sql.span import NO_SPAN

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.routines import Routine, UserOperator
    from sql.catalog.snapshot import DescriptorT
    from sql.ddl.environment import DdlCatalog
    from sql.types.base import SqlType


def written_name(name: QualifiedName) -> str:
    """Return a name as the statement has it, without quotes."""
    return ".".join(filter(None, (name.catalog, name.schema, name.name)))


def written_type(node: WrittenType) -> str:
    """Return a type as the statement has it, without modifiers."""
    if isinstance(node, ColumnTypeName):
        return ".".join(node.parts) + "%TYPE"
    return written_name(QualifiedName(node.name, node.schema)) + "[]" * bool(node.array_dimensions)


def shown_types(env: DdlCatalog, *oids: int, separator: str = ", ") -> str:
    """Return the names of types, qualified unless they are visible; 0 is NONE."""
    resolver = RegResolver(env.catalog)
    return separator.join((oid and resolver.type_name(oid)) or "NONE" for oid in oids)


def named_type(env: DdlCatalog, node: WrittenType) -> SqlType:
    """Resolve a type of a signature; errors have no position."""
    if isinstance(node, ColumnTypeName):
        return _type_of_column(env, node)
    try:
        return resolve_type(env.catalog, node)[0]
    except SqlError as error:
        error.position = 0
        raise


def _type_of_column(env: DdlCatalog, node: ColumnTypeName) -> SqlType:
    *path, column = node.parts
    if len(path) > 3:
        dotted = ".".join(node.parts)
        raise SqlSyntaxError(f"improper %TYPE reference (too many dotted names): {dotted}")
    database, schema, relation = ("", "", *path)[-3:]
    require_schema(env, QualifiedName(relation, schema, database))
    row = find_user_type(env.catalog, relation, schema)
    fields = None if row is None else fields_of(env.catalog, row)
    if fields is None:
        raise undefined_relation(QualifiedName(relation, schema))
    for name, sql_type, _ in fields:
        if name == column:
            shown = shown_types(env, sql_type.oid)
            env.notice(
                "NOTICE", "00000", f"type reference {written_type(node)} converted to {shown}"
            )
            return sql_type
    raise UndefinedColumn(f'column "{column}" of relation "{relation}" does not exist')


def require_schema(env: DdlCatalog, name: QualifiedName) -> None:
    """Raise 3F000 if a name has a schema that does not exist, 42501 if it may not be used."""
    if name.schema and env.catalog.explicit_schema_id(replace(name, span=NO_SPAN)) is None:
        raise InvalidSchemaName(f'schema "{name.schema}" does not exist')


def require_type_usage(env: DdlCatalog, *oids: int) -> None:
    """Raise 42501 unless the role may use these types."""
    for oid in oids:
        found = env.overlay.snapshot.defining(oid)
        if isinstance(found, TypeDescriptor) and "U" not in env.catalog.privileges_on(found):
            raise InsufficientPrivilege(f"permission denied for type {shown_types(env, found.id)}")


def require_execute(env: DdlCatalog, routine: Routine) -> None:
    """Raise 42501 unless the role may call a routine."""
    if "X" not in env.catalog.privileges_on(routine):
        raise InsufficientPrivilege(f"permission denied for function {routine.name}")


# --- routines ---


def routine_by_id(env: DdlCatalog, oid: int) -> Routine:
    """Return a routine that is known to exist, built in or not."""
    found = routine_by_oid(env.overlay.snapshot, oid)
    assert found is not None, oid
    return found


def _visible(
    env: DdlCatalog,
    name: QualifiedName,
    named_in: Callable[[Catalog, int, str], list[DescriptorT]],
) -> list[DescriptorT]:
    """Return for each signature what comes first on the search path.

    Temporary ones are found only by their schema: nobody may plant one for another role.
    """
    require_schema(env, name)
    catalog = env.catalog
    path = [each for each in catalog.search_path_ids() if each != catalog.temp_schema_id]
    if name.schema:
        path = [*with_annex(catalog, catalog.schema_id(name.schema))]
    found = (each for at in reversed(path) for each in named_in(catalog, at, name.name))
    return list({each.signature: each for each in found}.values())


def visible_routines(env: DdlCatalog, name: QualifiedName) -> list[Routine]:
    """Return the routines that a name may mean."""
    return _visible(env, name, routines_in)


def find_function(env: DdlCatalog, name: QualifiedName, type_oids: Iterable[int]) -> Routine:
    """Find the function or aggregate with exactly these arguments; UndefinedFunction (42883)."""
    signature = tuple(type_oids)
    for routine in visible_routines(env, name):
        if routine.signature == signature and routine.kind != "procedure":
            return routine
    raise UndefinedFunction(
        f"function {written_name(name)}({shown_types(env, *signature)}) does not exist"
    )


def find_routine(env: DdlCatalog, kind: str, name: QualifiedName, detail: DropDetail) -> Routine:
    """Find what FUNCTION, PROCEDURE, ROUTINE or AGGREGATE names; 42883, 42725, 42809."""
    noun = "function" if kind == "routine" else kind
    if detail.arguments is None:
        found = [r for r in visible_routines(env, name) if is_of_kind(r, kind)]
        if not found:
            raise UndefinedFunction(f'could not find a {noun} named "{written_name(name)}"')
        return _only(
            found, kind, name, f"Specify the argument list to select the {kind} unambiguously."
        )
    signature = tuple(named_type(env, node).oid for node in detail.arguments if node is not None)
    with_outputs = kind in ("procedure", "routine") and not detail.has_modes
    found = [
        r
        for r in visible_routines(env, name)
        if r.signature == signature
        or (
            with_outputs
            and is_of_kind(r, kind)
            and tuple(a.type_oid for a in r.arguments) == signature
        )
    ]
    types = shown_types(env, *signature)
    shown = f"{written_name(name)}({types or '*' * (kind == 'aggregate' and not found)})"
    if not found:
        raise UndefinedFunction(f"{noun} {shown} does not exist")
    routine = _only(found, kind, name)
    if is_of_kind(routine, kind):
        return routine
    if kind == "aggregate":
        raise WrongObjectType(f"function {shown} is not an aggregate")
    raise WrongObjectType(f"{shown} is not a {kind}")


def is_of_kind(routine: Routine, kind: str) -> bool:
    """Tell whether a word of DDL covers a routine: FUNCTION all but procedures."""
    return routine.kind != "procedure" if kind == "function" else kind in ("routine", routine.kind)


def _only(found: list[Routine], kind: str, name: QualifiedName, hint: str = "") -> Routine:
    if len(found) > 1:
        raise AmbiguousFunction(f'{kind} name "{written_name(name)}" is not unique', hint=hint)
    return found[0]


# --- operators ---


def operator_for(env: DdlCatalog, name: QualifiedName, signature: tuple[int, ...]) -> UserOperator:
    """Find the operator with exactly these operands; UndefinedFunction (42883)."""
    for operator in _visible(env, name, operators_in):
        if operator.signature == signature:
            return operator
    left, right = (shown_types(env, oid) if oid else "" for oid in signature)
    if not right:
        raise SqlSyntaxError("postfix operators are not supported")
    raise UndefinedFunction(
        "operator does not exist: " + f"{left} {written_name(name)} {right}".lstrip()
    )


def operand_oids(env: DdlCatalog, detail: DropDetail) -> tuple[int, ...]:
    """Return the types that name an operator or a cast; 0 for NONE."""
    return tuple(0 if n is None else named_type(env, n).oid for n in detail.arguments or ())

"""CREATE CAST.

Source: PostgreSQL docs, "CREATE CAST".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.routines import CreateCast
from sql.catalog.descriptors.routines import Routine, UserCast
from sql.ddl.lookup import cast_between, require_either_type
from sql.ddl.naming.routine_names import (
    find_routine,
    named_type,
    require_type_usage,
    shown_types,
    written_type,
)
from sql.ddl.programs.routine_arguments import POLYMORPHIC_OIDS, is_instance
from sql.errors import (
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidObjectDefinition,
    WrongObjectType,
)
from sql.types.catalog import ANY, BOOL, INT4, RECORD, is_row, known_type
from sql.types.methods import is_text_like

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, Handlers
    from sql.types.base import SqlType

_SAME_DATUMS: Final = (
    frozenset(("int4", "oid", "date", "xid", "cid")),
    frozenset(("int8", "money", "timestamp", "timestamptz", "xid8", "pg_lsn")),
    frozenset(("text", "varchar", "bpchar", "json", "refcursor")),
)
"""Values are Python objects and not bytes: only within these can one pass for another."""


async def create_cast(env: DdlCatalog, statement: CreateCast) -> None:
    """CREATE CAST."""
    source, target = named_type(env, statement.source), named_type(env, statement.target)
    sides = ("source", source, statement.source), ("target", target, statement.target)
    for side, sql_type, written in sides:
        if sql_type.kind == "p":
            raise WrongObjectType(f"{side} data type {written_type(written)} is a pseudo-type")
    require_either_type(env, (source.oid, target.oid))
    require_type_usage(env, source.oid, target.oid)
    if side := next((side for side, sql_type, _ in sides if sql_type.kind == "d"), ""):
        env.notice(
            "WARNING", "42809", f"cast will be ignored because the {side} data type is a domain"
        )
    function = None
    if statement.function is not None:
        function = find_routine(env, "function", *statement.function)
        if fault := _function_fault(env, function, source, target):
            raise InvalidObjectDefinition(fault)
    elif statement.method == "b":
        _check_binary(env, source, target)
    if source is target and (function is None or len(function.signature) < 2):
        raise InvalidObjectDefinition("source data type and target data type are the same")
    if cast_between(env, source.oid, target.oid) is not None:
        shown = shown_types(env, source.oid, target.oid, separator=" to type ")
        raise DuplicateObject(f"cast from type {shown} already exists")
    env.overlay.put(
        UserCast(
            id=env.overlay.allocate_id(),
            name="",
            database_id=env.catalog.database_id,
            source_oid=source.oid,
            target_oid=target.oid,
            function_id=0 if function is None else function.id,
            context=statement.context,
            method=statement.method,
            needs_pin=True,
        )
    )


def is_binary_coercible(env: DdlCatalog, source: SqlType, target: SqlType) -> bool:
    """Tell whether values of one type can be taken for another's as they are."""
    if target in (source, source.base, ANY) or (target is RECORD and is_row(source)):
        return True
    if target.oid in POLYMORPHIC_OIDS:
        return is_instance(source.base, target)
    found = cast_between(env, source.base.oid, target.oid)
    return found is not None and (found.method, found.context) == ("b", "i")


def _function_fault(env: DdlCatalog, function: Routine, source: SqlType, target: SqlType) -> str:
    """Say why a function cannot make a cast; "" if it can."""
    if not 1 <= len(function.signature) <= 3:
        return "cast function must take one to three arguments"
    first, *others = map(known_type, function.signature)
    if not is_binary_coercible(env, source, first):
        return "argument of cast function must match or be binary-coercible from source data type"
    for given, place, wanted in zip(others, ("second", "third"), (INT4, BOOL), strict=False):
        if given is not wanted:
            return f"{place} argument of cast function must be type {wanted.display_name}"
    if not is_binary_coercible(env, known_type(function.result_oid), target):
        return (
            "return data type of cast function must match"
            " or be binary-coercible to target data type"
        )
    if function.kind != "function":
        return "cast function must be a normal function"
    return "cast function must not return a set" if function.returns_set else ""


def _check_binary(env: DdlCatalog, source: SqlType, target: SqlType) -> None:
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege("must be superuser to create a cast WITHOUT FUNCTION")
    if source.length != target.length:
        raise InvalidObjectDefinition("source and target data types are not physically compatible")
    kinds = {"a" if each.is_array and each.kind != "d" else each.kind for each in (source, target)}
    for noun in ("composite", "enum", "array"):
        if noun[0] in kinds:
            raise InvalidObjectDefinition(f"{noun} data types are not binary-compatible")
    if "d" in kinds:
        raise InvalidObjectDefinition("domain data types must not be marked binary-compatible")
    is_new = source is not target and cast_between(env, source.oid, target.oid) is None
    names = {"text" if is_text_like(each) else each.name for each in (source, target)}
    if is_new and not any(names <= alike for alike in _SAME_DATUMS):
        shown = shown_types(env, source.oid, target.oid, separator=" to ")
        raise FeatureNotSupported(
            f"a cast from {shown} WITHOUT FUNCTION is not supported", hint="Use WITH INOUT."
        )


HANDLERS: Final[Handlers] = {CreateCast: create_cast}

"""The protocol's FunctionCall, by which drivers use large objects: it runs as a SELECT."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session import reading
from nodedb.session.context.prepared import PreparedStatement
from nodedb.session.execution import preparing
from sql.ast.deparse_names import quote_identifier
from sql.catalog.descriptors.routines import Routine
from sql.errors import FeatureNotSupported, ProtocolViolation, UndefinedFunction
from sql.functions.tables import LISTED_FUNCTIONS
from sql.types.catalog import type_by_oid

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.access.session_catalog import SessionCatalog
    from sql.types.base import SqlType


def prepare_call(session: SessionContext, oid: int, argument_count: int) -> PreparedStatement:
    """Return a statement that calls a function with its parameters. Raises 42883, 0A000, 08P01."""
    name, types, is_variadic = _function(session.catalog(), oid)
    if argument_count != len(types):
        raise ProtocolViolation(
            f"function call message contains {argument_count} arguments"
            f" but function requires {len(types)}"
        )
    arguments = [f"${number}" for number in range(1, argument_count + 1)]
    if is_variadic:
        arguments[-1] = f"VARIADIC {arguments[-1]}"
    text = f"SELECT {name}({', '.join(arguments)})"
    prepared = PreparedStatement("", text, reading.parse_one(session, text), types)
    preparing.plan_sent(session, prepared)
    return prepared


def _function(catalog: SessionCatalog, oid: int) -> tuple[str, tuple[SqlType | None, ...], bool]:
    """Return a function's qualified name, its arguments' types, and whether it is variadic."""
    found = catalog.snapshot.get(oid)
    if isinstance(found, Routine) and catalog.snapshot.database_of(found) == catalog.database_id:
        schema, name = catalog.schema_name(found.schema_id), found.name
        types, is_variadic = tuple(map(type_by_oid, found.signature)), found.is_variadic
        is_plain = found.kind == "function" and not found.returns_set
    elif listed := LISTED_FUNCTIONS.get(oid):
        schema, name = "pg_catalog", listed.name
        types, is_variadic = listed.arguments, listed.variadic
        is_plain = listed.kind == "f" and not listed.returns_set
    else:
        raise UndefinedFunction(f"function with OID {oid} does not exist")
    if not is_plain:
        raise FeatureNotSupported(f'cannot call function "{name}" via fastpath interface')
    return f"{quote_identifier(schema)}.{quote_identifier(name)}", types, is_variadic

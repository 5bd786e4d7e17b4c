"""DROP of what nodedb never has: conversions, operator families....

All that exists of these kinds is built in, and stays. The rest is missing, which IF EXISTS turns
into a notice: migrations and dumps begin with such statements.

Source: PostgreSQL docs, the DROP statements.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.deparse_names import quote_identifier
from sql.ast.drops import DropDetail
from sql.ast.query import QualifiedName, TypeName
from sql.catalog.access_methods import METHOD_OIDS
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE
from sql.ddl.naming.objects import (
    find_any,
    required_by,
    undefined,
)
from sql.ddl.naming.routine_names import named_type, shown_types, written_name, written_type
from sql.errors import (
    ActiveSqlTransaction,
    InsufficientPrivilege,
    InvalidSchemaName,
    SqlError,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.ddl import Drop
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

_BUILT_IN: Final[dict[str, frozenset[str]]] = {
    "language": frozenset(("internal", "c", "sql")),
}
_TABLESPACES: Final = frozenset(("pg_default", "pg_global"))
_NOUNS: Final = {"statistics": "statistics object"}
_IN_SCHEMAS: Final = frozenset(
    (
        "conversion",
        "operator family",
        "statistics",
    )
)


class _Missing(NamedTuple):
    """What does not exist: the error, and how a notice says so."""

    error: SqlError
    notice: str


def drop_foreign(env: DdlEnvironment, statement: Drop) -> None:
    """Skip what is missing, or raise PostgreSQL's error for it; 2BP01 for what is built in."""
    kind = statement.kind
    if kind == "tablespace" and env.in_transaction_block:
        raise ActiveSqlTransaction("DROP TABLESPACE cannot run inside a transaction block")
    details = statement.details or (DropDetail(),) * len(statement.names)
    for name, detail in zip(statement.names, details, strict=True):
        missing = missing_context(env, name, detail) or _missing(env, kind, name, detail)
        if not statement.if_exists:
            raise missing.error
        env.notice("NOTICE", "00000", f"{missing.notice}, skipping")


def _missing(env: DdlCatalog, kind: str, name: QualifiedName, detail: DropDetail) -> _Missing:
    if kind == "transform":
        return _missing_transform(env, detail)
    if kind == "language" and name.name in ("plpgsql", PYTHON_LANGUAGE):
        raise required_by(f"language {name.name}", f"extension {name.name}")
    if kind == "tablespace" and name.name in _TABLESPACES:
        raise InsufficientPrivilege(f"permission denied for tablespace {name.name}")
    if name.name in _BUILT_IN.get(kind, ()) and name.schema in ("", "pg_catalog"):
        raise required_by(f"{kind} {quote_identifier(name.name)}")
    shown = f'{_NOUNS.get(kind, kind)} "{written_name(name)}"'
    if kind == "operator family":
        if detail.method not in METHOD_OIDS:
            raise UndefinedObject(f'access method "{detail.method}" does not exist')
        text = f'{shown} does not exist for access method "{detail.method}"'
        return _Missing(UndefinedObject(text), text)
    return _object(shown)


def _object(shown: str) -> _Missing:
    text = f"{shown} does not exist"
    return _Missing(UndefinedObject(text), text)


def missing_context(env: DdlCatalog, name: QualifiedName, detail: DropDetail) -> _Missing | None:
    """Return what an object lacks around it: a schema, its relation, the type of an argument."""
    for schema in (name.schema, detail.relation.schema if detail.relation is not None else ""):
        if schema and env.catalog.schema_id(schema) is None:
            text = f'schema "{schema}" does not exist'
            return _Missing(InvalidSchemaName(text), text)
    if detail.relation is not None and find_any(env, detail.relation) is None:
        text = f'relation "{written_name(detail.relation)}" does not exist'
        return _Missing(undefined(env, detail.relation), text)
    for node in detail.arguments or ():
        if not isinstance(node, TypeName):
            continue
        if node.schema and env.catalog.schema_id(node.schema) is None:
            return missing_context(env, QualifiedName(node.name, node.schema), DropDetail())
        try:
            named_type(env, node)
        except UndefinedObject as error:
            return _Missing(error, error.message)
    return None


def _missing_transform(env: DdlCatalog, detail: DropDetail) -> _Missing:
    (node,) = filter(None, detail.arguments or ())
    language = f'language "{detail.method}" does not exist'
    message = language
    if detail.method in _BUILT_IN["language"]:
        message = f"transform for type {shown_types(env, named_type(env, node).oid)} {language}"
    return _Missing(UndefinedObject(message), f"transform for type {written_type(node)} {language}")

"""Finding and describing objects for DDL: names to descriptors, ownership, messages.

Source: PostgreSQL docs, "Privileges", "Dependency Tracking".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.access.session_catalog import relation_kind, undefined_relation
from sql.ast.deparse_names import quote_identifier
from sql.ast.query import QualifiedName
from sql.catalog.base import FIRST_USER_ID, TypeDescriptor
from sql.catalog.catalog import BindableRelation, VirtualTable
from sql.catalog.descriptor import (
    INFORMATION_SCHEMA_ID,
    INTERNAL_SCHEMA_ID,
    PG_CATALOG_ID,
    AclItem,
    Descriptor,
    Relation,
    Role,
    Schema,
    Sequence,
    Table,
    View,
    is_plain_table,
)
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.foreign import ForeignServer, UserMapping
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.publications import PublicationMember
from sql.catalog.descriptors.routines import Routine, UserCast, UserOperator
from sql.catalog.descriptors.text_search import TextSearchObject
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.listed.system_oids import catalog_of
from sql.catalog.lookup import text_search_names
from sql.catalog.lookup.annex import with_annex
from sql.catalog.lookup.collation_names import shown_collation
from sql.catalog.packaging.extensions import Extension
from sql.catalog.snapshot import IndexPlace
from sql.ddl.naming.routine_names import shown_types
from sql.errors import (
    ActiveSqlTransaction,
    DependentObjectsStillExist,
    DuplicateTable,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidSchemaName,
    InvalidTableDefinition,
    SqlError,
    UndefinedObject,
    WrongObjectType,
)
from sql.functions.hashes.hash_classes import class_name
from sql.functions.information.object_identity import identify
from sql.functions.naming.object_names import signature_text
from sql.functions.naming.reg import RegResolver

if TYPE_CHECKING:
    from sql.ast.ddl import RoleSpec
    from sql.catalog.descriptors.policies import Policy
    from sql.catalog.descriptors.triggers import RewriteRule, Trigger
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.span import Span

AnyRelation = BindableRelation | IndexPlace
_ARTICLES: Final = {
    "table": "a table",
    "index": "an index",
    "view": "a view",
    "sequence": "a sequence",
    "materialized view": "a materialized view",
    "foreign table": "a foreign table",
}


def role_id(env: DdlCatalog, spec: RoleSpec) -> int:
    """Resolve a role in a statement; UndefinedObject (42704)."""
    match spec.kind:
        case "current_user" | "current_role":
            return env.catalog.user_id
        case "session_user":
            return env.session_user_id
        case "public":
            raise UndefinedObject('role "public" does not exist')
        case "name":
            return named_role(env, spec.name).id


def named_role(env: DdlCatalog, name: str) -> Role:
    """Find a role by name; UndefinedObject (42704)."""
    role = env.overlay.snapshot.role(name)
    if role is None:
        raise UndefinedObject(f'role "{name}" does not exist')
    return role


def kind_of(found: AnyRelation | Descriptor) -> str:
    """Return what a message calls an object."""
    match found:
        case Table():
            return relation_kind(found)
        case ForeignServer():
            return found.noun
        case View():
            return "view"
        case Sequence():
            return "sequence"
        case VirtualTable():
            return "view" if found.is_view else "table"
        case IndexPlace():
            return "index"
        case _:
            return found.NAMES


def kinds_of(found: AnyRelation | Descriptor) -> str:
    """Return what a message calls all objects of a kind."""
    kind = kind_of(found)
    if isinstance(found, IndexPlace) and found.table.partitioning is not None:
        return "partitioned indexes"
    return "indexes" if kind == "index" else f"{kind}s"


def require_owner(env: DdlCatalog, descriptor: Descriptor, kind: str = "", name: str = "") -> None:
    """Raise 42501 ``must be owner of table t`` unless the role owns the object.

    An index is its table's owner's: ``kind`` and ``name`` say what was meant.
    """
    if not env.catalog.owns(descriptor):
        shown = kind or kind_of(descriptor)
        if isinstance(descriptor, TypeDescriptor):
            name = RegResolver(env.catalog).type_name(descriptor.id) or ""
        raise InsufficientPrivilege(f"must be owner of {shown} {name or descriptor.name}")


def is_built_in(env: DdlCatalog, found: Descriptor) -> bool:
    """Tell whether nodedb has made an object: for everybody, or as a range's constructor."""
    return found.id < FIRST_USER_ID or env.overlay.snapshot.owner_of_part(found.id) is not None


def require_changeable(env: DdlCatalog, found: Descriptor, kind: str = "", name: str = "") -> None:
    """As ``require_owner``; what is built in not even a superuser can change (0A000)."""
    require_owner(env, found, kind, name)
    if is_built_in(env, found):
        raise FeatureNotSupported(f"built-in {describe(env, found)} cannot be changed")


def shown_name(env: DdlCatalog, relation: Relation) -> str:
    """Return a relation's name, quoted, qualified unless it is visible."""
    return qualified(env, relation.schema_id, relation.name)


def qualified(env: DdlCatalog, schema_id: int, name: str) -> str:
    """Return a quoted name, qualified unless the search path finds it."""
    catalog = env.catalog
    if catalog.is_visible(schema_id, name):
        return quote_identifier(name)
    return f"{quote_identifier(catalog.schema_name(schema_id))}.{quote_identifier(name)}"


def describe(env: DdlCatalog, descriptor: Descriptor) -> str:
    """Return ``table t``, ``view s.v``, ``schema s``... as dependency messages name objects."""
    if isinstance(descriptor, (Table, View, Sequence)):
        return f"{kind_of(descriptor)} {shown_name(env, descriptor)}"
    if isinstance(descriptor, TypeDescriptor):
        return f"type {RegResolver(env.catalog).type_name(descriptor.id)}"
    if isinstance(descriptor, Routine | UserOperator):
        return f"{descriptor.NAMES} {signature_text(env.catalog, descriptor)}"
    if isinstance(descriptor, Extension):
        return f"extension {descriptor.name}"
    if isinstance(descriptor, TextSearchObject):
        return f"{descriptor.NAMES} {text_search_names.shown_name(env.catalog, descriptor)}"
    if isinstance(descriptor, Collation):
        return f"collation {shown_collation(env.catalog, descriptor.id)}"
    if isinstance(descriptor, HashClass):
        return f"operator class {class_name(env.catalog, descriptor)} for access method hash"
    if isinstance(descriptor, PublicationMember):
        whole, member = filter(None, map(env.overlay.snapshot.get, descriptor.signature))
        return f"publication of {describe(env, member)} in publication {whole.name}"
    if isinstance(descriptor, ForeignServer | UserMapping):
        found = identify(env.catalog, catalog_of(descriptor), descriptor.id)
        assert found is not None, descriptor.id
        return found.description
    if isinstance(descriptor, UserCast):
        return f"cast from {shown_types(env, *descriptor.signature, separator=' to ')}"
    return f"{kind_of(descriptor)} {quote_identifier(descriptor.name)}"


def programs_of(relation: object, kind: str) -> tuple[Trigger | RewriteRule | Policy, ...]:
    """Return a relation's triggers, its rules, or its policies."""
    if kind == "policy":
        return relation.policies if isinstance(relation, Table) else ()
    if not isinstance(relation, Table | View):
        return ()
    return relation.triggers if kind == "trigger" else relation.rules


def required_by(shown: str, owner: str = "") -> DependentObjectsStillExist:
    """Return the error for dropping what is a part of another object, or else built in."""
    if not owner:
        return DependentObjectsStillExist(
            f"cannot drop {shown} because it is required by the database system"
        )
    return DependentObjectsStillExist(
        f"cannot drop {shown} because {owner} requires it", hint=f"You can drop {owner} instead."
    )


def find_any(env: DdlCatalog, name: QualifiedName) -> AnyRelation | None:
    """Find a relation or an index along the search path."""
    catalog = env.catalog
    if name.schema:
        # Without the name's place: PostgreSQL gives none outside of parse analysis.
        schema_id = catalog.explicit_schema_id(QualifiedName(name.name, name.schema, name.catalog))
        return None if schema_id is None else find_in(env, schema_id, name.name)
    snapshot = env.overlay.snapshot
    for schema_id in catalog.search_path_ids():
        found = catalog.relation_in(schema_id, name.name) or snapshot.index(schema_id, name.name)
        if found is not None:
            return found
    return None


def find_in(env: DdlCatalog, schema_id: int, name: str) -> AnyRelation | None:
    """Find a relation or an index in one schema."""
    return env.catalog.relation_in(schema_id, name) or env.overlay.snapshot.index(schema_id, name)


def require_table(
    env: DdlCatalog, name: QualifiedName, *, missing_ok: bool = False, action: str = ""
) -> Table | None:
    """Find a table that the role owns.

    With ``missing_ok`` a missing one is None after PostgreSQL's notice. ``action`` names the
    ALTER TABLE form for the message about relations that are not tables.
    """
    found = find_any(env, name)
    if found is None:
        if missing_ok:
            skip_missing(env, f'relation "{name.name}"')
            return None
        raise undefined(env, name)
    refuse_system(env, found)
    if is_plain_table(found):
        require_owner(env, found)
        return found
    if not action:
        raise WrongObjectType(f'"{name.name}" is not a table')
    raise WrongObjectType(
        f'ALTER action {action} cannot be performed on relation "{name.name}"',
        detail=f"This operation is not supported for {kinds_of(found)}.",
    )


def undefined(env: DdlCatalog, name: QualifiedName, *, placed: bool = False) -> SqlError:
    """Return the error for a relation that does not exist, or whose schema does not (3F000).

    It has a position only if ``placed``: PostgreSQL gives none outside of parse analysis.
    """
    error: SqlError = undefined_relation(name)
    if name.schema and env.catalog.schema_id(name.schema) is None:
        error = InvalidSchemaName(f'schema "{name.schema}" does not exist', span=name.span)
    elif is_composite(env, name):
        error = WrongObjectType(f'"{name.name}" is a composite type', span=name.span)
    if not placed:
        error.position = 0
    return error


def is_composite(env: DdlCatalog, name: QualifiedName) -> bool:
    """Tell whether a name is a composite type's, which is a kind of relation to PostgreSQL."""
    return isinstance(env.catalog.find_type(name.name, name.schema), Composite)


def require_maintainer(env: DdlCatalog, table: Table | VirtualTable, index: str = "") -> None:
    """Raise 42501 unless the role has MAINTAIN on a table; ``index`` is what was named instead."""
    if not env.catalog.may_maintain(table):
        what = f"index {index}" if index else f"{kind_of(table)} {table.name}"
        raise InsufficientPrivilege(f"must be owner of {what}").in_18(
            message=f"permission denied for {what}"
        )


def refuse_system(env: DdlCatalog, found: AnyRelation) -> None:
    """InsufficientPrivilege (42501) for system tables; only a superuser counts as their owner."""
    if isinstance(found, VirtualTable):
        if not env.catalog.is_superuser:
            raise InsufficientPrivilege(f"must be owner of {kind_of(found)} {found.name}")
        raise system_catalog(found)


def system_catalog(table: VirtualTable) -> InsufficientPrivilege:
    """Return the error for what not even a superuser may do with a system table."""
    return InsufficientPrivilege(f'permission denied: "{table.name}" is a system catalog')


def require_no_block(env: DdlEnvironment, command: str) -> None:
    """Raise 25001 inside a transaction block; otherwise have the statement commit at its end."""
    if env.in_transaction_block:
        raise ActiveSqlTransaction(f"{command} cannot run inside a transaction block")
    env.commit_at_once()


def skip_missing(env: DdlCatalog, what: str) -> None:
    """Send ``... does not exist, skipping``."""
    env.notice("NOTICE", "00000", f"{what} does not exist, skipping")


def not_a(kind: str, found: AnyRelation, name: str, *, to_drop: bool = False) -> WrongObjectType:
    """Return ``"x" is not a view``, for DROP with the hint which one fits."""
    actual = kind_of(found)
    return WrongObjectType(
        f'"{name}" is not {_ARTICLES[kind]}',
        hint=f"Use DROP {actual.upper()} to remove {_ARTICLES[actual]}." if to_drop else "",
    )


def creation_schema(
    env: DdlCatalog, name: QualifiedName, *, temporary: bool = False, placed: bool = False
) -> int:
    """Return the schema in which a statement creates ``name``, checking the CREATE privilege.

    Errors have the name's position if ``placed``, as in CREATE TABLE.
    """
    span = name.span if placed else None
    catalog = env.catalog
    if name.schema == "pg_temp" or (name.schema and name.schema == _temp_name(env)):
        temporary = True
    elif temporary and name.schema:
        raise InvalidTableDefinition(
            "cannot create temporary relation in non-temporary schema", span=span
        )
    if temporary or (not name.schema and catalog.awaits_temporary_schema):
        return _temporary_schema(env)
    if name.schema:
        if name.catalog and name.catalog != catalog.database_name:
            whole = f"{name.catalog}.{name.schema}.{name.name}"
            raise FeatureNotSupported(
                f'cross-database references are not implemented: "{whole}"', span=span
            )
        found = catalog.schema_id(name.schema)
        if found is None:
            raise InvalidSchemaName(f'schema "{name.schema}" does not exist', span=span)
    else:
        found = catalog.creation_schema_id(span)
    if env.is_running_script or env.overlay.open_extension_id:
        found = with_annex(catalog, found)[-1]
    require_create(env, found, name.name, span)
    return found


def require_create(env: DdlCatalog, schema_id: int, name: str, span: Span | None = None) -> None:
    """InsufficientPrivilege (42501) unless the role may create in the schema."""
    schema = env.catalog.schema_name(schema_id)
    if "C" not in env.catalog.schema_privileges(schema_id):
        raise InsufficientPrivilege(f"permission denied for schema {schema}", span=span)
    if schema_id in (PG_CATALOG_ID, INFORMATION_SCHEMA_ID, INTERNAL_SCHEMA_ID):
        raise InsufficientPrivilege(
            f'permission denied to create "{schema}.{name}"',
            detail="System catalog modifications are currently disallowed.",
        )


def _temp_name(env: DdlCatalog) -> str:
    return f"pg_temp_{env.session_id}"


def _temporary_schema(env: DdlCatalog) -> int:
    catalog = env.catalog
    if "T" not in catalog.database_privileges():
        raise InsufficientPrivilege(
            f'permission denied to create temporary tables in database "{catalog.database_name}"'
        )
    if catalog.temp_schema_id:
        return catalog.temp_schema_id
    schema_id = env.overlay.allocate_id()
    env.overlay.put(Schema(id=schema_id, name=_temp_name(env), database_id=catalog.database_id))
    return schema_id


def is_temporary(env: DdlCatalog, schema_id: int) -> bool:
    """Tell whether a schema is a session's temporary one."""
    return env.catalog.schema_name(schema_id).startswith("pg_temp_")


def name_exists(env: DdlCatalog, schema_id: int, name: str, *, if_not_exists: bool) -> bool:
    """Tell whether a relation of that name exists, after the notice.

    DuplicateTable (42P07) without IF NOT EXISTS.
    """
    if not is_relation_name_taken(env, schema_id, name):
        return False
    if not if_not_exists:
        raise DuplicateTable(f'relation "{name}" already exists')
    env.notice("NOTICE", "42P07", f'relation "{name}" already exists, skipping')
    return True


def is_relation_name_taken(env: DdlCatalog, schema_id: int, name: str) -> bool:
    """Tell whether a relation, index or composite type of that name exists in the schema."""
    composite = env.overlay.snapshot.find(Composite, schema_id, name)
    return (composite or find_in(env, schema_id, name)) is not None


def resolve_regclass(env: DdlCatalog, text: str) -> int | None:
    """Resolve the text of a regclass constant to a relation's OID, None if there is none."""
    parts = split_name(text)
    found = env.catalog.find_relation(QualifiedName(parts[-1], parts[-2] if len(parts) > 1 else ""))
    return None if isinstance(found, VirtualTable) or found is None else found.id


def split_name(text: str) -> list[str]:
    """Split ``schema."Name"`` at its dots, folding what is not quoted."""
    parts: list[str] = []
    current: list[str] = []
    quoted = False
    for char in text:
        if char == '"':
            quoted = not quoted
        elif char == "." and not quoted:
            parts.append("".join(current))
            current = []
        else:
            current.append(char if quoted else char.lower())
    parts.append("".join(current))
    return parts


def initial_acl(env: DdlCatalog, kind: str, schema_id: int) -> tuple[AclItem, ...] | None:
    """Return what ALTER DEFAULT PRIVILEGES gives a new object of the current role.

    ``kind`` as in pg_default_acl.
    """
    catalog = env.catalog
    owner = env.overlay.snapshot.role_by_id(catalog.user_id)
    if owner is None or not owner.default_acls or is_temporary(env, schema_id):
        return None
    return acl.initial_acl(owner, catalog.database_id, kind, schema_id)

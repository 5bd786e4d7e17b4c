"""The ``has_..._privilege`` functions and pg_has_role.

Source: PostgreSQL docs, "Access Privilege Inquiry Functions".
"""

from collections.abc import Callable
from typing import Any, Final

from sql.catalog.base import TypeDescriptor
from sql.catalog.catalog import BindableRelation, VirtualTable
from sql.catalog.descriptor import (
    SUPERUSER_ID,
    SYSTEM_COLUMN_NUMBERS,
    AclItem,
    Database,
    Descriptor,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.routines import ProceduralLanguage
from sql.catalog.listed.system_oids import (
    LANGUAGE_NAMES,
    LANGUAGE_OIDS,
)
from sql.catalog.maintain import MAINTAIN
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES
from sql.errors import (
    InvalidCatalogName,
    InvalidParameterValue,
    InvalidSchemaName,
    UndefinedColumn,
    UndefinedFunction,
    UndefinedObject,
    WrongObjectType,
)
from sql.functions.context import ExecutionContext
from sql.functions.implementation import implements, register
from sql.functions.information.system_acl import FUNCTION_USERS, SECRET_COLUMNS, may_call
from sql.functions.naming.listed import routine_by_oid
from sql.functions.naming.object_names import type_place
from sql.functions.naming.reg import RegResolver
from sql.functions.tables import LISTED_FUNCTIONS, SIGNATURE_BY_OID, SIGNATURE_ROWS
from sql.types.catalog import REGPROCEDURE, REGTYPE
from sql.versions import Change

_TABLE_LETTERS: Final = {
    "select": "r", "insert": "a", "update": "w", "delete": "d", "truncate": "D",
    "references": "x", "trigger": "t", "rule": "", "maintain": MAINTAIN,
}  # fmt: skip
_LETTERS: Final[dict[str, dict[str, str]]] = {
    "table": _TABLE_LETTERS,
    "column": {"select": "r", "insert": "a", "update": "w", "references": "x"},
    "sequence": {"usage": "U", "select": "r", "update": "w"},
    "schema": {"create": "C", "usage": "U"},
    "database": {"create": "C", "connect": "c", "temporary": "T", "temp": "T"},
    "function": {"execute": "X"},
    "language": {"usage": "U"},
    "type": {"usage": "U"},
    "tablespace": {"create": "C"},
    "large object": {"select": "r", "update": "w"},
    "server": {"usage": "U"},
    "parameter": {"set": "s", "alter system": "A"},
}
_BUILT_IN_DEFAULTS: Final = {"function": "X", "language": "U", "type": "U"}
"""What everybody may do with built-in objects."""


def _parse_privileges(text: str, kind: str) -> list[tuple[str, bool]]:
    """Read ``SELECT, UPDATE WITH GRANT OPTION``; 22023 for an unknown one."""
    result: list[tuple[str, bool]] = []
    for item in text.split(","):
        word = " ".join(item.lower().split())
        name = word.removesuffix(" with grant option")
        letter = _LETTERS[kind].get(name)
        if letter is None:
            raise InvalidParameterValue(f'unrecognized privilege type: "{item.strip()}"')
        result.append((letter, name != word))
    return result


def _holds_any(
    context: ExecutionContext,
    role_id: int,
    target: Descriptor | VirtualTable,
    wanted: list[tuple[str, bool]],
) -> bool:
    catalog = context.catalog
    return any(
        letter in catalog.privileges_of(role_id, target, grantable=grant)
        for letter, grant in wanted
    )


def _role_id(context: ExecutionContext, name: Any) -> int:
    snapshot = context.catalog.snapshot
    if isinstance(name, int):
        return name
    if name == "public":
        return 0
    role = snapshot.role(name)
    if role is None:
        raise UndefinedObject(f'role "{name}" does not exist')
    return role.id


def _relation(context: ExecutionContext, target: Any) -> BindableRelation | None:
    oid = target if isinstance(target, int) else RegResolver(context.catalog).relation_id(target)
    return context.catalog.relation_by_id(oid)


def _relation_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str, kind: str
) -> bool | None:
    relation = _relation(context, target)
    wanted = _parse_privileges(privilege, kind)
    return None if relation is None else _holds_any(context, role_id, relation, wanted)


def _is_superuser(context: ExecutionContext, role_id: int) -> bool:
    role = context.catalog.snapshot.role_by_id(role_id)
    return role is not None and role.superuser


def _column_privilege(
    context: ExecutionContext, role_id: int, target: Any, column: Any, privilege: str
) -> bool | None:
    on_table = _relation_privilege(context, role_id, target, privilege, "column")
    relation = _relation(context, target)
    if on_table is None or not isinstance(relation, Table | View | VirtualTable):
        return on_table
    found = _column_acl(relation, column)
    if found is None:
        is_dropped = isinstance(relation, Table) and any(
            each.dropped and each.name == column for each in relation.columns
        )
        if isinstance(column, int) or is_dropped:
            return None
        raise UndefinedColumn(f'column "{column}" of relation "{relation.name}" does not exist')
    if on_table:
        return True
    roles = context.catalog.roles_of(role_id)
    return any(
        (item.grantee == 0 or item.grantee in roles)
        and letter in (item.grantable if grant else item.privileges)
        for item in found
        for letter, grant in _parse_privileges(privilege, "column")
    )


def _column_acl(relation: Table | View | VirtualTable, wanted: Any) -> tuple[AclItem, ...] | None:
    """Return the list of a column by its name or number, None if there is no such column."""
    columns: list[tuple[str, int, tuple[AclItem, ...] | None]]
    system = SYSTEM_COLUMN_NUMBERS.items()
    if isinstance(relation, Table):
        columns = [(c.name, c.number, c.acl) for c in relation.visible_columns]
        columns += ((name, n, dict(relation.system_acls).get(n)) for name, n in system)
    elif isinstance(relation, View):
        columns = [(c.name, n, c.acl) for n, c in enumerate(relation.columns, 1)]
    else:
        secret = SECRET_COLUMNS.get(relation.name)
        public = None if secret is None else (AclItem(0, SUPERUSER_ID, "r"),)
        columns = [
            (name, n, None if name == secret else public)
            for n, (name, _) in enumerate(relation.columns, 1)
        ]
        columns += ((name, n, None) for name, n in system if not relation.is_view)
    return next((items or () for name, n, items in columns if wanted in (name, n)), None)


def _any_column_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    relation = _relation(context, target)
    if isinstance(relation, Table | View):
        columns = relation.visible_columns if isinstance(relation, Table) else relation.columns
        return any(
            _column_privilege(context, role_id, target, column.name, privilege)
            for column in columns
        )
    if isinstance(relation, VirtualTable):
        return any(
            _column_privilege(context, role_id, target, name, privilege)
            for name, _ in relation.columns
        )
    return _relation_privilege(context, role_id, target, privilege, "column")


def _schema_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    wanted = _parse_privileges(privilege, "schema")
    snapshot = context.catalog.snapshot
    schema_id = target if isinstance(target, int) else context.catalog.schema_id(target)
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{target}" does not exist')
    schema = snapshot.get(schema_id)
    if isinstance(schema, Schema):
        return _holds_any(context, role_id, schema, wanted)
    if schema_id not in BUILTIN_SCHEMA_NAMES.values():
        return None
    return ("U", False) in wanted or _is_superuser(context, role_id)


def _database_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    wanted = _parse_privileges(privilege, "database")
    snapshot = context.catalog.snapshot
    database = snapshot.get(target) if isinstance(target, int) else snapshot.database(target)
    if not isinstance(database, Database):
        if isinstance(target, int):
            return None
        raise InvalidCatalogName(f'database "{target}" does not exist')
    return _holds_any(context, role_id, database, wanted)


def _granted_to_all(kind: str) -> Callable[..., bool]:
    """Privileges on built-in objects that everybody has (functions, types, languages)."""

    def check(context: ExecutionContext, role_id: int, _target: Any, privilege: str) -> bool:
        wanted = _parse_privileges(privilege, kind)
        if kind in _BUILT_IN_DEFAULTS and any(not grant for _, grant in wanted):
            return True
        return _is_superuser(context, role_id)

    return check


def _parameter_privilege(
    context: ExecutionContext, role_id: int, _name: Any, privilege: str
) -> bool:
    """Tell whether a role may set a variable that not everybody may set: superusers alone."""
    _parse_privileges(privilege, "parameter")
    return _is_superuser(context, role_id)


def _on(kind: str) -> Callable[..., bool | None]:
    return lambda context, role_id, target, privilege: _relation_privilege(
        context, role_id, target, privilege, kind
    )


def _sequence_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    relation = _relation(context, target)
    if relation is not None and not isinstance(relation, Sequence):
        raise WrongObjectType(f'"{relation.name}" is not a sequence')
    return _relation_privilege(context, role_id, target, privilege, "sequence")


def _function_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    oid = target
    if isinstance(target, str):
        oid = RegResolver(context.catalog).input(REGPROCEDURE, target)
    routine = routine_by_oid(context.catalog.snapshot, oid)
    if routine is None:
        if isinstance(target, str):
            raise UndefinedFunction(f"function with OID {oid} does not exist")
        _parse_privileges(privilege, "function")
        return None
    if oid not in LISTED_FUNCTIONS:
        return _holds_any(context, role_id, routine, _parse_privileges(privilege, "function"))
    signature = SIGNATURE_BY_OID.get(oid)
    if signature is not None and signature.name in FUNCTION_USERS:
        wanted = _parse_privileges(privilege, "function")
        is_allowed = ("X", False) in wanted and may_call(context, role_id, signature.name)
        return is_allowed or _is_superuser(context, role_id)
    return _granted_to_all("function")(context, role_id, target, privilege)


def _type_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    oid = target
    if isinstance(target, str):
        oid = RegResolver(context.catalog).input(REGTYPE, target)
    place = type_place(context.catalog, oid)
    if place is None:
        if isinstance(target, str):
            raise UndefinedObject(f"type with OID {oid} does not exist")
        _parse_privileges(privilege, "type")
        return None
    found = context.catalog.snapshot.get(place.oid)
    if isinstance(found, TypeDescriptor):
        return _holds_any(context, role_id, found, _parse_privileges(privilege, "type"))
    return _granted_to_all("type")(context, role_id, target, privilege)


def _language_privilege(
    context: ExecutionContext, role_id: int, target: Any, privilege: str
) -> bool | None:
    name = target if isinstance(target, str) else LANGUAGE_NAMES.get(target)
    if name is None:
        _parse_privileges(privilege, "language")
        return None
    if name not in LANGUAGE_OIDS:
        raise UndefinedObject(f'language "{name}" does not exist')
    stored = context.catalog.snapshot.find(ProceduralLanguage, context.catalog.database_id, name)
    if stored is not None:
        return _holds_any(context, role_id, stored, _parse_privileges(privilege, "language"))
    return _granted_to_all("language")(context, role_id, target, privilege)


def _on_named(kind: str, shown: str, names: tuple[str, ...]) -> Callable[..., bool | None]:
    """Check privileges on built-in objects of which there are but these few."""

    def check(context: ExecutionContext, role_id: int, target: Any, privilege: str) -> bool:
        if isinstance(target, str) and target not in names:
            raise UndefinedObject(f'{shown} "{target}" does not exist')
        return _granted_to_all(kind)(context, role_id, target, privilege)

    return check


def _on_foreign(kind: type[Descriptor]) -> Callable[..., bool | None]:
    """Check privileges on a wrapper or server."""

    def check(context: ExecutionContext, role_id: int, target: Any, privilege: str) -> bool | None:
        snapshot = context.catalog.snapshot
        is_name = isinstance(target, str)
        found = (
            snapshot.find(kind, context.catalog.database_id, target)
            if is_name
            else snapshot.get(target)
        )
        if found is None and is_name:
            raise UndefinedObject(f'{kind.NAMES} "{target}" does not exist')
        wanted = _parse_privileges(privilege, "server")
        return _holds_any(context, role_id, found, wanted) if isinstance(found, kind) else None

    return check


_CHECKS: Final[dict[str, Callable[..., bool | None]]] = {
    "has_table_privilege": _on("table"),
    "has_sequence_privilege": _sequence_privilege,
    "has_function_privilege": _function_privilege,
    "has_type_privilege": _type_privilege,
    "has_column_privilege": _column_privilege,
    "has_any_column_privilege": _any_column_privilege,
    "has_schema_privilege": _schema_privilege,
    "has_database_privilege": _database_privilege,
    "has_parameter_privilege": _parameter_privilege,
    "has_language_privilege": _language_privilege,
    "has_tablespace_privilege": _on_named("tablespace", "tablespace", ("pg_default", "pg_global")),
    "has_server_privilege": _on_foreign(ForeignServer),
    "has_foreign_data_wrapper_privilege": _on_foreign(ForeignDataWrapper),
}


_ROLE_PRIVILEGES: Final = {
    "usage": "usage",
    "member": "member",
    "set": "set",
    **dict.fromkeys(
        (
            f"{kind} with {option} option"
            for kind in ("usage", "member", "set")
            for option in ("grant", "admin")
        ),
        "admin",
    ),
}


def _has_role(context: ExecutionContext, role_id: int, target: Any, privilege: str) -> bool:
    """Tell whether a role has another's privileges, may take it, or may make others its members."""
    wanted_id = _role_id(context, target)
    kinds = set()
    for item in privilege.split(","):
        kind = _ROLE_PRIVILEGES.get(" ".join(item.lower().split()))
        if kind is None:
            raise InvalidParameterValue(f'unrecognized privilege type: "{item.strip()}"')
        kinds.add(kind)
    if _is_superuser(context, role_id):
        return True
    catalog = context.catalog
    if "usage" in kinds and wanted_id in catalog.roles_of(role_id):
        return True
    if "set" in kinds and wanted_id in catalog.settable_roles(role_id):
        return True
    members = catalog.roles_of(role_id, inherited=False)
    if "member" in kinds and wanted_id in members:
        return True
    found = map(catalog.snapshot.role_by_id, members)
    return "admin" in kinds and any(
        each.is_admin and each.role_id == wanted_id
        for role in filter(None, found)
        for each in role.memberships
    )


@implements("has_largeobject_privilege(name,oid,text)", context=True)
@implements("has_largeobject_privilege(oid,oid,text)", context=True)
async def _large_object_privilege(
    context: ExecutionContext, user: str | int, oid: int, privilege: str
) -> bool | None:
    role_id, wanted = _role_id(context, user), _parse_privileges(privilege, "large object")
    found = await context.session.large_objects.described(context, oid)
    if found is None:
        return None
    is_open = context.session.get_setting("lo_compat_privileges") == "on"
    return is_open or _holds_any(context, role_id, found, wanted)


@implements("has_largeobject_privilege(oid,text)", context=True)
async def _own_large_object_privilege(
    context: ExecutionContext, oid: int, privilege: str
) -> bool | None:
    return await _large_object_privilege(context, context.catalog.user_id, oid, privilege)


def _for_current(check: Callable[..., Any]) -> Callable[..., Any]:
    return lambda context, *rest: check(context, context.catalog.user_id, *rest)


def _for_named(check: Callable[..., Any]) -> Callable[..., Any]:
    return lambda context, user, *rest: check(context, _role_id(context, user), *rest)


def _superuser_first(check: Callable[..., bool | None]) -> Callable[..., bool | None]:
    """Under 18 a superuser has every privilege even on an OID that does not exist."""

    def run(context: ExecutionContext, role_id: int, *rest: Any) -> bool | None:
        answer = check(context, role_id, *rest)
        if answer is None and Change.SUPERUSER_FIRST in context.catalog.postgres.changes:
            return _is_superuser(context, role_id) or None
        return answer

    return run


def _register_all() -> None:
    checks = {**_CHECKS, "pg_has_role": _has_role}
    for row in SIGNATURE_ROWS:
        check = checks.get(row.name)
        if check is None:
            continue
        if row.name.split("_")[-2] not in ("table", "sequence", "column"):
            check = _superuser_first(check)
        short = 3 if row.name == "has_column_privilege" else 2
        wrap = _for_current if len(row.arguments) == short else _for_named
        register(row.key, wrap(check), context=True)


_register_all()

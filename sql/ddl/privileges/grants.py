"""GRANT and REVOKE of privileges, and ALTER DEFAULT PRIVILEGES.

Source: PostgreSQL docs, "GRANT", "REVOKE", "ALTER DEFAULT PRIVILEGES", "Privileges".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.access import acl
from sql.ast.drops import DropDetail
from sql.ast.query import QualifiedName
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import (
    SYSTEM_COLUMN_NUMBERS,
    AclItem,
    AnyDescriptor,
    DefaultAcl,
    Role,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.routines import Routine
from sql.catalog.groups import inside
from sql.catalog.lookup.annex import user_schema, with_annex
from sql.catalog.maintain import MAINTAIN, spelled_out, stored_form
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES
from sql.ddl.lookup import ROUTINE_KINDS, TYPE_KINDS, find_object, find_sql_type
from sql.ddl.naming.languages import TRUSTED_LANGUAGES
from sql.ddl.naming.objects import (
    find_any,
    is_built_in,
    kind_of,
    refuse_system,
    require_changeable,
    role_id,
    undefined,
)
from sql.ddl.naming.routine_names import is_of_kind
from sql.ddl.privileges.multirange_rights import follows_its_range, with_multirange
from sql.errors import (
    DependentObjectsStillExist,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidGrantOperation,
    InvalidSchemaName,
    SqlSyntaxError,
    UndefinedColumn,
    WrongObjectType,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import AlterDefaultPrivileges, Grant, Privilege, RoleSpec
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.services import DdlSettings

_DEFAULT_KINDS: Final = {kind: letter for letter, kind in acl.DEFAULT_ACL_KINDS.items()}
_NOUNS: Final = {"foreign data wrapper": "foreign-data wrapper", "server": "foreign server"}
Items = tuple[AclItem, ...]


async def grant(env: DdlEnvironment, statement: Grant) -> str:
    """GRANT and REVOKE on objects."""
    tag = "GRANT" if statement.is_grant else "REVOKE"
    require_grantor(env, statement)
    targets = _targets(env, statement)
    grantees = checked_grantees(env, statement)
    for target in targets:
        _apply(env, statement, target, grantees)
    return tag


def require_grantor(env: DdlCatalog, statement: Grant) -> None:
    """Refuse GRANTED BY of another role; PostgreSQL does so before it looks for the objects."""
    grantor = statement.granted_by
    if grantor is not None and role_id(env, grantor) != env.catalog.user_id:
        raise FeatureNotSupported("grantor must be current user")


def checked_grantees(env: DdlCatalog, statement: Grant) -> list[int]:
    """Return the roles that a statement grants to, or revokes from."""
    grantees = [_grantee(env, spec) for spec in statement.grantees]
    if statement.grant_option and statement.is_grant and acl.PUBLIC in grantees:
        raise InvalidGrantOperation("grant options can only be granted to roles")
    return grantees


def changed_acl(
    env: DdlCatalog, statement: Grant, target: AnyDescriptor, grantees: list[int], shown: str
) -> Items | None:
    """Return the list of an object without columns after a statement; None if it stays."""
    letters = _letters(statement.privileges, statement.kind, columns=False)
    return _change(env, statement, acl.effective_acl(target), target, letters, grantees, shown)


def _grantee(env: DdlCatalog, spec: RoleSpec) -> int:
    return acl.PUBLIC if spec.kind == "public" else role_id(env, spec)


def _targets(env: DdlEnvironment, statement: Grant) -> list[AnyDescriptor]:
    snapshot = env.overlay.snapshot
    if statement.all_in_schema:
        return _all_in_schemas(env, statement)
    result: list[AnyDescriptor] = []
    details = statement.details or (DropDetail(),) * len(statement.names)
    for name, detail in zip(statement.names, details, strict=True):
        match statement.kind:
            case "table" | "sequence":
                found = find_any(env, name)
                if found is None:
                    raise undefined(env, name)
                if isinstance(found, VirtualTable) and not env.catalog.is_superuser:
                    raise InsufficientPrivilege(f"permission denied for table {found.name}")
                refuse_system(env, found)
                if not isinstance(found, (Table, View, Sequence)):
                    raise WrongObjectType(f'"{name.name}" is an index')
                if statement.kind == "sequence" and not isinstance(found, Sequence):
                    raise WrongObjectType(f'"{name.name}" is not a sequence')
                result.append(found)
            case "schema":
                schema = user_schema(snapshot, env.catalog.database_id, name.name)
                if schema is None:
                    if name.name in BUILTIN_SCHEMA_NAMES:
                        raise InsufficientPrivilege(f"permission denied for schema {name.name}")
                    raise InvalidSchemaName(f'schema "{name.name}" does not exist')
                result.append(schema)
            case "database":
                database = snapshot.database(name.name)
                if database is None:
                    raise InvalidCatalogName(f'database "{name.name}" does not exist')
                result.append(database)
            case _:
                result += with_multirange(env, _program_or_type(env, statement.kind, name, detail))
    return result


def _program_or_type(
    env: DdlEnvironment, kind: str, name: QualifiedName, detail: DropDetail
) -> AnyDescriptor:
    if kind in TYPE_KINDS:
        sql_type = find_sql_type(env, "type", name, detail)
        if sql_type.is_array and sql_type.kind != "d":
            raise InvalidGrantOperation(
                "cannot set privileges of array types",
                hint="Set the privileges of the element type instead.",
            )
        if kind == "domain" and sql_type.kind != "d":
            raise WrongObjectType(f'"{name.name}" is not a domain')
    found = find_object(env, kind, name, detail)
    if is_built_in(env, found):
        require_changeable(env, found)
    if follows_its_range(env, found):
        raise InvalidGrantOperation(
            "cannot set privileges of multirange types",
            hint="Set the privileges of the range type instead.",
        )
    if kind == "language" and found.name not in TRUSTED_LANGUAGES:
        raise WrongObjectType(
            f'language "{found.name}" is not trusted',
            detail="GRANT and REVOKE are not allowed on untrusted languages,"
            " because only superusers can use untrusted languages.",
        )
    return found


def _all_in_schemas(env: DdlCatalog, statement: Grant) -> list[AnyDescriptor]:
    result: list[AnyDescriptor] = []
    for name in statement.names:
        schema_id = env.catalog.explicit_schema_id(QualifiedName("", name.name))
        if schema_id is None:
            raise InvalidSchemaName(f'schema "{name.name}" does not exist')
        members, group = (
            env.overlay.snapshot.members,
            inside(with_annex(env.catalog, schema_id)[-1]),
        )
        if statement.kind in ROUTINE_KINDS:
            result += (each for each in members(group, Routine) if is_of_kind(each, statement.kind))
        elif statement.kind == "sequence":
            result += members(group, Sequence)
        else:
            result += (*members(group, Table), *members(group, View))
    return result


def _letters(privileges: tuple[Privilege, ...], kind: str, *, columns: bool) -> str:
    """Return the letters of privileges on a kind of object.

    SqlSyntaxError (42601), 0LP01 for those it has not.
    """
    what = "column" if columns else kind
    allowed = acl.possible_letters(what)
    result = ""
    for privilege in privileges:
        if privilege.name == "all":
            result += acl.ALL_PRIVILEGES[what]
            continue
        letter = acl.NAME_TO_LETTER.get(privilege.name)
        if letter is None:
            raise SqlSyntaxError(f'unrecognized privilege type "{privilege.name}"')
        if letter not in allowed:
            raise InvalidGrantOperation(
                f"invalid privilege type {privilege.name.upper()} for {_NOUNS.get(what, what)}"
            )
        result += letter
    return acl.ordered(result)


def _names_all(statement: Grant) -> bool:
    return statement.privileges[0].name == "all"


def _table_letters(settings: DdlSettings, statement: Grant, letters: str) -> tuple[str, bool]:
    """Complete a table's privileges, and tell whether the statement knows of MAINTAIN.

    For a program of 15, GRANT ALL gives what it always gave, but REVOKE ALL leaves nothing behind.
    """
    is_newer = settings.is_written_for_18()
    if _names_all(statement) and (is_newer or not statement.is_grant):
        letters += MAINTAIN
    return letters, is_newer or MAINTAIN in letters


def _letters_of_sequence(env: DdlCatalog, privileges: tuple[Privilege, ...], name: str) -> str:
    """Return the letters of GRANT ON for a sequence without the word SEQUENCE.

    What only tables have is left out with a warning.
    """
    own = acl.ALL_PRIVILEGES["sequence"]
    strange = tuple(
        p for p in privileges if p.name != "all" and acl.NAME_TO_LETTER.get(p.name, "") not in own
    )
    if _letters(strange, "table", columns=False):
        env.notice(
            "WARNING",
            "0LP01",
            f'sequence "{name}" only supports USAGE, SELECT, and UPDATE privileges',
        )
    return _letters(tuple(p for p in privileges if p not in strange), "sequence", columns=False)


def _apply(env: DdlCatalog, statement: Grant, target: AnyDescriptor, grantees: list[int]) -> None:
    kind = acl.kind_of(target)
    whole = tuple(p for p in statement.privileges if not p.columns)
    partial = tuple(p for p in statement.privileges if p.columns)
    if kind == "sequence" and statement.kind == "table":
        letters = _letters_of_sequence(env, whole, target.name)
    else:
        letters = _letters(whole, statement.kind, columns=False)
    if whole:
        old, is_spelled = acl.effective_acl(target), False
        if kind == "table":
            letters, is_spelled = _table_letters(env.settings, statement, letters)
        old = spelled_out(old, target.owner) if is_spelled else old
        items = _change(env, statement, old, target, letters, grantees, f'"{target.name}"')
        if items is not None:
            items = stored_form(items, target.owner) if is_spelled else items
            default = acl.default_acl(kind, target.owner)
            stored = items if set(items) != set(default) or target.acl is not None else None
            target = msgspec.structs.replace(target, acl=stored)
            env.overlay.put(target)
            if not statement.is_grant and isinstance(target, (Table, View)):
                target = _revoke_columns(env, statement, target, letters, grantees)
    for privilege in partial:
        if not isinstance(target, (Table, View)):
            if kind != "sequence":
                raise InvalidGrantOperation("column privileges are only valid for relations")
            continue
        column_letters = _letters((privilege,), kind, columns=True)
        for name in privilege.columns:
            target = _apply_column(env, statement, target, name, column_letters, grantees)


def _apply_column(
    env: DdlCatalog,
    statement: Grant,
    table: Table | View,
    name: str,
    letters: str,
    grantees: list[int],
) -> Table | View:
    places = acl.places_of(table)
    columns = acl.columns_of(table)
    system = SYSTEM_COLUMN_NUMBERS.get(name) if isinstance(table, Table) else None
    position = next((place for place in places if columns[place].name == name), system)
    if position is None:
        raise UndefinedColumn(f'column "{name}" of relation "{table.name}" does not exist')
    shown = f'column "{name}" of relation "{table.name}"'
    old = acl.column_acls(table).get(position, ())
    items = _change(env, statement, old, table, letters, grantees, shown)
    if items is None:
        return table
    changed = acl.with_column_acls(table, {position: items})
    env.overlay.put(changed)
    return changed


def _revoke_columns(
    env: DdlCatalog, statement: Grant, table: Table | View, letters: str, grantees: list[int]
) -> Table | View:
    """Take the same privileges from every column, as a table-level REVOKE does."""
    wanted = acl.ordered(set(letters) & set(acl.ALL_PRIVILEGES["column"]))
    names = {number: name for name, number in SYSTEM_COLUMN_NUMBERS.items()}
    names.update(enumerate(column.name for column in table.columns))
    for place in acl.column_acls(table) if wanted else ():
        table = _apply_column(env, statement, table, names[place], wanted, grantees)
    return table


def _grantor(env: DdlCatalog, items: Items, target: AnyDescriptor, letters: str) -> tuple[int, str]:
    """Return in whose name the user grants, and which of the letters that one may grant."""
    user = env.catalog.user_id
    if env.catalog.owns(target):
        return target.owner, letters
    roles = acl.roles_of(env.overlay.snapshot, user, env.catalog.database_id)
    whole = acl.effective_acl(target)
    best, best_letters = user, ""
    for role in sorted(roles, key=lambda number: (number != user, number)):
        options = acl.grantable_by(items, role, 0) | acl.grantable_by(whole, role, 0)
        found = acl.ordered(options & set(letters))
        if len(found) > len(best_letters):
            best, best_letters = role, found
    return best, best_letters


def _change(
    env: DdlCatalog,
    statement: Grant,
    items: Items,
    target: AnyDescriptor,
    letters: str,
    grantees: list[int],
    shown: str,
) -> Items | None:
    """Return the new list; None after a warning that nothing could be granted."""
    grantor, allowed = _grantor(env, items, target, letters)
    if not allowed:
        is_column = shown.startswith("column ")
        held = env.catalog.privileges_of(env.catalog.user_id, target)
        if is_column:
            roles = env.catalog.roles_of(env.catalog.user_id)
            held = held & {*acl.ALL_PRIVILEGES["column"]} | acl.held_on_column(items, roles)
        if not held:
            kind = "table" if statement.kind == "table" else kind_of(target)
            what = shown if is_column else f"{kind} {target.name}"
            raise InsufficientPrivilege(f"permission denied for {what}")
        text = f"no privileges were granted for {shown}"
        if not statement.is_grant:
            text = f"no privileges could be revoked for {shown}"
        env.notice("WARNING", "01007" if statement.is_grant else "01006", text)
        return None
    if len(allowed) < len(letters) and not _names_all(statement):
        verb = "granted" if statement.is_grant else "revoked"
        text = f"not all privileges were granted for {shown}"
        if not statement.is_grant:
            text = f"not all privileges could be revoked for {shown}"
        env.notice("WARNING", "01007" if verb == "granted" else "01006", text)
    for grantee in grantees:
        if statement.is_grant:
            items = acl.grant(items, grantee, grantor, allowed, grant_option=statement.grant_option)
        else:
            items = _revoke(statement, items, grantee, grantor, allowed, target.owner)
    return items


def _revoke(
    statement: Grant, items: Items, grantee: int, grantor: int, letters: str, owner: int
) -> Items:
    items = acl.revoke(items, grantee, grantor, letters, option_only=statement.grant_option)
    for item in acl.dependents_of(items, grantee, owner, letters):
        if statement.behavior != "cascade":
            raise DependentObjectsStillExist(
                "dependent privileges exist", hint="Use CASCADE to revoke them too."
            )
        items = _revoke(
            msgspec.structs.replace(statement, grant_option=False),
            items,
            item.grantee,
            item.grantor,
            item.privileges,
            owner,
        )
    return items


async def alter_default_privileges(env: DdlCatalog, statement: AlterDefaultPrivileges) -> str:
    """ALTER DEFAULT PRIVILEGES: kept with the roles whose new objects they are for."""
    inner = statement.grant
    kind = _DEFAULT_KINDS.get(inner.kind, "")
    if not kind:
        raise SqlSyntaxError(f"default privileges cannot be set for {inner.kind}s")
    letters = _letters(inner.privileges, inner.kind, columns=False)
    if kind in "nL" and statement.schemas:
        raise InvalidGrantOperation(
            f"cannot use IN SCHEMA clause when using GRANT/REVOKE ON {inner.kind.upper()}S"
        )
    schema_ids: list[int] = []
    for name in statement.schemas:
        found = env.catalog.schema_id(name)
        if found is None:
            raise InvalidSchemaName(f'schema "{name}" does not exist')
        schema_ids.append(found)
    grantees = [_grantee(env, spec) for spec in inner.grantees]
    owners = [role_id(env, spec) for spec in statement.roles] or [env.catalog.user_id]
    for owner in owners:
        _require_member(env, owner)
        for schema_id in schema_ids or [0]:
            _set_default(env, inner, owner, schema_id, kind, letters, grantees)
    return "ALTER DEFAULT PRIVILEGES"


def _require_member(env: DdlCatalog, owner: int) -> None:
    """Raise 42501 unless the user has a role's privileges or, under 15, could take them."""
    catalog = env.catalog
    roles = catalog.roles_of(catalog.user_id)
    if Change.INHERIT_PER_MEMBERSHIP not in catalog.postgres.changes:
        roles |= catalog.settable_roles(catalog.user_id)
    if not catalog.is_superuser and owner not in roles:
        name = acl.role_name(env.overlay.snapshot, owner)
        raise InsufficientPrivilege(f'must be member of role "{name}"').in_18(
            message="permission denied to change default privileges"
        )


def _set_default(
    env: DdlCatalog,
    statement: Grant,
    owner: int,
    schema_id: int,
    kind: str,
    letters: str,
    grantees: list[int],
) -> None:
    role = env.overlay.snapshot.role_by_id(owner)
    assert isinstance(role, Role)
    # Per-schema entries only add to the global ones, which start from the built-in default.
    default: Items = () if schema_id else acl.default_acl(statement.kind, owner)

    def is_same(entry: DefaultAcl) -> bool:
        return (entry.database_id, entry.schema_id, entry.kind) == (
            env.catalog.database_id,
            schema_id,
            kind,
        )

    old = next((entry for entry in role.default_acls if is_same(entry)), None)
    items = old.acl if old is not None else default
    is_spelled = False
    if kind == "r":
        letters, is_spelled = _table_letters(env.settings, statement, letters)
        is_spelled &= not schema_id
    items = spelled_out(items, owner) if is_spelled else items
    for grantee in grantees:
        if statement.is_grant:
            items = acl.grant(items, grantee, owner, letters, grant_option=statement.grant_option)
        else:
            items = acl.revoke(items, grantee, owner, letters, option_only=statement.grant_option)
    items = stored_form(items, owner) if is_spelled else items
    rest = tuple(entry for entry in role.default_acls if not is_same(entry))
    if set(items) != set(default):
        entry_id = old.id if old is not None else env.overlay.allocate_id()
        rest = (*rest, DefaultAcl(entry_id, env.catalog.database_id, schema_id, kind, items))
    env.overlay.put(msgspec.structs.replace(role, default_acls=rest))

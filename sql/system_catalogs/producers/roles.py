"""Roles, databases and the other objects all databases share.

Source: PostgreSQL docs, "System Catalogs", "System Views".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from zlib import crc32

from sql.access.acl import column_acls
from sql.catalog.descriptor import FIRST_USER_ID, PUBLIC_SCHEMA_ID, AclItem, Database, Role, Table
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.listed.system_oids import (
    PG_AUTHID,
    PG_DATABASE,
    PG_DEFAULT_ACL,
    PG_POLICY,
    PG_STATISTIC_EXT,
    PG_SUBSCRIPTION,
    catalog_of,
)
from sql.system_catalogs.producers.relations import attribute_numbers
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView

UTF8: Final = 6


def _settings(role: Role, database_id: int = 0) -> ArrayValue | None:
    found = tuple(f"{name}={value}" for where, name, value in role.settings if where == database_id)
    return ArrayValue(found) if found else None


def _role(role: Role) -> Record:
    return {
        "oid": role.id,
        "rolname": role.name,
        "rolsuper": role.superuser,
        "rolinherit": role.inherit,
        "rolcreaterole": role.create_role,
        "rolcreatedb": role.create_db,
        "rolcanlogin": role.login,
        "rolreplication": role.replication,
        "rolconnlimit": role.connection_limit,
        "rolpassword": "********",
        "rolvaliduntil": role.valid_until,
        "rolbypassrls": role.bypass_rls,
        "rolconfig": _settings(role),
    }


@system_table("pg_roles")
def pg_roles(view: CatalogView) -> Iterator[Record]:
    """All roles, passwords hidden."""
    return (_role(role) for role in view.roles)


@live_table("pg_authid")
def pg_authid(_context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """All roles with their secrets."""
    for role in view.roles:
        yield {**_role(role), "rolpassword": role.scram_secret or None}


def _user(role: Role, password: str | None) -> Record:
    return {
        "usename": role.name,
        "usesysid": role.id,
        "usecreatedb": role.create_db,
        "usesuper": role.superuser,
        "userepl": role.replication,
        "usebypassrls": role.bypass_rls,
        "passwd": password,
        "valuntil": role.valid_until,
        "useconfig": _settings(role),
    }


@system_table("pg_user")
def pg_user(view: CatalogView) -> Iterator[Record]:
    """Roles that can log in."""
    return (_user(role, "********") for role in view.roles if role.login)


@live_table("pg_shadow")
def pg_shadow(_context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """Roles that can log in, with their secrets."""
    for role in view.roles:
        if role.login:
            yield _user(role, role.scram_secret or None)


@system_table("pg_group")
def pg_group(view: CatalogView) -> Iterator[Record]:
    """Roles that cannot log in, with their members."""
    for role in view.roles:
        if not role.login:
            members = tuple(
                m.id for m in view.roles for each in m.memberships if each.role_id == role.id
            )
            yield {"groname": role.name, "grosysid": role.id, "grolist": ArrayValue(members)}


@system_table("pg_auth_members")
def pg_auth_members(view: CatalogView) -> Iterator[Record]:
    """Memberships, one for each grantor. Their OIDs are checksums, for nothing refers to them."""
    for role in view.roles:
        for each in role.memberships:
            yield {
                "oid": crc32(b"%d %d %d" % (each.role_id, role.id, each.grantor)) | 1 << 31,
                "roleid": each.role_id,
                "member": role.id,
                "grantor": each.grantor,
                "admin_option": each.is_admin,
                "inherit_option": role.inherits_through(each),
                "set_option": each.may_set,
            }


@system_table("pg_db_role_setting")
def pg_db_role_setting(view: CatalogView) -> Iterator[Record]:
    """ALTER ROLE and DATABASE ... SET."""
    for database in view.snapshot.all(Database):
        if database.settings:
            texts = tuple(f"{name}={value}" for name, value in database.settings)
            yield {"setdatabase": database.id, "setrole": 0, "setconfig": ArrayValue(texts)}
    for role in view.roles:
        for database_id in dict.fromkeys(where for where, _, _ in role.settings):
            yield {
                "setdatabase": database_id,
                "setrole": role.id,
                "setconfig": _settings(role, database_id),
            }


@system_table("pg_database")
def pg_database(view: CatalogView) -> Iterator[Record]:
    """All databases."""
    with_login = {
        each.database_id for each in view.snapshot.all(EventTrigger) if each.event == "login"
    }
    for database in view.snapshot.all(Database):
        yield {
            "oid": database.id,
            "datname": database.name,
            "datdba": database.owner,
            "encoding": UTF8,
            "datlocprovider": database.locale_provider.removeprefix("lib")[0],
            "datistemplate": database.is_template,
            "datallowconn": database.allow_connections,
            "dathasloginevt": database.id in with_login,
            "datconnlimit": database.connection_limit,
            "datfrozenxid": 0,
            "datminmxid": 1,
            "dattablespace": 1663,
            "datcollate": database.collate,
            "datctype": database.ctype,
            "daticulocale": database.icu_name,
            "daticurules": database.icu_rules,
            "datlocale": database.builtin_name or database.icu_name,
            "datcollversion": database.recorded_version or None,
            "datacl": view.acl(database.acl),
        }


@system_table("pg_shdescription")
def pg_shdescription(view: CatalogView) -> Iterator[Record]:
    """Comments on databases and roles."""
    for database in view.snapshot.all(Database):
        if database.comment:
            yield _comment(database.id, PG_DATABASE, database.comment)
    for role in view.roles:
        if role.comment:
            yield _comment(role.id, PG_AUTHID, role.comment)


def _comment(oid: int, class_id: int, text: str) -> Record:
    return {"objoid": oid, "classoid": class_id, "description": text}


@system_table("pg_shdepend")
def pg_shdepend(view: CatalogView) -> Iterator[Record]:
    """List the roles that databases, and the objects of this one, mention."""
    for (class_id, oid, number), kind, role_ids in _mentioned_roles(view):
        for role_id in sorted(each for each in role_ids if each >= FIRST_USER_ID):
            yield {
                "dbid": 0 if class_id in (PG_DATABASE, PG_SUBSCRIPTION) else view.database_id,
                "classid": class_id,
                "objid": oid,
                "objsubid": number,
                "refclassid": PG_AUTHID,
                "refobjid": role_id,
                "deptype": kind,
            }


def _mentioned_roles(view: CatalogView) -> Iterator[tuple[tuple[int, int, int], str, set[int]]]:
    """Yield (object, deptype, roles): owners, those in lists of privileges, and of policies."""

    def listed(items: Iterable[AclItem], owner: int) -> set[int]:
        return {role_id for each in items for role_id in (each.grantee, each.grantor)} - {owner}

    for database in view.snapshot.all(Database):
        yield (PG_DATABASE, database.id, 0), "o", {database.owner}
        yield (PG_DATABASE, database.id, 0), "a", listed(database.acl or (), database.owner)
    for item in (*view.subjects, *view.schemas):
        own = catalog_of(item), item.id, 0
        if item.id != PUBLIC_SCHEMA_ID:
            yield own, "o", {item.owner}
        yield own, "a", listed(item.acl or (), item.owner)
        for at, items in column_acls(item).items():
            number = at if at < 0 else attribute_numbers(item, [at])[0]
            yield (*own[:2], number), "a", listed(items, item.owner)
        for policy in item.policies if isinstance(item, Table) else ():
            yield (PG_POLICY, policy.id, 0), "r", set(policy.role_ids)
        for statistics in item.statistics_objects if isinstance(item, Table) else ():
            yield (PG_STATISTIC_EXT, statistics.id, 0), "o", {item.owner}
    for role in view.roles:
        for entry in role.default_acls:
            if entry.database_id == view.database_id:
                yield (PG_DEFAULT_ACL, entry.id, 0), "o", {role.id}
                yield (PG_DEFAULT_ACL, entry.id, 0), "a", listed(entry.acl, role.id)


@system_table("pg_default_acl")
def pg_default_acl(view: CatalogView) -> Iterator[Record]:
    """ALTER DEFAULT PRIVILEGES."""
    for role in view.roles:
        for entry in role.default_acls:
            if entry.database_id == view.database_id:
                items = tuple(sorted(entry.acl, key=lambda item: (item.grantee, item.grantor)))
                yield {
                    "oid": entry.id,
                    "defaclrole": role.id,
                    "defaclnamespace": entry.schema_id,
                    "defaclobjtype": entry.kind,
                    "defaclacl": view.table_acl(items, -1 if entry.schema_id else role.id)
                    if entry.kind == "r"
                    else view.acl(items),
                }

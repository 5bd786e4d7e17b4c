"""Functions about catalog objects that psql, pg_dump and drivers call.

Privilege lists, partitions, index properties. nodedb has no partitions, file system, replication or
commit timestamps: the functions about those give what PostgreSQL gives when there is nothing to
tell. Source: PostgreSQL docs, "System Information Functions and Operators", "System Administration
Functions".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.ast.deparse_names import quote_acl_name
from sql.catalog.base import AclItem
from sql.catalog.descriptor import Database, Table
from sql.catalog.lookup.collation_names import actual_version, collation_by_id, is_collation_visible
from sql.catalog.maintain import MAINTAIN
from sql.errors import (
    InsufficientPrivilege,
    InvalidParameterValue,
    InvalidTextRepresentation,
    UndefinedFile,
    UndefinedObject,
)
from sql.functions.implementation import implements, register
from sql.functions.information.sizes import size_of_tables
from sql.functions.information.system_acl import PG_READ_ALL_STATS
from sql.types.array import ArrayValue
from sql.versions import Change

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

_DEFAULT_TABLESPACE: Final = 1663
_TABLESPACES: Final = {"pg_default": 1663, "pg_global": 1664}
_PRIVILEGE_NAMES: Final = {
    "a": "INSERT",
    "r": "SELECT",
    "w": "UPDATE",
    "d": "DELETE",
    "D": "TRUNCATE",
    "x": "REFERENCES",
    "t": "TRIGGER",
    "X": "EXECUTE",
    "U": "USAGE",
    "C": "CREATE",
    "T": "TEMPORARY",
    "c": "CONNECT",
    "s": "SET",
    "A": "ALTER SYSTEM",
    "m": "MAINTAIN",
}
_DEFAULTS: Final = {
    # kind of object: (letters of PUBLIC, letters of the owner)
    "c": ("", ""),
    "r": ("", "arwdDxt"),
    "s": ("", "rwU"),
    "d": ("Tc", "CTc"),
    "f": ("X", "X"),
    "l": ("U", "U"),
    "L": ("", "rw"),
    "n": ("", "UC"),
    "p": ("", "sA"),
    "t": ("", "C"),
    "F": ("", "U"),
    "S": ("", "U"),
    "T": ("U", "U"),
}
_ACL_ITEM: Final = re.compile(r'("(?:[^"]|"")*"|[^"=]*)=([a-zA-Z*]*)/("(?:[^"]|"")*"|[^"]+)\Z')


def _shown_role(context: ExecutionContext, role_id: int) -> str:
    role = context.catalog.snapshot.role_by_id(role_id)
    return quote_acl_name(str(role_id) if role is None else role.name)


def acl_array(context: ExecutionContext, items: tuple[AclItem, ...]) -> ArrayValue:
    """Return privileges as an aclitem[]."""

    def text(item: AclItem) -> str:
        grantee = _shown_role(context, item.grantee) if item.grantee else ""
        letters = "".join(letter + "*" * (letter in item.grantable) for letter in item.privileges)
        return f"{grantee}={letters}/{_shown_role(context, item.grantor)}"

    return ArrayValue(tuple(map(text, items)))


@implements("acldefault(char,oid)", context=True)
def _default_privileges(context: ExecutionContext, kind: str, owner: int) -> ArrayValue:
    found = _DEFAULTS.get(kind)
    if found is None:
        raise InvalidParameterValue(f"unrecognized object type abbreviation: {kind}")
    name = _shown_role(context, owner)
    public, own = found
    if kind == "r" and Change.MAINTAIN in context.catalog.postgres.changes:
        own += MAINTAIN
    items = [f"={public}/{name}"] if public else []
    if own:
        items.append(f"{name}={own}/{name}")
    return ArrayValue(tuple(items))


@implements("makeaclitem(oid,oid,text,bool)", context=True)
def _make_item(
    context: ExecutionContext,
    grantee: int,
    grantor: int,
    names: str,
    is_grantable: bool,  # noqa: FBT001
) -> str:
    wanted = set()
    for name in map(str.strip, names.split(",")):
        wanted.add(word := "TEMPORARY" if name.upper() == "TEMP" else name.upper())
        if word not in _PRIVILEGE_NAMES.values():
            raise InvalidParameterValue(f'unrecognized privilege type: "{name}"')
    letters = "".join(letter for letter, name in _PRIVILEGE_NAMES.items() if name in wanted)
    item = AclItem(grantee, grantor, letters, letters * is_grantable)
    return str(acl_array(context, (item,)).elements[0])


def _role_id(context: ExecutionContext, text: str) -> int:
    if not text:
        return 0
    name = text[1:-1].replace('""', '"') if text.startswith('"') else text
    role = context.catalog.snapshot.role(name)
    if role is not None:
        return role.id
    if name.isdecimal():
        return int(name)
    raise UndefinedObject(f'role "{name}" does not exist')


def read_acl_item(context: ExecutionContext, text: str) -> AclItem:
    """Return what an aclitem says; 22P02, 42704."""
    match = _ACL_ITEM.match(text)
    if match is None:
        raise InvalidTextRepresentation(f'invalid input syntax for type aclitem: "{text}"')
    grantable = "".join(re.findall(r"(\w)\*", match[2]))
    grantee, grantor = _role_id(context, match[1]), _role_id(context, match[3])
    return AclItem(grantee, grantor, match[2].replace("*", ""), grantable)


@implements("aclexplode(_aclitem)", context=True)
def _explode(context: ExecutionContext, acl: ArrayValue) -> list[tuple[int, int, str, bool]]:
    return [
        (item.grantor, item.grantee, _PRIVILEGE_NAMES[letter], letter in item.grantable)
        for item in (read_acl_item(context, text) for text in acl.elements)
        for letter in item.privileges
    ]


def _tablespace(name: str) -> int:
    found = _TABLESPACES.get(name)
    if found is None:
        raise UndefinedObject(f'tablespace "{name}" does not exist')
    return found


@implements("pg_tablespace_size(oid)", "pg_tablespace_size(name)", context=True)
async def _tablespace_size(context: ExecutionContext, tablespace: int | str) -> int | None:
    oid = _tablespace(tablespace) if isinstance(tablespace, str) else tablespace
    if oid not in _TABLESPACES.values():
        return None
    if oid != _DEFAULT_TABLESPACE:
        catalog = context.catalog
        role = catalog.snapshot.role_by_id(catalog.user_id)
        is_superuser = role is not None and role.superuser
        if not is_superuser and PG_READ_ALL_STATS not in catalog.roles_of(catalog.user_id):
            raise InsufficientPrivilege("permission denied for tablespace pg_global")
        return 0
    return await size_of_tables(context, context.catalog.all_databases.all(Table))


@implements("pg_tablespace_location(oid)")
def _tablespace_location(oid: int) -> str:
    if oid and oid not in _TABLESPACES.values():
        raise UndefinedFile(f'could not stat file "pg_tblspc/{oid}": No such file or directory')
    return ""


@implements("pg_ls_tmpdir(oid)")
def _temporary_files(oid: int) -> list[object]:
    """Return none: temporary files have no names."""
    if oid not in _TABLESPACES.values():
        raise UndefinedObject(f"tablespace with OID {oid} does not exist")
    return []


@implements("pg_tablespace_databases(oid)", context=True)
def _tablespace_databases(context: ExecutionContext, oid: int) -> list[int]:
    if oid != _DEFAULT_TABLESPACE:
        return []
    return [database.id for database in context.catalog.snapshot.all(Database)]


@implements("pg_listening_channels()", context=True)
def _listening_channels(context: ExecutionContext) -> list[str]:
    return [row[0] for row in context.session.system_rows("pg_listening_channels")]


@implements("pg_postmaster_start_time()", "pg_conf_load_time()", context=True)
def _start_time(context: ExecutionContext) -> int:
    """Return when the node started; it reads its configuration only then."""
    [(started,)] = context.session.system_rows("start time")
    result: int = started
    return result


@implements("pg_collation_is_visible(oid)", context=True)
def _collation_is_visible(context: ExecutionContext, oid: int) -> bool | None:
    found = collation_by_id(context.catalog.snapshot, oid)
    return None if found is None else is_collation_visible(context.catalog, found)


@implements("pg_collation_actual_version(oid)", context=True)
def _collation_version(context: ExecutionContext, oid: int) -> str | None:
    found = collation_by_id(context.catalog.snapshot, oid)
    if found is None:
        raise UndefinedObject(f"collation with OID {oid} does not exist")
    if found.provider == "d":
        return _database_version(context, context.catalog.database_id)
    return actual_version(found) or None


@implements("pg_database_collation_actual_version(oid)", context=True)
def _database_version(context: ExecutionContext, oid: int) -> str | None:
    found = context.catalog.snapshot.get(oid)
    if not isinstance(found, Database):
        raise UndefinedObject(f"database with OID {oid} does not exist")
    return actual_version(found) or None


@implements("pg_column_compression(any)", "pg_column_toast_chunk_id(any)")
@implements("pg_last_wal_receive_lsn()")
@implements("pg_last_wal_replay_lsn()", "pg_last_xact_replay_timestamp()")
@implements("pg_xact_commit_timestamp(xid)")
def _nothing(*_arguments: object) -> None:
    """Return NULL: nodedb has no such thing."""
    return


register("pg_safe_snapshot_blocking_pids(int4)", lambda _pid: ArrayValue((), (), ()))

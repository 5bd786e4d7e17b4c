"""Privileges: access control lists, what they default to, and who holds what.

A list is a tuple of ``AclItem``; None means PostgreSQL's built-in default for the kind of object.
Privileges are aclitem letters, always in the order of ``LETTERS``.

Source: PostgreSQL docs, "Privileges", "Role Membership", "Predefined Roles".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from sql.ast.deparse_names import quote_acl_name
from sql.catalog.base import TypeDescriptor
from sql.catalog.derived import derived
from sql.catalog.descriptor import (
    AclItem,
    Column,
    Database,
    Descriptor,
    LargeObject,
    Membership,
    Role,
    Schema,
    Sequence,
    Table,
    View,
    ViewColumn,
)
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.routines import ProceduralLanguage, Routine
from sql.catalog.maintain import MAINTAIN, OTHER_LETTERS, RENOUNCED, spelled_out
from sql.catalog.newer_roles import PG_MAINTAIN
from sql.functions.information.system_acl import RELATION_READERS, UPDATABLE_VIEW

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from sql.catalog.catalog import VirtualTable
    from sql.catalog.snapshot import CatalogSnapshot

RelationT = TypeVar("RelationT", bound=Table | View)
PUBLIC: Final = 0
LETTERS: Final = "arwdDxtXUCTc" + MAINTAIN + RENOUNCED
NAME_TO_LETTER: Final = {
    "select": "r",
    "insert": "a",
    "update": "w",
    "delete": "d",
    "truncate": "D",
    "references": "x",
    "trigger": "t",
    "execute": "X",
    "usage": "U",
    "create": "C",
    "temporary": "T",
    "temp": "T",
    "connect": "c",
    "maintain": MAINTAIN,
}
LETTER_TO_NAME: Final = {
    letter: name.upper() for name, letter in NAME_TO_LETTER.items() if name != "temp"
}
ALL_PRIVILEGES: Final = {
    "table": OTHER_LETTERS,
    "column": "arwx",
    "sequence": "rwU",
    "schema": "UC",
    "database": "CTc",
    "function": "X",
    "procedure": "X",
    "routine": "X",
    "language": "U",
    "large object": "rw",
    "type": "U",
    "domain": "U",
    "foreign data wrapper": "U",
    "server": "U",
}
DEFAULT_ACL_KINDS: Final = {
    "r": "table",
    "S": "sequence",
    "f": "function",
    "T": "type",
    "n": "schema",
    "L": "large object",
}
"""The kinds of objects with default privileges, by their letters in pg_default_acl."""
DATABASE_OWNER_ROLE: Final = 6171
READ_ALL_DATA_ROLE: Final = 6181
WRITE_ALL_DATA_ROLE: Final = 6182


def ordered(letters: Iterable[str]) -> str:
    """Return the distinct letters in aclitem order."""
    wanted = set(letters)
    return "".join(letter for letter in LETTERS if letter in wanted)


def possible_letters(kind: str) -> str:
    """Return the privileges that a kind of object has, including one that 15's ALL lacks."""
    return ALL_PRIVILEGES[kind] + MAINTAIN * (kind == "table")


def kind_of(descriptor: Descriptor) -> str:
    """Return the key of ``ALL_PRIVILEGES`` for an object."""
    match descriptor:
        case Sequence():
            return "sequence"
        case Schema():
            return "schema"
        case Database():
            return "database"
        case ProceduralLanguage():
            return "language"
        case LargeObject():
            return "large object"
        case Routine():
            return "function"
        case ForeignDataWrapper():
            return "foreign data wrapper"
        case ForeignServer():
            return "server"
        case TypeDescriptor():
            return "type"
        case _:
            return "table"


def default_acl(kind: str, owner: int) -> tuple[AclItem, ...]:
    """Return what an object without a list of its own has."""
    own = AclItem(owner, owner, ALL_PRIVILEGES[kind])
    public = {"database": "Tc", "function": "X", "language": "U", "type": "U", "domain": "U"}.get(
        kind
    )
    if kind == "column":
        return ()
    return (AclItem(PUBLIC, owner, public), own) if public else (own,)


def initial_acl(
    owner: Role, database_id: int, kind: str, schema_id: int = 0
) -> tuple[AclItem, ...] | None:
    """Return what ALTER DEFAULT PRIVILEGES gives a new object of one of ``DEFAULT_ACL_KINDS``."""
    lists = {
        each.schema_id: each.acl
        for each in owner.default_acls
        if (each.database_id, each.kind) == (database_id, kind)
    }
    base = default_acl(DEFAULT_ACL_KINDS[kind], owner.id)
    result = lists.pop(0, base)
    for item in lists.get(schema_id, ()):
        result = grant(result, item.grantee, item.grantor, item.privileges)
        result = grant(result, item.grantee, item.grantor, item.grantable, grant_option=True)
    return None if set(result) == set(base) else result


def effective_acl(descriptor: Descriptor) -> tuple[AclItem, ...]:
    """Return an object's list, the default one if it has none."""
    if descriptor.acl is not None:
        return descriptor.acl
    return default_acl(kind_of(descriptor), descriptor.owner)


def grant(
    acl: tuple[AclItem, ...],
    grantee: int,
    grantor: int,
    letters: str,
    *,
    grant_option: bool = False,
) -> tuple[AclItem, ...]:
    """Return ``acl`` with the letters added to the item of this grantee and grantor."""
    result = list(acl)
    for position, item in enumerate(result):
        if item.grantee == grantee and item.grantor == grantor:
            result[position] = AclItem(
                grantee,
                grantor,
                ordered(item.privileges + letters),
                ordered(item.grantable + (letters if grant_option else "")),
            )
            return tuple(result)
    result.append(AclItem(grantee, grantor, ordered(letters), letters if grant_option else ""))
    return tuple(result)


def revoke(
    acl: tuple[AclItem, ...],
    grantee: int,
    grantor: int,
    letters: str,
    *,
    option_only: bool = False,
) -> tuple[AclItem, ...]:
    """Return ``acl`` with the letters taken from the item of this grantee and grantor.

    Empty items go.
    """
    result: list[AclItem] = []
    for item in acl:
        kept = item
        if item.grantee == grantee and item.grantor == grantor:
            grantable = ordered(set(item.grantable) - set(letters))
            privileges = (
                item.privileges if option_only else ordered(set(item.privileges) - set(letters))
            )
            kept = AclItem(grantee, grantor, privileges, grantable)
        if kept.privileges:
            result.append(kept)
    return tuple(result)


def grantable_by(acl: tuple[AclItem, ...], role_id: int, owner: int) -> set[str]:
    """Return the letters that ``role_id`` may pass on; the owner may pass on everything."""
    if role_id == owner:
        return set(LETTERS)
    return {letter for item in acl if item.grantee == role_id for letter in item.grantable}


def dependents_of(
    acl: tuple[AclItem, ...], role_id: int, owner: int, letters: str
) -> tuple[AclItem, ...]:
    """Return the items granted by ``role_id`` that it could no longer grant, as (grantee.

    Grantor, letters).
    """
    lost = set(letters) - grantable_by(acl, role_id, owner)
    return tuple(
        msgspec.structs.replace(item, privileges=ordered(lost & set(item.privileges)))
        for item in acl
        if item.grantor == role_id and item.grantee != role_id and lost & set(item.privileges)
    )


def roles_of(snapshot: CatalogSnapshot, role_id: int, database_id: int) -> frozenset[int]:
    """Return the roles whose privileges ``role_id`` has by inheritance, itself included."""
    return derived(
        snapshot,
        ("inherited roles", role_id, database_id),
        lambda snap: _closure(snap, role_id, database_id, Role.inherits_through),
    )


def memberships(snapshot: CatalogSnapshot, role_id: int, database_id: int) -> frozenset[int]:
    """Return the roles that ``role_id`` is a member of, directly or not, itself included."""
    return derived(
        snapshot,
        ("member roles", role_id, database_id),
        lambda snap: _closure(snap, role_id, database_id, lambda _role, _each: True),
    )


def settable_roles(snapshot: CatalogSnapshot, role_id: int, database_id: int) -> frozenset[int]:
    """Return the roles that memberships let ``role_id`` take by SET ROLE, itself included."""
    return derived(
        snapshot,
        ("settable roles", role_id, database_id),
        lambda snap: _closure(snap, role_id, database_id, lambda _role, each: each.may_set),
    )


def _closure(
    snapshot: CatalogSnapshot,
    role_id: int,
    database_id: int,
    follows: Callable[[Role, Membership], bool],
) -> frozenset[int]:
    database = snapshot.get(database_id)
    owner = database.owner if isinstance(database, Database) else 0
    found = {role_id}
    pending = [role_id]
    while pending:
        role = snapshot.role_by_id(pending.pop())
        if role is None:
            continue
        parents = [each.role_id for each in role.memberships if follows(role, each)]
        if role.id == owner and follows(role, Membership(DATABASE_OWNER_ROLE)):
            parents.append(DATABASE_OWNER_ROLE)
        fresh = [parent for parent in parents if parent not in found]
        found.update(fresh)
        pending.extend(fresh)
    return frozenset(found)


def is_superuser(snapshot: CatalogSnapshot, role_id: int) -> bool:
    """Tell whether a role is a superuser."""
    role = snapshot.role_by_id(role_id)
    return role is not None and role.superuser


def owns(snapshot: CatalogSnapshot, role_id: int, owner: int, database_id: int) -> bool:
    """Tell whether a role has the owner's rights.

    As the owner, by membership, or as a superuser.
    """
    return is_superuser(snapshot, role_id) or owner in roles_of(snapshot, role_id, database_id)


def held(
    snapshot: CatalogSnapshot, role_id: int, descriptor: Descriptor, database_id: int
) -> set[str]:
    """Return the letters that a role holds on an object."""
    kind = kind_of(descriptor)
    if is_superuser(snapshot, role_id):
        return set(possible_letters(kind))
    items = effective_acl(descriptor)
    roles = roles_of(snapshot, role_id, database_id)
    result = {
        letter
        for item in (spelled_out(items, descriptor.owner) if kind == "table" else items)
        if item.grantee == PUBLIC or item.grantee in roles
        for letter in item.privileges
    }
    return result | _predefined(descriptor, roles)


def may_grant(
    snapshot: CatalogSnapshot, role_id: int, descriptor: Descriptor, database_id: int
) -> set[str]:
    """Return the letters that a role may grant on an object: its owner all of them."""
    roles = roles_of(snapshot, role_id, database_id)
    if descriptor.owner in roles or is_superuser(snapshot, role_id):
        return set(possible_letters(kind_of(descriptor)))
    return {
        letter
        for item in descriptor.acl or ()
        if item.grantee in roles
        for letter in item.grantable
    }


def held_on_system(
    snapshot: CatalogSnapshot, role_id: int, relation: VirtualTable, database_id: int
) -> set[str]:
    """Return the letters that a role holds on a system table or view."""
    if is_superuser(snapshot, role_id):
        return set(possible_letters("table"))
    readers = {RELATION_READERS.get(relation.name, PUBLIC), READ_ALL_DATA_ROLE}
    roles = roles_of(snapshot, role_id, database_id)
    letters = {"r"} if PUBLIC in readers or readers & roles else set()
    if relation.name == UPDATABLE_VIEW:
        letters.add("w")
    return letters | {MAINTAIN} if PG_MAINTAIN in roles else letters


def _predefined(descriptor: Descriptor, roles: frozenset[int]) -> set[str]:
    """Return what pg_read_all_data, pg_write_all_data and pg_maintain add."""
    result: set[str] = set()
    is_data = isinstance(descriptor, (Table, View, Sequence))
    if PG_MAINTAIN in roles and isinstance(descriptor, (Table, View)):
        result.add(MAINTAIN)
    if READ_ALL_DATA_ROLE in roles:
        result |= {"r"} if is_data else {"U"} if isinstance(descriptor, Schema) else set()
    if WRITE_ALL_DATA_ROLE in roles:
        result |= {"a", "w", "d"} if is_data else {"U"} if isinstance(descriptor, Schema) else set()
    return result


def columns_of(relation: Descriptor) -> tuple[Column, ...] | tuple[ViewColumn, ...]:
    """Return the columns of a table or view, each with a list of its own, by position."""
    return relation.columns if isinstance(relation, (Table, View)) else ()


def column_acls(relation: Descriptor) -> dict[int, tuple[AclItem, ...]]:
    """Return the lists that columns have, by position; a system column's by its number."""
    lists = [column.acl for column in columns_of(relation)]
    found = {at: items for at, items in enumerate(lists) if items}
    return found | dict(relation.system_acls) if isinstance(relation, Table) else found


def with_column_acls(relation: RelationT, lists: Mapping[int, tuple[AclItem, ...]]) -> RelationT:
    """Return a table or view in which some columns have other lists."""
    columns = tuple(
        msgspec.structs.replace(column, acl=lists[at] or None) if at in lists else column
        for at, column in enumerate(relation.columns)
    )
    changed = msgspec.structs.replace(relation, columns=columns)
    if isinstance(relation, Table):
        merged = sorted({**dict(relation.system_acls), **lists}.items())
        system = tuple((number, items) for number, items in merged if number < 0 and items)
        return msgspec.structs.replace(changed, system_acls=system)
    return changed


def places_of(relation: Descriptor) -> list[int]:
    """Return the positions of the columns that statements may name."""
    if isinstance(relation, Table):
        return [column.position for column in relation.visible_columns]
    return list(range(len(columns_of(relation))))


def held_on_column(acl: tuple[AclItem, ...] | None, roles: frozenset[int]) -> set[str]:
    """Return the letters that a column's own list gives to any of ``roles``."""
    return {
        letter
        for item in acl or ()
        if item.grantee == PUBLIC or item.grantee in roles
        for letter in item.privileges
    }


def role_name(snapshot: CatalogSnapshot, role_id: int) -> str:
    """Return a role's name, its number when it is gone."""
    role = snapshot.role_by_id(role_id)
    return role.name if isinstance(role, Role) else str(role_id)


def acl_text(snapshot: CatalogSnapshot, item: AclItem) -> str:
    """Return aclitem's output: ``grantee=privileges/grantor`` with * after grantable letters."""
    letters = "".join(
        letter + ("*" if letter in item.grantable else "") for letter in item.privileges
    )
    grantee = "" if item.grantee == PUBLIC else quote_acl_name(role_name(snapshot, item.grantee))
    return f"{grantee}={letters}/{quote_acl_name(role_name(snapshot, item.grantor))}"

"""information_schema's views of roles and privileges.

Source: PostgreSQL docs, "The Information Schema".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.catalog.descriptor import AclItem, Sequence, Table, View
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer
from sql.catalog.descriptors.user_types import Composite, Domain
from sql.catalog.maintain import OTHER_LETTERS
from sql.system_catalogs.producers.information_schema import RoleView, information_table, yes
from sql.system_catalogs.producers.routines import listed_routines
from sql.system_catalogs.producers.standard_routines import routine_names

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.system_catalogs.registry import Record

_COLUMN_LETTERS: Final = "arwx"


def _involved(view: RoleView, item: AclItem, *, with_public: bool) -> bool:
    if view.superuser or (with_public and item.grantee == acl.PUBLIC):
        return True
    return item.grantee in view.roles or item.grantor in view.roles


def _grantee(view: RoleView, item: AclItem) -> Record:
    return {
        "grantor": view.catalog.role_name(item.grantor),
        "grantee": "PUBLIC" if item.grantee == acl.PUBLIC else view.catalog.role_name(item.grantee),
    }


def _table_grants(view: RoleView, *, with_public: bool) -> Iterator[Record]:
    everything: tuple[Table | View, ...] = (*view.catalog.plain_tables, *view.catalog.views)
    for relation in everything:
        for item in acl.effective_acl(relation):
            if not _involved(view, item, with_public=with_public):
                continue
            for letter in filter(OTHER_LETTERS.__contains__, item.privileges):
                owner_grants = item.grantee == relation.owner or letter in item.grantable
                yield {
                    **_grantee(view, item),
                    **view.place("table", relation),
                    "privilege_type": acl.LETTER_TO_NAME[letter],
                    "is_grantable": yes(owner_grants),
                    "with_hierarchy": yes(letter == "r"),
                }


@information_table("table_privileges")
def _table_privileges(view: RoleView) -> Iterator[Record]:
    return _table_grants(view, with_public=True)


@information_table("role_table_grants")
def _role_table_grants(view: RoleView) -> Iterator[Record]:
    return _table_grants(view, with_public=False)


def _column_grants(view: RoleView, *, with_public: bool) -> Iterator[Record]:
    for relation in (*view.catalog.plain_tables, *view.catalog.views):
        assert isinstance(relation, (Table, View))
        columns = relation.visible_columns if isinstance(relation, Table) else relation.columns
        for column in columns:
            own = getattr(column, "acl", None) or ()
            for item in (*acl.effective_acl(relation), *own):
                if not _involved(view, item, with_public=with_public):
                    continue
                for letter in item.privileges:
                    if letter in _COLUMN_LETTERS:
                        grantable = item.grantee == relation.owner or letter in item.grantable
                        yield {
                            **_grantee(view, item),
                            **view.place("table", relation),
                            "column_name": column.name,
                            "privilege_type": acl.LETTER_TO_NAME[letter],
                            "is_grantable": yes(grantable),
                        }


@information_table("column_privileges")
def _column_privileges(view: RoleView) -> Iterator[Record]:
    return _column_grants(view, with_public=True)


@information_table("role_column_grants")
def _role_column_grants(view: RoleView) -> Iterator[Record]:
    return _column_grants(view, with_public=False)


def _grants(
    view: RoleView, owner: int, items: Iterable[AclItem], letter: str, *, with_public: bool
) -> Iterator[Record]:
    """Yield who has granted one privilege to whom."""
    for item in items:
        if letter in item.privileges and _involved(view, item, with_public=with_public):
            yield {
                **_grantee(view, item),
                "privilege_type": acl.LETTER_TO_NAME[letter],
                "is_grantable": yes(item.grantee == owner or letter in item.grantable),
            }


def _routine_grants(view: RoleView, *, with_public: bool) -> Iterator[Record]:
    for each in listed_routines(view.catalog):
        for row in _grants(view, each.owner, acl.effective_acl(each), "X", with_public=with_public):
            yield {**row, **routine_names(view, each)}


information_table("routine_privileges")(partial(_routine_grants, with_public=True))
information_table("role_routine_grants")(partial(_routine_grants, with_public=False))


def _type_grants(view: RoleView, *, with_public: bool) -> Iterator[Record]:
    for each in (*view.catalog.row_relations, *view.catalog.defined(Composite)):
        is_row_type = not isinstance(each, Composite)
        items = acl.default_acl("type", each.owner) if is_row_type else acl.effective_acl(each)
        for row in _grants(view, each.owner, items, "U", with_public=with_public):
            yield {**row, **view.place("udt", each), "privilege_type": "TYPE USAGE"}


information_table("udt_privileges")(partial(_type_grants, with_public=True))
information_table("role_udt_grants")(partial(_type_grants, with_public=False))


_FOREIGN_KINDS: Final[dict[str, type[ForeignDataWrapper | ForeignServer]]] = {
    "FOREIGN DATA WRAPPER": ForeignDataWrapper,
    "FOREIGN SERVER": ForeignServer,
}


def _usage(view: RoleView, *, with_public: bool) -> Iterator[Record]:
    usable: list[Domain | Sequence] = [*view.catalog.defined(Domain), *view.catalog.sequences]
    for each in usable:
        # Of a sequence PostgreSQL has no row for what is so by default.
        items = acl.effective_acl(each) if isinstance(each, Domain) else each.acl or ()
        kind = "DOMAIN" if isinstance(each, Domain) else "SEQUENCE"
        for row in _grants(view, each.owner, items, "U", with_public=with_public):
            yield {**row, **view.place("object", each), "object_type": kind}
    for kind, defined in _FOREIGN_KINDS.items():
        for found in view.catalog.defined(defined):
            names = {
                "object_catalog": view.database,
                "object_schema": "",
                "object_name": found.name,
            }
            items = acl.effective_acl(found)
            for row in _grants(view, found.owner, items, "U", with_public=with_public):
                yield {**row, **names, "object_type": kind}


@information_table("usage_privileges")
def _usage_privileges(view: RoleView) -> Iterator[Record]:
    return _usage(view, with_public=True)


@information_table("role_usage_grants")
def _role_usage_grants(view: RoleView) -> Iterator[Record]:
    return _usage(view, with_public=False)


@information_table("enabled_roles")
def _enabled_roles(view: RoleView) -> Iterator[Record]:
    for role in view.catalog.roles:
        if view.superuser or role.id in view.roles:
            yield {"role_name": role.name}


@information_table("administrable_role_authorizations")
def _administrable_roles(view: RoleView) -> Iterator[Record]:
    return (row for row in _applicable_roles(view) if row["is_grantable"] == "YES")


@information_table("applicable_roles")
def _applicable_roles(view: RoleView) -> Iterator[Record]:
    for role in view.catalog.roles:
        if not (view.superuser or role.id in view.roles):
            continue
        parents = tuple(dict.fromkeys((each.role_id, each.is_admin) for each in role.memberships))
        if role.id == view.catalog.database.owner:
            parents = (*parents, (acl.DATABASE_OWNER_ROLE, False))
        for parent, admin in parents:
            yield {
                "grantee": role.name,
                "role_name": view.catalog.role_name(parent),
                "is_grantable": yes(admin),
            }

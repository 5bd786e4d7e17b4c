"""Stops a dump under version 15 at an object that it would silently turn into another one.

pg_dump and pg_dumpall put many definitions together from catalog columns. Speaking to 15, they
would write a virtual column as a default, or drop the options of a membership. No row could make
them write 18's syntax, so the query that asks about such an object fails.

Their users may give them any application name, so they are recognized by their queries. These are
alike from 15 to 18, and most name the objects that are being dumped: others do not stop the dump.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.collations import Collation
from sql.catalog.descriptors.publications import Publication
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.maintain import needs_maintain
from sql.errors import FeatureNotSupported
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView


def _relations(view: CatalogView, oids: str) -> Iterator[str]:
    for relation in filter(None, (view.snapshot.get(int(oid)) for oid in oids.split(","))):
        if not view.has(relation):
            continue
        if needs_maintain(relation.acl, relation.owner):
            yield f'the MAINTAIN privilege on "{relation.name}"'
        if isinstance(relation, Table):
            yield from (f'{part} of table "{relation.name}"' for part in _parts(view, relation))


def _parts(view: CatalogView, table: Table) -> Iterator[str]:
    yield from (f'virtual generated column "{each.name}"' for each in table.virtual_columns)
    yield from (f'temporal key "{each.name}"' for each in table.indexes if each.without_overlaps)
    if table.partitioning is not None and table.method_id >= FIRST_USER_ID:
        yield "the access method"
    # A partition is dumped with all its columns; a child table leaves expressions to its parent.
    parents = () if table.is_partition else map(view.snapshot.table, table.parent_ids)
    for parent in filter(None, parents):
        for column in parent.visible_columns:
            if column.generated not in (None, table.column_by_name[column.name].generated):
                yield f'the generation expression for inherited column "{column.name}"'


def _collation(view: CatalogView, oid: str) -> Iterator[str]:
    collation = view.snapshot.get(int(oid))
    if not isinstance(collation, Collation) or not view.has(collation):
        return
    if collation.provider == "b":
        yield f'builtin collation "{collation.name}"'
    if collation.icu_rules is not None:
        yield f'the ICU rules of collation "{collation.name}"'


def _database(view: CatalogView) -> Iterator[str]:
    if view.database.builtin_name:
        yield f'the builtin locale of database "{view.database.name}"'
    if view.database.icu_rules is not None:
        yield f'the ICU rules of database "{view.database.name}"'


def _publications(view: CatalogView) -> Iterator[str]:
    for each in view.defined(Publication):
        if each.sends_generated:
            yield f'publish_generated_columns of publication "{each.name}"'


def _subscriptions(view: CatalogView) -> Iterator[str]:
    for each in view.defined(Subscription):
        if each.origin != "any" or each.run_as_owner or each.failover or not each.password_required:
            yield f'the options of subscription "{each.name}"'


def _memberships(view: CatalogView) -> Iterator[str]:
    for role in view.roles:
        for each in role.newer_memberships:
            if not each.may_set or role.inherits_through(each) != role.inherit:
                yield f'the membership of role "{role.name}" in "{view.role_name(each.role_id)}"'


def _default_privileges(view: CatalogView) -> Iterator[str]:
    for role in view.roles:
        for each in role.default_acls:
            owner = -1 if each.schema_id else role.id  # A schema's entry implies nothing.
            is_lost = each.kind == "L" or needs_maintain(each.acl, owner)
            if is_lost and each.database_id == view.database_id:
                yield f'the default privileges of role "{role.name}"'


GUARDED: Final[dict[str, tuple[str, Callable[..., Iterator[str]]]]] = {
    "pg_attribute": (
        r"a\.attgenerated\nFROM unnest\('\{(\d{1,10}(?:,\d{1,10})*)\}'\S+ AS src\(tbloid\)",
        _relations,
    ),
    "pg_collation": (r"^SELECT collprovider, collversion, .* c\.oid = '(\d{1,10})'", _collation),
    "pg_database": (r"^SELECT tableoid, oid, datname, datdba, ", _database),
    "pg_publication": (r"^SELECT p\.tableoid, p\.oid, p\.pubname, ", _publications),
    "pg_subscription": (r"^SELECT s\.tableoid, s\.oid, s\.subname,\n", _subscriptions),
    "pg_default_acl": (r"^SELECT oid, tableoid, defaclrole, ", _default_privileges),
    "pg_auth_members": (r"^SELECT ur\.rolname AS role(?:id)?, um\.rolname AS ", _memberships),
}
"""By catalog: how a dump asks it, and what names the things that the dump would get wrong."""


def refuse_older_dump(name: str, context: ExecutionContext, view: CatalogView) -> None:
    """Raise 0A000 if a dump asks one of ``GUARDED`` about something that it cannot express."""
    if Change.CATALOG_SHAPES in view.postgres.changes or (__name__, name) in context.cache:
        return
    context.cache[__name__, name] = True
    pattern, misread = GUARDED[name]
    asked = re.search(pattern, context.session.query_text)
    if asked and (what := next(misread(view, *asked.groups()), "")):
        raise FeatureNotSupported(
            f"{what} cannot be dumped while nodedb.postgres_version is 15",
            hint="Use the programs of PostgreSQL 18 with PGOPTIONS=-cnodedb.postgres_version=18.",
        )

"""Extensions, languages, and the privileges that objects begin with.

Source: PostgreSQL docs, "pg_extension", "pg_available_extensions", "pg_language".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import INFORMATION_SCHEMA_ID, PG_CATALOG_ID, SUPERUSER_ID, Table, View
from sql.catalog.descriptors.routines import PYTHON_LANGUAGE, ProceduralLanguage
from sql.catalog.listed.system_oids import (
    LANGUAGE_OIDS,
    PG_CLASS,
    PG_NAMESPACE,
    PLPGSQL_EXTENSION,
    catalog_of,
)
from sql.catalog.packaging.extensions import Extension
from sql.functions.information.extensions import available_extensions, available_versions
from sql.system_catalogs.dumped_schedules import dumped_tables, initial_privileges, watch_dump
from sql.system_catalogs.producers.relations import attribute_numbers
from sql.system_catalogs.producers.static import static_rows
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.system_catalogs.system_columns import system_tables
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView

_PYTHON: Final[Record] = {
    "oid": LANGUAGE_OIDS[PYTHON_LANGUAGE],
    "lanname": PYTHON_LANGUAGE,
    "lanowner": SUPERUSER_ID,
    "lanispl": True,
    "lanpltrusted": False,
    "lanplcallfoid": 0,
    "laninline": 0,
    "lanvalidator": 0,
}


@system_table("pg_language")
def pg_language(view: CatalogView) -> Iterator[Record]:
    """Languages; Python is one without its extension too."""
    for row in (*static_rows("pg_language"), _PYTHON):
        stored = view.snapshot.find(ProceduralLanguage, view.database_id, row["lanname"])
        yield {**row, "lanowner": stored.owner, "lanacl": view.acl(stored.acl)} if stored else row


def _installed(view: CatalogView) -> list[Extension]:
    always = Extension(id=PLPGSQL_EXTENSION, name="plpgsql", database_id=view.database_id)
    return [always, *filter(view.has, view.snapshot.all(Extension))]


@system_table("pg_extension")
def pg_extension(view: CatalogView) -> Iterator[Record]:
    """List the extensions of the database."""
    for extension in _installed(view):
        dumped = dumped_tables(view.snapshot, extension)
        yield {
            "oid": extension.id,
            "extname": extension.name,
            "extowner": extension.owner,
            "extnamespace": extension.home_id or PG_CATALOG_ID,
            "extrelocatable": extension.is_relocatable,
            "extversion": extension.shown_version,
            "extconfig": ArrayValue(tuple(each.table_id for each in dumped)) if dumped else None,
            "extcondition": ArrayValue(tuple(each.condition for each in dumped))
            if dumped
            else None,
        }


def _members_privileges(view: CatalogView) -> Iterator[Record]:
    """Yield the rows of pg_init_privs for what extensions' scripts have granted."""
    roles = {0, *(role.id for role in view.roles)}
    for noted in (each for e in _installed(view) for each in initial_privileges(view.snapshot, e)):
        member = view.snapshot.get(noted.object_id)
        assert member is not None, noted
        items = tuple(each for each in noted.acl or () if {each.grantee, each.grantor} <= roles)
        for number in (
            [0] if noted.position is None else attribute_numbers(member, [noted.position])
        ):
            yield {
                "objoid": member.id,
                "classoid": catalog_of(member),
                "objsubid": number,
                "privtype": "e",
                "initprivs": view.table_acl(items, member.owner)
                if isinstance(member, Table | View) and not number
                else view.acl(items),
            }


@live_table("pg_available_extensions")
def pg_available_extensions(context: ExecutionContext, view: CatalogView) -> Iterator[Record]:
    """List the extensions that can be named in CREATE EXTENSION."""
    installed = {extension.name: extension.shown_version for extension in _installed(view)}
    for name, version, comment in available_extensions(context):
        yield {
            "name": name,
            "default_version": version,
            "installed_version": installed.get(name),
            "comment": comment,
        }


@live_table("pg_available_extension_versions")
def pg_available_extension_versions(
    context: ExecutionContext, view: CatalogView
) -> Iterator[Record]:
    """List their versions."""
    installed = {(extension.name, extension.shown_version) for extension in _installed(view)}
    for row in available_versions(context):
        yield {**row._asdict(), "installed": row[:2] in installed}


@system_table("pg_init_privs")
def pg_init_privs(view: CatalogView) -> Iterator[Record]:
    """Privileges that the system's and extensions' objects begin with: pg_dump omits those."""
    owner = view.role_name(SUPERUSER_ID)
    for oid in (PG_CATALOG_ID, INFORMATION_SCHEMA_ID):
        lists = (f"{owner}=UC/{owner}", f"=U/{owner}")
        yield _initial(oid, PG_NAMESPACE, lists)
    for system in system_tables(view.postgres):
        yield _initial(system.oid, PG_CLASS, (f"=r/{owner}",))
    yield from _members_privileges(view)


def _initial(oid: int, class_id: int, items: tuple[str, ...]) -> Record:
    return {
        "objoid": oid,
        "classoid": class_id,
        "objsubid": 0,
        "privtype": "i",
        "initprivs": ArrayValue(items),
    }


@live_table("pg_largeobject_metadata")
def _stop_incomplete_dump(context: ExecutionContext, _view: CatalogView) -> list[Record]:
    """List nothing: the binder adds the large objects from their own table."""
    watch_dump("pg_largeobject_metadata", context)
    return []

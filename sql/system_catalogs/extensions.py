"""Extensions and languages.

Source: PostgreSQL docs, "pg_extension", "pg_available_extensions", "pg_language".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import PG_CATALOG_ID, SUPERUSER_ID
from sql.catalog.extensions import Extension
from sql.catalog.routines import PYTHON_LANGUAGE, ProceduralLanguage
from sql.catalog.system_oids import LANGUAGE_OIDS, PLPGSQL_EXTENSION
from sql.functions.descriptions import ALL_EXTENSIONS
from sql.functions.extensions import available_versions
from sql.system_catalogs.registry import Record, system_table
from sql.system_catalogs.static import static_rows

if TYPE_CHECKING:
    from collections.abc import Iterator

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
        yield {
            "oid": extension.id,
            "extname": extension.name,
            "extowner": extension.owner,
            "extnamespace": extension.home_id or PG_CATALOG_ID,
            "extrelocatable": ALL_EXTENSIONS[extension.name].has_module,
            "extversion": _version(extension),
        }


def _version(extension: Extension) -> str:
    return extension.installed_version or ALL_EXTENSIONS[extension.name].version


@system_table("pg_available_extensions")
def pg_available_extensions(view: CatalogView) -> Iterator[Record]:
    """List the extensions that can be named in CREATE EXTENSION."""
    installed = {extension.name: _version(extension) for extension in _installed(view)}
    for name, each in ALL_EXTENSIONS.items():
        yield {
            "name": name,
            "default_version": each.version,
            "installed_version": installed.get(name),
            "comment": each.comment,
        }


@system_table("pg_available_extension_versions")
def pg_available_extension_versions(view: CatalogView) -> Iterator[Record]:
    """List their versions."""
    installed = {(extension.name, _version(extension)) for extension in _installed(view)}
    for row in available_versions():
        yield {**row._asdict(), "installed": row[:2] in installed}

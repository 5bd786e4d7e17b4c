"""Extensions and languages.

Source: PostgreSQL docs, "pg_extension", "pg_available_extensions", "pg_language".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.catalog.virtual.registry import Record, system_table
from nodedb.catalog.virtual.static import static_rows
from sql.catalog.descriptor import PG_CATALOG_ID, SUPERUSER_ID
from sql.catalog.extensions import Extension
from sql.catalog.routines import PYTHON_LANGUAGE, ProceduralLanguage
from sql.catalog.system_oids import LANGUAGE_OIDS, PLPGSQL_EXTENSION
from sql.functions.descriptions import ALL_EXTENSIONS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.catalog.virtual.catalog_view import CatalogView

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
            "extnamespace": PG_CATALOG_ID,
            "extrelocatable": False,
            "extversion": ALL_EXTENSIONS[extension.name].version,
        }


@system_table("pg_available_extensions", "pg_available_extension_versions")
def pg_available_extensions(view: CatalogView) -> Iterator[Record]:
    """List the extensions that can be named in CREATE EXTENSION; each has one version."""
    installed = {extension.name for extension in _installed(view)}
    for name, (version, comment, *_) in ALL_EXTENSIONS.items():
        yield {
            "name": name,
            "version": version,
            "default_version": version,
            "installed": name in installed,
            "installed_version": version if name in installed else None,
            "superuser": True,
            "trusted": name == "plpgsql",
            "relocatable": False,
            "schema": "pg_catalog",
            "comment": comment,
        }

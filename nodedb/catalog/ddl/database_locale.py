"""The locale of a new database.

Source: PostgreSQL docs, "CREATE DATABASE", "Locale Support".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.catalog.ddl.collations import actual_version
from sql.errors import InvalidObjectDefinition, InvalidParameterValue, WrongObjectType
from sql.types.locales import libc_locale

if TYPE_CHECKING:
    from nodedb.catalog.ddl.database_options import DatabaseOptions
    from sql.catalog.descriptor import Database


def with_locale(database: Database, options: DatabaseOptions, template: Database) -> Database:
    """Return a database with the locale that its options name, or else its template's.

    A template is empty, so no index of it stands against another locale.
    """
    locale = options.text("locale")
    collate = options.text("lc_collate") or locale or template.collate
    ctype = options.text("lc_ctype") or locale or template.ctype
    for name in (collate, ctype):
        if libc_locale(name, name) is None:
            raise WrongObjectType(f'invalid locale name: "{name}"')
    provider = options.text("locale_provider") or ("libc" if template.icu_name is None else "icu")
    icu_name = options.text("icu_locale") if "icu_locale" in options else None
    if provider == "libc" and icu_name is not None:
        raise InvalidObjectDefinition(
            "ICU locale cannot be specified unless locale provider is ICU"
        )
    if provider == "icu" and icu_name is None:
        icu_name = template.icu_name
        if icu_name is None:
            raise InvalidParameterValue("ICU locale must be specified")
    made = replace(database, collate=collate, ctype=ctype, icu_name=icu_name)
    actual = actual_version(made)
    return replace(made, recorded_version=options.text("collation_version") or actual)

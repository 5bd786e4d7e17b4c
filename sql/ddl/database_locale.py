"""The locale of a new database.

Source: PostgreSQL docs, "CREATE DATABASE", "Locale Support".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ddl.collations import actual_version
from sql.errors import InvalidObjectDefinition, InvalidParameterValue, WrongObjectType
from sql.types.locales import libc_locale

if TYPE_CHECKING:
    from sql.catalog.descriptor import Database
    from sql.ddl.database_options import DatabaseOptions


def with_locale(database: Database, options: DatabaseOptions, template: Database) -> Database:
    """Return a database with the locale that its options name, or else its template's."""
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


def require_same_locale(database: Database, template: Database) -> None:
    """InvalidParameterValue (22023) unless a template's indexes are in order in its copy too."""
    providers = ["libc" if each.icu_name is None else "icu" for each in (database, template)]
    for what, (new, old), verb in (
        ("collation", (database.collate, template.collate), "is incompatible with"),
        ("LC_CTYPE", (database.ctype, template.ctype), "is incompatible with"),
        ("locale provider", providers, "does not match"),
        ("ICU locale", (database.icu_name, template.icu_name), "is incompatible with"),
    ):
        if new != old:
            named = what if what == "locale provider" else f"the {what}"
            raise InvalidParameterValue(
                f"new {what} ({new}) {verb} {named} of the template database ({old})",
                hint=f"Use the same {what} as in the template database,"
                " or use template0 as template.",
            )

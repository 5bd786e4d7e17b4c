"""The locale of a new database.

Source: PostgreSQL docs, "CREATE DATABASE", "Locale Support".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.lookup.collation_names import actual_version
from sql.ddl.user_types.collations import check_rules, checked_icu_name, corrects
from sql.errors import InvalidObjectDefinition, InvalidParameterValue, WrongObjectType
from sql.types.locales.names import builtin_name, libc_locale
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptor import Database
    from sql.ddl.databases.database_options import DatabaseOptions
    from sql.ddl.environment import DdlCatalog


def with_locale(
    env: DdlCatalog,
    database: Database,
    options: DatabaseOptions,
    template: Database,
    *,
    is_empty: bool,
) -> Database:
    """Return a database with the locale that its options name, or else its template's.

    Unless the template ``is_empty``, its copy must keep its order, corrected or not.
    """
    locale = options.text("locale")
    collate = options.text("lc_collate") or locale or template.collate
    ctype = options.text("lc_ctype") or locale or template.ctype
    for category, name in (("LC_COLLATE", collate), ("LC_CTYPE", ctype)):
        if libc_locale(name, name) is None:
            error = WrongObjectType(f'invalid locale name: "{name}"')
            raise error.in_18(message=f'invalid {category} locale name: "{name}"')
    provider = options.text("locale_provider").lower() or template.locale_provider
    for option, noun, owner in (
        ("builtin_locale", "BUILTIN_LOCALE", "builtin"),
        ("icu_locale", "ICU locale", "ICU"),
    ):
        if option in options and provider != owner.lower():
            raise InvalidObjectDefinition(
                f"{noun} cannot be specified unless locale provider is {owner}"
            )
    made = replace(database, collate=collate, ctype=ctype, icu_name=None, builtin_name="")
    if provider == "icu":
        made = replace(made, icu_name=_icu_name(env, options, template))
    elif provider == "builtin":
        name = options.text("builtin_locale") or locale or template.builtin_name
        if not name:
            raise InvalidParameterValue("LOCALE or BUILTIN_LOCALE must be specified")
        made = replace(made, builtin_name=builtin_name(name))
    inherited = template.icu_rules if provider == "icu" else None
    rules = options.text("icu_rules") if "icu_rules" in options else inherited
    check_rules(made.icu_name, rules)
    is_corrected = corrects(made.icu_name, rules) if is_empty else template.is_corrected
    made = replace(made, icu_rules=rules, is_corrected=is_corrected)
    actual = actual_version(made)
    return replace(made, recorded_version=options.text("collation_version") or actual)


def _icu_name(env: DdlCatalog, options: DatabaseOptions, template: Database) -> str:
    if "icu_locale" in options:
        return checked_icu_name(env, options.text("icu_locale"))
    takes_locale = Change.ICU_LOCALES in env.catalog.postgres.changes or template.icu_name is None
    if takes_locale and options.text("locale"):
        return checked_icu_name(env, options.text("locale"))
    if template.icu_name is None:
        error = InvalidParameterValue("ICU locale must be specified")
        raise error.in_18(message="LOCALE or ICU_LOCALE must be specified")
    return template.icu_name


def require_same_locale(database: Database, template: Database) -> None:
    """InvalidParameterValue (22023) unless a template's indexes are in order in its copy too."""
    providers = database.locale_provider, template.locale_provider
    rules = database.icu_rules or "", template.icu_rules or ""
    for what, (new, old), verb in (
        ("collation", (database.collate, template.collate), "is incompatible with"),
        ("LC_CTYPE", (database.ctype, template.ctype), "is incompatible with"),
        ("locale provider", providers, "does not match"),
        ("builtin locale", (database.builtin_name, template.builtin_name), "is incompatible with"),
        ("ICU locale", (database.icu_name, template.icu_name), "is incompatible with"),
        ("ICU collation rules", rules, "are incompatible with"),
    ):
        if new != old:
            named = what if what == "locale provider" else f"the {what}"
            raise InvalidParameterValue(
                f"new {what} ({new}) {verb} {named} of the template database ({old})",
                hint=f"Use the same {what} as in the template database,"
                " or use template0 as template.",
            )

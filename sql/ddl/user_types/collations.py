"""CREATE COLLATION, and REFRESH of the version of a collation or a database.

Source: PostgreSQL docs, "CREATE COLLATION", "ALTER COLLATION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.collations import CreateCollation, RefreshCollation
from sql.catalog.descriptors.collations import Collation
from sql.catalog.lookup.collation_names import actual_version, collation_in, collation_named
from sql.catalog.lookup.text_search_names import name_parts
from sql.ddl.clauses.definition_items import DefinitionItems
from sql.ddl.naming.objects import creation_schema, is_built_in, require_owner
from sql.errors import (
    DuplicateObject,
    FeatureNotSupported,
    InvalidCatalogName,
    InvalidObjectDefinition,
    InvalidParameterValue,
    SqlSyntaxError,
)
from sql.types.locales.icu import sort_keys
from sql.types.locales.icu_rules import MalformedRules
from sql.types.locales.locale_table import ICU_LOCALES
from sql.types.locales.names import (
    builtin_name,
    icu_locale,
    language_tag,
    libc_locale,
    needs_correction,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.catalog.descriptor import Database
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_ITEMS: Final = (
    "from",
    "locale",
    "lc_collate",
    "lc_ctype",
    "provider",
    "deterministic",
    "rules",
    "version",
)


def _checked_items(env: DdlEnvironment, statement: CreateCollation) -> DefinitionItems:
    seen = set()
    for item, place in zip(statement.items, statement.places, strict=True):
        if item.name not in _ITEMS:
            raise SqlSyntaxError(f'collation attribute "{item.name}" not recognized', span=place)
        if item.name in seen:
            raise SqlSyntaxError("conflicting or redundant options", span=place)
        seen.add(item.name)
    detail = ""
    if "locale" in seen and seen & {"lc_collate", "lc_ctype"}:
        detail = "LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE."
    elif "from" in seen and len(seen) > 1:
        detail = "FROM cannot be specified together with any other options."
    if detail:
        raise SqlSyntaxError("conflicting or redundant options", detail=detail)
    return DefinitionItems(env, statement.items, {})


def _defined(env: DdlCatalog, items: DefinitionItems) -> Collation:
    """Return the collation that items describe, without a place of its own."""
    if "from" in items:
        source = collation_named(env.catalog, name_parts(items.name("from")))
        if source.provider == "d":
            raise InvalidObjectDefinition('collation "default" cannot be copied')
        is_corrected = source.is_corrected and corrects(source.icu_name, source.icu_rules)
        return replace(source, is_corrected=is_corrected)
    is_deterministic = "deterministic" not in items or items.flag("deterministic")
    provider = items.text("provider", "libc")
    made = Collation(id=0, name="", schema_id=0, provider="c", is_deterministic=is_deterministic)
    if provider.lower() not in ("libc", "icu", "builtin"):
        raise InvalidObjectDefinition(f"unrecognized collation provider: {provider}")
    provider, locale = provider.lower(), items.text("locale")
    for key in ("lc_collate", "lc_ctype") if provider == "libc" else ("locale",):
        if key not in items and "locale" not in items:
            raise InvalidObjectDefinition(f'parameter "{key}" must be specified')
    if not is_deterministic and provider != "icu":
        raise FeatureNotSupported("nondeterministic collations not supported with this provider")
    rules = items.text("rules") if "rules" in items else None
    icu_name = checked_icu_name(env, locale) if provider == "icu" else None
    check_rules(icu_name, rules)
    if icu_name is not None:
        made = replace(made, provider="i", icu_name=icu_name, icu_rules=rules)
        return replace(made, is_corrected=corrects(icu_name, rules))
    if provider == "builtin":
        return replace(made, provider="b", builtin_name=builtin_name(locale))
    collate, ctype = items.text("lc_collate", locale), items.text("lc_ctype", locale)
    for name in (collate, ctype):
        if libc_locale(name, name) is None:
            raise InvalidParameterValue(
                f'could not create locale "{name}": No such file or directory',
                detail="The operating system could not find any locale data for the locale name"
                f' "{name}".',
            )
    return replace(made, collate=collate, ctype=ctype)


def corrects(icu_name: str | None, rules: str | None) -> bool:
    """Tell whether a new collation or database gets a corrected order."""
    return icu_name is not None and needs_correction(icu_name, rules)


def check_rules(icu_name: str | None, rules: str | None) -> None:
    """Raise an error unless tailoring rules, if there are any, can be followed in a locale."""
    if rules is None:
        return
    if icu_name is None:
        raise InvalidObjectDefinition("ICU rules cannot be specified unless locale provider is ICU")
    try:
        sort_keys(icu_locale(icu_name, rules).order)
    except MalformedRules:
        raise InvalidParameterValue(
            f'could not open collator for locale "{icu_name}" with rules "{rules}":'
            " U_INVALID_FORMAT_ERROR"
        ) from None


def checked_icu_name(env: DdlCatalog, name: str) -> str:
    """Return the spelling of an ICU locale that the session's version stores."""
    if Change.ICU_LOCALES not in env.catalog.postgres.changes:
        return name
    tag = language_tag(name)
    if tag is None:
        _report_locale(
            env, f'could not convert locale name "{name}" to language tag: U_ILLEGAL_ARGUMENT_ERROR'
        )
        return name
    if tag != name:
        env.notice("NOTICE", "00000", f'using standard form "{tag}" for ICU locale "{name}"')
    if (language := tag.partition("-")[0]) not in ICU_LOCALES.split():
        _report_locale(env, f'ICU locale "{tag}" has unknown language "{language}"')
    return tag


def _report_locale(env: DdlCatalog, fault: str) -> None:
    level = env.settings.stored_setting("icu_validation_level", None)[1].upper()
    if level == "ERROR":
        raise InvalidParameterValue(fault)
    if level in ("WARNING", "NOTICE"):
        env.notice(level, "22023", fault)


async def create_collation(env: DdlEnvironment, statement: CreateCollation) -> None:
    """CREATE COLLATION."""
    name, schema_id = statement.name.name, creation_schema(env, statement.name)
    items = _checked_items(env, statement)
    defined = _defined(env, items)
    holder = collation_in(env.catalog, schema_id, name)
    if holder is not None:
        encoding = ' for encoding "UTF8"' * (holder.has_encoding and defined.has_encoding)
        taken = f'collation "{name}"{encoding} already exists'
        if not statement.if_not_exists:
            raise DuplicateObject(taken)
        env.notice("NOTICE", "42710", f"{taken}, skipping")
        return
    env.overlay.put(
        replace(
            defined,
            id=env.overlay.allocate_id(),
            name=name,
            schema_id=schema_id,
            owner=env.catalog.user_id,
            version=1,
            comment="",
            recorded_version=items.text("version", actual_version(defined)),
        )
    )


async def refresh_version(env: DdlCatalog, statement: RefreshCollation) -> None:
    """Record the version that there is now; indexes have their own, which REINDEX renews."""
    found: Collation | Database | None
    if statement.is_database:
        found = env.overlay.snapshot.database(statement.name.name)
        if found is None:
            raise InvalidCatalogName(f'database "{statement.name.name}" does not exist')
    else:
        found = collation_named(env.catalog, name_parts(statement.name))
    require_owner(env, found)
    old, new = found.recorded_version, actual_version(found)
    if old == new or (isinstance(found, Collation) and is_built_in(env, found)):
        env.notice("NOTICE", "00000", "version has not changed")
        return
    env.notice("NOTICE", "00000", f"changing version from {old} to {new}")
    env.overlay.put(replace(found, recorded_version=new))


HANDLERS: Final[Handlers] = {
    CreateCollation: create_collation,
    RefreshCollation: refresh_version,
}

"""Collations: those of CREATE COLLATION and the predefined ones.

Columns, domains, keys and bound expressions hold a *reference*, a text. That of a predefined
collation is its name. That of a user's has the OID and all that the collation does, which no DDL
changes: so a table alone tells how its values compare.

Source: PostgreSQL docs, "Collation Support", "pg_collation".
"""

from __future__ import annotations

from functools import cache, cached_property
from typing import TYPE_CHECKING, ClassVar, Final, Literal

from sql.catalog.base import SchemaObject
from sql.types.locales.locale_table import ICU_LOCALES
from sql.types.locales.names import BUILTIN_LOCALES, PLAIN, Locale, icu_locale, libc_locale

if TYPE_CHECKING:
    from collections.abc import Callable

DEFAULT: Final = "default"
DEFAULT_ID: Final = 100
DEFAULT_LOCALE: Final = "C.UTF-8"
_PG_CATALOG_ID: Final = 11
_FIRST_ICU_ID: Final = 12342
_OF_ANY_ENCODING: Final = (950, 951)
_MARK: Final = "#"
BYTE_ORDER_REFERENCES: Final = ("en_US", "und-x-icu")
"""Definitions of store formats 1 and 2 may hold these, and their checks and indexes go by bytes.

They stay so; a definition that names such a collation today holds the long form.
"""
BUILTIN_VERSION: Final = "1"
_BUILTIN: Final = (
    (811, "pg_c_utf8", "C.UTF-8", "Unicode and POSIX"),
    (6411, "pg_unicode_fast", "PG_UNICODE_FAST", "Unicode"),
)
NEWER_COLLATIONS: Final = frozenset(("unicode", *(name for _, name, _, _ in _BUILTIN)))
"""The predefined ones that PostgreSQL 15 lacks, so that users may have their own of these names."""
_LIBC: Final = (
    (950, "C", "C", "standard C collation"),
    (951, "POSIX", "POSIX", "standard POSIX collation"),
    (12340, "ucs_basic", "C", ""),
    (12341, "C.utf8", "C.utf8", ""),
    (12338, "en_US.utf8", "en_US.utf8", ""),
    (12339, "en_US", "en_US.utf8", ""),
)


class Collation(SchemaObject, frozen=True, kw_only=True):
    """A collation; ``provider`` is the letter of pg_collation: default, libc, ICU or builtin."""

    NAMES: ClassVar[str] = "collation"

    provider: Literal["d", "c", "i", "b"]
    collate: str = ""
    ctype: str = ""
    icu_name: str = ""
    is_deterministic: bool = True
    recorded_version: str = ""
    builtin_name: str = ""
    icu_rules: str | None = None
    is_corrected: bool = False
    """See ``icu_locale``. It never changes, so what an earlier release has made keeps its order."""

    @cached_property
    def locale(self) -> Locale:
        """What it does; for the default one the database knows."""
        if self.provider == "b":
            return BUILTIN_LOCALES[self.builtin_name]
        if self.provider == "i":
            return icu_locale(
                self.icu_name,
                self.icu_rules,
                is_deterministic=self.is_deterministic,
                is_corrected=self.is_corrected,
            )
        return libc_locale(self.collate, self.ctype) or PLAIN

    @property
    def has_encoding(self) -> bool:
        """Whether it is for UTF8 alone, and not for any encoding."""
        if self.provider == "b":
            return self.builtin_name != "C"
        return self.provider == "c" and self.id not in _OF_ANY_ENCODING

    @property
    def reference(self) -> str:
        """What those hold that use it."""
        if predefined().get(self.name) is self and self.name not in BYTE_ORDER_REFERENCES:
            return self.name
        return self.reference_in(self.locale.order)

    def reference_in(self, order: str) -> str:
        """Return the long form of a reference, with an order that the collation has or had."""
        case, is_deterministic = self.locale.case, self.locale.is_deterministic
        return f"{_MARK}{self.id}/{order}/{case}/{is_deterministic:d}"


@cache
def predefined() -> dict[str, Collation]:
    """Return those of pg_catalog, by name."""
    home = _PG_CATALOG_ID
    comment = "database's default collation"
    found = [Collation(id=DEFAULT_ID, name=DEFAULT, schema_id=home, provider="d", comment=comment)]
    found += (
        Collation(id=oid, name=name, schema_id=home, provider="c", collate=c, ctype=c, comment=text)
        for oid, name, c, text in _LIBC
    )
    found += (
        Collation(
            id=oid,
            name=f"{name}-x-icu",
            schema_id=home,
            provider="i",
            icu_name=name,
            is_corrected=True,
        )
        for oid, name in enumerate(ICU_LOCALES.split(), _FIRST_ICU_ID)
        if "-u-" not in name
    )
    found += (
        Collation(
            id=oid,
            name=name,
            schema_id=home,
            provider="b",
            builtin_name=locale,
            recorded_version=BUILTIN_VERSION,
            comment=f"sorts by Unicode code point; {classes} character semantics",
        )
        for oid, name, locale, classes in _BUILTIN
    )
    comment = "sorts using the Unicode Collation Algorithm with default settings"
    found.append(
        Collation(
            id=963, name="unicode", schema_id=home, provider="i", icu_name="und", comment=comment
        )
    )
    return {each.name: each for each in found}


@cache
def predefined_by_id() -> dict[int, Collation]:
    """Return the same by OID."""
    return {each.id: each for each in predefined().values()}


def predefined_named(name: str) -> Collation | None:
    """Find one by its name, or by the other spelling that stored definitions may have."""
    return predefined().get("C.utf8" if name == DEFAULT_LOCALE else name)


def user_collation_id(reference: str) -> int:
    """Return the OID in a reference; 0 for one that is a name, or none."""
    return int(reference[1 : reference.index("/")]) if reference.startswith(_MARK) else 0


def collation_oid(reference: str) -> int:
    """Return the OID of any collation."""
    found = predefined_named(reference)
    return user_collation_id(reference) if found is None else found.id


def renumbered_reference(reference: str, id_of: Callable[[int], int]) -> str:
    """Return a reference with another OID."""
    oid = user_collation_id(reference)
    return reference.replace(str(oid), str(id_of(oid)), 1) if oid else reference


def earlier_order(reference: str) -> str:
    """Return the order that a predefined collation had in earlier releases; "" if it is today's."""
    found = predefined_named(reference)
    if found is None or not found.is_corrected:
        return ""
    order = icu_locale(found.icu_name, is_corrected=False).order
    return "" if order == found.locale.order else order


def locale_of(reference: str, default: Locale = PLAIN) -> Locale:
    """Return what a collation does; ``default`` is the database's locale."""
    if reference in ("", DEFAULT):
        return default
    if reference in BYTE_ORDER_REFERENCES:
        return PLAIN
    if reference.startswith(_MARK):
        _, order, case, is_deterministic = reference.split("/")
        return Locale(order, case, is_deterministic == "1")
    found = predefined_named(reference)
    assert found is not None, reference
    return found.locale

"""Text search configurations, dictionaries, templates and parsers: users' and the built-in ones.

The OIDs of the built-in ones are in stored rows and expressions, so they are formats on disk.

Source: PostgreSQL docs, "Full Text Search", "System Catalogs".
"""

from __future__ import annotations

from functools import cache
from typing import ClassVar, Final

import msgspec

from sql.catalog.base import Need, SchemaObject
from sql.versions import Change, PostgresVersion

DEFAULT_PARSER_ID: Final = 3722
_PG_CATALOG_ID: Final = 11
_SIMPLE_DICTIONARY_ID: Final = 3765
_SIMPLE_CONFIGURATION_ID: Final = 3748
_SNOWBALL_ID: Final = 13150
"""Each language's dictionary and configuration follow it."""
ESTONIAN_IDS: Final = (13146, 13147)
"""The dictionary and the configuration that PostgreSQL 15 lacks."""
LANGUAGES: Final = """
    arabic armenian basque catalan danish dutch english finnish french german greek hindi hungarian
    indonesian irish italian lithuanian nepali norwegian portuguese romanian russian serbian spanish
    swedish tamil turkish yiddish
    """.split()  # noqa: SIM905
_WITH_STOP_WORDS: Final = """
    danish dutch english finnish french german hungarian italian nepali norwegian portuguese russian
    spanish swedish turkish
    """.split()  # noqa: SIM905
_TEMPLATES: Final = (
    (3727, "simple", 3725, "simple dictionary: just lower case and check for stopword"),
    (3730, "synonym", 3728, "synonym dictionary: replace word by its synonym"),
    (3733, "ispell", 3731, "ispell dictionary"),
    (3742, "thesaurus", 3740, "thesaurus dictionary: phrase by phrase substitution"),
    (_SNOWBALL_ID, "snowball", 13148, "snowball stemmer"),
)
_ASCII_WORDS: Final = (1, 11, 16)
_OTHER_WORDS: Final = (2, 10, 17)
_UNSTEMMED: Final = (3, 4, 5, 6, 7, 8, 9, 15, 18, 19, 20, 21, 22)


class TextSearchObject(SchemaObject, frozen=True, kw_only=True):
    """Abstract base of the four kinds."""


class TextSearchParser(TextSearchObject, frozen=True, kw_only=True):
    """A name for the default parser's functions: there are no others."""

    NAMES: ClassVar[str] = "text search parser"

    function_ids: tuple[int, ...]
    """START, GETTOKEN, END, HEADLINE (0 for none), LEXTYPES."""


class TextSearchTemplate(TextSearchObject, frozen=True, kw_only=True):
    """A kind of dictionary: that of a built-in LEXIZE function, or what a module's INIT makes."""

    NAMES: ClassVar[str] = "text search template"

    init_id: int
    lexize_id: int

    def needs(self) -> list[Need]:
        """Return its functions."""
        return [Need(self.init_id), Need(self.lexize_id)]


class DictionaryOption(msgspec.Struct, frozen=True, array_like=True):
    """``name = value``; a number is shown without quotes."""

    name: str
    value: str
    is_number: bool = False
    has_newer_rules: bool = False
    """It names the rules of unaccent, and means those of PostgreSQL 18."""


class TextSearchDictionary(TextSearchObject, frozen=True, kw_only=True):
    """A template with options."""

    NAMES: ClassVar[str] = "text search dictionary"

    template_id: int
    options: tuple[DictionaryOption, ...] = ()

    def needs(self) -> list[Need]:
        """Return its template."""
        return [Need(self.template_id)]


class TextSearchConfiguration(TextSearchObject, frozen=True, kw_only=True):
    """Which dictionaries are asked about each type of token."""

    NAMES: ClassVar[str] = "text search configuration"

    parser_id: int = DEFAULT_PARSER_ID
    token_types: tuple[int, ...] = ()
    dictionary_ids: tuple[int, ...] = ()
    """Parallel to ``token_types``, in which a type stands once for each of its dictionaries."""

    def needs(self) -> list[Need]:
        """Return its parser and dictionaries."""
        return [Need(each) for each in (self.parser_id, *self.dictionary_ids)]

    @property
    def mapping(self) -> dict[int, list[int]]:
        """The dictionaries by type of token, in the order in which they are asked."""
        found: dict[int, list[int]] = {}
        for token_type, dictionary_id in zip(self.token_types, self.dictionary_ids, strict=True):
            found.setdefault(token_type, []).append(dictionary_id)
        return found


AnyTextSearchObject = (
    TextSearchConfiguration | TextSearchDictionary | TextSearchParser | TextSearchTemplate
)
KINDS: Final[dict[str, type[AnyTextSearchObject]]] = {
    kind.NAMES: kind
    for kind in (
        TextSearchConfiguration,
        TextSearchDictionary,
        TextSearchParser,
        TextSearchTemplate,
    )
}


@cache
def built_in_objects() -> dict[int, AnyTextSearchObject]:
    """Return those of pg_catalog, by OID."""
    found: list[AnyTextSearchObject] = [
        TextSearchTemplate(
            id=oid,
            name=name,
            schema_id=_PG_CATALOG_ID,
            comment=comment,
            init_id=init_id,
            lexize_id=init_id + 1,
        )
        for oid, name, init_id, comment in _TEMPLATES
    ]
    simple = _SIMPLE_DICTIONARY_ID
    found += (
        TextSearchParser(
            id=DEFAULT_PARSER_ID,
            name="default",
            schema_id=_PG_CATALOG_ID,
            comment="default word parser",
            function_ids=(3717, 3718, 3719, 3720, 3721),
        ),
        TextSearchDictionary(
            id=simple,
            name="simple",
            schema_id=_PG_CATALOG_ID,
            comment=found[0].comment,
            template_id=found[0].id,
        ),
        _configuration(_SIMPLE_CONFIGURATION_ID, "simple", "simple configuration", simple, simple),
    )
    for language in (*LANGUAGES, "estonian"):
        oid = _stemmer_id(language)
        names = ("language", "stopwords") if language in _WITH_STOP_WORDS else ("language",)
        for_ascii = _stemmer_id("english") if language in ("hindi", "russian") else oid
        comment = f"configuration for {language} language"
        found += (
            TextSearchDictionary(
                id=oid,
                name=f"{language}_stem",
                schema_id=_PG_CATALOG_ID,
                comment=f"snowball stemmer for {language} language",
                template_id=_SNOWBALL_ID,
                options=tuple(DictionaryOption(name, language) for name in names),
            ),
            _configuration(oid + 1, language, comment, for_ascii, oid),
        )
    return {each.id: each for each in found}


def listed_objects(postgres: PostgresVersion) -> list[AnyTextSearchObject]:
    """Return those that a version's catalogs show."""
    hidden = () if Change.ESTONIAN in postgres.changes else ESTONIAN_IDS
    return [each for each in built_in_objects().values() if each.id not in hidden]


def _stemmer_id(language: str) -> int:
    if language == "estonian":
        return ESTONIAN_IDS[0]
    return _SNOWBALL_ID + 1 + 2 * LANGUAGES.index(language)


def _configuration(
    oid: int, name: str, comment: str, for_ascii: int, for_others: int
) -> TextSearchConfiguration:
    mapping = (
        dict.fromkeys(_ASCII_WORDS, for_ascii)
        | dict.fromkeys(_OTHER_WORDS, for_others)
        | dict.fromkeys(_UNSTEMMED, _SIMPLE_DICTIONARY_ID)
    )
    return TextSearchConfiguration(
        id=oid,
        name=name,
        schema_id=_PG_CATALOG_ID,
        comment=comment,
        token_types=tuple(sorted(mapping)),
        dictionary_ids=tuple(mapping[each] for each in sorted(mapping)),
    )


@cache
def built_in_names() -> dict[tuple[str, str], AnyTextSearchObject]:
    """Return those of pg_catalog, by kind and name."""
    return {(each.NAMES, each.name): each for each in built_in_objects().values()}

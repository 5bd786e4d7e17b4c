"""The template, the dictionary and the functions of unaccent.

Source: PostgreSQL docs, "unaccent".
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.text_search import TextSearchDictionary
from sql.catalog.packaging.modules import LIBRARY_FOLDER, Module
from sql.errors import UndefinedObject
from sql.extensions.unaccent.rule_table import DECOMPOSED, FRACTIONS, NEWLY_DECOMPOSED, REPLACED
from sql.functions.text_search.dictionaries import Dictionary, DictionaryOptions, Lexeme, Lexemes
from sql.functions.text_search.files import lines_of, refuse_edited_file
from sql.functions.text_search.loading import dictionary_of
from sql.types.characters import unicode

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.catalog.descriptors.text_search import DictionaryOption
    from sql.functions.context import ExecutionContext

MODULE: Final = Module("unaccent")
_STABLE: Final = "STABLE STRICT PARALLEL SAFE"


def _characters(ranges: str) -> Iterable[str]:
    for written in ranges.split():
        first, _, last = written.partition("-")
        yield from map(chr, range(int(first, 16), int(last or first, 16) + 1))


def _decomposed(ranges: str) -> dict[str, str]:
    return {
        char: "".join(p for p in unicode.normalize("NFKD", char) if unicode.category(p)[0] != "M")
        for char in _characters(ranges)
    }


@cache
def _standard_rules(*, is_newer: bool) -> dict[str, str]:
    rules = _decomposed(DECOMPOSED)
    for written in REPLACED.split():
        code, _, replacement = written.partition(":")
        rules[chr(int(code, 16))] = replacement
    if is_newer:
        rules |= _decomposed(NEWLY_DECOMPOSED)
        rules |= {char: f" {rules[char]}" for char in _characters(FRACTIONS)}
    return rules


def _rules_in(lines: list[str]) -> dict[str, str]:
    rows = [line.split() for line in lines]
    return {row[0]: "".join(row[1:]) for row in reversed(rows) if 0 < len(row) <= 2}


def _are_standard(lines: list[str]) -> bool:
    """Tell whether a file is PostgreSQL's own, in which newer versions quote some replacements."""
    quoted = filter(None, (re.fullmatch(r'(\S+)\s+"(.+)"\s*', line) for line in lines))
    rules = _rules_in(lines) | {each[1]: each[2].replace('""', '"') for each in quoted}
    return rules in (_standard_rules(is_newer=False), _standard_rules(is_newer=True))


class Unaccent(Dictionary):
    """Replaces the longest matches of its rules; knows no word in which there is none."""

    is_filter = True

    def __init__(self, given: Sequence[DictionaryOption]) -> None:
        name = DictionaryOptions(given, "Unaccent", "Rules").text("Rules")
        if name == MODULE.name:
            self._rules = _standard_rules(is_newer=any(each.has_newer_rules for each in given))
            refuse_edited_file(name, "rules", _are_standard)
        else:
            self._rules = _rules_in(lines_of(name, "rules", "unaccent"))
        longer = sorted((each for each in self._rules if len(each) > 1), key=len, reverse=True)
        single = "".join(re.escape(each) for each in self._rules if len(each) == 1)
        choices = [*map(re.escape, longer), f"[{single}]" if single else "(?!)"]
        self._pattern = re.compile("|".join(choices))
        self._keeps_ascii = not any(map(str.isascii, self._rules))

    def lexize(self, word: str) -> Lexemes:
        """Return the word without accents."""
        if self._keeps_ascii and word.isascii():
            return None
        text, count = self._pattern.subn(lambda match: self._rules[match[0]], word)
        return (Lexeme(text),) if count else None


@MODULE.function("unaccent(regdictionary, text) RETURNS text", options=_STABLE, context=True)
def _by_dictionary(context: ExecutionContext, dictionary: int, text: str) -> str:
    found = dictionary_of(context, dictionary).lexize(text)
    return found[0].text if found else text


@MODULE.function("unaccent(text) RETURNS text", options=_STABLE, context=True)
def _by_default(context: ExecutionContext, text: str) -> str:
    """Use the dictionary in the function's schema, whatever the search path is."""
    catalog = context.catalog
    for routine in catalog.routines_named(MODULE.name):
        if routine.library.removeprefix(LIBRARY_FOLDER) == MODULE.name:
            found = catalog.snapshot.find(TextSearchDictionary, routine.schema_id, MODULE.name)
            if found is not None:
                return _by_dictionary(context, found.id, text)
    raise UndefinedObject(f'text search dictionary "{MODULE.name}" does not exist')


MODULE.function("unaccent_init(internal) RETURNS internal", options="PARALLEL SAFE")(Unaccent)
MODULE.function(
    "unaccent_lexize(internal, internal, internal, internal) RETURNS internal",
    options="PARALLEL SAFE",
)(Unaccent.lexize)
MODULE.script += (
    "CREATE TEXT SEARCH TEMPLATE unaccent (INIT = unaccent_init, LEXIZE = unaccent_lexize)",
    "CREATE TEXT SEARCH DICTIONARY unaccent (TEMPLATE = unaccent, RULES = 'unaccent')",
)

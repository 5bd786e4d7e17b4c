"""What a dictionary is, and those of the templates simple, snowball and synonym.

Source: PostgreSQL docs, "Dictionaries".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.catalog.descriptors.text_search import LANGUAGES
from sql.errors import InvalidParameterValue, SqlSyntaxError, UndefinedObject
from sql.functions.text_search.files import lines_of, refuse_edited_file
from sql.functions.text_search.stemmers import stemmer_of
from sql.types.characters.unicode import lower

if TYPE_CHECKING:
    from collections.abc import Iterable

    from sql.catalog.descriptors.text_search import DictionaryOption

_STEMMED_BYTES_MAX: Final = 1000
"""What is longer is no word of a language, and stays as it is."""
_TRUTHS: Final = {"true": True, "on": True, "false": False, "off": False}


class Lexeme(NamedTuple):
    """A normalized word. Those of one ``variant`` belong together; variants are alternatives."""

    text: str
    variant: int = 0
    is_prefix: bool = False
    is_next: bool = False
    """Whether it stands one position behind the one before."""


Lexemes = tuple[Lexeme, ...] | None
"""Empty for a stop word, None for a word that is not known."""


class Dictionary:
    """Abstract base."""

    is_filter = False
    """Whether its answer is a word for the next dictionary."""
    is_plain = True
    """Whether it looks at one word, and answers with one lexeme at most."""

    def lexize(self, word: str) -> Lexemes:
        """Return what a word stands for."""
        raise NotImplementedError


class DictionaryOptions:
    """A dictionary's options, checked against those that its template has."""

    def __init__(self, given: Iterable[DictionaryOption], template: str, *known: str) -> None:
        self._given: dict[str, DictionaryOption] = {}
        spelled = {name.lower(): name for name in known}
        for option in given:
            name = spelled.get(option.name)
            if name is None:
                raise InvalidParameterValue(f'unrecognized {template} parameter: "{option.name}"')
            if name in self._given and template != "synonym":
                raise InvalidParameterValue(f"multiple {name} parameters")
            self._given[name] = option

    def text(self, name: str) -> str:
        """Return an option that must be given."""
        if name not in self._given:
            raise InvalidParameterValue(f"missing {name} parameter")
        return self._given[name].value

    def flag(self, name: str, *, default: bool) -> bool:
        """Return a truth."""
        if name not in self._given:
            return default
        option = self._given[name]
        truth = ({"0": False, "1": True} if option.is_number else _TRUTHS).get(option.value.lower())
        if truth is None:
            raise SqlSyntaxError(f"{name.lower()} requires a Boolean value")
        return truth

    def stop_words(self) -> frozenset[str]:
        """Return the words of the option StopWords: a built-in list, or else a file's."""
        from sql.functions.text_search.stop_word_table import STOP_WORDS  # noqa: PLC0415

        name = self.text("StopWords") if "StopWords" in self._given else ""
        if not name:
            return frozenset()
        if name not in STOP_WORDS:
            return _stop_words_in(lines_of(name, "stop", "stop-word"))
        words = frozenset(STOP_WORDS[name].split())
        refuse_edited_file(name, "stop", lambda lines: _stop_words_in(lines) == words)
        return words


def _stop_words_in(lines: list[str]) -> frozenset[str]:
    return frozenset(lower(line.split()[0]) for line in lines if line[:1].strip())


class Simple(Dictionary):
    """Lower case, without stop words."""

    def __init__(self, given: Iterable[DictionaryOption]) -> None:
        options = DictionaryOptions(given, "simple dictionary", "StopWords", "Accept")
        self._stop_words = options.stop_words()
        self._accepts = options.flag("Accept", default=True)

    def lexize(self, word: str) -> Lexemes:
        """Return the word, unless it is left to the next dictionary."""
        word = lower(word)
        if not word or word in self._stop_words:
            return ()
        return (Lexeme(word),) if self._accepts else None


class Snowball(Dictionary):
    """Stems of any word."""

    def __init__(self, given: Iterable[DictionaryOption]) -> None:
        options = DictionaryOptions(given, "Snowball", "StopWords", "Language")
        self._stop_words = options.stop_words()
        language = options.text("Language")
        if language.lower() not in (*LANGUAGES, "estonian", "porter"):
            raise UndefinedObject(
                f'no Snowball stemmer available for language "{language}" and encoding "UTF8"'
            )
        self._stem = stemmer_of(language.lower())

    def lexize(self, word: str) -> Lexemes:
        """Return the stem."""
        if len(word.encode()) > _STEMMED_BYTES_MAX:
            return (Lexeme(lower(word)),)
        word = lower(word)
        if not word or word in self._stop_words:
            return ()
        return (Lexeme(self._stem(word) or word),)


class Synonym(Dictionary):
    """One word for another; ``*`` behind it makes it a prefix in queries."""

    def __init__(self, given: Iterable[DictionaryOption]) -> None:
        options = DictionaryOptions(given, "synonym", "Synonyms", "CaseSensitive")
        self._fold = str if options.flag("CaseSensitive", default=False) else lower
        self._synonyms: dict[str, Lexemes] = {}
        for line in lines_of(options.text("Synonyms"), "syn", "synonym"):
            if len(words := self._fold(line).split()) > 1:
                synonym = Lexeme(words[1].removesuffix("*"), is_prefix=words[1].endswith("*"))
                self._synonyms[words[0]] = (synonym,)

    def lexize(self, word: str) -> Lexemes:
        """Return the synonym."""
        return self._synonyms.get(self._fold(word))

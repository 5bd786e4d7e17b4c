"""A configuration at work: from a text to lexemes and their positions.

Source: PostgreSQL docs, "Parsing Documents", "Dictionaries".
"""

from __future__ import annotations

from functools import cache, lru_cache
from itertools import chain, starmap
from typing import TYPE_CHECKING, Final

from sql.functions.text_search.parser import ASCII_WORD, tokens_of
from sql.functions.text_search.thesaurus import Thesaurus
from sql.types.memory_check import PART_BYTES, gathered
from sql.types.text_search.tsvector import (
    END,
    LEXEME_BYTES_MAX,
    POSITION_MAX,
    START,
    checked,
    pack_marks,
    vector_of,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from sql.functions.text_search.dictionaries import Dictionary, Lexeme, Lexemes
    from sql.functions.text_search.parser import Token

    OnLongWord = Callable[[], None]

DOCUMENT_POSITIONS_MAX: Final = 255
"""Of one lexeme: one less than a vector may have."""
_CHUNKS_MAX: Final = 1 << 16
"""That one configuration remembers: about 12 MB."""
_TOKENS_MAX: Final = 1 << 13
_CHUNK_BYTES_MAX: Final = 64
_QUICK_CHARACTERS_MAX: Final = 1 << 17
"""Longer texts are left to loops that can be suspended."""


class Analyzer:
    """The dictionaries of each type of token."""

    def __init__(self, mapping: Mapping[int, Sequence[Dictionary]]) -> None:
        self.mapping = mapping
        is_plain = all(each.is_plain for each in chain.from_iterable(mapping.values()))
        self._chunks = _Chunks(self) if is_plain else None
        self._remembered = lru_cache(_TOKENS_MAX)(self.lexize)

    def lexize(self, token_type: int, word: str) -> Lexemes:
        """Return the answer of the first dictionary that knows a word."""
        for dictionary in self.mapping.get(token_type, ()):
            found = dictionary.lexize(word)
            if found and dictionary.is_filter:
                word = found[0].text
            elif found is not None:
                return found
        return None

    def phrases(
        self, text: str, on_long_word: OnLongWord
    ) -> Iterator[tuple[Sequence[Token], Lexemes]]:
        """Yield all tokens with what they stand for; only a thesaurus takes several at once."""
        tokens = []
        for token in gathered(tokens_of(text), 2 * PART_BYTES):
            if len(token[1]) * 4 > LEXEME_BYTES_MAX and len(token[1].encode()) > LEXEME_BYTES_MAX:
                on_long_word()
            else:
                tokens.append(token)
        if self._chunks is not None:
            yield from zip(zip(tokens), starmap(self._remembered, tokens), strict=True)
            return
        at = 0
        while at < len(tokens):
            end, lexemes = self._phrase_at(tokens, at)
            yield tokens[at:end], lexemes
            at = end

    def _phrase_at(self, tokens: list[Token], at: int) -> tuple[int, Lexemes]:
        token_type, word = tokens[at]
        for dictionary in self.mapping.get(token_type, ()):
            end = at + 1
            if isinstance(dictionary, Thesaurus):
                ends = [end]
                following = self._following(tokens, dictionary, ends)
                count, found = dictionary.longest(chain([word], following))
                end = ends[count - 1]
            else:
                found = dictionary.lexize(word)
            if found and dictionary.is_filter:
                word = found[0].text
            elif found is not None:
                return end, found
        return at + 1, None

    def _following(
        self, tokens: list[Token], thesaurus: Thesaurus, ends: list[int]
    ) -> Iterator[str]:
        """Yield the next words that a thesaurus may be asked about, and note where each ends."""
        for at in range(ends[0], len(tokens)):
            dictionaries = self.mapping.get(tokens[at][0])
            if dictionaries:
                if thesaurus not in dictionaries:
                    return
                ends.append(at + 1)
                yield tokens[at][1]

    def lexemes(
        self, texts: Iterable[str], on_long_word: OnLongWord, gap: int = 0
    ) -> Iterator[tuple[int, Lexeme]]:
        """Yield lexemes with their positions; ``gap`` positions stay free behind each text."""
        position = 0
        for text in texts:
            has_any = False
            for _, lexemes in self.phrases(text, on_long_word):
                position += lexemes is not None
                for lexeme in lexemes or ():
                    position += lexeme.is_next
                    has_any = True
                    yield min(position, POSITION_MAX), lexeme
            position += gap * has_any

    def vector_of_all(self, texts: Iterable[str], on_long_word: OnLongWord, gap: int = 0) -> bytes:
        """Return the tsvector of several texts."""
        marks: dict[bytes, list[int]] = {}
        for position, lexeme in self.lexemes(texts, on_long_word, gap):
            marks.setdefault(lexeme.text.encode(), []).append(position << 2)
        return vector_of(marks, DOCUMENT_POSITIONS_MAX)

    def vector(self, text: str, on_long_word: OnLongWord) -> bytes:
        """Return the tsvector of a text."""
        heads = self._heads(text)
        if heads is None or len(heads) > POSITION_MAX:
            return self.vector_of_all((text,), on_long_word)
        entries: dict[bytes, bytes] = {}
        get = entries.get
        for head, mark in zip(heads, _marks(), strict=False):
            if head:
                entries[head] = get(head, head) + mark
        if len(heads) > DOCUMENT_POSITIONS_MAX:
            for head, entry in entries.items():
                if len(entry) > DOCUMENT_POSITIONS_MAX:
                    marks = entry[len(head) :].decode("utf-8", "surrogatepass")
                    entries[head] = head + pack_marks(map(ord, marks[:DOCUMENT_POSITIONS_MAX]))
        return checked(b"".join(sorted(entries.values())))

    def _heads(self, text: str) -> list[bytes] | None:
        """Return for each position how its lexeme's entry begins; None if that is not so simple.

        No token but a tag reaches over a space, so what stands between spaces is parsed only once.
        """
        chunks = self._chunks
        if chunks is None or len(text) > _QUICK_CHARACTERS_MAX:
            return None
        try:
            if "<" in text or text.startswith((".", "~")):
                return list(chain.from_iterable(map(chunks.__getitem__, tokens_of(text))))
            return list(chain.from_iterable(map(chunks.__getitem__, text.encode().split())))
        except _LongWord:
            return None


class _LongWord(Exception):
    """There is a notice to send."""


class _Chunks(dict["bytes | Token", tuple[bytes, ...]]):
    """The heads of a token, or of what stands between spaces; that of a stop word is empty."""

    def __init__(self, analyzer: Analyzer) -> None:
        self._lexize = analyzer.lexize

    def __missing__(self, key: bytes | Token) -> tuple[bytes, ...]:
        size = len(key) if isinstance(key, bytes) else len(key[1].encode())
        if size >= LEXEME_BYTES_MAX:
            raise _LongWord
        if not isinstance(key, bytes):
            tokens: Iterable[Token] = (key,)
        elif key.isalpha():
            tokens = ((ASCII_WORD, key.decode()),)
        else:
            tokens = tokens_of(f" {key.decode()}")
        answers = [self._lexize(*token) for token in tokens]
        heads = tuple(
            START + found[0].text.encode() + END if found else b""
            for found in answers
            if found is not None
        )
        if len(self) >= _CHUNKS_MAX:
            self.clear()
        if size <= _CHUNK_BYTES_MAX:
            self[key] = heads
        return heads


@cache
def _marks() -> list[bytes]:
    return [pack_marks((position << 2,)) for position in range(1, POSITION_MAX + 1)]

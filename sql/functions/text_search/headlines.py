"""ts_headline: the best excerpt of a document, or several, with the query's words marked.

Source: PostgreSQL docs, "Highlighting Results".
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from itertools import accumulate, starmap
from typing import TYPE_CHECKING, Final

from sql.errors import InvalidParameterValue, SqlSyntaxError
from sql.functions.text_search.matching import QUERIES_MAX, Evaluator
from sql.functions.text_search.parser import BLANK, TAG, TYPE_OF
from sql.types.scalar_text import int4_in
from sql.types.text_cache import text_cache
from sql.types.text_search.tsquery import items_of
from sql.types.text_search.tsvector import POSITION_MAX

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.functions.text_search.analyzer import Analyzer, OnLongWord

_REPEATED: Final = frozenset(TYPE_OF[each] for each in ("url", "numhword", "asciihword", "hword"))
"""Their parts follow, and are shown in their place."""
_NO_WORDS: Final = _REPEATED | {BLANK, TAG}
_NO_ENDS: Final = _NO_WORDS | {
    TYPE_OF[each] for each in ("sfloat", "version", "float", "int", "uint", "protocol", "entity")
}
_OPTION: Final = re.compile(
    r"""[\s,]*+(?:"((?>[^"]|"")*+)"|([^\s=][^\s=]*+))\s*+=\s*+"""
    r"""(?:E?'((?>[^']|'')*+)'|"((?>[^"]|"")*+)"|([^'"][^\s,]*+))"""
)
_MARKER_BYTES_MAX: Final = 32767
_NUMBERS: Final = {
    "maxwords": "words_max",
    "minwords": "words_min",
    "shortword": "short_word",
    "maxfragments": "fragments_max",
}
_MARKERS: Final = {"StartSel": "start", "StopSel": "stop", "FragmentDelimiter": "delimiter"}


@dataclass(slots=True)
class HeadlineOptions:
    """What the last argument says."""

    words_max: int = 35
    words_min: int = 15
    short_word: int = 3
    fragments_max: int = 0
    start: str = "<b>"
    stop: str = "</b>"
    delimiter: str = " ... "
    shows_all: bool = False


def _pairs(text: str) -> Iterator[tuple[str, str]]:
    at = 0
    while (match := _OPTION.match(text, at)) is not None:
        at = match.end()
        if match[3] is not None:
            value = match[3].replace("''", "'").replace("\\\\", "\\")
        else:
            value = match[5] if match[4] is None else match[4].replace('""', '"')
        yield match[2] or match[1], value
    if text[at:].replace(",", "").strip():
        raise SqlSyntaxError(f'invalid parameter list format: "{text}"')


@text_cache(QUERIES_MAX)
def headline_options(text: str) -> HeadlineOptions:
    """Read ``name=value, ...``; 42601, 22023."""
    options = HeadlineOptions()
    markers = {name.lower(): field for name, field in _MARKERS.items()}
    for name, value in list(_pairs(text)):
        key = name.lower()
        if key in _NUMBERS:
            setattr(options, _NUMBERS[key], int4_in(value))
        elif key in markers:
            setattr(options, markers[key], value)
        elif key == "highlightall":
            options.shows_all = value.lower() in ("1", "on", "true", "t", "y", "yes")
        else:
            raise InvalidParameterValue(f'unrecognized headline parameter: "{name}"')
    for is_wrong, message in (
        (options.words_min >= options.words_max, "MinWords should be less than MaxWords"),
        (options.words_min <= 0, "MinWords should be positive"),
        (options.short_word < 0, "ShortWord should be >= 0"),
        (options.fragments_max < 0, "MaxFragments should be >= 0"),
    ):
        if is_wrong and not options.shows_all:
            raise InvalidParameterValue(message)
    for name, field in _MARKERS.items():
        if len(getattr(options, field).encode()) > _MARKER_BYTES_MAX:
            raise InvalidParameterValue(f'value for "{name}" is too long')
    return options


@dataclass(slots=True)
class _Token:
    """A token that is a hit of several operands is followed by a copy for each further one."""

    type: int
    text: str
    position: int = 0
    operand: int = -1
    is_hit: bool = False
    is_copy: bool = False


def headline(
    analyzer: Analyzer, text: str, query: str, options: HeadlineOptions, on_long_word: OnLongWord
) -> str:
    """Return the headline of a document."""
    evaluator = Evaluator(items_of(query))
    tokens: list[_Token] = []
    operands = list(enumerate(evaluator.operands))[::-1]
    beginnings = tuple(each.lexeme for each in evaluator.operands)
    position = 0
    for phrase, lexemes in analyzer.phrases(text, on_long_word):
        tokens += starmap(_Token, phrase)
        position += lexemes is not None
        last, at = len(tokens) - 1, position
        for lexeme in lexemes or ():
            at += lexeme.is_next
            if not lexeme.text.startswith(beginnings):
                continue
            for number, (wanted, _, is_prefix) in operands:
                if lexeme.text.startswith(wanted) if is_prefix else lexeme.text == wanted:
                    fields = *phrase[-1], min(at, POSITION_MAX), number
                    if tokens[last].is_hit:
                        tokens.append(_Token(*fields, is_copy=True))
                    else:
                        tokens[last] = _Token(*fields, is_hit=True)
    return _Document(tokens, evaluator, options).headline()


class _Document:
    """Stretches are given by their first and last token."""

    def __init__(
        self, tokens: list[_Token], evaluator: Evaluator, options: HeadlineOptions
    ) -> None:
        self._tokens = tokens
        self._evaluator = evaluator
        self._options = options
        self._is_shown = [False] * len(tokens)
        self._words_before = [0, *accumulate([each.type not in _NO_WORDS for each in tokens])]
        self._hits_before = [0, *accumulate([each.is_hit for each in tokens])]

    def headline(self) -> str:
        options = self._options
        if options.fragments_max:
            self._choose_fragments()
        elif options.shows_all:
            self._show(0, len(self._tokens) - 1)
        else:
            self._choose_excerpt()
        if not any(self._is_shown):
            self._show(0, self._last_of(0, len(self._tokens) - 1, options.words_min))
        return "".join(self._texts())

    def _texts(self) -> Iterator[str]:
        options = self._options
        has_begun = was_shown = False
        for token, is_shown in zip(self._tokens, self._is_shown, strict=True):
            if token.is_copy:
                continue
            if is_shown and has_begun and not was_shown:
                yield options.delimiter
            has_begun, was_shown = has_begun or is_shown, is_shown
            if not is_shown or token.type in _REPEATED:
                continue
            if token.type == TAG and not options.shows_all:
                yield " "
            else:
                yield options.start + token.text + options.stop if token.is_hit else token.text

    def _show(self, first: int, last: int) -> None:
        for at in range(first, last + 1):
            self._is_shown[at] = not self._tokens[at].is_copy

    def _words(self, first: int, last: int) -> int:
        return self._words_before[last + 1] - self._words_before[first]

    def _hits(self, first: int, last: int) -> int:
        return self._hits_before[last + 1] - self._hits_before[first]

    def _last_of(self, first: int, last: int, count: int) -> int:
        """Return where a stretch has so many words, or else its end."""
        at = first - 1
        while at < last and self._words(first, at) < count:
            at += 1
        return at

    def _is_poor_end(self, at: int) -> bool:
        token = self._tokens[at]
        is_short = len(token.text.encode()) <= self._options.short_word
        return (is_short or token.type in _NO_ENDS) and not token.is_hit

    def _covers(self) -> Iterator[tuple[int, int]]:
        """Yield from each hit the shortest stretch in which the query holds, unless that is far."""
        options = self._options
        reach = max(options.words_max * 10, 100) * max(options.fragments_max, 1)
        hits = [at for at, token in enumerate(self._tokens) if token.operand >= 0]
        for number, first in enumerate(hits):
            positions: list[set[int]] = [set() for _ in self._evaluator.operands]
            for last in (hits[each] for each in range(number, len(hits))):
                if last - first >= reach:
                    break
                positions[self._tokens[last].operand].add(self._tokens[last].position)
                if self._evaluator.holds(positions):
                    yield first, last
                    break

    def _choose_excerpt(self) -> None:
        best: tuple[tuple[bool, int, bool], int, int] | None = None
        for cover in self._covers():
            first, last = self._excerpt(*cover)
            merit = last >= cover[1], self._hits(first, last), not self._is_poor_end(last)
            if best is None or merit > best[0]:
                best = merit, first, last
        if best is not None:
            self._show(*best[1:])

    def _excerpt(self, first: int, end: int) -> tuple[int, int]:
        """Cut or stretch a cover to a length between the limits, and to good ends."""
        least, most = self._options.words_min, self._options.words_max
        last = self._last_of(first, end, most)
        count = self._words(first, last)
        if count >= most:
            at = min(last + 1, end)
            while count > least and self._is_poor_end(at):
                count -= self._words(at, at)
                at = last = at - 1
            return first, last

        def is_enough(at: int) -> bool:
            count = self._words(first, last)
            return count >= most or (count >= least and not self._is_poor_end(at))

        while last + 1 < len(self._tokens) and not is_enough(last):
            last += 1
        if self._words(first, last) < least:
            while first > 0 and not is_enough(first):
                first -= 1
        return first, last

    def _choose_fragments(self) -> None:
        """Take those with the most hits, and of these the shortest."""
        pieces = [piece for cover in self._covers() for piece in self._pieces(*cover)]
        pieces.sort(key=lambda piece: piece[2:])
        taken: list[tuple[int, int]] = []
        for first, last, _, count in pieces:
            if len(taken) == self._options.fragments_max:
                break
            if all(last < start or first > end for start, end in taken):
                taken.append(self._widened(first, last, count))
                self._show(*taken[-1])

    def _pieces(self, first: int, end: int) -> Iterator[tuple[int, int, int, int]]:
        """Cut a cover into stretches between hits; each with minus its hits, and its words."""
        while first <= end:
            while first < end and not self._tokens[first].is_hit:
                first += 1
            last = self._last_of(first, end, self._options.words_max)
            hits, count = self._hits(first, last), self._words(first, last)
            if last + 1 < end:
                last += 1
                while last > first and not self._tokens[last].is_hit:
                    count -= self._words(last, last)
                    last -= 1
            else:
                last = end
            yield first, last, -hits, count
            first = last + 1

    def _widened(self, first: int, last: int, count: int) -> tuple[int, int]:
        """Add words on both sides, up to the limit and to what is shown already."""
        room = self._options.words_max - count
        start, end = first, last
        while start and self._words(start, first - 1) < room // 2 and not self._is_shown[start - 1]:
            start -= 1
        while start < first and self._is_poor_end(start):
            start += 1
        room -= self._words(start, first - 1)
        while (
            end + 1 < len(self._tokens)
            and self._words(last + 1, end) < room
            and not self._is_shown[end + 1]
        ):
            end += 1
        while end > last and self._is_poor_end(end):
            end -= 1
        return start, end

r"""Regular expressions whose classes and cases are Unicode 14's under every interpreter (ADR 0101).

``re`` takes ``\w``, ``\d``, ``\b`` and the cases from the interpreter. Such a pattern has a twin in
which all of these are spelled out as ranges. The twin is slow, so it only gets the texts that may
have a character of a later version. It also serves patterns whose words are a collation's, for
the texts with a character on which that and ``re`` disagree, such as a vowel sign or ``²``.
"""

from __future__ import annotations

import re
import unicodedata
from functools import cached_property
from re import _compiler, _constants, _parser  # type: ignore[attr-defined]
from typing import TYPE_CHECKING, Any, Final

from sql.types.characters import unicode

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    _Words = Callable[[], unicode.Ranges]

IS_NATIVE: bool = unicodedata.unidata_version == f"{unicode.VERSION}.0.0"
"""The interpreter has that version itself."""
_CLASS: Final = re.compile(r"\\[wWdDbB]")
_WORD_CLASS: Final = re.compile(r"\\[wWbB]")
_NAMING: Final = _constants.LITERAL, _constants.NOT_LITERAL, _constants.RANGE
_BASIC_MAX: Final = 0xFFFF
_BOUNDARIES: Final = {
    _constants.AT_BOUNDARY: r"(?:(?<=\w)(?!\w)|(?<!\w)(?=\w))",
    _constants.AT_NON_BOUNDARY: r"(?:(?<=\w)(?=\w)|(?<!\w)(?!\w))",
}


class PinnedRegex:
    """A pattern with its twin; the methods are those of ``re.Pattern``."""

    def __init__(self, native: re.Pattern[str], words: _Words, *, is_trusted: bool) -> None:
        """Unless it ``is_trusted``, the twin gets all texts."""
        self.pattern, self.flags = native.pattern, native.flags
        self._words = words
        self._native = native if is_trusted else self.twin

    @cached_property
    def twin(self) -> re.Pattern[str]:
        """The pattern that asks nothing of the interpreter."""
        compiled: re.Pattern[str] = _compiler.compile(*self.spelled_out())
        return compiled

    def spelled_out(self) -> tuple[Any, int]:
        """Return the twin's tree and flags."""
        parsed = _parser.parse(self.pattern, self.flags)
        parsed.state.flags &= ~re.IGNORECASE.value
        _spell_out(parsed, self._words, any_case=bool(self.flags & re.IGNORECASE))
        return parsed, parsed.state.flags

    def _for(self, text: str) -> re.Pattern[str]:
        if text.isascii() or unicode.is_settled(text, self._words):
            return self._native
        return self.twin

    def search(self, text: str, start: int = 0) -> re.Match[str] | None:
        """Return the first match at or after ``start``."""
        return (self._native if text.isascii() else self._for(text)).search(text, start)

    def match(self, text: str, start: int = 0) -> re.Match[str] | None:
        """Return a match at ``start``."""
        return self._for(text).match(text, start)

    def fullmatch(self, text: str, start: int, end: int) -> re.Match[str] | None:
        """Return a match from ``start`` to ``end``."""
        return self._for(text).fullmatch(text, start, end)

    def finditer(self, text: str, start: int = 0) -> Iterator[re.Match[str]]:
        """Yield all matches at or after ``start``."""
        return self._for(text).finditer(text, start)

    def sub(self, replace: Callable[[re.Match[str]], str], text: str, count: int = 0) -> str:
        """Replace the first ``count`` matches, or all."""
        return self._for(text).sub(replace, text, count)


def pinned(
    pattern: str, flags: int = 0, *, words: _Words = unicode.word_characters
) -> re.Pattern[str] | PinnedRegex:
    """Compile a pattern, in which only back references set flags of case. Raises ``re.error``."""
    native = re.compile(pattern, flags)
    any_case = bool(flags & re.IGNORECASE)
    if flags & re.ASCII or not (any_case or _CLASS.search(pattern)):
        return native
    words = words if _WORD_CLASS.search(pattern) else unicode.word_characters
    # A new character in the pattern may be the other case of an old one in a text. And ``re``
    # has not always found the cases of characters beyond the basic plane.
    if (
        any_case
        and not (pattern.isascii() and "\\U" not in pattern)
        and _is_new(_parser.parse(pattern, flags))
    ):
        return PinnedRegex(native, words, is_trusted=False)
    if IS_NATIVE and words is unicode.word_characters:
        return native
    return PinnedRegex(native, words, is_trusted=True)


def _is_new(tree: Any) -> bool:
    """Tell whether a tree of ``re``, or a part of one, may name a character of a later version."""
    if not isinstance(tree, _parser.SubPattern | tuple | list):
        return False
    if isinstance(tree, tuple) and tree and any(tree[0] is each for each in _NAMING):
        first, last = tree[1] if tree[0] is _constants.RANGE else (tree[1], tree[1])
        return last > _BASIC_MAX or not unicode.is_settled(
            "".join(map(chr, range(first, last + 1)))
        )
    return any(map(_is_new, tree))


def _spell_out(tree: Any, words: _Words, *, any_case: bool) -> None:
    """Change a tree of ``re``, or a part of one, in place."""
    if isinstance(tree, _parser.SubPattern):
        tree.data = [_item(tree.state, item, words, any_case=any_case) for item in tree.data]
    elif isinstance(tree, tuple | list):
        for part in tree:
            _spell_out(part, words, any_case=any_case)


def _item(state: Any, item: tuple[Any, Any], words: _Words, *, any_case: bool) -> tuple[Any, Any]:
    operation, argument = item
    if operation is _constants.IN:
        return operation, _set(argument, words, any_case=any_case)
    if any_case and operation in (_constants.LITERAL, _constants.NOT_LITERAL):
        negation = [(_constants.NEGATE, None)] * (operation is _constants.NOT_LITERAL)
        return _constants.IN, _set(
            [*negation, (_constants.LITERAL, argument)], words, any_case=True
        )
    if any_case and operation is _constants.GROUPREF:
        reference = _parser.SubPattern(state, [(operation, argument)])
        return _constants.SUBPATTERN, (None, re.IGNORECASE.value, 0, reference)
    if operation is _constants.AT and argument in _BOUNDARIES:
        operation, argument = _parser.parse(_BOUNDARIES[argument])[0]
    _spell_out(argument, words, any_case=any_case)
    return operation, argument


def _set(items: list[tuple[Any, Any]], words: _Words, *, any_case: bool) -> list[tuple[Any, Any]]:
    """Return the items of a bracket expression with ranges for its classes and cases."""
    kept: list[tuple[Any, Any]] = []
    classes: list[tuple[int, int]] = []
    ranges: list[tuple[int, int]] = []
    for operation, argument in items:
        if operation is _constants.LITERAL:
            ranges.append((argument, argument))
        elif operation is _constants.RANGE:
            ranges.append(argument)
        elif operation is _constants.CATEGORY and (found := _class(argument, words)):
            classes += found
        else:
            kept.append((operation, argument))
    if any_case:
        ranges += unicode.other_cases(unicode.joined(ranges))
    return kept + [(_constants.RANGE, each) for each in unicode.joined(ranges + classes)]


def _class(name: Any, words: _Words) -> unicode.Ranges:
    """Return the characters of a class; none for the spaces, which no version has changed."""
    if name in (_constants.CATEGORY_WORD, _constants.CATEGORY_NOT_WORD):
        ranges = words()
    elif name in (_constants.CATEGORY_DIGIT, _constants.CATEGORY_NOT_DIGIT):
        ranges = unicode.of_category("Nd")
    else:
        return ()
    if name in (_constants.CATEGORY_WORD, _constants.CATEGORY_DIGIT):
        return ranges
    return unicode.complement(ranges)

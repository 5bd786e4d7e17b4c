"""LIKE and searches for substrings under a nondeterministic collation.

Equal texts may differ in length there, so each place is tried with each length that could match.

Source: PostgreSQL docs, "LIKE", "Nondeterministic Collations".
"""

import re
from collections.abc import Iterator
from itertools import compress, count
from typing import Final

from sql.errors import InvalidEscapeSequence, InvalidParameterValue
from sql.functions.context import ExecutionContext, check_buffer
from sql.types.array import ArrayValue
from sql.types.collated import CollationKey
from sql.types.locales.names import Locale
from sql.types.memory_check import UNCOUNTED_CHARACTERS_MAX, ask_for

_LIKE_PART: Final = re.compile(r"(?:[^%_\\]|\\.)+|.", re.DOTALL)
_ESCAPED: Final = re.compile(r"\\(.)", re.DOTALL)
_CONTRACTION_BYTES_MAX: Final = 8
"""By so much the first level of a key may shrink when more characters follow."""


def _first_level(key: bytes) -> int:
    return len(key.partition(b"\x01")[0])


class Searches:
    """The functions that look into texts, under one locale; each has its name in SQL."""

    def __init__(self, locale: Locale) -> None:
        self._key = CollationKey(locale, None)

    def _ends(self, text: str, start: int, wanted: bytes) -> Iterator[int]:
        """Yield where the substrings end that begin at a place and have a key."""
        longest = _first_level(wanted) + _CONTRACTION_BYTES_MAX
        for end in range(start, len(text) + 1):
            key = self._key(text[start:end])
            if key == wanted:
                yield end
            elif _first_level(key) > longest:
                return

    def _matches(self, text: str, sought: str) -> Iterator[tuple[int, int]]:
        """Yield the start and the end of each match, which is as long as it can be."""
        wanted, start = self._key(sought), 0
        while sought and start < len(text):
            end = max(self._ends(text, start, wanted), default=start)
            if end > start:
                yield start, end
            start = max(end, start + 1)

    def _split(self, text: str, delimiter: str) -> list[str]:
        edges = [0, *(edge for match in self._matches(text, delimiter) for edge in match), None]
        return [text[start:end] for start, end in zip(edges[::2], edges[1::2], strict=True)]

    def like(self, text: str, pattern: str) -> bool:
        """Match what stands between wildcards as a whole; ``_`` is always one character."""
        if len(text) > UNCOUNTED_CHARACTERS_MAX:
            ask_for(2 * len(text), by_ceiling=True)
        reached = bytearray(b"\1")  # For each place, whether the pattern so far can end there.
        for part in _LIKE_PART.findall(pattern):
            if part == "%":
                reached = reached[: reached.index(1)].ljust(len(text) + 1, b"\1")
            elif part == "_":
                reached.insert(0, 0)
                del reached[len(text) + 1 :]
            elif part == "\\":
                raise InvalidEscapeSequence("LIKE pattern must not end with escape character")
            else:
                wanted = self._key(_ESCAPED.sub(r"\1", part))
                starts, reached = compress(count(), reached), bytearray(len(text) + 1)
                for at in starts:
                    for end in self._ends(text, at, wanted):
                        reached[end] = 1
            if 1 not in reached:
                break
        return 1 in reached[len(text) :]

    def notlike(self, text: str, pattern: str) -> bool:
        """Negate ``like``."""
        return not self.like(text, pattern)

    def strpos(self, text: str, sought: str) -> int:
        """Return the place of the first match, from 1; 0 without one."""
        return next((start + 1 for start, _ in self._matches(text, sought)), 0) if sought else 1

    def replace(self, context: ExecutionContext, text: str, old: str, new: str) -> str:
        """Replace each match."""
        parts = self._split(text, old)
        check_buffer(size := len(text) + len(parts) * len(new))
        context.memory.check(size)
        return new.join(parts)

    def split_part(self, text: str, delimiter: str, field: int) -> str:
        """Return one part, counted from the end if ``field`` is negative."""
        if field == 0:
            raise InvalidParameterValue("field position must not be zero")
        parts = self._split(text, delimiter)
        return parts[field - (field > 0)] if abs(field) <= len(parts) else ""

    def string_to_table(
        self, text: str | None, delimiter: str | None, null: str | None = None
    ) -> Iterator[str | None]:
        """Yield the parts, or without a delimiter the characters."""
        if text:
            for part in text if delimiter is None else self._split(text, delimiter):
                yield None if null is not None and self._key(part) == self._key(null) else part

    def string_to_array(self, text: str | None, *rest: str | None) -> ArrayValue | None:
        """Return the same as an array."""
        return None if text is None else ArrayValue(tuple(self.string_to_table(text, *rest)))

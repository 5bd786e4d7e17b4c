"""Characters as Unicode 14 has them, whichever version the interpreter knows (ADR 0101).

Whatever can reach a stored key asks here, and not ``str``, ``unicodedata`` or ``re``.
A character of a later version is unassigned: it is no letter, and has no case or decomposition.
The tables are read when the first text beyond ASCII needs them.

Source: The Unicode Standard, "Default Case Algorithms"; "Unicode Character Encoding Stability
Policies".
"""

from __future__ import annotations

import re
import sys
import unicodedata
from bisect import bisect_left, bisect_right
from functools import cache
from itertools import groupby
from typing import TYPE_CHECKING, Final, Literal

from sql.types.characters import unicode_table as table

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

VERSION: Final = 14
Ranges = tuple[tuple[int, int], ...]
"""Of codes, each with its last one."""
NormalForm = Literal["NFC", "NFD", "NFKC", "NFKD"]
_SIGMA: Final = re.compile("\u03a3")
_BASIC_MAX: Final = 0xFFFF
_GREEK_EXTENDED: Final = range(0x1F00, 0x2000)
_PICTOGRAPHS: Final = 0x1F300, 0x1F64F
"""All are assigned, and none is a letter."""


@cache
def _runs(written: str) -> tuple[list[int], list[str]]:
    pairs = [each.split(":") for each in written.split()]
    return [int(first, 16) for first, _ in pairs], [value for _, value in pairs]


def _value(written: str, char: str) -> str:
    firsts, values = _runs(written)
    return values[bisect_right(firsts, ord(char)) - 1]


def _ranges(written: str, is_wanted: Callable[[str], bool]) -> Ranges:
    firsts, values = _runs(written)
    runs = zip(firsts, [*firsts[1:], sys.maxunicode + 1], values, strict=True)
    return joined((first, end - 1) for first, end, value in runs if is_wanted(value))


def joined(ranges: Iterable[tuple[int, int]]) -> Ranges:
    """Return ranges in order, and as one where they touch."""
    found: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if found and first <= found[-1][1] + 1:
            found[-1] = found[-1][0], max(last, found[-1][1])
        else:
            found.append((first, last))
    return tuple(found)


def complement(ranges: Iterable[tuple[int, int]]) -> Ranges:
    """Return all other characters."""
    ordered = joined(ranges)
    firsts = [0, *(last + 1 for _, last in ordered)]
    lasts = [*(first - 1 for first, _ in ordered), sys.maxunicode]
    return tuple((first, last) for first, last in zip(firsts, lasts, strict=True) if first <= last)


def without(ranges: Ranges, others: Ranges) -> Ranges:
    """Return the characters that are not among ``others``."""
    return complement(complement(ranges) + others)


def members(ranges: Ranges) -> str:
    """Return ranges as they stand in the brackets of a regular expression."""
    return "".join(f"\\U{first:08x}-\\U{last:08x}" for first, last in ranges)


# Classes


def category(char: str) -> str:
    """Return the general category, such as "Lu"."""
    return _value(table.CATEGORIES, char)


def combining(char: str) -> int:
    """Return the canonical combining class, which never changes once it is assigned."""
    return 0 if category(char) == "Cn" else unicodedata.combining(char)


@cache
def of_category(prefix: str) -> Ranges:
    """Return the characters whose category begins so."""
    return _ranges(table.CATEGORIES, lambda value: value.startswith(prefix))


@cache
def of_case(letters: str) -> Ranges:
    """Return the characters of some cases: "u" is upper, "l" lower and "t" title case."""
    return _ranges(table.CASES, lambda value: value[0] in letters)


@cache
def word_characters() -> Ranges:
    r"""Return what Python's ``\w`` matches."""
    return joined((*of_category("L"), *_ranges(table.NUMBERS, "1".__eq__), (ord("_"), ord("_"))))


@cache
def libc_word_characters() -> Ranges:
    """Return the C library's letters and digits, and the underscore."""
    others = _ranges(table.OTHER_LETTERS, "1".__eq__)
    numbers = (*of_category("Nd"), *of_category("Nl"))
    return joined((*of_category("L"), *numbers, *others, (ord("_"), ord("_"))))


@cache
def _unsettled(words: Callable[[], Ranges]) -> re.Pattern[str]:
    own, pythons = words(), word_characters()
    unsure = of_category("Cn") + without(own, pythons) + without(pythons, own)
    basic = [each for each in unsure if each[1] <= _BASIC_MAX]
    # A class with few ranges beyond the basic plane is tested in constant time.
    beyond = (_BASIC_MAX + 1, _PICTOGRAPHS[0] - 1), (_PICTOGRAPHS[1] + 1, sys.maxunicode)
    return re.compile(f"[{members((*basic, *beyond))}]")


def is_settled(text: str, words: Callable[[], Ranges] = word_characters) -> bool:
    """Tell quickly that no later version has added any of a text's characters; False if unsure.

    Python must also agree with ``words`` on which of them belong to words.
    """
    return text.isascii() or _unsettled(words).search(text) is None


# Cases


@cache
def _mapping(*written: str) -> dict[int, str]:
    pairs = [each.split(":") for each in " ".join(written).split()]
    return {
        int(code, 16): "".join([chr(int(each, 16)) for each in to.split("+")]) for code, to in pairs
    }


@cache
def _one_to_one(written: str) -> dict[int, str]:
    # ``translate`` is slow at what it does not find, so the usual alphabets are there whole.
    usual = {code: chr(code) for code in range(0x530)}
    single = {code: to for code, to in _mapping(written).items() if len(to) == 1}
    if written is table.LOWER:
        return usual | single | {ord("\u0130"): "i"}
    # The capital of a letter with an iota below is two letters, or the one of its title case.
    titles = _mapping(table.TITLE).items()
    iotas = {code: to for code, to in titles if code in _GREEK_EXTENDED and len(to) == 1}
    return usual | single | iotas


def lower(text: str) -> str:
    """Return the lower case, one character for each."""
    return text.lower() if text.isascii() else text.translate(_one_to_one(table.LOWER))


def upper(text: str) -> str:
    """Return the upper case, one character for each."""
    return text.upper() if text.isascii() else text.translate(_one_to_one(table.UPPER))


def full_lower(text: str) -> str:
    """Return the lower case, which may be longer, and has a final sigma at the end of a word."""
    if text.isascii():
        return text.lower()

    def is_cased(places: range) -> bool:
        cases = (_value(table.CASES, text[at]) for at in places)
        return next((case for case in cases if not case.endswith("i")), "-") != "-"

    def sigma(found: re.Match[str]) -> str:
        before, behind = range(found.start() - 1, -1, -1), range(found.end(), len(text))
        return "\u03c2" if is_cased(before) and not is_cased(behind) else found[0]

    return _SIGMA.sub(sigma, text).translate(_mapping(table.LOWER))


def full_upper(text: str) -> str:
    """Return the upper case, which may be longer."""
    return text.upper() if text.isascii() else text.translate(_mapping(table.UPPER))


def full_title(text: str) -> str:
    """Return the title case of a word's first letter, and the lower case of the rest."""
    return text[:1].translate(_mapping(table.UPPER, table.TITLE)) + full_lower(text[1:])


def full_fold(text: str) -> str:
    """Fold the case, which may be longer. Later versions fold assigned characters alike."""
    if is_settled(text):
        return text.casefold()
    parts = _unassigned().split(text)
    parts[::2] = map(str.casefold, parts[::2])
    return "".join(parts)


def fold(text: str) -> str:
    """Fold the case, one character for each."""
    return text.lower() if text.isascii() else "".join(map(_folded, text))


def _folded(char: str) -> str:
    return next(each for each in (full_fold(char), full_lower(char), char) if len(each) == 1)


@cache
def _case_groups() -> tuple[list[int], list[list[int]]]:
    """Return the codes that have a case in order, and for each all that are the same letter."""
    codes = sorted(_mapping(table.LOWER, table.UPPER))
    letters = [full_upper(full_lower(chr(code))[0]) for code in codes]
    groups: dict[str, list[int]] = {}
    for code, letter in zip(codes, letters, strict=True):
        groups.setdefault(letter, []).append(code)
    return codes, [groups[letter] for letter in letters]


def other_cases(ranges: Ranges) -> Ranges:
    """Return the characters that a match in any case takes for some of these."""
    codes, groups = _case_groups()
    return joined(
        (code, code)
        for first, last in ranges
        for group in groups[bisect_left(codes, first) : bisect_right(codes, last)]
        for code in group
    )


# Normalization


@cache
def _unassigned() -> re.Pattern[str]:
    return re.compile(f"([{members(of_category('Cn'))}]+)")


def is_assigned(text: str) -> bool:
    """Tell whether all characters are assigned."""
    return is_settled(text) or _unassigned().search(text) is None


_UNSORTED_MAX: Final = 2000
"""The library sorts combining marks by insertion, which takes minutes for a million in a row."""


@cache
def _many_marks() -> re.Pattern[str]:
    marks = members(of_category("Mn")) + members(of_category("Mc"))
    return re.compile(f"[{marks}\uff9e\uff9f]{{64,}}")  # The last two decompose to marks.


def _sorted_marks(form: NormalForm, marks: str) -> str:
    decomposed = "".join(
        [unicodedata.normalize("NFKD" if "K" in form else "NFD", m) for m in marks]
    )
    runs = groupby(decomposed, lambda each: unicodedata.combining(each) > 0)
    return "".join([each for _, run in runs for each in sorted(run, key=unicodedata.combining)])


def normalize(form: NormalForm, text: str) -> str:
    """Return a normal form. That of assigned characters is the same in every later version."""
    if len(text) > _UNSORTED_MAX and not text.isascii():
        text = _many_marks().sub(lambda marks: _sorted_marks(form, marks[0]), text)
    if is_settled(text):
        return unicodedata.normalize(form, text)
    parts = _unassigned().split(text)
    parts[::2] = [unicodedata.normalize(form, part) for part in parts[::2]]
    return "".join(parts)

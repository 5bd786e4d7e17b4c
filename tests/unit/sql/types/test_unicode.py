"""Our Unicode is version 14, and is what the interpreter has for the characters of that version."""

from __future__ import annotations

import random
import re
import sys
import unicodedata
import zlib

import pytest

from sql.functions.regex.unicode import IS_NATIVE, PinnedRegex
from sql.types.characters import unicode, unicode_table

CHANGED_LATER = "\u019b\u0264\U0001171e"
"""Two letters have got capitals, and a mark another category."""


def assigned() -> str:
    ranges = (each for major in "LMNPSZ" for each in unicode.of_category(major))
    codes = (code for first, last in ranges for code in range(first, last + 1))
    return "".join(char for char in map(chr, sorted(codes)) if char not in CHANGED_LATER)


def test_the_table_never_changes() -> None:
    names = "CATEGORIES", "CASES", "NUMBERS", "LOWER", "UPPER", "TITLE"
    items = " ".join(getattr(unicode_table, name) for name in names).split()
    assert zlib.crc32(" ".join(items).encode()) == 327254302
    assert zlib.crc32(" ".join(unicode_table.OTHER_LETTERS.split()).encode()) == 1122922630


@pytest.mark.thorough
def test_each_character_is_as_the_interpreter_has_it() -> None:
    for char in map(chr, range(sys.maxunicode + 1)) if IS_NATIVE else assigned():
        assert unicode.category(char) == unicodedata.category(char), ascii(char)
    for char in assigned():
        ours = unicode.full_lower(char), unicode.full_upper(char), unicode.full_title(char)
        assert ours == (char.lower(), char.upper(), char.title()), ascii(char)
        for text in (f"a{char}\u03a3", f"{char}\u03a3", f"a\u03a3{char}", f"a\u03a3{char}a"):
            assert unicode.full_lower(text) == text.lower(), ascii(text)


@pytest.mark.thorough
def test_twins_know_the_classes_and_cases_that_re_does() -> None:
    text = assigned()
    for pattern in (r"\w+", r"\W+", r"\d+", r"[^\W\d_]+", r"\b."):
        native = re.compile(pattern)
        assert PinnedRegex(native, unicode.word_characters, is_trusted=False).twin.findall(
            text
        ) == native.findall(text)
    assert re.findall(r"\s", text) == [c for c in text if unicode.category(c).startswith("Z")]
    cased = "".join(char for char in text if char.lower() != char or char.upper() != char)
    for char in cased:
        native = re.compile(char, re.IGNORECASE)
        twin = PinnedRegex(native, unicode.word_characters, is_trusted=False).twin
        assert twin.findall(cased) == native.findall(cased), ascii(char)


def test_twins_match_as_their_patterns_do() -> None:
    seed = 101
    print(f"seed {seed}")
    rng = random.Random(seed)
    atoms = [
        "k",
        "ß",
        "[^\u03c3]",
        "[\u0430-я]",
        r"\d",
        "[^K-Sé]",
        r"(?<=\W)",
        r"(s|Ж)\1?",
        "(?!é)",
        r"\b",
    ]
    for _ in range(20):
        native = re.compile("".join(rng.choices(atoms, k=2)), rng.choice([0, re.IGNORECASE]))
        twin = PinnedRegex(native, unicode.word_characters, is_trusted=False).twin
        text = "".join(rng.choices("kK\u212aßẞ\u03c3ςΣжЖsS\u017féÉ٣ -", k=300))
        assert twin.findall(text) == native.findall(text), native

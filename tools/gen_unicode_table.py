"""Write sql/types/characters/unicode_table.py: the properties of characters in Unicode 14 (ADR 0101).

    python3.11 tools/gen_unicode_table.py

Python 3.11 and glibc 2.36 have that version. Stored keys depend on the table, so it must never follow a later one.
"""

import ctypes
import itertools
import locale
import platform
import sys
import textwrap
import unicodedata
from collections.abc import Callable
from pathlib import Path

TARGET = Path(__file__).parent.parent / "sql/types/characters/unicode_table.py"
CHARACTERS = "".join(map(chr, range(sys.maxunicode + 1)))
_HEAD = '''"""Properties of characters in the Unicode Character Database 14.0.0, in hexadecimal.

Written by tools/gen_unicode_table.py. The data is copyright Unicode, Inc., under the Unicode License.
"""

from typing import Final
'''


def runs(value_of: Callable[[str], object]) -> list[str]:
    """Return the first code and the value of each run of characters that have the same."""
    groups = itertools.groupby(CHARACTERS, value_of)
    return [f"{ord(next(members)):x}:{value}" for value, members in groups]


def changes(change: Callable[[str], str], usual: Callable[[str], str] = str) -> list[str]:
    """Return each character that a mapping treats unusually, with what it becomes."""
    return [
        f"{ord(char):x}:{'+'.join(f'{ord(each):x}' for each in change(char))}"
        for char in CHARACTERS
        if change(char) != usual(char)
    ]


def kind(char: str) -> str:
    """Return whether a character is in upper or lower case, or is passed over before a sigma."""
    is_ignored = f"a{char}\u03a3".lower()[-1] != f"{char}\u03a3".lower()[-1]
    case = "u" if char.isupper() else "l" if char.islower() else "t" if char.istitle() else "-"
    return case + "i" * is_ignored


def other_letters() -> list[str]:
    """Return the runs of marks and symbols that are Alphabetic, which Python does not tell."""
    assert platform.libc_ver() == ("glibc", "2.36"), "this needs glibc 2.36"
    locale.setlocale(locale.LC_CTYPE, "C.UTF-8")
    is_letter = ctypes.CDLL(None).iswalpha
    return runs(lambda c: int(unicodedata.category(c)[0] in "MS" and is_letter(ord(c)) != 0))


def source() -> str:
    """Return the module's text."""
    assert unicodedata.unidata_version == "14.0.0", "this needs Python 3.11"
    tables = {
        "CATEGORIES": (runs(unicodedata.category), "The first code of each run, and its category."),
        "CASES": (runs(kind), "Runs of upper, lower, title or no case; i if case-ignorable."),
        "NUMBERS": (
            runs(lambda char: int(char.isalnum() and not char.isalpha())),
            "Runs: 1 for what is no letter, but has a numeric value.",
        ),
        "LOWER": (changes(str.lower), "Full mappings."),
        "UPPER": (changes(str.upper), "Full mappings."),
        "TITLE": (changes(str.title, str.upper), "Where it is not the upper case."),
        "OTHER_LETTERS": (other_letters(), "Runs: 1 for marks and symbols that are Alphabetic."),
    }
    parts = [_HEAD]
    for name, (items, meaning) in tables.items():
        lines = textwrap.fill(" ".join(items), 100, break_on_hyphens=False)
        parts.append(f'{name}: Final = """\n{lines}\n"""\n"""{meaning}"""\n')
    return "\n".join(parts)


if __name__ == "__main__":
    TARGET.write_text(source())

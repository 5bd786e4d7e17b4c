"""Tells which characters a regular expression of an earlier release treats otherwise (ADR 0134)."""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from sql.functions.regex.cases import has_odd_case
from sql.functions.regex.classes import Classes
from sql.functions.regex.translate import RegexFlags, compile_regex
from sql.types.characters import unicode

_CLASS: Final = re.compile(
    r"\\[dswmy]|\[:(?:alnum|alpha|digit|graph|lower|print|punct|space|upper|word|<|>):\]",
    re.IGNORECASE | re.ASCII,
)
_WORD_BOUNDS: Final = (r"\m", r"\y", "[:<:]", "[:>:]")
_ANY_CASE: Final = re.compile(r"\b[gimnpqswx]*i[gimnpqswx]*['\")]|~\*")
_ANSWERS_MAX: Final = 1 << 14


def has_changed_class(text: str, patterns: str, providers: Iterable[Classes]) -> bool:
    """Tell whether a character, in any case, has entered or left a class that ``patterns`` name."""
    names = {r"\w" if n in _WORD_BOUNDS else n for n in map(str.lower, _CLASS.findall(patterns))}
    own = "".join(set(text))
    chars = set(own + unicode.lower(own) + unicode.upper(own))
    any_case = _ANY_CASE.search(patterns) is not None
    tests = [f"[{each}]" for each in names]
    if any_case:
        tests += [f"(?i)[{each}]" for each in names & {"[:lower:]", "[:upper:]"}]
    for classes in providers:
        if any_case and classes != "ascii" and any(map(has_odd_case, set(patterns))):
            return True
        lost_cases = classes == "ascii" and any_case
        if lost_cases and any(unicode.has_case(each) for each in own if not each.isascii()):
            return True
        if any(_has_moved(char, test, classes) for test in tests for char in chars):
            return True
    return False


@lru_cache(_ANSWERS_MAX)
def _has_moved(char: str, pattern: str, classes: Classes) -> bool:
    now = compile_regex(pattern, RegexFlags(classes=classes))
    earlier = compile_regex(pattern, RegexFlags(classes="earlier"))
    return (now.search(char) is None) != (earlier.search(char) is None)

"""Regular expressions mean the same on every supported Python.

Before 3.11.5, as in Debian 12, a group with a possessive quantifier keeps the text that its last,
failed repetition has read (CPython's issue 106052). An atomic group gives that text back.
"""

import re

import pytest

from tests.lib.repository import python_files, text_of

_POSSESSIVE_END = re.compile(r"\)(?:[*+?]|\{+[\d,]+\}+)\+")
_TOKEN = re.compile(r"\\.|\[\^?\]?(?:[^\]\\]|\\.)*\]|[()]")


def unsafe_groups(line):
    """Yield where each possessive group starts that is not atomic; 0 for one of an earlier line."""
    starts = []
    for token in _TOKEN.finditer(line):
        if token[0] == "(":
            starts.append(token.start())
        elif token[0] == ")":
            start = starts.pop() if starts else 0
            if _POSSESSIVE_END.match(line, token.start()) and not line.startswith("(?>", start):
                yield start


def test_possessive_groups_are_atomic():
    found = [
        f"{name}: {line.strip()}"
        for name in python_files("nodedb", "sql", "cluster")
        if _POSSESSIVE_END.search(text_of(name))
        for line in text_of(name).splitlines()
        if list(unsafe_groups(line))
    ]
    assert found == []


@pytest.mark.parametrize(
    ("pattern", "starts"),
    [(r"a(?:,[^)]+)*+", [1]), (r"(?>,(a|\)){2,}+)++", [4]), (r"(?>a)?+(?:b)*\)++", [])],
)
def test_an_unsafe_group_is_found(pattern, starts):
    assert list(unsafe_groups(pattern)) == starts

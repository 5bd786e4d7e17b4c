"""Patterns answer in linear time where they fail, and as before everywhere else.

A test here that does not end has found a pattern that can stop a node.
"""

from __future__ import annotations

import random
import re
from itertools import product

import pytest

from sql.functions.regex.guard import GuardedRegex, guarded
from sql.functions.regex.translate import compile_regex
from sql.functions.texts.patterns import like, regex_matches

ATOMS = ("a", "b", "c", "[ab]", "[^a]", ".", "^", "$", "", "(?m:^)", "(?m:$)", "(?s:.)", "(?i:a)")
QUANTIFIERS = ("*", "+", "?", "{2}", "{1,3}", "*?", "{0,20}")


def _pattern(rng: random.Random, depth: int = 0) -> str:
    kind = rng.randrange(8 if depth < 3 else 3)
    if kind < 3:
        return rng.choice(ATOMS)
    if kind < 5:
        return _pattern(rng, depth + 1) + _pattern(rng, depth + 1)
    if kind < 7:
        return f"(?:{_pattern(rng, depth + 1)}){rng.choice(QUANTIFIERS)}"
    return f"({_pattern(rng, depth + 1)}|{_pattern(rng, depth + 1)}){rng.choice(('', '(?=a)'))}"


@pytest.mark.parametrize("seed", range(4))
def test_the_automaton_never_denies_a_match(seed: int) -> None:
    rng = random.Random(seed)
    denied = 0
    for _ in range(300):
        pattern = re.compile(_pattern(rng), rng.choice((0, re.MULTILINE, re.DOTALL, re.IGNORECASE)))
        regex = guarded(pattern)
        if not isinstance(regex, GuardedRegex):
            continue
        regex._length_max = -1  # Ask the automaton every time.
        for _ in range(5):
            text = "".join(rng.choice("abcA\n") for _ in range(rng.randrange(9)))
            found = [match.span() for match in pattern.finditer(text)]
            assert [match.span() for match in regex.finditer(text)] == found, (pattern, text)
            marked = pattern.sub(lambda match: f"<{match[0]}>", text)
            assert regex.sub(lambda match: f"<{match[0]}>", text) == marked, (pattern, text)
            denied += not found and not regex._may_match(text, 0)
    assert denied


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("^(a|aa)+$b", "a" * 200),
        ("^(a+)+$", "a" * 5000 + "b"),
        (r"^(\w+\s?)*$", "word " * 500 + "!"),
        ("(.*),(.*),(.*),(.*)x", "a," * 2000),
        ("(x+x+)+y", "x" * 3000),
        pytest.param("[0-9]+x", "7" * 2_000_000, id="from each place"),
    ],
)
def test_hopeless_searches_end(pattern: str, text: str) -> None:
    assert not regex_matches(text, pattern)


def test_plain_patterns_stay_as_they_are() -> None:
    assert isinstance(compile_regex("^ab+c"), re.Pattern)
    assert isinstance(compile_regex("ab+"), re.Pattern)


def _like(value: str, pattern: str) -> bool:
    if not pattern:
        return not value
    if pattern[0] == "%":
        return any(_like(value[at:], pattern[1:]) for at in range(len(value) + 1))
    return bool(value) and pattern[0] in ("_", value[0]) and _like(value[1:], pattern[1:])


def test_like_agrees_with_its_definition() -> None:
    values = ("", "a", "b", "ab", "ba", "aab", "abab", "bbab", "aaaa", "abba\n", "baab")
    for length in range(5):
        for pattern in map("".join, product("ab%_", repeat=length)):
            for value in values:
                assert bool(like(value, pattern)) == _like(value, pattern), (value, pattern)


def test_like_does_not_go_back() -> None:
    assert not like("a" * 100_000, "%a%a%a%a%a%a%b")
    assert like("a" * 100_000 + "b", "%a%a%a%_a%a%a%b")

"""Which of the possible matches of a regular expression is taken."""

import pytest

from sql.functions.regex.translate import RegexFlags, compile_matcher


@pytest.mark.parametrize(
    ("pattern", "text", "groups"),
    [
        ("(on|one)", "one", ("one",)),
        (r"(\d+|\d+:\d+)", "7:30", ("7:30",)),
        (r"(\w*?)(\d+)", "ab12", ("ab", "1")),
        (r"(\w*?)(\d+)$", "ab12", ("ab", "12")),
        (r"(\w*)(\d*?)", "ab12", ("ab12", "")),
        (r"(x)|(\w+)", "xy", (None, "xy")),
    ],
)
def test_length_follows_the_whole_pattern(
    pattern: str, text: str, groups: tuple[str | None, ...]
) -> None:
    match = compile_matcher(pattern).search(text)
    assert match is not None
    assert match.groups() == groups


@pytest.mark.parametrize("pattern", ["a+b", "ab|cd+", "on|one", "^[a-z]{2,3}(x|y)?$", "a(?=b|bc)"])
def test_common_patterns_cost_no_second_look(pattern: str) -> None:
    assert compile_matcher(pattern).is_plain


def test_after_an_empty_match_the_search_goes_on_from_the_next_character() -> None:
    matches = compile_matcher("a*?", RegexFlags()).finditer("aa")
    assert [match.span() for match in matches] == [(0, 0), (1, 1), (2, 2)]

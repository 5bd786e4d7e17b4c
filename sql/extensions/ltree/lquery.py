"""The type lquery: a pattern for whole paths. A datum is its output text, on disk too.

Source: PostgreSQL docs, "ltree", "Definitions".
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from sql.errors import ProgramLimitExceeded, SqlSyntaxError
from sql.extensions.ltree.paths import (
    LEVELS_MAX,
    check_count,
    check_label,
    label_end,
    labels_of,
    syntax_error,
)
from sql.extensions.ltree.words import LabelWord, read_word
from sql.types.text_cache import text_cache

_SHORT_CHARACTERS_MAX: Final = 500
_OPEN_LEVELS_MAX: Final = 2
_COUNT: Final = re.compile(r"\{(?:(?=[0-9,])([0-9]*)(?:(,)([0-9]*))?(\})?)?")


class QueryLevel(NamedTuple):
    """From ``low`` to ``high`` labels, each like one of ``words``; any if there are none."""

    words: tuple[LabelWord, ...]
    is_negated: bool
    low: int
    high: int
    has_count: bool

    def __str__(self) -> str:
        """Write it as in a query."""
        text = "!" * self.is_negated + "|".join(map(str, self.words)) or "*"
        is_unlimited = self.high == LEVELS_MAX
        if not self.has_count or (not self.words and is_unlimited and not self.low):
            return text
        if self.low == self.high:
            return f"{text}{{{self.low}}}"
        return f"{text}{{{self.low or ''},{'' if is_unlimited else self.high}}}"


def read_lquery(text: str) -> str:
    """Return the datum; 42601, 42622 for a long label, 54000 for large numbers."""
    return ".".join(map(str, levels_of(text)))


def levels_of(text: str) -> list[QueryLevel]:
    """Parse a pattern."""
    check_count(text.count(".") + 1, "lquery items")
    levels: list[QueryLevel] = []
    at = 0
    while True:
        if text.startswith("*", at):
            level, at = (
                QueryLevel((), is_negated=False, low=0, high=LEVELS_MAX, has_count=False),
                at + 1,
            )
        else:
            level, at = _read_words(text, at)
        if count := _COUNT.match(text, at):
            level, at = _counted(level, count), count.end()
        levels.append(level)
        if at == len(text):
            return levels
        if text[at] != ".":
            raise syntax_error("lquery", text, at)
        at += 1


def _read_words(text: str, at: int) -> tuple[QueryLevel, int]:
    is_negated = text.startswith("!", at)
    at += is_negated
    words: list[LabelWord] = []
    while True:
        start, end = at, label_end(text, at)
        if end == start and (words or not is_negated):
            raise syntax_error("lquery", text, end)
        word, at = read_word(text, start, end)
        if text[at : at + 1] not in ("", ".", "|", "{"):
            raise syntax_error("lquery", text, at)
        if end == start:
            raise SqlSyntaxError(
                f"lquery syntax error at character {end + 1}",
                detail="Empty labels are not allowed.",
            )
        check_label(start, end)
        words.append(word)
        if not text.startswith("|", at):
            return QueryLevel(tuple(words), is_negated, 1, 1, has_count=False), at
        at += 1


def _counted(level: QueryLevel, count: re.Match[str]) -> QueryLevel:
    low = _limit("Low", count, 1) if count[1] else 0
    high = _limit("High", count, 3) if count[3] else LEVELS_MAX if count[2] else low
    if low > high:
        raise SqlSyntaxError(
            "lquery syntax error",
            detail=f"Low limit ({low}) is greater than high limit ({high}),"
            f" at character {count.start(3) + 1}.",
        )
    if not count[4]:
        raise syntax_error("lquery", count.string, count.end())
    return level._replace(low=low, high=high, has_count=True)


def _limit(which: str, count: re.Match[str], group: int) -> int:
    digits = count[group].lstrip("0") or "0"
    if len(digits) > len(str(LEVELS_MAX)) or int(digits) > LEVELS_MAX:
        raise ProgramLimitExceeded(
            "lquery syntax error",
            detail=f"{which} limit ({digits}) exceeds the maximum allowed ({LEVELS_MAX}),"
            f" at character {count.start(group) + 1}.",
        )
    return int(digits)


def matches(path: str, query: str) -> bool:
    """Tell whether a path fits a pattern."""
    return matcher(query)(path)


def matcher(query: str) -> Callable[[str], bool]:
    """Return what tells of many paths whether they fit a pattern."""
    regex = _as_regex(query) if len(query) <= _SHORT_CHARACTERS_MAX else None
    if regex is None:
        return lambda path: _follows(path, query)
    fits = regex.fullmatch
    return lambda path: (
        fits(path and path + ".") is not None
        if len(path) <= _SHORT_CHARACTERS_MAX
        else _follows(path, query)
    )


@text_cache(maxsize=256)
def _as_regex(query: str) -> re.Pattern[str] | None:
    """Translate a pattern that needs little going back, for labels with a dot behind each."""
    levels = levels_of(query)
    if sum(level.low < level.high for level in levels) > _OPEN_LEVELS_MAX:
        return None
    text = ""
    for words, is_negated, low, high, _ in levels:
        if any(word.modifiers not in ("", "*") for word in words):
            return None
        choice = "|".join([word.text + ("" if word.modifiers else r"\.") for word in words])
        if words and not is_negated and not any(word.modifiers for word in words):
            label = choice if len(words) == 1 else f"(?>{choice})"
        else:
            label = (choice and f"(?{'!' if is_negated else '='}{choice})") + r"[^.]++\."
        text += label if low == high == 1 else f"(?:{label}){{{low},{high}}}"
    return re.compile(text)


def _follows(path: str, query: str) -> bool:
    """Follow all ways through a pattern at once, in a time of at most levels times labels."""
    labels = labels_of(path)
    count = len(labels)
    reached = [0]  # How many labels the levels so far may have taken, ascending.
    for test, low, high in _steps(query):
        if test is not None and low == high == 1:
            reached = [at + 1 for at in reached if at < count and test(labels[at])]
        else:
            starts, reached = reached, []
            end = 0 if test else count
            for start in starts:
                end = max(end, start)
                while test and end < count and test(labels[end]):
                    end += 1
                first = max(start + low, reached[-1] + 1) if reached else start + low
                reached += range(first, min(end, start + high) + 1)
        if not reached:
            return False
    return reached[-1] == count


@text_cache(maxsize=256)
def _steps(query: str) -> list[tuple[Callable[[str], bool] | None, int, int]]:
    return [(_test(level), level.low, level.high) for level in levels_of(query)]


def _test(level: QueryLevel) -> Callable[[str], bool] | None:
    words, is_negated = level.words, level.is_negated
    if not words:
        return None
    if is_negated or any(word.modifiers for word in words):
        return lambda label: any(word.matches(label) for word in words) is not is_negated
    return frozenset([word.text for word in words]).__contains__

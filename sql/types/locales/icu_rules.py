"""The syntax of ICU's tailoring rules, such as ``&V << w <<< W``.

Source: Unicode Technical Standard 35, part 5, "Collation Rule Syntax".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn

from sql.errors import FeatureNotSupported
from sql.types.characters import unicode

if TYPE_CHECKING:
    from collections.abc import Iterator

RELATIONS_MAX: Final = 10_000
PRIMARY: Final = 0
SECONDARY: Final = 1
TERTIARY: Final = 2
EQUAL: Final = 3
_LEVELS: Final = {
    "<": PRIMARY,
    "<<": SECONDARY,
    ";": SECONDARY,
    "<<<": TERTIARY,
    ",": TERTIARY,
    "=": EQUAL,
}
_BLANKS: Final = "\t-\r \x85\u200e\u200f\u2028\u2029"
_SPACE: Final = f"[{_BLANKS}]*"
_COMMENTS: Final = f"(?>[{_BLANKS}]|#[^\n\f\r\x85\u2028\u2029]*+)*+"
_LITERAL: Final = rf"'(')|'((?>[^']|'')++)'|\\(.)|([^{_BLANKS}!-/:-@\[-`{{-~]+)"
"""An apostrophe, a quotation, an escaped character, or characters that need no quotes."""
_RESERVED: Final = re.compile("[\ud800-\udfff\ufffd-\uffff]")


class MalformedRules(Exception):
    """ICU would not accept the rules either."""


class RuleRelation(NamedTuple):
    """``text`` follows its predecessor at a level, and sorts as if ``extension`` came after it."""

    level: int
    text: str
    extension: str = ""


class RuleChain(NamedTuple):
    """A reset and its relations; with ``is_before`` the first of them precedes the reset."""

    reset: str
    is_before: bool
    relations: list[RuleRelation]


def refuse(what: str) -> NoReturn:
    """Raise the error for rules that ICU follows and nodedb cannot."""
    raise FeatureNotSupported(f"ICU rules with {what} are not supported")


def parse_rules(rules: str) -> list[RuleChain]:
    """Return the chains of a rule string."""
    return list(_Parser(rules).chains())


class _Parser:
    def __init__(self, rules: str) -> None:
        self._rules = rules
        self._at = 0
        self._relation_count = 0

    def _count(self, relations: int) -> None:
        """Refuse too many relations before they are made: one range can stand for a million."""
        self._relation_count += relations
        if self._relation_count > RELATIONS_MAX:
            refuse(f"more than {RELATIONS_MAX} relations")

    def _take(self, pattern: str) -> re.Match[str] | None:
        found = re.compile(pattern, re.DOTALL).match(self._rules, self._at)
        if found:
            self._at = found.end()
        return found

    def chains(self) -> Iterator[RuleChain]:
        """Read all of the rules. ICU ignores ``!`` between chains."""
        while self._take(f"(?:{_COMMENTS}!)*{_COMMENTS}") and self._at < len(self._rules):
            if setting := self._take(r"\[[^]]*\]+|@"):
                refuse(f'the setting "{setting[0]}"')
            if not self._take(f"&{_SPACE}"):
                raise MalformedRules
            yield self._chain()

    def _chain(self) -> RuleChain:
        before = self._take(rf"\[before[{_BLANKS}]+([123])\]{_SPACE}")
        if position := self._take(r"\[(first|last|top|variable)[^]]*\]"):
            refuse(f'the position "{position[0]}"')
        reset, relations = self._text(), list(self._relations())
        levels = [each.level for each in relations]
        if not levels or (before and not int(before[1]) - 1 == levels[0] == min(levels)):
            raise MalformedRules
        return RuleChain(reset, before is not None, relations)

    def _relations(self) -> Iterator[RuleRelation]:
        while self._take(_COMMENTS) and (operator := self._take(r"(<{1,4}|=)\*?|[;,]")):
            level = _LEVELS.get(operator[0].removesuffix("*"))
            if level is None:
                refuse("a quaternary difference")
            if operator[0].endswith("*"):
                yield from (RuleRelation(level, each) for each in self._listed())
                continue
            self._count(1)
            text = self._text()
            if self._take(r"\|"):
                refuse(f'the context "{text}|"')
            yield RuleRelation(level, text, self._text() if self._take("/") else "")

    def _listed(self) -> str:
        """Read the characters after a starred operator, where ``a-d`` stands for ``abcd``."""
        self._take(_SPACE)
        listed = unused = self._string()
        self._count(len(listed))
        while self._take("-"):
            following = self._string()
            if not unused or following[0] < listed[-1]:
                raise MalformedRules
            unused = following[1:]
            self._count(ord(following[0]) - ord(listed[-1]) + len(unused))
            listed += "".join(map(chr, range(ord(listed[-1]) + 1, ord(following[0]) + 1))) + unused
        if _RESERVED.search(listed) or unicode.normalize("NFD", listed) != listed:
            raise MalformedRules
        return listed

    def _text(self) -> str:
        self._take(_SPACE)
        text = self._string()
        self._take(_SPACE)
        return unicode.normalize("NFD", text)

    def _string(self) -> str:
        string = ""
        while literal := self._take(_LITERAL):
            string += "".join(literal.groups("")).replace("''", "'")
        if not string or _RESERVED.search(string):
            raise MalformedRules
        return string

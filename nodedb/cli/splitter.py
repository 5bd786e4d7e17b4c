"""Cuts what is typed into statements: at semicolons outside quotes, comments and parentheses.

Nor inside ``BEGIN ... END`` of a routine or schedule. The client needs little more of SQL's grammar
than psql does. Source: PostgreSQL documentation, "Lexical Structure" and "psql".
"""

from __future__ import annotations

import re
from typing import Final

# What can hide a semicolon begins with one of these.
_SPECIAL: Final = re.compile(r"""'|"|--|/\*|\$(?:[A-Za-z_\x80-\U0010ffff][\w]*)?\$|[();]""")
_SPECIAL_OR_WORD: Final = re.compile(rf"{_SPECIAL.pattern}|\w[\w$]*|\S")
_BODY_BEGINS: Final = {
    "function": ("begin", "atomic"),
    "procedure": ("begin", "atomic"),
    "schedule": ("as", "begin"),
}
"""By what CREATE or ALTER is about."""
_COMMENT_MARK: Final = re.compile(r"/\*|\*/")
_ESCAPE_PREFIX: Final = re.compile(r"(?:^|[^\w$])[eE]$")


class Splitter:
    """Takes lines, gives statements. What is left over is a statement still being typed."""

    def __init__(self) -> None:
        self._text = ""

    @property
    def pending(self) -> str:
        """What has been fed and not been ended by a semicolon yet."""
        return self._text.strip()

    def feed(self, text: str) -> list[str]:
        """Add text; returns the statements that it ends, without their semicolons."""
        self._text += text
        statements = []
        start = 0
        while (end := find_end(self._text, start)) is not None:
            statement = self._text[start:end].strip()
            if not is_blank(statement):
                statements.append(statement)
            start = end + 1
        self._text = self._text[start:]
        if is_blank(self._text) and not _has_open_comment(self._text):
            self._text = ""
        return statements


def find_end(text: str, start: int = 0) -> int | None:
    """Return where the semicolon is that ends the statement at ``start``; None: not ended yet."""
    depth, body = 0, _BodyNesting()
    position = start
    while found := (_SPECIAL_OR_WORD if body.is_possible else _SPECIAL).search(text, position):
        mark = found[0]
        if body.is_possible and depth == 0 and mark not in ("--", "/*"):
            body.take(mark.lower())
        if mark == ";" and depth == 0 and body.depth == 0:
            return found.start()
        following = _skip(text, found)
        if following is None:
            return None
        depth = max(depth + {"(": 1, ")": -1}.get(mark, 0), 0)
        position = following
    return None


class _BodyNesting:
    """Follows a statement's words outside parentheses, for as long as it may have a body."""

    def __init__(self) -> None:
        self.is_possible = True
        self.depth = 0
        self._begins: tuple[str, str] | None = None
        self._last = ""

    def take(self, word: str) -> None:
        last, self._last = self._last, word
        if self._begins is None:
            self._begins = _BODY_BEGINS.get(word)
            self.is_possible = word in ("create", "alter", "or", "replace", *_BODY_BEGINS)
        elif last == "end" and word in ("if", "loop"):
            self.depth += 1  # Their beginnings are not counted.
        elif self.depth == 0:
            self.depth += (last, word) == self._begins
        elif last not in (".", "as"):
            opens = (word == "case" and last != "end") or word == self._begins[1] == "begin"
            self.depth += opens - (word == "end")


def _skip(text: str, found: re.Match[str]) -> int | None:
    """Return where the thing that begins here ends; None if its end is not there yet."""
    mark, start, after = found[0], found.start(), found.end()
    if mark == "'":
        has_escapes = _ESCAPE_PREFIX.search(text[max(start - 2, 0) : start]) is not None
        return _string_end(text, after, has_escapes=has_escapes)
    if mark == '"':
        return _after(text.find('"', after), 1)
    if mark == "--":
        return _after(text.find("\n", after), 1)
    if mark == "/*":
        return _comment_end(text, after)
    if mark.startswith("$") and mark != "$":
        if start and (text[start - 1].isalnum() or text[start - 1] in "_$"):
            return start + 1  # a dollar within a name begins no quote
        return _after(text.find(mark, after), len(mark))
    return after


def _after(position: int, length: int) -> int | None:
    return None if position < 0 else position + length


def _string_end(text: str, position: int, *, has_escapes: bool) -> int | None:
    while position < len(text):
        if has_escapes and text[position] == "\\":
            position += 2
        elif text[position] == "'":
            return position + 1  # of two in a row, the second begins the string's other half
        else:
            position += 1
    return None


def _comment_end(text: str, position: int) -> int | None:
    depth = 1
    while depth:
        found = _COMMENT_MARK.search(text, position)
        if found is None:
            return None
        depth += 1 if found[0] == "/*" else -1
        position = found.end()
    return position


def is_blank(text: str) -> bool:
    """Tell whether there is nothing but white space and comments."""
    position = 0
    while position < len(text):
        if text[position].isspace():
            position += 1
            continue
        found = _SPECIAL.match(text, position)
        if found is None or found[0] not in {"--", "/*"}:
            return False
        following = _skip(text, found)
        if following is None:
            return True
        position = following
    return True


def _has_open_comment(text: str) -> bool:
    return text.rfind("/*") >= 0 and find_end(text + ";") is None

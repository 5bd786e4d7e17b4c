"""A statement without the values of its constants.

Only words are read. Two statements have one *shape* if they have the same words, whatever their
case, their spaces, comments and constants; PostgreSQL compares analysed trees. The extension
pg_stat_statements counts by shape. A *form* is coarser: it also ignores the lengths of lists, and
the values in some utility statements.
"""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import blake2b
from operator import itemgetter
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from nodedb.runtime.statement_text import without_passwords
from sql.parser.lexer import tokenize

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.parser.lexer import Tokens

SHAPES_MAX: Final = 256
_PLANNED: Final = frozenset(
    ("select", "insert", "update", "delete", "merge", "with", "with_la", "values", "table", "(")
)
_NUMBERS: Final = frozenset(("ICONST", "FCONST", "PARAM"))
_VALUES: Final = _NUMBERS | {"SCONST", "BCONST"}
_WORDS: Final = frozenset(("true", "false", "null"))
_BEFORE_SIGN: Final = frozenset(
    """( [ , = < > <= >= <> + - * / % ^ OP select where and or not when then else between limit
    offset having on""".split()  # noqa: SIM905  a list of them has a line for each
)
_WITH_MODIFIERS: Final = frozenset(
    """bit char character dec decimal float interval numeric second time timestamp varchar varying
    current_time current_timestamp localtime localtimestamp""".split()  # noqa: SIM905  as above
)
_AFTER_SORTING: Final = frozenset(
    ("limit", "offset", "fetch", "having", "window", "union", "intersect", "except", "returning")
)
_AFTER_POSITION: Final = _AFTER_SORTING | {
    *(",", ")", ";", "EOF", "asc", "desc", "nulls", "nulls_la", "order", "using", "for")
}
_NOTABLE: Final = _VALUES | _WORDS | _AFTER_SORTING | {"(", ")", "by"}
_WITH_VALUES: Final = _PLANNED | {"call", "declare", "execute", "explain", "fetch", "notify", "set"}
_ROW: Final = r"\((?>[^'()]++|'[^']*+'|\((?>[^'()]++|'[^']*+')*+\))*+\)"
_MORE_ROWS: Final = re.compile(
    rf"(\s*insert\b[^']*?\bvalues\s*{_ROW})(?>\s*,\s*{_ROW})++(?:\s*,.*)?",
    re.IGNORECASE | re.DOTALL,
)
"""The rows of an INSERT after the first; the last may be cut. Tokenizing them would take long."""
_GROUP: Final = r"[(\[](?>[^()\[\]]++|[(\[](?>[^()\[\]]++|\([^()]*+\))*+[)\]])*+[)\]]"
_LIST: Final = re.compile(
    rf"( (?:in \(|array \[) ((?>[^ ,()\[\]]++ |{_GROUP} )++))(?>, \2(?=[,)\]]|$))++(?:,[^)\]]*$)?"
)
_VALUES_LIST: Final = re.compile(rf"(values ({_GROUP} ))(?>, \2)++(?:,[^)]*$)?")
"""Both find items that repeat the first, in words that each end in a space. The last may be cut."""
_SAVEPOINT: Final = re.compile(
    r"\s*(savepoint|(?:release|rollback\s+to)(?:\s+savepoint)?)\s", re.IGNORECASE
)
CONSOLE_MARK: Final = "/* nodedb console */"
"""Begins each statement of the console, so that it can leave its own out of what it shows."""


class StatementShape(NamedTuple):
    """``text`` has parameters for the constants, unless it is of a utility statement."""

    text: str
    query_id: int
    is_utility: bool
    verb: str
    """Its first word."""
    name: str
    """Its second, which for EXECUTE names a prepared statement."""


@lru_cache(SHAPES_MAX)
def shape_of(text: str) -> StatementShape:
    """Return the shape of a text, which may have been cut."""
    return _shape(text, is_form=False)


@lru_cache(SHAPES_MAX)
def form_of(text: str) -> StatementShape:
    """Return the form of a text, which may have been cut."""
    if rows := _MORE_ROWS.match(text):
        text = rows[1] + text[rows.end() :]
    elif savepoint := _SAVEPOINT.match(text):
        text = f"{savepoint[1]} $1"
    return _shape(text, is_form=True)


def _shape(text: str, *, is_form: bool) -> StatementShape:
    text = without_passwords(text)
    tokens = tokenize(text)
    kinds, starts, ends = tokens.kinds, tokens.starts, tokens.ends
    first, last = 0, kinds.index("EOF") - 1
    while kinds[first] == ";":
        first += 1
    while kinds[last] == ";":
        last -= 1
    if last < first:
        return StatementShape("", 0, is_utility=True, verb="", name="")
    verb = kinds[first]
    is_planned = verb in _PLANNED and not (verb == "select" and "into" in kinds)
    is_planned |= verb == "prepare" and "as" in kinds
    is_planned |= is_form and verb in _WITH_VALUES
    # Comments before it stay: applications say in them where a statement comes from.
    offset = ends[first - 1] if first else 0
    parts: list[str] = []
    alike = _parsed_words(tokens, last) if is_form else _written_words(tokens, last)
    number = 0
    if "PARAM" in kinds:
        number = max([int(alike[at].lstrip("$")[:9]) for at in _places(kinds, "PARAM")])
    for begin, at in _constants(kinds) if is_planned else ():
        alike[begin], alike[at] = "", "?"
        if kinds[at] != "PARAM":
            number += 1
            parts += text[offset : starts[begin]], f"${number}"
            offset = ends[at]
    shown = "".join((*parts, text[offset : ends[last]])).strip()
    identity = " ".join(filter(None, alike[first:]))
    if is_form:
        identity = _without_repeats(f"{identity} ") + CONSOLE_MARK * text.startswith(CONSOLE_MARK)
    digest = blake2b(identity.encode(), digest_size=8).digest()
    name = alike[first + 1] if last > first else ""
    if name.startswith('"'):
        name = name[1:-1].replace('""', '"')
    return StatementShape(shown, int.from_bytes(digest, signed=True), not is_planned, verb, name)


def _written_words(tokens: Tokens, last: int) -> list[str]:
    words = [tokens.text[tokens.starts[at] : tokens.ends[at]] for at in range(last + 1)]
    return [word if word[:1] in "'\"$" else word.lower() for word in words]


def _parsed_words(tokens: Tokens, last: int) -> list[str]:
    """Return the words as the lexer has read them, but strings and quoted names as written."""
    text, kinds, starts, ends = tokens.text, tokens.kinds, tokens.starts, tokens.ends
    words = cast("list[str]", tokens.values[: last + 1])
    if kinds[last] == "ERROR":
        words[last] = "?"  # Mostly a string that was cut.
    if '"' in text:
        for at in _places(kinds, "IDENT"):
            if text[starts[at]] == '"':
                words[at] = text[starts[at] : ends[at]]
    if "SCONST" in kinds:
        for at in _places(kinds, "SCONST"):
            words[at] = text[starts[at] : ends[at]]
    return words


def _places(kinds: list[str], kind: str) -> Iterator[int]:
    at = -1
    for _ in range(kinds.count(kind)):
        at = kinds.index(kind, at + 1)
        yield at


def _without_repeats(words: str) -> str:
    if "in (" in words or "array [" in words:
        words = _LIST.sub(itemgetter(1), words)
    return _VALUES_LIST.sub(itemgetter(1), words) if "values (" in words else words


def _constants(kinds: Sequence[str]) -> Iterator[tuple[int, int]]:
    """Give the first and the last token of each constant or parameter; the first may be a sign."""
    places = [""]
    """For each open parenthesis: whether numbers in it are modifiers, or positions of columns."""
    for at, kind in enumerate(kinds):
        if kind not in _NOTABLE:
            continue
        before = kinds[at - 1]
        if kind == "(":
            is_type = before in _WITH_MODIFIERS or (at > 1 and kinds[at - 2] == "::")
            places.append("modifiers" if is_type else "")
        elif kind == ")" and len(places) > 1:
            places.pop()
        elif kind == "by" or kind in _AFTER_SORTING:
            places[-1] = "positions" if kind == "by" else ""
        elif kind in _WORDS:
            if before not in (".", "as", "is") and (before != "not" or kinds[at - 2] != "is"):
                yield at, at
        elif kind in _VALUES and places[-1] != "modifiers":
            is_position = places[-1] and before in ("by", ",") and kinds[at + 1] in _AFTER_POSITION
            if kind != "ICONST" or not is_position:
                has_sign = kind in _NUMBERS and before == "-" and kinds[at - 2] in _BEFORE_SIGN
                yield at - has_sign, at

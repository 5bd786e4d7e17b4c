"""Tokens of the path language.

A token knows its ``near``: what PostgreSQL shows in a syntax error at it. For a bare word that is
what ended it, because there PostgreSQL's scanner stands.

Source: PostgreSQL docs, "SQL/JSON Path Expressions"; ECMAScript's string escapes.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Final

from sql.errors import InvalidTextRepresentation, SqlSyntaxError, UntranslatableCharacter
from sql.types.numbers.numeric import numeric_in, numeric_out

_SPACES: Final = re.compile(r"(?:[ \t\n\r\f]+|/\*.*?\*/)+", re.DOTALL)
_BLANKS: Final = re.compile(r"[ \t\n\r\f]*")
_OTHER: Final = r"[^?%$.\[\]{}()|&!=<>@#,*:+/\\\" \t\n\r\f-]"
_WORD: Final = re.compile(f"{_OTHER}+")
_OPERATOR: Final = re.compile(r"&&|\|\||\*\*|<=|==|<>|!=|>=|[?%$.\[\]{}()|&!=<>@#,*:+/-]")
_DIGITS: Final = "[0-9](?:_?[0-9])*"
_INTEGER: Final = f"(?:0|(?!0){_DIGITS})"
_DECIMAL: Final = rf"(?:{_INTEGER}\.(?:{_DIGITS})?|\.{_DIGITS})"
_NUMBER: Final = re.compile(
    "(?P<based>0(?:[xX](?!_)(?:_?[0-9A-Fa-f])+|[oO](?!_)(?:_?[0-7])+|[bB](?!_)(?:_?[01])+))"
    rf"|(?P<real>(?:{_DECIMAL}|{_INTEGER})[Ee][+-]?{_DIGITS})|(?P<decimal>{_DECIMAL})|{_INTEGER}"
)
_HALF_EXPONENT: Final = re.compile(rf"(?:{_DECIMAL}|{_INTEGER})[Ee][+-]")
_PLAIN: Final = re.compile(r'[^\\"]+')
_UNICODE: Final = re.compile(r"\\u(?:([0-9A-Fa-f]{4})|\{([0-9A-Fa-f]{1,6})\})")
_HALF_UNICODE: Final = re.compile(r"\\u(?:\{[0-9A-Fa-f]{0,6}|[0-9A-Fa-f]{0,3})")
_HEX: Final = re.compile(r"\\x([0-9A-Fa-f]{2})")
_HALF_HEX: Final = re.compile(r"\\x[0-9A-Fa-f]?")
_ESCAPES: Final = {"b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class Kind(Enum):
    """What a token is."""

    WORD = "word"
    STRING = "string"
    VARIABLE = "variable"
    INTEGER = "integer"
    NUMBER = "number"
    OPERATOR = "operator"
    END = "end"


@dataclass(frozen=True, slots=True)
class Token:
    """One token; ``text`` without quotes and escapes."""

    kind: Kind
    text: str
    near: str


def syntax_error(near: str, message: str = "syntax error") -> SqlSyntaxError:
    """Return the 42601 at ``near``; empty is the end."""
    place = f'at or near "{near}"' if near else "at end"
    return SqlSyntaxError(f"{message} {place} of jsonpath input")


def tokenize(text: str) -> Iterator[Token]:
    """Split a path, the end included.

    Raises 42601, 22P02 for half a surrogate pair, 22P05 for a zero character: when it gets there,
    so that an error of the syntax before it comes first.
    """
    at = 0
    while True:
        space = _SPACES.match(text, at)
        at = at if space is None else space.end()
        if at == len(text):
            yield Token(Kind.END, "", "")
            return
        if text.startswith("/*", at):
            raise syntax_error("", "unexpected end of comment")
        token, at = _token(text, at)
        yield token


def _token(text: str, at: int) -> tuple[Token, int]:
    char = text[at]
    if char == '"':
        value, at = _quoted(text, at + 1)
        return Token(Kind.STRING, value, '"'), at
    if char == "$":
        if text.startswith('$"', at):
            value, at = _quoted(text, at + 2)
            return Token(Kind.VARIABLE, value, '"'), at
        name = _WORD.match(text, at + 1)
        if name is not None:
            return Token(Kind.VARIABLE, name[0], "$" + name[0]), name.end()
    number = _NUMBER.match(text, at)
    if number is not None:
        found = _number(text, number)
        if found is not None:
            return found, number.end()
    operator = _OPERATOR.match(text, at)
    if operator is not None:
        return Token(Kind.OPERATOR, operator[0], operator[0]), operator.end()
    return _word(text, at)


def _number(text: str, match: re.Match[str]) -> Token | None:
    """Return the number's token, or None if the longer word from the same start wins."""
    if match["based"]:
        if _WORD.match(text, match.end()) is not None:
            return None
        return Token(Kind.INTEGER, numeric_out(numeric_in(match[0])), match[0])
    half = _HALF_EXPONENT.match(text, match.start())
    if half is not None and half.end() > match.end():
        raise syntax_error(half[0], "invalid numeric literal")
    if _WORD.match(text, match.end()) is not None:
        junk = text[match.start() : match.end() + 1]
        word = _WORD.match(text, match.start())
        # Lengths are in bytes, and the junk is one of them.
        if word is not None and len(word[0].encode()) > len(match[0]) + 1:
            return None
        raise syntax_error(junk, "trailing junk after numeric literal")
    is_integer = match["real"] is None and match["decimal"] is None
    return Token(Kind.INTEGER if is_integer else Kind.NUMBER, match[0].replace("_", ""), match[0])


def _word(text: str, at: int) -> tuple[Token, int]:
    """Read a bare word, which may have escapes."""
    parts: list[str] = []
    while at < len(text):
        plain = _WORD.match(text, at)
        if plain is not None:
            parts.append(plain[0])
            at = plain.end()
        elif text[at] == "\\":
            piece, at = _escape(text, at)
            parts.append(piece)
        else:
            break
    blanks = _BLANKS.match(text, at)
    assert blanks is not None
    return Token(Kind.WORD, "".join(parts), blanks[0]), at


def _quoted(text: str, at: int) -> tuple[str, int]:
    """Read up to the closing quote; return the value and where the text goes on."""
    parts: list[str] = []
    while at < len(text):
        if text[at] == '"':
            return "".join(parts), at + 1
        plain = _PLAIN.match(text, at)
        if plain is not None:
            parts.append(plain[0])
            at = plain.end()
        else:
            piece, at = _escape(text, at)
            parts.append(piece)
    raise syntax_error("", "unexpected end of quoted string")


def _escape(text: str, at: int) -> tuple[str, int]:
    """Read what the backslash ``at`` begins; return its text and where it ends."""
    letter = text[at + 1 : at + 2]
    if letter == "u":
        return _unicode_run(text, at)
    if letter == "x":
        code = _HEX.match(text, at)
        if code is None:
            half = _HALF_HEX.match(text, at)
            assert half is not None
            raise syntax_error(half[0], "invalid hex character sequence")
        return _character(int(code[1], 16)), code.end()
    if not letter:
        raise syntax_error("\\", "unexpected end after backslash")
    return _ESCAPES.get(letter, letter), at + 2


def _unicode_run(text: str, at: int) -> tuple[str, int]:
    """Read adjacent Unicode escapes together: surrogates are only joined in one run."""
    start = at
    characters: list[str] = []
    high = 0
    while match := _UNICODE.match(text, at):
        code = int(match[1] or match[2], 16)
        at = match.end()
        if 0xD800 <= code < 0xDC00:
            if high:
                raise _surrogate_error("high surrogate must not follow a high surrogate")
            high = code
            continue
        is_low = 0xDC00 <= code < 0xE000
        if is_low != (high != 0):
            raise _surrogate_error("low surrogate must follow a high surrogate")
        if is_low:
            code = 0x10000 + ((high & 0x3FF) << 10) + (code & 0x3FF)
            high = 0
        characters.append(_character(code))
    if text.startswith("\\u", at):
        half = _HALF_UNICODE.match(text, at)
        assert half is not None
        raise syntax_error(text[start : half.end()], "invalid unicode sequence")
    if high:
        raise _surrogate_error("low surrogate must follow a high surrogate")
    return "".join(characters), at


def _character(code: int) -> str:
    if code == 0:
        raise UntranslatableCharacter(
            "unsupported Unicode escape sequence", detail="\\u0000 cannot be converted to text."
        )
    if code > 0x10FFFF:
        raise SqlSyntaxError("invalid Unicode code point")
    return chr(code)


def _surrogate_error(what: str) -> InvalidTextRepresentation:
    return InvalidTextRepresentation(
        "invalid input syntax for type jsonpath", detail=f"Unicode {what}."
    )

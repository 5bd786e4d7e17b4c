"""The default parser: a text as tokens of 23 types.

One regular expression does it. It sees the text's *outline*, in which each character beyond ASCII
is replaced by one that stands for its class, so it needs no tables of Unicode.

Source: PostgreSQL docs, "Parsers", and what ``ts_parse`` answers.
"""

import re
from collections.abc import Iterator
from functools import cache
from typing import Final, NamedTuple

from sql.types.characters import unicode

Token = tuple[int, str]
"""Its type and its text."""

TOKEN_TYPES: Final = (
    (1, "asciiword", "Word, all ASCII"),
    (2, "word", "Word, all letters"),
    (3, "numword", "Word, letters and digits"),
    (4, "email", "Email address"),
    (5, "url", "URL"),
    (6, "host", "Host"),
    (7, "sfloat", "Scientific notation"),
    (8, "version", "Version number"),
    (9, "hword_numpart", "Hyphenated word part, letters and digits"),
    (10, "hword_part", "Hyphenated word part, all letters"),
    (11, "hword_asciipart", "Hyphenated word part, all ASCII"),
    (12, "blank", "Space symbols"),
    (13, "tag", "XML tag"),
    (14, "protocol", "Protocol head"),
    (15, "numhword", "Hyphenated word, letters and digits"),
    (16, "asciihword", "Hyphenated word, all ASCII"),
    (17, "hword", "Hyphenated word, all letters"),
    (18, "url_path", "URL path"),
    (19, "file", "File or path name"),
    (20, "float", "Decimal notation"),
    (21, "int", "Signed integer"),
    (22, "uint", "Unsigned integer"),
    (23, "entity", "XML entity"),
)
TYPE_OF: Final = {alias: number for number, alias, _ in TOKEN_TYPES}
ASCII_WORD: Final = TYPE_OF["asciiword"]
BLANK: Final = TYPE_OF["blank"]
TAG: Final = TYPE_OF["tag"]
_BY_CONTENT: Final = {
    "word": (ASCII_WORD, TYPE_OF["word"], TYPE_OF["numword"]),
    "hword": (TYPE_OF["asciihword"], TYPE_OF["hword"], TYPE_OF["numhword"]),
    "part": (TYPE_OF["hword_asciipart"], TYPE_OF["hword_part"], TYPE_OF["hword_numpart"]),
}
"""For one of ASCII letters, of any letters, and with digits."""
_LETTER: Final = "\xe9"
_MARK: Final = "\x81"
"""Goes on with a word, and begins none."""
_OTHER: Final = "\x80"
_CIRCLED: Final = re.compile(
    "[\u24b6-\u24e9\U0001f130-\U0001f149\U0001f150-\U0001f169\U0001f170-\U0001f189]"
)
_OUTLINES_MAX: Final = 1 << 16


class _Outlines(dict[int, str]):
    """For ``str.translate``."""

    def __missing__(self, code: int) -> str:
        char = chr(code)
        category = unicode.category(char)
        if char.isascii():
            found = char
        elif category[0] == "L" or category in ("Nd", "Nl", "Mc") or _CIRCLED.match(char):
            found = _LETTER
        elif category[0] == "M":
            found = _MARK
        else:
            found = " " if category[0] == "Z" and char not in "\xa0\u2007\u202f" else _OTHER
        if len(self) < _OUTLINES_MAX:
            self[code] = found
        return found


_OUTLINES: Final = _Outlines()


class _Patterns(NamedTuple):
    token: re.Pattern[str]
    hidden: re.Pattern[str]
    """In a script or style, where only tags count."""
    part: re.Pattern[str]
    """Behind a hyphenated word."""
    switch: re.Pattern[str]


@cache
def _patterns() -> _Patterns:
    letter = f"[A-Za-z{_LETTER}]"
    alnum = f"[A-Za-z0-9{_LETTER}]"
    inside = f"[A-Za-z0-9{_LETTER}{_MARK}]"
    word = rf"(?:{letter}|\d++[A-Za-z{_LETTER}{_MARK}]){inside}*+"
    # A word of letters beyond ASCII is part of no file name or address, unless it has a digit.
    stem = rf"(?:[A-Za-z]++(?!{inside})|(?={inside}*?\d){word})"
    exponent = r"[eE][-+]?\d++"
    label = "[A-Za-z0-9]++"
    host = rf"(?!\d++{exponent}){label}(?:[-._]{label})*\.[A-Za-z]{{2,}}+(?!\d)(?>:\d++)?+"
    mailbox = rf"(?:(?!\d++{exponent}){label}(?>[-._]{label})*+|(?!\d++{exponent}){stem})@"
    email = rf"{mailbox}(?!{mailbox}{host}){host}"
    body = r"\w(?>[-\w]|\.\w)*+"
    parent = r"\.\.(?=[/\s]|\Z)"
    step = rf"/(?:(?:\.\.?|~)/)*(?:[.~]?{body}|{parent})"
    file = (
        rf"(?:(?:\.\.?|~)?{step}|~{body}|{parent}|(?!\d++{exponent}){stem}(?:\.{body}|{step})"
        rf"|\d++{step})(?>{step})*+"
    )
    attributes = r"""(?>[-\w\s=#/:.&?%~]|'(?>[^'\\]|\\.)*+'|"(?>[^"\\]|\\.)*+")*+>"""
    name = rf"[-\w:.{_LETTER}]*+"
    tag = (
        rf"<(?:(?:/[A-Za-z]|[A-Za-z:_]){name}(?:/?>|\s{attributes})"
        rf"|(?:\?x|![dD]){attributes}|!--.*?-->)"
    )
    alternatives = (
        rf"(?P<asciiword>[A-Za-z]++(?![-\w.@:/{_LETTER}{_MARK}]))",
        rf"(?P<blank>[^-+&/<~.A-Za-z0-9{_LETTER}][^-+&/<A-Za-z0-9{_LETTER}]*+)",
        rf"(?P<email>{email})",
        rf"(?P<host>{host})(?P<url>/[!#-;=?-\[\]_a-z~]++)?",
        r"(?P<protocol>[A-Za-z]++://)",
        r"(?P<version>\d++(?>\.\d++){2,}+)",
        r"(?P<sign>[-+](?=\d++\.\d++\.\d))",
        rf"(?P<sfloat>[-+]?\d++(?>\.\d++)?+{exponent})",
        r"(?P<float>[-+]?\d++\.\d++)",
        r"(?P<int>[-+]\d++)",
        rf"(?P<file>{file})",
        rf"(?P<hword>{word}(?>-{word})++)",
        rf"(?P<word>{word})",
        r"(?P<uint>\d++)",
        rf"(?P<tag>{tag})",
        rf"(?P<entity>&(?:[A-Za-z:_]{name}|#\d++|#[xX][0-9a-fA-F]++);)",
        rf"(?P<other>.[^-+&/<A-Za-z0-9{_LETTER}]*+)",
    )
    flags = re.ASCII | re.DOTALL
    return _Patterns(
        re.compile("|".join(alternatives), flags),
        re.compile(rf"(?P<tag>{tag})|(?P<blank>.[^<]*+)", flags),
        re.compile(rf"-(?={alnum}|{_MARK})", flags),
        re.compile(r"<(/?)(?:script|style)[\s>]", flags | re.IGNORECASE),
    )


def tokens_of(text: str) -> Iterator[Token]:
    """Yield all tokens; a URL or hyphenated word is followed by its parts."""
    patterns = _patterns()
    outline = text if text.isascii() else text.translate(_OUTLINES)
    pattern, at = patterns.token, 0
    while (match := pattern.match(outline, at)) is not None:
        kind, start, at = match.lastgroup or "", at, match.end()
        if outline[start] == "<" and (switch := patterns.switch.match(outline, start)):
            pattern = patterns.token if switch[1] else patterns.hidden
            if kind != "tag":
                at = (pattern.match(outline, start) or match).end()
        if kind == "word":
            yield _by_content(kind, text[start:at])
        elif kind == "hword":
            yield from _with_parts(text[start:at])
            if patterns.part.match(outline, at):
                at += 1  # It is no number's sign.
                yield BLANK, "-"
        elif kind == "url":
            middle = match.start("url")
            yield TYPE_OF["url"], text[start:at]
            yield TYPE_OF["host"], text[start:middle]
            yield TYPE_OF["url_path"], text[middle:at]
        else:
            yield TYPE_OF.get(kind, BLANK), text[start:at]


_DIGIT: Final = re.compile("[0-9]")


def _by_content(kind: str, word: str) -> Token:
    return _BY_CONTENT[kind][2 if _DIGIT.search(word) else not word.isascii()], word


def _with_parts(word: str) -> Iterator[Token]:
    yield _by_content("hword", word)
    for number, part in enumerate(word.split("-")):
        if number:
            yield BLANK, "-"
        yield _by_content("part", part)

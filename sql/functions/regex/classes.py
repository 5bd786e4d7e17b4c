r"""What the classes of regular expressions hold, by the provider of the collation (ADR 0101).

Members are spelled as they stand in Python's brackets. ``\w`` stays, for ``regex.unicode`` gives it
the provider's meaning at less cost than a list of all letters has.

Source: PostgreSQL docs, "Bracket Expressions"; ICU's API reference, "uchar.h".
"""

from collections.abc import Callable
from functools import cache, partial
from typing import Final, Literal

from sql.types.characters import unicode

Classes = Literal["ascii", "libc", "icu", "posix", "unicode"]
_BUILTIN: Final = ("posix", "unicode")
"""Those of pg_c_utf8, and of pg_unicode_fast."""
ESCAPES: Final = frozenset("dswDSW")
_DIGITS: Final = ((0x30, 0x39),)
_SPACES: Final = (
    *((0x9, 0xD), (0x20, 0x20), (0x1680, 0x1680), (0x2000, 0x2006), (0x2008, 0x200A)),
    *((0x2028, 0x2029), (0x205F, 0x205F), (0x3000, 0x3000)),
)
"""The C library's, which leave out those that forbid a line break."""
_DIGRAPHS: Final = "\u01c5\u01c8\u01cb\u01f2"
"""A capital and a small letter in one: they have both cases."""
_EVERYWHERE: Final = {
    "ascii": r"\x00-\x7f",
    "blank": r" \t",
    "cntrl": r"\x00-\x1f\x7f-\x9f",
    "word": r"\w",
    "xdigit": "0-9a-fA-F",
}
_ICU_CATEGORIES: Final = {
    "alnum": ("L", "Nd"),
    "alpha": ("L",),
    "lower": ("Ll",),
    "punct": ("P",),
    "upper": ("Lu",),
}
_ASCII: Final = {
    "alnum": "0-9a-zA-Z",
    "alpha": "a-zA-Z",
    "digit": r"\d",
    "graph": "!-~",
    "lower": "a-z",
    "print": " -~",
    "punct": r"!-/:-@\[-`{-~",
    "space": r"\s",
    "upper": "A-Z",
}


@cache
def escape_members(letter: str, classes: Classes) -> str:
    r"""Return the members of ``\d``, ``\S`` or another of ``ESCAPES``."""
    if classes in _BUILTIN:
        found = _builtin({"d": "digit", "s": "space", "w": "word"}[letter.lower()], classes)
        return unicode.members(found if letter.islower() else unicode.complement(found))
    if classes != "libc" or letter in "wW":
        return "\\" + letter
    ranges = _DIGITS if letter in "dD" else _SPACES
    return unicode.members(ranges if letter.islower() else unicode.complement(ranges))


def class_members(name: str, classes: Classes) -> str | None:
    """Return those of ``[:name:]``, behind ``^`` if it holds all others; None for no such class."""
    if classes in _BUILTIN and (name in _ASCII or name == "word"):
        return unicode.members(_builtin(name, classes))
    if name in _ASCII:
        return _ASCII[name] if classes == "ascii" else _beyond_ascii(name, classes)
    return _EVERYWHERE.get(name)


@cache
def _beyond_ascii(name: str, classes: Classes) -> str:
    if classes == "icu" and name in _ICU_CATEGORIES:
        return "".join(unicode.members(unicode.of_category(each)) for each in _ICU_CATEGORIES[name])
    match name:
        case "alnum":
            return r"^\W_"
        case "digit" | "space":
            return escape_members(name[0], classes)
        case "alpha":
            return r"^\W0-9_"
        case "lower" | "upper":
            return unicode.members(unicode.of_case("l" if name == "lower" else "ut")) + _DIGRAPHS
        case "punct":
            others = (*_left_out("graph", classes), *unicode.libc_word_characters())
            return unicode.members(unicode.complement(others)) + "_"
        case _:
            return unicode.members(unicode.complement(_left_out(name, classes)))


def _left_out(name: str, classes: Classes) -> unicode.Ranges:
    """Return the characters that are not in "print", or not in "graph"."""
    categories: tuple[str, ...] = ("Cc", "Cs", "Cn", "Zl", "Zp")
    if classes == "icu":
        categories = ("C",) if name == "print" else ("Cc", "Cf", "Cs", "Cn", "Z")
    ranges = tuple(each for category in categories for each in unicode.of_category(category))
    return ranges + _SPACES if name == "graph" else ranges


@cache
def _builtin(name: str, classes: Classes) -> unicode.Ranges:
    """Return a class by Unicode Technical Standard 18, "Compatibility Properties"."""
    of, underscore = unicode.of_category, ((0x5F, 0x5F),)
    letters = unicode.without(unicode.libc_word_characters(), of("Nd") + underscore)
    digits = _DIGITS if classes == "posix" else of("Nd")
    spaces = ((0x9, 0xD), (0x85, 0x85), *of("Z"))
    graphic = unicode.complement(spaces + of("Cc") + of("Cs") + of("Cn"))
    found = {
        "alnum": letters + digits,
        "alpha": letters,
        "digit": digits,
        "graph": graphic,
        "lower": unicode.of_case("l"),
        "print": graphic + of("Zs"),
        "punct": unicode.without(of("P") + of("S"), letters) if classes == "posix" else of("P"),
        "space": spaces,
        "upper": unicode.of_case("u"),
        "word": letters + digits + underscore,
    }
    return unicode.joined(found[name])


@cache
def _icu_words() -> unicode.Ranges:
    return unicode.joined((*unicode.of_category("L"), *unicode.of_category("Nd"), (0x5F, 0x5F)))


WORDS: Final[dict[Classes, Callable[[], unicode.Ranges]]] = {
    "ascii": unicode.word_characters,
    "icu": _icu_words,
    "libc": unicode.libc_word_characters,
    "posix": partial(_builtin, "word", "posix"),
    "unicode": partial(_builtin, "word", "unicode"),
}
r"""Return what ``\w`` matches, which also decides where words begin and end."""

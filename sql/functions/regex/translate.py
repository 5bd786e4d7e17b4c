"""PostgreSQL's regular expressions (POSIX advanced, extended and basic quoting) as Python patterns.

``compile_regex`` tells whether a text matches, ``compile_matcher`` also where. Both are cached;
capture groups keep their numbers. Differs from PostgreSQL: a lookbehind must have a fixed width
(0A000); see also ``regex.tree``.

Source: PostgreSQL docs, "POSIX Regular Expressions", "Regular Expression Metasyntax".
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import Final

from sql.errors import FeatureNotSupported, InvalidParameterValue, InvalidRegularExpression
from sql.functions.regex.cases import cases_between, cases_of
from sql.functions.regex.classes import ESCAPES, WORDS, Classes, class_members, escape_members
from sql.functions.regex.guard import Regex, guarded
from sql.functions.regex.tree import Branch, Piece, outline, render, variants, wants_longest
from sql.functions.regex.unicode import pinned
from sql.types.characters import unicode
from sql.types.numbers.long_integers import clamped_integer
from sql.types.text_cache import text_cache

REPETITIONS_MAX: Final = 255
_SIMPLE_ESCAPES: Final = {
    "a": "\a", "b": "\b", "B": "\\", "e": "\x1b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v",  # noqa: E501
}  # fmt: skip
_CONSTRAINTS: Final = {
    "A": r"\A", "Z": r"\Z", "m": r"\b(?=\w)", "M": r"\b(?<=\w)", "y": r"\b", "Y": r"(?!\b)",
}  # fmt: skip
_DIGITS: Final = frozenset("0123456789")


@dataclass(frozen=True, slots=True)
class RegexFlags:
    """How a pattern reads: ``kind`` is a (advanced), e (extended).

    B (basic) or q (a literal string).
    """

    kind: str = "a"
    ignore_case: bool = False
    dot_excludes_newline: bool = False
    anchors_at_lines: bool = False
    expanded: bool = False
    classes: Classes = "libc"
    """Whose classes it has. With "ascii", only ASCII letters have a case."""
    is_turkish: bool = False

    @property
    def spells_cases(self) -> bool:
        """Whether the pattern names all cases itself, so that ``re`` must not ignore them."""
        return self.ignore_case and self.classes != "ascii"


DEFAULT_FLAGS: Final = RegexFlags()


class AsciiPattern(str):
    """A pattern under the C collation: it has the classes of ASCII, whatever its flags are."""

    __slots__ = ()


class IcuPattern(str):
    """The like under a collation of ICU."""

    __slots__ = ()


class PosixPattern(str):
    """The like under pg_c_utf8."""

    __slots__ = ()


class UnicodePattern(str):
    """The like under pg_unicode_fast."""

    __slots__ = ()


class TurkishPattern(str):
    """The like under the C library's Turkish or Azerbaijani, unless that is the database's."""

    __slots__ = ()


_CLASSES_BY_TYPE: Final[dict[type, Classes]] = {
    AsciiPattern: "ascii",
    IcuPattern: "icu",
    PosixPattern: "posix",
    UnicodePattern: "unicode",
}


@dataclass(frozen=True, slots=True)
class Matcher:
    """A compiled pattern that finds matches of the right length (see ``regex.tree``)."""

    pattern: Regex
    variants: tuple[Regex, ...]
    wants_longest: bool
    is_plain: bool
    """Python's own way of going on from match to match will do."""

    def search(self, value: str, start: int = 0) -> re.Match[str] | None:
        """Return the first match at or behind ``start``."""
        match = self.pattern.search(value, start)
        if match is None or not self.variants:
            return match
        first = match.start()
        best = match
        for variant in self.variants:
            found = variant.match(value, first)
            if found is not None and found.end() != best.end():
                best = found if (found.end() > best.end()) is self.wants_longest else best
        if best is match:
            return match
        return self.pattern.fullmatch(value, first, best.end()) or best

    def finditer(self, value: str, start: int = 0) -> Iterator[re.Match[str]]:
        """Yield all matches; an empty one is followed by a search from the next character."""
        if self.is_plain:
            yield from self.pattern.finditer(value, start)
            return
        while start <= len(value):
            match = self.search(value, start)
            if match is None:
                return
            yield match
            start = match.end() + (match.end() == match.start())

    def replace(self, value: str, expand: Callable[[re.Match[str]], str], count: int) -> str:
        """Replace the first ``count`` matches, 0 for all."""
        if self.is_plain:
            return self.pattern.sub(expand, value, count=count)
        parts: list[str] = []
        end = 0
        for match in islice(self.finditer(value), count or None):
            parts += (value[end : match.start()], expand(match))
            end = match.end()
        parts.append(value[end:])
        return "".join(parts)


def regex_error(reason: str) -> InvalidRegularExpression:
    """Return the 2201B error for a fault in a pattern."""
    return InvalidRegularExpression(f"invalid regular expression: {reason}")


def apply_flag(flags: RegexFlags, letter: str) -> RegexFlags | None:
    """Apply one option letter; None for an unknown one."""
    match letter:
        case "i":
            return replace(flags, ignore_case=True)
        case "c":
            return replace(flags, ignore_case=False)
        case "n" | "m":
            return replace(flags, dot_excludes_newline=True, anchors_at_lines=True)
        case "s":
            return replace(flags, dot_excludes_newline=False, anchors_at_lines=False)
        case "p":
            return replace(flags, dot_excludes_newline=True, anchors_at_lines=False)
        case "w":
            return replace(flags, dot_excludes_newline=False, anchors_at_lines=True)
        case "x":
            return replace(flags, expanded=True)
        case "t":
            return replace(flags, expanded=False)
        case "q":
            return replace(flags, kind="q")
        case "e":
            return replace(flags, kind="e")
        case "b":
            return replace(flags, kind="b")
        case _:
            pass
    return None


def parse_flags(text: str) -> tuple[RegexFlags, bool]:
    """Read a flags argument; return the flags and whether ``g`` was among them. Raises 22023."""
    flags, is_global = DEFAULT_FLAGS, False
    for letter in text:
        if letter == "g":
            is_global = True
            continue
        changed = apply_flag(flags, letter)
        if changed is None:
            raise InvalidParameterValue(f'invalid regular expression option: "{letter}"')
        flags = changed
    return flags, is_global


@text_cache(maxsize=1024, typed=True)
def compile_regex(pattern: str, flags: RegexFlags = DEFAULT_FLAGS) -> Regex:
    """Compile; 2201B for a pattern that PostgreSQL refuses."""
    branches, flags = parse_regex(pattern, flags)
    return _compile(render(branches), flags, outline(branches))


@text_cache(maxsize=1024, typed=True)
def compile_matcher(pattern: str, flags: RegexFlags = DEFAULT_FLAGS) -> Matcher:
    """Compile for finding matches of the length that PostgreSQL takes; 2201B as above."""
    branches, flags = parse_regex(pattern, flags)
    text, others = render(branches), variants(branches)
    return Matcher(
        _compile(text, flags, outline(branches)),
        tuple([_compile(other, flags) for other in others if other != text]),
        wants_longest=wants_longest(branches) is not False,
        is_plain=not others,
    )


def parse_regex(
    pattern: str, flags: RegexFlags, *, as_written: bool = False
) -> tuple[list[Branch], RegexFlags]:
    """Return the alternatives, and the flags with those that the pattern sets; 2201B.

    ``as_written``: the pieces do not name other cases, whatever the flags say.
    """
    if classes := _CLASSES_BY_TYPE.get(type(pattern)):
        flags = replace(flags, classes=classes)
    elif type(pattern) is TurkishPattern:
        flags = replace(flags, is_turkish=True)
    if flags.kind != "q":
        pattern, flags = _read_prefix(pattern, flags)
    read_by = replace(flags, ignore_case=False) if as_written else flags
    if flags.kind == "q":
        return [[Piece(_literal_text(pattern, read_by), is_literal=True)]], flags
    return _Translator(pattern, read_by).translate(), flags


def _literal_text(text: str, flags: RegexFlags) -> str:
    if not flags.spells_cases:
        return re.escape(text)
    cases = (cases_of(char, is_turkish=flags.is_turkish) for char in text)
    return "".join([f"[{each}]" if len(each) > 1 else re.escape(each) for each in cases])


def _compile(text: str, flags: RegexFlags, referring: str | None = None) -> Regex:
    try:
        options = re.IGNORECASE if flags.ignore_case and not flags.spells_cases else re.NOFLAG
        options |= re.ASCII if flags.classes == "ascii" else re.NOFLAG
        compiled = partial(pinned, flags=options, words=WORDS[flags.classes])
        before_last = f"(?:{referring})(?=(?s:.)\\Z)" if referring is not None else None
        return guarded(compiled(text), None if before_last is None else compiled(before_last))
    except re.error as error:
        if "look-behind" in str(error):
            raise FeatureNotSupported(
                "lookbehind constraints of variable width are not supported"
            ) from None
        raise regex_error("invalid regular expression") from None
    except (OverflowError, RecursionError):
        raise regex_error("regular expression is too complex") from None


def _read_prefix(pattern: str, flags: RegexFlags) -> tuple[str, RegexFlags]:
    if pattern.startswith("***="):
        return pattern[4:], replace(flags, kind="q")
    if pattern.startswith("***:"):
        pattern, flags = pattern[4:], replace(flags, kind="a")
    elif pattern.startswith("***"):
        raise regex_error("quantifier operand invalid")
    options = re.match(r"\(\?([a-z]+)\)", pattern) if flags.kind == "a" else None
    if options is None:
        return pattern, flags
    for letter in options[1]:
        changed = apply_flag(flags, letter)
        if changed is None:
            raise regex_error("invalid embedded option")
        flags = changed
    return pattern[options.end() :], flags


class _Translator:
    """One pass over a pattern, left to right, making a tree in Python's spelling."""

    def __init__(self, pattern: str, flags: RegexFlags) -> None:
        self._pattern = pattern
        self._flags = flags
        self._at = 0
        self._groups: list[Piece] = []
        """Those that capture, by their number less 1."""
        self._in_constraint = False
        self._out: Branch = []
        """The alternative that is being read."""

    def translate(self) -> list[Branch]:
        """Return the alternatives."""
        branches = self._branches(depth=0)
        if self._at < len(self._pattern):
            raise regex_error("parentheses () not balanced")
        return branches

    def _peek(self, length: int = 1) -> str:
        return self._pattern[self._at : self._at + length]

    def _branches(self, depth: int) -> list[Branch]:
        """Read alternatives up to the closing parenthesis or the end."""
        outside, self._out = self._out, []
        branches = [self._out]
        self._read_branches(branches, depth)
        self._out = outside
        return branches

    def _read_branches(self, branches: list[Branch], depth: int) -> None:
        quantifiable = False
        basic = self._flags.kind == "b"
        while self._at < len(self._pattern):
            char = self._pattern[self._at]
            if basic and char == "\\" and self._peek(2)[1:] in ("(", ")", "{"):
                char = self._peek(2)
            if char == (r"\)" if basic else ")"):
                if depth or self._flags.kind == "a":
                    return
                self._literal(")")
                quantifiable = True
                self._at += 1
                continue
            if char == "|" and not basic:
                self._at += 1
                self._out = []
                branches.append(self._out)
                quantifiable = False
                continue
            quantifiable = self._item(char, quantifiable=quantifiable, depth=depth)

    def _item(self, char: str, *, quantifiable: bool, depth: int) -> bool:
        """Translate one item; return whether a quantifier may follow."""
        basic = self._flags.kind == "b"
        if char == (r"\(" if basic else "("):
            return self._group(depth, len(char))
        if self._is_quantifier(char):
            if not quantifiable:
                if basic and char == "*":
                    self._at += 1
                    self._literal("*")
                    return True
                raise regex_error("quantifier operand invalid")
            self._quantifier(basic=basic)
            return False
        self._at += 1
        match char:
            case ".":
                self._emit("[^\\n]" if self._flags.dot_excludes_newline else "(?s:.)")
            case "^" if not basic or not quantifiable:
                self._emit("(?m:^)" if self._flags.anchors_at_lines else r"\A")
                return False
            case "$" if not basic or self._at == len(self._pattern):
                self._emit("(?m:$)" if self._flags.anchors_at_lines else r"\Z")
                return False
            case "[":
                return self._bracket()
            case "\\":
                return self._escape()
            case _ if self._flags.expanded and (char.isspace() or char == "#"):
                if char == "#":
                    end = self._pattern.find("\n", self._at)
                    self._at = len(self._pattern) if end < 0 else end
                return quantifiable
            case _:
                self._literal(char)
        return True

    def _literal(self, char: str) -> None:
        self._out.append(Piece(_literal_text(char, self._flags), is_literal=True))

    def _emit(self, text: str) -> None:
        self._out.append(Piece(text))

    def _is_quantifier(self, char: str) -> bool:
        if self._flags.kind == "b":
            return char in ("*", r"\{")
        if char == "{":
            # In advanced syntax a brace not followed by a digit is an ordinary character.
            return self._peek(2)[1:] in _DIGITS or self._flags.kind == "e"
        return char in ("*", "+", "?")

    def _group(self, depth: int, length: int) -> bool:
        piece = Piece(opening="(")
        constraint = False
        self._at += length
        if self._flags.kind == "a" and self._peek() == "?":
            for prefix in ("?:", "?=", "?!", "?<=", "?<!", "?#"):
                if self._peek(len(prefix)) == prefix:
                    break
            else:
                raise regex_error("quantifier operand invalid")
            if prefix == "?#":
                end = self._pattern.find(")", self._at)
                if end < 0:
                    raise regex_error("parentheses () not balanced")
                self._at = end + 1
                return False
            piece.opening += prefix
            constraint = prefix != "?:"
            self._at += len(prefix)
        elif self._in_constraint:
            piece.opening = "(?:"  # Parentheses in there capture nothing.
        else:
            self._groups.append(piece)
        was_in_constraint = self._in_constraint
        self._in_constraint |= constraint
        piece.branches = self._branches(depth + 1)
        self._in_constraint = was_in_constraint
        if self._at >= len(self._pattern):
            raise regex_error("parentheses () not balanced")
        self._at += length
        self._out.append(piece)
        return not constraint

    def _quantifier(self, *, basic: bool) -> None:
        """Read a quantifier; it is that of the last piece."""
        piece = self._out[-1]
        char = self._peek()
        if char in "{\\":
            match = re.compile(r"\\?\{([0-9]+)(,([0-9]*))?(\\?\})").match(self._pattern, self._at)
            if match is None:
                closed = "}" in self._pattern[self._at :]
                raise regex_error(
                    "invalid repetition count(s)" if closed else "braces {} not balanced"
                )
            low = clamped_integer(match[1])
            high = (
                clamped_integer(match[3])
                if match[3]
                else low
                if match[2] is None
                else REPETITIONS_MAX
            )
            if low > high or high > REPETITIONS_MAX or low > REPETITIONS_MAX:
                raise regex_error("invalid repetition count(s)")
            self._at = match.end()
            piece.has_fixed_count = match[2] is None
            unlimited = match[2] is not None and not match[3]
            piece.repeat = f"{{{low},{'' if unlimited else high}}}"
        else:
            self._at += 1
            piece.repeat = char
        if not basic and self._flags.kind == "a" and self._peek() == "?":
            self._at += 1
            piece.is_lazy = True

    def _escape(self) -> bool:
        """Translate what follows a backslash."""
        char = self._peek()
        if not char:
            raise regex_error("invalid escape \\ sequence")
        if self._flags.kind != "a":
            self._at += 1
            self._literal(char)
            return True
        if char in _CONSTRAINTS:
            self._at += 1
            self._emit(_CONSTRAINTS[char])
            return False
        if char in ESCAPES:
            self._at += 1
            members = escape_members(char.lower(), self._flags.classes)
            if members == "\\" + char.lower():
                self._emit("\\" + char)
            else:
                self._emit(f"[{'^' * char.isupper()}{members}]")
            return True
        if char in "123456789":
            reference = re.compile("[0-9]+").match(self._pattern, self._at)
            assert reference is not None
            number = int(reference[0])
            if number < 10 or number <= len(self._groups):
                group = self._groups[number - 1] if number <= len(self._groups) else None
                # A group that is still open has no branches yet.
                if group is None or not group.branches or self._in_constraint:
                    raise regex_error("invalid backreference number")
                if self._flags.spells_cases and self._flags.is_turkish:
                    raise FeatureNotSupported(
                        "back references that ignore case are not supported under this collation",
                        hint="Apply lower() to the text, and match with regard to case.",
                    )
                self._at = reference.end()
                opening = "(?i:" if self._flags.spells_cases else "(?:"
                self._out.append(Piece(f"{opening}\\{number})", referred=group))
                return True
        self._literal(self._character_escape())
        return True

    def _character_escape(self) -> str:
        """Read the escape of one character; stands after the backslash."""
        char = self._peek()
        if char in _SIMPLE_ESCAPES:
            self._at += 1
            return _SIMPLE_ESCAPES[char]
        match = re.compile(
            r"u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|x([0-9a-fA-F]+)|([0-7]{1,3})|c(.)", re.DOTALL
        ).match(self._pattern, self._at)
        if match is not None:
            self._at = match.end()
            if match[5]:
                return chr(ord(match[5]) & 0x1F)
            code = int(match[4], 8) if match[4] else int(match[1] or match[2] or match[3], 16)
            if code > 0x10FFFF:
                raise regex_error("invalid escape \\ sequence")
            return chr(code)
        if (char.isascii() and char.isalnum()) or not char:
            raise regex_error("invalid escape \\ sequence")
        self._at += 1
        return char

    def _bracket(self) -> bool:
        """Translate a bracket expression; stands after ``[``."""
        for marker, constraint in (("[:<:]]", r"\b(?=\w)"), ("[:>:]]", r"\b(?<=\w)")):
            if self._peek(6) == marker:
                self._at += 6
                self._emit(constraint)
                return False
        negated = self._peek() == "^"
        if negated:
            self._at += 1
        parts: list[str] = []
        complements: list[str] = []
        first = True
        while first or self._peek() != "]":
            if self._at >= len(self._pattern):
                raise regex_error("brackets [] not balanced")
            first = False
            self._bracket_item(parts, complements)
        self._at += 1
        self._emit(self._bracket_text(parts, complements, negated=negated))
        return True

    def _bracket_text(self, parts: list[str], complements: list[str], *, negated: bool) -> str:
        # A class that is itself a complement cannot stand inside brackets: it becomes an
        # alternative.
        choices = [f"[{''.join(parts)}]"] if parts else []
        choices += [f"[{complement}]" for complement in complements]
        if not negated:
            return choices[0] if len(choices) == 1 else f"(?:{'|'.join(choices)})"
        newline = r"\n" if self._flags.dot_excludes_newline else ""
        if len(choices) == 1 and parts:
            return f"[^{''.join(parts)}{newline}]"
        excluded = "|".join([*choices, newline] if newline else choices)
        return f"(?:(?!{excluded})(?s:.))"

    def _bracket_item(self, parts: list[str], complements: list[str]) -> None:
        if self._peek(2) == "[:":
            name = self._delimited(":")
            if self._flags.spells_cases and name in ("lower", "upper"):
                name = "alpha"
            members = class_members(name, self._flags.classes)
            if members is None:
                raise regex_error("invalid character class")
            (complements if members.startswith("^") else parts).append(members)
            return
        if self._peek() == "\\" and self._flags.kind == "a":
            letter = self._peek(2)[1:]
            if letter in ESCAPES:
                self._at += 2
                parts.append(escape_members(letter, self._flags.classes))
                return
        low = self._bracket_character()
        if self._peek() != "-" or self._peek(2) in ("-]", "-"):
            spells = self._flags.spells_cases
            cases = cases_of(low, is_turkish=self._flags.is_turkish) if spells else low
            parts.append("".join(map(_in_brackets, cases)))
            return
        self._at += 1
        high = self._bracket_character()
        if low > high:
            raise regex_error("invalid character range")
        parts.append(f"{_in_brackets(low)}-{_in_brackets(high)}")
        if self._flags.spells_cases:
            parts[-1] += unicode.members(
                cases_between(low, high, is_turkish=self._flags.is_turkish)
            )

    def _bracket_character(self) -> str:
        for delimiter in (".", "="):
            if self._peek(2) == "[" + delimiter:
                name = self._delimited(delimiter)
                if len(name) != 1:
                    raise regex_error("invalid collating element")
                return name
        if self._peek(2) == "[:":
            raise regex_error("invalid character range")
        char = self._peek()
        if not char:
            raise regex_error("brackets [] not balanced")
        self._at += 1
        if char == "\\" and self._flags.kind == "a":
            return self._character_escape()
        return char

    def _delimited(self, delimiter: str) -> str:
        end = self._pattern.find(delimiter + "]", self._at + 2)
        if end < 0:
            raise regex_error("brackets [] not balanced")
        name = self._pattern[self._at + 2 : end]
        self._at = end + 2
        return name


def _in_brackets(char: str) -> str:
    return "\\" + char if char in r"\]^-[&~|" else char

"""JSON text: validation, trees, and ``jsonb``'s canonical form.

Trees: objects are ``JsonObject`` (pairs in order, duplicates kept) from ``parse_json`` and ``dict``
(last one wins, keys by length in bytes, then bytes) from ``jsonb_parse``; arrays are ``list``;
numbers are ``int`` or ``Decimal`` with their scale; ``true``, ``false`` and ``null`` are Python's.
What is only passed on may stay canonical text, as ``msgspec.Raw`` (``jsonb_level``).

Source: PostgreSQL docs, "JSON Types"; RFC 8259.
"""

import json as _json
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

import msgspec

from sql.errors import (
    InvalidTextRepresentation,
    OutOfMemory,
    StatementTooComplex,
    UntranslatableCharacter,
)
from sql.types.characters.letters import with_non_ascii
from sql.types.json.place import place_of
from sql.types.memory_check import ask_for
from sql.types.numbers.numeric import numeric_in, numeric_out

JsonTree = Any
NESTING_MAX: Final = 900
LONG_CHARACTERS: Final = 256 * 1024
"""Nothing suspends a decoder written in C: longer documents are given to it member by member."""
_LEVELS_APART_MAX: Final = 4
"""Each level that is taken apart is read, or written, once more."""
_ITEMS_AT_ONCE: Final = 1024
_CONTAINER_BYTES: Final = 56
_ITEM_BYTES: Final = 24
_MEMBER_BYTES: Final = 72
_STRINGS: Final = re.compile(r'"(?>[^"\\]++|\\.)*+"?', re.DOTALL)


class JsonObject(tuple[tuple[str, JsonTree], ...]):
    """The pairs of an object as written."""

    __slots__ = ()


class _NotJson(Exception):
    """The quick scanner refused: read again slowly for the exact error."""


def _refuse_constant(_: str) -> JsonTree:
    raise _NotJson


def _number(text: str) -> int | Decimal:
    return int(text) if len(text) < 4000 and text != "-0" else numeric_in(text)


def _sorted_dict(pairs: list[tuple[str, JsonTree]]) -> dict[str, JsonTree]:
    tree = dict(pairs)
    return tree if len(tree) < 2 else {key: tree[key] for key in in_key_order(tree)}


def in_key_order(keys: Iterable[str]) -> list[str]:
    """Sort keys as ``jsonb`` and ``hstore`` do: by their length in bytes, then by the bytes."""
    ordered = sorted(keys)  # By code points, which is by bytes too.
    ordered.sort(key=len if "".join(ordered).isascii() else _byte_count)
    return ordered


def key_place(key: str) -> tuple[int, str]:
    """Return what a key is compared by in that order."""
    return len(key) if key.isascii() else len(key.encode()), key


def _encoded_object(pairs: list[tuple[str, JsonTree]]) -> msgspec.Raw:
    """Write an object as soon as it is read: a tree of all would take ten times the memory.

    A long one gets its blanks now, while its members are apart.
    """
    members = dict(pairs)
    if len(members) > 1:
        members = {key: members[key] for key in in_key_order(members)}
    for value in members.values():
        if type(value) is list and len(value) > _ITEMS_AT_ONCE:
            return _spaced_object(members)
    compact = _encode(members)
    return _spaced_object(members) if len(compact) > LONG_CHARACTERS else msgspec.Raw(compact)


def _spaced_object(members: dict[str, JsonTree]) -> msgspec.Raw:
    out = bytearray(b"{")
    for key, value in members.items():
        out += _encode(key) + b": "
        _write_spaced(out, value)
        out += b", "
    out[-2:] = b"}"
    return msgspec.Raw(out)


def _byte_count(key: str) -> int:
    return len(key.encode())


def encoded_fraction(text: str) -> msgspec.Raw:
    """Return the canonical text of a number with a point or an exponent. Raises 22003."""
    is_canonical = _PLAIN_FRACTION(text) is not None
    return msgspec.Raw((text if is_canonical else numeric_out(numeric_in(text))).encode())


def _decoder(
    make_object: Callable[[list[tuple[str, JsonTree]]], JsonTree],
    make_float: Callable[[str], JsonTree],
) -> Callable[[str], JsonTree]:
    return _json.JSONDecoder(
        object_pairs_hook=make_object,
        parse_int=_number,
        parse_float=make_float,
        parse_constant=_refuse_constant,
    ).decode


_decode_pairs: Final = _decoder(JsonObject, Decimal)
_decode_dict: Final = _decoder(_sorted_dict, numeric_in)
_decode_nothing: Final = _decoder(lambda _pairs: None, lambda _text: None)
_read_datum: Final = msgspec.json.Decoder(float_hook=numeric_in).decode
_decode_encoded: Final = _decoder(_encoded_object, encoded_fraction)
_encode: Final = msgspec.json.Encoder(decimal_format="number").encode
_read_level: Final = msgspec.json.Decoder(dict[str, msgspec.Raw] | list[msgspec.Raw]).decode
_PLAIN_FRACTION: Final = re.compile(r"(?:-?[1-9][0-9]{0,99}|0)\.[0-9]{1,99}").fullmatch
_ODD_ESCAPE: Final = re.compile(r"\\u(?:0000|[dD][89a-fA-F])")
"""What Python reads otherwise than PostgreSQL, or may: zero and halves of surrogate pairs."""
_CONTROL_ESCAPES: Final = {
    **{code: f"\\u{code:04x}" for code in range(32)},
    8: "\\b",
    9: "\\t",
    10: "\\n",
    12: "\\f",
    13: "\\r",
    34: '\\"',
    92: "\\\\",
}
_NEEDS_ESCAPE: Final = re.compile(r'[\x00-\x1f"\\]')


def has_odd_escape(text: str) -> bool:
    """Tell whether a text may have an escape that only the exact reader gets right."""
    return "\\u" in text and _ODD_ESCAPE.search(text) is not None


def validate_json(text: str) -> None:
    """Check ``json`` input. Raises 22P02 with the offending token in the detail, 54001."""
    if len(text) > LONG_CHARACTERS and not has_odd_escape(text):
        _ask_for_tree(text, keeps_members=False)
        with suppress(ValueError, _NotJson, RecursionError):  # Read again, for the exact error.
            _decode_nothing(text)
            return
    parse_json(text)


def _ask_for_tree(text: str, *, keeps_members: bool = True) -> None:
    """Raise OutOfMemory (53200) unless the tree of a long text fits the statement's limit."""
    try:
        ask_for(_tree_bytes(text, keeps_members=keeps_members))
    except OutOfMemory:
        ask_for(_tree_bytes(_STRINGS.sub("", text), keeps_members=keeps_members))


def _tree_bytes(text: str, *, keeps_members: bool) -> int:
    """Guess from the punctuation, which is too much if strings have some."""
    containers, members = text.count("{") + text.count("["), text.count(":")
    items = max(text.count(",") - members, 0)
    return (
        containers * _CONTAINER_BYTES
        + items * _ITEM_BYTES
        + members * _MEMBER_BYTES * keeps_members
    )


def parse_json(text: str) -> JsonTree:
    """Read JSON, keeping order and duplicate keys. Escapes that ``jsonb`` refuses pass."""
    if len(text) > LONG_CHARACTERS:
        _ask_for_tree(text)
    if has_odd_escape(text):
        return _Scanner(text, strict=False).read(JsonObject)
    try:
        return _decode_pairs(text)
    except (ValueError, _NotJson, RecursionError):
        return _Scanner(text, strict=False).read(JsonObject)


def check_escapes(text: str) -> None:
    """Raise what de-escaping valid JSON would: 22P02 for half a surrogate pair, 22P05."""
    if has_odd_escape(text):
        _Scanner(text, strict=True).read(JsonObject)


def jsonb_parse(text: str) -> JsonTree:
    r"""Read JSON as ``jsonb`` does. Raises 22P02, 22P05 for ``\u0000``, 22003, 54001."""
    if len(text) > LONG_CHARACTERS:
        _ask_for_tree(text)
    if has_odd_escape(text):
        return _Scanner(text, strict=True).read(_sorted_dict)
    try:
        return _decode_dict(text)
    except (ValueError, _NotJson, RecursionError):
        return _Scanner(text, strict=True).read(_sorted_dict)


def jsonb_tree(text: str) -> JsonTree:
    """Read a ``jsonb`` datum: valid JSON whose keys are sorted already."""
    try:
        if len(text) <= LONG_CHARACTERS:
            return _read_datum(text)
        _ask_for_tree(text)
        return _read_apart(text)
    except (msgspec.DecodeError, RecursionError):
        return jsonb_parse(text)


def _read_apart(text: str | msgspec.Raw, levels: int = _LEVELS_APART_MAX) -> JsonTree:
    if len(text) <= LONG_CHARACTERS or not levels:
        return _read_datum(text)
    try:
        level = _read_level(text)
    except msgspec.ValidationError:  # A long scalar.
        return _read_datum(text)
    if isinstance(level, list):
        return [_read_apart(item, levels - 1) for item in level]
    return {key: _read_apart(value, levels - 1) for key, value in level.items()}


def jsonb_level(value: str | msgspec.Raw) -> JsonTree:
    """Read a ``jsonb`` datum, or a part of one; the members of a container may stay text."""
    if len(value) > LONG_CHARACTERS and isinstance(value, str):
        _ask_for_tree(value, keeps_members=False)
    try:
        return _read_level(value)
    except (msgspec.DecodeError, RecursionError):
        return jsonb_tree(value if isinstance(value, str) else str(value, "utf-8"))


def jsonb_in(text: str) -> str:
    """Return the canonical text of ``jsonb`` input."""
    if len(text) > LONG_CHARACTERS:
        _ask_for_tree(text, keeps_members=False)
    if not has_odd_escape(text):
        try:
            tree = _decode_encoded(text)
            if len(text) <= LONG_CHARACTERS:
                return msgspec.json.format(_encode(tree), indent=0).decode()
            _write_spaced(out := bytearray(), tree)
            return out.decode()
        except (ValueError, _NotJson, RecursionError):
            pass  # Read again, for the exact error.
    return jsonb_canonical(jsonb_parse(text))


def _write_spaced(out: bytearray, tree: JsonTree, levels: int = _LEVELS_APART_MAX) -> None:
    """Write what ``_decode_encoded`` makes, with a blank behind each comma and colon."""
    if isinstance(tree, msgspec.Raw) and len(tree) > LONG_CHARACTERS:
        out += memoryview(tree)
    elif isinstance(tree, list) and tree and levels:
        out += b"["
        for start in range(0, len(tree), _ITEMS_AT_ONCE):
            items = tree[start : start + _ITEMS_AT_ONCE]
            if len(compact := _encode(items)) <= LONG_CHARACTERS:
                out += msgspec.json.format(compact, indent=0)[1:-1] + b", "
                continue
            for item in items:
                _write_spaced(out, item, levels - 1)
                out += b", "
        out[-2:] = b"]"
    else:
        out += msgspec.json.format(_encode(tree), indent=0)


def quote_json(text: str) -> str:
    """Write a JSON string literal with PostgreSQL's choice of escapes."""
    if _NEEDS_ESCAPE.search(text):
        text = text.translate(_CONTROL_ESCAPES)
    return f'"{text}"'


def jsonb_canonical(tree: JsonTree) -> str:
    """Write a tree as ``jsonb`` prints it: sorted keys, ``", "`` and ``": "``."""
    match tree:
        case None:
            return "null"
        case True:
            return "true"
        case False:
            return "false"
        case str():
            return quote_json(tree)
        case int():
            return str(tree)
        case Decimal():
            return numeric_out(tree)
        case JsonObject():
            return _object_text(dict(tree))
        case dict():
            return _object_text(tree)
        case list() | tuple():
            return "[" + ", ".join(_texts(tree)) + "]"
        case msgspec.Raw():
            return str(tree, "utf-8")
        case _:
            raise AssertionError(f"not a JSON tree: {tree!r}")


def _texts(trees: Iterable[JsonTree]) -> list[str]:
    """Write the members of a container, most of which may be text already."""
    raw = msgspec.Raw
    return [str(each, "utf-8") if type(each) is raw else jsonb_canonical(each) for each in trees]


def _object_text(tree: dict[str, JsonTree]) -> str:
    if not tree:
        return "{}"
    keys = in_key_order(tree)
    values = _texts(map(tree.__getitem__, keys))
    if _NEEDS_ESCAPE.search("".join(keys)):
        keys = [key.translate(_CONTROL_ESCAPES) for key in keys]
    return '{"' + ', "'.join(map('": '.join, zip(keys, values, strict=True))) + "}"


def jsonb_order(text: str) -> tuple[Any, ...]:
    """Return a key that sorts canonical ``jsonb`` as PostgreSQL does.

    Object > array > boolean > number > string > null; containers by number of members, then by
    members. A scalar counts as an array of one, so the empty array is below every scalar.

    The key is flat, which compares fastest: kinds and counts decide before unlike parts can meet.
    """
    tree = jsonb_tree(text)
    parts: list[Any] = [] if type(tree) in (dict, list) else [16, 1, 0]
    _add_order(parts, tree)
    return tuple(parts)


_SCALAR_RANKS: Final[dict[type, int]] = {type(None): 0, str: 1, int: 2, Decimal: 2, bool: 3}


def _add_order(parts: list[Any], tree: JsonTree) -> None:
    if type(tree) is dict:
        parts += (17, len(tree))
        for key, value in tree.items():
            parts.append(key)
            _add_order(parts, value)
    elif type(tree) is list:
        parts += (16, len(tree), 1)
        for item in tree:
            _add_order(parts, item)
    else:
        parts += (_SCALAR_RANKS[type(tree)], 0 if tree is None else tree)


_JSON_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?")
_SPACES: Final = re.compile(r"[ \t\n\r]*")
_IN_WORD: Final = with_non_ascii("0-9A-Za-z_")
_WORD: Final = re.compile(f"{_IN_WORD}+")
_NUMBER_TAIL: Final = re.compile(
    rf"-?(?:0|[1-9][0-9]*)?(?:\.[0-9]*)?(?:[eE][+-]?[0-9]*)?{_IN_WORD}*"
)
_PLAIN: Final = re.compile(r'[^"\\\x00-\x1f]*')
_HEX_DIGITS: Final = re.compile("[0-9a-fA-F]{0,4}")
_LOW_SURROGATE: Final = "Unicode low surrogate must follow a high surrogate."
_SIMPLE_ESCAPES: Final = {
    '"': '"',
    "\\": "\\",
    "/": "/",
    "b": "\b",
    "f": "\f",
    "n": "\n",
    "r": "\r",
    "t": "\t",
}
_CONSTANTS: Final = {"true": True, "false": False, "null": None}


class _Scanner:
    """A slow, exact reader: it knows PostgreSQL's error for every fault.

    ``strict`` is ``jsonb``'s reading, which must turn escapes into characters.
    """

    def __init__(self, text: str, *, strict: bool) -> None:
        self._text = text
        self._strict = strict
        self._at = 0
        self._depth = 0

    def read(self, make_object: Callable[[list[tuple[str, JsonTree]]], JsonTree]) -> JsonTree:
        """Read the whole text as one value."""
        self._make_object = make_object
        tree = self._value(None)
        self._space()
        if self._at < len(self._text):
            raise self._expected("end of input")
        return tree

    def _space(self) -> None:
        match = _SPACES.match(self._text, self._at)
        assert match is not None
        self._at = match.end()

    def _peek(self) -> str:
        self._space()
        return self._text[self._at : self._at + 1]

    def _value(self, instead: str | None) -> JsonTree:
        """Read a value; ``instead`` names what else may stand here, for the error's detail."""
        char = self._peek()
        if char == "{":
            return self._nested(self._object)
        if char == "[":
            return self._nested(self._array)
        if char == '"':
            return self._string()
        if char.isascii() and (char.isdigit() or char == "-"):
            return self._read_number()
        word = _WORD.match(self._text, self._at)
        if word is not None and word.group() in _CONSTANTS:
            self._at = word.end()
            return _CONSTANTS[word.group()]
        raise self._expected(instead or "JSON value")

    def _nested(self, read: Callable[[], JsonTree]) -> JsonTree:
        self._depth += 1
        if self._depth > NESTING_MAX:
            raise StatementTooComplex("stack depth limit exceeded")
        try:
            return read()
        except RecursionError:
            raise StatementTooComplex("stack depth limit exceeded") from None
        finally:
            self._depth -= 1

    def _object(self) -> JsonTree:
        self._at += 1
        pairs: list[tuple[str, JsonTree]] = []
        if self._peek() == "}":
            self._at += 1
            return self._make_object(pairs)
        while True:
            if self._peek() != '"':
                raise self._expected("string" if pairs else 'string or "}"')
            key = self._string()
            if self._peek() != ":":
                raise self._expected('":"')
            self._at += 1
            pairs.append((key, self._value(None)))
            char = self._peek()
            if char not in (",", "}"):
                raise self._expected('"," or "}"')
            self._at += 1
            if char == "}":
                return self._make_object(pairs)

    def _array(self) -> JsonTree:
        self._at += 1
        items: list[JsonTree] = []
        if self._peek() == "]":
            self._at += 1
            return items
        while True:
            items.append(self._value(None))
            char = self._peek()
            if char not in (",", "]"):
                raise self._expected('"," or "]"')
            self._at += 1
            if char == "]":
                return items

    def _read_number(self) -> JsonTree:
        match = _JSON_NUMBER.match(self._text, self._at)
        tail = _NUMBER_TAIL.match(self._text, self._at)
        assert tail is not None
        if match is None or match.end() != tail.end():
            raise self._token_error(tail.group())
        self._at = match.end()
        text = match.group()
        if text.lstrip("-").isdigit():
            return _number(text)
        return numeric_in(text) if self._strict else Decimal(text)

    def _string(self) -> str:
        text, start = self._text, self._at
        at = start + 1
        parts: list[str] = []
        while True:
            match = _PLAIN.match(text, at)
            assert match is not None
            parts.append(match.group())
            at = match.end()
            char = text[at : at + 1]
            if char == '"':
                self._at = at + 1
                return "".join(parts)
            if char == "":
                raise self._token_error(text[start:])
            if char != "\\":
                raise self._fault(f"Character with value 0x{ord(char):02x} must be escaped.", at)
            piece, at = self._escape(at)
            parts.append(piece)

    def _escape(self, at: int) -> tuple[str, int]:
        """Read the escape at the backslash ``at``; return its text and where it ends."""
        letter = self._text[at + 1 : at + 2]
        if letter == "":
            raise self._token_error(self._text[self._at :])
        if letter in _SIMPLE_ESCAPES:
            return _SIMPLE_ESCAPES[letter], at + 2
        if letter != "u":
            raise self._fault(f'Escape sequence "\\{letter}" is invalid.', at + 2)
        code = self._hex(at)
        if not self._strict and (code == 0 or 0xD800 <= code < 0xE000):
            return self._text[at : at + 6], at + 6
        if code == 0:
            raise UntranslatableCharacter(
                "unsupported Unicode escape sequence",
                detail="\\u0000 cannot be converted to text.",
                where=place_of(self._text, self._at, at + 6),
            )
        if 0xDC00 <= code < 0xE000:
            raise self._fault(_LOW_SURROGATE, at + 6)
        if code < 0xD800 or code >= 0xE000:
            return chr(code), at + 6
        if self._text[at + 6 : at + 7] < " ":
            return "", at + 6  # The string is cut or broken here, which is the error.
        if self._text[at + 6 : at + 8] != "\\u":
            is_escape = self._text[at + 6 : at + 7] == "\\"
            raise self._fault(_LOW_SURROGATE, at + 7 + is_escape)
        low = self._hex(at + 6)
        if 0xD800 <= low < 0xDC00:
            raise self._fault("Unicode high surrogate must not follow a high surrogate.", at + 12)
        if not 0xDC00 <= low < 0xE000:
            raise self._fault(_LOW_SURROGATE, at + 12)
        return chr(0x10000 + ((code & 0x3FF) << 10) + (low & 0x3FF)), at + 12

    def _hex(self, at: int) -> int:
        digits = _HEX_DIGITS.match(self._text, at + 2)
        assert digits is not None
        if len(digits[0]) == 4:
            return int(digits[0], 16)
        if digits.end() == len(self._text):
            raise self._token_error(self._text[self._at :])
        raise self._fault('"\\u" must be followed by four hexadecimal digits.', digits.end() + 1)

    def _fault(self, detail: str, end: int) -> InvalidTextRepresentation:
        where = place_of(self._text, self._at, end)
        return InvalidTextRepresentation(
            "invalid input syntax for type json", detail=detail, where=where
        )

    def _token_error(self, token: str) -> InvalidTextRepresentation:
        return self._fault(f'Token "{token}" is invalid.', self._at + len(token))

    def _expected(self, what: str) -> InvalidTextRepresentation:
        """Return the error for the token here, or for the end of the text."""
        char = self._peek()
        if char == "":
            return self._fault("The input string ended unexpectedly.", self._at)
        start = self._at
        if char in "{}[],:":
            token = char
        elif char == '"':
            self._string()
            token = self._text[start : self._at]
        elif char.isascii() and (char.isdigit() or char == "-"):
            self._read_number()
            token = self._text[start : self._at]
        else:
            word = _WORD.match(self._text, self._at)
            if word is None:
                return self._token_error(char)
            token = word.group()
            if token not in _CONSTANTS:
                return self._token_error(token)
        return self._fault(f'Expected {what}, but found "{token}".', start + len(token))

"""tsquery: its datum, its text and binary forms, and its order.

The datum is a ``str``, also on disk: the items in postfix order, with NUL between them. An operator
is ``!``, ``&``, ``|`` or ``<`` and a distance. An operand is one character, ``@`` plus its weights
(D is 1, A is 8) plus 16 for a prefix, and then its lexeme. Postfix order lets all work be done in
loops, however deep a query is.

Source: PostgreSQL docs, "Text Search Types".
"""

import re
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from typing import Final, NamedTuple

from sql.errors import InternalError, InvalidParameterValue, ProgramLimitExceeded, SqlSyntaxError
from sql.types.binary import bad_format, too_short
from sql.types.text_search.tsvector import (
    LEXEME_BYTES_MAX,
    QUOTED,
    SPACES,
    WEIGHTS,
    quoted_lexeme,
    received_lexeme,
    syntax_error,
    unescaped,
)

DISTANCE_MAX: Final = 16384


class Operand(NamedTuple):
    """A lexeme to look for. ``weights`` has a bit for each that may match; 0: all may."""

    lexeme: str
    weights: int = 0
    is_prefix: bool = False


class Connective(NamedTuple):
    """``!``, ``&``, ``|``, or ``<`` for "followed by" at a distance."""

    sign: str
    distance: int = 0


Item = Operand | Connective
NOT: Final = Connective("!")
AND: Final = Connective("&")
OR: Final = Connective("|")
NEXT: Final = Connective("<", 1)
OPEN: Final = Connective("(")
CLOSE: Final = Connective(")")
_PRIORITY: Final = {"(": 0, "|": 1, "&": 2, "<": 3, "!": 4}
_OPERAND_PRIORITY: Final = 5
SIGN_CODES: Final = {"!": 1, "&": 2, "|": 3, "<": 4}
"""As the binary form has them."""
_FLAGS: Final = ord("@")
_PREFIX: Final = 16
_OPERAND: Final = re.compile(
    rf"[{SPACES}]*+(?:([!(])|(?:{QUOTED}|((?:[^':&|)<\\]|\\.)(?>[^:!&|()<\\{SPACES}]|\\.)*+))"
    r"(?::([a-dA-D*]*))?)",
    re.DOTALL,
)
_OPERATOR: Final = re.compile(rf"[{SPACES}]*+(?:([&|)])|<(-|[0-9]+)>(?=.)|\Z)", re.DOTALL)


def query_of(items: Iterable[Item]) -> str:
    """Return the datum of items in postfix order."""
    return "\0".join(
        chr(_FLAGS + item.weights + _PREFIX * item.is_prefix) + item.lexeme
        if isinstance(item, Operand)
        else item.sign + str(item.distance) * (item.sign == "<")
        for item in items
    )


def items_of(query: str) -> list[Item]:
    """Return the items in postfix order."""
    items: list[Item] = []
    for part in query.split("\0") if query else ():
        if part[0] in SIGN_CODES:
            items.append(Connective(part[0], int(part[1:] or 0)))
        else:
            flags = ord(part[0]) - _FLAGS
            items.append(Operand(part[1:], flags % _PREFIX, flags >= _PREFIX))
    return items


def operands_of(query: str) -> list[Operand]:
    """Return the operands from left to right."""
    return [item for item in items_of(query) if isinstance(item, Operand)]


def followed_by(distance: int) -> Connective:
    """Return ``<distance>``; InvalidParameterValue (22023)."""
    if not 0 <= distance <= DISTANCE_MAX:
        raise InvalidParameterValue(
            "distance in phrase operator must be an integer value between zero and "
            f"{DISTANCE_MAX} inclusive"
        )
    return Connective("<", distance)


def postfix(infix: Iterable[Item], expand: Callable[[Operand], Iterable[Item]]) -> list[Item]:
    """Reorder well-formed items; each operand is replaced by the items that ``expand`` gives."""
    items: list[Item] = []
    waiting: list[Connective] = []
    for item in infix:
        if isinstance(item, Operand):
            items += expand(item)
        elif item in (NOT, OPEN):
            waiting.append(item)
        else:
            priority = 1 if item == CLOSE else _PRIORITY[item.sign]
            while waiting and _PRIORITY[waiting[-1].sign] >= priority:
                items.append(waiting.pop())
            if item == CLOSE:
                waiting.pop()
            else:
                waiting.append(item)
    return items + waiting[::-1]


def written_items(text: str) -> Iterator[Item]:
    """Yield the items of the text form as they stand, parentheses too; 42601."""
    at = depth = 0
    while True:
        match = _OPERAND.match(text, at)
        if match is None:
            if text[at:].strip():
                raise syntax_error("tsquery", text, text[at:])
            if at:
                raise SqlSyntaxError(f'no operand in tsquery: "{text}"')
            return
        at = match.end()
        if match[1]:
            depth += match[1] == "("
            yield Connective(match[1])
            continue
        letters = (match[4] or "").upper()
        weights = sum(1 << bit for bit, letter in enumerate(WEIGHTS) if letter in letters)
        yield Operand(unescaped(match[2], match[3]), weights, "*" in letters)
        while (match := _OPERATOR.match(text, at)) is not None and match[1] == ")" and depth:
            at, depth = match.end(), depth - 1
            yield CLOSE
        if match is None or match[1] == ")" or (depth and not match.lastindex):
            raise syntax_error("tsquery", text, text[at:] * (text[at:] == "\\"))
        if not match.lastindex:
            return
        at = match.end()
        yield Connective(match[1]) if match[1] else _phrase_operator(match[2])


def _phrase_operator(written: str) -> Connective:
    return NEXT if written == "-" else followed_by(int(written.lstrip("0")[:6] or 0))


def tsquery_in(text: str) -> str:
    """Read the text form; 42601, 54000."""

    def checked(operand: Operand) -> list[Item]:
        if len(operand.lexeme.encode()) > LEXEME_BYTES_MAX:
            raise ProgramLimitExceeded(f'word is too long in tsquery: "{text}"')
        return [operand]

    return query_of(postfix(written_items(text), checked))


def tsquery_out(query: str) -> str:
    """Write the text form."""
    stack: list[tuple[str, int]] = []

    def pop(priority_min: int) -> str:
        text, priority = stack.pop()
        return text if priority >= priority_min else f"( {text} )"

    for item in items_of(query):
        if isinstance(item, Operand):
            letters = "".join(WEIGHTS[bit] for bit in (3, 2, 1, 0) if item.weights >> bit & 1)
            tail = f":{'*' * item.is_prefix}{letters}".rstrip(":")
            stack.append((quoted_lexeme(item.lexeme) + tail, _OPERAND_PRIORITY))
            continue
        sign, priority = item.sign, _PRIORITY[item.sign]
        right = pop(priority + (sign == "<"))
        if sign == "<":
            sign = "<->" if item == NEXT else f"<{item.distance}>"
        stack.append((f"!{right}" if sign == "!" else f"{pop(priority)} {sign} {right}", priority))
    return stack[0][0] if stack else ""


def tsquery_send(query: str) -> bytes:
    """Write ``count:4`` and the items from the last to the first."""
    items = items_of(query)
    parts = [struct.pack("!i", len(items))]
    for item in reversed(items):
        if isinstance(item, Operand):
            parts.append(b"\1%c%c%b\0" % (item.weights, item.is_prefix, item.lexeme.encode()))
        else:
            distance = struct.pack("!H", item.distance & 0xFFFF) * (item.sign == "<")
            parts.append(b"\2%c%b" % (SIGN_CODES[item.sign], distance))
    return b"".join(parts)


def tsquery_recv(data: bytes) -> str:
    """Read the binary form."""
    items: list[Item] = []
    at, missing = 4, 1
    try:
        for _ in range(struct.unpack_from("!I", data)[0]):
            if not missing:
                raise InternalError("malformed tsquery: extra nodes")
            item, at = _received_item(data, at)
            missing += -1 if isinstance(item, Operand) else item != NOT
            items.append(item)
    except struct.error:
        raise too_short() from None
    if items and missing:
        raise InternalError("malformed tsquery: operand not found")
    if at != len(data):
        raise bad_format()
    return query_of(reversed(items))


def _received_item(data: bytes, at: int) -> tuple[Item, int]:
    kind, code = struct.unpack_from("!BB", data, at)
    if kind == 1:
        lexeme, end = received_lexeme(data, at + 3)
        if code >= _PREFIX:
            raise InternalError("invalid tsquery: invalid weight bitmap")
        if len(lexeme.encode()) > LEXEME_BYTES_MAX + 1:
            raise InternalError("invalid tsquery: operand too long")
        return Operand(lexeme, code, bool(data[at + 2])), end
    if kind != 2:
        raise InternalError(f"unrecognized tsquery node type: {kind}")
    sign = next((sign for sign, each in SIGN_CODES.items() if each == code), None)
    if sign is None:
        raise InternalError(f"invalid tsquery: unrecognized operator type {code}")
    if sign == "<":
        return followed_by(*struct.unpack_from("!H", data, at + 2)), at + 4
    return Connective(sign), at + 2


@cache
def _checksum_table() -> list[int]:
    return [zlib.crc32(bytes((byte,)), 0xFFFFFFFF) ^ 0xFFFFFFFF for byte in range(256)]


def operand_key(operand: Operand) -> bytes:
    """Return an operand's place in PostgreSQL's order, where weights and ``*`` do not count.

    That is by a checksum, falling: CRC-32's table, but used from the high end.
    """
    table, data, value = _checksum_table(), operand.lexeme.encode(), 0xFFFFFFFF
    for byte in data:
        value = table[value >> 24 ^ byte] ^ (value << 8 & 0xFFFFFFFF)
    return b"\1%b%b\0" % ((value ^ 0x80000000).to_bytes(4), data)


def operator_key(operator: Connective, children: list[bytes]) -> bytes:
    """Return the place of an operator with the keys of its operands, the rightmost first."""
    head = struct.pack("!xBI", 4 - SIGN_CODES[operator.sign], 0xFFFFFFFF - len(children))
    return b"".join((head, *children, (0xFFFFFFFF - operator.distance).to_bytes(4)))


def tsquery_key(query: str) -> bytes:
    """Return bytes in PostgreSQL's order, also for keys on disk: smaller queries come first."""
    items, size = items_of(query), 0
    stack: list[bytes] = []
    for item in items:
        if isinstance(item, Operand):
            size += len(item.lexeme.encode()) + 1
            stack.append(operand_key(item))
        else:
            children = [stack.pop() for _ in range(1 if item == NOT else 2)]
            stack.append(operator_key(item, children))
    return struct.pack("!II", len(items), size) + b"".join(stack)

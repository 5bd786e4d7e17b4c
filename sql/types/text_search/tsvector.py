"""tsvector: its datum, its text and binary forms, and its order.

The datum is ``bytes``, also on disk: for each lexeme, in ascending order,
``FF | lexeme in UTF-8 | 00 | marks``. A *mark* is ``position * 4 + weight`` (D is 0, A is 3),
written as UTF-8 writes that code point. Neither FF nor 00 stands anywhere else, so one
``bytes.find`` tells whether a stored row has a lexeme, or one with a prefix.

Source: PostgreSQL docs, "Text Search Types", "Limitations" of full text search.
"""

import re
import struct
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from sql.errors import InternalError, ProgramLimitExceeded, SqlSyntaxError
from sql.types.binary import bad_format, too_short
from sql.types.scalar_text import decode_utf8

LEXEME_BYTES_MAX: Final = 2046
VECTOR_BYTES_MAX: Final = (1 << 20) - 1
POSITION_MAX: Final = 16383
POSITIONS_MAX: Final = 256
"""Of one lexeme."""
WEIGHTS: Final = "DCBA"
START: Final = b"\xff"
END: Final = b"\0"
SPACES: Final = " \t\n\r\f\v\u1680\u2000-\u2006\u2008-\u200a\u2028\u2029\u205f\u3000"
"""For a class of a regular expression."""
QUOTED: Final = r"'((?>[^'\\]|\\.|'')++)'"
_ENTRY: Final = re.compile(
    rf"[{SPACES}]*+(?:{QUOTED}|((?:[^'\\]|\\.)(?>[^:\\{SPACES}]|\\.)*+))(?::([^{SPACES}]*))?",
    re.DOTALL,
)
_MARK: Final = re.compile(r"([0-9]+)(?:[dD][0-9]*)*(?:([a-cA-C*])[0-9]*)?")
_ESCAPE: Final = re.compile(r"\\(.)", re.DOTALL)
_ESCAPE_OR_QUOTE: Final = re.compile(r"[\\'](.)", re.DOTALL)
_CUT_ESCAPE: Final = re.compile(r"\s*(?:'(?>[^'\\]|\\.|'')*+)?\\", re.DOTALL)
_MARK_TEXTS_MAX: Final = 8192


def pack_marks(marks: Iterable[int]) -> bytes:
    """Return marks as a datum has them."""
    return "".join(map(chr, marks)).encode("utf-8", "surrogatepass")


def unpack_marks(packed: bytes) -> list[int]:
    """Return the marks of one lexeme."""
    return list(map(ord, packed.decode("utf-8", "surrogatepass")))


def columns_of(vector: bytes) -> tuple[list[bytes], list[bytes]]:
    """Return the lexemes, and the packed marks of each."""
    fields = vector.replace(START, END).split(END)
    return fields[1::2], fields[2::2]


def entries_of(vector: bytes) -> Iterable[tuple[bytes, bytes]]:
    """Return each lexeme with its packed marks."""
    return zip(*columns_of(vector), strict=True)


def joined(entries: Iterable[tuple[bytes, bytes]]) -> bytes:
    """Return the datum of lexemes that are in order, with their packed marks."""
    return START.join([b"", *map(END.join, entries)])


def vector_of(marks: Mapping[bytes, Iterable[int]], limit: int = POSITIONS_MAX) -> bytes:
    """Return the datum of lexemes and marks in any order; of one position the weightiest stays."""
    entries = []
    for lexeme in sorted(marks):
        by_position = {mark >> 2: mark for mark in sorted(marks[lexeme])}
        entries.append((lexeme, pack_marks(list(by_position.values())[:limit])))
    return checked(joined(entries))


def checked(vector: bytes) -> bytes:
    """Return a datum that PostgreSQL could hold too; ProgramLimitExceeded (54000)."""
    if len(vector) > VECTOR_BYTES_MAX // 2 and (size := _data_bytes(vector)) > VECTOR_BYTES_MAX:
        raise ProgramLimitExceeded(
            f"string is too long for tsvector ({size} bytes, max {VECTOR_BYTES_MAX} bytes)"
        )
    return vector


def _data_bytes(vector: bytes) -> int:
    """Return what lexemes and positions take in PostgreSQL, which sorts and limits by it."""
    size = 0
    for lexeme, packed in entries_of(vector):
        size += len(lexeme)
        if packed:
            size += size % 2 + 2 + 2 * len(unpack_marks(packed))
    return size


def unescaped(quoted: str | None, bare: str) -> str:
    """Return a lexeme that was written in quotes, or else bare."""
    if quoted is None:
        return _ESCAPE.sub(r"\1", bare) if "\\" in bare else bare
    return _ESCAPE_OR_QUOTE.sub(r"\1", quoted) if "\\" in quoted or "'" in quoted else quoted


def syntax_error(type_name: str, text: str, rest: str = "") -> SqlSyntaxError:
    """Return the error for a text; ``rest`` is the lexeme that could not be read, and all after."""
    if _CUT_ESCAPE.fullmatch(rest):
        return SqlSyntaxError(f'there is no escaped character: "{text}"')
    return SqlSyntaxError(f'syntax error in {type_name}: "{text}"')


def tsvector_in(text: str) -> bytes:
    """Read the text form; 42601, 54000."""
    marks: dict[bytes, list[int]] = {}
    at = 0
    while (match := _ENTRY.match(text, at)) is not None:
        at = match.end()
        lexeme = unescaped(match[1], match[2]).encode()
        if len(lexeme) > LEXEME_BYTES_MAX:
            raise ProgramLimitExceeded(
                f"word is too long ({len(lexeme)} bytes, max {LEXEME_BYTES_MAX} bytes)"
            )
        found = marks.setdefault(lexeme, [])
        if match[3] is not None:
            found += [_read_mark(each, text) for each in match[3].split(",")]
    if text[at:].strip():
        raise syntax_error("tsvector", text, text[at:])
    return vector_of(marks)


def _read_mark(written: str, text: str) -> int:
    match = _MARK.match(written)
    digits = match[1].lstrip("0") if match else ""
    if match and not digits:
        raise SqlSyntaxError(f'wrong position info in tsvector: "{text}"')
    if match is None or match.end() < len(written):
        raise syntax_error("tsvector", text)
    weight = WEIGHTS.index((match[2] or "D").upper().replace("*", "A"))
    return min(int(digits[:6]), POSITION_MAX) << 2 | weight


def quoted_lexeme(lexeme: str) -> str:
    """Return a lexeme as the text forms have it."""
    return "'" + lexeme.replace("\\", "\\\\").replace("'", "''") + "'"


def tsvector_out(vector: bytes) -> str:
    """Write the text form."""
    escaped = vector.replace(b"\\", b"\\\\").replace(b"'", b"''")
    lexemes, marks = columns_of(escaped)[0], columns_of(vector)[1]
    pairs = zip(lexemes, map(_marks_text, marks), strict=True)
    return b" ".join([b"'%b'%b" % pair for pair in pairs]).decode()


@lru_cache(_MARK_TEXTS_MAX)
def _marks_text(packed: bytes) -> bytes:
    texts = [f"{mark >> 2}{WEIGHTS[mark & 3].strip('D')}" for mark in unpack_marks(packed)]
    return f":{','.join(texts)}".encode() if packed else b""


def tsvector_send(vector: bytes) -> bytes:
    """Write ``count:4``, then for each lexeme ``text | 00 | count:2 | (weight, position):2...``."""
    parts = [struct.pack("!i", vector.count(START))]
    for lexeme, packed in entries_of(vector):
        words = [(mark & 3) << 14 | mark >> 2 for mark in unpack_marks(packed)]
        parts.append(lexeme + struct.pack(f"!xH{len(words)}H", len(words), *words))
    return b"".join(parts)


def received_lexeme(data: bytes, at: int) -> tuple[str, int]:
    """Return a string of a binary form, and where it has ended."""
    end = data.find(END, at)
    if end < 0:
        raise too_short()
    return decode_utf8(data[at:end]), end + 1


def tsvector_recv(data: bytes) -> bytes:
    """Read the binary form."""
    marks: dict[bytes, list[int]] = {}
    at = 4
    try:
        (count,) = struct.unpack_from("!i", data)
        if count < 0:
            raise InternalError("invalid size of tsvector")
        for _ in range(count):
            text, at = received_lexeme(data, at)
            (length,) = struct.unpack_from("!H", data, at)
            if len(text.encode()) > LEXEME_BYTES_MAX + 1:
                raise InternalError("invalid tsvector: lexeme too long")
            if length > POSITIONS_MAX:
                raise InternalError("unexpected number of tsvector positions")
            words = struct.unpack_from(f"!{length}H", data, at + 2)
            at += 2 + 2 * length
            positions = [word & POSITION_MAX for word in words]
            if positions != sorted(set(positions) - {0}):
                raise InternalError("position information is misordered")
            found = marks.setdefault(text.encode(), [])
            found += [(word & POSITION_MAX) << 2 | word >> 14 for word in words]
    except struct.error:
        raise too_short() from None
    if at != len(data):
        raise bad_format()
    return vector_of(marks)


def tsvector_key(vector: bytes) -> bytes:
    """Return bytes in PostgreSQL's order, also for keys on disk: smaller vectors come first."""
    count = vector.count(START)
    parts = [struct.pack("!II", 4 * count + _data_bytes(vector), count)]
    for lexeme, packed in entries_of(vector):
        falling = [0xFFFF - mark for mark in unpack_marks(packed)]
        tail = struct.pack(f"!xH{len(falling)}H", 0xFFFF - len(falling), *falling)
        parts.append((b"\0" if packed else b"\1") + lexeme + tail)
    return b"".join(parts)

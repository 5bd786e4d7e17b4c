"""The packet of a prepared execution, recognised whole.

A driver executes a prepared statement with Bind, Describe, Execute and Sync in one packet, and the
next execution's packet differs from the last one's only in the parameters. A ``Template`` remembers
what stays the same, so that recognising it and taking the parameters out costs two comparisons and
a loop over the values. Whatever does not fit exactly goes to ``nodedb.pgwire.messages.codec`` as
usual.

A driver that does not name its statements puts the same Parse message in front each time. Their
templates are found by that message, and those of named statements by the name.

Source: PostgreSQL docs, "Message Formats": Bind.
"""

from __future__ import annotations

import re
import struct
from functools import cache
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages.parameters import AT_ONCE_BYTES_MAX

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.pgwire.messages import message as m
    from nodedb.pgwire.messages.rows import RowEncoder
    from nodedb.session.context.api import FastPath

BIND_TAG: Final = ord("B")
_PARSE_TAG: Final = ord("P")
_QUERY_TAG: Final = ord("Q")
_PARSE_BYTES_MAX: Final = 4096
NAME_OFFSET: Final = 6
"""Where the statement's name begins in a Bind: after tag, length and an empty portal name."""
_BODY_OFFSET: Final = 5
_LENGTH_BYTES: Final = 4
_COUNT_BYTES: Final = 2

# What libpq, and most drivers, send behind the Bind of a prepared statement.
SYNC: Final = b"S\0\0\0\x04"
EXECUTE_SYNC: Final = b"E\0\0\0\x09\0\0\0\0\0" + SYNC
DESCRIBE_EXECUTE_SYNC: Final = b"D\0\0\0\x06P\0" + EXECUTE_SYNC

_int32 = struct.Struct("!i").unpack_from
_SHORT_BYTES: Final = 16
_SHORT_VALUES_MAX: Final = 8


@cache
def _short_values(
    count: int, *, has_text: bool
) -> Callable[[bytes, int, int], re.Match[bytes] | None]:
    """Return what takes short parameters apart in one call: a length, then as many bytes."""
    byte = rb"[\x01-\x7f]" if has_text else b"."
    lengths = b"|".join([rb"(?<=\x%02x)%s{%d}" % (n, byte, n) for n in range(1, _SHORT_BYTES + 1)])
    pattern = rb"\0\0\0.(%s)" % lengths * count if count <= _SHORT_VALUES_MAX else b"(?!)"
    return re.compile(pattern, re.DOTALL).fullmatch


class Template:
    """Recognises the executions of one prepared statement, and knows the frame of its answer.

    ``head`` is sent before the rows. ``encode`` is None when rows have to be encoded as the
    session's settings are just then. ``repeat_parse`` has to be called before each run if the
    packet begins with a Parse message.
    """

    __slots__ = (
        "_bind_end",
        "_count",
        "_first",
        "_has_text",
        "_match_short",
        "_prefix",
        "_suffix",
        "_suffix_bytes",
        "_whole",
        "encode",
        "fast_path",
        "formats",
        "head",
        "repeat_parse",
        "result_formats",
        "statement",
    )

    def __init__(
        self,
        data: bytes,
        bind: m.Bind,
        following: bytes,
        fast_path: FastPath,
        head: bytes,
        encode: RowEncoder | None,
    ) -> None:
        """Learn from an execution: ``data`` is its Bind and the messages ``following`` it."""
        assert not bind.portal
        codes = bind.parameter_formats
        names = NAME_OFFSET + len(bind.statement.encode()) + 1
        self._first = names + _COUNT_BYTES + 2 * len(codes) + _COUNT_BYTES
        self._prefix = data[_BODY_OFFSET : self._first]
        self._suffix_bytes = _COUNT_BYTES + 2 * len(bind.result_formats) + len(following)
        self._suffix = data[-self._suffix_bytes :]
        self._bind_end = len(following) + 1
        self._count = len(bind.parameters)
        self._has_text = 0 in codes or not codes
        self._match_short = _short_values(
            min(self._count, _SHORT_VALUES_MAX + 1), has_text=self._has_text
        )
        self._whole = None if self._count else data
        self.formats: Sequence[int] = codes
        self.result_formats: Sequence[int] = bind.result_formats
        self.fast_path = fast_path
        self.statement = bind.statement
        self.head = head
        self.encode = encode
        self.repeat_parse: Callable[[], None] | None = None

    def values_of(self, data: bytes) -> Sequence[bytes | None] | None:
        """Return the parameters of an execution, None when the packet is anything else.

        Text beyond ASCII, which has to be checked, and long parameters count as something else too.
        """
        if data == self._whole:
            return ()
        if (
            not data.startswith(self._prefix, _BODY_OFFSET)
            or not data.endswith(self._suffix)
            or _int32(data, 1)[0] != len(data) - self._bind_end
        ):
            return None
        offset = self._first
        end = len(data) - self._suffix_bytes
        short = self._match_short(data, offset, end)
        if short is not None and offset <= end:
            return short.groups()
        if end - offset > AT_ONCE_BYTES_MAX:
            return None
        values: list[bytes | None] = []
        for _ in range(self._count):
            # The suffix is longer than a length, so there is something to read up to ``end``.
            if offset > end:
                return None
            length = _int32(data, offset)[0]
            offset += _LENGTH_BYTES
            if length < 0:
                if length != -1:
                    return None
                values.append(None)
                continue
            value = data[offset : offset + length]
            if self._has_text and (not value.isascii() or b"\0" in value):
                return None
            values.append(value)
            offset += length
        return values if offset == end else None


def recognise(
    templates: dict[bytes, Template], data: bytes
) -> tuple[Template, FastPath, Sequence[bytes | None], Sequence[int]] | None:
    """Return what a packet executes, with parameters and their formats; None: nothing known."""
    if data[0] == BIND_TAG:
        template = templates.get(data[NAME_OFFSET : data.find(0, NAME_OFFSET)])
    elif data[0] == _PARSE_TAG and len(data) > _BODY_OFFSET:
        end = 1 + _int32(data, 1)[0]
        if not _BODY_OFFSET < end < min(len(data), _PARSE_BYTES_MAX) or data[end] != BIND_TAG:
            return None
        template, data = templates.get(data[:end]), data[end:]
    else:
        return None
    if template is None or (values := template.values_of(data)) is None:
        return None
    return template, template.fast_path, values, template.formats


def is_unnamed_parse(message: bytes) -> bool:
    """Tell whether a message is a Parse that ``recognise`` may find in front of an execution."""
    is_short = len(message) < _PARSE_BYTES_MAX
    return is_short and message[0] == _PARSE_TAG and message[_BODY_OFFSET] == 0


def head_of(row_description: bytes | None, *, is_described: bool) -> bytes:
    """Return what precedes the rows: BindComplete, and the answer to Describe if that was asked."""
    if not is_described:
        return backend.BIND_COMPLETE
    return backend.BIND_COMPLETE + (backend.NO_DATA if row_description is None else row_description)


def query_text(data: bytes) -> str | None:
    """Return the text of a packet that is one Query message, None for any other."""
    last = len(data) - 1
    if data[0] != _QUERY_TAG or last < _BODY_OFFSET:
        return None
    if _int32(data, 1)[0] != last or data.find(0, _BODY_OFFSET) != last:
        return None
    try:
        return data[_BODY_OFFSET:last].decode()
    except UnicodeDecodeError:
        return None

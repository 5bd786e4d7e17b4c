"""DataRow encoders, generated once per row shape.

``row_encoder`` returns a function that appends a batch of rows to the output buffer. The generated
source depends only on the shape, one letter per column (``i`` integer as text, ``s`` text, ``f``
any other through its output function), never on a name or value of the user, so there are few
of them and ``_compile`` keeps them. A generic loop over columns costs about twice as much per row,
so only the first rows of a wide result take one (``wide_rows``).

For one column the generated code reads::

    if v0 is None:
        b0 = NULL; d0 = b""
    else:
        d0 = v0.encode(); k = len(d0); n += k
        b0 = LENGTHS[k] if k < TABLE else int32(k)

and a row ends in ``parts += (b"D", length of message, column count, b0, d0, b1, d1, ...)``.

For a client whose encoding is not UTF-8 every text goes through a function that converts it, so
that other clients do not pay for the check.

Source: PostgreSQL docs, "Message Formats", DataRow.
"""

import functools
from collections.abc import Callable, Sequence
from typing import Any, Final

from nodedb.pgwire.messages.wide_rows import (
    FIXED_BYTES,
    NULL,
    WIDE_COLUMNS_MIN,
    int32,
    looping_first,
)
from nodedb.session.context.api import FormatSettings, ResultColumn
from sql.errors import InvalidParameterValue, UntranslatableCharacter
from sql.types import catalog
from sql.types.base import Datum, Row, SqlType
from sql.types.encodings.encoding import Encoding
from sql.types.io import FormatContext, client_binary_output, wire_text_output

RowEncoder = Callable[[Sequence[Row], bytearray], int]
"""Returns the length that the buffer had before the rows. It may be sent while they are encoded."""

TEXT_FORMAT: Final = 0
BINARY_FORMAT: Final = 1
FORMAT_CODES: Final = (TEXT_FORMAT, BINARY_FORMAT)
# Lengths below this are looked up, not packed: the lookup is three times faster.
_TABLE_SIZE: Final = 1024
_LENGTHS: Final = [int32(length) for length in range(_TABLE_SIZE)]
_INLINED: Final[dict[str, Callable[[Datum], bytes]]] = {"i": b"%d".__mod__, "s": str.encode}
"""The output functions for which generated code has no call."""

_INTEGERS: Final = frozenset({catalog.INT2, catalog.INT4, catalog.INT8, catalog.OID})
_TEXTS: Final = frozenset({catalog.TEXT, catalog.VARCHAR, catalog.BPCHAR, catalog.NAME})
# Text output of these does not look at any setting, so their encoders survive a SET.
_PLAIN: Final = (
    _INTEGERS
    | _TEXTS
    | frozenset({catalog.BOOL, catalog.NUMERIC, catalog.UUID, catalog.JSON, catalog.JSONB})
    | frozenset({catalog.INET, catalog.CIDR, catalog.MACADDR, catalog.MACADDR8, catalog.MONEY})
)


def depends_on_settings(columns: Sequence[ResultColumn]) -> bool:
    """Tell whether an encoder for these columns must be made anew when a format setting changes."""
    return any(column.type not in _PLAIN for column in columns)


def row_encoder(
    columns: Sequence[ResultColumn],
    formats: Sequence[int],
    settings: FormatSettings,
    encoding: Encoding | None = None,
) -> RowEncoder:
    """Return ``encode(rows, out)`` for rows in the columns' order; one format code per column.

    ``encoding`` is the client's, None for UTF-8. Raises UndefinedFunction (42883) for a type
    without binary form, InvalidParameterValue (22023) for an unknown format code.
    """
    assert len(columns) == len(formats)
    shape: list[str] = []
    outputs: list[Callable[[Datum], bytes]] = []
    context = _context(settings)
    for column, code in zip(columns, formats, strict=True):
        kind = column.type.base
        if code not in FORMAT_CODES:
            raise InvalidParameterValue(f"unsupported format code: {code}")
        if kind in _TEXTS and encoding is None:
            shape.append("s")
        elif kind in _INTEGERS and code == TEXT_FORMAT:
            shape.append("i")
        else:
            shape.append("f")
            output = client_binary_output if code == BINARY_FORMAT else _client_text_output
            outputs.append(output(kind, context, encoding))
    encode = _encoder("".join(shape), outputs)
    return encode if encoding is None else functools.partial(_encode_as_far, encode)


def _encoder(shape: str, outputs: Sequence[Callable[[Datum], bytes]]) -> RowEncoder:
    if len(shape) < WIDE_COLUMNS_MIN:
        return _compile(shape)(*outputs)
    others = iter(outputs)
    of_all = [_INLINED.get(kind) or next(others) for kind in shape]
    return looping_first(of_all, lambda: _compile(shape)(*outputs))


def _client_text_output(
    kind: SqlType, context: FormatContext, encoding: Encoding | None
) -> Callable[[Datum], bytes]:
    """Return an output function whose text is in the client's encoding."""
    write = wire_text_output(kind, context)
    return write if encoding is None else lambda value: encoding.from_utf8(write(value))


def _encode_as_far(encode: RowEncoder, rows: Sequence[Row], out: bytearray) -> int:
    """Encode rows; those before one that the client's encoding lacks a character for are sent."""
    try:
        return encode(rows, out)
    except UntranslatableCharacter:
        # Nothing has been appended.
        for row in rows:
            encode((row,), out)
        raise


def _context(settings: FormatSettings) -> FormatContext:
    if isinstance(settings, FormatContext):
        return settings
    return FormatContext(
        settings.date_style,
        settings.interval_style,
        settings.time_zone,
        settings.extra_float_digits,
        settings.bytea_output,
    )


@functools.lru_cache(maxsize=1024)
def _compile(shape: str) -> Callable[..., RowEncoder]:
    """Return a maker that takes the output functions of the ``f`` columns, in order."""
    names: dict[str, Any] = {
        "NULL": NULL,
        "LENGTHS": _LENGTHS,
        "TABLE": _TABLE_SIZE,
        "int32": int32,
        "COUNT": len(shape).to_bytes(2, "big"),
    }
    exec(_source(shape), names)  # noqa: S102  only column kinds and numbers are in the source
    maker: Callable[..., RowEncoder] = names.pop("make")
    return maker


def _source(shape: str) -> str:
    """Return the source of the maker for a shape."""
    count = len(shape)
    functions = ", ".join(f"f{index}" for index, kind in enumerate(shape) if kind == "f")
    lines = [
        f"def make({functions}):",
        "  def encode(rows, out):",
        "    parts = []",
    ]
    if count == 0:
        lines += ["    for _ in rows:", "      n = 6"]
    else:
        lines += [
            f"    for {', '.join(f'v{index}' for index in range(count))}, in rows:",
            f"      n = {FIXED_BYTES + 4 * count}",
        ]
    for index, kind in enumerate(shape):
        lines += _column_source(index, kind)
    pairs = "".join(f", b{index}, d{index}" for index in range(count))
    lines += [
        f'      parts += (b"D", LENGTHS[n] if n < TABLE else int32(n), COUNT{pairs})',
        '    data = b"".join(parts); start = len(out); out += data',
        "    return start",
        "  return encode",
    ]
    return "\n".join(lines) + "\n"


def _column_source(index: int, kind: str) -> list[str]:
    value = {"i": f"str(v{index}).encode()", "s": f"v{index}.encode()", "f": f"f{index}(v{index})"}
    # No integer has 1,024 digits, so its length needs no test.
    length = "LENGTHS[k]" if kind == "i" else "LENGTHS[k] if k < TABLE else int32(k)"
    return [
        f"      if v{index} is None:",
        f'        b{index} = NULL; d{index} = b""',
        "      else:",
        f"        d{index} = {value[kind]}; k = len(d{index}); n += k",
        f"        b{index} = {length}",
    ]

"""Bytes that a text cannot hold, and what the operator can do about them."""

from __future__ import annotations

import re
from typing import Final

ENCODING_OPTION: Final = "--encoding cp1252"
NOT_UTF8: Final = f"not in UTF-8: name the encoding, as {ENCODING_OPTION} for Latin-1"
NUL_BYTE: Final = (
    "a text cannot hold a NUL byte: --nul-bytes space or --nul-bytes remove changes such values"
)


def is_utf8(text: bytes) -> bool:
    """Tell whether bytes are valid UTF-8."""
    try:
        text.decode()
    except UnicodeDecodeError:
        return False
    return True


def named_fields(statement: str, row: bytes) -> list[tuple[str, bytes]]:
    """Return a COPY line's fields with their columns' names, or else their numbers.

    Only the server can split the line of a COPY with options.
    """
    if not statement.endswith("STDIN"):
        return []
    listed = re.match(r'(?:"[^"]*"|[^("])*\((.*)\) FROM', statement, re.S)
    names = dict(enumerate(re.findall(r'(?:"[^"]*")+|[^,\s]+', listed[1] if listed else ""), 1))
    fields = enumerate(row.split(b"\t"), 1)
    return [(names.get(number, str(number)).strip('"'), field) for number, field in fields]


def text_fault(statement: str, row: bytes) -> str:
    """Say which column of a COPY line is not a text, and why; nothing if all are."""
    parts = [(f"column {name}: ", field) for name, field in named_fields(statement, row)]
    for start, field in parts or [("", row)]:
        if 0 in field or not is_utf8(field):
            return start + (NUL_BYTE if 0 in field else NOT_UTF8)
    return ""

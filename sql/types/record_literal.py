"""Reading of record literals: ``(1,"b c",)``.

Source: PostgreSQL docs, "Composite Types", "Constructing Composite Values".
"""

from __future__ import annotations

import re
from typing import Final

from sql.errors import InvalidTextRepresentation

_FIELD: Final = re.compile(r'(?>[^"\\,)]|\\.|"(?>[^"\\]|\\.|"")*+")*+', re.DOTALL)
_PART: Final = re.compile(r'\\(.)|"((?>[^"\\]|\\.|"")*+)"', re.DOTALL)
_ESCAPED: Final = re.compile(r'[\\"](.)', re.DOTALL)


def record_fields(text: str, count: int | None = None) -> list[str | None]:
    """Split a literal into the texts of its fields, None for NULL; 22P02 unless ``count``."""
    body = text.strip()
    if not body.startswith("("):
        raise _malformed(text, "Missing left parenthesis.")
    fields: list[str | None] = []
    at = 1
    while True:
        found = _FIELD.match(body, at)
        assert found is not None
        end = found.end()
        if end == len(body) or body[end] in '"\\':
            raise _malformed(text, "Unexpected end of input.")
        if count != 0 or end > at:
            fields.append(unquoted(found.group()) if end > at else None)
        at = end + 1
        if body[end] != ",":
            break
        if len(fields) == count:
            raise _malformed(text, "Too many columns.")
    if count is not None and len(fields) != count:
        raise _malformed(text, f"Too {'few' if len(fields) < count else 'many'} columns.")
    if body[end] != ")" or at != len(body):
        raise _malformed(text, "Junk after right parenthesis.")
    return fields


def unquoted(field: str) -> str:
    """Take quotes and backslashes away; inside quotes a doubled one is a quote."""
    return _PART.sub(lambda part: part[1] or _ESCAPED.sub(r"\1", part[2]), field)


def _malformed(text: str, detail: str) -> InvalidTextRepresentation:
    return InvalidTextRepresentation(f'malformed record literal: "{text}"', detail=detail)

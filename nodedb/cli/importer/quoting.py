"""Names, constants and fields of COPY as nodedb reads them."""

from __future__ import annotations

import re
from typing import Final

from sql.ast.deparse_names import quote_literal, quoted_name

NULL_FIELD: Final = b"\\N"
NAME_BYTES_MAX: Final = 63
SYSTEM_COLUMNS: Final = ("tableoid", "ctid", "xmin", "xmax", "cmin", "cmax")
_NEEDS_ESCAPE: Final = re.compile(rb"[\\\t\n\r]")


def quoted_names(names: list[str]) -> str:
    """Return names with commas between them."""
    return ", ".join(map(quoted_name, names))


def folded_name(name: str) -> str:
    """Return a name as it is read without quotes, here and by SQLite: only ASCII has a case."""
    return name.encode().lower().decode()


def column_name(name: str) -> str:
    """Return what a source's column is called here, where ``xmin`` is taken: ``xmin_``.

    ``xmin_`` gives way in turn, so that names stay distinct without a look at their tables.
    """
    return f"{name}_" if name.rstrip("_") in SYSTEM_COLUMNS else name


def source_column_name(name: str) -> str:
    """Undo ``column_name``."""
    return name.removesuffix("_") if name.rstrip("_") in SYSTEM_COLUMNS else name


def clipped_name(name: str, room: int = NAME_BYTES_MAX) -> str:
    """Return as much of a name as the server keeps."""
    return name.encode()[:room].decode(errors="ignore")


def text_field(value: bytes) -> bytes:
    """Return a text as a field of COPY."""
    if _NEEDS_ESCAPE.search(value) is None:
        return value
    value = value.replace(b"\\", b"\\\\").replace(b"\t", b"\\t")
    return value.replace(b"\n", b"\\n").replace(b"\r", b"\\r")


def field_constant(field: bytes) -> str:
    """Return a field that ``text_field`` or ``bytea_field`` has written as a constant of SQL."""
    return "NULL" if field == NULL_FIELD else "E" + quote_literal(field.decode())


def bytea_field(value: bytes) -> bytes:
    """Return bytes as a field of COPY."""
    return b"\\\\x" + value.hex().encode()

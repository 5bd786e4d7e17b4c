"""Hints for files that COPY refuses because an editor or a spreadsheet has altered them.

PostgreSQL's message tells what is wrong with one field, while the cause often is the whole file:
its delimiter, its header, its encoding. A hint is given only where the data itself shows the cause.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.types.catalog import FLOAT4, FLOAT8, INT2, INT4, INT8, NUMERIC

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.statements.copy.copy_format import CopyOptions, RowFault
    from sql.catalog.descriptor import Column

HEAD_BYTES: Final = 4096
"""How much of the data's beginning is kept for hints."""
_DELIMITERS: Final = ",;\t|"
_BYTE_ORDER_MARK: Final = "\ufeff"
_NUMBERS: Final = frozenset(t.oid for t in (INT2, INT4, INT8, NUMERIC, FLOAT4, FLOAT8))
# Signs and marks as spreadsheets show them: minus sign, apostrophe, currency before or after.
_NUMBER_AS_SHOWN: Final = re.compile(
    r"[^\w\s]?\s*[-+\u2212]?\d[\d\s.,'\u2019]*(?:[^\w\s]|[A-Z]{3})?", re.ASCII
)
_PLAIN_NUMBER: Final = re.compile(r"[-+]?\d+(?:\.\d*)?", re.ASCII)
_BAD_BYTES: Final = frozenset(("22021", "22P05"))


class DataSample(NamedTuple):
    """What is known of the data: its first bytes, its format and the columns that it is for."""

    head: bytes
    is_csv: bool
    options: CopyOptions
    columns: Sequence[Column]


def hint(fault: RowFault, source: DataSample) -> str:
    """Return a sentence on the cause of a fault, "" if the data does not show any."""
    if fault.error.sqlstate in _BAD_BYTES:
        return "" if fault.text else _encoding(source)  # Bytes may be spelled by escapes.
    if "\n" in fault.text:
        return ""
    lines = re.split(r"\r\n|\r|\n", source.head.decode(errors="replace"))
    line = fault.text
    if (fault.column is not None or not line) and fault.number <= len(lines):
        line = lines[fault.number - 1]
    return (
        _line(line, fault.number)
        or _delimiter(line, source)
        or _header(line, fault.number, source)
        or _field(fault, source)
    )


def _encoding(source: DataSample) -> str:
    head = source.head
    if head.startswith((b"\xff\xfe", b"\xfe\xff")) or b"\0" in head[:2]:
        return "The data looks like UTF-16: save the file as UTF-8."
    if b"\0" in head:
        return ""
    return "If the file has another encoding, name it with the option ENCODING."


def _line(line: str, number: int) -> str:
    """Tell of lines that are no data."""
    if not line.strip():
        return f"Line {number} is empty: remove it."
    if line.startswith("```"):
        return f"Line {number} is no data but marks a block of code: remove it."
    if line.startswith("#"):
        return f"Line {number} looks like a comment, which COPY takes for data: remove it."
    if number == 1 and re.fullmatch(r"\ufeff?sep=.", line.strip('"'), re.IGNORECASE):
        return "Line 1 tells a spreadsheet the delimiter: remove it."
    return ""


def _delimiter(line: str, source: DataSample) -> str:
    """Tell that another delimiter would give the right number of fields."""
    count, given = len(source.columns), source.options.delimiter
    if count < 2 or len(_split(line, given)) == count:
        return ""
    found = [d for d in _DELIMITERS if d != given and len(_split(line, d)) == count]
    if len(found) != 1:
        return ""
    shown = "a tab" if found[0] == "\t" else f'"{found[0]}"'
    wanted = "E'\\t'" if found[0] == "\t" else f"'{found[0]}'"
    option = f"DELIMITER {wanted}"
    if not source.is_csv:
        option = "FORMAT csv" if found[0] == "," else f"FORMAT csv, DELIMITER {wanted}"
    return f"The delimiter looks like {shown}: use the option {option}."


def _split(line: str, delimiter: str) -> list[str]:
    """Return a line's fields, whether or not its quotes are those of CSV."""
    plain = re.sub('"[^"]*"', lambda quoted: quoted[0].replace(delimiter, " "), line)
    return plain.split(delimiter)


def _header(line: str, number: int, source: DataSample) -> str:
    """Tell that a line holds the names of the columns, or of others."""
    names = [column.name for column in source.columns]
    fields = [_as_name(field) for field in _split(line, source.options.delimiter)]
    known = set(names)
    if len(known.intersection(fields)) * 2 <= len(known) or not fields:
        return _byte_order_mark(line, number)
    if fields != names:
        listed = ", ".join(field for field in fields if field)
        return f"Line {number} names these columns: {listed}. Name them in the same order in COPY."
    if source.options.header_match and number == 1:
        return _byte_order_mark(line, number) or "Write the names as the table has them."
    if number > 1:
        return f"Line {number} looks like the header: remove the lines above it."
    return "Line 1 looks like a header: use the option HEADER."


def _as_name(field: str) -> str:
    """Return the column that a header's field most likely means."""
    plain = field.strip(f'{_BYTE_ORDER_MARK} "\u00a0').casefold()
    return re.sub(r"[\s-]+", "_", plain)


def _byte_order_mark(line: str, number: int) -> str:
    if number == 1 and line.startswith(_BYTE_ORDER_MARK):
        return "The data begins with a byte order mark: save the file as UTF-8 without it."
    return ""


def _field(fault: RowFault, source: DataSample) -> str:
    """Tell what a number's field may lack."""
    if (
        fault.column is None
        or fault.error.sqlstate != "22P02"
        or source.columns[fault.column].type.oid not in _NUMBERS
    ):
        return ""
    name = source.columns[fault.column].name
    if not fault.text:
        if source.is_csv:
            return f"If an empty field in quotes is to be NULL, use the option FORCE_NULL ({name})."
        return "If an empty field is to be NULL, use the option NULL ''."
    text = fault.text.strip()
    if _NUMBER_AS_SHOWN.fullmatch(text) and not _PLAIN_NUMBER.fullmatch(text):
        return "Write numbers with a decimal point, and without thousands separators and units."
    return ""

"""COPY data on its way out, in the text and CSV formats: rows of texts to lines of bytes.

Source: PostgreSQL docs, "COPY" (File Formats).
"""

import dataclasses
import re
from collections.abc import Callable, Sequence
from typing import Any

from nodedb.session.statements.copy.copy_format import BACKSLASH_LETTERS, END_MARKER, CopyOptions
from sql.types.batch_output import BatchOutput

RowWriter = Callable[[Sequence[str | None]], bytes]
RowsWriter = Callable[[Sequence[Sequence[Any]]], list[bytes]]


def _encoder(options: CopyOptions) -> Callable[[str], bytes]:
    return str.encode if options.encoding is None else options.encoding.encode


def _text_escapes(delimiter: str) -> tuple[dict[int, str], Callable[[str], object]]:
    """Return the translation of what text format escapes, and a search for any of it."""
    table = {ord(text): f"\\{name}" for name, text in BACKSLASH_LETTERS.items()}
    table |= {ord("\\"): "\\\\"}
    table.setdefault(ord(delimiter), f"\\{delimiter}")
    return table, re.compile("[" + re.escape("".join(map(chr, table))) + "]").search


def text_row_writer(options: CopyOptions) -> RowWriter:
    """Return a function that writes one row in text format, newline included."""
    delimiter, null = options.delimiter, options.null
    table, needs_escape = _text_escapes(delimiter)
    encode = _encoder(options)

    def write(row: Sequence[str | None]) -> bytes:
        fields = [
            null if value is None else value.translate(table) if needs_escape(value) else value
            for value in row
        ]
        return encode(delimiter.join(fields) + "\n")

    return write


def text_batch_writer(options: CopyOptions, outputs: Sequence[BatchOutput]) -> RowsWriter:
    """Return what writes rows of datums in text format, column by column."""
    table, needs_escape = _text_escapes(options.delimiter)
    special = "".join(map(chr, table))

    def escaped(_index: int, texts: Sequence[str]) -> Sequence[str]:
        if not _has_any(texts, special):
            return texts
        return [text.translate(table) if needs_escape(text) else text for text in texts]

    return _batch_writer(options, outputs, escaped)


def csv_batch_writer(options: CopyOptions, outputs: Sequence[BatchOutput]) -> RowsWriter:
    """Return what writes rows of datums in CSV, column by column."""
    field, special = _csv_field_writer(options), f"{options.delimiter}{options.quote}\r\n"

    def quoted(index: int, texts: Sequence[str]) -> Sequence[str]:
        if (
            index in options.force_quote
            or _has_any(texts, special)
            or options.null in texts
            or (len(outputs) == 1 and END_MARKER in texts)
        ):
            return [field(index, text) for text in texts]
        return texts

    return _batch_writer(options, outputs, quoted)


def _has_any(texts: Sequence[str], characters: str) -> bool:
    """Search for each character by itself, which is many times faster than a pattern."""
    return any(map("".join(texts).__contains__, characters))


def _batch_writer(
    options: CopyOptions,
    outputs: Sequence[BatchOutput],
    as_fields: Callable[[int, Sequence[str]], Sequence[str]],
) -> RowsWriter:
    join, null, encode = options.delimiter.join, options.null, _encoder(options)

    def column(index: int, values: Sequence[Any]) -> Sequence[str]:
        present = values if all(values) else [value for value in values if value is not None]
        fields = as_fields(index, outputs[index](present))
        if len(fields) == len(values):
            return fields
        rest = iter(fields)
        return [null if value is None else next(rest) for value in values]

    def write(rows: Sequence[Sequence[Any]]) -> list[bytes]:
        columns = [column(*each) for each in enumerate(zip(*rows, strict=True))]
        return [encode(line + "\n") for line in map(join, zip(*columns, strict=True))]

    return write


def _csv_field_writer(options: CopyOptions) -> Callable[[int, str | None], str]:
    delimiter, null, quote, escape = (
        options.delimiter,
        options.null,
        options.quote,
        options.escape,
    )
    needs_quotes = re.compile("[" + re.escape(delimiter + quote) + "\r\n]").search
    is_single = len(options.column_names) == 1

    def field(index: int, value: str | None) -> str:
        if value is None:
            return null
        if (
            value == null
            or index in options.force_quote
            or needs_quotes(value)
            # Alone on its line it would end the data.
            or (is_single and value == END_MARKER)
        ):
            if escape != quote:
                value = value.replace(escape, escape + escape)
            return quote + value.replace(quote, escape + quote) + quote
        return value

    return field


def csv_row_writer(options: CopyOptions) -> RowWriter:
    """Return a function that writes one row in CSV, newline included."""
    delimiter, field, encode = options.delimiter, _csv_field_writer(options), _encoder(options)

    def write(row: Sequence[str | None]) -> bytes:
        fields = [field(index, value) for index, value in enumerate(row)]
        return encode(delimiter.join(fields) + "\n")

    return write


def header_row(options: CopyOptions, write: RowWriter) -> bytes:
    """Return the header line in the writer's format; names are quoted only where they must be."""
    if write.__qualname__.startswith(csv_row_writer.__name__):
        write = csv_row_writer(dataclasses.replace(options, force_quote=frozenset()))
    return write(list(options.column_names))

"""COPY data on its way out, in the text and CSV formats: rows of texts to lines of bytes.

Source: PostgreSQL docs, "COPY" (File Formats).
"""

import dataclasses
import re
from collections.abc import Callable, Sequence
from typing import Any

from nodedb.session.statements.copy.copy_format import BACKSLASH_LETTERS, END_MARKER, CopyOptions

RowWriter = Callable[[Sequence[str | None]], bytes]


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


def text_batch_writer(
    options: CopyOptions, convert: Sequence[Callable[[Any], str]], plain: Sequence[bool]
) -> Callable[[Sequence[Sequence[Any]]], list[bytes]]:
    """Return what writes rows of datums in text format, column by column.

    ``plain`` columns never need an escape.
    """
    delimiter, null = options.delimiter, options.null
    table, needs_escape = _text_escapes(delimiter)
    encode = _encoder(options)

    def column(
        values: Sequence[Any], output: Callable[[Any], str], *, is_plain: bool
    ) -> Sequence[str]:
        if None in values:
            texts = [None if value is None else output(value) for value in values]
            if not is_plain and needs_escape("".join([text for text in texts if text is not None])):
                return [null if text is None else text.translate(table) for text in texts]
            return [null if text is None else text for text in texts]
        written = list(map(output, values))
        if not is_plain and needs_escape("".join(written)):
            return [text.translate(table) for text in written]
        return written

    def write(rows: Sequence[Sequence[Any]]) -> list[bytes]:
        columns = [
            column(values, output, is_plain=is_plain)
            for values, output, is_plain in zip(
                zip(*rows, strict=True), convert, plain, strict=True
            )
        ]
        return [encode(delimiter.join(fields) + "\n") for fields in zip(*columns, strict=True)]

    return write


def csv_row_writer(options: CopyOptions) -> RowWriter:
    """Return a function that writes one row in CSV, newline included."""
    delimiter, null, quote, escape = (
        options.delimiter,
        options.null,
        options.quote,
        options.escape,
    )
    needs_quotes = re.compile("[" + re.escape(delimiter + quote) + "\r\n]").search
    escaped = re.compile("[" + re.escape(quote + escape) + "]")
    replacement = escape.replace("\\", "\\\\") + r"\g<0>"
    is_single = len(options.column_names) == 1
    encode = _encoder(options)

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
            return quote + escaped.sub(replacement, value) + quote
        return value

    def write(row: Sequence[str | None]) -> bytes:
        fields = [field(index, value) for index, value in enumerate(row)]
        return encode(delimiter.join(fields) + "\n")

    return write


def header_row(options: CopyOptions, write: RowWriter) -> bytes:
    """Return the header line in the writer's format; names are quoted only where they must be."""
    if write.__qualname__.startswith(csv_row_writer.__name__):
        write = csv_row_writer(dataclasses.replace(options, force_quote=frozenset()))
    return write(list(options.column_names))

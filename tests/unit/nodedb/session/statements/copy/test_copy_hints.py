"""Hints for files that COPY refuses: the cause is named where the data shows it, and only there."""

import pytest

from nodedb.session.statements.copy.copy_fields import FieldReader
from nodedb.session.statements.copy.copy_format import (
    CopyOptions,
    CsvCopyDecoder,
    RowFault,
    TextCopyDecoder,
)
from nodedb.session.statements.copy.copy_hints import DataSample, hint
from sql.catalog.descriptor import Column
from sql.types.catalog import INT4, NUMERIC, TEXT
from sql.types.io import FormatContext

COLUMNS = [
    Column(position=n, number=n + 1, name=name, type_oid=kind.oid)
    for n, (name, kind) in enumerate((("id", INT4), ("name", TEXT), ("unit_price", NUMERIC)))
]


def hint_for(data: bytes, *, columns=COLUMNS, is_csv: bool = True, **options) -> str:
    names = [column.name for column in columns]
    form = {"delimiter": ",", "null": ""} if is_csv else {}
    chosen = CopyOptions(column_names=names, relation="t", **(form | options))
    decoder = (CsvCopyDecoder if is_csv else TextCopyDecoder)(chosen)
    rows = decoder.feed(data) or decoder.finish()
    reader = FieldReader(columns, "t", FormatContext(), binary=False)
    _, fault = reader.read(rows, decoder.row_lines)
    if fault is None and decoder.short_row:
        _, fault = reader.read_one(decoder.short_row, decoder.fault.number)
    fault = fault or decoder.fault
    assert isinstance(fault, RowFault)
    return hint(fault, DataSample(data, is_csv, chosen, columns))


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"1;Ann;2\n", "The delimiter looks like \";\": use the option DELIMITER ';'."),
        (b'1;"A, nn";2,5\n', "The delimiter looks like \";\": use the option DELIMITER ';'."),
        (b"1\tAnn\t2\n", "The delimiter looks like a tab: use the option DELIMITER E'\\t'."),
        (b"id,name,unit_price\n1,Ann,2\n", "Line 1 looks like a header: use the option HEADER."),
        (b"ID,Name,Unit Price\n", "Line 1 looks like a header: use the option HEADER."),
        (b"\xef\xbb\xbfid,name,unit_price\n", "Line 1 looks like a header: use the option HEADER."),
        (
            b"name,id,unit_price\nAnn,1,2\n",
            "Line 1 names these columns: name, id, unit_price. "
            "Name them in the same order in COPY.",
        ),
        (b",,\nid,name,unit_price\n", "Line 2 looks like the header: remove the lines above it."),
        (
            b"\xef\xbb\xbf1,Ann,2\n",
            "The data begins with a byte order mark: save the file as UTF-8 without it.",
        ),
        (b"1,Ann,2\n\n", "Line 2 is empty: remove it."),
        (b"sep=;\n1;Ann;2\n", "Line 1 tells a spreadsheet the delimiter: remove it."),
        (
            b"# Exported\n1,Ann,2\n",
            "Line 1 looks like a comment, which COPY takes for data: remove it.",
        ),
        (b"```csv\n1,Ann,2\n", "Line 1 is no data but marks a block of code: remove it."),
        (
            b'1,Ann,""\n',
            "If an empty field in quotes is to be NULL, use the option FORCE_NULL (unit_price).",
        ),
        (
            b'1,Ann,"2,5"\n',
            "Write numbers with a decimal point, and without thousands separators and units.",
        ),
        (
            "1,Ann,1 234.5 €\n".encode(),
            "Write numbers with a decimal point, and without thousands separators and units.",
        ),
        (b"1,Ann,cheap\n", ""),
        (b"x,Ann,2\n", ""),
        (b"1,Ann\n", ""),
        ("1,Ann,2\n".encode("utf-16"), "The data looks like UTF-16: save the file as UTF-8."),
        ("1,Ann,2\n".encode("utf-16-le"), "The data looks like UTF-16: save the file as UTF-8."),
        (
            "1,Zoë,2\n".encode("latin-1"),
            "If the file has another encoding, name it with the option ENCODING.",
        ),
    ],
)
def test_csv(data: bytes, expected: str) -> None:
    assert hint_for(data) == expected


def test_text() -> None:
    assert hint_for(b"1,Ann,2\n", is_csv=False) == (
        'The delimiter looks like ",": use the option FORMAT csv.'
    )
    assert hint_for(b"1;Ann;2\n", is_csv=False) == (
        "The delimiter looks like \";\": use the option FORMAT csv, DELIMITER ';'."
    )
    assert hint_for(b"1\tAnn\t\n", is_csv=False) == (
        "If an empty field is to be NULL, use the option NULL ''."
    )


def test_a_header_that_must_match() -> None:
    assert hint_for(b"ID,Name,Unit_Price\n", header_match=True) == (
        "Write the names as the table has them."
    )
    assert hint_for(b"\xef\xbb\xbfid,name,unit_price\n", header_match=True) == (
        "The data begins with a byte order mark: save the file as UTF-8 without it."
    )

"""COPY by columns gives the rows, the faults and the bytes that it gives line by line."""

from random import Random
from typing import Any

import pytest

from nodedb.session.statements.copy import copy_writing as writing
from nodedb.session.statements.copy.copy_columns import BATCH_FIELDS, ColumnRows
from nodedb.session.statements.copy.copy_format import (
    CopyOptions,
    CsvCopyDecoder,
    LineDecoder,
    TextCopyDecoder,
)
from tests.unit.nodedb.session.session_world import Sessions

PIECES = ["", "a", "é", '""', '"a,b"', '"a""b"', '"a"', "\\N", "\\n", "\\\\a", "\\101"] * 4
PIECES += ['"', ",", "\n", "\r", "\0", "\\", "\\.", "\\xff", "\\0", '"\n"']
OPTIONS = [
    CopyOptions(column_names=names, delimiter=",", **more)
    for names in ("a", "ab")
    for more in (
        {},
        {"null": "", "is_marker_alone": True},
        {"null": "a", "force_null": frozenset({0}), "force_quote": frozenset({0})},
        {"escape": "\\", "ignores_errors": True},
    )
]


def random_rows(chance: Random, options: CopyOptions) -> list[list[str]]:
    return [
        ["".join(chance.choices(PIECES, k=chance.randint(1, 2))) for _ in options.column_names]
        for _ in range(2)
    ]


def state(decoder: LineDecoder, rows: Any) -> object:
    fault = decoder.fault and (decoder.fault.error.message, decoder.fault.error.where)
    return list(rows), list(decoder.row_lines), decoder.row_texts, decoder.line_number, fault


@pytest.mark.quick_sample(5)
@pytest.mark.parametrize("options", OPTIONS)
@pytest.mark.parametrize("kind", [TextCopyDecoder, CsvCopyDecoder])
def test_chunks_are_split_alike(kind: Any, options: CopyOptions) -> None:
    class ByLines(kind):
        def _decode_columns(self, text: str) -> None:
            return None

    chance = Random(1)
    for _ in range(800):
        data = "".join(",".join(row) + "\n" for row in random_rows(chance, options)).encode()
        quick, slow = kind(options), ByLines(options)
        assert state(quick, quick.feed(data)) == state(slow, slow.feed(data)), data


def test_usual_quotes_and_escapes_are_split_into_columns() -> None:
    assert isinstance(CsvCopyDecoder(OPTIONS[0]).feed(b'"a,""b"""\n'), ColumnRows)
    assert isinstance(TextCopyDecoder(OPTIONS[0]).feed(b"a\\nb\n\\N\n"), ColumnRows)


@pytest.mark.parametrize("options", OPTIONS)
def test_rows_are_written_alike(options: CopyOptions) -> None:
    chance, outputs = Random(1), [list] * len(options.column_names)
    for at_once, write in (
        (writing.text_batch_writer(options, outputs), writing.text_row_writer(options)),
        (writing.csv_batch_writer(options, outputs), writing.csv_row_writer(options)),
    ):
        for _ in range(500):
            rows = [[None if "é" in f else f for f in row] for row in random_rows(chance, options)]
            assert at_once(rows) == list(map(write, rows))


def test_nulls_and_rare_values_keep_their_places_in_the_sessions_zone() -> None:
    user = Sessions().user()
    user.run("CREATE TABLE t (id int PRIMARY KEY, at timestamptz); SET TimeZone = 'Europe/Berlin'")
    times = ["2024-07-01 12:00:00+02", "\\N", "2024-01-01 12:00:00+01"] * BATCH_FIELDS
    data = "".join(f"{number}\t{at}\n" for number, at in enumerate([*times, "infinity"]))
    assert user.copy_in_fails("COPY t FROM STDIN", data + "-1\t2023-02-29 12:00:00+01\n") == (
        '22008 date/time field value out of range: "2023-02-29 12:00:00+01"'
    )
    user.copy_in("COPY t FROM STDIN", data.replace("+01", "").replace("+02", ""))
    assert user.copy_out("COPY t TO STDOUT") == data

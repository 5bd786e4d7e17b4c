"""Batches of values are read and written as each of them is alone."""

from decimal import Decimal
from itertools import pairwise, product
from random import Random

import pytest

from sql.types import catalog as t
from sql.types.base import SqlType
from sql.types.batch_input import batch_input
from sql.types.batch_output import VALUES_MIN, batch_output
from sql.types.io import DEFAULT_CONTEXT, FormatContext, text_input, text_output
from sql.types.json.batches import jsonb_batch_in
from sql.types.json.text import LONG_CHARACTERS, jsonb_in, jsonb_order
from sql.types.typmod import numeric_typmod
from sql.versions import POSTGRES_18

CONTEXTS = [
    FormatContext(),
    FormatContext("ISO, DMY", time_zone="America/New_York").changed(postgres=POSTGRES_18),
    FormatContext("ISO, YMD", time_zone="5.5"),
    FormatContext("German, DMY", time_zone="Australia/Lord_Howe"),
]
DAYS = ["2024-03-10", "2024-11-03", "0001-01-01", "9999-12-31", "1883-11-18", "1999-12-31"]
CLOCKS = [" 02:30:00", "T01:30:10.5", " 00:00:00.000010", " 23:59:59.999999", " 06:00:00.120"]
RARE_TIMES = ["infinity", "-infinity", "0001-12-31 23:59:59 BC", "10000-01-01 00:00:00", "epoch"]
TOKEN = "a0eebc99-9c0b-4ef8-BB6D-6bb9bd380a11"
NUMBERS = ["12.50", "-0.50", "-0.00", "-0", "1e99", "1e400", "1e-400", "1_0", "NaN", "9" * 400]
DOCUMENTS = [
    '{"bb": [1, {"z": null, "é": true, "aa": {}}], "a": 1.50, "c": "x, y: [z"}',
    '{"b": 1, "a": 2, "b": [], "\\u0061": 3}',
    '{"a": 1e999999, "a": 1}',
    " [-0, -0.0, 0e5, 1E+2, 1e-7, 18446744073709551616, -9223372036854775809] ",
    "[19000000000000000000, 29999999999999999999, 99999999999999999999, -19999999999999999999]",
    r'"\"\\\/\b\f\n\r\t\u001f\u007f\u00e9\u2028"',
    *(r'"\u0000"', r'"\ud83d\ude00"', r'"\ud83d"', '"\x01"', "\ufeff1", "NaN", "1,2", "null", ""),
    *("9" * digits for digits in (100, 4100, 5000)),
    *("[" * depth + '{"b":1,"a":2}' + "]" * depth for depth in (150, 100_000)),
]


def check_input(sql_type: SqlType, typmod: int, context: FormatContext, texts: list[str]) -> None:
    """The first text is plain. A batch that takes a faulty one fails by the error of that."""
    at_once, read = batch_input(sql_type, typmod, context), text_input(sql_type, context)
    assert at_once is not None
    assert at_once(texts[:1] * 2) is not None
    for text in [*texts, f"{texts[0]}\n{texts[0]}"]:
        for batch in ([text], [texts[0], text]):
            if (found := at_once(batch)) is not None:
                assert repr(found) == repr([read(each, typmod) for each in batch]), batch


def with_typos(texts: list[str], count: int = 1000) -> list[str]:
    chance, made = Random(1), list(texts)
    for text in chance.choices([each for each in texts if len(each) < 100], k=count):
        at = chance.randint(0, len(text))
        typo = chance.choice(["", *'0123456789-+.,:eTZ_ "\\{}[]\n\t\f٣'])
        made.append(text[:at] + typo + text[at + chance.randrange(2) :])
    return made


@pytest.mark.parametrize("context", CONTEXTS)
@pytest.mark.parametrize("typmod", [-1, 0, 3])
@pytest.mark.parametrize("sql_type", [t.TIMESTAMP, t.TIMESTAMPTZ], ids=str)
def test_timestamps_are_read_alike(sql_type: SqlType, typmod: int, context: FormatContext) -> None:
    days = [*DAYS, "0000-01-01", "2023-02-29"]
    clocks = [*CLOCKS, " 24:00:00", " 23:59:60", " 10:00:00.1234567", ""]
    zones = ["", "Z", "+00", "-15:59", "+0530", "-00:30", "+16", "+01:60", " EST"]
    texts = list(map("".join, product(days, clocks, zones)))
    check_input(sql_type, typmod, context, with_typos(texts + RARE_TIMES))


@pytest.mark.parametrize(
    ("sql_type", "typmod", "texts"),
    [
        (t.TIMESTAMPTZ, -1, ["2024-03-10 02:30:00.25+01"]),
        (t.DATE, -1, [*DAYS, *RARE_TIMES, "20240310", "2024-W10-1"]),
        (t.UUID, -1, [TOKEN, f"{{{TOKEN}}}", TOKEN.replace("-", "")]),
        (t.INT8, -1, ["1", str(2**63 - 1), str(-(2**63)), "19999999999999999999", *NUMBERS]),
        (t.FLOAT8, -1, NUMBERS),
        (t.NUMERIC, -1, NUMBERS),
        (t.NUMERIC, numeric_typmod(4, 2), NUMBERS),
        (t.JSON, -1, DOCUMENTS),
        (t.JSONB, -1, DOCUMENTS),
    ],
)
def test_other_types_are_read_alike(sql_type: SqlType, typmod: int, texts: list[str]) -> None:
    check_input(sql_type, typmod, CONTEXTS[1], with_typos(texts, 3000))


def test_long_documents_are_read_a_few_at_a_time() -> None:
    texts = [f'{{"b":{number},"a":"{"x" * (LONG_CHARACTERS // 3)}"}}' for number in range(5)]
    assert jsonb_batch_in(texts) == list(map(jsonb_in, texts))
    assert jsonb_batch_in([*texts, "{"]) is None


def test_documents_sort_by_kind_then_count_then_members() -> None:
    ordered = ["[]", "null", '"a"', "1", "1.5", "false", "true", "[null]", "[[]]", "[{}]"]
    ordered += ['[[1], "a"]', "[[1], 0]", "[[0, 0], null]", "{}", '{"a": 2}', '{"a": []}']
    assert all(low < high for low, high in pairwise(map(jsonb_order, ordered)))
    assert jsonb_order('{"a": 1.0}') == jsonb_order('{"a": 1}')


def check_output(sql_type: SqlType, context: FormatContext, values: list[object]) -> None:
    at_once, write = batch_output(sql_type, context), text_output(sql_type, context)
    for batch in ([], *([values[0], value] * VALUES_MIN for value in values)):
        assert at_once(batch) == list(map(write, batch))


@pytest.mark.parametrize("context", CONTEXTS)
@pytest.mark.parametrize("sql_type", [t.DATE, t.TIMESTAMP, t.TIMESTAMPTZ], ids=str)
def test_times_are_written_alike(sql_type: SqlType, context: FormatContext) -> None:
    texts = [*map("".join, product(DAYS, CLOCKS)), *RARE_TIMES]
    check_output(sql_type, context, [text_input(sql_type)(text, -1) for text in texts])


def test_other_types_are_written_alike() -> None:
    check_output(t.INT8, DEFAULT_CONTEXT, [0, 2**63 - 1, -(2**63)])
    check_output(t.NUMERIC, DEFAULT_CONTEXT, list(map(Decimal, [*NUMBERS, "-Infinity"])))
    check_output(t.UUID, DEFAULT_CONTEXT, [Random(seed).randbytes(16) for seed in range(5)])


def test_no_document_is_taken_for_the_gap_between_two() -> None:
    texts = ['["a", "b"]', '", "', "[]", r'["\", \"", "\u0001", ""]', "1"]
    assert jsonb_batch_in(texts) == list(map(jsonb_in, texts))
    assert jsonb_batch_in([r'[1, "\u0000", 2]']) is None

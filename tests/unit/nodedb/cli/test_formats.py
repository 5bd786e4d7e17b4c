"""Rows for programs; ``tests/e2e/test_cli_sql.py`` compares the CSV with psql's."""

import csv
import io
import json
from typing import Any

import pytest

from nodedb.cli.formats import as_csv, as_json, distinct
from nodedb.cli.sql_client import ColumnHeading
from sql.types.catalog import type_by_name


def column(name: str, type_name: str) -> ColumnHeading:
    found = type_by_name(type_name)
    assert found is not None
    return ColumnHeading(name, found.oid)


@pytest.mark.parametrize(
    "value",
    [
        "a\rb",
        "a\nb",
        "a\r\nb",
        'say "hi"',
        "a,b",
        "\\.",
        " x ",
        "",
        "\u2028",
        "\x1b",
        "\x85",
        "\x0c",
    ],
)
def test_csv_is_read_back_as_it_was(value: str) -> None:
    for row in ([value], [value, "x"], ["", value]):
        names = [f"n{value}"] * len(row)
        text = as_csv(names, [row, row])
        assert list(csv.reader(io.StringIO(text, newline=""))) == [names, row, row]


def test_csv_without_columns_or_rows() -> None:
    assert as_csv([], [[]]) == "\n\n"
    assert as_csv(["a"], []) == "a\n"
    assert as_csv(["a"], [[None]]) == 'a\n""\n'


@pytest.mark.parametrize(
    ("type_name", "text", "expected"),
    [
        ("int4", "-5", -5),
        ("int8", "9223372036854775807", 9223372036854775807),
        ("numeric", "123456789012345678901234567890.5", "123456789012345678901234567890.5"),
        ("numeric", "1.10", "1.10"),
        ("numeric", "NaN", '"NaN"'),
        ("float8", "1e+300", 1e300),
        ("float8", "-0", "-0"),
        ("float8", "-Infinity", '"-Infinity"'),
        ("bool", "t", True),
        ("bool", "f", False),
        ("text", "t", "t"),
        ("text", "12", "12"),
        ("text", "NULL", "NULL"),
        ("bytea", "\\x00ff", "\\x00ff"),
        ("date", "2020-01-02", "2020-01-02"),
        ("money", "$1.50", "$1.50"),
        ("json", '{"a":\n [1.0, "\u202e"]}', {"a": [1.0, "\u202e"]}),
        ("jsonb", "null", None),
        ("_int4", "{1,NULL,3}", [1, None, 3]),
        ("_int4", "{}", []),
        ("_int4", "[0:1]={{1},{2}}", [[1], [2]]),
        (
            "_text",
            r'{"a,b",NULL,"NULL","q\"\\",{},x y}'.replace("{},", ""),
            ["a,b", None, "NULL", 'q"\\', "x y"],
        ),
        ("_bool", "{t,f}", [True, False]),
        ("_jsonb", r'{"{\"a\": 1}"}', [{"a": 1}]),
        ("int2vector", "1 2", "1 2"),
    ],
)
def test_json_values(type_name: str, text: str, expected: Any) -> None:
    shown = as_json([column("v", type_name)], [[text]])
    assert shown.isascii()
    assert shown.isprintable()
    if type_name in {"numeric", "float8"} and isinstance(expected, str):
        assert shown == f'[{{"v": {expected}}}]', "digits are kept as they are"
    else:
        assert json.loads(shown) == [{"v": expected}]


def test_json_loses_no_column() -> None:
    columns = [column("a", "int4"), column("a", "text"), column("a_2", "text"), column("a", "text")]
    assert json.loads(as_json(columns, [["1", None, "x", "y"]])) == [
        {"a": 1, "a_3": None, "a_2": "x", "a_4": "y"}
    ]
    assert as_json(columns, []) == "[]"


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["a", "b"], ["a", "b"]),
        (["?column?", "?column?"], ["?column?", "?column?_2"]),
        (["a", "a", "a_2"], ["a", "a_3", "a_2"]),
        (["a", "a_2", "a"], ["a", "a_2", "a_3"]),
    ],
)
def test_names_that_come_again(names: list[str], expected: list[str]) -> None:
    assert distinct(names) == expected

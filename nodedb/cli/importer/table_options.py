"""The options of ``nodedb import`` for CSV files, Parquet files and workbooks."""

from __future__ import annotations

import argparse
import functools
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

_DELIMITER_NAMES: Final = {"tab": "\t", "\\t": "\t", "space": " ", "none": ""}
_SCOPED: Final = {
    "--header": (
        "[TABLE=]LINE",
        r"[1-9]\d*|none",
        "the number of the line with the column names, or none",
    ),
    "--first-line": (
        "[TABLE=]LINE",
        r"[1-9]\d*",
        "the number of the first line to import, in a file without column names",
    ),
    "--last-line": ("[TABLE=]LINE", r"\d+", "the number of the last line to import"),
    "--date-order": ("[WHAT=]ORDER", "dmy|mdy|ymd", "dmy, mdy or ymd, for dates like 01/02/2024"),
    "--first-year": (
        "[WHAT=]YEAR",
        r"[1-8]\d{3}",
        "the earliest year that two digits stand for, such as 1950",
    ),
    "--decimal-mark": ("[WHAT=]MARK", "point|comma", "point or comma, for numbers like 1,234"),
}
"""Options that may be limited to a table or column: their placeholder, values and help."""


@dataclass(frozen=True, slots=True)
class TableOptions:
    """What the user has said about the files; ``nodedb import --help`` explains it."""

    is_adding: bool = False
    table: str | None = None
    separates_files: bool = False
    sheets: Sequence[str] = ()
    delimiter: str | None = None
    quoting: str | None = None
    nulls: frozenset[str] = frozenset()
    is_ragged: bool = False
    fills_merged: bool = False
    scoped: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """Values by flag and scope. A scope is ``table.column``, ``table``, or empty for all."""
    _seen_scopes: set[str] = field(default_factory=lambda: {""})

    def value_of(self, flag: str, scope: str) -> str:
        """Return an option's value for a table or ``table.column``, or an empty string."""
        self._seen_scopes.add(scope)
        keys = [(flag, each) for each in (scope, scope.rpartition(".")[0], "")]
        return next((self.scoped[key] for key in keys if key in self.scoped), "")

    def unused(self) -> list[str]:
        """Return the options whose table or column the import has not met."""
        return [f"{flag} {scope}" for flag, scope in self.scoped if scope not in self._seen_scopes]


def add_table_options(parser: argparse.ArgumentParser) -> None:
    """Add the options to the command's parser."""
    add = parser.add_argument_group(
        "CSV, Parquet and Excel files", "WHAT is TABLE or TABLE.COLUMN; without it, all are meant."
    ).add_argument
    add("--add", action="store_true", help="add the tables to an existing database")
    add("--table", metavar="NAME", help="the table's name (default: that of the file or sheet)")
    add("--separate-files", action="store_true", help="make a table of each part in a folder")
    add("--sheet", action="append", default=[], metavar="NAME", help="import only these sheets")
    add("--delimiter", type=_delimiter, metavar="CHAR", help="a character, tab, space or none")
    add(
        "--quoting",
        choices=("double", "single", "backslash", "none"),
        help='the quotes around fields; backslash means double quotes with \\" inside',
    )
    add("--null", action="append", default=[], metavar="TEXT", help="a value that means NULL")
    add("--ragged", action="store_true", help="accept lines with too few or too many fields")
    add("--fill-merged", action="store_true", help="repeat a merged cell's value in all its cells")
    for flag, (metavar, _, text) in _SCOPED.items():
        parse = functools.partial(_scoped_value, flag)
        add(flag, dest="scoped", type=parse, action="append", metavar=metavar, help=text)


def table_options(arguments: argparse.Namespace) -> TableOptions:
    """Collect the options from the parsed command line."""
    return TableOptions(
        is_adding=arguments.add,
        table=arguments.table,
        separates_files=arguments.separate_files,
        sheets=arguments.sheet,
        delimiter=arguments.delimiter,
        quoting=arguments.quoting,
        nulls=frozenset(arguments.null),
        is_ragged=arguments.ragged,
        fills_merged=arguments.fill_merged,
        scoped=dict(arguments.scoped or ()),
    )


def _delimiter(text: str) -> str:
    delimiter = _DELIMITER_NAMES.get(text, text)
    if len(delimiter) > 1 or delimiter in set("\"'\\\r\n"):
        raise argparse.ArgumentTypeError("expected a character such as ';', or tab, space or none")
    return delimiter


def _scoped_value(flag: str, text: str) -> tuple[tuple[str, str], str]:
    scope, _, value = text.lower().rpartition("=")
    _, pattern, expected = _SCOPED[flag]
    if not re.fullmatch(pattern, value):
        raise argparse.ArgumentTypeError(f"expected {expected}")
    return (flag, scope), value

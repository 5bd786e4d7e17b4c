"""Chooses types for SQLite's columns by their values: it keeps any value in any column.

A column gets the type that its declaration suggests if all its values fit, else the next that
holds them. One pass over the table tries every candidate for every column.
"""

from __future__ import annotations

import datetime
import re
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.importer.findings import Grade
from nodedb.cli.importer.quoting import bytea_field, text_field
from nodedb.cli.importer.spellings import USUAL, spelling_of
from sql.ast.deparse_names import quoted_name

if TYPE_CHECKING:
    import sqlite3
    from collections.abc import Callable

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.definitions import SourceColumn, SourceTable
    from nodedb.cli.importer.findings import ImportFindings

_COLUMNS_A_PASS: Final = 200
"""SQLite allows a query 2,000 results."""
_DAY: Final = "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]"
# With a modifier SQLite turns 30 February into a day of March, which then differs from the text.
_IS_MOMENT: Final = (
    f"typeof(@) = 'text' AND @ GLOB '{_DAY}*' AND @ NOT GLOB '0000*' AND datetime(@) NOT NULL "
    "AND date(substr(@, 1, 10), '+0 days') = substr(@, 1, 10)"
)
_HAS_ZONE: Final = "(@ GLOB '*[Zz]' OR substr(@, 11) GLOB '*[-+]*')"
_FITS: Final = {
    "bigint": "typeof(@) = 'integer'",
    "double precision": "typeof(@) = 'real' OR (typeof(@) = 'integer' AND @ = CAST(@ AS REAL))",
    "numeric": "typeof(@) IN ('integer', 'real')",
    "boolean": "@ IN (0, 1) OR (typeof(@) = 'text' AND lower(@) IN ('t', 'f', 'true', 'false'))",
    "date": f"{_IS_MOMENT} AND length(@) = 10",
    "timestamp": f"{_IS_MOMENT} AND NOT {_HAS_ZONE}",
    "timestamptz": _IS_MOMENT,
    "time": "@ GLOB '[0-2][0-9]:[0-5][0-9]*' AND time(@) NOT NULL AND @ NOT GLOB '*[-+Zz]*'",
    "jsonb": "typeof(@) <> 'blob' AND json_valid(@) AND instr(@, '\\u0000') = 0",
    "uuid": "length(@) = 36 AND @ LIKE '________-____-____-____-____________' "
    "AND replace(@, '-', '') NOT GLOB '*[^0-9a-fA-F]*' AND length(replace(@, '-', '')) = 32",
    "text": "typeof(@) <> 'blob' AND (typeof(@) <> 'text' OR instr(CAST(@ AS BLOB), x'00') = 0)",
    "bytea": "1",
}
_NUMBERS: Final = ("bigint", "double precision", "numeric")
_UNIX_JULIAN_DAY: Final = 2440587.5
_EPOCH: Final = datetime.datetime(1970, 1, 1)  # noqa: DTZ001  SQLite's times are in UTC
_SECONDS: Final[dict[str, Callable[[float], float]]] = {
    "seconds": lambda number: number,
    "milliseconds": lambda number: number / 1000,
    "julian": lambda number: round((number - _UNIX_JULIAN_DAY) * 86_400, 3),
}


def _candidates(column: SourceColumn) -> list[str]:
    """Return the types that a column may get, by SQLite's rules of affinity and by custom."""
    base, sizes = column.base, [size for size in column.arguments if size.isdigit()]
    if base in ("bool", "boolean"):
        first = ["boolean", *_NUMBERS]
    elif base.startswith(("date", "timestamp")):
        first = ["date"] * (base == "date") + ["timestamp", "timestamptz", *_NUMBERS]
    elif base in ("time", "uuid", "json", "jsonb"):
        first = ["jsonb" if base == "json" else base]
    elif "int" in base:
        first = list(_NUMBERS)
    elif re.search("char|clob|text|string", base):
        first = [f"varchar({sizes[0]})"] if sizes and int(sizes[0]) else []
    elif "blob" in base:
        return ["bytea"]
    elif re.search("real|floa|doub", base):
        first = ["double precision", "numeric"]
    elif base in ("decimal", "numeric", "number", "money"):
        first = [f"numeric({','.join(sizes)})"] * (len(sizes) == 2) + ["numeric"]
    else:
        first = list(_NUMBERS)
    return [*first, "text", "bytea"]


def _test(candidate: str, column: SourceColumn, choices: ImportChoices) -> str:
    sizes = [int(size) for size in re.findall(r"\d+", candidate)]
    if candidate.startswith("varchar("):
        test = f"{_FITS['text']} AND length(@) <= {sizes[0]}"
    elif candidate.startswith("numeric("):
        limit = f"abs(@ + 0.0) < 1e{sizes[0] - sizes[1]}"
        test = f"{_FITS['numeric']} AND round(@, {sizes[1]}) = @ AND {limit}"
    elif choices.numeric_dates and candidate.startswith("timestamp"):
        test = f"({_FITS[candidate]}) OR {_FITS['numeric']}"
    else:
        test = _FITS[candidate]
    # CASE, for SQLite may compute both sides of OR, and an unknown answer is no fit.
    test = f"min(CASE WHEN @ IS NULL THEN NULL WHEN {test} THEN 1 ELSE 0 END)"
    return test.replace("@", quoted_name(column.source_name))


def choose_types(
    database: sqlite3.Connection,
    table: SourceTable,
    choices: ImportChoices,
    findings: ImportFindings,
) -> None:
    """Give each column its type here, and list those that differ from their declaration."""
    for start in range(0, len(table.columns), _COLUMNS_A_PASS):
        columns = table.columns[start : start + _COLUMNS_A_PASS]
        tests = [_test(each, column, choices) for column in columns for each in _candidates(column)]
        answers = iter(database.execute(f"SELECT {', '.join(tests)} FROM {table.sql}").fetchone())
        for column in columns:
            fits = {candidate: next(answers) for candidate in _candidates(column)}
            _choose_type(table, column, fits, choices, findings)
            column.spelling = _spelling(database, table, column)


def _spelling(database: sqlite3.Connection, table: SourceTable, column: SourceColumn) -> str:
    """Return the spelling that all dates or times of a column share, if there is one."""
    if column.type not in (*USUAL, "timestamptz"):
        return ""
    name = quoted_name(column.source_name)
    values = f"SELECT CAST({name} AS TEXT) FROM {table.sql} WHERE {name} NOT NULL"
    if (first := database.execute(f"{values} LIMIT 1").fetchone()) is None:
        return USUAL.get(column.type, "")
    spelling = spelling_of(first[0].decode(errors="replace"))
    local, plus, zone = spelling.partition("+")
    if (column.type == "timestamptz") != bool(plus or local.endswith("Z")):
        return ""
    pattern = local.replace("0", "[0-9]") + plus + zone
    other = database.execute(f"{values} AND {name} NOT GLOB ? LIMIT 1", [pattern]).fetchone()
    return "" if other else spelling


def _choose_type(
    table: SourceTable,
    column: SourceColumn,
    fits: dict[str, int | None],
    choices: ImportChoices,
    findings: ImportFindings,
) -> None:
    what = f"{table.name}.{column.source_name}"
    column.type = choices.type_for(what, column.declared, column.base)
    if column.type:
        return
    column.type = next(candidate for candidate, fit in fits.items() if fit != 0)
    suggested = next(iter(fits))
    if column.base in ("", "any"):
        column.type = "text" if fits["bytea"] is None else column.type
    elif column.type != suggested and (suggested, column.type) != ("timestamp", "timestamptz"):
        reason = f"not all its values are of type {suggested}, so it becomes {column.type}"
        if suggested in ("date", "timestamp") and column.type in _NUMBERS:
            reason += "; --numeric-dates says what numbers in it mean"
        findings.add(Grade.CHANGED, column.place, what, reason)
    if column.collation == "nocase" and column.type.startswith(("text", "varchar")):
        column.type = column.type if choices.is_case_sensitive else "citext"
    elif column.collation not in ("", "binary", "nocase"):
        reason = f"the collation {column.collation} is not kept"
        findings.add(Grade.CHANGED, column.place, what, reason)


def field_writer(column: SourceColumn, choices: ImportChoices) -> Callable[[Any], bytes]:
    """Return what turns a value into a field of COPY; texts come as bytes."""
    finish = bytea_field if column.type == "bytea" else text_field
    to_seconds = _SECONDS.get(choices.numeric_dates or "")
    is_moment = column.type.startswith(("date", "timestamp"))

    def write(value: Any) -> bytes:
        if type(value) is bytes:
            return finish(value)
        if is_moment and to_seconds is not None:
            try:
                return str(_EPOCH + datetime.timedelta(seconds=to_seconds(value))).encode()
            except OverflowError:
                return b"%r %b" % (value, str(choices.numeric_dates).encode())  # is refused
        return finish(repr(value).encode())

    return write

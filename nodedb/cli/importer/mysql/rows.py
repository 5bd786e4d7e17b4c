"""Turns MySQL's rows into lines of COPY, and names the option that a value needs to fit."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import Grade, SourcePlace, TypeOption, excerpt
from nodedb.cli.importer.mysql import columns as mysql_columns
from nodedb.cli.importer.quoting import NULL_FIELD, quoted_names
from nodedb.cli.importer.schema import TYPE_HINT
from nodedb.cli.importer.text_faults import ENCODING_OPTION, NOT_UTF8, NUL_BYTE, is_utf8
from sql.ast.deparse_names import quoted_name

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.cli.importer.definitions import SourceColumn, SourceTable
    from nodedb.cli.importer.staging import StagingDatabase


_PARTLY_ZERO: Final = re.compile(rb"0000-|\d{4}-(?:\d\d-)?00")
_BEYOND_A_DAY: Final = re.compile(rb"-|(?!24:00:00$)(?:\d{3}|2[4-9]|[3-9]\d):")


class _Misfit(NamedTuple):
    """Values that MySQL's type allows and ours does not."""

    matches: Callable[[bytes], object]
    reason: str
    option: TypeOption


def _misfit(table: SourceTable, column: SourceColumn) -> _Misfit | None:
    name = f"{table.name}.{column.source_name}"
    if column.type == "boolean":
        option = TypeOption(mysql_columns.declared_type(column), "smallint")
        return _Misfit(mysql_columns.BEYOND_ONE.match, "is not a boolean", option)
    if mysql_columns.is_date(column):
        return _Misfit(_PARTLY_ZERO.match, "is not a date", TypeOption(name, "text"))
    if column.type.startswith("time("):
        return _Misfit(_BEYOND_A_DAY.match, "is not a time of day", TypeOption(name, "interval"))
    if column.labels and "" not in column.labels:
        return _Misfit(b"".__eq__, "is not among the enum's labels", TypeOption(name, "text"))
    return None


class MysqlRows:
    """Loads rows into some columns of a table."""

    def __init__(
        self,
        table: SourceTable,
        columns: list[SourceColumn],
        locate: Callable[[int], SourcePlace],
        staging: StagingDatabase,
    ) -> None:
        self.table = table
        self._columns = columns
        self.names = quoted_names([column.name for column in columns])
        self.locate = locate
        self._staging = staging
        self._findings = staging.findings
        self._misfits = [
            (at, misfit) for at, column in enumerate(columns) if (misfit := _misfit(table, column))
        ]

    def begin(self) -> None:
        """Direct the rows that follow to the table."""
        self._staging.rows_into(self.table.sql, self.names, self.locate, TYPE_HINT)

    def add(self, fields: list[bytes], origin: int) -> None:
        """Load a row, or list it with the options that it needs."""
        line = b"\t".join(fields)
        is_suspect = 0 in line or not (line.isascii() or is_utf8(line))
        for at, misfit in self._misfits:
            if misfit.matches(fields[at]):
                is_suspect = True
        if is_suspect and (needs := dict(self._needs(fields))):
            what = f"a row of {self.table.sql}"
            self._findings.refuse_for_options(self.locate(origin), what, needs, line)
        elif not self._findings.is_stopping:
            self._staging.add_row(line, origin)

    def _needs(self, fields: list[bytes]) -> Iterator[tuple[str | TypeOption, str]]:
        """Yield each option that a row needs, with the reason."""
        misfits = dict(self._misfits)
        for at, (column, field) in enumerate(zip(self._columns, fields, strict=True)):
            start = f"column {column.name}:"
            if 0 in field and self._staging.nul_replacement is None:
                option = TypeOption(f"{self.table.name}.{column.source_name}", "bytea")
                yield option, f"{start} {NUL_BYTE}; {option} keeps every byte"
            elif not is_utf8(field):
                yield ENCODING_OPTION, f"{start} {NOT_UTF8}"
            elif (misfit := misfits.get(at)) and misfit.matches(field):
                value = excerpt(field.decode())
                yield misfit.option, f'{start} "{value}" {misfit.reason}: give {misfit.option}'

    def field_writer(self, column: SourceColumn, codec: str) -> Callable[[bytes], bytes]:
        """Return what turns a column's values into fields; zero dates outside a key are NULL."""
        write = mysql_columns.field_writer(column, codec)
        key = self.table.primary_key.parts if self.table.primary_key else []
        if not mysql_columns.is_date(column) or any(part.column == column.name for part in key):
            return write

        def write_date(value: bytes) -> bytes:
            if not value.startswith(mysql_columns.ZERO_DATE):
                return write(value)
            if not column.has_zero_dates:
                self._allow_null(self.table, column)
            return NULL_FIELD

        return write_date

    def _allow_null(self, table: SourceTable, column: SourceColumn) -> None:
        column.has_zero_dates = True
        reason = "zero dates become NULL"
        if column.is_not_null:
            self._staging.settle()
            change = f"ALTER COLUMN {quoted_name(column.name)} DROP NOT NULL"
            if self._staging.attempt(f"ALTER TABLE {table.sql} {change}") is None:
                reason += ", so it is no longer NOT NULL"
        what = f"{table.name}.{column.source_name}"
        self._staging.findings.add(Grade.CHANGED, column.place, what, reason)


def _omitted(_: bytes) -> bytes | None:
    return None


class InsertedRows:
    """Loads the rows of INSERTs with one head."""

    def __init__(
        self,
        table: SourceTable,
        given: list[SourceColumn],
        codec: str,
        locate: Callable[[int], SourcePlace],
        staging: StagingDatabase,
    ) -> None:
        self.table, self.given = table, given
        self.on_duplicate = ""
        """IGNORE or REPLACE, if the head says so."""
        # Omitted columns without a default are sent too, so that INSERTs which name different
        # columns share a batch. MariaDB dumps the values of generated columns.
        positions = {column.name: at for at, column in enumerate(given)}
        columns = [
            column
            for column in table.columns
            if not column.generated and (column.name in positions or not column.default_sql)
        ]
        self._counter_at = next((at for at, each in enumerate(columns) if each.is_counter), None)
        self.rows = MysqlRows(table, columns, locate, staging)
        self._fields = [
            (
                positions.get(column.name, 0),
                mysql_columns.constant_reader(column) if column.name in positions else _omitted,
                self.rows.field_writer(column, codec),
            )
            for column in columns
        ]

    def fields_of(self, values: Sequence[bytes]) -> list[bytes]:
        """Return the fields of a row of constants."""
        return [
            NULL_FIELD if (value := read(values[at])) is None else write(value)
            for at, read, write in self._fields
        ]

    def lacks_number(self, fields: list[bytes]) -> bool:
        """Tell whether a row leaves its number to AUTO_INCREMENT."""
        return self._counter_at is not None and fields[self._counter_at] is NULL_FIELD

    def numbered(self, fields: list[bytes]) -> list[bytes]:
        """Give a row its number. That is done here, for rows arrive in any order."""
        if (at := self._counter_at) is not None:
            if fields[at] is NULL_FIELD:
                fields[at] = b"%d" % self.table.next_number
            if fields[at].isdigit() and int(fields[at]) >= self.table.next_number:
                self.table.next_number = int(fields[at]) + 1
        return fields

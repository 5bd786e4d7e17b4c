"""Converts the fields of COPY FROM to datums, column by column.

What fails in a chunk is done again row by row, to name the line and the column as PostgreSQL's
error context does.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from nodedb.session.statements.copy.copy_columns import ColumnRows, FieldInput, column_input
from nodedb.session.statements.copy.copy_format import DEFAULT_FIELD, RowFault, shortened
from sql.errors import CheckViolation, NotNullViolation, SqlError
from sql.functions.containers.domains import check_value, has_domains
from sql.functions.services.input_checks import is_input_fault
from sql.types.io import FormatContext, client_binary_input, text_input

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Column
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row
    from sql.types.encodings.encoding import Encoding


class FieldReader:
    """Turns rows of fields into rows of datums; ``encoding`` is that of binary fields."""

    def __init__(
        self,
        columns: Sequence[Column],
        relation: str,
        context: FormatContext,
        *,
        binary: bool,
        encoding: Encoding | None = None,
    ) -> None:
        self.columns = columns
        self._relation = relation
        self._binary = binary
        self._fields: list[FieldInput]
        if binary:
            self._fields = [client_binary_input(c.type, context, encoding) for c in columns]
        else:
            self._fields = [_field_input(c, context) for c in columns]
        self._inputs = [
            column_input(None if binary else c, field, context)
            for c, field in zip(columns, self._fields, strict=True)
        ]
        self._checks: dict[int, FieldInput] = {}

    def check_domains(self, context: ExecutionContext) -> None:
        """From now on hold fields, NULLs too, to the domains in their columns' types."""
        self._checks = {
            at: partial(check_value, context, column.type)
            for at, column in enumerate(self.columns)
            if has_domains(context.catalog, column.type)
        }

    def read(
        self, rows: Sequence[Sequence[Any]] | ColumnRows, numbers: Sequence[int]
    ) -> tuple[Sequence[Row], RowFault | None]:
        """Return the rows up to the first with a field at fault, and what is wrong with it."""
        if not rows or not self._inputs:
            return [()] * len(rows), None
        if (whole := self.read_at_once(rows)) is not None:
            return whole, None
        good: list[Row] = []
        for row, number in zip(rows, numbers, strict=True):
            datums, fault = self.read_one(row, number)
            if fault is not None:
                return good, fault
            good.append(datums)
        return good, None

    def read_at_once(self, rows: Sequence[Sequence[Any]] | ColumnRows) -> list[Row] | None:
        """Read some rows column by column; None if they have to be read one by one."""
        if not self._checks:  # A check may call a routine, which must not run twice.
            with suppress(SqlError):
                columns = rows.columns if isinstance(rows, ColumnRows) else zip(*rows, strict=True)
                made = [read(fields) for read, fields in zip(self._inputs, columns, strict=True)]
                return list(zip(*made, strict=True))
        return None

    def read_one(self, row: Sequence[Any], number: int) -> tuple[Row, RowFault | None]:
        """Read a row's fields, of which the last may be missing."""
        datums: list[Datum] = []
        for at, (read, field) in enumerate(zip(self._fields, row, strict=False)):
            if field is DEFAULT_FIELD:
                datums.append(None)
                continue
            try:
                datums.append(None if field is None else read(field))
                if at in self._checks:
                    self._checks[at](datums[at])
            except SqlError as error:
                shown = "" if self._binary else shown_field(field)
                where = f"COPY {self._relation}, line {number}, column {self.columns[at].name}"
                error.add_context(where + shown)
                is_bad = is_input_fault(error, self.columns[at].type)
                if at < len(datums):  # It was read, and a domain has raised the error.
                    is_refused = isinstance(error, CheckViolation | NotNullViolation)
                    is_bad = is_refused and not error.has_call_stack
                return (), RowFault(error, number, "" if self._binary else field or "", at, is_bad)
        return tuple(datums), None


def shown_field(field: str | None) -> str:
    """Return a field as messages show it behind the name of its column."""
    return ": null input" if field is None else f': "{shortened(field)}"'


def _field_input(column: Column, context: FormatContext) -> FieldInput:
    convert, typmod = text_input(column.type, context), column.typmod
    return lambda text: convert(text, typmod)

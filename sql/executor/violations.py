"""Errors about rows that a table refuses, worded as PostgreSQL words them.

Source: PostgreSQL docs, "Constraints"; "Error and Notice Message Fields".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NoReturn

from sql.catalog.row_security import is_restricted
from sql.errors import (
    CheckViolation,
    NotNullViolation,
    UniqueViolation,
    WithCheckOptionViolation,
)
from sql.functions.column_rights import may_read_key, readable_columns
from sql.functions.definitions.partition_texts import key_name
from sql.functions.partition_bounds import bounds_of
from sql.types.catalog import TEXT
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

FIELD_BYTES_MAX: Final = 64


def failing_row(
    table: Table, row: Row, context: ExecutionContext | None, written: Collection[int]
) -> str:
    """Return ``Failing row contains (1, null).``: the visible columns' texts, long ones cut.

    A role that may not read the whole table sees the columns that it may read or has given a value
    (``written``), with their names, and "" if there are none.
    """
    if context is not None and is_restricted(context.catalog, table):
        return ""
    readable = None if context is None else readable_columns(context.catalog, table)
    if readable is None:
        return f"Failing row contains ({_texts(table.visible_columns, row, context)})."
    shown = [c for c in table.visible_columns if c.position in readable or c.position in written]
    if not shown:
        return ""
    names = ", ".join(column.name for column in shown)
    return f"Failing row contains ({names}) = ({_texts(shown, row, context)})."


def _texts(columns: Iterable[Column], row: Row, context: ExecutionContext | None) -> str:
    values = [(TEXT, "virtual") if c.is_virtual else (c.type, row[c.position]) for c in columns]
    return _listed(values, context)


def _listed(values: Iterable[tuple[SqlType, Datum]], context: ExecutionContext | None) -> str:
    parts = []
    for sql_type, value in values:
        if value is None:
            parts.append("null")
            continue
        write = text_output(sql_type) if context is None else text_output(sql_type, context.format)
        text = write(value)
        raw = text.encode()
        if len(raw) > FIELD_BYTES_MAX:
            text = raw[:FIELD_BYTES_MAX].decode(errors="ignore") + "..."
        parts.append(text)
    return ", ".join(parts)


def describe_key(
    table: Table, positions: tuple[int, ...], key: Row, context: ExecutionContext
) -> str:
    """Return ``Key (a, b)=(1, 2)``, only ``Key`` if the role may not read the columns."""
    if not may_read_key(context.catalog, table, positions):
        return "Key"
    columns = [table.columns[p] for p in positions]
    values = [
        "null" if v is None else text_output(c.type, context.format)(v)
        for c, v in zip(columns, key, strict=True)
    ]
    return f"Key ({', '.join(c.name for c in columns)})=({', '.join(values)})"


def no_partition(table: Table, key: Row, context: ExecutionContext) -> CheckViolation:
    """Return the error for a key that no partition takes, shown if the role may read it."""
    keys, detail = bounds_of(context.catalog, table).keys, ""
    if may_read_key(context.catalog, table, [each.position for each in keys]):
        names = ", ".join(key_name(context.catalog, each) for each in keys)
        values = _listed(zip([each.type for each in keys], key, strict=True), context)
        detail = f"Partition key of the failing row contains ({names}) = ({values})."
    return CheckViolation(
        f'no partition of relation "{table.name}" found for row',
        detail=detail,
        schema=context.catalog.schema_name(table.schema_id),
        table=table.name,
    )


class ViewFaults:
    """What the check options of the views in a statement call for a row outside of a view."""

    __slots__ = ("_table", "_views", "_written")

    def __init__(self, table: Table, views: tuple[str, ...], written: Collection[int]) -> None:
        self._table = table
        self._written = written
        self._views = views

    def outside(self, row: Row, number: int, context: Any) -> NoReturn:
        """Raise WithCheckOptionViolation (44000)."""
        raise WithCheckOptionViolation(
            f'new row violates check option for view "{self._views[number]}"',
            detail=failing_row(self._table, row, context, self._written),
        )


class RowFaults:
    """What a table's verification function calls when a row is refused."""

    __slots__ = ("_schema", "_shown", "_table", "_written")

    def __init__(
        self,
        table: Table,
        schema: str,
        written: Collection[int],
        shown: tuple[Table, Callable[[Row], Row]] | None = None,
    ) -> None:
        """``shown`` is the ancestor that a statement names, and what makes its rows of these."""
        self._written = written
        self._table = table
        self._schema = schema
        self._shown = shown

    def _detail(self, row: Row, context: Any) -> str:
        if self._shown is None:
            return failing_row(self._table, row, context, self._written)
        named, convert = self._shown
        return failing_row(named, convert(row), context, self._written)

    def outside_bounds(self, row: Row, context: Any) -> NoReturn:
        """Raise CheckViolation (23514) for a row that is not of this partition."""
        raise CheckViolation(
            f'new row for relation "{self._table.name}" violates partition constraint',
            detail=self._detail(row, context),
            schema=self._schema,
            table=self._table.name,
        )

    def not_null(self, row: Row, position: int, context: Any) -> NoReturn:
        """Raise NotNullViolation (23502)."""
        name = self._table.columns[position].name
        raise NotNullViolation(
            f'null value in column "{name}" of relation "{self._table.name}" '
            "violates not-null constraint",
            detail=self._detail(row, context),
            schema=self._schema,
            table=self._table.name,
            column=name,
        )

    def check(self, row: Row, check_id: int, context: Any) -> NoReturn:
        """Raise CheckViolation (23514)."""
        name = next(check.name for check in self._table.checks if check.id == check_id)
        raise CheckViolation(
            f'new row for relation "{self._table.name}" violates check constraint "{name}"',
            detail=self._detail(row, context),
            schema=self._schema,
            table=self._table.name,
            constraint=name,
        )


def hide_key(catalog: Catalog, error: UniqueViolation) -> None:
    """Take the key out of an error if the role may not read its columns.

    Storage, which finds the other row, knows nothing of roles.
    """
    if error.key is None:
        return
    table_id, positions = error.key
    table = catalog.snapshot.table(table_id)
    if table is not None and not may_read_key(catalog, table, positions):
        error.detail = error.detail_without_key

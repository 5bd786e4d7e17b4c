"""Rows that are inserted, updated or deleted one by one, or inserted in batches."""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final

from sql.errors import ObjectNotInPrerequisiteState
from sql.extensions.postgres_fdw.link import Transmission, row_place, servers_of
from sql.extensions.postgres_fdw.options import as_boolean, as_count, table_options
from sql.extensions.postgres_fdw.remote_text import column_name, table_name

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.executor.wrappers import Details, ForeignChange
    from sql.extensions.postgres_fdw.link import RemoteAnswer, Texts
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

PARAMETERS_MAX: Final = 65_535
_BY_PLACE: Final = "WHERE ctid = $1 AND tableoid = $2"


class RemoteWriter:
    """Implements ``sql.executor.wrappers.ForeignWriter``."""

    def __init__(self, catalog: Catalog, table: Table, role_id: int) -> None:
        self._table = table
        self._role_id = role_id
        self._name = table_name(catalog, table)
        self._options = table_options(catalog, table)

    def check(self, verb: str) -> None:
        """Raise 55000 unless the table is updatable."""
        if not as_boolean("updatable", self._options.get("updatable", "true")):
            raise ObjectNotInPrerequisiteState(
                f'foreign table "{self._table.name}" does not allow {verb.lower()}s'
            )

    def details(self, change: ForeignChange) -> Details:
        """Return what EXPLAIN VERBOSE shows."""
        command = [("Remote SQL", self._command(change, 1))]
        size = [("Batch Size", str(self._batch_size(change)))]
        return command + size if change.verb == "Insert" else command

    async def write(
        self, context: ExecutionContext, change: ForeignChange, rows: Sequence[Row]
    ) -> list[Row | None]:
        """Return each row as it was stored or deleted; None where nothing was done."""
        self.check(change.verb)
        if not rows:
            return []
        transmission, source = Transmission(context), self._table.foreign
        assert source is not None
        sent = [column for column in self._columns(change) if column.generated is None]
        types, hidden = [column.type for column in sent], self._table.clustering_key[0]
        remote = await servers_of(context).enter(source.server_id, self._role_id)
        parameters: list[Texts] = [
            ([] if change.verb == "Insert" else row_place(row[hidden]))
            + transmission.texts(types, [row[column.position] for column in sent])
            for row in rows
        ]
        results: list[Row | None] = []
        size = self._batch_size(change)
        if size == 1:
            answers = await remote.change(self._command(change, 1), parameters)
            pairs = zip(rows, answers, strict=True)
            return [self._stored(row, answer, transmission) for row, answer in pairs]
        for start in range(0, len(rows), size):
            batch = parameters[start : start + size]
            flat = [text for texts in batch for text in texts]
            (answer,) = await remote.change(self._command(change, len(batch)), [flat])
            # Only counted: nobody can tell which ones the server has left out.
            results += rows[start : start + min(answer.row_count, len(batch))]
            results += [None] * (len(batch) - answer.row_count)
        return results

    def _stored(self, row: Row, answer: RemoteAnswer, transmission: Transmission) -> Row | None:
        if not answer.rows:
            return row if answer.row_count else None
        columns, stored = self._table.visible_columns, list(row)
        (values,) = transmission.rows(self._table, columns, answer.rows[:1])
        for column, value in zip(columns, values, strict=True):
            stored[column.position] = value
        return tuple(stored)

    def _columns(self, change: ForeignChange) -> list[Column]:
        columns = self._table.visible_columns
        return [c for c in columns if change.verb == "Insert" or c.position in change.assigned]

    def _batch_size(self, change: ForeignChange) -> int:
        width = len(self._table.visible_columns)
        if change.verb != "Insert" or change.returns or not width:
            return 1
        size = as_count("batch_size", self._options.get("batch_size", "1"))
        return min(size, PARAMETERS_MAX // width)

    def _command(self, change: ForeignChange, row_count: int) -> str:
        columns, numbers = self._columns(change), count(1 if change.verb == "Insert" else 3)
        if change.verb == "Delete":
            command = f"DELETE FROM {self._name} {_BY_PLACE}"
        elif change.verb == "Update":
            items = ", ".join(f"{column_name(c)} = {_value(c, numbers)}" for c in columns)
            command = f"UPDATE {self._name} SET {items} {_BY_PLACE}"
        elif columns:
            rows = ", ".join(
                f"({', '.join(_value(c, numbers) for c in columns)})" for _ in range(row_count)
            )
            names = ", ".join(map(column_name, columns))
            command = f"INSERT INTO {self._name}({names}) VALUES {rows}"
        else:
            command = f"INSERT INTO {self._name} DEFAULT VALUES"
        if change.skips_conflicts:
            command += " ON CONFLICT DO NOTHING"
        if change.returns and change.verb != "Delete" and self._table.visible_columns:
            command += f" RETURNING {', '.join(map(column_name, self._table.visible_columns))}"
        return command


def _value(column: Column, numbers: Iterator[int]) -> str:
    return f"${next(numbers)}" if column.generated is None else "DEFAULT"

"""Compares the tables of a move for ``--finish``, and finds those that may need another copy.

If DDL has changed a table during the move, each server has computed the new values for itself, and
``DEFAULT gen_random_uuid()`` gives different ones.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.cli.importer.follow import catalog
from nodedb.cli.importer.follow.comparison import TableVerdict, compare_rows

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.cli.importer.follow.move import MoveRecord
    from nodedb.cli.sql_client import SqlClient


class MoveVerification:
    """Compares each table once, while neither server's rows change."""

    def __init__(self, source: SqlClient, target: SqlClient) -> None:
        self.tables = catalog.columns_by_table(source)
        self.verdicts: dict[str, TableVerdict] = {}
        self._source = source
        self._target = target

    def altered_tables(self, record: MoveRecord) -> set[str]:
        """Return the tables that the source has altered or rewritten since the copy."""
        changed = set(catalog.changed_definitions(self._source, record.definitions))
        storages = catalog.storage_marks(self._source)
        return {
            table
            for table in self.tables
            if f"table {table}" in changed
            or (record.storages is not None and record.storages.get(table) != storages.get(table))
        }

    def differences(self, tables: Iterable[str]) -> dict[str, str]:
        """Return those of some tables that differ, each with a line that says how."""
        found = {}
        for table in sorted(self.tables.keys() & tables):
            if table not in self.verdicts:
                copy = catalog.copy_out_statement(table, self.tables[table])
                self.verdicts[table] = compare_rows(self._source, self._target, copy)
            if difference := self.verdicts[table].difference:
                found[table] = f"{table}: {difference}"
        return found

    def summary(self) -> str:
        """Say how much was found equal."""
        equal = [each.row_count for each in self.verdicts.values() if not each.difference]
        return f"Equal: {len(equal):,} of {len(self.tables):,} tables, with {sum(equal):,} rows."

"""Lets table files fill the empty tables that scripts of the same import have defined."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.cli.importer.findings import Grade, SourcePlace
from nodedb.cli.importer.staging import ImportStep
from nodedb.cli.importer.tables.target import DefinedTable, plain_name
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from nodedb.cli.importer.staging import StagingDatabase


class DefinedTables:
    """The tables that exist before the first table file is read."""

    def __init__(self, staging: StagingDatabase) -> None:
        self._staging = staging
        # A script may have changed these.
        staging.set_everywhere(f"SET search_path = {staging.search_path}; SET timezone = 'UTC'")
        listed = self._rows("SELECT tablename FROM pg_tables WHERE schemaname = current_schema()")
        self._unclaimed = {plain_name(name): quoted_name(name) for (name,) in listed}
        self.has_any = bool(listed)
        self._afterwards: list[ImportStep] = []

    def __contains__(self, name: str) -> bool:
        """Tell whether a table of this name has not yet been claimed."""
        return name in self._unclaimed

    def claim(self, name: str) -> DefinedTable | None:
        """Return the empty table of this name, ready for loading, if there is one."""
        table = self._unclaimed.pop(name, None)
        if table is None or self._rows(f"SELECT 1 FROM {table} LIMIT 1"):
            return None
        self._postpone_foreign_keys(table)
        columns = self._rows(
            "SELECT attname, format_type(atttypid, atttypmod), "
            f"pg_get_serial_sequence({quote_literal(table)}, attname) FROM pg_attribute "
            f"WHERE attrelid = {quote_literal(table)}::regclass AND attnum > 0 "
            "AND NOT attisdropped AND attgenerated = '' ORDER BY attnum"
        )
        for column, _, sequence in columns:
            if sequence:
                last = f"max({quoted_name(column)})"
                self._postpone(
                    f"SELECT setval({quote_literal(sequence)}, {last}) FROM {table} "
                    f"HAVING {last} >= (SELECT last_value FROM {sequence})",
                    table,
                    f"sequence {sequence}",
                )
        return DefinedTable(table, {column: type_name for column, type_name, _ in columns})

    def finish(self) -> None:
        """Advance the sequences, and check the foreign keys, now that all rows are there."""
        self._staging.settle()
        for step in self._afterwards:
            self._staging.define(step)

    def _postpone_foreign_keys(self, table: str) -> None:
        for name, definition, comment in self._rows(
            "SELECT quote_ident(conname), pg_get_constraintdef(oid), "
            "quote_nullable(obj_description(oid, 'pg_constraint')) FROM pg_constraint "
            "WHERE contype = 'f' AND conparentid = 0 "
            f"AND conrelid = {quote_literal(table)}::regclass"
        ):
            self._staging.query(f"ALTER TABLE {table} DROP CONSTRAINT {name}")
            self._postpone(
                f"ALTER TABLE {table} ADD CONSTRAINT {name} {definition}; "
                f"COMMENT ON CONSTRAINT {name} ON {table} IS {comment}",
                table,
                f"foreign key {name}",
            )

    def _postpone(self, sql: str, table: str, what: str) -> None:
        self._afterwards.append(ImportStep(sql, SourcePlace(f"table {table}"), what, Grade.REFUSED))

    def _rows(self, sql: str) -> list[list[str]]:
        return [[value or "" for value in row] for row in self._staging.query(sql)]

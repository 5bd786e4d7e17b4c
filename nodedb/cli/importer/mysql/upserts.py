"""Loads INSERT IGNORE, REPLACE and INSERT ... ON DUPLICATE KEY UPDATE.

Seed rows seldom meet a duplicate in a new database, so a run of statements is first tried as one
COPY. Only if that fails is it halved, down to single rows, which are then treated as MySQL does.
"""

from __future__ import annotations

import dataclasses
import functools
import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade
from nodedb.cli.importer.loader import BATCH_BYTES_MAX, BATCH_ROWS_MAX
from nodedb.cli.importer.quoting import field_constant, source_column_name
from nodedb.cli.importer.words import NotUnderstood, SourceWords
from nodedb.cli.sql_client import SqlFailed
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.cli.importer.definitions import SourceColumn
    from nodedb.cli.importer.mysql.rows import InsertedRows
    from nodedb.cli.importer.mysql.schema import MysqlSchema
    from nodedb.cli.importer.staging import StagingDatabase

_Statement = list[tuple[list[bytes], int]]
"""The fields of each row, not yet numbered, and its line."""
_PROPOSED: Final = "proposed "
"""Before a column's name, it stands for ``VALUES(column)`` during the translation."""


class DuplicateUpdate:
    """``[AS alias [(columns)]] ON DUPLICATE KEY UPDATE ...``. Raises NotUnderstood."""

    def __init__(self, words: SourceWords, inserted: InsertedRows, schema: MysqlSchema) -> None:
        self._table, self._place = inserted.table, words.place
        self._schema = schema
        self._alias = words.name() if words.accept("AS") else ""
        aliases = words.columns() if words.key() == "(" else []
        self._aliased = dict(zip(aliases, (each.name for each in inserted.given), strict=False))
        if inserted.on_duplicate == "REPLACE":
            words.expect_end()
        words.expect("ON DUPLICATE KEY UPDATE")
        self._assignments: list[tuple[SourceColumn, str]] = []
        while not self._assignments or words.accept(","):
            while words.key(1) == ".":
                words.at += 2
            if (column := self._table.column(name := words.column())) is None:
                raise NotUnderstood(f'table {self._table.sql} has no column "{name}"')
            words.expect("=", ": =")
            self._assignments.append((column, words.until(frozenset({","}))))
        words.expect_end()

    @functools.cached_property
    def sql(self) -> str:
        """What follows DO UPDATE SET. In MySQL, each assignment sees those to its left."""
        values: dict[str, str] = {}
        assigned: dict[str, str] = {}
        for column in self._table.columns:
            values[column.name] = f"present.{quoted_name(column.name)}"
            values[_PROPOSED + column.name] = f"excluded.{quoted_name(column.name)}"
        old = dict(values)
        for column, text in self._assignments:
            values[column.name] = assigned[column.name] = self._value(column, text, values)
        is_same = " = ".join(
            f"ROW({', '.join(row[name] for name in assigned)})::text" for row in (old, values)
        )
        for column in self._table.columns:
            if column.on_update and column.name not in assigned:
                now = self._value(column, column.on_update, values)
                assigned[column.name] = (
                    f"CASE WHEN {is_same} THEN {old[column.name]} ELSE {now} END"
                )
        return ", ".join(f"{quoted_name(name)} = {value}" for name, value in assigned.items())

    def _value(self, column: SourceColumn, text: str, values: dict[str, str]) -> str:
        sql = column.default_sql or "NULL"
        if text.upper() != "DEFAULT":
            own = self._table.columns
            proposed = [dataclasses.replace(each, name=_PROPOSED + each.name) for each in own]
            both = dataclasses.replace(self._table, columns=own + proposed)
            sql = self._schema.builder.translate_over(both, self._with_proposed(text), column.type)
        for word in reversed(SourceWords(sql, "postgres", self._place).words):
            if word.kind == "name":
                value = values.get(word.text[1:-1].replace('""', '"'), word.text)
                sql = sql[: word.start] + value + sql[word.end :]
        # A cast to varchar(n) would cut a text that has to be refused.
        return f"CAST({sql} AS {'text' if column.type.startswith('varchar') else column.type})"

    def _with_proposed(self, text: str) -> str:
        """Write an expression with plain names for the columns of both rows."""
        words, passed = SourceWords(text, "mysql", self._place), 0
        parts: list[str] = []
        while not words.has_ended:
            start = words.offset
            if (written := self._plain_name(words)) is not None:
                parts += [text[passed:start], written, " "]
                passed = words.offset
        return "".join(parts) + text[passed:]

    def _plain_name(self, words: SourceWords) -> str | None:
        """Take the next words, and return what replaces them, if anything does."""
        if words.key() == "SELECT":
            raise NotUnderstood("a subquery in ON DUPLICATE KEY UPDATE is not translated")
        if words.key(2) != ")" and words.accept("LAST_INSERT_ID ("):
            return "("
        if words.accept("VALUES (", "VALUE ("):
            name = _PROPOSED + words.column()
            words.expect(")")
        elif words.words[words.at].kind not in ("word", "name") or words.key(1) == "(":
            words.take()
            return None
        elif words.key(1) == ".":
            is_proposed = words.name() == self._alias
            words.expect(".")
            name = words.column()
            proposed = _PROPOSED + self._aliased.get(name, name)
            name = proposed if is_proposed else source_column_name(name)
        elif (name := words.column()) in self._aliased:
            name = _PROPOSED + self._aliased[name]
        else:
            return None
        return "`" + name.replace("`", "``") + "`"


class UpsertRun:
    """Statements with one head and one clause, which follow each other."""

    def __init__(
        self,
        inserted: InsertedRows,
        update: DuplicateUpdate | None,
        schema: MysqlSchema,
        staging: StagingDatabase,
    ) -> None:
        self._inserted, self._rows, self._table = inserted, inserted.rows, inserted.table
        self._update = update
        self._schema = schema
        self._staging = staging
        self._keys = schema.builder.enforce_unique_keys(self._table)
        self._held: list[_Statement] = []
        self._count = self._size = 0

    def add(self, statement: _Statement) -> None:
        """Take the rows of a statement."""
        self._held.append(statement)
        self._count += len(statement)
        self._size += sum(len(field) for fields, _ in statement for field in fields)
        if self._count >= BATCH_ROWS_MAX or self._size > BATCH_BYTES_MAX:
            self.flush()

    def flush(self) -> None:
        """Load what is held."""
        held, self._held, self._count, self._size = self._held, [], 0, 0
        self._load(held)

    def _load(self, statements: Sequence[_Statement]) -> None:
        rows = [fields for statement in statements for fields, _ in statement]
        if not rows or self._copy(rows) is None:
            return
        if middle := len(statements) // 2:
            self._load(statements[:middle])
            self._load(statements[middle:])
            return
        # InnoDB reserves a number for each row of a statement, and loses those that stay unused.
        reserved = self._table.next_number + sum(map(self._inserted.lacks_number, rows))
        for fields, line in statements[0]:
            self._load_row(fields, line)
        if self._table.options.get("ENGINE", "InnoDB").lower() == "innodb":
            self._table.next_number = max(self._table.next_number, reserved)

    def _copy(self, rows: list[list[bytes]]) -> SqlFailed | None:
        """Load all rows, or none and use no numbers."""
        before = self._table.next_number
        lines = [b"\t".join(self._inserted.numbered(list(fields))) for fields in rows]
        if error := self._staging.attempt_rows(self._table.sql, self._rows.names, lines):
            self._table.next_number = before
        return error

    def _load_row(self, fields: list[bytes], line: int) -> None:
        while (error := self._copy([fields])) and error.sqlstate == "23505":
            try:
                self._meet_duplicate(
                    fields, line, self._keys.get(error.fields["n"], self._keys[""])
                )
            except (NotUnderstood, SqlFailed) as fault:
                place, what = self._rows.locate(line), f"a row of {self._table.sql}"
                reason = f"its key exists, and that row cannot be changed: {fault}"
                self._staging.findings.add(Grade.REFUSED, place, what, reason, b"\t".join(fields))
                return
            if self._inserted.on_duplicate != "REPLACE":
                return
        if error:  # The usual way lists the row, with the options that it needs.
            self._rows.begin()
            self._rows.add(self._inserted.numbered(fields), line)

    def _meet_duplicate(self, fields: list[bytes], line: int, key: str) -> None:
        if self._update is None and self._inserted.on_duplicate == "IGNORE":
            return
        table, before = self._table, self._table.next_number
        values = ", ".join(map(field_constant, self._inserted.numbered(list(fields))))
        table.next_number = before
        self._schema.forget_copies(table.name)
        upsert = (
            f"INSERT INTO {table.sql} AS present ({self._rows.names}) VALUES ({values}) "
            f"ON CONFLICT ({key}) DO UPDATE SET"
        )
        if self._update is not None:
            self._staging.query(f"{upsert} {self._update.sql}")
            return
        # Only the server knows the key's values, for they may be defaults or formulas.
        name = quoted_name(next(column.name for column in table.columns if not column.generated))
        (found,) = self._staging.query(f"{upsert} {name} = present.{name} RETURNING {key}")
        values = ", ".join(quote_literal(str(value)) for value in found)
        if not self._staging.query(
            f"DELETE FROM {table.sql} WHERE ({key}) = ({values}) RETURNING 1"
        ):
            raise NotUnderstood("it is not found by its key")
        self._staging.are_counts_known = False
        self._list_kept_children(line)

    def _list_kept_children(self, line: int) -> None:
        for child in self._schema.builder.tables.values():
            actions = (each.actions for each in child.references if each.parent == self._table.path)
            if found := re.search("ON DELETE (CASCADE|SET NULL)", " ".join(actions)):
                what = f"REPLACE INTO {self._table.sql}"
                reason = (
                    f"{found[0]} of {child.sql} is not carried out, as if foreign_key_checks = 0"
                )
                self._staging.findings.add(Grade.CHANGED, self._rows.locate(line), what, reason)

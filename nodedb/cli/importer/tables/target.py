"""The table that a file or sheet becomes: its names, its creation and its rows."""

from __future__ import annotations

import copy
import functools
import itertools
import re
import unicodedata
from typing import TYPE_CHECKING, NamedTuple

from nodedb.cli.importer.findings import Grade, SourcePlace
from nodedb.cli.importer.quoting import (
    NAME_BYTES_MAX,
    NULL_FIELD,
    SYSTEM_COLUMNS,
    clipped_name,
    quoted_names,
    text_field,
)
from nodedb.cli.importer.schema import TYPE_HINT
from sql.ast.deparse_names import quote_literal, quoted_name
from sql.errors import UndefinedObject

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Sequence

    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase


def plain_name(label: str) -> str:
    """Return a label in lower case and with underscores: ``Unit Price`` gives ``unit_price``."""
    kept = (
        character if character == "_" or unicodedata.category(character)[0] in "LMN" else " "
        for character in unicodedata.normalize("NFC", label).lower()
    )
    return re.sub(" +", "_", "".join(kept).strip())


def _unused_name(wanted: str, taken: Container[str | None]) -> str:
    stem = clipped_name(wanted, NAME_BYTES_MAX - 5)
    names = itertools.chain([clipped_name(wanted)], (f"{stem}_{n}" for n in itertools.count(2)))
    return next(name for name in names if name not in taken and name not in SYSTEM_COLUMNS)


class DefinedTable(NamedTuple):
    """A table that a script has made: its name as SQL, and its columns' types."""

    sql: str
    types: dict[str, str]


class ImportedTable:
    """A new table, or a ``defined`` one. ``source`` is what messages call its file or sheet."""

    def __init__(
        self,
        name: str,
        source: str,
        staging: StagingDatabase,
        choices: ImportChoices,
        defined: DefinedTable | None,
    ) -> None:
        taken = staging.query("SELECT relname FROM pg_class WHERE pg_table_is_visible(oid)")
        self.name = name if defined else _unused_name(name, {row[0] for row in taken})
        self.source = source
        self.is_defined = defined is not None
        self._staging = staging
        self._choices = choices
        self._defined = defined
        self._defined_names = {plain_name(each): each for each in defined.types} if defined else {}
        self._sql = defined.sql if defined else quoted_name(self.name)
        self._labels: dict[str, str] = {}
        self._notes: set[tuple[str, str]] = set()
        staging.reserve_table(self.name)
        if self.name != name:
            self.note(0, f'it cannot be called "{name}", which is taken or too long')

    def in_file(self, source: str) -> ImportedTable:
        """Return the same table, with messages that name one of its files."""
        table = copy.copy(self)
        table.source = source
        return table

    def add_column(self, label: str | None) -> str:
        """Return the name for the next column. ``label`` is None if the file has no header."""
        position = len(self._labels)
        if label is None:
            label = next(itertools.islice(self._defined_names, position, None), "")
        name = _unused_name(plain_name(label) or f"column_{position + 1}", self._labels)
        self._labels[name] = label
        return name

    def chosen_type(self, column: str) -> str:
        """Return the type that a script or ``--type`` gives a column, or an empty string."""
        if self._defined and column in self._defined_names:
            return self._defined.types[self._defined_names[column]]
        return self._choices.type_for(f"{self.name}.{column}", f"{self.name}.*")

    def note(self, line: int, reason: str, column: str = "") -> None:
        """List a change to the table or to one of its columns, once."""
        if (column, reason) in self._notes:
            return
        self._notes.add((column, reason))
        what = f"column {self.name}.{column}" if column else f"table {self._sql}"
        self._staging.findings.add(Grade.CHANGED, SourcePlace(self.source, line), what, reason)

    def omit_column(self, grade: Grade, column: str, reason: str) -> None:
        """List a column that is not imported, once."""
        if (column, reason) not in self._notes:
            self._notes.add((column, reason))
            what = f"column {self.name}.{column}"
            self._staging.findings.add(grade, SourcePlace(self.source), what, reason)

    def accepts_implied_column(self, label: str) -> bool:
        """Tell whether a key or an index can become a column. A script's table may lack it."""
        if self._defined is None or plain_name(label) in self._defined_names:
            return True
        self.note(0, "the script's table has no such column, so it is not imported", label)
        return False

    def refuse_row(self, line: int, reason: str, values: Iterable[str | None]) -> None:
        """List a row that is not imported. That stops the import, unless it is to keep going."""
        place, what = SourcePlace(self.source, line), f"a row of {self._sql}"
        self._staging.findings.add(Grade.REFUSED, place, what, reason, _copy_line(values))

    def create(self, types: dict[str, str], comment: str = "") -> bool:
        """Create the table unless a script has done so, and tell whether it exists."""
        return self._defined is not None or self._define(types, comment)

    def begin_rows(self, source: str, columns: Iterable[str]) -> None:
        """Say which file the next rows are from, and which columns they have."""
        names = quoted_names([self._defined_names.get(name, name) for name in columns])
        locate = functools.partial(SourcePlace, source)
        self._staging.rows_into(self._sql, names, locate, "" if self._defined else TYPE_HINT)

    def _define(self, types: dict[str, str], comment: str) -> bool:
        reachable = {each: self._staging.reachable_type(each) for each in set(types.values())}
        columns = ", ".join(
            f"{quoted_name(name)} {reachable[each]}" for name, each in types.items()
        )
        statements = [f"CREATE TABLE {self._sql} ({columns})"]
        if comment:
            statements.append(f"COMMENT ON TABLE {self._sql} IS {quote_literal(comment)}")
        for name in types:
            label, column = self._labels[name], f"{self._sql}.{quoted_name(name)}"
            if label.strip() not in ("", name):
                statements.append(f"COMMENT ON COLUMN {column} IS {quote_literal(label)}")
            if name != plain_name(label) and any(self._labels.values()):
                self.note(0, f'its name in the file is "{label}"', name)
        if error := self._staging.attempt("; ".join(statements)):
            place, what = SourcePlace(self.source), f"table {self._sql}"
            reason = error.whole_message
            is_new = not self._choices.tables.is_adding
            if is_new and error.fields.get("C") == UndefinedObject.sqlstate:
                reason += " in the new database; --add imports into one that has the type"
            self._staging.findings.add(Grade.REFUSED, place, what, reason)
            return False
        shown = ", ".join(f"{name} {each}" for name, each in types.items())
        self._staging.findings.inferred.append(f"{self.source}: table {self.name} ({shown})")
        return True

    def add_row(self, line: int, values: Iterable[str | None]) -> None:
        """Load a row."""
        self._staging.add_row(_copy_line(values), line)

    def add_rows(self, lines: Iterable[int], columns: Iterable[Sequence[str | None]]) -> None:
        """Load rows that are given by column."""
        rows = map("\t".join, zip(*map(_copy_fields, columns), strict=True))
        for line, row in zip(lines, rows, strict=True):
            self._staging.add_row(row.encode(), line)


def _copy_fields(values: Sequence[str | None]) -> list[str]:
    whole, null = "".join(filter(None, values)), NULL_FIELD.decode()
    if any(special in whole for special in "\\\t\n\r"):
        values = [value and text_field(value.encode()).decode() for value in values]
    return [null if value is None else value for value in values]


def _copy_line(values: Iterable[str | None]) -> bytes:
    return b"\t".join(
        NULL_FIELD if value is None else text_field(value.encode(errors="surrogateescape"))
        for value in values
    )

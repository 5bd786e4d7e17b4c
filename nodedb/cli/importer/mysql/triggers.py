"""The INSERT triggers that MySQL would fire for the rows of a script.

One that only copies columns of each new row into another table amounts to one INSERT ... SELECT
after the rows, if it was there for all of them and nothing else has touched that table.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from nodedb.cli.importer.findings import SourcePlace
from nodedb.cli.importer.quoting import quoted_names
from nodedb.cli.importer.words import NotUnderstood

if TYPE_CHECKING:
    from nodedb.cli.importer.definitions import SourceTable
    from nodedb.cli.importer.words import SourceWords


@dataclass(frozen=True, slots=True)
class TriggeredCopy:
    """``columns``: for each that is filled in the table ``target``, the new row's column."""

    target: str
    columns: dict[str, str]

    def statement(self, source: SourceTable, target: SourceTable) -> str:
        """Return its SQL; nothing if MySQL would convert values or number the rows."""
        if any(each.is_counter and each.name not in self.columns for each in target.columns):
            return ""
        for to, of in self.columns.items():
            filled, read = target.column(to), source.column(of)
            if filled is None or read is None or filled.base != read.base:
                return ""
            if (filled.type == "bytea") != (read.type == "bytea"):
                return ""
        return (
            f"INSERT INTO {target.sql} ({quoted_names(list(self.columns))}) "
            f"SELECT {quoted_names(list(self.columns.values()))} FROM {source.sql}"
        )


@dataclass(slots=True)
class InsertTrigger:
    """A trigger; ``copy`` is all that it does, if that is known."""

    name: str
    table: str
    copy: TriggeredCopy | None
    fired_at: SourcePlace | None = None


def read_copy(words: SourceWords) -> TriggeredCopy | None:
    """Read what follows a trigger's table; None unless it only copies columns."""
    try:
        words.expect("FOR EACH ROW BEGIN INSERT INTO", "FOR EACH ROW INSERT INTO")
        target, filled = words.name(), words.columns()
        columns: dict[str, str] = {}
        for name in filled:
            words.expect(", NEW ." if columns else "VALUES ( NEW .")
            columns[name] = words.column()
        words.expect(") ; END", ")")
        words.expect_end()
    except NotUnderstood:
        return None
    return TriggeredCopy(target, columns)

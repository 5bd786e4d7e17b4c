"""Picks the rows of a grid that belong to its table, and says what is odd about the others."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import excerpt
from nodedb.cli.importer.tables.footer import (
    FOOTER_ROWS_MAX,
    TOTAL_LABELS,
    adds_up,
    find_footer,
    has_sums,
    possible_sums,
)
from nodedb.cli.importer.tables.grid import GridBlock, GridRow, cell_text

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.importer.tables.grid import GridPart
    from nodedb.cli.importer.tables.header import GridTop
    from nodedb.cli.importer.tables.target import ImportedTable

_LABEL_COLUMNS: Final = 2
"""The leading columns in which the label of a subtotal is looked for."""


class GridBody:
    """The rows below a header. ``survey`` is the first pass over them, ``blocks`` the second."""

    def __init__(
        self, part: GridPart, top: GridTop, table: ImportedTable, names: list[str], last_line: str
    ) -> None:
        self.keys = part.keys
        self.table = table.in_file(part.grid.source)
        self.left_out: list[GridRow] = []
        """A total that has been proven to be one, and the notes below it."""
        self._grid = part.grid
        self._top = top
        self._names = names
        self._fewest_fields = top.first.filled()[-1] + 1
        self._end = int(last_line) + 1 if last_line else sys.maxsize
        self._footer_line = sys.maxsize
        self._blank_count = 0
        self._previous = top.first
        self._break_line = 0
        """The line of the first row that follows a blank line and does not fit."""

    def survey(self, *, seeks_footer: bool) -> Iterator[GridBlock]:
        """Yield the rows of the table, and list or refuse the others."""
        held = GridBlock([], [])
        for block in self._filled(self._end):
            lines, cells = held.lines + block.lines, held.cells + block.cells
            held = GridBlock(lines[-FOOTER_ROWS_MAX:], cells[-FOOTER_ROWS_MAX:])
            yield self._checked(GridBlock(lines[:-FOOTER_ROWS_MAX], cells[:-FOOTER_ROWS_MAX]))
        if self._blank_count:
            self.table.note(0, f"rows without any value are skipped: {self._blank_count:,}")
        if seeks_footer and (footer := self._footer(list(held.rows()))):
            self._judge_footer(footer)
        yield self._checked(held.between(0, self._end))

    def blocks(self) -> Iterator[GridBlock]:
        """Yield the rows that ``survey`` has yielded."""
        for block in self._filled(self._end):
            yield block if self._all_fit(block) else block.where(self._fits)

    def _filled(self, end: int) -> Iterator[GridBlock]:
        for whole in self._grid.blocks():
            block = whole.between(self._top.first.line + self._top.is_header, end)
            filled = block.without_blanks()
            if count := len(block.lines) - len(filled.lines):
                # An empty line can be a row only in a table with one column.
                self._blank_count += count - block.cells.count([]) * (len(self._names) > 1)
            yield filled
            if whole.lines and whole.lines[-1] + 1 >= end:
                return

    def _footer(self, last_rows: list[GridRow]) -> list[GridRow]:
        footer = find_footer(last_rows, len(self._top.first.filled()))
        row = possible_sums(last_rows)
        if row and row not in footer and has_sums(row, self._filled(row.line)):
            below = last_rows[last_rows.index(row) :]
            # Rows without numbers may be data, and must not be left out with a proven total.
            if all(len(each.filled()) == 1 or each in footer for each in below[1:]):
                return below
        return footer

    def _judge_footer(self, footer: list[GridRow]) -> None:
        first, option = footer[0], f"--last-line {self.table.name}="
        shown = f'"{excerpt(str(first))}"'
        if not self.table.is_defined and adds_up(footer, self._filled(first.line)):
            self._end, self.left_out = first.line, footer
            reason = "is the sum of the rows above, so it and any notes below become the comment"
            self.table.note(first.line, f"{shown} {reason}; {option}{first.line} makes it a row")
        else:
            self._footer_line = first.line
            advice = f"{option}{first.line - 1} leaves it out, with all below it"
            self.table.note(first.line, f"{shown} looks like a total or a note; {advice}")

    def _checked(self, block: GridBlock) -> GridBlock:
        if not self._all_fit(block):
            for row in block.rows():
                if not self._fits(row):
                    self._refuse(row)
                self._previous = row
            block = block.where(self._fits)
        elif block.lines:
            self._previous = GridRow(block.lines[-1], block.cells[-1])
        if self._top.is_header and self._top.first.cells in block.cells:
            line = block.lines[block.cells.index(self._top.first.cells)]
            self.table.note(line, "this line repeats the header, and is imported as a row")
        if not all(map(TOTAL_LABELS.isdisjoint, block.columns(_LABEL_COLUMNS))):
            for line, cells in block.between(0, self._footer_line).rows():
                if not TOTAL_LABELS.isdisjoint(cells[:_LABEL_COLUMNS]):
                    self.table.note(line, "this line looks like a total, and is imported as a row")
                    break
        return block

    def _all_fit(self, block: GridBlock) -> bool:
        lengths = range(self._fewest_fields, len(self._names) + 1)
        return self._grid.is_ragged or set(map(len, block.cells)).issubset(lengths)

    def _fits(self, row: GridRow) -> bool:
        is_whole = len(row.cells) >= self._fewest_fields
        return self._grid.is_ragged or (is_whole and not any(row.cells[len(self._names) :]))

    def _refuse(self, row: GridRow) -> None:
        is_below_rows = self._previous.line > self._top.first.line
        if not self._break_line and is_below_rows and row.is_apart_from(self._previous):
            self._break_line = row.line
        self.table.refuse_row(row.line, self._misfit(row), map(cell_text, row.cells))

    def _misfit(self, row: GridRow) -> str:
        names, count = self._names, len(row.cells)
        if count < len(names):
            fault, advice = f"it ends before column {names[count]}", "fills it up with NULL"
        else:
            fault = f"it goes on after column {names[-1]}"
            advice = "adds columns at the end; a value that holds the delimiter needs quotes"
        advice = f"--ragged {advice}"
        if self._break_line:
            option = f"--last-line {self.table.name}={self._break_line - 1}"
            advice = f"{option} ends the table at the blank line, or {advice}"
        if row.line >= self._footer_line:
            option = f"--last-line {self.table.name}={self._footer_line - 1}"
            advice = f"It looks like a total or a note, which {option} leaves out"
        elif self._top.other_start:
            advice = f"{self._top.other_start}. If not, {advice}"
        counts = f"line {self._top.first.line} has {len(names)} fields, this one {count}"
        return f"{fault} ({counts}). {advice}"

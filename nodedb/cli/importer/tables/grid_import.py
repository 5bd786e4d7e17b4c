"""Imports CSV files or a sheet in two passes: one infers the types, the other loads the rows."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.cli.importer.findings import ImportStopped, excerpt
from nodedb.cli.importer.tables.body import GridBody
from nodedb.cli.importer.tables.grid import GridBlock, cell_text
from nodedb.cli.importer.tables.header import find_tops
from nodedb.cli.importer.tables.inference import ColumnInference
from nodedb.cli.importer.tables.target import plain_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.cli.importer.progress import ImportProgress
    from nodedb.cli.importer.table_options import TableOptions
    from nodedb.cli.importer.tables.grid import GridPart
    from nodedb.cli.importer.tables.target import ImportedTable


def import_grids(
    parts: Sequence[GridPart], table: ImportedTable, options: TableOptions, progress: ImportProgress
) -> None:
    """Make one table of grids, of which at least one is not empty. Raises ImportStopped."""
    _GridImport(table, options, progress).run([part for part in parts if any(part.grid.filled())])


class _GridImport:
    def __init__(
        self, table: ImportedTable, options: TableOptions, progress: ImportProgress
    ) -> None:
        self._table = table
        self._options = options
        self._progress = progress
        self._columns: dict[str, ColumnInference] = {}
        self._keys: dict[str, str] = {}
        """The labels of the last columns, whose values are not in the grids, by name."""
        self._unnamed: set[str] = set()
        self._row_count = 0

    def run(self, parts: list[GridPart]) -> None:
        table = self._table
        tops = find_tops([part.grid for part in parts], table.name, self._options)
        top, note = tops[0], table.in_file(parts[0].grid.source).note
        for title in top.titles:
            reason = f'"{excerpt(str(title))}" is taken for a title and becomes its comment'
            note(title.line, f"{reason}; --header LINE says where the column names are")
        if top.remark:
            note(top.first.line, top.remark)
        names = [self._add_column(cell_text(c) if top.is_header else None) for c in top.first.cells]
        last_line = self._options.value_of("--last-line", table.name)
        bodies = [
            GridBody(*each, table, names, last_line) for each in zip(parts, tops, strict=True)
        ]
        self._begin("examining")
        for body in bodies:
            for block in body.survey(seeks_footer=len(bodies) == 1 and not last_line):
                self._observe(block, body.table.source)
        self._add_keys(parts)
        self._decide()
        types = {
            name: column.type
            for name, column in self._columns.items()
            if not (top.is_header and name in self._unnamed and column.is_empty)
        }
        if table.create(types, "\n".join(map(str, top.titles + bodies[0].left_out))):
            self._begin("loading")
            for body in bodies:
                table.begin_rows(body.table.source, types)
                for block in body.blocks():
                    self._row_count += len(block.lines)
                    self._load(block, body, types)

    def _begin(self, stage: str) -> None:
        total, self._row_count = self._row_count, 0
        self._progress.begin(f"{stage} {self._table.name}", total, "", lambda: self._row_count)

    def _add_column(self, label: str | None) -> str:
        table = self._table
        name = table.add_column(label)
        self._columns[name] = ColumnInference(
            f"{table.name}.{name}",
            table.chosen_type(name),
            self._options,
            is_defined=table.is_defined,
        )
        if not cell_text(label).strip():
            self._unnamed.add(name)
        return name

    def _add_keys(self, parts: list[GridPart]) -> None:
        for label in parts[0].keys:
            if plain_name(label) in self._columns:
                reason = "its values are those in the files, not those in the folders' names"
                self._table.note(0, reason, plain_name(label))
                continue
            name = self._add_column(label)
            self._keys[name] = label
            for part in parts:
                self._columns[name].observe([part.keys[label]], part.grid.source, [0])

    def _observe(self, block: GridBlock, source: str) -> None:
        columns = block.columns(max(map(len, block.cells), default=0))
        while any(map(any, columns[len(self._columns) :])):
            self._add_column("")
        for column, cells in zip(self._columns.values(), columns, strict=False):
            column.observe(cells, source, block.lines)
        self._row_count += len(block.lines)
        self._progress.show(self._row_count)

    def _decide(self) -> None:
        columns = [column for name, column in self._columns.items() if name not in self._keys]
        has_points = any(column.rules_out("comma") for column in columns)
        has_commas = any(column.rules_out("point") for column in columns)
        doubts_commas = any(column.suggests_decimal_points for column in columns)
        doubts_commas &= not any(column.proves_decimal_commas for column in columns)
        for name, column in self._columns.items():
            is_proven = name in self._keys or (has_points and not has_commas)
            column.decide(has_decimal_points=is_proven, doubts_commas=doubts_commas)
        questions = []
        null_marks = {mark for column in columns for mark in column.null_marks}
        for name, column in self._columns.items():
            column.note_kept_marks(null_marks)
            for place, text in column.questions:
                questions.append(f"{place}: column {column.name}: {text}")
            for place, text in column.remarks:
                self._table.in_file(place.source).note(place.line, text, name)
        if questions:
            if not self._table.is_defined:
                questions.append("--type TABLE.COLUMN=text keeps a column as it is written.")
            raise ImportStopped("\nnodedb: ".join(questions))

    def _load(self, block: GridBlock, body: GridBody, types: dict[str, str]) -> None:
        if not block.lines:
            return
        columns = block.columns(len(self._columns) - len(self._keys))
        columns += [[body.keys[label]] * len(block.lines) for label in self._keys.values()]
        cells = dict(zip(self._columns, columns, strict=True))
        try:
            values = [self._columns[name].convert(cells[name]) for name in types]
        except ValueError as error:
            if half := len(block.lines) // 2:
                self._load(GridBlock(block.lines[:half], block.cells[:half]), body, types)
                self._load(GridBlock(block.lines[half:], block.cells[half:]), body, types)
            else:
                body.table.refuse_row(block.lines[0], str(error), map(cell_text, block.cells[0]))
        else:
            self._table.add_rows(block.lines, values)

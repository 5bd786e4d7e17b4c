"""Hands each table file to the reader of its format, which the file's first bytes tell."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.tables.datasets import Dataset, DatasetFinder, DatasetPart
from nodedb.cli.importer.tables.defined import DefinedTables
from nodedb.cli.importer.tables.delimited import DelimitedFile, delimited_grid
from nodedb.cli.importer.tables.encoding import find_encoding
from nodedb.cli.importer.tables.grid import GridPart
from nodedb.cli.importer.tables.grid_import import import_grids
from nodedb.cli.importer.tables.header import have_other_columns
from nodedb.cli.importer.tables.json_records import JsonImport
from nodedb.cli.importer.tables.target import ImportedTable, plain_name

if TYPE_CHECKING:
    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.files import InputFile
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.tables.grid import CellGrid

_WEB_PAGE: Final = re.compile(rb"(?i)\s*<(\?xml|!doctype|html|table|meta)\b")


class TableFiles:
    """Imports table files into the staging database. Raises ImportStopped."""

    def __init__(self, staging: StagingDatabase, choices: ImportChoices) -> None:
        self._staging = staging
        self._findings = staging.findings
        self._choices = choices
        self._options = choices.tables
        self._defined = DefinedTables(staging)
        self._count = 0

    def read(self, files: list[InputFile]) -> None:
        """Import the files, after any scripts of the same import."""
        finder = DatasetFinder(
            self._options, self._findings, lambda label: plain_name(label) in self._defined
        )
        for dataset in finder.find(files):
            self._read_dataset(dataset)
        if not self._count and not self._defined.has_any:
            raise ImportStopped(f"{files[0].name}: it is empty")
        if unused := self._options.unused():
            raise ImportStopped(f"{unused[0]}: this import has no such table or column")
        self._defined.finish()

    def _read_dataset(self, dataset: Dataset) -> None:
        file = dataset.parts[0].file
        match file.table_format:
            case "parquet":
                self._read_parquet(dataset)
            case "json" if self._choices.kind != "csv":
                table = self._target(dataset.label, dataset.source)
                JsonImport(file.on_disk(), table).run(self._staging.progress)
                self._count += 1
            case "text" | "json":
                self._read_texts(dataset)
            case "workbook":
                from nodedb.cli.importer.tables.workbook import sheet_grids  # noqa: PLC0415  slow

                path = file.on_disk()
                for sheet, grid in sheet_grids(path, file.name, self._options, self._findings):
                    self._read_grids(Dataset(sheet, grid.source, dataset.parts), [grid])

    def _read_texts(self, dataset: Dataset) -> None:
        grids = [self._text_grid(part.file) for part in dataset.parts]
        name = plain_name(dataset.label)
        may_separate = len(grids) > 1 and not self._options.table and name not in self._defined
        if may_separate and have_other_columns(grids, name, self._options):
            place, what = SourcePlace(dataset.source), f"{len(grids):,} files"
            self._findings.add(
                Grade.CHANGED, place, what, "their headers differ, so each is a table"
            )
            for each, grid in zip(dataset.separated(), grids, strict=True):
                self._read_grids(each, [grid])
        else:
            dataset.note_joined(self._findings)
            self._read_grids(dataset, grids)

    def _text_grid(self, file: InputFile) -> CellGrid:
        path = file.on_disk()
        if _WEB_PAGE.match(text := file.text_head()) or b"\0\0" in text[:32]:
            raise ImportStopped(
                f"{file.name}:1: it is HTML, XML or an unknown binary format: open it in a "
                "spreadsheet, and save it as xlsx or CSV"
            )
        encoding = find_encoding(path, file.name, self._choices.encoding, self._findings)
        delimited = DelimitedFile(path, file.name, encoding)
        return delimited_grid(delimited, self._options, self._findings)

    def _read_parquet(self, dataset: Dataset) -> None:
        from nodedb.cli.importer.tables.parquet import ParquetImport  # noqa: PLC0415  slow

        dataset.note_joined(self._findings)
        table = self._target(dataset.label, dataset.source)
        parts = [part._replace(keys=self._keys(part, table)) for part in dataset.parts]
        ParquetImport(parts, table).run(self._staging.progress)
        self._count += 1

    def _read_grids(self, dataset: Dataset, grids: list[CellGrid]) -> None:
        label, source, parts = dataset
        if not any(row.filled() for grid in grids for row in grid.rows()):
            reason = "it is empty, so it becomes no table"
            self._findings.add(Grade.CHANGED, SourcePlace(source), f'"{label}"', reason)
            return
        table = self._target(label, source)
        keys = [self._keys(part, table) for part in parts]
        import_grids(list(map(GridPart, grids, keys)), table, self._options, self._staging.progress)
        self._count += 1

    def _keys(self, part: DatasetPart, table: ImportedTable) -> dict[str, str | None]:
        return {
            label: None if value in self._options.nulls else value
            for label, value in part.keys.items()
            if table.accepts_implied_column(label)
        }

    def _target(self, label: str, source: str) -> ImportedTable:
        if self._options.table and self._count:
            raise ImportStopped(f"{source}: --table names one table: give one file, or one --sheet")
        name = plain_name(self._options.table or label) or "data"
        return ImportedTable(name, source, self._staging, self._choices, self._defined.claim(name))

"""Hands each table file to the reader of its format, which the file's first bytes tell."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.tables.defined import DefinedTables
from nodedb.cli.importer.tables.delimited import DelimitedFile, delimited_grid
from nodedb.cli.importer.tables.encoding import find_encoding
from nodedb.cli.importer.tables.grid import GridPart
from nodedb.cli.importer.tables.grid_import import import_grids
from nodedb.cli.importer.tables.target import ImportedTable, plain_name

if TYPE_CHECKING:
    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.files import InputFile
    from nodedb.cli.importer.staging import StagingDatabase
    from nodedb.cli.importer.tables.grid import CellGrid

_WORKBOOK_MARKS: Final = (b"PK\3\4", b"\xd0\xcf\x11\xe0")
_WEB_PAGE: Final = re.compile(rb"(?i)\s*<(\?xml|!doctype|html|table|meta)\b")
_PART: Final = re.compile(r"part[-.]\d.*\.parquet")
"""How Spark, Dask and pyarrow name the files of one table."""
_ENDINGS: Final = re.compile(r"(?i)(\.snappy|\.zstd)?\.\w+(\.(gz|bz2|xz|zst|lz4))?$")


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
        parts: dict[Path, list[InputFile]] = {}
        for file in files:
            if _PART.fullmatch(Path(file.name).name):
                parts.setdefault(Path(file.name).parent, []).append(file)
            else:
                self._read_file(file)
        for folder, together in parts.items():
            self._read_parquet(folder.absolute().stem, str(folder), together)
        if not self._count and not self._defined.has_any:
            raise ImportStopped(f"{files[0].name}: it is empty")
        if unused := self._options.unused():
            raise ImportStopped(f"{unused[0]}: this import has no such table or column")
        self._defined.finish()

    def _read_file(self, file: InputFile) -> None:
        path, label = file.on_disk(), _ENDINGS.sub("", Path(file.name).name)
        with file.opened() as stream:
            head = stream.head
        if head.startswith(b"PAR1") or file.ending == ".parquet":
            self._read_parquet(label, file.name, [file])
        elif head.startswith(_WORKBOOK_MARKS):
            from nodedb.cli.importer.tables.workbook import sheet_grids  # noqa: PLC0415  slow

            for sheet, grid in sheet_grids(path, file.name, self._options, self._findings):
                self._read_grid(sheet, grid)
        elif _WEB_PAGE.match(text := file.text_head()) or b"\0\0" in text[:32]:
            raise ImportStopped(
                f"{file.name}:1: it is HTML, XML or an unknown binary format: open it in a "
                "spreadsheet, and save it as xlsx or CSV"
            )
        else:
            encoding = find_encoding(path, file.name, self._choices.encoding, self._findings)
            delimited = DelimitedFile(path, file.name, encoding)
            self._read_grid(label, delimited_grid(delimited, self._options, self._findings))

    def _read_parquet(self, label: str, source: str, parts: list[InputFile]) -> None:
        from nodedb.cli.importer.tables.parquet import import_parquet  # noqa: PLC0415  slow

        import_parquet(parts, self._target(label, source), self._staging.progress)
        self._count += 1

    def _read_grid(self, label: str, grid: CellGrid) -> None:
        if not any(row.filled() for row in grid.rows()):
            reason = "it is empty, so it becomes no table"
            self._findings.add(Grade.CHANGED, SourcePlace(grid.source), f'"{label}"', reason)
            return
        table = self._target(label, grid.source)
        import_grids([GridPart(grid)], table, self._options, self._staging.progress)
        self._count += 1

    def _target(self, label: str, source: str) -> ImportedTable:
        if self._options.table and self._count:
            raise ImportStopped(f"{source}: --table names one table: give one file, or one --sheet")
        name = plain_name(self._options.table or label) or "data"
        return ImportedTable(name, source, self._staging, self._choices, self._defined.claim(name))

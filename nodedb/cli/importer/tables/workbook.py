"""Reads the sheets of xlsx, xlsb, xls and ods workbooks with calamine."""

from __future__ import annotations

import contextlib
import datetime
import io
import itertools
import re
import shutil
import zipfile
import zlib
from typing import TYPE_CHECKING, Any, Final

import python_calamine as calamine
from lxml import etree

from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.tables.grid import CellGrid, GridBlock, TypedCell
from nodedb.cli.importer.tables.markup import read_markup
from nodedb.cli.importer.tables.number_formats import shown_code

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from nodedb.cli.importer.findings import ImportFindings
    from nodedb.cli.importer.table_options import TableOptions
    from nodedb.cli.importer.tables.grid import GridCell
    from nodedb.cli.importer.tables.markup import CellPosition, SheetMarkup

_TYPES: Final = {
    bool: "boolean",
    int: "bigint",
    float: "numeric",
    datetime.date: "date",
    datetime.datetime: "timestamp",
    datetime.time: "time",
}
_ODS_DURATION: Final = re.compile(r"(-?)PT(\d\d+)H(\d\d)M(\d\d(?:\.\d+)?)S")
"""calamine leaves it as text if it is not a time of day."""
_BLOCK_ROWS: Final = 1000
_UNREADABLE: Final = (
    *(calamine.CalamineError, zipfile.BadZipFile, zlib.error, etree.XMLSyntaxError, EOFError),
    RuntimeError,  # zipfile's error for a password or an unknown compression
)


def sheet_grids(
    path: Path, name: str, options: TableOptions, findings: ImportFindings
) -> Iterator[tuple[str, CellGrid]]:
    """Yield the name and cells of each chosen sheet. Raises ImportStopped."""
    try:
        with _open_workbook(path) as book:
            if missing := [each for each in options.sheets if each not in book.sheet_names]:
                known = ", ".join(f'"{each}"' for each in book.sheet_names)
                raise ImportStopped(
                    f'{name}: it has no sheet "{missing[0]}". --sheet takes {known}'
                )
            markup = read_markup(path, SourcePlace(name), findings)
            for about in book.sheets_metadata:
                if options.sheets and about.name not in options.sheets:
                    continue
                source = f"{name}[{about.name}]"
                if about.typ != calamine.SheetTypeEnum.WorkSheet:
                    reason = "it holds a chart or macros, so it becomes no table"
                    findings.add(Grade.CHANGED, SourcePlace(source), "the sheet", reason)
                    continue
                if about.visible != calamine.SheetVisibleEnum.Visible and not options.sheets:
                    reason = "it is hidden, and is imported all the same; --sheet chooses sheets"
                    findings.add(Grade.CHANGED, SourcePlace(source), "the sheet", reason)
                sheet = _load_sheet(book, about.name)
                cells = _SheetCells(sheet, markup[about.name], source, findings)
                cells.resolve(options)
                yield about.name, CellGrid(source, cells.take_blocks().__iter__, is_ragged=True)
    except calamine.PasswordError:
        raise ImportStopped(f"{name}: it is encrypted: save a copy without a password") from None
    except _UNREADABLE as error:
        raise ImportStopped(f"{name}: the workbook is cut, damaged or encrypted: {error}") from None


def _open_workbook(path: Path) -> calamine.CalamineWorkbook:
    try:
        # Given a path, calamine would trust the file's extension.
        with path.open("rb") as file:
            return calamine.load_workbook(file)
    except calamine.CalamineError:
        if not zipfile.is_zipfile(path):
            raise
    return calamine.load_workbook(_repacked(path))


def _repacked(path: Path) -> io.BytesIO:
    """Copy only the names and contents of an archive: calamine minds odd time stamps in it."""
    copy = io.BytesIO()
    with (
        zipfile.ZipFile(path) as old,
        zipfile.ZipFile(copy, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as new,
    ):
        for name in dict.fromkeys(old.namelist()):
            with old.open(name) as source, new.open(name, "w", force_zip64=True) as target:
                shutil.copyfileobj(source, target)
    copy.seek(0)
    return copy


def _load_sheet(book: calamine.CalamineWorkbook, name: str) -> calamine.CalamineSheet:
    try:
        return book.get_sheet_by_name(name, load_merged_cells=True)
    except calamine.MergedCellsNotSupported:
        return book.get_sheet_by_name(name, load_merged_cells=False)


class _SheetCells:
    """The values of one sheet, in memory."""

    def __init__(
        self,
        sheet: calamine.CalamineSheet,
        markup: SheetMarkup,
        source: str,
        findings: ImportFindings,
    ) -> None:
        rows: Any = sheet.to_python(skip_empty_area=False, preserve_errors=True)
        self._values: list[list[Any]] = rows
        self._markup = markup
        self._source = source
        self._findings = findings
        with contextlib.suppress(calamine.MergedCellsNotSupported):
            markup.merged += sheet.merged_cell_ranges
        for row, values in enumerate(self._values):
            for column, value in enumerate(values):
                if isinstance(value, calamine.CellError):
                    markup.errors[row, column] = value.value

    def take_blocks(self) -> list[GridBlock]:
        """Turn the values into cells, once for both passes, and free them."""
        blocks = []
        for start in range(0, len(self._values), _BLOCK_ROWS):
            rows = self._values[:_BLOCK_ROWS]
            del self._values[:_BLOCK_ROWS]
            lines = list(range(start + 1, start + 1 + len(rows)))
            blocks.append(GridBlock(lines, [list(map(_grid_cell, row)) for row in rows]))
        return blocks

    def resolve(self, options: TableOptions) -> None:
        """Give a value to each cell that has no plain one, and list it."""
        for position, text in self._markup.shown.items():
            self._set(position, _code_cell(text))
        for position, number_format in self._markup.formats.items():
            value: Any = self._values[position[0]][position[1]] if self._has(position) else None
            if type(value) in (int, float) and value >= 0 and value % 1 == 0:
                self._set(position, _code_cell(shown_code(int(value), number_format)))
        for position, text in self._markup.errors.items():
            self._set(position, None)
            if text not in options.nulls:
                reason = f"holds {text}. --null '{text}' imports it as NULL"
                self._list(Grade.REFUSED, position, "an error value", reason)
        for position in sorted(self._markup.uncomputed):
            self._set(position, None)
            reason = (
                "was saved without its result. Recalculate and save the file in a spreadsheet; "
                "with --keep-going the cell is NULL"
            )
            self._list(Grade.REFUSED, position, "a formula", reason)
        for first, last in self._markup.merged:
            self._unmerge(first, last, fills=options.fills_merged)

    def _unmerge(self, first: CellPosition, last: CellPosition, *, fills: bool) -> None:
        (top, left), (bottom, right) = first, last
        if not self._has(first) or (value := self._values[top][left]) in ("", None):
            return
        if top == bottom and sum(each != "" for each in self._values[top]) == 1:
            return  # This is a title across the table.
        if fills:
            rows = range(top, min(bottom + 1, len(self._values)))
            for position in itertools.product(rows, range(left, right + 1)):
                self._set(position, value)
        else:
            reason = f"reaches to {_address(last)}, and only its first cell gets the value"
            self._list(Grade.CHANGED, first, "a merged cell", f"{reason}; --fill-merged repeats it")

    def _has(self, position: CellPosition) -> bool:
        return position[0] < len(self._values) and position[1] < len(self._values[0])

    def _set(self, position: CellPosition, value: object) -> None:
        if self._has(position):
            self._values[position[0]][position[1]] = value

    def _list(self, grade: Grade, position: CellPosition, what: str, reason: str) -> None:
        place = SourcePlace(self._source, position[0] + 1)
        self._findings.add(grade, place, what, f"cell {_address(position)} {reason}")


def _address(position: CellPosition) -> str:
    letters, column = "", position[1] + 1
    while column:
        column, letter = divmod(column - 1, 26)
        letters = chr(ord("A") + letter) + letters
    return f"{letters}{position[0] + 1}"


def _code_cell(shown: str) -> GridCell:
    """Keep a code such as 12-03-45 or 123.456 from passing for a date or a fraction."""
    return shown if re.fullmatch(r"[\d ]+|\d{4}-\d\d-\d\d", shown) else TypedCell("text", shown)


def _grid_cell(value: object) -> GridCell:
    if isinstance(value, str):
        if "PT" in value and (duration := _ODS_DURATION.fullmatch(value)):
            return TypedCell("interval", duration.expand(r"\1\2:\3:\4"))
        return value or None
    if value is None or isinstance(value, TypedCell):
        return value
    if isinstance(value, datetime.timedelta):
        hours, rest = divmod(abs(value), datetime.timedelta(hours=1))
        return TypedCell("interval", f"{'-' * (value.days < 0)}{hours}{str(rest)[1:]}")
    if isinstance(value, float) and value.is_integer() and abs(value) <= 2**53:
        value = int(value)
    return TypedCell(_TYPES[type(value)], str(value))

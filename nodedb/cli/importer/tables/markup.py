"""Finds what calamine does not report: in the XML of xlsx and ods, and with xlrd in xls."""

from __future__ import annotations

import functools
import io
import itertools
import posixpath
import re
import zipfile
from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

import xlrd
from lxml import etree

from nodedb.cli.importer.findings import Grade, ImportFindings, SourcePlace
from nodedb.cli.importer.tables.number_formats import adds_zeros

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

CellPosition = tuple[int, int]
"""A row and a column, both counted from 0."""
_FORMULA_TAG: Final = re.compile(rb"f(?<=[<:\0]f)\b")
_PADDED: Final = re.compile(r"\D*0(?![.,]|\d*[.,]0+$)(?:.*\d|.*\d.*\d.*)")
_CHUNK_BYTES: Final = 1 << 20


@dataclass(slots=True)
class SheetMarkup:
    """The cells of one sheet that need more than their stored value."""

    uncomputed: set[CellPosition] = field(default_factory=set)
    """Formulas that were saved without a result."""
    formats: dict[CellPosition, str] = field(default_factory=dict)
    """The number formats that add leading zeros."""
    shown: dict[CellPosition, str] = field(default_factory=dict)
    """In ods, the integers that are shown with more than their digits."""
    errors: dict[CellPosition, str] = field(default_factory=dict)
    merged: list[tuple[CellPosition, CellPosition]] = field(default_factory=list)


def read_markup(
    path: Path, place: SourcePlace, findings: ImportFindings
) -> defaultdict[str, SheetMarkup]:
    """Return the facts by sheet name."""
    sheets: defaultdict[str, SheetMarkup] = defaultdict(SheetMarkup)
    if xlrd.inspect_format(str(path)) == "xls":
        _read_xls(path, sheets)
    else:
        with zipfile.ZipFile(path) as archive:
            _read_xlsx(archive, sheets)
            _read_ods(archive, sheets)
    if not sheets:
        reason = "they are not read, so zeros that pad a number are lost; xlsx would keep them"
        findings.add(Grade.CHANGED, place, "number formats", reason)
    return sheets


def _read_xls(path: Path, sheets: defaultdict[str, SheetMarkup]) -> None:
    try:
        book = xlrd.open_workbook(path, logfile=io.StringIO(), formatting_info=True)
    except Exception:  # noqa: BLE001  xlrd fails in many ways at files that calamine reads
        return
    formats = {key: each.format_str for key, each in book.format_map.items()}
    styles = [formats.get(style.format_key) or "" for style in book.xf_list]
    for sheet in book.sheets():
        markup = sheets[sheet.name]
        for position in itertools.product(range(sheet.nrows), range(sheet.ncols)):
            is_number = sheet.cell_type(*position) == xlrd.XL_CELL_NUMBER
            if is_number and adds_zeros(number_format := styles[sheet.cell_xf_index(*position)]):
                markup.formats[position] = number_format


def _elements(archive: zipfile.ZipFile, member: str, tag: str) -> Iterator[Any]:
    """Yield the elements with a tag, if the member exists, and free each one afterwards."""
    if member in archive.namelist():
        with archive.open(member) as file:
            for _, element in etree.iterparse(file, tag=f"{{*}}{tag}", resolve_entities=False):
                yield element
                element.clear()


def _attributes(element: Any) -> dict[str, str]:
    return {name.rpartition("}")[2]: value for name, value in element.items()}


def _read_xlsx(archive: zipfile.ZipFile, sheets: defaultdict[str, SheetMarkup]) -> None:
    members = {
        each.get("Id"): posixpath.join("/xl", each.get("Target"))[1:]
        for each in _elements(archive, "xl/_rels/workbook.xml.rels", "Relationship")
    }
    # Libraries that cannot compute write a 0, and ask the spreadsheet to compute on loading.
    has_placeholders = any(
        each.get("fullCalcOnLoad") in ("1", "true")
        for each in _elements(archive, "xl/workbook.xml", "calcPr")
    )
    formats = _xlsx_formats(archive)
    for sheet in map(_attributes, _elements(archive, "xl/workbook.xml", "sheet")):
        markup, results = sheets[sheet["name"]], dict[CellPosition, bool]()
        member = members.get(sheet.get("id"), "")
        if not formats and not _may_have_formulas(archive, member):
            continue
        for position, cell, has_formula in _xlsx_cells(archive, member):
            if has_formula:
                value = cell.findtext("{*}v") or ""
                if not value and cell.get("t") not in ("str", "inlineStr"):
                    markup.uncomputed.add(position)
                elif has_placeholders:
                    results[position] = value != "0"
            if number_format := formats.get(cell.get("s", "0")):
                markup.formats[position] = number_format
        if not any(results.values()):
            markup.uncomputed.update(results)


def _may_have_formulas(archive: zipfile.ZipFile, member: str) -> bool:
    """Search a sheet's bytes, which is far cheaper than to parse them a second time."""
    if member not in archive.namelist():
        return False
    with archive.open(member) as file:
        chunk = b""
        while more := file.read(_CHUNK_BYTES):
            if _FORMULA_TAG.search(chunk := chunk[-2:] + more):
                return True
    return False


def _xlsx_cells(archive: zipfile.ZipFile, member: str) -> Iterator[tuple[CellPosition, Any, bool]]:
    line = 0
    for row in _elements(archive, member, "row"):
        line, column = int(row.get("r", line + 1)), 0
        formulas = {each.getparent() for each in row.iter("{*}f")}
        for cell in row:
            column = _column_number(cell.get("r", "").rstrip("0123456789")) or column + 1
            yield (line - 1, column - 1), cell, cell in formulas


@functools.cache
def _column_number(letters: str) -> int:
    return functools.reduce(lambda number, letter: 26 * number + ord(letter) - 64, letters, 0)


def _xlsx_formats(archive: zipfile.ZipFile) -> dict[str, str]:
    """Return the formats that add zeros, by style."""
    formats = {
        each.get("numFmtId"): each.get("formatCode", "")
        for listed in _elements(archive, "xl/styles.xml", "numFmts")
        for each in listed
    }
    return {
        str(number): number_format
        for styles in _elements(archive, "xl/styles.xml", "cellXfs")
        for number, style in enumerate(styles)
        if adds_zeros(number_format := formats.get(style.get("numFmtId"), ""))
    }


def _read_ods(archive: zipfile.ZipFile, sheets: defaultdict[str, SheetMarkup]) -> None:
    heights: defaultdict[str, int] = defaultdict(int)
    for row in _elements(archive, "content.xml", "table-row"):
        name = _attributes(next(row.iterancestors("{*}table"))).get("name", "")
        top, left = heights[name], 0
        heights[name] += int(_attributes(row).get("number-rows-repeated", 1))
        for cell in row:
            facts = _attributes(cell)
            right = left + int(facts.get("number-columns-repeated", 1))
            if "value-type" in facts or "formula" in facts:
                for position in itertools.product(range(top, heights[name]), range(left, right)):
                    _note_ods_cell(sheets[name], position, facts, cell.findtext("{*}p"))
            left = right
    for markup in sheets.values():
        markup.shown = _codes(markup.shown)


def _is_dressed(value: str, shown: str) -> bool:
    return shown != value and re.sub(r"\D", "", shown).lstrip("0") == value.lstrip("0")


def _codes(shown: dict[CellPosition, str]) -> dict[CellPosition, str]:
    """Keep the numbers that have the shape of one with leading zeros in the same column."""
    shapes = {at: (at[1], re.sub(r"\d", "0", text)) for at, text in shown.items()}
    padded = {shapes[at] for at, text in shown.items() if _PADDED.fullmatch(text)}
    return {at: text for at, text in shown.items() if shapes[at] in padded}


def _note_ods_cell(
    markup: SheetMarkup, position: CellPosition, facts: dict[str, str], shown: str | None
) -> None:
    kind = facts.get("value-type")
    if kind == "error":
        markup.errors[position] = shown or "#ERROR"
    elif kind is None and shown is None:
        markup.uncomputed.add(position)
    elif kind == "float" and shown and _is_dressed(facts.get("value", ""), shown):
        markup.shown[position] = shown
    rows, columns = (int(facts.get(f"number-{each}-spanned", 1)) for each in ("rows", "columns"))
    if rows * columns > 1:
        markup.merged.append((position, (position[0] + rows - 1, position[1] + columns - 1)))

"""Finds the totals and notes below a table."""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Final

from nodedb.cli.importer.tables.grid import TypedCell, cell_text
from nodedb.cli.importer.tables.header import cell_family, is_typed_column

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.cli.importer.tables.grid import GridBlock, GridCell, GridRow

FOOTER_ROWS_MAX: Final = 50
_SUMMED_ROWS_MIN: Final = 3
"""Fewer rows add up by chance, as 1, 2 and 3 do."""
_WORDS: Final = (
    *("total", "totals", "grand total", "subtotal", "sum", "summe", "gesamt", "insgesamt"),
    *("gesamtsumme", "gesamtergebnis", "zwischensumme", "totale", "totaal", "totalt"),
    *("total général", "total general", "total geral", "suma", "razem", "celkem", "итого"),
    *("合计", "合計"),
)
TOTAL_LABELS: Final[frozenset[GridCell]] = frozenset(
    case(word) + mark
    for word in _WORDS
    for case in (str.lower, str.upper, str.title, str.capitalize)
    for mark in ("", ":", "*", " *", "¹")
)
_TOTAL: Final = re.compile(rf"(?i)({'|'.join(_WORDS)})\b")
_FOOTNOTE: Final = re.compile(r"(?i)[*†¹©]|# |\(?\d\) |\(\d+ rows?\b|(sources?|notes?|quelle):")


def find_footer(last_rows: list[GridRow], width: int) -> list[GridRow]:
    """Return those of a table's last rows that look like totals or notes."""
    start = len(last_rows)
    while start > 1 and (_is_total(row := last_rows[start - 1]) or _may_be_note(row, width)):
        start -= 1
    for at, row in enumerate(last_rows[start:], start):
        is_among_values = is_typed_column(last_rows[:at], row.filled()[0])
        is_marked = _is_total(row) or _FOOTNOTE.match(_label(row))
        if is_marked or is_among_values or row.is_apart_from(last_rows[at - 1]):
            return last_rows[at:]
    return []


def adds_up(footer: list[GridRow], above: Iterable[GridBlock]) -> bool:
    """Tell whether a sheet's footer has nothing but a label, the sums of columns, and notes."""
    total, *notes = footer
    claimed = {position: _amount(total.cells[position]) for position in total.filled()[1:]}
    has_only_sums = all(_is_number(total.cells[position]) for position in claimed)
    if _label(total) not in TOTAL_LABELS or not has_only_sums or not any(claimed.values()):
        return False
    if any(_is_number(cell) for row in notes for cell in row.cells):
        return False
    return has_sums(total, above)


def possible_sums(last_rows: list[GridRow]) -> GridRow | None:
    """Return a sheet's last row with numbers, if they are large enough for its columns' sums."""
    rows = [each for each in last_rows if any(map(_is_number, each.cells))]
    if len(rows) <= _SUMMED_ROWS_MIN or not any(map(_amount, rows[-1].cells)):
        return None
    *above, row = rows
    for at, amount in _amounts(row).items():
        partial = abs(sum(_amount(each.cells[at]) for each in above if at < len(each.cells)))
        if abs(amount) < partial and not math.isclose(abs(amount), partial, abs_tol=1e-9):
            return None
    return row


def has_sums(total: GridRow, above: Iterable[GridBlock]) -> bool:
    """Tell whether each number in a row is the sum of its column."""
    claimed = _amounts(total)
    sums, count = dict.fromkeys(claimed, 0.0), 0
    for block in above:
        columns = block.columns(len(total.cells))
        count += len(block.lines)
        for position in sums:
            sums[position] += sum(map(_amount, columns[position]))
    return count > 1 and all(math.isclose(sums[at], claimed[at], abs_tol=1e-9) for at in sums)


def _is_number(cell: GridCell) -> bool:
    """Only a sheet has such cells. In a CSV file a total is often data, as in statistics."""
    return isinstance(cell, TypedCell) and cell.type in ("bigint", "numeric")


def _amount(cell: GridCell) -> float:
    return float(cell_text(cell)) if _is_number(cell) else 0.0


def _amounts(row: GridRow) -> dict[int, float]:
    return {at: _amount(cell) for at, cell in enumerate(row.cells) if _is_number(cell)}


def _label(row: GridRow) -> str:
    return cell_text(row.cells[row.filled()[0]]).strip()


def _is_total(row: GridRow) -> bool:
    return _label(row) in TOTAL_LABELS or bool(_TOTAL.match(_label(row)))


def _may_be_note(row: GridRow, width: int) -> bool:
    is_sparse = len(row.filled()) < min(width, 3) or len(row.cells) < width
    return bool(_FOOTNOTE.match(_label(row))) or (is_sparse and cell_family(_label(row)) == "text")

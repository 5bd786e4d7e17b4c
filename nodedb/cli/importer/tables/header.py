"""Finds the row with the column names, which may stand below a title or be absent."""

from __future__ import annotations

import itertools
import re
import statistics
import sys
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.importer.findings import ImportStopped, excerpt
from nodedb.cli.importer.tables.datasets import SEPARATE_HINT
from nodedb.cli.importer.tables.grid import cell_text
from nodedb.cli.importer.tables.notations import MISSING_MARKS, family_of_readings, readings_of

if TYPE_CHECKING:
    from nodedb.cli.importer.table_options import TableOptions
    from nodedb.cli.importer.tables.grid import CellGrid, GridCell, GridRow

_SAMPLE_ROWS: Final = 200
_TITLE_ROWS_MAX: Final = 50
_YEAR: Final = re.compile(r"(19|20)\d\d")


class GridTop(NamedTuple):
    """The titles above a table, and its first row, which holds either names or values."""

    titles: list[GridRow]
    first: GridRow
    is_header: bool
    remark: str = ""
    other_start: str = ""
    """Advice for the case that the rows turn out not to fit ``first``."""


def find_tops(grids: list[CellGrid], table: str, options: TableOptions) -> list[GridTop]:
    """Examine the grids of a table, none of which is empty. Raises ImportStopped."""
    header = options.value_of("--header", table)
    top = _find_top(grids[0], table, options, header)
    if len(grids) == 1:
        return [top]
    if top.is_header:
        tops = [_with_same_header(grid, top.first) for grid in grids]
        if all(tops):
            return list(filter(None, tops))
        if not top.remark:
            odd = grids[tops.index(None)]
            raise ImportStopped(
                f"{odd.source}:{next(odd.filled()).line}: its column names differ from those of "
                f"{grids[0].source}. {SEPARATE_HINT}"
            )
    remark = "this line is taken for a row, like the first line of each other part" * (not header)
    return [_find_top(grid, table, options, "none")._replace(remark=remark) for grid in grids]


def have_other_columns(grids: list[CellGrid], table: str, options: TableOptions) -> bool:
    """Tell whether the tops of grids prove that they are not the parts of one table."""
    header = options.value_of("--header", table)
    grids = [grid for grid in grids if any(grid.filled())]
    if len(grids) < 2:
        return False
    first = _find_top(grids[0], table, options, header)
    if not first.is_header or all(_with_same_header(grid, first.first) for grid in grids):
        return False
    if not first.remark:
        return True
    try:
        tops = [_find_top(grid, table, options, header) for grid in grids]
    except ImportStopped:
        return False
    # Lines of words may be rows, unless one stands above typed values or their lengths differ.
    is_uneven = len({len(top.first.cells) for top in tops}) > 1 and not options.is_ragged
    return is_uneven or (all(t.is_header for t in tops) and not all(t.remark for t in tops))


def _with_same_header(grid: CellGrid, header: GridRow) -> GridTop | None:
    rows = list(itertools.takewhile(lambda row: row.line <= header.line, grid.filled()))
    is_same = rows and rows[-1].cells == header.cells
    return GridTop(rows[:-1], rows[-1], is_header=True) if is_same else None


def _find_top(grid: CellGrid, table: str, options: TableOptions, header: str) -> GridTop:
    first_line = int(options.value_of("--first-line", table) or 0)
    last_line = int(options.value_of("--last-line", table) or sys.maxsize)
    if header.isdigit() and first_line:
        raise ImportStopped(f"{grid.source}: give either --header LINE or --first-line")
    if line := int(header) if header.isdigit() else first_line:
        above = list(itertools.takewhile(lambda row: row.line <= line, grid.filled()))
        if not above or above[-1].line != line:
            flag = "--first-line" if first_line else "--header"
            raise ImportStopped(f"{grid.source}:{line}: no row begins here: give another {flag}")
        return GridTop(above[:-1], above[-1], is_header=not first_line)
    rows = list(itertools.islice(grid.filled(), _SAMPLE_ROWS))
    if header == "none":
        return GridTop([], rows[0], is_header=False)
    count = _obvious_header(rows) or _title_count(rows)
    wanted = [row for row in rows[count:] if row.line <= last_line]
    count += _preamble_count(wanted, grid.source, table)
    top = _names_or_values(rows, count, grid.source, table)
    return top._replace(other_start=_other_start(rows[count:], table))


def _names_or_values(rows: list[GridRow], count: int, source: str, table: str) -> GridTop:
    titles, (first, *below) = rows[:count], rows[count:]
    as_header = f"--header {table}={first.line}"
    as_row = f"--first-line {table}={first.line}" if titles else f"--header {table}=none"
    pairs = [(cell_family(first.cells[at]), _usual_family(below, at)) for at in first.filled()]
    has_names_over_values = any(own == "text" and usual not in ("text", "") for own, usual in pairs)
    if _has_only_names(first):
        remark = f"this line is taken for the column names; {as_row} makes it a row"
        return GridTop(titles, first, is_header=True, remark=remark * (not has_names_over_values))
    has_years = any(_YEAR.fullmatch(cell_text(cell)) for cell in first.cells)
    if has_years or any(own and usual and own != usual for own, usual in pairs):
        raise ImportStopped(
            f'{source}:{first.line}: does "{excerpt(str(first))}" name the columns '
            f"({as_header}), or is it a row ({as_row})?"
        )
    remark = f"this line is taken for a row; {as_header} takes the column names from it"
    return GridTop(titles, first, is_header=False, remark=remark)


def _preamble_count(rows: list[GridRow], source: str, table: str) -> int:
    """Count the rows, such as a bank statement's ``key,value``, above a later row of names."""
    reach = -1
    for at, (above, row) in enumerate(itertools.pairwise(rows[:_TITLE_ROWS_MAX]), 1):
        reach, filled, below = max(reach, above.filled()[-1]), row.filled(), rows[at + 1 : at + 21]
        # One wide row among narrow ones only has a note in its margin.
        usual_end = statistics.median_low([each.filled()[-1] for each in below] or [0])
        is_wider = min(filled[-1], usual_end) > reach
        # Some files have a blank line after every row.
        is_apart = row.is_apart_from(above) and not (below and below[0].is_apart_from(row))
        if not (is_wider or is_apart) or not _may_name(row, below) or row.cells == rows[0].cells:
            continue
        is_over_values = any(
            cell_family(row.cells[each]) == "text" and is_typed_column(below, each)
            for each in filled
        )
        is_start = is_wider and (is_apart or is_over_values)
        if is_start and not _is_table(rows[:at]):
            return at + _preamble_count(rows[at:], source, table)
        if is_start or (is_over_values and _has_only_names(row)):
            raise ImportStopped(
                f'{source}:{row.line}: does the table begin with "{excerpt(str(row))}" '
                f"(--header {table}={row.line}), "
                f"end above it (--last-line {table}={row.line - 1}), "
                f"or go on through it (--header {table}={rows[0].line})?"
            )
    return 0


def _is_table(rows: list[GridRow]) -> bool:
    """Tell whether rows are names over typed values, and too wide to be ``key,value`` lines."""
    first, *below = rows
    is_large = len(below) > 1 and len(first.filled()) > 2
    is_typed = any(is_typed_column(below, position) for position in first.filled())
    return is_large and is_typed and _has_only_names(first)


def _may_name(row: GridRow, below: list[GridRow]) -> bool:
    """Tell whether a row has only names or years, and as many as the rows below have values."""
    cells = [row.cells[position] for position in row.filled()]
    width = statistics.median_low([len(each.filled()) for each in below] or [0])
    return len(cells) >= max(width, 2) and all(
        cell_family(cell) == "text" or _YEAR.fullmatch(cell_text(cell)) for cell in cells
    )


def is_typed_column(rows: list[GridRow], position: int) -> bool:
    """Tell whether a column holds mostly numbers, dates or other typed values."""
    return _usual_family(rows, position) not in ("text", "")


def _other_start(rows: list[GridRow], table: str) -> str:
    """Advise to begin further down, if the later rows agree on another number of fields."""
    usual = statistics.mode(len(row.cells) for row in rows[len(rows) // 2 :])
    at, row = next((at, row) for at, row in enumerate(rows) if len(row.cells) == usual)
    if at in (0, len(rows) - 1):
        row = rows[-1]  # It may be the header of a table without rows.
        is_wider = len(row.cells) > len(rows[0].cells)
        if not (is_wider and row.is_apart_from(rows[-2]) and _has_only_names(row)):
            return ""
    if _has_only_names(row):
        return f"If line {row.line} names the columns, give --header {table}={row.line}"
    if not row.is_apart_from(rows[at - 1]):
        if any(len(each.cells) != len(rows[0].cells) + 1 for each in rows[1:]):
            return ""
        return (
            f"If line {rows[0].line} lacks the first column's name, as in files from R, add one "
            f"there, or give --first-line {table}={row.line} to do without names"
        )
    return (
        f"If the table begins at line {row.line}, give --first-line {table}={row.line}, "
        f"or --header {table}={row.line} if that line names the columns"
    )


def _obvious_header(rows: list[GridRow]) -> int:
    """Return the index of a row of names between sparse rows and typed values, or else 0."""
    widths = [len(row.filled()) for row in rows[:_TITLE_ROWS_MAX]]
    at = widths.index(max(widths))
    is_full = at + 1 < len(widths) and widths[at + 1] > max(widths[:at], default=0)
    is_obvious = is_full and _has_only_names(rows[at]) and not _has_only_names(rows[at + 1])
    return (
        at
        if is_obvious and all(map(_has_only_names, rows[:at])) and 2 * widths[0] <= widths[at]
        else 0
    )


def _title_count(rows: list[GridRow]) -> int:
    """Count the leading rows that are narrower than the table and stand above a row of names."""
    top = rows[:_TITLE_ROWS_MAX]
    width = max(statistics.multimode(len(row.filled()) for row in rows[len(rows) // 2 :]))
    end = max(statistics.multimode(row.filled()[-1] for row in rows[len(rows) // 2 :]))
    count = 0
    for row, following in itertools.pairwise(top):
        filled = row.filled()
        is_narrow = len(filled) < width and filled[-1] < end
        is_apart = following.line > row.line + 1 or not _has_only_names(row)
        is_comment = re.match(r"# \w", str(row)) and len(row.cells) != len(rows[-1].cells)
        if not (is_comment or (is_narrow and (is_apart or 2 * len(filled) <= width))):
            break
        count += 1
    if not count or _has_only_names(top[count]):
        return count
    # Values follow, so a narrow row of names is a header that leaves some columns unnamed.
    return next((at for at in reversed(range(count)) if _has_only_names(top[at])), 0)


def cell_family(cell: GridCell) -> str:
    """Return the family of types that a cell suggests, or an empty string for NULL."""
    if not cell or cell in MISSING_MARKS:
        return ""
    return "number" if cell_text(cell).isdecimal() else family_of_readings(readings_of(cell))


def _has_only_names(row: GridRow) -> bool:
    return all(cell_family(cell) in ("text", "") for cell in row.cells)


def _usual_family(rows: list[GridRow], position: int) -> str:
    families = [cell_family(row.cells[position]) for row in rows if position < len(row.cells)]
    return statistics.mode([family for family in families if family] or [""])

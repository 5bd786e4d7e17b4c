"""Rows of cells: the form in which a CSV file or a sheet is handed to type inference."""

from __future__ import annotations

import bisect
import itertools
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence


class TypedCell(NamedTuple):
    """A value whose SQL type is known, written as the server reads it."""

    type: str
    text: str


class _BareText(str):
    """Gives a constant an identity that no text from a file has."""

    __slots__ = ()


BARE_NULL: Final[str] = _BareText("\\N")
"""How databases export NULL. Unlike None it fills its cell, so a row of these is not blank."""

GridCell = str | TypedCell | None


class GridRow(NamedTuple):
    """A row, with the number of the line at which it begins."""

    line: int
    cells: Sequence[GridCell]

    def filled(self) -> list[int]:
        """Return the positions of the cells that are not blank."""
        return [position for position, cell in enumerate(self.cells) if cell_text(cell).strip()]

    def is_apart_from(self, above: GridRow) -> bool:
        """Tell whether a blank line lies between the previous row with values and this one."""
        return self.line > above.line + 1 + str(above).count("\n")

    def __str__(self) -> str:
        """Return the cells that are not blank, for a message."""
        return ", ".join(cell_text(self.cells[position]) for position in self.filled())


class GridBlock(NamedTuple):
    """Some hundred rows, which are worked on a column at a time: the line and cells of each."""

    lines: list[int]
    cells: list[Sequence[GridCell]]

    def rows(self) -> Iterator[GridRow]:
        """Yield the rows one by one."""
        return map(GridRow, self.lines, self.cells)

    def columns(self, count: int) -> list[Sequence[GridCell]]:
        """Return the first columns, with None where a row is too short."""
        empty = itertools.repeat((None,) * len(self.lines))
        columns = itertools.chain(itertools.zip_longest(*self.cells), empty)
        return list(itertools.islice(columns, count))

    def between(self, start: int, end: int) -> GridBlock:
        """Return the rows from one line up to, but without, another."""
        span = slice(bisect.bisect_left(self.lines, start), bisect.bisect_left(self.lines, end))
        return GridBlock(self.lines[span], self.cells[span])

    def where(self, is_kept: Callable[[GridRow], object]) -> GridBlock:
        """Return the rows that meet a condition."""
        rows = list(filter(is_kept, self.rows()))
        return GridBlock([row.line for row in rows], [row.cells for row in rows])

    def without_blanks(self) -> GridBlock:
        """Return the rows that have a value."""
        if any(all(c) and all(stripped_texts(c)) for c in zip(*self.cells, strict=False)):
            return self
        return self.where(lambda row: any(cell_text(cell).strip() for cell in row.cells))


class CellGrid(NamedTuple):
    """A file or sheet. Each call of ``blocks`` reads it from the beginning."""

    source: str
    blocks: Callable[[], Iterator[GridBlock]]
    is_ragged: bool
    """Whether rows may be shorter or longer than the header."""

    def rows(self) -> Iterator[GridRow]:
        """Yield all rows."""
        return (row for block in self.blocks() for row in block.rows())

    def filled(self) -> Iterator[GridRow]:
        """Yield the rows that have a value."""
        return filter(GridRow.filled, self.rows())


class GridPart(NamedTuple):
    """One of a table's grids. ``keys`` are further columns with one value for all its rows."""

    grid: CellGrid
    keys: Mapping[str, str | None] = {}


def stripped_texts(cells: Sequence[GridCell]) -> list[str]:
    """Return cells as texts without spaces around them."""
    return [cell.strip() if isinstance(cell, str) else cell.text if cell else "" for cell in cells]


def cell_text(cell: GridCell) -> str:
    """Return a cell as text."""
    return cell.text if isinstance(cell, TypedCell) else cell or ""

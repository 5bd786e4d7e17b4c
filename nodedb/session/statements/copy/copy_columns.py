"""How COPY reads a column of text fields: many at once where they are plain.

``sql.types.batch_input`` reads the fields that are not NULL. One that is unusual or at fault sends
its batch the ordinary way, field by field.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

from sql.types.base import Datum
from sql.types.batch_input import BatchInput, batch_input
from sql.types.catalog import BOOL, DATE, TEXT, VARCHAR
from sql.types.io import DEFAULT_CONTEXT, FormatContext

if TYPE_CHECKING:
    from sql.catalog.descriptor import Column

BATCH_FIELDS: Final = 1024
_REMEMBERED_MAX: Final = 10_000
"""Texts of one column whose datums are kept."""

FieldInput = Callable[[Any], Datum]
ColumnInput = Callable[[Sequence[Any]], Sequence[Datum]]


class ColumnRows:
    """Rows of fields, held column by column."""

    __slots__ = ("columns",)

    def __init__(self, columns: list[list[str | None]]) -> None:
        self.columns = columns

    def __len__(self) -> int:
        """Return the number of rows."""
        return len(self.columns[0])

    def __iter__(self) -> Iterator[list[str | None]]:
        """Yield the rows."""
        return map(list, zip(*self.columns, strict=True))


def column_input(
    column: Column | None, field: FieldInput, context: FormatContext = DEFAULT_CONTEXT
) -> ColumnInput:
    """Return what converts a whole column; None reads fields of the binary format."""

    def convert(values: Sequence[Any]) -> Sequence[Datum]:
        return [None if value is None else field(value) for value in values]

    if column is None:
        return convert
    oid, typmod = column.type.oid, column.typmod
    if oid in (TEXT.oid, VARCHAR.oid) and typmod < 0:
        return lambda values: values
    at_once = batch_input(column.type, typmod, context)
    read = convert if at_once is None else _in_batches(at_once, convert)
    return _remembered(read) if oid in (DATE.oid, BOOL.oid) else read


def _in_batches(at_once: BatchInput, convert: ColumnInput) -> ColumnInput:
    def read(values: Sequence[Any]) -> Sequence[Datum]:
        texts = values if all(values) else [value for value in values if value is not None]
        datums: list[Datum] = []
        for start in range(0, len(texts), BATCH_FIELDS):
            batch = texts[start : start + BATCH_FIELDS]
            datums += at_once(batch) or convert(batch)
        if len(datums) == len(values):
            return datums
        present = iter(datums)
        return [None if value is None else next(present) for value in values]

    return read


def _remembered(convert: ColumnInput) -> ColumnInput:
    """Read each text once: rows share their dates, and one statement reads a text one way."""
    known: dict[str | None, Datum] = {}

    def read(values: Sequence[str | None]) -> Sequence[Datum]:
        new = [value for value in dict.fromkeys(values) if value not in known]
        if new:
            if len(known) + len(new) > _REMEMBERED_MAX:
                known.clear()
                new = list(dict.fromkeys(values))
            known.update(zip(new, convert(new), strict=True))
        return [known[value] for value in values]

    return read

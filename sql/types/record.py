"""Records: a tuple of datums that knows its fields' types, so that it can be written.

Source: PostgreSQL docs, "Composite Types", "Composite Type Input and Output Syntax".
"""

import re
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Any, Final

from sql.types.base import Datum, SqlType
from sql.types.catalog import BOOL, BYTEA, FLOAT8, INT8, NUMERIC, RECORD, TEXT

Fields = tuple[tuple[str, SqlType, int], ...]
"""Of a row: name, type and typmod of each."""
_NEEDS_QUOTES: Final = re.compile(r'["\\(), \t\n\r\f\v]')


class RecordValue(tuple[Datum, ...]):
    """Field values; ``types`` has the type of each and ``names`` their names, if known."""

    names: tuple[str, ...]
    types: tuple[SqlType, ...]
    collated_fields: "Fields" = ()
    """The fields, if one has a collation and the value may reach a program as a ``record``."""

    def __new__(
        cls, values: Iterable[Datum], types: tuple[SqlType, ...], names: tuple[str, ...] = ()
    ) -> "RecordValue":
        """Join values and types, which are of equal length."""
        self = super().__new__(cls, values)
        assert len(self) == len(types)
        self.types = types
        self.names = names
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle as it is made."""
        made = RecordValue, (tuple(self), self.types, self.names)
        return (*made, {"collated_fields": self.collated_fields}) if self.collated_fields else made


_GUESSED_TYPES: Final[dict[type, SqlType]] = {
    bool: BOOL,
    int: INT8,
    float: FLOAT8,
    str: TEXT,
    bytes: BYTEA,
    Decimal: NUMERIC,
    RecordValue: RECORD,
    tuple: RECORD,
}


def record_types(value: tuple[Datum, ...]) -> tuple[SqlType, ...]:
    """Return the field types of a record; a plain tuple's are guessed from its values."""
    if isinstance(value, RecordValue):
        return value.types
    return tuple(_GUESSED_TYPES.get(type(field), TEXT) for field in value)


def row_maker(fields: Fields) -> Callable[[Iterable[Datum]], RecordValue]:
    """Return what makes a row of values that have the types of these fields already."""
    names = tuple(name for name, _, _ in fields)
    types = tuple(sql_type for _, sql_type, _ in fields)
    return lambda values: RecordValue(values, types, names)


def record_out(values: tuple[Datum, ...], writers: list[Callable[[Datum], str]]) -> str:
    """Write ``(a,"b c",)``; a NULL field is empty."""
    fields = []
    for value, write in zip(values, writers, strict=True):
        if value is None:
            fields.append("")
            continue
        text = write(value)
        if not text or _NEEDS_QUOTES.search(text):
            text = '"' + text.replace("\\", "\\\\").replace('"', '""') + '"'
        fields.append(text)
    return "(" + ",".join(fields) + ")"

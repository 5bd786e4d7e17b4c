"""Parameters of many megabytes, which are views of their message: read a step at a time."""

from __future__ import annotations

# It keeps only finished results of self-contained calls.
__suspension_class__ = "preparing"

from typing import TYPE_CHECKING

from nodedb.session.context.prepared import parameter_place
from sql.errors import CharacterNotInRepertoire
from sql.functions.texts.long_text import copied, decoded
from sql.types.catalog import TEXT, VARCHAR
from sql.types.io import binary_input, text_input

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.prepared import PreparedStatement
    from sql.types.base import Datum
    from sql.types.io import FormatContext


def decode_long(
    prepared: PreparedStatement,
    values: Sequence[bytes | memoryview | None],
    formats: Sequence[int],
    context: FormatContext,
    portal: str,
) -> tuple[Datum, ...]:
    """Do as ``PreparedStatement.decode``."""
    short = [None if isinstance(value, memoryview) else value for value in values]
    datums = list(prepared.decode(short, formats, context, portal))
    for index, value in enumerate(values):
        if not isinstance(value, memoryview):
            continue
        kind = prepared.parameter_types[index]
        is_binary = bool(formats and formats[index if len(formats) > 1 else 0])
        if is_binary and kind not in (TEXT, VARCHAR):
            datums[index] = binary_input(kind, context)(copied(value))
            continue
        try:
            text = decoded(value)
        except CharacterNotInRepertoire as error:
            error.where = parameter_place(portal, index + 1)
            raise
        datums[index] = text_input(kind, context)(text, -1)
    return tuple(datums)

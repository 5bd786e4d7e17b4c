"""The queries that tablefunc is given as texts, and its results; values go between as texts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import FeatureNotSupported, SqlError
from sql.functions.containers.domains import check_value, has_domains
from sql.types.io import text_input, text_output
from sql.types.record import row_maker

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.programs import RowFields
    from sql.programs.host import ProgramHost
    from sql.programs.language import ProgramSource
    from sql.types.base import Row

Texts = list[str | None]
NO_COLUMNS: Final = "materialize mode required, but it is not allowed in this context"
"""PostgreSQL's words where a call has no list of columns."""


def query(host: ProgramHost, text: str, receive: Callable[[RowFields, list[Texts]], None]) -> None:
    """Run statements; the rows of the last one are handed over as they come, if it has any."""
    faults: list[SqlError] = []

    def take(fields: RowFields, rows: Sequence[Row]) -> None:
        if rows and not faults:
            writers = [text_output(field[1], host.context.format) for field in fields]
            texts = [
                [None if v is None else write(v) for write, v in zip(writers, row, strict=True)]
                for row in rows
            ]
            try:
                receive(fields, texts)
            except SqlError as error:
                faults.append(error)  # Raised here, it would have the query as its context.

    statements = host.parse(text)
    for statement in statements:
        prepared = host.prepare(text, statement, is_dynamic=True)
        if statement is statements[-1]:
            prepared.stream((), take)
        else:
            prepared.perform()
    if faults:
        raise faults.pop()


class ResultRows:
    """What a function returns, with the columns that its caller has asked for."""

    def __init__(self, source: ProgramSource, host: ProgramHost) -> None:
        if not source.result_fields:
            raise FeatureNotSupported(
                "function returning record called in context that cannot accept type record"
            )
        self.fields = source.result_fields
        self.rows = host.new_result_set()
        self._context = context = host.context
        self._make = row_maker(self.fields)
        self._readers = [(text_input(t, context.format), typmod) for _, t, typmod in self.fields]
        self._checked = [
            at for at, field in enumerate(self.fields) if has_domains(context.catalog, field[1])
        ]

    def add(self, texts: Texts) -> None:
        """Append a row."""
        values = [
            None if text is None else read(text, typmod)
            for (read, typmod), text in zip(self._readers, texts, strict=True)
        ]
        for at in self._checked:
            check_value(self._context, self.fields[at][1], values[at])
        self.rows.append(self._make(values))

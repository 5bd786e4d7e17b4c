"""The session's side of file_fdw: it builds rows from what the reader processes send.

Text, CSV and binary files are taken apart as COPY does it, with its errors and hints.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.context.attachments import Attachment
from nodedb.session.foreign.files import message as m
from nodedb.session.foreign.files.driver import FileScan
from nodedb.session.statements.copy.copy_binary import BinaryCopyDecoder
from nodedb.session.statements.copy.copy_fields import FieldReader
from nodedb.session.statements.copy.copy_format import CsvCopyDecoder, TextCopyDecoder, shortened
from nodedb.session.statements.copy.copy_hints import HEAD_BYTES, DataSample, hint
from nodedb.session.statements.copy.copy_lenient import LenientReader
from nodedb.session.statements.copy.copy_options import parse_options
from nodedb.session.statements.copy.copy_rows import Lines
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.ast.utility import Copy, CopyOption
from sql.errors import FeatureNotSupported, SqlError
from sql.functions.containers.domains import check_value, has_domains
from sql.types.base import NO_TYPMOD
from sql.types.io import text_input

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Iterator, Mapping, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.copy.copy_options import ParsedOptions
    from sql.ast.foreign import ImportForeignSchema
    from sql.catalog.descriptor import Column, Table
    from sql.catalog.descriptors.foreign import ForeignServer
    from sql.executor.wrappers import ForeignQuery
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

    Bound = tuple[Column, str, Datum]

_BATCH_ROWS: Final = 1024
_SOURCES: Final = ("filename", "program")
_PARQUET_MAGIC: Final = b"PAR1"


class ForeignFiles(Attachment):
    """The files that a session reads through file_fdw."""

    rank = 1

    def __init__(self, session: SessionContext) -> None:
        self._session = session
        self._scans: set[FileScan] = set()

    def end_session(self) -> None:
        """End the scans that nobody has."""
        while self._scans:
            self._scans.pop().close()

    @contextmanager
    def _scanning(self, path: str) -> Iterator[FileScan]:
        scan = FileScan(path, self._session.interrupts)
        self._scans.add(scan)
        try:
            yield scan
        finally:
            self._scans.discard(scan)
            scan.close()

    def check_format(self, options: Mapping[str, str]) -> None:
        """Check a table's options as COPY does; Parquet has none."""
        if options.get("format") != "parquet":
            self._copy_options(options, ())
        elif others := [name for name in options if name not in (*_SOURCES, "format")]:
            raise FeatureNotSupported(f'option "{others[0]}" is not available for Parquet files')

    def _copy_options(self, options: Mapping[str, str], columns: Sequence[Column]) -> ParsedOptions:
        given = [CopyOption(name, value) for name, value in options.items() if name not in _SOURCES]
        given += (
            CopyOption(name, names)
            for name in ("force_not_null", "force_null")
            if (names := tuple(column.name for column in columns if _is_on(column, name)))
        )
        statement = Copy(None, (), None, is_from=True, target="file", options=tuple(given))
        settings = self._session.settings
        return parse_options(statement, settings.get("client_encoding"), settings.format.postgres)

    async def rows(
        self, context: ExecutionContext, query: ForeignQuery, bounds: Sequence[Bound]
    ) -> AsyncGenerator[list[Row], None]:
        """Yield batches of a query's columns; rows outside the ``bounds`` may be missing."""
        table, wanted = query.table, query.columns
        assert table.foreign is not None
        options = dict(table.foreign.options)
        if "filename" not in options:  # Its wrapper has no validator.
            raise FeatureNotSupported(f'foreign table "{table.name}" names no file')
        path = options["filename"]
        source: _CopyRows | _ParquetRows
        if options.get("format") == "parquet":
            source = _ParquetRows(context, table, wanted, path, bounds)
        else:
            stored = [column for column in table.visible_columns if column.generated is None]
            parsed = self._copy_options(options, stored)
            source = _CopyRows(self._session, context, table, wanted, path, parsed)
        with self._scanning(path) as scan:
            request: m.FileRequest = source.request
            while True:
                answer = await scan.ask(request)
                rows, error = await source.take(answer)
                if query.lock is not None and query.lock.is_target:
                    rows = [(*row, 0) for row in rows]  # Changing one is refused, whichever it is.
                for start in range(0, len(rows), _BATCH_ROWS):
                    yield rows[start : start + _BATCH_ROWS]
                if error is not None:
                    raise error
                if isinstance(answer, m.FileEnd):
                    return
                request = m.ReadOn()

    async def import_folder(
        self, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return CREATE FOREIGN TABLE for the Parquet files of a folder."""
        path, limit_to = statement.remote_schema, statement.limit_to
        chosen = None if limit_to is None else list(limit_to)
        with self._scanning(path) as scan:
            answer = await scan.ask(m.DescribeFolder(path, chosen, list(statement.excepted)))
        assert isinstance(answer, m.FolderTables), answer
        return [
            f"CREATE FOREIGN TABLE {quote_identifier(name)}"
            f" ({', '.join(f'{quote_identifier(column)} {kind}' for column, kind in columns)})"
            f" SERVER {quote_identifier(server.name)}"
            f" OPTIONS (filename {quote_literal(file)}, format 'parquet')"
            for name, file, columns in answer.tables
        ]


def _is_on(column: Column, option: str) -> bool:
    return dict(column.foreign_options).get(option, "").lower() in ("true", "on")


class _CopyRows:
    """Rows of a file in a format of COPY. As in PostgreSQL only wanted fields are converted."""

    def __init__(
        self,
        session: SessionContext,
        context: ExecutionContext,
        table: Table,
        wanted: Sequence[Column],
        path: str,
        parsed: ParsedOptions,
    ) -> None:
        self.request = m.ReadBytes(path)
        self._path = path
        self._stored = [column for column in table.visible_columns if column.generated is None]
        names = [column.name for column in self._stored]
        self._parsed = parsed = parsed.for_columns(names, table.name)
        self._head = b""
        self._decoder: Any
        if parsed.format == "binary":
            self._decoder = BinaryCopyDecoder(names, table.name)
        else:
            kind = CsvCopyDecoder if parsed.format == "csv" else TextCopyDecoder
            self._decoder = kind(parsed.options)
        self._read = [at for at, column in enumerate(self._stored) if column in wanted]
        columns = [self._stored[at] for at in self._read]
        self._places = None
        if columns != list(wanted):
            self._places = [columns.index(c) if c in columns else None for c in wanted]
        self._reader = FieldReader(
            columns,
            table.name,
            context.format,
            binary=parsed.format == "binary",
            encoding=parsed.options.encoding,
        )
        self._reader.check_domains(context)
        self._lenient = LenientReader(session, context, table, parsed.options, self._reader)

    async def take(self, answer: m.FileAnswer) -> tuple[list[Row], SqlError | None]:
        """Return the rows that an answer completes, and what is wrong with the next one."""
        decoder = self._decoder
        if isinstance(answer, m.FileBytes):
            self._head = self._head or answer.data[:HEAD_BYTES]
            fields = decoder.feed(answer.data)
        else:
            fields = decoder.finish()
        if self._parsed.options.is_lenient:
            lines = Lines(decoder.row_lines, decoder.row_texts)
            rows, _, fault = await self._lenient.read(fields, lines)
        else:
            if len(self._read) < len(self._stored):
                fields = [[row[at] for at in self._read] for row in fields]
            rows, fault = self._reader.read(fields, decoder.row_lines)
        if self._places is not None:
            rows = [tuple(None if at is None else row[at] for at in self._places) for row in rows]
        if fault is not None and fault.column is not None:
            fault = fault._replace(column=self._read[fault.column])
        elif (fault := fault or decoder.fault) is None:
            if isinstance(answer, m.FileEnd):
                self._lenient.finish()
            return list(rows), None
        error, kind = fault.error, self._parsed.format
        error.add_context(f'file "{self._path}"')
        if self._head.startswith(_PARQUET_MAGIC):
            error.hint = "The file looks like Parquet. Give the table the option format 'parquet'."
        elif kind != "binary" and not error.hint:
            sample = DataSample(self._head, kind == "csv", self._parsed.options, self._stored)
            error.hint = hint(fault, sample)
        return list(rows), error


class _ParquetRows:
    """Rows of a Parquet file. Its columns are found by their names."""

    def __init__(
        self,
        context: ExecutionContext,
        table: Table,
        wanted: Sequence[Column],
        path: str,
        bounds: Sequence[Bound],
    ) -> None:
        for column in table.visible_columns:
            if name := next((n for n, _ in column.foreign_options if _is_on(column, n)), ""):
                raise FeatureNotSupported(f'option "{name}" is not available for Parquet files')
        self._context = context
        self._wanted = wanted
        self._path = path
        self.request = m.ReadParquet(
            path, [_asked_for(column, bounds) for column in wanted if column.generated is None]
        )

    async def take(self, answer: m.FileAnswer) -> tuple[list[Row], None]:
        """Return the rows of an answer. Raises for a value that is not of its column's type."""
        if not isinstance(answer, m.FileRows):
            return [], None
        given = iter(answer.columns)
        columns = [
            [None] * answer.count if c.generated else self._datums(c, next(given), answer.first)
            for c in self._wanted
        ]
        return list(zip(*columns, strict=True)) if columns else [()] * answer.count, None

    def _datums(self, column: Column, given: m.ColumnValues, first: int) -> list[Datum]:
        context, values = self._context, given.values
        is_checked = has_domains(context.catalog, column.type)
        if not (given.are_texts or is_checked):
            return values
        read = text_input(column.type, context.format)
        datums: list[Datum] = []
        try:
            for value in values:
                datum = (
                    read(value, column.typmod) if given.are_texts and value is not None else value
                )
                if is_checked:
                    check_value(context, column.type, datum)
                datums.append(datum)
        except SqlError as error:
            value = values[len(datums)]
            shown = f': "{shortened(value)}"' if isinstance(value, str) else ""
            row = first + len(datums)
            error.add_context(f'file "{self._path}", row {row}, column {column.name}{shown}')
            raise
        return datums


def _asked_for(column: Column, bounds: Sequence[Bound]) -> m.WantedColumn:
    base = column.type.base
    name = ("_" if base.element else "") if base.descriptor_id else base.name
    # A domain may have a modifier of its own.
    has_modifier = column.typmod != NO_TYPMOD or base is not column.type
    tests = [(test, value) for bound, test, value in bounds if bound is column]
    return m.WantedColumn(column.name, name, has_modifier, tests)

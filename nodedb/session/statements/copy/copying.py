"""COPY: rows in through the INSERT plan of the table, rows out through a SELECT plan.

So defaults, checks, generated columns, privileges and constraints are those of the statements, not
a second implementation. Files and programs on the server are refused: 42501 without, 0A000 with
superuser rights.

Source: PostgreSQL docs, "COPY", "COPY Operations" (protocol).
"""

from __future__ import annotations

import weakref
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.session.context.api import CopyIn, Result
from nodedb.session.context.attachments import ConstraintModes
from nodedb.session.context.prepared import Portal, PreparedStatement
from nodedb.session.context.progress import begin_progress, end_progress, progress_of
from nodedb.session.context.roles import as_owner_of
from nodedb.session.execution import admission, planned, preparing
from nodedb.session.statements.copy.backup.backup import BACKUP, RESTORE, send_backup, send_digests
from nodedb.session.statements.copy.backup.log_out import LOG, send_log
from nodedb.session.statements.copy.backup.restoring import receive_restore
from nodedb.session.statements.copy.copy_binary import (
    HEADER,
    TRAILER,
    BinaryCopyDecoder,
    binary_row,
)
from nodedb.session.statements.copy.copy_fields import FieldReader
from nodedb.session.statements.copy.copy_format import CsvCopyDecoder, RowFault, TextCopyDecoder
from nodedb.session.statements.copy.copy_hints import HEAD_BYTES, DataSample, hint
from nodedb.session.statements.copy.copy_lenient import LenientReader
from nodedb.session.statements.copy.copy_options import ParsedOptions, parse_options
from nodedb.session.statements.copy.copy_rows import Lines, RowSink
from nodedb.session.statements.copy.copy_writing import (
    csv_batch_writer,
    csv_row_writer,
    header_row,
    text_batch_writer,
    text_row_writer,
)
from nodedb.session.statements.ddl.owners_work import is_owner_asked_for
from nodedb.session.statements.transaction_control import committing
from sql.ast import query as q
from sql.ast import utility as u
from sql.ast.utility import INTERNAL_SCHEMA
from sql.binder.bound import RulePlan
from sql.binder.writes.view_target import as_table
from sql.catalog.descriptor import Column, Table, View, is_materialized
from sql.catalog.descriptor import Sequence as SequenceDescriptor
from sql.catalog.row_security import is_restricted
from sql.errors import (
    DuplicateColumn,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidColumnReference,
    InvalidTransactionState,
    ObjectNotInPrerequisiteState,
    QueryCanceled,
    SqlError,
    UndefinedColumn,
    UndefinedTable,
    WrongObjectType,
)
from sql.functions.information.updatable import has_instead_trigger
from sql.functions.naming.reg import is_index_name
from sql.rewording import is_an_index
from sql.types.batch_output import batch_output
from sql.types.io import client_binary_output
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from contextlib import AbstractContextManager

    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.copy.copy_columns import ColumnRows
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

    _Acting = Callable[[], AbstractContextManager[None]]


_PROGRAM: Final = ("pg_execute_server_program", "to or from an external program")
# By target, for COPY TO and for COPY FROM: the role that may, and what it may.
_ROLES: Final = {
    "file": (
        ("pg_write_server_files", "to a file"),
        ("pg_read_server_files", "from a file"),
    ),
    "program": (_PROGRAM, _PROGRAM),
}


async def copy(session: SessionContext, statement: u.Copy) -> Result:
    """Start a COPY; the front end then moves the data."""
    if statement.target in _ROLES and not session.catalog().is_superuser:
        role, action = _ROLES[statement.target][statement.is_from]
        raise InsufficientPrivilege(
            f"must be superuser or have privileges of the {role} role to COPY {action}",
            hint="Anyone can COPY to stdout or from stdin. "
            "psql's \\copy command also works for anyone.",
        )
    name = statement.table
    if name is not None and name.schema == INTERNAL_SCHEMA and name.name in (BACKUP, RESTORE):
        return await _copy_cluster(session, name.name, is_from=statement.is_from)
    if name is not None and (name.schema, name.name) == (INTERNAL_SCHEMA, LOG):
        return await send_log(session, statement)
    acting = _acting(session, statement)
    if statement.is_from:
        return await _copy_in(session, statement, acting)
    return await _copy_out(session, statement, acting)


def _acting(session: SessionContext, statement: u.Copy) -> _Acting:
    """Return as whom rows are written: under ``nodedb.run_as_owner``, as their table's owner.

    ``nodedb import`` loads rows so, for a check or a trigger must not get the importer's rights.
    """
    name = statement.table if statement.is_from else None
    if isinstance(statement.query, q.Insert):
        name = statement.query.table
    elif isinstance(statement.query, q.Delete):
        name = statement.query.table.name
    table = None if name is None else session.catalog().find_relation(name)
    if not (isinstance(table, Table) and is_owner_asked_for(session, table)):
        return nullcontext
    # At COMMIT a deferred check would run as the session's own role.
    session.block.ensure_transaction(session.query_start)
    session.block.attached.ensure(ConstraintModes).choose(None, deferred=False)
    return partial(as_owner_of, session, table)


async def _copy_cluster(session: SessionContext, name: str, *, is_from: bool) -> Result:
    """Do what ``nodedb backup`` and ``nodedb restore`` ask (``nodedb.backup.stream``)."""
    if name == RESTORE:
        return await (receive_restore(session) if is_from else send_digests(session))
    if is_from:
        raise WrongObjectType("a backup cannot be copied into the cluster: use nodedb restore")
    return await send_backup(session)


def _refuse_files(statement: u.Copy) -> None:
    if statement.target in _ROLES:
        raise FeatureNotSupported(
            "COPY from and to files of the server is not supported",
            hint="Use COPY ... FROM STDIN or TO STDOUT, or psql's \\copy.",
        )


def _copy_table(session: SessionContext, statement: u.Copy) -> Table:
    name = statement.table
    assert name is not None
    relation = session.catalog().find_relation(name)
    if relation is None and is_index_name(session.catalog(), name):
        raise is_an_index(name.name)
    if relation is None:
        shown = f"{name.schema}.{name.name}" if name.schema else name.name
        raise UndefinedTable(f'relation "{shown}" does not exist')
    if isinstance(relation, Table) and not (statement.is_from and is_materialized(relation)):
        return relation
    if statement.is_from and isinstance(relation, View) and has_instead_trigger(relation, "insert"):
        return as_table(relation)
    if statement.is_from:
        _options(session, statement)  # What is wrong with them comes first.
    raise _wrong_kind(relation, name.name, is_from=statement.is_from)


def _wrong_kind(relation: object, name: str, *, is_from: bool) -> SqlError:
    verb, hint = "from", "Try the COPY (SELECT ...) TO variant."
    if is_from:
        verb, hint = "to", ""
    if isinstance(relation, View):
        hint = hint or "To enable copying to a view, provide an INSTEAD OF INSERT trigger."
        return WrongObjectType(f'cannot copy {verb} view "{name}"', hint=hint)
    if isinstance(relation, Table):
        return WrongObjectType(f'cannot copy {verb} materialized view "{name}"', hint=hint)
    if isinstance(relation, SequenceDescriptor):
        return WrongObjectType(f'cannot copy {verb} sequence "{name}"')
    return InsufficientPrivilege(f"permission denied for table {name}")


def _options(session: SessionContext, statement: u.Copy) -> ParsedOptions:
    settings = session.settings
    return parse_options(statement, settings.get("client_encoding"), settings.format.postgres)


def _columns(table: Table, names: Sequence[str]) -> list[Column]:
    if not names:
        return [c for c in table.visible_columns if c.generated is None]
    found = []
    for name in names:
        column = table.column_by_name.get(name)
        if column is None:
            raise UndefinedColumn(f'column "{name}" of relation "{table.name}" does not exist')
        if column.generated is not None:
            raise InvalidColumnReference(
                f'column "{name}" is a generated column',
                detail="Generated columns cannot be used in COPY.",
            )
        if column in found:
            raise DuplicateColumn(f'column "{name}" specified more than once')
        found.append(column)
    return found


# In


async def _copy_in(session: SessionContext, statement: u.Copy, acting: _Acting) -> Result:
    while True:
        table = _copy_table(session, statement)
        with acting():
            result = await _begin_in(session, statement, table, acting)
        if result is not None:
            return result


async def _begin_in(
    session: SessionContext, statement: u.Copy, table: Table, acting: _Acting
) -> Result | None:
    """Return None after a wait for the table's lock: who had it may have added a trigger."""
    columns = _columns(table, statement.columns)
    names = [column.name for column in columns]
    _refuse_policies(session, table)
    sink = RowSink(session, table, columns, statement.where)
    insert = q.Insert(
        table=statement.table,  # type: ignore[arg-type]  # checked by _copy_table
        columns=tuple(names),
        source=q.Values(rows=(tuple(q.Parameter(n + 1) for n in range(len(columns))),))
        if columns
        else None,
        overriding="system",
        relation_id=0 if acting is nullcontext else table.id,  # Its owner may not use its schema.
        ignores_rules=True,
    )
    cached_as = f"COPY {insert.table!r} {names} {insert.relation_id}"
    plan = preparing.plan(
        session, PreparedStatement("", cached_as, insert, tuple(c.type for c in columns))
    )
    session.block.ensure_transaction(session.query_start)
    if not plan.checked_privileges:
        plan.check_privileges(session.catalog())
    if not table.temporary_session:
        session.check_writable("COPY FROM")
    if await admission.lock_relations(session, plan):
        return None
    context = await sink.begin(plan)
    parsed = _options(session, statement).for_columns(names, table.name, _names(table))
    _refuse_files(statement)
    if parsed.freeze:
        _check_freeze(session, table)
    sink.fire_first()
    result = Result("COPY 0")
    result.copy_in = _CopyIn(session, sink, columns, parsed, context, acting=acting)
    _begin_progress(session, table.id, "COPY FROM")
    return result


def _begin_progress(session: SessionContext, table_id: int, command: str) -> None:
    counts = {"bytes_processed": 0, "bytes_total": 0, "tuples_processed": 0}
    begin_progress(session, "copy", relid=table_id, command=command, type="PIPE", **counts)


def _note_progress(
    session: SessionContext, byte_count: int, row_count: int, skipped_count: int = 0
) -> None:
    """Show so many bytes more, and so many rows in all."""
    if (shown := progress_of(session).get("copy")) is not None:
        shown["bytes_processed"] = int(shown["bytes_processed"]) + byte_count
        shown["tuples_processed"], shown["tuples_skipped"] = row_count, skipped_count


def _refuse_policies(session: SessionContext, table: Table) -> None:
    """Refuse COPY FROM under row security (0A000); with row_security off planning does."""
    catalog = session.catalog()
    if is_restricted(catalog, table) and catalog.applies_policies:
        if not any(catalog.has_column_privilege(table, "a", c.position) for c in table.columns):
            catalog.check_privilege(table, "a")
        raise FeatureNotSupported(
            "COPY FROM not supported with row-level security", hint="Use INSERT statements instead."
        )


def _check_freeze(session: SessionContext, table: Table) -> None:
    """Refuse FREEZE where rows are not to be seen by everybody at once, as PostgreSQL does.

    Errors: 0A000, 25000, 55000. It changes nothing else: no row here has to be frozen later.
    """
    if table.partitioning is not None:
        raise FeatureNotSupported("cannot perform COPY FREEZE on a partitioned table")
    if table.foreign and Change.COPY_FREEZE_REFUSED in session.catalog().postgres.changes:
        raise FeatureNotSupported("cannot perform COPY FREEZE on a foreign table")
    if any(portal.is_cursor for portal in session.portals.values()):
        raise InvalidTransactionState(
            "cannot perform COPY FREEZE because of prior transaction activity"
        )
    if not session.block.has_fresh_rows(table):
        raise ObjectNotInPrerequisiteState(
            "cannot perform COPY FREEZE because the table was not created or truncated "
            "in the current subtransaction"
        )


def _names(table: Table) -> list[str]:
    return [column.name for column in table.visible_columns]


class _CopyIn(CopyIn):
    """The data's way in."""

    def __init__(
        self,
        session: SessionContext,
        sink: RowSink,
        columns: Sequence[Column],
        parsed: ParsedOptions,
        context: ExecutionContext,
        *,
        acting: _Acting,
    ) -> None:
        self._session = session
        self._acting = acting
        self._sink = sink
        self._columns = columns
        self._parsed = parsed
        self._head = b""
        self.format_binary = parsed.format == "binary"
        self.column_count = len(columns)
        relation = parsed.options.relation
        self._decoder: Any
        if self.format_binary:
            self._decoder = BinaryCopyDecoder([c.name for c in columns], relation)
        else:
            kind = CsvCopyDecoder if parsed.format == "csv" else TextCopyDecoder
            self._decoder = kind(parsed.options)
        self._reader = FieldReader(
            columns,
            relation,
            session.settings.format,
            binary=self.format_binary,
            encoding=parsed.options.encoding,
        )
        self._reader.check_domains(context)
        self._lenient = LenientReader(session, context, sink.table, parsed.options, self._reader)

    async def data(self, chunk: bytes) -> None:
        """Take some data."""
        if len(self._head) < HEAD_BYTES:
            self._head += chunk[:HEAD_BYTES]
        with self._acting():
            await self._take(self._decoder.feed(chunk))
        _note_progress(self._session, len(chunk), self._sink.count, self._lenient.skipped_count)

    async def _take(self, rows: Sequence[Sequence[Any]] | ColumnRows) -> None:
        """Take the rows that the decoder has made, and the fault that it has found behind them."""
        decoder = self._decoder
        fault = decoder.fault
        if not rows and fault is None:
            return
        lines = Lines(decoder.row_lines, decoder.row_texts)
        if self._parsed.options.is_lenient:
            values, lines, earlier = await self._lenient.read(rows, lines)
        else:
            values, earlier = self._reader.read(rows, lines.numbers)
        if earlier is None and decoder.short_row and fault is not None:
            _, earlier = self._reader.read_one(decoder.short_row, fault.number)
        fault = await self._sink.take(values, lines, earlier or fault)
        if fault is not None:
            raise self._explained(fault)

    def _explained(self, fault: RowFault) -> SqlError:
        """Return the error, with a hint on its cause if the data shows one."""
        error = fault.error
        if not self.format_binary and not error.hint:
            parsed = self._parsed
            is_csv = parsed.format == "csv"
            error.hint = hint(fault, DataSample(self._head, is_csv, parsed.options, self._columns))
        return error

    async def done(self) -> str:
        """Take the end of the data."""
        with self._acting():
            await self._take(self._decoder.finish())
            self._lenient.finish()
            await self._sink.finish()
        session = self._session
        session.row_count += self._sink.count
        end_progress(session, "copy")
        await committing.end_copy(session)
        return f"COPY {self._sink.count}"

    def fail(self, message: str) -> None:
        """Take the client's refusal to go on."""
        raise QueryCanceled(f"COPY from stdin failed: {message}")


# Out


async def _copy_out(session: SessionContext, statement: u.Copy, acting: _Acting) -> Result:
    table_id, relation, known = 0, "", []
    if statement.query is not None:
        parsed = _options(session, statement)
        with acting():
            portal = await _open(session, statement.query)
    else:
        table = _copy_table(session, statement)
        assert statement.table is not None
        table_id, relation, known = table.id, table.name, _names(table)
        targets = tuple(
            q.Target(q.ColumnRef((column.name,))) for column in _columns(table, statement.columns)
        )
        if table.partitioning is not None or table.foreign is not None:
            kind = "partitioned" if table.foreign is None else "foreign"
            raise WrongObjectType(
                f'cannot copy from {kind} table "{table.name}"',
                hint="Try the COPY (SELECT ...) TO variant.",
            )
        if table.stored_query is not None and not table.stored_query.is_populated:
            raise FeatureNotSupported(
                f'cannot copy from unpopulated materialized view "{table.name}"',
                hint="Use the REFRESH MATERIALIZED VIEW command.",
            )
        source = q.TableRef(statement.table, only=True)
        portal = await _open(session, q.Select(targets=targets, from_items=(source,)))
        parsed = _options(session, statement)
    assert portal.prepared.columns is not None
    parsed = parsed.for_columns([c.name for c in portal.prepared.columns], relation, known)
    _refuse_files(statement)
    result = Result("COPY 0")
    out = _CopyOut(session, portal, parsed, result, acting)
    result.copy_out = out
    _begin_progress(session, table_id, "COPY TO")
    return result


async def _open(session: SessionContext, query: q.DmlStatement) -> Portal:
    """Return a portal for the rows to copy."""
    prepared = PreparedStatement("", "", query, ())
    prepared.fixed_parameters = True
    plan = (await planned.enter_time(session, prepared)).bound.plan
    if isinstance(plan, RulePlan) and plan.obstacle:
        if plan.obstacle.endswith("NOTIFY"):
            raise FeatureNotSupported("COPY query must not be a utility command")
        raise FeatureNotSupported(f"{plan.obstacle} rules are not supported for COPY")
    if prepared.columns is None:
        raise FeatureNotSupported("COPY query must have a RETURNING clause")
    portal = Portal("", prepared, (), ())
    await planned.open_portal(session, portal)
    return portal


class _CopyOut:
    """The data's way out: one message per row, as PostgreSQL sends it, made a batch at a time."""

    def __init__(
        self,
        session: SessionContext,
        portal: Portal,
        parsed: ParsedOptions,
        result: Result,
        acting: _Acting,
    ) -> None:
        self._acting = acting
        columns = portal.prepared.columns
        assert columns is not None
        context = session.settings.format
        self.format_binary = parsed.format == "binary"
        self.column_count = len(columns)
        self._session = session
        self._portal = portal
        # The result owns us. Were it strong, a client that leaves amid its rows would leave them
        # to the collector, which comes late.
        self._result = weakref.ref(result)
        self._count = 0
        self._pending: list[bytes] = []
        self._prefix = b""
        self._ended = False
        self._trailer: bytes | None = None
        self._write: Callable[[Sequence[Row]], list[bytes]]
        if self.format_binary:
            encoding = parsed.options.encoding
            outputs = [client_binary_output(c.type, context, encoding) for c in columns]
            self._write = _by_row(outputs, binary_row)
            self._prefix = (
                HEADER  # travels in front of the first row or the trailer, as PostgreSQL sends it
            )
            self._trailer = TRAILER
            return
        make = csv_row_writer if parsed.format == "csv" else text_row_writer
        if columns:
            by_columns = csv_batch_writer if parsed.format == "csv" else text_batch_writer
            self._write = by_columns(
                parsed.options, [batch_output(c.type, context) for c in columns]
            )
        else:
            self._write = _by_row((), make(parsed.options))
        if parsed.options.header:
            self._pending.append(header_row(parsed.options, make(parsed.options)))

    def _set_tag(self, tag: str) -> None:
        result = self._result()
        if result is not None:
            result.tag = tag

    async def next_chunk(self) -> list[bytes]:
        """Return the next rows, one message each; [] at the end."""
        chunk, self._pending = self._pending, []
        if self._ended:
            return chunk
        execution: Any = self._portal.execution
        with self._acting():
            batch = await execution.next_batch()
        if not batch:
            self._ended = True
            execution.close()
            self._portal.execution = None
            self._session.end_command()
            end_progress(self._session, "copy")
            self._session.row_count += self._count
            self._set_tag(f"COPY {self._count}")
            if self._trailer is not None:
                chunk.append(self._prefix + self._trailer)
            return chunk
        self._count += len(batch)
        written = self._write(batch)
        _note_progress(self._session, sum(map(len, written)), self._count)
        if self._prefix:
            written[0] = self._prefix + written[0]
            self._prefix = b""
        return chunk + written if chunk else written


def _by_row(
    convert: Sequence[Callable[[Datum], Any]], write: Callable[[Sequence[Any]], bytes]
) -> Callable[[Sequence[Row]], list[bytes]]:
    """Return a writer of batches that takes one row after the other."""

    def write_batch(batch: Sequence[Row]) -> list[bytes]:
        return [
            write(
                [
                    None if value is None else output(value)
                    for output, value in zip(convert, row, strict=True)
                ]
            )
            for row in batch
        ]

    return write_batch

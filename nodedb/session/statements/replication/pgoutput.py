"""The output plugin that PostgreSQL's subscribers read: changes of published tables, as messages.

A transaction is sent when it has committed, so the messages that versions 2 to 4 of the protocol
add, for transactions in progress and prepared ones, never occur.

Source: PostgreSQL docs, "Logical Streaming Replication Protocol", "Logical Replication Message
Formats".
"""

from __future__ import annotations

import re
import struct
from typing import TYPE_CHECKING, ClassVar, Final

from nodedb.derived.feed.events import (
    ChangedRow,
    FeedBegin,
    FeedCommit,
    FeedDefinitions,
    FeedMessage,
    FeedTruncate,
)
from nodedb.session.statements.replication.plugin import OutputPlugin, option_flag, schema_of
from nodedb.session.statements.replication.selection import TableSelection, select
from nodedb.session.variables.encoding import converted_encoding
from sql.access.session_catalog import SessionCatalog
from sql.catalog.base import FIRST_USER_ID, SUPERUSER_ID
from sql.catalog.descriptors.publications import Publication
from sql.catalog.replication.publishing import coverage, identity_names, publication_named
from sql.errors import (
    FeatureNotSupported,
    InternalError,
    InvalidName,
    InvalidParameterValue,
    SqlSyntaxError,
    UndefinedFunction,
    UndefinedObject,
)
from sql.functions.naming.object_names import type_place
from sql.types.io import client_binary_output, wire_text_output
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.derived.feed.events import Event
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.replication.commands import Options
    from sql.catalog.descriptor import Column, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Datum, Row, SqlType

_VERSION_MAX: Final = 4
_FLAGS: Final[tuple[str, ...]] = ("binary", "messages", "streaming", "two_phase")
_NAME: Final = r'"((?:[^"]|"")+)"|([^\s,"]+)'
_NAMES: Final = re.compile(rf"\s*(?:(?:{_NAME})\s*(?:,\s*(?:{_NAME})\s*)*)?")
_begin = struct.Struct("!cQqI").pack
_commit = struct.Struct("!cBQQq").pack
_origin = struct.Struct("!cQ").pack
_message = struct.Struct("!c?Q").pack
_head = struct.Struct("!cI").pack
_count = struct.Struct("!H").pack
_type = struct.Struct("!Ii").pack


class PgOutput(OutputPlugin):
    """See the module."""

    IS_TEXTUAL: ClassVar[bool] = False

    def __init__(self, session: SessionContext, options: Options) -> None:
        self._names, flags, self.is_only_local = _settle(options)
        self._sends_messages = "messages" in flags
        self._database_id = session.database_id
        self._notice = session.notice
        self._missed: set[str] = set()
        self._format = session.settings.format
        self._encoding = converted_encoding(session.settings.get("client_encoding"))
        # Any value may go as text, and that is converted simply.
        self._is_binary = "binary" in flags and self._encoding is None
        self._catalog = session.node.metadata.catalog
        self._writers: dict[int, _TableWriter | None] = {}
        """By table, for the catalog of the transaction that is being sent."""
        self._described: dict[int, list[bytes]] = {}
        """What the subscriber was last told of a table."""
        self._unsent: FeedBegin | None = None
        """A transaction begins with its first change that goes out, or not at all."""

    def wants(self, catalog: CatalogSnapshot, table: Table) -> bool:
        """Tell whether a table is published; or a publication is missing, which is reported."""
        found = (catalog.find(Publication, self._database_id, name) for name in self._names)
        return any(each is None or coverage(catalog, each, table) for each in found)

    def messages(self, event: Event) -> list[bytes]:
        """Return what the subscriber gets for the next event."""
        match event:
            case ChangedRow():
                writer = self._writer(event.table)
                change = None if writer is None else writer.change(event.old, event.new)
                return [*self._introduce(writer), change] if writer and change else []
            case FeedBegin() | FeedDefinitions():
                if isinstance(event, FeedBegin):
                    self._unsent = event
                if event.catalog is not self._catalog:
                    self._catalog = event.catalog
                    self._writers.clear()
                return []
            case FeedTruncate():
                return self._truncate(event)
            case FeedMessage():
                return self._message(event) if self._sends_messages else []
            case FeedCommit(begin):
                times = begin.commit_lsn, begin.end_lsn, begin.commit_time
                return [] if self._unsent else [_commit(b"C", 0, *times)]

    def _truncate(self, event: FeedTruncate) -> list[bytes]:
        writers = [
            writer
            for writer in map(self._writer, event.tables)
            if writer is not None and writer.shows_truncation(self._catalog, self._publications())
        ]
        if not writers:
            return []
        flags = event.is_cascade | event.restarts_identity << 1
        ids = [writer.selection.shown.id for writer in writers]
        before = [message for writer in writers for message in self._introduce(writer)]
        return [*before, struct.pack(f"!cIB{len(ids)}I", b"T", len(ids), flags, *ids)]

    def _message(self, event: FeedMessage) -> list[bytes]:
        head = _message(b"M", event.is_transactional, event.lsn) + self._strings(event.prefix)
        before = self._begin() if event.is_transactional else []
        return [*before, head + len(event.content).to_bytes(4, "big") + event.content]

    def _begin(self) -> list[bytes]:
        """Return Begin and Origin, unless they were sent."""
        begin, self._unsent = self._unsent, None
        if begin is None:
            return []
        found = [_begin(b"B", begin.commit_lsn, begin.commit_time, begin.xid)]
        if begin.origin is not None:
            found.append(_origin(b"O", begin.origin.lsn) + self._strings(begin.origin.name))
        return found

    def _introduce(self, writer: _TableWriter) -> list[bytes]:
        """Return what has to go before a change: Begin, and how its table looks."""
        found = self._begin()
        table_id = writer.selection.table.id
        if self._described.get(table_id) != writer.description:
            self._described[table_id] = writer.description
            found += writer.description
        return found

    def _publications(self) -> list[Publication]:
        found = []
        for name in self._names:
            try:
                found.append(publication_named(self._catalog, self._database_id, name))
            except UndefinedObject:
                if Change.MISSING_PUBLICATION not in self._format.postgres.changes:
                    raise
                if name not in self._missed:
                    self._missed.add(name)
                    self._notice("WARNING", "55000", f'skipped loading publication "{name}"')
        return found

    def _writer(self, table: Table) -> _TableWriter | None:
        known = self._writers.get(table.id)
        if table.id in self._writers and (known is None or known.selection.table is table):
            return known
        selection = select(self._catalog, self._publications(), table)
        made = None
        if selection is not None:
            outputs = [self._output(column.type) for column in selection.columns]
            names = {column.name for column in selection.columns}
            description = self._describe(selection.shown, selection.columns)
            if selection.shown is not table:
                own = [column for column in table.visible_columns if column.name in names]
                description += self._describe(table, own)
            made = _TableWriter(selection, outputs, description)
        self._writers[table.id] = made
        return made

    def _output(self, sql_type: SqlType) -> tuple[bytes, Callable[[Datum], bytes]]:
        """Return the letter of a value's form, and what writes it."""
        if self._is_binary:
            try:
                return b"b", client_binary_output(sql_type.base, self._format, self._encoding)
            except UndefinedFunction:
                pass  # It has no binary form.
        write, encoding = wire_text_output(sql_type.base, self._format), self._encoding
        return b"t", write if encoding is None else lambda value: encoding.from_utf8(write(value))

    def _describe(self, table: Table, columns: list[Column]) -> list[bytes]:
        """Return a Type message for each column of a user's type, then the Relation message."""
        identity = identity_names(table)
        parts = [
            _head(b"R", table.id),
            self._strings(schema_of(self._catalog, table), table.name),
            table.replica_identity.encode(),
            _count(len(columns)),
        ]
        for column in columns:
            flags = bytes([column.name in identity])
            parts += flags, self._strings(column.name), _type(column.type_oid, column.typmod)
        types = [self._describe_type(c.type) for c in columns if c.type_oid >= FIRST_USER_ID]
        return [*types, b"".join(parts)]

    def _describe_type(self, sql_type: SqlType) -> bytes:
        """Return a Type message; a domain has the name of what it is made of."""
        catalog = SessionCatalog(self._catalog, database_id=self._database_id, user_id=SUPERUSER_ID)
        place = type_place(catalog, sql_type.base.oid)
        assert place is not None, sql_type
        schema = catalog.schema_name(place.schema_id)
        names = "" if schema == "pg_catalog" else schema, place.own_name
        return _head(b"Y", sql_type.oid) + self._strings(*names)

    def _strings(self, *texts: str) -> bytes:
        encode = str.encode if self._encoding is None else self._encoding.encode
        return b"".join(encode(text) + b"\0" for text in texts)


class _TableWriter:
    """Makes Insert, Update and Delete messages for one table."""

    def __init__(
        self,
        selection: TableSelection,
        outputs: list[tuple[bytes, Callable[[Datum], bytes]]],
        description: list[bytes],
    ) -> None:
        self.selection = selection
        self.description = description
        self._id = selection.shown.id
        self._fields = [
            (column.position, *output)
            for column, output in zip(selection.columns, outputs, strict=True)
        ]
        self._everything = frozenset(column.position for column in selection.columns)
        names = identity_names(selection.table)
        self._identity = frozenset(c.position for c in selection.columns if c.name in names)
        self._is_full = selection.table.replica_identity == "f"
        self._old_letter = b"O" if selection.shown.replica_identity == "f" else b"K"

    def change(self, old: Row | None, new: Row | None) -> bytes | None:
        """Return the message for a change. A row that enters or leaves a filter comes or goes."""
        selection = self.selection
        action = "insert" if old is None else "delete" if new is None else "update"
        if action not in selection.actions:
            return None
        old, new = self._passed(action, old), self._passed(action, new)
        if old is None:
            return None if new is None else _head(b"I", self._id) + b"N" + self._tuple(new)
        before = self._old_letter + self._tuple(old, self._identity)
        if new is None:
            return _head(b"D", self._id) + before if self._identity or self._is_full else None
        if not self._is_full and before[1:] == self._tuple(new, self._identity):
            before = b""
        return _head(b"U", self._id) + before + b"N" + self._tuple(new)

    def shows_truncation(self, catalog: CatalogSnapshot, publications: list[Publication]) -> bool:
        """Tell whether its TRUNCATE goes out: that of partitions, or that of their root."""
        selection = self.selection
        table = selection.table
        if "truncate" not in selection.actions or selection.shown is not table:
            return False
        return table.partitioning is None or any(
            each.via_root and coverage(catalog, each, table) for each in publications
        )

    def _passed(self, action: str, row: Row | None) -> Row | None:
        shown = None if row is None else self.selection.as_shown(row)
        return shown if shown is not None and self.selection.passes(action, shown) else None

    def _tuple(self, row: Row, positions: frozenset[int] | None = None) -> bytes:
        """Return TupleData; with ``positions``, all other columns are NULL."""
        wanted = self._everything if positions is None else positions
        parts = [_count(len(self._fields))]
        for position, letter, write in self._fields:
            value = row[position]
            if value is None or position not in wanted:
                parts.append(b"n")
            else:
                data = write(value)
                parts += _head(letter, len(data)), data
        return b"".join(parts)


def _settle(options: Options) -> tuple[list[str], set[str], bool]:
    """Check the options; return the publications, the flags that are on, and if origin is none."""
    given = dict(options)
    if len(given) < len(options):
        raise SqlSyntaxError("conflicting or redundant options")
    for name in given.keys() - {"proto_version", "publication_names", "origin", *_FLAGS}:
        raise InternalError(f"unrecognized pgoutput option: {name}")
    if (origin := given.get("origin", "any") or "").lower() not in ("any", "none"):
        raise InvalidParameterValue(f'unrecognized origin value: "{origin}"')
    is_parallel = (given.get("streaming") or "").lower() == "parallel"
    if is_parallel:
        del given["streaming"]
    flags = {name for name in _FLAGS if name in given and option_flag(name, given[name])}
    version_text, listed = given.get("proto_version", "0"), given.get("publication_names") or ""
    if not (version_text and version_text.isascii() and version_text.isdecimal()):
        raise InvalidParameterValue("invalid proto_version")
    if _NAMES.fullmatch(listed) is None:
        raise InvalidName("invalid publication_names syntax")
    version = int(version_text)
    if not 1 <= version <= _VERSION_MAX:
        bound = "3 or lower" if version else "1 or higher"  # As 15 has it; see sql.rewording.
        raise FeatureNotSupported(
            f"client sent proto_version={version} but we only support protocol {bound}"
        )
    names = [
        quoted.replace('""', '"') or bare.lower() for quoted, bare in re.findall(_NAME, listed)
    ]
    if not names:
        raise InvalidParameterValue("publication_names parameter missing")
    for is_asked, what, needed in (
        ("streaming" in flags, "streaming", 2),
        ("two_phase" in flags, "two-phase commit", 3),
        (is_parallel, "parallel streaming", 4),
    ):
        if is_asked and version < needed:
            raise InvalidParameterValue(
                f"requested proto_version={version} does not support {what},"
                f" need {needed} or higher"
            )
    return names, flags, origin.lower() == "none"

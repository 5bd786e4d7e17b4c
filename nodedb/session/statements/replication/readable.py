"""The output plugin ``test_decoding``: all changes of a database, a line of text for each.

Source: PostgreSQL docs, "test_decoding".
"""

from __future__ import annotations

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
from sql.access.session_catalog import SessionCatalog
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.replication.publishing import identity_names, is_publishable
from sql.errors import FeatureNotSupported, InvalidParameterValue
from sql.functions.naming.object_names import type_text
from sql.types import catalog as types
from sql.types.io import text_output

if TYPE_CHECKING:
    from nodedb.derived.feed.events import Event
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.replication.commands import Options
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Datum, Row, SqlType

_DEFAULTS: Final = {
    "include-xids": True,
    "include-timestamp": False,
    "force-binary": False,
    "skip-empty-xacts": False,
    "only-local": False,
    "include-rewrites": False,
    "stream-changes": False,
}
"""No transaction is empty, or is sent while it is in progress."""
_NUMBERS: Final = frozenset(
    (types.INT2, types.INT4, types.INT8, types.OID, types.FLOAT4, types.FLOAT8, types.NUMERIC)
)


class ReadableOutput(OutputPlugin):
    """See the module."""

    IS_TEXTUAL: ClassVar[bool] = True

    def __init__(self, session: SessionContext, options: Options) -> None:
        self._flags = dict(_DEFAULTS)
        for name, value in options:
            if name not in _DEFAULTS:
                raise InvalidParameterValue(f'option "{name}" = "{value or "(null)"}" is unknown')
            self._flags[name] = option_flag(name, value)
        if self._flags["include-rewrites"]:
            raise FeatureNotSupported('option "include-rewrites" is not supported')
        self.is_only_local = self._flags["only-local"]
        self._session = session
        self._format = session.settings.format
        self._catalog = session.catalog()

    def wants(self, catalog: CatalogSnapshot, table: Table) -> bool:
        """Tell whether a table is one that could be published."""
        return is_publishable(catalog, table)

    def messages(self, event: Event) -> list[bytes]:
        """Return the line for the next event."""
        if isinstance(event, FeedBegin | FeedDefinitions):
            self._follow(event.catalog)
        if isinstance(event, FeedDefinitions):
            return []
        if isinstance(event, FeedMessage):
            head = f"message: transactional: {event.is_transactional:d} prefix: {event.prefix}"
            return [f"{head}, sz: {len(event.content)} content:".encode() + event.content]
        return [self._line(event).encode()]

    def _follow(self, catalog: CatalogSnapshot) -> None:
        if catalog is not self._catalog.all_databases:
            self._catalog = SessionCatalog(
                catalog,
                database_id=self._session.database_id,
                user_id=self._session.user_id,
                search_path=self._session.settings.search_path,
            )

    def _line(self, event: FeedBegin | ChangedRow | FeedTruncate | FeedCommit) -> str:
        match event:
            case ChangedRow(table, old, new):
                return f"table {self._name(table)}: {self._change(table, old, new)}"
            case FeedBegin():
                return "BEGIN" + self._xid(event)
            case FeedTruncate():
                flags = " restart_seqs" * event.restarts_identity + " cascade" * event.is_cascade
                names = ", ".join(map(self._name, event.tables))
                return f"table {names}: TRUNCATE:{flags or ' (no-flags)'}"
            case FeedCommit(begin):
                at = text_output(types.TIMESTAMPTZ, self._format)(begin.commit_time)
                return (
                    "COMMIT" + self._xid(begin) + f" (at {at})" * self._flags["include-timestamp"]
                )

    def _xid(self, begin: FeedBegin) -> str:
        return f" {begin.xid}" * self._flags["include-xids"]

    def _name(self, table: Table) -> str:
        schema = schema_of(self._catalog.snapshot, table)
        return f"{quote_identifier(schema)}.{quote_identifier(table.name)}"

    def _change(self, table: Table, old: Row | None, new: Row | None) -> str:
        if old is None:
            assert new is not None, table.name
            return "INSERT:" + self._row(table, new)
        identity = identity_names(table)
        key = self._row(table, old, identity)
        if new is None:
            return "DELETE:" + (key if identity else " (no-tuple-data)")
        if table.replica_identity == "f" or key != self._row(table, new, identity):
            return f"UPDATE: old-key:{key} new-tuple:{self._row(table, new)}"
        return "UPDATE:" + self._row(table, new)

    def _row(self, table: Table, row: Row, names: frozenset[str] | None = None) -> str:
        """Return all columns, or those of some ``names`` that are not NULL."""
        return "".join(
            f" {quote_identifier(column.name)}[{type_text(self._catalog, column.type_oid)}]:"
            + self._literal(column.type, row[column.position])
            for column in table.visible_columns
            if names is None or (column.name in names and row[column.position] is not None)
        )

    def _literal(self, sql_type: SqlType, value: Datum) -> str:
        if value is None:
            return "null"
        if sql_type is types.BOOL:
            return "true" if value else "false"
        text = text_output(sql_type.base, self._format)(value)
        if sql_type in _NUMBERS:
            return text
        return "B" * (sql_type in (types.BIT, types.VARBIT)) + quote_literal(text)

"""What the node does for postgres_fdw, and values on their way to and from a server."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, Protocol

from sql.errors import SqlError
from sql.functions.containers.domains import check_value
from sql.types.io import FormatContext, text_input, text_output

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

Texts = list[str | None]


class RemoteAnswer(NamedTuple):
    """Rows as texts, and the count in the command's tag."""

    rows: list[Texts]
    row_count: int


class ListedConnection(NamedTuple):
    """A row of postgres_fdw_get_connections(). It is ``valid`` if it will be used again."""

    server_name: str | None
    user_name: str | None
    valid: bool
    used_in_xact: bool
    closed: bool | None
    remote_backend_pid: int


class RemoteCursor(Protocol):
    """A query whose rows are fetched some at a time."""

    async def fetch(self, count: int) -> list[Texts]:
        """Return the next rows; fewer at the end."""

    def close(self) -> None:
        """Have it closed with the next command."""


class RemoteTransaction(Protocol):
    """A connection within the transaction and the savepoints that the session is in."""

    async def ask(self, command: str, parameters: Texts) -> RemoteAnswer:
        """Run a query."""

    async def change(self, command: str, parameters: Sequence[Texts]) -> list[RemoteAnswer]:
        """Run a command that writes, once for each list of parameters."""

    def cursor(self, query: str, parameters: Texts) -> RemoteCursor:
        """Return a cursor, which its first fetch declares."""


class Servers(Protocol):
    """A session's connections (``nodedb.session.foreign.servers``)."""

    async def enter(self, server_id: int, role_id: int) -> RemoteTransaction:
        """Return the transaction of a role's user mapping; 0 is the current user."""

    def listed(self) -> list[ListedConnection]:
        """Describe the connections."""

    def disconnect(self, server_id: int | None) -> bool:
        """Close the idle connections to a server, or to all; tell whether there were any."""


def servers_of(context: ExecutionContext) -> Servers:
    """Return the connections of a statement's session."""
    servers: Servers = context.session.foreign_side("postgres_fdw")
    return servers


class Transmission:
    """Converts values by the settings that every connection has, whatever the session's are."""

    def __init__(self, context: ExecutionContext) -> None:
        self._context = context
        self._format = FormatContext(reg_resolver=context.format.reg_resolver)

    def texts(self, types: Sequence[SqlType], values: Sequence[Datum]) -> Texts:
        """Return parameters."""
        return [
            None if value is None else text_output(sql_type, self._format)(value)
            for sql_type, value in zip(types, values, strict=True)
        ]

    def rows(self, table: Table, columns: Sequence[Column], rows: Sequence[Texts]) -> list[Row]:
        """Read the first texts of each row as some columns."""
        if not columns:
            return [()] * len(rows)
        read = (self._column(table, column, at, rows) for at, column in enumerate(columns))
        return list(zip(*read, strict=True))

    def _column(self, table: Table, column: Column, at: int, rows: Sequence[Texts]) -> list[Datum]:
        read, typmod = text_input(column.type, self._format), column.typmod
        try:
            values = [None if (text := row[at]) is None else read(text, typmod) for row in rows]
            if column.type.kind == "d":
                for value in values:
                    check_value(self._context, column.type, value)
        except SqlError as error:
            error.position = 0
            error.add_context(f'column "{column.name}" of foreign table "{table.name}"')
            raise
        return values


def row_number(table_oid: str | None, ctid: str | None) -> int:
    """Return one number for a remote row. Partitions have equal ctids, so its table counts too."""
    block, offset = map(int, (ctid or "(0,0)")[1:-1].split(","))
    return (block << 16 | offset) << 32 | int(table_oid or 0)


def row_place(number: int) -> Texts:
    """Return the ctid and the tableoid in such a number."""
    return [f"({number >> 48},{number >> 32 & 0xFFFF})", str(number & 0xFFFFFFFF)]

"""A SQL client inside the node: a connection of ``nodedb.pgwire`` without a socket.

So the console sees what psql would: the same privileges, the same forwarding to leaders, the same
texts. Only who the user is has been settled before, by ``nodedb.server.console.sign_in``.

One client runs a few statements and is closed; nothing is kept between two requests.
"""

from __future__ import annotations

import asyncio
import struct
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, cast

from nodedb.pgwire.connection import Connection
from nodedb.pgwire.messages.errors import FatalError
from nodedb.session.context.client import WithoutConnection

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from types import TracebackType

    from nodedb.pgwire.config import PgWireSettings
    from nodedb.session.context.api import FrontEndSession
    from nodedb.session.manager import SessionManager
    from nodedb.session.session import Session
    from sql.errors import SqlError

APPLICATION_NAME: Final = "nodedb console"
OWN_VARIABLES: Final = MappingProxyType(
    {
        "search_path": "pg_catalog, pg_temp",
        "standard_conforming_strings": "on",
        "client_encoding": "UTF8",
    }
)
"""The console's own statements must not mean what a database's owner has set for all sessions."""
_MESSAGE_BYTES_MAX: Final = 1024 * 1024
_HEADER: Final = struct.Struct("!ci")
_FIELD: Final = struct.Struct("!IhIhih")
_length_of: Final = struct.Struct("!i").unpack_from
_TERMINATE: Final = b"X\0\0\0\x04"
_SYNC: Final = b"S\0\0\0\x04"
_NULL: Final = b"\xff\xff\xff\xff"
_DESCRIBE_EXECUTE: Final = b"D\0\0\0\x06P\0E\0\0\0\x09\0"
"""Describe and execute the unnamed portal; the limit of rows follows."""
_NO_INPUT: Final = b"the console has no rows to send: use nodedb sql or psql\0"
SHOWN_BYTES_MAX: Final = 4 * 1024 * 1024
"""Of the rows that one client shows, in all."""
VALUE_BYTES_MAX: Final = 16 * 1024
NOTICES_MAX: Final = 100


def _boolean(text: str) -> bool:
    return text == "t"


def _number(text: str) -> float | None:
    value = float(text)
    return value if abs(value) < float("inf") else None


_READERS: Final[dict[int, Callable[[str], Any]]] = {
    16: _boolean,
    20: int,
    21: int,
    23: int,
    26: int,
    700: _number,
    701: _number,
    1700: _number,
}
"""How texts become JSON, by the OID of their type; all others stay texts."""


class StatementAnswer(NamedTuple):
    """Rows of one statement, as JSON has them, and what was said beside them."""

    columns: list[str]
    rows: list[Sequence[Any]]
    notices: list[str]


class ShownAnswer(NamedTuple):
    """What a visitor's own statement has answered: values as texts, and only so many."""

    columns: list[str]
    is_number: list[bool]
    rows: list[Sequence[Any]]
    notices: list[str]
    tag: str
    is_cut: bool


class ClientLogin(NamedTuple):
    """A client's role and where it connects."""

    role: str
    database: str
    peer: str = ""
    application: str = APPLICATION_NAME
    variables: Mapping[str, str] = OWN_VARIABLES


class ClientUsage:
    """What the node counts of clients, though it leaves out their statements and times."""

    def __init__(self) -> None:
        self.errors = 0


class StatementFailed(Exception):
    """What the server said instead of an answer."""

    def __init__(
        self, sqlstate: str, message: str, detail: str = "", hint: str = "", position: int = 0
    ) -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        self.message = message
        self.detail = detail
        self.hint = hint
        self.position = position


class ConsoleClient:
    """One session of a role; use it as ``async with``. Implements ``ConnectionIo``."""

    def __init__(
        self,
        factory: SessionManager,
        settings: PgWireSettings,
        usage: ClientUsage,
        login: ClientLogin,
    ) -> None:
        self._factory = factory
        self._usage = usage
        self._login = login
        self.is_in_transaction = False
        """As the server has said after the last statement; False if it has said nothing."""
        self._rows_max = 0
        """Of the statement that runs; 0 for all rows, read as JSON has them."""
        self._value_bytes_max = VALUE_BYTES_MAX
        self._bytes_left = SHOWN_BYTES_MAX
        self._tag = ""
        self._is_cut = False
        self._buffer = bytearray()
        self._turn: asyncio.Future[None] | None = None
        self._failure: StatementFailed | None = None
        self._answer = StatementAnswer([], [], [])
        self._readers: list[Callable[[str], Any] | None] = []
        self._is_closed = False
        self._connection = Connection(self, settings, self._open, self._on_end)

    async def __aenter__(self) -> Self:
        """Log in. Raises StatementFailed."""
        self._turn = asyncio.get_running_loop().create_future()
        self._connection.start()
        await self._wait()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        """End the session; a statement that still runs is cancelled."""
        if self._is_closed:
            return
        if self._turn is None:
            self._connection.receive(_TERMINATE)
        else:
            self._connection.lost()

    async def run(self, text: str, null_count: int = 0) -> StatementAnswer:
        """Run one statement with so many parameters, all NULL. Raises StatementFailed.

        A text that holds several statements is refused.
        """
        return await self._run(text, 0, null_count)

    async def show(self, text: str, rows_max: int, *, is_whole: bool = False) -> ShownAnswer:
        """Run a visitor's statement, a query only up to its first rows. Raises as ``run``.

        Long values are cut unless ``is_whole``.
        """
        self._value_bytes_max = 2**31 if is_whole else VALUE_BYTES_MAX
        columns, rows, notices = await self._run(text, rows_max)
        is_number = [reader not in (None, _boolean) for reader in self._readers]
        return ShownAnswer(columns, is_number, rows, notices, self._tag, self._is_cut)

    def cancel(self) -> None:
        """Cancel the statement that runs, if any."""
        if self._connection.wire.session is not None and not self._is_closed:
            self.session.context.cancel()

    async def _run(self, text: str, rows_max: int, null_count: int = 0) -> StatementAnswer:
        if self._is_closed:
            raise StatementFailed("08006", "the session has ended")
        self._answer, self._failure = StatementAnswer([], [], []), None
        self.is_in_transaction = False
        self._rows_max, self._tag, self._is_cut, self._readers = rows_max, "", False, []
        self._turn = asyncio.get_running_loop().create_future()
        body = b"\0" + text.encode() + b"\0\0\0"
        # One row more than is shown tells whether there are more.
        limit = (rows_max and rows_max + 1).to_bytes(4, "big")
        nulls = null_count.to_bytes(2, "big") + _NULL * null_count
        bind = _message(b"B", b"\0\0\0\0" + nulls + b"\0\0")
        self._connection.receive(_message(b"P", body) + bind + _DESCRIBE_EXECUTE + limit + _SYNC)
        try:
            await self._wait()
        except StatementFailed:
            self._usage.errors += 1
            raise
        return self._answer

    @property
    def session(self) -> Session:
        """The session, for what is read without SQL."""
        return cast("Session", self._connection.wire.session)

    async def _wait(self) -> None:
        assert self._turn is not None
        await self._turn
        self._turn = None
        if self._failure is not None:
            raise self._failure

    async def _open(self, connection: Connection) -> FrontEndSession:
        connection.wire.start_messages(_MESSAGE_BYTES_MAX)
        login = self._login
        session = self._factory.open_session(
            user=login.role,
            database=login.database,
            parameters={"application_name": login.application, **login.variables},
            peer=login.peer,
            tls=False,
            is_console=login.application == APPLICATION_NAME,
        )
        # The SQL port, which ends all other sessions, does not know this one.
        session.context.attached.add(WithoutConnection(self._terminate))
        return session

    def _terminate(self, reason: SqlError) -> None:
        self._connection.terminate(FatalError(reason))

    def _on_end(self) -> None:
        self._is_closed = True
        if self._connection.wire.session is not None:
            attached = self.session.context.attached
            if (found := attached.find(WithoutConnection)) is not None:
                attached.remove(found)
        if self._failure is None:
            self._failure = StatementFailed("08006", "the session has ended")
        self._end_turn()

    def _end_turn(self) -> None:
        if self._turn is not None and not self._turn.done():
            self._turn.set_result(None)

    # nodedb.pgwire.io.ConnectionIo

    def write(self, data: bytes) -> None:
        """Take messages of the server; they may be split anywhere."""
        buffer = self._buffer
        buffer += data
        start = 0
        while len(buffer) - start >= _HEADER.size:
            tag, length = _HEADER.unpack_from(buffer, start)
            end = start + 1 + length
            if len(buffer) < end:
                break
            self._take(tag, bytes(buffer[start + _HEADER.size : end]))
            start = end
        del buffer[:start]

    def pause_input(self) -> None:
        """Nothing has to be paused: one statement is sent at a time."""

    def resume_input(self) -> None:
        """Nothing was paused."""

    def close(self) -> None:
        """There is no socket; ``_on_end`` follows."""

    def _take(self, tag: bytes, body: bytes) -> None:
        if tag == b"D" and not self._rows_max:
            self._answer.rows.append(self._row(body))
        elif tag in b"Dd":
            self._keep(body, is_line=tag == b"d")
        elif tag == b"T":
            self._describe(body)
        elif tag in b"EN":
            self._note(_fields(body), is_error=tag == b"E")
        elif tag == b"C":
            self._tag = body[:-1].decode(errors="replace")
        elif tag == b"H":
            self._answer.columns.append("COPY")
        elif tag == b"G":
            # Later: the connection is amid writing. It has skipped the first Sync.
            refusal = _message(b"f", _NO_INPUT) + _SYNC
            asyncio.get_running_loop().call_soon(self._connection.receive, refusal)
        elif tag == b"Z":
            self.is_in_transaction = body != b"I"
            self._end_turn()

    def _note(self, fields: dict[str, str], *, is_error: bool) -> None:
        if is_error:
            code, message, detail, hint = (fields.get(letter, "") for letter in "CMDH")
            self._failure = StatementFailed(code, message, detail, hint, int(fields.get("P", 0)))
        elif len(self._answer.notices) < NOTICES_MAX:
            self._answer.notices.append(fields.get("M", "")[:VALUE_BYTES_MAX])

    def _keep(self, body: bytes, *, is_line: bool) -> None:
        """Take a row, or a line of COPY, as far as there is room for it."""
        if len(self._answer.rows) == self._rows_max or self._bytes_left <= 0:
            self._is_cut = True
            return
        row: list[str | None] = []
        for value in [body.removesuffix(b"\n")] if is_line else _values(body):
            kept = (value or b"")[: self._value_bytes_max]
            self._bytes_left -= len(kept) + _HEADER.size
            mark = "…" if len(kept) < len(value or b"") else ""
            row.append(None if value is None else kept.decode(errors="replace") + mark)
        self._answer.rows.append(row)

    def _describe(self, body: bytes) -> None:
        self._readers.clear()
        position = 2
        for _ in range(int.from_bytes(body[:2], "big")):
            end = body.index(b"\0", position)
            self._answer.columns.append(body[position:end].decode(errors="replace"))
            type_oid = _FIELD.unpack_from(body, end + 1)[2]
            self._readers.append(_READERS.get(type_oid))
            position = end + 1 + _FIELD.size

    def _row(self, body: bytes) -> list[Any]:
        return [
            None if value is None else (reader or str)(value.decode())
            for reader, value in zip(self._readers, _values(body), strict=True)
        ]


def _values(body: bytes) -> list[bytes | None]:
    """Return the values of a DataRow."""
    values: list[bytes | None] = []
    position = 2
    while position < len(body):
        (length,) = _length_of(body, position)
        position += 4
        values.append(None if length < 0 else body[position : position + length])
        position += max(length, 0)
    return values


def _message(tag: bytes, body: bytes) -> bytes:
    return _HEADER.pack(tag, len(body) + 4) + body


def _fields(body: bytes) -> dict[str, str]:
    """Return the fields of an error or a notice by their letters."""
    parts = (part.decode(errors="replace") for part in body.split(b"\0") if part)
    return {part[0]: part[1:] for part in parts}

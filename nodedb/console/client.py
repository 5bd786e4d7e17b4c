"""A SQL client inside the node: a connection of ``nodedb.pgwire`` without a socket.

So the console sees what psql would: the same privileges, the same forwarding to leaders, the same
texts. Only who the user is has been settled before, by ``nodedb.console.sign_in``.

One client runs a few statements and is closed; nothing is kept between two requests.
"""

from __future__ import annotations

import asyncio
import struct
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, cast

from nodedb.pgwire.connection import Connection

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import TracebackType

    from nodedb.context.api import FrontEndSession, SessionFactory
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.session.session import Session

APPLICATION_NAME: Final = "nodedb console"
_MESSAGE_BYTES_MAX: Final = 1024 * 1024
_HEADER: Final = struct.Struct("!ci")
_FIELD: Final = struct.Struct("!IhIhih")
_length_of: Final = struct.Struct("!i").unpack_from
_TERMINATE: Final = b"X\0\0\0\x04"
_BIND_TO_SYNC: Final = b"B\0\0\0\x0c\0\0\0\0\0\0\0\0D\0\0\0\x06P\0E\0\0\0\x09\0\0\0\0\0S\0\0\0\x04"
"""Bind, describe and execute the unnamed statement, all as text."""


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


class ClientUsage:
    """What clients have cost together."""

    def __init__(self) -> None:
        self.errors = 0
        self.statements = 0
        self.seconds = 0.0


class StatementFailed(Exception):
    """What the server said instead of an answer."""

    def __init__(self, sqlstate: str, message: str, detail: str = "", hint: str = "") -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        self.message = message
        self.detail = detail
        self.hint = hint


class ConsoleClient:
    """One session of a role; use it as ``async with``. Implements ``ConnectionIo``."""

    def __init__(
        self,
        factory: SessionFactory,
        settings: PgWireSettings,
        usage: ClientUsage,
        *,
        role: str,
        database: str,
        peer: str,
    ) -> None:
        self._factory = factory
        self._usage = usage
        self._role = role
        self._database = database
        self._peer = peer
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

    async def run(self, text: str) -> StatementAnswer:
        """Run one statement; a text that holds several is refused. Raises StatementFailed."""
        if self._is_closed:
            raise StatementFailed("08006", "the session has ended")
        self._answer, self._failure = StatementAnswer([], [], []), None
        loop = asyncio.get_running_loop()
        self._turn = loop.create_future()
        body = b"\0" + text.encode() + b"\0\0\0"
        began = loop.time()
        self._connection.receive(_HEADER.pack(b"P", len(body) + 4) + body + _BIND_TO_SYNC)
        try:
            await self._wait()
        except StatementFailed:
            self._usage.errors += 1
            raise
        finally:
            self._usage.statements += 1
            self._usage.seconds += loop.time() - began
        return self._answer

    @property
    def session(self) -> Session:
        """The session, for what is read without SQL."""
        return cast("Session", self._connection.session)

    async def _wait(self) -> None:
        assert self._turn is not None
        await self._turn
        self._turn = None
        if self._failure is not None:
            raise self._failure

    async def _open(self, connection: Connection) -> FrontEndSession:
        connection.start_messages(_MESSAGE_BYTES_MAX)
        return self._factory.open_session(
            user=self._role,
            database=self._database,
            parameters={"application_name": APPLICATION_NAME},
            peer=self._peer,
            tls=False,
        )

    def _on_end(self) -> None:
        self._is_closed = True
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
        if tag == b"D":
            self._answer.rows.append(self._row(body))
        elif tag == b"T":
            self._describe(body)
        elif tag == b"E":
            fields = _fields(body)
            self._failure = StatementFailed(
                fields.get("C", ""), fields.get("M", ""), fields.get("D", ""), fields.get("H", "")
            )
        elif tag == b"N":
            self._answer.notices.append(_fields(body).get("M", ""))
        elif tag == b"Z":
            self._end_turn()

    def _describe(self, body: bytes) -> None:
        self._readers.clear()
        position = 2
        for _ in range(int.from_bytes(body[:2], "big")):
            end = body.index(b"\0", position)
            self._answer.columns.append(body[position:end].decode())
            type_oid = _FIELD.unpack_from(body, end + 1)[2]
            self._readers.append(_READERS.get(type_oid))
            position = end + 1 + _FIELD.size

    def _row(self, body: bytes) -> list[Any]:
        row: list[Any] = []
        position = 2
        for reader in self._readers:
            (length,) = _length_of(body, position)
            position += 4
            if length < 0:
                row.append(None)
                continue
            text = body[position : position + length].decode()
            row.append(text if reader is None else reader(text))
            position += length
        return row


def _fields(body: bytes) -> dict[str, str]:
    """Return the fields of an error or a notice by their letters."""
    parts = (part.decode(errors="replace") for part in body.split(b"\0") if part)
    return {part[0]: part[1:] for part in parts}

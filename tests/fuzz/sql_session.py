"""A session of the comparison: sends the steps of a case in one go, keeps what was answered."""

import socket
import struct
import time
from dataclasses import dataclass, field
from typing import Final

from tests.fuzz.sql_case import Simple, Step
from tests.fuzz.wire import fields, startup

ANSWER_SECONDS: Final = 40.0
_SETTINGS: Final = (
    "set client_min_messages = error",
    "set statement_timeout = '10s'",
    "set timezone = 'Europe/Berlin'",
)
_FIRST_OID_OF_USERS: Final = 16384

# name, type's OID, size, modifier
Column = tuple[str, int | str, int, int]


class NoReply(Exception):
    """The server closed the connection, or did not answer, statement_timeout notwithstanding."""


@dataclass(slots=True)
class Answer:
    """The answer to one step."""

    columns: tuple[Column, ...] = ()
    rows: list[tuple[bytes | None, ...]] = field(default_factory=list)
    tag: str = ""
    error: dict[str, str] = field(default_factory=dict)

    def __str__(self) -> str:
        if self.error:
            at = f" at {self.error['P']}" if "P" in self.error else ""
            return f"{self.error['C']} {self.error['M']}{at}"
        shown = [
            ", ".join("null" if v is None else v.decode(errors="replace") for v in row)
            for row in self.rows[:12]
        ]
        names = ", ".join(f"{name} {oid}" for name, oid, _, _ in self.columns)
        return f"{self.tag} ({names}) {shown}" if self.columns else self.tag


class Session:
    """One connection, opened again after it has broken."""

    def __init__(self, address: tuple[str, int], user: str, database: str) -> None:
        self.address = address
        self.answer_seconds = ANSWER_SECONDS
        """How long each step may take."""
        self._startup = startup(user, database, client_encoding="UTF8")
        self._socket: socket.socket | None = None

    def _connect(self) -> socket.socket:
        self._buffer = bytearray()
        self._socket = socket.create_connection(self.address, timeout=ANSWER_SECONDS)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.sendall(self._startup)
        self._read_answer()
        for text in _SETTINGS:
            self.ask(text)
        return self._socket

    def close(self) -> None:
        """Let go of the connection."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    def ask(self, text: str) -> Answer:
        """Run one simple query."""
        self.post((Simple(text),))
        return self.answers(1)[0]

    def post(self, steps: tuple[Step, ...]) -> None:
        """Send steps; ``answers`` reads what comes back."""
        client = self._socket or self._connect()
        try:
            client.sendall(b"".join(step.messages() for step in steps))
        except OSError as error:
            self.close()
            raise NoReply(f"cannot send: {error!r}") from error

    def answers(self, count: int) -> list[Answer]:
        """Read the answers to the steps that were sent last."""
        try:
            return [self._read_answer() for _ in range(count)]
        except OSError as error:
            self.close()
            raise NoReply(f"no answer: {error!r}") from error
        except NoReply:
            self.close()
            raise

    def _read(self, count: int, deadline: float) -> bytes:
        assert self._socket is not None
        while len(self._buffer) < count:
            self._socket.settimeout(max(deadline - time.monotonic(), 0.01))
            data = self._socket.recv(1 << 16)
            if not data:
                raise NoReply("the server closed the connection")
            self._buffer += data
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        return data

    def _read_answer(self) -> Answer:
        """Read up to ReadyForQuery."""
        deadline = time.monotonic() + self.answer_seconds
        answer = Answer()
        while True:
            head = self._read(5, deadline)
            body = self._read(struct.unpack_from("!i", head, 1)[0] - 4, deadline)
            match head[:1]:
                case b"T":
                    answer.columns = _columns(body)
                case b"D":
                    answer.rows.append(_row(body))
                case b"C":
                    answer.tag = body[:-1].decode()
                case b"s":
                    answer.tag = "suspended"
                case b"I":
                    answer.tag = "empty"
                case b"E":
                    answer.error = fields(body)
                case b"Z":
                    return answer
                case _:
                    pass  # Notices, parameter statuses, and the like of ParseComplete.


def _columns(body: bytes) -> tuple[Column, ...]:
    offset, found = 2, []
    for _ in range(struct.unpack_from("!h", body)[0]):
        end = body.index(b"\0", offset)
        _, _, oid, size, modifier, _ = struct.unpack_from("!IhIhih", body, end + 1)
        kind = oid if oid < _FIRST_OID_OF_USERS else "of users"
        found.append((body[offset:end].decode(), kind, size, modifier))
        offset = end + 19
    return tuple(found)


def _row(body: bytes) -> tuple[bytes | None, ...]:
    offset, found = 2, []
    for _ in range(struct.unpack_from("!h", body)[0]):
        (length,) = struct.unpack_from("!i", body, offset)
        offset += 4
        found.append(None if length < 0 else body[offset : offset + length])
        offset += max(length, 0)
    return tuple(found)

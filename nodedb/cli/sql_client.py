"""A client for the shell and the operator's commands, over pg8000's protocol core.

Statements go one at a time by the simple query protocol, so every value comes as the server's own
text. pg8000 is imported when a connection is made; ``nodedb start`` never does.
"""

from __future__ import annotations

import contextlib
import errno
import getpass
import io
import socket
import ssl
import struct
import sys
import threading
from collections import defaultdict
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.address import BadUrl, SqlTarget
from nodedb.storage.local_socket import connect_locally

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

_CANCEL_CODE: Final = 80877102
_TLS_CODE: Final = 80877103
_CONNECT_SECONDS: Final = 10.0
_SASL: Final = b"\0\0\0\x0a"


class SqlFailed(Exception):
    """The server answered with an error. ``fields``: its fields by their one-letter code."""

    def __init__(self, fields: dict[str, str]) -> None:
        super().__init__(fields.get("M", "error"))
        self.fields = fields

    @property
    def sqlstate(self) -> str:
        """The five characters."""
        return self.fields.get("C", "")

    @property
    def whole_message(self) -> str:
        """Message, detail and hint in a row, where an operator has to know all of it."""
        found = [self.fields[code].rstrip(".") for code in "MDH" if self.fields.get(code)]
        return ". ".join(found)


class ConnectionFailed(Exception):
    """No server could be reached, or it went away; a sentence for the operator."""


class ColumnHeading(NamedTuple):
    """Name and type of a result's column."""

    name: str
    type_oid: int


class ResultSet(NamedTuple):
    """What a statement answered; ``columns`` is None for one without rows."""

    columns: list[ColumnHeading] | None
    rows: list[list[str | None]]
    tag: str

    @property
    def names(self) -> list[str]:
        """The names of the columns."""
        return [column.name for column in self.columns or []]

    def dicts(self) -> list[dict[str, str | None]]:
        """Return the rows by column name."""
        return [dict(zip(self.names, row, strict=True)) for row in self.rows]


class SqlClient:
    """One connection. ``cancel`` may be called from a signal handler while ``run`` waits."""

    def __init__(self, target: SqlTarget, *, may_ask: bool = False) -> None:
        """Connect to the first host that answers. Raises ConnectionFailed, SqlFailed, BadUrl."""
        self.target = target
        failures = []
        self._has_hung = False
        hung = set() if target.hung_hosts is None else target.hung_hosts
        for host, port in sorted(target.hosts, key=hung.__contains__):
            place = f"{host}:{port}" if port else host
            try:
                self._connection = _connect(target, host, port, may_ask=may_ask)
            except (_errors().InterfaceError, OSError) as error:
                failures.append(f"{place}: {_reason(error)}")
                if _is_silence(error):
                    hung.add((host, port))
            else:
                hung.discard((host, port))
                self.host, self.port = host, port
                if may_ask and self._connection.password:
                    # A password that was typed serves for further connections too.
                    self.target = target._replace(password=self._connection.password.decode())
                return
        raise ConnectionFailed("could not connect: " + "; ".join(failures))

    def run(self, statement: str) -> ResultSet:
        """Run one statement. Raises SqlFailed, ConnectionFailed."""
        return self._run(lambda: self._connection.execute_simple(statement))

    def copy_in(self, statement: str, lines: Iterable[str]) -> ResultSet:
        """Run ``COPY ... FROM STDIN`` with the lines, each with its line break."""
        return self._run(lambda: self._connection.execute_unnamed(statement, stream=lines))

    def copy_out(self, statement: str, write: Callable[[str], object]) -> ResultSet:
        """Run ``COPY ... TO STDOUT``."""
        stream = _Output(write)
        return self._run(lambda: self._connection.execute_unnamed(statement, stream=stream))

    def send(self, statement: str, pieces: Iterable[bytes]) -> ResultSet:
        """Run ``COPY ... FROM STDIN`` with bytes, a message for each chunk."""
        return self._run(lambda: self._connection.execute_unnamed(statement, stream=pieces))

    def receive(self, statement: str, take: Callable[[bytes], object]) -> ResultSet:
        """Run ``COPY ... TO STDOUT`` and hand over each message as it comes.

        What ``take`` raises leaves the connection amid the answer: it can only be closed then.
        """
        stream = _Receiver(take)
        return self._run(lambda: self._connection.execute_unnamed(statement, stream=stream))

    def _run(self, execute: Callable[[], Any]) -> ResultSet:
        errors = _errors()
        try:
            with contextlib.nullcontext() if self.target.hung_hosts is None else self._watched():
                context = execute()
        except errors.DatabaseError as error:
            raise SqlFailed(dict(error.args[0])) from None
        except (errors.InterfaceError, OSError, struct.error) as error:
            reason = "the server hangs" if self._has_hung else _reason(error)
            message = f"the connection to {self.host}:{self.port} was lost: {reason}"
            raise ConnectionFailed(message) from error
        columns = context.columns
        found = columns and [ColumnHeading(field["name"], field["type_oid"]) for field in columns]
        return ResultSet(found if columns is not None else None, context.rows or [], context.tag)

    @contextlib.contextmanager
    def _watched(self) -> Iterator[None]:
        """Break the connection if the server hangs during the block.

        A statement may take any time, so the test is whether the server still answers a login.
        """
        ended, channel = threading.Event(), self._connection._usock  # noqa: SLF001

        def watch() -> None:
            while not ended.wait(_connect_seconds(self.target) / 2):
                if self._is_server_silent() and not ended.is_set():
                    self._has_hung = True
                    with contextlib.suppress(OSError):
                        # SSLSocket's own method would switch TLS off under the other thread.
                        socket.socket.shutdown(channel, socket.SHUT_RDWR)
                    return

        threading.Thread(target=watch, daemon=True).start()
        try:
            yield
        finally:
            ended.set()

    def _is_server_silent(self) -> bool:
        """Try a login. A refusal is an answer too."""
        place = self.host, self.port
        silent: set[tuple[str, int]] = set()
        with contextlib.suppress(ConnectionFailed, SqlFailed):
            SqlClient(self.target._replace(hosts=(place,), hung_hosts=silent)).close()
        assert self.target.hung_hosts is not None
        self.target.hung_hosts.update(silent)
        return bool(silent)

    def take_notices(self) -> list[dict[str, str]]:
        """Return the notices that came since the last call."""
        notices = self._connection.notices
        taken = [
            {code.decode(): text.decode(errors="replace") for code, text in notice.items() if code}
            for notice in notices
        ]
        notices.clear()
        return taken

    def take_notifications(self) -> list[tuple[int, str, str]]:
        """Return (process id, channel, payload) of the notifications since the last call."""
        notifications = self._connection.notifications
        taken = list(notifications)
        notifications.clear()
        return taken

    @property
    def block_status(self) -> str:
        """``I`` outside a transaction block, ``T`` in one, ``E`` in a failed one."""
        return bytes(self._connection.block_status).decode()

    @property
    def parameters(self) -> dict[str, str]:
        """What the server reports of itself: server_version and others."""
        return dict(self._connection.parameter_statuses)

    def give_up_after(self, seconds: float) -> None:
        """Have statements fail with ConnectionFailed when the server is silent for so long."""
        self._connection._usock.settimeout(seconds)  # noqa: SLF001  pg8000 has no way

    def cancel(self) -> None:
        """Ask the server to end the running statement; whether it does shows in its answer."""
        if (self.host, self.port) in (self.target.hung_hosts or ()):
            return
        with contextlib.suppress(OSError):
            _send_cancel(self._connection, self.target, self.host, self.port)

    def close(self) -> None:
        """Close the connection; harmless if it is gone."""
        with contextlib.suppress(_errors().InterfaceError, OSError):
            self._connection.close()


def _errors() -> Any:
    import pg8000.exceptions  # noqa: PLC0415  only when a command talks to a server

    return pg8000.exceptions


def _reason(error: BaseException) -> str:
    cause = error.__cause__ or error
    return str(getattr(cause, "strerror", None) or cause) or type(cause).__name__


def _is_silence(error: BaseException) -> bool:
    cause = error.__cause__ or error
    is_unreachable = getattr(cause, "errno", None) in (errno.EHOSTUNREACH, errno.ENETUNREACH)
    return is_unreachable or isinstance(cause, TimeoutError)


def _connect_seconds(target: SqlTarget) -> float:
    try:
        return float(target.options.get("connect_timeout", _CONNECT_SECONDS))
    except ValueError:
        raise BadUrl("connect_timeout must be a number of seconds") from None


class _Output(io.TextIOBase):
    """A text stream that writes through a function."""

    def __init__(self, write: Callable[[str], object]) -> None:
        self._write = write

    def write(self, text: str, /) -> int:
        self._write(text)
        return len(text)


class _Receiver:
    """A binary stream, as far as pg8000 needs one, that writes through a function."""

    def __init__(self, take: Callable[[bytes], object]) -> None:
        self.write = take


def _tls_context(target: SqlTarget) -> ssl.SSLContext | bool | None:
    """Return pg8000's ``ssl_context``: False never, None if offered, else as the mode says."""
    mode = target.options.get("sslmode", "prefer")
    if mode == "disable":
        return False
    wants_more = any(name in target.options for name in ("sslrootcert", "sslcert"))
    if mode == "prefer" and not wants_more:
        return None
    context = ssl.create_default_context(cafile=target.options.get("sslrootcert"))
    # Trust what libpq trusts: from 3.13 on Python wants more of a certificate, and less of a chain.
    context.verify_flags &= ~(ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN)
    if mode in {"prefer", "require"} and "sslrootcert" not in target.options:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif mode != "verify-full":
        context.check_hostname = False
    if "sslcert" in target.options:
        context.load_cert_chain(target.options["sslcert"], target.options.get("sslkey"))
    return context


def _connect(target: SqlTarget, host: str, port: int, *, may_ask: bool) -> Any:
    from pg8000.core import CoreConnection  # noqa: PLC0415  only when a command talks to a server

    from nodedb.pgwire.login.auth import saslprep  # noqa: PLC0415

    class Connection(CoreConnection):  # type: ignore[misc]  # pg8000 has no types
        """Keeps what pg8000 drops: the command tag, the cancel key, the state of the block."""

        cancel_key = b""
        block_status = b"I"
        user: bytes
        password: bytes | None

        def handle_COMMAND_COMPLETE(self, data: bytes, context: Any) -> None:  # noqa: N802
            context.tag = data[:-1].decode()

        def handle_BACKEND_KEY_DATA(self, data: bytes, context: Any) -> None:  # noqa: N802
            super().handle_BACKEND_KEY_DATA(data, context)
            self.cancel_key = data

        def handle_READY_FOR_QUERY(self, data: bytes, context: Any) -> None:  # noqa: N802
            super().handle_READY_FOR_QUERY(data, context)
            context.tag = getattr(context, "tag", "")
            self.block_status = data

        def handle_AUTHENTICATION_REQUEST(self, data: bytes, context: Any) -> None:  # noqa: N802
            if self.password is None and data[:4] != bytes(4):
                self.password = _password(target, may_ask=may_ask).encode()
            if data[:4] != _SASL:
                super().handle_AUTHENTICATION_REQUEST(data, context)
                return
            # pg8000 refuses names and passwords that SASLprep prohibits. PostgreSQL takes the name
            # of the startup packet, and such a password as it is.
            user, password = self.user, self.password or b""
            self.user = self.password = b"any"
            super().handle_AUTHENTICATION_REQUEST(data, context)
            self.user, self.password = user, password
            self.auth.password = saslprep(password.decode()).encode()

    seconds = _connect_seconds(target)
    errors = _errors()
    channel = _store_socket(target, seconds)
    try:
        connection = Connection(
            target.user,
            host=host,
            port=port,
            database=target.database,
            password=target.password,
            sock=channel,
            ssl_context=_tls_context(target) if channel is None else False,
            timeout=seconds,
            application_name=target.options.get("application_name", "nodedb sql"),
            replication=target.options.get("replication"),
        )
    except errors.DatabaseError as error:
        raise SqlFailed(dict(error.args[0])) from None
    connection._usock.settimeout(None)  # noqa: SLF001  the timeout was for connecting only
    connection.pg_types = defaultdict(lambda: str)
    return connection


def _store_socket(target: SqlTarget, seconds: float) -> socket.socket | None:
    """Connect to the socket of the store that a target names, if it names one."""
    if "store" not in target.options:
        return None
    channel = connect_locally(Path(target.options["store"]))
    channel.settimeout(seconds)
    return channel


def _password(target: SqlTarget, *, may_ask: bool) -> str:
    if may_ask and sys.stdin.isatty():
        return getpass.getpass(f"Password for {target.user}: ")
    raise ConnectionFailed(
        f'the server asks for the password of "{target.user}": give it in the URL or in PGPASSWORD'
    )


def _send_cancel(connection: Any, target: SqlTarget, host: str, port: int) -> None:
    """Send a CancelRequest on a connection of its own, encrypted if the session is."""
    local = _store_socket(target, _CONNECT_SECONDS)
    with local or socket.create_connection((host, port), _CONNECT_SECONDS) as plain:
        channel: socket.socket = plain
        if isinstance(connection._usock, ssl.SSLSocket):  # noqa: SLF001  pg8000 does not tell
            plain.sendall(struct.pack("!ii", 8, _TLS_CODE))
            if plain.recv(1) != b"S":
                return
            context = _tls_context(target)
            if not isinstance(context, ssl.SSLContext):
                context = ssl.create_default_context()
                context.check_hostname = False
                context.verify_mode = ssl.CERT_NONE
            channel = context.wrap_socket(plain, server_hostname=host)
        key = connection.cancel_key
        channel.sendall(struct.pack("!ii", 8 + len(key), _CANCEL_CODE) + key)
        channel.recv(1)  # the server closes when it has taken it

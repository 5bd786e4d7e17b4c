"""A blocking client of another server, by pg8000; all values are texts.

Only the options that it is given count: no environment variable, password file or key in a home
folder is looked at.
"""

from __future__ import annotations

import contextlib
import socket
import ssl
import struct
from typing import TYPE_CHECKING, Any, Final, cast

from pg8000 import core
from pg8000.exceptions import DatabaseError, InterfaceError

from nodedb.runtime.system import sockets
from sql.errors import OutOfMemory
from sql.extensions.postgres_fdw.link import RemoteAnswer

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from sql.extensions.postgres_fdw.link import Texts

CANCEL_SECONDS: Final = 5.0
_CANCEL_REQUEST: Final = struct.pack("!ii", 16, 80877102)
_PASSWORD_REQUESTS: Final = (3, 5, 10)
"""Of an Authentication message: clear text, MD5, SASL."""
_VALUE_BYTES: Final = 64
"""What a text takes in memory beside its characters."""
_SSL_MODES: Final = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
_TCP_OPTIONS: Final = {
    "keepalives_idle": sockets.KEEPALIVE_IDLE,
    "keepalives_interval": sockets.KEEPALIVE_INTERVAL,
    "keepalives_count": sockets.KEEPALIVE_COUNT,
    "tcp_user_timeout": sockets.USER_TIMEOUT,
}


class RemoteFault(Exception):
    """The server's error by its fields; the connection goes on."""

    def __init__(self, fields: Mapping[str, str], command: str) -> None:
        super().__init__(fields.get("M", ""))
        self.fields = fields
        self.command = command


class TextConnection(core.CoreConnection):  # type: ignore[misc]  # pg8000 has no types
    """pg8000 with one round trip for a command, and a limit on what an answer may take."""

    was_asked_for_password = False
    bytes_left = 0

    def handle_AUTHENTICATION_REQUEST(self, data: bytes, context: Any) -> None:  # noqa: N802
        """Note whether the server wants a password."""
        if int.from_bytes(data[:4], "big") in _PASSWORD_REQUESTS:
            if not self.password:
                raise InterfaceError("fe_sendauth: no password supplied")
            self.was_asked_for_password = True
        super().handle_AUTHENTICATION_REQUEST(data, context)

    def handle_ROW_DESCRIPTION(self, data: bytes, context: Any) -> None:  # noqa: N802
        """Ignore it: a row says how many values it has."""

    def handle_DATA_ROW(self, data: bytes, context: Any) -> None:  # noqa: N802
        """Keep a row's texts; OutOfMemory (53200) beyond the limit."""
        row: Texts = []
        at = 2
        for _ in range(int.from_bytes(data[:2], "big")):
            length = int.from_bytes(data[at : at + 4], "big", signed=True)
            at += 4 + max(length, 0)
            row.append(None if length < 0 else data[at - length : at].decode())
        self.bytes_left -= len(data) + _VALUE_BYTES * (len(row) + 1)
        if self.bytes_left < 0:
            raise OutOfMemory(
                "out of memory",
                detail="The answer of a foreign server is larger than the query's memory limit.",
                hint='Lower "fetch_size", or raise "query_memory_limit".',
            )
        context.rows.append(row)

    def run(
        self, command: str, parameters: Texts | None, *, is_parsed: bool = False
    ) -> RemoteAnswer:
        """Run a command, without parameters a text of several. Raises RemoteFault."""
        context = core.Context(command, columns=())
        if parameters is None:
            self.send_QUERY(command)
        else:
            if not is_parsed:
                self._send_message(core.PARSE, b"\0" + command.encode() + b"\0\0\0")
            self._send_message(core.BIND, _bind(parameters))
            self._sock.write(core.EXECUTE_MSG + core.SYNC_MSG)
        self._sock.flush()
        try:
            self.handle_messages(context)
        except DatabaseError as error:
            raise RemoteFault(error.args[0], command) from None
        except InterfaceError:
            if isinstance(context.error, DatabaseError):  # Its last words.
                raise InterfaceError(context.error.args[0].get("M", "")) from None
            raise
        return RemoteAnswer(context.rows, max(0, context.row_count))

    @property
    def has_failed(self) -> bool:
        """Whether its transaction waits for a rollback."""
        return bool(self._transaction_status == core.IN_FAILED_TRANSACTION)

    @property
    def process_id(self) -> int:
        """That of its session at the server."""
        return int.from_bytes((self._backend_key_data or b"")[:4], "big", signed=True)

    @property
    def raw_socket(self) -> socket.socket:
        """The socket, with TLS if that is in use. Between commands pg8000 buffers nothing of it."""
        return cast("socket.socket", self._usock)

    def cancel_request(self) -> bytes:
        """Return what cancels its running command, on another socket."""
        return _CANCEL_REQUEST + bytes(self._backend_key_data or b"")


def _bind(parameters: Texts) -> bytes:
    parts = [b"\0\0\0\0", len(parameters).to_bytes(2, "big")]
    for text in parameters:
        data = b"" if text is None else text.encode()
        parts += ((-1 if text is None else len(data)).to_bytes(4, "big", signed=True), data)
    return b"".join(parts) + b"\0\0"


def connect(
    options: Mapping[str, str], on_socket: Callable[[socket.socket], None]
) -> TextConnection:
    """Log in. ``on_socket`` is given what another thread may shut down to end all waiting."""
    tls = _tls(options)
    plain = open_socket(options, float(_integer(options, "connect_timeout", 0)) or None)
    try:
        on_socket(plain.dup())
        startup = {"client_encoding": "UTF8"}
        if "options" in options:
            startup["options"] = options["options"]
        connection = TextConnection(
            options["user"],
            host=options.get("host") or options.get("hostaddr") or "localhost",
            database=options.get("dbname"),
            password=options.get("password"),
            ssl_context=False if plain.family == socket.AF_UNIX else tls,
            application_name=options["application_name"],
            replication=options.get("replication"),
            startup_params=startup,
            sock=plain,
        )
    except BaseException:
        plain.close()
        raise
    connection.raw_socket.settimeout(None)  # The limit was for logging in.
    return connection


def open_socket(options: Mapping[str, str], seconds: float | None) -> socket.socket:
    """Connect to a server's port, or to its socket in the folder that ``host`` names."""
    host = options.get("hostaddr") or options.get("host") or "localhost"
    port = _integer(options, "port", 5432)
    if host.startswith("/"):
        with contextlib.ExitStack() as undo:
            made = undo.enter_context(socket.socket(socket.AF_UNIX))
            made.settimeout(seconds)
            made.connect(f"{host}/.s.PGSQL.{port}")
            undo.pop_all()
        return made
    keeps_alive = _integer(options, "keepalives", 1)
    tuned = [(option, _integer(options, name, 0)) for name, option in _TCP_OPTIONS.items()]
    made = socket.create_connection((host, port), seconds)
    made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, keeps_alive)
    for option, value in tuned:
        if value > 0 and option is not None:
            made.setsockopt(socket.IPPROTO_TCP, option, value)
    return made


def _integer(options: Mapping[str, str], name: str, default: int) -> int:
    text = options.get(name, "").strip()
    if text and not (text.isdecimal() and int(text) < 1 << (16 if name == "port" else 31)):
        raise InterfaceError(f'invalid integer value "{text}" for connection option "{name}"')
    return int(text) if text else default


def _tls(options: Mapping[str, str]) -> ssl.SSLContext | bool | None:
    """Return pg8000's ``ssl_context``: False is never, None is if the server has it."""
    mode, authority = options.get("sslmode", "prefer"), options.get("sslrootcert")
    if mode not in _SSL_MODES:
        raise InterfaceError(f'invalid sslmode value: "{mode}"')
    if mode == "disable":
        return False
    versions = {name: options.get(f"ssl_{name}_protocol_version") for name in ("min", "max")}
    if mode in ("allow", "prefer") and "sslcert" not in options and not any(versions.values()):
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = mode == "verify-full"
    if authority is not None:
        context.load_verify_locations(authority)
    elif mode.startswith("verify"):
        context.load_default_certs()
    else:
        context.verify_mode = ssl.CERT_NONE
    if "sslcrl" in options:
        context.load_verify_locations(options["sslcrl"])
        context.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
    if "sslcert" in options:
        # With a password OpenSSL never asks the node's terminal for one.
        password = options.get("sslpassword", "")
        context.load_cert_chain(options["sslcert"], options.get("sslkey"), lambda: password)
    for name, version in versions.items():
        if version:
            found = ssl.TLSVersion.__members__.get(version.replace(".", "_"))
            if found is None:
                raise InterfaceError(f'invalid ssl_{name}_protocol_version value: "{version}"')
            setattr(context, f"{name}imum_version", found)
    return context


def fault_text(error: BaseException) -> str:
    """Return why a connection has failed, for a client to read."""
    if isinstance(error, DatabaseError) and isinstance(error.args[0], dict):
        return f"{error.args[0].get('S', 'FATAL')}:  {error.args[0].get('M', '')}"
    if isinstance(error, OSError):
        return error.strerror or str(error)
    text = str(error) or type(error).__name__
    return "server closed the connection unexpectedly" if text == "network error" else text

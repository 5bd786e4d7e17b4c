"""A subscriber's replication connection to its publisher.

It takes SQL and replication commands. A thread does all that blocks.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, TypeVar

from nodedb.runtime.waiter import Interrupts
from nodedb.session.foreign.client import RemoteFault
from nodedb.session.foreign.copy_stream import CopyStream
from nodedb.session.foreign.driver import ConnectionThread
from nodedb.session.foreign.remote import local_error
from sql.catalog.options.conninfo import options_by_host, parse_conninfo
from sql.errors import ConnectionFailure, FeatureNotSupported, ProhibitedSqlStatementAttempted

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from nodedb.session.foreign.client import TextConnection
    from sql.extensions.postgres_fdw.link import Texts

ANSWER_BYTES_MAX: Final = 256 << 20
_DEFAULTS: Final = {
    "connect_timeout": "10",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "keepalives_count": "4",
}
_SET_UP: Final = (
    "SET search_path = ''; SET datestyle = ISO; SET intervalstyle = postgres;"
    " SET extra_float_digits = 3; SET statement_timeout = 0;"
    " SET idle_in_transaction_session_timeout = 0;"
    " SELECT current_setting('server_version_num'), pg_is_in_recovery(),"
    " current_setting('transaction_read_only')"
)
_UNSUPPORTED: Final = ("passfile", "require_auth", "requirepeer", "service", "sslcrldir")
_NEVER_REQUIRED: Final = ("channel_binding", "gssencmode", "sslcertmode")
_Result = TypeVar("_Result")


class Publisher:
    """An open connection. Calls raise the publisher's errors, or 08006 when it is lost."""

    _stream: CopyStream

    def __init__(self, options: Mapping[str, str], interrupts: Interrupts) -> None:
        self.version = 0
        """The publisher's major version of PostgreSQL."""
        self._options = options
        self._interrupts = interrupts
        self._thread = ConnectionThread(options)

    async def log_in(self, *, needs_password: bool) -> None:
        """Connect, and check that the server is of the kind that was asked for."""
        was_asked = await self._do(lambda client: client.was_asked_for_password)
        if needs_password and not was_asked:
            raise ProhibitedSqlStatementAttempted(
                "password is required",
                detail="Non-superuser cannot connect if the server does not request a password.",
                hint="Target server's authentication method must be changed, or set "
                "password_required=false in the subscription parameters.",
            )
        ((version, in_recovery, read_only),) = await self.query(_SET_UP)
        self.version = int(version or 0) // 10_000
        role = "standby" if in_recovery == "t" else "primary"
        mode = "read-only" if read_only == "on" else "read-write"
        wanted = self._options.get("target_session_attrs", "any")
        if wanted not in ("any", "prefer-standby", role, mode):
            raise ConnectionFailure(f'server does not match target_session_attrs "{wanted}"')

    async def query(self, command: str) -> list[Texts]:
        """Run a command and return its rows as texts."""

        def run(client: TextConnection) -> list[Texts]:
            client.bytes_left = ANSWER_BYTES_MAX
            return client.run(command, None).rows

        return await self._do(run)

    async def begin_stream(self, command: str) -> None:
        """Send COPY TO STDOUT or START_REPLICATION. If it is refused, ``receive`` raises that."""
        self._stream = await self._do(lambda client: CopyStream(client, command))

    async def receive(self, seconds: float) -> list[bytes] | None:
        """Return the stream's next messages, [] after so long a silence, and None at its end."""
        if self._stream.has_ended:
            return None
        self._interrupts.check()
        # The wait is short. Interrupting it would log a cancelled command at the publisher.
        messages = await self._do(lambda _: self._stream.receive(seconds), Interrupts())
        self._interrupts.check()
        return messages

    def send(self, data: bytes) -> None:
        """Queue a message for the stream. If it cannot be sent, the next ``receive`` fails."""
        self._thread.queue(lambda _: self._stream.send(data))

    def close(self) -> None:
        """Disconnect, without waiting."""
        self._thread.close()

    async def _do(
        self, call: Callable[[TextConnection], _Result], interrupts: Interrupts | None = None
    ) -> _Result:
        try:
            return await self._thread.do(call, interrupts or self._interrupts)
        except RemoteFault as fault:
            raise local_error(fault) from None


async def connect_publisher(
    conninfo: str,
    interrupts: Interrupts,
    *,
    application_name: str,
    user: str,
    needs_password: bool,
    first_host: int = 0,
) -> Publisher:
    """Return a connection to the first host that accepts one, counting from ``first_host``.

    The connection string may override ``application_name`` and ``user``. With ``needs_password``
    nothing but a password may log the user in (2F003). Raises 08006 if no host accepts.
    """
    given = parse_conninfo(conninfo)
    _check_options(given, needs_password=needs_password)
    names = {"application_name": application_name, "user": user}
    hosts = options_by_host(_DEFAULTS | names | given | {"replication": "database"})
    first_host %= len(hosts)
    reasons = []
    for options in hosts[first_host:] + hosts[:first_host]:
        publisher = Publisher(options, interrupts)
        try:
            await publisher.log_in(needs_password=needs_password)
        except BaseException as error:
            publisher.close()
            if not isinstance(error, ConnectionFailure):
                raise
            host = options["host"] or options["hostaddr"] or "localhost"
            server = f'server at "{host}", port {options["port"] or 5432}'
            reasons.append(f"connection to {server} failed: {error.message}")
        else:
            return publisher
    raise ConnectionFailure("could not connect to the publisher: " + "\n".join(reasons))


def _check_options(options: Mapping[str, str], *, needs_password: bool) -> None:
    """Refuse options that cannot be honored, and the use of the node's keys by ordinary roles."""
    for name, value in options.items():
        if name in _UNSUPPORTED or (name in _NEVER_REQUIRED and value == "require"):
            raise FeatureNotSupported(f'connection option "{name}={value}" is not supported')
    if needs_password and "password" not in options:
        raise ProhibitedSqlStatementAttempted(
            "password is required",
            detail="Non-superusers must provide a password in the connection string.",
        )
    if needs_password and options.keys() & {"sslcert", "sslkey"}:
        raise ProhibitedSqlStatementAttempted("sslcert and sslkey are superuser-only")

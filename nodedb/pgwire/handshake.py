"""From the first byte to a session: TLS request, startup message, authentication.

Order of checks, as a client sees it: TLS, startup message, the connection limit, the rule for this
client (``nodedb.runtime.config.hba``), its certificate, its password, may the role log in, does the
database exist. So nothing about roles and databases leaks to those without the password.

Source: PostgreSQL docs, "Message Flow" (Start-up, SASL Authentication, SSL Session Encryption).
"""

import dataclasses
from collections.abc import Callable

from nodedb.pgwire.connection import Connection
from nodedb.pgwire.login.auth import ScramServer, password_failed
from nodedb.pgwire.login.logins import LoginFailures
from nodedb.pgwire.login.startup import (
    CancelRequest,
    DirectTls,
    GssEncRequest,
    SslRequest,
    StartupMessage,
)
from nodedb.pgwire.login.tls import ALPN_NAME, TlsChannel
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.pgwire.wire import ClientWire
from nodedb.runtime.config.hba import HbaRule, find_rule
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.api import Credential, FrontEndSession, SessionFactory
from sql.errors import InvalidAuthorizationSpecification, ProtocolViolation, SqlError

# A client must not make the node buffer much before its password is checked.
_AUTHENTICATION_BYTES_MAX = 10_000


@dataclasses.dataclass(slots=True, kw_only=True)
class Door:
    """What the handshake of one connection needs besides the connection.

    ``start_tls`` is None where TLS is off; otherwise it completes when the handshake is done. It
    takes the bytes with which the client has begun TLS by itself, and without any it answers ``S``.
    ``admit`` raises TooManyConnections (53300) or CannotConnectNow (57P03).
    ``nonce`` is fresh printable ASCII without comma. ``on_startup`` is called when the startup
    message is there, ``on_authenticated`` when the session is open.
    """

    factory: SessionFactory
    peer: str
    server_address: str
    is_trusted: bool
    nonce: str
    mock_secret: bytes
    start_tls: Callable[[bytes], Waiter[TlsChannel]] | None
    admit: Callable[[], None]
    on_startup: Callable[[], None]
    on_authenticated: Callable[[], None]
    failures: LoginFailures = dataclasses.field(default_factory=LoginFailures)
    tls: TlsChannel | None = None
    _stage: str = "protocol"
    _log_detail: str = ""

    async def open(self, connection: Connection) -> FrontEndSession:
        """Authenticate the client and open its session.

        Raises FatalError, or ConnectionLost if the client is to get no message.
        """
        wire, startup = connection.wire, None
        try:
            startup = await self._startup_message(wire)
            self.on_startup()
            wire.start_messages(_AUTHENTICATION_BYTES_MAX)
            session = await self._open(wire, startup)
        except (FatalError, SqlError) as error:
            fatal = error if isinstance(error, FatalError) else FatalError(error)
            self.failures.note(
                self._stage,
                fatal.error.message,
                peer=self.peer,
                user="" if startup is None else startup.user,
                database="" if startup is None else startup.database,
                sqlstate=fatal.error.sqlstate,
                detail=self._log_detail,
            )
            if fatal is error:
                raise
            raise fatal from error
        self.on_authenticated()
        if "replication" in startup.parameters:
            from nodedb.pgwire import replication  # noqa: PLC0415  few nodes ever need it

            connection.run_command = replication.ReplicationCommands(connection, session).run
        wire.decoder.message_bytes_max = wire.settings.message_bytes_max
        for name, value in session.reported_parameters():
            backend.parameter_status(wire.out, name, value)
        backend.backend_key_data(wire.out, session.process_id, session.secret_key, session.key_tail)
        return session

    async def _open(self, wire: ClientWire, startup: StartupMessage) -> FrontEndSession:
        self.admit()
        if startup.must_negotiate:
            backend.negotiate_protocol_version(
                wire.out, startup.minor_version, startup.unrecognized
            )
        system_user = await self._authenticate(wire, startup)
        self._stage = "session"
        return self.factory.open_session(
            user=startup.user,
            database=startup.database,
            parameters=startup.parameters,
            peer=self.peer,
            server_address=self.server_address,
            tls=self.tls is not None,
            has_long_key=startup.takes_long_key,
            system_user=system_user,
        )

    async def _startup_message(self, wire: ClientWire) -> StartupMessage:
        decoder = wire.startup_decoder
        while True:
            request = decoder.next_request()
            match request:
                case None:
                    await wire.wait_input()
                case StartupMessage():
                    return request
                case DirectTls(hello):
                    await self._accept_direct_tls(hello)
                case SslRequest() if self.start_tls is not None and self.tls is None:
                    if decoder.buffered_bytes:
                        raise _unencrypted_data()
                    wire.flush()
                    self.tls = await self.start_tls(b"")
                case SslRequest() | GssEncRequest():
                    wire.out += b"N"
                case CancelRequest(process_id, secret_key, key_tail):
                    self.factory.cancel(process_id, secret_key, key_tail)
                    raise ConnectionLost("cancel request served")

    async def _accept_direct_tls(self, hello: bytes) -> None:
        """Finish TLS that the client has begun. Raises ConnectionLost.

        Only ALPN shows that the client means this protocol, and is not a misdirected browser.
        """
        refusal = "direct SSL connection rejected: SSL is off"
        if self.start_tls is not None:
            self.tls = await self.start_tls(hello)
            if self.tls.application_protocol == ALPN_NAME:
                return
            refusal = f'received direct SSL connection request without ALPN protocol "{ALPN_NAME}"'
        self.failures.note("tls", refusal, peer=self.peer)
        raise ConnectionLost(refusal)

    async def _authenticate(self, wire: ClientWire, startup: StartupMessage) -> str:
        """Have the client prove its role; returns what SYSTEM_USER says."""
        role, system_user = startup.user, ""
        credential = self.factory.credential(role)
        is_proved = self.is_trusted
        if not is_proved:
            rule = self._rule(wire, startup)
            if rule.client_certificate:
                self._stage = "certificate"
                if self.tls is None or not self.tls.client_certificate:
                    raise InvalidAuthorizationSpecification(
                        "connection requires a valid client certificate"
                    )
            if rule.method == "cert":
                self._check_name(role, f'certificate authentication failed for user "{role}"')
                is_proved, system_user = True, f"cert:CN={role}"
            else:
                self._stage = "password"
                await self._check_password(wire, role, credential)
                system_user = f"scram-sha-256:{role}"
                if rule.client_certificate == "verify-full":
                    self._stage = "certificate"
                    self._check_name(role, password_failed(role).message)
        self._stage = "role"
        if is_proved and credential is None:
            raise InvalidAuthorizationSpecification(f'role "{role}" does not exist')
        if credential is None or not credential.may_login:
            raise InvalidAuthorizationSpecification(f'role "{role}" is not permitted to log in')
        wire.out += backend.AUTHENTICATION_OK
        return system_user

    def _rule(self, wire: ClientWire, startup: StartupMessage) -> HbaRule:
        """Return the rule for this client. Raises InvalidAuthorizationSpecification."""
        self._stage = "rule"
        user, database, is_tls = startup.user, startup.database, self.tls is not None
        host = self.peer.rpartition(":")[0]
        rule = find_rule(
            wire.settings.hba, is_tls=is_tls, database=database, user=user, address=host
        )
        who = (
            f'for host "{host}", user "{user}", database "{database}", '
            f"{'SSL encryption' if is_tls else 'no encryption'}"
        )
        if rule is None:
            raise InvalidAuthorizationSpecification(f"no pg_hba.conf entry {who}")
        self._log_detail = f'Connection matched rule "{rule.text}"'
        if rule.method == "reject":
            raise InvalidAuthorizationSpecification(f"pg_hba.conf rejects connection {who}")
        return rule

    def _check_name(self, role: str, refusal: str) -> None:
        """Compare the certificate's common name and the role. Raises what the client is told."""
        assert self.tls is not None
        name = self.tls.client_name
        if name != role:
            self._explain(
                f"provided user name ({role}) and authenticated user name ({name}) do not match."
                if name
                else "client certificate contains no user name."
            )
            raise InvalidAuthorizationSpecification(refusal)

    async def _check_password(
        self, wire: ClientWire, role: str, credential: Credential | None
    ) -> None:
        secret = "" if credential is None else credential.scram_secret
        scram = ScramServer(
            role,
            secret,
            nonce=self.nonce,
            mock_secret=self.mock_secret,
            channel_binding=b"" if self.tls is None else self.tls.binding,
        )
        backend.authentication_sasl(wire.out, scram.mechanisms())
        challenge = scram.start(await self._sasl_body(wire))
        if not challenge:
            backend.authentication_sasl_continue(wire.out, b"")
            challenge = scram.begin(await self._sasl_body(wire))
        backend.authentication_sasl_continue(wire.out, challenge)
        answer = await self._sasl_body(wire)
        if credential is None:
            self._explain(f'Role "{role}" does not exist.')
        elif credential.is_expired:
            self._explain(f'User "{role}" has an expired password.')
        elif not secret:
            self._explain(f'User "{role}" has no password assigned.')
        elif scram.is_doomed:
            self._explain(f'User "{role}" does not have a valid SCRAM secret.')
        backend.authentication_sasl_final(wire.out, scram.finish(answer))

    def _explain(self, sentence: str) -> None:
        """Add a detail that is logged but not sent to the client."""
        self._log_detail = f"{sentence} {self._log_detail}"

    async def _sasl_body(self, wire: ClientWire) -> bytes:
        message = await wire.next_message()
        if isinstance(message, m.Terminate):
            raise ConnectionLost("terminated")
        if not isinstance(message, m.PasswordMessage):
            raise ProtocolViolation(
                f"expected SASL response, got message type {wire.decoder.last_tag}"
            )
        return message.body


def _unencrypted_data() -> FatalError:
    # Bytes sent before TLS may be an attacker's; processed later they would count as encrypted.
    return FatalError(
        ProtocolViolation(
            "received unencrypted data after SSL request",
            detail="This could be either a client-software bug or evidence of an attempted"
            " man-in-the-middle attack.",
        )
    )

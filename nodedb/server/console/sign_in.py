"""Signing in to the console: SCRAM between browser and node, and session cookies.

The browser runs the client's side of SCRAM-SHA-256, so that no password crosses the wire, TLS or
not; the server's side is ``nodedb.pgwire.login.auth``. A visitor who knew the password gets a
random cookie. What it stands for is forgotten after ``IDLE_SECONDS`` without a request, after
``LIFETIME_SECONDS`` in any case, when the role's password or its right to log in changes, and when
the node ends.

Everything is bounded: exchanges that were begun, visitors, and the addresses whose attempts are
counted. The oldest goes first.
"""

from __future__ import annotations

import asyncio
import dataclasses
import hmac
import ipaddress
import secrets
from typing import TYPE_CHECKING, Any, Final

from nodedb.pgwire.login.auth import (
    SCRAM_SHA_256,
    ScramSecret,
    ScramServer,
    make_scram_secret,
    mock_scram_secret,
    parse_scram_secret,
    password_failed,
)
from nodedb.pgwire.login.startup import NAME_BYTES_MAX
from nodedb.pgwire.messages.errors import FatalError
from nodedb.server.http.proofs import is_role_proof

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock
    from nodedb.session.context.api import SessionFactory

IDLE_SECONDS: Final = 30 * 60.0
LIFETIME_SECONDS: Final = 12 * 3600.0
EXCHANGE_SECONDS: Final = 30.0
ATTEMPTS_MAX: Final = 10
ATTEMPTS_SECONDS: Final = 60.0
VISITORS_MAX: Final = 256
EXCHANGES_MAX: Final = 64
ADDRESSES_MAX: Final = 1024
_TOKEN_BYTES: Final = 32


class SignInRefused(Exception):
    """The password is wrong, the role may not log in, or the exchange makes no sense."""


class TooManyAttempts(Exception):
    """An address has failed too often; ``seconds`` until it may try again."""

    def __init__(self, seconds: float) -> None:
        super().__init__("too many attempts to sign in, try again later")
        self.seconds = seconds


@dataclasses.dataclass(slots=True)
class Visitor:
    """A visitor who may see what ``role`` may see.

    ``proof`` has to come with each request that changes something: another site's page cannot
    know it. ``secret`` is the role's SCRAM secret at the time of the sign-in.
    """

    role: str
    proof: str
    secret: str = ""
    began: float = 0.0
    seen: float = 0.0


@dataclasses.dataclass(slots=True)
class _Exchange:
    role: str
    secret: str
    may_login: bool
    scram: ScramServer
    address: str
    began: float


class SignIns:
    """The visitors of one node."""

    def __init__(
        self,
        factory: SessionFactory,
        clock: Clock,
        mock_secret: bytes,
        check_rules: Callable[[str, str], str] = lambda _role, _address: "",
    ) -> None:
        """``mock_secret`` is the SQL port's: both show one salt for a role that is not there.

        ``check_rules`` says why a role may not log in from an address, "" if it may.
        """
        self._check_rules = check_rules
        self._factory = factory
        self._now = clock.monotonic
        self._mock_secret = mock_secret
        self._visitors: dict[str, Visitor] = {}
        self._exchanges: dict[str, _Exchange] = {}
        self._attempts: dict[str, tuple[float, int]] = {}

    def begin(self, address: str, role: str, client_first: str) -> tuple[str, str]:
        """Take the client's first message; return the exchange's name and the server's first.

        Raises SignInRefused, TooManyAttempts. It counts as an attempt until it has succeeded.
        """
        self._admit(address, role)
        role = role.encode()[:NAME_BYTES_MAX].decode(errors="ignore")
        credential = self._factory.credential(role)
        secret = "" if credential is None else credential.scram_secret
        scram = ScramServer(
            role, secret, nonce=secrets.token_urlsafe(18), mock_secret=self._mock_secret
        )
        data = client_first.encode()
        head = SCRAM_SHA_256.encode() + b"\0" + len(data).to_bytes(4, "big")
        try:
            challenge = scram.start(head + data)
        except FatalError as error:
            raise SignInRefused(error.error.message) from None
        name = secrets.token_urlsafe(_TOKEN_BYTES)
        _make_room(self._exchanges, EXCHANGES_MAX)
        may_login = credential is not None and credential.may_login
        self._exchanges[name] = _Exchange(role, secret, may_login, scram, address, self._now())
        return name, challenge.decode()

    def finish(self, address: str, name: str, client_final: str) -> tuple[str, str]:
        """Take the client's proof; return the cookie's value and the server's own proof.

        Raises SignInRefused.
        """
        exchange = self._exchanges.pop(name, None)
        now = self._now()
        if (
            exchange is None
            or exchange.address != address
            or now - exchange.began > EXCHANGE_SECONDS
        ):
            raise SignInRefused("signing in took too long, try again")
        try:
            signature = exchange.scram.finish(client_final.encode())
        except FatalError as error:
            raise SignInRefused(error.error.message) from None
        if not exchange.may_login:
            raise SignInRefused(f'role "{exchange.role}" is not permitted to log in')
        self._attempts.pop(_network(address), None)
        token = secrets.token_urlsafe(_TOKEN_BYTES)
        _make_room(self._visitors, VISITORS_MAX)
        proof = secrets.token_urlsafe(_TOKEN_BYTES)
        self._visitors[token] = Visitor(exchange.role, proof, exchange.secret, now, now)
        return token, signature.decode()

    async def check_password(self, address: str, role: str, password: str) -> None:
        """Check a password that was sent as it is. Raises SignInRefused, TooManyAttempts."""
        self._admit(address, role)
        expected = self.secret(role)
        # The author of the secret chose how long this takes.
        made = await asyncio.to_thread(
            make_scram_secret, password, expected.salt, expected.iterations
        )
        parsed = parse_scram_secret(made)
        assert parsed is not None
        is_right = hmac.compare_digest(parsed.stored_key, expected.stored_key)
        self._settle(address, role, is_right=is_right)

    def check_proof(self, address: str, role: str, proven: bytes, proof: str) -> None:
        """Check a proof that a client knows the password. Raises as ``check_password``."""
        self._admit(address, role)
        is_right = is_role_proof(proof, self.secret(role).stored_key, proven)
        self._settle(address, role, is_right=is_right)

    def secret(self, role: str) -> ScramSecret:
        """Return a role's secret; one that no password fits if it has none, or is not there."""
        credential = self._factory.credential(role)
        found = parse_scram_secret("" if credential is None else credential.scram_secret)
        return found or mock_scram_secret(role, self._mock_secret)

    def _settle(self, address: str, role: str, *, is_right: bool) -> None:
        credential = self._factory.credential(role)
        if credential is None or not is_right:
            raise SignInRefused(password_failed(role).message)
        if not credential.may_login:
            raise SignInRefused(f'role "{role}" is not permitted to log in')
        self._attempts.pop(_network(address), None)

    def find(self, token: str) -> Visitor | None:
        """Return whom a cookie stands for, None if it stands for nobody any more."""
        visitor = self._visitors.get(token)
        if visitor is None:
            return None
        now = self._now()
        credential = self._factory.credential(visitor.role)
        if (
            now - visitor.seen > IDLE_SECONDS
            or now - visitor.began > LIFETIME_SECONDS
            or credential is None
            or not credential.may_login
            or credential.scram_secret != visitor.secret
        ):
            del self._visitors[token]
            return None
        visitor.seen = now
        return visitor

    def end(self, token: str) -> None:
        """Sign out."""
        self._visitors.pop(token, None)

    def _admit(self, address: str, role: str) -> None:
        """Admit a sign-in attempt. Raises SignInRefused, TooManyAttempts."""
        self._count_attempt(address)
        reason = self._check_rules(role, address)
        if reason:
            raise SignInRefused(reason)

    def _count_attempt(self, address: str) -> None:
        network, now = _network(address), self._now()
        began, count = self._attempts.get(network, (now, 0))
        if now - began >= ATTEMPTS_SECONDS:
            began, count = now, 0
        if count >= ATTEMPTS_MAX:
            raise TooManyAttempts(ATTEMPTS_SECONDS - (now - began))
        if network not in self._attempts:
            _make_room(self._attempts, ADDRESSES_MAX)
        self._attempts[network] = began, count + 1


def _network(address: str) -> str:
    """Return what one party is sure to have: an IPv4 address, or the /64 of an IPv6 one."""
    try:
        parsed = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:
        return address
    if isinstance(parsed, ipaddress.IPv4Address):
        return str(parsed)
    return str(ipaddress.ip_network((parsed, 64), strict=False))


def _make_room(kept: dict[str, Any], size_max: int) -> None:
    while len(kept) >= size_max:
        del kept[next(iter(kept))]

"""Asks a node's HTTP port.

No secret is ever sent to the server. A node that requires authentication says so, and how
that can be shown: by its admin socket, which the file system guards, or by a proof that one knows
the admin token or a superuser's password (``nodedb.server.http.proofs``).
"""

from __future__ import annotations

import functools
import getpass
import http.client
import json
import os
import sys
import urllib.parse
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.cli.failure import CommandFailed
from nodedb.runtime.system.sockets import listening_accounts, peer_account
from nodedb.server.http import admin_socket, proofs

if TYPE_CHECKING:
    import socket
    from pathlib import Path

_TIMEOUT_SECONDS: Final = 10.0
_REFUSED: Final = 403


class Unreachable(Exception):
    """No HTTP answer; the message says from where and why."""


class HttpAnswer(NamedTuple):
    """Status and JSON body; a body that is no JSON object is {"error": text}."""

    status: int
    body: dict[str, Any]


class _Request(NamedTuple):
    method: str
    path: str
    data: bytes | None
    headers: dict[str, str]


class _SocketConnection(http.client.HTTPConnection):
    """A connection that is there already."""

    def __init__(self, channel: socket.socket) -> None:
        super().__init__("localhost")
        self.sock = channel


class HttpCredentials(NamedTuple):
    """Credentials for nodes that require them: the admin token, or a superuser's."""

    token: str = ""
    user: str = ""


def ask(
    url: str,
    path: str,
    *,
    method: str = "GET",
    body: object = None,
    identity: HttpCredentials = HttpCredentials(),  # noqa: B008  immutable
) -> HttpAnswer:
    """Send one request; where a node wants to know who asks, show it.

    Raises Unreachable; ValueError for a URL that is none.
    """
    parts = urllib.parse.urlsplit(url)
    if parts.scheme not in {"http", "https"} or not parts.hostname:
        raise ValueError(f"{url!r}: expected http://host:port")
    data = None if body is None else json.dumps(body).encode()
    headers = {"Accept": "application/json", "Connection": "close"}
    if identity.user:
        name = proofs.encode_name(identity.user)
        headers["Authorization"] = f"{proofs.ROLE_SCHEME} {name}"
    request = _Request(method, path, data, headers)
    answer = _send(_connection(parts), request, url)
    challenge = answer.body.get("challenge")
    if answer.status != _REFUSED or not isinstance(challenge, str):
        return answer
    channel = _operators_channel(parts, answer.body.get("admin_socket"))
    if channel is not None:
        return _send(_SocketConnection(channel), request, url)
    proven = proofs.message(challenge, method, path, data or b"")
    if identity.user:
        proof = _role_proof(identity.user, answer.body, proven)
        headers["Authorization"] += f":{challenge}:{proof}"
    elif identity.token:
        proof = proofs.token_proof(identity.token, proven)
        headers["Authorization"] = f"{proofs.PROOF_SCHEME} {challenge}:{proof}"
    else:
        return answer
    return _send(_connection(parts), request, url)


def ask_in_store(store: Path, path: str) -> HttpAnswer:
    """Ask the node that has a store open, through its admin socket. Raises Unreachable."""
    place = admin_socket.path_in(str(store))
    try:
        channel = admin_socket.connect(place, _TIMEOUT_SECONDS)
    except OSError as error:
        raise Unreachable(f"{place}: {error.strerror or error}") from error
    request = _Request("GET", path, None, {"Accept": "application/json", "Connection": "close"})
    return _send(_SocketConnection(channel), request, place)


def _role_proof(user: str, refusal: dict[str, Any], proven: bytes) -> str:
    from nodedb.pgwire.login.auth import saslprep  # noqa: PLC0415  for passwords only

    salt, iterations = refusal.get("salt"), refusal.get("iterations")
    if not isinstance(salt, str) or not isinstance(iterations, int):
        raise CommandFailed(f"no role can log in there: {refusal.get('error')}")
    if iterations < proofs.ITERATIONS_MIN:
        raise CommandFailed("the server asks for too weak a proof of the password")
    return proofs.role_proof(saslprep(_password(user)), bytes.fromhex(salt), iterations, proven)


@functools.cache
def _password(user: str) -> str:
    given = os.environ.get("PGPASSWORD")
    if given is not None:
        return given
    if sys.stdin.isatty():
        return getpass.getpass(f"Password for {user}: ")
    raise CommandFailed(f'give the password of "{user}" in PGPASSWORD')


def _connection(parts: urllib.parse.SplitResult) -> http.client.HTTPConnection:
    assert parts.hostname is not None
    is_plain = parts.scheme == "http"
    connection_type = http.client.HTTPConnection if is_plain else http.client.HTTPSConnection
    return connection_type(parts.hostname, parts.port, timeout=_TIMEOUT_SECONDS)


def _send(connection: http.client.HTTPConnection, request: _Request, url: str) -> HttpAnswer:
    try:
        connection.request(request.method, request.path, request.data, request.headers)
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
        raise Unreachable(f"{url}: {reason}") from error
    finally:
        connection.close()
    try:
        decoded = json.loads(text)
    except ValueError:
        decoded = text
    return HttpAnswer(response.status, decoded if isinstance(decoded, dict) else {"error": text})


# The node on this machine


def _operators_channel(parts: urllib.parse.SplitResult, path: object) -> socket.socket | None:
    """Connect to the admin socket that a node named; None if this account may not, or should not.

    Any account may listen at a port and name any path. So the account at the other end must be the
    one that listens at the port, as the kernel knows both, and one that we take orders' answers
    from: our own, or any account's if we are root. Where the kernel does not tell, the answer is
    None.
    """
    if not isinstance(path, str):
        return None
    try:
        channel = admin_socket.connect(path, _TIMEOUT_SECONDS)
    except (OSError, ValueError):
        return None
    account = peer_account(channel)
    port = parts.port or http.client.HTTP_PORT
    if os.geteuid() in {0, account} and listening_accounts(port) == {account}:
        return channel
    channel.close()
    return None

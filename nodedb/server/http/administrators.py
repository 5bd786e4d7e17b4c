"""Decides which clients may administer and inspect a node over HTTP.

* Accounts that may connect to the admin socket: the account that runs the node, and root.
* A client that shows ``http_admin_token``, or proves to know it, or logs in as a superuser.
* On a node that trusts programs of its machine (``--insecure``), those.

A page in a browser may not, whatever its browser adds to the request, unless it is the node's own.
"""

from __future__ import annotations

import base64
import binascii
import hmac
import socket
from typing import TYPE_CHECKING, Any, Final

from nodedb.server.http import access, proofs

if TYPE_CHECKING:
    from collections.abc import Callable

    from aiohttp import web

    from nodedb.server.http.services import HttpServices

WHO_MAY: Final = (
    "this needs the account that runs the node, or root, on the node's machine; others give the"
    " token of the setting http_admin_token (--admin-token-file FILE), or a superuser with their"
    " password (--user NAME)"
)
_NOT_IT: Final = "this is not the token of http_admin_token"


class Administrators:
    """Tells one node's administrators from others."""

    def __init__(self, services: HttpServices, now: Callable[[], float]) -> None:
        self._services = services
        self._challenges = proofs.Challenges(now)

    async def refuse(self, request: web.Request) -> dict[str, Any] | None:
        """Return why a request may not administer the node, as JSON; None if it may.

        Its body has been read.
        """
        if is_by_socket(request):
            return None
        headers = request.headers
        if self._services.trusts_this_machine and access.is_local_request(request.remote, headers):
            return None
        if not access.is_own_page(request.headers.get("Host", ""), headers):
            return {"error": "this is not for pages of other sites"}
        reason = await self._check(request, headers.get("Authorization", ""))
        if not reason:
            return None
        if (
            self._services.trusts_this_machine
            and access.is_from_here(request.remote, headers)
            and not access.is_unmistakable(headers.get("Host", ""))
        ):
            reason = (
                f"ask for 127.0.0.1 or localhost, since names may be a web page's; else {reason}"
            )
        refusal: dict[str, Any] = {"error": reason, "challenge": self._challenges.new()}
        refusal |= self._salt(headers.get("Authorization", ""))
        if self._services.admin_socket and access.is_from_here(request.remote, headers):
            refusal["admin_socket"] = self._services.admin_socket
        return refusal

    async def _check(self, request: web.Request, authorization: str) -> str:
        """Return what is wrong with what a request shows of itself, "" for nothing."""
        scheme, _, given = authorization.partition(" ")
        given = given.strip()
        token = self._services.admin_token()
        match scheme.lower():
            case "bearer" if token:
                return "" if access.shows_token(authorization, token) else _NOT_IT
            case "proof" if token:
                challenge, _, proof = given.partition(":")
                expected = proofs.token_proof(token, await _proven(request, challenge))
                is_right = hmac.compare_digest(proof.encode(), expected.encode())
                return self._spend(challenge, "" if is_right else _NOT_IT)
            case "bearer" | "proof":
                return f"this node has no http_admin_token: {WHO_MAY}"
            case "basic" | "scram" if self._services.logins is None:
                return "no role can log in yet"
            case "basic":
                return await self._log_in(request.remote or "", given)
            case "scram":
                return await self._log_in_by_proof(request, given)
            case _:
                return WHO_MAY

    def _spend(self, challenge: str, refusal: str) -> str:
        """Return the refusal, or another one if the challenge cannot be answered any more."""
        if not self._challenges.is_open(challenge):
            return "this took too long, or was sent twice: try again"
        if not refusal:
            self._challenges.spend(challenge)
        return refusal

    async def _log_in(self, address: str, given: str) -> str:
        name, separator, password = _decoded(given).partition(":")
        if not separator:
            return "expected Basic with a name and a password"
        assert self._services.logins is not None
        return await self._services.logins.check_password(address, name, password)

    async def _log_in_by_proof(self, request: web.Request, given: str) -> str:
        encoded, _, answer = given.partition(":")
        challenge, _, proof = answer.partition(":")
        if not proof:
            return WHO_MAY
        assert self._services.logins is not None
        proven = await _proven(request, challenge)
        return self._spend(
            challenge,
            self._services.logins.check_proof(
                request.remote or "", _decoded(encoded), proven, proof
            ),
        )

    def _salt(self, authorization: str) -> dict[str, Any]:
        """Return what a role's proof is made with, for a request that names one."""
        scheme, _, given = authorization.partition(" ")
        if scheme != proofs.ROLE_SCHEME or self._services.logins is None:
            return {}
        salt, iterations = self._services.logins.salt(_decoded(given.partition(":")[0]))
        return {"salt": salt.hex(), "iterations": iterations}


async def _proven(request: web.Request, challenge: str) -> bytes:
    return proofs.message(challenge, request.method, request.raw_path, await request.read())


def _decoded(text: str) -> str:
    try:
        return base64.b64decode(text, validate=True).decode()
    except (binascii.Error, UnicodeDecodeError):
        return ""


def is_by_socket(request: web.Request) -> bool:
    """Tell whether a request came by the admin socket."""
    if request.transport is None:
        return False
    return bool(request.transport.get_extra_info("socket").family == socket.AF_UNIX)

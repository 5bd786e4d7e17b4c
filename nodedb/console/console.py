"""The console's paths at the HTTP port; ``docs/console.md`` lists them.

Pages and their files are for everybody: they hold nothing. All data come from ``/console/api``, to
whoever is signed in (``nodedb.console.visits``), as answers of SQL statements that run as that role
(``nodedb.console.sections``). Streams are server-sent events. A watcher holds a piece of one
section at most, and is let go when it has not taken that for ``WRITE_SECONDS``.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING, Any, Final

import msgspec
from aiohttp import web

from nodedb.console import rules, visits
from nodedb.console.actions import ACTIONS, statement_of
from nodedb.console.client import ClientUsage, ConsoleClient, StatementFailed
from nodedb.console.direct import MARK
from nodedb.console.feed import Feed
from nodedb.console.files import DOCUMENT, PAGES, files
from nodedb.console.plans import plan_of
from nodedb.console.sections import SECTIONS
from nodedb.console.sign_in import SignInRefused, SignIns, TooManyAttempts, Visitor
from nodedb.console.superusers import Superusers
from nodedb.http import health
from nodedb.http.services import TokenRefused
from sql.catalog.descriptor import Database
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.clock import Clock
    from nodedb.console.client import StatementAnswer
    from nodedb.console.sections import Section
    from nodedb.http.services import HttpServices
    from nodedb.pgwire.driver import PgWireServer
    from nodedb.session.manager import SessionManager

    Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

SECTION_SECONDS: Final = 4.0
"""A minority waits longer for a leader, but the page must not."""
ACTION_SECONDS: Final = 20.0
TICK_SECONDS: Final = 1.0
WRITE_SECONDS: Final = 20.0
STREAMS_MAX: Final = 32
TOKEN_SECONDS: Final = 3600.0
DATABASE: Final = "nodedb"
SUPERUSER_ID: Final = 10
"""Who a visitor of a trusted network is: the role that every store begins with."""
HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self';"
        " connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}


class ConsoleRefusal(Exception):
    """Ends a request with a status and a sentence."""

    def __init__(self, status: int, reason: str, headers: dict[str, str] | None = None) -> None:
        super().__init__(reason)
        self.status = status
        self.headers = headers


class Console:
    """The console of one node; ``install`` before the HTTP port starts, ``open`` when SQL runs."""

    def __init__(self, services: HttpServices, clock: Clock) -> None:
        self._services = services
        self._clock = clock
        self._proof = secrets.token_urlsafe(32)
        """What visitors without a cookie prove themselves by."""
        self._usage = ClientUsage()
        self._streams = 0
        self._is_open = False
        self._is_ending = asyncio.Event()
        self._sessions: SessionManager
        self._sql: PgWireServer
        self._sign_ins: SignIns
        self._feed: Feed

    def open(self, sessions: SessionManager, sql: PgWireServer) -> None:
        """Serve from now on."""
        self._sessions = sessions
        self._sql = sql
        self._sign_ins = SignIns(sessions, self._clock, sql.mock_secret, self._check_rules)
        self._feed = Feed(self._ask_section, self._clock)
        self._services.logins = Superusers(self._sign_ins, self._is_superuser, self._note_failure)
        self._is_open = True

    def install(self, application: web.Application) -> None:
        """Add the paths, their headers, and the end of the streams."""
        routes: tuple[tuple[str, str, Handler], ...] = (
            ("GET", "/", self._home),
            ("GET", "/console", self._home),
            ("GET", "/console/", self._page),
            ("GET", "/console/{page}", self._page),
            ("GET", "/console/static/{digest}/{name}", self._file),
            ("GET", "/console/api/visitor", self._visitor),
            ("POST", "/console/api/sign-in", self._begin_sign_in),
            ("POST", "/console/api/sign-in/proof", self._finish_sign_in),
            ("POST", "/console/api/sign-out", self._sign_out),
            ("GET", "/console/api/sections/{name}", self._section),
            ("GET", "/console/api/stream", self._stream),
            ("GET", "/console/api/plan/{statement}", self._plan),
            ("GET", "/console/api/join", self._join),
            ("POST", "/console/api/actions/{action}", self._act),
        )
        for method, path, handler in routes:
            application.router.add_route(method, path, self._answering(handler))
        application.on_response_prepare.append(self._prepare)
        application.on_shutdown.append(self._end_streams)

    def _answering(self, handler: Handler) -> Handler:
        """Return a handler that answers where the given one refuses."""

        async def answer(request: web.Request) -> web.StreamResponse:
            try:
                if not self._is_open:  # The node was told to stop before it had started.
                    raise ConsoleRefusal(503, "the node does not serve")
                return await handler(request)
            except ConsoleRefusal as error:
                response = _json({"error": str(error)})
                response.set_status(error.status)
                response.headers.update(error.headers or {})
                return response

        return answer

    async def _prepare(self, request: web.Request, response: web.StreamResponse) -> None:
        if request.path == "/console" or request.path.startswith("/console/"):
            for name, value in HEADERS.items():
                response.headers.setdefault(name, value)

    async def _end_streams(self, application: web.Application) -> None:
        del application
        self._is_ending.set()

    # Pages

    async def _home(self, request: web.Request) -> web.Response:
        del request
        raise web.HTTPFound("/console/")

    async def _page(self, request: web.Request) -> web.Response:
        if request.match_info.get("page", PAGES[0]) not in PAGES:
            raise web.HTTPNotFound
        # The browser asks each time, and gets it again only when another release has come.
        tag = f'"{files().digest}"'
        headers = {"ETag": tag, "Cache-Control": "no-cache"}
        if request.headers.get("If-None-Match") == tag:
            return web.Response(status=304, headers=headers)
        return _send(DOCUMENT, headers)

    async def _file(self, request: web.Request) -> web.Response:
        if request.match_info["digest"] != files().digest:
            raise web.HTTPNotFound
        return _send(request.match_info["name"], {"Cache-Control": "max-age=31536000, immutable"})

    # Who

    def _find(self, request: web.Request) -> Visitor | None:
        """Return whom a request comes from, None for nobody who may see anything."""
        if not visits.is_own_page(request.host, request.headers):
            return None
        token = request.cookies.get(visits.cookie_name(request.host))
        visitor = None if token is None else self._sign_ins.find(token)
        if visitor is not None:
            return visitor
        if self._sql.is_insecure_peer(request.remote or "") and visits.may_be_trusted(
            request.host, request.headers
        ):
            role = self._sessions.metadata.catalog.role_by_id(SUPERUSER_ID)
            return None if role is None else Visitor(role.name, self._proof)
        return None

    def _require(self, request: web.Request) -> Visitor:
        visitor = self._find(request)
        if visitor is None:
            raise ConsoleRefusal(401, "sign in first")
        return visitor

    def _require_superuser(self, request: web.Request, *, proof: bool) -> Visitor:
        visitor = self._require(request)
        given = request.headers.get(visits.PROOF_HEADER, "")
        if proof and not secrets.compare_digest(
            given.encode(errors="replace"), visitor.proof.encode()
        ):
            raise ConsoleRefusal(
                403, f"needs the header {visits.PROOF_HEADER} of the console's pages"
            )
        if not self._is_superuser(visitor.role):
            raise ConsoleRefusal(403, "only superusers may do that")
        return visitor

    def _is_superuser(self, role: str) -> bool:
        found = self._sessions.metadata.catalog.role(role)
        return found is not None and found.superuser

    def _check_rules(self, role: str, address: str) -> str:
        hba = self._sql.settings.hba
        return rules.refusal(hba, user=role, database=DATABASE, address=address)

    def _note_failure(self, address: str, reason: str) -> None:
        self._sql.login_failures.note("password", f"console: {reason}", peer=f"{address}:")

    async def _visitor(self, request: web.Request) -> web.Response:
        """Tell a page who its visitor is, and what it shows without asking SQL."""
        visitor = self._find(request)
        if visitor is None:
            return _json({"role": None})
        return _json(
            {
                "role": visitor.role,
                "is_superuser": self._is_superuser(visitor.role),
                "is_signed_in": bool(visitor.secret),
                "proof": visitor.proof,
                "node_id": self._services.node_id(),
            }
        )

    async def _begin_sign_in(self, request: web.Request) -> web.Response:
        role, first = await self._texts(request, "role", "message")
        try:
            name, challenge = self._sign_ins.begin(request.remote or "", role, first)
        except TooManyAttempts as error:
            seconds = str(int(error.seconds) + 1)
            raise ConsoleRefusal(429, str(error), {"Retry-After": seconds}) from None
        except SignInRefused as error:
            raise ConsoleRefusal(403, str(error)) from None
        return _json({"exchange": name, "message": challenge})

    async def _finish_sign_in(self, request: web.Request) -> web.Response:
        name, final = await self._texts(request, "exchange", "message")
        try:
            token, signature = self._sign_ins.finish(request.remote or "", name, final)
        except SignInRefused as error:
            self._note_failure(request.remote or "", str(error))
            raise ConsoleRefusal(403, str(error)) from None
        response = _json({"message": signature})
        response.set_cookie(
            visits.cookie_name(request.host),
            token,
            path="/console/",
            httponly=True,
            samesite="Strict",
            secure=request.secure,
        )
        return response

    async def _texts(self, request: web.Request, *names: str) -> list[str]:
        """Return texts of a JSON body. Another site's page cannot send one without asking first."""
        if not visits.is_own_page(request.host, request.headers):
            raise ConsoleRefusal(403, "only the console's own pages may do that")
        body = await _body(request)
        values = [body.get(name) for name in names]
        if not all(isinstance(value, str) for value in values):
            raise ConsoleRefusal(400, f"expected texts: {', '.join(names)}")
        return [str(value) for value in values]

    async def _sign_out(self, request: web.Request) -> web.Response:
        if not visits.is_own_page(request.host, request.headers):
            raise ConsoleRefusal(403, "only the console's own pages may do that")
        name = visits.cookie_name(request.host)
        self._sign_ins.end(request.cookies.get(name, ""))
        response = _json({})
        response.del_cookie(name, path="/console/")
        return response

    # Data

    async def _ask_section(self, role: str, section: Section) -> StatementAnswer:
        """Return what a section shows to a role. Raises StatementFailed."""
        try:
            async with asyncio.timeout(SECTION_SECONDS), self._client(role) as client:
                if section.read is not None:
                    return await section.read(client.session)
                return await client.run(f"{MARK} {section.text}")
        except SqlError as error:
            raise StatementFailed(error.sqlstate, error.message) from None
        except TimeoutError:
            raise StatementFailed("57014", f"no answer in {SECTION_SECONDS:.0f} s") from None

    def _client(self, role: str, peer: str = "", database: str = "") -> ConsoleClient:
        """Return a session to be opened, by default of any database that can be connected to."""
        if not database:
            names = [
                d.name for d in self._sessions.metadata.catalog.all(Database) if d.allow_connections
            ]
            database = DATABASE if DATABASE in names or not names else names[0]
        return ConsoleClient(
            self._sessions, self._sql.settings, self._usage, role=role, database=database, peer=peer
        )

    async def _section(self, request: web.Request) -> web.Response:
        visitor = self._require(request)
        name = request.match_info["name"]
        if name not in SECTIONS:
            raise ConsoleRefusal(404, f"there is no section {name}")
        return _json_body(await self._feed.get(visitor.role, name))

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        """Send sections as they change, and a tick each second."""
        visitor = self._require(request)
        names = request.query.get("sections", "").split(",")
        if not all(name in SECTIONS for name in names) or len(set(names)) < len(names):
            raise ConsoleRefusal(400, f"expected sections: some of {', '.join(SECTIONS)}")
        if self._streams >= STREAMS_MAX:
            raise ConsoleRefusal(503, f"{STREAMS_MAX} pages are open already", {"Retry-After": "5"})
        response = web.StreamResponse()
        response.content_type = "text/event-stream"
        self._streams += 1
        try:
            await response.prepare(request)
            await self._feed_stream(request, response, visitor.role, names)
        except ConnectionResetError:
            pass  # The page was closed.
        except TimeoutError:
            # It does not read. An orderly end would wait for it once more.
            if request.transport is not None:
                request.transport.abort()
        finally:
            self._streams -= 1
        return response

    async def _feed_stream(
        self, request: web.Request, response: web.StreamResponse, role: str, names: list[str]
    ) -> None:
        sent: dict[str, bytes] = {}
        while not self._is_ending.is_set():
            visitor = self._find(request)
            if visitor is None or visitor.role != role:
                await _write(response, b"event: signed-out\ndata: {}\n\n")
                return
            for name in names:
                body = await self._feed.get(role, name)
                if sent.get(name) is not body:
                    sent[name] = body
                    await _write(response, b"event: %s\ndata: %s\n\n" % (name.encode(), body))
            tick = msgspec.json.encode(self._figures())
            await _write(response, b"event: tick\ndata: %s\n\n" % tick)
            try:
                await asyncio.wait_for(self._is_ending.wait(), TICK_SECONDS)
            except TimeoutError:
                continue

    def _figures(self) -> dict[str, Any]:
        """Return counters of this node, for rates; the console's own statements are left out."""
        latency = self._sessions.latency
        return {
            "now": round(self._clock.wall_us() / 1e6, 3),
            "seconds": round(self._clock.monotonic(), 3),
            "lifecycle": health.lifecycle_of(self._services),
            "connections": self._services.connection_count(),
            "statements": latency.count - self._usage.statements,
            "statement_seconds": max(latency.total_seconds - self._usage.seconds, 0.0),
            "errors": self._sessions.error_count - self._usage.errors,
        }

    async def _plan(self, request: web.Request) -> web.Response:
        visitor = self._require(request)
        text = request.match_info["statement"]
        try:
            number = int(text)
        except ValueError:
            raise ConsoleRefusal(400, "expected the number of a statement") from None

        def connect(database: str) -> ConsoleClient:
            return self._client(visitor.role, database=database)

        try:
            async with asyncio.timeout(SECTION_SECONDS):
                return _json({"plan": await plan_of(connect, number)})
        except TimeoutError:
            return _json({"error": f"no answer in {SECTION_SECONDS:.0f} s"})
        except StatementFailed as error:
            return _json({"error": error.message})

    # Actions

    async def _join(self, request: web.Request) -> web.Response:
        """Tell what another node needs to join this one's cluster."""
        self._require_superuser(request, proof=False)
        return _json(health.node_info(self._services))

    async def _act(self, request: web.Request) -> web.Response:
        visitor = self._require_superuser(request, proof=True)
        action = request.match_info["action"]
        if action == "drain":
            self._services.drain.start(f"asked by {visitor.role!r} in the console")
            return _json({"said": ["The node drains, and stops then."]})
        if action == "token":
            return await self._issue_token()
        if action not in ACTIONS:
            raise ConsoleRefusal(404, f"there is no action {action}")
        try:
            text = statement_of(action, await _body(request))
        except ValueError as error:
            raise ConsoleRefusal(400, str(error)) from None
        try:
            async with (
                asyncio.timeout(ACTION_SECONDS),
                self._client(visitor.role, peer=request.remote or "") as client,
            ):
                answer = await client.run(text)
        except TimeoutError:
            raise ConsoleRefusal(
                504, f"no answer in {ACTION_SECONDS:.0f} s: it may yet happen"
            ) from None
        except StatementFailed as error:
            said = " ".join(filter(None, (error.message, error.detail, error.hint)))
            return _json({"error": said})
        rows = [" ".join(map(str, row)) for row in answer.rows]
        return _json({"said": [*answer.notices, *rows]})

    async def _issue_token(self) -> web.Response:
        issue = self._services.issue_token
        if issue is None:
            return _json({"error": "this node is no member of a cluster: it issues no tokens"})
        try:
            issued = await issue(0, TOKEN_SECONDS)
        except TokenRefused as error:
            return _json({"error": str(error)})
        return _json({"said": [issued.token]})


async def _write(response: web.StreamResponse, data: bytes) -> None:
    async with asyncio.timeout(WRITE_SECONDS):
        await response.write(data)


async def _body(request: web.Request) -> dict[str, Any]:
    """Return a JSON object; none is an empty one."""
    if request.content_type != "application/json":
        raise ConsoleRefusal(415, "expected application/json")
    try:
        return msgspec.json.decode(await request.read() or b"{}", type=dict[str, Any])
    except (msgspec.MsgspecError, UnicodeDecodeError):
        raise ConsoleRefusal(400, "expected a JSON object") from None


def _send(name: str, headers: dict[str, str]) -> web.Response:
    file = files().by_name.get(name)
    if file is None:
        raise web.HTTPNotFound
    return web.Response(
        body=file.body, content_type=file.content_type, charset="utf-8", headers=headers
    )


def _json(value: dict[str, Any]) -> web.Response:
    return _json_body(msgspec.json.encode(value))


def _json_body(body: bytes) -> web.Response:
    return web.Response(body=body, content_type="application/json")

"""The console's paths at the HTTP port, all below ``/console/api``.

    GET  sections/NAME        a section as JSON: columns, rows, notices; ``?database=`` for some
    GET  stream?sections=A,B  the same as server-sent events, and a ``tick`` each second
    GET  plan/QUERYID         the plan of a statement that the statistics know
    GET  plans/STATEMENT_ID   the plans that a statement has used
    POST actions/NAME         see ``nodedb.server.console.actions``
    POST query, query/cancel  see ``nodedb.server.console.queries``

Pages and their files are for everybody: they hold nothing. All data come from ``/console/api``, to
a signed-in visitor (``nodedb.server.console.visits``), as answers of SQL statements that run as
that role (``nodedb.server.console.sections``). So do actions, and what is typed into the query page
(``nodedb.server.console.queries``): both need the proof that only the console's own pages can read.
"""

from __future__ import annotations

import asyncio
import secrets
import weakref
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec
from aiohttp import web

from nodedb.server.console import queries, roles, rules, statements, visits
from nodedb.server.console.actions import ACTIONS, statement_of
from nodedb.server.console.client import ClientLogin, ClientUsage, ConsoleClient, StatementFailed
from nodedb.server.console.direct import MARK
from nodedb.server.console.feed import Feed
from nodedb.server.console.files import DOCUMENT, PAGES, files
from nodedb.server.console.plans import plan_of
from nodedb.server.console.replies import ConsoleRefusal, EventWriter, body_of, json_reply
from nodedb.server.console.sections import SECTIONS, Section
from nodedb.server.console.sign_in import SignInRefused, SignIns, TooManyAttempts, Visitor
from nodedb.server.console.streams import PageStream
from nodedb.server.console.superusers import Superusers
from nodedb.server.http import health
from nodedb.server.http.services import TokenRefused
from sql.errors import InsufficientPrivilege, SqlError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.pgwire.driver import PgWireServer
    from nodedb.runtime.clock import Clock
    from nodedb.server.console.client import StatementAnswer
    from nodedb.server.http.services import HttpServices
    from nodedb.session.manager import SessionManager

    Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

SECTION_SECONDS: Final = 4.0
"""A minority waits longer for a leader, but the page must not."""
ACTION_SECONDS: Final = 20.0
LATE_SECONDS_MAX: Final = 120.0
SESSIONS_MAX: Final = 4
"""Of one role's sections at a time, and again of its queries."""
STREAMS_MAX: Final = 32
TOKEN_SECONDS: Final = 3600.0
DATABASE: Final = "nodedb"
SUPERUSER_ID: Final = 10
"""The role of a visitor from a trusted network: the one that every store begins with."""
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


class Console:
    """The console of one node; ``install`` before the HTTP port starts, ``open`` when SQL runs."""

    def __init__(self, services: HttpServices, clock: Clock) -> None:
        self._services = services
        self._clock = clock
        self._proof = secrets.token_urlsafe(32)
        """What visitors without a cookie prove themselves by."""
        self._usage = ClientUsage()
        self._streams = 0
        self._turns = weakref.WeakValueDictionary[str, asyncio.Semaphore]()
        self._queries: dict[str, tuple[str, queries.QueryRun]] = {}
        """Those that run, with their roles, by the names that their pages cancel them by."""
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
            ("GET", "/console/static/{digest}/{name:.+}", self._file),
            ("GET", "/console/api/visitor", self._visitor),
            ("POST", "/console/api/sign-in", self._begin_sign_in),
            ("POST", "/console/api/sign-in/proof", self._finish_sign_in),
            ("POST", "/console/api/sign-out", self._sign_out),
            ("GET", "/console/api/sections/{name}", self._section),
            ("GET", "/console/api/stream", self._stream),
            ("GET", "/console/api/plan/{statement}", self._plan),
            ("GET", "/console/api/plans/{statement}", self._used_plans),
            ("GET", "/console/api/join", self._join),
            ("POST", "/console/api/actions/{action}", self._act),
            ("POST", "/console/api/query", self._query),
            ("POST", "/console/api/query/cancel", self._cancel_query),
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
                response = json_reply({"error": str(error)})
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
        for _, run in self._queries.values():
            run.cancel()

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

    # Authentication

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

    def _require_proof(self, request: web.Request) -> Visitor:
        """Return the visitor behind an action; only the console's pages know the proof."""
        visitor = self._require(request)
        given = request.headers.get(visits.PROOF_HEADER, "")
        if not secrets.compare_digest(given.encode(errors="replace"), visitor.proof.encode()):
            raise ConsoleRefusal(
                403, f"needs the header {visits.PROOF_HEADER} of the console's pages"
            )
        return visitor

    def _require_superuser(self, visitor: Visitor) -> None:
        if not self._is_superuser(visitor.role):
            raise ConsoleRefusal(403, "only superusers may do that")

    def _is_superuser(self, role: str) -> bool:
        found = self._sessions.metadata.catalog.role(role)
        return found is not None and found.superuser

    def _check_rules(self, role: str, address: str, database: str = DATABASE) -> str:
        hba = self._sql.settings.hba
        return rules.refusal(hba, user=role, database=database, address=address)

    def _note_failure(self, address: str, reason: str) -> None:
        self._sql.login_failures.note("password", f"console: {reason}", peer=f"{address}:")

    async def _visitor(self, request: web.Request) -> web.Response:
        """Tell a page who its visitor is, and what it shows without asking SQL."""
        visitor = self._find(request)
        catalog = self._sessions.metadata.catalog
        role = None if visitor is None else catalog.role(visitor.role)
        if visitor is None or role is None:
            return json_reply({"role": None})
        databases = roles.databases_of(catalog, role)
        return json_reply(
            {
                "role": visitor.role,
                **roles.offers(catalog, role),
                "databases": [d for d in databases if not self._refusal(request, visitor, d)],
                "is_signed_in": bool(visitor.secret),
                "proof": visitor.proof,
                "node_id": self._services.node_id(),
                "now": self._clock.wall_us() / 1e6,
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
        return json_reply({"exchange": name, "message": challenge})

    async def _finish_sign_in(self, request: web.Request) -> web.Response:
        name, final = await self._texts(request, "exchange", "message")
        try:
            token, signature = self._sign_ins.finish(request.remote or "", name, final)
        except SignInRefused as error:
            self._note_failure(request.remote or "", str(error))
            raise ConsoleRefusal(403, str(error)) from None
        response = json_reply({"message": signature})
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
        body = await body_of(request)
        values = [body.get(name) for name in names]
        if not all(isinstance(value, str) for value in values):
            raise ConsoleRefusal(400, f"expected texts: {', '.join(names)}")
        return [str(value) for value in values]

    async def _sign_out(self, request: web.Request) -> web.Response:
        if not visits.is_own_page(request.host, request.headers):
            raise ConsoleRefusal(403, "only the console's own pages may do that")
        name = visits.cookie_name(request.host)
        self._sign_ins.end(request.cookies.get(name, ""))
        response = json_reply({})
        response.del_cookie(name, path="/console/")
        return response

    # Data

    async def _ask_section(self, role: str, section: Section, database: str) -> StatementAnswer:
        """Return what a section shows to a role. Raises StatementFailed."""
        seconds = LATE_SECONDS_MAX if section.is_late else SECTION_SECONDS
        try:
            async with (
                asyncio.timeout(seconds),
                self._turn_of(role),
                self._client(ClientLogin(role, database or self._home_of(role))) as client,
            ):
                if section.read is not None:
                    return await section.read(client.session)
                return await client.run(f"{MARK} {section.text}")
        except SqlError as error:
            raise StatementFailed(error.sqlstate, error.message) from None
        except TimeoutError:
            raise StatementFailed("57014", f"no answer in {seconds:.0f} s") from None

    def _turn_of(self, role: str) -> asyncio.Semaphore:
        """Return what bounds the sessions that a role's sections have at a time."""
        turn = self._turns.get(role)
        if turn is None:
            found = self._sessions.metadata.catalog.role(role)
            is_limited = found is not None and found.connection_limit >= 0
            turn = self._turns[role] = asyncio.Semaphore(1 if is_limited else SESSIONS_MAX)
        return turn

    def _client(self, login: ClientLogin) -> ConsoleClient:
        """Return a session to be opened. What visitors type counts as any client's statements."""
        usage = ClientUsage() if login.application == queries.APPLICATION_NAME else self._usage
        return ConsoleClient(self._sessions, self._sql.settings, usage, login)

    def _home_of(self, role: str) -> str:
        """Return the database for what is the same in all."""
        catalog = self._sessions.metadata.catalog
        found = catalog.role(role)
        names = [] if found is None else roles.databases_of(catalog, found)
        return DATABASE if DATABASE in names or not names else names[0]

    def _database(self, request: web.Request, visitor: Visitor, asked: str) -> str:
        """Return the database that a visitor means, if the rules of ``--hba`` let them in."""
        name = asked or self._home_of(visitor.role)
        if self._sessions.metadata.catalog.database(name) is None:
            raise ConsoleRefusal(404, f'database "{name}" does not exist')
        if reason := self._refusal(request, visitor, name):
            raise ConsoleRefusal(403, reason)
        return name

    def _refusal(self, request: web.Request, visitor: Visitor, database: str) -> str:
        if not visitor.secret:  # Whom --insecure trusts is not asked.
            return ""
        return self._check_rules(visitor.role, request.remote or "", database)

    def _database_for(self, request: web.Request, visitor: Visitor, names: list[str]) -> str:
        if not any(SECTIONS[name].is_of_database for name in names):
            return ""
        return self._database(request, visitor, request.query.get("database", ""))

    def _is_still(self, request: web.Request, role: str) -> bool:
        visitor = self._find(request)
        return visitor is not None and visitor.role == role

    async def _section(self, request: web.Request) -> web.Response:
        visitor = self._require(request)
        name = request.match_info["name"]
        if name not in SECTIONS:
            raise ConsoleRefusal(404, f"there is no section {name}")
        database = self._database_for(request, visitor, [name])
        return json_reply(await self._feed.get(visitor.role, name, database))

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        """Send sections as they change, and a tick each second."""
        visitor = self._require(request)
        role, names = visitor.role, request.query.get("sections", "").split(",")
        if not all(name in SECTIONS for name in names) or len(set(names)) < len(names):
            raise ConsoleRefusal(400, f"expected sections: some of {', '.join(SECTIONS)}")
        database = self._database_for(request, visitor, names)
        if self._streams >= STREAMS_MAX:
            raise ConsoleRefusal(503, f"{STREAMS_MAX} pages are open already", {"Retry-After": "5"})
        writer = EventWriter(request)
        stream = PageStream(
            writer,
            lambda name: self._feed.get(role, name, database),
            lambda: self._figures() if self._is_still(request, role) else None,
        )
        self._streams += 1
        try:
            await stream.run(names, self._is_ending)
        finally:
            self._streams -= 1
        return writer.response

    def _figures(self) -> dict[str, Any]:
        """Return counters of this node, for rates; the console's own statements are left out."""
        latency = self._sessions.statements.latency
        return {
            "now": round(self._clock.wall_us() / 1e6, 3),
            "seconds": round(self._clock.monotonic(), 3),
            "lifecycle": health.lifecycle_of(self._services),
            "connections": self._services.connection_count(),
            "statements": latency.count,
            "statement_seconds": latency.total_seconds,
            "errors": self._sessions.statements.ledger.error_count - self._usage.errors,
        }

    async def _used_plans(self, request: web.Request) -> web.Response:
        visitor = self._require(request)
        read = partial(statements.plans, _statement_number(request))
        section = Section("TABLE nodedb_internal.statement_plans", read=read)
        try:
            answer = await self._ask_section(visitor.role, section, "")
        except StatementFailed as error:
            return json_reply({"error": error.message})
        return json_reply({"columns": answer.columns, "rows": answer.rows})

    async def _plan(self, request: web.Request) -> web.Response:
        visitor, number = self._require(request), _statement_number(request)

        def connect(database: str, role: str) -> ConsoleClient:
            name = self._database(request, visitor, database)
            if not role:
                return self._client(ClientLogin(visitor.role, name))
            return self._client(ClientLogin(role, name, variables={}))

        try:
            async with asyncio.timeout(SECTION_SECONDS):
                return json_reply(await plan_of(connect, number))
        except TimeoutError:
            return json_reply({"error": f"no answer in {SECTION_SECONDS:.0f} s"})
        except StatementFailed as error:
            return json_reply({"error": error.message})

    # Queries

    async def _query(self, request: web.Request) -> web.StreamResponse:
        visitor = self._require_proof(request)
        role = visitor.role
        try:
            query = msgspec.convert(await body_of(request), queries.TypedQuery)
        except msgspec.ValidationError as error:
            raise ConsoleRefusal(400, f"no query: {error}") from None
        database = self._database(request, visitor, query.database)
        if sum(whose == role for whose, _ in self._queries.values()) >= SESSIONS_MAX:
            raise ConsoleRefusal(429, f"{SESSIONS_MAX} queries of this role are running already")
        login = ClientLogin(role, database, _peer(request), queries.APPLICATION_NAME, variables={})
        client = self._client(login)
        writer, name = EventWriter(request), secrets.token_urlsafe(16)
        run = queries.QueryRun(
            query, client, writer, self._clock, lambda: self._is_still(request, role)
        )
        self._queries[name] = role, run
        try:
            await run.run(name)
        finally:
            del self._queries[name]
        return writer.response

    async def _cancel_query(self, request: web.Request) -> web.Response:
        visitor = self._require_proof(request)
        (name,) = await self._texts(request, "name")
        role, run = self._queries.get(name, ("", None))
        if run is not None and role == visitor.role:
            run.cancel()
        return json_reply({})

    # Actions

    async def _join(self, request: web.Request) -> web.Response:
        """Tell what another node needs to join this one's cluster."""
        self._require_superuser(self._require(request))
        return json_reply(health.node_info(self._services))

    async def _act(self, request: web.Request) -> web.Response:
        visitor = self._require_proof(request)
        action = request.match_info["action"]
        if action in ("drain", "token"):
            self._require_superuser(visitor)
        if action == "drain":
            self._services.drain.start(f"asked by {visitor.role!r} in the console")
            return json_reply({"said": ["The node drains, and stops then."]})
        if action == "token":
            return await self._issue_token()
        if action not in ACTIONS:
            raise ConsoleRefusal(404, f"there is no action {action}")
        try:
            text = statement_of(action, await body_of(request))
        except ValueError as error:
            raise ConsoleRefusal(400, str(error)) from None
        login = ClientLogin(visitor.role, self._home_of(visitor.role), _peer(request))
        try:
            async with asyncio.timeout(ACTION_SECONDS), self._client(login) as client:
                answer = await client.run(text)
        except TimeoutError:
            raise ConsoleRefusal(
                504, f"no answer in {ACTION_SECONDS:.0f} s: it may yet happen"
            ) from None
        except StatementFailed as error:
            said = " ".join(filter(None, (error.message, error.detail, error.hint)))
            if error.sqlstate == InsufficientPrivilege.sqlstate:
                raise ConsoleRefusal(403, said) from None
            return json_reply({"error": said})
        rows = [" ".join(map(str, row)) for row in answer.rows]
        return json_reply({"said": [*answer.notices, *rows]})

    async def _issue_token(self) -> web.Response:
        issue = self._services.issue_token
        if issue is None:
            return json_reply({"error": "this node is no member of a cluster: it issues no tokens"})
        try:
            issued = await issue(0, TOKEN_SECONDS)
        except TokenRefused as error:
            return json_reply({"error": str(error)})
        return json_reply({"said": [issued.token]})


def _peer(request: web.Request) -> str:
    """Return the browser's address and port, as pg_stat_activity takes them."""
    name = request.get_extra_info("peername")
    return f"{name[0]}:{name[1]}" if isinstance(name, tuple) else ""


def _send(name: str, headers: dict[str, str]) -> web.Response:
    file = files().by_name.get(name)
    if file is None:
        raise web.HTTPNotFound
    return web.Response(
        body=file.body, content_type=file.content_type, charset="utf-8", headers=headers
    )


def _statement_number(request: web.Request) -> int:
    try:
        return int(request.match_info["statement"])
    except ValueError:
        raise ConsoleRefusal(400, "expected the number of a statement") from None

"""The HTTP port: health for Kubernetes and load balancers, metrics, drain, cluster status, debug.

Until the node serves, everything but ``/healthz``, ``/health`` and ``/health/*`` answers 503; from
then on it answers until the very end of a drain. Bodies: ``nodedb.server.http.health``; who may do
what: ``nodedb.server.http.administrators``; what clients may not do:
``nodedb.server.http.requests``.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final, Literal

from aiohttp import web

from nodedb.server.http import access, admin_socket, debug, health
from nodedb.server.http.administrators import Administrators, is_by_socket
from nodedb.server.http.connections import CONNECTIONS_MAX, ClientTimeouts, Connections, answering
from nodedb.server.http.faults import decode_faults
from nodedb.server.http.requests import REQUEST_BYTES_MAX, BadRequest, PortLogger, read_whole
from nodedb.server.http.services import HttpServices, MoveRefused, TokenRefused

if TYPE_CHECKING:
    import socket
    from collections.abc import Awaitable, Callable

    Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

_LOGGER: Final = logging.getLogger("nodedb.http")
_OPEN_WHILE_STARTING: Final = ("/healthz", "/health")
TOKEN_SECONDS_DEFAULT: Final = 600.0
TOKEN_SECONDS_MAX: Final = 7 * 24 * 3600.0
_CLOSE_SECONDS: Final = 1.0
_DIGITS_MAX: Final = 10
_OPERATORS_MAX: Final = 8
_MOVES: Final[dict[str, Literal["decommission", "recommission"]]] = {
    "decommission": "decommission",
    "recommission": "recommission",
}


class HttpPort:
    """One node's HTTP listener."""

    def __init__(
        self,
        services: HttpServices,
        install: Callable[[web.Application], object] | None = None,
        limits: ClientTimeouts = ClientTimeouts(),  # noqa: B008  immutable
        connections_max: int = CONNECTIONS_MAX,
    ) -> None:
        """``install`` adds another subsystem's paths, which answer once the node serves."""
        self._services = services
        self._limits = limits
        self._connections_max = connections_max
        self._closers: list[Callable[[], None]] = []
        self._administrators: Administrators
        application = web.Application(middlewares=[self._gate], client_max_size=REQUEST_BYTES_MAX)
        application.add_routes(
            [
                web.get("/healthz", self._healthz),
                web.get("/health", self._health),
                web.get("/health/live", self._live),
                web.get("/health/ready", self._ready),
                web.get("/health/drain", self._drain_progress),
                web.post("/health/drain", self._drain),
                web.get("/metrics", self._metrics),
                web.get("/cluster/status", self._cluster_status),
                web.get("/cluster/info", self._info),
                web.post("/cluster/tokens", self._issue_token),
                web.post("/cluster/nodes/{node}/{word}", self._move_node),
                web.get("/debug/tasks", self._debug_tasks),
                web.get("/debug/stacks", self._debug_stacks),
                web.get("/debug/profile", self._debug_profile),
                web.get("/debug/transport", self._debug_transport),
                web.get("/debug/raft/{group}", self._debug_raft),
                web.get("/debug/fault", self._faults),
                web.post("/debug/fault", self._set_faults),
            ]
        )
        if install is not None:
            install(application)
        self._runner = web.AppRunner(
            application,
            access_log=None,
            handle_signals=False,
            shutdown_timeout=_CLOSE_SECONDS,
            logger=PortLogger(),
        )
        self.port = 0

    async def start(self, listener: socket.socket | None) -> None:
        """Serve a listening socket, or what ``take`` is given; and the store's admin socket."""
        loop = asyncio.get_running_loop()
        self._administrators = Administrators(self._services, loop.time)
        await self._runner.setup()
        self._clients = self._connections(self._connections_max)
        self._keeps_alive = listener is not None
        if listener is not None:
            listener.setblocking(False)  # noqa: FBT003  the socket's own interface
            self._keep(await loop.create_server(self._clients, sock=listener))
            self.port = listener.getsockname()[1]
        if self._services.store:
            await self._serve_admin_socket(self._services.store)

    async def take(self, connection: socket.socket) -> None:
        """Answer one request of a supervisor's connection: the next may be for another process."""
        await asyncio.get_running_loop().connect_accepted_socket(self._clients, connection)

    async def _serve_admin_socket(self, store: str) -> None:
        loop = asyncio.get_running_loop()
        try:
            listener = admin_socket.listen(store)
        except OSError as error:
            _LOGGER.warning(
                "no admin socket in %s (%s): administration needs http_admin_token or a password",
                store,
                error.strerror,
            )
            return
        self._closers.append(lambda: admin_socket.remove(store))
        # Connections of its own, so that a crowd at the port keeps no operator out.
        connections = self._connections(_OPERATORS_MAX)
        self._keep(await loop.create_unix_server(connections, sock=listener))
        self._services.admin_socket = admin_socket.path_in(store)

    def _connections(self, size_max: int) -> Connections:
        assert self._runner.server is not None
        found = Connections(self._runner.server, self._limits, size_max)
        self._closers.append(found.close)
        return found

    def _keep(self, server: asyncio.AbstractServer) -> None:
        self._closers.append(server.close)

    async def close(self) -> None:
        """Stop listening; requests that run get a second."""
        while self._closers:
            self._closers.pop()()
        await self._runner.cleanup()

    # Access control

    @web.middleware
    async def _gate(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Let a request in that is one, at a time when it can be answered."""
        with answering(request):
            try:
                await read_whole(request, self._limits.body_seconds)
                response = await self._let_in(request, handler)
            except BadRequest as error:
                response = _failed(str(error), status=error.status)
                response.force_close()
            if not self._keeps_alive:
                response.force_close()
            return response

    async def _let_in(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        services = self._services
        path = request.path
        is_health = path in _OPEN_WHILE_STARTING or path.startswith("/health/")
        is_started = services.phases.is_over or services.drain.progress().is_draining
        if not is_health and not is_started:
            return _answer(health.starting(services.phases))
        if path == "/debug" or path.startswith("/debug/"):
            is_open = services.faults if path == "/debug/fault" else services.debug_enabled
            if not is_open:
                raise web.HTTPNotFound
            if not (is_by_socket(request) or access.is_from_here(request.remote, request.headers)):
                return _refused("/debug is open to this machine only")
            return await self._refuse(request) or await handler(request)
        if path.startswith("/console/"):
            return await handler(request)  # It has rules of its own.
        # Pages of other sites read nothing; a link of theirs may lead here.
        is_own = access.is_own_page(request.host, request.headers)
        if not is_own and not access.is_visit(request.method, request.headers):
            return _refused("this is not for pages of other sites")
        return await handler(request)

    async def _refuse(self, request: web.Request) -> web.Response | None:
        """Return the refusal unless the request may administer the node."""
        refusal = await self._administrators.refuse(request)
        return None if refusal is None else web.json_response(refusal, status=403)

    # Health

    async def _healthz(self, request: web.Request) -> web.Response:
        del request
        return _answer(health.healthz(self._services))

    async def _health(self, request: web.Request) -> web.Response:
        del request
        return _answer(health.health(self._services))

    async def _live(self, request: web.Request) -> web.Response:
        del request
        return _answer(health.live())

    async def _ready(self, request: web.Request) -> web.Response:
        needs_quorum = request.query.get("quorum") != "optional"
        return _answer(health.ready(self._services, needs_quorum=needs_quorum))

    async def _drain_progress(self, request: web.Request) -> web.Response:
        del request
        services = self._services
        return web.json_response(health.drain(services.drain.progress(), services.node_id()))

    async def _drain(self, request: web.Request) -> web.Response:
        refusal = await self._refuse(request)
        if refusal is not None:
            return refusal
        services = self._services
        asked_by = request.remote or "an account of this machine"
        services.drain.start(f"asked by {asked_by} over HTTP")
        body = health.drain(services.drain.progress(), services.node_id())
        return web.json_response(body | {"phase": body["status"], "status": "draining"})

    async def _metrics(self, request: web.Request) -> web.Response:
        if not access.may_scrape(request.headers, self._services.metrics_token):
            refusal = await self._administrators.refuse(request)
            if refusal is not None:
                reason = f"give the bearer token of http_metrics_token; else {refusal['error']}"
                return web.json_response(refusal | {"error": reason}, status=403)
        return web.Response(
            body=self._services.metrics.render(), content_type="text/plain", charset="utf-8"
        )

    # Cluster

    async def _cluster_status(self, request: web.Request) -> web.Response:
        refusal = await self._refuse(request)
        if refusal is not None:
            return refusal
        return web.json_response(health.cluster_status(self._services))

    async def _info(self, request: web.Request) -> web.Response:
        refusal = await self._refuse(request)
        if refusal is not None:
            return refusal
        return web.json_response(health.node_info(self._services))

    async def _issue_token(self, request: web.Request) -> web.Response:
        refusal = await self._refuse(request)
        if refusal is not None:
            return refusal
        issue = self._services.issue_token
        if issue is None:
            return _failed("this node issues no join tokens", status=503)
        try:
            body = await request.json() if request.body_exists else {}
            for_node = int(body.get("for_node", 0))
            seconds = float(body.get("ttl_seconds", TOKEN_SECONDS_DEFAULT))
            if for_node < 0 or not 1 <= seconds <= TOKEN_SECONDS_MAX:
                raise ValueError("out of range")
        except (ValueError, TypeError, AttributeError):
            text = "expected for_node (0: any) and ttl_seconds (1 to 604800)"
            return _failed(text, status=400)
        try:
            issued = await issue(for_node, seconds)
        except TokenRefused as error:
            return _failed(str(error), status=503)
        return web.json_response(issued._asdict())

    async def _move_node(self, request: web.Request) -> web.Response:
        """Have a node go for good, or stay after all; ``?dry_run=true`` says whether it can go."""
        refusal = await self._refuse(request)
        if refusal is not None:
            return refusal
        word, node = _MOVES.get(request.match_info["word"]), request.match_info["node"]
        if word is None:
            raise web.HTTPNotFound
        if not (node.isascii() and node.isdigit() and len(node) < _DIGITS_MAX):
            return _failed("expected the number of a node", status=400)
        move = self._services.move_node
        if move is None:
            return _failed("this node is standalone", status=409)
        is_dry_run = request.query.get("dry_run", "false") == "true"
        try:
            told = await move(word, int(node), is_dry_run)
        except MoveRefused as error:
            return _failed(str(error), status=409)
        return web.json_response({"node_id": int(node), "status": told or word})

    # Debug

    async def _debug_tasks(self, request: web.Request) -> web.Response:
        del request
        return web.json_response(debug.tasks())

    async def _debug_stacks(self, request: web.Request) -> web.Response:
        del request
        return web.Response(text=debug.stacks())

    async def _debug_profile(self, request: web.Request) -> web.Response:
        try:
            seconds = float(request.query.get("seconds", "5"))
            if not 0 < seconds <= debug.PROFILE_SECONDS_MAX:
                raise ValueError("out of range")
        except ValueError:
            return _failed(f"expected seconds up to {debug.PROFILE_SECONDS_MAX:.0f}", status=400)
        return web.Response(text=await debug.profile(seconds))

    async def _debug_transport(self, request: web.Request) -> web.Response:
        del request
        status = health.cluster_status(self._services)
        return web.json_response({key: status.get(key, []) for key in ("peers", "refusals")})

    async def _debug_raft(self, request: web.Request) -> web.Response:
        text = request.match_info["group"]
        if not (text.isascii() and text.isdigit()):
            return _failed("expected the number of a group", status=400)
        groups = health.cluster_status(self._services).get("groups", [])
        found = next((group for group in groups if group["group_id"] == int(text)), None)
        if found is None:
            return _failed(f"no replica of group {text} here", status=404)
        detail = self._services.raft_detail
        return web.json_response(found | ((detail(int(text)) or {}) if detail else {}))

    async def _faults(self, request: web.Request) -> web.Response:
        del request
        return self._planted()

    async def _set_faults(self, request: web.Request) -> web.Response:
        assert self._services.faults is not None
        try:
            self._services.faults.set_faults(decode_faults(await request.read()))
        except ValueError as error:
            return _failed(str(error), status=400)
        return self._planted()

    def _planted(self) -> web.Response:
        import msgspec  # noqa: PLC0415  only with --fault-injection

        assert self._services.faults is not None
        return web.Response(
            body=msgspec.json.encode(self._services.faults.faults()),
            content_type="application/json",
        )


def _answer(answer: health.HealthAnswer) -> web.Response:
    return web.json_response(answer.body, status=answer.status)


def _refused(reason: str) -> web.Response:
    return _failed(reason, status=403)


def _failed(reason: str, *, status: int) -> web.Response:
    return web.json_response({"error": reason}, status=status)

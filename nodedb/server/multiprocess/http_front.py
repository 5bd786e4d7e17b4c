"""The node's HTTP address under a supervisor.

A request is looked at without being read. Health and metrics are asked of all processes and summed
up (``nodedb.server.multiprocess.summary``). Anything else goes, with its connection, to the first
process that answers, or to the one that ``?process=N`` names: who may do what is decided there.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import socket
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from nodedb.server.http.access import is_own_page, is_visit, may_scrape
from nodedb.server.http.connections import CONNECTIONS_MAX, ClientTimeouts
from nodedb.server.http.health import HealthAnswer, live
from nodedb.server.http.phases import PHASES
from nodedb.server.http.starting import json_response, whole_response
from nodedb.server.multiprocess import summary
from nodedb.server.multiprocess.dispatch import PATIENCE_SECONDS, Arrival

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.server.multiprocess.ports import Switchboard
    from nodedb.server.multiprocess.process_table import ProcessTable

ANSWER_SECONDS: Final = 3.0
"""How long a process is waited for. Only one process knows a console sign-in."""
_SUMMED_UP: Final = ("/health", "/health/ready", "/metrics")
_WITHOUT_QUORUM: Final = "quorum=optional"
_HEAD_BYTES_MAX: Final = 16 * 1024
_PIECE_SECONDS: Final = 0.02
_LIMITS: Final = ClientTimeouts()
_PROCESS: Final = re.compile(r"(?:^|&)process=([0-9]{1,4})(?:&|$)")


class HttpFront:
    """Takes the connections of the HTTP port; each is good for one request."""

    def __init__(
        self,
        process_table: ProcessTable,
        switchboard: Switchboard,
        pids: Callable[[], dict[int, int]],
        metrics_token: str,
    ) -> None:
        self._metrics_token = metrics_token
        self._process_table = process_table
        self._switchboard = switchboard
        self._pids = pids
        self._loop = asyncio.get_running_loop()
        self._open: dict[asyncio.Timeout, None] = {}
        self.phase: str = PHASES[0]
        self.is_started = False

    async def serve(self, connection: socket.socket) -> None:
        """Answer a client, or hand it over. Of too many the oldest is ended."""
        if len(self._open) >= CONNECTIONS_MAX:
            oldest = next(iter(self._open))
            del self._open[oldest]
            if not oldest.expired():
                oldest.reschedule(0)
        limit = asyncio.timeout(_LIMITS.head_seconds + _LIMITS.answer_seconds)
        with connection, contextlib.suppress(OSError):
            try:
                async with limit:
                    self._open[limit] = None
                    await self._serve(connection)
            finally:
                self._open.pop(limit, None)

    async def _serve(self, connection: socket.socket) -> None:
        head = await self._peek(connection)
        if not head:
            return
        answer = await self._route(head.decode("latin-1"))
        if isinstance(answer, Arrival):
            self._switchboard.hand(connection.dup(), answer)
            return
        connection.recv(len(head))  # Closing with something unread would reset the connection.
        if head.startswith(b"HEAD "):
            answer = answer[: answer.index(b"\r\n\r\n") + 4]
        await self._loop.sock_sendall(connection, answer)

    async def _peek(self, connection: socket.socket) -> bytes:
        """Return the head of a request, leaving it unread; b"" if the client has gone."""
        readable = asyncio.Event()
        self._loop.add_reader(connection.fileno(), readable.set)
        try:
            await readable.wait()
        finally:
            self._loop.remove_reader(connection.fileno())
        while True:
            head = connection.recv(_HEAD_BYTES_MAX, socket.MSG_PEEK)
            if len(head) in (0, _HEAD_BYTES_MAX) or b"\n\r\n" in head or b"\n\n" in head:
                return head
            await asyncio.sleep(_PIECE_SECONDS)

    async def _route(self, head: str) -> bytes | Arrival:
        """Return the response, or who is to give it."""
        first, *lines = head.partition("\r\n\r\n")[0].split("\r\n")
        method, _, target = first.partition(" ")
        path, _, query = target.partition(" ")[0].partition("?")
        takers = self._switchboard.dispatcher.takers
        if not self.is_started or not takers:
            if path == "/health/live":
                return json_response(live())
            status = "draining" if self._process_table.is_stopping else "starting"
            return _unavailable(status=status, phase=self.phase)
        if named := _PROCESS.search(query):
            if int(named[1]) not in takers:
                return _unavailable(error=f"process {named[1]} does not serve")
            return Arrival(is_sql=False, only=int(named[1]))
        fields = (line.partition(":") for line in lines)
        headers = {name.title(): value.strip() for name, _, value in fields}
        may_read = is_own_page(headers.get("Host", ""), headers) or is_visit(method, headers)
        if path == "/metrics":
            # Only a process can recognize an administrator, and it answers with its own metrics.
            may_read = may_read and may_scrape(headers, self._metrics_token)
        if path in _SUMMED_UP and method in ("GET", "HEAD") and may_read:
            return await self._sum_up(path, query)
        is_probe = path in ("/healthz", "/health/live")
        patience = PATIENCE_SECONDS if is_probe else ANSWER_SECONDS
        return Arrival(is_sql=False, patience_seconds=patience)

    async def _sum_up(self, path: str, query: str) -> bytes:
        numbers = self._process_table.expected
        target = f"{path}?{_WITHOUT_QUORUM}" if _WITHOUT_QUORUM in query.split("&") else path
        bodies = await asyncio.gather(*(self._ask(number, target) for number in numbers))
        answers = dict(zip(numbers, bodies, strict=True))
        if path == "/metrics":
            restarts = {
                number: entry.restart_count for number, entry in self._process_table.entries.items()
            }
            return whole_response(HTTPStatus.OK, b"text/plain", summary.metrics(answers, restarts))
        if path == "/health":
            return json_response(summary.health(answers, self._pids()))
        return json_response(summary.ready(answers))

    async def _ask(self, number: int, path: str) -> bytes | None:
        """Return the body of a process's answer, None if there is none in time."""
        dispatcher = self._switchboard.dispatcher
        if number not in dispatcher.takers:
            return None
        seconds = ANSWER_SECONDS - dispatcher.silent_seconds(number, self._loop.time())
        ours, theirs = socket.socketpair()
        ours.send(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        reader, writer = await asyncio.open_unix_connection(sock=ours)
        self._switchboard.hand(theirs, Arrival(is_sql=False, only=number))
        try:
            response = await asyncio.wait_for(reader.read(), seconds)
        except OSError:
            return None
        finally:
            writer.close()
            self._switchboard.withdraw(theirs)
        head, _, body = response.partition(b"\r\n\r\n")
        is_whole = b"Content-Length: %d" % len(body) in head.split(b"\r\n")
        return body if is_whole and head.split()[1] in (b"200", b"503") else None


def _unavailable(**body: str) -> bytes:
    return json_response(HealthAnswer(HTTPStatus.SERVICE_UNAVAILABLE, body))

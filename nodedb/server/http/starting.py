"""Answers on the HTTP port while the node still reads its log back: alive, but not ready.

Replay keeps the event loop busy, so a thread answers until the real server takes the listening
socket over. It knows two answers: that the process is alive, and how far the start has come.
"""

from __future__ import annotations

import contextlib
import json
import os
import selectors
import socket
import threading
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import SystemClock
from nodedb.server.http.health import live, starting
from nodedb.server.http.phases import StartPhases

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.server.http.health import HealthAnswer

_REQUEST_BYTES_MAX: Final = 8192
_CLIENT_SECONDS: Final = 5.0
_LAST_SECONDS: Final = 0.5
"""For those who are in the middle of a request when the port is handed over."""
_CLIENTS_MAX: Final = 64
_REASONS: Final = {200: b"OK", 503: b"Service Unavailable"}


def listen(host: str, port: int) -> socket.socket:
    """Return a listening socket; port 0 takes a free one. Raises OSError naming the address."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family, backlog=128)
    except OSError as error:
        reason = os.strerror(error.errno) if error.errno else str(error)
        raise OSError(error.errno, f"could not listen on {host}:{port} (http): {reason}") from error


class _Client:
    """A request that is coming in."""

    def __init__(self, channel: socket.socket, deadline: float) -> None:
        self.channel = channel
        self.deadline = deadline
        self.request = b""


class StartingResponder:
    """Serves ``listener`` from a thread until ``stop``, which leaves the socket open.

    Clients come in side by side, so that one that sends nothing delays no probe.
    """

    def __init__(
        self,
        listener: socket.socket,
        phases: StartPhases | None = None,
        answer: Callable[[bytes], HealthAnswer] | None = None,
    ) -> None:
        """``answer`` takes the place of the phases, for every request but that for liveness."""
        self._listener = listener
        self._phases = phases or StartPhases()
        self._answer = answer or (lambda _request: starting(self._phases))
        self._now = SystemClock().monotonic
        self._wake_reader, self._wake_writer = socket.socketpair()
        self._thread = threading.Thread(target=self._run, name="http-starting", daemon=True)
        self._clients: dict[int, _Client] = {}

    def start(self) -> None:
        """Begin to answer."""
        self._thread.start()

    def stop(self) -> None:
        """Answer nothing more; a client that connects now waits for the socket's next owner."""
        self._wake_writer.close()
        self._thread.join()
        self._wake_reader.close()

    def _run(self) -> None:
        is_stopping = False
        with selectors.DefaultSelector() as selector:
            selector.register(self._listener, selectors.EVENT_READ)
            selector.register(self._wake_reader, selectors.EVENT_READ)
            while self._clients or not is_stopping:
                for key, _ in selector.select(self._patience()):
                    if key.fileobj is self._wake_reader:
                        is_stopping = True
                        selector.unregister(self._listener)
                        selector.unregister(self._wake_reader)
                        for client in self._clients.values():
                            client.deadline = min(client.deadline, self._now() + _LAST_SECONDS)
                    elif key.fileobj is self._listener:
                        if not is_stopping:
                            self._accept(selector)
                    elif key.fd in self._clients:
                        self._receive(selector, self._clients[key.fd])
                now = self._now()
                for client in [one for one in self._clients.values() if one.deadline <= now]:
                    self._drop(selector, client)

    def _patience(self) -> float | None:
        """Return the seconds until the next client's time is over, None without one."""
        deadline = min((client.deadline for client in self._clients.values()), default=None)
        return None if deadline is None else max(deadline - self._now(), 0.0)

    def _accept(self, selector: selectors.BaseSelector) -> None:
        with contextlib.suppress(OSError):
            channel, _ = self._listener.accept()
            channel.settimeout(0)
            if len(self._clients) >= _CLIENTS_MAX:
                self._drop(selector, next(iter(self._clients.values())))
            client = _Client(channel, self._now() + _CLIENT_SECONDS)
            self._clients[channel.fileno()] = client
            selector.register(channel, selectors.EVENT_READ)

    def _receive(self, selector: selectors.BaseSelector, client: _Client) -> None:
        """Take what has come; answer and end the connection when that is a whole request."""
        with contextlib.suppress(OSError):
            part = client.channel.recv(_REQUEST_BYTES_MAX)
            client.request += part
            is_whole = b"\r\n\r\n" in client.request
            if part and not is_whole and len(client.request) < _REQUEST_BYTES_MAX:
                return
            if part:
                is_live = client.request.startswith((b"GET /health/live ", b"HEAD /health/live "))
                answer = live() if is_live else self._answer(client.request)
                client.channel.sendall(json_response(answer))
        self._drop(selector, client)

    def _drop(self, selector: selectors.BaseSelector, client: _Client) -> None:
        selector.unregister(client.channel)
        del self._clients[client.channel.fileno()]
        client.channel.close()


def json_response(answer: HealthAnswer) -> bytes:
    """Return the bytes of an answer that ends its connection."""
    return whole_response(answer.status, b"application/json", json.dumps(answer.body).encode())


def whole_response(status: int, content_type: bytes, body: bytes) -> bytes:
    """Return the same for any text."""
    return (
        b"HTTP/1.1 %d %s\r\nContent-Type: %s; charset=utf-8\r\n"
        b"Content-Length: %d\r\nConnection: close\r\n\r\n%s"
        % (status, _REASONS[status], content_type, len(body), body)
    )

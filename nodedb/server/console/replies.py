"""Bodies of the console's requests and answers, and how a request is refused."""

from __future__ import annotations

import asyncio
from typing import Any, Final

import msgspec
from aiohttp import web

WRITE_SECONDS: Final = 20.0


class ConsoleRefusal(Exception):
    """Ends a request with a status and a sentence."""

    def __init__(self, status: int, reason: str, headers: dict[str, str] | None = None) -> None:
        super().__init__(reason)
        self.status = status
        self.headers = headers


async def body_of(request: web.Request) -> dict[str, Any]:
    """Return a JSON object; none is an empty one."""
    if request.content_type != "application/json":
        raise ConsoleRefusal(415, "expected application/json")
    try:
        return msgspec.json.decode(await request.read() or b"{}", type=dict[str, Any])
    except (msgspec.MsgspecError, UnicodeDecodeError):
        raise ConsoleRefusal(400, "expected a JSON object") from None


def json_reply(value: dict[str, Any] | bytes) -> web.Response:
    """Answer with JSON, which may be encoded already."""
    body = value if isinstance(value, bytes) else msgspec.json.encode(value)
    return web.Response(body=body, content_type="application/json")


class EventWriter:
    """Server-sent events to one browser, from several tasks.

    Its methods raise ConnectionResetError when the page is closed, or has not taken an event for
    ``WRITE_SECONDS``.
    """

    def __init__(self, request: web.Request) -> None:
        self.response = web.StreamResponse()
        self.response.content_type = "text/event-stream"
        self._request = request
        self._turn = asyncio.Lock()

    async def begin(self) -> None:
        """Send the head."""
        await self.response.prepare(self._request)

    def check(self) -> None:
        """Check that the browser is still connected."""
        transport = self._request.transport
        if transport is None or transport.is_closing():
            raise ConnectionResetError

    async def send(self, name: str, data: dict[str, Any] | bytes) -> None:
        """Send an event with JSON, which may be encoded already."""
        body = data if isinstance(data, bytes) else msgspec.json.encode(data)
        try:
            async with asyncio.timeout(WRITE_SECONDS), self._turn:
                await self.response.write(b"event: %s\ndata: %s\n\n" % (name.encode(), body))
        except TimeoutError:
            # An orderly end would wait for it once more.
            if self._request.transport is not None:
                self._request.transport.abort()
            raise ConnectionResetError from None

"""Rejects malformed requests with status 400, before they reach a handler."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web
from aiohttp.http import HttpProcessingError

if TYPE_CHECKING:
    from collections.abc import MutableMapping

REQUEST_BYTES_MAX: Final = 256 * 1024


class BadRequest(Exception):
    """Ends a request, and its connection, with a status and a sentence."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status


async def read_whole(request: web.Request, seconds: float) -> None:
    """Read a request to its end; handlers then find the body there. Raises BadRequest."""
    try:
        for name, value in request.raw_headers:
            # Browsers send the cookies of all programs of a host, whatever is in them.
            if not value.isascii() and name.lower() != b"cookie":
                value.decode()
    except UnicodeDecodeError:
        raise BadRequest(400, "a header is not in UTF-8") from None
    if not request.can_read_body:
        return
    try:
        async with asyncio.timeout(seconds):
            await request.read()
    except TimeoutError:
        raise BadRequest(408, f"the body took longer than {seconds:g} s") from None
    except web.RequestPayloadError:
        raise BadRequest(400, "the body is not what its headers say") from None


class PortLogger(logging.LoggerAdapter[logging.Logger]):
    """The log of aiohttp's protocol: faults of ours as they are, those of clients for --debug."""

    def __init__(self) -> None:
        super().__init__(logging.getLogger("nodedb.http"))

    def process(
        self, msg: Any, kwargs: MutableMapping[str, Any]
    ) -> tuple[Any, MutableMapping[str, Any]]:
        """Leave messages as they are."""
        return msg, kwargs

    def exception(self, msg: object, *args: object, exc_info: Any = True, **more: Any) -> None:
        """Log an exception; one line without a traceback if a client is to blame."""
        if isinstance(exc_info, HttpProcessingError | web.RequestPayloadError):
            self.debug("no proper request: %s", " ".join(str(exc_info).split()))
            return
        super().exception(msg, *args, exc_info=exc_info, **more)

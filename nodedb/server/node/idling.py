"""What is left of a decommissioned node whose service manager would undo an exit."""

import asyncio
import contextlib
import logging
from http import HTTPStatus

from nodedb.runtime.config import NodeConfig
from nodedb.server.http.health import DECOMMISSIONED, HealthAnswer
from nodedb.server.http.starting import StartingResponder, listen
from nodedb.server.node.departure import log_departure
from nodedb.server.node.stop_signals import on_stop_signal


async def idle(config: NodeConfig) -> int:
    """Be alive but not ready until a signal comes, and return the exit status."""
    stopped = asyncio.Event()
    on_stop_signal(lambda _name: stopped.set())
    log_departure(config)
    with contextlib.ExitStack() as closers:
        try:
            listener = closers.enter_context(listen(*config.http_addr))
        except OSError as error:
            logging.getLogger("nodedb").warning("%s", error.strerror)
        else:
            responder = StartingResponder(listener, answer=_answer)
            responder.start()
            closers.callback(responder.stop)
        await stopped.wait()
    return 0


def _answer(request: bytes) -> HealthAnswer:
    if request.startswith((b"GET /health/drain ", b"POST /health/drain ")):
        return HealthAnswer(HTTPStatus.OK, {"status": "drained"})
    body = {"status": DECOMMISSIONED, "reasons": [f"the node is {DECOMMISSIONED}"]}
    return HealthAnswer(HTTPStatus.SERVICE_UNAVAILABLE, body)

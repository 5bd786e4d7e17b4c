"""A column worker's main loop: it answers requests until it is killed or its node ends."""

from __future__ import annotations

import gc
import threading

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker.disk import end_when_short
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.runtime.workers.child import become_child, requests_from, send_answer, yield_to_node


def main() -> None:
    """Serve the node."""
    descriptor = become_child()
    yield_to_node()
    gc.set_threshold(100_000)  # Rows are many, and make no cycles.
    server: ColumnServer | None = None
    for request in map(m.decode_request, requests_from(descriptor)):
        if server is None:
            server = ColumnServer(request)
            threading.Thread(target=end_when_short, args=(request,), daemon=True).start()
        send_answer(descriptor, m.encode(server.answer(request)))

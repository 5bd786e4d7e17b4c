"""A column worker's main loop: it answers requests until it is killed or its node ends."""

from __future__ import annotations

import gc
import os
import threading

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker.disk import end_when_short
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.runtime.workers.child import LENGTH, become_child, yield_to_node


def main() -> None:
    """Serve the node."""
    descriptor = become_child()
    yield_to_node()
    gc.set_threshold(100_000)  # Rows are many, and make no cycles.
    server: ColumnServer | None = None
    with os.fdopen(descriptor, "rb") as reader, os.fdopen(descriptor, "wb", closefd=False) as out:
        while header := reader.read(LENGTH.size):
            request = m.decode_request(reader.read(LENGTH.unpack(header)[0]))
            if server is None:
                server = ColumnServer(request)
                threading.Thread(target=end_when_short, args=(request,), daemon=True).start()
            answer = m.encode(server.answer(request))
            out.write(LENGTH.pack(len(answer)) + answer)
            out.flush()

"""A graph's process: it answers its node, and links vectors while there is nothing to answer."""

from __future__ import annotations

import gc
import os
import select
from typing import Final

from nodedb.derived.vectors import message as m
from nodedb.runtime.workers.child import become_child, requests_from, send_answer, yield_to_node

_TRAINING_SECONDS: Final = 0.05


def main() -> None:
    """Serve the node."""
    descriptor = become_child()
    yield_to_node()
    gc.set_threshold(100_000)  # Keys are many, and make no cycles.
    # The libraries read these when they are loaded. Their threads are not to spin for work.
    # Nor are they to reserve a buffer for each core, which counts against RLIMIT_DATA.
    os.environ.update(OMP_WAIT_POLICY="passive", OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1")
    from nodedb.derived.vectors.worker.vector_set import VectorServer  # noqa: PLC0415

    server = VectorServer()
    for request in map(m.decode_request, requests_from(descriptor)):
        send_answer(descriptor, m.encode(server.answer(request)))
        # The node sends nothing before it has the answer, so no request is buffered here.
        while server.has_work():
            pause = 0.0 if server.link_some() else _TRAINING_SECONDS
            if select.select([descriptor], [], [], pause)[0]:
                break

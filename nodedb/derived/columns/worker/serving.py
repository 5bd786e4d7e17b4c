"""A column worker's main loop: it answers requests until it is killed or its node ends."""

from __future__ import annotations

import ctypes
import gc
import os
import threading
from typing import Final

from nodedb.derived.columns import message as m
from nodedb.derived.columns.worker.disk import end_when_short
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.runtime.workers.child import LENGTH, become_child, yield_to_node

_STACK_BYTES: Final = 8 << 20


def _narrow_stacks() -> None:
    """Give new threads the usual stack: ten as wide as the node's fill an RLIMIT_DATA of 1 GiB."""
    library, attributes = ctypes.CDLL(None), (ctypes.c_long * 16)()
    library.pthread_attr_init(attributes)
    library.pthread_attr_setstacksize(attributes, ctypes.c_size_t(_STACK_BYTES))
    library.pthread_setattr_default_np(attributes)


def main() -> None:
    """Serve the node."""
    descriptor = become_child()
    yield_to_node()
    _narrow_stacks()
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

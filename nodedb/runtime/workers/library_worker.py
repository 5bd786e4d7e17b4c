"""The child process that runs long library calls on bytes, one after the other."""

import importlib
import pickle
from typing import Final

from nodedb.runtime.workers.child import become_child, requests_from, send_answer

MESSAGE_BYTES_MAX: Final = 1 << 28


def main() -> None:
    """Answer ``(module, function, arguments)`` with the result, until the node ends it."""
    descriptor = become_child()
    for request in requests_from(descriptor):
        module, name, arguments = pickle.loads(request)  # noqa: S301  the node's own
        send_answer(descriptor, getattr(importlib.import_module(module), name)(*arguments))

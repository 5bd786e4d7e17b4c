"""The child process that runs long library calls on bytes, one after the other."""

import importlib
import os
import pickle
from typing import Final

from nodedb.runtime.workers.child import LENGTH, become_child

MESSAGE_BYTES_MAX: Final = 1 << 28


def main() -> None:
    """Answer ``(module, function, arguments)`` with the result, until the node ends it."""
    descriptor = become_child()
    reader, writer = os.fdopen(descriptor, "rb"), os.fdopen(descriptor, "wb", closefd=False)
    while header := reader.read(LENGTH.size):
        module, name, arguments = pickle.loads(reader.read(*LENGTH.unpack(header)))  # noqa: S301  the node's own
        result = getattr(importlib.import_module(module), name)(*arguments)
        writer.write(LENGTH.pack(len(result)) + result)
        writer.flush()

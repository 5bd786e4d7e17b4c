"""The Unix socket in a store. A client that may open it owns the store, and needs no password.

``DIR/.s.PGSQL.PORT`` is what ``psql -h DIR -p PORT`` looks for. Its mode is 0600 before it
listens, so only the account that runs the node, and the superuser of the system, get in: they
could read and change the store's files as well.
"""

import contextlib
import os
import socket
from pathlib import Path
from typing import Final

from nodedb.runtime.system.sockets import connect_unix, listen_private

_PREFIX: Final = ".s.PGSQL."


def open_local_socket(store: Path, port: int) -> socket.socket:
    """Listen on the socket of a store that this process holds. Raises OSError."""
    remove_local_socket(store)  # what a killed process has left
    return listen_private(store, f"{_PREFIX}{port}")


def remove_local_socket(store: Path) -> None:
    """Remove the socket; harmless if there is none."""
    for path in store.glob(f"{_PREFIX}*"):
        with contextlib.suppress(OSError):
            path.unlink()


def connect_locally(store: Path) -> socket.socket:
    """Connect to the node that has a store open. Raises OSError: there is none, or no right."""
    paths = sorted(store.glob(f"{_PREFIX}*")) if os.access(store, os.X_OK) else []
    if not paths:
        raise FileNotFoundError(
            2, "no node that runs has this store open, or it is not yours", str(store)
        )
    return connect_unix(store, paths[0].name)

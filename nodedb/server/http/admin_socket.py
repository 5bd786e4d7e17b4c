"""``STORE/admin.sock``: the HTTP port for the account that runs the node, and for root.

The file system decides who may connect: the socket has mode 0600. So its users type no password,
and no secret is shown to an unknown process that listens at a port.
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.runtime.system.sockets import connect_unix, listen_private

if TYPE_CHECKING:
    import socket

NAME: Final = "admin.sock"


def listen(store: str) -> socket.socket:
    """Return the listening socket of a node that has the store open. Raises OSError."""
    remove(store)  # The store is locked: what is there is of a node that was killed.
    return listen_private(store, NAME)


def path_in(store: str) -> str:
    """Return the socket's path, as commands find it from any directory."""
    return str(Path(store).absolute() / NAME)


def remove(store: str) -> None:
    """Remove the file of a node that ends."""
    with contextlib.suppress(OSError):
        Path(store, NAME).unlink()


def connect(path: str, seconds: float) -> socket.socket:
    """Return a connection to the socket at a path. Raises OSError."""
    parent, name = os.path.split(path)
    if name != NAME:
        raise FileNotFoundError(path)
    return connect_unix(parent, NAME, seconds)

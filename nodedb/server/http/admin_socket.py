"""``STORE/admin.sock``: the HTTP port for the account that runs the node, and for root.

The file system decides who may connect: the socket has mode 0600. So its users type no password,
and no secret is shown to an unknown process that listens at a port.

Both ends go through the directory's descriptor, since an address holds 107 bytes and paths more.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from pathlib import Path
from typing import Final

NAME: Final = "admin.sock"
_MODE: Final = 0o600
_BACKLOG: Final = 16
_CREDENTIALS: Final = struct.Struct("3i")


def listen(store: str) -> socket.socket:
    """Return the listening socket of a node that has the store open. Raises OSError."""
    listener = socket.socket(socket.AF_UNIX)
    try:
        os.fchmod(listener.fileno(), _MODE)  # bind makes the file with this mode, never a wider one
        directory = os.open(store, os.O_PATH | os.O_DIRECTORY)
        try:
            # The store is locked: what is there is of a node that was killed.
            with contextlib.suppress(FileNotFoundError):
                os.unlink(NAME, dir_fd=directory)
            listener.bind(_address(directory))
        finally:
            os.close(directory)
        listener.listen(_BACKLOG)
    except BaseException:
        listener.close()
        raise
    return listener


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
    directory = os.open(parent, os.O_PATH | os.O_DIRECTORY)
    channel = socket.socket(socket.AF_UNIX)
    try:
        channel.settimeout(seconds)
        channel.connect(_address(directory))
    except BaseException:
        channel.close()
        raise
    finally:
        os.close(directory)
    return channel


def peer_account(channel: socket.socket) -> int:
    """Return the user id of the process at the other end, as the kernel knows it."""
    data = channel.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
    return int(_CREDENTIALS.unpack(data)[1])


def _address(directory: int) -> str:
    return f"/proc/self/fd/{directory}/{NAME}"

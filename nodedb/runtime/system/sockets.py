"""Unix sockets in a directory, the accounts behind sockets, and TCP's options."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import struct
import sys
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_PRIVATE: Final = 0o600
_PATH_BYTES_MAX: Final = 103
"""Of an address on macOS; Linux allows 107."""
_CREDENTIALS: Final = struct.Struct("3i")
_LISTENING: Final = "0A"
_PEER_CLOSED: Final[int] = getattr(select, "POLLRDHUP", 0)

KEEPALIVE_IDLE: Final[int | None] = getattr(
    socket, "TCP_KEEPIDLE", getattr(socket, "TCP_KEEPALIVE", None)
)
"""Each of these TCP options is None on a system that lacks it."""
KEEPALIVE_INTERVAL: Final[int | None] = getattr(socket, "TCP_KEEPINTVL", None)
KEEPALIVE_COUNT: Final[int | None] = getattr(socket, "TCP_KEEPCNT", None)
USER_TIMEOUT: Final[int | None] = getattr(socket, "TCP_USER_TIMEOUT", None)


def listen_private(directory: str | Path, name: str) -> socket.socket:
    """Listen on a Unix socket whose file only this account and root may open. Raises OSError."""
    with contextlib.ExitStack() as undo:
        listener = undo.enter_context(socket.socket(socket.AF_UNIX))
        is_private = False
        if sys.platform == "linux":  # There the file is made with the socket's mode.
            with contextlib.suppress(OSError):
                os.fchmod(listener.fileno(), _PRIVATE)
                is_private = True
        with short_address(directory, name) as address:
            listener.bind(address)
            if not is_private:
                os.chmod(address, _PRIVATE)
        listener.listen()  # Until now nobody could connect, whatever the file's mode.
        undo.pop_all()
    return listener


def connect_unix(directory: str | Path, name: str, seconds: float | None = None) -> socket.socket:
    """Connect to the Unix socket in a directory, with a timeout if one is given. Raises OSError."""
    with contextlib.ExitStack() as undo:
        channel = undo.enter_context(socket.socket(socket.AF_UNIX))
        channel.settimeout(seconds)
        with short_address(directory, name) as address:
            channel.connect(address)
        undo.pop_all()
    return channel


@contextlib.contextmanager
def short_address(directory: str | Path, name: str) -> Iterator[str]:
    """Give an address for a socket's file, however long its directory's path. Raises OSError."""
    path = os.path.join(directory, name)
    if hasattr(os, "O_PATH") and os.path.isdir("/proc/self/fd"):
        descriptor = os.open(directory, os.O_PATH | os.O_DIRECTORY)
        try:
            yield f"/proc/self/fd/{descriptor}/{name}"
        finally:
            os.close(descriptor)
    elif len(os.fsencode(path)) <= _PATH_BYTES_MAX:
        yield path
    else:
        # TMPDIR may be long itself. No other account can change what is in the new folder.
        with tempfile.TemporaryDirectory(prefix="nodedb-", dir="/tmp") as folder:
            link = Path(folder, "to")
            link.symlink_to(Path(directory).absolute())
            yield str(link / name)


def peer_account(channel: socket.socket) -> int | None:
    """Return the user id at the other end of a Unix socket; None if the kernel does not tell."""
    if not hasattr(socket, "SO_PEERCRED"):
        return None
    data = channel.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
    return int(_CREDENTIALS.unpack(data)[1])


def listening_accounts(port: int) -> set[int]:
    """Return the user ids that listen at a TCP port here; none if the kernel does not tell."""
    found = set()
    for name in ("tcp", "tcp6"):
        try:
            lines = Path("/proc/net", name).read_text(encoding="ascii").splitlines()[1:]
        except OSError:
            continue
        for line in lines:
            fields = line.split()
            if fields[3] == _LISTENING and int(fields[1].rpartition(":")[2], 16) == port:
                found.add(int(fields[7]))
    return found


def has_peer_left(descriptor: int) -> bool:
    """Tell whether the other end of a connection has closed it, and take none of its input.

    Linux reports that even behind input that waits. Elsewhere such input may hide the end.
    """
    poll = select.poll()
    poll.register(descriptor, _PEER_CLOSED or select.POLLIN)
    for _, events in poll.poll(0):
        return events != select.POLLIN or _is_at_end(descriptor)
    return False


def _is_at_end(descriptor: int) -> bool:
    view = socket.socket(fileno=descriptor)
    try:
        return not view.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
    except OSError as error:
        return isinstance(error, ConnectionError | TimeoutError)
    finally:
        view.detach()

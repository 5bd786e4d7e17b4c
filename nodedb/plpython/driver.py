"""A Python process as the node sees it: started, talked to without blocking, and killed.

It has a process group of its own, so what it starts ends with it. Of the node's descriptors it gets
none: only its socket, and a pipe that the node never writes to, whose end tells of the node's.

The loop is told of the socket only by its own callbacks, never from a fiber. libuv keeps the events
of a turn on the C stack, and goes through them when a descriptor is added or removed; on a fiber
that part of the stack holds something else, and the node would crash.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import pickle
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import Final

from nodedb.plpython.message import LENGTH, MESSAGE_BYTES_MAX, PlainMessage, decode, encode
from nodedb.waiter import Interrupts, Waiter
from sql.errors import ConfigurationLimitExceeded, ExternalRoutineException, ProgramLimitExceeded

PROCESSES_MAX: Final = 100
"""Of one node at a time. More are refused: one that waited could hold locks that others need."""
_READ_BYTES: Final = 1 << 16
_REAP_SECONDS: Final = 0.02
_START: Final = (
    "import sys; sys.path.insert(0, sys.argv[1]); "
    "from nodedb.plpython.worker.serving import main; del sys.path[0]; main()"
)
_ROOT: Final = str(Path(__file__).parents[2])
_living: Final[set[PythonProcess]] = set()


class PythonProcess:
    """One process. After any error of ``exchange`` it can only be killed."""

    def __init__(self) -> None:
        """Start it. Raises 53400 beyond ``PROCESSES_MAX``, 38000 if the system refuses."""
        if len(_living) >= PROCESSES_MAX:
            raise ConfigurationLimitExceeded(
                "too many PL/Python processes",
                detail=f"At most {PROCESSES_MAX} statements may run Python at one node at a time.",
            )
        self._loop = asyncio.get_running_loop()
        try:
            self._socket, theirs = socket.socketpair()
            with theirs:
                self._process = subprocess.Popen(  # noqa: S603  nothing of it is a client's
                    [sys.executable, "-P", "-c", _START, _ROOT, str(theirs.fileno())],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    pass_fds=(theirs.fileno(),),
                    start_new_session=True,
                    # The node's settings have its secrets among them.
                    env={k: v for k, v in os.environ.items() if not k.startswith("NODEDB_")},
                )
        except OSError as error:
            message = f"could not start PL/Python process: {error.strerror}"
            raise ExternalRoutineException(message) from error
        self._socket.setblocking(False)  # noqa: FBT003  its argument has no name
        self._unsent = memoryview(b"")
        self._received = bytearray()
        self._has_ended = False
        self._heard: Waiter[None] = Waiter()
        self._loop.call_soon(self._loop.add_reader, self._socket.fileno(), self._on_readable)
        _living.add(self)

    @property
    def is_alive(self) -> bool:
        """Tell whether it has not been killed."""
        return self in _living

    async def exchange(self, message: PlainMessage, interrupts: Interrupts) -> PlainMessage:
        """Send a message and return the next one. Raises 38000, 54000, and what interrupts."""
        self._unsent = memoryview(encode(message))
        _check_length(len(self._unsent))
        self._send()
        if self._unsent:
            self._loop.call_soon(self._loop.add_writer, self._socket.fileno(), self._on_writable)
        while not (self.is_alive and self._has_message()):
            if self._has_ended:
                raise ExternalRoutineException("PL/Python process ended unexpectedly")
            self._heard = Waiter()
            await interrupts.wait(self._heard)
        body, self._received = self._received, bytearray()
        del body[: LENGTH.size]
        try:
            return decode(body)
        except (EOFError, pickle.UnpicklingError) as error:
            raise ExternalRoutineException("invalid message from PL/Python process") from error

    def _has_message(self) -> bool:
        if len(self._received) < LENGTH.size:
            return False
        length: int = LENGTH.unpack_from(self._received)[0]
        _check_length(length)
        return len(self._received) >= LENGTH.size + length

    def _send(self) -> None:
        try:
            sent = len(self._unsent) if self._has_ended else self._socket.send(self._unsent)
        except BlockingIOError:
            return
        except OSError:
            sent = len(self._unsent)  # Reading will tell that it has ended.
        self._unsent = self._unsent[sent:]

    def _on_writable(self) -> None:
        self._send()
        if not self._unsent:
            self._loop.remove_writer(self._socket.fileno())

    def _on_readable(self) -> None:
        try:
            part = self._socket.recv(_READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            part = b""
        self._received += part
        if not part:
            self._has_ended = True
            self._loop.remove_reader(self._socket.fileno())
        self._heard.set_result(None)

    def kill(self) -> None:
        """End it, and all that it has started; idempotent. Nobody may be waiting for it."""
        if not self.is_alive:
            return
        _living.remove(self)
        # It has not been waited for, so its number is still its own.
        with contextlib.suppress(OSError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._has_ended = True
        self._loop.call_soon(self._close)

    def _close(self) -> None:
        self._loop.remove_reader(self._socket.fileno())
        self._loop.remove_writer(self._socket.fileno())
        self._socket.close()
        assert self._process.stdin is not None
        self._process.stdin.close()
        self._reap()

    def _reap(self) -> None:
        if self._process.poll() is None:
            self._loop.call_later(_REAP_SECONDS, self._reap)


def _check_length(length: int) -> None:
    if length > MESSAGE_BYTES_MAX:
        raise ProgramLimitExceeded(
            f"values passed to or from PL/Python exceed {MESSAGE_BYTES_MAX >> 20} MB",
            hint="Use plpy.cursor for large results.",
        )

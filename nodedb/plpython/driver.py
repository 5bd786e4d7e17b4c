"""A Python process as the node sees it: started, talked to without blocking, and killed.

It has a process group of its own, so what it starts ends with it. Of the node's descriptors it gets
none: only its socket, and a pipe that the node never writes to, whose end tells of the node's.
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
        _living.add(self)

    @property
    def is_alive(self) -> bool:
        """Tell whether it has not been killed."""
        return self in _living

    async def exchange(self, message: PlainMessage, interrupts: Interrupts) -> PlainMessage:
        """Send a message and return the next one. Raises 38000, 54000, and what interrupts."""
        try:
            await self._send(encode(message), interrupts)
            return decode(await self._receive(interrupts))
        except (OSError, EOFError, pickle.UnpicklingError) as error:
            raise ExternalRoutineException("PL/Python process ended unexpectedly") from error

    async def _send(self, data: bytes, interrupts: Interrupts) -> None:
        _check_length(len(data))
        left = memoryview(data)
        while left:
            try:
                left = left[self._socket.send(left) :]
            except BlockingIOError:
                await self._ready(interrupts, to_write=True)

    async def _receive(self, interrupts: Interrupts) -> bytearray:
        data, wanted = bytearray(), LENGTH.size
        while len(data) < wanted:
            # Also if the answer is there already: a quick process must not keep the loop to itself.
            await self._ready(interrupts, to_write=False)
            part = self._socket.recv(_READ_BYTES)
            if not part:
                raise EOFError
            data += part
            if len(data) >= LENGTH.size:
                wanted = LENGTH.size + LENGTH.unpack_from(data)[0]
                _check_length(wanted)
        del data[: LENGTH.size]
        return data

    async def _ready(self, interrupts: Interrupts, *, to_write: bool) -> None:
        loop, descriptor = self._loop, self._socket.fileno()
        ready: Waiter[None] = Waiter()
        (loop.add_writer if to_write else loop.add_reader)(descriptor, ready.set_result, None)
        try:
            await interrupts.wait(ready)
        finally:
            (loop.remove_writer if to_write else loop.remove_reader)(descriptor)

    def kill(self) -> None:
        """End it, and all that it has started; idempotent. Nobody may be waiting for it."""
        if not self.is_alive:
            return
        _living.remove(self)
        # It has not been waited for, so its number is still its own.
        with contextlib.suppress(OSError):
            os.killpg(self._process.pid, signal.SIGKILL)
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

"""A Python process that works for the node: started, talked to without blocking, and killed.

They exchange ``length:4 | bytes`` over a socket. The process has a group of its own, so what it
starts ends with it. Of the node's descriptors it gets none: only its socket, a pipe that the node
never writes to, whose end tells of the node's, and a pipe for the report of its crash.

The loop is told of the socket only by its own callbacks, never from a fiber. libuv keeps the events
of an iteration on the C stack, and goes through them when a descriptor is added or removed; on a
fiber that part of the stack holds something else, and the node would crash.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import MessageTooLong, ProcessEnded
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.runtime.workers.child import LENGTH

if TYPE_CHECKING:
    from collections.abc import Callable

_LOGGER: Final = logging.getLogger("nodedb")
_REPORT_LINES: Final = 6
IDLE_SECONDS_MAX: Final = 30.0
_READ_BYTES: Final = 1 << 18
_REAP_SECONDS: Final = 0.02
_START: Final = (
    "import sys; sys.path.insert(0, sys.argv[1]); from {} import main; del sys.path[0]; main()"
)
_ROOT: Final = str(Path(__file__).parents[3])


class ChildProcess:
    """The node's end. After any error of ``receive`` the process can only be killed."""

    def __init__(self, module: str, message_bytes_max: int, **environment: str) -> None:
        """Run the ``main`` of a module, which begins with ``become_child``. Raises OSError."""
        self._loop = asyncio.get_running_loop()
        self._module = module
        self._bytes_max = message_bytes_max
        self._socket, theirs = socket.socketpair()
        with theirs:
            self._process = subprocess.Popen(  # noqa: S603  nothing of it is a client's
                [sys.executable, "-P", "-c", _START.format(module), _ROOT, str(theirs.fileno())],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                pass_fds=(theirs.fileno(),),
                start_new_session=True,
                # The node's settings have its secrets among them.
                env={k: v for k, v in os.environ.items() if not k.startswith("NODEDB_")}
                | environment,
            )
        self._socket.setblocking(False)  # noqa: FBT003  its argument has no name
        self._unsent = memoryview(b"")
        self._received = bytearray()
        self._has_ended = False
        self._heard: Waiter[None] = Waiter()
        self.on_kill: Callable[[], None] = lambda: None
        self.is_alive = True
        """Whether it has not been killed."""
        self._loop.call_soon(self._loop.add_reader, self._socket.fileno(), self._on_readable)

    @property
    def has_ended(self) -> bool:
        """Tell whether it is known to answer no more."""
        return self._has_ended

    def send(self, message: bytes) -> None:
        """Begin to send a message; the last one must have been answered."""
        self._unsent = memoryview(LENGTH.pack(len(message)) + message)
        self._send()
        if self._unsent:
            self._loop.call_soon(self._loop.add_writer, self._socket.fileno(), self._on_writable)

    async def receive(self, interrupts: Interrupts) -> bytearray:
        """Return its answer. Raises ProcessEnded, MessageTooLong, and what interrupts."""
        while not (self.is_alive and self._has_message()):
            if self._has_ended:
                raise ProcessEnded
            self._heard = Waiter()
            await interrupts.wait(self._heard)
        return self._take_message()

    def ask_now(self, message: bytes, seconds: float) -> bytearray:
        """Send a message and block the loop until its answer. Also raises TimeoutError."""
        deadline = self._loop.time() + seconds
        try:
            self._socket.settimeout(seconds)
            self._socket.sendall(LENGTH.pack(len(message)) + message)
            while not self._has_message():
                self._socket.settimeout(max(deadline - self._loop.time(), _REAP_SECONDS))
                if not (part := self._socket.recv(_READ_BYTES)):
                    raise ConnectionResetError
                self._received += part
        except ConnectionError:
            self._log_crash()
            raise ProcessEnded from None
        finally:
            self._socket.setblocking(False)  # noqa: FBT003  as above
        return self._take_message()

    def _log_crash(self) -> None:
        """Log the signal and the innermost calls, if the process has left them."""
        assert self._process.stderr is not None
        os.set_blocking(self._process.stderr.fileno(), False)
        report = (self._process.stderr.read() or b"").decode(errors="replace")
        if lines := [line.strip() for line in report.splitlines() if line]:
            shown = " ".join(lines[:_REPORT_LINES])
            _LOGGER.error("the child process %s has crashed: %s", self._module, shown)

    def _take_message(self) -> bytearray:
        body, self._received = self._received, bytearray()
        del body[: LENGTH.size]
        return body

    def _has_message(self) -> bool:
        if len(self._received) < LENGTH.size:
            return False
        length: int = LENGTH.unpack_from(self._received)[0]
        if length > self._bytes_max:
            raise MessageTooLong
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
            self._log_crash()
            self._has_ended = True
            self._loop.remove_reader(self._socket.fileno())
        self._heard.set_result(None)

    def kill(self) -> None:
        """End it, and all that it has started; idempotent. Nobody may be waiting for it."""
        if not self.is_alive:
            return
        self.is_alive = False
        # It has not been waited for, so its number is still its own.
        with contextlib.suppress(OSError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._has_ended = True
        self._loop.call_soon(self._close)
        self.on_kill()

    def _close(self) -> None:
        self._loop.remove_reader(self._socket.fileno())
        self._loop.remove_writer(self._socket.fileno())
        self._socket.close()
        for pipe in filter(None, (self._process.stdin, self._process.stderr)):
            pipe.close()
        self._reap()

    def _reap(self) -> None:
        if self._process.poll() is None:
            self._loop.call_later(_REAP_SECONDS, self._reap)


class IdleProcesses:
    """Children that wait for their next use. One that gets none for a while is killed."""

    def __init__(self) -> None:
        self._timers: dict[ChildProcess, asyncio.TimerHandle] = {}

    def __len__(self) -> int:
        """Count those that wait."""
        return len(self._timers)

    def take(self) -> ChildProcess | None:
        """Return the one that was used last, passing over those that are known to have ended."""
        while self._timers:
            process, timer = self._timers.popitem()
            timer.cancel()
            if not process.has_ended:
                return process
            process.kill()
        return None

    def keep(self, process: ChildProcess) -> None:
        """Keep one that has answered its last request."""
        loop = asyncio.get_running_loop()
        self._timers[process] = loop.call_later(IDLE_SECONDS_MAX, self._end, process)

    def _end(self, process: ChildProcess) -> None:
        del self._timers[process]
        process.kill()

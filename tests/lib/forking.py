"""Nodes that are forked from a process that has imported them: importing is most of a start.

There are several such parents, and the one with the fewest running nodes is taken, so that a
cluster's nodes hash texts differently while standalone nodes need only one import.
"""

import contextlib
import gc
import json
import os
import runpy
import select
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import IO

PARENT_COUNT = 3
_IMPORTED_BY_A_START = (
    "nodedb.server.node.node",
    "sql.system_catalogs",
    "nodedb.server.console.console",
    "nodedb.server.http.port",
)
_MESSAGE_BYTES_MAX = 1 << 16
_POLL_SECONDS = 0.02
"""Not every build of Python has ``os.pidfd_open``."""


class ForkedProcess:
    """What tests need of ``subprocess.Popen``; the parent writes the exit status into a pipe."""

    def __init__(self, pid: int, stdout: int, status: int) -> None:
        self.pid = pid
        self.stdout = os.fdopen(stdout, "rb")
        self.returncode: int | None = None
        self._status = os.fdopen(status, "rb")
        self._lock = threading.Lock()

    def poll(self) -> int | None:
        """Return the exit status, if there is one."""
        try:
            return self.wait(0)
        except subprocess.TimeoutExpired:
            return None

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit status. Raises TimeoutExpired."""
        if self.returncode is None:
            ended = select.poll()
            ended.register(self._status, select.POLLIN)
            if not ended.poll(None if timeout is None else timeout * 1000):
                raise subprocess.TimeoutExpired("nodedb", timeout)
        with self._lock:
            if self.returncode is None:
                self.returncode = int(self._status.read())
        return self.returncode

    def kill(self) -> None:
        """Send SIGKILL, unless it has ended."""
        if self.poll() is None:
            try:
                os.kill(self.pid, signal.SIGKILL)
            except ProcessLookupError:
                self.wait()


class NodeParents:
    """They end with this process, and start only what would inherit the same from it."""

    def __init__(self, environment: dict[str, str], planted: Sequence[str] = ()) -> None:
        """``planted`` names functions of ``planted_node.py``, which the parents apply."""
        self._planted = planted
        self._environment = environment
        self._inherited = _inherited()
        self._parents: dict[int, tuple[socket.socket, subprocess.Popen[bytes]]] = {}
        self._children: list[list[ForkedProcess]] = [[] for _ in range(PARENT_COUNT)]
        self._lock = threading.Lock()

    def can_start(self, environment: dict[str, str]) -> bool:
        """Tell whether a node that is started now would have what the parents have."""
        return environment == self._environment and _inherited() == self._inherited

    def start(self, arguments: Sequence[str], stderr: IO[bytes]) -> ForkedProcess:
        """Run the ``nodedb`` command."""
        (stdout, stdout_end), (status, status_end) = os.pipe(), os.pipe()
        with self._lock:
            for children in self._children:
                children[:] = [child for child in children if child.poll() is None]
            number = min(range(PARENT_COUNT), key=lambda each: len(self._children[each]))
            channel = self._channel(number)
            message = json.dumps(arguments).encode()
            socket.send_fds(channel, [message], [stdout_end, stderr.fileno(), status_end])
            os.close(stdout_end)
            os.close(status_end)
            child = ForkedProcess(int(channel.recv(_MESSAGE_BYTES_MAX)), stdout, status)
            self._children[number].append(child)
            return child

    def _channel(self, number: int) -> socket.socket:
        if number not in self._parents:
            ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
            with theirs:
                command = [sys.executable, "-P", __file__, *self._planted]
                parent = subprocess.Popen(command, stdin=theirs, env=self._environment)
            self._parents[number] = ours, parent
        return self._parents[number][0]


def _inherited() -> list[str]:
    status = Path("/proc/self/status").read_text().splitlines()
    umask = [line for line in status if line.startswith("Umask")]
    return [str(Path.cwd()), Path("/proc/self/limits").read_text(), *umask]


def _fork_on_request(channel: socket.socket) -> list[str]:
    """Return only in a child, with its command line."""
    statuses: dict[int, int] = {}
    while True:
        while statuses and (ended := os.waitpid(-1, os.WNOHANG))[0]:
            with contextlib.suppress(BrokenPipeError), os.fdopen(statuses.pop(ended[0]), "w") as to:
                to.write(str(os.waitstatus_to_exitcode(ended[1])))
        if not select.select([channel], [], [], _POLL_SECONDS if statuses else None)[0]:
            continue
        message, descriptors, _, _ = socket.recv_fds(channel, _MESSAGE_BYTES_MAX, 3)
        if not message:
            os._exit(0)
        stdout, stderr, status = descriptors
        if not (pid := os.fork()):
            nothing = os.open(os.devnull, os.O_RDONLY)
            channel.detach()
            for number, descriptor in enumerate((nothing, stdout, stderr)):
                os.dup2(descriptor, number)
            for descriptor in (nothing, *descriptors, *statuses.values()):
                os.close(descriptor)
            return json.loads(message)
        os.close(stdout)
        os.close(stderr)
        statuses[pid] = status
        channel.send(b"%d" % pid)


if __name__ == "__main__":
    from nodedb.cli.main import main
    from nodedb.runtime import stack

    gc.disable()
    for module in _IMPORTED_BY_A_START:
        stack.import_in_one_block(module)
    sys.modules["sql.system_catalogs"].virtual_tables()
    for change in sys.argv[1:]:
        runpy.run_path(str(Path(__file__).with_name("planted_node.py")))[change]()
    gc.freeze()
    gc.enable()
    sys.argv = _fork_on_request(socket.socket(fileno=0))
    sys.exit(main())

"""Nodes that are forked from a process that has imported them: importing is most of a start.

The checkout has several such parents, and the one with the fewest running nodes is taken, so that
a cluster's nodes hash texts differently while standalone nodes need only one import. An earlier
release has one parent. A parent runs this file by its path, and imports no module of the tests.
"""

import contextlib
import gc
import importlib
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
_RELEASES_MAX = 4
"""Beyond so many, the parents of releases end once they have no nodes."""
_IMPORTED_BY_A_START = (
    "nodedb.node",
    "nodedb.server.node.node",
    "nodedb.server.node.collectors",
    "nodedb.server.node.older_peers",
    "nodedb.server.console.console",
    "nodedb.server.http.port",
    "nodedb.server.member.member",
    "nodedb.server.member.data_groups",
    "nodedb.server.member.membership.joining",
    "nodedb.server.member.monitoring.activity",
    "nodedb.server.member.session_wiring",
    "nodedb.server.member.transactions.home_forwarding",
)
"""An earlier release has only some of them."""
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


class _Parent:
    """One process that forks nodes. It ends when its channel is closed."""

    def __init__(self, environment: dict[str, str], planted: Sequence[str]) -> None:
        self._channel, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            command = [sys.executable, "-P", __file__, *planted]
            self._process = subprocess.Popen(command, stdin=theirs, env=environment)
        self._children: list[ForkedProcess] = []

    def count_running(self) -> int:
        self._children = [child for child in self._children if child.poll() is None]
        return len(self._children)

    def fork(self, arguments: Sequence[str], stderr: IO[bytes]) -> ForkedProcess:
        (stdout, stdout_end), (status, status_end) = os.pipe(), os.pipe()
        message = json.dumps(list(map(str, arguments))).encode()
        socket.send_fds(self._channel, [message], [stdout_end, stderr.fileno(), status_end])
        os.close(stdout_end)
        os.close(status_end)
        child = ForkedProcess(int(self._channel.recv(_MESSAGE_BYTES_MAX)), stdout, status)
        self._children.append(child)
        return child

    def close(self) -> None:
        self._channel.close()
        self._process.wait()


class NodeParents:
    """They end with this process, and start only what would inherit the same from it."""

    def __init__(self, environment: dict[str, str], planted: Sequence[str] = ()) -> None:
        """``planted`` names functions of ``planted_node.py``, which the parents apply."""
        self._planted = planted
        self._environment = environment
        self._inherited = _inherited()
        self._own: list[_Parent] = []
        self._of_releases: dict[str, _Parent] = {}
        """By their folders, the least recently used first."""
        self._lock = threading.Lock()

    def start(
        self, arguments: Sequence[str], environment: dict[str, str], stderr: IO[bytes]
    ) -> ForkedProcess | None:
        """Run the ``nodedb`` command; None if it would not have what a parent has."""
        folder = environment.get("PYTHONPATH", "")
        is_release = environment == self._environment | {"PYTHONPATH": folder}
        if _inherited() != self._inherited:
            return None
        with self._lock:
            if environment == self._environment:
                return self._least_busy().fork(arguments, stderr)
            if is_release and Path(folder, "nodedb").is_dir():
                return self._of_release(folder, environment).fork(arguments, stderr)
        return None

    def _least_busy(self) -> _Parent:
        if len(self._own) < PARENT_COUNT and all(map(_Parent.count_running, self._own)):
            self._own.append(_Parent(self._environment, self._planted))
        return min(self._own, key=_Parent.count_running)

    def _of_release(self, folder: str, environment: dict[str, str]) -> _Parent:
        parent = self._of_releases.pop(folder, None) or _Parent(environment, ())
        for other in list(self._of_releases)[:-_RELEASES_MAX]:
            if not self._of_releases[other].count_running():
                self._of_releases.pop(other).close()
        self._of_releases[folder] = parent
        return parent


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
    gc.disable()
    import uvloop  # noqa: F401

    import nodedb
    from nodedb.cli.main import main

    root = Path(nodedb.__file__).parents[1]
    stack = sys.modules.get("nodedb.runtime.stack")
    load = getattr(stack, "import_in_one_block", importlib.import_module)
    for module in _IMPORTED_BY_A_START:
        if any(root.glob(module.replace(".", "/") + ".*")):
            load(module)
    if catalogs := getattr(sys.modules.get("sql.system_catalogs"), "virtual_tables", None):
        catalogs()
    for change in sys.argv[1:]:
        runpy.run_path(str(Path(__file__).with_name("planted_node.py")))[change]()
    gc.freeze()
    gc.enable()
    sys.argv = _fork_on_request(socket.socket(fileno=0))
    sys.exit(main())

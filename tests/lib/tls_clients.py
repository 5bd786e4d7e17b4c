"""Clients that log in over and over, as strictly as libpq can: to see what a reload breaks."""

from __future__ import annotations

import signal
import subprocess
import threading
import time
from typing import TYPE_CHECKING

import psycopg

if TYPE_CHECKING:
    from pathlib import Path
    from types import TracebackType

    from tests.lib.node_process import NodeProcess

WAIT_SECONDS = 30.0


def strict(root: Path, password: str = "root", **more: object) -> dict[str, object]:
    """Return libpq's options for a client that believes nothing."""
    return {
        "password": password,
        "sslmode": "verify-full",
        "sslrootcert": str(root),
        "channel_binding": "require",
    } | more


class Logins:
    """Threads that connect, ask and close, each to one node, until the block ends.

    With ``pgbench`` one more per node lets ``pgbench -C`` do it, a few transactions at a time.
    """

    def __init__(self, nodes: list[NodeProcess], root: Path, *, pgbench: bool = False) -> None:
        self.count = 0
        self.failures: list[str] = []
        self._root = root
        self._is_over = threading.Event()
        works = [self._run, self._run_pgbench] if pgbench else [self._run]
        self._threads = [
            threading.Thread(target=work, args=(node,)) for node in nodes for work in works
        ]

    def __enter__(self) -> Logins:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def _run(self, node: NodeProcess) -> None:
        while not self._is_over.is_set():
            try:
                with psycopg.connect(node.dsn(**strict(self._root))) as connection:
                    connection.execute("SELECT 1")
            except psycopg.Error as error:
                self.failures.append(str(error))
            self.count += 1

    def _run_pgbench(self, node: NodeProcess) -> None:
        script = self._root.with_name("select.sql")
        script.write_text("SELECT 1;\n")
        command = ["pgbench", "-n", "-C", "-c", "2", "-t", "5", "-f", str(script)]
        while not self._is_over.is_set():
            done = subprocess.run(
                [*command, node.dsn(**strict(self._root))],
                capture_output=True,
                text=True,
                check=False,
            )
            if done.returncode or "number of failed transactions: 0 " not in done.stdout:
                self.failures.append(done.stdout + done.stderr)
            self.count += 1

    def go_on(self, count: int = 6) -> None:
        """Wait until so many more logins have ended."""
        wanted, deadline = self.count + count, time.monotonic() + WAIT_SECONDS
        while self.count < wanted:
            assert time.monotonic() < deadline, f"no logins: {self.failures[-3:]}"
            time.sleep(0.005)


def reload(node: NodeProcess) -> str:
    """Send SIGHUP and wait until the node has dealt with it; returns what it says of certificates."""
    before = node.log().count("of certificates failed") + node.log().count("reloaded certificates")
    node.signal(signal.SIGHUP)
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        lines = [
            line
            for line in node.log().splitlines()
            if "of certificates failed" in line or "reloaded certificates" in line
        ]
        if len(lines) > before:
            return lines[-1]
        assert time.monotonic() < deadline, node.log()
        time.sleep(0.005)

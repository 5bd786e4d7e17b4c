"""A real node as a child process: on free ports, stopped by its process id, with its log."""

import abc
import contextlib
import os
import re
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

from nodedb.cli.free_ports import free_port
from tests.lib.distributions import DistributionChoice, is_older_than_homes
from tests.lib.forking import ForkedProcess, NodeParents

READY_SECONDS = 60.0
STOP_SECONDS = 45.0
ANY_PORT = "127.0.0.1:0"
_READY = re.compile(
    r"^ready sql=postgresql://nodedb@\[?(\S+?)]?:(\d+)/nodedb http=(http://\S+) ", re.M
)
PSQL = shutil.which("psql")
NODEDB = Path(sys.executable).with_name("nodedb")


class NodeFailed(Exception):
    """The process ended, or did not become ready in time; the message holds its log."""


class SqlServer(abc.ABC):
    """What a test connects to: one node, or any node of a cluster."""

    host: str
    port: int
    lag_seconds = 0.0
    """How long a test waits for what a standalone node does at once, like finding a deadlock."""

    def __init__(self) -> None:
        self._connections: list[psycopg.Connection] = []

    @abc.abstractmethod
    def log(self) -> str:
        """Return what the server has logged."""

    @abc.abstractmethod
    def metric(self, sample: str) -> float:
        """Return a sample of ``/metrics``, named with its labels; of a cluster, the sum."""

    def dsn(self, **more: object) -> str:
        """Return libpq's connection string."""
        settings = {
            "host": self.host,
            "port": self.port,
            "user": "nodedb",
            "dbname": "nodedb",
            "sslmode": "disable",
            "connect_timeout": 20,
        } | more
        return " ".join(f"{name}='{value}'" for name, value in settings.items())

    def connect(self, *, autocommit: bool = True, **more: object) -> psycopg.Connection:
        """Connect by psycopg."""
        connection = psycopg.connect(self.dsn(**more), autocommit=autocommit)
        self._connections.append(connection)
        return connection

    def close_connections(self) -> None:
        """Close what ``connect`` opened, so that nothing of a test stays locked."""
        while self._connections:
            self._connections.pop().close()

    def psql(
        self, *arguments: str, script: str | None = None, check: bool = True
    ) -> subprocess.CompletedProcess[str]:
        """Run psql without its start-up file; the first error ends it."""
        assert PSQL is not None
        done = subprocess.run(
            [PSQL, "-X", self.dsn(), "-v", "ON_ERROR_STOP=1", *arguments],
            input=script,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        if check and done.returncode != 0:
            raise AssertionError(f"psql {arguments}: {done.stderr}\n{self.log()}")
        return done


class NodeProcess(SqlServer):
    """One ``nodedb start``. Starting again after ``kill`` or ``stop`` uses the same store.

    ``program`` is run in place of ``nodedb``.
    """

    parents: NodeParents | None = None
    """Where there are some, a node without a program or settings of its own is forked."""
    wal_segment_bytes: int | None = None
    """For nodes whose flags name no size; None leaves it to the node, as benchmarks need."""
    distributions = DistributionChoice()
    """For nodes whose flags name no distribution. It is set anew for each test."""

    def __init__(
        self,
        store: Path,
        *flags: str,
        insecure: bool = True,
        groups: str = "",
        program: Sequence[str] = (str(NODEDB),),
    ) -> None:
        super().__init__()
        self.store = store
        is_plain = tuple(program) == (str(NODEDB),)
        self.program = self.distributions.program_for(program) if is_plain else program
        self._distributions = self.distributions  # A later test may restart the node.
        self.flags = [*flags, *(["--insecure"] if insecure else [])]
        if groups and insecure and "--join" not in flags:
            rpc = f"127.0.0.1:{free_port()}"
            self.flags += ["--rpc-addr", rpc, "--join", rpc, "--num-groups", groups]
        self.log_path = store.with_name(store.name + ".log")
        self.host, self.port, self.http_url = "", 0, ""
        # Added to the next start's environment.
        self.environment: dict[str, str] = {}
        self._process: subprocess.Popen[bytes] | ForkedProcess | None = None
        self._output = b""

    def command(self) -> list[str]:
        """Return the command line."""
        addresses = [
            part
            for name in ("sql", "http", "rpc")
            if f"--{name}-addr" not in self.flags
            for part in (f"--{name}-addr", ANY_PORT)
        ]
        command = [*self.program, "start", "--store", str(self.store), *addresses]
        if self.wal_segment_bytes is not None and "--wal-segment-bytes" not in self.flags:
            command += ["--wal-segment-bytes", str(self.wal_segment_bytes)]
        if not is_older_than_homes(self.environment.get("PYTHONPATH", "")):
            command += self._distributions.flags_beside(self.flags)
        return [*command, *self.flags]

    def start(self, timeout: float = READY_SECONDS) -> "NodeProcess":
        """Start and wait for the ready line."""
        assert self._process is None, "started twice"
        command, environment = self.command(), _environment() | self.environment
        parents = self.parents if command[0] == str(NODEDB) else None
        with self.log_path.open("ab") as log:
            forked = parents and parents.start(command, environment, log)
            self._process = forked or subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=log, env=environment
            )
        self._output = b""
        self._wait_ready(time.monotonic() + timeout)
        return self

    def _wait_ready(self, deadline: float) -> None:
        process = self._process
        assert process is not None
        assert process.stdout is not None
        descriptor = process.stdout.fileno()
        while (found := _READY.search(self._output.decode())) is None:
            left = deadline - time.monotonic()
            readable, _, _ = select.select([descriptor], [], [], max(left, 0))
            chunk = os.read(descriptor, 4096) if readable else b""
            if not chunk:
                # The pipe closes a moment before the process can be waited for.
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(1.0 if left > 0 else 0)
                status = process.returncode
                self.kill()
                why = "not ready in time" if left <= 0 else f"ended with {status}"
                raise NodeFailed(f"{' '.join(self.command())}: {why}\n{self.log()}")
            self._output += chunk
        self.host, self.port, self.http_url = found[1], int(found[2]), found[3]

    @property
    def process_id(self) -> int:
        """The running process."""
        assert self._process is not None
        return self._process.pid

    @property
    def has_ended(self) -> bool:
        """Tell whether the process has ended, and not by our hand."""
        return self._process is not None and self._process.poll() is not None

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the process."""
        os.kill(self.process_id, number)

    def kill(self) -> None:
        """End the process with SIGKILL; harmless if it is gone."""
        if self._process is not None:
            self._process.kill()
            self._reap()

    def wait(self, timeout: float = STOP_SECONDS) -> int:
        """Wait for the process to end by itself; returns its exit status."""
        assert self._process is not None
        try:
            status = self._process.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            raise NodeFailed(f"did not stop within {timeout:.0f} s\n{self.log()}") from None
        self._reap()
        return status

    def stop(self) -> int:
        """SIGTERM, then wait; returns the exit status."""
        self.signal(signal.SIGTERM)
        return self.wait()

    def _reap(self) -> None:
        process, self._process = self._process, None
        assert process is not None
        process.wait()
        if process.stdout is not None:
            process.stdout.close()

    def log(self) -> str:
        """Return what the node wrote to stdout and stderr."""
        written = self.log_path.read_text(errors="replace") if self.log_path.exists() else ""
        return f"--- {self.log_path.name}\n{self._output.decode()}{written[-20_000:]}"

    def metric(self, sample: str) -> float:
        with urllib.request.urlopen(f"{self.http_url}/metrics", timeout=30) as answer:
            return float(answer.read().decode().split(f"\n{sample} ")[1].split()[0])


def _environment() -> dict[str, str]:
    """Return our environment without settings of nodedb or libpq that would leak into a test."""
    leaking = ("NODEDB_", "PG", "PYTEST_CURRENT_TEST")
    kept = {k: v for k, v in os.environ.items() if not k.startswith(leaking)}
    return kept | {"SSL_CERT_FILE": os.devnull}  # Each connection would load the system's.


def fork_nodes(*planted: str) -> None:
    """Have nodes forked from now on, where that makes no difference."""
    if os.path.exists("/proc/self/status"):  # What a child inherits is read from there.
        NodeProcess.parents = NodeParents(_environment(), planted)


@contextlib.contextmanager
def running(
    store: Path,
    *flags: str,
    insecure: bool = True,
    groups: str = "",
    program: Sequence[str] = (str(NODEDB),),
) -> Iterator[NodeProcess]:
    """Run a node for the length of a block; prints its log if the block fails."""
    node = NodeProcess(store, *flags, insecure=insecure, groups=groups, program=program)
    try:
        yield node.start()
    except BaseException:
        print(node.log())
        raise
    finally:
        node.kill()


def run_to_end(arguments: Sequence[str], timeout: float = 60.0) -> subprocess.CompletedProcess[str]:
    """Run ``nodedb`` with arguments until it ends by itself. It is forked as nodes are."""
    command, parents = [str(NODEDB), *arguments], NodeProcess.parents
    with tempfile.TemporaryFile() as errors:
        process = (parents and parents.start(command, _environment(), errors)) or subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=errors, env=_environment()
        )
        with process.stdout, ThreadPoolExecutor(1) as pool:
            output = pool.submit(process.stdout.read)
            try:
                status = process.wait(timeout)
            finally:
                process.kill()
        errors.seek(0)
        texts = output.result().decode(), errors.read().decode()
    return subprocess.CompletedProcess(command, status, *texts)

"""Follows the manual as a reader would: one bash in one directory, block after block."""

import contextlib
import os
import random
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.manual.page import ROOT, Block, Step, blocks_of, prelude_of

# PostgreSQL, pools and balancers; nodes' SQL, HTTP and RPC; an object store; MySQL.
PORTS = re.compile(r"(?<![\w.,-])(?:543\d|64[38]\d|94[0-3]\d|9000|3306)(?![\w]|[.,]\d)")
STARTS_NODE = re.compile(r"^(?:\w+=\S* +)*(?:\S*/)?nodedb start\b(?!.*--help)", re.M)
# Where a command or a statement would connect to.
HOSTS = re.compile(
    r"(?:\bhost(?:addr)?(?:=| +')|--host[= ]|(?<!\S)-h +"
    r"|\b(?:postgres(?:ql)?|mysql)://(?:[^\s/@]*@)?"
    r"|\bcurl\b.*?https?://)['\"]?([a-z0-9][\w.-]*)"
)
EXPECTED_ERROR = re.compile(r"-- ERROR: +(.+)")
WAIT_SECONDS = 120
# Below the ports that the kernel hands out, so that no client takes one between two uses.
_FREE_PORTS = range(12_000, 32_000, 10)


class NotAsWritten(AssertionError):
    """A command of the manual has failed, or has printed something else."""


def fits(shown: str, printed: str) -> bool:
    """Tell whether output is as shown: ``...`` is anything; blanks and rules may be longer."""

    def even(text: str) -> str:
        return re.sub(r"-{2,}", "-", " ".join(text.split()))

    pattern = ".*".join(re.escape(part.strip()) for part in even(shown).split("..."))
    return re.fullmatch(pattern, even(printed)) is not None


def _is_free(port: int) -> bool:
    try:
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as probe:
                probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


class Reader:
    """A shell, with what it has started."""

    def __init__(self, directory: Path, *, wait_seconds: float, has_nodedb: bool) -> None:
        self._has_nodedb = has_nodedb
        self.directory = directory / "reader"
        self._notes = directory / "notes"
        self.directory.mkdir()
        self._notes.mkdir()
        self._wait_seconds = wait_seconds
        self._tens: dict[int, int] = {}
        self._held = contextlib.ExitStack()
        self._count = 0
        self._starting: list[tuple[str, int, Path]] = []
        self._logs: list[tuple[str, Path]] = []
        self._shell = subprocess.Popen(
            ["bash", "--norc", "-o", "pipefail"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd=self.directory,
            env=self._environment(),
            text=True,
            start_new_session=True,
        )

    def port(self, written: int) -> int:
        """Return the free port for one of the manual; neighbours stay neighbours."""
        ten = written // 10
        while ten not in self._tens:
            first = random.SystemRandom().choice(_FREE_PORTS)
            # The lock keeps readers that run side by side from choosing the same.
            lock = self._held.enter_context(socket.socket(socket.AF_UNIX))
            with contextlib.suppress(OSError):
                lock.bind(f"\0nodedb-manual-{first}")
                if all(_is_free(port) for port in range(first, first + 10)):
                    self._tens[ten] = first
        return self._tens[ten] + written % 10

    def _with_ports(self, text: str) -> str:
        return PORTS.sub(lambda found: str(self.port(int(found[0]))), text)

    def _environment(self) -> dict[str, str]:
        kept = {k: v for k, v in os.environ.items() if not k.startswith(("NODEDB_", "PG", "AWS_"))}
        ours = str(Path(sys.executable).parent)
        others = [path for path in kept["PATH"].split(os.pathsep) if path != ours]
        return kept | {
            "PATH": os.pathsep.join([ours] * self._has_nodedb + [*others, "/usr/sbin"]),
            "PYTHONPATH": str(ROOT / "tests/manual/site"),
            "PYTHON": sys.executable,
            "MAKEFLAGS": "",  # What `make` was to pass to pytest is not for `make run`.
            "ARGS": "",
            "REPOSITORY": str(ROOT),
            "MANUAL_SQL_PORT": str(self.port(6432)),
            "MANUAL_HTTP_PORT": str(self.port(6480)),
            "MANUAL_PORT": str(self.port(0)),
            "NODEDB_SQL_ADDR": f"127.0.0.1:{self.port(6432)}",
            "NODEDB_HTTP_ADDR": f"127.0.0.1:{self.port(6480)}",
            "NODEDB_RPC_ADDR": f"127.0.0.1:{self.port(9400)}",
            "PGPORT": str(self.port(5432)),
            "PSQLRC": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "NO_PROXY": "127.0.0.1,localhost," + kept.get("NO_PROXY", ""),
            "TZ": "UTC",
        }

    def follow(self, page: str) -> None:
        """Do all that a page says, after its prelude."""
        blocks = [block for block in blocks_of(page) if block.is_run]
        prelude = prelude_of(page)
        if not any("nodedb start" in text for text in (prelude, *(b.text for b in blocks))):
            self.type(f"nodedb start --store {self._notes}/store --insecure")
        self.type(prelude, may_start=False)
        for block in blocks:
            self.do(block)

    def do(self, block: Block) -> None:
        """Do what a block says. Raises NotAsWritten."""
        try:
            if others := set(HOSTS.findall(block.text)) - {"127.0.0.1", "localhost"}:
                raise NotAsWritten(f"names other hosts than this one: {sorted(others)}")
            if "before" in block.marks:
                self.type(block.marks["before"])
                self._await_nodes()
            if "file" in block.marks:
                self.type(f"cp {self._note(block.text)} {block.marks['file']}")
                return
            for step in block.steps():
                self._take(block, step)
            self._await_nodes()
        except NotAsWritten as fault:
            raise NotAsWritten(f"{block.place}: {fault}\n{self._ends_of_logs()}") from None

    def _take(self, block: Block, step: Step) -> None:
        command = step.typed
        if block.kind == "python":
            command = f"python {self._note(step.typed)}"
        elif block.kind in {"sql", "psql"}:
            url = '"${NODEDB_URL:-postgresql://nodedb@127.0.0.1:6432/nodedb}"'
            command = f"psql -w {url} < {self._note(step.typed)}"
        deadline = time.monotonic() + (self._wait_seconds if "retry" in block.marks else 0)
        while fault := self._fault(block, step, *self._run(command)):
            if time.monotonic() >= deadline:
                raise NotAsWritten(f"{step.typed}\n{fault}")
            time.sleep(0.2)

    def _fault(self, block: Block, step: Step, status: int, printed: str) -> str:
        if status and "fails" not in block.marks:
            return f"ended with status {status}:\n{printed}"
        if block.kind == "sql":
            errors = re.findall(
                r"^(?:psql:\S+ )?(?:ERROR: |error: |invalid command).*", printed, re.M
            )
            expected = EXPECTED_ERROR.findall(step.typed)
            if len(errors) != len(expected) or not all(map(str.__contains__, errors, expected)):
                return f"was to have the errors {expected}, but printed:\n{printed}"
        if step.shown is not None and not fits(self._with_ports(step.shown), printed):
            return f"was to print:\n{step.shown}\nbut printed:\n{printed}"
        return ""

    def type(self, command: str, *, may_start: bool = True) -> str:
        """Run a command that must succeed; returns what it has printed."""
        self._await_nodes()
        status, printed = self._run(command) if may_start else self._source(command)
        if status:
            raise NotAsWritten(f"{command}\nended with status {status}:\n{printed}")
        return printed

    def _run(self, command: str) -> tuple[int, str]:
        is_node = STARTS_NODE.match(command) is not None
        if not is_node and not command.endswith("&"):
            return self._source(command)
        log = self._note("")
        self._logs.append((command, log))
        _, pid = self._source(f"{command.removesuffix('&')} >>{log} 2>&1 &\necho $!")
        if is_node:
            self._starting.append((command, int(pid), log))
        return 0, ""

    def _source(self, command: str) -> tuple[int, str]:
        script, printed, status = self._note(command), self._note(""), self._note("")
        assert self._shell.stdin is not None
        self._shell.stdin.write(f". {script} </dev/null >>{printed} 2>&1; echo $? >{status}\n")
        self._shell.stdin.flush()
        has_ended = self._await(lambda: bool(status.read_text()) or self._shell.poll() is not None)
        text = printed.read_text(errors="replace")
        if not has_ended or not status.read_text():
            raise NotAsWritten(f"{command}\ndoes not end, or has ended the shell:\n{text[-2000:]}")
        return int(status.read_text()), text

    def _await_nodes(self) -> None:
        while self._starting:
            self._await_node(*self._starting.pop())

    def _await_node(self, command: str, pid: int, log: Path) -> None:
        def is_ready() -> bool:
            return re.search(r"^ready ", log.read_text(errors="replace"), re.M) is not None

        self._await(lambda: is_ready() or not Path(f"/proc/{pid}/cwd").exists())
        if not is_ready():
            raise NotAsWritten(f"{command}\ndoes not become ready:\n{log.read_text()}")

    def _await(self, condition: Callable[[], bool]) -> bool:
        deadline = time.monotonic() + self._wait_seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.01)
        return True

    def _note(self, text: str) -> Path:
        self._count += 1
        path = self._notes / str(self._count)
        path.write_text(self._with_ports(text) + "\n" * bool(text), encoding="utf-8")
        assert shlex.quote(str(path)) == str(path)
        return path

    def _ends_of_logs(self) -> str:
        return "\n".join(
            f"--- {command}\n{log.read_text(errors='replace')[-1500:]}"
            for command, log in self._logs
        )

    def close(self) -> None:
        """End the shell, whose EXIT trap a prelude may have set, then all that it has started."""
        assert self._shell.stdin is not None
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            self._shell.stdin.close()
            self._shell.wait(20)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._shell.pid, signal.SIGKILL)
        self._shell.wait()
        self._held.close()


@contextlib.contextmanager
def reading(
    directory: Path, *, wait_seconds: float = WAIT_SECONDS, has_nodedb: bool = True
) -> Iterator[Reader]:
    """Yield a reader; unless ``has_nodedb``, one who has yet to install it."""
    reader = Reader(directory, wait_seconds=wait_seconds, has_nodedb=has_nodedb)
    with contextlib.closing(reader):
        yield reader

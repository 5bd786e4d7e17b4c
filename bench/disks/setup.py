"""Starts the servers of a part, makes their files cold, and slows their disks."""

import contextlib
import os
import signal
import statistics
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import psycopg

from bench.servers import NODEDB, Server, Unavailable, postgres, postgresql, with_workers
from tests.lib.cluster_process import READY_SECONDS, ClusterProcess, http, query, wait_for
from tests.lib.node_process import NodeProcess
from tests.lib.postgres_18 import BINARIES
from tests.lib.releases import unpack

POSTGRESQL = BINARIES or Path()
"""The folder of version 18's programs. Without it, ``bench.servers`` finds those of 15."""
LEADER_SECONDS = 3
REST_SECONDS_MAX = 120
USED_BYTES = "SELECT total_bytes - log_bytes - free_page_bytes FROM nodedb_internal.store_space"


@dataclass(frozen=True)
class Installation:
    """A ``nodedb`` command, and what it needs in its environment."""

    program: Path = NODEDB
    environment: dict[str, str] = field(default_factory=dict)

    @classmethod
    def named(cls, name: str, folder: Path) -> "Installation":
        """Take the path of a command, or else a commit, which is unpacked in a new folder."""
        if Path(name).is_file():
            return cls(Path(name).absolute())
        return cls(NODEDB, unpack(name, folder))

    def without_preload(self) -> list[str]:
        """Return the flags with which a small store stays cold, as one larger than memory does."""
        command, environment = [self.program, "start", "--help"], os.environ | self.environment
        known = subprocess.check_output(command, env=environment, text=True)
        return ["--preload-bytes", "0"] if "--preload-bytes" in known else []


class Nodes:
    """A standalone node or a cluster, which can be restarted."""

    def __init__(self, folder: Path, size: int, flags: Sequence[str], nodedb: Installation) -> None:
        self.cluster = ClusterProcess(folder, size, *flags) if size > 1 else None
        self.all = self.cluster.nodes if self.cluster else [NodeProcess(folder / "store", *flags)]
        for node in self.all:
            node.program, node.environment = [str(nodedb.program)], nodedb.environment

    def start(self) -> None:
        if self.cluster is None:
            self.all[0].start()
        else:
            wait_for(self.cluster.start().is_whole, READY_SECONDS, "voter on every node")

    def restart_cold(self) -> None:
        """Stop all nodes, take their files out of memory, and start them."""
        for node in self.all:
            query(node, "CHECKPOINT")
        for node in self.all:
            node.signal(signal.SIGTERM)
        for node in self.all:
            node.wait()
            evict(node.store)
        self.start()

    def await_leaders(self) -> None:
        """Wait until the leaders have ceased to change hands, as they do after a start."""
        if self.cluster is not None:
            await_rest(self.terms, LEADER_SECONDS)

    def servers(self) -> list[Server]:
        """Return where they listen since their last start."""
        return [Server("nodedb", n.port, "nodedb", "nodedb", n.process_id) for n in self.all]

    def metric(self, name: str) -> list[float] | None:
        """Return a metric of each node, summed over its labels. None if the release lacks it."""
        found = [_samples(node, name).values() for node in self.all]
        return list(map(sum, found)) if all(found) else None

    def growth(self, name: str, before: list[float] | None) -> float | None:
        """Return the most by which one node's counter has grown."""
        now = self.metric(name)
        return now and before and max(a - b for a, b in zip(now, before, strict=True))

    def used_bytes(self) -> float:
        """Return the size of the pages in use in a data file, at the last checkpoint, on average.

        A release without the view counts its free pages too.
        """
        try:
            return statistics.fmean(size for (size,) in query(self.all[0], USED_BYTES))
        except psycopg.errors.UndefinedTable:
            return statistics.fmean(self.metric("engine_file_bytes") or ())

    def checkpointed_bytes(self) -> float:
        """Return ``used_bytes`` with all changes so far."""
        for node in self.all:
            query(node, "CHECKPOINT")
        return self.used_bytes()

    def terms(self) -> float:
        """Return the sum of the groups' terms, which grows with each election."""
        found = [_samples(node, "raft_term") for node in self.all]
        return sum(max(each.get(group, 0) for each in found) for group in set().union(*found))


def _samples(node: NodeProcess, name: str) -> dict[str, float]:
    with urllib.request.urlopen(f"{node.http_url}/metrics", timeout=60) as answer:
        lines = answer.read().decode().splitlines()
    starts = f"nodedb_{name} ", f"nodedb_{name}{{"
    pairs = (line.rsplit(" ", 1) for line in lines if line.startswith(starts))
    return {sample: float(value) for sample, value in pairs}


@dataclass(frozen=True)
class Setup:
    """What the command line has chosen. ``scale`` multiplies the parts' rows and durations."""

    folder: Path
    nodedb: Installation
    before: Installation | None
    injects: bool
    scale: float
    stores: Path
    memory_bytes: int
    shop_seconds: float
    document_nodes: int
    document_kilobytes: list[int]

    def scaled(self, count: int) -> int:
        return max(round(count * self.scale), 1)

    @contextlib.contextmanager
    def nodes(self, size: int, *flags: str, nodedb: Installation | None = None) -> Iterator[Nodes]:
        """Run new nodes for the length of a block. Prints their logs if the block fails."""
        with tempfile.TemporaryDirectory(dir=self.folder) as folder:
            nodes = Nodes(Path(folder), size, ["--fault-injection", *flags], nodedb or self.nodedb)
            try:
                nodes.start()
                yield nodes
            except Exception:
                print(*(node.log() for node in nodes.all), sep="\n")
                raise
            finally:
                for node in nodes.all:
                    node.kill()

    def slow_down(self, nodes: Nodes, **faults: float) -> None:
        """Replace the faults of the nodes' disks, unless those are slow by themselves."""
        for node in nodes.all:
            status, answer = http(node, "/debug/fault", faults if self.injects else {})
            if status != 200:
                raise Unavailable(f"the node cannot inject {faults}: {answer}")

    @contextlib.contextmanager
    def peer_folder(self) -> Iterator[Path]:
        """Yield a path for a new PostgreSQL."""
        with tempfile.TemporaryDirectory(dir=self.folder) as folder:
            Path(folder).chmod(0o755)
            yield Path(folder, "postgresql")

    @contextlib.contextmanager
    def peer(self) -> Iterator[Server]:
        """Run a new PostgreSQL for the length of a block."""
        with self.peer_folder() as folder, postgresql(folder, POSTGRESQL) as server:
            yield server


def cold_peer(
    folder: Path, launcher: Sequence[str] = ()
) -> contextlib.AbstractContextManager[Server]:
    """Run a stopped PostgreSQL again, with none of its files in memory."""
    evict(folder)
    return postgres(folder, {}, str(POSTGRESQL / "postgres"), launcher)


def await_rest(read: Callable[[], float], seconds: float) -> float:
    """Return a figure once it has stayed the same for some time."""
    value, since = read(), time.monotonic()
    deadline = since + REST_SECONDS_MAX
    while (now := time.monotonic()) < since + seconds:
        if now > deadline:
            raise RuntimeError(f"the servers have not come to rest in {REST_SECONDS_MAX} s")
        time.sleep(seconds / 5)
        if (latest := read()) != value:
            value, since = latest, time.monotonic()
    return value


def evict(folder: Path) -> None:
    """Take a stopped server's files out of the page cache."""
    for path in filter(Path.is_file, folder.rglob("*")):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def bytes_read(server: Server) -> int:
    """Return what Linux has read from disks for a server, and for its children, also ended ones."""
    total = 0
    for process_id in with_workers(server.process_id):
        with contextlib.suppress(OSError):  # It has just ended.
            words = Path(f"/proc/{process_id}/io").read_text().split()
            total += int(words[words.index("read_bytes:") + 1])
    return total

"""Three systems of three members, each started from nothing on the same disk, all durable.

* nodedb: three nodes that form a cluster;
* PostgreSQL 15: a primary and two standbys, of which one has to have a commit on its disk before it
  is answered (``synchronous_standby_names = 'ANY 1 (s1, s2)'``): a quorum of two, as in the others;
* etcd 3.4: three members.
"""

import contextlib
import json
import shutil
import signal
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from bench.servers import (
    START_SECONDS,
    Server,
    Unavailable,
    end,
    hash_new_tables,
    postgres,
    postgresql,
    run_unprivileged,
)
from nodedb.cli.free_ports import free_port
from tests.lib.cluster_process import running_cluster

STANDBYS = ("s1", "s2")


@dataclass(frozen=True)
class System:
    """A running system. ``leader`` finds the member that orders writes now."""

    name: str
    members: list[Server]
    leader: Callable[[], Server]

    def followers(self) -> list[Server]:
        """Return the others."""
        leader = self.leader()
        return [member for member in self.members if member != leader]


@contextlib.contextmanager
def nodedb_cluster(folder: Path, num_groups: int = 1, *, hashes: bool = True) -> Iterator[System]:
    """Run three nodes, insecure on loopback. With ``hashes`` their tables are not at home."""
    folder.mkdir(parents=True)
    with running_cluster(folder, 3, "--num-groups", str(num_groups)) as cluster:
        members = {
            node.port: Server("nodedb", node.port, "nodedb", "nodedb", node.process_id)
            for node in cluster.nodes
        }
        if hashes:
            hash_new_tables(members[cluster.nodes[0].port])
        yield System("nodedb", list(members.values()), lambda: members[cluster.leader().port])


@contextlib.contextmanager
def postgresql_with_standbys(folder: Path) -> Iterator[System]:
    """Run a primary whose commits wait for the first of two standbys."""
    with contextlib.ExitStack() as stack:
        primary = stack.enter_context(postgresql(folder / "primary"))
        standbys = [stack.enter_context(_standby(primary, folder / name)) for name in STANDBYS]
        with primary.connect() as connection:
            names = f"ANY 1 ({', '.join(STANDBYS)})"
            connection.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
            connection.execute("SELECT pg_reload_conf()")
            question = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
            _wait_until(
                lambda: connection.execute(question).fetchone() == (len(STANDBYS),),
                "standbys that count",
            )
        yield System("postgresql", [primary, *standbys], lambda: primary)


@contextlib.contextmanager
def _standby(primary: Server, folder: Path) -> Iterator[Server]:
    folder.mkdir()
    where = ["-h", "127.0.0.1", "-p", str(primary.port), "-U", primary.user]
    run_unprivileged(
        folder, "pg_basebackup", *where, "-D", str(folder / "data"), "-c", "fast", "-R"
    )
    source = (
        f"host=127.0.0.1 port={primary.port} user={primary.user} application_name={folder.name}"
    )
    with postgres(folder, {"primary_conninfo": source}) as server:
        yield server


@contextlib.contextmanager
def etcd(folder: Path) -> Iterator[System]:
    """Run three members with etcd's defaults. Raises Unavailable."""
    program = shutil.which("etcd")
    if program is None:
        raise Unavailable("etcd is not installed (Debian: etcd-server)")
    folder.mkdir(parents=True)
    ports = [(free_port(), free_port()) for _ in range(3)]
    peers = ",".join(f"m{n}=http://127.0.0.1:{peer}" for n, (_, peer) in enumerate(ports))
    with contextlib.ExitStack() as stack:
        members = []
        for number, (client, peer) in enumerate(ports):
            urls = f"http://127.0.0.1:{client}", f"http://127.0.0.1:{peer}"
            command = [program, "--name", f"m{number}", "--data-dir", str(folder / f"m{number}")]
            command += ["--listen-client-urls", urls[0], "--advertise-client-urls", urls[0]]
            command += ["--listen-peer-urls", urls[1], "--initial-advertise-peer-urls", urls[1]]
            command += ["--initial-cluster", peers]
            log = stack.enter_context((folder / f"m{number}.log").open("wb"))
            process = subprocess.Popen(command, stdout=log, stderr=log)
            stack.callback(end, process, signal.SIGTERM)
            members.append(Server("etcd", client, "", "", process.pid))

        def leader() -> Server:
            for member in members:
                with contextlib.suppress(OSError):
                    status = _ask_etcd(member, "/v3/maintenance/status")
                    if status.get("leader") == status["header"]["member_id"]:
                        return member
            raise RuntimeError("no member of etcd leads")

        def is_led() -> bool:
            with contextlib.suppress(RuntimeError):
                return bool(leader())
            return False

        _wait_until(is_led, "leader of etcd")
        yield System("etcd", members, leader)


def _ask_etcd(member: Server, path: str) -> dict[str, Any]:
    url = f"http://127.0.0.1:{member.port}{path}"
    with urllib.request.urlopen(url, b"{}", timeout=5) as answer:
        found: dict[str, Any] = json.load(answer)
        return found


def _wait_until(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + START_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"no {what} within {START_SECONDS} s")
        time.sleep(0.05)

"""The two servers of a comparison, each started from nothing on the same disk.

PostgreSQL runs with its default durability (fsync on, synchronous_commit on) as an unprivileged
user; nodedb as it comes.
"""

import contextlib
import os
import pwd
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from nodedb.cli.free_ports import free_port

START_SECONDS = 60
USERS = ("postgres", "nobody")
BIN_FOLDERS = (
    "/usr/lib/postgresql/15/bin",
    "/usr/pgsql-15/bin",
    "/opt/homebrew/opt/postgresql@15/bin",
)
NODEDB = Path(sys.executable).with_name("nodedb")


class Unavailable(Exception):
    """What a benchmark needs is not installed."""


@dataclass(frozen=True)
class Server:
    """Where a server listens; ``options`` are settings of its clients' sessions, as in libpq."""

    name: str
    port: int
    user: str
    database: str
    process_id: int = 0
    options: str = ""

    def environment(self) -> dict[str, str]:
        """Return the environment with which pgbench and psql find it."""
        return os.environ | {
            "PGHOST": "127.0.0.1",
            "PGPORT": str(self.port),
            "PGUSER": self.user,
            "PGDATABASE": self.database,
            "PGSSLMODE": "disable",
            "PGOPTIONS": self.options,
        }

    def connect(self) -> psycopg.Connection:
        """Connect by psycopg, autocommit."""
        return psycopg.connect(
            host="127.0.0.1",
            port=self.port,
            user=self.user,
            dbname=self.database,
            sslmode="disable",
            autocommit=True,
        )


def find_program(name: str) -> str:
    """Return a PostgreSQL 15 program's path. Raises Unavailable."""
    for folder in BIN_FOLDERS:
        if (path := Path(folder) / name).exists():
            return str(path)
    found = shutil.which(name)
    if found is None:
        raise Unavailable(f"{name} is not installed")
    return found


def cpu_seconds(process_id: int) -> float:
    """Return user and system time of a process."""
    fields = Path(f"/proc/{process_id}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def cpu_by_process(servers: Iterable[Server]) -> dict[int, float]:
    """Return the CPU seconds of the servers' processes and their children, to the nanosecond."""
    found = {}
    for server in servers:
        for process_id in with_workers(server.process_id):
            with contextlib.suppress(OSError):  # It has just ended.
                # Linux's clock_getcpuclockid, which Python lacks.
                found[process_id] = time.clock_gettime(~process_id << 3 | 2)
    return found


def cpu_since(before: Mapping[int, float], servers: Iterable[Server]) -> list[float]:
    """Return the CPU seconds that each process has used since ``cpu_by_process`` was called."""
    return [used - before.get(each, 0.0) for each, used in cpu_by_process(servers).items()]


def with_workers(process_id: int) -> list[int]:
    """Return a process, and those that it has started."""
    tasks = Path(f"/proc/{process_id}/task").iterdir()
    workers = [int(each) for task in tasks for each in (task / "children").read_text().split()]
    return [process_id, *workers]


@contextlib.contextmanager
def postgresql(
    folder: Path, binaries: Path = Path(), settings: Mapping[str, str] | None = None
) -> Iterator[Server]:
    """Run a fresh PostgreSQL for the length of a block: 15, or the one in ``binaries``."""
    folder.mkdir(parents=True)
    initdb = str(binaries / "initdb")
    options = ["--locale=C.UTF-8", "--encoding=UTF8", "--auth=trust", "--username=bench"]
    run_unprivileged(folder, initdb, *options, "--no-instructions", "-D", str(folder / "data"))
    with postgres(folder, settings or {}, str(binaries / "postgres")) as server:
        yield server


def run_unprivileged(folder: Path, program: str, *arguments: str) -> None:
    """Run one of PostgreSQL's programs to its end in a folder that is made its user's."""
    drop = _unprivileged()
    if drop:
        shutil.chown(folder, drop["user"], drop["group"])
    command = [find_program(program), *arguments]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=folder, **drop)


@contextlib.contextmanager
def postgres(
    folder: Path, more: Mapping[str, str], program: str = "postgres", launcher: Sequence[str] = ()
) -> Iterator[Server]:
    """Run a server on the cluster in ``folder / "data"``, with more settings.

    A ``launcher`` is put before the command, and has to leave root itself.
    """
    port = free_port()
    settings = {"port": port, "listen_addresses": "127.0.0.1", "unix_socket_directories": folder}
    arguments = [f"--{name}={value}" for name, value in {**settings, **more}.items()]
    with (folder / "server.log").open("wb") as log:
        process = subprocess.Popen(
            [*launcher, find_program(program), "-D", str(folder / "data"), *arguments],
            stdout=log,
            stderr=log,
            cwd=folder,
            **({} if launcher else _unprivileged()),
        )
    try:
        server = Server("postgresql", port, "bench", "postgres", process.pid)
        _wait_for(server, process, folder / "server.log")
        yield server
    finally:
        end(process, signal.SIGINT)


@contextlib.contextmanager
def nodedb(
    folder: Path, *, program: Path = NODEDB, name: str = "nodedb", groups: int = 0
) -> Iterator[Server]:
    """Run a node for the length of a block, on the store in ``folder`` or a new one.

    ``program`` may be another clone's. With so many data ``groups`` it is a cluster of one, which
    hashes its tables over them.
    """
    folder.mkdir(parents=True, exist_ok=True)
    port, rpc = free_port(), f"127.0.0.1:{free_port() if groups else 0}"
    flags = [
        "--sql-addr",
        f"127.0.0.1:{port}",
        "--http-addr",
        "127.0.0.1:0",
        "--rpc-addr",
        rpc,
        *(("--join", rpc, "--num-groups", str(groups)) if groups else ()),
    ]
    with (folder / "server.log").open("wb") as log:
        process = subprocess.Popen(
            [str(program), "start", "--store", str(folder / "store"), "--insecure", *flags],
            stdout=log,
            stderr=log,
        )
    try:
        server = Server(name, port, "nodedb", "nodedb", process.pid)
        _wait_for(server, process, folder / "server.log")
        if groups:
            hash_new_tables(server)
        yield server
    finally:
        end(process, signal.SIGTERM)


def _unprivileged() -> dict[str, Any]:
    """Return Popen's arguments to leave root, which PostgreSQL refuses to run as."""
    if os.geteuid() != 0:
        return {}
    for name in USERS:
        with contextlib.suppress(KeyError):
            entry = pwd.getpwnam(name)
            return {"user": entry.pw_uid, "group": entry.pw_gid, "extra_groups": []}
    raise Unavailable(f"none of the users {', '.join(USERS)} exists to run PostgreSQL as")


def _wait_for(server: Server, process: "subprocess.Popen[bytes]", log: Path) -> None:
    deadline = time.monotonic() + START_SECONDS
    while True:
        with contextlib.suppress(psycopg.OperationalError):
            server.connect().close()
            return
        if process.poll() is not None or time.monotonic() > deadline:
            raise RuntimeError(f"{server.name} did not start:\n{log.read_text(errors='replace')}")
        time.sleep(0.05)


def end(process: "subprocess.Popen[bytes]", number: signal.Signals) -> None:
    """Stop a server by its signal, and wait for its end."""
    if process.poll() is None:
        process.send_signal(number)
        try:
            process.wait(60)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def hash_new_tables(server: Server) -> None:
    """Have later sessions hash their new tables. Releases without the variable hash all tables."""
    with server.connect() as connection, contextlib.suppress(psycopg.errors.UndefinedObject):
        connection.execute(f"ALTER ROLE {server.user} SET nodedb.distribution = hash")

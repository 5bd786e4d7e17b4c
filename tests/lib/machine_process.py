"""Nodes of several processes: which there are, and a session in each."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg

from nodedb.cli.free_ports import free_ports
from nodedb.session.plans.process_ids import node_of
from tests.lib.cluster_process import READY_SECONDS, http, query, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess


def pids(node: NodeProcess) -> list[int]:
    """Return the operating system's ids of a node's processes, by number."""
    return [process["pid"] for process in http(node, "/health")[1]["processes"]]


def is_running(pid: int) -> bool:
    """A process counts as a zombie once its first thread has ended. The others keep its files."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return False
    state, thread_count = fields[0], int(fields[17])
    return state != "Z" or thread_count > 1


@contextlib.contextmanager
def stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def member_of(connection: psycopg.Connection) -> int:
    return node_of(connection.info.backend_pid)


def wait_until_idle(node: NodeProcess) -> None:
    """Wait until all processes are ready, and without clients."""

    def is_idle() -> bool:
        body = http(node, "/health")[1]
        return body.get("ready") and not body["connections"]

    node.close_connections()
    wait_for(is_idle, READY_SECONDS, "idle node")


def one_in_each(node: NodeProcess, count: int, **more: Any) -> list[psycopg.Connection]:
    """Return a session in each process, that of the first one first."""
    found: dict[int, psycopg.Connection] = {}

    def is_complete() -> bool:
        connection = node.connect(**more)
        found.setdefault(member_of(connection), connection)
        return len(found) == count

    wait_for(is_complete, READY_SECONDS, "session in each process")
    return [found[member] for member in sorted(found)]


def eventually(node: NodeProcess, text: str) -> list[tuple[Any, ...]]:
    """Run a query, again while the cluster says that it is not available."""

    def answer() -> list[Any]:
        try:
            return [query(node, text)]
        except psycopg.OperationalError as error:
            print(error)
            return []

    return wait_for(answer, READY_SECONDS, f"answer to {text}")[0]


def rpc_addresses(machine_count: int, process_count: int) -> list[str]:
    """Return an address for each node, followed by free ports for its further processes."""
    while True:
        first = free_ports(1)[0]
        ports = range(first, first + machine_count * process_count)
        with contextlib.suppress(OSError):
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
            return [f"127.0.0.1:{port}" for port in ports[::process_count]]

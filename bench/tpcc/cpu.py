"""Measures the CPU time that TPC-C costs each process of real servers."""

import contextlib
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from bench.scaling import ClusterShape, running
from bench.servers import Server, cpu_by_process, cpu_since, postgresql
from bench.tpcc.client import Client
from bench.tpcc.terminals import Run, Terminals


@contextlib.contextmanager
def _servers(shape: ClusterShape | None, parent: Path) -> Iterator[list[Server]]:
    if shape is None:
        with tempfile.TemporaryDirectory(dir=parent) as folder:
            Path(folder).chmod(0o755)
            with postgresql(Path(folder, "postgresql")) as server:
                yield [server]
        return
    with running(shape, parent, hashes=False) as servers:
        yield servers if shape == ClusterShape() else in_fixed_order(servers)


def in_fixed_order(servers: list[Server]) -> list[Server]:
    """Stop a cluster's rebalancer, and return its nodes in the order of their ids."""
    with servers[0].connect() as connection:
        connection.execute("ALTER CLUSTER SET rebalance_interval = 0")
    return sorted(servers, key=_node_id)


def connectors(servers: list[Server]) -> list[Callable[[], Client]]:
    return [partial(Client, "127.0.0.1", s.port, s.database, s.user) for s in servers]


def _node_id(server: Server) -> int:
    with server.connect() as connection:
        return int(dict(connection.execute("SHOW CLUSTER").fetchall())["node_id"])


def measure(shape: ClusterShape | None, run: Run, folder: Path) -> dict[str, list[float]]:
    """Return by form each process's microseconds for a transaction. No shape means PostgreSQL."""
    costs = {}
    with _servers(shape, folder) as servers:
        terminals = Terminals(run, connectors(servers))
        for form in run.forms:
            terminals.warm_up(form)
            before = cpu_by_process(servers)
            terminals.run_together(form)
            costs[form] = [used * 1e6 / run.count for used in cpu_since(before, servers)]
        terminals.finish()
    return costs

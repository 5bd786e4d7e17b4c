"""Measures the CPU time that TPC-C costs each process of real servers."""

import contextlib
import tempfile
from collections.abc import Iterator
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
        if shape != ClusterShape():
            with servers[0].connect() as connection:
                connection.execute("ALTER CLUSTER SET rebalance_interval = 0")
            servers.sort(key=_node_id)
        yield servers


def _node_id(server: Server) -> int:
    with server.connect() as connection:
        return int(dict(connection.execute("SHOW CLUSTER").fetchall())["node_id"])


def measure(shape: ClusterShape | None, run: Run, folder: Path) -> dict[str, list[float]]:
    """Return by form each process's microseconds for a transaction. No shape means PostgreSQL."""
    costs = {}
    with _servers(shape, folder) as servers:
        nodes = [partial(Client, "127.0.0.1", s.port, s.database, s.user) for s in servers]
        terminals = Terminals(run, nodes)
        for form in run.forms:
            terminals.warm_up(form)
            before = cpu_by_process(servers)
            terminals.run_together(form)
            costs[form] = [used * 1e6 / run.count for used in cpu_since(before, servers)]
        terminals.finish()
    return costs

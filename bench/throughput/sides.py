"""Starts the servers of one side of a comparison, fills them, and gives their clients."""

import contextlib
import dataclasses
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench import rates
from bench.application import shop
from bench.scaling import ClusterShape, running
from bench.servers import Server
from bench.throughput import loads
from bench.tpcc.cpu import connectors, in_fixed_order
from bench.tpcc.terminals import Run, Terminals
from tests.lib.node_process import NodeProcess

PATIENT = "--election-timeout-ms-min", "3000", "--election-timeout-ms-max", "6000"
"""A process with a quarter of a core takes four times as long for everything."""


class Side(NamedTuple):
    """``packages`` is the folder from which the nodes import nodedb."""

    name: str
    shape: ClusterShape
    packages: Path
    settings: Sequence[str] = ()
    """Each is ``name=value``, for all sessions."""

    @contextlib.contextmanager
    def started(self, folder: Path) -> Iterator[list[Server]]:
        def prepare(node: NodeProcess) -> None:
            node.environment["PYTHONPATH"] = str(self.packages)
            node.flags += [*PATIENT, *(f"--set={each}" for each in self.settings)]

        with running(self.shape, folder, hashes=False, prepare=prepare) as servers:
            yield servers


class Shop:
    """The shop at home in a database of its own."""

    def __init__(self, servers: list[Server], customers: int, clients: int, folder: Path) -> None:
        shop.create(servers[0], "shop", customers)
        self._servers = [dataclasses.replace(server, database="shop") for server in servers]
        self._arguments = partial(loads.arguments, customers=customers, folder=folder)
        self._clients = clients

    def clients(self, load: str) -> list[rates.Clients]:
        """Return the clients of each node. Their numbers differ by at most one."""
        arguments, size = self._arguments(load), len(self._servers)
        counts = [len(range(place, self._clients, size)) for place in range(size)]
        pairs = zip(self._servers, counts, strict=True)
        return [rates.pgbench(server, count, arguments) for server, count in pairs if count]

    def finish(self) -> None:
        """Do nothing: pgbench has failed if any statement has."""


class Warehouses:
    """TPC-C's functions. A cluster shards the tables by warehouse."""

    def __init__(self, servers: list[Server], shape: ClusterShape, run: Run) -> None:
        is_cluster = shape != ClusterShape()
        nodes = connectors(in_fixed_order(servers) if is_cluster else servers)
        self._terminals = Terminals(run._replace(is_sharded=is_cluster), nodes)
        self._terminals.warm_up("functions")

    def clients(self, _load: str) -> list[rates.Clients]:
        return [partial(self._terminals.rate, "functions", rates.WARM_UP_SECONDS)]

    def finish(self) -> None:
        """Raise unless the database is consistent."""
        self._terminals.finish()

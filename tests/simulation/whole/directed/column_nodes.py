"""Simulated nodes whose column workers run inside them, and mistakes to plant in their parts."""

import asyncio
import contextlib
from functools import partial
from unittest.mock import patch

from msgspec.structs import replace

from nodedb.derived.columns import message as m
from nodedb.derived.columns.parts import asking, gathered
from nodedb.derived.columns.parts.serving import PartServer
from nodedb.derived.columns.parts.versions import PartVersions
from nodedb.derived.columns.worker.engine import ColumnServer
from nodedb.runtime.waiter import Waiter
from nodedb.server.node import workers
from nodedb.txn.groups.routing import Routing
from nodedb.txn.rows.cursors.table_versions import RoutedVersions
from nodedb.txn.sharding.copying_move import CopyingMove
from sql.planner.columnar import spread
from tests.simulation.whole.cluster import Cluster


class SimulatedWorker:
    """Implements ``nodedb.derived.columns.link.WorkerProcess``."""

    part_seconds = 0.0

    def __init__(self) -> None:
        self._server = None

    def send(self, message: bytes) -> None:
        request, self._answer = m.decode_request(message), Waiter()
        is_part = isinstance(request, m.RunQuery) and request.is_part
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(self.part_seconds * is_part, self._respond, request)

    def _respond(self, request) -> None:
        self._server = self._server or ColumnServer(replace(request, folder=""))
        self._answer.set_result(m.encode(self._server.answer(request)))

    async def receive(self, interrupts) -> bytes:
        return await interrupts.wait(self._answer)

    def kill(self) -> None:
        self._timer.cancel()


async def with_workers(world) -> Cluster:
    """Return three nodes, each with one worker, whose tables are hashed."""
    workers.start_worker = SimulatedWorker
    variables = "nodedb.columns=always", "nodedb.distribution=hash", "autovacuum=off"
    flags = [word for each in variables for word in ("--set", each)]
    cluster = await Cluster(world, 3, "--column-workers", "1", *flags).start()
    await cluster.nodes[0].query("ALTER CLUSTER SET rebalance_interval = 0")
    return cluster


async def _no_rows(*_) -> dict:
    return {}


def _at_own_time(server, request, *more, compute=PartServer.compute):
    newest = server._router.coordinator.newest.value
    return compute(server, replace(request, timestamp=max(newest, request.timestamp)), *more)


async def _copy_and_rest(move, copy=CopyingMove._copy) -> None:
    await copy(move)
    await move._coordinator.pause(1.0)


CHANGES = {
    "slow cutovers": (CopyingMove, "_copy", _copy_and_rest),
    "slow parts": (SimulatedWorker, "part_seconds", 1000.0),
    "no rows in memory": (gathered, "HELD_BYTES_MAX", 0),
    "no own rows travel": (asking, "OWN_BYTES_MAX", 0),
    "one own row travels": (asking, "OWN_BYTES_MAX", 20),
    "localities": (Routing, "has_locality", lambda *_: True),
    # Canaries.
    "counts moving vshards": (PartVersions, "_counts", lambda *_: True),
    "forgets own writes": (asking, "_own_rows", _no_rows),
    "reads at its own time": (PartServer, "compute", _at_own_time),
    "keeps parts after a refusal": (asking, "_check_ends", lambda *_: None),
    "records no reads": (RoutedVersions, "count_as_read", lambda *_: None),
    "joins within shares": (spread, "_are_together", lambda *_: True),
}


def _plant(name: str) -> None:
    patch.object(*CHANGES[name]).start()


def _restore() -> None:
    patch.stopall()


@contextlib.contextmanager
def changed(nodes, name: str):
    """Have one of ``CHANGES`` in force at some nodes."""
    for node in nodes:
        node.call(partial(_plant, name))
    try:
        yield
    finally:
        for node in nodes:
            if node.is_running:
                node.call(_restore)

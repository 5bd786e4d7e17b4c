"""Starts the two sides of the comparison, each in a temporary folder."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from bench.servers import Server, Unavailable, postgresql
from tests.lib import postgres_18
from tests.lib.cluster_process import running_cluster
from tests.lib.node_process import NodeProcess
from tests.lib.repository import ROOT

_THIS_TREE: Final = {"PYTHONPATH": str(ROOT)}
"""The nodes run the code beside the benchmark, even if another clone is installed."""


@contextlib.contextmanager
def running_postgres() -> Iterator[Server]:
    """Run PostgreSQL 18 for the length of a block. Raises Unavailable."""
    if postgres_18.BINARIES is None:
        raise Unavailable("PostgreSQL 18 is not installed; run make postgres-18")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)  # PostgreSQL may run as another user.
        with postgresql(Path(folder, "postgres"), postgres_18.BINARIES) as server:
            yield server


@contextlib.contextmanager
def running_nodes(count: int) -> Iterator[list[Server]]:
    """Run a standalone node or a cluster, with the default settings, for the length of a block."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if count > 1:
            cluster = running_cluster(folder, count, environment=_THIS_TREE)
            nodes = stack.enter_context(cluster).nodes
        else:
            node = NodeProcess(folder / "node")
            node.environment |= _THIS_TREE
            stack.callback(node.kill)
            nodes = [node.start()]
        yield [Server("nodedb", each.port, "nodedb", "nodedb", each.process_id) for each in nodes]

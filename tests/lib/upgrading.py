"""The two ways in which running nodes get another release: one at a time, or all at once."""

import contextlib
import signal
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import psycopg

from cluster.transport.config import WIRE_VERSION
from tests.lib.cluster_process import READY_SECONDS, http, query, wait_for
from tests.lib.node_process import NodeProcess


def start_all(nodes: Sequence[NodeProcess], environment: dict[str, str] | None = None) -> None:
    """Start stopped nodes together, and wait until they are ready.

    They run this release, unless ``environment`` names another.
    """

    def start(node: NodeProcess) -> None:
        node.environment = environment or {}
        node.start()
        wait_for(lambda: http(node, "/health/ready")[0] == 200, READY_SECONDS, "a ready node")

    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(start, nodes))


def upgrade_all(nodes: Sequence[NodeProcess], environment: dict[str, str] | None = None) -> None:
    """Stop all nodes, and then start them. That is how any release but the last is upgraded."""
    for node in nodes:
        node.signal(signal.SIGTERM)
    assert [node.wait() for node in nodes] == [0] * len(nodes)
    start_all(nodes, environment)


def upgrade(node: NodeProcess, environment: dict[str, str] | None = None) -> None:
    """Restart a standalone node, or one member as a step of a rolling upgrade."""
    upgrade_all([node], environment)


def raise_version(node: NodeProcess, version: int = WIRE_VERSION) -> None:
    """Finish a rolling upgrade, once all nodes have said that they speak the version."""

    def is_raised() -> bool:
        with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState):
            query(node, f"ALTER CLUSTER SET version = {version}")
            return True
        return False

    wait_for(is_raised, READY_SECONDS, "the new version")


def cluster_version_at(node: NodeProcess) -> int:
    return int(dict(query(node, "SHOW CLUSTER"))["cluster_version"])

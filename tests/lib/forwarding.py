"""Finds the upstream of a table at home in a running cluster, and tells what is forwarded."""

from __future__ import annotations

import contextlib
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg

from tests.lib.cluster_process import RECOVERY_SECONDS, query, wait_for

if TYPE_CHECKING:
    from tests.lib.cluster_process import ClusterProcess
    from tests.lib.node_process import NodeProcess

FORWARDED = "nodedb_forwarded_batches_total"
AT_FOLLOWERS = "nodedb_replica_reads_total"
LOST = "nodedb_forwarded_batches_lost_total"


def home_group(cluster: ClusterProcess, table: str = "t") -> int:
    return query(cluster.running()[0], f"SHOW ROUTING FOR TABLE {table} KEY (1)")[0][1]


def home_leader(cluster: ClusterProcess, table: str = "t") -> NodeProcess:
    """Return the leader of a table's home; for a hashed table, that of its row with the key 1."""
    return cluster.leader(home_group(cluster, table))


def is_forwarded(node: NodeProcess, connection: psycopg.Connection, text: str) -> bool:
    """Run a statement, and tell whether another process has answered it."""
    before = node.metric(FORWARDED)
    connection.execute(text)
    return node.metric(FORWARDED) > before


def roles(cluster: ClusterProcess, table: str = "t") -> tuple[NodeProcess, ...]:
    """Return the leader of a table's home, and then the nodes that forward to it."""

    def find() -> tuple[NodeProcess, ...] | None:
        with contextlib.suppress(psycopg.Error):
            upstream = home_leader(cluster, table)
            gateways = [node for node in cluster.running() if node is not upstream]
            for node in gateways:
                with psycopg.connect(node.dsn(), autocommit=True) as connection:
                    if not is_forwarded(node, connection, f"TABLE {table} LIMIT 0 FOR KEY SHARE"):
                        return None
            return upstream, *gateways
        return None

    return wait_for(find, 2 * RECOVERY_SECONDS, "forwarding")


def in_thread(connection: psycopg.Connection, text: str, *parameters: object):
    """Begin a statement. The future gives its rows, its row count, or its error's SQLSTATE."""

    def run():
        try:
            cursor = connection.execute(text, parameters or None, prepare=bool(parameters) or None)
        except psycopg.Error as error:
            return error.sqlstate
        return cursor.fetchall() if cursor.description else cursor.rowcount

    pool = ThreadPoolExecutor(1)
    future = pool.submit(run)
    pool.shutdown(wait=False)
    return future


def await_blocked(node: NodeProcess, process_id: int) -> list[int]:
    """Wait until a session waits for a lock, and return those in its way."""
    text = f"SELECT pg_blocking_pids({process_id})"
    return wait_for(lambda: query(node, text)[0][0], RECOVERY_SECONDS, "wait for a lock")


def status_at(node: NodeProcess, number: int) -> str | None:
    """Return what a new session at a node is told about a transaction."""
    return query(node, f"SELECT txid_status({number})")[0][0]

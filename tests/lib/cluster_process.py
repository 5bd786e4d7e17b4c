"""Real clusters as child processes: started in any order, killed, frozen, cut, asked by SQL."""

from __future__ import annotations

import contextlib
import json
import threading
import time
import urllib.error
import urllib.request
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg

from nodedb.cli.free_ports import free_ports
from tests.lib.node_process import NodeFailed, NodeProcess

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

READY_SECONDS = 60.0
RECOVERY_SECONDS = 20.0
PATIENT = "--election-timeout-ms-min", "2000", "--election-timeout-ms-max", "4000"
"""Flags of nodes that keep their leaders and epochs while other tests take the processors.

They are only for a test that needs both real processes and fixed leaders, and says why.
"""
HELD = "SELECT group_id, role, members FROM [SHOW RAFT GROUPS] WHERE role <> 'none' AND vshards > 0"
ALL_TO_ONE_GROUP = """
    SELECT (SELECT max(vshard_id) FROM [SHOW ROUTING]), max(group_id) FROM [SHOW ROUTING]
    WHERE group_id NOT IN (SELECT group_id FROM [SHOW ROUTING] WHERE home IS NOT NULL)"""
"""The last vshard, and a group to which all homes and most other vshards would have to move."""


class ClusterProcess:
    """Nodes 1 to n by their place in the seed list; their ids are whatever the cluster gave them."""

    def __init__(self, directory: Path, size: int = 3, *flags: str) -> None:
        self.directory = directory
        ports = free_ports(size)
        self.rpc = [f"127.0.0.1:{port}" for port in sorted(ports)]
        self.nodes = [self.make_node(place, *flags) for place in range(size)]

    def make_node(self, place: int, *flags: str) -> NodeProcess:
        """Return the node at a place of the seed list, or behind it."""
        while len(self.rpc) <= place:
            self.rpc.append(f"127.0.0.1:{free_ports(1)[0]}")
        return NodeProcess(
            self.directory / f"node{place + 1}",
            "--rpc-addr",
            self.rpc[place],
            "--join",
            ",".join(self.rpc[: max(3, len(getattr(self, "nodes", ())))]),
            *flags,
        )

    def start(self, order: Sequence[int] = (), pauses: Sequence[float] = ()) -> ClusterProcess:
        """Start the nodes in an order of places with pauses between; wait until all are ready."""
        order = order or range(len(self.nodes))
        failures: list[BaseException] = []

        def run(place: int) -> None:
            try:
                self.nodes[place].start(READY_SECONDS)
            except (NodeFailed, OSError) as error:
                failures.append(error)

        threads = []
        for number, place in enumerate(order):
            thread = threading.Thread(target=run, args=(place,))
            thread.start()
            threads.append(thread)
            if number < len(pauses):
                time.sleep(pauses[number])
        for thread in threads:
            thread.join()
        if failures:
            raise failures[0]
        return self

    def close(self) -> None:
        """Kill whatever runs."""
        for node in self.nodes:
            node.close_connections()
            node.kill()

    def logs(self) -> str:
        """Return the logs of all nodes."""
        return "\n".join(node.log() for node in self.nodes)

    # Asking

    def running(self) -> list[NodeProcess]:
        """Return the nodes whose process runs."""
        return [node for node in self.nodes if node._process is not None]

    def dsn(self, nodes: Sequence[NodeProcess] | None = None) -> str:
        """Return a connection string that names all nodes."""
        nodes = nodes or self.nodes
        hosts = ",".join(node.host for node in nodes)
        ports = ",".join(str(node.port) for node in nodes)
        return (
            f"host={hosts} port={ports} user=nodedb dbname=nodedb sslmode=disable connect_timeout=5"
        )

    def leader(self, group_id: int = 1, *, timeout: float = RECOVERY_SECONDS) -> NodeProcess:
        """Return the node that leads a group and says so itself."""

        def find() -> NodeProcess | None:
            for node in self.running():
                with contextlib.suppress(psycopg.Error):
                    found = query(node, "SELECT * FROM [SHOW RAFT GROUPS]")
                    if any(row[0] == group_id and row[1] == "leader" for row in found):
                        return node
            return None

        return wait_for(find, timeout, "a leader")

    def leads_everywhere(self) -> bool:
        """Tell whether each node leads a data group; just after the start they change hands."""
        text = "SELECT count(DISTINCT leader_id) FROM [SHOW RAFT GROUPS] WHERE group_id > 0"
        return query(self.leader(), text) == [(len(self.nodes),)]

    def is_whole(self) -> bool:
        """Tell whether every running node knows a voter of both groups on each of the first three."""
        expected = min(len(self.nodes), 3)
        for node in self.running():
            text = "SELECT members FROM [SHOW RAFT GROUPS]"
            try:
                if any(row[0] < expected for row in query(node, text)):
                    return False
            except psycopg.Error:
                return False
        return True

    def node_ids(self) -> list[int]:
        """Return the ids of the nodes, by place."""
        return [int(dict(query(node, "SHOW CLUSTER"))["node_id"]) for node in self.nodes]


def query(node: NodeProcess, text: str, *parameters: Any) -> list[tuple[Any, ...]]:
    """Run one statement on a fresh connection."""
    with psycopg.connect(node.dsn(connect_timeout=5), autocommit=True) as connection:
        cursor = connection.execute(text, parameters or None)
        return cursor.fetchall() if cursor.description is not None else []


def is_balanced(nodes: list[NodeProcess], copies: int) -> bool:
    """Tell whether each group with rows has so many voters and no other replica, evenly."""
    held = [query(node, HELD) for node in nodes]
    counts = Counter(row[0] for rows in held for row in rows)
    return (
        1 not in counts
        and {*counts.values(), *(row[2] for rows in held for row in rows)} == {copies}
        and max(map(len, held)) - min(map(len, held)) <= 1
        and all(any(row[1] == "leader" for row in rows) for rows in held)
    )


def wait_for(condition: Callable[[], Any], seconds: float, what: str) -> Any:
    """Poll until a condition is true; returns what it returned."""
    deadline = time.monotonic() + seconds
    while True:
        found = condition()
        if found:
            return found
        if time.monotonic() > deadline:
            raise AssertionError(f"no {what} within {seconds:.0f} s")
        time.sleep(0.02)


def wait_sparingly(condition: Callable[[], Any], seconds: float, what: str) -> Any:
    """Poll as ``wait_for`` does, with pauses that grow to half a second.

    It is for a condition that is costly to ask for, takes seconds to come true, and then stays so.
    """
    began = time.monotonic()
    while not (found := condition()):
        waited = time.monotonic() - began
        if waited > seconds:
            raise AssertionError(f"no {what} within {seconds:.0f} s")
        time.sleep(min(0.02 + waited / 4, 0.5))
    return found


def http(
    node: NodeProcess, path: str, body: dict[str, Any] | None = None
) -> tuple[int, dict[str, Any]]:
    """Ask a node's HTTP port; returns status and JSON."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(node.http_url + path, data=data)
    try:
        with urllib.request.urlopen(request, timeout=10) as answer:
            return answer.status, json.loads(answer.read() or b"{}")
    except urllib.error.HTTPError as error:
        return error.code, json.loads(error.read() or b"{}")


def has_closed_all(node: NodeProcess) -> bool:
    """Tell whether an eventual read there would show all that its replicas have; reads nothing."""
    with urllib.request.urlopen(node.http_url + "/metrics", timeout=10) as answer:
        return b"\nnodedb_follower_read_lag_seconds 0.0\n" in answer.read()


def wait_until_closed(cluster: ClusterProcess, node: NodeProcess) -> None:
    """Wait until a node can answer eventual reads by itself, with all that is committed by now.

    The answer to such a read does not show that, since the leaders may have given it. Nor does
    ``has_closed_all`` alone, while the node's replicas lack the last entries.
    """
    for (group,) in query(node, "SELECT group_id FROM [SHOW RAFT GROUPS]"):
        sample = f'nodedb_raft_applied_index{{group="{group}"}}'
        goal = max(each.metric(sample) for each in cluster.running())
        wait_for(lambda sample=sample, goal=goal: node.metric(sample) >= goal, 30, sample)
    wait_for(lambda: has_closed_all(node), 30, "closed timestamp")


@contextlib.contextmanager
def running_cluster(
    directory: Path,
    size: int = 3,
    *flags: str,
    environment: dict[str, str] | None = None,
    version: int = 0,
) -> Iterator[ClusterProcess]:
    """Run a cluster for the length of a block; prints its logs if the block fails.

    With a ``version``, today's code founds the cluster at that cluster version. Members serve only
    at the last release's and at today's.
    """
    cluster = ClusterProcess(directory, size, *flags)
    if version:
        environment = _founding_at(version, directory)
    for node in cluster.nodes:
        node.environment |= environment or {}
    try:
        cluster.start()
        wait_for(cluster.is_whole, READY_SECONDS, "voter on every node")
        yield cluster
    except BaseException:
        print(cluster.logs())
        raise
    finally:
        cluster.close()


def _founding_at(version: int, directory: Path) -> dict[str, str]:
    """Return the environment of real nodes that found their cluster at an earlier version."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "sitecustomize.py").write_text(
        f"from nodedb.server.member.membership import joining\njoining.WIRE_VERSION = {version}\n"
    )
    return {"PYTHONPATH": f"{directory}:{Path(__file__).parents[2]}"}

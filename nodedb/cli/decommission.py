"""Decommissions nodes and waits for the end, over as many connections as that takes.

Behind a load balancer, the node that answers may be the very one that leaves.
"""

from __future__ import annotations

import contextlib
import re
import time
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.membership.placement import odd
from nodedb.cli.address import OWN_PATH
from nodedb.cli.failure import CommandFailed
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from nodedb.runtime.clock import SystemClock

if TYPE_CHECKING:
    from nodedb.cli.address import SqlTarget

_POLL_SECONDS: Final = 0.2
_SILENCE_SECONDS: Final = 30.0
_PASSING: Final = ("08", "40", "53300", "57P")
"""The errors of a node that stops or has lost its leader, by the beginning of their SQLSTATE."""
_GONE: Final = "decommissioned"
_NODES_MIN: Final = 3


class _ListedNode(NamedTuple):
    address: str
    state: str
    role: str


class _Decommissioner:
    """One command's connection and deadline. The first connection has to succeed."""

    def __init__(self, target: SqlTarget, timeout_seconds: float) -> None:
        self._now = SystemClock().monotonic
        self._deadline = self._now() + timeout_seconds
        self._client = SqlClient(target, may_ask=True)
        self._is_set_up = self._is_lost = False

    def close(self) -> None:
        self._client.close()

    def nodes(self) -> dict[int, _ListedNode]:
        rows = self._run("SELECT node_id, address, state, role FROM [SHOW NODES]")
        return {int(row[0]): _ListedNode(*map(str, row[1:])) for row in rows if row[0]}

    def voters_needed(self) -> int:
        factor = "SELECT value FROM nodedb_internal.settings WHERE name = 'replication_factor'"
        return max(_NODES_MIN, odd(int(str(self._run(factor)[0][0]))))

    def remove(self, node_id: int) -> None:
        try:
            self._run(f"ALTER CLUSTER DECOMMISSION NODE {node_id}")
        except SqlFailed:
            if self._state_of(node_id) != _GONE:
                raise
        witness: SqlClient | None = None
        while (state := self._state_of(node_id)) != _GONE:
            # A node may hear of the beginning late, so only one that has seen it can see it undone.
            if state == "draining":
                witness = self._client
            elif state == "active" and witness is self._client:
                raise CommandFailed(f"node {node_id} was recommissioned meanwhile")
            self._pause(f"node {node_id} is still {state}; it goes on")
        print(f"node {node_id} is decommissioned", flush=True)

    def _state_of(self, node_id: int) -> str:
        node = self.nodes().get(node_id)
        return "" if node is None else node.state

    def _run(self, statement: str) -> list[list[str | None]]:
        while True:
            try:
                return self._connected().run(statement).rows
            except (ConnectionFailed, SqlFailed) as error:
                if isinstance(error, SqlFailed) and not error.sqlstate.startswith(_PASSING):
                    raise
                self._client.close()
                self._is_lost = True
                self._pause(f"{error}; a decommission that has begun goes on: ask another node")

    def _connected(self) -> SqlClient:
        if self._is_lost:
            self._client = SqlClient(self._client.target)
            self._is_set_up = self._is_lost = False
        if not self._is_set_up:
            self._client.give_up_after(_SILENCE_SECONDS)
            self._client.run(OWN_PATH)
            self._is_set_up = True
        return self._client

    def _pause(self, complaint: str) -> None:
        if self._now() > self._deadline:
            raise CommandFailed(complaint)
        time.sleep(_POLL_SECONDS)


def decommission(target: SqlTarget, node_id: int, timeout_seconds: float) -> None:
    """Return once a node is decommissioned. Raises CommandFailed, ConnectionFailed, SqlFailed."""
    with contextlib.closing(_Decommissioner(target, timeout_seconds)) as cluster:
        cluster.remove(node_id)


def shrink(target: SqlTarget, name: str, size: int, timeout_seconds: float) -> None:
    """Decommission the nodes at hosts ``name-K`` with K >= size, and raise as ``decommission``.

    The highest goes first. So commands that run at the same time all wait for the same node.
    """
    pattern = re.compile(rf"{re.escape(name)}-(\d+)[.:]")
    with contextlib.closing(_Decommissioner(target, timeout_seconds)) as cluster:
        while True:
            members = {n: node for n, node in cluster.nodes().items() if node.state != _GONE}
            places = {
                node_id: int(found[1])
                for node_id, node in members.items()
                if (found := pattern.match(node.address))
            }
            if not places:
                raise CommandFailed(f"no member has a host name like {name}-0")
            surplus = [node_id for node_id, place in places.items() if place >= size]
            if not surplus:
                return
            left = sum(n not in surplus and node.role != "replica" for n, node in members.items())
            if left < (needed := cluster.voters_needed()):
                raise CommandFailed(f"a cluster needs {needed} nodes, and {left} would be left")
            cluster.remove(max(surplus, key=places.__getitem__))

"""The interface through which a replicator reaches its peers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from cluster.multiraft.message import Beat
    from cluster.raft.message import Message


class Outside(Protocol):
    """Sends to the peers. No method may raise: a message that cannot be sent is lost."""

    def send(self, node_id: int, messages: list[Message]) -> None:
        """Send one replication cycle's messages to a peer."""

    def send_beat(self, node_id: int, beat: Beat) -> None:
        """Send a beat, which stands in for the heartbeats of all quiescent groups."""

    def send_snapshot(self, group_id: int, node_id: int) -> None:
        """Bring a peer that is behind the log up to date; ``on_snapshot_result`` follows."""

    def on_cycle(self) -> None:
        """Note that roles, terms or applied indexes may have changed, or that time has passed."""


class Nobody:
    """The ``Outside`` of a standalone node."""

    def send(self, node_id: int, messages: list[Message]) -> None:
        """Refuse: there is no peer."""
        raise AssertionError(f"a standalone node has no peer {node_id}: {messages}")

    def send_beat(self, node_id: int, beat: Beat) -> None:
        """Refuse: there is no peer."""
        raise AssertionError(f"a standalone node has no peer {node_id}: {beat}")

    def send_snapshot(self, group_id: int, node_id: int) -> None:
        """Refuse: there is no peer."""
        raise AssertionError(f"group {group_id} of a standalone node has no peer {node_id}")

    def on_cycle(self) -> None:
        """Do nothing: there is no observer."""

"""Settings of consensus: what the node was started with, then what the cluster agrees on."""

from __future__ import annotations

import dataclasses
from typing import TYPE_CHECKING

from cluster.metadata.settings import value_of
from cluster.raft.config import RaftConfig
from cluster.raft.promise import PromiseRecord

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.state import ClusterState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.config import NodeConfig


def raft_config(config: NodeConfig, promise_ms: int = 0) -> RaftConfig:
    """Return what a node starts its groups with. Raises ValueError with all that is wrong.

    ``promise_ms``: what the node may have promised before its start.
    """
    chosen = {
        name: getattr(config, name)
        for name in ("election_timeout_ms_min", "election_timeout_ms_max", "heartbeat_ms")
        if getattr(config, name) is not None
    }
    made = dataclasses.replace(RaftConfig(silence_ms=promise_ms), **chosen)
    if faults := made.faults():
        raise ValueError("; ".join(faults))
    return made


def agreed_config(cluster: ClusterState, present: RaftConfig) -> RaftConfig:
    """Return the settings that the cluster has agreed on, over those a node was started with.

    What does not fit together is left as it is: it was refused where it was set, or another release
    has other bounds.
    """
    changed = {}
    for name, field in (
        ("election_timeout_min", "election_timeout_ms_min"),
        ("election_timeout_max", "election_timeout_ms_max"),
        ("heartbeat_interval", "heartbeat_ms"),
    ):
        text = cluster.setting(name)
        if text is not None:
            changed[field] = round(value_of(name, text) * 1000)
    made = dataclasses.replace(present, **changed) if changed else present
    return present if made.faults() else made


class ElectionWindow:
    """Follows the cluster's settings on a running member, and keeps what it has promised."""

    def __init__(self, replicator: Replicator, save_promise: Callable[[int], None]) -> None:
        """``save_promise`` makes milliseconds durable before it returns."""
        self._replicator = replicator
        self._save = save_promise
        config = replicator.config
        self._record = PromiseRecord(
            config.silence_ms, config.election_timeout_ms_min, replicator.now()
        )

    def follow(self, cluster: ClusterState) -> None:
        """Take what the cluster has agreed on into use."""
        present = self._replicator.config
        agreed = agreed_config(cluster, present)
        if agreed == present:
            return
        longer_ms = self._record.change(agreed.election_timeout_ms_min, self._replicator.now())
        if longer_ms is not None:
            self._save(longer_ms)
        self._replicator.reconfigure(agreed)

    def settle(self) -> None:
        """Forget longer promises that have run out."""
        shorter_ms = self._record.settle(self._replicator.now())
        if shorter_ms is not None:
            self._save(shorter_ms)

"""Measures whether this process is fit to lead, and exchanges reports of that with its peers.

``cluster.membership.fitness`` makes the judgements. ``leadership_transfer`` and ``placing`` act on
them.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.membership.fitness import (
    SLOW_MS,
    UNFIT,
    FitnessJudge,
    decode_report,
    encode_report,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.fitness import FitnessBoard
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.storage.wal.timed_flusher import TimedFlusher

_LOGGER: Final = logging.getLogger("nodedb.placing")
JUDGED_FLUSHES: Final = 3
PROBE_SECONDS: Final = 1.0
"""How often an idle process with an unfit disk flushes, to find out whether it has recovered."""


class FitnessWatch:
    """Keeps one process's ``FitnessBoard`` up to date. ``send`` takes a node id and a report."""

    def __init__(
        self,
        replicator: Replicator,
        metadata: MetadataState,
        board: FitnessBoard,
        flusher: TimedFlusher,
        directory: str,
        send: Callable[[int, bytes], object],
    ) -> None:
        self._replicator = replicator
        self._metadata = metadata
        self._board = board
        self._flusher = flusher
        self._send = send
        self._judge = FitnessJudge(replicator.node_id, directory)
        self._flushed = replicator.flush_count, replicator.now()
        """The count of flushes at the last step, and when it last changed."""
        self._is_unfit = False

    def receive(self, payload: bytes) -> None:
        """Take a peer's report."""
        try:
            report = decode_report(payload)
        except msgspec.MsgspecError as error:
            _LOGGER.warning("a peer's report of its fitness cannot be read: %s", error)
            return
        if report.node_id in self._metadata.cluster.nodes:
            self._board.take(report, self._replicator.now())

    def on_stall(self) -> None:
        """Note that the disk answers again, after it has held up this process for seconds."""
        self._judge.on_stall(self._replicator.now())
        self.step()

    def step(self) -> None:
        """Judge this process, and tell the peers if there is anything to say."""
        now, board, judge = self._replicator.now(), self._board, self._judge
        board.expire(now)
        flushes, peers = self._flusher.last_few(JUDGED_FLUSHES), self.peers()
        knows_leader = self._replicator.replicas[METADATA_GROUP].core.leader_id != 0
        judge.judge(flushes, self._usual_flush_ms(peers), now, knows_leader=knows_leader)
        board.take(judge.report, now)
        if (report := judge.news(now)) is not None:
            for node_id in peers:
                self._send(node_id, encode_report(report))
        self._probe(flushes, now)
        self._log_change()

    def peers(self) -> list[int]:
        """Return the other processes. Any thread may call it."""
        return [
            node_id
            for node_id, record in list(self._metadata.cluster.nodes.items())
            if node_id != self._replicator.node_id and record.state != "decommissioned"
        ]

    def slow_disks(self) -> dict[int, str]:
        """Return what is wrong with the disks of the cluster, by machine."""
        machine_of, reports = self._metadata.cluster.machine_of, self._board.reports.values()
        return {machine_of(r.node_id): r.disk_trouble for r in reports if r.disk_trouble}

    def _usual_flush_ms(self, peers: list[int]) -> float:
        machine_of = self._metadata.cluster.machine_of
        machines: dict[int, list[int]] = {}
        for node_id in peers:
            machines.setdefault(machine_of(node_id), []).append(node_id)
        machines.pop(machine_of(self._replicator.node_id), None)  # They share this disk.
        return self._board.usual_flush_ms(machines.values())

    def _probe(self, flushes: list[float], now: float) -> None:
        """Flush without need if this process is idle, and a verdict depends on its flush times."""
        count, flushed_at = self._flushed
        if count != self._replicator.flush_count:
            self._flushed = self._replicator.flush_count, now
            return
        is_unconfirmed = min(flushes[-2:]) * 1000 < SLOW_MS <= flushes[-1] * 1000
        is_due = self._judge.report.disk is UNFIT and now - flushed_at >= PROBE_SECONDS
        if is_due or is_unconfirmed or self._board.is_disk_in_doubt:
            self._replicator.probe_disk()

    def _log_change(self) -> None:
        trouble = self._judge.report.trouble
        if trouble and not self._is_unfit:
            _LOGGER.warning("this node %s, so others should lead", trouble)
        elif self._is_unfit and not trouble:
            _LOGGER.info("this node is fit to lead again")
        self._is_unfit = bool(trouble)

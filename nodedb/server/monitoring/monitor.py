"""One process's monitor: it looks for events each second, and samples its vitals every ten.

::

    STORE/events        the newest events (``nodedb.runtime.health.events``)
    STORE/history       a day of samples (``nodedb.runtime.health.history``)
    STORE/disk_history  what the disk did in each of them
    STORE/statistics    the counters of the statistics views, while the process is stopped

Each may be deleted while the node is stopped.
"""

from __future__ import annotations

import logging
from operator import sub
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.runtime.clock import processor_seconds, sql_timestamp
from nodedb.runtime.health.history import SAMPLE_SECONDS, HistorySample
from nodedb.runtime.supervised import SupervisedTask
from nodedb.server.monitoring.event_recorder import ClusterEventRecorder
from nodedb.server.monitoring.ring_file import RingFile
from nodedb.session.context.statistics import kept_statistics
from nodedb.session.execution.used_plans import write_some_plans

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.runtime.health.disk_activity import DiskActivity
    from nodedb.runtime.health.events import EventSeverity
    from nodedb.server.monitoring.measuring import VitalsMeter
    from nodedb.session.manager import SessionManager

_LOGGER: Final = logging.getLogger("nodedb")
LOOK_SECONDS: Final = 1.0
_SAMPLE_US: Final = SAMPLE_SECONDS * 1_000_000
_STARTED: Final = "node started"
_STOPPED: Final = "node stopped"
_SPACE_EVENTS: Final[dict[str, tuple[str, EventSeverity, str]]] = {
    "ample": ("disk has room", "info", "has free space on its disk again"),
    "low": ("disk low", "warning", "has little free space left on its disk"),
    "full": ("disk full", "error", "has no free space for more rows"),
}


class _Counters(NamedTuple):
    """What only grows, at one moment."""

    at_us: int
    monotonic: float
    errors: int
    statement_seconds: float
    cpu_seconds: float
    buckets: list[int]
    disk: DiskActivity


class NodeMonitor:
    """Runs from the end of the start until ``stop``."""

    def __init__(self, node: SessionManager, store: Path, meter: VitalsMeter) -> None:
        self.meter = meter
        self._node = node
        self._statistics_file = store / kept_statistics.FILE_NAME
        node.health.events.ring.keep_in(RingFile(store / "events"))
        node.health.history.ring.keep_in(RingFile(store / "history"))
        node.health.history.disk_ring.keep_in(RingFile(store / "disk_history"))
        node.health.measure = meter.measure
        self._recorder = ClusterEventRecorder(node)
        self._counters = self._count()
        self._space_level = "ample"
        self._is_starved = False
        self._slow_disks: dict[int, str] = {}
        self._detours: dict[int, int] = {}
        self._task = SupervisedTask(node.timers, "monitor", self._step, period=LOOK_SECONDS)

    def run(self, *, has_joined: bool) -> None:
        """Record the start, and begin to look."""
        if has_joined:
            self._recorder.note_own_join()
        ends = [
            each.kind
            for each in self._node.health.events.all()
            if each.kind in (_STARTED, _STOPPED)
        ]
        self._take_statistics(has_run=bool(ends))
        if ends and ends[-1] == _STARTED:
            words = "has started; its last run did not end in order"
            self._recorder.tell(_STARTED, words, severity="warning")
        else:
            self._recorder.tell(_STARTED, "has started")
        self._task.run_now()

    def stop(self, reason: str, failure: object = None) -> None:
        """Keep what was counted since the last sample, and record the end."""
        self._task.stop()
        if failure:
            self._recorder.tell(_STOPPED, f"has stopped: {failure}", severity="error")
        else:
            self._recorder.tell(_STOPPED, f"has stopped: {reason}")
            with self._task.isolated():
                self._step(is_last=True)
                self._keep_statistics()

    def _keep_statistics(self) -> None:
        now = sql_timestamp(self._node.clock.wall_us())
        content = kept_statistics.encode_statistics(self._node.statistics, now)
        try:
            self._statistics_file.write_bytes(content)
        except OSError as error:
            _LOGGER.warning(
                'the statistics views will start from zero, because "%s" cannot be written: %s',
                self._statistics_file,
                error.strerror,
            )

    def _take_statistics(self, *, has_run: bool) -> None:
        try:
            content = self._statistics_file.read_bytes()
            self._statistics_file.unlink()
            kept_statistics.add_statistics(self._node.statistics, content)
        except (OSError, msgspec.DecodeError, UnicodeDecodeError):
            if has_run:
                self._node.statistics[0].lost_at = sql_timestamp(self._node.clock.wall_us())

    def _step(self, *, is_last: bool = False) -> None:
        self._recorder.look()
        self.meter.disk.look()
        self._look_at_resources()
        self._look_at_disks_and_links()
        # By the wall clock, so that the samples of all nodes are of the same seconds.
        slot = self._node.clock.wall_us() // _SAMPLE_US
        if is_last or slot != self._counters.at_us // _SAMPLE_US:
            self._sample()
            self._node.statements.settle()
        write_some_plans(self._node.statements.ledger, self._node.clock.monotonic)

    def _look_at_resources(self) -> None:
        level, is_starved = self.meter.disk_space.word, bool(self.meter.processor.trouble)
        if level != self._space_level:
            kind, severity, words = _SPACE_EVENTS[level]
            self._recorder.tell(kind, words, severity=severity)
        if is_starved and not self._is_starved:
            self._recorder.tell("cpu starved", "is starved of CPU", severity="warning")
        elif self._is_starved and not is_starved:
            self._recorder.tell("cpu enough", "gets enough CPU again")
        self._space_level, self._is_starved = level, is_starved
        for file in self.meter.renewed_files():
            self._recorder.tell("certificate renewed", f"uses a new {file}")

    def _look_at_disks_and_links(self) -> None:
        tell, disks, detours = self._recorder.tell, self.meter.slow_disks(), self.meter.detours()
        if disks == self._slow_disks and detours == self._detours:
            return
        for node_id in disks.keys() - self._slow_disks.keys():
            # Without the figure, so that the events of all witnesses merge into one.
            tell("disk slow", disks[node_id].rpartition(" (")[0], node_id, severity="warning")
        for node_id in self._slow_disks.keys() - disks.keys():
            tell("disk recovered", "no longer reports a slow disk", node_id)
        for peer in detours.keys() - self._detours.keys():
            words = f"reaches node {peer} only through node {detours[peer]}"
            tell("link broken", words, severity="warning")
        for peer in self._detours.keys() - detours.keys():
            tell("link detour ended", f"no longer goes through a relay to node {peer}")
        self._slow_disks, self._detours = disks, detours

    def _count(self) -> _Counters:
        node = self._node
        return _Counters(
            node.clock.wall_us(),
            node.clock.monotonic(),
            node.statements.ledger.error_count,
            node.statements.latency.total_seconds,
            processor_seconds(),
            node.statements.latency.counts(),
            self.meter.disk.totals(),
        )

    def _sample(self) -> None:
        node = self._node
        before, now = self._counters, self._count()
        self._counters = now
        seconds = now.monotonic - before.monotonic
        node.transactions.scheduler.observe_rates()
        vitals = self.meter.measure()
        node.health.alerts.judge(vitals, node.metadata.cluster.machine_of(node.node_id))
        if seconds <= 0:
            return
        sample = HistorySample(
            at_us=now.at_us - int(seconds * 500_000),
            seconds=seconds,
            errors=now.errors - before.errors,
            statement_seconds=max(now.statement_seconds - before.statement_seconds, 0.0),
            cpu_seconds=now.cpu_seconds - before.cpu_seconds,
            memory_bytes=vitals.memory_bytes,
            disk_free_bytes=vitals.disk_free_bytes,
            store_bytes=vitals.store_bytes,
            connections=vitals.connections,
            lock_waits=vitals.lock_waits,
            behind=vitals.behind,
            buckets=list(map(sub, now.buckets, before.buckets)),
            disk=now.disk.since(before.disk),
        )
        node.health.history.add(sample)

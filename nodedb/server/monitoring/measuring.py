"""Measures a process's vitals from its own memory and its kernel, without a message."""

from __future__ import annotations

import os
from collections import Counter
from typing import TYPE_CHECKING, Final

from nodedb.runtime.clock import sql_timestamp
from nodedb.runtime.health.vitals import Vitals
from nodedb.runtime.memory import machine_memory_bytes
from nodedb.runtime.system.cores import usable_cores
from nodedb.runtime.system.files import open_descriptor_count

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.driver import PgWireServer
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.file_descriptors import FileDescriptorBudget
    from nodedb.server.disk_space import DiskSpaceMonitor
    from nodedb.server.member.member import ClusterMember
    from nodedb.server.member.monitoring.processor import ProcessorWatch
    from nodedb.server.metrics.certificates import CertificateFiles
    from nodedb.server.monitoring.disk_watch import DiskWatch
    from nodedb.session.manager import SessionManager

DETOUR_SECONDS: Final = 3.0
"""A detour that has lasted this long has outlived the first attempt to do without it."""


class VitalsMeter:
    """Knows where each figure is."""

    def __init__(
        self,
        node: SessionManager,
        config: NodeConfig,
        *,
        disk_space: DiskSpaceMonitor,
        processor: ProcessorWatch,
        descriptors: FileDescriptorBudget,
        sql: PgWireServer,
        why_not_ready: Callable[[], list[str]],
        disk: DiskWatch,
        member: ClusterMember | None = None,
    ) -> None:
        self.disk_space = disk_space
        self.disk = disk
        self.processor = processor
        self.certificates: CertificateFiles | None = None
        if config.certs_dir is not None:
            from nodedb.server.metrics import certificates  # noqa: PLC0415  it imports cryptography

            self.certificates = certificates.CertificateFiles(config.certs_dir)
            self.certificates.take_over()
        self._sql, self._tls = sql, sql.tls
        self._renewed: list[str] = []
        self._node = node
        self._store = str((config.node_store or config.store).absolute())
        self._descriptors = descriptors
        self._why_not_ready = why_not_ready
        self._member = member
        self._cpu_count = self._machine_bytes = 0

    def slow_disks(self) -> dict[int, str]:
        """Return what this process has heard is wrong with the disks of the cluster, by node."""
        return {} if self._member is None else self._member.fitness.slow_disks()

    def detours(self) -> dict[int, int]:
        """Return the peers that this process reaches only through a relay, with the relay."""
        return {} if self._member is None else self._member.view.detours(DETOUR_SECONDS)

    def renewed_files(self) -> list[str]:
        """Return the certificates that the node has taken over since this was last asked."""
        self._follow_certificates()
        found, self._renewed = self._renewed, []
        return found

    def _follow_certificates(self) -> None:
        if self.certificates is not None and self._sql.tls is not self._tls:
            self._tls = self._sql.tls
            self._renewed += self.certificates.take_over()

    def measure(self) -> Vitals:
        """Return them as they are now."""
        node, disk_space = self._node, self.disk_space.free_space
        memory, now_us = node.transactions.memory, node.clock.wall_us()
        began_at, oldest = self._oldest_transaction(sql_timestamp(now_us))
        waits = node.transactions.lock_waits.waited_seconds()
        self._follow_certificates()
        in_use = {} if self.certificates is None else self.certificates.in_use()
        self._cpu_count = self._cpu_count or usable_cores()
        self._machine_bytes = self._machine_bytes or machine_memory_bytes()
        groups = node.cluster.groups()
        behind: Counter[int] = Counter()
        for group in groups:
            behind[node.node_id] += max(group.commit_index - group.applied_index, 0)
            for peer, match_index in group.match_indexes:
                if peer != node.node_id:
                    behind[peer] += max(group.last_index - match_index, 0)
        snapshots = node.transactions.coordination.snapshots.replica_snapshots()
        homes = None if node.forwarding is None else node.forwarding.homes
        return Vitals(
            node_id=node.node_id,
            at_us=now_us,
            started_us=node.started_us,
            store=self._store,
            reasons=tuple(self._why_not_ready()),
            has_quorum=node.cluster.has_quorum(),
            cpu_count=self._cpu_count,
            cpu_share=node.statements.load.cpu_share(),
            cpu_trouble=self.processor.trouble,
            memory_bytes=memory.used_bytes(),
            memory_limit_bytes=memory.limit_bytes,
            memory_room_bytes=max(memory.available_bytes(), 0),
            query_memory_bytes=memory.query_bytes(),
            disk_total_bytes=self._disk_bytes(),
            disk_free_bytes=disk_space.disk_free_bytes,
            store_bytes=self.disk_space.store_bytes(),
            store_room_bytes=max(disk_space.left_bytes, 0),
            room_level=self.disk_space.word,
            descriptors=self._open_file_descriptors(),
            descriptors_limit=self._descriptors.limit,
            connections=len(node.sessions.local),
            connections_elsewhere=node.shared_counts.sessions_elsewhere(),
            connections_limit=self._descriptors.sessions,
            active_statements=sum(each.is_running for each in node.sessions.local.values()),
            longest_transaction_seconds=(sql_timestamp(now_us) - began_at) / 1e6,
            longest_transaction_pid=oldest,
            lock_waits=len(waits),
            longest_lock_wait_seconds=max(waits.values(), default=0.0),
            groups_leading=sum(group.role == "leader" for group in groups),
            behind=dict(behind),
            timestamp_lead_seconds=node.transactions.timestamps.lead_seconds,
            certificates={name: int(expiry * 1e6) for name, expiry in in_use.items()},
            log_flush_ms=round(self.disk.flusher.recent_seconds() * 1000, 3),
            is_disk_slow=node.metadata.cluster.machine_of(node.node_id) in self.slow_disks(),
            slow_disks=self.slow_disks(),
            detours=self.detours(),
            machine_memory_bytes=self._machine_bytes,
            data_bytes=self.disk.engine.committed_bytes(None),
            disk_writes_per_second=round(
                node.transactions.replicator.applier.pace.measured_rate, 1
            ),
            disk=self.disk.recent(),
            forwarded_batches=0 if homes is None else homes.sent_count,
            recovered_blocks=0 if homes is None else homes.recovered_count,
            lost_blocks={} if homes is None else dict(homes.unrecovered_counts),
            replica_reads=0 if snapshots is None else snapshots.read_count,
            missed_replica_reads={} if snapshots is None else snapshots.misses_by_name(),
        )

    def _oldest_transaction(self, now: int) -> tuple[int, int]:
        """Return when the oldest that runs here began, and its session; now and 0 for none."""
        blocks = ((each.block, each.process_id) for each in self._node.sessions.all())
        began = [
            (block.started_at, process_id)
            for block, process_id in blocks
            if block.transaction is not None and block.state != "failed" and block.started_at
        ]
        return min([(now, 0), *began])

    def _disk_bytes(self) -> int:
        try:
            found = os.statvfs(self._store)
        except OSError:
            return 0
        return found.f_blocks * found.f_frsize

    def _open_file_descriptors(self) -> int:
        try:
            return open_descriptor_count()
        except OSError:
            return self._descriptors.limit  # None was left to look with.

"""The health figures of one process at one moment. They are encoded by field name."""

import msgspec

from nodedb.runtime.health.disk_activity import DiskActivity


class Vitals(msgspec.Struct, frozen=True, kw_only=True):
    """Times are Unix microseconds of the process's own clock. A new field needs a default."""

    node_id: int
    at_us: int
    started_us: int = 0
    store: str = ""
    reasons: tuple[str, ...] = ()
    """Why it is not ready."""
    has_quorum: bool = True
    cpu_count: int = 1
    cpu_share: float = 0.0
    """Of one core, in the last five to ten seconds."""
    cpu_trouble: str = ""
    memory_bytes: int = 0
    memory_limit_bytes: int = 0
    memory_room_bytes: int = 0
    query_memory_bytes: int = 0
    disk_total_bytes: int = 0
    disk_free_bytes: int = 0
    store_bytes: int = 0
    store_room_bytes: int = 0
    room_level: str = "ample"
    descriptors: int = 0
    descriptors_limit: int = 0
    connections: int = 0
    connections_elsewhere: int = 0
    """Of the node's other processes, which share the limit."""
    connections_limit: int = 0
    active_statements: int = 0
    longest_transaction_seconds: float = 0.0
    longest_transaction_pid: int = 0
    lock_waits: int = 0
    longest_lock_wait_seconds: float = 0.0
    groups_leading: int = 0
    behind: dict[int, int] = {}
    """By process: entries of the groups led here that it lacks; its own: not yet applied."""
    timestamp_lead_seconds: float = 0.0
    certificates: dict[str, int] = {}
    """When those in use expire, by file."""
    log_flush_ms: float = 0.0
    """The median of the last few."""
    is_disk_slow: bool = False
    slow_disks: dict[int, str] = {}
    """By node, what is wrong with its disk. One whose disk hangs cannot be asked itself."""
    detours: dict[int, int] = {}
    """The processes that it reaches only through a relay, each with the relay."""
    machine_memory_bytes: int = 0
    data_bytes: int = 0
    """The pages of the data file that are in use."""
    disk_writes_per_second: float = 0.0
    """In the last slow checkpoint."""
    disk: DiskActivity | None = None
    """Of the last minute. An earlier release sends nothing from ``machine_memory_bytes`` on."""
    forwarded_batches: int = 0
    replica_reads: int = 0
    missed_replica_reads: dict[str, int] = {}
    """By reason. These three count since the start, as the metrics of the same names do."""
    recovered_blocks: int = 0
    lost_blocks: dict[str, int] = {}
    """By reason. These two count since the start too."""

"""The facts that doctor has gathered, as plain values. None means that a fact is unknown.

Rows are read by the names of the views' columns, so another release may have more or fewer.
"""

from __future__ import annotations

import datetime
from pathlib import Path

import msgspec

from nodedb.runtime.config import NodeConfig

GONE = ("dead", "left")


class ExaminedNode(msgspec.Struct, frozen=True, kw_only=True):
    """A node, as SHOW NODES and SHOW NODE HEALTH have it."""

    node_id: int
    address: str = ""
    sql_address: str = ""
    http_address: str = ""
    state: str = "active"
    liveness: str = ""
    role: str = "voter"
    locality: str = ""
    answers: bool | None = None
    reasons: str = ""
    ready: bool | None = None
    version: str | None = None
    wire_version: int | None = None
    processes: int | None = None
    cpu_count: int | None = None
    cpu_percent: float | None = None
    cpu_starved: bool | None = None
    memory_bytes: int | None = None
    memory_limit_bytes: int | None = None
    disk_total_bytes: int | None = None
    disk_free_bytes: int | None = None
    store_room_bytes: int | None = None
    room_level: str | None = None
    log_flush_ms: float | None = None
    log_flush_percent: float | None = None
    data_bytes: int | None = None
    cache_room_bytes: int | None = None
    disk_read_bytes_per_second: float | None = None
    disk_read_ms: float | None = None
    disk_read_waiters: float | None = None
    disk_overloaded_percent: float | None = None
    disk_writes_per_second: float | None = None
    throttled_writers: float | None = None
    descriptors: int | None = None
    descriptors_limit: int | None = None
    connections: int | None = None
    connections_limit: int | None = None
    replication_lag_entries: int | None = None
    certificate: str | None = None
    certificate_expires_at: datetime.datetime | None = None
    clock_offset_ms: float | None = None
    clock_uncertainty_ms: float | None = None
    flags: dict[str, list[str]] | None = None
    """Its settings that are not the default ones; a list has a text for each item."""

    @property
    def is_down(self) -> bool:
        """Tell whether it is not heard of."""
        return self.liveness in GONE if self.answers is None else not self.answers

    def flag(self, name: str) -> str:
        """Return a setting that is no list; "" if it is the default, or unknown."""
        return "".join((self.flags or {}).get(name, ()))


class ExaminedPeer(msgspec.Struct, frozen=True, kw_only=True):
    """The asked node's connection to another one."""

    node_id: int
    address: str
    round_trip_ms: float | None = None


class ExaminedAlert(msgspec.Struct, frozen=True, kw_only=True):
    """An alert that a node holds."""

    name: str
    severity: str
    node_id: int
    summary: str
    action: str = ""


class OpenTransaction(msgspec.Struct, frozen=True, kw_only=True):
    """A client's transaction."""

    pid: int
    usename: str | None
    datname: str | None
    application_name: str | None
    state: str | None
    seconds: float


class BlockedSession(msgspec.Struct, frozen=True, kw_only=True):
    """A blocked session and what blocks it."""

    waiter_pid: int
    wait_seconds: float | None
    relation: str | None
    blocker_pid: int
    blocker_user: str | None
    blocker_application: str | None
    blocker_state: str | None
    blocker_is_waiting: bool | None


class ExaminedSlot(msgspec.Struct, frozen=True, kw_only=True):
    """A replication slot; ``position`` is the LSN that its reader has confirmed."""

    slot_name: str
    database: str | None
    active: bool
    wal_status: str
    position: str


class ExaminedJob(msgspec.Struct, frozen=True, kw_only=True):
    """A row of SHOW BACKUP JOBS."""

    kind: str
    status: str
    description: str | None = None
    error: str | None = None


class ExaminedSequence(msgspec.Struct, frozen=True, kw_only=True):
    """A sequence that does not cycle; ``share`` is of its values, and used."""

    name: str
    data_type: str
    share: float
    is_ascending: bool


class FailingSchedule(msgspec.Struct, frozen=True, kw_only=True):
    """An enabled schedule whose last run has failed."""

    name: str


class OwnedSchedule(msgspec.Struct, frozen=True, kw_only=True):
    """An enabled schedule, and the role that it runs as."""

    name: str
    owner: str


class OutdatedIndex(msgspec.Struct, frozen=True, kw_only=True):
    """An index with entries of another version of what ``reason`` names."""

    name: str
    reason: str


class HashedTable(msgspec.Struct, frozen=True, kw_only=True):
    """A table that is hashed although nobody chose that, with its size."""

    name: str
    byte_count: int


class UnshardedTable(msgspec.Struct, frozen=True, kw_only=True):
    """A table that its database's ``nodedb.distribute_by`` fits, and what would shard it."""

    name: str
    command: str


class ExaminedDatabase(msgspec.Struct, kw_only=True):
    """Names are quoted for SQL, and have their schemas."""

    name: str
    has_tables: bool = False
    invalid_indexes: list[str] = []
    outdated_indexes: list[OutdatedIndex] = []
    sequences: list[ExaminedSequence] = []
    failing_schedules: list[FailingSchedule] = []
    schedules_without_login: list[OwnedSchedule] = []
    hashed_tables: list[HashedTable] = []
    unsharded_tables: list[UnshardedTable] = []


class CeilingBypass(msgspec.Struct, frozen=True, kw_only=True):
    """A database that lacks a ceiling which a role has elsewhere. The names are quoted for SQL."""

    database: str
    role: str


class ExaminedLocality(msgspec.Struct, frozen=True, kw_only=True):
    """A locality with so many voting nodes, and what its loss would stop."""

    locality: str
    nodes: int
    stops_catalog: bool = False
    stopped_groups: str | None = None
    stopped_vshard_share: float = 0.0
    stopped_databases: str | None = None


class ExaminedPlacement(msgspec.Struct, frozen=True, kw_only=True):
    """A database, and why it is not in the locality that it asks for."""

    database: str
    problem: str | None = None


class ClusterFacts(msgspec.Struct, kw_only=True):
    """A running node or cluster, as seen from node ``asked_id``."""

    asked_id: int = 0
    has_quorum: bool | None = None
    cluster_id: str = ""
    cluster_version: int = 0
    """0 if it is unknown, and for a standalone node, which needs none."""
    nodes: list[ExaminedNode] = []
    peers: list[ExaminedPeer] = []
    refusals: list[tuple[str, str]] = []
    """Address and sentence."""
    settings: dict[tuple[int, str], str] = {}
    """The cluster's, by node (0: all) and name."""
    alerts: list[ExaminedAlert] = []
    ceiling_bypasses: list[CeilingBypass] = []
    transactions: list[OpenTransaction] = []
    waits: list[BlockedSession] = []
    slots: list[ExaminedSlot] = []
    jobs: list[ExaminedJob] = []
    query_share: float | None = None
    """The part of all statements' CPU time that queries have taken."""
    databases: list[ExaminedDatabase] = []
    localities: list[ExaminedLocality] = []
    database_localities: list[ExaminedPlacement] = []


class PortTrouble(msgspec.Struct, frozen=True):
    """An address of the setting ``name`` cannot be listened on."""

    name: str
    address: str
    reason: str
    is_taken: bool


class SeedAnswer(msgspec.Struct, frozen=True):
    """``error`` is "" if the seed takes this node's handshake."""

    address: str
    error: str
    is_refusal: bool


class LocalCertificate(msgspec.Struct, kw_only=True):
    """The files of ``--certs-dir``; a fault is a sentence, "" if there is none."""

    directory: Path
    has_authority_key: bool
    fault: str = ""
    """They cannot be loaded."""
    is_mismatch: bool = False
    refusal: str = ""
    """Peers would not accept them."""
    lacked_host: str = ""
    expiries: dict[str, datetime.datetime] = {}
    pin: str = ""


class MachineFacts(msgspec.Struct, kw_only=True):
    """What is found on this machine, given the settings of a node."""

    config: NodeConfig | None
    start_command: str
    setting_faults: list[str] = []
    account: int = 0
    """The store's owner; for a new store, the account that runs doctor."""
    holder_pid: int | None = None
    """Of the store's lock; 0: a process that cannot be seen from here."""
    unwritable: str = ""
    foreign_file: str = ""
    is_store_exposed: bool = False
    has_initial_password: bool = False
    too_new: str = ""
    damage: str = ""
    is_decommissioned: bool = False
    is_leaving: bool = False
    """The last that it has heard is that its decommission has begun."""
    is_member: bool = False
    pinned_key: str = ""
    disk_free_bytes: int | None = None
    exposed_files: list[Path] = []
    secret_fault: str = ""
    certificate: LocalCertificate | None = None
    ports: list[PortTrouble] = []
    seeds: list[SeedAnswer] = []


class GatheredFacts(msgspec.Struct, kw_only=True):
    """All of it. ``url`` is for the commands that are printed, and has no password."""

    now: datetime.datetime
    url: str = ""
    cluster: ClusterFacts | None = None
    machine: MachineFacts | None = None
    container: str = ""
    """The setting ``container`` where doctor itself runs."""
    unreachable: str = ""
    """Why nobody answers there."""
    is_crowded_out: bool = False
    """Doctor's own connection was one too many."""
    unseen: list[str] = []
    """What could not be looked at, and why."""

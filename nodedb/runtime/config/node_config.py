"""The settings of ``nodedb start``; ``nodedb.runtime.config.loading`` reads them."""

# ruff: noqa: FBT003, RUF009  ``_setting`` makes a field of a default, as ``dataclasses.field`` does

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from cluster.membership.config import StartSettings
from cluster.membership.seeds import parse_seeds

if TYPE_CHECKING:
    from cluster.membership.seeds import SeedSettings


class Address(NamedTuple):
    """A host and a port; port 0 takes a free one."""

    host: str
    port: int

    def __str__(self) -> str:
        """Return it as it is typed."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


_DEFAULT_SQL: Final = Address("127.0.0.1", 6432)
_DEFAULT_HTTP: Final = Address("127.0.0.1", 6480)
_DEFAULT_RPC: Final = Address("127.0.0.1", 9400)


PROCESSES_MAX: Final = 64

_NO_SETTING: Final = {"is_setting": False}
_Value = TypeVar("_Value")


def _setting(default: _Value, meaning: str, *, unset: str = "") -> _Value:
    """Return a setting's field. ``unset``: what holds if a default of None is left as it is."""
    return dataclasses.field(default=default, metadata={"meaning": meaning, "unset": unset})


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class NodeConfig:
    """Settings of one node; ``--help`` and ``docs/reference/settings.md`` show their meanings."""

    store: Path = dataclasses.field(
        metadata={"meaning": "directory of the data; created if missing; one node at a time"}
    )
    processes: int | None = _setting(
        None,
        "processes of this node, each of which uses one core: 1 to 64, or `auto`",
        unset="as many as the store has; 1 for a new one",
    )
    """0 is ``auto``: by the machine's cores. None: as many as the store has."""
    sql_addr: Address = _setting(
        _DEFAULT_SQL, "where PostgreSQL clients connect; port 0 takes a free one"
    )
    http_addr: Address = _setting(_DEFAULT_HTTP, "health, metrics, administration and the console")
    rpc_addr: Address = _setting(
        _DEFAULT_RPC, "for other nodes, TCP and UDP; not listened on by a standalone node"
    )
    advertise_sql: Address | None = _setting(
        None,
        "the SQL address that others are told; required when listening on 0.0.0.0 or ::",
        unset="the listen address",
    )
    advertise_http: Address | None = _setting(
        None, "the HTTP address that others are told", unset="the listen address"
    )
    advertise_rpc: Address | None = _setting(
        None, "the address that other nodes are told", unset="the listen address"
    )
    join: tuple[str, ...] = _setting(
        (),
        "seeds: `HOST:PORT` or `srv:NAME`, separated by commas; the node is a member of their "
        "cluster. Without it the node is standalone",
    )
    cluster_id: str | None = _setting(
        None,
        "pins the node to this cluster: an empty store only joins it and never creates one, and "
        "a store of another cluster is refused",
    )
    cluster_id_file: Path | None = _setting(
        None,
        "file outside the store's volume that pins the node likewise; if it is missing, the node "
        "writes its cluster's id there. Nodes may share it",
    )
    rejoin: bool = _setting(
        False,
        "an empty store replaces the dead member at its address when that is safe; a "
        "decommissioned node idles, and joins as a new node at its next start",
    )
    join_token_file: Path | None = _setting(
        None, "file with a one-time token (`nodedb token create`), for clusters that require one"
    )
    join_retry_max_attempts: int = _setting(
        8, "attempts until the back-off of a joining node stays at its cap"
    )
    join_retry_max_backoff_secs: int = _setting(
        32,
        "longest wait between attempts to join; attempt k waits this divided by 2 to the power "
        "of (attempts - k)",
    )
    join_budget_seconds: int = _setting(
        120, "a node that is no member by then exits with 1 and a sentence per seed"
    )
    node_id: int | None = _setting(
        None,
        "this node's number; by default 1 for the bootstrap node, the next free one for others",
    )
    role: str = _setting("voter", "`voter`, or `replica`: has copies of everything and never votes")
    locality: tuple[str, ...] = _setting(
        (), "`key=value` pairs, coarse to fine: `region=eu,zone=a`; voters are spread over places"
    )
    num_groups: int | None = _setting(
        None,
        "data groups, read once when a cluster is created; `0` or `auto`: at least one for each "
        "process",
        unset="auto",
    )
    election_timeout_ms_min: int | None = _setting(
        None,
        "shortest time without a leader until an election, read when a cluster is created; "
        "later `ALTER CLUSTER SET election_timeout_min`",
        unset="750",
    )
    election_timeout_ms_max: int | None = _setting(
        None, "longest such time; later `ALTER CLUSTER SET election_timeout_max`", unset="1500"
    )
    heartbeat_ms: int | None = _setting(
        None,
        "between heartbeats of a leader; later `ALTER CLUSTER SET heartbeat_interval`",
        unset="150",
    )
    replication_factor: int | None = _setting(
        None, "voters of each group, read once when a cluster is created", unset="3"
    )
    certs_dir: Path | None = _setting(
        None,
        "directory with `ca.crt`, `node.crt` and `node.key` (PEM): TLS for clients and between "
        "nodes",
    )
    cluster_secret_file: Path | None = _setting(
        None,
        "shared secret of a cluster's nodes, at least 16 bytes, mode 0600; needed with `--join` "
        "unless `--insecure`",
    )
    superuser_password_file: Path | None = _setting(
        None, "first password of role `nodedb`, used when the store is created"
    )
    backup_key_file: Path | None = _setting(
        None, "key of the repository at `backup_location` (`nodedb backup keygen`), on every node"
    )
    backup_passphrase_file: Path | None = _setting(
        None, "or a file whose first line is its passphrase; without both it is not encrypted"
    )
    extension_dir: Path | None = _setting(
        None, "directory with the files of extensions written in SQL: the same on every node"
    )
    text_search_dir: Path | None = _setting(
        None, "directory with the files of text search dictionaries: the same on every node"
    )
    hba: tuple[str, ...] = _setting(
        (),
        "who may connect and how they prove who they are: rules as in pg_hba.conf, the first "
        "that fits decides; may be repeated",
    )
    insecure: bool = _setting(False, "development only: clients from loopback need no password")
    insecure_network: tuple[str, ...] = _setting(
        (), "further networks (CIDR) trusted like loopback; needs `--insecure`"
    )
    log_format: str = _setting(
        "text",
        "`text` or `json`, one line per event, on standard error; in JSON `node`, `group`, "
        "`term` and `session` are fields",
    )
    debug: bool = _setting(False, "log more, and check more")
    fault_injection: bool = _setting(False, "for tests: opens `POST /debug/fault` on loopback")
    set: tuple[str, ...] = _setting(
        (), "`name=value`: default of a session variable; may be repeated"
    )
    max_connections: int = _setting(
        1000,
        "sessions at most; further clients get 53300. Each takes a file descriptor: the node "
        "raises its own limit to the hard one (`ulimit -Hn`), and says at the start if fewer "
        "fit",
    )
    superuser_reserved_connections: int = _setting(3, "how many of these are for superusers only")
    memory_bytes: int = _setting(
        0,
        "most memory the node may take; `0`: what resource limits (`ulimit`), control groups "
        "(less a share for workers) and the machine leave it; "
        "several nodes on one machine each need their part. "
        "Statements that would go beyond it get 53200",
    )
    column_workers: int = _setting(
        2,
        "most processes that compute analytical queries; they may take a quarter of `--memory- "
        "bytes` besides",
    )
    client_buffer_bytes: int = _setting(
        256 * 1024 * 1024,
        "what the node holds for all clients together (256 MiB): large values that they do not "
        "read, and long messages of which not all has come. Beyond it a statement gets 53200. "
        "Besides, each connection may have some 300 kB, or 2 MB while another node answers it",
    )
    wal_segment_bytes: int = _setting(
        64 * 1024 * 1024, "size of a log segment (64 MiB); at least 1 MiB"
    )
    map_bytes: int = _setting(
        1 << 40,
        "most that the data file may hold (1 TiB); reserves address space, not disk; less "
        "where the address space is small, and under `ulimit -v` a quarter of that at most",
    )
    preload_bytes: int | None = _setting(
        None,
        "a process reads a data file of up to this size into memory after its start, in the "
        "background; `0`: never",
        unset="three quarters of the memory that it has left",
    )
    disk_reserve_bytes: int = _setting(
        256 * 1024 * 1024,
        "kept for deleting (256 MiB): with less space, statements that add something get 53100",
    )
    gc_ttl_seconds: int = _setting(600, "how long replaced versions of rows are kept at least")
    drain_seconds: int = _setting(
        30, "how long open transactions may take to end; after that their sessions are ended"
    )
    drain_unready_seconds: int = _setting(
        0,
        'how long a draining node answers "not ready" before it refuses new clients: longer '
        "than a load balancer's probe takes to notice",
    )
    drain_connections_seconds: int = _setting(
        0, "how long clients may then leave by themselves before idle sessions are ended"
    )
    drain_leases_seconds: int = _setting(
        5, "how long at most it waits for other nodes to take over its groups"
    )
    http_admin_token: str | None = _setting(
        None,
        "token that lets callers from elsewhere drain, ask `/cluster/*` and make tokens; better "
        "given as `NODEDB_HTTP_ADMIN_TOKEN` or in the file, since flags are seen by all users "
        "of the machine",
    )
    http_metrics_token: str | None = _setting(
        None,
        "closes `/metrics` to all but administrators and callers with this bearer token, which "
        "allows nothing else; better given in the environment or the file",
    )
    idle_when_decommissioned: bool = _setting(
        False,
        "started on a decommissioned store, wait for SIGTERM and do nothing; for restart "
        "policies that restart after every exit",
    )
    container: str | None = _setting(
        None,
        "what runs the node's container, for doctor's advice: `docker`, `compose` or "
        "`kubernetes`. With `compose` a clean stop exits with 143, and only a decommissioned node "
        "with 0",
    )
    otlp_endpoint: str | None = _setting(
        None,
        "where to send OpenTelemetry traces of statements, as "
        "`http://collector:4318/v1/traces`; needs the extra `otel`",
    )
    config_file: Path | None = dataclasses.field(default=None, metadata=_NO_SETTING)
    """The TOML file that was read."""
    node_store: Path | None = dataclasses.field(default=None, metadata=_NO_SETTING)
    """Under a supervisor: the node's directory, in which this process has ``store``."""
    of_node: NodeConfig | None = dataclasses.field(default=None, metadata=_NO_SETTING, repr=False)
    """Under a supervisor: the settings as they were given, before this process's were derived."""
    machine_id: int = dataclasses.field(default=0, metadata=_NO_SETTING)
    """For a further process of a multi-process node: the id of the first one."""
    join_token: str = dataclasses.field(default="", metadata=_NO_SETTING, repr=False)
    """What the first process has issued for it."""
    neighbours: tuple[tuple[int, str], ...] = dataclasses.field(default=(), metadata=_NO_SETTING)
    """Ids and rpc addresses of the node's processes: all may have moved since they last met."""
    has_http: bool = dataclasses.field(default=True, metadata=_NO_SETTING)
    """False for a node inside a program (``nodedb.start``)."""
    is_enclosed: bool = dataclasses.field(default=False, metadata=_NO_SETTING)
    """The node's processes are the whole cluster: they talk over loopback, without TLS."""

    @property
    def is_clustered(self) -> bool:
        """Tell whether the node is to be a member of a cluster; else it is standalone."""
        return bool(self.join)

    @property
    def seeds(self) -> SeedSettings:
        """The addresses of ``--join``, in their one form; empty without it."""
        return parse_seeds(self.join)

    @property
    def start_settings(self) -> StartSettings:
        """How long and how often a new node asks."""
        return StartSettings(
            attempts_max=self.join_retry_max_attempts,
            back_off_seconds_max=float(self.join_retry_max_backoff_secs),
            budget_seconds=float(self.join_budget_seconds),
        )

    @property
    def variables(self) -> dict[str, str]:
        """Session variable defaults from ``--set name=value``."""
        return dict(item.split("=", 1) for item in self.set)


RELOADED_SETTINGS: Final = frozenset(
    (
        "set",
        "hba",
        "backup_key_file",
        "backup_passphrase_file",
        "drain_seconds",
        "drain_unready_seconds",
        "drain_connections_seconds",
        "drain_leases_seconds",
    )
)
"""What SIGHUP changes in a running node; variables count for sessions that begin afterwards."""


def changed_settings(old: NodeConfig, new: NodeConfig) -> list[str]:
    """Return the names of the settings that differ."""
    return [name for name, _ in field_names() if getattr(old, name) != getattr(new, name)]


def field_names() -> list[tuple[str, str]]:
    """Return (name, type) of every setting, in order: the CLI makes its flags of it."""
    return [
        (field.name, str(field.type).removesuffix(" | None"))
        for field in dataclasses.fields(NodeConfig)
        if field.metadata.get("is_setting", True)
    ]


def described_settings() -> dict[str, tuple[str, str]]:
    """Return (default as it is typed, meaning) by name; the default is "" if there is none."""
    described = {}
    for field in dataclasses.fields(NodeConfig):
        if field.metadata.get("is_setting", True):
            is_empty = field.default is False or field.default in (None, (), dataclasses.MISSING)
            default = field.metadata.get("unset", "") if is_empty else str(field.default)
            described[field.name] = (default, field.metadata["meaning"])
    return described

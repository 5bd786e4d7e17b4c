"""The settings of ``nodedb start``; ``nodedb.config.loading`` reads them."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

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


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class NodeConfig:
    """Settings of one node; ``docs/operations.md`` describes each."""

    store: Path
    processes: int | None = None
    """0 is ``auto``: by the machine's cores. None: as many as the store has."""
    sql_addr: Address = _DEFAULT_SQL
    http_addr: Address = _DEFAULT_HTTP
    rpc_addr: Address = _DEFAULT_RPC
    advertise_sql: Address | None = None
    advertise_http: Address | None = None
    advertise_rpc: Address | None = None
    join: tuple[str, ...] = ()
    join_token_file: Path | None = None
    join_retry_max_attempts: int = 8
    join_retry_max_backoff_secs: int = 32
    join_budget_seconds: int = 120
    node_id: int | None = None
    role: str = "voter"
    locality: tuple[str, ...] = ()
    num_groups: int | None = None
    election_timeout_ms_min: int | None = None
    election_timeout_ms_max: int | None = None
    heartbeat_ms: int | None = None
    replication_factor: int | None = None
    certs_dir: Path | None = None
    cluster_secret_file: Path | None = None
    superuser_password_file: Path | None = None
    text_search_dir: Path | None = None
    hba: tuple[str, ...] = ()
    insecure: bool = False
    insecure_network: tuple[str, ...] = ()
    log_format: str = "text"
    debug: bool = False
    fault_injection: bool = False
    set: tuple[str, ...] = ()
    max_connections: int = 1000
    superuser_reserved_connections: int = 3
    memory_bytes: int = 0
    column_workers: int = 2
    client_buffer_bytes: int = 256 * 1024 * 1024
    wal_segment_bytes: int = 64 * 1024 * 1024
    map_bytes: int = 1 << 40
    disk_reserve_bytes: int = 256 * 1024 * 1024
    gc_ttl_seconds: int = 600
    drain_seconds: int = 30
    drain_unready_seconds: int = 0
    drain_connections_seconds: int = 0
    drain_leases_seconds: int = 5
    http_admin_token: str | None = None
    otlp_endpoint: str | None = None
    config_file: Path | None = dataclasses.field(default=None, metadata=_NO_SETTING)
    """The TOML file that was read."""
    machine_store: Path | None = dataclasses.field(default=None, metadata=_NO_SETTING)
    """Under a supervisor: the node's directory, in which this process has ``store``."""
    machine_id: int = dataclasses.field(default=0, metadata=_NO_SETTING)
    """For a further process: the id of its machine's first one."""
    join_token: str = dataclasses.field(default="", metadata=_NO_SETTING, repr=False)
    """What the first process has issued for it."""
    neighbours: tuple[tuple[int, str], ...] = dataclasses.field(default=(), metadata=_NO_SETTING)
    """Ids and rpc addresses of the machine's processes: all may have moved since they last met."""
    has_http: bool = dataclasses.field(default=True, metadata=_NO_SETTING)
    """False for a node inside a program (``nodedb.start``)."""
    is_enclosed: bool = dataclasses.field(default=False, metadata=_NO_SETTING)
    """The machine's processes are the whole cluster: they talk over loopback, without TLS."""

    @property
    def is_clustered(self) -> bool:
        """Tell whether the node is to be a member of a cluster; else it is one by itself."""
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

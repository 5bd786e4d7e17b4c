"""How a node becomes a member: it opens its transport, finds the cluster and gets its identity."""

from __future__ import annotations

import dataclasses
import logging
import secrets
from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.ids import METADATA_GROUP
from cluster.membership.driver import MembershipDriver
from cluster.membership.greeting import LocalNode
from cluster.membership.info import node_info
from cluster.membership.message import JoinRequest
from cluster.transport.config import (
    WIRE_VERSION,
    WIRE_VERSION_MIN,
    LocalIdentity,
    TlsFiles,
    TransportSettings,
)
from cluster.transport.driver import TcpTransport
from cluster.transport.handshake import NO_COMMON_VERSION
from nodedb.runtime.certificates import read_secret
from nodedb.runtime.config.cluster_checks import pinned_cluster_id
from nodedb.runtime.config.node_config import Address
from nodedb.server.member.membership.change_over import THE_STEP
from nodedb.server.member.membership.first_groups import first_groups
from nodedb.storage.membership_file import MembershipFile

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.membership.catalog import Identity
    from cluster.membership.core import Started
    from cluster.transport.faults import FaultPolicy
    from nodedb.runtime.config import NodeConfig
    from nodedb.storage.store import StoreDirectory

_LOGGER: Final = logging.getLogger("nodedb.member")


class Addresses(NamedTuple):
    """The addresses that a node advertises. One that it does not know yet is ""."""

    rpc: str
    sql: str
    http: str


class Entrance:
    """The state that a node needs before it is a member. ``find`` makes it one."""

    def __init__(
        self,
        config: NodeConfig,
        store: StoreDirectory,
        *,
        now: Callable[[], float],
        faults: FaultPolicy | None,
        on_phase: Callable[[str, str], None],
        handshakes_max: int = 256,
        alone: Identity | None = None,
        wall_ms: Callable[[], int] = int,
        incarnation_min: int = 0,
    ) -> None:
        """Read the node's files. Raises ValueError or CredentialsError if one is unusable.

        ``alone`` is the store's identity so far, if it holds the rows of a standalone node.
        """
        self._config = config
        self._store = store
        self._now = now
        self._on_phase = on_phase
        self.file = MembershipFile(store)
        self.alone = alone
        self._wall_ms = wall_ms
        if alone is not None:
            self.file.forget()  # Discard what an interrupted attempt has left.
        self.incarnation = self.file.raise_incarnation(incarnation_min)
        settings = transport_settings(config)
        self.secret = settings.secret
        # An existing cluster answers this node only if the node claims to belong to none.
        saved = None if alone is not None else self.file.load().identity
        self.identity = LocalIdentity(
            node_id=0 if saved is None else saved.node_id,
            cluster_id="" if saved is None else saved.cluster_id,
            address=str(config.advertise_rpc or ""),
            incarnation=self.incarnation,
        )
        self.transport = TcpTransport(
            self.identity,
            dataclasses.replace(settings, handshakes_max=handshakes_max),
            faults=faults,
            now=now,
        )
        self.rpc_port = 0
        self.waits_for = ""
        """Why the last attempt to join has failed; "" for a member."""
        self.driver: MembershipDriver | None = None

    @property
    def group_ids(self) -> tuple[int, ...]:
        """The groups that this node creates if it bootstraps the cluster."""
        last = first_groups(self._config, has_rows=self.alone is not None)[-1]
        return tuple(range(METADATA_GROUP, last + 1))

    def addresses(self, sql_port: int = 0, http_port: int = 0) -> Addresses:
        """Return the advertised addresses. Pass the ports that the system has chosen, if any."""
        config = self._config
        sql = config.advertise_sql or Address(
            config.sql_addr.host, sql_port or config.sql_addr.port
        )
        http = config.advertise_http or Address(
            config.http_addr.host, http_port or config.http_addr.port
        )
        return Addresses(
            self.identity.address, str(sql) if sql.port else "", str(http) if http.port else ""
        )

    def info(self, sql_port: int, http_port: int) -> dict[str, object]:
        """Return what ``nodedb node info`` prints."""
        addresses = self.addresses(sql_port, http_port)
        driver = self.driver
        return node_info(
            identity=self.file.load().identity,
            local=self._local(),
            sql_address=addresses.sql,
            http_address=addresses.http,
            locality=self._config.locality,
            secret=self.secret,
            seeds=None if driver is None else driver.seeds,
        )

    def _local(self) -> LocalNode:
        return LocalNode(
            address=self.identity.address,
            store_id=self._store.manifest.store_id,
            incarnation=self.incarnation,
            node_id=self.identity.node_id or self._config.node_id or 0,
            role=self._config.role,
        )

    def _on_wait(self, reason: str) -> None:
        if NO_COMMON_VERSION in reason:
            reason = f"{reason}; {THE_STEP}"
        if reason != self.waits_for:
            self.waits_for = reason
            _LOGGER.info("not a member yet: %s", reason)

    async def find(self, former_cluster_id: str = "") -> Started:
        """Listen, and find the cluster, or only the former one. Raises OSError, StartFailed."""
        config = self._config
        host, port = config.rpc_addr
        self.rpc_port = await self.transport.start(host, port)
        if not self.identity.address:
            self.identity.address = str(Address(host, self.rpc_port))
        addresses = self.addresses()
        pin = bytes.fromhex(self.transport.spki_pin)
        local = self._local()
        request = JoinRequest(
            node_id=local.node_id,
            address=addresses.rpc,
            wire_version=WIRE_VERSION,
            cluster_id="",
            store_id=local.store_id,
            incarnation=local.incarnation,
            sql_address=addresses.sql,
            http_address=addresses.http,
            locality=config.locality,
            role=config.role,
            spki_pin=pin,
            token=_read_token(config),
            wire_version_min=WIRE_VERSION_MIN,
            machine_id=config.machine_id,
            may_replace=config.rejoin and not config.machine_id,
        )
        pinned = pinned_cluster_id(config) or former_cluster_id
        if pinned and not self._store.manifest.cluster_id:
            _LOGGER.warning("the store is empty; this node waits to join cluster %s", pinned)
        self.driver = MembershipDriver(
            transport=self.transport,
            catalog=self.file,
            local=local,
            request=request,
            seeds=config.seeds,
            new_cluster_id=secrets.token_hex(8),
            group_ids=self.group_ids,
            clock=self._now,
            settings=dataclasses.replace(config.start_settings, pinned_cluster_id=pinned),
            on_phase=self._on_phase,
            alone=self.alone,
            wall_ms=self._wall_ms,
            on_wait=self._on_wait,
        )
        started = await self.driver.start()
        self.waits_for = ""
        self.identity.node_id = started.identity.node_id
        self.identity.cluster_id = started.identity.cluster_id
        self.transport.reintroduce()
        _LOGGER.info(
            "node %d of cluster %s (%s)",
            started.identity.node_id,
            started.identity.cluster_id,
            started.kind,
        )
        return started


def transport_settings(config: NodeConfig) -> TransportSettings:
    """Return how a node proves itself to its peers. Raises ValueError or CredentialsError."""
    return TransportSettings(
        tls=_tls_files(config),
        secret=_read_secret(config),
        is_insecure=config.insecure or config.is_enclosed,
    )


def _read_secret(config: NodeConfig) -> bytes:
    if config.cluster_secret_file is None:
        return b""
    return read_secret(config.cluster_secret_file)


def _read_token(config: NodeConfig) -> str:
    if config.join_token_file is None:
        return config.join_token
    return config.join_token_file.read_text(encoding="ascii").strip()


def _tls_files(config: NodeConfig) -> TlsFiles | None:
    directory = config.certs_dir
    if directory is None or config.is_enclosed:
        return None
    return TlsFiles(
        certificate=str(directory / "node.crt"),
        key=str(directory / "node.key"),
        authority=str(directory / "ca.crt"),
    )

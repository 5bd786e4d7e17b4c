"""The port of PostgreSQL clients as the node's settings describe it.

Whom it trusts, which certificate it shows, where it listens: on ``--sql-addr``, and on a socket in
the store for any account that the file system lets in.
"""

from __future__ import annotations

import logging
import os
from typing import TYPE_CHECKING, Final

from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.login.auth import mock_secret
from nodedb.pgwire.login.tls import TlsOffer
from nodedb.runtime.config.hba import parse_rules
from nodedb.session.variables.settings import node_setting
from nodedb.storage.local_socket import open_local_socket

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.pgwire.buffers import ClientBuffers
    from nodedb.pgwire.driver import PgWireServer
    from nodedb.runtime.certificates.client_tls import ClientTls
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.file_descriptors import FileDescriptorBudget

_LOGGER: Final = logging.getLogger("nodedb")
LOOPBACK_NETWORKS: Final = ("127.0.0.0/8", "::1/128")


def port_settings(
    config: NodeConfig, descriptors: FileDescriptorBudget, buffers: ClientBuffers, secret: bytes
) -> PgWireSettings:
    """Return the port's settings.

    ``secret`` is the same on all nodes and after a restart, or changing salts would tell which
    roles exist.
    """
    insecure = (*LOOPBACK_NETWORKS, *config.insecure_network) if config.insecure else ()
    return PgWireSettings(
        max_connections=descriptors.sessions,
        handshakes_max=descriptors.handshakes,
        authentication_timeout_seconds=node_setting(config.variables, "authentication_timeout"),
        buffers=buffers,
        drain_timeout_seconds=config.drain_seconds,
        insecure_networks=insecure,
        hba=parse_rules(config.hba),
        mock_secret=mock_secret(secret),
    )


def read_client_tls(
    directory: Path, config: NodeConfig, clock: Clock, *, is_running: bool
) -> ClientTls:
    """Read what clients are shown, and are asked for where a rule wants a certificate."""
    from nodedb.runtime.certificates.client_tls import load_client_tls  # noqa: PLC0415  slow to import

    rules = parse_rules(config.hba)
    return load_client_tls(
        directory,
        clock.wall_us() // 1_000_000,
        verify_clients=any(rule.client_certificate for rule in rules),
        is_running=is_running,
    )


def offer_tls(sql: PgWireServer, config: NodeConfig, clock: Clock) -> None:
    """Show clients the node's certificate, if it has one. Raises CertificateError."""
    if config.certs_dir is not None:
        tls = read_client_tls(config.certs_dir, config, clock, is_running=False)
        sql.tls = TlsOffer.of(*tls)


async def listen_to_clients(sql: PgWireServer, config: NodeConfig, clock: Clock) -> None:
    """Open the port. Raises OSError, which names the address, and CertificateError."""
    offer_tls(sql, config, clock)
    host, port = config.sql_addr
    try:
        await sql.start(host, port)
    except OSError as error:
        raise OSError(
            error.errno,
            f"could not listen on {host}:{port} (sql): {os.strerror(error.errno or 0)}",
        ) from error
    try:
        sql.listen_locally(open_local_socket(config.store, sql.port))
    except OSError as error:
        _LOGGER.warning("no socket in %s: %s", config.store, error.strerror)

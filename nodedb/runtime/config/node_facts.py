"""Variables of PostgreSQL that say how a server was started, as they are on this node.

Each follows from a setting of the node: ``--set`` changes nothing about them.

Source: PostgreSQL docs, "File Locations", "Connections and Authentication", "Preset Options".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from nodedb.runtime.config.node_config import NodeConfig

NODE_FACTS: Final = {
    "port": "--sql-addr",
    "listen_addresses": "--sql-addr",
    "max_connections": "--max-connections",
    "superuser_reserved_connections": "--superuser-reserved-connections",
    "data_directory": "--store",
    "unix_socket_directories": "--store",
    "config_file": "--config",
    "hba_file": "--hba",
    "ssl": "--certs-dir",
    "ssl_cert_file": "--certs-dir",
    "ssl_key_file": "--certs-dir",
    "ssl_ca_file": "--certs-dir",
    "wal_segment_size": "--wal-segment-bytes",
}
"""What each follows from."""


def idle_variables(given: Iterable[str]) -> list[str]:
    """Return which variables of ``--set`` change nothing, a sentence each."""
    names = [(item, item.partition("=")[0].lower()) for item in given]
    return [
        f"--set {item} changes nothing: it follows from {NODE_FACTS[name]}"
        for item, name in names
        if name in NODE_FACTS
    ]


def node_facts(config: NodeConfig, sql_port: int) -> dict[str, str]:
    """Return them by name. ``sql_port`` is the one that the node got, where 0 was asked for.

    The numbers of connections are the session manager's: fewer may fit than were asked for.
    """
    directory = str((config.node_store or config.store).absolute())
    certificates = config.certs_dir
    asks_clients = any("clientcert=" in rule or rule.endswith(" cert") for rule in config.hba)
    return {
        "port": str(sql_port),
        "listen_addresses": config.sql_addr.host,
        "data_directory": directory,
        "unix_socket_directories": directory,
        "config_file": _shown(config.config_file),
        "hba_file": "",
        "ssl": "off" if certificates is None else "on",
        "ssl_cert_file": _shown(certificates, "node.crt"),
        "ssl_key_file": _shown(certificates, "node.key"),
        "ssl_ca_file": _shown(certificates if asks_clients else None, "ca.crt"),
        "wal_segment_size": str(config.wal_segment_bytes),
    }


def _shown(path: Path | None, name: str = "") -> str:
    return "" if path is None else str(path.absolute() / name)

"""Bootstraps a store: writes the first catalog if there is none, and a cluster's first member.

A store that a standalone node used becomes that of a cluster's first member by one entry of the
metadata group. Before it is durable the store is that of a standalone node, whatever files an
attempt has left beside it (``standalone_identity``); afterwards it is a member's. So a node that is
killed in between starts again with ``--join`` and without.
"""

from __future__ import annotations

import logging
import os
import secrets
from pathlib import Path
from typing import TYPE_CHECKING, Final

from cluster.ids import FIRST_DATA_GROUP, METADATA_GROUP, VSHARD_COUNT
from cluster.membership.catalog import Identity
from cluster.metadata.command import (
    Batch,
    BootstrapCluster,
    CatalogCommand,
    ClusterVersionBump,
    GroupReplicas,
    NodeJoin,
    PromoteToActive,
    ReassignVshards,
    SetGroups,
    Setting,
    VshardRange,
    decode_command,
)
from cluster.metadata.data import joined_ranges
from cluster.metadata.settings import BY_NAME, FIRST_TRANSACTION_ID, canonical
from cluster.rebalance.spread import GroupGoal, spread
from nodedb.kv.keys import counting_order
from nodedb.kv.metadata.state import stored_cluster
from nodedb.kv.replication.replica import CONF_CHANGE, stored_configuration
from nodedb.kv.replication.withdrawal import stored_withdrawal
from nodedb.pgwire.login.auth import make_scram_secret
from nodedb.runtime.system.files import DISK
from nodedb.server.member.membership.first_groups import first_groups
from nodedb.server.member.raft.tuning import agreed_config, raft_config
from nodedb.storage.membership_file import MembershipFile
from sql.ddl.databases.bootstrap import bootstrap_catalog
from sql.functions.columns.system_columns import FIRST_XID

if TYPE_CHECKING:
    from cluster.membership.core import Started
    from cluster.metadata.command import Command
    from cluster.metadata.state import ClusterState
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.config import NodeConfig
    from nodedb.server.member.membership.joining import Entrance
    from nodedb.storage.engine import Engine
    from nodedb.storage.store import StoreDirectory
    from nodedb.storage.wal.log import Wal

_LOGGER: Final = logging.getLogger("nodedb")


def standalone_identity(
    config: NodeConfig, store: StoreDirectory, engine: Engine, wal: Wal
) -> Identity | None:
    """Return the identity of a store that a standalone node has used; None for any other.

    An empty one is nobody's, that of a member has a cluster in its metadata group: as the engine
    has it, or in the log that the engine is behind after a crash.
    """
    last = wal.last_index(METADATA_GROUP)
    saved = MembershipFile(store).load().identity
    if not last or (saved is not None and not saved.is_bootstrap_node):
        return None
    if stored_cluster(engine).cluster_id or stored_withdrawal(engine, METADATA_GROUP):
        return None
    first = max(engine.applied(METADATA_GROUP)[0] + 1, wal.first_index(METADATA_GROUP))
    for _, _, payload in wal.entries(METADATA_GROUP, first, last + 1):
        if payload and payload[0] != CONF_CHANGE and _is_bootstrap(decode_command(payload)):
            return None
    if not store.manifest.cluster_id:  # It was killed during its first start.
        store.set_cluster_id(secrets.token_hex(8))
    configuration = stored_configuration(engine, METADATA_GROUP)
    node_id = configuration.voters[0] if configuration is not None else config.node_id or 1
    if config.node_id not in (None, node_id):
        _LOGGER.warning(
            "the store is that of node %d: --node-id %d is ignored", node_id, config.node_id
        )
    return Identity(store.manifest.cluster_id, node_id, is_bootstrap_node=True)


def _is_bootstrap(command: Command) -> bool:
    members = command.members if isinstance(command, Batch) else (command,)
    return any(isinstance(member, BootstrapCluster) for member in members)


def needs_bootstrap(metadata: MetadataState, started: Started | None) -> bool:
    """Tell whether ``first_command`` has to be ordered before the node goes on."""
    if started is None:
        return not metadata.catalog.schema_version
    return started.identity.is_bootstrap_node and not metadata.cluster.cluster_id


def first_command(
    config: NodeConfig,
    entrance: Entrance | None,
    started: Started | None,
    metadata: MetadataState,
) -> Command:
    """Return the entry that bootstraps the cluster. It takes effect atomically.

    It makes a catalog where there is none, and in a cluster its first member.
    """
    catalog: tuple[Command, ...] = ()
    if not metadata.catalog.schema_version:
        password = first_password(config)
        secret = "" if password is None else make_scram_secret(password)
        first_id = Setting(0, FIRST_TRANSACTION_ID, str(FIRST_XID))
        catalog = (first_id, CatalogCommand(bootstrap_catalog(secret).encode()))
    if entrance is None or started is None:
        return Batch(catalog)
    node = started.topology.nodes[0]
    node_id = started.identity.node_id
    join = NodeJoin(
        node_id,
        node.store_id,
        node.address,
        node.sql_address,
        node.http_address,
        node.locality,
        node.role,
        node.wire_version,
        node.spki_pin,
        entrance.incarnation,
    )
    groups = tuple(GroupReplicas(group_id, (node_id,)) for group_id in entrance.group_ids)
    return Batch(
        (
            BootstrapCluster(started.identity.cluster_id),
            join,
            PromoteToActive(node_id),
            ClusterVersionBump(metadata.cluster.cluster_version, node.wire_version),
            SetGroups(groups),
            *_first_routing(config, first_groups(config, has_rows=len(groups) == 2)),
            *_first_settings(config, metadata.cluster),
            *catalog,
        )
    )


def _first_routing(config: NodeConfig, data_groups: range) -> list[Command]:
    """Spread the vshards evenly over the data groups; a range for each if their number is given."""
    count = len(data_groups)
    if count == 1:
        return []  # It has all of them by itself.
    if not config.num_groups:
        owners: list[int] = [FIRST_DATA_GROUP] * VSHARD_COUNT
        shares = spread(owners, GroupGoal(count, data_groups.start), counting_order())
        for group_id, vshards in shares.items():
            for vshard in vshards:
                owners[vshard] = group_id
        return [ReassignVshards(joined_ranges(owners))]
    bounds = [VSHARD_COUNT * position // count for position in range(count + 1)]
    ranges = zip(bounds, bounds[1:], data_groups, strict=False)
    return [ReassignVshards(tuple(VshardRange(*each) for each in ranges))]


def _first_settings(config: NodeConfig, cluster: ClusterState) -> list[Setting]:
    """Return the cluster settings that the bootstrap node's own settings begin with.

    The election window is written in any case: every node must have the same one. What was set
    before there were members stays.
    """
    raft = agreed_config(cluster, raft_config(config))
    chosen = {
        "num_groups": config.num_groups,
        "replication_factor": config.replication_factor,
        "election_timeout_min": raft.election_timeout_ms_min,
        "election_timeout_max": raft.election_timeout_ms_max,
        "heartbeat_interval": raft.heartbeat_ms,
    }
    return [
        Setting(0, name, canonical(BY_NAME[name], str(value)))
        for name, value in chosen.items()
        if value is not None
    ]


def first_password(config: NodeConfig) -> str | None:
    """Return the superuser's first password: from the file, or made and written to the store.

    None if insecure.
    """
    if config.superuser_password_file is not None:
        return config.superuser_password_file.read_text(encoding="utf-8").strip()
    if config.insecure:
        return None
    password = secrets.token_urlsafe(18)
    path = Path(config.store) / "initial-password"
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(password + "\n")
        file.flush()
        DISK.fsync(file.fileno())
    _LOGGER.warning("the first password of superuser nodedb is in %s", path)
    return password

"""The id of a node's cluster, kept outside its store so that it outlives a lost volume.

An empty store cannot tell a first start from a lost disk. A pin can: it says that the cluster
exists already, so the node may join that cluster and must not create another (docs/adr/0140).
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

from cluster.membership.advice import HOW_TO_UNPIN, KEEP_THE_STORE
from cluster.membership.core import StartFailed
from nodedb.runtime.config.cluster_checks import pinned_cluster_id
from nodedb.server.node.former_stores import former_cluster_id
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.files.small_files import RealRecordDirectory

if TYPE_CHECKING:
    from nodedb.runtime.config import NodeConfig


def check_pin(config: NodeConfig, cluster_id: str) -> None:
    """Raise StartFailed unless a store of this cluster may start; "" stands for an empty store."""
    pinned, store = pinned_cluster_id(config), f'the store in "{config.store}"'
    source = "--cluster-id" if config.cluster_id else config.cluster_id_file
    if not pinned and not cluster_id:
        pinned, source = former_cluster_id(config.store), "the former store in it"
    if pinned in ("", cluster_id):
        return
    pin = f"{source} pins this node to cluster {pinned}"
    if cluster_id:
        fault = f"{store} belongs to cluster {cluster_id}, but {pin}"
        raise StartFailed((f"{fault}: correct the pin or --store. {KEEP_THE_STORE}",))
    if config.is_enclosed or not config.is_clustered:
        fault = f"{store} is empty, but {pin}"
        raise StartFailed((f"{fault}: mount its volume, or give --join. {HOW_TO_UNPIN}",))


def record_pin(config: NodeConfig, cluster_id: str) -> None:
    """Write ``--cluster-id-file`` unless it has the id already. Raises StartFailed."""
    check_pin(config, cluster_id)  # Nodes may share the file, and one may have written it since.
    path = config.cluster_id_file
    try:
        if path is None or (path.exists() and path.read_bytes().strip()):
            return
        unfinished = path.with_name(f".{path.name}-{secrets.token_hex(4)}")
        directory = RealRecordDirectory(str(path.parent))
        directory.write(unfinished.name, f"{cluster_id}\n".encode())
        directory.sync_file(unfinished.name)
        unfinished.replace(path)
        sync_directory(str(path.parent))
    except OSError as error:
        raise StartFailed((f"cannot write --cluster-id-file {path}: {error.strerror}",)) from error

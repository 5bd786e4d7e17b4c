"""The version of the definitions in a backup or an archived log (ADR 0165).

A release passes over the fields of a descriptor that it does not know, and would restore another
table than was saved. So the first byte of a saved catalog change is the version of the cluster that
it comes from, and a release refuses one above its own. In what was saved before
``features.VERSIONED_BACKUPS`` that byte is 1, as in the metadata log.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster import features
from cluster.transport.config import WIRE_VERSION
from sql.catalog.changes import FORMAT_VERSION, CatalogChange

if TYPE_CHECKING:
    from cluster.metadata.data import ClusterData

UNMARKED: Final = FORMAT_VERSION


def saved_version(cluster: ClusterData) -> int:
    """Return the version of what a cluster saves now. A standalone node has the newest."""
    return cluster.cluster_version if cluster.cluster_id else WIRE_VERSION


def encode_marked(change: CatalogChange, version: int) -> bytes:
    """Return a change as backups and archived logs hold it."""
    return bytes((version,)) + change.encode()[1:]


def split_version(payload: bytes) -> tuple[int, bytes]:
    """Return a saved change's version and its plain payload. Raises ValueError if it is too new."""
    version = payload[0] if payload else 0
    if version > WIRE_VERSION:
        raise ValueError(
            f"it is of cluster version {version}: a newer release wrote it, "
            f"this one reads up to {WIRE_VERSION}"
        )
    if features.VERSIONED_BACKUPS.is_active(version):
        payload = bytes((UNMARKED,)) + payload[1:]
    return version, payload

"""Which cluster a store belongs to, and the cluster as last known, as files of the store.

::

    DIR/membership/identity.json     cluster id, node id, bootstrap node
    DIR/membership/topology.json     the nodes, with the metadata index they are as of
    DIR/membership/routing.json      the groups and vshards, likewise
    DIR/membership/incarnation.json  how often the store was started
    DIR/membership/promise.json      milliseconds for which leaders may rely on this node's word
    DIR/membership/lineage.json      the store's runs, and what it has forgotten
    DIR/membership/marks.json        how far the peers' stores and this one have come

Each file is replaced as a whole, and heals from a copy (``small_files``). What stands under a name
is therefore always one of its versions, and once ``save`` has returned the newest. A file that
cannot be read all the same is an error that stops the node: guessing would let it found a
second cluster.

The manifest's cluster id follows the identity. A store made by a standalone node has the
manifest's only, which makes it the bootstrap node, node 1, of a cluster of one.
"""

import os
from typing import Final, TypeVar

import msgspec

from cluster.membership.catalog import Identity, RoutingSnapshot, SavedMembership, Topology
from cluster.membership.lineage import KnownMarks, Lineage
from nodedb.runtime.errors import StorageError, StoreMismatch
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.files.small_files import (
    RealRecordDirectory,
    RecordDirectory,
    SmallFiles,
    read_small_file,
)
from nodedb.storage.store import StoreDirectory

_FOLDER: Final = "membership"
_IDENTITY: Final = "identity.json"
_TOPOLOGY: Final = "topology.json"
_ROUTING: Final = "routing.json"
_INCARNATION: Final = "incarnation.json"
_PROMISE: Final = "promise.json"
_LINEAGE: Final = "lineage.json"
_MARKS: Final = "marks.json"
_BOOTSTRAP_NODE_ID: Final = 1
_Record = TypeVar("_Record", Identity, Topology, RoutingSnapshot, Lineage, KnownMarks, int)


class MembershipFile:
    """The records of one store. Implements ``cluster.membership.catalog.MembershipCatalog``."""

    def __init__(self, store: StoreDirectory, directory: RecordDirectory | None = None) -> None:
        """Open. Raises StorageError when the directory cannot be made."""
        self._store = store
        if directory is None:
            path = os.path.join(store.path, _FOLDER)
            try:
                os.makedirs(path, mode=0o700, exist_ok=True)
                sync_directory(store.path)
                directory = RealRecordDirectory(path)
            except OSError as error:
                message = f'cannot open "{path}": {error}'
                raise StorageError(message) from error
        self._directory = directory
        self._files = SmallFiles(directory, store.write_small)
        self._dispensable_files = SmallFiles(directory)

    def load(self) -> SavedMembership:
        """Return what was saved. Raises StorageError, StoreMismatch (damaged or of two minds)."""
        identity = self._read(_IDENTITY, Identity)
        if identity is None:
            cluster_id = self._store.manifest.cluster_id
            if not cluster_id:
                return SavedMembership()
            return SavedMembership(Identity(cluster_id, _BOOTSTRAP_NODE_ID, is_bootstrap_node=True))
        # A crash may have come between the two.
        self._store.set_cluster_id(identity.cluster_id)
        topology = self._read(_TOPOLOGY, Topology)
        routing = None if topology is None else self._read(_ROUTING, RoutingSnapshot)
        return SavedMembership(identity, topology, routing)

    def save_identity(self, identity: Identity) -> None:
        """Bind the store. Raises StoreMismatch when it has another identity, StorageError."""
        known = self._read(_IDENTITY, Identity)
        if known is not None and known != identity:
            message = (
                f'the store in "{self._store.path}" is node {known.node_id} of cluster '
                f"{known.cluster_id}, not node {identity.node_id} of {identity.cluster_id}"
            )
            raise StoreMismatch(message)
        # The identity first: a manifest alone would pass for that of a standalone node.
        if known is None:
            if self._store.manifest.cluster_id not in ("", identity.cluster_id):
                self._store.set_cluster_id(identity.cluster_id)  # Raises StoreMismatch.
            self._replace(_IDENTITY, identity)
        self._store.set_cluster_id(identity.cluster_id)

    def save_topology(self, topology: Topology) -> None:
        """Replace the topology. Raises StorageError."""
        self._replace(_TOPOLOGY, topology)

    def save_routing(self, routing: RoutingSnapshot) -> None:
        """Replace the routing. Raises StorageError."""
        self._replace(_ROUTING, routing)

    def forget(self) -> None:
        """Remove the records, not the count of starts nor the store's cluster id.

        For a store whose rows are those of a standalone node: they are from an attempt to make a
        cluster of it that was cut short. Raises StorageError.
        """
        try:
            self._files.remove(_ROUTING, _TOPOLOGY, _IDENTITY)
        except OSError as error:
            message = f'cannot remove the records in "{self._directory.path}": {error}'
            raise StorageError(message) from error

    def raise_incarnation(self, at_least: int = 0) -> int:
        """Count this start, durably, and return its number: from 1, above all earlier ones."""
        incarnation = max((self._read(_INCARNATION, int) or 0) + 1, at_least)
        self._replace(_INCARNATION, incarnation)
        return incarnation

    def promise_ms(self) -> int:
        """Return what ``save_promise`` has written, 0 for nothing."""
        return self._read(_PROMISE, int) or 0

    def save_promise(self, promise_ms: int) -> None:
        """Keep the longest promise that may still be relied upon. Raises StorageError."""
        self._replace(_PROMISE, promise_ms)

    def lineage(self) -> Lineage:
        """Return the store's lineage; an empty one if no run has been recorded."""
        return self._read(_LINEAGE, Lineage) or Lineage()

    def save_lineage(self, lineage: Lineage) -> None:
        """Replace the lineage. Raises StorageError."""
        self._replace(_LINEAGE, lineage)

    def known_marks(self) -> KnownMarks:
        """Return the marks that were saved last; none if they are beyond repair."""
        try:
            return self._read(_MARKS, KnownMarks) or KnownMarks()
        except StoreMismatch:
            return KnownMarks()

    def save_known_marks(self, marks: KnownMarks) -> None:
        """Replace the marks, but never in the space that a start needs. Raises StorageError."""
        self._replace(_MARKS, marks)

    def _read(self, name: str, kind: type[_Record]) -> _Record | None:
        path = os.path.join(self._directory.path, name)
        try:
            data = self._files.read(name)
        except OSError as error:
            message = f'cannot read "{path}": {error}'
            raise StorageError(message) from error
        if data is None:
            return None
        record = _decode(path, data, kind)
        self._files.heal(name, data)
        return record

    def _replace(self, name: str, record: msgspec.Struct | int) -> None:
        data = msgspec.json.encode(record)
        if name != _LINEAGE:  # It is long, and has to fit into the reserve of a full disk.
            data = msgspec.json.format(data)
        files = self._dispensable_files if name == _MARKS else self._files
        try:
            files.replace(name, data + b"\n")
        except OSError as error:
            message = f'cannot write "{os.path.join(self._directory.path, name)}": {error}'
            raise StorageError(message) from error


def read_members(store_path: str) -> tuple[Identity | None, Topology | None]:
    """Return a store's identity and topology, and write nothing. Raises OSError, StoreMismatch."""

    def read(name: str, kind: type[_Record]) -> _Record | None:
        path = os.path.join(store_path, _FOLDER, name)
        data = read_small_file(path)
        return None if data is None else _decode(path, data, kind)

    return read(_IDENTITY, Identity), read(_TOPOLOGY, Topology)


def _decode(path: str, data: bytes, kind: type[_Record]) -> _Record:
    try:
        return msgspec.json.decode(data, type=kind)
    except msgspec.MsgspecError as error:
        message = f'"{path}" is damaged: {error}'
        raise StoreMismatch(message) from error

"""Gathers what a node's settings name on this machine: store, ports, secret, certificates.

Nothing is written. While a stopped store's log is read no node can start on it, and a port is
held for a moment.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import shutil
import socket
import stat
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from cluster.membership.catalog import Identity, RoutingSnapshot, Topology
from cluster.membership.message import STATE_CODES
from nodedb.cli.doctor.facts import PortTrouble
from nodedb.runtime.errors import StorageError, StoreLocked, StoreTooNew
from nodedb.runtime.system.files import lock_holder
from nodedb.server.multiprocess import layout
from nodedb.storage.files.small_files import read_small_file
from nodedb.storage.stopped_store import StoppedStore
from nodedb.storage.store import read_manifest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import MachineFacts
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.config.node_config import Address

_RECORDS: Final = {"identity": Identity, "topology": Topology, "routing": RoutingSnapshot}
_NODES_OWN: Final = (
    "LOCK",
    "manifest.json",
    "manifest.json.copy",
    "log",
    "data",
    "membership",
    "processes",
)
"""What else lies in a store, as lost+found, may be anybody's."""


def look_at_store(machine: MachineFacts, config: NodeConfig, unseen: list[str]) -> str:
    """Fill in what the store says; returns the id of its cluster, "" if it is no member's."""
    root = config.store
    machine.account, machine.is_member = os.geteuid(), config.is_clustered
    existing = next(each for each in (root, *root.absolute().parents) if os.path.exists(each))
    if existing != root or not root.is_dir():
        if not existing.is_dir() or not os.access(existing, os.W_OK | os.X_OK):
            machine.unwritable = str(existing)
        machine.disk_free_bytes = shutil.disk_usage(existing).free
        return ""
    try:
        _look_at_modes(machine, root)
        machine.holder_pid = _holder(root / "LOCK")
    except PermissionError as error:
        machine.unwritable = str(error.filename)
        unseen.append(f"the store: {error.filename} is closed to this account")
        return ""
    if machine.holder_pid is None:
        machine.disk_free_bytes = shutil.disk_usage(root).free
    try:
        return _read_stores(machine, root)
    except StoreTooNew as error:
        machine.too_new = str(error)
    except StoreLocked:
        unseen.append("the store's log: a node has started meanwhile")
    except (StorageError, OSError) as error:
        if machine.unwritable or machine.foreign_file:
            unseen.append(f"the store's log: {error}")
        else:
            machine.damage = str(error)
    return ""


def _look_at_modes(machine: MachineFacts, root: Path) -> None:
    """Root checks on behalf of the store's owner; any other account, on its own behalf."""
    own = root.stat()
    is_used = (root / "manifest.json").exists()
    # A volume is root's, and the store in it the node's.
    owner = own.st_uid or ((root / "manifest.json").stat().st_uid if is_used else 0)
    machine.account = account = os.geteuid() or owner
    for path in (root, *_files_of(root)):
        with contextlib.suppress(FileNotFoundError):
            found = path.stat()
            is_shared = found.st_mode & stat.S_IWGRP
            if account == owner != 0 and found.st_uid != owner and not is_shared:
                machine.foreign_file = machine.foreign_file or str(path)
            lacks_bit = found.st_uid == account != 0 and not found.st_mode & stat.S_IWUSR
            if lacks_bit or (not os.access(path, os.W_OK) and path.exists()):
                machine.unwritable = machine.unwritable or str(path)
    engine = root / "data" / "data.mdb"
    machine.is_store_exposed = engine.exists() and all(
        path.stat().st_mode & bit
        for path, bit in (
            (root, stat.S_IXOTH),
            (engine.parent, stat.S_IXOTH),
            (engine, stat.S_IROTH),
        )
    )
    machine.has_initial_password = (root / "initial-password").exists()


def _files_of(root: Path) -> Iterator[Path]:
    for name in _NODES_OWN:
        yield root / name
        for folder, folders, files in os.walk(root / name):
            yield from (Path(folder, each) for each in (*folders, *files))


def _holder(lock: Path) -> int | None:
    """Return the process that has the store open for writing: None if none, 0 if unknown."""
    try:
        descriptor = os.open(lock, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        found = os.fstat(descriptor)
    else:
        return None
    finally:
        os.close(descriptor)
    return lock_holder(found)


def _read_stores(machine: MachineFacts, root: Path) -> str:
    """Read as much as a start does. Raises StorageError, OSError."""
    identity, topology = _membership(root)
    is_enclosed = layout.secret_path(root).exists()
    machine.is_member |= topology is not None and not is_enclosed
    if machine.holder_pid is None:
        for number in (layout.FIRST_PROCESS, *layout.further_numbers(root)):
            path = layout.store_of(root, number)
            manifest = read_manifest(str(path))
            # Without a cluster's id it has never come so far as to hold anything.
            if manifest is not None and manifest.cluster_id:
                StoppedStore(str(path)).close()
        own = topology.node(identity.node_id) if identity and topology else None
        if own is not None:
            machine.is_decommissioned = own.state == STATE_CODES["decommissioned"]
            machine.is_leaving = own.state == STATE_CODES["draining"]
            machine.pinned_key = own.spki_pin.hex()
    return identity.cluster_id if identity is not None and not is_enclosed else ""


def _membership(root: Path) -> tuple[Identity | None, Topology | None]:
    records = []
    for name, kind in _RECORDS.items():
        path = root / "membership" / f"{name}.json"
        data = read_small_file(path)
        try:
            records.append(None if data is None else msgspec.json.decode(data, type=kind))
        except msgspec.MsgspecError as error:
            raise StorageError(f'"{path}" is damaged: {error}') from error
    return records[0], records[1]


def look_at_ports(machine: MachineFacts, config: NodeConfig) -> None:
    """Try each address that a start would listen on."""
    wanted = [("sql", config.sql_addr), ("http", config.http_addr)]
    if machine.is_member:
        rpc = config.rpc_addr
        count = config.processes or len(layout.further_numbers(config.store)) + 1
        wanted += [("rpc", rpc._replace(port=rpc.port and rpc.port + n)) for n in range(count)]
    with contextlib.ExitStack() as held:  # Two settings may name one port.
        for name, address in wanted:
            try:
                held.enter_context(_bound(address, socket.SOCK_STREAM))
                if name == "rpc":
                    held.enter_context(_bound(address, socket.SOCK_DGRAM))
            except (OSError, OverflowError, UnicodeError) as error:
                is_taken = getattr(error, "errno", 0) == errno.EADDRINUSE
                reason = getattr(error, "strerror", "") or str(error)
                machine.ports.append(PortTrouble(name, str(address), reason, is_taken))


@contextlib.contextmanager
def _bound(address: Address, kind: socket.SocketKind) -> Iterator[None]:
    family, _, _, _, place = socket.getaddrinfo(address.host, address.port, type=kind)[0]
    with socket.socket(family, kind) as probe:
        is_stream = kind == socket.SOCK_STREAM
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, is_stream)
        probe.bind(place)
        if is_stream:
            probe.listen()
        yield

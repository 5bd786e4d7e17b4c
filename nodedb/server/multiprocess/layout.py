"""The stores of a node's processes, and how many there are to be.

::

    DIR/                  the store of process 0, like that of a node of one process
    DIR/processes/N/      the store of process N
    DIR/processes/secret  what they prove to each other while they are the whole cluster
"""

from __future__ import annotations

import os
import secrets
import shutil
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.files.small_files import RealRecordDirectory, SmallFiles
from nodedb.storage.membership_file import MembershipFile
from nodedb.storage.store import StoreDirectory

if TYPE_CHECKING:
    from pathlib import Path

    from nodedb.runtime.config import NodeConfig

FIRST_PROCESS: Final = 0
AUTOMATIC_MAX: Final = 8
AUTOMATIC_MIN: Final = 4
"""Fewer processes spend on messages what they gain by cores."""
PROCESS_BYTES_MIN: Final = 512 << 20
IMPORTED_BYTES: Final = 32 << 20
"""Less than a process has once its modules are imported."""
_FOLDER: Final = "processes"
_RETIRED: Final = "retired"


class StoreFacts(NamedTuple):
    """The identity of a store; ``node_id`` is 0 until it has joined a cluster."""

    store_id: str
    node_id: int


def process_count(config: NodeConfig, automatic: int, automatic_max: int = 1) -> int:
    """Return how many processes a node has: unless it is told, as many as its store has.

    ``automatic_max`` is what ``auto`` would mean if no memory were left to workers. It retires no
    process below that number, which earlier releases have chosen.
    """
    stored = max(further_numbers(config.store), default=FIRST_PROCESS) + 1
    if config.processes is None:
        return stored
    return config.processes or max(automatic, min(stored, automatic_max))


def automatic_count(cores: int, memory_bytes: int) -> int:
    """Return what ``--processes auto`` means."""
    count = min(cores, memory_bytes // PROCESS_BYTES_MIN, AUTOMATIC_MAX)
    return count if count >= AUTOMATIC_MIN else 1


def needs_supervisor(config: NodeConfig, count: int) -> bool:
    """Tell whether a node is more than one plain process, or its store that of such a node."""
    root = config.store
    return count > 1 or bool(further_numbers(root)) or os.path.exists(secret_path(root))


def store_of(root: Path, number: int) -> Path:
    """Return the directory of a process's store."""
    return root if number == FIRST_PROCESS else root / _FOLDER / str(number)


def further_numbers(root: Path) -> list[int]:
    """Return which processes beside the first have a store."""
    names = os.listdir(root / _FOLDER) if os.path.isdir(root / _FOLDER) else []
    return sorted(int(name) for name in names if name.isdecimal())


def open_store(root: Path, number: int) -> StoreFacts:
    """Look into a store, making it if need be. Raises StorageError, also while it is in use."""
    store = StoreDirectory(str(store_of(root, number)))
    try:
        identity, _, routing = MembershipFile(store).load()
    finally:
        store.close()
    sync_directory(str(root))
    node_id = 0 if identity is None or routing is None else identity.node_id
    return StoreFacts(store.manifest.store_id, node_id)


def remove_store(root: Path, number: int) -> None:
    """Remove the store of a retired process; a crash leaves no half of one under its name."""
    assert number != FIRST_PROCESS
    store_of(root, number).rename(root / _FOLDER / _RETIRED)
    sync_directory(str(root / _FOLDER))
    remove_leftovers(root)


def remove_leftovers(root: Path) -> None:
    """Finish the removal of a store."""
    shutil.rmtree(root / _FOLDER / _RETIRED, ignore_errors=True)


def secret_path(root: Path) -> Path:
    """Return the file that a store has while its processes are the whole cluster."""
    return root / _FOLDER / "secret"


def ensure_secret(root: Path) -> None:
    """Make that file unless it is there, and heal it if it is. Raises OSError."""
    path, files = secret_path(root), _secret_files(root)
    if (secret := files.read(path.name)) is not None:
        files.heal(path.name, secret)
        return
    path.parent.mkdir(mode=0o700, exist_ok=True)
    files.replace(path.name, secrets.token_hex(32).encode() + b"\n")
    sync_directory(str(root))


def remove_secret(root: Path) -> None:
    """Remove that file if it is there. Raises OSError."""
    if secret_path(root).exists():
        _secret_files(root).remove(secret_path(root).name)


def _secret_files(root: Path) -> SmallFiles:
    return SmallFiles(RealRecordDirectory(str(root / _FOLDER), 0o600))
